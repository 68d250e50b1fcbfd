"""The cluster's processes: nodes that keep their ports and logs over restarts, and what must never appear in those logs."""

import os
import signal
import struct
import subprocess
import time
from pathlib import Path

from model import Finding
from network import Network
from servers import PATIENCE_SECONDS, Node

# Several passes in a run, so that the scrubber also compares replicas during faults.
SCRUB_SECONDS = 20


class Member(Node):
    """A node whose start does not wait, because it may need others that are still down."""

    def __init__(self, folder: Path, index: int, network: Network, seed: int, join: Node | None) -> None:
        self.index, self._network, self._seed = index, network, seed
        self._starts = self._log_start = 0
        self.must_run = self._is_closed = False
        self._shim, self._clock = folder / "clock.so", folder / f"clock-{index + 1}"
        self._clock.touch()
        self.set_clock(0)
        more = ["--advertise-rpc", network.address(index), f"--scrub-interval={SCRUB_SECONDS}", "--stop-grace=1"]
        super().__init__(folder / f"node-{index + 1}", join, more)

    def start(self) -> None:
        if self._is_closed:
            return
        rpc_port = int(self.rpc.split(":")[1])
        self._starts += 1
        pause_seed = (self._seed * 10 + self.index) * 1000 + self._starts
        environment = {**os.environ, "SHARDDB_PAUSE_SEED": str(pause_seed), "RUST_BACKTRACE": "1"}
        environment |= {"LD_PRELOAD": str(self._shim), "CLOCK_OFFSET_FILE": str(self._clock)}
        with self.log.open("ab") as log:
            self._log_start = log.tell()
            self.process = subprocess.Popen(self.arguments, stdout=log, stderr=log, env=environment)
        self._network.attach(self.index, self.process.pid, rpc_port)
        self.must_run = True

    def is_ready(self) -> bool:
        with self.log.open("rb") as log:
            log.seek(self._log_start)
            return b"ready" in log.read().splitlines()

    def kill(self) -> None:
        self.must_run = False
        super().kill()

    def stop(self) -> None:
        self.must_run = False
        self.process.terminate()
        if status := self.process.wait(PATIENCE_SECONDS):
            raise Finding(f"{self.folder.name} ended with status {status} when it was told to stop")

    def pause(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def set_clock(self, seconds_ahead: int) -> None:
        # In place, since the process has mapped the file.
        with self._clock.open("r+b") as file:
            file.write(struct.pack("q", seconds_ahead))

    def check_is_running(self) -> None:
        process = self.process
        if process.poll() is not None and self.must_run and process is self.process:
            raise Finding(
                f"{self.folder.name} ended unasked with status {process.returncode}: {self.log.read_text()[-600:]}"
            )

    def check_log(self) -> None:
        _, panic, rest = self.log.read_text(errors="replace").partition("panicked at")
        if panic:
            raise Finding(f"{self.folder.name} {panic}{rest[:600]}")

    def close(self) -> None:
        self._is_closed = True
        self.kill()


class Cluster:
    def __init__(self, size: int) -> None:
        self.size, self.network = size, Network(size)
        self.members: list[Member] = []
        # From the moment that a file is damaged until its volume is rebuilt.
        self.is_damaged = False

    def start(self, folder: Path, seed: int) -> None:
        shim = Path(__file__).with_name("clock.c")
        subprocess.run(["cc", "-Wall", "-Werror", "-shared", "-fPIC", "-o", folder / "clock.so", shim], check=True)
        deadline = time.monotonic() + PATIENCE_SECONDS
        for index in range(self.size):
            self.members.append(Member(folder, index, self.network, seed, self.members[0] if index else None))
            while not self.members[-1].is_ready():
                self.members[-1].check_is_running()
                if time.monotonic() > deadline:
                    raise Finding(f"node {index + 1} did not start")
                time.sleep(0.05)

    def is_healthy(self) -> bool:
        return all(member.is_ready() for member in self.members) and (
            ["status", "healthy"] in map(str.split, self.members[0].run("cluster", "status").stdout.splitlines())
        )

    def close(self) -> None:
        for member in self.members:
            member.close()
        self.network.close()
