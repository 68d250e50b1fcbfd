"""Random statements that change data.

What PostgreSQL leaves to the plan is kept out: a WHERE clause has no side effect and cannot fail on a visible row, the query of
an INSERT is sorted, and a WITH query is read through a sort, which runs it to its end.
"""

from collections.abc import Callable
from dataclasses import dataclass
from random import Random

from features import F
from markup import listed, literal, optional, parameter, variant
from model import Write
from orders import IN_ORDER
from schema import Relation, Schema
from tables import Column, Table

VERBS = [*[F.INSERT] * 3, *[F.UPSERT] * 3, *[F.UPDATE] * 6, *[F.DELETE] * 3, *[F.MERGE] * 3]
EVENTS = {F.UPSERT: ["INSERT", "UPDATE"], F.MERGE: ["INSERT", "UPDATE", "DELETE"], F.COPY: ["INSERT"]}
# Values that are too wide for some other type of the family, or equal to a usual value without being identical.
UNUSUAL = {
    "int": ["70000", "60"],
    "bigint": ["5000000000", "70000"],
    "numeric": ["1.0", "2.00", "5.5", "70000"],
    "smallint": ["60"],
    "small": ["40", "60"],
    "text": ["abcdefghij", "abcde", "A"],
    "varchar(8)": ["abcde", "a    "],
    "varchar(3)": ["abc", "abcde"],
    "code": ["abcd"],
    "citext": ["A", "B", "C"],
    "int4range": ["[3,7)", "empty"],
}
# How often a statement is made although PostgreSQL is known to refuse its form.
REFUSED = 0.04


@dataclass(frozen=True)
class Source:
    """A relation for FROM, named `src`. Its column `a` is of the family, and `b` is an integer."""

    sql: str
    family: str
    is_join: bool = False
    with_query: str = ""

    def eagerly(self, introduction: str) -> str:
        """A true condition that makes PostgreSQL run the WITH query first, even if the other side of the join is empty."""
        return variant("", f" {introduction} (SELECT count(*) FROM {self.with_query}) >= 0") if self.with_query else ""


def has_known_fault(verb: F, relation: Relation) -> bool:
    """Whether PostgreSQL 18 itself gets the statement wrong. docs/generator.md describes each fault."""
    table, features = relation.table, relation.features
    return any(
        [
            verb in (F.UPDATE, F.DELETE, F.MERGE) and relation.is_barrier_over_trigger,
            verb is F.UPDATE and F.VIEW in features and F.INSTEAD_OF_TRIGGER not in features and table.spares_by_old_row,
            verb is F.MERGE
            and relation.name not in table.children
            and F.PARTITIONS in table.features
            and any(F.TRANSITION_TABLE in some for some in table.event_features.values()),
        ]
    )


