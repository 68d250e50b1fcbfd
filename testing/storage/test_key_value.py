import itertools
import json
import shutil
import signal
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import grpc
import pytest
from grpc_health.v1 import health_pb2, health_pb2_grpc
from kv_client import Client, address, basic, entry, listening, messages, status
from servers import Node, cluster, eventually

MEGABYTE = bytes(1 << 20)


@pytest.fixture(scope="module")
def nodes():
    with cluster(3, listening) as nodes:
        nodes[0].sql("CREATE USER one; CREATE USER other; CREATE USER guest; GRANT CREATE ON DATABASE postgres TO one, other")
        yield nodes


@pytest.fixture
def clients(nodes):
    return [Client(node, "one:") for node in nodes]


def reads(client, shard):
    return {
        status(client.Get, shard, key=b"k"),
        status(client.BatchGet, shard, keys=[b"k", b"l"]),
        status(client.Scan, shard),
        status(client.Lookup, shard, index_key=b"i"),
        status(client.export, shard),
    }


def writes(client, shard):
    return {
        status(client.Put, shard, entry=entry(b"new")),
        status(client.BatchPut, shard, entries=[entry(b"new"), entry(b"newer")]),
        status(client.Delete, shard, key=b"k"),
        status(client.ingest, shard, [entry(b"new")]),
    }


def test_ids_only_grow_and_each_is_a_replicated_shard(nodes, clients):
    with ThreadPoolExecutor() as pool:
        assert sorted(pool.map(lambda client: client.new(), clients)) == [1, 2, 3]
    clients[0].DeleteShard(3)
    assert [client.new() for client in clients] == [4, 5, 6]
    query = "SELECT count(DISTINCT shard_id) FROM sharddb.ranges WHERE table_name ~ '^shard_' AND cardinality(replicas) = 3"
    eventually("a shard for each", lambda: nodes[0].value(query) == 5)


def test_entries_are_written_at_one_node_and_read_at_others(clients):
    first, second, third = clients
    shard = first.new()
    a, b, c = entry(b"\0", b"\xff'", b"red"), entry(b"b"), entry(b"\xff", b"c", b"red", b"\0blue")
    second.Put(shard, entry=a)
    third.BatchPut(shard, entries=[c, entry(b"b", b"overwritten", b"red"), b])
    assert first.Get(shard, key=a.key).entry == a
    assert not first.Get(shard, key=b"none").HasField("entry")
    assert first.BatchGet(shard, keys=[c.key, b"none", b.key, c.key]).entries == [b, c]
    assert second.Scan(shard) == messages.Page(entries=[a, b, c])
    assert second.Scan(shard, limit=2) == messages.Page(entries=[a, b], next_key=c.key)
    assert second.Scan(shard, start=b.key, end=c.key, limit=1) == messages.Page(entries=[b])
    assert third.Lookup(shard, index_key=b"red", limit=1) == messages.Page(entries=[a], next_key=c.key)
    assert third.Lookup(shard, index_key=b"red", start=c.key).entries == [c]
    first.Put(shard, entry=entry(a.key))
    assert [second.Delete(shard, key=c.key).existed for _ in range(2)] == [True, False]
    assert third.Lookup(shard, index_key=b"red").entries == []


def test_a_shard_is_its_owners_and_active_then_closed_then_deleted(nodes, clients):
    owner, elsewhere, stranger = clients[0], clients[1], Client(nodes[0], "other:")
    shard = owner.new()
    owner.Put(shard, entry=entry(b"k"))

    def everything(client, shard):
        return reads(client, shard) | writes(client, shard) | {status(client.CloseShard, shard), status(client.DeleteShard, shard)}

    for _ in ("active", "closed"):
        assert everything(stranger, shard) == {"PERMISSION_DENIED"}
        elsewhere.CloseShard(shard)
    assert reads(owner, shard) == {"OK"}
    assert writes(owner, shard) | writes(Client(nodes[2]), shard) == {"FAILED_PRECONDITION"}
    assert nodes[0].error(f"ALTER TABLE sharddb_kv.closed_{shard} RENAME TO shard_{shard}", user="one").startswith("42501")
    assert owner.export(shard) == [entry(b"k")]
    elsewhere.DeleteShard(shard)
    assert everything(owner, shard) | everything(owner, 2**64 - 1) == {"NOT_FOUND"}
    assert status(Client(nodes[0], "guest:").new) == "PERMISSION_DENIED"


