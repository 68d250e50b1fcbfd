"""Every column of every system relation is as in PostgreSQL, or differences.txt says why not."""

import re
from collections import Counter
from pathlib import Path

import comparison
import contents
import psycopg
import pytest
from psycopg.sql import Literal
from servers import Node, cluster, postgresql

FOLDER = Path(__file__).parent
PRIMARY_KEYS = """SELECT indrelid::regclass::text, array_agg(attname::text) FROM pg_index
    JOIN pg_attribute ON attrelid = indexrelid WHERE indisprimary GROUP BY 1"""
# The columns that tell the rows of a view apart.
NAMING = re.compile(r"^(?!udt_|collation_|domain_|character_set_).*name$|^(ordinal_position|grantee|privilege_type|abbrev|oid|(ref)?obj(sub)?id|dtd_identifier)$")


class Database:
    def __init__(self, server, version, references):
        server.sql("CREATE DATABASE compared")
        server.sql(f"ALTER DATABASE compared SET sharddb.postgresql_version = {version}")
        self.server, self.connection = server, server.connect("compared")
        self.connection.execute("SET timezone = 'UTC'")
        self.built_in = contents.read(self.connection, references)
        for name in ["schema.sql", "schema_18.sql"][: 1 + (version == 18)]:
            for statement in (FOLDER / name).read_text().split(";\n"):
                self.connection.execute(statement)
        if not isinstance(server, Node):
            # For up to a second, PostgreSQL shows the counts of earlier transactions as those of the present one.
            self.connection.execute("SELECT pg_stat_force_next_flush()")
        after = contents.read(self.connection, references)
        self.added = {name: comparison.without(now, self.built_in[name]) for name, now in after.items()}


@pytest.fixture(scope="module")
def databases():
    with postgresql("-c autovacuum=off -c jit=off -c fsync=off") as reference, cluster(1) as (node,):
        version = int(reference.value("SHOW server_version_num")) // 10000
        if version not in (15, 18):
            pytest.skip(f"ShardDB does not present PostgreSQL {version}")
        references = dict(reference.sql(contents.REFERENCES))
        yield Database(reference, version, references), Database(node, version, references)


def differences(theirs, ours):
    keys = dict(theirs.connection.execute(PRIMARY_KEYS))
    yield from (f"relation {name}:" for name in theirs.added.keys() ^ ours.added.keys())
    for name in theirs.added.keys() & ours.added.keys():
        key = keys.get(name) or list(filter(NAMING.search, theirs.added[name].columns))
        yield from comparison.of_columns(name, theirs.added[name], ours.added[name])
        yield from comparison.of_rows(name, theirs.added[name], ours.added[name], key)
        yield from (f"built-in {each}" for each in comparison.of_rows(name, theirs.built_in[name], ours.built_in[name], key))


def test_each_difference_is_listed(databases):
    lines = (FOLDER / "differences.txt").read_text().replace("IS\\.", "information_schema\\.").splitlines()
    listed = re.compile("|".join(f"(?:{line})" for line in lines if line and not line.startswith("#")), re.DOTALL)
    by_place: dict[str, list[str]] = {}
    for difference in sorted(each for each in differences(*databases) if not listed.match(each)):
        by_place.setdefault(difference.partition(":")[0], []).append(difference)
    for found in by_place.values():
        print(*(f"[{len(found)}] {each!r:.900}" for each in found[:10]), sep="\n")
    assert not list(by_place)


def test_a_dump_restores_into_postgresql_as_the_same_database(databases, tmp_path):
    reference, node = (each.server for each in databases)
    node.tool("pg_dump", "compared", "--file", str(tmp_path / "dump.sql"))
    reference.sql("CREATE DATABASE restored")
    reference.tool("psql", "restored", "--set", "ON_ERROR_STOP=1", "--file", str(tmp_path / "dump.sql"))
    restored, original = (Counter(reference.dump(name)) for name in ("restored", "compared"))
    assert (list(restored - original), list(original - restored)) == ([], [])


@pytest.mark.slow
def test_no_filter_or_join_changes_an_answer(databases):
    connection, checked, wrong = databases[1].connection, 0, []
    for (name,) in connection.execute(contents.RELATIONS).fetchall():
        whole = contents.fetch(connection, f"TABLE {name}")
        for at, (column, type_oid) in enumerate(whole.columns.items()):
            counts = Counter(row[at] for row in whole.rows if row[at] is not None)
            if not counts:
                continue
            # The commonest value is often the 0 that stands for no object. The last is often a user's.
            common, last = counts.most_common(1)[0][0], list(counts)[-1]
            (kind,) = connection.execute("SELECT format_type(%s, -1)", [type_oid]).fetchone()
            one, two = (f"{Literal(value).as_string()}::{kind}" for value in (common, last))
            query = f"""SELECT (SELECT count(*) FROM {name} WHERE "{column}" = {one}),
                (SELECT count(*) FROM (SELECT {one} UNION SELECT {two}) v (wanted) JOIN {name} ON "{column}" = wanted)"""
            try:
                found = connection.execute(query.encode()).fetchone()
            except (psycopg.errors.UndefinedFunction, psycopg.errors.AmbiguousFunction, psycopg.errors.FeatureNotSupported):
                assert kind in ("anyarray", "pg_node_tree", "regproc"), query
                continue
            if found != (counts[common], sum(counts[value] for value in {common, last})):
                again = contents.fetch(connection, f'SELECT "{column}" FROM {name}').rows
                is_changing = Counter(again) != Counter((row[at],) for row in whole.rows)
                wrong += [] if is_changing else [(query, found)]
            checked += 1
    assert not wrong, str(wrong)
    assert checked > 1000
