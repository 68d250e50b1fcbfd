"""Times `SELECT count(f(…))` for each scalar function that both servers have and that computes a value from its arguments.

The functions come from pg_proc. The arguments are the first combination of samples that PostgreSQL accepts.
"""

import argparse
import itertools
import re
import sys
import time
from statistics import geometric_mean

import psycopg

RATIO_MAX = 3
TRIAL_ROWS = 200
TRIALS_MAX = 300
# Without those that implement types, operators and aggregates, and those that ask about the server.
FUNCTIONS = """
SELECT proname::text, ARRAY(SELECT typname::text FROM unnest(proargtypes) WITH ORDINALITY a (t, n) JOIN pg_type ON oid = t ORDER BY n)
FROM pg_proc p, obj_description(oid, 'pg_proc') description
WHERE pronamespace = 'pg_catalog'::regnamespace AND prokind = 'f' AND NOT proretset AND provolatile <> 'v' AND pronargs > 0
    AND description !~ '^(implementation of|I/O|aggregate|hash|less-equal|larger of|smaller of|window RANGE|deprecated|adjust)'
    AND proname !~ '^(pg_|has_|to_reg|reg|current_|row_security)|_to_xml'
ORDER BY 1, 2"""
# The columns of the table, each named after its type.
COLUMNS = {
    "int2": "1 + n % 9",
    "int4": "1 + n % 12",
    "int8": "n % 30",
    "float4": "n % 997 / 8.0",
    "float8": "(1 + n % 9973) / 10000.0",
    "numeric": "round(2 + n % 99991 / 100.0, 2)",
    "bool": "n % 3 = 0",
    "text": "'Order ' || n || ' of a customer'",
    "bytea": "('some bytes of ' || n)",
    "date": "date '2020-01-01' + n % 3000",
    "timestamp": "timestamp '2020-01-01' + n * interval '97 s'",
    "timestamptz": "timestamptz '2020-01-01' + n * interval '97 s'",
    "interval": "n * interval '7 s'",
    "jsonb": "jsonb_build_object('a', n, 'b', ARRAY[1, n])",
    "json": "json_build_object('a', n, 'b', ARRAY[1, n])",
    "_int4": "ARRAY[1, 5, n]",
    "inet": "inet '10.0.0.0/8' + n",
    "int4range": "int4range(n, n + 9)",
    "tsvector": "'a:1 order:2 w' || n",
    "point": "point(n, n % 7)",
}
SAMPLES = {name: [f"c_{name}"] for name in COLUMNS} | {
    "text": ["c_text", "'a'", "'day'", "'UTC'", "'hex'", "'i'", "'hour'", "'NFC'", "('w' || c_int4)", "md5(c_text)"],
    "int4": ["c_int4", "1"],
    "float8": ["c_float8", "(c_float8 + 1)"],
    "numeric": ["c_numeric", "1.5"],
    "jsonb": ["c_jsonb", "(c_jsonb -> 'b')", "to_jsonb(c_int4)", "to_jsonb(c_bool)"],
    "json": ["c_json", "(c_json -> 'b')"],
    "any": ["c_text", "c_text, c_int4"],
    "_text": ["ARRAY['b', c_int4::text]", "'a'"],
    "_int4": ["ARRAY[c_int4]"],
    "bpchar": ["c_text::bpchar"],
    "varchar": ["c_text::varchar"],
    "name": ["'UTF8'::name", "c_text::name"],
    "char": ["'A'::\"char\""],
    "time": ["c_timestamp::time"],
    "timetz": ["c_timestamptz::timetz"],
    "bit": ["c_int4::bit(16)"],
    "cidr": ["c_inet::cidr"],
    "money": ["c_numeric::money"],
    "uuid": ["md5(c_text)::uuid"],
    "record": ["ROW(c_int4, c_text)"],
    "jsonpath": ["'$.a > 5'::jsonpath"],
    "regconfig": ["'english'::regconfig"],
    "tsquery": ["'order'::tsquery", "('w' || c_int4)::tsquery"],
    "xml": ["xmlelement(NAME a, c_int4)"],
    "box": ["box(c_point, '0,9')"],
    "lseg": ["lseg(c_point, '0,9')"],
    "circle": ["circle(c_point, 2)"],
    "polygon": ["polygon(box(c_point, '0,9'))"],
    "path": ["path(polygon(box(c_point, '0,9')))"],
    "anyelement": ["c_int4"],
    "anycompatible": ["c_int4"],
    "anyarray": ["c__int4"],
    "anycompatiblearray": ["c__int4"],
    "anyrange": ["c_int4range"],
    "anymultirange": ["multirange(c_int4range)"],
}
# Where any sample is accepted, but only some make the function work.
ARGUMENTS = {
    r"to_char\((time|interval)": "{}, 'YYYY-MM-DD HH24:MI'",
    r"to_char\(": "{}, 'FM999,990.00'",
    r"to_(date|timestamp)\(text": "c_date::text, 'YYYY-MM-DD'",
    r"to_number\(": "c_numeric::text, '9999.99'",
    # With the same sample twice, results have thousands of digits and take both servers hours.
    r"pow(er)?\(numeric": "c_numeric, 1.5",
    r"format\(text, ": "'%s has %L', c_int4, c_text",
    r"(int4|int8|num|date|ts|tstz)range\(.*text": "{}, NULL, '[]'",
}