def test_a_closed_shard_has_exactly_the_acknowledged_writes(clients):
    shard, numbers, written = clients[0].new(), itertools.count(), list[bytes]()

    def write(client):
        for key in (b"%d" % number for number in numbers):
            if (outcome := status(client.Put, shard, entry=entry(key))) == "OK":
                written.append(key)
            elif outcome != "ABORTED":
                return outcome

    with ThreadPoolExecutor() as pool:
        ends = pool.map(write, clients)
        eventually("writes", lambda: len(written) > 20)
        clients[0].CloseShard(shard)
        kept = [each.key for each in clients[0].export(shard)]
        assert set(ends) == {"FAILED_PRECONDITION"}
    assert kept == sorted(written)


def test_what_is_too_large_or_unfinished_writes_nothing(clients):
    client, good = clients[0], entry(b"good")
    shard = client.new()
    for bad in (entry(b""), entry(bytes(2049)), entry(b"k", MEGABYTE + b"!"), entry(b"k", b"", b""), entry(b"k", b"", *[b"i"] * 33)):
        assert status(client.BatchPut, shard, entries=[good, bad]) == "INVALID_ARGUMENT"
        assert status(client.ingest, shard, [good], [bad]) == "INVALID_ARGUMENT"
    assert status(client.Put, shard) == status(client.Scan, shard, start=b"b", end=b"a") == "INVALID_ARGUMENT"
    assert status(client.BatchPut, shard, entries=[good] * 1001) == "INVALID_ARGUMENT"
    assert status(client.BatchPut, shard, entries=[entry(b"k", MEGABYTE)] * 4) == "OUT_OF_RANGE"
    assert status(client.ingest, shard, [good], ends=False) == "INVALID_ARGUMENT"
    assert client.export(shard) == []


def test_a_cancelled_ingest_is_rolled_back(nodes, clients):
    client, cancelled = clients[0], threading.Event()
    shard = client.new()

    def requests():
        yield messages.IngestRequest(shard_id=shard, entries=[entry(b"k")])
        cancelled.wait()

    call = client.stub.Ingest.future(requests(), **client.options)
    waiting = f"SELECT FROM pg_stat_activity WHERE state = 'idle in transaction' AND query ~ '^INSERT.*shard_{shard} '"
    eventually("the write", lambda: nodes[0].value(f"SELECT EXISTS ({waiting})"))
    call.cancel()
    cancelled.set()
    client.CloseShard(shard)
    assert client.export(shard) == []


def test_the_largest_entries_come_in_pages_of_one_snapshot(clients):
    client, index_keys = clients[0], [bytes([at]) * 2048 for at in range(32)]
    shard, large = client.new(), [entry(bytes([at]) * 2048, MEGABYTE, *index_keys[: 32 if at == 0 else 0]) for at in range(14)]
    assert client.ingest(shard, *([each] for each in large)) == len(large)
    assert client.Scan(shard).next_key == large[2].key
    assert status(client.BatchGet, shard, keys=[each.key for each in large[:5]]) == "OUT_OF_RANGE"
    pages = client.Export(shard)
    first = next(pages)
    clients[1].Delete(shard, key=large[-1].key)
    assert [each for page in (first, *pages) for each in page.entries] == large


