"""The cells of test_matrices.py: every combination of some statements with the objects, types and options that they take."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import product


@dataclass(frozen=True)
class Cell:
    """`statements` are separated by semicolons. `observation` is a query for what they have done."""

    name: str
    statements: str
    observation: str = "SELECT"


@dataclass(frozen=True)
class Kind:
    """A kind of object, with one of them that is called `it` in the schema `home`."""

    word: str
    catalog: str
    prefix: str
    create: str
    name: str = "it"
    drop: str = ""


SCHEMA = """CREATE ROLE other; CREATE ROLE third; CREATE ROLE actor; CREATE SCHEMA home; CREATE SCHEMA away;
CREATE TABLE home.base (id int PRIMARY KEY, n int); CREATE DOMAIN home.base_domain int;
CREATE TYPE home.pair AS (a int, b text); CREATE TYPE home.mood AS ENUM ('low', 'high');
CREATE DOMAIN home.label text; CREATE TYPE home.floats AS RANGE (subtype = float8);
CREATE FUNCTION home.on_row() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE FUNCTION home.on_event() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
CREATE FUNCTION home.same(int, int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT $1 = $2';
CREATE FUNCTION home.rank(home.mood) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 1';
CREATE EXTENSION citext SCHEMA home; CREATE EXTENSION hstore SCHEMA home; CREATE EXTENSION ltree SCHEMA home;
CREATE EXTENSION cube SCHEMA home"""

KINDS = [
    Kind("TABLE", "pg_class", "rel", "CREATE TABLE it (id int)"),
    Kind("VIEW", "pg_class", "rel", "CREATE VIEW it AS SELECT 1"),
    Kind("MATERIALIZED VIEW", "pg_class", "rel", "CREATE MATERIALIZED VIEW it AS SELECT 1"),
    Kind("SEQUENCE", "pg_class", "rel", "CREATE SEQUENCE it"),
    Kind("INDEX", "pg_class", "rel", "CREATE INDEX it ON base (n)"),
    Kind("TYPE", "pg_type", "typ", "CREATE TYPE it AS ENUM ('a')"),
    Kind("DOMAIN", "pg_type", "typ", "CREATE DOMAIN it int"),
    Kind("FUNCTION", "pg_proc", "pro", "CREATE FUNCTION it(int) RETURNS int RETURN 1", "it(int)"),
    Kind("ROUTINE", "pg_proc", "pro", "CREATE FUNCTION it(int) RETURNS int RETURN 1", "it(int)"),
    Kind("PROCEDURE", "pg_proc", "pro", "CREATE PROCEDURE it(int) LANGUAGE sql AS ''", "it(int)"),
    Kind("AGGREGATE", "pg_proc", "pro", "CREATE AGGREGATE it(int) (sfunc = int4pl, stype = int)", "it(int)"),
    Kind("OPERATOR", "pg_operator", "opr", "CREATE OPERATOR === (leftarg = int, rightarg = int, function = same)", "=== (int, int)"),
    Kind("OPERATOR FAMILY", "pg_opfamily", "opf", "CREATE OPERATOR FAMILY it USING btree", "it USING btree"),
    Kind("OPERATOR CLASS", "pg_opclass", "opc", "CREATE OPERATOR CLASS it FOR TYPE int USING hash AS OPERATOR 1 =, FUNCTION 1 hashint4(int)", "it USING hash"),
    Kind("CAST", "pg_cast", "cast", "CREATE CAST (mood AS int) WITH FUNCTION rank(mood)", "(mood AS int)"),
    Kind("COLLATION", "pg_collation", "coll", 'CREATE COLLATION it FROM "C"'),
    Kind("STATISTICS", "pg_statistic_ext", "stx", "CREATE STATISTICS it ON id, n FROM base"),
    Kind("TEXT SEARCH DICTIONARY", "pg_ts_dict", "dict", "CREATE TEXT SEARCH DICTIONARY it (template = simple)"),
    Kind("TEXT SEARCH CONFIGURATION", "pg_ts_config", "cfg", "CREATE TEXT SEARCH CONFIGURATION it (copy = simple)"),
    Kind("SCHEMA", "pg_namespace", "nsp", "CREATE SCHEMA it"),
    Kind("ROLE", "pg_roles", "rol", "CREATE ROLE it"),
    Kind("EXTENSION", "pg_extension", "ext", "CREATE EXTENSION pg_trgm", "pg_trgm"),
    Kind("PUBLICATION", "pg_publication", "pub", "CREATE PUBLICATION it"),
    Kind("EVENT TRIGGER", "pg_event_trigger", "evt", "CREATE EVENT TRIGGER it ON sql_drop EXECUTE FUNCTION on_event()"),
    Kind("TRIGGER", "pg_trigger", "tg", "CREATE TRIGGER it AFTER INSERT ON base EXECUTE FUNCTION on_row()", "it ON base"),
    Kind("RULE", "pg_rewrite", "rule", "CREATE RULE it AS ON DELETE TO base DO NOTHING", "it ON base"),
    Kind("POLICY", "pg_policy", "pol", "CREATE POLICY it ON base USING (true)", "it ON base"),
    Kind("LARGE OBJECT", "pg_largeobject_metadata", "lom", "SELECT lo_create(7001)", "7001", "SELECT lo_unlink(7001)"),
]

# Objects that an extension brings, as their kind, catalog and prefix, their extension and their name.
MEMBERS = [
    ("FUNCTION", "pg_proc", "pro", "pg_trgm", "similarity(text, text)"),
    ("FUNCTION", "pg_proc", "pro", "pg_stat_statements", "pg_stat_statements(boolean)"),
    ("FUNCTION", "pg_proc", "pro", "pg_stat_statements", "pg_stat_statements_info()"),
    ("VIEW", "pg_class", "rel", "pg_stat_statements", "pg_stat_statements"),
    ("TYPE", "pg_type", "typ", "isn", "isbn"),
    ("DOMAIN", "pg_type", "typ", "lo", "lo"),
    ("OPERATOR", "pg_operator", "opr", "pg_trgm", "% (text, text)"),
    ("OPERATOR CLASS", "pg_opclass", "opc", "pg_trgm", "gin_trgm_ops USING gin"),
    ("TEXT SEARCH DICTIONARY", "pg_ts_dict", "dict", "unaccent", "unaccent"),
]

ACTIONS = {
    "COMMENT": "COMMENT ON {word} {name} IS 'noted'",
    "COMMENT and DROP": "COMMENT ON {word} {name} IS 'noted'; {drop}",
    "GRANT": "GRANT ALL ON {granted} {name} TO third",
    "REVOKE": "REVOKE ALL ON {granted} {name} FROM PUBLIC",
    "OWNER": "ALTER {word} {name} OWNER TO other",
    "RENAME": "ALTER {word} {name} RENAME TO renamed",
    "SET SCHEMA": "ALTER {word} {name} SET SCHEMA away",
    "DROP": "{drop}",
}


def described(kind: Kind) -> str:
    """The object, under its first name or the new one, and its comment."""
    first = kind.name.replace("(", " ").split()[0]
    if kind.catalog in ("pg_cast", "pg_largeobject_metadata"):
        found = "castsource = 'mood'::regtype" if kind.catalog == "pg_cast" else "oid = 7001"
    else:
        found = f"{kind.prefix}name IN ('{first}', 'renamed')"
    field = f"to_jsonb(o) ->> '{kind.prefix}"
    return f"""SELECT {field}name', ({field}namespace')::oid::regnamespace::text, ({field}owner')::oid::regrole::text, {field}acl'
        FROM {kind.catalog} o WHERE {found}
        UNION ALL SELECT description, '', '', '' FROM (SELECT description FROM pg_description UNION ALL SELECT description FROM pg_shdescription) d
        WHERE description = 'noted'"""


def of_kind(kind: Kind, title: str) -> Iterator[Cell]:
    granted = "TABLE" if kind.word.endswith("VIEW") else "FUNCTION" if kind.word == "AGGREGATE" else kind.word
    drop = kind.drop or f"DROP {kind.word} {kind.name}"
    for action, template in ACTIONS.items():
        statement = template.format(word=kind.word, name=kind.name, granted=granted, drop=drop)
        yield Cell(f"{title}: {action}", f"{kind.create}; {statement}", described(kind))
        yield Cell(f"{title}: {action} by another role", f"{kind.create}; GRANT USAGE ON SCHEMA home TO actor; SET ROLE actor; {statement}")


def objects() -> Iterator[Cell]:
    for kind in KINDS:
        yield from of_kind(kind, kind.word)
    for word, catalog, prefix, extension, name in MEMBERS:
        yield from of_kind(Kind(word, catalog, prefix, f"CREATE EXTENSION {extension}", name), f"member {word} {name}")


TYPES = [
    "bool", "int2", "int4", "int8", "float4", "float8", "numeric", "money", "oid", '"char"', "name", "text", "varchar(9)",
    "char(3)", "bytea", "bit(3)", "varbit", "date", "time", "timetz", "timestamp", "timestamptz", "interval", "uuid", "inet",
    "cidr", "macaddr", "macaddr8", "json", "jsonb", "jsonpath", "xml", "tsvector", "tsquery", "point", "box", "circle", "polygon",
    "int4range", "tstzrange", "int4multirange", "pg_lsn", "int[]", "text[]", "pair", "mood", "label", "floats", "citext",
    "hstore", "ltree", "cube",
]

COLUMN_OPTIONS = [
    *(f"STORAGE {storage}" for storage in ("PLAIN", "EXTERNAL", "EXTENDED", "MAIN", "DEFAULT")),
    *(f"COMPRESSION {method}" for method in ("pglz", "lz4", "default")),
    'COLLATE "C"',
    "GENERATED ALWAYS AS IDENTITY",
]
COLUMN = "SELECT attstorage, attcompression, attcollation::regcollation::text, attidentity FROM pg_attribute WHERE attrelid = 'it'::regclass AND attnum = 1"
INDEX = "SELECT opcname FROM pg_index JOIN pg_opclass c ON c.oid = indclass[0] WHERE indrelid = 'it'::regclass"


def columns() -> Iterator[Cell]:
    for sql_type in TYPES:
        table = f"CREATE TABLE it (c {sql_type} NOT NULL)"
        for option in COLUMN_OPTIONS:
            yield Cell(f"{sql_type}: {option}", f"CREATE TABLE it (c {sql_type} {option})", COLUMN)
            verb = {"COLLATE": f"TYPE {sql_type}", "GENERATED": "ADD"}.get(option.split()[0], "SET")
            yield Cell(f"{sql_type}: ALTER {option}", f"{table}; ALTER TABLE it ALTER c {verb} {option}", COLUMN)
        for method in ("btree", "hash", "gist", "gin", "spgist", "brin"):
            yield Cell(f"{sql_type}: index {method}", f"{table}; CREATE INDEX ON it USING {method} (c)", INDEX)
        yield Cell(f"{sql_type}: PRIMARY KEY", f"{table}; ALTER TABLE it ADD PRIMARY KEY (c)", INDEX)
        for operator in ("=", "<>", "!=", "&&", "OPERATOR(pg_catalog.=)"):
            constraint = f"CREATE EXTENSION btree_gist; {table}; ALTER TABLE it ADD EXCLUDE USING gist (c WITH {operator})"
            yield Cell(f"{sql_type}: EXCLUDE {operator}", constraint, "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'x'")


MODEL = """CREATE TABLE model (id int GENERATED ALWAYS AS IDENTITY (START 5) PRIMARY KEY, n int DEFAULT 1 CONSTRAINT positive CHECK (n > 0),
twice int GENERATED ALWAYS AS (n * 2) STORED, t text STORAGE EXTERNAL COMPRESSION pglz COLLATE "C" CONSTRAINT given NOT NULL UNIQUE,
r int4range, EXCLUDE USING gist (r WITH &&));
CREATE INDEX by_n ON model (n DESC) WHERE n > 1; CREATE STATISTICS together ON id, n FROM model;
COMMENT ON COLUMN model.n IS 'of a column'; COMMENT ON CONSTRAINT positive ON model IS 'of a check';
COMMENT ON INDEX by_n IS 'of an index'; COMMENT ON INDEX model_pkey IS 'of a key'; COMMENT ON STATISTICS together IS 'of statistics'"""
COPIED = """SELECT concat_ws(' ', attname, attnotnull, attstorage, attcompression, attidentity, attgenerated, attcollation::regcollation,
    (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum), col_description(attrelid, attnum))
    FROM pg_attribute WHERE attrelid = 'it'::regclass AND attnum > 0
UNION ALL SELECT concat_ws(' ', conname, pg_get_constraintdef(oid), obj_description(oid, 'pg_constraint')) FROM pg_constraint WHERE conrelid = 'it'::regclass
UNION ALL SELECT concat_ws(' ', pg_get_indexdef(indexrelid), obj_description(indexrelid, 'pg_class')) FROM pg_index WHERE indrelid = 'it'::regclass
UNION ALL SELECT concat_ws(' ', stxname, obj_description(oid, 'pg_statistic_ext')) FROM pg_statistic_ext WHERE stxrelid = 'it'::regclass
UNION ALL SELECT concat_ws(' ', sequencename, start_value) FROM pg_sequences WHERE sequencename LIKE 'it%'"""


def likes() -> Iterator[Cell]:
    options = ["COMMENTS", "COMPRESSION", "CONSTRAINTS", "DEFAULTS", "GENERATED", "IDENTITY", "INDEXES", "STATISTICS", "STORAGE", "ALL"]
    for option, form in product(options, ["INCLUDING {}", "INCLUDING ALL EXCLUDING {}", "INCLUDING COMMENTS INCLUDING {}"]):
        yield Cell(f"LIKE {form.format(option)}", f"{MODEL}; CREATE TABLE it (LIKE model {form.format(option)})", COPIED)


# The actor owns the tables `own` and `parts`, and lacks one privilege at a time.
OWN = """CREATE TABLE own (id int NOT NULL, r int4range, n int); CREATE UNIQUE INDEX own_id ON own (id); ALTER TABLE own OWNER TO actor;
CREATE TABLE parts (id int) PARTITION BY RANGE (id); ALTER TABLE parts OWNER TO actor;
CREATE VIEW seen AS TABLE base; GRANT ALL ON seen, base TO actor; GRANT ALL ON SCHEMA home TO actor; GRANT ALL ON DATABASE compared TO actor"""
PRIVILEGES = [
    "CREATE ON SCHEMA home",
    "USAGE ON TYPE mood",
    "USAGE ON TYPE pair",
    "EXECUTE ON FUNCTION on_row, same",
    "ALL ON base",
    "ALL ON seen",
    "ALL ON DATABASE compared",
]
MAKING = [
    "ALTER TABLE own ADD c text UNIQUE",
    "ALTER TABLE own ADD UNIQUE (n)",
    "ALTER TABLE own ADD PRIMARY KEY (id)",
    "ALTER TABLE own ADD PRIMARY KEY USING INDEX own_id",
    "ALTER TABLE own ADD EXCLUDE USING gist (r WITH &&)",
    "ALTER TABLE own ADD c serial",
    "ALTER TABLE own ADD c int GENERATED ALWAYS AS IDENTITY",
    "ALTER TABLE own ALTER id ADD GENERATED ALWAYS AS IDENTITY",
    "ALTER TABLE own ALTER id TYPE bigint",
    "ALTER TABLE own ALTER n TYPE mood USING NULL",
    "ALTER TABLE own ADD c mood",
    "ALTER TABLE own ADD c mood[]",
    "ALTER TABLE own ADD FOREIGN KEY (n) REFERENCES base",
    "ALTER TABLE own RENAME TO renamed",
    "ALTER INDEX own_id RENAME TO renamed",
    "REINDEX TABLE own",
    "CREATE INDEX ON own (n)",
    "CREATE STATISTICS it ON id, n FROM own",
    "CREATE TABLE it PARTITION OF parts DEFAULT",
    "CREATE TABLE it (LIKE base)",
    "CREATE TABLE it (LIKE pair)",
    "CREATE TABLE it OF pair",
    "CREATE TABLE it AS SELECT NULL::mood",
    "CREATE TEMPORARY TABLE it (id serial PRIMARY KEY)",
    "CREATE VIEW it AS SELECT NULL::mood",
    "CREATE MATERIALIZED VIEW it AS TABLE base",
    "CREATE DOMAIN it mood",
    "CREATE TYPE it AS (m mood)",
    "CREATE FUNCTION it(mood) RETURNS int RETURN 1",
    "CREATE OPERATOR === (leftarg = int, rightarg = int, function = same)",
    "CREATE TRIGGER it AFTER INSERT ON own EXECUTE FUNCTION on_row()",
    "CREATE SCHEMA it CREATE TABLE t (id int)",
    "CREATE PUBLICATION it FOR TABLE own",
    "CREATE EXTENSION pg_trgm",
    "LOCK seen",
]


def privileges() -> Iterator[Cell]:
    for privilege, statement in product(PRIVILEGES, MAKING):
        yield Cell(f"without {privilege}: {statement}", f"{OWN}; REVOKE {privilege} FROM actor, PUBLIC; SET ROLE actor; {statement}")


# What the actor is to the role `other`.
STANDINGS = {
    "nothing": "SELECT",
    "CREATEROLE": "ALTER ROLE actor CREATEROLE",
    "ADMIN": "GRANT other TO actor WITH ADMIN OPTION",
    "both": "ALTER ROLE actor CREATEROLE; GRANT other TO actor WITH ADMIN OPTION",
    "all attributes": "ALTER ROLE actor CREATEROLE CREATEDB REPLICATION BYPASSRLS; GRANT other TO actor WITH ADMIN OPTION",
    "inherited ADMIN": "CREATE ROLE admins; GRANT other TO admins WITH ADMIN OPTION; GRANT admins TO actor",
}
ATTRIBUTES = ["LOGIN", "SUPERUSER", "CREATEDB", "NOCREATEDB", "CREATEROLE", "REPLICATION", "BYPASSRLS"]
ON_ROLES = [
    *(f"{verb} {attribute}" for verb in ("CREATE ROLE it", "ALTER ROLE other") for attribute in ATTRIBUTES),
    "CREATE ROLE it IN ROLE other",
    "CREATE ROLE it ROLE third ADMIN other",
    "SET createrole_self_grant = 'set, inherit'; CREATE ROLE it",
    "ALTER ROLE other PASSWORD NULL",
    "ALTER ROLE other RENAME TO renamed",
    "ALTER ROLE other SET work_mem = 1000",
    "COMMENT ON ROLE other IS 'noted'",
    "DROP ROLE other",
    "GRANT pg_read_all_data TO actor",
    "GRANT other TO third",
    "GRANT other TO third GRANTED BY actor",
    "GRANT other TO third GRANTED BY postgres",
    "GRANT other TO actor WITH ADMIN OPTION",
    "GRANT other TO third; RESET ROLE; ALTER ROLE third NOINHERIT",
    "GRANT other TO third; RESET ROLE; GRANT other TO third",
    "GRANT other TO third; RESET ROLE; REVOKE other FROM third",
    "GRANT other TO third; RESET ROLE; REVOKE other FROM third GRANTED BY actor",
    "GRANT other TO third; RESET ROLE; REVOKE other FROM actor",
    "GRANT other TO third; RESET ROLE; REVOKE ADMIN OPTION FOR other FROM actor CASCADE",
    "GRANT other TO third; RESET ROLE; DROP ROLE actor",
    "GRANT other TO third; RESET ROLE; DROP OWNED BY actor; DROP ROLE actor",
    "GRANT other TO third WITH ADMIN OPTION; RESET ROLE; SET ROLE third; GRANT other TO actor WITH ADMIN OPTION",
    "RESET ROLE; GRANT other TO third; SET ROLE actor; REVOKE other FROM third",
]
MEMBERSHIPS = """SELECT roleid::regrole::text, member::regrole::text, grantor::regrole::text, admin_option, inherit_option, set_option
FROM pg_auth_members WHERE member <> 'pg_monitor'::regrole"""


def roles() -> Iterator[Cell]:
    for (standing, setup), statement in product(STANDINGS.items(), ON_ROLES):
        yield Cell(f"with {standing}: {statement}", f"{setup}; SET ROLE actor; {statement}", MEMBERSHIPS)


MATRICES = {"objects": objects, "columns": columns, "likes": likes, "privileges": privileges, "roles": roles}
