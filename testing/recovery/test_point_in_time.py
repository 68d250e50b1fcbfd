"""Backups of three nodes under transfers, splits and a kill restore to what the source shows AS OF SYSTEM TIME."""

import random
import threading
import time
from contextlib import suppress
from datetime import timedelta

import psycopg
import pytest
from servers import cluster, eventually

ACCOUNTS = 2000
DICE = random.Random(1)
BANK = f"""
    CREATE TABLE accounts (id int PRIMARY KEY, balance int);
    CREATE INDEX ON accounts (balance);
    CREATE TABLE transfers (source int, target int) WITH (shards = 3);
    CREATE TABLE doomed AS SELECT generate_series(1, 100) n;
    CREATE TABLE rewritten (id int PRIMARY KEY, v int UNIQUE);
    INSERT INTO rewritten SELECT n, n FROM generate_series(1, 3000) n;
    INSERT INTO accounts SELECT n, 100 FROM generate_series(1, {ACCOUNTS}) n"""


def transfer(node, stop):
    while not stop.is_set():
        with suppress(psycopg.OperationalError), node.connect("bank") as session:
            while not stop.wait(0.02):
                one, other = sorted(DICE.sample(range(1, ACCOUNTS + 1), 2))
                session.execute(
                    f"UPDATE accounts SET balance = balance - 3 WHERE id = {one}; UPDATE accounts SET balance = balance + 3 "
                    f"WHERE id = {other}; INSERT INTO transfers VALUES ({one}, {other})".encode()
                )


def make_history(nodes, url):
    """Answers a time right after each event."""
    first, victim, times = nodes[0], nodes[2], []

    def event(text):
        first.sql(text, "bank")
        times.append(first.value(f"SELECT '{first.now()}'::timestamptz"))

    assert first.json("backup", "create", "--to", url)["kind"] == "full"
    event("ALTER TABLE accounts SPLIT AT VALUES (500), (1500)")
    with first.connect("bank") as loader, loader.transaction():
        # The rows are loaded before the backup, and their table commits after it.
        loader.execute("CREATE TABLE loaded (id int PRIMARY KEY, v text)")
        loader.execute("INSERT INTO loaded SELECT n, md5(n::text) FROM generate_series(1, 10000) n")
        assert first.json("backup", "create", "--to", url)["kind"] == "incremental"
    event("DELETE FROM loaded WHERE id % 10 = 0")
    event("TRUNCATE transfers")
    assert first.json("backup", "create", "--to", url)["kind"] == "incremental"

    job, lost = victim.json("backup", "create", "--to", url, "--continuous")["job_id"], victim.number()
    eventually("the archive", lambda: first.job(job) == "waiting")
    event("ALTER TABLE rewritten ALTER v TYPE text")
    victim.kill()
    eventually("another node for the job", lambda: first.job(job, "from_nodes") != [lost])
    event("DROP TABLE doomed")
    # It removes what no snapshot sees, before the cluster has agreed on a first safe point.
    event("VACUUM")
    event("CREATE INDEX CONCURRENTLY ON loaded (v)")
    event("ALTER TABLE accounts SPLIT AT VALUES (1000)")
    eventually("the last event in the archive", lambda: first.sql(f"SHOW BACKUPS IN '{url}'")[-1][4] > times[-1])
    first.sql(f"ALTER SYSTEM CANCEL JOB {job}")
    return times


@pytest.mark.parametrize("store", ["directory", pytest.param("s3", marks=pytest.mark.slow)])
def test_every_point_is_as_the_source_had_it(store, full, tmp_path, s3):
    if store == "directory" and not full:
        pytest.skip("S3 stands for both")
    url, stop = s3.url("bank") if store == "s3" else str(tmp_path), threading.Event()
    with cluster(3) as nodes:
        source = nodes[0]
        source.sql("ALTER SYSTEM SET history_retention = '1h'")
        source.sql("CREATE DATABASE bank")
        source.sql(BANK, "bank")
        clients = [threading.Thread(target=transfer, args=(node, stop)) for node in nodes[:2]]
        try:
            for client in clients:
                client.start()
            times = make_history(nodes, url)
        finally:
            stop.set()
            for client in clients:
                client.join()
        backups = source.sql(f"SHOW BACKUPS IN '{url}'")
        assert [backup[1] for backup in backups].count("full") == 1
        start, span = backups[0][4], (backups[-1][4] - backups[0][4]) // timedelta(milliseconds=1)
        seed = time.time_ns()
        print("seed", seed)
        chosen = [start + timedelta(milliseconds=at) for at in random.Random(seed).sample(range(span), 20 if full else 1)]
        expected = {str(at): source.checksums("bank", str(at)) for at in chosen + (times if full else [times[1], times[-1]])}
    assert len({sums["accounts"] for sums in expected.values()}) > 1
    for size in [1, 5] if full else [1]:
        with cluster(size) as [target, *_]:
            for at, sums in expected.items():
                target.json("restore", "--from", url, "--database", "bank", "--at", at)
                assert target.checksums("bank") == sums, at
                by_index = "SELECT sum(balance), count(*) FROM accounts WHERE balance = ANY (ARRAY(SELECT generate_series(-500, 700)))"
                assert target.sql(by_index, "bank") == [(100 * ACCOUNTS, ACCOUNTS)]
                assert target.value("SELECT id FROM rewritten WHERE v = '77'", "bank") == 77
                target.sql("DROP DATABASE bank")