def load(url: str, rows: int) -> psycopg.Connection:
    connection = psycopg.connect(url, autocommit=True, prepare_threshold=None, options="-c jit=off -c timezone=UTC")
    columns = ", ".join(f'({value})::"{name}" AS c_{name}' for name, value in COLUMNS.items())
    for table, count in ("samples", rows), ("trials", TRIAL_ROWS):
        connection.execute(f"CREATE TABLE {table} AS SELECT {columns} FROM generate_series(1, {count}) n")
        connection.execute(f"VACUUM ANALYZE {table}")
    return connection


def timed(connection: psycopg.Connection, call: str, table: str = "samples") -> tuple[float, object]:
    began = time.perf_counter()
    count = connection.execute(f"SELECT count({call}) FROM {table}").fetchone()
    return time.perf_counter() - began, count


def accepted_call(postgresql: psycopg.Connection, name: str, types: list[str]) -> str | None:
    samples = [SAMPLES.get(each, []) for each in types]
    for pattern, arguments in ARGUMENTS.items():
        if re.match(pattern, f"{name}({', '.join(types)})"):
            return f"{name}({arguments.format(samples[0][0])})"
    # A text after the first is a pattern, a delimiter or the like, and the same for all rows.
    samples = [each[1:] if types[at] == "text" and "text" in types[:at] else each for at, each in enumerate(samples)]
    for combination in itertools.islice(itertools.product(*samples), TRIALS_MAX):
        if "c_" not in (arguments := ", ".join(combination)):
            continue
        try:
            timed(postgresql, call := f'"{name}"({arguments})', "trials")
        except (psycopg.DataError, psycopg.ProgrammingError, psycopg.NotSupportedError, psycopg.InternalError):
            continue
        return call
    return None


def ratio_of(call: str, postgresql: psycopg.Connection, sharddb: psycopg.Connection) -> float:
    (ours, found), (theirs, expected) = timed(sharddb, call), timed(postgresql, call)
    if found != expected:
        sys.exit(f"{call}: the numbers of NULLs differ")
    if ours > RATIO_MAX * theirs:
        # The first run may have filled a cache, or been disturbed.
        ours, theirs = min(ours, timed(sharddb, call)[0]), min(theirs, timed(postgresql, call)[0])
    print(f"{ours / theirs:6.2f} {ours:8.3f} s {theirs:8.3f} s  {call}")
    return ours / theirs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--only", type=re.compile, default="", metavar="REGEX")
    parser.add_argument("--postgresql", required=True, metavar="URL")
    parser.add_argument("--sharddb", required=True, metavar="URL")
    options = parser.parse_args()
    postgresql, sharddb = load(options.postgresql, options.rows), load(options.sharddb, options.rows)
    ratios, without_samples, unsupported = {}, set(), set()
    print(" ratio    ShardDB PostgreSQL")
    for name, types in postgresql.execute(FUNCTIONS).fetchall():
        if not options.only.search(name):
            continue
        if (call := accepted_call(postgresql, name, types)) is None:
            without_samples.add(name)
            continue
        try:
            ratios[call] = ratio_of(call, postgresql, sharddb)
        except (psycopg.NotSupportedError, psycopg.errors.UndefinedFunction):
            unsupported.add(name)
    slow = [call for call, ratio in ratios.items() if ratio > RATIO_MAX]
    print("With a signature that no samples fit:", *sorted(without_samples))
    print("With a signature that ShardDB lacks:", *sorted(unsupported))
    print(f"{len(ratios)} calls, geometric mean {geometric_mean(ratios.values()):.2f}, worst {max(ratios.values()):.2f}")
    print(f"Over {RATIO_MAX} times: {len(slow)}", *slow, sep="\n  ")
    sys.exit(bool(slow))


if __name__ == "__main__":
    main()
