"""What the system views tell of sessions, asked at another node than theirs: snapshots, row locks, dead rows and waits."""

import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import psycopg
import pytest
from servers import Node, cluster, eventually

BLOCKERS = """SELECT wanted.pid, held.pid, held.transactionid::text FROM pg_locks held JOIN pg_locks wanted USING (locktype, transactionid)
    WHERE held.granted AND NOT wanted.granted ORDER BY 1"""


@pytest.fixture(scope="module")
def nodes() -> Iterator[list[Node]]:
    with cluster(3) as nodes:
        nodes[0].sql("CREATE TABLE many (id int PRIMARY KEY, v text); INSERT INTO many SELECT n, n FROM generate_series(1, 20000) n")
        nodes[0].sql("CREATE TABLE one (id int PRIMARY KEY, n int); INSERT INTO one VALUES (1, 0)")
        yield nodes


def shown(node: Node, session: psycopg.Connection, columns: str) -> Any:
    return node.sql(f"SELECT {columns} FROM pg_stat_activity WHERE pid = {session.info.backend_pid}")[0]


def ask(session: psycopg.Connection, text: str) -> Any:
    return session.execute(text.encode()).fetchall()[0][0]


@pytest.mark.parametrize(
    ("statements", "has_xmin", "has_xid"),
    [
        ("BEGIN; SELECT count(*) FROM many", False, False),
        ("BEGIN; SAVEPOINT s; SELECT max(v) FROM many WHERE id < 10; RELEASE s", False, False),
        ("BEGIN; SAVEPOINT s; SELECT 1 / (count(*) - 20000) FROM many", False, False),
        ("BEGIN; SELECT age('5'::xid)", False, False),
        ("BEGIN; UPDATE many SET v = 'new' WHERE v = '7'", False, True),
        ("BEGIN; INSERT INTO one VALUES (2, 0)", False, True),
        ("BEGIN; CREATE TABLE made ()", False, True),
        ("BEGIN; DELETE FROM one WHERE id = 1", False, True),
        ("BEGIN; SELECT FROM one FOR KEY SHARE", False, True),
        ("BEGIN; DECLARE c CURSOR FOR TABLE many; FETCH c; SELECT 1", True, False),
        ("BEGIN; DECLARE c CURSOR FOR TABLE many; FETCH c; CLOSE c", False, False),
        ("BEGIN; DECLARE c CURSOR WITH HOLD FOR TABLE many; COMMIT", False, False),
        ("BEGIN; SELECT pg_export_snapshot()", True, False),
        ("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE one", True, False),
        ("BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE one SET n = n", True, True),
        ("BEGIN ISOLATION LEVEL REPEATABLE READ; UPDATE one SET n = n; COMMIT", False, False),
        ("BEGIN; SELECT FROM one FOR UPDATE; ROLLBACK", False, False),
    ],
)
def test_xmin_and_xid_of_an_idle_session(nodes: list[Node], statements: str, has_xmin: bool, has_xid: bool) -> None:
    with nodes[1].connect() as session:
        try:
            session.execute(statements.encode())
        except psycopg.errors.DivisionByZero:
            assert "1 /" in statements
        # The tasks of a query that was abandoned end a moment after it.
        eventually("xmin", lambda: shown(nodes[2], session, "backend_xmin IS NOT NULL") == (has_xmin,))
        assert shown(nodes[2], session, "backend_xid IS NOT NULL") == (has_xid,)
        session.rollback()


def test_ages_order_sessions_of_different_nodes(nodes: list[Node]) -> None:
    with nodes[1].connect() as older, nodes[0].connect() as newer:
        for session in (older, newer):
            session.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE one")
            number = ask(session, "SELECT txid_current()")
            assert shown(nodes[2], session, "backend_xid::text") == (str(number % 2**32),)
            assert ask(session, "SELECT age(backend_xid) FROM pg_stat_activity WHERE pid = pg_backend_pid()") == 0
            time.sleep(0.01)
        pids = [(older.info.backend_pid,), (newer.info.backend_pid,)]
        for age in ["age(backend_xmin)", "age(backend_xid)"]:
            assert nodes[2].sql(f"SELECT pid FROM pg_stat_activity WHERE {age} > 0 AND pid <> pg_backend_pid() ORDER BY {age} DESC") == pids
        eventually("the metric", lambda: nodes[1].metric("oldest_snapshot_seconds") >= 1)
    eventually("no old snapshot", lambda: nodes[1].metric("oldest_snapshot_seconds") == 0)


@pytest.mark.parametrize(
    "holding", ["UPDATE one SET n = n", "DELETE FROM one WHERE id = 1", "SELECT FROM one FOR SHARE", "SAVEPOINT s; TABLE one FOR UPDATE"]
)
def test_pg_locks_names_the_holder_of_a_row(nodes: list[Node], holding: str) -> None:
    with nodes[1].connect() as waiter, ThreadPoolExecutor() as pool, nodes[0].connect() as holder:
        holder.execute(f"BEGIN; {holding}".encode())
        waiting = pool.submit(waiter.execute, "UPDATE one SET n = n")
        found = eventually("the wait", lambda: nodes[2].sql(BLOCKERS))
        assert found == [(waiter.info.backend_pid, holder.info.backend_pid, str(ask(holder, "SELECT txid_current()") % 2**32))]
        holder.rollback()
        waiting.result()
        assert nodes[2].sql("SELECT pid FROM pg_locks WHERE locktype = 'transactionid'") == []


