"""Broadcast and shuffle joins on three nodes."""

import re

from servers import cluster, eventually

TABLES = """CREATE TABLE a (id int PRIMARY KEY, k int); CREATE TABLE b (id int PRIMARY KEY, k bigint);
    CREATE TABLE small (id int PRIMARY KEY, name text);
    INSERT INTO a SELECT g, nullif(g * 7 % 60000, g) FROM generate_series(1, 54000) g;
    INSERT INTO b SELECT g, nullif(g * 11 % 70000, g) FROM generate_series(1, 52000) g;
    INSERT INTO small SELECT g * 3, 'n' || g % 3 FROM generate_series(1, 3000) g; ANALYZE a, b, small"""
SUMS = "SELECT count(*), sum(a.id), sum(b.id) FROM a"
JOINS = [
    ("Shuffle", f"{SUMS} JOIN b USING (k)"),
    ("Shuffle", f"{SUMS} FULL JOIN b USING (k)"),
    ("Shuffle", f"{SUMS} JOIN b ON a.k::numeric = b.k::numeric(20,2)"),
    ("Shuffle", "SELECT id FROM a WHERE NOT EXISTS (SELECT FROM b WHERE a.k = b.k) ORDER BY id DESC LIMIT 9000"),
    ("Broadcast", "SELECT name, sum(a.id) FROM a LEFT JOIN small ON small.id = k GROUP BY 1 ORDER BY 1"),
    ("Broadcast", f"{SUMS} LEFT JOIN b USING (k) LEFT JOIN small ON small.id = b.id WHERE name IS NULL"),
    ("Gather", "SELECT count(*), count(a.id) FROM small LEFT JOIN a ON small.id = k"),
]


def test_joins_use_every_node_and_outlive_one(peer):
    peer.sql(TABLES)
    with cluster(3) as nodes:
        first = nodes[0]
        first.sql(f"SET sharddb.default_shards = 3; {TABLES}")
        eventually("leaders elsewhere", lambda: "Broadcast" in str(first.sql(f"EXPLAIN {JOINS[4][1]}")))
        for method, query in JOINS:
            assert method in str(first.sql(f"EXPLAIN {query}")), query
            assert first.sql(query) == peer.sql(query), query
        analyzed = f"EXPLAIN (ANALYZE, VERBOSE) {JOINS[0][1]}"
        eventually("three parts", lambda: len(set(re.findall(r"Node (\d): scanned", str(first.sql(analyzed))))) == 3)
        changed = f"UPDATE b SET k = 7 WHERE id < 9; {JOINS[0][1]}"
        assert first.sql(changed) == peer.sql(changed)
        nodes[2].kill()
        for _, query in [JOINS[5], JOINS[1]]:
            assert first.sql(query) == peer.sql(query), query
