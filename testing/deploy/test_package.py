"""The Debian package in a fresh Debian, and the tarball."""

import configparser
import os
import platform
import shutil
import subprocess
from pathlib import Path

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


def test_a_binary_that_needs_a_library_of_its_own_is_refused(tmp_path: Path) -> None:
    (tmp_path / "own.c").write_text("int own(void) { return 0; }")
    (tmp_path / "main.c").write_text('#include <stdio.h>\nint own(void); int main(void) { puts("sharddb 1.0"); return 0; }')
    output("gcc", "-shared", "-o", tmp_path / "libown.so", tmp_path / "own.c")
    own = ["-Wl,--no-as-needed", f"-L{tmp_path}", "-lown"]
    for flags, reason in [(own, "not found"), ([*own, f"-Wl,-rpath,{tmp_path}"], f"{tmp_path}/libown.so"), ([], None)]:
        output("gcc", "-o", tmp_path / "binary", tmp_path / "main.c", *flags)
        variables = os.environ | {"SHARDDB_BINARY": str(tmp_path / "binary"), "LD_LIBRARY_PATH": str(tmp_path)}
        done = subprocess.run([ROOT / "scripts/package", tmp_path / "out"], capture_output=True, text=True, check=False, env=variables)
        assert (done.returncode == 0) == (tmp_path / "out").exists() == (reason is None), done.stderr
        assert reason is None or f"libown.so ({reason})" in done.stderr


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
        drop_in = "/etc/systemd/system/sharddb.service.d"
        inside("install", "-D", "-m", "644", "-t", drop_in, "/usr/share/doc/sharddb/nvme-reservations/sharddb.conf")
        inside("systemd-analyze", "verify", "--man=no", "sharddb.service")
        unit = configparser.ConfigParser()
        unit.read(root / "lib/systemd/system/sharddb.service")
        service = unit["Service"]
        printed = inside("sh", "-ec", SESSION.format(user=service["User"], start=service["ExecStart"], reload=service["ExecReload"]), namespaces=["--net"])
        assert printed.splitlines()[-1] == "200"

        inside("apt-get", "purge", "-y", "sharddb")
        assert (root / "var/lib/sharddb/FORMAT").exists() and not (root / "usr/bin/sharddb").exists()
    finally:
        shutil.rmtree(tmp_path)
