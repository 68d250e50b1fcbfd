"""Partitions on the loopback interface. Each node advertises the port of a relay, which holds back the bytes of a link that is cut.

The relays run in a process of their own, so that a long check in the test's process delays no heartbeat.
"""

import multiprocessing
import os
import socket
import threading
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path


class Network:
    def __init__(self, size: int) -> None:
        context = multiprocessing.get_context("fork")
        self._size = size
        self._pids, self._targets = context.RawArray("i", size), context.RawArray("i", size)
        self._is_cut = context.RawArray("b", size * size)
        self._listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(size)]
        self._process = context.Process(target=self._serve, args=[os.getpid()], daemon=True)
        self._process.start()

    def address(self, node: int) -> str:
        return f"127.0.0.1:{self._listeners[node].getsockname()[1]}"

    def attach(self, node: int, pid: int, port: int) -> None:
        self._pids[node], self._targets[node] = pid, port

    def cut(self, links: Iterable[tuple[int, int]]) -> None:
        """Each link is a sender and a receiver."""
        for sender, receiver in links:
            self._is_cut[sender * self._size + receiver] = True

    def heal(self) -> None:
        for link in range(self._size * self._size):
            self._is_cut[link] = False

    def close(self) -> None:
        self._process.kill()
        self._process.join()
        for listener in self._listeners:
            listener.close()

    def _serve(self, parent: int) -> None:
        for node in range(self._size):
            threading.Thread(target=self._accept, args=[node], daemon=True).start()
        while os.getppid() == parent:
            time.sleep(1)

    def _accept(self, node: int) -> None:
        while True:
            threading.Thread(target=self._relay, args=[self._listeners[node].accept()[0], node], daemon=True).start()

    def _relay(self, inbound: socket.socket, node: int) -> None:
        with suppress(OSError), inbound, socket.create_connection(("127.0.0.1", self._targets[node])) as outbound:
            if (caller := self._caller(inbound)) is not None:
                back = threading.Thread(target=self._copy, args=[outbound, inbound, node, caller], daemon=True)
                back.start()
                self._copy(inbound, outbound, caller, node)
                back.join()

    def _copy(self, source: socket.socket, sink: socket.socket, sender: int, receiver: int) -> None:
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                data = source.recv(1 << 16)
                while self._is_cut[sender * self._size + receiver]:
                    time.sleep(0.02)
                if not data:
                    break
                sink.sendall(data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def _caller(self, inbound: socket.socket) -> int | None:
        """The node that has the other end of a connection, unless it has closed that already."""
        ends = f":{inbound.getpeername()[1]:04X} 0100007F:{inbound.getsockname()[1]:04X} "
        lines = Path("/proc/net/tcp").read_text().splitlines()
        names = {f"socket:[{line.split()[9]}]" for line in lines if ends in line}
        for node in range(self._size):
            with suppress(OSError), os.scandir(f"/proc/{self._pids[node]}/fd") as descriptors:
                for descriptor in descriptors:
                    with suppress(OSError):
                        if os.readlink(descriptor) in names:
                            return node
        return None
