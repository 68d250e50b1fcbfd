"""As which role the code of users runs when a superuser, or a job, sets it off. probes.sql plants that code.

roles_in_postgresql.json has PostgreSQL 18's answers. SHARDDB_RECORD=postgresql://… writes it anew from an empty server.
"""

import json
import os
from pathlib import Path

import psycopg
import pytest
from kv_client import Client, entry, listening
from servers import cluster, eventually

PROBES = Path(__file__).with_name("probes.sql").read_text()
RECORDED = Path(__file__).with_name("roles_in_postgresql.json")
ROLES = ("postgres", "owner", "referrer", "definer", "another")
INDEXES = ("index", "predicate", "exclusion")
TRIGGERS = ("before_row", "after_row", "before_statement", "after_statement")
TTL = "(ttl = '1 day', ttl_column = at)"

STATEMENTS = [
    "INSERT INTO t (id) VALUES (10)",
    "INSERT INTO t (id, n) SELECT id + 10, n FROM t WHERE id = 1",
    "INSERT INTO t (id) VALUES (10) ON CONFLICT (id) DO UPDATE SET n = 5",
    "COPY t (id) FROM STDIN",
    "UPDATE t SET n = n + 1 WHERE id = 1",
    "DELETE FROM t WHERE id = 10",
    "MERGE INTO t USING (VALUES (2), (20)) s (id) ON t.id = s.id WHEN MATCHED THEN UPDATE SET n = 7 WHEN NOT MATCHED THEN INSERT (id) VALUES (s.id)",
    "SELECT * FROM shown",
    "SELECT * FROM through_policy",
    "SELECT latest((id::pair).a <+> 1) FROM t",
    "INSERT INTO shown VALUES (1)",
    "INSERT INTO ruled VALUES (30)",
    "INSERT INTO whole VALUES (1)",
    # Referential actions.
    "DELETE FROM cascading WHERE id = 1",
    "UPDATE cascading SET id = 12 WHERE id = 2",
    "INSERT INTO cascading VALUES (3) ON CONFLICT (id) DO UPDATE SET id = 13",
    "MERGE INTO cascading USING (VALUES (4)) s (id) ON cascading.id = s.id WHEN MATCHED THEN DELETE",
    "WITH gone AS (DELETE FROM cascading WHERE id = 5 RETURNING id) SELECT count(*) FROM gone",
    "DELETE FROM defaulting WHERE id = 1",
    "UPDATE defaulting SET id = 12 WHERE id = 2",
    "DELETE FROM nulling WHERE id = 1",
    "UPDATE nulling SET id = 12 WHERE id = 2",
    "TRUNCATE defaulting CASCADE",
    # What waits is run as the role that has queued it.
    "SELECT as_definer('INSERT INTO t (id) VALUES (40)')",
    "SELECT as_definer('INSERT INTO waiting VALUES (1)')",
    "SELECT as_definer('SELECT 1::marked') + id::marked FROM t WHERE id = 1",
    "BEGIN; SET ROLE owner; INSERT INTO t (id) VALUES (41); RESET ROLE; COMMIT",
    "BEGIN; INSERT INTO t (id) VALUES (42); SET LOCAL ROLE owner; SET CONSTRAINTS ALL IMMEDIATE; COMMIT",
    # Maintenance.
    "CREATE INDEX one ON t (mark('index', id)) WHERE mark('predicate', id) > 0",
    "CREATE UNIQUE INDEX CONCURRENTLY two ON t (mark('index', id))",
    "CREATE INDEX ON whole (mark('index', n + 1))",
    "REINDEX INDEX t_index",
    "REINDEX INDEX CONCURRENTLY t_index",
    "REINDEX TABLE t",
    "REINDEX SCHEMA public",
    "REINDEX DATABASE postgres",
    "CLUSTER t USING t_pkey",
    "VACUUM t",
    "VACUUM FULL t",
    "VACUUM ANALYZE t",
    "ANALYZE t",
    "REFRESH MATERIALIZED VIEW kept",
    "REFRESH MATERIALIZED VIEW CONCURRENTLY kept",
    "REFRESH MATERIALIZED VIEW computed",
    # Rewrites and validations.
    "ALTER TABLE t ADD CHECK (mark('check', id) > 0)",
    "ALTER TABLE t ADD CONSTRAINT later CHECK (mark('check', id) > 0) NOT VALID",
    "ALTER TABLE t VALIDATE CONSTRAINT later",
    "ALTER TABLE t ADD EXCLUDE (mark('exclusion', id) WITH =)",
    "ALTER TABLE t ALTER at TYPE timestamp USING current_date + mark('using', id)",
    "ALTER TABLE t ADD more int GENERATED ALWAYS AS (mark('generated', id)) STORED",
    "ALTER TABLE t ADD late float DEFAULT random() + mark_default()",
    "ALTER TABLE whole ATTACH PARTITION high FOR VALUES FROM (10) TO (20)",
    "ALTER DOMAIN marked ADD CHECK (mark('domain', VALUE) > -1)",
    "TRUNCATE t",
    "CREATE EVENT TRIGGER marks ON ddl_command_end EXECUTE FUNCTION mark_event(); CREATE INDEX ON low (mark('index', n + 2))",
    "SELECT as_definer('CREATE TABLE theirs ()')",
    "DROP EVENT TRIGGER marks",
]

