"""Times a suite of analytic queries. The steps are:

load       generates the tables, and times COPY, CREATE INDEX and ANALYZE
query      runs each query three times; reports ShardDB's first run, and the best of the other two for each system
estimates  reports by what factor the operators' estimated rows differ from their true rows
fresh      changes 1 % of the rows, then runs each query once on ShardDB beside a writer
mixed      runs TPC-B on ShardDB, in turn alone and while the queries loop
"""

import argparse
import itertools
import re
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import duckdb
import psycopg
from estimates import report_estimates

ROWS_PER_SCALE = 3_000_000
# PostgreSQL takes many minutes for some correlated subqueries, and warming up changes nothing about that.
REPEATED_SECONDS_MAX = 10
POSTGRESQL_SECONDS_MAX = 60


class Suite:
    def __init__(self, name: str, scale: float) -> None:
        self.name, self.scale, self.folder = name, scale, Path(__file__).with_name(name)
        self.queries = self.text("queries").strip().split("\n\n")
        self.tables = re.findall(r"CREATE TABLE (\w+)", self.text("schema"))

    def text(self, name: str) -> str:
        return (self.folder / f"{name}.sql").read_text()

    def empty_duckdb(self) -> Any:
        connection = duckdb.connect()
        connection.execute("SET enable_progress_bar = false; CREATE MACRO to_char(d, iso) AS strftime(d, '%Y-%m-%d')")
        connection.execute("CREATE TYPE jsonb AS json; SET timezone = 'UTC'")
        return connection.execute(re.sub(r",\s*PRIMARY KEY \(.*?\)| PRIMARY KEY", "", self.text("schema")))

    def generate(self, data: Path) -> None:
        """Writes a CSV file with a header for each table."""
        if self.name == "tpch":
            subprocess.run(["tpchgen-cli", "csv", f"--scale-factor={self.scale}", f"--output-dir={data}"], check=True)
            return
        connection = self.empty_duckdb().execute(f"SET VARIABLE rows = {int(self.scale * ROWS_PER_SCALE)}")
        connection.execute(self.text("generate"))
        for table in self.tables:
            connection.table(table).write_csv(str(data / f"{table}.csv"))

    def duckdb(self, data: Path) -> Any:
        connection = self.empty_duckdb()
        for table in self.tables:
            read = "read_csv(?, all_varchar = true, allow_quoted_nulls = false)"
            connection.execute(f"INSERT INTO {table} FROM {read}", [str(data / f"{table}.csv")])
        return connection


def connect(url: str) -> Any:
    return psycopg.connect(url, autocommit=True, prepare_threshold=None, options="-c work_mem=256MB -c timezone=UTC")


def timed(connection: Any, query: str) -> tuple[float, str]:
    """Seconds, and the rows as a text that tells 1.0 from 1.00."""
    start = time.perf_counter()
    cursor = connection.execute(query)
    rows = cursor.fetchall() if cursor.description else []
    return time.perf_counter() - start, repr(rows)


def load(suite: Suite, data: Path, name: str, connection: Any) -> None:
    connection.execute(suite.text("schema"))
    start = time.perf_counter()
    for table in suite.tables:
        statement = f"COPY {table} FROM STDIN (FORMAT csv, HEADER)"
        with connection.cursor().copy(statement) as copy, (data / f"{table}.csv").open("rb") as file:
            while block := file.read(1 << 17):
                copy.write(block)
    copied = time.perf_counter() - start
    indexed = sum(timed(connection, index)[0] for index in suite.text("indexes").splitlines())
    analyzed = timed(connection, "VACUUM ANALYZE")[0]
    print(f"{name}: COPY {copied:.1f} s, CREATE INDEX {indexed:.1f} s, VACUUM ANALYZE {analyzed:.1f} s")


def repeated(name: str, connection: Any, text: str) -> list[tuple[float, str]]:
    """The first run, and those that count. There are none if PostgreSQL gives up."""
    try:
        first = timed(connection, text)
    except psycopg.errors.QueryCanceled:
        if name != "PostgreSQL":
            raise
        return []
    is_slow = name == "PostgreSQL" and first[0] > REPEATED_SECONDS_MAX
    return [first, first] if is_slow else [first, timed(connection, text), timed(connection, text)]


def query(suite: Suite, systems: dict[str, Any]) -> None:
    def show(title: object, values: list[float]) -> None:
        print(f"{title!s:6}", *(f"{value:11.3f}" for value in values))

    print("query ", *(f"{name:>11}" for name in ["first run", *systems]))
    table = []
    for number, text in enumerate(suite.queries, 1):
        runs = {name: repeated(name, connection, text) for name, connection in systems.items()}
        if len({answer for _, answer in runs["ShardDB"] + runs.get("PostgreSQL", [])}) > 1:
            sys.exit(f"query {number}: the answers differ")
        if not all(runs.values()):
            print(f"query {number}: PostgreSQL has given up, so the answer is not compared")
        table.append([runs["ShardDB"][0][0], *(min(own[1:])[0] if own else POSTGRESQL_SECONDS_MAX for own in runs.values())])
        show(number, table[-1])
    show("total", [sum(column) for column in zip(*table, strict=True)])


