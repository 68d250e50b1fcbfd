"""What a node reads after a restart, and what it still knows of its shards."""

import re
from pathlib import Path

from servers import Node, cluster, eventually

ROWS, ROW_BYTES = 8000, 2048
SIZE = "SELECT sum(rows)::int FROM sharddb.shards WHERE table_name = 't'"


def bytes_read(node: Node) -> int:
    return int(re.findall(r"rchar: (\d+)", Path(f"/proc/{node.process.pid}/io").read_text())[0])


def test_a_restart_reads_no_rows_and_forgets_no_write(tmp_path: Path) -> None:
    with cluster(1, lambda: ["--scrub-interval", "0", "--compression", "none"]) as (node,):
        node.sql("CREATE TABLE t (k int PRIMARY KEY, v text) WITH (shards = 2, autovacuum_enabled = false)")
        node.sql(f"INSERT INTO t SELECT n, repeat(md5(n::text), {ROW_BYTES // 32}) FROM generate_series(1, {ROWS}) n")
        eventually("the count", lambda: node.value(SIZE) == ROWS)
        node.sql(f"BACKUP TO '{tmp_path}'")
        for number, end in enumerate([node.stop, node.kill, node.kill], 1):
            node.sql(f"UPDATE t SET v = 'changed' WHERE k = {number * 2000}")
            end()
            node.start()
            eventually("the size", lambda: node.value(SIZE) == ROWS)
            log_bytes = sum(file.stat().st_size for file in (node.folder / "raft").iterdir())
            assert bytes_read(node) - log_bytes < ROWS * ROW_BYTES / 3
        # An incremental backup reads only the buckets that have newer versions.
        node.sql(f"BACKUP TO '{tmp_path}'")
        node.sql(f"RESTORE TABLE t AS restored FROM '{tmp_path}'")
        assert node.sql("SELECT k FROM restored WHERE v = 'changed' ORDER BY k") == [(2000,), (4000,), (6000,)]
