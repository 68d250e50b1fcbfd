"""Seeded schedules: statements of a few sessions over a few rows, so that they meet.

A statement that locks several rows does so under ORDER BY or in the order of its VALUES. Otherwise the order would be that of
storage, which differs between the servers.
"""

import random
from typing import NamedTuple

SESSIONS_MAX = 4

ROWS = """
    INSERT INTO parent VALUES (1, 1, 0), (2, 2, 0), (3, 3, 0);
    INSERT INTO child VALUES (1, 1, 0)"""
TABLES = f"""
    DROP TABLE IF EXISTS child, parent;
    CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE, v int);
    CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent, v int);
    CREATE INDEX ON child (parent); {ROWS}"""
RESET = f"DELETE FROM child; DELETE FROM parent; {ROWS}"
STATE = """
    SELECT 'parent', * FROM parent UNION ALL SELECT 'child', id, parent, v FROM child
    UNION ALL SELECT attname::text, 0, 0, 0 FROM pg_attribute
    WHERE attrelid IN (to_regclass('by_v'), 'child'::regclass) AND attname IN ('v', 'extra')
    ORDER BY 1, 2"""

# `{id}` and `{other}` are keys of which some are free, and `{n}` differs for each statement.
STATEMENTS = [
    "UPDATE parent SET v = v * 3 + {n} WHERE id = {id}",
    "UPDATE parent SET v = v * 3 + {n} WHERE id = {id} AND v = 0",
    "UPDATE parent SET v = v * 3 + {n} WHERE code = {id}",
    "UPDATE parent SET code = {id}, v = {n} WHERE code = {id}",
    "UPDATE parent SET code = {other} WHERE id = {id}",
    "DELETE FROM parent WHERE id = {id}",
    "INSERT INTO parent VALUES ({id}, {other}, {n})",
    "INSERT INTO parent VALUES ({id}, {other}, {n}) ON CONFLICT DO NOTHING",
    "INSERT INTO parent VALUES ({id}, {id}, {n}) ON CONFLICT (id) DO UPDATE SET v = parent.v * 3 + excluded.v",
    "INSERT INTO parent VALUES ({n}, {id}, {n}) ON CONFLICT (code) DO UPDATE SET v = parent.v * 3 + excluded.v",
    "INSERT INTO child VALUES ({n}, {id}, 0)",
    "UPDATE child SET parent = {id} WHERE id = 1",
    "DELETE FROM child WHERE id = 1",
    "SELECT * FROM parent WHERE id = {id} FOR {strength}",
    "SELECT * FROM parent WHERE id <= {id} ORDER BY id FOR {strength}",
    "UPDATE parent SET v = {n} WHERE id = (SELECT id FROM parent WHERE v = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)",
]
DDL = [
    "CREATE INDEX IF NOT EXISTS by_v ON parent (v)",
    "DROP INDEX IF EXISTS by_v",
    "ALTER TABLE parent ALTER v SET DEFAULT {n}",
    "ALTER TABLE child ADD COLUMN IF NOT EXISTS extra int",
    "TRUNCATE child",
    "CREATE TEMP TABLE work (n int) ON COMMIT DROP",
    "LOCK TABLE parent IN {mode} MODE",
    "SELECT count(*) FROM parent",
]
MODES = ["ACCESS SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE", "SHARE", "EXCLUSIVE", "ACCESS EXCLUSIVE"]
STRENGTHS = ["UPDATE", "NO KEY UPDATE", "SHARE", "KEY SHARE"]


class Step(NamedTuple):
    session: int
    sql: str


def is_ddl(step: Step) -> bool:
    return step.sql.startswith(("CREATE", "ALTER", "DROP"))


def schedule(seed: int) -> list[Step]:
    dice = random.Random(seed)
    choices = STATEMENTS + DDL * (dice.random() < 0.3)
    scripts = {session: script(dice, choices, 10 * (session + 1)) for session in range(dice.randint(2, SESSIONS_MAX))}
    turns = [session for session, statements in scripts.items() for _ in statements]
    dice.shuffle(turns)
    return [Step(session, scripts[session].pop(0)) for session in turns]


def script(dice: random.Random, choices: list[str], first_number: int) -> list[str]:
    """One transaction, or statements that commit by themselves."""
    statements = [
        dice.choice(choices).format(
            id=dice.randint(1, 4),
            other=dice.randint(1, 5),
            n=first_number + at,
            strength=dice.choice(STRENGTHS),
            mode=dice.choice(MODES),
        )
        for at in range(dice.randint(1, 4))
    ]
    if dice.random() < 0.2:
        return statements
    if dice.random() < 0.3:
        opened = dice.randrange(len(statements))
        statements.insert(dice.randint(opened + 1, len(statements)), "ROLLBACK TO s")
        statements.insert(opened, "SAVEPOINT s")
    return ["BEGIN", *statements, "ROLLBACK" if dice.random() < 0.2 else "COMMIT"]
