//! Lists of access methods with their operator classes, and of extensions and event triggers.

use super::{Fixed, NOBODY, PLAIN, TYPE};
use crate::catalog::pattern::Named;

const METHOD: Named = Named { name: "am.amname", ..NOBODY };
const FAMILY: Named = Named { schema: "n.nspname", name: "f.opfname", ..NOBODY };
/// The name of an operator family or class, with its schema when it needs one.
macro_rules! visible_name {
    ($kind:literal, $name:literal) => {
        concat!(
            "CASE WHEN pg_catalog.",
            $kind,
            "_is_visible(f.oid) THEN pg_catalog.quote_ident(",
            $name,
            ") ELSE pg_catalog.quote_ident(n.nspname) || '.' || pg_catalog.quote_ident(",
            $name,
            ") END"
        )
    };
}

pub(super) static METHODS: [Fixed; 9] = [
    Fixed {
        commands: &["dA"],
        title: "List of access methods",
        columns: r#"am.amname AS "Name", CASE am.amtype WHEN 'i' THEN 'Index' WHEN 't' THEN 'Table' END AS "Type"
            {+, am.amhandler AS "Handler", pg_catalog.obj_description(am.oid, 'pg_am') AS "Description"}"#,
        from: "pg_catalog.pg_am am",
        named: &[&[METHOD]],
        ..PLAIN
    },
    Fixed {
        commands: &["dAc"],
        title: "List of operator classes",
        columns: concat!(
            r#"am.amname AS "AM", pg_catalog.format_type(f.opcintype, NULL) AS "Input type",
            CASE WHEN f.opckeytype <> 0 AND f.opckeytype <> f.opcintype THEN pg_catalog.format_type(f.opckeytype, NULL) END
            AS "Storage type", "#,
            visible_name!("pg_opclass", "f.opcname"),
            r#" AS "Operator class", CASE WHEN f.opcdefault THEN 'yes' ELSE 'no' END AS "Default?"{+,
            (SELECT CASE WHEN pg_catalog.pg_opfamily_is_visible(o.oid) THEN pg_catalog.quote_ident(o.opfname)
            ELSE pg_catalog.quote_ident(n.nspname) || '.' || pg_catalog.quote_ident(o.opfname) END
            FROM pg_catalog.pg_opfamily o WHERE o.oid = f.opcfamily) AS "Operator family",
            pg_catalog.pg_get_userbyid(f.opcowner) AS "Owner"}"#
        ),
        from: "pg_catalog.pg_opclass f JOIN pg_catalog.pg_am am ON am.oid = f.opcmethod \
            LEFT JOIN pg_catalog.pg_namespace n ON n.oid = f.opcnamespace LEFT JOIN pg_catalog.pg_type t ON t.oid = f.opcintype",
        named: &[&[METHOD], &[TYPE]],
        order: "1, 2, 4",
        ..PLAIN
    },
    Fixed {
        commands: &["dAf"],
        title: "List of operator families",
        columns: concat!(
            r#"am.amname AS "AM", "#,
            visible_name!("pg_opfamily", "f.opfname"),
            r#" AS "Operator family", (SELECT pg_catalog.string_agg(pg_catalog.format_type(c.opcintype, NULL), ', ')
            FROM pg_catalog.pg_opclass c WHERE c.opcfamily = f.oid) AS "Applicable types"
            {+, pg_catalog.pg_get_userbyid(f.opfowner) AS "Owner"}"#
        ),
        from: "pg_catalog.pg_opfamily f JOIN pg_catalog.pg_am am ON am.oid = f.opfmethod \
            LEFT JOIN pg_catalog.pg_namespace n ON n.oid = f.opfnamespace",
        named: &[
            &[METHOD],
            &[Named {
                name: "(SELECT pg_catalog.string_agg(t.typname, '|') FROM pg_catalog.pg_opclass c \
                    JOIN pg_catalog.pg_type t ON t.oid = c.opcintype WHERE c.opcfamily = f.oid)",
                ..NOBODY
            }],
        ],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["dAo"],
        title: "List of operators of operator families",
        columns: concat!(
            r#"am.amname AS "AM", "#,
            visible_name!("pg_opfamily", "f.opfname"),
            r#" AS "Operator family", o.amopopr::pg_catalog.regoperator AS "Operator", o.amopstrategy AS "Strategy",
            CASE o.amoppurpose WHEN 'o' THEN 'ordering' WHEN 's' THEN 'search' END AS "Purpose"
            {+, s.opfname AS "Sort opfamily"}"#
        ),
        from: "pg_catalog.pg_amop o JOIN pg_catalog.pg_opfamily f ON f.oid = o.amopfamily \
            JOIN pg_catalog.pg_am am ON am.oid = f.opfmethod AND am.oid = o.amopmethod \
            LEFT JOIN pg_catalog.pg_namespace n ON n.oid = f.opfnamespace \
            LEFT JOIN pg_catalog.pg_opfamily s ON s.oid = o.amopsortfamily",
        named: &[&[METHOD], &[FAMILY]],
        order: "1, 2, o.amoplefttype = o.amoprighttype DESC, pg_catalog.format_type(o.amoplefttype, NULL), \
            pg_catalog.format_type(o.amoprighttype, NULL), o.amopstrategy",
        ..PLAIN
    },
    Fixed {
        commands: &["dAp"],
        title: "List of support functions of operator families",
        columns: concat!(
            r#"am.amname AS "AM", "#,
            visible_name!("pg_opfamily", "f.opfname"),
            r#" AS "Operator family", pg_catalog.format_type(p.amproclefttype, NULL) AS "Registered left type",
            pg_catalog.format_type(p.amprocrighttype, NULL) AS "Registered right type", p.amprocnum AS "Number",
            {-r.proname}{+p.amproc::pg_catalog.regprocedure} AS "Function""#
        ),
        from: "pg_catalog.pg_amproc p JOIN pg_catalog.pg_opfamily f ON f.oid = p.amprocfamily \
            JOIN pg_catalog.pg_am am ON am.oid = f.opfmethod LEFT JOIN pg_catalog.pg_namespace n ON n.oid = f.opfnamespace \
            JOIN pg_catalog.pg_proc r ON r.oid = p.amproc",
        named: &[&[METHOD], &[FAMILY]],
        order: "1, 2, p.amproclefttype = p.amprocrighttype DESC, 3, 4, 5",
        ..PLAIN
    },
    Fixed {
        commands: &["dX"],
        title: "List of extended statistics",
        columns: r#"e.stxnamespace::pg_catalog.regnamespace::pg_catalog.text AS "Schema", e.stxname AS "Name",
            pg_catalog.pg_get_statisticsobjdef_columns(e.oid) || ' FROM ' || e.stxrelid::pg_catalog.regclass AS "Definition",
            CASE WHEN 'd' = ANY (e.stxkind) THEN 'defined' END AS "Ndistinct",
            CASE WHEN 'f' = ANY (e.stxkind) THEN 'defined' END AS "Dependencies",
            CASE WHEN 'm' = ANY (e.stxkind) THEN 'defined' END AS "MCV""#,
        from: "pg_catalog.pg_statistic_ext e",
        named: &[&[Named {
            schema: "e.stxnamespace::pg_catalog.regnamespace::pg_catalog.text",
            name: "e.stxname",
            visible: "pg_catalog.pg_statistics_obj_is_visible(e.oid)",
            ..NOBODY
        }]],
        order: "1, 2",
        ..PLAIN
    },
    Fixed {
        commands: &["dx"],
        title: "List of installed extensions",
        columns: r#"e.extname AS "Name", e.extversion AS "Version", n.nspname AS "Schema",
            pg_catalog.obj_description(e.oid, 'pg_extension') AS "Description""#,
        from: "pg_catalog.pg_extension e LEFT JOIN pg_catalog.pg_namespace n ON n.oid = e.extnamespace",
        named: &[&[Named { name: "e.extname", ..NOBODY }]],
        ..PLAIN
    },
    Fixed {
        commands: &["dL"],
        title: "List of languages",
        columns: r#"l.lanname AS "Name", pg_catalog.pg_get_userbyid(l.lanowner) AS "Owner", l.lanpltrusted AS "Trusted"
            {+, NOT l.lanispl AS "Internal language", l.lanplcallfoid::pg_catalog.regprocedure AS "Call handler",
            l.lanvalidator::pg_catalog.regprocedure AS "Validator", l.laninline::pg_catalog.regprocedure AS "Inline handler",
            pg_catalog.array_to_string(l.lanacl, E'\n') AS "Access privileges"},
            pg_catalog.obj_description(l.oid, 'pg_language') AS "Description""#,
        from: "pg_catalog.pg_language l",
        hidden: "l.lanplcallfoid <> 0",
        named: &[&[Named { name: "l.lanname", ..NOBODY }]],
        ..PLAIN
    },
    Fixed {
        commands: &["dy"],
        title: "List of event triggers",
        columns: r#"e.evtname AS "Name", e.evtevent AS "Event", pg_catalog.pg_get_userbyid(e.evtowner) AS "Owner",
            CASE e.evtenabled WHEN 'O' THEN 'enabled' WHEN 'R' THEN 'replica' WHEN 'A' THEN 'always' ELSE 'disabled' END AS "Enabled",
            e.evtfoid::pg_catalog.regproc AS "Function", pg_catalog.array_to_string(e.evttags, ', ') AS "Tags"
            {+, pg_catalog.obj_description(e.oid, 'pg_event_trigger') AS "Description"}"#,
        from: "pg_catalog.pg_event_trigger e",
        named: &[&[Named { name: "e.evtname", ..NOBODY }]],
        ..PLAIN
    },
];
