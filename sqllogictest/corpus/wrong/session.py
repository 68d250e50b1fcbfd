"""A connection that asks as the runner of the corpus does (`database.rs`), and tells how statements fail."""

import socket
import struct

PREPARED = ("select", "with", "values", "table", "insert", "update", "delete")


class Session:
    def __init__(self, port, database):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer = self.socket.makefile("rb")
        options = {"user": "postgres", "database": database, "TimeZone": "UTC", "statement_timeout": "10s"}
        text = b"".join(part.encode() + b"\0" for pair in options.items() for part in pair) + b"\0"
        self.socket.sendall(struct.pack("!II", len(text) + 8, 196608) + text)
        self.answer()

    def send(self, kind, text=b""):
        self.socket.sendall(kind + struct.pack("!I", len(text) + 4) + text)

    def answer(self):
        """Reads until the server waits for the next statement. The fields of an error by their letters, or None."""
        error = None
        while True:
            head = self.buffer.read(5)
            if len(head) < 5:
                raise ConnectionError(error)
            kind, length = struct.unpack("!cI", head)
            body = self.buffer.read(length - 4)
            if kind == b"E":
                error = {field[0]: field[1:] for field in body.decode(errors="replace").split("\0") if field}
            elif kind == b"G":
                # COPY FROM STDIN was accepted: it ends without rows.
                self.send(b"c")
            elif kind == b"Z":
                return error

    def error(self, sql):
        words = sql.lstrip("( ").lower().split()
        if words and words[0] in PREPARED:
            self.send(b"P", b"\0" + sql.encode() + b"\0\0\0")
            self.send(b"S")
            if error := self.answer():
                return error
        self.send(b"Q", sql.encode() + b"\0")
        return self.answer()

    def run(self, *statements):
        for sql in statements:
            if error := self.error(sql):
                raise RuntimeError(f"{sql}: {error['M']}")

    def close(self):
        self.send(b"X")
        self.buffer.close()
        self.socket.close()
