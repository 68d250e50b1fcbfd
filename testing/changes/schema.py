"""A random schema: the tables of tables.py with functions, triggers, rules, views and policies.

Triggers, rules and functions append to the table `log`. An entry is `event | row | what else was seen`.
No definition copies the column `s` into another table's, so a secret stays in its own table.
"""

from dataclasses import dataclass, field
from random import Random

from features import F
from markup import listed, literal, optional
from model import BEFORE_STATEMENT, ROLES, SEQUENCE_START, Definition
from tables import DOMAINS, EVENTS, Table, Tables, deferral

COMMON = [
    *(f"CREATE DOMAIN {name} AS {body}" for name, body in DOMAINS.items()),
    f"CREATE SEQUENCE numbers START {SEQUENCE_START}",
    "CREATE TABLE log (n bigserial PRIMARY KEY, entry text)",
    "CREATE FUNCTION noted(x int) RETURNS int LANGUAGE plpgsql AS $$BEGIN INSERT INTO log (entry) VALUES (concat('noted | ', x)); RETURN x; END$$",
    "CREATE FUNCTION leak(x text) RETURNS boolean LANGUAGE plpgsql STABLE COST 0.001 AS $$BEGIN RAISE NOTICE 'saw %', x; RETURN true; END$$",
    "CREATE VIEW members (who, v) AS VALUES ('ann', 1), ('ann', 2), ('ann', 3), ('bob', 2), ('bob', 3), ('bob', 4), ('bob', 1), ('bob', 5)",
    "CREATE FUNCTION is_shown(s text) RETURNS boolean LANGUAGE plpgsql STABLE AS $$BEGIN RETURN length(s) < 3; END$$",
]
# Each holds for the values of `s` that statements write, and for no secret.
SHOWN = {
    "length(s) < 3": set(),
    "s IN (SELECT m.v::text FROM members m WHERE who = current_user)": {F.POLICY_SUBQUERY},
    "is_shown(s)": {F.POLICY_FUNCTION},
}


@dataclass(eq=False)
class Relation:
    """A name under which statements reach the rows of a table."""

    name: str
    table: Table
    features: set[F] = field(default_factory=set)
    applies_policies: bool = False
    is_barrier: bool = False
    is_barrier_over_trigger: bool = False

    def hides(self, role: str) -> bool:
        # PostgreSQL itself drops the barrier of a view that is written through another view's INSTEAD OF trigger.
        return F.INSTEAD_OF_TRIGGER not in self.features and (self.is_barrier or (self.applies_policies and bool(role)))


