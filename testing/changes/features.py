"""The features that the generator composes, the pairs of them that cannot meet, and the count of those that have met."""

from collections import Counter
from collections.abc import Iterable
from enum import Enum, auto
from itertools import combinations, product

MEETINGS_MIN = 20


class F(Enum):
    INSERT = auto()
    UPSERT = auto()
    UPDATE = auto()
    DELETE = auto()
    MERGE = auto()
    COPY = auto()
    TRUNCATE = auto()
    JOIN = auto()
    CURSOR = auto()
    WRITING_WITH = auto()
    VOLATILE_WITH = auto()
    VOLATILE_FUNCTION = auto()
    RETURNING = auto()
    SAVEPOINT = auto()
    EXCEPTION_BLOCK = auto()
    LOOP = auto()
    PIPELINE = auto()
    AFTER_DDL = auto()
    AFTER_RENAME = auto()
    # Of the table that the statement writes.
    MIXED_KEY_TYPES = auto()
    CITEXT = auto()
    DOMAIN = auto()
    COMPOSITE_FOREIGN_KEY = auto()
    DEFERRED_FOREIGN_KEY = auto()
    CHAIN = auto()
    DIAMOND = auto()
    CYCLE = auto()
    UNIQUE = auto()
    DEFERRABLE_UNIQUE = auto()
    EXCLUSION = auto()
    CHECK = auto()
    DEFAULT = auto()
    IDENTITY = auto()
    GENERATED = auto()
    PARTITIONS = auto()
    INHERITANCE = auto()
    # Of that table, and only if they are declared for the statement's event.
    NO_ACTION = auto()
    RESTRICT = auto()
    CASCADE = auto()
    SET_NULL = auto()
    SET_DEFAULT = auto()
    BEFORE_ROW_TRIGGER = auto()
    AFTER_ROW_TRIGGER = auto()
    STATEMENT_TRIGGER = auto()
    CONSTRAINT_TRIGGER = auto()
    TRANSITION_TABLE = auto()
    TRIGGER_BEFORE_FOREIGN_KEYS = auto()
    RULE = auto()
    # Of the view that the statement writes.
    VIEW = auto()
    CHECK_OPTION = auto()
    BARRIER = auto()
    INSTEAD_OF_TRIGGER = auto()
    # Only under a role to which they apply.
    POLICY = auto()
    POLICY_SUBQUERY = auto()
    POLICY_FUNCTION = auto()


VERBS = [F.INSERT, F.UPSERT, F.UPDATE, F.DELETE, F.MERGE, F.COPY, F.TRUNCATE]
ACTIONS = [F.NO_ACTION, F.RESTRICT, F.CASCADE, F.SET_NULL, F.SET_DEFAULT]
ROW_TRIGGERS = [F.BEFORE_ROW_TRIGGER, F.AFTER_ROW_TRIGGER, F.CONSTRAINT_TRIGGER, F.TRIGGER_BEFORE_FOREIGN_KEYS]
VIEWS = [F.VIEW, F.CHECK_OPTION, F.BARRIER, F.INSTEAD_OF_TRIGGER]
POLICIES = [F.POLICY, F.POLICY_SUBQUERY, F.POLICY_FUNCTION]
CLAUSES = [F.JOIN, F.CURSOR, F.WRITING_WITH, F.VOLATILE_WITH, F.VOLATILE_FUNCTION, F.RETURNING]

IMPOSSIBLE: list[tuple[list[F], list[F], str]] = [
    (VERBS, VERBS, "a statement has one verb; a writing WITH query counts as a statement of its own"),
    ([F.COPY, F.TRUNCATE], CLAUSES, "COPY and TRUNCATE have no query and no RETURNING"),
    ([F.INSERT, F.COPY, F.TRUNCATE], ACTIONS, "only UPDATE and DELETE set off the action of a foreign key"),
    ([F.TRUNCATE], [*ROW_TRIGGERS, F.TRANSITION_TABLE, F.RULE, *POLICIES], "TRUNCATE does not look at rows"),
    ([F.TRUNCATE], VIEWS, "a view cannot be truncated"),
    ([F.COPY], [F.EXCEPTION_BLOCK, F.LOOP, F.PIPELINE], "COPY FROM STDIN runs neither in PL/pgSQL nor in a pipeline"),
    ([F.COPY], POLICIES, "PostgreSQL refuses COPY FROM under row-level security"),
    ([F.COPY], [F.CHECK_OPTION], "COPY into a view needs an INSTEAD OF trigger"),
    ([F.INSTEAD_OF_TRIGGER], [F.CHECK_OPTION], "a check option is not applied to a view with an INSTEAD OF trigger"),
    ([F.CURSOR], [F.INSERT, F.UPSERT, F.MERGE], "only UPDATE and DELETE have WHERE CURRENT OF"),
    ([F.CURSOR], VIEWS, "PostgreSQL refuses WHERE CURRENT OF on a view"),
    ([F.RULE], [F.MERGE], "PostgreSQL refuses MERGE on a table with rules"),
    ([F.PARTITIONS], [F.INHERITANCE], "a partitioned table can have no other children"),
]
REASONS = {frozenset(pair): why for left, right, why in IMPOSSIBLE for pair in product(left, right)}


class Coverage:
    def __init__(self) -> None:
        self.statements: Counter[frozenset[F]] = Counter()

    def add(self, statements: Iterable[frozenset[F]]) -> None:
        self.statements.update(statements)

    def meetings(self) -> dict[tuple[F, F], int]:
        counts = dict.fromkeys(combinations(F, 2), 0)
        for features, count in self.statements.items():
            for pair in combinations([feature for feature in F if feature in features], 2):
                counts[pair] += count
        return counts

    def report(self, every_pair: bool, rare_pairs: bool) -> tuple[list[str], bool]:
        """The lines to print, and whether each possible pair has met often enough and no impossible one has."""
        meetings = self.meetings()
        possible = {pair: count for pair, count in meetings.items() if frozenset(pair) not in REASONS}
        rare = {pair for pair, count in possible.items() if count < MEETINGS_MIN}
        wrong = {pair for pair, count in meetings.items() if count and pair not in possible}
        lines = []
        for pair, count in sorted(meetings.items(), key=lambda item: item[1]):
            if every_pair or pair in wrong or (rare_pairs and pair in rare):
                why = "" if pair in possible else f"  impossible: {REASONS[frozenset(pair)]}"
                lines.append(f"{count:>7} {pair[0].name} with {pair[1].name}{why}")
        lines.append(
            f"{self.statements.total()} statements changed rows. Of {len(possible)} possible pairs of features, {len(rare)} met fewer than "
            f"{MEETINGS_MIN} times and the rarest {min(possible.values())} times. {len(meetings) - len(possible)} pairs are impossible."
        )
        return lines, not rare and not wrong
