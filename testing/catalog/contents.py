"""Reads the system relations of a server, with names in place of OIDs."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

import psycopg

Row = tuple[str | None, ...]

RELATIONS = """SELECT oid::regclass::text FROM pg_class
    WHERE relnamespace IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace) AND relkind IN ('r', 'v') ORDER BY 1"""
OID_TYPES = {26, 30, 1028}
# What tells the objects of a catalog apart, where that is not the column of their names.
IDENTITIES = {
    "pg_attrdef": "adrelid::regclass, adnum",
    "pg_auth_members": "roleid::regrole, member::regrole",
    "pg_cast": "castsource::regtype, casttarget::regtype",
    "pg_constraint": "conrelid::regclass, conname",
    "pg_default_acl": "defaclrole::regrole, defaclobjtype",
    "pg_opclass": "opcname, opcmethod",
    "pg_operator": "oprname, oprleft::regtype, oprright::regtype",
    "pg_opfamily": "opfname, opfmethod",
    "pg_proc": "oid::regprocedure",
    "pg_publication_namespace": "pnnspid::regnamespace",
    "pg_publication_rel": "prrelid::regclass",
    "pg_rewrite": "ev_class::regclass, rulename",
    "pg_trigger": "tgrelid::regclass, tgname, tgtype",
}
REFERENCES = """SELECT fktable || '.' || fkcols[1], pktable::text FROM pg_get_catalog_foreign_keys() WHERE pkcols = '{oid}'"""
CLASS_COLUMNS = {"oid": "classid", "objid": "classid", "refobjid": "refclassid", "objoid": "classoid"}
FIRST_USER_OID = 16384
# Compared like relations. They stand for the columns of parse trees, which clients read only through these functions.
DEFINITIONS = {
    "def_defaults": "adrelid, adnum, pg_get_expr(adbin, adrelid) FROM pg_attrdef",
    "def_constraints": "oid, tableoid AS classid, pg_get_constraintdef(oid), pg_get_expr(conbin, conrelid) FROM pg_constraint",
    "def_descriptions": "oid, classid, pg_describe_object(classid, oid, 0)"
    " FROM (SELECT DISTINCT classid, objid AS oid FROM pg_depend) objects",
    "def_indexes": "oid, relname, pg_get_expr(indexprs, indrelid) AS keys, pg_get_expr(indpred, indrelid) AS predicate"
    " FROM pg_index JOIN pg_class ON oid = indexrelid",
    "def_partitions": "oid, relname, pg_get_partkeydef(oid), pg_get_expr(relpartbound, oid) FROM pg_class",
    "def_routines": "oid, proname, pg_get_function_arguments(oid), pg_get_function_result(oid),"
    " CASE WHEN prokind <> 'a' THEN pg_get_functiondef(oid) END AS definition FROM pg_proc",
    "def_statistics": "oid, stxname, pg_get_statisticsobjdef(oid) FROM pg_statistic_ext",
    "def_triggers": "oid, tgname, pg_get_triggerdef(oid) FROM pg_trigger",
}


@dataclass
class Relation:
    """The types of the columns by name, and the rows in text form."""

    columns: dict[str, int]
    rows: list[Row]

    def records(self) -> list[dict[str, str | None]]:
        return [dict(zip(self.columns, row, strict=True)) for row in self.rows]


def fetch(connection: psycopg.Connection, query: str) -> Relation:
    result = connection.execute(query.encode(), prepare=False).pgresult
    fields = range(result.nfields)
    values = ([result.get_value(row, at) for at in fields] for row in range(result.ntuples))
    rows = [tuple(None if value is None else value.decode() for value in row) for row in values]
    return Relation({result.fname(at).decode(): result.ftype(at) for at in fields}, rows)


def read(connection: psycopg.Connection, references: dict[str, str]) -> dict[str, Relation]:
    """`references` has the catalog that a `relation.column` refers to, since objects of two catalogs may share an OID."""
    queries = {name: f"TABLE {name}" for (name,) in connection.execute(RELATIONS)}
    queries |= {name: f"SELECT {query} WHERE oid >= {FIRST_USER_OID}" for name, query in DEFINITIONS.items()}
    # Its contents depend on the machine's kernel, and PostgreSQL may refuse to read them.
    queries = {name: query + " LIMIT 0" * name.endswith("_numa") for name, query in queries.items()}
    relations = {name: fetch(connection, query) for name, query in queries.items()}
    names = object_names(connection)
    anywhere = {oid: name for known in names.values() for oid, name in known.items()}

    def named_row(name: str, record: dict[str, str | None]) -> Iterator[str | None]:
        for column, value in record.items():
            catalog = references.get(f"{name}.{column}", name if column == "oid" else "")
            if class_oid := record.get(CLASS_COLUMNS.get(column, "")):
                catalog = names["pg_class"][class_oid].removeprefix("class ")
            yield named(value, relations[name].columns[column], names.get(catalog, anywhere))

    for name, relation in relations.items():
        relation.rows = [tuple(named_row(name, record)) for record in relation.records()]
    return relations


def object_names(connection: psycopg.Connection) -> dict[str, dict[str, str]]:
    catalogs = """SELECT relname, (array_agg(attname::text ORDER BY atttypid <> 'name'::regtype, attnum))[1]
        FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0
        WHERE relkind = 'r' AND relnamespace = 'pg_catalog'::regnamespace GROUP BY 1 HAVING bool_or(attname = 'oid') ORDER BY 1"""
    names = {}
    for catalog, column in connection.execute(catalogs):
        name = f"concat_ws(' ', '{catalog[3:]}', {IDENTITIES.get(catalog, column)})"
        names[catalog] = dict(connection.execute(f"SELECT oid::text, {name} FROM {catalog}"))
    return names


def named(value: str | None, type_oid: int, names: dict[str, str]) -> str | None:
    if value is None:
        return None
    if type_oid in OID_TYPES:
        value = re.sub(r"\d+", lambda oid: names.get(oid[0]) or oid[0], value)
    # Generated names have OIDs in them.
    return re.sub(r"(?<=_)\d{5,}|\d{5,}(?=_)", "OID", value)
