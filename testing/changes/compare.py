"""Plays seeded scripts that change data on PostgreSQL 18 and on ShardDB, and compares them after each statement.

docs/generator.md says what is generated and what is not compared.
"""

import argparse
import re
import signal
import sys
import threading
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from itertools import groupby
from pathlib import Path

from cases import SCRIPTS_PER_SCHEMA, case_of
from connection import SUCCESS, Refused
from databases import ALTERNATING, SELF_CHECK, SHARDDB_MODES, Databases, databases, keep_data_in
from features import MEETINGS_MIN, Coverage, F
from judge import REPLAYS_MAX, Agreement, Difference, Judge
from model import Case, family
from shrink import Shrinker, reproduction

# Most tries of the shrinker keep the difference, and so use all their replays.
SHRINKING_REPLAYS = 6
SEEDS_SHOWN = 8
UNDEFINED = {"42P01", "42703", "42704", "42883"}


def changes_of(judge: Judge) -> list[frozenset[F]]:
    """The features of each statement whose table PostgreSQL has changed."""
    found = []
    for step, before, after in zip(judge.case.steps, judge.expected, judge.expected[1:], strict=False):
        changed = {family(row) for row in set(before.state.rows) ^ set(after.state.rows)} if after.sqlstate == SUCCESS else set()
        found += [write.features for write in step.writes if write.table in changed]
    return found


def shrunk(
    servers: Databases, case: Case, mode: str, seed: int, difference: Difference, interrupted: threading.Event
) -> tuple[Case, Difference]:
    def difference_of(candidate: Case, replays: int) -> Difference | None:
        if interrupted.is_set():
            raise KeyboardInterrupt
        try:
            judge = servers.judge(candidate, replays)
            # Asking PostgreSQL alone finds the many tries that leave the step without something that it names.
            if difference.expected and judge.expected[-1].sqlstate in UNDEFINED - {difference.expected.sqlstate}:
                return None
            verdict = servers.verdict(judge, mode, seed)
        except Refused:
            return None
        return verdict if isinstance(verdict, Difference) and verdict.what == difference.what else None

    # With few replays the shrinker may stray to a case that differs only by its order. Then it starts again with all.
    for replays in (SHRINKING_REPLAYS, REPLAYS_MAX):
        start = replace(case, steps=case.steps[: difference.step])
        small = Shrinker(servers.postgresql, start, partial(difference_of, replays=replays)).shrink()
        if confirmed := difference_of(small, REPLAYS_MAX):
            return small, confirmed
    return case, replace(difference, message=f"{difference.message}\nNot shrunk: the difference does not come each time.".strip())


