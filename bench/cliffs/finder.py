"""Runs the shapes on PostgreSQL and on ShardDB at several sizes, and exits with 1 if it finds a cliff or a difference.

On both servers it replaces the database and the role sharddb_cliffs, and drops them at the end.
"""

import argparse
import re
import sys
from collections.abc import Iterator
from dataclasses import replace

import workload
from report import Case, Growth, Measurement, report
from servers import Run, Session, loaded
from workload import Shape, Statement

# The schema and the placeholders take fractions of the size, which must be whole.
ROWS_STEP = 1000
# A case that has taken this long in every run so far is not repeated after the second: noise no longer matters.
REPEAT_SECONDS_MAX = 0.1
# A second series of runs is so many times as long as the first.
SECOND_SERIES_FACTOR = 4


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench/cliffs/run", description=__doc__, allow_abbrev=False)
    add = parser.add_argument
    add("--postgresql", required=True, metavar="URL", help="a running PostgreSQL, as a superuser")
    add("--sharddb", required=True, metavar="URL", help="a running ShardDB, as a superuser")
    add("--reports", action="store_true", help="run the reports, which read many rows, in place of the other shapes")
    add("--rows", type=int, nargs="+", help="sizes of the largest table")
    add("--shards", type=int, nargs="+", default=[1, 8], help="shards of each table; 1 is a plain table")
    add("--only", type=re.compile, default="", metavar="REGEX", help="run only shapes whose name matches")
    add("--seed", type=int, default=1, help="seed of the first variation")
    add("--variations", type=int, default=4, help="consecutive seeds to run; even seeds bind parameters")
    add("--runs", type=int, default=5, help="runs of each variation, of which the fastest counts")
    add("--timeout", type=float, metavar="SECONDS", help="time after which a statement is cancelled")
    add("--verbose", action="store_true", help="print every measurement")
    options = parser.parse_args()
    options.rows = options.rows or [10_000, 100_000 if options.reports else 1_000_000]
    if options.timeout is None:
        options.timeout = 5 if options.reports else 1
    if any(rows < ROWS_STEP or rows % ROWS_STEP for rows in options.rows):
        parser.error(f"--rows must be a positive multiple of {ROWS_STEP}")
    if min(*options.shards, options.seed, options.variations, options.runs) < 1 or options.timeout <= 0:
        parser.error("--shards, --seed, --variations, --runs and --timeout must be positive")
    return options


def fastest(session: Session, shape: Shape, statements: list[Statement], runs_max: int) -> Run:
    """The fastest of some runs, or the first that fails or gives other rows than the one before."""
    runs = [session.run(statements, shape.needs_transaction)]
    while len(runs) < runs_max and runs[-1].finished:
        if len(runs) > 1 and all(run.seconds > REPEAT_SECONDS_MAX for run in runs):
            break
        run = session.run(statements, shape.needs_transaction)
        if run.finished and run.results != runs[0].results:
            run.error = "a repeated run gives other rows"
        if run.error:
            return run
        runs.append(run)
    return min(runs, key=lambda run: run.seconds)


def is_cliff(measurement: Measurement, smallest: Measurement | None) -> bool:
    grows = smallest is not None and Growth(smallest, measurement).is_cliff
    return not measurement.fault and (measurement.too_slow or grows)


def faster(first: Run, second: Run) -> Run:
    """An error counts for more than any time."""
    return min(first, second, key=lambda run: (run.error is None, run.seconds))


def measure_variant(
    options: argparse.Namespace,
    shapes: list[Shape],
    servers: tuple[Session, Session],
    variant: tuple[int, int, bool],
    smallest: dict[Case, Measurement],
) -> Iterator[Measurement]:
    """Runs all variations of the shapes.

    The runs of a case follow each other within milliseconds, so a short disturbance of the machine slows all of them. What
    looks like a cliff therefore gets a second series on both servers, after the other cases.
    """
    (postgresql, sharddb), (rows, shards, analyzed) = servers, variant
    doubtful = []
    for seed in range(options.seed, options.seed + options.variations):
        values = postgresql.values(rows, seed)
        for shape in shapes:
            case = Case(shape.name, shards, analyzed, seed, bound=seed % 2 == 0, is_report=options.reports)
            statements = shape.fill(values, case.bound)
            expected = fastest(postgresql, shape, statements, options.runs)
            first = Measurement(case, rows, expected, fastest(sharddb, shape, statements, options.runs))
            if is_cliff(first, smallest.get(case)):
                doubtful.append((first, shape, statements))
            else:
                yield first
    runs = options.runs * SECOND_SERIES_FACTOR
    for first, shape, statements in doubtful:
        yield replace(
            first,
            postgresql=faster(first.postgresql, fastest(postgresql, shape, statements, runs)),
            sharddb=faster(first.sharddb, fastest(sharddb, shape, statements, runs)),
            first_ratio=first.ratio,
        )


def measure(
    options: argparse.Namespace, shapes: list[Shape], rows: int, shards: int, smallest: dict[Case, Measurement]
) -> Iterator[Measurement]:
    """Loads one size and layout, and measures it before and after ANALYZE."""
    print(f"{len(shapes)} shapes, --rows {rows}, --shards {shards}", file=sys.stderr)
    with (
        loaded(options.postgresql, rows, 1, options.timeout, options.reports) as postgresql,
        loaded(options.sharddb, rows, shards, options.timeout, options.reports) as sharddb,
    ):
        for analyzed in (False, True):
            if analyzed:
                postgresql.analyze()
                sharddb.analyze()
            yield from measure_variant(options, shapes, (postgresql, sharddb), (rows, shards, analyzed), smallest)


def main() -> None:
    options = parse_options()
    folder = "reports" if options.reports else "shapes"
    shapes = [shape for shape in workload.shapes(folder) if options.only.search(shape.name)]
    if not shapes:
        sys.exit("no shape matches --only")
    measurements = []
    smallest: dict[Case, Measurement] = {}
    for shards in sorted(set(options.shards)):
        for rows in sorted(set(options.rows)):
            for measurement in measure(options, shapes, rows, shards, smallest):
                measurements.append(measurement)
                smallest.setdefault(measurement.case, measurement)
                if options.verbose:
                    print(measurement, flush=True)
    sys.exit(0 if report(measurements) else 1)


if __name__ == "__main__":
    main()
