"""Raft entries are most of what a replicated transaction costs, so they have budgets too."""

import random

import pytest
from servers import cluster

ROWS, TRANSACTIONS = 300, 200
# For the timestamp window, statistics, and resolutions that have found no other entry to carry them.
BACKGROUND = 0.25
SCHEMA = f"""
CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL DEFAULT 0);
CREATE TABLE tellers (LIKE accounts INCLUDING ALL);
CREATE TABLE branches (LIKE accounts INCLUDING ALL);
CREATE TABLE history (account int);
INSERT INTO accounts SELECT generate_series(1, {ROWS});
INSERT INTO tellers TABLE accounts;
INSERT INTO branches TABLE accounts;
"""
SELECT = ["SELECT balance FROM accounts WHERE id = %s"]
UPDATE, *OTHER_UPDATES = (f"UPDATE {table} SET balance = balance + 1 WHERE id = %s" for table in ["accounts", "tellers", "branches"])
TRANSFER = [UPDATE, *SELECT, *OTHER_UPDATES, "INSERT INTO history VALUES (%s)"]


@pytest.fixture(scope="module")
def nodes():
    with cluster(3) as nodes:
        for shards in [1, 3]:
            nodes[0].sql(f"CREATE SCHEMA s{shards}; SET search_path = s{shards}; SET sharddb.default_shards = {shards}; {SCHEMA}")
        yield nodes


# A sharded transfer writes 2.1 shards on average. A lone client also pays for its decision, unless it writes only one.
@pytest.mark.parametrize(
    ("shards", "statements", "budget"),
    [(1, SELECT, 0), (1, TRANSFER, 1), (3, SELECT, 0), (3, [UPDATE], 1), (3, TRANSFER, 3)],
    ids=["select", "transfer", "sharded select", "sharded update", "sharded transfer"],
)
def test_a_transaction_is_within_its_entries(nodes, shards, statements, budget):
    def entries():
        return sum(node.metric("raft_proposal_seconds_count") for node in nodes)

    dice = random.Random(1)
    with nodes[2].connect() as connection:
        connection.execute(f"SET search_path = s{shards}")
        before = entries()
        for _ in range(TRANSACTIONS):
            with connection.transaction():
                for statement in statements:
                    connection.execute(statement, [dice.randint(1, ROWS)])
        each = (entries() - before) / TRANSACTIONS
    assert min(budget, 1) <= each <= budget + BACKGROUND
