"""What a node tells a supervisor or a load balancer while it cannot serve."""

import signal
import subprocess

from restarts import readiness
from servers import cluster, eventually


def test_a_node_is_not_ready_without_a_majority_or_once_decommissioned():
    with cluster(4) as nodes:
        assert [readiness(node) for node in nodes] == [200] * 4
        done = nodes[0].run("node", "decommission", str(nodes[3].number()))
        assert done.returncode == 0, done.stderr
        eventually("a refusal", lambda: readiness(nodes[3]) == 503)
        for node in nodes[1:]:
            node.kill()
        eventually("a refusal", lambda: readiness(nodes[0]) == 503)
        nodes[1].start()
        eventually("readiness", lambda: readiness(nodes[0]) == 200)


def test_a_reload_does_not_end_a_node_that_waits_for_the_others():
    with cluster(3) as nodes:
        for node in nodes:
            node.kill()
        first = nodes[0]
        with first.log.open("w") as log:
            first.process = subprocess.Popen(first.arguments, stdout=log, stderr=log)
        eventually("its first line", lambda: first.log.read_text())
        first.process.send_signal(signal.SIGHUP)
        nodes[1].start()
        eventually("its start", lambda: "ready" in first.log.read_text().splitlines() or first.process.poll() is not None)
        assert first.process.poll() is None
