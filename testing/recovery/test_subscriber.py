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
