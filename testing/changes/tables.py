"""Random tables with their constraints and foreign keys, and rows that satisfy them.

Every table has a key `id`, the integers `v` and `w`, and the text `s`. Values are the numbers 1 to 9, written as the column's
type needs, so that they collide.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from random import Random

from features import F
from markup import listed, literal, optional
from model import SECRET, SEQUENCE_START, Definition, Row

EVENTS = ["INSERT", "UPDATE", "DELETE"]
# The types of one family can be compared with and assigned to each other.
FAMILIES = {
    "number": ["int", "int", "bigint", "smallint", "small", "numeric"],
    "text": ["text", "varchar(3)", "varchar(8)", "code"],
    "citext": ["citext"],
    "range": ["int4range"],
}
DOMAINS = {"small": "int CHECK (VALUE < 50)", "code": "varchar(4) CHECK (VALUE <> 'i')"}
ACTIONS = {"NO ACTION": F.NO_ACTION, "RESTRICT": F.RESTRICT, "CASCADE": F.CASCADE, "SET NULL": F.SET_NULL, "SET DEFAULT": F.SET_DEFAULT}
# Foreign keys as (child, parent). Random ones are added to these.
SHAPES = [
    [(1, 0)],
    [(1, 0), (2, 1)],
    [(1, 0), (2, 1), (3, 2)],
    [(1, 0), (2, 0), (2, 1)],
    [(1, 0), (2, 0), (3, 1), (3, 2)],
    [(1, 0), (2, 1), (2, 0)],
    [(1, 0), (0, 1), (2, 1)],
    [(0, 0), (1, 0), (2, 0)],
]


@dataclass
class Column:
    name: str
    type: str = "int"
    clauses: str = ""
    is_required: bool = False
    is_unique: bool = False
    is_reference: bool = False
    # Whether a rule puts the assigned expression into a WHERE clause or a join, where the plan decides how often it is computed.
    is_tested: bool = False

    @property
    def family(self) -> str:
        return next(family for family, types in FAMILIES.items() if self.type in types)

    def value(self, number: int) -> str:
        if self.family == "range":
            return f"[{2 * number},{2 * number + 2})"
        return str(number) if self.family == "number" else chr(ord("a") + number - 1)

    def definition(self) -> str:
        return f"{self.name} {optional(self.type, 'int') if self.type in FAMILIES['number'][2:] else self.type}{self.clauses}"


@dataclass(eq=False)
class Table:
    name: str
    # Those that statements assign. The identity column `n` and the generated column `g` are not among them.
    columns: list[Column]
    key: list[str]
    has_key: bool = True
    computed: list[Column] = field(default_factory=list)
    children: list[str] = field(default_factory=list)
    foreign_keys: list["ForeignKey"] = field(default_factory=list)
    referenced_by: list["ForeignKey"] = field(default_factory=list)
    # What ON CONFLICT can name.
    arbiters: list[str] = field(default_factory=list)
    features: set[F] = field(default_factory=set)
    event_features: dict[str, set[F]] = field(default_factory=lambda: defaultdict(set))
    policy_features: dict[str, set[F]] = field(default_factory=lambda: defaultdict(set))
    # The events for which a rule makes several statements of one, or drops its RETURNING.
    rewritten: set[str] = field(default_factory=set)
    # Whether it has a DO INSTEAD rule for UPDATE whose condition reads OLD.
    spares_by_old_row: bool = False
    has_reordered_partition: bool = False
    triggers: list[str] = field(default_factory=list)
    has_secrets: bool = False

    def column(self, name: str) -> Column:
        return next(column for column in self.columns if column.name == name)

    def has(self, name: str) -> bool:
        return any(column.name == name for column in self.columns)


@dataclass(eq=False)
class ForeignKey:
    child: Table
    columns: list[str]
    parent: Table
    referenced: list[str]


def deferral(random: Random, chance: float) -> str:
    if random.random() >= chance:
        return ""
    return random.choice([" DEFERRABLE", " DEFERRABLE INITIALLY DEFERRED", " DEFERRABLE INITIALLY DEFERRED"])


class Tables:
    def __init__(self, random: Random) -> None:
        self.random = random
        self.definitions: list[Definition] = []
        self.sequences = ["numbers"]
        edges = list(random.choice(SHAPES))
        count = max(max(edge) for edge in edges) + 1
        count += count < 4 and self.chance(0.4)
        if self.chance(0.3):
            edges.append((random.randrange(count), random.randrange(count)))
        family = random.choice(["number", "number", "number", "text", "citext"])
        self.tables = [self.table(f"t{number}", family) for number in range(count)]
        keys = [self.foreign_key(self.tables[child], self.tables[parent]) for child, parent in edges]
        for table in self.tables:
            self.create(table)
        self.definitions += keys
        self.note_shapes()

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def table(self, name: str, family: str) -> Table:
        random = self.random
        family = family if self.chance(0.65) else random.choice(["number", "text", "citext"])
        table = Table(name, [Column("id", random.choice(FAMILIES[family]), is_required=True, is_unique=True)], ["id"])
        if self.chance(0.25):
            table.columns.append(Column("k", random.choice(["int", "smallint"]), is_required=True))
            table.key.append("k")
        table.features |= random.choice([{F.PARTITIONS}, {F.INHERITANCE}, set(), set(), set()])
        if self.chance(0.5):
            table.columns.append(Column("u", random.choice(FAMILIES[random.choice([family, "number"])]), is_unique=True))
        if self.chance(0.25):
            table.columns.append(Column("e", "int4range", is_unique=True))
        default = random.choice(["", "", "2", "nextval('numbers')", "noted(3)"])
        table.features |= {F.DEFAULT} if default else set()
        table.columns += [Column("v"), Column("w", clauses=optional(default and f" DEFAULT {default}"))]
        table.columns.append(Column("s", "text", optional(" DEFAULT '1'")))
        if self.chance(0.25):
            when = random.choice(["ALWAYS", "BY DEFAULT"])
            table.computed.append(Column("n", clauses=f" GENERATED {when} AS IDENTITY (START {SEQUENCE_START})"))
            table.features.add(F.IDENTITY)
            self.sequences.append(f"{name}_n_seq")
        if self.chance(0.3):
            expression = random.choice(["v * 2", "v + length(id::text)", "coalesce(v, 0) + 1"])
            table.computed.append(Column("g", random.choice(["int", "small"]), f" GENERATED ALWAYS AS ({expression}) STORED"))
            table.features.add(F.GENERATED)
        return table

    def foreign_key(self, child: Table, parent: Table) -> Definition:
        random = self.random
        by_unique = parent.has("u") and F.PARTITIONS not in parent.features and self.chance(0.4)
        referenced = ["u"] if by_unique else parent.key
        columns = [self.reference(child, parent, parent.column(name), len(referenced) == 1) for name in referenced]
        key = ForeignKey(child, [column.name for column in columns], parent, referenced)
        child.foreign_keys.append(key)
        parent.referenced_by.append(key)
        actions = {event: random.choice([*ACTIONS, "CASCADE", "CASCADE"]) for event in ("UPDATE", "DELETE")}
        clauses = optional(" MATCH FULL") if len(columns) > 1 and self.chance(0.3) else ""
        for event, action in actions.items():
            parent.event_features[event].add(ACTIONS[action])
            some = len(columns) > 1 and event == "DELETE" and action.startswith("SET") and self.chance(0.4)
            clauses += optional(f" ON {event} {action}{f' ({columns[0].name})' if some else ''}")
        deferred = deferral(random, 0.3)
        shared = {
            F.DEFERRED_FOREIGN_KEY: bool(deferred),
            F.COMPOSITE_FOREIGN_KEY: len(columns) > 1,
            F.MIXED_KEY_TYPES: any(column.type != parent.column(name).type for column, name in zip(columns, referenced, strict=True)),
        }
        for table in (child, parent):
            table.features |= {feature for feature, holds in shared.items() if holds}
        own, theirs = ", ".join(key.columns), ", ".join(referenced)
        only = {table: f"{'' if F.PARTITIONS in table.features else 'ONLY '}{table.name}" for table in (child, parent)}
        return Definition(
            f"ALTER TABLE {child.name} ADD FOREIGN KEY ({own}) REFERENCES {parent.name} ({theirs}){clauses}{optional(deferred)}",
            orphans=f"SELECT {own} FROM {only[child]} WHERE ({own}) IS NOT NULL EXCEPT SELECT {theirs} FROM {only[parent]}",
        )

    def reference(self, child: Table, parent: Table, referenced: Column, may_be_unique: bool) -> Column:
        # A key that is itself a reference passes ON UPDATE CASCADE on. Rows are made in the order of the tables.
        if may_be_unique and parent.name < child.name and self.chance(0.3):
            for column in child.columns:
                if column.is_unique and not column.is_reference and column.family == referenced.family and column.type != "numeric":
                    column.is_reference = True
                    return column
        # PostgreSQL has no foreign key from numeric to an integer.
        types = [name for name in FAMILIES[referenced.family] if name != "numeric"]
        column = Column(
            f"r{sum(c.name[0] == 'r' for c in child.columns)}", self.random.choice([referenced.type, *types]), is_reference=True
        )
        if self.chance(0.5):
            column.clauses += optional(f" DEFAULT {literal(column.value(self.random.choice([1, 1, 2])))}")
        if may_be_unique and parent.name < child.name and self.chance(0.15):
            column.is_required = True
            column.clauses += optional(" NOT NULL")
        child.columns.insert(-3, column)
        return column

    def create(self, table: Table) -> None:
        random, name, key = self.random, table.name, ", ".join(table.key)
        columns = [column.definition() for column in table.columns + table.computed]
        constraints = []
        table.has_key = bool(table.referenced_by) or self.chance(0.85)
        if table.has_key:
            deferred = "" if table.referenced_by else deferral(random, 0.25)
            constraints.append(f"{'PRIMARY KEY' if self.chance(0.9) else 'UNIQUE'} ({key}){optional(deferred)}")
            table.features |= {F.DEFERRABLE_UNIQUE} if deferred else set()
            table.arbiters += [] if deferred else [f"({key})"]
        types = {column.type for column in table.columns + table.computed}
        table.features |= ({F.CITEXT} if "citext" in types else set()) | ({F.DOMAIN} if types & DOMAINS.keys() else set())
        method = random.choice(["LIST", "RANGE", "HASH"] if table.column("id").type == "int" else ["LIST", "RANGE"])
        partitioning = f" PARTITION BY {method} (id)" if F.PARTITIONS in table.features else ""
        self.define(f"CREATE TABLE {name} ({listed(columns + constraints)}){optional(partitioning)}")
        if partitioning:
            self.partitions(table, method, columns)
        if F.INHERITANCE in table.features:
            table.children.append(f"{name}_child")
            self.define(f"CREATE TABLE {name}_child ({listed(['extra int DEFAULT 7', f'PRIMARY KEY ({key})'])}) INHERITS ({name})")
            if F.IDENTITY in table.features:
                self.define(f"ALTER TABLE {name}_child ALTER n SET DEFAULT 0")
        self.constrain(table)

    def define(self, sql: str) -> None:
        self.definitions.append(Definition(sql, after_rows=False))

    def partitions(self, table: Table, method: str, columns: list[str]) -> None:
        def values(*numbers: int) -> str:
            return ", ".join(literal(table.column("id").value(number)) for number in numbers)

        bounds = {
            "LIST": [f"FOR VALUES IN ({values(1, 3, 5, 7)})", self.random.choice(["DEFAULT", f"FOR VALUES IN ({values(2, 4, 6, 8)})"])],
            "RANGE": [f"FOR VALUES FROM (MINVALUE) TO ({values(3)})", f"FOR VALUES FROM ({values(3)}) TO ({values(6)})", "DEFAULT"],
            "HASH": [f"FOR VALUES WITH (MODULUS 2, REMAINDER {remainder})" for remainder in (0, 1)],
        }[method]
        for number, bound in enumerate(bounds):
            name = f"{table.name}_p{number}"
            table.children.append(name)
            if F.IDENTITY not in table.features and self.chance(0.25):
                table.has_reordered_partition = True
                moved = [f"{columns[0]} NOT NULL", *(f"{text} NOT NULL" if text.startswith("k ") else text for text in columns[1:])]
                self.define(f"CREATE TABLE {name} ({listed(reversed(moved))})")
                self.define(f"ALTER TABLE {table.name} ATTACH PARTITION {name} {bound}")
            else:
                self.define(f"CREATE TABLE {name} PARTITION OF {table.name} {bound}")

    def constrain(self, table: Table) -> None:
        random = self.random
        # A constraint of the whole partitioned table would have to include `id`.
        holder = random.choice(table.children) if F.PARTITIONS in table.features else table.name
        if table.has("u"):
            is_referenced = any(key.referenced == ["u"] for key in table.referenced_by)
            deferred = "" if is_referenced else deferral(random, 0.5)
            table.features |= {F.UNIQUE, F.DEFERRABLE_UNIQUE} if deferred else {F.UNIQUE}
            partial = "" if is_referenced or deferred or self.chance(0.6) else " WHERE v > 1"
            if partial:
                self.define(f"CREATE UNIQUE INDEX ON {holder} (u){partial}")
            else:
                self.define(f"ALTER TABLE {holder} ADD UNIQUE (u){optional(deferred)}")
            table.arbiters += [f"(u){partial}"] if holder == table.name and not deferred else []
        if table.has("e"):
            table.features.add(F.EXCLUSION)
            self.define(f"ALTER TABLE {holder} ADD EXCLUDE USING gist (e WITH &&){optional(deferral(random, 0.3))}")
        if self.chance(0.35):
            table.features.add(F.CHECK)
            self.define(f"ALTER TABLE {table.name} ADD CHECK ({random.choice(['v < 5', 'v + w < 9', 'v > 0', 'w <> 5'])})")
        for column in table.columns:
            if (column.is_reference or column.name == "v") and self.chance(0.3):
                self.define(f"CREATE INDEX ON {table.name} ({column.name})")

    def note_shapes(self) -> None:
        def paths(path: list[Table]) -> list[list[Table]]:
            children = [key.child for key in path[-1].referenced_by] if path[-1] not in path[:-1] else []
            return [path, *(longer for child in children for longer in paths([*path, child]))]

        for table in self.tables:
            found = paths([table])
            simple = [path for path in found if len(set(path)) == len(path)]
            for path in found:
                shapes = {
                    F.CYCLE: len(path) > 1 and path[-1] is table,
                    F.CHAIN: len(path) > 2 and path in simple,
                    F.DIAMOND: path in simple and sum(other[-1] is path[-1] for other in simple) > 1,
                }
                for member in path:
                    member.features |= {feature for feature, holds in shapes.items() if holds}


Numbers = dict[str, int | None]


def rows(tables: list[Table], random: Random) -> tuple[Row, ...]:
    made: dict[Table, list[Numbers]] = {}
    for table in tables:
        made[table] = [own_values(table, number, random) for number in range(1, 5) if number == 1 or random.random() < 0.85]
        for key in table.foreign_keys:
            column = table.column(key.columns[0])
            if column.is_unique:
                known = [row[key.referenced[0]] for row in made[key.parent]]
                made[table] = [row for row in made[table] if row[column.name] in known or row[column.name] is None]
    for table in tables:
        for key in table.foreign_keys:
            parents = [row for row in made[key.parent] if all(row[name] for name in key.referenced)]
            column = table.column(key.columns[0])
            for row in [] if column.is_unique else made[table]:
                # Later rows are referenced less often, so that some can be deleted whatever the action.
                parent = random.choice(parents[: random.randint(2, 4)]) if column.is_required or random.random() < 0.8 else {}
                row.update({own: parent.get(theirs) for own, theirs in zip(key.columns, key.referenced, strict=True)})
    result = [written(table, table.name, row, random) for table in tables for row in made[table]]
    for table in tables:
        for number in sorted(random.sample(range(1, 7), 2)) if F.INHERITANCE in table.features else []:
            references = {column.name: 1 for column in table.columns if column.name[0] == "r"}
            result.append(written(table, table.children[0], {**own_values(table, number, random), **references}, random))
    return tuple(result)


def own_values(table: Table, number: int, random: Random) -> Numbers:
    """The row with the number 1 is in every table and has no NULL in a key, so there is always a row to refer to."""
    unique = {name: number if number == 1 or random.random() < 0.85 else None for name in "ue" if table.has(name)}
    return {"id": number, "k": random.choice([1, 1, 1, 2]), "v": random.randint(1, 4), "w": random.randint(1, 4)} | unique


def written(table: Table, into: str, numbers: Numbers, random: Random) -> Row:
    values = {column.name: column.value(number) if (number := numbers.get(column.name)) else None for column in table.columns}
    values["s"] = SECRET + table.name if table.has_secrets and random.random() < 0.25 else str(random.randint(1, 3))
    if F.IDENTITY in table.features:
        values["n"] = str(numbers["id"])
    return Row(into, tuple(values.items()))
