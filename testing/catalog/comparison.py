"""Finds the differences between a relation of PostgreSQL and ShardDB's. Each is a line of the form that differences.txt matches."""

from collections import Counter
from collections.abc import Iterator

from contents import Relation

Record = dict[str, str | None]
# Of a parse tree, only whether it is NULL is compared.
NODE_TREE = 194


def of_columns(name: str, theirs: Relation, ours: Relation) -> Iterator[str]:
    for column in theirs.columns | ours.columns:
        if theirs.columns.get(column) != ours.columns.get(column):
            yield f"type {name}.{column}: {theirs.columns.get(column)} / {ours.columns.get(column)}"
    if [each for each in theirs.columns if each in ours.columns] != [each for each in ours.columns if each in theirs.columns]:
        yield f"order {name}:"


def without(relation: Relation, other: Relation) -> Relation:
    return Relation(relation.columns, list((Counter(relation.rows) - Counter(other.rows)).elements()))


def shown(record: Record) -> str:
    return " | ".join(map(str, record.values()))


def of_rows(name: str, theirs: Relation, ours: Relation, key: list[str]) -> Iterator[str]:
    """Rows are paired by `key`, and among those with the same key by likeness."""
    key = [column for column in key if column in ours.columns]
    unpaired: dict[object, list[Record]] = {}
    for record in without(ours, theirs).records():
        unpaired.setdefault(tuple(record[column] for column in key), []).append(record)
    for expected in without(theirs, ours).records():
        identity = tuple(expected[column] for column in key)
        if not (candidates := unpaired.get(identity)):
            yield f"missing {name}: {shown(expected)}"
            continue
        likeness = [len(each.items() & expected.items()) for each in candidates]
        found = candidates.pop(likeness.index(max(likeness)))
        for column, value in expected.items():
            is_tree = theirs.columns[column] == NODE_TREE and None not in (value, found.get(column))
            if found.get(column, value) != value and not is_tree:
                yield f"value {name}.{column}: {value} / {found[column]} in {identity}"
    yield from (f"extra {name}: {shown(record)}" for records in unpaired.values() for record in records)
