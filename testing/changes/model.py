"""What a seed yields: definitions, rows and steps, all as marked SQL (markup.py)."""

from dataclasses import dataclass
from enum import Enum, auto

from features import F

ROLES = ["ann", "bob"]
EXTENSIONS = ["citext"]
# Every sequence starts here, just above the keys of the loaded rows.
SEQUENCE_START = 5
# Followed by the name of a table, this is the column `s` of the rows that policies and barrier views hide.
SECRET = "secret_"
# Begins the entries that BEFORE STATEMENT triggers write to the log.
BEFORE_STATEMENT = "before statement "
# Followed by a SQLSTATE, the entry that an exception handler writes.
CAUGHT = "caught "


def family(name: str) -> str:
    """What a table shares with its partitions and children, given its name or a row that begins with it."""
    return name[:2]


@dataclass(frozen=True)
class Definition:
    sql: str
    # The rows are loaded with triggers, rules and foreign keys off. A reproduction makes these after the rows instead.
    after_rows: bool = True
    # Of a foreign key: the query for the rows that violate it.
    orphans: str = ""


@dataclass(frozen=True)
class Row:
    table: str
    values: tuple[tuple[str, str | None], ...]


class Protocol(Enum):
    SIMPLE = auto()
    EXTENDED = auto()
    PIPELINE = auto()


@dataclass(frozen=True)
class Write:
    """One INSERT, UPDATE, DELETE, MERGE, COPY or TRUNCATE within a step."""

    table: str
    features: frozenset[F]


@dataclass(frozen=True)
class Step:
    """What is sent before the state is compared: one statement, several in one message, or a pipeline."""

    kind: str
    statements: tuple[str, ...]
    protocol: Protocol = Protocol.SIMPLE
    role: str = ""
    copy_data: str = ""
    is_ddl: bool = False
    # Whether the order of the returned rows is defined.
    is_ordered: bool = False
    # Whether its outcome depends on neither an open cursor nor the events that earlier steps have deferred.
    is_independent: bool = False
    # The tables whose secrets the role can read through no relation that the step names.
    hidden: frozenset[str] = frozenset()
    writes: tuple[Write, ...] = ()
    # Steps that the shrinker tries in its place, such as the statements of a block.
    parts: tuple["Step", ...] = ()

    @property
    def has_with(self) -> bool:
        return any(write.features & {F.WRITING_WITH, F.VOLATILE_WITH} for write in self.writes)


@dataclass(frozen=True)
class Case:
    definitions: tuple[Definition, ...]
    rows: tuple[Row, ...]
    steps: tuple[Step, ...]