class Schema:
    def __init__(self, seed: int) -> None:
        self.random = Random(f"schema {seed}")
        made = Tables(self.random)
        self.tables, self.sequences, self.chance = made.tables, made.sequences, made.chance
        self.definitions = [Definition(sql, after_rows=False) for sql in COMMON] + made.definitions
        self.relations: list[Relation] = []
        # The calls of volatile functions that return an integer, and the names of procedures with a standard body.
        self.volatile = ["noted(2)", "nextval('numbers')::int"]
        self.procedures: list[tuple[str, Table]] = []
        for table in self.tables:
            self.functions(table)
        for table in self.tables:
            if self.chance(0.4):
                self.policies(table)
            self.relations.append(Relation(table.name, table, applies_policies=bool(table.policy_features)))
            for _ in range(self.random.choice([0, 0, 1, 2, 3, 4])):
                self.trigger(table)
            for number in range(self.random.choice([0, 0, 0, 0, 0, 1, 2, 3])):
                self.rule(table, f"rule{number}")
            if self.chance(0.6):
                self.views(self.relations[-1])
        for objects in ("TABLES", "SEQUENCES"):
            self.define(f"GRANT ALL ON ALL {objects} IN SCHEMA app TO {', '.join(ROLES)}")

    def define(self, sql: str) -> None:
        self.definitions.append(Definition(sql))

    def some_key(self, table: Table) -> str:
        return literal(table.column("id").value(self.random.randint(1, 4)))

    def functions(self, table: Table) -> None:
        name = table.name
        if self.chance(0.5):
            query = f"SELECT (count(*) + coalesce(sum(v), 0))::int % 4 + 1 FROM {name}"
            body = self.random.choice([f"sql AS $${query}$$", f"plpgsql AS $$BEGIN RETURN ({query}); END$$", f"sql RETURN ({query})"])
            self.define(f"CREATE FUNCTION seen_{name}() RETURNS int LANGUAGE {body}")
            self.volatile.append(f"seen_{name}()")
        if self.chance(0.25):
            change = f"UPDATE {name} SET v = v % 4 + 1 WHERE id = {self.some_key(table)}"
            self.define(f"CREATE FUNCTION bump_{name}() RETURNS int LANGUAGE plpgsql AS $$BEGIN {change}; RETURN 1; END$$")
            self.volatile.append(f"bump_{name}()")
        if self.chance(0.25):
            change = self.random.choice([f"UPDATE {name} SET w = x WHERE v < 3", f"DELETE FROM {name} WHERE v = x"])
            self.define(f"CREATE PROCEDURE change_{name}(x int) LANGUAGE sql BEGIN ATOMIC {change}; END")
            self.procedures.append((f"change_{name}", table))

    def side_effect(self, row: str, other: Table) -> str:
        key, k = literal(other.column("id").value(8)), other.has("k")
        absent = f"NOT EXISTS (SELECT FROM {other.name} o WHERE o.id = {key})"
        return self.random.choice(
            [
                f"UPDATE {other.name} SET v = {row}.v WHERE id = {self.some_key(other)}",
                f"UPDATE {other.name} SET v = v % 4 + 1 WHERE v = {row}.v",
                f"DELETE FROM {other.name} WHERE id = {self.some_key(other)}",
                f"INSERT INTO {other.name} (id{', k' * k}, v) SELECT {key}{', 1' * k}, {row}.v WHERE {absent}",
            ]
        )

    def trigger(self, table: Table) -> None:
        random = self.random
        kind = random.choice(
            [*[F.BEFORE_ROW_TRIGGER, F.AFTER_ROW_TRIGGER] * 2, F.STATEMENT_TRIGGER, F.CONSTRAINT_TRIGGER, F.TRANSITION_TABLE]
        )
        # PostgreSQL leaves the generated columns of such a partition NULL in a transition table.
        if kind is F.TRANSITION_TABLE and table.has_reordered_partition and F.GENERATED in table.features:
            kind = F.STATEMENT_TRIGGER
        # The triggers of foreign keys are named RI_ConstraintTrigger_…, which sorts between these.
        name = f"{random.choice('AAaz')}{len(table.triggers)}_{table.name}"
        table.triggers.append(name)
        is_row = kind not in (F.STATEMENT_TRIGGER, F.TRANSITION_TABLE)
        on = random.choice(table.children) if is_row and table.children and self.chance(0.2) else table.name
        events = [event for event in EVENTS if self.chance(0.75)] or ["UPDATE"]
        events += ["TRUNCATE"] * (kind is F.STATEMENT_TRIGGER)
        before = kind is F.BEFORE_ROW_TRIGGER or (kind is F.STATEMENT_TRIGGER and self.chance(0.5))
        clauses, seen = "", "OLD, ' | ', NEW" if is_row else "' | '"
        if kind is F.TRANSITION_TABLE:
            events = [random.choice(EVENTS)]
            sides = {"INSERT": ["NEW"], "UPDATE": ["OLD", "NEW"], "DELETE": ["OLD"]}[events[0]]
            clauses = " REFERENCING " + " ".join(f"{side} TABLE AS {side.lower()}_rows" for side in sides)
            seen += "".join(f", (SELECT string_agg(x::text, ' ' ORDER BY x::text) FROM {side.lower()}_rows x)" for side in sides)
        elif kind is F.CONSTRAINT_TRIGGER:
            clauses = optional(deferral(random, 0.8))
        clauses += f" FOR EACH {'ROW' if is_row else 'STATEMENT'}"
        conditions = ["NEW.v > 1"] * ("DELETE" not in events) + ["OLD.v <> 2"] * ("INSERT" not in events)
        conditions += ["OLD.v IS DISTINCT FROM NEW.v"] * (events == ["UPDATE"])
        if is_row and conditions and self.chance(0.4):
            clauses += optional(f" WHEN ({random.choice(conditions)})")
        of = optional(f" OF {random.choice(['id', 'v', 'id, v'])}") if kind is not F.TRANSITION_TABLE and self.chance(0.15) else ""
        self.trigger_function(name, self.trigger_body(table, BEFORE_STATEMENT * (before and not is_row) + name, kind, seen))
        self.define(
            f'CREATE {"CONSTRAINT " * (kind is F.CONSTRAINT_TRIGGER)}TRIGGER "{name}" {"BEFORE" if before else "AFTER"} '
            f"{' OR '.join(event + of * (event == 'UPDATE') for event in events)} ON {on}{clauses} EXECUTE FUNCTION {name.lower()}()"
        )
        for event in events:
            table.event_features[event] |= {kind, F.TRIGGER_BEFORE_FOREIGN_KEYS} if is_row and not before and name < "RI" else {kind}

    def trigger_body(self, table: Table, name: str, kind: F, seen: str) -> list[str]:
        random = self.random
        related = [table, *(key.child for key in table.referenced_by), *(key.parent for key in table.foreign_keys)]
        if self.chance(0.45):
            seen += optional(f", ' sees ', (SELECT concat(count(*), '/', sum(v)) FROM {random.choice(related).name})")
        body = [f"INSERT INTO log (entry) VALUES (concat('{name} ', TG_OP, ' | ', {seen}));"]
        if kind is F.BEFORE_ROW_TRIGGER and self.chance(0.6):
            effect = random.choice(
                [
                    "IF TG_OP <> 'DELETE' THEN NEW.v := NEW.v % 4 + 1; END IF;",
                    "IF TG_OP <> 'DELETE' THEN NEW.v := coalesce(OLD.v, 2); END IF;",
                    "IF coalesce(NEW.v, OLD.v) = 2 THEN RETURN NULL; END IF;",
                    f"IF NEW.v = 3 THEN NEW.id := {literal(table.column('id').value(random.randint(4, 7)))}; END IF;",
                ]
            )
            # A trigger that touches no table may be run on a batch of rows.
            body = [effect] if self.chance(0.4) else [*body, effect]
        is_row = kind not in (F.STATEMENT_TRIGGER, F.TRANSITION_TABLE)
        if is_row and self.chance(0.1):
            body.append("IF NEW.v = 4 THEN RAISE 'refused'; END IF;")
        if is_row and self.chance(0.25):
            # A deferred trigger always runs at depth 1, so the length of the log is what ends its recursion.
            guard = "(SELECT count(*) FROM log) < 12" if kind is F.CONSTRAINT_TRIGGER else "pg_trigger_depth() < 2"
            if kind is not F.CONSTRAINT_TRIGGER or self.chance(0.3):
                body.append(f"IF {guard} THEN {self.side_effect(random.choice(['OLD', 'NEW']), random.choice(related))}; END IF;")
        return body

    def trigger_function(self, name: str, body: list[str]) -> None:
        statements = "".join(optional(f"{statement} ") for statement in body)
        definer = optional(" SECURITY DEFINER") if self.chance(0.2) else ""
        self.define(
            f"CREATE FUNCTION {name.lower()}() RETURNS trigger LANGUAGE plpgsql{definer} AS $$BEGIN {statements}"
            "IF TG_OP = 'DELETE' THEN RETURN OLD; END IF; RETURN NEW; END$$"
        )

    def rule(self, table: Table, name: str) -> None:
        random = self.random
        event = random.choice(EVENTS)
        row = "OLD" if event == "DELETE" else "NEW" if event == "INSERT" else random.choice(["OLD", "NEW"])
        condition = f" WHERE {row}.v {random.choice(['= 2', '> 3'])}"
        note = f"INSERT INTO log (entry) VALUES (concat('{name} {table.name} | ', {row}.id, ' | ', {row}.v))"
        # Rules only write later tables, since PostgreSQL refuses a cycle of rules.
        later = [other for other in self.tables if other.name > table.name]
        actions = [f" DO ALSO {note}", f"{optional(condition)} DO ALSO {note}", f"{condition} DO INSTEAD {note}"]
        actions += [f"{condition} DO INSTEAD NOTHING"] * 3
        if later:
            other = random.choice(later)
            effect = f"UPDATE {other.name} SET w = {row}.v WHERE {other.name}.id = {self.some_key(other)}"
            actions.append(f" DO ALSO {effect}")
            # PostgreSQL fails with an internal error if a rule replaces the action of a foreign key.
            actions += [f" DO INSTEAD {effect}"] * (event == "INSERT" or not table.foreign_keys)
        action = random.choice(actions)
        self.define(f"CREATE RULE {name} AS ON {event} TO {table.name}{action}")
        table.event_features[event].add(F.RULE)
        table.column("v").is_tested |= row == "NEW" and condition in action
        for column in ("v", "w") if event == "INSERT" and "UPDATE" in action else ():
            table.column(column).is_tested = True
        table.spares_by_old_row |= event == "UPDATE" and row == "OLD" and f"{condition} DO INSTEAD" in action
        table.rewritten |= {f"{event} RETURNING"} if "INSTEAD" in action else set()
        table.rewritten |= set() if action.endswith("NOTHING") else {event}

    def views(self, base: Relation) -> None:
        random, table = self.random, base.table
        columns = [column.name for column in table.columns + table.computed]
        for name in (f"{table.name}_view", f"{table.name}_outer")[: random.choice([1, 1, 2])]:
            view = Relation(name, table, base.features | {F.VIEW}, is_barrier=base.is_barrier)
            options = []
            condition = random.choice(["v < 4", "v > 1", "v IS NOT NULL", "v IN (SELECT m.v FROM members m WHERE who = 'ann')"])
            if self.chance(0.45):
                options.append("security_barrier")
                condition = f"{random.choice(['length(s) < 3', 'is_shown(s)'])}{optional(f' AND {condition}')}"
                view.is_barrier = table.has_secrets = True
                view.features.add(F.BARRIER)
                view.is_barrier_over_trigger = F.INSTEAD_OF_TRIGGER in base.features
            if F.VIEW not in base.features and self.chance(0.6 if base.applies_policies else 0.2):
                options.append("security_invoker")
                view.applies_policies = base.applies_policies
            elif F.VIEW in base.features:
                view.applies_policies = base.applies_policies
            has_trigger = F.VIEW not in base.features and self.chance(0.3)
            if not has_trigger and F.INSTEAD_OF_TRIGGER not in base.features and self.chance(0.6):
                options.append(f"check_option = {random.choice(['local', 'cascaded'])}")
                view.features.add(F.CHECK_OPTION)
            shown = listed(random.sample(columns, len(columns)) if self.chance(0.3) else columns)
            self.define(
                f"CREATE VIEW {name}{optional(f' WITH ({listed(options)})') if options else ''} AS SELECT {shown} FROM {base.name} WHERE {condition}"
            )
            if has_trigger:
                self.instead_of(view)
            self.relations.append(base := view)

    def instead_of(self, view: Relation) -> None:
        table = view.table
        names = [column.name for column in table.columns if column.name in ("id", "k", "v") or column.is_required]
        new = ", ".join(f"NEW.{name}" for name in names)
        body = [
            f"INSERT INTO log (entry) VALUES (concat('{view.name} ', TG_OP, ' | ', OLD, ' | ', NEW));",
            f"IF TG_OP = 'INSERT' THEN INSERT INTO {table.name} ({', '.join(names)}) VALUES ({new}); END IF;",
            f"IF TG_OP = 'UPDATE' THEN UPDATE {table.name} SET id = NEW.id, v = NEW.v WHERE id = OLD.id; END IF;",
            f"IF TG_OP = 'DELETE' THEN DELETE FROM {table.name} WHERE id = OLD.id; END IF;",
            *["IF NOT FOUND OR NEW.v = 2 THEN RETURN NULL; END IF;"] * self.chance(0.4),
        ]
        self.trigger_function(f"write_{view.name}", body)
        self.define(
            f"CREATE TRIGGER instead INSTEAD OF INSERT OR UPDATE OR DELETE ON {view.name} FOR EACH ROW EXECUTE FUNCTION write_{view.name}()"
        )
        view.features.add(F.INSTEAD_OF_TRIGGER)

    def policies(self, table: Table) -> None:
        random, name = self.random, table.name
        table.has_secrets = True
        self.define(f"ALTER TABLE {name} ENABLE ROW LEVEL SECURITY")
        shown = random.choice(list(SHOWN))
        for event in EVENTS:
            table.policy_features[event] |= {F.POLICY} | SHOWN[shown]
        if self.chance(0.25):
            self.define(f"CREATE POLICY shown ON {name} USING ({shown})")
            return
        self.define(f"CREATE POLICY shown ON {name} AS RESTRICTIVE USING ({shown})")
        volatility = random.choice(["VOLATILE", "VOLATILE", "STABLE"])
        self.define(
            f"CREATE FUNCTION in_{name}(x int) RETURNS boolean LANGUAGE sql {volatility} SECURITY DEFINER "
            f"AS $$SELECT EXISTS (SELECT FROM {name} WHERE v = x)$$"
        )
        conditions = {
            "true": set(),
            "v IS DISTINCT FROM 4": set(),
            "v IN (SELECT m.v FROM members m WHERE who = current_user)": {F.POLICY_SUBQUERY},
            # Policies only read earlier tables, since PostgreSQL refuses a cycle of policies.
            **{
                f"EXISTS (SELECT FROM {other.name} o WHERE o.v >= {name}.v)": {F.POLICY_SUBQUERY}
                for other in self.tables
                if other.name < name
            },
            f"in_{name}(v)": {F.POLICY_FUNCTION},
        }
        # How often and when a scan calls a volatile function is up to the plan, so that is only in WITH CHECK.
        filters = list(conditions)[: -1 if volatility == "VOLATILE" else None]
        commands = [("ALL", "PUBLIC")] if self.chance(0.5) else [(command, "PUBLIC") for command in ["SELECT", *EVENTS]]
        for number, (command, role) in enumerate(commands + [("ALL", random.choice(ROLES))] * self.chance(0.3)):
            using = "" if command == "INSERT" else random.choice(filters)
            has_check = command == "INSERT" or (command in ("ALL", "UPDATE") and self.chance(0.7))
            check = random.choice([*conditions, *[f"in_{name}(v)"] * 2]) if has_check else ""
            clauses = (using and f" USING ({optional(using, 'true')})") + (check and f" WITH CHECK ({optional(check, 'true')})")
            self.define(f"CREATE POLICY policy{number} ON {name} FOR {command} TO {role}{clauses}")
            for event in EVENTS if role == "PUBLIC" else []:
                if command in ("ALL", event):
                    table.policy_features[event] |= conditions.get(using, set()) | conditions.get(check, set())
