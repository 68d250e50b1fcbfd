import pytest
from servers import cluster, eventually

TTL = "(ttl = '30 days', ttl_column = at)"


@pytest.fixture(scope="module")
def node():
    with cluster(1) as (node,):
        node.sql("ALTER SYSTEM SET ttl_naptime = 1")
        yield node


def await_rows(node, table, count):
    eventually(f"{count} rows in {table}", lambda: node.value(f"SELECT count(*) FROM {table}") == count)


def await_round(node):
    """Every other table has had its turn after this."""
    node.sql(f"CREATE TABLE IF NOT EXISTS marker (at date) WITH {TTL}")
    for _ in range(3):
        node.sql("INSERT INTO marker VALUES ('2000-01-01')")
        await_rows(node, "marker", 0)


@pytest.mark.parametrize("rest", ["at timestamptz, PRIMARY KEY (id)", "at timestamp, PRIMARY KEY (name, id)", "at date"])
def test_only_old_rows_go(node, rest):
    node.sql(f"""
        CREATE TABLE "a ""log" (id int, name text, {rest}) WITH {TTL};
        INSERT INTO "a ""log" SELECT n, n, now() - interval '32 days' FROM generate_series(3, 1100) n;
        INSERT INTO "a ""log" VALUES (1, 'young', now() - interval '28 days'), (2, 'timeless', NULL)""")
    await_rows(node, '"a ""log"', 2)
    assert node.sql('SELECT id FROM "a ""log" ORDER BY id') == [(1,), (2,)]
    node.sql('DROP TABLE "a ""log"')


def test_the_owner_deletes_with_triggers_and_foreign_keys(node):
    node.sql(f"""
        CREATE ROLE keeper; GRANT CREATE ON SCHEMA public TO keeper; SET ROLE keeper;
        CREATE TABLE parent (id int PRIMARY KEY, at date) WITH {TTL};
        CREATE TABLE child (id int REFERENCES parent ON DELETE CASCADE);
        CREATE TABLE seen (who name);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.seen VALUES (session_user); RETURN OLD; END';
        CREATE TRIGGER note AFTER DELETE ON parent FOR EACH ROW EXECUTE FUNCTION note();
        INSERT INTO parent VALUES (1, '2000-01-01'); INSERT INTO child VALUES (1)""")
    await_rows(node, "child", 0)
    assert node.sql("TABLE seen") == [("keeper",)]


def test_the_owner_need_not_be_able_to_connect(node):
    node.sql("CREATE DATABASE closed")
    node.sql(f"""
        CREATE ROLE absent CONNECTION LIMIT 0; CREATE ROLE bystander; GRANT bystander TO absent;
        CREATE TABLE log (at date) WITH {TTL}; ALTER TABLE log OWNER TO absent;
        REVOKE CONNECT ON DATABASE closed FROM PUBLIC; ALTER ROLE absent SET role = bystander;
        INSERT INTO log VALUES ('2000-01-01')""", "closed")
    eventually("no rows", lambda: node.value("SELECT count(*) FROM log", "closed") == 0)


def test_a_slow_trigger_holds_up_its_own_table_only(node):
    node.sql(f"""
        CREATE TABLE slow (at date) WITH {TTL}; CREATE TABLE go (); CREATE SEQUENCE began;
        CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            PERFORM setval('public.began', 2);
            WHILE NOT EXISTS (TABLE public.go) LOOP PERFORM pg_sleep(0.1); END LOOP;
            RETURN OLD;
        END $$;
        CREATE TRIGGER stall BEFORE DELETE ON slow FOR EACH ROW EXECUTE FUNCTION stall();
        INSERT INTO slow VALUES ('2000-01-01')""")
    await_rows(node, "began WHERE last_value = 2", 1)
    node.sql(f"CREATE TABLE quick (at date) WITH {TTL}; INSERT INTO quick VALUES ('2000-01-01')")
    await_rows(node, "quick", 0)
    assert node.value("SELECT count(*) FROM slow") == 1
    node.sql("INSERT INTO go DEFAULT VALUES")
    await_rows(node, "slow", 0)
    node.sql("DROP TABLE slow")