class Run:
    """What the jobs share. Each takes the seeds of one schema at a time."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        seeds = [seed for some in options.seeds for seed in some[:: options.every]]
        self.batches = iter([list(batch) for _, batch in groupby(seeds, lambda seed: seed // SCRIPTS_PER_SCHEMA)])
        self.lock, self.stopped, self.interrupted = threading.Lock(), threading.Event(), threading.Event()
        self.agreements: Counter[tuple[str, Agreement]] = Counter()
        self.differences: dict[str, list[int]] = defaultdict(list)
        self.coverage, self.scripts, self.start = Coverage(), 0, time.monotonic()

    def work(self, servers: Databases) -> None:
        try:
            for seed in (seed for batch in self.batches for seed in batch):
                if self.stopped.is_set():
                    return
                self.play(servers, seed)
        except BaseException:
            self.stopped.set()
            raise

    def play(self, servers: Databases, seed: int) -> None:
        try:
            judge = servers.judge(case_of(seed))
        except Refused as error:
            raise AssertionError(f"PostgreSQL refuses the schema or the rows of seed {seed}") from error
        with self.lock:
            self.scripts += 1
            self.coverage.add(changes_of(judge))
        for mode in self.options.modes:
            verdict = servers.verdict(judge, mode, seed)
            if isinstance(verdict, Difference):
                self.report(servers, judge, mode, seed, verdict)
                return
            with self.lock:
                self.agreements[mode, verdict] += 1

    def report(self, servers: Databases, judge: Judge, mode: str, seed: int, difference: Difference) -> None:
        options, case = self.options, judge.case
        kind = case.steps[difference.step - 1].kind if difference.step else "schema"
        signature = f"{mode}{f', {kind}' * (not difference.names_cause)}: {difference.what}"
        with self.lock:
            self.differences[signature].append(seed)
            is_shown = len(self.differences[signature]) <= options.examples
        if not options.keep_going:
            self.stopped.set()
        if not is_shown:
            return
        heading = f"-- seed {seed}, {signature}"
        print(f"{heading} (after {time.monotonic() - self.start:.0f} s)", flush=True)
        if not options.no_shrink:
            case, difference = shrunk(servers, case, mode, seed, difference, self.interrupted)
        settings = [servers.players[mode].creation, servers.settings(mode, seed)]
        text = f"{heading}\n{reproduction(case, settings, servers.postgresql.play(case), difference)}\n"
        if options.output:
            (options.output / f"{re.sub(r'[^0-9A-Za-z]+', '_', signature)[:80]}_{seed}.sql").write_text(text)
        else:
            print(text, flush=True)

    def summarize(self) -> bool:
        for signature, seeds in sorted(self.differences.items(), key=lambda item: -len(item[1])):
            print(f"{len(seeds):>7} {signature}; seeds {' '.join(map(str, seeds[:SEEDS_SHOWN]))}")
        for mode in self.options.modes:
            print(f"{mode}: " + "; ".join(f"{self.agreements[mode, agreement]} {agreement.value}" for agreement in Agreement))
        lines, is_covered = self.coverage.report(self.options.pairs, self.options.require_pairs)
        different = sum(map(len, self.differences.values()))
        print(*lines, f"{different} of {self.scripts} scripts differ ({time.monotonic() - self.start:.0f} s)", sep="\n")
        return not different and (is_covered or not self.options.require_pairs)


def seed_range(text: str) -> range:
    first, _, end = text.partition("..")
    seeds = range(int(first), int(end or int(first) + 1))
    if not seeds:
        raise ValueError(text)
    return seeds


def main() -> int:
    parser = argparse.ArgumentParser(prog="testing/changes/run", description=__doc__)
    add = parser.add_argument
    add(
        "--seeds",
        nargs="+",
        type=seed_range,
        default=[range(200)],
        metavar="A..B",
        help="seeds, or those from A to below B (default: 0..200)",
    )
    add("--every", type=int, default=1, metavar="N", help=f"play every Nth seed; {SCRIPTS_PER_SCHEMA} consecutive seeds share a schema")
    add(
        "--modes",
        nargs="+",
        choices=[*SHARDDB_MODES, ALTERNATING, SELF_CHECK],
        default=SHARDDB_MODES,
        help=f"`{SELF_CHECK}` checks the comparison itself",
    )
    add("--nodes", type=int, default=1, help="with more than one, the sessions are on a further node that holds no shard")
    add("--jobs", type=int, default=1, help="scripts played at once, each job on servers of its own")
    add("--data", metavar="FOLDER", help="where the servers keep their data; in /dev/shm commits wait for no disk")
    add("--keep-going", action="store_true", help="do not stop at the first difference; group them by their kind")
    add("--examples", type=int, default=1, metavar="N", help="reproductions to write for each group (default: 1)")
    add("--no-shrink", action="store_true", help="write reproductions as they were generated")
    add("--output", type=Path, metavar="FOLDER", help="write each reproduction to a file there instead of printing it")
    add("--pairs", action="store_true", help="print how often each pair of features met")
    add(
        "--require-pairs",
        action="store_true",
        help=f"print the possible pairs that met fewer than {MEETINGS_MIN} times, and fail if any did",
    )
    options = parser.parse_args()
    if options.output:
        options.output.mkdir(parents=True, exist_ok=True)
    if options.data:
        keep_data_in(options.data)
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    with ExitStack() as stack:
        jobs = [stack.enter_context(databases(options.nodes, options.modes)) for _ in range(options.jobs)]
        run = Run(options)
        with ThreadPoolExecutor(options.jobs) as pool:
            try:
                list(pool.map(run.work, jobs))
            except KeyboardInterrupt:
                run.stopped.set()
                run.interrupted.set()
                run.summarize()
                return 1
    return int(not run.summarize())


if __name__ == "__main__":
    sys.exit(main())
