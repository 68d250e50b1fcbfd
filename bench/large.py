"""Measures work on more data than the caches hold. The parts are:

statements  large writes, builds and the reads after them, on one node with a cache of 64 MB and delayed reads
writes      COPY, MERGE, triggers, a cascade and a selective UPDATE on one node, with the memory that each takes
reads       pgbench with 32 clients on three nodes, with ten times the cache in data and 1 ms added to each read
beside      TPC-B alone, beside backups and beside index builds
spread      each of three nodes' share of the processor time of a backup, a restore and an index build
columns     TPC-H warm, after a restart, and with memory for a fifth of its columns; answers are compared
cgroup      TPC-H in a cgroup of 1 GiB with default settings; needs the right to make one below its own
"""

import argparse
import io
import os
import re
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, redirect_stdout
from pathlib import Path
from statistics import median
from unittest.mock import patch

from compare import Suite, connect, load, timed
from servers import Node, Server, cluster, eventually, postgresql

TABLE = """CREATE TABLE t (id int PRIMARY KEY, u uuid NOT NULL UNIQUE, k int NOT NULL, n int, note text);
    CREATE INDEX ON t (k)"""
STEPS = {
    "INSERT … SELECT": """INSERT INTO t SELECT g, md5(g::text)::uuid, g * 7919::bigint % 100003, g % 1000,
        md5('a' || g) || md5('b' || g) || repeat('x', 40) FROM generate_series(1, {rows}) g""",
    "The first count": "SELECT count(*), sum(k) FROM t",
    "ANALYZE": "ANALYZE t",
    "UPDATE of half": "UPDATE t SET k = k + 1 WHERE id % 2 = 0",
    "UPDATE … FROM": "UPDATE t SET n = g % 999 FROM generate_series(1, {rows}, 4) g WHERE id = g",
    "CREATE INDEX": "CREATE INDEX ON t (n)",
    "CREATE TABLE AS": "CREATE TABLE c AS SELECT * FROM t",
    "ALTER … TYPE": "ALTER TABLE t ALTER id TYPE bigint",
    "DELETE of half": "DELETE FROM t WHERE id <= {rows} / 2",
    "min(id)": "SELECT min(id) FROM t",
    "VACUUM": "VACUUM t",
}
WRITES = {
    "COPY": """CREATE TABLE t (id int PRIMARY KEY, parent int, n numeric, at timestamptz, note text);
        COPY t FROM '{file}'""",
    "UPDATE of 1 in 1,000": "UPDATE t SET n = 0 WHERE id % 1000 = 0",
    "MERGE": """MERGE INTO t USING (SELECT g * (g % 2 * 2 - 1) g FROM generate_series(1, {rows}) g) s ON id = g
        WHEN MATCHED THEN UPDATE SET n = g WHEN NOT MATCHED THEN INSERT VALUES (g)""",
    "UPDATE with triggers": """CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.at = now(); RETURN NEW; END $$;
        CREATE TRIGGER early BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION stamp();
        CREATE TRIGGER late AFTER UPDATE ON t FOR EACH ROW EXECUTE FUNCTION stamp(); COMMIT;
        UPDATE t SET n = n + 1 WHERE id > 0""",
    "Cascade": """CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1);
        ALTER TABLE t ADD FOREIGN KEY (parent) REFERENCES p ON DELETE CASCADE NOT VALID; COMMIT; DELETE FROM p""",
}
# A version is garbage only once the safe point has passed it.
SAFE_POINT_LAG_SECONDS = 30
# About 640 MB in PostgreSQL.
PGBENCH_SCALE = 43
SPREAD_ROWS = 2_000_000
SMALL_CACHE = "-c shared_buffers=64MB"


def show(line: str) -> None:
    print(line, file=sys.__stdout__)


@contextmanager
def slow_disk(microseconds: int) -> Iterator[None]:
    """For the processes that start meanwhile."""
    with patch.dict(os.environ, LD_PRELOAD=os.environ["SLOW_DISK"], READ_DELAY_US=str(microseconds)):
        yield


def run_steps(server: Server, rows: int) -> list[tuple[float, str]]:
    results = []
    with server.connect() as connection:
        connection.execute(TABLE)
        for name, text in STEPS.items():
            if name == "VACUUM" and isinstance(server, Node):
                time.sleep(SAFE_POINT_LAG_SECONDS)
            results.append(timed(connection, text.format(rows=rows)))
        return [*results, timed(connection, "SELECT count(*), sum(k), sum(n) FROM t")]


def statements(options: argparse.Namespace) -> None:
    for rows in options.rows:
        with slow_disk(options.delay):
            with postgresql(SMALL_CACHE + " -c wal_level=replica") as server:
                theirs = run_steps(server, rows)
            with cluster(1) as (node,):
                ours, peak = run_steps(node, rows), node.memory("VmHWM")
        if [answer for _, answer in ours] != [answer for _, answer in theirs]:
            sys.exit("the answers differ")
        show(f"{f'{rows} rows':18} PostgreSQL    ShardDB  ratio")
        for name, (their, _), (our, _) in zip(STEPS, theirs, ours, strict=False):
            show(f"{name:18} {their:10.2f} {our:10.2f} {our / their:6.2f}")
        show(f"ShardDB's peak memory: {peak >> 20} MB")


