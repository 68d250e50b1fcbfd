"""Restarts that clients do not notice, and what a node that was away has to fetch. bench/restart times the same."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from restarts import (
    await_equal_replicas,
    change_accounts,
    create_tables,
    readiness,
    restart_in_turn,
    start_until_ready,
    tpc_b,
)
from servers import Node, cluster, eventually

BRANCHES, ACCOUNTS = 4, 2000


def truncate_logs(nodes: list[Node]) -> None:
    """A node truncates its logs when it stops, as it does each minute. Leads change on the way."""
    for node in nodes:
        node.stop()
        start_until_ready(node)


def move_lead(gateway: Node, table: str) -> None:
    leader = f"SELECT leader FROM sharddb.shards WHERE shard_id = sharddb_shard_of('{table}', 1)"
    before = gateway.value(leader)
    assert gateway.run("node", "drain", str(before)).returncode == 0
    eventually("another node leads", lambda: gateway.value(leader) not in (before, None))
    assert gateway.run("node", "activate", str(before)).returncode == 0


def test_no_transaction_fails_while_the_nodes_restart_in_turn() -> None:
    # A loaded machine must not use the grace period up.
    with cluster(3, lambda: ["--stop-grace", "60"]) as nodes:
        create_tables(nodes[0], BRANCHES, ACCOUNTS, shards=3)
        with tpc_b(nodes, 4, BRANCHES, ACCOUNTS) as tally:
            restart_in_turn(nodes, tally, transactions=20)
        assert tally.failures == []
        assert set(tally.reconnects) == {node.port for node in nodes}


def test_a_node_that_was_away_gets_no_snapshot() -> None:
    with cluster(3) as nodes:
        create_tables(nodes[0], BRANCHES, ACCOUNTS, shards=2)
        await_equal_replicas(nodes[0])
        nodes[2].kill()
        change_accounts(nodes[0], ACCOUNTS, every=50)
        truncate_logs(nodes[:2])
        start_until_ready(nodes[2])
        await_equal_replicas(nodes[2])
        assert nodes[2].metric("raft_snapshots_total") == 0


@pytest.mark.slow
def test_a_node_that_was_dead_is_not_ready_before_its_snapshots_which_survive_its_restart() -> None:
    with cluster(3) as nodes:
        create_tables(nodes[0], BRANCHES, 100_000, shards=1)
        await_equal_replicas(nodes[0])
        nodes[0].sql("ALTER SYSTEM SET dead_node_after = '5s'")
        nodes[2].kill()
        change_accounts(nodes[0], ACCOUNTS, every=50)
        for node in nodes[:2]:
            # A node counts the silence from its own start.
            time.sleep(6)
            truncate_logs([node])
        nodes[0].sql("ALTER SYSTEM RESET dead_node_after")
        nodes[0].sql("ALTER SYSTEM SET shard_move_rate = '256kB'")

        def fetched() -> dict[str, int]:
            files = list((nodes[2].folder / "snapshots").glob("in-*/data.0000"))
            return {file.parent.name: file.stat().st_ino for file in files if file.stat().st_size > 2 << 20}

        nodes[2].start()
        before = eventually("a part of a snapshot", fetched)
        assert readiness(nodes[2]) == 503
        assert nodes[0].json("cluster", "status")["nodes_catching_up"] == [nodes[2].number()]
        nodes[2].kill()
        nodes[2].start()
        assert fetched() == before
        sent = sum(node.log.read_text().count("sending a snapshot") for node in nodes[:2])
        nodes[0].sql("ALTER SYSTEM RESET shard_move_rate")
        eventually("readiness", lambda: readiness(nodes[2]) == 200)
        assert nodes[2].metric("raft_snapshots_total") > 0
        assert sum(node.log.read_text().count("sending a snapshot") for node in nodes[:2]) == sent
        await_equal_replicas(nodes[2])


@pytest.mark.slow
def test_a_wait_for_a_lock_outlasts_several_leaders() -> None:
    with cluster(3) as nodes, ThreadPoolExecutor() as threads:
        gateway = nodes[0]
        gateway.sql("CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
        with gateway.connect() as holder:
            holder.execute("BEGIN; UPDATE t SET n = 1")
            waiter = threads.submit(gateway.value, "UPDATE t SET n = n + 1 WHERE k = 1 RETURNING n")
            # The second pause is longer than a request is routed anew.
            for pause in (1, 11):
                time.sleep(pause)
                move_lead(gateway, "t")
            holder.execute("COMMIT")
        assert waiter.result() == 2
