"""The features of PostgreSQL 16 to 18 that show when a session begins or ends, or in COPY. The corpus has the others."""

import psycopg
import pytest
from servers import cluster, eventually


@pytest.fixture(scope="module")
def nodes():
    with cluster(3) as nodes:
        yield nodes


def test_the_version_is_that_of_the_role_or_else_the_database_or_else_the_cluster(nodes):
    def version(database="postgres", user="postgres"):
        with nodes[2].connect(database, user) as connection:
            return connection.info.server_version // 10000

    nodes[0].sql("CREATE DATABASE older")
    nodes[0].sql("ALTER DATABASE older SET sharddb.postgresql_version = 15")
    nodes[0].sql("CREATE USER modern; ALTER ROLE modern SET sharddb.postgresql_version = 18")
    assert version() == 15
    nodes[0].sql("ALTER SYSTEM SET sharddb.postgresql_version = 18")
    assert (version(), version("older"), version("older", "modern")) == (18, 15, 18)
    nodes[0].sql("ALTER SYSTEM RESET sharddb.postgresql_version")
    assert version() == 15
    for command in "SET", "ALTER SYSTEM SET":
        assert nodes[0].error(f"{command} sharddb.postgresql_version = 16").startswith("22023")


def test_a_login_trigger_commits_or_refuses_and_only_a_superuser_evades_it(nodes):
    nodes[0].sql("CREATE DATABASE guarded")
    setup = """CREATE USER guest; CREATE TABLE logins (who name);
        CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO logins VALUES (user); END';
        CREATE EVENT TRIGGER noting ON login EXECUTE FUNCTION note()"""
    nodes[0].sql(setup, "guarded")
    assert nodes[2].sql("TABLE logins", "guarded") == [("postgres",)]
    assert "permission denied for table logins" in nodes[2].error("SELECT", "guarded", "guest")
    with pytest.raises(psycopg.OperationalError, match="permission denied"):
        psycopg.connect(nodes[2].url("guarded", "guest"), options="-c event_triggers=off")
    with psycopg.connect(nodes[2].url("guarded"), options="-c event_triggers=off") as connection:
        assert connection.execute("SELECT count(*) FROM logins").fetchone() == (1,)


def test_the_transaction_timeout_ends_a_busy_session(nodes):
    with nodes[2].connect() as connection:
        connection.execute("SET transaction_timeout = '500ms'")
        with pytest.raises(psycopg.errors.TransactionTimeout):
            connection.execute("SELECT pg_sleep(100)")
        assert connection.closed


def test_the_transaction_timeout_ends_an_idle_session(nodes):
    connection = nodes[2].connect()
    connection.execute("SELECT pg_advisory_lock(7); SET transaction_timeout = '2s'")
    connection.execute("BEGIN")
    eventually("the session's lock is free", lambda: nodes[0].value("SELECT pg_try_advisory_lock(7)"))
    with pytest.raises(psycopg.Error):
        connection.execute("COMMIT")


def test_copy_forces_nulls_in_all_columns_and_reads_a_materialized_view(nodes):
    with nodes[2].connect() as connection:
        connection.execute("CREATE TABLE pairs (a int, b text)")
        with connection.cursor().copy("COPY pairs FROM STDIN (FORMAT csv, FORCE_NULL *, ON_ERROR ignore)") as copy:
            copy.write('"",""\nx,y\n')
        connection.execute("CREATE MATERIALIZED VIEW kept AS TABLE pairs")
        with connection.cursor().copy("COPY kept TO STDOUT") as copy:
            assert list(copy.rows()) == [(None, None)]
