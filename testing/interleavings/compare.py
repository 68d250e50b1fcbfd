"""Plays schedules on PostgreSQL, then on ShardDB in the order that they took there. Odd seeds use tables of eight shards.

On both servers it replaces the schema sharddb_interleavings, and drops it at the end.
"""

import argparse
import random
import sys
from collections import Counter
from contextlib import closing

from player import Played, Player
from schedules import schedule

# Sessions that one commit wakes go on in any order, so a difference counts only if the servers never agree in this many plays.
PLAYS_MAX = 16
SAME, CYCLE = "same final state", "deadlock in PostgreSQL, not compared"
ABORTS = {"40001": "serialization failure", "40P01": "deadlock"}


def difference(expected: Played, played: Played) -> str:
    # PostgreSQL finds some deadlocks without a timer, as soon as the last lock is asked for.
    if expected.has_cycle or "40P01" in expected.answers.values():
        return CYCLE
    for state, name in ABORTS.items():
        if state in played.answers.values() and state not in expected.answers.values():
            return name
    if played.has_cycle:
        return "deadlock that was not detected"
    return SAME if played.state == expected.state else "other final state"


def compare(seed: int, postgresql: Player, sharddb: Player, may_pause: bool) -> tuple[str, Played, Played]:
    for play in range(PLAYS_MAX):
        expected = postgresql.play(schedule(seed), random.Random(play) if play and may_pause else None)
        played = Played() if expected.has_cycle else sharddb.play(expected.steps)
        verdict = difference(expected, played)
        if verdict in (SAME, CYCLE):
            break
    return verdict, expected, played


def main() -> int:
    parser = argparse.ArgumentParser(prog="testing/interleavings/run", description=__doc__)
    parser.add_argument("--postgresql", metavar="URL", required=True, help="a running PostgreSQL, as a superuser")
    parser.add_argument("--sharddb", metavar="URL", required=True, help="a running ShardDB")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--schedules", type=int, default=200, help="consecutive seeds to play")
    parser.add_argument("--verbose", action="store_true", help="print both plays of each schedule that differs")
    # Set by `run` for the server that it has started.
    parser.add_argument("--own-postgresql", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()

    verdicts: Counter[str] = Counter()
    # The player finds PostgreSQL's deadlocks itself: which session the server would end depends on timers.
    with closing(Player(options.postgresql, "SET deadlock_timeout = '1h'; SET synchronous_commit = off")) as postgresql:
        for parity, shards in enumerate([1, 8]):
            with closing(Player(options.sharddb, f"SET sharddb.default_shards = {shards}")) as sharddb:
                for seed in range(options.first, options.first + options.schedules):
                    if seed % 2 != parity:
                        continue
                    verdict, expected, played = compare(seed, postgresql, sharddb, options.own_postgresql)
                    verdicts[verdict] += 1
                    if verdict not in (SAME, CYCLE):
                        plays = ["PostgreSQL:", *expected.lines(), "ShardDB:", *played.lines()]
                        print(f"seed {seed}: {verdict}", *plays * options.verbose, sep="\n  ", flush=True)
    for verdict, count in verdicts.most_common():
        print(f"{count:>7} {verdict}")
    return int(bool(verdicts.keys() - {SAME, CYCLE}))


if __name__ == "__main__":
    sys.exit(main())
