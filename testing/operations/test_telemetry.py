"""Metrics, traces and logs, read by the programs that operators use."""

import json
import os
import re
import signal
import socket
import subprocess
import threading
from collections import defaultdict
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from servers import cluster, eventually, free_port

MONITORING = Path(__file__).parents[2] / "deploy/monitoring"


def scrape(port):
    connection = HTTPConnection("127.0.0.1", port)
    connection.request("GET", "/metrics")
    return connection.getresponse().read().decode()


def values(metrics):
    return {name: float(value) for name, value in re.findall(r"^([^#].*) (\S+)$", metrics, re.MULTILINE)}


def test_promtool_accepts_metrics_rules_and_dashboard(start, tmp_path):
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    queries = [target["expr"].replace("$__rate_interval", "1m") for panel in panels for target in panel.get("targets", [])]
    rules = [{"record": f"panel{number}", "expr": query} for number, query in enumerate(queries)]
    (tmp_path / "panels.yml").write_text(json.dumps({"groups": [{"name": "panels", "rules": rules}]}))
    subprocess.run(["promtool", "check", "rules", MONITORING / "alerts.yml", tmp_path / "panels.yml"], check=True)
    metrics = scrape(start().http_port())
    subprocess.run(["promtool", "check", "metrics"], input=metrics, text=True, check=True)
    used = set(re.findall(r"sharddb_\w+", " ".join(queries) + (MONITORING / "alerts.yml").read_text()))
    assert used and used <= set(re.findall(r"^sharddb_\w+", metrics, re.MULTILINE))


def test_alerts_fire_when_they_should() -> None:
    subprocess.run(["promtool", "test", "rules", Path(__file__).with_name("alert_cases.yml")], check=True)


