"""The actors that change the tables' definitions and sharding while others write them."""

from collections import ChainMap
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass

from actor import Actor, Run
from audit import Audit
from model import Key, Value
from tables import EXTRA_COLUMNS, EXTRA_VALUE, INDEXES, MIGRATORS, OBJECTS, TABLES
from writers import CHECK_VIOLATION, Rows


@dataclass
class Change:
    kind: str
    text: str
    # What it creates (1) and drops (None).
    objects: dict[Key, Value]
    refusals: tuple[str, ...] = ()


class Migrator(Actor):
    """The names of its objects end in its number. It leaves those of others alone, so only locks come between two migrators."""

    rest_seconds = 1

    def __init__(self, run: Run, number: int) -> None:
        super().__init__(run, f"migrator-{number}")
        self.number, self.names, self.table = number, 0, self.dice.choice(list(TABLES))
        self.ledger = run.model.ledger(self.name, lambda key: key[0] == OBJECTS and str(key[1]).endswith(f"_{number}"))

    def step(self) -> None:
        # Changes come in series, as in a migration that is mended and tried again.
        if self.chance(0.9 if self.table in self.soak.contested() else 0.4):
            self.table = self.dice.choice([table for table in TABLES if table != self.table])
        self.session.sql("SET lock_timeout = '3s'")
        with self.session.cancelled_after(self.dice.expovariate(3)) if self.chance(0.1) else nullcontext():
            has_committed = self.pick({self.in_a_block: 4, self.by_itself: 1})(self.table)
        # At once, because the next rewrite would mend a broken index.
        if has_committed:
            Audit(self.soak, self.session).check([self.table, OBJECTS])

    def by_itself(self, table: str) -> bool:
        online = {
            self.reshard: 2,
            lambda table: self.index(self.ledger.values, table, "CONCURRENTLY"): 2,
            self.maintain: 1,
        }
        change = self.pick(online)(table)
        with self.committing(self.ledger, change.objects, "migrations"):
            self.execute(change)
        return True

    def in_a_block(self, table: str) -> bool:
        objects = ChainMap({}, self.ledger.values)
        lingers = self.chance(0.5)
        with self.session.transaction():
            for position in range(self.dice.randint(1, 2) + lingers):
                change = self.change(objects, table)
                if self.chance(0.15):
                    self.session.sql("SAVEPOINT s")
                    self.execute(change)
                    self.session.sql("ROLLBACK TO s")
                else:
                    self.execute(change)
                    objects.update(change.objects)
                if lingers and position == 0:
                    self.outlast_a_fault(table)
                    self.soak.count("migrations", "kept open")
            if self.chance(0.1 if lingers else 0.4):
                self.soak.count("migrations", "rolled back")
                return False
            with self.committing(self.ledger, objects.maps[0], "migrations"):
                self.session.sql("COMMIT")
        return True

    def execute(self, change: Change) -> None:
        self.session.sql(change.text, change.refusals)
        self.soak.count("DDL", change.kind)

    def change(self, objects: Rows, table: str) -> Change:
        choices: dict[Callable[[], Change], float] = {
            lambda: self.index(objects, table): 8,
            lambda: self.constraint(objects, table): 2,
            lambda: self.column(objects, table): 2,
            lambda: self.retype(table): 3,
            lambda: self.reshard(table): 0.5,
            lambda: Change("reindex", f"REINDEX TABLE {table}", {}): 0.5,
        }
        return self.pick(choices)()

    def existing(self, objects: Rows, prefix: str) -> list[str]:
        keys = [key for key, value in objects.items() if value and key not in self.ledger.in_doubt]
        return sorted(str(name) for _, name in keys if str(name).startswith(prefix))

    def new_name(self, prefix: str) -> str:
        self.names += 1
        return f"{prefix}{self.names}_{self.number}"

    def index(self, objects: Rows, table: str, how: str = "") -> Change:
        kinds = list(INDEXES)[self.number :: MIGRATORS]
        free = [kind for kind in kinds if not self.existing(objects, f"{table}_index_{kind}_")]
        if len(free) < len(kinds) - 1:
            name = self.dice.choice(self.existing(objects, f"{table}_index_"))
            return Change("drop index", f"DROP INDEX {how} {name}", {(OBJECTS, name): None})
        kind = self.dice.choice(free)
        name, unique = (
            self.new_name(f"{table}_index_{kind}_"),
            "UNIQUE" * (INDEXES[kind].may_be_unique and self.chance(0.7)),
        )
        text = f"CREATE {unique} INDEX {how} {name} ON {table} {INDEXES[kind].definition}"
        return Change(f"create index {how.lower()}".strip(), text, {(OBJECTS, name): 1})

    def constraint(self, objects: Rows, table: str) -> Change:
        for name in self.existing(objects, f"{table}_check_"):
            return Change("drop check", f"ALTER TABLE {table} DROP CONSTRAINT {name}", {(OBJECTS, name): None})
        name = self.new_name(f"{table}_check_")
        text = f"ALTER TABLE {table} ADD CONSTRAINT {name} CHECK (b > 0)"
        return Change("add check", text, {(OBJECTS, name): 1}, (CHECK_VIOLATION,))

    def column(self, objects: Rows, table: str) -> Change:
        for column in EXTRA_COLUMNS:
            key = (OBJECTS, f"{table}_{column}")
            if self.ledger.owns(key) and key not in self.ledger.in_doubt:
                if objects.get(key):
                    return Change("drop column", f"ALTER TABLE {table} DROP {column}", {key: None})
                # A volatile default rewrites the table.
                default = self.dice.choice([f"{EXTRA_VALUE}", f"{EXTRA_VALUE} + floor(random())"])
                return Change("add column", f"ALTER TABLE {table} ADD {column} int DEFAULT {default}", {key: 1})
        return self.retype(table)

    def retype(self, table: str) -> Change:
        column, to = self.dice.choice("ab"), self.dice.choice(["int", "bigint"])
        return Change("rewrite", f"ALTER TABLE {table} ALTER {column} TYPE {to} USING {column} + 0", {})

    def reshard(self, table: str) -> Change:
        options = self.dice.choice(
            ["shard_by = 'range'", "shard_by = 'hash', shards = 2", "shard_by = 'hash', shards = 3"]
        )
        return Change("reshard", f"ALTER TABLE {table} SET ({options})", {})

    def maintain(self, table: str) -> Change:
        command = self.dice.choice(["VACUUM", "ANALYZE"])
        return Change(command.lower(), f"{command} {table}", {})
