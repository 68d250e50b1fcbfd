"""See bench/round_trips. Lines of the report begin with "> "."""

import argparse
import asyncio
import re
import statistics
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path

import psycopg
import shapes
import workload
from servers import Node, eventually, free_port

PARTS = ["budgets", "hot", "cliffs"]
RUNS = 5
HOT_CLIENTS, HOT_COMMITS, HOT_BUDGET = 6, 15, 5
CLIFF_ROWS = 10_000
# Chunks on their way over one connection, beyond which its sender is held up.
IN_FLIGHT_MAX = 1024


def report(line: str) -> None:
    print(">", line, flush=True)


class Links:
    """Relays on the loopback interface that delay each direction by half of `seconds`."""

    def __init__(self) -> None:
        self.seconds = 0.0
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()

    def relay(self, port: int, target: int) -> None:
        listening = asyncio.start_server(partial(self._serve, target), "127.0.0.1", port)
        asyncio.run_coroutine_threadsafe(listening, self._loop).result()

    async def _serve(self, target: int, from_caller: asyncio.StreamReader, to_caller: asyncio.StreamWriter) -> None:
        with suppress(OSError), closing(to_caller):
            from_node, to_node = await asyncio.open_connection("127.0.0.1", target)
            await asyncio.gather(self._copy(from_caller, to_node), self._copy(from_node, to_caller))

    async def _copy(self, source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        in_flight: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(IN_FLIGHT_MAX)

        async def receive() -> None:
            with suppress(OSError):
                while data := await source.read(1 << 18):
                    await in_flight.put((self._loop.time() + self.seconds / 2, data))
            await in_flight.put((0, b""))

        receiving = asyncio.create_task(receive())
        with closing(sink):
            while (chunk := await in_flight.get())[1]:
                await asyncio.sleep(chunk[0] - self._loop.time())
                sink.write(chunk[1])
        await receiving


class DistantNode(Node):
    """The other nodes reach it through a relay."""

    def __init__(self, folder: Path, links: Links, join: Node | None, more: Sequence[str]) -> None:
        self.links, self.relay_port = links, free_port()
        super().__init__(folder, join, ["--advertise-rpc", f"127.0.0.1:{self.relay_port}", *more])
        self.rpc = f"127.0.0.1:{self.relay_port}"

    def start(self) -> None:
        self.links.relay(self.relay_port, int(self.rpc.rpartition(":")[2]))
        super().start()


@contextmanager
def gateway(folder: Path, links: Links) -> Iterator[Node]:
    nodes: list[Node] = []
    with ExitStack() as stack:
        for number, role in enumerate(["all", "all", "all", "gateway"]):
            nodes.append(DistantNode(folder / str(number), links, nodes[0] if nodes else None, ["--role", role]))
            stack.callback(nodes[-1].kill)
        eventually("all replicas", lambda: "healthy" in nodes[0].run("cluster", "status").stdout)
        yield nodes[-1]


def budgets(node: Node, links: Links, options: argparse.Namespace, shards: int) -> bool:
    """Answers whether every count is within its budget."""
    report(f"{f'shards = {shards}':46}{'budget':>7}{'counted':>8}{'timed':>7}{'500 rows':>9}")
    is_within = True
    with shapes.loaded(node, shards) as connection:
        node.json("rebalance")
        for shape in (shape for shape in shapes.SHAPES if re.search(options.only, shape.name)):
            near = min(shapes.run(connection, shape, 50)[1] for _ in range(RUNS))
            links.seconds = options.delay / 1000
            counts, seconds = zip(*(shapes.run(connection, shape, 50) for _ in range(RUNS)), strict=True)
            many = min(shapes.run(connection, shape, 500)[0] for _ in range(RUNS)) if shape.has_rows else None
            links.seconds = 0
            count, timed = statistics.median(counts), (statistics.median(seconds) - near) * 1000 / options.delay
            is_over = count > shape.budget or (many or 0) > count + 3
            report(f"{shape.name:46}{shape.budget:7}{count:8}{timed:7.1f}{many or '':>9}{'  over' * is_over}")
            is_within &= not is_over
    return is_within


def hot_row(node: Node, links: Links, options: argparse.Namespace) -> bool:
    """Clients update one row, and then a row of their own in another shard. Answers whether they commit often enough."""
    node.sql("CREATE TABLE hot (id int PRIMARY KEY, n int); INSERT INTO hot SELECT generate_series(0, 100), 0")
    node.sql("ALTER TABLE hot SPLIT AT VALUES (1)")

    def client(own: int) -> None:
        with node.connect() as connection:
            for _ in range(HOT_COMMITS):
                connection.execute(f"UPDATE hot SET n = n + 1 WHERE id = 0; UPDATE hot SET n = n + 1 WHERE id = {own}".encode())

    def seconds_per_commit(delay: float) -> float:
        links.seconds, began = delay, time.perf_counter()
        with ThreadPoolExecutor(HOT_CLIENTS) as pool:
            list(pool.map(client, range(1, HOT_CLIENTS + 1)))
        return (time.perf_counter() - began) / (HOT_CLIENTS * HOT_COMMITS)

    trips = (seconds_per_commit(options.delay / 1000) - seconds_per_commit(0)) * 1000 / options.delay
    report(f"a hot row, with a row of another shard, commits once in {trips:.1f} round trips; budget {HOT_BUDGET}")
    return trips <= HOT_BUDGET


def tenfold(values: dict[str, str]) -> dict[str, str]:
    """Values of the placeholders with which pages, lists and ranges have ten times the rows."""

    def array(elements: Iterator[object]) -> str:
        return "{" + ",".join(map(str, elements)) + "}"

    user, order = int(values["user"]), int(values["order"])
    later = datetime.fromisoformat(values["moment"]) + timedelta(hours=120)
    return values | {
        "page": str(10 * int(values["page"])),
        "users": array(user + step for step in range(40)),
        "emails": array(f"user{user + step}@example.org" for step in range(20)),
        "orders": array(order + step for step in range(40)),
        "many_orders": array(order + step for step in range(1000)),
        "tags": array(f"tag{(user + 4) // 5 + step}" for step in range(20)),
        "later_order": str(order + 120),
        "later_moment": later.isoformat(),
    }


def cliff_trips(connection: psycopg.Connection, shape: workload.Shape, values: dict[str, str]) -> int | None:
    """`None` if the shape cannot take longer lists, as when it pairs one with a constant one."""

    def work() -> None:
        for statement in shape.fill(values, bound=False):
            connection.execute(statement.sql.encode())

    def once() -> int:
        with connection.transaction(force_rollback=True):
            return shapes.counted(connection, work)[0]

    try:
        return min(once(), once())
    except psycopg.IntegrityError:
        return None


def cliffs(node: Node, options: argparse.Namespace, shards: int) -> bool:
    """Answers whether no count grows by more than one further batch explains."""
    node.sql("DROP ROLE IF EXISTS sharddb_cliffs")
    node.sql("CREATE DATABASE cliffs")
    with node.connect("cliffs") as connection:
        connection.execute("SET timezone = 'UTC'")
        if shards > 1:
            connection.execute(f"SET sharddb.default_shards = {shards}".encode())
        for sql in [*workload.schema(CLIFF_ROWS), "ANALYZE"]:
            connection.execute(sql.encode())
        result = connection.execute(workload.values_query(CLIFF_ROWS, 1).encode()).pgresult
        assert result is not None
        few = {(result.fname(at) or b"").decode(): (result.get_value(0, at) or b"").decode() for at in range(result.nfields)}
        counts = {
            shape.name: [cliff_trips(connection, shape, values) for values in (few, tenfold(few))]
            for shape in workload.shapes()
            if re.search(options.only, shape.name)
        }
    node.sql("DROP DATABASE cliffs WITH (FORCE)")
    report(f"{f'shards = {shards}':56}{'few rows':>9}{'tenfold':>9}")
    growing = [name for name, (before, after) in counts.items() if before is not None and (after or 0) > before + 1]
    for name, (before, after) in counts.items():
        shown = "".join(f"{'refused' if count is None else count:>9}" for count in (before, after))
        report(f"{name:56}{shown}{'  grows' * (name in growing)}")
    return not growing


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench/round_trips")
    parser.add_argument("folder", type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--delay", type=float, default=20, help="milliseconds of a round trip between two nodes")
    parser.add_argument("--shards", type=int, nargs="+", default=[1, 3], help="of each table; 1 means plain tables")
    parser.add_argument("--only", default="", help="a regular expression for the names of shapes")
    parser.add_argument("--part", nargs="+", choices=PARTS, default=PARTS)
    options, links, passed = parser.parse_args(), Links(), []
    with gateway(options.folder, links) as node:
        if "budgets" in options.part:
            passed += [budgets(node, links, options, shards) for shards in options.shards]
        if "hot" in options.part:
            passed.append(hot_row(node, links, options))
        if "cliffs" in options.part:
            passed += [cliffs(node, options, shards) for shards in options.shards]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
