"""Searches for the ten nearest vectors by cosine distance, from one client. The queries are not among the rows.

compare: recall, queries a second, build time and size of an hnsw index on one node, beside pgvector at the same recall.
changes: recall and round trips at a gateway of three nodes, with an index that was made before its rows.
tenants: recall and entries read at such a gateway, with an index that begins with one of 1,000 tenants.
effort:  the recall at each hnsw.ef_search, by which the default is chosen: --steps effort --datasets prose --rows 80000
"""

import argparse
import statistics
import sys
import time
from collections.abc import Iterator

import datasets
import numpy as np
import psycopg
from datasets import DIMENSIONS, Matrix
from pgvector.psycopg import register_vector
from servers import Node, Server, cluster, eventually, postgresql

QUERIES, NEIGHBOURS, ROUNDS, TENANTS = 500, 10, 3, 1000
EF_SEARCH = [10, 15, 20, 30, 40, 50, 60, 80, 100, 130, 160, 200, 300, 400, 600, 1000]
INDEX = "CREATE INDEX nearest ON items USING hnsw (embedding vector_cosine_ops)"
READ = "(SELECT idx_tup_read FROM pg_stat_user_indexes WHERE indexrelname = 'nearest')"
# The graph is built in memory, on all processors.
POSTGRESQL = "-c shared_buffers=4GB -c maintenance_work_mem=4GB -c max_wal_size=8GB -c max_parallel_maintenance_workers=7"

Check = tuple[str, bool]


class Items:
    def __init__(self, server: Server, options: str = "") -> None:
        self.connection: psycopg.Connection = server.connect()
        self.run("DROP TABLE IF EXISTS items; CREATE EXTENSION IF NOT EXISTS vector")
        self.run(f"CREATE TABLE items (id int PRIMARY KEY, label int, embedding vector({DIMENSIONS})) {options}")
        register_vector(self.connection)

    def run(self, text: str) -> float:
        began = time.monotonic()
        self.connection.execute(text.encode())
        return time.monotonic() - began

    def number(self, expression: str) -> int:
        return int(self.connection.execute(f"SELECT {expression}".encode()).fetchall()[0][0])

    def load(self, vectors: Matrix, ids: range, labels: list[int] | None = None) -> None:
        with self.connection.cursor().copy("COPY items FROM STDIN (FORMAT binary)") as copy:
            copy.set_types(["int4", "int4", "vector"])
            for at in ids:
                copy.write_row((at, labels[at] if labels else at % 100, vectors[at]))

    def search(self, query: Matrix, condition: str = "") -> set[int]:
        text = f"SELECT id FROM items {condition} ORDER BY embedding <=> %b LIMIT {NEIGHBOURS}"
        return {at for (at,) in self.connection.execute(text.encode(), [query], prepare=True)}

    def rate(self, queries: Matrix) -> float:
        began = time.monotonic()
        for query in queries:
            self.search(query)
        return len(queries) / (time.monotonic() - began)


def exact(vectors: Matrix, ids: range, queries: Matrix) -> list[set[int]]:
    scores = queries @ vectors[ids.start : ids.stop : ids.step].T
    return [{ids[at] for at in np.argpartition(-own, NEIGHBOURS)[:NEIGHBOURS]} for own in scores]


def recall(found: list[set[int]], truth: list[set[int]]) -> float:
    return statistics.mean(len(own & right) / NEIGHBOURS for own, right in zip(found, truth, strict=True))


def compare(vectors: Matrix, queries: Matrix) -> Iterator[Check]:
    ids = range(len(vectors))
    truth = exact(vectors, ids, queries)
    with postgresql(POSTGRESQL) as peer, cluster(1, cache_mb=None) as (node,):
        both, builds = [Items(node), Items(peer)], []
        for items in both:
            items.load(vectors, ids)
            items.run("ANALYZE items")
            builds.append(items.run(INDEX))
        ours, theirs = both
        own, matched = recall([ours.search(query) for query in queries], truth), (EF_SEARCH[0], 0.0)
        # pgvector gets the last setting at which its recall is not above ours, and at least the first.
        for effort in EF_SEARCH:
            theirs.run(f"SET hnsw.ef_search = {effort}")
            reached = recall([theirs.search(query) for query in queries], truth)
            if reached <= own or effort == EF_SEARCH[0]:
                matched = effort, reached
            if reached >= own:
                break
        theirs.run(f"SET hnsw.ef_search = {matched[0]}")
        rounds = [[items.rate(queries) for items in both] for _ in range(ROUNDS)]
        rates = [statistics.median(each) for each in zip(*rounds, strict=True)]
        sizes = [items.number("pg_relation_size('nearest')") >> 20 for items in both]
        yield f"recall {own:.3f}; pgvector {matched[1]:.3f} at ef_search {matched[0]}", own >= 0.95
        speed, cost = rates[0] / rates[1], builds[0] / builds[1]
        yield f"{rates[0]:.0f} queries a second; pgvector {rates[1]:.0f}; ratio {speed:.2f}", speed >= 0.7
        built = f"{sizes[0]} MB in {builds[0]:.1f} s; pgvector {sizes[1]} MB in {builds[1]:.1f} s"
        yield f"built {built}; ratio {cost:.2f}", cost <= 0.5


