"""A stand-in for a container engine: processes in network and mount namespaces of their own, joined by a bridge."""

import os
import shlex
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).parents[2]
BINARY = os.environ["SHARDDB_BINARY"]
# The image's user.
USER = 5433
# What has not come by then will not.
PATIENCE_SECONDS = 180


def output(*command: str | Path, **variables: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False, env=os.environ | variables)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def eventually(what: str, is_so: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not is_so():
        assert time.monotonic() < deadline, f"this did not come: {what}"
        time.sleep(0.2)


class Container:
    def __init__(self, namespace: str, folder: Path, mounts: dict[str, Path], variables: dict[str, str]) -> None:
        self.namespace, self.folder, self.mounts, self.variables = namespace, folder, mounts, variables
        self.log = folder / f"{namespace}.log"
        self.process: subprocess.Popen[bytes] | None = None

    def inside(self, command: list[str]) -> list[str]:
        """The root is an overlay of the machine's, so that mount points can be made without changing the machine."""
        scratch, quote = self.folder / "scratch", shlex.quote
        steps = [f"mount -t tmpfs none {quote(str(scratch))}", f"cd {quote(str(scratch))}", "mkdir upper work root"]
        steps.append("mount -t overlay none -o lowerdir=/,upperdir=upper,workdir=work root")
        fixed = {"/proc": Path("/proc"), "/dev": Path("/dev"), "/usr/local/bin": self.folder / "bin"}
        for target, source in (fixed | self.mounts).items():
            steps += [f"mkdir -p root{target}", f"mount --rbind {quote(str(source))} root{target}"]
        steps += ["install -d -m 1777 root/tmp", "cp ../hosts root/etc/hosts", f'exec chroot --userspec {USER}:{USER} root "$@"']
        variables = [f"{name}={value}" for name, value in self.variables.items()]
        path = "PATH=/usr/local/bin:/usr/bin:/bin"
        return ["ip", "netns", "exec", self.namespace, "sh", "-ec", "\n".join(steps), "-", "env", "-i", path, *variables, *command]

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.inside(list(command)), capture_output=True, text=True, check=False, timeout=PATIENCE_SECONDS)

    def start(self, command: list[str]) -> None:
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.inside(command), stdout=log, stderr=log)

    def passes(self, check: list[str]) -> bool:
        assert self.process and self.process.poll() is None, self.log.read_text()
        return self.run(*check).returncode == 0

    def stop(self) -> int:
        assert self.process
        self.process.terminate()
        return self.process.wait(PATIENCE_SECONDS)


class Engine:
    def __init__(self, folder: Path) -> None:
        self.folder, self.bridge = folder, f"sharddb-deploy-{os.getpid()}"
        self.containers: list[Container] = []

    def volume(self, name: str) -> Path:
        path = self.folder / "volumes" / name
        path.mkdir(parents=True, exist_ok=True)
        os.chown(path, USER, USER)
        return path

    def create(self, host: str, mounts: dict[str, Path], variables: dict[str, str]) -> Container:
        number = len(self.containers) + 1
        namespace, address = f"{self.bridge}-{number}", f"10.99.0.{number}"
        output("ip", "netns", "add", namespace)
        self.containers.append(Container(namespace, self.folder, mounts, variables))
        output("ip", "-n", self.bridge, "link", "add", f"port{number}", "type", "veth", "peer", "eth0", "netns", namespace)
        output("ip", "-n", self.bridge, "link", "set", f"port{number}", "master", "bridge0", "up")
        for step in [f"address add {address}/24 dev eth0", "link set eth0 up", "link set lo up"]:
            output("ip", "-n", namespace, *step.split())
        with (self.folder / "hosts").open("a") as hosts:
            hosts.write(f"{address} {host}\n")
        return self.containers[-1]


@contextmanager
def engine(folder: Path) -> Iterator[Engine]:
    made = Engine(folder)
    for name in ["bin", "scratch"]:
        (folder / name).mkdir()
    shutil.copy(BINARY, folder / "bin/sharddb")
    shutil.copy(ROOT / "deploy/container/sharddb-node", folder / "bin")
    (folder / "hosts").write_text("127.0.0.1 localhost\n")
    output("ip", "netns", "add", made.bridge)
    try:
        output("ip", "-n", made.bridge, "link", "add", "bridge0", "up", "type", "bridge")
        yield made
    finally:
        for container in made.containers:
            if container.process:
                container.process.terminate()
        for container in made.containers:
            if container.process:
                container.process.wait()
                # pytest shows it if a test has failed.
                print(container.log.read_text()[-1500:])
            output("ip", "netns", "delete", container.namespace)
        output("ip", "netns", "delete", made.bridge)
        shutil.rmtree(folder)
