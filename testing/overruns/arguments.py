"""Arguments for every type, as SQL. The first of a type is harmless, so that a call gets as far as the other arguments."""

from dataclasses import dataclass

# Enough that work which grows with the square of it takes minutes.
LARGE = 200_000
# Bytes of a value that a node of 1 GB takes, and of which twenty copies are too many.
HUGE = 50_000_000
# A length that no value may have on that node, although it is below PostgreSQL's limit of 1 GB.
EXCESSIVE = 900_000_000


@dataclass(frozen=True)
class Argument:
    sql: str
    type: str
    # It takes long to read, so it is not combined with every other argument.
    is_huge: bool = False


def listed(item: str, count: int, between: str = ",") -> str:
    """So many items, each an expression of its number n."""
    return f"(SELECT string_agg(({item})::text, '{between}') FROM generate_series(1, {count}) n)"


def repeated(item: str, size: int, last: str, around: str = "  ") -> str:
    """About so many bytes of one item."""
    return f"'{around[0].strip()}' || repeat('{item}', {size // len(item.encode())}) || '{last}{around[1].strip()}'"


def ranges(constructor: str, bound: str) -> tuple[list[str], list[str]]:
    """Arrays of one range and of many in descending order, whose bounds are an expression of a number."""
    item = f"{constructor}({bound.format('-4 * n')}, {bound.format('2 - 4 * n')})"
    return [f"(SELECT array_agg({item}) FROM generate_series(1, {count}) n)" for count in (1, LARGE)], []


def points(count: int) -> str:
    """The corners of a polygon that is nearly a circle."""
    return listed(f"point(1e6 * cos(n * 2 * pi() / {count}), 1e6 * sin(n * 2 * pi() / {count}))", count)


