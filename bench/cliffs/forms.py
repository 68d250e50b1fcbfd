"""Runs queries in forms that should cost the same, and on uneven data, beside PostgreSQL. Exits with 1 if it finds a cliff or a difference.

On both servers it replaces the database and the role sharddb_cliffs, and drops them at the end.
"""

import argparse
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass

import workload
from finder import fastest
from report import RATIO_MAX, duration, grows
from servers import NAME, Run, Session, empty
from workload import Shape, Statement

# A form may take this many times as long as the plain one, and this margin, unless it takes longer in PostgreSQL too.
FORM_FACTOR = 3
FORM_MARGIN_SECONDS = 0.002
ORDERS_OF_CUSTOMER = 10


@dataclass(frozen=True)
class Form:
    """How the tables are defined and read. `?` stands for a key's number, a table's name or a value."""

    name: str
    customer_key: str = "int"
    order_key: str = "int"
    key: str = "?"
    source: str = "?"
    value: str = "?"
    is_reversed: bool = False
    is_partitioned: bool = False
    has_policy: bool = False


LABEL = "'k' || ?"
PLAIN = Form("plain")
FORMS = [
    Form("bigint", order_key="bigint"),
    Form("varchar", "varchar(12)", "varchar(12)", LABEL),
    Form("text", "text", "varchar(12)", LABEL),
    Form("uuid", "uuid", "uuid", "md5(?::text)::uuid"),
    Form("domain", "identifier", "identifier"),
    Form("reversed", is_reversed=True),
    Form("view", source="?_view"),
    Form("with", source="?_query"),
    Form("subquery", source="(SELECT * FROM ?)"),
    Form("policy", has_policy=True),
    Form("routine", value="same(?)"),
    Form("partitioned", is_partitioned=True),
]


@dataclass(frozen=True)
class Data:
    """The customer and the day of order number g, and the part of the rows that ANALYZE has seen."""

    name: str
    customer: str = "g * 7919::bigint % $customers"
    day: str = "g * 31 % 1000"
    analyzed: float = 1


EVEN = Data("even")
DATA = [
    Data("skewed", customer=f"CASE WHEN g % 2 = 0 THEN 0 ELSE {EVEN.customer} END"),
    Data("correlated", customer="g::bigint * $customers / $orders", day="g * 1000::bigint / $orders"),
    Data("nulls", customer=f"CASE WHEN g % 10 = 1 THEN {EVEN.customer} END"),
    Data("grown", analyzed=0.01),
]


def schema(form: Form, data: Data, orders: int) -> Iterator[str]:
    customers, options = orders // ORDERS_OF_CUSTOMER, "WITH (autovacuum_enabled = false)"
    yield "DROP SCHEMA IF EXISTS shop CASCADE; CREATE SCHEMA shop; SET search_path = shop; CREATE DOMAIN identifier int"
    yield "CREATE FUNCTION same(n bigint) RETURNS bigint LANGUAGE plpgsql STABLE AS 'BEGIN RETURN n; END'"
    yield f"CREATE TABLE customers (key {form.customer_key} PRIMARY KEY, n int, region int, since int) {options}"
    columns = f"id int PRIMARY KEY, key {form.order_key}, day int, amount int, is_hidden bool DEFAULT false"
    yield f"CREATE TABLE orders ({columns}) {'PARTITION BY HASH (id)' if form.is_partitioned else options}"
    for part in range(4 if form.is_partitioned else 0):
        yield f"CREATE TABLE orders_{part} PARTITION OF orders FOR VALUES WITH (MODULUS 4, REMAINDER {part}) {options}"
    yield "CREATE INDEX ON orders (key, day); CREATE INDEX ON orders (day); CREATE INDEX ON customers (n)"
    yield "CREATE VIEW orders_view AS TABLE orders; CREATE VIEW customers_view AS TABLE customers"
    customer = form.key.replace("?", f"({data.customer})")
    rows = f"g, {customer}, {data.day}, g % 97".replace("$customers", str(customers)).replace("$orders", str(orders))
    tables = [("customers", f"{form.key.replace('?', 'g')}, g, g % 20, g % 900", customers), ("orders", rows, orders)]
    for start, end in [(0, data.analyzed), (data.analyzed, 1)]:
        for table, values, count in tables:
            numbers = f"generate_series({int(start * count)}, {int(end * count) - 1})"
            yield f"INSERT INTO {table} SELECT {values} FROM {numbers} g"
        if start == 0:
            yield "VACUUM ANALYZE customers, orders"
    if form.has_policy:
        yield "ALTER TABLE orders ENABLE ROW LEVEL SECURITY; CREATE POLICY shown ON orders USING (NOT is_hidden)"
        yield f"GRANT USAGE ON SCHEMA shop TO {NAME}; GRANT SELECT ON customers, orders TO {NAME}; SET ROLE {NAME}"


