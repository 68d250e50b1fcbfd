"""Workloads, the debug bundle, completions, and the roles of nodes."""

import json
import subprocess
import tarfile

import pytest
from servers import BINARY, PATIENCE_SECONDS, eventually, postgresql


def sharddb(*arguments):
    return subprocess.run([BINARY, *arguments], capture_output=True, text=True, check=False, timeout=PATIENCE_SECONDS)


@pytest.fixture(params=["sharddb", "postgresql"])
def server(request, start):
    if request.param == "sharddb":
        yield start()
    else:
        with postgresql() as server:
            yield server


def test_workloads_keep_their_conditions_and_notice_damage(server):
    def bench(workload, *arguments, seconds=1):
        common = ["--small", "--scale", "2", "--concurrency", "4", "--duration", str(seconds), "--json"]
        return sharddb("bench", workload, "--sql-addr", server.url(), *common, *arguments)

    assert "no earlier run" in bench("kv", "--reuse").stderr
    for done in [bench("kv"), bench("tpcb", "--isolation", "serializable"), bench("tpcc", seconds=5)]:
        assert done.returncode == 0, done.stderr
        assert json.loads(done.stdout)["total"]["count"] > 0
    # In a district that no transaction visits.
    server.sql("""SET search_path = sharddb_bench_tpcc; UPDATE warehouse SET w_ytd = 0;
        INSERT INTO district VALUES (1, 11, 1, 9); INSERT INTO new_order VALUES (1, 11, 1), (1, 11, 3);
        INSERT INTO orders VALUES (1, 11, 1, 1, now(), 1, 5); INSERT INTO order_line VALUES (1, 11, 1, 1);
        INSERT INTO customer (c_w_id, c_d_id, c_id, c_balance, c_ytd_payment, c_delivery_cnt) VALUES (1, 11, 1, 1, 1, 0)""")
    damaged = bench("tpcc", "--reuse")
    assert damaged.returncode == 1
    assert [check["violations"] > 0 for check in json.loads(damaged.stdout)["checks"]] == [True] * 12

    done = bench("shop", seconds=2)
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["total"]["count"] > 0
    server.sql("""SET search_path = sharddb_bench_shop; UPDATE products SET sold = 0;
        UPDATE orders SET total = 0, shipped = NULL""")
    damaged = bench("shop", "--reuse", "--rate", "1")
    assert damaged.returncode == 1
    assert [check["violations"] > 0 for check in json.loads(damaged.stdout)["checks"]] == [True] * 4


def test_a_workload_can_keep_its_tables_in_common_shards(start):
    node = start()

    def bench(workload):
        return sharddb("bench", workload, "--sql-addr", node.url(), "--small", "--duration", "1", "--shards", "2", "--colocate")

    assert "only for the workloads tpcc and shop" in bench("kv").stderr
    for workload in ["tpcc", "shop"]:
        done = bench(workload)
        assert done.returncode == 0, done.stderr


def test_a_bundle_has_no_secrets_or_rows(start, tmp_path):
    node, archive = start(auth="trust"), tmp_path / "bundle.tar.gz"
    for statement in [
        "CREATE ROLE ann PASSWORD 'marker'",
        "CREATE TABLE notes (body text PRIMARY KEY DEFAULT 'marker'); CREATE INDEX ON notes (body) WHERE body > 'marker'",
        "INSERT INTO notes /* marker */ VALUES ('marker')",
        "ALTER TABLE notes SPLIT AT VALUES ('marker')",
        "ALTER DATABASE postgres SET app.key = 'marker'",
        f"BACKUP TO '{tmp_path}/marker' WITH (passphrase = 'marker marker')",
    ]:
        node.sql(statement)
    with node.connect() as other:
        other.execute("SELECT $$marker$$")
        done = node.run("debug", "bundle", "--output", str(archive))
    assert (done.returncode, done.stderr) == (0, "")
    with tarfile.open(archive) as tar:
        files = {name.split("/", 1)[1]: file.read() for name in tar.getnames() if (file := tar.extractfile(name))}
    assert [name for name, text in files.items() if b"marker" in text or b"marker".hex().encode() in text] == []
    assert b"PASSWORD ?" in files["statements.json"] and b"public.notes" in files["columns.json"]
    assert b"sharddb_commits_total" in files["metrics/node-1.txt"]
    assert "exists" in node.run("debug", "bundle", "--output", str(archive)).stderr


def test_bash_completes_commands():
    ask = 'COMP_WORDS=(sharddb node dr) COMP_CWORD=2; _sharddb sharddb dr node; echo "${COMPREPLY[@]}"'
    assert subprocess.check_output(["bash"], input=f"{sharddb('completions', 'bash').stdout}\n{ask}", text=True) == "drain\n"


def test_a_gateway_stores_nothing_and_a_storage_node_serves_nobody(start, tmp_path):
    storage = start("--role", "shards")
    gateway, other = [start("--role", "gateway", join=storage) for _ in range(2)]
    assert "only stores shards" in storage.error("SELECT")
    gateway.sql("CREATE TABLE t (id int PRIMARY KEY) WITH (shards = 6); INSERT INTO t SELECT generate_series(1, 100)")
    assert other.value("SELECT sum(id) FROM t") == 5050
    gateway.json("rebalance")
    assert gateway.sql("SELECT replicas, meta FROM sharddb.nodes WHERE gateway") == [(0, None)] * 2
    status = gateway.json("cluster", "status")
    assert (status["nodes"], status["replication_factor"], status["under_replicated_shards"]) == (3, 1, 0)
    assert "the cluster has 1" in gateway.error("ALTER SYSTEM SET replication_factor = 3")
    assert "is a gateway" in gateway.run("shard", "move", "1", "--from", "1", "--to", "2").stderr

    other.kill()
    assert "has joined as a gateway" in sharddb(*other.arguments[1:-1], "all").stderr
    gateway.sql("ALTER SYSTEM DECOMMISSION NODE 3")
    eventually("its removal", lambda: gateway.value("SELECT state FROM sharddb.nodes WHERE node_id = 3") == "gone")
    storage.kill()
    assert "holds shards" in sharddb(*storage.arguments[1:-1], "gateway").stderr
    assert "cannot found" in sharddb("start", "--data", tmp_path / "new", *storage.arguments[4:-1], "gateway").stderr
