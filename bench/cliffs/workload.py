"""Reads the schema, the shapes and the query for their values, and fills in placeholders.

docs/testing.md describes the format. server/tests/it/cliffs/workload.rs reads the same files by the same rules.
"""

import re
from dataclasses import dataclass
from pathlib import Path

FOLDER = Path(__file__).parent
PLACEHOLDER = re.compile(r"\$([a-z_]+)")


@dataclass(frozen=True)
class Statement:
    """SQL that is ready to send. It goes by the simple protocol if `parameters` is None."""

    sql: str
    parameters: list[str] | None = None


@dataclass(frozen=True)
class Shape:
    """Statements with placeholders, which are run and measured together."""

    name: str
    statements: list[str]

    @property
    def needs_transaction(self) -> bool:
        """Whether it has several statements, or may change or lock rows."""
        words = ("INSERT", "UPDATE", "DELETE", "MERGE")
        return len(self.statements) > 1 or any(word in self.statements[0].upper() for word in words)

    def fill(self, values: dict[str, str], bound: bool) -> list[Statement]:
        fill = with_parameters if bound else with_literals
        return [fill(sql, values) for sql in self.statements]


def is_integer(value: str) -> bool:
    """Integers are typed as such; the server infers the type of any other value."""
    return value.isdigit()


def with_literals(sql: str, values: dict[str, str]) -> Statement:
    def literal(match: re.Match[str]) -> str:
        value = values[match[1]]
        return value if is_integer(value) else "'" + value.replace("'", "''") + "'"

    return Statement(PLACEHOLDER.sub(literal, sql))


def with_parameters(sql: str, values: dict[str, str]) -> Statement:
    parameters: list[str] = []

    def parameter(match: re.Match[str]) -> str:
        parameters.append(values[match[1]])
        return f"${len(parameters)}"

    return Statement(PLACEHOLDER.sub(parameter, sql), parameters)


def split(text: str) -> list[str]:
    """The statements of a text, without comments. A semicolon ends a statement only at the end of a line."""
    code = "".join(line + "\n" for line in text.splitlines() if not line.startswith("--"))
    return [statement.strip() for statement in code.split(";\n") if statement.strip()]


def schema(rows: int) -> list[str]:
    return split((FOLDER / "schema.sql").read_text().replace("$rows", str(rows)))


def wide_schema(rows: int) -> list[str]:
    """Empty tables for the reports on the catalog, each of which refers to the one before."""
    columns = "id int PRIMARY KEY, name varchar(40) NOT NULL, price numeric(8, 2) DEFAULT 0, parent int"
    tables = (f"CREATE TABLE wide.t{n} ({columns} REFERENCES wide.t{max(n - 1, 0)})" for n in range(rows // 100))
    return ["CREATE SCHEMA wide", *tables]


def values_query(rows: int, seed: int) -> str:
    return (FOLDER / "values.sql").read_text().replace("$rows", str(rows)).replace("$seed", str(seed))


def shapes(folder: str) -> list[Shape]:
    found = []
    for path in sorted((FOLDER / folder).glob("*.sql")):
        for section in path.read_text().split("-- shape: ")[1:]:
            name, _, body = section.partition("\n")
            found.append(Shape(f"{path.stem}/{name}", split(body)))
    return found