def test_pg_locks_names_a_prepared_holder(nodes: list[Node]) -> None:
    with nodes[1].connect() as waiter, ThreadPoolExecutor() as pool, nodes[0].connect() as holder:
        holder.execute("BEGIN; UPDATE one SET n = n; PREPARE TRANSACTION 'held'")
        try:
            waiting = pool.submit(waiter.execute, "UPDATE one SET n = n")
            found = eventually("the wait", lambda: nodes[2].sql(BLOCKERS))
            assert found == [(waiter.info.backend_pid, None, nodes[2].value("SELECT transaction::text FROM pg_prepared_xacts"))]
            assert shown(nodes[2], holder, "backend_xid") == (None,)
        finally:
            holder.execute("ROLLBACK PREPARED 'held'")
        waiting.result()


def test_dead_rows_are_those_of_commits_on_all_nodes(nodes: list[Node]) -> None:
    dead = "SELECT n_dead_tup FROM pg_stat_user_tables WHERE relname = 'changed'"
    with nodes[0].connect() as reader:
        reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE one")
        nodes[0].sql("CREATE TABLE changed (id int PRIMARY KEY, n int UNIQUE); INSERT INTO changed SELECT generate_series(1, 100)")
        assert nodes[2].value(dead) == 0
        nodes[0].sql("UPDATE changed SET n = id WHERE id <= 30")
        nodes[1].sql("DELETE FROM changed WHERE id > 95")
        nodes[1].sql("BEGIN; DELETE FROM changed; ROLLBACK")
        nodes[1].sql("VACUUM ANALYZE changed")
        assert nodes[2].value(dead) == 35
    nodes[0].sql("TRUNCATE changed")
    assert nodes[2].value(dead) == 0


def test_the_history_has_waits_of_all_nodes_for_those_who_may_see_them(nodes: list[Node]) -> None:
    nodes[0].sql("CREATE ROLE ann LOGIN; CREATE ROLE bob LOGIN; CREATE ROLE watcher LOGIN IN ROLE pg_monitor; GRANT ALL ON one TO ann")
    history = """SELECT DISTINCT node_id, datname, pid, wait_event_type, wait_event, query FROM sharddb.session_history
        WHERE usename = 'ann' AND wait_event IS NOT NULL AND samples <= seconds"""
    with nodes[1].connect(user="ann") as waiter, ThreadPoolExecutor() as pool, nodes[0].connect() as holder:
        holder.execute("BEGIN; UPDATE one SET n = n")
        pool.submit(waiter.execute, "UPDATE one SET n = 4711")
        found = eventually("a sample", lambda: nodes[2].sql(history, user="watcher"))
        assert found == [(nodes[1].number(), "postgres", waiter.info.backend_pid, "Lock", "transactionid", "UPDATE one SET n = ?")]
        assert nodes[0].sql(history, user="ann") == found
        assert nodes[1].sql("SELECT FROM sharddb.session_history WHERE usename IS DISTINCT FROM 'bob'", user="bob") == []


def notify_much(node: Node, rounds: range) -> None:
    """24 MB a round."""
    for first in rounds:
        node.sql(f"SELECT count(pg_notify('much', {first} * 3000 + n || ' ' || repeat('x', 7980))) FROM generate_series(0, 2999) n")


def listening(node: Node, heard: list[str]) -> psycopg.Connection:
    listener = node.connect()
    listener.add_notify_handler(lambda notification: heard.append(notification.payload.split()[0]))
    listener.execute("LISTEN much")
    return listener


def test_a_listener_in_a_transaction_hears_more_than_fits_in_memory(nodes: list[Node]) -> None:
    heard: list[str] = []
    with listening(nodes[1], heard) as listener, listening(nodes[1], []) as leaver:
        for session in (listener, leaver):
            session.execute("BEGIN")
        notify_much(nodes[0], range(3))
        nodes[2].sql("NOTIFY other; NOTIFY much, '9000'")
        eventually("a backlog", lambda: nodes[2].value("SELECT pg_notification_queue_usage()") > 0)
        leaver.execute("UNLISTEN *; COMMIT")
        listener.execute("COMMIT")
        eventually("all notifications", lambda: listener.execute("SELECT") and len(heard) > 9000)
        assert heard == [str(number) for number in range(9001)]
        assert nodes[2].value("SELECT pg_notification_queue_usage()") == 0