def test_the_command_line_copies_a_range(nodes, clients, tmp_path):
    client, file = clients[0], tmp_path / "entries.jsonl"
    source, copy = client.new(), client.new()
    entries = [entry(b"%04d" % at, b"\xff\n", *[b"even"] * (at % 2 == 0)) for at in range(1200)]
    client.ingest(source, entries[:1000], entries[1000:])
    export = ("kv", "export", str(source), "--to", str(file), "--start", "0010", "--end", r"\x3131")
    assert nodes[1].run(*export).stdout == "entries exported: 1090\n"
    assert "the file exists" in nodes[1].run(*export).stderr
    whole, ingest = file.read_bytes(), ("kv", "ingest", str(copy), "--from", str(file))
    file.write_bytes(whole[:-5])
    assert "line 1090" in nodes[2].run(*ingest).stderr
    assert client.export(copy) == []
    file.write_bytes(b"\xef\xbb\xbf" + whole.replace(b"\n", b"\r\n") + b"\r\n")
    assert nodes[2].run(*ingest).stdout == "entries ingested: 1090\n"
    assert client.export(copy) == entries[10:1100]


def test_entries_expire_also_in_a_closed_shard(nodes, clients):
    client = clients[0]
    shards = [client.new(retention_seconds=seconds) for seconds in (2**32 - 1, 1)]
    for shard in shards:
        client.Put(shard, entry=entry(b"k", b"", b"i"))
        client.CloseShard(shard)
    nodes[0].sql("ALTER SYSTEM SET ttl_naptime = 1")
    eventually("expiry", lambda: not client.export(shards[1]))
    assert len(client.export(shards[0])) == 1


def test_a_restored_database_has_its_shards(nodes, tmp_path):
    nodes[0].sql("CREATE DATABASE saved OWNER one")
    client = Client(nodes[0], "one:", "saved")
    assert status(client.Scan, 1) == status(client.CloseShard, 1) == "NOT_FOUND"
    client.Put(client.new(), entry=entry(b"k", b"v", b"i"))
    client.CloseShard(1)
    nodes[0].json("backup", "create", "--database", "saved", "--to", str(tmp_path))
    nodes[0].json("restore", "--database", "saved", "--as", "restored", "--from", str(tmp_path))
    client = Client(nodes[1], "one:", "restored")
    assert client.Lookup(1, index_key=b"i").entries == [entry(b"k", b"v", b"i")]
    assert (writes(client, 1), client.new()) == ({"FAILED_PRECONDITION"}, 2)


def test_a_schema_of_an_ordinary_role_is_not_used(nodes):
    nodes[0].sql("CREATE DATABASE taken OWNER other")
    nodes[0].sql("CREATE SCHEMA sharddb_kv; CREATE TABLE sharddb_kv.last_shard AS SELECT 0::int8 AS id", "taken", "other")
    client = Client(nodes[0], database="taken")
    assert status(client.new) == status(client.CloseShard, 1) == "FAILED_PRECONDITION"


def test_no_role_takes_the_name_of_anothers_shard(nodes):
    nodes[0].sql("CREATE DATABASE names")
    nodes[0].sql("GRANT CREATE ON DATABASE names TO one, other")
    one, other = Client(nodes[0], "one:", "names"), Client(nodes[0], "other:", "names")
    assert [one.new(), other.new()] == [1, 2]
    for change in [
        "RENAME CONSTRAINT shard_1_pkey TO closed_2",
        "ADD CONSTRAINT shard_3 UNIQUE (written_at)",
        "ADD CONSTRAINT shard_3 EXCLUDE (written_at WITH =)",
        "ADD n int GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME closed_2)",
    ]:
        assert nodes[0].error(f"ALTER TABLE sharddb_kv.shard_1 {change}", "names", "one")[:5] in ("42939", "42501"), change
    nodes[0].sql("ALTER TABLE sharddb_kv.shard_1 RENAME CONSTRAINT shard_1_pkey TO shard_3", "names")
    nodes[0].sql("ALTER TABLE sharddb_kv.shard_1 ADD note text", "names", "one")
    other.CloseShard(2)
    assert other.new() == 4


