"""Stands in for nvme-cli: the reservation commands of one device, by the rules of the NVMe base specification.

Its first argument is the file that holds the device's state. The host is the instance that SHARDDB_EC2_INSTANCE names.
"""

import argparse
import fcntl
import json
import os
import sys

WRITE_EXCLUSIVE_ALL_REGISTRANTS = 5


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("state")
    parser.add_argument("action", choices=["resv-report", "resv-register", "resv-acquire"])
    parser.add_argument("device", choices=["/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_vol0123"])
    parser.add_argument("--eds", action="store_true")
    parser.add_argument("--output-format", choices=["json"])
    parser.add_argument("--rrega", type=int, choices=[0])
    parser.add_argument("--racqa", type=int, choices=[0, 2])
    parser.add_argument("--rtype", type=int, choices=[WRITE_EXCLUSIVE_ALL_REGISTRANTS])
    for name in ("numd", "nrkey", "crkey", "prkey"):
        parser.add_argument(f"--{name}", type=int)
    given, host = parser.parse_args(), os.environ["SHARDDB_EC2_INSTANCE"]
    with open(given.state, "a+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.seek(0)
        state = json.loads(file.read() or '{"rtype": 0, "keys": {}}')
        keys = state["keys"]
        if given.action == "resv-report":
            print(json.dumps({"rtype": state["rtype"], "regctl": len(keys), "regctlext": [{"rkey": key} for key in keys.values()]}))
            return
        if given.action == "resv-register":
            conflict = keys.setdefault(host, given.nrkey) != given.nrkey
        else:
            conflict = keys.get(host) != given.crkey or (given.racqa == 2 and given.prkey not in keys.values())
            state = {"rtype": given.rtype, "keys": {name: key for name, key in keys.items() if key != given.prkey}}
        if conflict:
            sys.exit("NVMe status: Reservation Conflict")
        file.truncate(0)
        json.dump(state, file)


if __name__ == "__main__":
    main()
