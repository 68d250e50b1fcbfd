//! Lists of relations: `\d` without a name, `\dt` and its kin, and partitioned relations.

use super::{Named, Request, fixed::USERS, lists::List};

/// How relations are named.
pub(super) const RELATION: &[Named] =
    &[Named { schema: "n.nspname", name: "c.relname", other: "", visible: "pg_catalog.pg_table_is_visible(c.oid)" }];

/// The list that a command's letters ask for, when it is about relations.
pub(super) fn list(name: &str, request: &Request) -> Option<List> {
    let letters = name.strip_prefix('d')?;
    if let Some(letters) =
        letters.strip_prefix('P').filter(|letters| letters.chars().all(|letter| "tin".contains(letter)))
    {
        return Some(partitioned(letters, request));
    }
    let letters = if letters.is_empty() { "tvmsE" } else { letters };
    letters.chars().all(|letter| "tvmisE".contains(letter)).then(|| kinds(letters, request))
}

fn kinds(letters: &str, request: &Request) -> List {
    let has = |letter| letters.contains(letter);
    let mut kinds = Vec::new();
    for (letter, kind) in [('t', "'r', 'p'"), ('v', "'v'"), ('m', "'m'"), ('i', "'i', 'I'"), ('s', "'S'"), ('E', "'f'")]
    {
        kinds.extend(has(letter).then_some(kind));
    }
    // Tables for long values and special relations are looked for only by those who know them.
    if has('t') && !request.is_for_users() {
        kinds.push("'t'");
    }
    let of_table = if has('i') { r#", t.relname AS "Table""# } else { "" };
    let has_method = has('t') || has('m') || has('i');
    let method = if has_method { r#", am.amname AS "Access method""# } else { "" };
    List {
        title: "List of relations".to_owned(),
        columns: format!(
            r#"n.nspname AS "Schema", c.relname AS "Name", {KIND} AS "Type", pg_catalog.pg_get_userbyid(c.relowner) AS "Owner"{of_table}
            {{+, CASE c.relpersistence WHEN 'p' THEN 'permanent' WHEN 't' THEN 'temporary' WHEN 'u' THEN 'unlogged' END AS "Persistence"{method},
            pg_catalog.pg_size_pretty(pg_catalog.pg_table_size(c.oid)) AS "Size",
            pg_catalog.obj_description(c.oid, 'pg_class') AS "Description"}}"#
        ),
        from: format!(
            "pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace{}{}",
            if has_method { " LEFT JOIN pg_catalog.pg_am am ON am.oid = c.relam" } else { "" },
            if has('i') {
                " LEFT JOIN pg_catalog.pg_index i ON i.indexrelid = c.oid LEFT JOIN pg_catalog.pg_class t ON t.oid = i.indrelid"
            } else {
                ""
            }
        ),
        always: format!("c.relkind IN ({})", kinds.join(", ")),
        hidden: USERS,
        named: vec![RELATION],
        order: "1, 2",
        none: "relation",
        counts: true,
    }
}

/// What a relation is, in words.
const KIND: &str = "CASE c.relkind WHEN 'r' THEN 'table' WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized view' \
    WHEN 'i' THEN 'index' WHEN 'S' THEN 'sequence' WHEN 't' THEN 'TOAST table' WHEN 'f' THEN 'foreign table' \
    WHEN 'p' THEN 'partitioned table' WHEN 'I' THEN 'partitioned index' END";

fn partitioned(letters: &str, request: &Request) -> List {
    let (tables, indexes) = (letters.contains('t'), letters.contains('i'));
    let (tables, indexes) = if tables || indexes { (tables, indexes) } else { (true, true) };
    // Parts of other partitioned relations, too.
    let nested = letters.contains('n') || !request.patterns.is_empty();
    let (title, kinds) = match (tables, indexes) {
        (true, false) => ("List of partitioned tables", "'p'"),
        (false, true) => ("List of partitioned indexes", "'I'"),
        _ => ("List of partitioned relations", "'p', 'I'"),
    };
    let kind = if tables && indexes { format!(r#", {KIND} AS "Type""#) } else { String::new() };
    let parent = if nested { r#", h.inhparent::pg_catalog.regclass AS "Parent name""# } else { "" };
    let of_table = if indexes { r#", i.indrelid::pg_catalog.regclass AS "Table""# } else { "" };
    let leaves = if nested {
        r#"(SELECT pg_catalog.pg_size_pretty(sum(CASE WHEN p.isleaf AND p.level = 1 THEN pg_catalog.pg_table_size(p.relid) ELSE 0 END))
            FROM pg_catalog.pg_partition_tree(c.oid) p) AS "Leaf partition size", "#
    } else {
        ""
    };
    List {
        title: title.to_owned(),
        columns: format!(
            r#"n.nspname AS "Schema", c.relname AS "Name", pg_catalog.pg_get_userbyid(c.relowner) AS "Owner"{kind}{parent}{of_table}
            {{+, {leaves}(SELECT pg_catalog.pg_size_pretty(sum(pg_catalog.pg_table_size(p.relid)))
            FROM pg_catalog.pg_partition_tree(c.oid) p) AS "Total size", pg_catalog.obj_description(c.oid, 'pg_class') AS "Description"}}"#
        ),
        from: "pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
            LEFT JOIN pg_catalog.pg_index i ON i.indexrelid = c.oid LEFT JOIN pg_catalog.pg_inherits h ON h.inhrelid = c.oid"
            .to_owned(),
        always: format!("c.relkind IN ({kinds}){}", if nested { "" } else { " AND NOT c.relispartition" }),
        hidden: USERS,
        named: vec![RELATION],
        order: match (tables && indexes, nested) {
            (true, true) => r#""Schema", "Type" DESC, "Parent name" NULLS FIRST, "Name""#,
            (true, false) => r#""Schema", "Type" DESC, "Name""#,
            (false, true) => r#""Schema", "Parent name" NULLS FIRST, "Name""#,
            _ => r#""Schema", "Name""#,
        },
        none: "",
        counts: true,
    }
}
