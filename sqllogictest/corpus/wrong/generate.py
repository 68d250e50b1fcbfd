"""Writes the files of wrong statements beside it anew, with the SQLSTATEs of a PostgreSQL 15 on this host.

    generate.py PORT [KIND…]

The modules make candidates from small tables (`kind.py`); kept is what PostgreSQL rejects. ShardDB is not asked, so
nothing is left out because it answers otherwise: `differences.py` names these statements.
"""

import math
import pathlib
import sys
import zlib

sys.dont_write_bytecode = True

import definitions
import differences
import functions
import objects
import queries
import routines
import syntax
import values
from kind import lines
from session import Session

KINDS = [
    kind for module in (values, functions, queries, objects, definitions, routines, syntax) for kind in module.KINDS
]
FOLDER = pathlib.Path(__file__).parent
DATABASE = "wrong_statements"
# Files run side by side, and a failure shows only the first records that differ.
STATEMENTS_OF_A_FILE = 600
# No mistakes of the statement: that it was tried in a transaction, the timeout, PostgreSQL's internal errors.
NO_MISTAKES = ("25001", "57014", "XX000")


def is_rejected(session, sql, kind):
    session.run(*["begin"] * kind.undone)
    error = session.error(sql)
    session.run(*["rollback"] * kind.undone)
    return error is not None and (error["C"] in kind.codes if kind.codes else error["C"] not in NO_MISTAKES)


def rejected(port, kind, seen):
    """The wrong statements of a kind with their SQLSTATEs; those `seen` only if they are wrong for a new reason."""
    keeper = Session(port, "postgres")
    keeper.run(f"drop database if exists {DATABASE}", f"create database {DATABASE}")
    session = Session(port, DATABASE)
    session.run(*lines(kind.before))
    candidates = [sql for sql in dict.fromkeys(kind.candidates) if sql and (kind.codes or sql not in seen)]
    # By a hash, so that a new line in a table does not change which of the others are chosen.
    mixed = sorted(candidates, key=lambda sql: (zlib.crc32(sql.encode()), sql))
    chosen = set()
    for sql in mixed:
        if len(chosen) != kind.at_most and is_rejected(session, sql, kind):
            chosen.add(sql)
    # Outside of a transaction, as the files run them.
    answers = [(sql, session.error(sql)["C"]) for sql in candidates if sql in chosen]
    session.run(*lines(kind.after))
    session.close()
    keeper.run(f"drop database {DATABASE} with (force)")
    keeper.close()
    return answers


def record(kind, sql, code):
    reason = differences.reason(kind.name, sql)
    mark = f"# Differs: {reason}\nonlyif postgresql\n" if reason else ""
    return f"{mark}statement error {code}\n{sql}\n"


def write(kind, answers):
    for old in [*FOLDER.glob(f"{kind.name}.slt"), *FOLDER.glob(f"{kind.name}_[0-9].slt")]:
        old.unlink()
    files = math.ceil(len(answers) / STATEMENTS_OF_A_FILE)
    assert files == 1 or not kind.after, f"files of {kind.name} would share their roles"
    size = math.ceil(len(answers) / files)
    before, after = ([f"statement ok\n{sql}\n" for sql in lines(text)] for text in (kind.before, kind.after))
    for number in range(files):
        records = [record(kind, *answer) for answer in answers[number * size : (number + 1) * size]]
        head = f"# {kind.about}\n# Written by generate.py; do not edit.\n"
        name = kind.name if files == 1 else f"{kind.name}_{number + 1}"
        (FOLDER / f"{name}.slt").write_text("\n".join([head, *before, *records, *after]), encoding="utf-8")


def main():
    port, *wanted = sys.argv[1:]
    seen = set()
    for kind in KINDS:
        if not wanted or kind.name in wanted:
            answers = rejected(int(port), kind, seen)
            seen.update(sql for sql, _ in answers)
            write(kind, answers)
            marked = sum(1 for sql, _ in answers if differences.reason(kind.name, sql))
            print(f"{kind.name}: {len(answers)}, of which {marked} differ")
    print(len(seen), "different texts")


if __name__ == "__main__":
    main()
