"""Judges the measurements and prints the findings."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from statistics import geometric_mean

from servers import Run

# ShardDB may take this many times as long as PostgreSQL.
RATIO_MAX = 10
REPORT_RATIO_MAX = 5
# A time grows with the tables if it rises by more than this factor and this margin together. Deeper indexes and colder
# caches stay below the factor, and the scheduler's noise below the margin.
GROWTH_FACTOR = 3
GROWTH_MARGIN_SECONDS = 0.0005


@dataclass(frozen=True)
class Case:
    """One variation of a shape in one variant of the tables. It is measured at each size."""

    shape: str
    shards: int
    analyzed: bool
    seed: int
    bound: bool
    is_report: bool

    @property
    def variant(self) -> str:
        layout = f"{self.shards} shards" if self.shards > 1 else "plain"
        return f"{layout}, {'with' if self.analyzed else 'without'} ANALYZE"

    def __str__(self) -> str:
        return f"{self.shape} ({self.variant}, seed {self.seed}, {'parameters' if self.bound else 'literals'})"


@dataclass(frozen=True)
class Measurement:
    """The fastest run of a case on each server, at one size."""

    case: Case
    rows: int
    postgresql: Run
    sharddb: Run
    # The ratio in the first series of runs, if there was a second.
    first_ratio: float | None = None

    @property
    def ratio(self) -> float:
        return self.sharddb.seconds / self.postgresql.seconds

    @property
    def fault(self) -> str | None:
        """An error on either server, or a difference between their results."""
        if self.postgresql.error:
            return f"PostgreSQL: {self.postgresql.error}"
        if self.sharddb.error:
            return f"ShardDB: {self.sharddb.error}"
        if self.postgresql.finished and self.sharddb.finished and self.postgresql.results != self.sharddb.results:
            return f"PostgreSQL gives {self.postgresql.results!s:.300}, ShardDB {self.sharddb.results!s:.300}"
        return None

    @property
    def too_slow(self) -> bool:
        most = REPORT_RATIO_MAX if self.case.is_report else RATIO_MAX
        return self.ratio > most or (self.sharddb.timed_out and self.postgresql.finished)

    def __str__(self) -> str:
        times = f"{duration(self.sharddb)} against {duration(self.postgresql)}"
        at_first = "" if self.first_ratio is None else f" ({self.first_ratio:.1f} in the first series)"
        return f"{self.case} at {self.rows:,} rows: {times}, {self.ratio:.1f} times{at_first}"


@dataclass(frozen=True)
class Growth:
    """A case at the smallest size and at the largest."""

    small: Measurement
    large: Measurement

    @property
    def in_postgresql(self) -> bool:
        return grows(self.small.postgresql, self.large.postgresql)

    @property
    def is_cliff(self) -> bool:
        if self.large.case.is_report:
            allowed = max(1, self.large.postgresql.seconds / self.small.postgresql.seconds)
            return grows(self.small.sharddb, self.large.sharddb, allowed)
        return grows(self.small.sharddb, self.large.sharddb) and not self.in_postgresql

    def __str__(self) -> str:
        sharddb = f"{duration(self.small.sharddb)} to {duration(self.large.sharddb)}"
        postgresql = f"{duration(self.small.postgresql)} to {duration(self.large.postgresql)}"
        return f"{self.large.case}: {sharddb}, PostgreSQL {postgresql}"


def grows(small: Run, large: Run, allowed: float = 1) -> bool:
    return large.timed_out or large.seconds > GROWTH_FACTOR * allowed * small.seconds + GROWTH_MARGIN_SECONDS


def duration(run: Run) -> str:
    return f"{'over ' if run.timed_out else ''}{run.seconds * 1000:.2f} ms"


def growths(measurements: list[Measurement]) -> list[Growth]:
    """Those of all cases that were measured at several sizes, ShardDB's steepest first."""
    by_case: dict[Case, list[Measurement]] = {}
    for measurement in sorted(measurements, key=lambda measurement: measurement.rows):
        by_case.setdefault(measurement.case, []).append(measurement)
    found = [Growth(sizes[0], sizes[-1]) for sizes in by_case.values() if len(sizes) > 1]
    return sorted(found, key=lambda growth: growth.small.sharddb.seconds / growth.large.sharddb.seconds)


def print_section(title: str, findings: Iterable[tuple[Case, object]]) -> int:
    """Prints the first finding of each shape; returns the number of shapes."""
    by_shape: dict[str, list[object]] = {}
    for case, finding in findings:
        by_shape.setdefault(case.shape, []).append(finding)
    print(f"\n{title}: {len(by_shape)}")
    for first, *others in by_shape.values():
        print(f"  {first}" + (f" (and {len(others)} more)" if others else ""))
    return len(by_shape)


def print_ratios(measurements: list[Measurement], label: Callable[[Measurement], str]) -> None:
    groups: dict[str, list[Measurement]] = {}
    for measurement in measurements:
        groups.setdefault(label(measurement), []).append(measurement)
    for name, group in groups.items():
        mean = geometric_mean(measurement.ratio for measurement in group)
        worst = max(group, key=lambda measurement: measurement.ratio)
        print(f"{name:<44} {mean:>14.2f} {worst.ratio:>8.1f}  {worst.case.shape}")


def report(measurements: list[Measurement]) -> bool:
    """Prints the findings; returns whether ShardDB passes."""
    sound = [each for each in measurements if not each.fault]
    grown, slowest = growths(sound), sorted(sound, key=lambda each: -each.ratio)
    print_section(
        "Shapes that grow in PostgreSQL, where growth is allowed",
        ((each.large.case, each) for each in grown if each.in_postgresql and not each.large.case.is_report),
    )
    print_section(
        "Shapes that were measured twice", ((each.case, each) for each in slowest if each.first_ratio is not None)
    )
    failures = print_section(
        "Shapes with errors or different rows",
        ((each.case, f"{each.case} at {each.rows:,} rows: {each.fault}") for each in measurements if each.fault),
    )
    failures += print_section(
        "Shapes that grow with the tables faster than PostgreSQL's",
        ((each.large.case, each) for each in grown if each.is_cliff),
    )
    failures += print_section("Shapes that are too slow", ((each.case, each) for each in slowest if each.too_slow))
    print(f"\n{'Time of ShardDB / PostgreSQL':<44} {'geometric mean':>14} {'worst':>8}")
    print_ratios(sound, lambda each: f"{each.rows:,} rows, {each.case.variant}")
    print_ratios(sound, lambda _: "all")
    return failures == 0
