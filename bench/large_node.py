"""Restarts one node after SIGTERM and after SIGKILL, with some data and with ten times as much."""

import argparse
import re
import sys
import time
from pathlib import Path
from typing import NamedTuple

from servers import Node, cluster

ROW_BYTES, STATEMENT_ROWS = 1024, 20_000
# Hashes, so that the files are as large as the rows.
VALUE = " || ".join(f"sha512(int8send(n * 16 + {part}))" for part in range(ROW_BYTES // 64))
# The caches are small, so that they do not count as memory, and the scrubber's reads are not those of a restart.
FLAGS = ["--columnar-mb", "8", "--scrub-interval", "0"]
CACHE_MB = 8
# Long enough for the node to store its histograms.
REST_SECONDS = 70


class Restart(NamedTuple):
    seconds: float
    read_mb: float
    resident_mb: float


def restart(node: Node, idle_seconds: int) -> Restart:
    began = time.monotonic()
    node.start()
    assert node.value("SELECT length(v) FROM t WHERE k = 1") == ROW_BYTES
    seconds = time.monotonic() - began
    time.sleep(idle_seconds)
    read = int(re.findall(r"rchar: (\d+)", Path(f"/proc/{node.process.pid}/io").read_text())[0])
    return Restart(seconds, read / 2**20, node.memory("VmRSS") / 2**20)


def measure(megabytes: int, idle_seconds: int) -> dict[str, Restart]:
    with cluster(1, lambda: FLAGS, cache_mb=CACHE_MB) as (node,):
        node.sql("CREATE TABLE t (k bigint PRIMARY KEY, v bytea)")
        rows = (megabytes << 20) // ROW_BYTES
        for first in range(1, rows + 1, STATEMENT_ROWS):
            last = min(first + STATEMENT_ROWS - 1, rows)
            node.sql(f"INSERT INTO t SELECT n, {VALUE} FROM generate_series({first}::bigint, {last}) n")
        node.sql("VACUUM ANALYZE t")
        time.sleep(REST_SECONDS)
        node.stop()
        stopped = restart(node, idle_seconds)
        node.sql(f"UPDATE t SET v = v WHERE k IN (SELECT generate_series(1, {rows}, {rows // 100}))")
        node.kill()
        killed = restart(node, idle_seconds)
        node.log.write_text("")
        return {"SIGTERM": stopped, "SIGKILL": killed}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=1000, help="the smaller amount of data")
    parser.add_argument("--idle-seconds", type=int, default=100, help="should include a round of garbage collection")
    given = parser.parse_args()
    sizes = [given.megabytes, 10 * given.megabytes]
    small, large = results = [measure(megabytes, given.idle_seconds) for megabytes in sizes]
    print("| Data, MB | After | Until the first row, s | Read, MB | Resident, MB |\n|---|---|---|---|---|")
    for megabytes, result in zip(sizes, results, strict=True):
        for signal, (seconds, read, resident) in result.items():
            print(f"| {megabytes} | {signal} | {seconds:.1f} | {read:.0f} | {resident:.0f} |")
    ratios = [large[signal].seconds / small[signal].seconds for signal in small]
    ratios += [large[signal].resident_mb / small[signal].resident_mb for signal in small]
    sys.exit(max(ratios) > 2)


if __name__ == "__main__":
    main()
