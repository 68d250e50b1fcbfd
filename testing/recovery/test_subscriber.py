"""ShardDB as a subscriber of PostgreSQL."""

from servers import eventually


def test_deferrable_keys_hold_at_the_end_of_a_transaction(node, database, postgresql):
    table = "CREATE TABLE t (id int PRIMARY KEY, place int UNIQUE DEFERRABLE, at int4range, EXCLUDE USING gist (at WITH &&) DEFERRABLE)"
    postgresql.sql(f"{table}; INSERT INTO t SELECT n, n, int4range(n, n + 1) FROM generate_series(1, 3) n; CREATE PUBLICATION p FOR TABLE t")
    node.sql(table, database)
    node.sql(f"CREATE SUBSCRIPTION shifted CONNECTION '{postgresql.url()}' PUBLICATION p", database)
    eventually("the copy", lambda: node.value("SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel", database))
    before = postgresql.value("SELECT pg_current_wal_lsn()::text")
    postgresql.sql("UPDATE t SET place = place + 1, at = int4range(id + 1, id + 2)")
    eventually("the shift", lambda: node.checksums(database) == postgresql.checksums("postgres"))
    status = f"SELECT pid IS NOT NULL AND received_lsn > '{before}' AND last_msg_receipt_time <= now() FROM pg_stat_subscription"
    eventually("its status", lambda: node.sql(status, database) == [(True,)])
    node.sql("ALTER SUBSCRIPTION shifted DISABLE", database)
    assert node.sql("SELECT subname, pid FROM pg_stat_subscription", database) == [("shifted", None)]
    node.sql("DROP SUBSCRIPTION shifted", database)


def test_a_connection_string_gets_what_it_demands_or_is_refused(node, database, postgresql):
    postgresql.sql("CREATE PUBLICATION p")

    def subscribe(more):
        place = f"host = 127.0.0.1 port = {postgresql.port} user = postgres dbname = postgres"
        return f"CREATE SUBSCRIPTION demanding CONNECTION '{place} {more}' PUBLICATION p WITH (enabled = false)"

    for unmet in ("sslmode = require", "channel_binding=require", "require_auth=scram-sha-256", "target_session_attrs=standby"):
        assert node.error(subscribe(unmet), database).startswith("08006"), unmet
    for unsupported in ("gssencmode=require", "sslcrl=revoked", "service=shop"):
        assert unsupported.split("=")[0] in node.error(subscribe(unsupported), database)
    node.sql(subscribe("sslmode = prefer target_session_attrs = primary"), database)
    node.sql("DROP SUBSCRIPTION demanding", database)


def test_filters_lists_and_roots_hold_in_copies_and_changes_both_ways(node, database, postgresql):
    """From PostgreSQL to ShardDB, and on to another database of PostgreSQL."""
    tables = """CREATE TABLE t (id int PRIMARY KEY, big text, secret text DEFAULT 'own');
        CREATE TABLE days (day int PRIMARY KEY, n int) PARTITION BY RANGE (day); CREATE TABLE early PARTITION OF days FOR VALUES FROM (0) TO ({});
        CREATE TABLE late PARTITION OF days DEFAULT;
        CREATE PUBLICATION p FOR TABLE t (id, big) WHERE (id % {} = 0), days WITH (publish_via_partition_root)"""
    postgresql.sql("CREATE DATABASE last")
    postgresql.sql(tables.format(5, 2))
    node.sql(tables.format(3, 3), database)
    postgresql.sql(tables.format(7, 1), "last")
    rows = """INSERT INTO t SELECT n, (SELECT string_agg(md5(k::text), '') FROM generate_series(1, 300) k), 'hush' FROM generate_series({0}, {1}) n;
        INSERT INTO days SELECT generate_series({0}, {1})"""
    postgresql.sql(rows.format(1, 12))
    ready = "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel"
    node.sql(f"CREATE SUBSCRIPTION narrow CONNECTION '{postgresql.url()}' PUBLICATION p", database)
    eventually("the first copy", lambda: node.value(ready, database))
    node.sql("UPDATE t SET secret = 'mine'", database)
    postgresql.sql(f"CREATE SUBSCRIPTION narrower CONNECTION '{node.url(database)}' PUBLICATION p", "last")
    eventually("the second copy", lambda: postgresql.value(ready, "last"))
    postgresql.sql(f"""{rows.format(13, 18)}; UPDATE t SET secret = 'new'; UPDATE t SET id = 24 WHERE id = 6; UPDATE t SET id = 25 WHERE id = 18;
        UPDATE days SET day = 40 WHERE day = 1; UPDATE days SET day = 1 WHERE day = 4; DELETE FROM days WHERE day > 6 AND day <> 40""")
    days = [(day,) for day in (1, 2, 3, 5, 6, 40)]
    eventually("the changes", lambda: postgresql.sql("SELECT day FROM days ORDER BY 1", "last") == days)
    assert node.sql("SELECT id FROM t WHERE secret IN ('mine', 'own') ORDER BY 1", database) == [(n,) for n in (2, 4, 8, 10, 12, 14, 16, 24)]
    assert postgresql.sql("SELECT id, length(big), secret FROM t ORDER BY 1", "last") == [(12, 9600, "own"), (24, 9600, "own")]
    postgresql.sql("DROP SUBSCRIPTION narrower", "last")
    node.sql("DROP SUBSCRIPTION narrow", database)