def test_making_and_closing_a_shard_is_ddl_of_the_caller(tmp_path):
    log = tmp_path / "audit.log"
    with cluster(1, lambda: [*listening(), "--audit-log", str(log)]) as [node]:
        node.sql("""
            CREATE USER one; CREATE USER guest; GRANT CREATE ON DATABASE postgres TO one;
            CREATE TABLE heard (tag text, roles text); GRANT INSERT ON heard TO one;
            CREATE FUNCTION hear() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN
                RESET SESSION AUTHORIZATION; RESET ROLE; INSERT INTO heard VALUES (tg_tag, session_user || ' ' || current_user);
            END$$;
            CREATE EVENT TRIGGER hear ON ddl_command_end EXECUTE FUNCTION hear()""")
        one, guest = Client(node, "one:"), Client(node, "guest:")
        shard = one.new()
        assert status(guest.new) == status(guest.CloseShard, shard) == "PERMISSION_DENIED"
        one.CloseShard(shard)
        assert node.sql("TABLE heard ORDER BY 1") == [(tag, "one one") for tag in ["ALTER TABLE", "CREATE INDEX", "CREATE TABLE"]]
        node.sql("REVOKE INSERT ON heard FROM one")
        assert status(one.new) == "PERMISSION_DENIED"
        assert not node.value("SELECT has_schema_privilege('one', 'sharddb_kv', 'CREATE')")
    lines = [json.loads(line) for line in log.read_text().splitlines()]
    assert [line["user"] for line in lines if line["event"] == "denied"] == ["guest", "guest", "one"]
    assert {(line["user"], line["role"]) for line in lines if "sharddb_kv.shard_" in line.get("statement", "")} == {("one", "one")}


@contextmanager
def waiting_put():
    """A node with a call that waits for a lock until the block ends, and must then succeed."""
    with cluster(1, listening) as (node,), node.connect() as holder, ThreadPoolExecutor() as pool:
        client = Client(node)
        shard = client.new()
        client.Put(shard, entry=entry(b"k"))
        holder.execute(f"BEGIN; SELECT FROM sharddb_kv.shard_{shard} FOR UPDATE".encode())
        put = pool.submit(status, client.Put, shard, entry=entry(b"k", b"new"))
        eventually("its wait", lambda: node.value("SELECT count(*) FROM pg_locks WHERE NOT granted"))
        yield node, client, shard
        holder.execute("COMMIT")
        assert put.result() == "OK"


def test_a_running_call_outlives_cancelled_ones_and_ends_before_its_node():
    with waiting_put() as (node, client, shard):
        node.process.send_signal(signal.SIGSTOP)
        request, hasty = messages.GetRequest(shard_id=shard, key=b"k"), client.options | {"timeout": 0.3}
        codes = {call.code() for call in [client.stub.Get.future(request, **hasty) for _ in range(40)]}
        node.process.send_signal(signal.SIGCONT)
        assert codes == {grpc.StatusCode.DEADLINE_EXCEEDED}

        node.process.terminate()
        eventually("a refusal", lambda: status(Client(node).Get, shard, key=b"k") == "UNAVAILABLE")


def test_a_call_that_crosses_the_goaway_ends_no_other():
    data, headers, settings, ping, goaway, window_update = 0, 1, 4, 6, 7, 8
    ack = end_stream = 1
    end_headers = 4
    fields = {b":method": b"POST", b":scheme": b"http", b":path": b"/grpc.health.v1.Health/Check", b"content-type": b"application/grpc"}
    check = b"".join(bytes([0, len(name), *name, len(value), *value]) for name, value in fields.items())

    def frame(kind, flags, stream, payload=b""):
        return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload

    with waiting_put() as (node, _, _):
        host, port = address(node).rsplit(":", 1)
        with socket.create_connection((host, int(port)), timeout=60) as raw, raw.makefile("rb") as answers:

            def read_until(wanted):
                while True:
                    head = answers.read(9)
                    assert head, "the connection is closed"
                    payload = answers.read(int.from_bytes(head[:3], "big"))
                    assert head[3] != goaway or payload[4:8] == bytes(4), "GOAWAY with an error"
                    if (head[3], head[4]) == (ping, 0):
                        raw.sendall(frame(ping, ack, 0, payload))
                    if (head[3], head[4], int.from_bytes(head[5:], "big")) == wanted:
                        return

            def round_trip():
                raw.sendall(frame(ping, 0, 0, bytes(8)))
                read_until((ping, ack, 0))

            raw.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(settings, 0, 0) + frame(headers, end_headers, 1, check))
            round_trip()
            node.process.terminate()
            read_until((goaway, 0, 0))
            round_trip()
            raw.sendall(frame(headers, end_headers, 3, check) + frame(window_update, 0, 3, (5).to_bytes(4, "big")))
            for stream in [1, 3]:
                raw.sendall(frame(data, end_stream, stream, bytes(5)))
                read_until((headers, end_headers | end_stream, stream))


