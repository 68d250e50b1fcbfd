import os
import threading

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


def test_a_standby_takes_over_only_once_the_old_instance_is_detached(ec2, tmp_path, monkeypatch):
    root = tmp_path / "pool"
    sharddb("volume", "format", f"ebs:{VOLUME}", "pool", "--directory", root, "--lease-ms=3000")
    with cluster(1) as nodes:
        nodes.append(Node(tmp_path / "a", nodes[0], ["--shared-volume", str(root)]))
        until(nodes[0], "SELECT state = 'active' FROM sharddb.volumes WHERE shared_name = 'pool'")
        monkeypatch.setenv("SHARDDB_EC2_INSTANCE", "i-b")
        nodes.append(Node(tmp_path / "b", nodes[0], ["--shared-volume", str(root)]))
        until(nodes[0], "SELECT count(meta) = 3 FROM sharddb.nodes")
        ec2.detaches = False
        nodes[1].kill()
        assert eventually("a detachment", lambda: ec2.calls.get("DetachVolume")) == {"VolumeId": VOLUME, "InstanceId": "i-a", "Force": "true"}
        for _ in range(3):
            eventually("a look", lambda: ec2.calls.pop("DescribeVolumes", None))
        assert (root / "epochs/1").is_symlink()
        ec2.detaches = True
        eventually("a promotion", lambda: "is the primary of a shared volume" in nodes[2].log.read_text())
        assert (root / "HOLDER").read_text() == "i-b"
        nodes[2].stop()
        assert not (root / "HOLDER").exists()
