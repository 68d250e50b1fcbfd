"""Statements with more rows than a batch, at a gateway of three nodes. Their results and errors must be PostgreSQL's."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
import servers
from servers import Node, cluster, eventually

ROWS = 4500
SERIES = f"generate_series(1, {ROWS}) g"
SETUP = f"""
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE t (id int PRIMARY KEY, k int, up int, amount numeric, note text);
CREATE TABLE log (n serial, line text);
INSERT INTO parent VALUES (1), (2), (3);
INSERT INTO t SELECT g, g, CASE WHEN g > 600 THEN g - 600 END, g / 7.0, repeat('x', 200) FROM {SERIES};
CREATE INDEX ON t (up);
"""
ROUTINES = f"""
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN INSERT INTO log (line) VALUES (concat(TG_OP, OLD.k, '>', NEW.k)); RETURN NULL; END $$;
CREATE FUNCTION touch(int) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN UPDATE t SET up = 0 WHERE id = $1; RETURN true; END $$;
CREATE FUNCTION touch_last() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM touch({ROWS}); RETURN NEW; END $$;
"""
AUDITED = "CREATE TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION note()"
TREE = "ALTER TABLE t ADD UNIQUE (k), ADD FOREIGN KEY (up) REFERENCES t (k) "
CHILD = "ALTER TABLE t ADD p int DEFAULT 1 REFERENCES parent "
MERGE = f"""MERGE INTO t USING (SELECT CASE WHEN g % 10 = 0 THEN -g ELSE g END g FROM {SERIES} {{}}) s ON id = g
    WHEN MATCHED AND g % 9 = 0 THEN DELETE WHEN MATCHED THEN UPDATE SET k = -k WHEN NOT MATCHED THEN INSERT VALUES (g, g)"""
LARGE = "INSERT INTO log SELECT 0, repeat('x', 30000) FROM generate_series(1, 300); "

CASES = {
    "merge": ("", MERGE.format("")),
    "merge_in_a_large_transaction": ("", LARGE + "UPDATE t SET k = 1 WHERE id % 50 = 1; " + MERGE.format("")),
    "merge_with_triggers": (AUDITED, MERGE.format("")),
    "merge_of_one_row_twice": ("", MERGE.format("UNION ALL SELECT 1")),
    "merge_with_a_duplicate_before_another_insert": (
        "",
        LARGE
        + f"""MERGE INTO t USING generate_series({ROWS}, {ROWS + 400}) g ON false
            WHEN NOT MATCHED AND g < {ROWS + 200} THEN INSERT VALUES (g) WHEN NOT MATCHED THEN INSERT VALUES (g, 1)""",
    ),
    "update_with_triggers": (AUDITED, "UPDATE t SET k = k + 1"),
    "join_with_triggers": (AUDITED, f"DELETE FROM t USING {SERIES}, parent p WHERE t.id = g AND p.id < 3"),
    "new_keys": ("", "UPDATE t SET id = -id"),
    "new_keys_by_a_join": ("", f"UPDATE t SET id = -g FROM {SERIES} WHERE id = g"),
    "rows_that_move_along_the_index": ("", "UPDATE t SET up = up + 3000 WHERE up > 0"),
    "a_check_waits_for_the_last_batch": (
        "ALTER TABLE t ADD UNIQUE (k) DEFERRABLE",
        f"UPDATE t SET k = CASE g WHEN 1 THEN {ROWS} WHEN {ROWS} THEN 1 ELSE g END FROM {SERIES} WHERE id = g",
    ),
    "many_children_go": (CHILD + "ON DELETE CASCADE", "DELETE FROM parent"),
    "many_children_follow": (CHILD + "ON UPDATE CASCADE; " + AUDITED, "UPDATE parent SET id = -id"),
    "many_children_refuse": (CHILD, "DELETE FROM parent"),
    "an_action_without_children_fires_its_own_event": (
        CHILD + "ON DELETE SET NULL; " + AUDITED.replace("ROW", "STATEMENT"),
        "DELETE FROM parent WHERE id = 3",
    ),
    "a_tree_is_cut": (TREE + "ON DELETE SET NULL", "DELETE FROM t USING generate_series(1, 1200) g WHERE id = g"),
    "a_tree_gets_new_keys": (
        TREE + "ON UPDATE CASCADE",
        "UPDATE t SET k = -k FROM generate_series(1, 1200) g WHERE id = g",
    ),
    "a_tree_goes": (TREE + "ON DELETE CASCADE", "DELETE FROM t WHERE k % 7 > 0"),
    "a_restricted_tree_goes": (TREE + "ON DELETE RESTRICT", "DELETE FROM t"),
    "a_merge_changes_a_child_that_goes": (
        TREE + "ON DELETE CASCADE",
        """MERGE INTO t USING (VALUES (1), (601)) s (g) ON id = g
            WHEN MATCHED AND g = 1 THEN DELETE WHEN MATCHED THEN UPDATE SET note = ''""",
    ),
    "a_trigger_changes_a_later_row": (
        "CREATE TRIGGER touch BEFORE UPDATE ON t FOR EACH ROW WHEN (OLD.id = 1) EXECUTE FUNCTION touch_last()",
        "UPDATE t SET k = 0",
    ),
    "a_routine_changes_a_later_row": ("", "DELETE FROM t WHERE id < 4 AND touch(id + 1)"),
    "few_rows_qualify": (
        "",
        "UPDATE t SET k = 0 WHERE id > 4400; DELETE FROM t WHERE k % 100 = 0 AND now() > to_timestamp(k)",
    ),
    "a_condition_guards_another": ("", "UPDATE t SET up = 0 WHERE k <> 4000 AND 10 / (k - 4000) > 0"),
    "a_late_row_fails_the_condition": ("", "DELETE FROM t WHERE 10 / (k - 4000) > 0"),
}
ERRORS = {
    "merge_of_one_row_twice": "21000",
    "merge_with_a_duplicate_before_another_insert": "23505",
    "many_children_refuse": "23503",
    "a_trigger_changes_a_later_row": "27000",
    "a_routine_changes_a_later_row": "27000",
    "a_late_row_fails_the_condition": "22012",
}
# Each case loads its table anew, so the short form has only these.
SAMPLE = ["merge", "update_with_triggers", "new_keys", "a_tree_goes", "a_routine_changes_a_later_row"]


@pytest.fixture(scope="module")
def pair():
    with cluster(3) as nodes, servers.postgresql() as reference:
        nodes.append(Node(nodes[0].folder.with_name("gateway"), nodes[0], ["--role", "gateway"]))
        for server in (nodes[3], reference):
            server.sql(ROUTINES)
        yield nodes[3], reference


@pytest.fixture
def gateway(pair):
    for server in pair:
        server.sql("DROP TABLE IF EXISTS t, parent, log; " + SETUP)
    yield pair[0]
    done = pair[0].run("check", "--database", "postgres", "--table", "t")
    assert done.returncode == 0, done.stdout + done.stderr


def outcome(server, statement):
    state, tags = None, []
    with server.connect() as connection:
        try:
            tags = [cursor.statusmessage for cursor in connection.execute(statement).results()]
        except psycopg.Error as error:
            state = error.sqlstate
    return state, tags, server.sql("SELECT * FROM t ORDER BY id"), sorted(server.sql("SELECT left(line, 30) FROM log"))


@pytest.mark.parametrize("name", [*SAMPLE, *(pytest.param(name, marks=pytest.mark.slow) for name in CASES if name not in SAMPLE)])
def test_as_in_postgresql(pair, gateway, name):
    setup, statement = CASES[name]
    for server in pair:
        server.sql(setup)
    found = outcome(gateway, statement)
    assert found == outcome(pair[1], statement) and found[0] == ERRORS.get(name)


def test_shards_send_only_the_keys_of_the_few_rows_that_qualify(gateway):
    gateway.sql("ALTER TABLE t SPLIT AT VALUES (3500)")
    before = gateway.metric("fragment_rows_total")
    with gateway.connect() as connection:
        deleted = connection.execute("DELETE FROM t WHERE mod(k, %s) = 0 RETURNING id", [1000]).fetchall()
    assert deleted == [(1000,), (2000,), (3000,), (4000,)]
    assert gateway.metric("fragment_rows_total") - before == 2


def await_waiter(server):
    eventually("a wait", lambda: server.sql("SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'"))


@pytest.mark.parametrize(
    "statement",
    [
        f"MERGE INTO t USING {SERIES} ON id = g WHEN MATCHED THEN UPDATE SET k = k + 1 WHEN NOT MATCHED THEN INSERT VALUES (g)",
        "UPDATE t SET k = k + 1",
    ],
    ids=["merge", "update"],
)
def test_a_later_batch_takes_the_newest_versions(pair, gateway, statement):
    def run(server):
        server.sql(AUDITED.replace("ROW", "STATEMENT"))
        with ThreadPoolExecutor() as pool, server.connect() as other:
            with other.transaction():
                other.execute(
                    "UPDATE t SET k = 0 WHERE id = 4400; DELETE FROM t WHERE id = 4401; UPDATE t SET id = 0 WHERE id = 4402"
                )
                waiting = pool.submit(outcome, server, statement)
                await_waiter(server)
            return waiting.result()

    assert run(gateway) == run(pair[1])


def test_spilled_rows_count_as_query_memory_until_a_cancel(gateway):
    gateway.sql("UPDATE t SET note = repeat('x', 1500)")
    with ThreadPoolExecutor() as pool, gateway.connect() as connection, gateway.connect() as other, other.transaction():
        other.execute("SELECT FROM t WHERE id = 1 FOR UPDATE")
        waiting = pool.submit(connection.execute, "UPDATE t SET id = -id")
        await_waiter(gateway)
        reserved = gateway.metric("query_bytes")
        connection.cancel()
        assert isinstance(waiting.exception(), psycopg.errors.QueryCanceled)
    assert 0 < reserved < ROWS * 1500
    assert (gateway.metric("query_bytes"), gateway.value("SELECT min(id) FROM t")) == (0, 1)
