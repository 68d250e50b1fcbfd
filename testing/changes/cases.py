"""The case of a seed: a schema and rows that it shares with its neighbours, and a script of its own."""

from dataclasses import replace
from functools import lru_cache
from random import Random

from features import F
from markup import BETWEEN, listed, literal, optional, without_parameters
from model import CAUGHT, ROLES, SEQUENCE_START, Case, Protocol, Step
from schema import Relation, Schema
from statements import Statements
from tables import rows

# Creating a schema costs as much as ten to twenty scripts.
SCRIPTS_PER_SCHEMA = 40
# Loading all rows costs half as much as a script.
SCRIPTS_PER_LOAD = 5


# One for each job.
@lru_cache(maxsize=16)
def schema_of(number: int) -> Schema:
    return Schema(number)


def case_of(seed: int) -> Case:
    schema, random = schema_of(seed // SCRIPTS_PER_SCHEMA), Random(f"script {seed}")
    # DDL that commits spoils the schema for other scripts, so only a schema's last script has any.
    script = Script(schema, random, commits_ddl=(seed + 1) % SCRIPTS_PER_SCHEMA == 0)
    return Case(tuple(schema.definitions), rows(schema.tables, Random(f"rows {seed // SCRIPTS_PER_LOAD}")), tuple(script.steps))


def control(sql: str) -> Step:
    return Step(sql.split(" ISOLATION")[0], (sql,))


class Script:
    def __init__(self, schema: Schema, random: Random, commits_ddl: bool) -> None:
        self.schema, self.random = schema, random
        self.steps: list[Step] = []
        self.focus = random.choice(schema.tables)
        self.role = random.choice(ROLES) if self.chance(0.7 if self.focus.has_secrets else 0.2) else ""
        self.context: set[F] = set()
        self.has_ddl = commits_ddl or self.chance(0.16)
        self.in_transaction = self.chance(0.3) if commits_ddl else self.has_ddl or self.chance(0.4)
        if self.in_transaction:
            self.steps.append(
                control("BEGIN" + random.choice([""] * 8 + [" ISOLATION LEVEL REPEATABLE READ", " ISOLATION LEVEL SERIALIZABLE"]))
            )
            if self.chance(0.25):
                self.steps.append(control("SET CONSTRAINTS ALL DEFERRED"))
        count = random.randint(2, 4)
        ddl_at = random.choice([0, 0, 1]) if self.has_ddl else None
        for number in range(count):
            if number == ddl_at:
                self.steps.append(self.ddl())
            if self.in_transaction:
                self.savepoints()
            self.add_change()
        if self.in_transaction and (self.has_ddl and not commits_ddl or self.chance(0.2)):
            self.steps += [control("SET CONSTRAINTS ALL IMMEDIATE"), control("ROLLBACK")]
        elif self.in_transaction:
            self.steps.append(control("COMMIT"))

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def savepoints(self) -> None:
        if F.SAVEPOINT in self.context and self.chance(0.3):
            self.steps.append(control(self.random.choice(["ROLLBACK TO s", "ROLLBACK TO s", "RELEASE s"])))
            self.context -= {F.SAVEPOINT} if self.steps[-1].kind == "RELEASE s" else set()
        elif self.chance(0.35):
            self.steps.append(control("SAVEPOINT s"))
            self.context.add(F.SAVEPOINT)

    def maker(self, *features: F) -> Statements:
        return Statements(self.schema, self.random, self.role, self.focus, self.context | set(features))

    def step(self, maker: Statements, kind: str, *statements: str, protocol: Protocol = Protocol.SIMPLE) -> Step:
        is_independent = not any(F.CURSOR in write.features for write in maker.writes)
        hidden, writes = frozenset(maker.guarded - maker.exposed), tuple(maker.writes)
        return Step(kind, statements, protocol, self.role, is_independent=is_independent, hidden=hidden, writes=writes)

    def add_change(self) -> None:
        choices = {self.single: 52, self.block: 15, self.pipeline: 10, self.copy: 8, self.truncate: 2.5, self.look: 4}
        choices |= {self.call: 2 * bool(self.schema.procedures), self.cursor: 9 * self.in_transaction}
        self.steps += self.random.choices(list(choices), list(choices.values()))[0]()

    def single(self) -> list[Step]:
        maker = self.maker()
        kind, sql = maker.statement()
        step = self.step(maker, kind, sql, protocol=Protocol.EXTENDED if self.chance(0.35) else Protocol.SIMPLE)
        return [replace(step, is_ordered=kind in ("INSERT", "UPSERT"))]

    def copy(self) -> list[Step]:
        maker = self.maker()
        sql, data = maker.copy()
        return [replace(self.step(maker, "COPY", sql), copy_data=data)]

    def truncate(self) -> list[Step]:
        maker = self.maker()
        return [self.step(maker, "TRUNCATE", maker.truncate())]

    def call(self) -> list[Step]:
        name, table = self.random.choice(self.schema.procedures)
        maker = self.maker()
        maker.name(Relation(table.name, table, applies_policies=bool(table.policy_features)))
        return [self.step(maker, "CALL", f"CALL {name}({self.random.randint(1, 4)})")]

    def look(self) -> list[Step]:
        maker = self.maker()
        if self.chance(0.5):
            return [self.step(maker, "SELECT", maker.query())]
        sql = maker.query() if self.chance(0.5) else maker.statement()[1]
        return [self.step(maker, "EXPLAIN", f"EXPLAIN ({self.random.choice(['VERBOSE', 'ANALYZE, VERBOSE'])}) {sql}")]

    def cursor_query(self, maker: Statements) -> tuple[Relation, str]:
        relation = maker.target(F.UPDATE)
        # WHERE CURRENT OF fails in PostgreSQL if the cursor's plan has pruned a partition.
        avoided = "id" if F.PARTITIONS in relation.table.features else ""
        where = optional(f" WHERE {maker.condition(relation, avoided)}") if self.chance(0.3) else ""
        return (
            relation,
            f"SELECT t.id, t.v FROM {maker.name(relation)} t{where} ORDER BY t.id{self.random.choice(['', ' DESC'])}, t.v FOR UPDATE",
        )

    def cursor(self) -> list[Step]:
        maker, name = self.maker(F.CURSOR), f"cursor{len(self.steps)}"
        relation, query = self.cursor_query(maker)
        steps = [replace(self.step(maker, "DECLARE", f"DECLARE {name} CURSOR FOR {query}"), is_independent=False)]
        # Lets the cursor outlive an error.
        if self.chance(0.6):
            steps.append(control("SAVEPOINT s"))
            self.context.add(F.SAVEPOINT)
            maker.context.add(F.SAVEPOINT)
        is_pipeline = self.chance(0.3)
        maker.context |= {F.PIPELINE} if is_pipeline else set()
        for number in range(self.random.choice([1, 2, 2])):
            maker.writes = []
            fetch = [f"FETCH {name}"] * (number == 0 or self.chance(0.8))
            change = maker.statement(cursor=(name, relation))[1]
            steps.append(self.step(maker, "CURRENT OF", *fetch, change, protocol=Protocol.PIPELINE if is_pipeline else Protocol.SIMPLE))
        return [*steps, Step("CLOSE", (f"CLOSE {name}",))]

    def pipeline(self) -> list[Step]:
        protocol = Protocol.PIPELINE if self.chance(0.85) else Protocol.SIMPLE
        maker = self.maker(*[F.PIPELINE] * (protocol is Protocol.PIPELINE))
        statements = []
        for _ in range(self.random.choice([1, 1, 2])):
            shape = self.random.getstate()
            for _ in range(self.random.choice([1, 2, 2, 3])):
                self.random.setstate(shape)
                statements.append(maker.statement()[1])
        if self.chance(0.15):
            statements.insert(self.random.randint(0, len(statements)), maker.truncate())
        has_ddl = self.has_ddl and not self.role and self.chance(0.5)
        if has_ddl:
            statements.insert(self.random.randint(1, len(statements)), self.alteration())
        step = self.step(maker, "pipeline" if protocol is Protocol.PIPELINE else "batch", *statements, protocol=protocol)
        return [replace(step, is_ddl=has_ddl)]

    def block(self) -> list[Step]:
        random, is_in_pipeline = self.random, self.chance(0.15)
        loop = random.choice(["", "counter", "counter", "cursor"])
        catches = not loop or self.chance(0.4)
        maker = self.maker(*[F.LOOP] * bool(loop), *[F.EXCEPTION_BLOCK] * catches, *[F.CURSOR] * (loop == "cursor"))
        maker.context |= {F.PIPELINE} if is_in_pipeline else set()
        maker.in_loop = loop == "counter"
        declarations, cursor = "a_row record; affected int;", None
        if loop == "cursor":
            relation, query = self.cursor_query(maker)
            declarations, cursor = f"{declarations} c CURSOR FOR {query};", ("c", relation)
        inner = [maker.statement(returns=False, cursor=cursor)[1] for _ in range(1 if loop else random.choice([1, 2]))]
        if not cursor and self.chance(0.1):
            inner.insert(0, maker.truncate())
        count = optional(
            " GET DIAGNOSTICS affected = ROW_COUNT; INSERT INTO log (entry) VALUES (concat('count | ', affected, ' | ', FOUND));"
        )
        body = listed(
            (f"{BETWEEN}{sql};{count if not sql.startswith(('FOR', 'TRUNCATE')) and self.chance(0.3) else ''}" for sql in inner), "clauses"
        )
        if catches:
            failure = optional(" RAISE 'undone';") if self.chance(0.1) else ""
            # How many numbers a failed statement has drawn is not compared.
            restart = listed(f"setval('{name}', {SEQUENCE_START}, false)" for name in self.schema.sequences)
            handler = f"RAISE NOTICE '%', SQLERRM; INSERT INTO log (entry) VALUES ('{CAUGHT}' || SQLSTATE); PERFORM {restart};"
            body = f"{optional('BEGIN ', label='catch')}{body}{failure}{optional(f' EXCEPTION WHEN OTHERS THEN {handler} END;', label='catch')}"
        if loop:
            body = f"FOR {'fetched IN c' if cursor else 'i IN ' + optional('1..3', '1..1')} LOOP {body} END LOOP;"
        step = self.step(maker, "DO", f"DO $$DECLARE {declarations} BEGIN {without_parameters(body)} END$$")
        step = replace(step, is_independent=True, parts=tuple(replace(step, kind="part of DO", statements=(sql,)) for sql in inner))
        if not is_in_pipeline:
            return [step]
        maker = self.maker(F.PIPELINE)
        first = self.step(maker, "pipeline", maker.statement()[1], protocol=Protocol.PIPELINE)
        statements, writes = first.statements + step.statements, first.writes + step.writes
        return [replace(first, statements=statements, writes=writes, hidden=first.hidden & step.hidden, parts=(step,))]

    def ddl(self) -> Step:
        name = self.focus.name
        self.context.add(F.AFTER_DDL)
        if self.chance(0.5):
            return Step("DDL", (self.alteration(),), is_ddl=True)
        self.context.add(F.AFTER_RENAME)
        # Names are swapped, so that later statements still run, and a definition that goes by the name reads the wrong column.
        swap = [f"ALTER TABLE {name} RENAME {old} TO {new}" for old, new in (("v", "swapped"), ("w", "v"), ("swapped", "w"))]
        statements = self.random.choice([swap] * 5 + [swap[:1], [f"ALTER TABLE {name} RENAME TO {name}_renamed"]])
        return Step("RENAME", tuple(statements), is_ddl=True)

    def alteration(self) -> str:
        random, table = self.random, self.focus
        name, number = table.name, len(self.steps)
        column = random.choice([column for column in table.columns if column.name != "s"])
        choices = [
            f"ALTER TABLE {name} ADD x{number} int DEFAULT {random.choice(['3', 'NULL'])}",
            f"ALTER TABLE {name} ADD x{number} int GENERATED ALWAYS AS (v + 1) STORED",
            f"ALTER TABLE {name} ALTER w TYPE {random.choice(['smallint', 'small', 'bigint'])}",
            f"ALTER TABLE {name} ALTER {column.name} SET DEFAULT {literal(column.value(random.randint(1, 4)))}",
            f"ALTER TABLE {name} ALTER {column.name} SET NOT NULL",
            f"ALTER TABLE {name} ADD CHECK (v <> {random.choice([0, 4, 5])})",
            f"CREATE {random.choice(['', 'UNIQUE '])}INDEX ON {name} (id, {column.name})",
            f"CREATE INDEX ON {name} ({column.name})",
            *(f'ALTER TABLE {name} DISABLE TRIGGER "{trigger}"' for trigger in table.triggers[:1]),
            *(f'ALTER TRIGGER "{trigger}" ON {name} RENAME TO "{trigger.swapcase()}"' for trigger in table.triggers[-1:]),
            *[f"ALTER TABLE {name} DROP {random.choice(table.computed).name} CASCADE" for _ in table.computed[:1]],
        ]
        return random.choice(choices)