def test_a_row_that_is_being_renewed_stays_and_holds_up_no_other(node):
    node.sql("ALTER SYSTEM SET ttl_naptime = 0")
    node.sql(f"CREATE TABLE leases (id int PRIMARY KEY, at date) WITH {TTL}")
    node.sql("INSERT INTO leases VALUES (1, '2000-01-01'), (2, '2000-01-01')")
    with node.connect() as connection, connection.transaction():
        assert connection.execute("UPDATE leases SET at = now() WHERE id = 1").rowcount == 1
        node.sql("ALTER SYSTEM SET ttl_naptime = 1")
        await_rows(node, "leases", 1)
    await_round(node)
    assert node.sql("SELECT id FROM leases") == [(1,)]


def test_the_parameters_follow_their_column_and_can_be_reset(node):
    node.sql(f"CREATE TABLE changed (at date, born date); ALTER TABLE changed SET {TTL}")
    node.sql('ALTER TABLE changed RENAME at TO "Seen At"; ALTER TABLE changed RENAME born TO at')
    node.sql("INSERT INTO changed VALUES (now(), '2000-01-01'), ('2000-01-01', NULL)")
    await_rows(node, "changed WHERE at IS NULL", 0)
    assert "WITH (ttl='30 days', ttl_column='Seen At');" in node.dump("postgres")
    node.sql("ALTER TABLE changed RESET (ttl, ttl_column); INSERT INTO changed VALUES ('2000-01-01')")
    await_round(node)
    assert node.value("SELECT count(*) FROM changed") == 2


def test_what_cannot_work_is_refused(node):
    node.sql(f"CREATE TABLE t (at date, n int) WITH {TTL}; CREATE MATERIALIZED VIEW m AS TABLE t")
    refused = {
        **{f"ALTER TABLE t SET (ttl = '{ttl}')": "22023" for ttl in ("", "soon", "30", "0s", "1 day ago", "1 month -40 days", "9999 years")},
        "ALTER TABLE t RESET (ttl)": "22023",
        "CREATE TABLE u (at date) WITH (ttl = '1 day')": "22023",
        f"ALTER MATERIALIZED VIEW m SET {TTL}": "22023",
        "ALTER TABLE t SET (ttl_column = n)": "42804",
        "DROP MATERIALIZED VIEW m; ALTER TABLE t ALTER at TYPE text": "42804",
        "ALTER TABLE t DROP at CASCADE": "42703",
        f"CREATE TABLE u WITH {TTL} AS SELECT 1": "42703",
        f"CREATE TEMP TABLE u (at date) WITH {TTL}": "0A000",
        f"CREATE TABLE u (at date) PARTITION BY RANGE (at); ALTER TABLE u SET {TTL}": "0A000",
        f"ALTER TABLE m SET {TTL}": "0A000",
    }
    assert {statement: node.error(statement)[:5] for statement in refused} == refused


@pytest.mark.parametrize("key", [", PRIMARY KEY (name, id)", ""])
def test_protected_rows_are_shown_to_the_owner_and_hold_up_no_other(node, key):
    node.sql(f"""
        CREATE TABLE carts (id int UNIQUE, name text, at date{key}); CREATE ROLE stranger LOGIN;
        CREATE TABLE orders (cart int REFERENCES carts (id) DEFERRABLE INITIALLY DEFERRED);
        INSERT INTO carts SELECT n, 'it''s', '2000-01-01' FROM generate_series(1, 1200) n; INSERT INTO orders VALUES (1), (2), (1100);
        ALTER TABLE carts SET {TTL}""")
    await_rows(node, "sharddb.undeleted_rows WHERE table_name = 'carts' AND total = 3 AND error LIKE '%orders_cart_fkey%'", 3)
    assert node.sql("SELECT id FROM carts ORDER BY 1") == [(1,), (2,), (1100,)]
    assert node.value("SELECT min(key) FROM sharddb.undeleted_rows").startswith("(name, id)=(it's, 1)" if key else "(ctid)=")
    assert node.sql("TABLE sharddb.undeleted_rows", user="stranger") == []
    node.sql("DROP TABLE orders")
    await_rows(node, "sharddb.undeleted_rows", 0)
    assert node.sql("TABLE carts") == []
    node.sql("DROP TABLE carts; DROP ROLE stranger")


def test_forced_row_security_keeps_no_row(node):
    node.sql(f"""
        CREATE ROLE tenant; CREATE TABLE tokens (at date) WITH {TTL}; ALTER TABLE tokens OWNER TO tenant;
        ALTER TABLE tokens ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; INSERT INTO tokens VALUES ('2000-01-01'), (now())""")
    await_rows(node, "tokens", 1)