def writes(options: argparse.Namespace) -> None:
    def run(server: Server, text: str) -> tuple[float, object]:
        began = time.monotonic()
        server.sql(text)
        return time.monotonic() - began, server.sql("SELECT count(*), sum(n) FROM t")

    for rows in options.rows:
        with (
            postgresql(SMALL_CACHE + " -c wal_level=replica") as server,
            cluster(1) as (node,),
            tempfile.NamedTemporaryFile("w") as file,
        ):
            file.writelines(f"{row}\t1\t{row}.5\t2026-01-02 03:04:05+00\t{row:0100}\n" for row in range(1, rows + 1))
            file.flush()
            os.chmod(file.name, 0o644)
            show(f"{f'{rows} rows':20} PostgreSQL    ShardDB  ratio  peak so far")
            for name, text in WRITES.items():
                await_rest([node])
                (their, expected), (our, answer) = (
                    run(side, text.format(rows=rows, file=file.name)) for side in (server, node)
                )
                if answer != expected:
                    sys.exit("the answers differ")
                show(f"{name:20} {their:10.2f} {our:10.2f} {our / their:6.2f} {node.memory('VmHWM') >> 20:9} MB")


def rate(servers: Sequence[Server], workload: str, clients: int, seconds: int) -> float:
    """Of pgbench, with the clients spread over the servers."""

    def run(at: int) -> float:
        flags = ["-n", "-M", "prepared", "-b", workload, f"-c{(clients + at) // len(servers)}", f"-T{seconds}"]
        return float(re.findall(r"tps = ([\d.]+)", servers[at].tool("pgbench", "postgres", *flags))[0])

    with ThreadPoolExecutor() as pool:
        return sum(pool.map(run, range(len(servers))))


def elections(nodes: Sequence[Node]) -> int:
    return sum(node.metric("raft_elections_total") for node in nodes)


def reads(options: argparse.Namespace) -> None:
    with slow_disk(1000), postgresql(SMALL_CACHE) as server, cluster(options.nodes) as nodes:
        for each in [server, nodes[-1]]:
            each.tool("pgbench", "postgres", "-i", "-q", f"-s{PGBENCH_SCALE}")
        for workload in ["select-only", "tpcb-like"]:
            before = elections(nodes)
            rounds = [[rate(side, workload, 32, options.seconds) for side in ([server], nodes)] for _ in range(3)]
            theirs, ours = map(median, zip(*rounds, strict=True))
            show(f"{workload}: PostgreSQL {theirs:.0f}, ShardDB {ours:.0f} a second ({ours / theirs:.2f})")
            show(f"  elections after a silent leader: {elections(nodes) - before}")


def beside(options: argparse.Namespace) -> None:
    def repeat(text: str, stop: threading.Event) -> None:
        while not stop.is_set():
            with tempfile.TemporaryDirectory() as folder:
                nodes[-1].sql(text.format(folder=folder))

    work = {
        "backups": "BACKUP DATABASE postgres TO '{folder}/backup' WITH (standalone)",
        "index builds": "CREATE INDEX ON other (bid, aid)",
    }
    with cluster(options.nodes, cache_mb=None) as nodes, ThreadPoolExecutor() as pool:
        nodes[-1].tool("pgbench", "postgres", "-i", "-q", "-s20")
        nodes[-1].sql("CREATE TABLE other AS SELECT * FROM pgbench_accounts")
        rate(nodes, "tpcb-like", 8, options.seconds)
        for name, text in work.items():
            alone, stop = rate(nodes, "tpcb-like", 8, options.seconds), threading.Event()
            repeating = pool.submit(repeat, text, stop)
            try:
                shared = rate(nodes, "tpcb-like", 8, options.seconds)
            finally:
                stop.set()
            repeating.result()
            show(f"TPC-B: {alone:.0f} a second alone, {shared:.0f} beside {name} ({shared / alone:.2f})")


def cpu_seconds(node: Node) -> float:
    fields = Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def await_rest(nodes: Sequence[Node]) -> None:
    """Until the nodes use less than a fifth of a processor, so that no earlier work counts."""

    def is_resting() -> bool:
        before = sum(map(cpu_seconds, nodes))
        time.sleep(1)
        return sum(map(cpu_seconds, nodes)) - before < 0.2

    eventually("the end of background work", is_resting)


