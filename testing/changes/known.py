"""Seeds that still differ from PostgreSQL, among every fourth one below 720. docs/compatibility.md describes each difference."""

KNOWN: dict[str, list[int]] = {
    "WHERE CURRENT OF answers 0A000 on a table with rules": [80, 152, 308, 316, 380, 456],
    "a WITH query that changes data answers 0A000 in front of a change with a conditional rule": [16, 180, 452],
    "RENAME fails while deferred events wait": [92, 680],
    "the error of a source query precedes that of an earlier row": [160],
    "WITH queries run one after the other": [688],
}