# Where ShardDB is known to differ. None: it does not evaluate the place.
DIFFERENCES: dict[str, dict[str, str | None]] = {
    # A deleted row's index entries are found by computing them.
    "DELETE FROM t ": dict.fromkeys(INDEXES, "postgres"),
    "DELETE FROM cascading": dict.fromkeys(INDEXES, "referrer"),
    "MERGE INTO cascading": dict.fromkeys(INDEXES, "referrer"),
    "WITH gone": dict.fromkeys(INDEXES, "referrer"),
    # No row is moved.
    "CLUSTER": dict.fromkeys(INDEXES),
    "VACUUM FULL": dict.fromkeys(INDEXES),
    # Extended statistics are not collected.
    "VACUUM ANALYZE": {"statistics": None},
    "ANALYZE": {"statistics": None},
    # All rows are written, not only those that differ.
    "REFRESH MATERIALIZED VIEW CONCURRENTLY": {"index": "owner"},
    # The column is filled by an UPDATE, not by a rewrite.
    "ALTER TABLE t ADD late": dict.fromkeys(INDEXES) | {"check": "postgres"},
}


def take_roles(connection):
    """The roles that have run each place since the last call."""
    found = connection.execute("SELECT sequencename, last_value FROM pg_sequences WHERE schemaname = 'seen' AND last_value > 0").fetchall()
    for place, _ in found:
        connection.execute("SELECT setval(%s, 0)", [f'seen."{place}"'])
    return {place: " ".join(role for bit, role in enumerate(ROLES) if bits >> bit & 1) for place, bits in sorted(found)}


def roles_of_statements(connection):
    take_roles(connection)
    roles = {}
    for statement in STATEMENTS:
        if statement.startswith("COPY"):
            with connection.cursor().copy(statement) as copy:
                copy.write_row([50])
        else:
            connection.execute(statement)
        roles[statement] = take_roles(connection)
    return roles


@pytest.fixture(scope="module")
def node():
    with cluster(1, listening) as (node,):
        node.sql("ALTER SYSTEM SET autovacuum = off")
        node.sql("ALTER SYSTEM SET ttl_naptime = 1")
        node.sql(PROBES)
        yield node


@pytest.fixture
def admin(node):
    with node.connect() as connection:
        yield connection


def plant(admin, table, rows=0):
    admin.execute(f"SET ROLE owner; CALL plant('{table}'); INSERT INTO {table} (id, n) SELECT n, n FROM generate_series(1, {rows}) n; RESET ROLE")
    take_roles(admin)


def await_rows(node, table, count):
    eventually(f"{count} rows in {table}", lambda: node.value(f"SELECT count(*) FROM {table}") == count)


def test_statements_run_code_as_in_postgresql(admin):
    if url := os.environ.get("SHARDDB_RECORD"):
        with psycopg.connect(url, autocommit=True) as postgresql:
            assert postgresql.info.server_version // 10000 == 18
            postgresql.execute(PROBES)
            lines = [f"{json.dumps(statement)}: {json.dumps(roles)}" for statement, roles in roles_of_statements(postgresql).items()]
            RECORDED.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    recorded = json.loads(RECORDED.read_text())
    places = {place for (place,) in admin.execute("SELECT sequencename FROM pg_sequences WHERE schemaname = 'seen'")}
    assert {place for roles in recorded.values() for place in roles} == places
    for beginning, differences in DIFFERENCES.items():
        (statement,) = (each for each in recorded if each.startswith(beginning))
        recorded[statement] = {place: role for place, role in (recorded[statement] | differences).items() if role}
    assert roles_of_statements(admin) == recorded