def spread(options: argparse.Namespace) -> None:
    leaders = "SELECT count(*) FROM sharddb.shards WHERE table_name = 't' GROUP BY leader ORDER BY leader"
    with cluster(3) as nodes, tempfile.TemporaryDirectory() as folder:
        client = nodes[-1]
        client.sql("ALTER SYSTEM SET autovacuum = off")
        table = "CREATE TABLE t (id int PRIMARY KEY, u uuid, k int, n int, note text)"
        client.sql(f"{table}; {STEPS['INSERT … SELECT'].format(rows=SPREAD_ROWS)}")
        client.sql(f"ALTER TABLE t SET (shards = {options.shards})")
        client.json("rebalance")
        show(f"{SPREAD_ROWS} rows; shards by leader: {[count for (count,) in client.sql(leaders)]}")
        for name, text in {
            "Backup": f"BACKUP DATABASE postgres TO '{folder}' WITH (standalone)",
            "Index build": "CREATE INDEX ON t (k)",
            "Restore": f"RESTORE DATABASE postgres AS twin FROM '{folder}'",
        }.items():
            await_rest(nodes)
            before, began = list(map(cpu_seconds, nodes)), time.monotonic()
            client.sql(text)
            used = [cpu_seconds(node) - earlier for node, earlier in zip(nodes, before, strict=True)]
            shares = ", ".join(f"{100 * one / sum(used):.0f} %" for one in used)
            show(f"{name}: {time.monotonic() - began:.1f} s, {sum(used):.1f} s of processor time: {shares}")


def load_tpch(scale: float, servers: Sequence[Server]) -> Suite:
    suite = Suite("tpch", scale)
    with tempfile.TemporaryDirectory() as folder:
        suite.generate(Path(folder))
        for server in servers:
            load(suite, Path(folder), server.url(), connect(server.url()))
    return suite


def one_pass(suite: Suite, server: Server) -> tuple[float, Sequence[str]]:
    with connect(server.url()) as connection:
        times, answers = zip(*(timed(connection, text) for text in suite.queries), strict=True)
    return sum(times), answers


def columns(options: argparse.Namespace) -> None:
    def seconds() -> float:
        total, answers = one_pass(suite, node)
        if answers != expected:
            sys.exit("the answers differ")
        return total

    with cluster(1, cache_mb=None) as (node,):
        with postgresql() as server:
            suite = load_tpch(options.scale, [node, server])
            expected = one_pass(suite, server)[1]
        first, warm = seconds(), median(seconds() for _ in range(3))
        megabytes = node.metric("columnar_disk_bytes") >> 20
        show(f"TPC-H: {first:.2f} s at first, {warm:.2f} s warm, with {megabytes} MB of columns")
        for flags in [[], ["--columnar-mb", str(megabytes // 5)]]:
            node.stop()
            node.arguments += flags
            node.start()
            passes = ", then ".join(f"{total:.2f} s ({total / warm:.2f})" for total in [seconds(), seconds()])
            show(f"{' '.join(['restarted', *flags])}: {passes}")


@contextmanager
def memory_cgroup(limit: int) -> Iterator[Path]:
    """Below this process's own, whose limit so still holds."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    controller = "memory" if "memory" in own else ""
    group = Path(f"/sys/fs/cgroup/{controller}{own[controller]}/sharddb-bench-{os.getpid()}")
    group.mkdir()
    try:
        (group / ("memory.limit_in_bytes" if controller else "memory.max")).write_text(str(limit))
        yield group
    finally:
        group.rmdir()


def cgroup(options: argparse.Namespace) -> None:
    with memory_cgroup(1 << 30) as group, cluster(1, cache_mb=None) as (node,):
        node.stop()
        node.arguments[:0] = ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', str(group)]
        node.start()
        suite = load_tpch(options.scale, [node])
        show(f"loaded in 1 GiB, with a peak of {node.memory('VmHWM') >> 20} MB")
        first, second = (one_pass(suite, node)[0] for _ in range(2))
        show(f"TPC-H: {first:.1f} s, then {second:.1f} s, with a peak of {node.memory('VmHWM') >> 20} MB")


def main() -> None:
    parts = {part.__name__: part for part in [statements, writes, reads, beside, spread, columns, cgroup]}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="+", choices=parts)
    parser.add_argument(
        "--rows", type=int, nargs="+", default=[500_000, 5_000_000], help="in the parts statements and writes"
    )
    parser.add_argument("--delay", type=int, default=50, help="microseconds for each read in the part statements")
    parser.add_argument("--nodes", type=int, default=3, help="in the parts reads and beside")
    parser.add_argument("--shards", type=int, default=12, help="of the table in the part spread")
    parser.add_argument("--scale", type=float, default=1, help="of TPC-H")
    parser.add_argument("--seconds", type=int, default=15, help="of each run of pgbench")
    options, logs = parser.parse_args(), io.StringIO()
    try:
        with redirect_stdout(logs):
            for name in options.parts:
                parts[name](options)
    except Exception:
        print(logs.getvalue(), file=sys.stderr)
        raise


if __name__ == "__main__":
    main()
