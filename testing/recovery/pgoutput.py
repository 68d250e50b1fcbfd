"""A consumer of `pgoutput` that decodes what it gets into values which are equal on any server."""

import io
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import psycopg


@dataclass
class Message:
    lsn: int
    # B, C, I, U, D, T or M, and what follows it. Relations and types stand in the changes that they describe.
    content: tuple
    # Of Begin, and the commit's LSN.
    xid: int = 0
    commit: int = 0


class Reader(io.BytesIO):
    def number(self, form):
        return struct.unpack("!" + form, self.read(struct.calcsize("!" + form)))[0]

    def text(self):
        return b"".join(iter(lambda: self.read(1), b"\0")).decode()

    def tag(self):
        return self.read(1).decode()

    def value(self):
        kind = self.tag()
        return self.read(self.number("I")).decode() if kind == "t" else {"n": None, "u": ...}[kind]


class Decoder:
    def __init__(self):
        self.relations, self.types = {}, {}

    def column(self, data):
        is_key, name, oid = data.number("B"), data.text(), data.number("I")
        return name, self.types.get(oid, oid), data.number("i"), is_key

    def decode(self, lsn, data):
        match kind := data.tag():
            case "Y":
                oid = data.number("I")
                self.types[oid] = (data.text(), data.text())
            case "R":
                oid, name, identity = data.number("I"), f"{data.text()}.{data.text()}", data.tag()
                self.relations[oid] = (name, identity, tuple(self.column(data) for _ in range(data.number("H"))))
            case "B":
                commit, _, xid = data.number("Q"), data.number("q"), data.number("I")
                return Message(lsn, (kind,), xid, commit)
            case "C":
                _, commit = data.number("B"), data.number("Q")
                return Message(lsn, (kind,), commit=commit)
            case "T":
                count, options = data.number("I"), data.number("B")
                return Message(lsn, (kind, options, *sorted(self.relations[data.number("I")] for _ in range(count))))
            case "M":
                is_transactional, own, prefix = data.number("B"), data.number("Q"), data.text()
                return Message(lsn, (kind, is_transactional, prefix, data.read(data.number("I")).decode()), commit=own)
            case _:
                assert kind in "IUD", kind
                relation = self.relations[data.number("I")]
                rows = [(tag, *(data.value() for _ in range(data.number("H")))) for tag in iter(data.tag, "")]
                return Message(lsn, (kind, relation, *rows))
        return None


@contextmanager
def stream(url, slot, publications, start=0) -> Iterator[Iterator[Message]]:
    """It confirms nothing, so the slot can be read again."""
    wire = psycopg.pq.PGconn.connect(f"{url}?replication=database&options=-cwal_sender_timeout%3D0".encode())
    options = f"proto_version '1', messages 'true', publication_names '{publications}'"
    wire.send_query(f"START_REPLICATION SLOT {slot} LOGICAL {start >> 32:X}/{start & 0xFFFFFFFF:X} ({options})".encode())
    result = wire.get_result()
    assert result.status == psycopg.pq.ExecStatus.COPY_BOTH, result.error_message

    def messages():
        decoder = Decoder()
        while True:
            length, data = wire.get_copy_data(0)
            assert length > 0, wire.get_result().error_message
            if bytes(data[:1]) == b"w" and (message := decoder.decode(struct.unpack_from("!Q", data, 1)[0], Reader(data[25:]))):
                yield message

    try:
        yield messages()
    finally:
        wire.put_copy_end()
        while wire.get_copy_data(0)[0] > 0:
            pass
        while wire.get_result():
            pass
        wire.finish()


def until_now(server, database, slot, publications, start=0):
    """The messages of everything that has been committed so far."""
    last = server.value("SELECT gen_random_uuid()::text")
    server.sql(f"SELECT pg_logical_emit_message(true, 'end', '{last}')", database)
    found: list[Message] = []
    with stream(server.url(database), slot, publications, start) as messages:
        for message in messages:
            if message.content[0] == "M" and message.content[2] == "end":
                found.pop()
                if message.content[3] == last:
                    return found
                next(messages)
            else:
                found.append(message)
    raise AssertionError("the stream has ended")
