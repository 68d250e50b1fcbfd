"""Partitions on the loopback interface. Each node advertises the port of a relay, which holds back the bytes of a link that is cut.

The relays run in a process of their own, so that a long check in the test's process delays no heartbeat.
"""

import asyncio
import multiprocessing
import os
import signal
import socket
from asyncio import StreamReader, StreamWriter
from collections.abc import Callable, Iterable
from contextlib import closing, suppress
from functools import cache, partial
from pathlib import Path


def listener() -> socket.socket:
    # Only with the protocol named does asyncio turn off Nagle's algorithm for accepted connections.
    server = socket.socket(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP)
    server.bind(("127.0.0.1", 0))
    server.listen()
    return server


class Network:
    def __init__(self, size: int) -> None:
        context = multiprocessing.get_context("fork")
        self._size = size
        self._pids, self._targets = context.RawArray("i", size), context.RawArray("i", size)
        self._is_cut = context.RawArray("b", size * size)
        self._listeners = [listener() for _ in range(size)]
        self._process = context.Process(target=self._serve, args=[os.getpid()], daemon=True)
        self._process.start()

    def address(self, node: int) -> str:
        return f"127.0.0.1:{self._listeners[node].getsockname()[1]}"

    def attach(self, node: int, pid: int, port: int) -> None:
        self._pids[node], self._targets[node] = pid, port

    def cut(self, links: Iterable[tuple[int, int]]) -> None:
        """Each link is a sender and a receiver."""
        for sender, receiver in links:
            self._is_cut[self._position(sender, receiver)] = True

    def heal(self) -> None:
        for link in range(self._size * self._size):
            self._is_cut[link] = False

    def close(self) -> None:
        self._process.kill()
        self._process.join()
        for server in self._listeners:
            server.close()

    def _position(self, sender: int, receiver: int) -> int:
        return sender * self._size + receiver

    def _serve(self, parent: int) -> None:
        # The test ends this process, or its own end does.
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        asyncio.run(self._accept(parent))

    async def _accept(self, parent: int) -> None:
        for node, server in enumerate(self._listeners):
            await asyncio.start_server(partial(self._relay, node), sock=server)
        while os.getppid() == parent:
            await asyncio.sleep(1)

    async def _relay(self, node: int, from_caller: StreamReader, to_caller: StreamWriter) -> None:
        with suppress(OSError), closing(to_caller):
            from_node, to_node = await asyncio.open_connection("127.0.0.1", self._targets[node])
            # Looked up only once a link is cut, because it takes some milliseconds.
            caller = cache(partial(self._caller, to_caller))
            await asyncio.gather(
                self._copy(from_caller, to_node, lambda: self._position(caller(), node)),
                self._copy(from_node, to_caller, lambda: self._position(node, caller())),
            )

    async def _copy(self, source: StreamReader, sink: StreamWriter, link: Callable[[], int]) -> None:
        with suppress(OSError), closing(sink):
            while True:
                data = await source.read(1 << 18)
                while any(self._is_cut) and self._is_cut[link()]:
                    await asyncio.sleep(0.02)
                if not data:
                    return
                sink.write(data)
                await sink.drain()

    def _caller(self, connection: StreamWriter) -> int:
        """The node that has the other end of a connection."""
        far, near = (connection.get_extra_info(end) for end in ("peername", "sockname"))
        ends = f":{far[1]:04X} 0100007F:{near[1]:04X} "
        lines = Path("/proc/net/tcp").read_text().splitlines()
        names = {f"socket:[{line.split()[9]}]" for line in lines if ends in line}
        for node in range(self._size):
            with suppress(OSError), os.scandir(f"/proc/{self._pids[node]}/fd") as descriptors:
                for descriptor in descriptors:
                    with suppress(OSError):
                        if os.readlink(descriptor) in names:
                            return node
        raise ConnectionError("the caller has closed its end")
