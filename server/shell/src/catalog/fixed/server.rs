//! Lists of what a server has: schemas, databases, roles, privileges, settings.

use super::{Fixed, NOBODY, PLAIN};
use crate::catalog::pattern::Named;

pub(super) static SERVER: [Fixed; 9] = [
    Fixed {
        commands: &["dn"],
        title: "List of schemas",
        columns: r#"n.nspname AS "Name", pg_catalog.pg_get_userbyid(n.nspowner) AS "Owner"
            {+, pg_catalog.array_to_string(n.nspacl, E'\n') AS "Access privileges",
            pg_catalog.obj_description(n.oid, 'pg_namespace') AS "Description"}"#,
        from: "pg_catalog.pg_namespace n",
        hidden: "n.nspname !~ '^pg_' AND n.nspname <> 'information_schema'",
        named: &[&[Named { name: "n.nspname", ..NOBODY }]],
        ..PLAIN
    },
    Fixed {
        commands: &["l", "list"],
        title: "List of databases",
        columns: r#"d.datname AS "Name", pg_catalog.pg_get_userbyid(d.datdba) AS "Owner",
            pg_catalog.pg_encoding_to_char(d.encoding) AS "Encoding", d.datcollate AS "Collate", d.datctype AS "Ctype",
            d.daticulocale AS "ICU Locale", CASE d.datlocprovider WHEN 'c' THEN 'libc' WHEN 'i' THEN 'icu' END AS "Locale Provider",
            pg_catalog.array_to_string(d.datacl, E'\n') AS "Access privileges"
            {+, CASE WHEN pg_catalog.has_database_privilege(d.datname, 'CONNECT')
            THEN pg_catalog.pg_size_pretty(pg_catalog.pg_database_size(d.datname)) ELSE 'No Access' END AS "Size",
            t.spcname AS "Tablespace", pg_catalog.shobj_description(d.oid, 'pg_database') AS "Description"}"#,
        from: "pg_catalog.pg_database d JOIN pg_catalog.pg_tablespace t ON t.oid = d.dattablespace",
        named: &[&[Named { name: "d.datname", ..NOBODY }]],
        ..PLAIN
    },
    Fixed {
        commands: &["du", "dg"],
        title: "List of roles",
        columns: r#"r.rolname AS "Role name", pg_catalog.concat_ws(E'\n', NULLIF(pg_catalog.concat_ws(', ',
            CASE WHEN r.rolsuper THEN 'Superuser' END, CASE WHEN NOT r.rolinherit THEN 'No inheritance' END,
            CASE WHEN r.rolcreaterole THEN 'Create role' END, CASE WHEN r.rolcreatedb THEN 'Create DB' END,
            CASE WHEN NOT r.rolcanlogin THEN 'Cannot login' END, CASE WHEN r.rolreplication THEN 'Replication' END,
            CASE WHEN r.rolbypassrls THEN 'Bypass RLS' END), ''),
            CASE WHEN r.rolconnlimit = 0 THEN 'No connections' WHEN r.rolconnlimit = 1 THEN '1 connection'
            WHEN r.rolconnlimit > 1 THEN r.rolconnlimit || ' connections' END,
            'Password valid until ' || r.rolvaliduntil) AS "Attributes",
            ARRAY(SELECT b.rolname FROM pg_catalog.pg_auth_members m JOIN pg_catalog.pg_roles b ON m.roleid = b.oid
            WHERE m.member = r.oid) AS "Member of"
            {+, pg_catalog.shobj_description(r.oid, 'pg_authid') AS "Description"}"#,
        from: "pg_catalog.pg_roles r",
        hidden: "r.rolname !~ '^pg_'",
        named: &[&[Named { name: "r.rolname", ..NOBODY }]],
        counts: false,
        ..PLAIN
    },
    Fixed {
        commands: &["db"],
        title: "List of tablespaces",
        columns: r#"s.spcname AS "Name", pg_catalog.pg_get_userbyid(s.spcowner) AS "Owner",
            pg_catalog.pg_tablespace_location(s.oid) AS "Location"
            {+, pg_catalog.array_to_string(s.spcacl, E'\n') AS "Access privileges", s.spcoptions AS "Options",
            pg_catalog.pg_size_pretty(pg_catalog.pg_tablespace_size(s.oid)) AS "Size",
            pg_catalog.shobj_description(s.oid, 'pg_tablespace') AS "Description"}"#,
        from: "pg_catalog.pg_tablespace s",
        named: &[&[Named { name: "s.spcname", ..NOBODY }]],
        ..PLAIN
    },
    Fixed {
        commands: &["ddp"],
        title: "Default access privileges",
        columns: r#"pg_catalog.pg_get_userbyid(d.defaclrole) AS "Owner", n.nspname AS "Schema",
            CASE d.defaclobjtype WHEN 'r' THEN 'table' WHEN 'S' THEN 'sequence' WHEN 'f' THEN 'function' WHEN 'T' THEN 'type'
            WHEN 'n' THEN 'schema' END AS "Type", pg_catalog.array_to_string(d.defaclacl, E'\n') AS "Access privileges""#,
        from: "pg_catalog.pg_default_acl d LEFT JOIN pg_catalog.pg_namespace n ON n.oid = d.defaclnamespace",
        named: &[&[Named { schema: "n.nspname", name: "pg_catalog.pg_get_userbyid(d.defaclrole)", ..NOBODY }]],
        order: "1, 2, 3",
        ..PLAIN
    },
    Fixed {
        commands: &["dp", "z"],
        title: "Access privileges",
        columns: r#"n.nspname AS "Schema", c.relname AS "Name", CASE c.relkind WHEN 'r' THEN 'table' WHEN 'v' THEN 'view'
            WHEN 'm' THEN 'materialized view' WHEN 'S' THEN 'sequence' WHEN 'f' THEN 'foreign table' WHEN 'p' THEN 'partitioned table'
            END AS "Type", pg_catalog.array_to_string(c.relacl, E'\n') AS "Access privileges",
            pg_catalog.array_to_string(ARRAY(SELECT a.attname || E':\n  ' || pg_catalog.array_to_string(a.attacl, E'\n  ')
            FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid AND NOT a.attisdropped AND a.attacl IS NOT NULL), E'\n')
            AS "Column privileges", pg_catalog.array_to_string(ARRAY(SELECT p.polname
            || CASE WHEN p.polpermissive THEN '' ELSE ' (RESTRICTIVE)' END
            || CASE WHEN p.polcmd <> '*' THEN ' (' || p.polcmd::pg_catalog.text || '):' ELSE ':' END
            || COALESCE(E'\n  (u): ' || pg_catalog.pg_get_expr(p.polqual, p.polrelid), '')
            || COALESCE(E'\n  (c): ' || pg_catalog.pg_get_expr(p.polwithcheck, p.polrelid), '')
            || CASE WHEN p.polroles <> '{0}' THEN E'\n  to: ' || pg_catalog.array_to_string(ARRAY(SELECT r.rolname
            FROM pg_catalog.pg_roles r WHERE r.oid = ANY (p.polroles) ORDER BY 1), ', ') ELSE '' END
            FROM pg_catalog.pg_policy p WHERE p.polrelid = c.oid), E'\n') AS "Policies""#,
        from: "pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace",
        always: "c.relkind IN ('r', 'v', 'm', 'S', 'f', 'p')",
        named: &[&[Named {
            schema: "n.nspname",
            name: "c.relname",
            visible: "n.nspname !~ '^pg_' AND pg_catalog.pg_table_is_visible(c.oid)",
            ..NOBODY
        }]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["drds"],
        title: "List of settings",
        columns: r#"r.rolname AS "Role", d.datname AS "Database", pg_catalog.array_to_string(s.setconfig, E'\n') AS "Settings""#,
        from: "pg_catalog.pg_db_role_setting s LEFT JOIN pg_catalog.pg_database d ON d.oid = s.setdatabase \
            LEFT JOIN pg_catalog.pg_roles r ON r.oid = s.setrole",
        named: &[&[Named { name: "r.rolname", ..NOBODY }], &[Named { name: "d.datname", ..NOBODY }]],
        order: "1, 2",
        none: "setting",
        ..PLAIN
    },
    Fixed {
        commands: &["dconfig"],
        title: "List of configuration parameters",
        columns: r#"s.name AS "Parameter", pg_catalog.current_setting(s.name) AS "Value"
            {+, s.vartype AS "Type", s.context AS "Context"}"#,
        from: "pg_catalog.pg_settings s",
        hidden: "s.source <> 'default' AND s.setting IS DISTINCT FROM s.boot_val",
        named: &[&[Named { name: "pg_catalog.lower(s.name)", ..NOBODY }]],
        ..PLAIN
    },
    Fixed {
        commands: &["dl", "lo_list"],
        title: "Large objects",
        columns: r#"m.oid AS "ID", pg_catalog.pg_get_userbyid(m.lomowner) AS "Owner"
            {+, pg_catalog.array_to_string(m.lomacl, E'\n') AS "Access privileges"},
            pg_catalog.obj_description(m.oid, 'pg_largeobject') AS "Description""#,
        from: "pg_catalog.pg_largeobject_metadata m",
        ..PLAIN
    },
];
