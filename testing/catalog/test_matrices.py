"""Each cell of matrices.py has PostgreSQL 18's outcome, or matrix_differences.txt says why not."""

import re
from pathlib import Path

import matrices
import psycopg
import pytest
from servers import cluster, postgresql

LISTED = Path(__file__).with_name("matrix_differences.txt")

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def connections():
    with postgresql("-c fsync=off -c jit=off") as reference, cluster(1) as (node,):
        if int(reference.value("SHOW server_version_num")) // 10000 != 18:
            pytest.skip("the matrices need PostgreSQL 18")
        for server in (reference, node):
            server.sql("CREATE DATABASE compared")
            server.sql("ALTER DATABASE compared SET sharddb.postgresql_version = 18")
            server.sql("ALTER DATABASE compared SET search_path = home")
            server.sql(matrices.SCHEMA, "compared")
        yield reference.connect("compared"), node.connect("compared")


def outcome(connection, cell):
    """The SQLSTATE of a cell with its message, or what it has done."""
    try:
        with connection.transaction(force_rollback=True):
            connection.execute(f"{cell.statements}; RESET ROLE")
            return str(sorted(map(str, connection.execute(cell.observation)))), ""
    except psycopg.Error as error:
        assert error.sqlstate, f"{cell.name}: {error}"
        return error.sqlstate, error.diag.message_primary


@pytest.mark.parametrize("matrix", matrices.MATRICES)
def test_each_difference_is_listed(connections, matrix):
    section = LISTED.read_text().split(f"[{matrix}]\n")[1].split("\n[")[0]
    listed = [re.compile(line) for line in section.splitlines() if line and not line.startswith("#")]
    differences, done = {}, 0
    for cell in matrices.MATRICES[matrix]():
        (theirs, their_message), (ours, message) = (outcome(connection, cell) for connection in connections)
        done += not their_message
        if theirs != ours:
            differences[f"{cell.name} => {theirs} / {ours}"] = f"{their_message} / {message}"
    assert done, "every cell fails in PostgreSQL"
    unlisted = [f"{found} ({said})" for found, said in differences.items() if not any(line.match(found) for line in listed)]
    print(*unlisted, sep="\n")
    assert not unlisted
    assert not [line.pattern for line in listed if not any(map(line.match, differences))], "these are no differences any more"
