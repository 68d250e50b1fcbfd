"""A client of the key-value API, generated from its .proto file."""

import base64
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import grpc
from servers import PATIENCE_SECONDS, Node, free_port

sys.path.append(str(Path(__file__).parents[2] / "proto"))
messages, services = grpc.protos_and_services("sharddb/kv/v1/kv.proto")


def listening() -> list[str]:
    return ["--kv-addr", f"127.0.0.1:{free_port()}"]


def address(node: Node) -> str:
    return str(node.arguments[node.arguments.index("--kv-addr") + 1])


def entry(key: bytes, value: bytes = b"", *index_keys: bytes) -> Any:
    return messages.Entry(key=key, value=value, index_keys=index_keys)


def basic(login: str) -> str:
    return "Basic " + base64.b64encode(login.encode()).decode()


def status(call: Callable[..., object], *arguments: Any, **fields: Any) -> str:
    try:
        call(*arguments, **fields)
    except grpc.RpcError as error:
        print(error.details())
        return str(error.code().name)
    return "OK"


class Client:
    """Has the service's methods, which take a shard and the other fields of their request."""

    def __init__(self, node: Node, login: str = "postgres:", database: str = "postgres", channel: Any = None) -> None:
        options = [("grpc.enable_http_proxy", 0), ("grpc.max_reconnect_backoff_ms", 500)]
        self.channel = channel or grpc.insecure_channel(address(node), options)
        self.stub = services.KeyValueStub(self.channel)
        self.options = {"metadata": [("authorization", basic(login)), ("database", database)], "timeout": PATIENCE_SECONDS}

    def __getattr__(self, method: str) -> Callable[..., Any]:
        request = getattr(messages, f"{method}Request")
        return lambda shard, **fields: getattr(self.stub, method)(request(shard_id=shard, **fields), **self.options)

    def new(self, **fields: Any) -> int:
        return int(self.stub.NewShard(messages.NewShardRequest(**fields), **self.options).shard_id)

    def export(self, shard: int, **fields: Any) -> list[Any]:
        return [each for page in self.Export(shard, **fields) for each in page.entries]

    def ingest(self, shard: int, *batches: list[Any], ends: bool = True) -> int:
        requests = [messages.IngestRequest(shard_id=shard, entries=batch) for batch in batches]
        requests[-1].last = ends
        return int(self.stub.Ingest(iter(requests), **self.options).entries)