@pytest.mark.parametrize("name, statement", [
    ("resharded", "ALTER TABLE resharded SET (shards = 2)"),
    ("rekeyed", "ALTER TABLE rekeyed DROP CONSTRAINT rekeyed_pkey"),
])  # fmt: skip
def test_moving_rows_computes_their_entries_as_the_owner(admin, name, statement):
    plant(admin, name, 3)
    admin.execute(statement)
    assert take_roles(admin) == dict.fromkeys(INDEXES, "owner")


def test_a_replaced_function_is_run_as_the_owner_of_the_index(admin):
    same = "FUNCTION same(int) RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT {} $$"
    admin.execute(f"CREATE {same.format('$1')}; SET ROLE owner; CREATE TABLE rebuilt AS SELECT 1 n; CREATE INDEX ON rebuilt (same(n)); RESET ROLE")
    take_roles(admin)
    admin.execute("CREATE OR REPLACE " + same.format("public.mark('index', $1)"))
    assert take_roles(admin) == {"index": "owner"}


def test_expiry_runs_as_the_owner_and_its_cascades_as_theirs(node, admin):
    deleting = (*TRIGGERS, *INDEXES, "trigger_when", "deferred")
    plant(admin, "expiring", 1)
    admin.execute("UPDATE expiring SET at = '2000-01-01'; UPDATE cascading SET at = '2000-01-01' WHERE id = 9")
    for table, rows, role in (("expiring", "expiring", "owner"), ("cascading", "cascaded WHERE n = 9", "referrer")):
        take_roles(admin)
        admin.execute(f"ALTER TABLE {table} SET {TTL}")
        await_rows(node, rows, 0)
        # Or later rounds would fire its statement triggers in the middle of other tests.
        admin.execute(f"ALTER TABLE {table} RESET (ttl, ttl_column)")
        assert take_roles(admin) == dict.fromkeys(deleting, role)


def test_a_cascade_of_expiry_leaves_nothing_for_the_owners_code(node, admin):
    admin.execute(f"""
        CREATE TABLE visits (id int PRIMARY KEY, at date) WITH {TTL}; GRANT REFERENCES ON visits TO referrer;
        CREATE TABLE found (what text); GRANT INSERT ON found TO referrer;
        CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN INSERT INTO public.found VALUES ('path ' || current_setting('search_path')); RETURN NULL; END $$;
        CREATE TRIGGER look AFTER DELETE ON visits EXECUTE FUNCTION look();
        INSERT INTO visits VALUES (1, now());
        SET ROLE referrer;
        CREATE TABLE notes (id int REFERENCES visits ON DELETE CASCADE); INSERT INTO notes VALUES (1);
        CREATE FUNCTION stay() RETURNS trigger LANGUAGE plpgsql AS $$ DECLARE attempt text; BEGIN
            SET search_path = theirs;
            FOREACH attempt IN ARRAY ARRAY['RESET ROLE', 'RESET SESSION AUTHORIZATION', 'CREATE TEMP TABLE found ()', 'PREPARE p AS SELECT'] LOOP
                BEGIN EXECUTE attempt; INSERT INTO public.found VALUES (attempt); EXCEPTION WHEN insufficient_privilege THEN END;
            END LOOP;
            RETURN OLD;
        END $$;
        CREATE TRIGGER stay BEFORE DELETE ON notes FOR EACH ROW EXECUTE FUNCTION stay();
        RESET ROLE; UPDATE visits SET at = '2000-01-01'""")
    await_rows(node, "notes", 0)
    assert node.sql("SELECT DISTINCT what FROM found") == [("path ",)]
    admin.execute("DROP TABLE visits CASCADE")


def test_auto_analyze_runs_as_the_owner_and_passes_a_slow_table(node, admin):
    admin.execute("""
        CREATE FUNCTION stall(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
        BEGIN RETURN $1 + length(pg_advisory_lock_shared(1)::text); END $$;
        CREATE TABLE stalled (n int); CREATE INDEX ON stalled (stall(n)); INSERT INTO stalled SELECT generate_series(1, 60);
        SELECT pg_advisory_unlock_all(); SELECT pg_advisory_lock(1)""")
    # Smaller tables come first.
    plant(admin, "analyzed", 61)
    admin.execute("ALTER SYSTEM SET autovacuum_naptime = 1")
    admin.execute("ALTER SYSTEM SET autovacuum = on")
    await_rows(node, "pg_stats WHERE tablename = 'analyzed' AND attname = 'id'", 1)
    assert node.value("SELECT count(*) FROM pg_stats WHERE tablename = 'stalled'") == 0
    admin.execute("SELECT pg_advisory_unlock(1)")
    await_rows(node, "pg_stats WHERE tablename = 'stalled'", 1)
    admin.execute("ALTER SYSTEM SET autovacuum = off")
    assert set(take_roles(admin).values()) == {"owner"}


