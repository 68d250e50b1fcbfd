"""The q-error of a planner: for each operator that ran, the factor between its estimated and its true rows."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import psycopg

PERCENTILES = (50, 75, 90, 95, 99, 100)
WORST_SHOWN = 10

# These hand on their input's rows, so they would count its error again.
PASSING = {"Hash", "Materialize", "Memoize", "Sort", "Incremental Sort", "Subquery Scan", "WindowAgg", "Result"}
# These read all of their input, however few rows are asked of them.
BLOCKING = {"Hash", "Sort", "Aggregate", "SetOp"}


@dataclass(frozen=True)
class Operator:
    query: int
    name: str
    estimated: float
    rows: float

    def error(self) -> float:
        """No planner estimates less than one row."""
        estimated, rows = max(self.estimated, 1), max(self.rows, 1)
        return max(estimated / rows, rows / estimated)


def operators(query: int, node: dict[str, Any], is_cut: bool = False) -> Iterator[Operator]:
    """Those of a plan, without the ones that a LIMIT may have stopped early."""
    name = node["Node Type"]
    if node.get("Actual Loops") and "Plan Rows" in node and name not in PASSING and not is_cut:
        yield Operator(query, name, node["Plan Rows"], node["Actual Rows"])
    is_blocking = name in BLOCKING and node.get("Strategy") != "Sorted"
    for child in node.get("Plans", []):
        yield from operators(query, child, (is_cut or name == "Limit") and not is_blocking)


def analyzed(name: str, connection: Any, number: int, text: str) -> list[Operator]:
    try:
        plan = connection.execute(f"EXPLAIN (ANALYZE, FORMAT JSON) {text}").fetchone()[0][0]
    except psycopg.errors.QueryCanceled:
        print(f"query {number}: {name} has given up, so its operators are left out")
        return []
    return list(operators(number, plan["Plan"]))


def report_estimates(queries: list[str], systems: dict[str, Any]) -> None:
    print("q-error    operators", *(f"{f'{percentile} %':>9}" for percentile in PERCENTILES))
    found = {}
    for name, connection in systems.items():
        # A parallel plan shows the rows of each worker.
        connection.execute("SET max_parallel_workers_per_gather = 0")
        if name == "ShardDB":
            # They take rows from the operators below a join that only the join would drop.
            connection.execute("SET sharddb.disabled_shortcuts = runtime_filters")
        ran = (each for number, text in enumerate(queries, 1) for each in analyzed(name, connection, number, text))
        found[name] = ordered = sorted(ran, key=Operator.error)
        connection.execute("RESET max_parallel_workers_per_gather")
        if name == "ShardDB":
            connection.execute("RESET sharddb.disabled_shortcuts")
        errors = (ordered[(len(ordered) - 1) * percentile // 100].error() for percentile in PERCENTILES)
        print(f"{name:10} {len(ordered):9}", *(f"{error:9.2f}" for error in errors))
    for each in reversed(found["ShardDB"][-WORST_SHOWN:]):
        print(f"query {each.query}: {each.name}, {each.estimated:.0f} estimated for {each.rows:.0f}")
