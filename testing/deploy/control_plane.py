"""Kubernetes' API server and controllers on the loopback interface. There is no kubelet: a test says how each pod is."""

import json
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from containers import eventually, output

CONTROLLERS = "statefulset,disruption,serviceaccount,garbagecollector"
# Of all pods, on the loopback interface.
POD_ADDRESS = "127.99.0.1"
# Longer ago than minReadySeconds.
LONG_AGO = "2020-01-01T00:00:00Z"


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


@contextmanager
def running(command: list[str], log: Path, variables: dict[str, str] | None = None) -> Iterator[subprocess.Popen[bytes]]:
    with log.open("a") as file:
        process = subprocess.Popen(command, stdout=file, stderr=file, env=variables)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


class ControlPlane:
    def __init__(self, folder: Path, port: int) -> None:
        self.folder, self.port = folder, port
        self.config, self.authority = folder / "kubeconfig", folder / "certs/apiserver.crt"

    def kubectl(self, *arguments: str) -> str:
        return output("kubectl", "--kubeconfig", self.config, "--cache-dir", self.folder / "cache", *arguments)

    def helm(self, *arguments: str | Path) -> str:
        return output("helm", "--kubeconfig", self.config, *arguments, KUBECACHEDIR=str(self.folder / "cache"))

    def objects(self, kind: str) -> dict[str, Any]:
        return {each["metadata"]["name"]: each for each in json.loads(self.kubectl("get", kind, "-o", "json"))["items"]}

    def report(self, pod: str, started: bool, ready: bool) -> None:
        """As a kubelet would."""
        container = {"name": "sharddb", "image": "", "imageID": "", "restartCount": 0, "started": started, "ready": ready}
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": LONG_AGO}
        status: dict[str, Any] = {"phase": "Running", "conditions": [condition], "containerStatuses": [container]}
        status |= {"podIP": POD_ADDRESS, "podIPs": [{"ip": POD_ADDRESS}]}
        self.kubectl("patch", "pod", pod, "--subresource=status", "--type=merge", "--patch", json.dumps({"status": status}))

    def complete(self, job: str) -> None:
        conditions = [{"type": kind, "status": "True"} for kind in ["SuccessCriteriaMet", "Complete"]]
        status = {"conditions": conditions, "succeeded": 1, "startTime": LONG_AGO, "completionTime": LONG_AGO}
        self.kubectl("patch", "job", job, "--subresource=status", "--type=merge", "--patch", json.dumps({"status": status}))


@contextmanager
def control_plane(folder: Path) -> Iterator[ControlPlane]:
    etcd, peers, port = free_ports(3)
    plane, store, key = ControlPlane(folder, port), f"http://127.0.0.1:{etcd}", folder / "accounts.key"
    output("openssl", "genrsa", "-out", key)
    (folder / "tokens").write_text("admin,admin,admin,system:masters\n")
    cluster = {"server": f"https://127.0.0.1:{port}", "certificate-authority": str(plane.authority)}
    config = {
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": {"token": "admin"}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
    }
    plane.config.write_text(json.dumps(config | {"apiVersion": "v1", "kind": "Config", "current-context": "test"}))
    plane.config.chmod(0o600)
    commands = [
        f"""etcd --data-dir {folder}/etcd --listen-client-urls {store} --advertise-client-urls {store}
            --listen-peer-urls http://127.0.0.1:{peers}""",
        f"""kube-apiserver --etcd-servers {store} --bind-address 127.0.0.1 --advertise-address 127.0.0.1
            --secure-port {port} --endpoint-reconciler-type none --service-cluster-ip-range 10.99.0.0/24
            --cert-dir {folder}/certs --token-auth-file {folder}/tokens --authorization-mode RBAC
            --service-account-issuer test --service-account-key-file {key} --service-account-signing-key-file {key}""",
    ]
    with ExitStack() as stack:
        for command in commands:
            stack.enter_context(running(command.split(), folder / f"{command.split()[0]}.log"))
        ask = ["kubectl", "--kubeconfig", str(plane.config), "get", "--raw", "/readyz"]
        eventually("the API server", lambda: subprocess.run(ask, capture_output=True, check=False).returncode == 0)
        manager = f"kube-controller-manager --kubeconfig {plane.config} --secure-port 0 --leader-elect=false"
        stack.enter_context(running([*manager.split(), "--controllers", CONTROLLERS], folder / "controllers.log"))
        yield plane
