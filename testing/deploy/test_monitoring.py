"""The alert rules and the dashboard against a node's metrics."""

import json
import re
import subprocess

from containers import ROOT, engine, eventually, output

MONITORING = ROOT / "deploy/monitoring"


def test_rules_and_dashboard_use_metrics_that_exist(tmp_path):
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    queries = [target["expr"].replace("$__rate_interval", "1m") for panel in panels for target in panel.get("targets", [])]
    rules = [{"record": f"panel{number}", "expr": query} for number, query in enumerate(queries)]
    (tmp_path / "panels.yml").write_text(json.dumps({"groups": [{"name": "panels", "rules": rules}]}))
    output("promtool", "check", "rules", MONITORING / "alerts.yml", tmp_path / "panels.yml")

    with engine(tmp_path) as containers:
        node = containers.create("db", {}, {})
        node.start(["sharddb", "start", "--data", "/tmp/data"])
        eventually("a start", lambda: node.passes(["curl", "-fs", "http://127.0.0.1:8433/readyz"]))
        metrics = node.run("curl", "-fs", "http://127.0.0.1:8433/metrics").stdout
    subprocess.run(["promtool", "check", "metrics"], input=metrics, text=True, check=True)
    used = set(re.findall(r"sharddb_\w+", " ".join(queries) + (MONITORING / "alerts.yml").read_text()))
    assert used and used <= set(re.findall(r"^sharddb_\w+", metrics, re.MULTILINE))
