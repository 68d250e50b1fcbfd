//! Lists of what lies elsewhere: foreign data, publications, subscriptions.

use super::{Fixed, NOBODY, PLAIN};
use crate::catalog::pattern::Named;

/// Options of a foreign object as SQL writes them.
macro_rules! foreign_options {
    ($options:literal) => {
        concat!(
            "CASE WHEN ",
            $options,
            " IS NULL THEN '' ELSE '(' || pg_catalog.array_to_string(ARRAY(SELECT ",
            "pg_catalog.quote_ident(option_name) || ' ' || pg_catalog.quote_literal(option_value) FROM ",
            "pg_catalog.pg_options_to_table(",
            $options,
            ")), ', ') || ')' END AS \"FDW options\""
        )
    };
}

pub(super) static FOREIGN: [Fixed; 6] = [
    Fixed {
        commands: &["dew"],
        title: "List of foreign-data wrappers",
        columns: concat!(
            r#"w.fdwname AS "Name", pg_catalog.pg_get_userbyid(w.fdwowner) AS "Owner", w.fdwhandler::pg_catalog.regproc AS "Handler",
            w.fdwvalidator::pg_catalog.regproc AS "Validator"{+, pg_catalog.array_to_string(w.fdwacl, E'\n') AS "Access privileges", "#,
            foreign_options!("w.fdwoptions"),
            r#", pg_catalog.obj_description(w.oid, 'pg_foreign_data_wrapper') AS "Description"}"#
        ),
        from: "pg_catalog.pg_foreign_data_wrapper w",
        named: &[&[Named { name: "w.fdwname", ..NOBODY }]],
        ..PLAIN
    },
    Fixed {
        commands: &["des"],
        title: "List of foreign servers",
        columns: concat!(
            r#"s.srvname AS "Name", pg_catalog.pg_get_userbyid(s.srvowner) AS "Owner", w.fdwname AS "Foreign-data wrapper"
            {+, pg_catalog.array_to_string(s.srvacl, E'\n') AS "Access privileges", s.srvtype AS "Type", s.srvversion AS "Version", "#,
            foreign_options!("s.srvoptions"),
            r#", pg_catalog.obj_description(s.oid, 'pg_foreign_server') AS "Description"}"#
        ),
        from: "pg_catalog.pg_foreign_server s JOIN pg_catalog.pg_foreign_data_wrapper w ON w.oid = s.srvfdw",
        named: &[&[Named { name: "s.srvname", ..NOBODY }]],
        ..PLAIN
    },
    Fixed {
        commands: &["det"],
        title: "List of foreign tables",
        columns: concat!(
            r#"n.nspname AS "Schema", c.relname AS "Table", s.srvname AS "Server"{+, "#,
            foreign_options!("f.ftoptions"),
            r#", pg_catalog.obj_description(c.oid, 'pg_class') AS "Description"}"#
        ),
        from: "pg_catalog.pg_foreign_table f JOIN pg_catalog.pg_class c ON c.oid = f.ftrelid \
            JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace JOIN pg_catalog.pg_foreign_server s ON s.oid = f.ftserver",
        named: &[&[Named {
            schema: "n.nspname",
            name: "c.relname",
            visible: "pg_catalog.pg_table_is_visible(c.oid)",
            ..NOBODY
        }]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["deu"],
        title: "List of user mappings",
        columns: concat!(
            r#"u.srvname AS "Server", u.usename AS "User name"{+, "#,
            foreign_options!("u.umoptions"),
            "}"
        ),
        from: "pg_catalog.pg_user_mappings u",
        named: &[&[Named { schema: "u.srvname", name: "u.usename", ..NOBODY }]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["dRp"],
        title: "List of publications",
        columns: r#"p.pubname AS "Name", pg_catalog.pg_get_userbyid(p.pubowner) AS "Owner", p.puballtables AS "All tables",
            p.pubinsert AS "Inserts", p.pubupdate AS "Updates", p.pubdelete AS "Deletes", p.pubtruncate AS "Truncates",
            p.pubviaroot AS "Via root""#,
        from: "pg_catalog.pg_publication p",
        named: &[&[Named { name: "p.pubname", ..NOBODY }]],
        ..PLAIN
    },
    Fixed {
        commands: &["dRs"],
        title: "List of subscriptions",
        columns: r#"s.subname AS "Name", pg_catalog.pg_get_userbyid(s.subowner) AS "Owner", s.subenabled AS "Enabled",
            s.subpublications AS "Publication"{+, s.subbinary AS "Binary", s.substream AS "Streaming",
            s.subtwophasestate AS "Two-phase commit", s.subdisableonerr AS "Disable on error", s.subsynccommit AS "Synchronous commit",
            s.subconninfo AS "Conninfo", s.subskiplsn AS "Skip LSN"}"#,
        from: "pg_catalog.pg_subscription s",
        always: "s.subdbid = (SELECT d.oid FROM pg_catalog.pg_database d WHERE d.datname = pg_catalog.current_database())",
        named: &[&[Named { name: "s.subname", ..NOBODY }]],
        ..PLAIN
    },
];
