"""SQL text with marks for what the shrinker may leave out and what a replay on PostgreSQL may vary.

The marks are control characters, so marked text is an ordinary string that nests in f-strings.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from random import Random

OPEN, NEXT, CLOSE = "\x01", "\x02", "\x03"
SEPARATORS = {"list": ", ", "relation": ", ", "clauses": " ", "lines": "\n", "union": " UNION ALL "}


@dataclass(frozen=True)
class Mark:
    kind: str
    parts: tuple["Text", ...]


Text = tuple[str | Mark, ...]


def mark(kind: str, parts: Iterable[str]) -> str:
    return OPEN + NEXT.join([kind, *parts]) + CLOSE


def optional(text: str, simpler: str = "", label: str = "") -> str:
    """The shrinker may put `simpler` in its place. Within one text, those with the same label go together."""
    return mark(f"optional {label}", [text, simpler]) if text else ""


def listed(items: Iterable[str], kind: str = "list") -> str:
    """The shrinker may drop all items but one. The items of a "relation" have no order, like the rows of a table."""
    return mark(kind, items)


def parameter(value: str | None) -> str:
    """A literal that becomes a parameter if the statement is sent with the extended protocol."""
    return mark("parameter", [] if value is None else [value])


def without_parameters(text: str) -> str:
    """For the body of a block, which cannot have any."""
    return mark("body", [text])


def variant(text: str, *equivalents: str) -> str:
    """Spellings with one meaning, which PostgreSQL runs in different ways."""
    return mark("variant", [text, *equivalents])


# A place between two statements of a block at which a replay may move the rows.
BETWEEN = mark("between", [])


def literal(value: str | None) -> str:
    if value is None:
        return "NULL"
    return value if re.fullmatch(r"[0-9.]+", value) else f"'{value}'"


# Holds the texts of a schema and its current script, which are rendered again for each mode and replay.
@lru_cache(maxsize=1024)
def parse(marked: str) -> Text:
    stack: list[list[list[str | Mark]]] = [[[]]]
    for token in re.split(f"([{OPEN}{NEXT}{CLOSE}])", marked):
        if token == OPEN:
            stack.append([[]])
        elif token == NEXT:
            stack[-1].append([])
        elif token == CLOSE:
            kind, *parts = stack.pop()
            stack[-1][-1].append(Mark(str(kind[0]), tuple(map(tuple, parts))))
        elif token:
            stack[-1][-1].append(token)
    return tuple(stack[0][0])


def unparse(text: Text) -> str:
    return "".join(piece if isinstance(piece, str) else mark(piece.kind, map(unparse, piece.parts)) for piece in text)


def render(marked: str, parameters: list[str | None] | None = None, vary: Random | None = None, between: str = "") -> str:
    """Plain SQL. If there is a list of parameters, their values are appended to it."""

    def whole(text: Text) -> str:
        return "".join(piece if isinstance(piece, str) else one(piece) for piece in text)

    def one(piece: Mark) -> str:
        if piece.kind in SEPARATORS:
            items = [whole(part) for part in piece.parts]
            if vary and piece.kind == "relation":
                vary.shuffle(items)
            return SEPARATORS[piece.kind].join(items)
        if piece.kind == "parameter":
            value = whole(piece.parts[0]) if piece.parts else None
            if parameters is None:
                return literal(value)
            parameters.append(value)
            return f"${len(parameters)}"
        if piece.kind == "body":
            return render(unparse(piece.parts[0]), None, vary, between)
        if piece.kind == "between":
            return between
        return whole(vary.choice(piece.parts) if vary and piece.kind == "variant" else piece.parts[0])

    return whole(parse(marked))


def simplifications(marked: str) -> list[str]:
    """The text with one optional part or one item less, outer parts first."""
    text = parse(marked)
    labels = dict.fromkeys(re.findall(f"{OPEN}(optional [^{NEXT}]+)", marked))
    return [unparse(simpler) for simpler in (*edits(text), *(without(text, label) for label in labels))]


def edits(text: Text) -> Iterator[Text]:
    for place, piece in enumerate(text):
        if isinstance(piece, str):
            continue
        before, after, parts = text[:place], text[place + 1 :], piece.parts
        if piece.kind == "optional ":
            yield (*before, *parts[1], *after)
        if piece.kind in SEPARATORS and len(parts) > 1:
            for item in range(len(parts)):
                yield (*before, Mark(piece.kind, parts[:item] + parts[item + 1 :]), *after)
        for item, part in enumerate(parts if piece.kind in SEPARATORS else parts[:1]):
            for simpler in edits(part):
                yield (*before, Mark(piece.kind, (*parts[:item], simpler, *parts[item + 1 :])), *after)


def without(text: Text, kind: str) -> Text:
    pieces: list[str | Mark] = []
    for piece in text:
        if isinstance(piece, str):
            pieces.append(piece)
        elif piece.kind == kind:
            pieces += piece.parts[1]
        else:
            pieces.append(Mark(piece.kind, tuple(without(part, kind) for part in piece.parts)))
    return tuple(pieces)
