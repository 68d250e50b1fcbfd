//! The list of comments that no other list shows.

use super::{Fixed, PLAIN};
use crate::catalog::pattern::Named;

/// `\dd`.
pub(super) static COMMENTS: Fixed = Fixed {
    commands: &["dd"],
    title: "Object descriptions",
    columns: r#"DISTINCT o.schema AS "Schema", o.name AS "Name", o.object AS "Object", d.description AS "Description""#,
    from: "(SELECT k.oid, k.tableoid, n.nspname AS schema, k.conname::pg_catalog.text AS name, 'table constraint' AS object, \
        pg_catalog.pg_table_is_visible(c.oid) AS visible FROM pg_catalog.pg_constraint k JOIN pg_catalog.pg_class c ON c.oid = k.conrelid \
        LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
        UNION ALL SELECT k.oid, k.tableoid, n.nspname, k.conname::pg_catalog.text, 'domain constraint', pg_catalog.pg_type_is_visible(t.oid) \
        FROM pg_catalog.pg_constraint k JOIN pg_catalog.pg_type t ON t.oid = k.contypid \
        LEFT JOIN pg_catalog.pg_namespace n ON n.oid = t.typnamespace \
        UNION ALL SELECT c.oid, c.tableoid, n.nspname, c.opcname::pg_catalog.text, 'operator class', pg_catalog.pg_opclass_is_visible(c.oid) \
        FROM pg_catalog.pg_opclass c JOIN pg_catalog.pg_namespace n ON n.oid = c.opcnamespace \
        UNION ALL SELECT f.oid, f.tableoid, n.nspname, f.opfname::pg_catalog.text, 'operator family', pg_catalog.pg_opfamily_is_visible(f.oid) \
        FROM pg_catalog.pg_opfamily f JOIN pg_catalog.pg_namespace n ON n.oid = f.opfnamespace \
        UNION ALL SELECT r.oid, r.tableoid, n.nspname, r.rulename::pg_catalog.text, 'rule', pg_catalog.pg_table_is_visible(c.oid) \
        FROM pg_catalog.pg_rewrite r JOIN pg_catalog.pg_class c ON c.oid = r.ev_class \
        LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE r.rulename <> '_RETURN' \
        UNION ALL SELECT t.oid, t.tableoid, n.nspname, t.tgname::pg_catalog.text, 'trigger', pg_catalog.pg_table_is_visible(c.oid) \
        FROM pg_catalog.pg_trigger t JOIN pg_catalog.pg_class c ON c.oid = t.tgrelid \
        LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace) o \
        JOIN pg_catalog.pg_description d ON d.objoid = o.oid AND d.classoid = o.tableoid AND d.objsubid = 0",
    hidden: "o.schema <> 'pg_catalog' AND o.schema <> 'information_schema'",
    named: &[&[Named { schema: "o.schema", name: "o.name", other: "", visible: "o.visible" }]],
    order: "1, 2, 3",
    ..PLAIN
};