@pytest.mark.slow
def test_a_full_queue_of_notifications_refuses_the_sender(nodes: list[Node]) -> None:
    heard: list[str] = []
    with listening(nodes[1], heard) as listener, nodes[0].connect() as sender:
        listener.execute("BEGIN")
        notify_much(nodes[2], range(3))
        sent = 9000
        with pytest.raises(psycopg.errors.ProgramLimitExceeded, match=f"PID {listener.info.backend_pid} "):
            while sent < 30_000:
                sender.execute(f"NOTIFY much, '{sent}'".encode())
                sent += 1
        assert sent > 24_000 and nodes[2].value("SELECT pg_notification_queue_usage()") == 1
        assert nodes[2].error("INSERT INTO one VALUES (3, 0); NOTIFY other").startswith("54000")
        assert nodes[2].sql("SELECT FROM one WHERE id = 3") == []
        listener.execute("COMMIT")
        sender.execute(f"NOTIFY much, '{sent}'".encode())
        eventually("all notifications", lambda: listener.execute("SELECT") and len(heard) > sent)
        assert heard == [str(number) for number in range(sent + 1)]


SCHEMA = """
CREATE TABLE parents (id int PRIMARY KEY, v text) WITH (shards = 2);
CREATE TABLE children (id int PRIMARY KEY, parent int REFERENCES parents DEFERRABLE INITIALLY DEFERRED);
CREATE TABLE large (id int PRIMARY KEY, v text) WITH (shards = 2);
CREATE TABLE doomed AS SELECT generate_series(1, 20000) id;
INSERT INTO parents SELECT n, 'old' FROM generate_series(1, 100) n;
"""


def collect_garbage(node: Node, table: str) -> None:
    """Until the safe point has passed the last change of a table."""

    def is_collected() -> bool:
        node.sql("VACUUM children")
        time.sleep(1)
        return bool(node.value(f"SELECT n_dead_tup = 0 FROM pg_stat_user_tables WHERE relname = '{table}'"))

    eventually("the safe point", is_collected)


@pytest.mark.slow
def test_idle_transactions_go_on_after_garbage_was_collected(start: Callable[..., Node]) -> None:
    node = start()
    node.sql(SCHEMA)
    node.sql("DELETE FROM parents WHERE id > 90")
    before_and_after = [
        ("UPDATE parents SET v = 'a' WHERE id IN (1, 2, 3, 4)", "UPDATE parents SET v = v || 'b' WHERE id IN (1, 2, 3, 4)"),
        ("INSERT INTO parents SELECT n, 'again' FROM generate_series(91, 100) n", "SELECT"),
        ("SELECT FROM parents WHERE id = 5 FOR UPDATE", "DELETE FROM parents WHERE id = 5"),
        ("INSERT INTO children VALUES (1, 200), (2, 50)", "SELECT"),
        ("INSERT INTO large SELECT n, repeat(md5(n::text), 40) FROM generate_series(1, 20000) n", "DELETE FROM large WHERE id = 1"),
        ("SAVEPOINT s; UPDATE parents SET v = 'undone' WHERE id = 6", "ROLLBACK TO s; UPDATE parents SET v = v || '!' WHERE id = 6"),
        ("CREATE TABLE made (id int PRIMARY KEY)", "INSERT INTO made VALUES (1)"),
        ("SELECT", "INSERT INTO parents SELECT 300, count(*) FROM doomed"),
    ]
    sessions = [node.connect() for _ in before_and_after]
    for session, (before, _) in zip(sessions, before_and_after, strict=True):
        session.execute(f"BEGIN; {before}; SELECT count(*) FROM doomed".encode())
    node.sql("CREATE TABLE brief (); DROP TABLE brief; CREATE TABLE other ()")
    node.sql("INSERT INTO parents VALUES (200, 'late'); DELETE FROM doomed WHERE id > 10")
    collect_garbage(node, "doomed")
    for session, (_, after) in zip(sessions, before_and_after, strict=True):
        session.execute(f"{after}; COMMIT".encode())
        session.close()
    changed = node.sql("SELECT v, count(*) FROM parents GROUP BY v")
    assert dict(changed) == {"ab": 4, "again": 10, "old!": 1, "late": 1, "10": 1, "old": 84}
    assert node.sql("SELECT (SELECT count(*) FROM children), (TABLE made), count(*) FROM large") == [(2, 1, 19999)]


@pytest.mark.slow
def test_a_cursor_keeps_its_rows_while_its_transaction_is_idle(start: Callable[..., Node]) -> None:
    node = start()
    node.sql(SCHEMA)
    node.sql("INSERT INTO doomed SELECT generate_series(20001, 300000); UPDATE parents SET v = 'new'")
    with node.connect() as session:
        time.sleep(0.01)
        session.execute("BEGIN; DECLARE c CURSOR FOR TABLE doomed; FETCH c")
        node.sql("DELETE FROM doomed")
        collect_garbage(node, "parents")
        time.sleep(5)
        node.sql("VACUUM children")
        assert node.value("SELECT n_dead_tup FROM pg_stat_user_tables WHERE relname = 'doomed'") == 300000
        assert len(session.execute("FETCH ALL c").fetchall()) == 299999
    collect_garbage(node, "doomed")
