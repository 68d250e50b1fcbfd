import json
import os
import shlex
import signal
import sys
import threading
from contextlib import contextmanager

import mock_nvme
import pytest
from mock_ec2 import CREDENTIALS, REGION, VOLUME, Ec2
from servers import Node, cluster, eventually
from volume_files import sharddb, until


@pytest.fixture
def ec2(monkeypatch):
    with Ec2() as server:
        for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
            monkeypatch.delenv(name)
        # With a key of its own, the provider asks no metadata service.
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", CREDENTIALS.access_key)
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", CREDENTIALS.secret_key)
        monkeypatch.setenv("AWS_REGION", REGION)
        monkeypatch.setenv("AWS_ENDPOINT_URL_EC2", f"http://127.0.0.1:{server.server_port}")
        monkeypatch.setenv("SHARDDB_EC2_INSTANCE", "i-a")
        threading.Thread(target=server.serve_forever).start()
        yield server
        server.shutdown()


def test_the_commands_make_the_documented_calls(ec2, monkeypatch):
    volume = sharddb("volume", "create", "pool", "--zone", f"{REGION}a", "--size-gib=8", "--iops=400")
    assert (volume, ec2.state) == (f"ebs:{VOLUME}", "available")
    assert ec2.calls["CreateVolume"].items() >= {"VolumeType": "io2", "MultiAttachEnabled": "true", "Size": "8", "Iops": "400"}.items()
    sharddb("volume", "attach", volume, "--device=/dev/sdg")
    assert (ec2.attachments, ec2.calls["AttachVolume"]["Device"]) == ({"i-a": "attached"}, "/dev/sdg")
    assert sharddb("volume", "snapshot", volume) == "snap-0456"
    sharddb("volume", "grow", volume, "--size-gib=16")
    assert ec2.calls["ModifyVolume"] == {"VolumeId": VOLUME, "Size": "16"}

    assert "from 4 to 65536 GiB" in sharddb("volume", "grow", volume, "--size-gib=1", status=1)
    assert "InvalidVolume.NotFound" in sharddb("volume", "snapshot", f"ebs:vol-9&VolumeId={VOLUME}", status=1)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    assert "AuthFailure" in sharddb("volume", "snapshot", volume, status=1)


@pytest.fixture
def nvme(tmp_path, monkeypatch):
    """Puts the mock in the place of nvme-cli. Answers a function that reads the device's state."""
    (tmp_path / "bin").mkdir()
    program, state = tmp_path / "bin/nvme", tmp_path / "reservation.json"
    program.write_text(f'#!/bin/sh\nexec {shlex.join([sys.executable, mock_nvme.__file__, str(state)])} "$@"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{program.parent}:{os.environ['PATH']}")
    return lambda: json.loads(state.read_text())


@contextmanager
def primary_and_standby(tmp_path, monkeypatch):
    """A node without the volume, its primary on the instance i-a, and its standby on i-b."""
    root = tmp_path / "pool"
    sharddb("volume", "format", f"ebs:{VOLUME}", "pool", "--directory", root, "--lease-ms=3000")
    for instance in ("i-b", "i-a"):
        monkeypatch.setenv("SHARDDB_EC2_INSTANCE", instance)
        sharddb("volume", "attach", f"ebs:{VOLUME}")
    with cluster(1) as nodes:
        nodes.append(Node(tmp_path / "a", nodes[0], ["--shared-volume", str(root)]))
        until(nodes[0], "SELECT state = 'active' FROM sharddb.volumes WHERE shared_name = 'pool'")
        monkeypatch.setenv("SHARDDB_EC2_INSTANCE", "i-b")
        nodes.append(Node(tmp_path / "b", nodes[0], ["--shared-volume", str(root)]))
        until(nodes[0], "SELECT count(meta) = 3 FROM sharddb.nodes")
        yield root, nodes


def test_a_primary_that_hangs_loses_its_reservation_key(ec2, nvme, tmp_path, monkeypatch):
    with primary_and_standby(tmp_path, monkeypatch) as (root, nodes):
        assert (nvme()["rtype"], sorted(nvme()["keys"])) == (5, ["i-a", "i-b"])
        ec2.calls.clear()
        nodes[1].process.send_signal(signal.SIGSTOP)
        eventually("a promotion", lambda: "is the primary of a shared volume" in nodes[2].log.read_text())
        assert (list(nvme()["keys"]), ec2.calls) == (["i-b"], {})

        nodes[1].kill()
        monkeypatch.setenv("SHARDDB_EC2_INSTANCE", "i-a")
        start = ("start", "--data", tmp_path / "again", "--shared-volume", root)
        assert "this instance is fenced off" in sharddb(*start, status=1)
        sharddb("volume", "attach", f"ebs:{VOLUME}")
        assert sorted(nvme()["keys"]) == ["i-a", "i-b"]


def test_a_crashed_process_costs_its_machine_nothing_and_needs_no_ec2(ec2, nvme, tmp_path, monkeypatch):
    with primary_and_standby(tmp_path, monkeypatch) as (_, nodes):
        ec2.shutdown()
        ec2.server_close()
        nodes[1].kill()
        eventually("a promotion", lambda: "is the primary of a shared volume" in nodes[2].log.read_text())
        assert sorted(nvme()["keys"]) == ["i-a", "i-b"]
        monkeypatch.setenv("SHARDDB_EC2_INSTANCE", "i-a")
        nodes[1].start()
        assert "could not check the mounted EBS volume" in nodes[1].log.read_text()


def test_without_reservations_a_standby_takes_over_once_the_old_instance_is_detached(ec2, tmp_path, monkeypatch):
    with primary_and_standby(tmp_path, monkeypatch) as (root, nodes):
        ec2.detaches = False
        nodes[1].process.send_signal(signal.SIGSTOP)
        assert eventually("a detachment", lambda: ec2.calls.get("DetachVolume")) == {"VolumeId": VOLUME, "InstanceId": "i-a", "Force": "true"}
        for _ in range(3):
            eventually("a look", lambda: ec2.calls.pop("DescribeVolumes", None))
        assert (root / "epochs/1").is_symlink()
        ec2.detaches = True
        eventually("a promotion", lambda: "is the primary of a shared volume" in nodes[2].log.read_text())
        assert (root / "HOLDER").read_text() == "i-b"
        nodes[1].kill()
        nodes[2].stop()
        assert not (root / "HOLDER").exists()