def written(sql: str, form: Form) -> str:
    """`{orders}` is a table, `{a | b}` are tables in any order, and `{= x}` is a value of the select list."""
    sql = re.sub(r"\{(orders|customers)\}", lambda table: form.source.replace("?", table[1]), sql)
    sql = re.sub(r"\{= ([^{}]*)\}", lambda value: form.value.replace("?", value[1]), sql)
    step = -1 if form.is_reversed else 1
    sql = re.sub(r"\{([^{}]*)\}", lambda tables: ", ".join(tables[1].split(" | ")[::step]), sql)
    if form.name != "with":
        return sql
    queries = (f"{table}_query AS NOT MATERIALIZED (TABLE {table})" for table in ("orders", "customers"))
    return f"WITH {', '.join(queries)} " + re.sub(r"^WITH", ",", sql)


Times = dict[str, tuple[Run, Run]]


def measure(servers: list[Session], shapes: list[Shape], form: Form, data: Data, orders: int) -> Times:
    """PostgreSQL's and ShardDB's fastest run of each shape."""
    for server in servers:
        server.connection.execute("RESET ROLE; SET statement_timeout = 0")
        for statement in schema(form, data, orders):
            server.connection.execute(statement)
        server.connection.execute(server.timeout)
    times = {}
    for shape in shapes:
        statements = [Statement(written(sql, form)) for sql in shape.statements]
        postgresql, sharddb = (fastest(server, shape, statements, 4) for server in servers)
        times[shape.name] = postgresql, sharddb
    return times


def is_costlier(run: Run, plain: Run) -> bool:
    return run.seconds > FORM_FACTOR * plain.seconds + FORM_MARGIN_SECONDS


def finding(runs: tuple[Run, Run], plain: tuple[Run, Run] | None, smaller: tuple[Run, Run] | None) -> str | None:
    """A form is judged by the `plain` one, and a kind of data by PostgreSQL and by `smaller` tables."""
    postgresql, sharddb = runs
    if postgresql.error or sharddb.error:
        return f"fails: {postgresql.error or sharddb.error}"
    if postgresql.finished and sharddb.finished and postgresql.results != sharddb.results:
        return "differs"
    if plain and is_costlier(sharddb, plain[1]) and not is_costlier(postgresql, plain[0]):
        return f"is slower than the plain form's {duration(plain[1])}"
    if smaller and sharddb.seconds > RATIO_MAX * postgresql.seconds:
        return "is slow"
    if smaller and postgresql.finished and grows(smaller[1], sharddb, max(1, postgresql.seconds / smaller[0].seconds)):
        return f"grows from {duration(smaller[1])}"
    return None


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/cliffs/run --forms", description=__doc__, allow_abbrev=False)
    parser.add_argument("--postgresql", required=True, metavar="URL")
    parser.add_argument("--sharddb", required=True, metavar="URL")
    parser.add_argument("--rows", type=int, default=50_000, help="orders; kinds of data also run with a fifth of them")
    parser.add_argument("--only", type=re.compile, default="", metavar="REGEX", help="names of forms and kinds of data")
    parser.add_argument("--timeout", type=float, default=5, metavar="SECONDS")
    parser.add_argument("--verbose", action="store_true", help="print every measurement")
    options = parser.parse_args()
    shapes, measured, findings = workload.shapes("forms"), 0, 0
    with empty(options.postgresql) as postgresql, empty(options.sharddb) as sharddb:
        servers = [Session(connection, options.timeout) for connection in (postgresql, sharddb)]
        for server in servers:
            server.connection.execute(f"CREATE ROLE {NAME}")
        plain = measure(servers, shapes, PLAIN, EVEN, options.rows)
        for form, data in [*((form, EVEN) for form in FORMS), *((PLAIN, data) for data in [EVEN, *DATA])]:
            name, is_data = (data.name, True) if form is PLAIN else (form.name, False)
            if not options.only.search(name):
                continue
            smaller = measure(servers, shapes, form, data, options.rows // 5) if is_data else {}
            for shape, runs in measure(servers, shapes, form, data, options.rows).items():
                found = finding(runs, None if is_data else plain[shape], smaller.get(shape))
                measured, findings = measured + 1, findings + bool(found)
                if found or options.verbose:
                    print(f"{shape}, {name}: {duration(runs[1])} against {duration(runs[0])}", found or "", flush=True)
    print(f"{findings} findings in {measured} measurements")
    sys.exit(1 if findings or not measured else 0)


if __name__ == "__main__":
    main()
