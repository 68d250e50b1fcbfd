"""The measurements of bench/restart."""

import argparse
import sys
import time
from collections import Counter

from restarts import (
    ACCOUNTS_OF_BRANCH,
    await_equal_replicas,
    change_accounts,
    create_tables,
    restart_in_turn,
    start_until_ready,
    tpc_b,
)
from servers import Node, cluster

# One in so many accounts changes during the absence.
CHANGED_EVERY = 500


def rolling(nodes: list[Node], options: argparse.Namespace, branches: int) -> bool:
    with tpc_b(nodes, options.clients, branches, options.accounts) as tally:
        restart_in_turn(nodes, tally, options.transactions)
    millis = sorted(seconds * 1000 for seconds in tally.seconds)
    print(f"> rolling: {len(millis)} transactions, {len(tally.failures)} failed, {len(tally.reconnects)} reconnects")
    print(f">   median {millis[len(millis) // 2]:.0f} ms, slowest {millis[-1]:.0f} ms")
    print(f">   {sum(ms > 200 for ms in millis)} over 200 ms, {sum(ms > 1000 for ms in millis)} over a second")
    for failure, count in Counter(text.splitlines()[0] for text in tally.failures).most_common():
        print(f">   {count} times {failure}")
    return not tally.failures


def absence(nodes: list[Node], options: argparse.Namespace) -> bool:
    away = nodes[-1]
    away.stop()
    back = time.monotonic() + options.away
    change_accounts(nodes[0], options.accounts, CHANGED_EVERY)
    time.sleep(max(0, back - time.monotonic()))
    began = time.monotonic()
    start_until_ready(away)
    seconds = time.monotonic() - began
    await_equal_replicas(away)
    snapshots = away.metric("raft_snapshots_total")
    print(f"> absence: {options.away} s, {options.accounts // CHANGED_EVERY} of {options.accounts} rows changed")
    print(f">   {snapshots} snapshots, ready {seconds:.1f} s after its start")
    return bool(snapshots == 0)


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench/restart")
    parser.add_argument("--part", nargs="+", choices=["rolling", "absence"], default=["rolling", "absence"])
    parser.add_argument("--accounts", type=int, default=1_000_000)
    parser.add_argument("--shards", type=int, default=3, help="of the accounts")
    parser.add_argument("--clients", type=int, default=8)
    parser.add_argument("--transactions", type=int, default=2000, help="before each stop and each start")
    parser.add_argument("--away", type=int, default=180, metavar="SECONDS")
    options = parser.parse_args()
    branches = max(1, options.accounts // ACCOUNTS_OF_BRANCH)
    with cluster(3, cache_mb=None) as nodes:
        create_tables(nodes[0], branches, options.accounts, options.shards)
        nodes[0].sql("ANALYZE")
        await_equal_replicas(nodes[0])
        held = [rolling(nodes, options, branches) if part == "rolling" else absence(nodes, options) for part in options.part]
    return 0 if all(held) else 1


if __name__ == "__main__":
    sys.exit(main())