@contextmanager
def writer(suite: Suite, url: str, rate: int) -> Iterator[None]:
    options = ["-n", "-T", "3600", f"--rate={rate}", f"--file={suite.folder}/writer.sql"]
    with subprocess.Popen(["pgbench", *options, url], stdout=subprocess.DEVNULL) as process:
        try:
            yield
            if process.poll() is not None:
                sys.exit("the writer has failed")
        finally:
            process.terminate()


def fresh(suite: Suite, url: str, postgresql: Any, rate: int) -> None:
    postgresql.execute(suite.text("change"))
    expected = [timed(postgresql, text)[1] for text in suite.queries]
    sharddb = connect(url)
    before = min(sum(timed(sharddb, text)[0] for text in suite.queries) for _ in range(2))
    sharddb.execute(suite.text("change"))
    with writer(suite, url, rate):
        times, answers = zip(*(timed(sharddb, text) for text in suite.queries), strict=True)
    if wrong := [at + 1 for at, answer in enumerate(answers) if answer != expected[at]]:
        sys.exit(f"after the change, the answers of these queries differ: {wrong}")
    print(f"unchanged {before:.2f} s, changed and beside a writer {sum(times):.2f} s ({sum(times) / before:.2f})")


def mixed(suite: Suite, url: str) -> None:
    def pgbench(*options: str) -> str:
        return subprocess.run(["pgbench", *options, url], check=True, capture_output=True, text=True).stdout

    def rate() -> float:
        return float(re.findall(r"tps = ([\d.]+)", pgbench("-n", "-M", "prepared", "-c", "8", "-T", "10"))[0])

    def loop(stop: threading.Event) -> int:
        return len([timed(connection, text) for text in itertools.takewhile(lambda _: not stop.is_set(), queries)])

    pgbench("-i", "-s", "10")
    connection, queries = connect(url), itertools.cycle(suite.queries)
    for _ in range(3):
        alone, stop = rate(), threading.Event()
        with ThreadPoolExecutor() as pool:
            answered = pool.submit(loop, stop)
            try:
                beside = rate()
            finally:
                stop.set()
        print(f"TPC-B {alone:.0f} alone, {beside:.0f} beside {answered.result()} queries ({beside / alone:.2f})")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("suite", choices=["tpch", "clicks", "retail", "star"])
    parser.add_argument("--scale", type=float, default=1)
    steps = ["load", "query", "estimates", "fresh", "mixed"]
    parser.add_argument("--steps", nargs="+", choices=steps, default=["load", "query"])
    parser.add_argument("--writer-rate", type=int, default=50, help="transactions a second in the step fresh")
    parser.add_argument("--alone", action="store_true", help="without PostgreSQL and DuckDB")
    parser.add_argument("--postgresql", metavar="URL", help="without it, no answers are compared")
    parser.add_argument("--sharddb", metavar="URL", required=True)
    options = parser.parse_args()
    wants_postgresql = options.postgresql and not options.alone
    if not wants_postgresql and "fresh" in options.steps:
        parser.error("the step fresh needs PostgreSQL")
    suite, systems = Suite(options.suite, options.scale), {"ShardDB": connect(options.sharddb)}
    if wants_postgresql:
        systems["PostgreSQL"] = connect(options.postgresql)
        print("PostgreSQL", systems["PostgreSQL"].info.parameter_status("server_version"), "DuckDB", duckdb.__version__)
    wants_duckdb = "query" in options.steps and not options.alone
    with tempfile.TemporaryDirectory() as folder:
        if wants_duckdb or "load" in options.steps:
            suite.generate(Path(folder))
        if "load" in options.steps:
            for name, connection in systems.items():
                load(suite, Path(folder), name, connection)
        if wants_duckdb:
            systems["DuckDB"] = suite.duckdb(Path(folder))
    if wants_postgresql and suite.name == "star":
        systems["PostgreSQL"].execute(f"SET statement_timeout = '{POSTGRESQL_SECONDS_MAX}s'")
    if "query" in options.steps:
        query(suite, systems)
    if "estimates" in options.steps:
        report_estimates(suite.queries, {name: each for name, each in systems.items() if name != "DuckDB"})
    if "fresh" in options.steps:
        fresh(suite, options.sharddb, systems["PostgreSQL"], options.writer_rate)
    if "mixed" in options.steps:
        mixed(suite, options.sharddb)


if __name__ == "__main__":
    main()
