//! Lists of functions, operators and types.

use super::{Fixed, NOBODY, PLAIN, TYPE, USERS};
use crate::catalog::pattern::Named;

const FUNCTION: Named =
    Named { schema: "n.nspname", name: "p.proname", visible: "pg_catalog.pg_function_is_visible(p.oid)", ..NOBODY };

/// `\df`; its letters choose among kinds.
pub(in crate::catalog) const FUNCTIONS: Fixed = Fixed {
    title: "List of functions",
    columns: r#"n.nspname AS "Schema", p.proname AS "Name", pg_catalog.pg_get_function_result(p.oid) AS "Result data type",
        pg_catalog.pg_get_function_arguments(p.oid) AS "Argument data types",
        CASE p.prokind WHEN 'a' THEN 'agg' WHEN 'w' THEN 'window' WHEN 'p' THEN 'proc' ELSE 'func' END AS "Type"
        {+, CASE p.provolatile WHEN 'i' THEN 'immutable' WHEN 's' THEN 'stable' ELSE 'volatile' END AS "Volatility",
        CASE p.proparallel WHEN 'r' THEN 'restricted' WHEN 's' THEN 'safe' ELSE 'unsafe' END AS "Parallel",
        pg_catalog.pg_get_userbyid(p.proowner) AS "Owner", CASE WHEN p.prosecdef THEN 'definer' ELSE 'invoker' END AS "Security",
        pg_catalog.array_to_string(p.proacl, E'\n') AS "Access privileges", l.lanname AS "Language",
        COALESCE(pg_catalog.pg_get_function_sqlbody(p.oid), p.prosrc) AS "Source code",
        pg_catalog.obj_description(p.oid, 'pg_proc') AS "Description"}"#,
    from: "pg_catalog.pg_proc p LEFT JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace \
        LEFT JOIN pg_catalog.pg_language l ON l.oid = p.prolang",
    hidden: USERS,
    named: &[&[FUNCTION]],
    order: "1, 2, 4",
    ..PLAIN
};

