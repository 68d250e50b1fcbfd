"""Sessions that run the files of the SQL corpus in random order until the time is over.

    sessions.py PORT SESSIONS SECONDS FOLDER

Prints every few seconds how many statements they have run. What statements answer is not looked at: other tests do that.
Every other session prepares its statements and leaves them, and their portals, to the end of the connection.
"""

import pathlib
import random
import socket
import struct
import sys
import threading
import time

TIMEOUT = "15s"
PAUSE = 5
ROWS_KEPT = 100


class Lost(Exception):
    """The server has ended the connection."""


class Session:
    def __init__(self, port, database):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=120)
        self.buffer = self.socket.makefile("rb")
        options = {"user": "postgres", "database": database, "statement_timeout": TIMEOUT}
        text = b"".join(part.encode() + b"\0" for pair in options.items() for part in pair) + b"\0"
        self.socket.sendall(struct.pack("!II", len(text) + 8, 196608) + text)
        self.prepared = 0
        self.rows = []
        self.answer()

    def answer(self):
        """Reads until the server waits for the next statement, and keeps the values of rows with one column."""
        self.rows = []
        while True:
            head = self.buffer.read(5)
            if len(head) < 5:
                raise Lost
            kind, length = struct.unpack("!cI", head)
            body = self.buffer.read(length - 4)
            if kind == b"D" and len(self.rows) < ROWS_KEPT:
                self.rows.append(body[6:])
            if kind == b"G":
                # COPY FROM STDIN: nothing comes.
                self.send(b"f", b"nothing\0")
            if kind == b"Z":
                return

    def send(self, kind, *parts):
        text = b"".join(parts)
        self.socket.sendall(kind + struct.pack("!I", len(text) + 4) + text)

    def run(self, sql):
        self.send(b"Q", sql.encode(), b"\0")
        self.answer()

    def run_prepared(self, sql):
        self.prepared += 1
        name = f"n{self.prepared}".encode() + b"\0"
        self.send(b"P", name, sql.encode(), b"\0\0\0")
        self.send(b"B", name, name, bytes(6))
        # One row: the portal stays open for the others.
        self.send(b"E", name, struct.pack("!I", 1))
        self.send(b"S")
        self.answer()

    def close(self):
        try:
            self.send(b"X")
        finally:
            self.buffer.close()
            self.socket.close()


def statements(path):
    """The statements of a file that are for ShardDB."""
    found = []
    for block in path.read_text().split("\n\n"):
        lines = [line for line in block.split("\n") if not line.startswith("#")]
        kind = [at for at, line in enumerate(lines) if line.startswith(("statement", "query"))]
        if kind and not any(line in ("onlyif postgresql", "skipif sharddb") for line in lines[: kind[0]]):
            sql = "\n".join(lines[kind[0] + 1 :]).split("\n----")[0]
            found.append(sql)
    return found


def end_prepared(port, database):
    """Rolls back the prepared transactions of a database: they outlive their session, and are meant to."""
    session = Session(port, database)
    session.run("SELECT format('ROLLBACK PREPARED %L', gid) FROM pg_prepared_xacts WHERE database = current_database()")
    for rollback in session.rows:
        session.run(rollback.decode())
    session.close()


def work(port, number, files, until, counts):
    choice = random.Random(number)
    database = f"soak{number}"
    while time.monotonic() < until:
        try:
            keeper = Session(port, "postgres")
            keeper.run(f"DROP DATABASE IF EXISTS {database} WITH (FORCE)")
            keeper.run(f"CREATE DATABASE {database}")
            keeper.close()
            session = Session(port, database)
            for sql in choice.choice(files):
                if time.monotonic() > until:
                    break
                session.run(sql) if number % 2 else session.run_prepared(sql)
                counts[number] += 1
            session.close()
            end_prepared(port, database)
        except (Lost, OSError):
            # Statements of the corpus end connections, too.
            time.sleep(0.1)


def main():
    port, sessions, seconds, folder = sys.argv[1:]
    files = [statements(path) for path in sorted(pathlib.Path(folder).glob("*/*.slt"))]
    until = time.monotonic() + float(seconds)
    counts = [0] * int(sessions)
    threads = [
        threading.Thread(target=work, args=(int(port), number, files, until, counts)) for number in range(int(sessions))
    ]
    for thread in threads:
        thread.start()
    while any(thread.is_alive() for thread in threads):
        print(sum(counts), flush=True)
        time.sleep(PAUSE)
    print(sum(counts), flush=True)


main()