@pytest.mark.skipif(not shutil.which("grpcurl"), reason="grpcurl is not installed")
def test_grpcurl_finds_and_uses_every_call(nodes):
    addresses, used = itertools.cycle(map(address, nodes)), set()

    def grpcurl(*words, request="{}"):
        command = ["grpcurl", "-plaintext", "-H", f"authorization: {basic('one:')}", "-d", request, next(addresses), *words]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout

    def call(method, **fields):
        used.add(name := f"sharddb.kv.v1.KeyValue.{method}")
        return json.loads(grpcurl(name, request=json.dumps(fields)))

    shard, (a, b, c) = call("NewShard"), ({"key": key, "indexKeys": [key]} for key in ("YQ==", "Yg==", "Yw=="))
    assert call("Put", **shard, entry=a) == call("BatchPut", **shard, entries=[b]) == {}
    assert call("Ingest", **shard, entries=[c], last=True) == {"entries": "1"}
    assert call("Get", **shard, key=a["key"]) == {"entry": a}
    assert call("BatchGet", **shard, keys=[b["key"]]) == call("Lookup", **shard, index_key=b["key"]) == {"entries": [b]}
    assert call("Delete", **shard, key=b["key"]) == {"existed": True}
    assert call("Scan", **shard) == call("Export", **shard) == {"entries": [a, c]}
    assert call("CloseShard", **shard) == call("DeleteShard", **shard) == {}
    assert set(grpcurl("list", "sharddb.kv.v1.KeyValue").split()) == used


def test_tls_passwords_and_the_quota(tmp_path):
    certificate, key = tmp_path / "node.crt", tmp_path / "node.key"
    request = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db -addext subjectAltName=IP:127.0.0.1"
    subprocess.run([*request.split(), "-keyout", key, "-out", certificate], check=True, capture_output=True)
    node = Node(tmp_path / "node", more=[*listening(), "--tls-cert", str(certificate), "--tls-key", str(key)], auth="auto")
    try:
        node.sql("ALTER SYSTEM SET max_shards_per_role = 1")
        node.sql("""CREATE USER "an ""app" PASSWORD 'pä:ss'; GRANT CREATE ON DATABASE postgres TO PUBLIC""")
        trust = grpc.ssl_channel_credentials(certificate.read_bytes())
        channel, login = grpc.secure_channel(address(node), trust, [("grpc.enable_http_proxy", 0)]), 'an "app:pä:ss'
        client = Client(node, login, channel=channel)
        assert [status(client.new), status(client.new)] == ["OK", "RESOURCE_EXHAUSTED"]
        for wrong in ('an "app:wrong', 'an "app:', "postgres:", "nobody:x", "no colon", "a\0:b"):
            assert status(Client(node, wrong, channel=channel).Scan, 1) == "UNAUTHENTICATED"
        assert status(client.stub.Scan, messages.ScanRequest(shard_id=1)) == "UNAUTHENTICATED"
        assert status(Client(node, login, "missing", channel).Scan, 1) == "NOT_FOUND"
        assert status(Client(node, login).Scan, 1) == "UNAVAILABLE"
        health = health_pb2_grpc.HealthStub(channel).Check(health_pb2.HealthCheckRequest(service="sharddb.kv.v1.KeyValue"))
        assert health.status == health.SERVING
    finally:
        node.kill()