def searches(items: Items, vectors: Matrix, ids: range, queries: Matrix, condition: str = "") -> Check:
    # The first fills the gateway's caches.
    items.search(queries[0], condition)
    found, counts = [], [items.number("sharddb_round_trips()")]
    for query in queries:
        found.append(items.search(query, condition))
        counts.append(items.number("sharddb_round_trips()"))
    assert all(len(own) == NEIGHBOURS and all(at in ids for at in own) for own in found)
    share, trips = recall(found, exact(vectors, ids, queries)), np.diff(counts)
    spread = ", ".join(f"{times} searches {count}" for count, times in enumerate(np.bincount(trips)) if times)
    return f"recall {share:.3f}; round trips: {spread}", share > 0.9 and max(trips) <= 4


def changes(vectors: Matrix, queries: Matrix) -> Iterator[Check]:
    """The table has two thirds of the vectors at a time."""
    third = len(vectors) // 300 * 100
    with cluster(3, cache_mb=512) as nodes:
        nodes.append(Node(nodes[0].folder.with_name("gateway"), nodes[0], ["--role", "gateway"]))
        items = Items(nodes[-1], "WITH (shards = 3)")

        def measured(name: str, ids: range, condition: str = "") -> Check:
            text, holds = searches(items, vectors, ids, queries[:200], condition)
            return f"{name}: {text}", holds

        items.run(INDEX)
        untrained = items.number("pg_relation_filenode('nearest')")
        items.load(vectors, range(2 * third))
        eventually("a retraining", lambda: items.number("pg_relation_filenode('nearest')") != untrained)
        yield measured("made before the rows", range(2 * third))
        yield measured("a filter keeps 1 %", range(7, 2 * third, 100), "WHERE label = 7")
        items.run(f"DELETE FROM items WHERE id < {third}")
        items.load(vectors, range(2 * third, 3 * third))
        yield measured("half replaced", range(third, 3 * third))


def tenants(vectors: Matrix, queries: Matrix) -> Iterator[Check]:
    """The tenant of rank n has 1/n of the first one's rows."""
    weights = 1 / np.arange(1, TENANTS + 1)
    ends = np.rint(np.cumsum(weights) / weights.sum() * len(vectors)).astype(int).tolist()
    owned = [range(start, end) for start, end in zip([0, *ends[:-1]], ends, strict=True)]
    with cluster(3, cache_mb=512) as nodes:
        nodes.append(Node(nodes[0].folder.with_name("gateway"), nodes[0], ["--role", "gateway"]))
        items = Items(nodes[-1], "WITH (shards = 3)")
        items.load(vectors, range(len(vectors)), [tenant for tenant, ids in enumerate(owned) for _ in ids])
        items.run(f"ANALYZE items; {INDEX.replace('(', '(label, ')}")
        for tenant in [0, 1, 4, 9, 99, 999]:
            ids, found, most = owned[tenant], [], 0
            for query in queries[:200]:
                before = items.number(READ)
                found.append(items.search(query, f"WHERE label = {tenant}"))
                most = max(most, items.number(READ) - before)
            share, read = recall(found, exact(vectors, ids, queries[:200])), most / len(ids)
            yield f"a tenant of {len(ids)} rows: recall {share:.3f}; reads at most {read:.2f} times its rows", share >= 0.95 and read <= 3


def effort(vectors: Matrix, queries: Matrix) -> Iterator[Check]:
    ids = range(len(vectors))
    truth = exact(vectors, ids, queries)
    with cluster(1, cache_mb=None) as (node,):
        items = Items(node)
        items.load(vectors, ids)
        items.run(INDEX)
        for setting in range(20, 61, 5):
            items.run(f"SET hnsw.ef_search = {setting}")
            share = recall([items.search(query) for query in queries], truth)
            yield f"recall {share:.3f} at ef_search {setting}", share >= 0.95 or setting < 40


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    steps = {step.__name__: step for step in (compare, changes, tenants, effort)}
    sources = {source.__name__: source for source in (datasets.embeddings, datasets.clustered, datasets.prose)}
    parser.add_argument("--steps", nargs="+", choices=steps, default=["compare", "changes", "tenants"])
    parser.add_argument("--datasets", nargs="+", choices=sources, default=["embeddings", "clustered"])
    parser.add_argument("--rows", type=int, default=200_000)
    arguments, misses = parser.parse_args(), 0
    # The servers' logs go to standard error.
    out, sys.stdout = sys.stdout, sys.stderr
    for name in arguments.datasets:
        vectors = sources[name](arguments.rows + QUERIES)
        for step in arguments.steps:
            for text, holds in steps[step](vectors[QUERIES:], vectors[:QUERIES]):
                print(f"{name}: {text}{'' if holds else '  MISSED'}", file=out, flush=True)
                misses += not holds
    return min(misses, 1)


if __name__ == "__main__":
    sys.exit(main())