class Statements:
    """Makes the statements of one step, and records what they write and read."""

    def __init__(self, schema: Schema, random: Random, role: str, focus: Table, context: set[F]) -> None:
        self.schema, self.random, self.role, self.focus, self.context = schema, random, role, focus, context
        # Parameters have a generator of their own, so that a pipeline can repeat a statement with other values.
        self.values = Random(random.random())
        self.writes: list[Write] = []
        self.guarded = {table.name for table in schema.tables if table.policy_features}
        self.exposed: set[str] = set()
        self.features: set[F] = set()
        self.in_loop = False

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def name(self, relation: Relation) -> str:
        if not relation.hides(self.role):
            self.exposed.add(relation.table.name)
        self.guarded.add(relation.table.name)
        return optional(relation.name, relation.table.name) if relation.name != relation.table.name else relation.name

    def relation(self, views: float = 0.4) -> Relation:
        table = self.focus if self.chance(0.5) else self.random.choice(self.schema.tables)
        base, *others = [relation for relation in self.schema.relations if relation.table is table]
        if others and self.chance(views):
            return self.random.choice(others)
        if table.children and self.chance(0.15):
            only = [f"ONLY {table.name}"] * (F.INHERITANCE in table.features)
            name = self.random.choice(table.children + only)
            return Relation(name, table, applies_policies=base.applies_policies and name in only)
        return base

    def target(self, verb: F, has_with: bool = False, is_nested: bool = False) -> Relation:
        """A relation on which PostgreSQL accepts the verb, with rare exceptions."""
        for _ in range(8):
            relation = self.relation(views=0 if F.CURSOR in self.context else 0.4)
            table, is_view = relation.table, F.VIEW in relation.features
            ruled = {event for event, features in table.event_features.items() if F.RULE in features}
            has_trigger = F.INSTEAD_OF_TRIGGER in relation.features
            refused = [
                verb is F.MERGE and ruled,
                verb is F.UPSERT and ("UPDATE" in ruled or "INSERT" in table.rewritten or not table.arbiters),
                verb is F.COPY and ((is_view and not has_trigger) or (relation.applies_policies and self.role)),
                is_nested and not self.may_return(verb, relation),
                has_with and verb.name in (ruled if is_nested else table.rewritten),
            ]
            if not has_known_fault(verb, relation) and (not any(refused) or self.chance(REFUSED)):
                return relation
        return self.random.choice(self.plain_targets(verb))

    def plain_targets(self, verb: F) -> list[Relation]:
        tables = [relation for relation in self.schema.relations if F.VIEW not in relation.features]
        sound = [relation for relation in tables if not has_known_fault(verb, relation)]
        return sound or [Relation(relation.table.children[0], relation.table) for relation in tables]

    def record(self, verb: F, relation: Relation, events: list[str] | None = None) -> None:
        table = relation.table
        features = {verb} | self.context | self.features | table.features | relation.features
        for event in events or EVENTS.get(verb, [verb.name]):
            # What is declared on the parent may not apply to a statement that names a child.
            if relation.name not in table.children:
                features |= table.event_features.get(event, set())
            if self.role and relation.applies_policies:
                features |= table.policy_features.get(event, set())
        if F.INSTEAD_OF_TRIGGER in features and verb in (F.MERGE, F.COPY):
            # The trigger's own statement is the one that meets these.
            features -= {F.RULE, F.POLICY, F.POLICY_SUBQUERY, F.POLICY_FUNCTION}
        if verb is F.MERGE and F.RULE in features:
            # It is refused. If its table changes all the same, another statement of the step has done that.
            features = set()
        self.writes.append(Write(table.name, frozenset(features)))
        self.features = set()

    def value(self, column: Column, is_new: bool, unusual: float = 0.04) -> str | None:
        values = self.values
        if column.name == "s":
            return str(values.randint(1, 3))
        if column.name == "k":
            return values.choice("1112")
        if is_new and values.random() < (0.01 if column.is_required else 0.2 if column.is_reference else 0.05):
            return None
        if column.name in ("v", "w"):
            return str(values.choice([1, 2, 3, 4] * 4 + [0, 5]))
        if is_new and values.random() < unusual:
            return values.choice(UNUSUAL[column.type])
        if is_new and column.is_unique and values.random() < (0.3 if column.is_reference else 0.85):
            return column.value(values.randint(5, 9))
        return column.value(values.choice([1, 1, 1, 2, 2, 3] if column.is_reference and is_new else [1, 2, 3, 4]))

    def of_number(self, column: Column, number: str) -> str:
        """The column's value for an expression that yields 1 to 9."""
        if column.family == "range":
            return f"int4range(2 * ({number}), 2 * ({number}) + 2)"
        return number if column.family == "number" else f"chr(96 + {number})::{column.family}"

    def integer(self, rows: list[str], is_tested: bool = False) -> str:
        """An expression for `v` or `w` that may read the named rows."""
        random, choice = self.random, self.random.random()
        if choice < 0.2 and not is_tested:
            self.features.add(F.VOLATILE_FUNCTION)
            call = random.choice(self.schema.volatile + [f"noted({row})" for row in rows])
            return optional(call, "1")
        if choice < 0.28:
            correlated = f" WHERE o.v <= {random.choice(rows)}" if rows and self.chance(0.5) else ""
            return optional(f"(SELECT {random.choice(['max(o.v)', 'count(*)::int'])} FROM {self.name(self.relation())} o{correlated})", "1")
        if rows and choice < 0.7:
            return optional(
                random.choice(
                    ["{}", "{} % 4 + 1", "{} % 4 + 1", "{} + 1", "5 - {}", "5 - {}", "{}" if is_tested else "4 / (4 - {})"]
                ).format(random.choice(rows)),
                "1",
            )
        return "i" if self.in_loop and self.chance(0.5) else parameter(self.value(Column("v"), is_new=True))

    def new_key(self, column: Column, is_one_row: bool) -> str:
        random, old = self.random, f"t.{column.name}"
        if column.family == "range" or self.chance(0.65 if is_one_row or not column.is_unique else 0.1):
            return parameter(self.value(column, is_new=True, unusual=0.25 if column.is_unique else 0.04))
        first, second = (literal(column.value(number)) for number in random.sample(range(1, 5), 2))
        other = random.choice([first, literal(column.value(7))])
        handed_on = f"CASE {old} WHEN {first} THEN {other if other != first else second} WHEN {second} THEN {first} ELSE {old} END"
        if column.family == "number":
            return random.choice(
                [handed_on, handed_on, old, f"{old} + 4", f"{old} + 4", f"{old} + 1", f"{old} - 1", f"5 - {old}", f"{old} * 20000"]
            )
        moved = f"chr(ascii({old}) + {random.choice([4, 4, 1])})"
        return random.choice([handed_on, handed_on, old, moved, moved, f"upper({old})", f"{old} || 'x'", f"repeat({old}, 5)"])

    def assignments(self, table: Table, rows: list[str], is_one_row: bool) -> str:
        referenced = [table.column(name) for key in table.referenced_by for name in key.referenced]
        pool = [*table.columns, *referenced, *referenced[:1], table.column("v"), table.column("v")]
        items = {}
        for column in self.random.sample(pool, self.random.choice([1, 1, 2, 2, 3])):
            if column.name in items:
                continue
            if column.clauses and self.chance(0.15):
                items[column.name] = "DEFAULT"
            elif column.name in ("v", "w"):
                value = self.integer(["t.v", "t.w", *rows, *rows], column.is_tested)
                # If a rule's condition does not depend on the row, PostgreSQL decides it before it looks at the cursor.
                is_gate = column.is_tested and F.CURSOR in self.context
                items[column.name] = variant(value, f"({value}) + coalesce(t.v, 0) * 0") if is_gate else value
            elif column.name in ("s", "k"):
                items[column.name] = parameter(self.value(column, is_new=True))
            elif rows and self.chance(0.3):
                items[column.name] = self.of_number(column, f"abs({rows[0]}) % 5{' + 5' if column.is_unique else ' + 1'}")
            else:
                items[column.name] = self.new_key(column, is_one_row)
        if table.computed and self.chance(0.1):
            items[self.random.choice(table.computed).name] = "DEFAULT"
        return listed(f"{name} = {value}" for name, value in items.items())

    def by_key(self, table: Table) -> str:
        key = table.column("id")
        if self.in_loop:
            value = self.of_number(key, "i")
        elif key.family == "number" and self.chance(0.15):
            value = f"{self.random.randint(0, 3)} + 1"
        else:
            value = parameter(self.value(key, is_new=False))
        return f"t.id = {value}" + (optional(" AND t.k = 1") if table.has("k") else "")

    def condition(self, relation: Relation, avoided: str = "") -> str:
        random, table = self.random, relation.table
        column = random.choice([column for column in table.columns if column.name not in ("s", avoided)])
        first, second = (literal(column.value(number)) for number in random.sample(range(1, 5), 2))
        choice = random.random()
        if choice < 0.15:
            other = self.name(self.relation())
            text = random.choice([f"t.v IN (SELECT o.w FROM {other} o)", f"NOT EXISTS (SELECT FROM {other} o WHERE o.v = t.w)"])
        elif choice < 0.45:
            text = f"t.{column.name} IN ({first}, {second})"
        else:
            text = f"t.{column.name} {random.choice(['=', '>=', '<=', '<>', '>'])} {first}"
        return self.probe(relation, "t") + text

    def probe(self, relation: Relation, alias: str) -> str:
        """A condition that is true of every visible row, and that shows a hidden one in a notice or an error."""
        if not relation.hides(self.role) or not self.chance(0.5):
            return ""
        return optional(self.random.choice([f"leak({alias}.s) AND ", f"{alias}.s::int > 0 AND "]))

    def source(self, table: Table, may_repeat: bool) -> Source:
        random, key = self.random, table.column("id")
        if self.chance(0.5):
            numbers = random.sample(range(1, 7), random.randint(1, 4))
            numbers += numbers[:1] * (may_repeat and self.chance(0.15))
            cast = "::citext" * (key.family == "citext")
            rows = listed((f"({literal(key.value(number))}{cast}, {random.randint(1, 4)})" for number in numbers), "relation")
            # PostgreSQL computes with a single row while it plans, and so fails even if nothing joins with that row.
            return Source(f"(VALUES {rows}{variant('', ' OFFSET 0')}) src (a, b)", key.family)
        relation = self.relation()
        alike = [column for column in relation.table.columns if column.family == key.family and column.name != "s"]
        column = random.choice(alike or [relation.table.column("v")])
        where = optional(f" WHERE {self.condition(relation)}") if self.chance(0.5) else ""
        joined = optional(f" JOIN {self.name(self.relation())} j ON j.v = t.w") if self.chance(0.3) else ""
        if (joined or not column.is_unique) and not (may_repeat and self.chance(0.2)):
            query = f"SELECT t.{column.name}, min(t.v) FROM {self.name(relation)} t{joined}{where} GROUP BY 1"
        else:
            query = f"SELECT t.{column.name}, t.v FROM {self.name(relation)} t{joined}{where}"
        return Source(f"({query}{variant('', ' ORDER BY random()')}) src (a, b)", column.family, is_join=bool(joined))

    def match(self, name: str, table: Table, source: Source, more: Callable[[], str] = str, needed: str = "") -> str:
        """The condition of a join. Its variants give PostgreSQL other estimates, and so each order of the two sides.

        `needed` is true of all rows of the target that the statement does anything with.
        """
        self.features.add(F.JOIN)
        alike = [column.name for column in table.columns if column.family == source.family and column.name != "s"]
        column, other = ("v", "src.b") if not alike else (alike[0] if self.chance(0.7) else self.random.choice(alike), "src.a")
        condition = (condition := more()) and optional(f" AND {condition}", label=f"{len(self.writes)} condition")
        few_sources = variant("", " AND coalesce(src.b, 0) * 0 = 0")
        # A WITH query need not run if the other side of the join is empty.
        lazily = variant("", f" AND EXISTS (SELECT FROM {name} t WHERE t.{column} IS NOT NULL{condition}{needed})") if source.with_query else ""
        # Only the first part can be hashed, so each salt gives the hash table another order.
        key = "{}::numeric + {}" if table.column(column).family == "number" else "lower({}::text) || '{}'"
        equal = f"t.{column} = {other}"
        salted = [f"{key.format(f't.{column}', salt)} = {key.format(other, salt)} AND coalesce({equal}, false)" for salt in range(1, 7)]
        return f"{variant(equal, variant(*salted))}{few_sources}{lazily}{source.eagerly('AND')}{condition}"

    def inserted(self, table: Table) -> list[Column]:
        return [column for column in table.columns if column.is_required or column.name == "v" or self.chance(0.55)]

    def new_row(self, columns: list[Column], source: Source | None, collides: float) -> list[str]:
        items = []
        for column in columns:
            if column.name in ("v", "w"):
                items.append(
                    self.integer(["src.b"] if source else [], column.is_tested)
                    if source or self.chance(0.5)
                    else parameter(self.value(column, True))
                )
            elif source and column.is_unique:
                number = "ascii(lower(src.a)) % 96" if source.family in ("text", "citext") else "abs(src.a % 10)::int"
                items.append(self.of_number(column, number if self.chance(collides) else f"{number} + 4"))
            elif self.in_loop and column.is_unique:
                items.append(self.of_number(column, "i" if self.chance(collides) else "i + 4"))
            elif not source and column.clauses and self.chance(0.1):
                items.append("DEFAULT")
            else:
                items.append(parameter(self.value(column, is_new=not (column.is_unique and self.chance(collides)))))
        return items

    def columns(self, columns: list[Column], items: list[str]) -> str:
        label = f"{len(self.writes)} "
        return items[0] + "".join(
            optional(f", {item}", label=label + column.name) for column, item in zip(columns[1:], items[1:], strict=True)
        )

    def insert(self, relation: Relation, source: Source | None, is_upsert: bool) -> str:
        random, table = self.random, relation.table
        columns, collides = self.inserted(table), 0.5 * is_upsert
        if source or self.chance(0.3):
            source = source or self.source(table, may_repeat=is_upsert)
            self.features |= {F.JOIN} if source.is_join else set()
            limit = optional(" LIMIT 2") if self.chance(0.4) else ""
            row = self.columns(columns, self.new_row(columns, source, collides))
            rows = f"SELECT {row} FROM (SELECT * FROM {source.sql} WHERE a IS NOT NULL ORDER BY a, b{limit}) src"
        else:
            count = 1 if self.in_loop else random.choice([1, 1, 1, 2, 2, 3, 4])
            rows = "VALUES " + listed(f"({self.columns(columns, self.new_row(columns, None, collides))})" for _ in range(count))
        conflict = ""
        if is_upsert and F.INSTEAD_OF_TRIGGER in relation.features:
            conflict = " ON CONFLICT DO NOTHING"
        elif is_upsert and (not table.arbiters or self.chance(0.25)):
            conflict = f" ON CONFLICT {random.choice([*table.arbiters, ''])} DO NOTHING"
        elif is_upsert:
            where = optional(f" WHERE {random.choice(['t.v <> excluded.v', 't.v < 4'])}") if self.chance(0.3) else ""
            conflict = f" ON CONFLICT {random.choice(table.arbiters)} DO UPDATE SET {self.assignments(table, ['excluded.v'], True)}{where}"
        name = self.name(relation).replace("ONLY ", "")
        return f"INSERT INTO {name} AS t ({self.columns(columns, [column.name for column in columns])}) {rows}{optional(conflict)}"

    def update_or_delete(self, verb: F, relation: Relation, source: Source | None, cursor: str) -> str:
        table = relation.table
        if not source and self.chance(0.25):
            source = self.source(table, may_repeat=verb is F.DELETE)
        is_one_row = bool(cursor) or (not source and self.chance(0.75 if self.context & {F.LOOP, F.PIPELINE} else 0.35))
        if cursor:
            self.features |= {F.JOIN} if source else set()
            where = f" WHERE CURRENT OF {cursor}"
            # Which of several rows of the source is taken would be up to the plan.
            source = source and Source(f"(SELECT min(b) FROM {source.sql}) src (b){source.eagerly('JOIN (SELECT) one ON')}", "")
        elif source:
            where = f" WHERE {self.match(relation.name, table, source, lambda: self.condition(relation) if self.chance(0.25) else '')}"
        elif is_one_row:
            where = optional(f" WHERE {self.by_key(table)}{optional(f' AND {self.condition(relation)}') if self.chance(0.15) else ''}")
        else:
            condition = self.condition(relation) if self.chance(0.8) else ""
            in_order = f"coalesce({condition}, false) AND {IN_ORDER}"
            where = optional(f" WHERE {variant(condition, in_order)}") if condition else self.everywhere(relation)
        if verb is F.DELETE:
            return f"DELETE FROM {self.name(relation)} t{f' USING {source.sql}' if source else ''}{where}"
        assignments = self.assignments(table, ["src.b"] if source else [], is_one_row)
        return f"UPDATE {self.name(relation)} t SET {assignments}{f' FROM {source.sql}' if source else ''}{where}"

    def everywhere(self, relation: Relation) -> str:
        """PostgreSQL scans an index only for a condition. Policies for SELECT and some rules would tell that there is one."""
        table = relation.table
        if (self.role and table.policy_features) or any(F.RULE in features for features in table.event_features.values()):
            return ""
        return variant("", f" WHERE {IN_ORDER}")

    def merge(self, relation: Relation, source: Source | None, events: list[str]) -> str:
        random, table = self.random, relation.table
        source = source or self.source(table, may_repeat=True)
        clauses, guards = [], []
        for when, rows, chance in (("MATCHED", ["src.b"], 0.85), ("NOT MATCHED BY SOURCE", [], 0.2)):
            count = random.choice([1, 1, 2]) if self.chance(chance) else 0
            for number in range(count):
                guard = f" AND {random.choice(['t.v', 't.w', *rows])} {random.choice(['> 2', '< 3', '<> 1'])}"
                event = random.choice(["UPDATE", "UPDATE", "UPDATE", "DELETE", "DELETE", "DO NOTHING"])
                action = f"UPDATE SET {self.assignments(table, rows, False)}" if event == "UPDATE" else event
                guard = guard if number + 1 < count or self.chance(0.2) else ""
                clauses.append(f"WHEN {when}{guard} THEN {action}")
                is_of_target = when == "MATCHED" and guard.startswith(" AND t.")
                guards += [guard.removeprefix(" AND ") if is_of_target else "true"] * (when != "MATCHED" or event != "DO NOTHING")
                events.append(event)
        if not clauses or self.chance(0.6):
            columns = self.inserted(table)
            names, row = (
                self.columns(columns, [column.name for column in columns]),
                self.columns(columns, self.new_row(columns, source, 0.6)),
            )
            clauses.append(f"WHEN NOT MATCHED{optional(' AND src.a IS NOT NULL')} THEN INSERT ({names}) VALUES ({row})")
            events.append("INSERT")
        # One row that is taken for a million, so that PostgreSQL hashes the target and keeps the order of the source.
        large = variant("", "".join(f" CROSS JOIN regexp_split_to_table('a', 'b') many{number}" for number in range(2)))
        needed = f" AND ({' OR '.join(guards)})" if guards and "INSERT" not in events else ""
        on = self.match(relation.name, table, source, needed=needed)
        return f"MERGE INTO {self.name(relation)} t USING {source.sql}{large} ON {on} {listed(clauses, 'clauses')}"

    def returning(self, verb: F, relation: Relation) -> str:
        self.features.add(F.RETURNING)
        items = [self.random.choice(["t.*", "t.id, t.v"])]
        items += ["old.v, new.v"] * self.chance(0.2) + ["merge_action()"] * (verb is F.MERGE)
        items += [f"({self.integer(['t.v'])})::int"] * self.chance(0.25)
        items += ["t.tableoid::regclass"] * (F.VIEW not in relation.features and verb is not F.MERGE and self.chance(0.15))
        return optional(f" RETURNING {listed(items)}")

    def change(self, verb: F, relation: Relation, source: Source | None = None, returning: str | None = None, cursor: str = "") -> str:
        """`returning` is the clause, or None for a random one."""
        events: list[str] = []
        if verb in (F.INSERT, F.UPSERT):
            sql = self.insert(relation, source, verb is F.UPSERT)
        elif verb is F.MERGE:
            sql = self.merge(relation, source, events)
        else:
            sql = self.update_or_delete(verb, relation, source, cursor)
        self.features |= {F.RETURNING} if returning else set()
        if returning is None:
            returning = self.returning(verb, relation) if self.chance(0.35 if self.may_return(verb, relation) else REFUSED) else ""
        self.record(verb, relation, events)
        return sql + returning

    def may_return(self, verb: F, relation: Relation) -> bool:
        return f"{verb.name} RETURNING" not in relation.table.rewritten

    def statement(self, returns: bool = True, cursor: tuple[str, Relation] | None = None) -> tuple[str, str]:
        """Its kind and its text. In PL/pgSQL it must not return rows. With a cursor it changes the cursor's row."""
        if self.chance(0.25):
            return "WITH", self.with_queries(returns, cursor)
        verb = self.random.choice([F.UPDATE, F.UPDATE, F.DELETE] if cursor else VERBS)
        name, relation = cursor or ("", self.target(verb))
        if not returns and self.may_return(verb, relation) and self.chance(0.2):
            sql = self.change(verb, relation, returning=" RETURNING t.id::text, t.v", cursor=name)
            return verb.name, f"FOR a_row IN {sql} LOOP INSERT INTO log (entry) VALUES (concat('returned | ', a_row)); END LOOP"
        return verb.name, self.change(verb, relation, returning=None if returns else "", cursor=name)

    def with_queries(self, returns: bool, cursor: tuple[str, Relation] | None) -> str:
        random, outer = self.random, self.context
        queries: list[str] = []
        sources: list[Source] = []
        is_volatile = self.chance(0.45)
        writers = random.choice([0, 1, 1, 2] if is_volatile else [1, 1, 2])
        shared = ({F.VOLATILE_WITH} if is_volatile else set()) | ({F.WRITING_WITH} if writers else set())
        self.context = outer - {F.CURSOR} | shared

        def add(query: str, family: str, how: str = "") -> None:
            name = f"c{len(queries)}"
            queries.append(f"{name} (a, b) AS {how}({query})")
            sources.append(Source(f"(SELECT * FROM {name} ORDER BY a, b) src", family, with_query=name))

        count = is_volatile + writers
        is_query = returns and not cursor and writers > 0 and self.chance(0.35)
        read_by_main = None if writers and self.chance(0.2) else random.choice([*range(count), count - 1])
        reads = self.readings(count, set(range(count)) if is_query else {read_by_main})

        if is_volatile:
            call = random.choice([*self.schema.volatile, "noted(x)"])
            add(f"SELECT x, {call} FROM generate_series(1, {random.randint(1, 3)}) x", "number", random.choice(["", "MATERIALIZED "]))
        for _ in range(writers):
            verb = random.choice(VERBS)
            relation = self.target(verb, has_with=True, is_nested=True)
            column = random.choice([column for column in relation.table.columns if column.name == "id" or column.is_reference])
            source = sources[reads[len(queries)]] if len(queries) in reads else None
            add(self.change(verb, relation, source, f" RETURNING t.{column.name}, t.v"), column.family)
        self.context = outer | shared
        if is_query:
            main = listed([f"SELECT {number}, a::text, b FROM {source.sql}" for number, source in enumerate(sources)], "union")
        else:
            verb = random.choice([F.UPDATE, F.DELETE] if cursor else VERBS)
            name, relation = cursor or ("", self.target(verb, has_with=True))
            source = None if read_by_main is None else sources[read_by_main]
            main = self.change(verb, relation, source, None if returns else "", name)
        self.context = outer
        return f"{optional(f'WITH {listed(queries)} ')}{main}"

    def readings(self, count: int, needed: set[int | None]) -> dict[int, int]:
        """Which earlier WITH query each one reads. It is one that the main statement needs, so that it runs before that."""
        reads = {}
        for reader in reversed(range(1, count)):
            earlier = [number for number in range(reader) if reader in needed or number in needed]
            if earlier and self.chance(0.8):
                reads[reader] = self.random.choice(earlier)
                needed = needed | {reads[reader]}
        return reads

    def copy(self) -> tuple[str, str]:
        """The statement and its data."""
        relation = self.target(F.COPY)
        columns = self.inserted(relation.table)
        rows = [[self.value(column, is_new=True) or "\\N" for column in columns] for _ in range(self.random.randint(1, 4))]
        # A volatile condition makes PostgreSQL write row by row, where it otherwise buffers the rows of each partition.
        where = optional(" WHERE v <> 2" + variant("", " AND random() >= 0")) if self.chance(0.15) else variant("", " WHERE random() >= 0")
        self.record(F.COPY, relation)
        name = self.name(relation).replace("ONLY ", "")
        return f"COPY {name} ({', '.join(column.name for column in columns)}) FROM STDIN{where}", listed(map("\t".join, rows), "lines")

    def truncate(self) -> str:
        relation = self.relation(views=0)
        self.record(F.TRUNCATE, relation)
        restart = optional(" RESTART IDENTITY") if self.chance(0.05 if self.role else 0.4) else ""
        return f"TRUNCATE {self.name(relation)}{restart}{optional(' CASCADE') if self.chance(0.9) else ''}"

    def query(self) -> str:
        """A query that tries to see hidden rows."""
        hiding = [relation for relation in self.schema.relations if relation.hides(self.role)]
        if not hiding:
            return f"SELECT * FROM {self.name(self.relation())} t"
        relation = self.random.choice(hiding)
        name, other = self.name(relation), self.name(self.random.choice([relation, self.relation()]))
        groups = f"SELECT s::int AS v, count(*) AS n FROM {name} GROUP BY 1"
        return self.random.choice(
            [
                f"SELECT t.id, t.s FROM {name} t WHERE {self.condition(relation)}",
                f"SELECT t.id, o.id FROM {other} o JOIN {name} t ON t.s::int = o.v AND leak(t.s)",
                f"SELECT o.id FROM {other} o WHERE o.v IN (SELECT t.s::int FROM {name} t WHERE leak(t.s))",
                f"SELECT o.v, g.n FROM (SELECT v FROM {other} ORDER BY v LIMIT 1) o LEFT JOIN ({groups}) g ON g.v = o.v",
            ]
        )
