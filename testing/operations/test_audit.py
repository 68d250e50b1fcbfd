"""What a client cannot keep out of the audit log, put into the logs, or read of others' secrets."""

import json

import psycopg
import pytest
from servers import Node, eventually
from test_api import Api


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("audited")
    node = Node(folder / "node", more=["--audit-log", str(folder / "audit.log"), "--slow-statement-ms", "0"])
    node.sql("CREATE ROLE ann LOGIN; CREATE ROLE staff ROLE ann; CREATE TABLE hidden (); GRANT CREATE ON SCHEMA public TO ann")
    yield node
    node.kill()
    print(node.log.read_text()[-2000:])


def audit_log(node):
    return (node.folder.parent / "audit.log").read_text()


def logged(node, session, event, *keys):
    lines = map(json.loads, audit_log(node).splitlines())
    return [tuple(line[key] for key in keys) for line in lines if (line["pid"], line["event"]) == (session.info.backend_pid, event)]


def test_no_padding_hides_a_part_of_a_statement(node):
    long, tables = "n" * 10_000, ", ".join(["hidden"] * 2000)
    with node.connect() as session:
        session.execute(f"ALTER ROLE staff --{long}\n{' ' * 10_000} VALID UNTIL '{' ' * 100}infinity' CREATEDB")
        session.execute(f"CREATE ROLE {long} CREATEROLE; REVOKE ALL ON {tables} FROM ann")
        assert logged(node, session, "statement", "statement") == [
            ("ALTER ROLE staff VALID UNTIL ? CREATEDB",),
            (f"CREATE ROLE {long[:63]} CREATEROLE",),
            (f"REVOKE ALL ON {tables} FROM ann",),
        ]


def test_every_way_to_run_ddl_is_logged(node):
    with node.connect(user="ann") as session:
        session.execute("CREATE FUNCTION make() RETURNS void LANGUAGE sql AS 'CREATE TABLE by_sql ()'")
        session.execute("SELECT make()")
        session.execute("DO $$BEGIN EXECUTE 'SELECT; CREATE TABLE by_text ()'; END$$")
        session.execute("CREATE TABLE by_protocol ()", prepare=True)
        session.pgconn.prepare(b"plain", b"CREATE TABLE by_name ()")
        session.pgconn.prepare(b"filled", b"CREATE TABLE by_explain AS SELECT")
        session.execute("EXECUTE plain; EXPLAIN EXECUTE filled; EXPLAIN ANALYZE EXECUTE filled")
        made = [text.split()[2] for text, sqlstate in logged(node, session, "statement", "statement", "sqlstate") if sqlstate == "00000"]
        assert made == ["make()", "by_sql", "by_text", "by_protocol", "by_name", "by_explain"]


def test_a_statement_that_is_broken_off_is_logged(node):
    with node.connect() as holder, node.connect() as session:
        holder.execute("BEGIN; LOCK hidden")
        session.execute("SET statement_timeout = '2s'")
        with pytest.raises(psycopg.errors.QueryCanceled):
            session.execute("DO $$BEGIN DROP TABLE hidden; END$$")
        assert logged(node, session, "statement", "sqlstate") in ([("57014",)], [("40003",)])


def test_lines_name_who_has_logged_in_and_as_whom_it_acts(node):
    node.sql("CREATE FUNCTION as_owner() RETURNS int LANGUAGE plpgsql SECURITY DEFINER AS 'BEGIN RETURN count(*) FROM hidden; END'")
    with node.connect() as session:
        session.execute("SET SESSION AUTHORIZATION ann")
        session.execute("CREATE TABLE counted AS SELECT as_owner()")
        session.execute("SELECT set_config('ROLE', 'staff', false)")
        session.execute("RESET ROLE")
        session.execute("DISCARD ALL")
        assert logged(node, session, "statement", "user", "role") == [("postgres", role) for role in ["postgres", "ann", "staff"]]
        assert logged(node, session, "role", "user", "role") == [("postgres", role) for role in ["ann", "staff", "ann", "postgres"]]


def test_a_caught_refusal_is_logged_and_a_raised_one_is_marked(node):
    with node.connect(user="ann") as session:
        for attempt in ["PERFORM FROM hidden", "RAISE 'made up' USING ERRCODE = '42501'"]:
            session.execute(f"DO $$BEGIN {attempt}; EXCEPTION WHEN OTHERS THEN NULL; END$$")
        assert logged(node, session, "denied", "reason", "raised") == [("permission denied for table hidden", False), ("made up", True)]


def test_a_client_begins_no_line_of_a_log(node):
    name = "a\nforged\rforged\u2028forged\x85forged"
    node.sql(f'CREATE TABLE "{name}" ()', user="ann")
    node.error(f"DO $$BEGIN RAISE '{name}' USING ERRCODE = 'XX000'; END$$", user="ann")
    eventually("the error", lambda: 'internal error error="a\\nforged' in node.log.read_text())
    assert [line for line in node.log.read_text().splitlines() if line.startswith("forged")] == []
    assert f'CREATE TABLE "{name}" ()' in [json.loads(line).get("statement") for line in audit_log(node).splitlines()]


def test_no_view_page_or_log_shows_a_secret(node):
    api = Api(node).log_in()
    node.sql("CREATE EXTENSION pg_stat_statements")
    for statement in [
        "CREATE ROLE bob PASSWORD 'sesame'",
        "ALTER USER bob ENCRYPTED PASSWORD $$sesame$$ /* sesame */ LOGIN",
        f"DO $$DECLARE it text := 'sesame'; BEGIN {' ' * 5000} EXECUTE format('ALTER ROLE bob PASSWORD %L', it); END$$",
        "CREATE SUBSCRIPTION idle CONNECTION 'postgresql://bob:sesame@127.0.0.1/a' PUBLICATION p WITH (connect = false)",
        "ALTER SUBSCRIPTION idle CONNECTION 'host=127.0.0.1 password=sesame'",
    ]:
        with node.connect() as session:
            session.execute(statement.encode())
            views = ["pg_stat_activity", "pg_stat_statements", "pg_subscription", "sharddb.jobs", "sharddb.events"]
            shown = [node.sql(f"SELECT v::text FROM {view} v") for view in views]
            shown += [api.json(page)["rows"] for page in ["connections", "statements", "jobs"]]
            assert statement.split()[0] in node.value(f"SELECT query FROM pg_stat_activity WHERE pid = {session.info.backend_pid}")
            assert "sesame" not in f"{shown} {node.log.read_text()} {audit_log(node)}", statement


def test_a_session_is_shown_in_bounded_space(node):
    node.sql(f"CREATE ROLE wordy LOGIN; ALTER ROLE wordy SET application_name = '{'n' * 5000}'")
    with node.connect(user="wordy") as session:
        session.execute(f"SELECT '{'é' * 5000}'")
        sizes = "SELECT octet_length(query), octet_length(application_name) FROM pg_stat_activity WHERE usename = 'wordy'"
        assert node.sql(sizes) == [(1022, 63)]
