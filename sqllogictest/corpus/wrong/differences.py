"""Wrong statements that ShardDB answers otherwise than PostgreSQL: the reasons, and patterns that find the statements.

A key of `DIFFERENCES` is a kind, its value has a pattern for each reason.
"""

import re

TWO_MISTAKES = "of two mistakes in one statement the other one is named."
SYSTEM_CATALOG = "functions that take the name of a relation do not know the tables of the system catalog."
BUILT_IN = "DROP finds neither built-in functions nor types by the names that only the grammar has for them."
NO_TABLESPACES = "there are no tablespaces, which is said whatever the name."
LONG_OPERATOR = "a row of signs is one operator here, which PostgreSQL parts at + and -."

DIFFERENCES = {
    "input": {
        "an exponent of ten digits is not read as a number.": r"'1e9999999999'::numeric$",
        "the name is looked at before the brackets behind it are missed.": r"""'("a|a b|)'::regprocedure$""",
        "the grammar knows what modifiers numeric takes.": r"numeric\((1,2,3|a)\)",
    },
    "arguments": {
        "-2147483648 is a bigint, as the number without its sign is.": r"gcd\(-2147483648",
        "a width beyond all bounds is a wrong parameter like other mistakes of a format.": r"%99999999999s",
        SYSTEM_CATALOG: r"(pg_get_serial_sequence|nextval)\('pg_class'",
        TWO_MISTAKES: r"has_sequence_privilege\('public'",
    },
    "places": {
        "FILTER counts as a part of the aggregate's call.": r"filter \(where 1 = rank",
        "the size of a sample counts as a function's argument in FROM.": r"tablesample system \( generate_series",
        "a parameter without a value is missed only after the statement's other mistakes.": (
            r"^select (1 from t (limit|offset) \(\$1\) \+ 0 = 1|(1 from t union select 1|distinct .*) order by \$1|sum\( \$1\) from t)$"
        ),
        "a parameter among the arguments of EXECUTE is one without a type.": r"^execute plan\(\$1",
    },
    "queries": {
        "FULL JOIN takes every condition.": r"full join u on t.a < u.a",
        "a number that is written into a simple query is looked at with the sample's first row.": (
            r"system \(101\)|\(1\) repeatable \(null\)"
        ),
        "a join has the system columns of its tables.": r"^select ctid from t (left )?join",
        "the grammar knows that TABLESAMPLE takes one argument.": r"system \(1, 2\)",
        TWO_MISTAKES: r"rows from \(abs|using @@@|by n set n |cycle n set n ",
        "rows that are written out are operands like others.": r"\(1, 2\) (\+|overlaps)",
    },
    "changes": {
        TWO_MISTAKES: r"^insert into numbers (\(|values \(1, 2, 3)|^update numbers|^delete from numbers \w+ nothing$",
    },
    "kinds": {
        "columns of indexes and composite types are not renamed by ALTER TABLE.": (
            r"table (ind rename nothing|com rename (a|nothing) to)"
        ),
        TWO_MISTAKES: r"^copy seq|rule nothing on seq|column (ind|seq)\.nothing|type tab set schema",
    },
    "names": {
        "ALTER COLLATION is not supported.": r"^alter collation",
        NO_TABLESPACES: r"on tablespace",
        TWO_MISTAKES: r"^reassign owned|^drop view pg_class",
        BUILT_IN: r"^drop (type int|function abs|type enu\[)",
    },
    "privileges": {
        TWO_MISTAKES: r"^delete from mat",
        "there is no function that reads files of the server.": r"pg_read_file",
    },
    "read_only": {
        TWO_MISTAKES: r"^(delete from mat|truncate (vie|mat))",
        "EXPLAIN does not show a DELETE from a table with rules.": r"^explain analyze delete",
    },
    "definitions": {
        "the grammar of a column has neither SETOF, COMPRESSION nor parameters of its key.": (
            r"n \(c setof|compression|unique with \("
        ),
        LONG_OPERATOR: r"with \+\+\+",
        TWO_MISTAKES: r"\(j with =|alter b type int|hashed \(nothing default",
        "a materialized view has the errors of its own for parameters and INTO.": (
            r"materialized view n as select (\$1|1 into)"
        ),
        "the grammar of a domain has no DEFERRABLE.": r"domain .* deferrable",
    },
    "options": {
        "parameters of CREATE TABLE have names of one part.": r"n \(\) with \(no\.thing",
        NO_TABLESPACES: r"default_tablespace",
        "outside of a transaction SET CONSTRAINTS only warns, whatever it names.": r"^set constraints",
    },
    "routines": {
        "SUPPORT of a function is not supported.": r"^create function .* support",
        TWO_MISTAKES: r"from fired\(\)|on select to t do also select nothing",
        "what only makes an aggregate faster is not looked at.": r"combinefunc|sortop|serialfunc",
        "NEW is unknown inside of a WITH query.": r"on (insert|update) to t do instead with w",
    },
    "plpgsql": {
        "%TYPE is looked up when the block runs.": r"t\.nothing%type|^create .*nothing%type",
        "neither the collation of a variable nor a polymorphic type without arguments is refused.": (
            r"collate|x anyelement"
        ),
        "whether a value fits a variable shows when it is assigned.": (
            r"^do .* (w := 1|foreach i slice|foreach l in)|^create .* i\.a :="
        ),
        "EXECUTE runs SELECT INTO as any other statement.": r"execute 'select 1 into",
    },
    "syntax": {
        "ON CONFLICT does not look at operator classes.": r"conflict \(id id\)",
        TWO_MISTAKES: r"as select from t with local",
        "SEQUENCE and LOCAL are not taken for names here.": r"on sequence from|^set local to",
    },
}


def reason(kind, sql):
    return next((reason for reason, pattern in DIFFERENCES.get(kind, {}).items() if re.search(pattern, sql)), None)