def test_metrics_show_a_failing_schedule_and_a_lost_slot(start, tmp_path) -> None:
    node, backups = start(), tmp_path / "backups"
    node.sql("SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
    node.sql(f"BACKUP TO '{backups}' WITH (every = '1 second')")
    eventually("a backup", lambda: node.value("SELECT count(*) FROM sharddb.jobs WHERE state = 'waiting'"))
    assert (node.metric("failing_backup_schedules"), node.metric("lost_replication_slots")) == (0, 0)
    backups.rename(tmp_path / "moved")
    backups.write_text("not a directory")
    node.sql("CREATE TABLE t AS SELECT 1")
    name = node.value("SELECT name FROM sharddb.protected_timestamps WHERE name LIKE '%feed%'")
    node.sql(f"ALTER SYSTEM RELEASE PROTECTED TIMESTAMP '{name}'")
    eventually("both", lambda: (node.metric("failing_backup_schedules"), node.metric("lost_replication_slots")) == (1, 1))
    node.sql("SELECT pg_drop_replication_slot('feed')")
    schedule = node.value("SELECT job_id FROM sharddb.jobs WHERE what = 'backup schedule'")
    node.sql(f"ALTER SYSTEM CANCEL JOB {schedule}")
    eventually("neither", lambda: (node.metric("failing_backup_schedules"), node.metric("lost_replication_slots")) == (0, 0))


def test_one_node_reports_under_replicated_shards() -> None:
    with cluster(3) as nodes:
        eventually("none", lambda: [node.metric("under_replicated_shards") for node in nodes] == [0, 0, 0])
        shards = nodes[0].value("SELECT count(*) FROM sharddb.shards")
        nodes[2].kill()
        eventually("all", lambda: sorted(node.metric("under_replicated_shards") for node in nodes[:2]) == [0, shards])
        assert [node.metric("unavailable_shards") for node in nodes[:2]] == [0, 0]


def test_histograms_count_what_happens(start, tmp_path):
    node = start()
    node.sql("CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t SELECT n, repeat('x', 100) FROM generate_series(1, 2000) n")
    with node.connect() as holder:
        holder.execute("BEGIN")
        holder.execute("DELETE FROM t WHERE id = %s", [1])
        assert node.error("SET lock_timeout = 200; DELETE FROM t WHERE id = 1").startswith("55P03")
    node.sql(f"BACKUP TO '{tmp_path}/backup'")
    node.json("shard", "split", str(node.value("SELECT shard_id FROM sharddb.ranges WHERE table_name = 't'")))
    eventually("the split", lambda: values(scrape(node.http_port()))['sharddb_job_seconds_count{kind="split"}'] == 1)
    found = values(scrape(node.http_port()))
    assert [found[f'sharddb_statement_seconds_count{{kind="{kind}"}}'] for kind in ["ddl", "insert", "update", "delete"]] == [1, 1, 0, 2]
    for name, kind in [("commit", "one_phase"), ("lock_wait", "row"), ("job", "backup")]:
        assert found[f'sharddb_{name}_seconds_count{{kind="{kind}"}}'] > 0, name
    for name in ["raft_proposal", "raft_log_sync", "storage_write"]:
        assert found[f"sharddb_{name}_seconds_count"] > 0, name
    eventually("the history", lambda: node.value("SELECT sum(errors) FROM sharddb.load_history WHERE seconds = 5") == 1)


def test_postgres_exporter_scrapes_without_errors(start):
    node, port = start(), free_port()
    command = ["prometheus-postgres-exporter", f"--web.listen-address=127.0.0.1:{port}"]
    variables = os.environ | {"DATA_SOURCE_NAME": f"{node.url()}?sslmode=disable"}

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(command, env=variables, stderr=subprocess.PIPE, text=True) as exporter:
        try:
            eventually("the exporter", listens)
            found = values(scrape(port))
        finally:
            exporter.kill()
        assert "level=error" not in exporter.communicate()[1].lower()
    assert (found["pg_up"], found["pg_exporter_last_scrape_error"]) == (1, 0)
    assert values(scrape(node.http_port()))["sharddb_errors_total"] == 0


def test_a_trace_has_spans_of_two_nodes(start):
    bodies = []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self):
            bodies.append(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(200)
            self.end_headers()

    def traces():
        """For each statement and its node, the names and nodes of the spans below it."""
        roots, children = {}, defaultdict(set)
        for of_node in (each for body in list(bodies) for each in ExportTraceServiceRequest.FromString(body).resource_spans):
            node = attribute(of_node.resource, "service.instance.id")
            for span in of_node.scope_spans[0].spans:
                children[span.trace_id, span.parent_span_id].add((span.name, node))
                roots[attribute(span, "db.query.text"), node] = children[span.trace_id, span.span_id]
        return defaultdict(set, roots)

    with ThreadingHTTPServer(("127.0.0.1", 0), Receiver) as receiver:
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        endpoint = ["--otlp-endpoint", f"http://127.0.0.1:{receiver.server_port}"]
        first = start(*endpoint, "--trace-sample", 0)
        gateway = start(*endpoint, "--trace-sample", 1, "--role", "gateway", join=first)
        first.sql("CREATE TABLE t (id int PRIMARY KEY, v text) WITH (shards = 2)")
        gateway.sql("INSERT INTO t SELECT generate_series(1, 3000), 'secret'")
        gateway.sql("SELECT max(v) FROM t")
        eventually("the commit", lambda: ("prepare", "1") in traces()["INSERT INTO t SELECT generate_series(?, ?), ?", "2"])
        eventually("the query", lambda: ("fragment", "1") in traces()["SELECT max(v) FROM t", "2"])
        receiver.shutdown()
    assert not any(b"secret" in body or b"CREATE" in body for body in bodies)


def attribute(of, key):
    return next((each.value.string_value for each in of.attributes if each.key == key), None)


def test_slow_statements_in_a_json_log(start):
    node = start("--log-format", "json", "--slow-statement-ms", 0)
    node.sql("SELECT 'secret' AS \"a\nb\"")
    node.sql("SET log_min_duration_statement = '1h'; SELECT 'quick'")
    node.error("SELECT 1 / (random() * 0)")
    lines = [json.loads(line) for line in node.log.read_text().split("\nready\n")[1].splitlines()]
    slow = [(line["statement"], line["sqlstate"], line["user"]) for line in lines if line["target"] == "slow_statement"]
    assert slow == [('SELECT ? AS "a\nb"', "00000", "postgres"), ("SELECT ? / (random() * ?)", "22012", "postgres")]


def test_the_audit_log(start, tmp_path):
    log = tmp_path / "audit.log"
    node = start("--audit-log", log, "--log", "error", auth="trust")
    node.sql("CREATE ROLE ann LOGIN PASSWORD 'secret'")
    node.sql("DO $$ BEGIN CREATE TABLE t (); EXECUTE 'GRANT INSERT ON t TO ann'; END $$; TABLE t")
    node.error("DROP TABLE t", user="ann")
    node.error("SELECT", user="nobody")
    lines = [json.loads(line) for line in log.read_text().splitlines()]
    assert [tuple(line[key] for key in ["event", "user", "sqlstate", "statement", "reason"] if key in line) for line in lines] == [
        ("login", "postgres"),
        ("statement", "postgres", "00000", "CREATE ROLE ann LOGIN PASSWORD ?"),
        ("login", "postgres"),
        ("statement", "postgres", "00000", "CREATE TABLE t ()"),
        ("statement", "postgres", "00000", "GRANT INSERT ON t TO ann"),
        ("login", "ann"),
        ("statement", "ann", "42501", "DROP TABLE t"),
        ("denied", "ann", "must be owner of table t"),
        ("login_failed", "nobody", 'role "nobody" does not exist'),
    ]
    log.rename(tmp_path / "rotated")
    node.process.send_signal(signal.SIGHUP)
    eventually("a new file", lambda: node.value("SELECT true") and log.exists() and "login" in log.read_text())
    assert log.stat().st_mode & 0o777 == 0o600
