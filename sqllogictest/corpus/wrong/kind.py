"""A kind of mistake, and the notation of its statements.

A line is a pattern, which goes on in the indented lines below it. What stands between backticks are alternatives,
parted by ` | `, or the name of a table of them; what stands twice in a pattern means the same both times.
"""

import dataclasses
import itertools
import re


@dataclasses.dataclass
class Kind:
    name: str
    about: str
    # Right statements may be among them: only what PostgreSQL rejects is kept.
    candidates: list
    before: str = ""
    after: str = ""
    # So many are kept of a large matrix, lest it outweighs the others.
    at_most: int | None = None
    # Whether candidates are tried in a transaction that is rolled back. Otherwise right ones must be harmless.
    undone: bool = True
    # The only SQLSTATEs that show this mistake, if candidates may have others, too.
    codes: tuple = ()


def lines(text):
    return [line for line in re.sub(r"\n +", " ", text).split("\n") if line]


def alternatives(text):
    return [part.strip() for part in re.split(r"(?<!\S)\|(?!\S)", " ".join(text.split("\n")))]


def cross(patterns, **tables):
    """Every statement that the patterns stand for."""
    statements = []
    for pattern in lines(patterns):
        parts = pattern.split("`")
        holes = list(dict.fromkeys(parts[1::2]))
        for choice in itertools.product(*(alternatives(tables.get(hole, hole)) for hole in holes)):
            chosen = dict(zip(holes, choice))
            statements.append("".join(chosen[part] if at % 2 else part for at, part in enumerate(parts)).strip())
    return statements
