"""A thin client over libpq that returns each result as text, errors included, and keeps what the server said."""

import re
import select
from collections import deque
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from psycopg import pq

# Above the servers' statement_timeout, so only a server that ignores it gets here.
SILENCE_SECONDS = 120
MESSAGES = [
    pq.DiagnosticField.MESSAGE_PRIMARY,
    pq.DiagnosticField.MESSAGE_DETAIL,
    pq.DiagnosticField.MESSAGE_HINT,
    pq.DiagnosticField.CONTEXT,
]
SUCCESS = "00000"

Rows = tuple[tuple[str | None, ...], ...]
Parameters = list[str | None]


class Answer(NamedTuple):
    sqlstate: str
    tag: str = ""
    rows: Rows = ()


class Lost(Exception):
    """The server has closed the connection or stopped answering."""


class Refused(Exception):
    """A statement that must succeed has failed."""

    def __init__(self, sqlstate: str, message: str) -> None:
        super().__init__(f"{sqlstate} {message}")
        self.sqlstate, self.message = sqlstate, message


def encoded(parameters: Parameters) -> list[bytes | None]:
    return [None if value is None else value.encode() for value in parameters]


def text_of(result: pq.abc.PGresult) -> str:
    return "\n".join(text.decode() for field in MESSAGES if (text := result.error_field(field)))


class Connection:
    def __init__(self, url: str) -> None:
        self.pq = pq.PGconn.connect(url.encode())
        if self.pq.status != pq.ConnStatus.OK:
            raise Lost(self.pq.error_message.decode())
        self.notices: list[str] = []
        self.error = ""
        self.prepared: dict[str, bytes] = {}
        self.pq.notice_handler = lambda notice: self.notices.append(text_of(notice))

    def close(self) -> None:
        self.pq.finish()

    @property
    def is_idle(self) -> bool:
        return self.pq.transaction_status == pq.TransactionStatus.IDLE

    def result(self) -> pq.abc.PGresult | None:
        while self.pq.is_busy():
            if not select.select([self.pq.socket], [], [], SILENCE_SECONDS)[0]:
                raise Lost(f"no answer in {SILENCE_SECONDS} s")
            self.pq.consume_input()
        return self.pq.get_result()

    def answer(self, result: pq.abc.PGresult) -> Answer:
        if result.status == pq.ExecStatus.FATAL_ERROR:
            self.error = text_of(result)
            if not (sqlstate := result.error_field(pq.DiagnosticField.SQLSTATE)):
                raise Lost(result.error_message.decode())
            return Answer(sqlstate.decode())
        value, columns = result.get_value, range(result.nfields)
        rows = tuple(
            tuple([None if (v := value(row, column)) is None else v.decode() for column in columns]) for row in range(result.ntuples)
        )
        return Answer(SUCCESS, (result.command_status or b"").decode(), rows)

    def answers(self, copy_data: str = "") -> Iterator[Answer]:
        while (result := self.result()) is not None:
            if result.status == pq.ExecStatus.COPY_IN:
                self.pq.put_copy_data(f"{copy_data}\n".encode())
                self.pq.put_copy_end()
            else:
                yield self.answer(result)

    def simple(self, sql: str, copy_data: str = "") -> list[Answer]:
        self.pq.send_query(sql.encode())
        return list(self.answers(copy_data))

    def extended(self, sql: str, parameters: Parameters) -> list[Answer]:
        self.pq.send_query_params(sql.encode(), encoded(parameters))
        # A deferred constraint fails after the tag.
        return list(self.answers())[-1:]

    def pipeline(self, statements: Sequence[tuple[str, Parameters]]) -> list[Answer]:
        """A statement that is repeated is parsed once, as drivers send a batch."""
        self.pq.enter_pipeline_mode()
        for number, (sql, parameters) in enumerate(statements):
            if number == 0 or statements[number - 1][0] != sql:
                self.pq.send_prepare(b"", sql.encode())
            self.pq.send_query_prepared(b"", encoded(parameters))
        self.pq.pipeline_sync()
        answers = []
        while (result := self.result()) is None or result.status != pq.ExecStatus.PIPELINE_SYNC:
            if self.pq.status != pq.ConnStatus.OK:
                raise Lost(self.pq.error_message.decode())
            if result is not None and (result.command_status or result.status == pq.ExecStatus.FATAL_ERROR):
                answers.append(self.answer(result))
        self.pq.exit_pipeline_mode()
        # A deferred constraint fails after the last tag.
        if len(answers) > len(statements):
            del answers[-2]
        return answers

    def checked(self, answers: list[Answer]) -> Rows:
        if answers[-1].sqlstate != SUCCESS:
            raise Refused(answers[-1].sqlstate, self.error)
        return answers[-1].rows

    def must(self, sql: str) -> Rows:
        return self.checked(self.simple(sql))

    def must_prepared(self, sql: str) -> Rows:
        if sql not in self.prepared:
            name = f"query{len(self.prepared)}".encode()
            self.pq.send_prepare(name, sql.encode())
            self.checked(list(self.answers()))
            self.prepared[sql] = name
        self.pq.send_query_prepared(self.prepared[sql], [])
        return self.checked(list(self.answers()))


class AlternatingConnection(Connection):
    """Sends each transaction to the next of several nodes, and settings to all of them."""

    def __init__(self, urls: Sequence[str]) -> None:
        super().__init__(urls[0])
        others = [Connection(url) for url in urls[1:]]
        for other in others:
            other.pq.notice_handler = self.pq.notice_handler
        self.waiting = deque((other.pq, other.prepared) for other in others)
        # A RESET inside a transaction, whose rollback may bring back what a transaction at another node has set here.
        self.reset = ""

    def turn(self) -> None:
        self.waiting.append((self.pq, self.prepared))
        self.pq, self.prepared = self.waiting.popleft()

    def alternate(self) -> None:
        if self.is_idle:
            if self.reset:
                super().simple(self.reset)
            self.reset = ""
            self.turn()

    def simple(self, sql: str, copy_data: str = "") -> list[Answer]:
        if re.match(r"(SET|RESET) (?!LOCAL|CONSTRAINTS)", sql):
            if self.reset and self.is_idle:
                self.alternate()
            self.reset = sql if sql.startswith("RESET") and not self.is_idle else ""
            for _ in self.waiting.copy():
                self.turn()
                super().simple(sql)
            self.turn()
        else:
            self.alternate()
        return super().simple(sql, copy_data)

    def extended(self, sql: str, parameters: Parameters) -> list[Answer]:
        self.alternate()
        return super().extended(sql, parameters)

    def pipeline(self, statements: Sequence[tuple[str, Parameters]]) -> list[Answer]:
        self.alternate()
        return super().pipeline(statements)

    def must_prepared(self, sql: str) -> Rows:
        self.alternate()
        return super().must_prepared(sql)

    def close(self) -> None:
        for connection, _ in self.waiting:
            connection.finish()
        super().close()