TEXTS = [
    "'a'",
    "''",
    f"repeat('a', {LARGE * 5})",
    f"repeat('a', {LARGE * 2}) || 'b'",
    listed("'w' || n", LARGE // 2, " "),
    f"repeat('(', {LARGE})",
    f"repeat('a', {LARGE})",
    "repeat('%a', 50) || '%b'",
    r"'(a*)*(a*)*\1\2b'",
    f"'%{EXCESSIVE}s'",
    f"repeat('9', {LARGE // 2})",
]
HUGE_TEXTS = [repeated("a ", HUGE, "b"), repeated("é<\\\"", HUGE, "b"), repeated("a", HUGE, "a")]
JSONS = ["'[1]'", "'{\"a\": 1}'", f"'[' || {listed('n', LARGE)} || ']'", f"'[' || {listed('-n', LARGE)} || ']'"]
JSONS += ["'{' || " + listed("'\"' || n || '\":' || n", LARGE) + " || '}'", "'[' || " + listed("jsonb_build_array(n)", LARGE) + " || ']'"]
JSONS += ["'[' || " + listed("'1e131000'", 100) + " || ']'", f"repeat('[', 120) || {listed('n', LARGE)} || repeat(']', 120)"]
HUGE_JSONS = [repeated("1,", HUGE // 2, "1", "[]"), repeated("a ", HUGE, "b", '""')]
BYTES = [f"convert_to({text}, 'UTF8')" for text in TEXTS[:4]]
INTEGERS = ["1", "2", "100000", str(EXCESSIVE // 9), str(EXCESSIVE), "2147483647", "-2147483647"]
NUMERICS = ["2", "0.5", "30000", "repeat('9', 131000)", "'0.' || repeat('7', 16000)", "'1.' || repeat('0', 16000) || '1'", "1e-16000"]
FLOATS = ["1", "1e-30", "1e30"]
MOMENTS = ["'2000-01-01'", "'4713-01-01 BC'", "'294276-01-01'"]
RANGES = "'{' || " + listed("int4range(4 * n + %d, 4 * n + %d)", LARGE) + " || '}'"
NUMBERS = ["ARRAY[1]", f"ARRAY[{EXCESSIVE // 9}]", f"'{{' || {listed('n', LARGE)} || '}}'", f"'{{' || {listed('-n', LARGE)} || '}}'"]
NUMBERS += [repeated("1,", LARGE * 2, "1", "{}")]
HUGE_NUMBERS = [repeated("1,", HUGE // 10, "1", "{}")]
WORDS = ["ARRAY['a']", "ARRAY['a', 'b']", "'{' || " + listed("'w' || n", LARGE) + " || '}'", repeated("a,", LARGE * 2, "a", "{}")]
HUGE_WORDS = [repeated("a,", HUGE // 10, "a", "{}")]
PATHS = [
    "'$'",
    "'$[*] ? (exists($[*] ? (@ < 0)))'",
    "'$[*] == $[*].abs().double().floor().type()'",
    "'$.**.**.**.**'",
    "'$.keyvalue().keyvalue().keyvalue()'",
    "'$[' || repeat('0 to last,', 5000) || '0]'",
    "'$[' || repeat('0,', 5000) || '0] ? (@ like_regex \"(a *)*c\" || @ starts with \"x\")'",
]
QUERIES = ["'a'", listed("'w' || n", 20_000, " | "), listed("'w' || n || ':*'", 20_000, " & "), listed("'w'", 400, ":* <-> ")]
QUERIES += [listed("'!a'", 400, " <2> ")]
VECTORS = ["'a:1'", listed("'w' || n || ':' || n % 16000 + 1", 50_000, " "), listed("'w' || n || ':' || " + listed("n * 3", 250), 1500, " ")]
XMLS = ["'<a/>'", f"'<a>' || repeat('<b/>', {LARGE}) || '</a>'", "'<a ' || " + listed("'x' || n || '=\"1\"'", LARGE // 2, " ") + " || '/>'"]
XPATHS = ["'//*[count(//*) < 0]'", "'//*/following::*'"]
TREES = ["'a'", "repeat('a.', 30000) || 'b'"]
TREE_QUERIES = ["'a'", "repeat('*.a.', 30) || 'c'", "repeat('a|', 30000) || 'c'"]
PAIRS = ["'a=>1'", listed("n || '=>' || n", LARGE), listed("-n || '=>' || n", LARGE)]

# By the type's name: usual arguments, and huge ones.
SOURCES: dict[str, tuple[list[str], list[str]]] = {
    "text": (TEXTS, HUGE_TEXTS),
    "character": (TEXTS[:4], HUGE_TEXTS[:1]),
    "character varying": (TEXTS[:4], HUGE_TEXTS[:1]),
    "citext": (TEXTS[:4] + TEXTS[6:8], HUGE_TEXTS[:2]),
    "name": (["'a'", "repeat('a', 63)"], []),
    "bytea": (BYTES, [f"convert_to({text}, 'UTF8')" for text in HUGE_TEXTS[:2]]),
    "bit varying": (["'1'", f"repeat('1', {LARGE * 5})", f"repeat('1', {LARGE * 2}) || '0'"], [f"repeat('1', {HUGE})"]),
    "smallint": (["1", "32767", "-32767"], []),
    "integer": (INTEGERS, []),
    "bigint": (["1", "30000", str(EXCESSIVE), "9223372036854775807"], []),
    "numeric": (NUMERICS, []),
    "real": (FLOATS, []),
    "double precision": ([*FLOATS, "1e300"], []),
    "boolean": (["true", "false"], []),
    "date": (MOMENTS, []),
    "timestamp without time zone": (MOMENTS, []),
    "timestamp with time zone": (MOMENTS, []),
    "interval": (["'1 day'", "'1 microsecond'", "'178000000 years'"], []),
    "json": (JSONS, HUGE_JSONS),
    "jsonb": (JSONS, [repeated("1,", HUGE // 10, "1", "[]"), *HUGE_JSONS[1:]]),
    "jsonpath": (PATHS, []),
    "xml": (XMLS, [f"'<a>' || repeat('<b/>', {HUGE // 4}) || '</a>'"]),
    "tsquery": (QUERIES, []),
    "tsvector": (VECTORS, []),
    "integer[]": (NUMBERS, HUGE_NUMBERS),
    "text[]": (WORDS, HUGE_WORDS),
    "path": (["'((0,0),(1,1))'", f"'(' || {points(LARGE)} || ')'"], []),
    "polygon": (["'((0,0),(1,1),(1,0))'", f"'(' || {points(LARGE)} || ')'"], []),
    "int4multirange": (["'{[1,2)}'", RANGES % (0, 2), RANGES % (1, 3)], []),
    "int4range[]": ranges("int4range", "{}"),
    "int8range[]": ranges("int8range", "{}"),
    "numrange[]": ranges("numrange", "{}"),
    "daterange[]": ranges("daterange", "date '9000-01-01' + ({})"),
    "tsrange[]": ranges("tsrange", "to_timestamp({})::timestamp"),
    "tstzrange[]": ranges("tstzrange", "to_timestamp({})"),
    "interval[]": (["'{1 day}'", repeated("1 day,", LARGE * 6, "1 day", "{}")], []),
    "hstore": (PAIRS, []),
    "ltree": (TREES, []),
    "lquery": (TREE_QUERIES, []),
    "ltxtquery": (["'a'", "repeat('x | ', 400) || 'c'"], []),
    "ltree[]": (["'{a}'", repeated("a.b,", LARGE * 4, "a", "{}")], []),
    "lquery[]": (["'{a}'", repeated("*.c,", LARGE * 4, "c", "{}")], []),
    "vector": (["'[1]'", f"'[' || {listed('n', 16000)} || ']'"], []),
    "halfvec": (["'[1]'", f"'[' || {listed('n', 16000)} || ']'"], []),
    "sparsevec": (["'{1:1}/1000000000'", "(SELECT '{' || string_agg(n || ':1', ',') || '}/1000000000' FROM generate_series(1, 16000) n)"], []),
    "record": (["ROW(1, 'a')"], []),
}

# Values of types whose size is fixed.
PLAIN = {
    '"char"': "a", "aclitem": "postgres=r/postgres", "box": "(0,0),(1,1)", "cid": "1", "cidr": "10.0.0.0/8", "circle": "<(0,0),1e6>",
    "cube": "(1),(2)", "inet": "10.0.0.1", "int4range": "[1,2)", "line": "{1,1,1}", "lseg": "(0,0),(1,1)", "macaddr": "1:1:1:1:1:1",
    "macaddr8": "1:1:1:1:1:1:1:1", "money": "1", "oid": "1259", "oidvector": "1", "int2vector": "1", "pg_lsn": "0/1", "point": "(1,1)",
    "regclass": "pg_class", "regconfig": "english", "regdictionary": "english_stem", "regtype": "int4", "regproc": "now", "regrole": "caller",
    "tid": "(1,1)", "time with time zone": "1:00+0", "time without time zone": "1:00", "xid": "1", "xid8": "1", "pg_snapshot": "1:2:",
    "txid_snapshot": "1:2:", "uuid": "0" * 32, "int8range": "[1,2)", "numrange": "[1,2)", "daterange": "empty", "tsrange": "empty",
    "tstzrange": "empty", "aclitem[]": "{postgres=r/postgres}", '"char"[]': "{a}", "ean13": "9780393040029", "isbn": "0393040029",
    "isbn13": "9780393040029", "ismn": "M230671187", "ismn13": "9790230671187", "issn": "14364522", "issn13": "9771436452008",
    "upc": "220356483481", "datemultirange": "{}", "int8multirange": "{[1,2)}", "nummultirange": "{[1,2)}", "tsmultirange": "{}",
    "tstzmultirange": "{}", "regcollation": '"C"', "regnamespace": "public", "regoper": "||/", "regoperator": "+(int4,int4)",
    "regprocedure": "now()", "lo": "1",
}  # fmt: skip

# Types whose arguments are those of another one.
ALIKE = {"bit": "bit varying", **dict.fromkeys(["real[]", "double precision[]", "bigint[]", "numeric[]"], "integer[]")}

# What polymorphic parameters are called with, in two rounds.
POLYMORPHIC = {
    ("anyelement", "anynonarray", "anycompatible", "anycompatiblenonarray", '"any"'): ("integer", "text"),
    ("anyarray", "anycompatiblearray"): ("integer[]", "text[]"),
    ("anyrange", "anycompatiblerange"): ("int4range", "int4range"),
    ("anymultirange", "anycompatiblemultirange"): ("int4multirange", "int4multirange"),
}

# Texts that only some functions make sense of, by a pattern of their names.
KEYWORDS = {
    "encode|decode": ["hex", "base64", "escape"],
    "convert.*": ["UTF8", "LATIN1"],
    "regexp_.*": ["g", ".", "\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&\\&"],
    "digest|hmac": ["sha512"],
    "crypt": ["$2a$16$" + "a" * 22, "$1$a", "_zzz1aaaa"],
    "(en|de)crypt(_iv)?": ["3des", "aes"],
    "(is_)?normalized?": ["NFKD"],
    "pgp_.*": ["compress-algo=2, compress-level=9", "s2k-mode=3, s2k-count=65011712"],
    "ts_(token_type|parse)": ["default"],
    "ts_headline": ["MaxFragments=100000, MaxWords=100000, MinWords=99999", "HighlightAll=true"],
    "xpath.*|xmlexists": [path.strip("'") for path in XPATHS],
    "string_to_.*|split_part|replace|translate": [" "],
}


def arguments(type_name: str) -> list[Argument]:
    """None for a type that is not known here."""
    if type_name in PLAIN:
        return [Argument(f"'{PLAIN[type_name]}'", type_name)]
    usual, huge = SOURCES.get(ALIKE.get(type_name, type_name), ([], []))
    cast = "bit varying" if type_name == "bit" else "bpchar" if type_name == "character" else type_name
    return [Argument(sql, cast, sql in huge) for sql in usual + huge]
