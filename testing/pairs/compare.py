"""Without a fault a pair must come out as on PostgreSQL. With one, also as if a transaction that has to be retried had not been there."""

import argparse
import itertools
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

import servers
from play import OPERATIONS, RETRY, UNKNOWN, Played, Steps, Transcript, play, section, transaction

LEADER = "SELECT leader FROM sharddb.shards WHERE start_key = ''"
# PostgreSQL's "tuple concurrently updated", for a change of privileges beside other DDL.
INTERNAL_ERROR = "XX000"
FAULTS = list(itertools.product(("leader", "session"), ("kill", "stop", "stall")))
# A play waits for the stop, so its open transactions could only sit out the grace period.
NO_GRACE = ["--stop-grace", "0"]


@contextmanager
def strike(node: servers.Node, how: str) -> Iterator[None]:
    {"kill": node.kill, "stop": node.stop, "stall": partial(node.process.send_signal, signal.SIGSTOP)}[how]()
    try:
        yield
    finally:
        if how == "stall":
            node.process.send_signal(signal.SIGCONT)
        else:
            node.start()


def fits(got: Transcript, known: Transcript | None) -> bool:
    if known is None:
        return got.ending in (RETRY, UNKNOWN)
    return got == known or (got.ending == UNKNOWN and known.answers[: len(got.answers)] == got.answers)


def is_allowed(got: Played, both: list[Played], boundary: int, alone: tuple[Played, Played, Played]) -> bool:
    # What was acknowledged comes before what is sent afterwards.
    orders = both[: boundary + 1] if got.is_second_early else both[boundary:]
    outcomes: list[tuple[Transcript | None, Transcript | None, Played]] = [(known.first, known.second, known) for known in orders]
    outcomes += [(alone[0].first, None, alone[0]), (None, alone[1].second, alone[1]), (None, None, alone[2])]
    return any(known.state == got.state and fits(got.first, first) and fits(got.second, second) for first, second, known in outcomes)


def with_fault(nodes: list[servers.Node], steps: Steps, others: Steps, boundary: int, fault: tuple[str, str]) -> Played:
    servers.eventually("a healthy cluster", lambda: "healthy" in nodes[0].run("cluster", "status").stdout)
    number = nodes[0].value(LEADER)
    leader = next(node for node in nodes if node.number() == number)
    own, other = (node for node in nodes if node is not leader)
    return play([own, leader, other], steps, others, boundary, partial(strike, leader if fault[0] == "leader" else own, fault[1]))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--every", type=int, default=29, metavar="N", help="play every Nth pair")
    parser.add_argument("--faults-every", type=int, default=2, metavar="N", help="strike a fault in every Nth of those that conflict")
    options = parser.parse_args()
    plays = conflicts = struck = differences = 0
    with servers.postgresql("-c fsync=off") as postgresql, servers.cluster(3, lambda: NO_GRACE) as nodes:
        for server in (postgresql, nodes[0]):
            section(server, "setup")
        for names in list(itertools.product(OPERATIONS, repeat=2))[:: options.every]:
            steps, others = transaction(names[0], 7), transaction(names[1], 8)
            both = [play([postgresql], steps, others, boundary) for boundary in range(len(steps) + 1)]
            if any(INTERNAL_ERROR in (known.first.ending, known.second.ending) for known in both):
                print(f"{names} is not compared: PostgreSQL fails with {INTERNAL_ERROR}")
                continue
            for boundary, expected in enumerate(both):
                plays += 1
                if (got := play(nodes, steps, others, boundary)) != expected:
                    differences += 1
                    print(f"{names} before step {boundary}:\n  PostgreSQL {expected}\n  ShardDB    {got}", flush=True)
            if all(known.is_second_early and known == both[0] for known in both):
                continue
            conflicts += 1
            # A sequence keeps what an aborted transaction has done to it, which only the simulation's judge knows.
            if conflicts % options.faults_every or "setval" in names:
                continue
            fault, boundary = FAULTS[struck % len(FAULTS)], len(steps) - 1 - struck // len(FAULTS) % len(steps)
            alone = play([postgresql], steps, [], 0), play([postgresql], [], others, 0), play([postgresql], [], [], 0)
            struck += 1
            if not is_allowed(got := with_fault(nodes, steps, others, boundary, fault), both, boundary, alone):
                differences += 1
                print(f"{names} with {fault} before step {boundary}: no order gives {got}", flush=True)
    print(f"{differences} of {plays} plays without a fault and {struck} with one differ")
    return 1 if differences or not struck else 0


if __name__ == "__main__":
    sys.exit(main())
