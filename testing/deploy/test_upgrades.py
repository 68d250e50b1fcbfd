"""`helm upgrade` against Kubernetes' own controllers, with the chart's Job run as a process."""

import os
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
from containers import ROOT, eventually
from control_plane import POD_ADDRESS, ControlPlane, control_plane, running

CHART = ROOT / "deploy/helm/sharddb"
PODS = ["db-0", "db-1", "db-2"]
METRICS = "sharddb_shards 1\nsharddb_under_replicated_shards {}\n"


def images(plane: ControlPlane) -> list[str]:
    return [pod["spec"]["containers"][0]["image"] for _, pod in sorted(plane.objects("pods").items())]


def await_images(plane: ControlPlane, expected: str) -> None:
    eventually(f"the images {expected}", lambda: images(plane) == expected.split())


@pytest.fixture
def plane(tmp_path: Path) -> Iterator[ControlPlane]:
    """With three ready pods of a chart that has left updates to Kubernetes, as that of release 0.2.0 did."""
    former = shutil.copytree(CHART, tmp_path / "former")
    for name in ["restart-job", "strategy-hook"]:
        (former / f"templates/{name}.yaml").unlink()
    nodes = former / "templates/stateful-set.yaml"
    nodes.write_text(re.sub(r"  updateStrategy: .*\n", "", nodes.read_text()))
    (tmp_path / "http").mkdir()
    (tmp_path / "http/metrics").write_text(METRICS.format(0))
    # Fails if somebody else has the pods' port.
    socket.create_server((POD_ADDRESS, 8433)).close()
    metrics = [sys.executable, "-m", "http.server", "--bind", POD_ADDRESS, "--directory", str(tmp_path / "http"), "8433"]
    with running(metrics, tmp_path / "http.log"), control_plane(tmp_path) as made:
        made.helm("install", "db", former, "--set", "image=old,certificatesSecret=certs,passwordSecret=password")
        await_images(made, "old old old")
        for pod in PODS:
            made.report(pod, started=True, ready=True)
        yield made


@contextmanager
def job_running(plane: ControlPlane) -> Iterator[subprocess.Popen[bytes]]:
    """Runs the command of the only Job with the rights of its account."""
    [pod] = [job["spec"]["template"]["spec"] for job in plane.objects("jobs").values()]
    account = plane.folder / "account"
    account.mkdir(exist_ok=True)
    (account / "token").write_text(plane.kubectl("create", "token", pod["serviceAccountName"]).strip())
    (account / "namespace").write_text("default")
    shutil.copy(plane.authority, account / "ca.crt")
    variables = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(plane.port)}
    variables |= {"SERVICE_ACCOUNT_DIR": str(account), "PATH": os.environ["PATH"]}
    command = [word.replace("$$", "$") for word in pod["containers"][0]["command"]]
    (plane.folder / "job.log").write_text("")
    with running(command, plane.folder / "job.log", variables) as job:
        yield job


@contextmanager
def upgraded(plane: ControlPlane, image: str) -> Iterator[subprocess.Popen[bytes]]:
    with ThreadPoolExecutor() as threads:
        upgrade = threads.submit(plane.helm, "upgrade", "db", CHART, "--reuse-values", "--set", f"image={image}")
        eventually("the upgrade or its hook", lambda: upgrade.done() or "db-strategy" in plane.objects("jobs"))
        if not upgrade.done():
            with job_running(plane) as hook:
                assert hook.wait() == 0
            plane.complete("db-strategy")
        upgrade.result()
    with job_running(plane) as job:
        yield job


def await_line(plane: ControlPlane, line: str) -> None:
    eventually(line, lambda: (plane.folder / "job.log").read_text().splitlines()[-1:] == [line])


def test_no_pod_is_stopped_while_another_is_down(plane: ControlPlane) -> None:
    for pod in PODS[:2]:
        plane.report(pod, started=True, ready=False)
    with upgraded(plane, "new") as job:
        await_line(plane, "waiting for db-1")
        assert images(plane) == ["old", "old", "old"]
        plane.report("db-1", started=True, ready=True)
        for pod, expected in [("db-0", "new old old"), ("db-2", "new old new"), ("db-1", "new new new")]:
            await_line(plane, f"waiting for {pod}")
            await_images(plane, expected)
            plane.report(pod, started=True, ready=True)
        eventually("the Job's end", lambda: job.poll() is not None)
        assert job.returncode == 0


def test_no_pod_is_stopped_while_shards_lack_a_replica(plane: ControlPlane) -> None:
    (plane.folder / "http/metrics").write_text(METRICS.format(12))
    with upgraded(plane, "new"):
        await_line(plane, "waiting for under-replicated shards")
        assert images(plane) == ["old", "old", "old"]
        (plane.folder / "http/metrics").write_text(METRICS.format(0))
        await_images(plane, "old old new")


def test_a_bad_image_stops_one_pod_and_can_be_taken_back(plane: ControlPlane) -> None:
    with upgraded(plane, "bad"):
        await_images(plane, "old old bad")
        plane.report("db-2", started=False, ready=False)
        await_line(plane, "waiting for db-2")
    with upgraded(plane, "old"):
        await_images(plane, "old old old")


def test_an_upgrade_reaches_a_cluster_whose_pods_are_all_down(plane: ControlPlane) -> None:
    for pod in PODS:
        plane.report(pod, started=False, ready=False)
    with upgraded(plane, "new"):
        await_images(plane, "new new new")