pub(super) static TYPES: [Fixed; 7] = [
    Fixed {
        commands: &["da"],
        title: "List of aggregate functions",
        columns: r#"n.nspname AS "Schema", p.proname AS "Name", pg_catalog.format_type(p.prorettype, NULL) AS "Result data type",
            CASE WHEN p.pronargs = 0 THEN '*' ELSE pg_catalog.pg_get_function_arguments(p.oid) END AS "Argument data types",
            pg_catalog.obj_description(p.oid, 'pg_proc') AS "Description""#,
        from: "pg_catalog.pg_proc p LEFT JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace",
        always: "p.prokind = 'a'",
        hidden: USERS,
        named: &[&[FUNCTION]],
        order: "1, 2, 4",
        ..PLAIN
    },
    Fixed {
        commands: &["do"],
        title: "List of operators",
        columns: r#"n.nspname AS "Schema", o.oprname AS "Name",
            CASE WHEN o.oprkind <> 'l' THEN pg_catalog.format_type(o.oprleft, NULL) END AS "Left arg type",
            pg_catalog.format_type(o.oprright, NULL) AS "Right arg type",
            pg_catalog.format_type(o.oprresult, NULL) AS "Result type"{+, o.oprcode AS "Function"},
            COALESCE(pg_catalog.obj_description(o.oid, 'pg_operator'), pg_catalog.obj_description(o.oprcode, 'pg_proc')) AS "Description""#,
        from: "pg_catalog.pg_operator o LEFT JOIN pg_catalog.pg_namespace n ON n.oid = o.oprnamespace",
        hidden: USERS,
        named: &[&[Named {
            schema: "n.nspname",
            name: "o.oprname",
            visible: "pg_catalog.pg_operator_is_visible(o.oid)",
            ..NOBODY
        }]],
        order: "1, 2, 3, 4",
        ..PLAIN
    },
    Fixed {
        commands: &["dT"],
        title: "List of data types",
        columns: r#"n.nspname AS "Schema", pg_catalog.format_type(t.oid, NULL) AS "Name"{+, t.typname AS "Internal name",
            CASE WHEN t.typrelid <> 0 THEN 'tuple' WHEN t.typlen < 0 THEN 'var' ELSE t.typlen::pg_catalog.text END AS "Size",
            pg_catalog.array_to_string(ARRAY(SELECT e.enumlabel FROM pg_catalog.pg_enum e WHERE e.enumtypid = t.oid
            ORDER BY e.enumsortorder), E'\n') AS "Elements", pg_catalog.pg_get_userbyid(t.typowner) AS "Owner",
            pg_catalog.array_to_string(t.typacl, E'\n') AS "Access privileges"},
            pg_catalog.obj_description(t.oid, 'pg_type') AS "Description""#,
        from: "pg_catalog.pg_type t LEFT JOIN pg_catalog.pg_namespace n ON n.oid = t.typnamespace \
            LEFT JOIN pg_catalog.pg_class c ON c.oid = t.typrelid",
        always: "(t.typrelid = 0 OR c.relkind = 'c') \
            AND NOT EXISTS (SELECT 1 FROM pg_catalog.pg_type e WHERE e.oid = t.typelem AND e.typarray = t.oid)",
        hidden: USERS,
        named: &[&[TYPE]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["dD"],
        title: "List of domains",
        columns: r#"n.nspname AS "Schema", t.typname AS "Name", pg_catalog.format_type(t.typbasetype, t.typtypmod) AS "Type",
            (SELECT c.collname FROM pg_catalog.pg_collation c, pg_catalog.pg_type b WHERE c.oid = t.typcollation
            AND b.oid = t.typbasetype AND t.typcollation <> b.typcollation) AS "Collation",
            CASE WHEN t.typnotnull THEN 'not null' END AS "Nullable", t.typdefault AS "Default",
            pg_catalog.array_to_string(ARRAY(SELECT pg_catalog.pg_get_constraintdef(r.oid, true)
            FROM pg_catalog.pg_constraint r WHERE t.oid = r.contypid), ' ') AS "Check"
            {+, pg_catalog.array_to_string(t.typacl, E'\n') AS "Access privileges", d.description AS "Description"}"#,
        from: "pg_catalog.pg_type t LEFT JOIN pg_catalog.pg_namespace n ON n.oid = t.typnamespace \
            LEFT JOIN pg_catalog.pg_description d ON d.classoid = t.tableoid AND d.objoid = t.oid AND d.objsubid = 0",
        always: "t.typtype = 'd'",
        hidden: USERS,
        named: &[&[Named { other: "", ..TYPE }]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["dc"],
        title: "List of conversions",
        columns: r#"n.nspname AS "Schema", c.conname AS "Name", pg_catalog.pg_encoding_to_char(c.conforencoding) AS "Source",
            pg_catalog.pg_encoding_to_char(c.contoencoding) AS "Destination",
            CASE WHEN c.condefault THEN 'yes' ELSE 'no' END AS "Default?"
            {+, pg_catalog.obj_description(c.oid, 'pg_conversion') AS "Description"}"#,
        from: "pg_catalog.pg_conversion c JOIN pg_catalog.pg_namespace n ON n.oid = c.connamespace",
        hidden: USERS,
        named: &[&[Named {
            schema: "n.nspname",
            name: "c.conname",
            visible: "pg_catalog.pg_conversion_is_visible(c.oid)",
            ..NOBODY
        }]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["dC"],
        title: "List of casts",
        columns: r#"pg_catalog.format_type(c.castsource, NULL) AS "Source type", pg_catalog.format_type(c.casttarget, NULL) AS "Target type",
            CASE c.castmethod WHEN 'b' THEN '(binary coercible)' WHEN 'i' THEN '(with inout)' ELSE p.proname END AS "Function",
            CASE c.castcontext WHEN 'e' THEN 'no' WHEN 'a' THEN 'in assignment' ELSE 'yes' END AS "Implicit?"
            {+, pg_catalog.obj_description(c.oid, 'pg_cast') AS "Description"}"#,
        from: "pg_catalog.pg_cast c LEFT JOIN pg_catalog.pg_proc p ON p.oid = c.castfunc \
            LEFT JOIN pg_catalog.pg_type ts ON ts.oid = c.castsource LEFT JOIN pg_catalog.pg_namespace ns ON ns.oid = ts.typnamespace \
            LEFT JOIN pg_catalog.pg_type tt ON tt.oid = c.casttarget LEFT JOIN pg_catalog.pg_namespace nt ON nt.oid = tt.typnamespace",
        named: &[&[
            Named {
                schema: "ns.nspname",
                name: "ts.typname",
                other: "pg_catalog.format_type(ts.oid, NULL)",
                visible: "pg_catalog.pg_type_is_visible(ts.oid)",
            },
            Named {
                schema: "nt.nspname",
                name: "tt.typname",
                other: "pg_catalog.format_type(tt.oid, NULL)",
                visible: "pg_catalog.pg_type_is_visible(tt.oid)",
            },
        ]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["dO"],
        title: "List of collations",
        columns: r#"n.nspname AS "Schema", c.collname AS "Name", c.collcollate AS "Collate", c.collctype AS "Ctype",
            c.colliculocale AS "ICU Locale", CASE c.collprovider WHEN 'd' THEN 'default' WHEN 'c' THEN 'libc' WHEN 'i' THEN 'icu' END
            AS "Provider", CASE WHEN c.collisdeterministic THEN 'yes' ELSE 'no' END AS "Deterministic?"
            {+, pg_catalog.obj_description(c.oid, 'pg_collation') AS "Description"}"#,
        from: "pg_catalog.pg_collation c JOIN pg_catalog.pg_namespace n ON n.oid = c.collnamespace",
        always: "c.collencoding IN (-1, pg_catalog.pg_char_to_encoding(pg_catalog.getdatabaseencoding()))",
        hidden: USERS,
        named: &[&[Named {
            schema: "n.nspname",
            name: "c.collname",
            visible: "pg_catalog.pg_collation_is_visible(c.oid)",
            ..NOBODY
        }]],
        order: "1, 2",
        ..PLAIN
    },
];
