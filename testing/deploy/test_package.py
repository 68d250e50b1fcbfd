"""The Debian package in a fresh Debian, and the tarball."""

import configparser
import platform
import shutil

from containers import ROOT, output

# In a network and with process ids of its own, so that the default ports are free and nothing outlives it.
SESSION = """
    ip link set lo up
    setpriv --reuid {user} --regid {user} --clear-groups {start} >/tmp/log 2>&1 &
    until grep -q '^ready$' /tmp/log; do kill -0 $! || {{ cat /tmp/log; exit 1; }}; sleep 0.2; done
    export PGHOST=127.0.0.1 PGPORT=5433 PGUSER=postgres
    pgbench -i -q && pgbench -c 2 -t 100
    MAINPID=$! {reload}
    psql -Atc 'SELECT count(*) FROM pgbench_history'
    kill $! && wait $!"""


def test_the_package_installs_and_serves_pgbench(tmp_path):
    tarball, deb = output(ROOT / "scripts/package", tmp_path).splitlines()
    root = tmp_path / "debian"
    try:
        output("tar", "-xf", tarball, "--strip-components", "1", "-C", tmp_path)
        assert output(tmp_path / "sharddb", "--version").startswith("sharddb ")

        output("unshare", "--mount", "debootstrap", "--variant=minbase", platform.freedesktop_os_release()["VERSION_CODENAME"], root)
        shutil.copy(deb, root / "sharddb.deb")
        # A chroot has no init: this keeps the package with pgbench from starting PostgreSQL.
        (root / "usr/sbin/policy-rc.d").write_text("#!/bin/sh\nexit 101\n")
        (root / "usr/sbin/policy-rc.d").chmod(0o755)

        def inside(*command, namespaces=()):
            unshare = ["unshare", "--pid", "--kill-child", "--mount", *namespaces, "chroot", root]
            return output(*unshare, "sh", "-ec", 'mount -t proc none /proc; exec "$@"', "-", *command, DEBIAN_FRONTEND="noninteractive")

        install = ["apt-get", "install", "-y", "--no-install-recommends"]
        inside("apt-get", "update")
        inside(*install, "/sharddb.deb")
        assert inside("sharddb", "--version").startswith("sharddb ")
        inside(*install, "iproute2", "postgresql", "systemd")
        inside("systemd-analyze", "verify", "--man=no", "/lib/systemd/system/sharddb.service")
        unit = configparser.ConfigParser()
        unit.read(root / "lib/systemd/system/sharddb.service")
        service = unit["Service"]
        printed = inside("sh", "-ec", SESSION.format(user=service["User"], start=service["ExecStart"], reload=service["ExecReload"]), namespaces=["--net"])
        assert printed.splitlines()[-1] == "200"

        inside("apt-get", "purge", "-y", "sharddb")
        assert (root / "var/lib/sharddb/FORMAT").exists() and not (root / "usr/bin/sharddb").exists()
    finally:
        shutil.rmtree(tmp_path)
