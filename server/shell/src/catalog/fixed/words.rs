//! Lists of what text search is made of.

use super::{Fixed, NOBODY, PLAIN};
use crate::catalog::pattern::Named;

pub(super) static WORDS: [Fixed; 4] = [
    Fixed {
        commands: &["dF"],
        title: "List of text search configurations",
        columns: r#"n.nspname AS "Schema", c.cfgname AS "Name", pg_catalog.obj_description(c.oid, 'pg_ts_config') AS "Description""#,
        from: "pg_catalog.pg_ts_config c LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.cfgnamespace",
        named: &[&[crate::catalog::text_search::CONFIGURATION]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["dFd"],
        title: "List of text search dictionaries",
        columns: r#"n.nspname AS "Schema", d.dictname AS "Name"{+, (SELECT pg_catalog.quote_ident(tn.nspname) || '.' || t.tmplname
            FROM pg_catalog.pg_ts_template t LEFT JOIN pg_catalog.pg_namespace tn ON tn.oid = t.tmplnamespace
            WHERE t.oid = d.dicttemplate) AS "Template", d.dictinitoption AS "Init options"},
            pg_catalog.obj_description(d.oid, 'pg_ts_dict') AS "Description""#,
        from: "pg_catalog.pg_ts_dict d LEFT JOIN pg_catalog.pg_namespace n ON n.oid = d.dictnamespace",
        named: &[&[Named {
            schema: "n.nspname",
            name: "d.dictname",
            visible: "pg_catalog.pg_ts_dict_is_visible(d.oid)",
            ..NOBODY
        }]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["dFp"],
        title: "List of text search parsers",
        columns: r#"n.nspname AS "Schema", p.prsname AS "Name", pg_catalog.obj_description(p.oid, 'pg_ts_parser') AS "Description""#,
        from: "pg_catalog.pg_ts_parser p LEFT JOIN pg_catalog.pg_namespace n ON n.oid = p.prsnamespace",
        named: &[&[Named {
            schema: "n.nspname",
            name: "p.prsname",
            visible: "pg_catalog.pg_ts_parser_is_visible(p.oid)",
            ..NOBODY
        }]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["dFt"],
        title: "List of text search templates",
        columns: r#"n.nspname AS "Schema", t.tmplname AS "Name"{+, t.tmplinit::pg_catalog.regproc AS "Init",
            t.tmpllexize::pg_catalog.regproc AS "Lexize"}, pg_catalog.obj_description(t.oid, 'pg_ts_template') AS "Description""#,
        from: "pg_catalog.pg_ts_template t LEFT JOIN pg_catalog.pg_namespace n ON n.oid = t.tmplnamespace",
        named: &[&[Named {
            schema: "n.nspname",
            name: "t.tmplname",
            visible: "pg_catalog.pg_ts_template_is_visible(t.oid)",
            ..NOBODY
        }]],
        order: "1, 2",
        ..PLAIN
    },
];