def test_a_subscription_writes_as_each_tables_owner_while_its_own_is_a_superuser(node, admin):
    admin.execute("CREATE DATABASE source")
    node.sql("CREATE TABLE fed (id int PRIMARY KEY, at date); CREATE TABLE beside (); CREATE PUBLICATION feed FOR ALL TABLES", "source")
    node.sql("INSERT INTO fed VALUES (1)", "source")
    admin.execute("CREATE TABLE beside (); CREATE ROLE subscriber SUPERUSER")
    plant(admin, "fed")
    admin.execute("SET ROLE subscriber")
    admin.execute(f"CREATE SUBSCRIPTION feed CONNECTION '{node.url('source')}' PUBLICATION feed")
    admin.execute("RESET ROLE")
    inserting = (*TRIGGERS, *INDEXES, "generated", "check", "default", "domain")
    changes = [
        ("SELECT", "fed", 1, inserting),
        ("INSERT INTO fed VALUES (2)", "fed", 2, inserting),
        ("UPDATE fed SET at = '2000-01-01' WHERE id = 2", "fed WHERE at IS NULL", 1, (*TRIGGERS, "generated", "check", "exclusion")),
        ("DELETE FROM fed WHERE id = 2", "fed", 1, (*TRIGGERS, *INDEXES, "trigger_when")),
        ("TRUNCATE fed, beside", "fed", 0, ("before_statement", "after_statement")),
    ]
    for statement, rows, count, places in changes:
        node.sql(statement, "source")
        await_rows(node, rows, count)
        assert take_roles(admin) == dict.fromkeys(places, "owner"), statement

    errors = "sharddb.jobs WHERE what = 'subscription' AND error LIKE '%{}%'"
    admin.execute("ALTER TABLE fed ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
    node.sql("INSERT INTO fed VALUES (3)", "source")
    await_rows(node, errors.format("row-level security"), 1)
    admin.execute("ALTER ROLE subscriber NOSUPERUSER")
    await_rows(node, errors.format("is not a superuser"), 1)
    admin.execute("ALTER TABLE fed NO FORCE ROW LEVEL SECURITY")
    admin.execute("ALTER SUBSCRIPTION feed OWNER TO postgres")
    await_rows(node, "fed", 1)
    admin.execute("DROP SUBSCRIPTION feed")


def test_a_backup_and_a_restore_run_no_code(node, admin, tmp_path):
    plant(admin, "saved", 2)
    admin.execute(f"BACKUP DATABASE postgres TO '{tmp_path}'")
    admin.execute(f"RESTORE TABLE saved AS restored FROM '{tmp_path}'")
    assert node.value("SELECT count(*) FROM restored") == 2
    assert take_roles(admin) == {}


def test_a_schedule_ends_with_its_owners_rights(node, admin, tmp_path):
    admin.execute("CREATE USER archivist IN ROLE pg_write_server_files")
    job = node.sql(f"BACKUP DATABASE template1 TO '{tmp_path}' WITH (every = '1 second')", user="archivist")[0][0]
    eventually("a backup", lambda: node.job(job) == "waiting")
    assert f"owner of backup schedule {job}" in node.error("DROP ROLE archivist")
    admin.execute("REVOKE pg_write_server_files FROM archivist")
    eventually("the end", lambda: node.job(job) == "failed")
    assert "pg_write_server_files" in node.job(job, "error")
    admin.execute("DROP ROLE archivist")


def test_the_key_value_api_runs_code_as_its_caller(node, admin):
    admin.execute("ALTER ROLE owner LOGIN; GRANT CREATE ON DATABASE postgres TO owner")
    owner, superuser = Client(node, "owner:"), Client(node, "postgres:")
    shard = owner.new()
    table = f"sharddb_kv.shard_{shard}"
    admin.execute(f"CREATE TRIGGER a AFTER INSERT OR DELETE ON {table} FOR EACH ROW EXECUTE FUNCTION mark_trigger(after_row)")
    take_roles(admin)
    for client, role in ((owner, "owner"), (superuser, "postgres")):
        client.Put(shard, entry=entry(b"k"))
        client.Delete(shard, key=b"k")
        assert take_roles(admin) == {"after_row": role}
