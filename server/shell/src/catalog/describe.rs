//! `\d NAME`: the columns of a relation, and below them what else belongs to it.

use super::{Request, feet, relations::RELATION};
use crate::{
    ShellError,
    print::{Column, Foot},
    session::{Outcome, Session},
};

/// What has to be known before the columns are asked for.
#[derive(Clone, Debug)]
pub(super) struct Relation {
    pub(super) oid: String,
    name: String,
    /// `relkind`.
    pub(super) kind: char,
    is_unlogged: bool,
}

impl Session {
    /// Shows the relations that a pattern finds.
    pub(super) async fn describe(&mut self, request: &Request) -> Result<Outcome, ShellError> {
        let conditions: Vec<String> = RELATION.iter().flat_map(|named| request.pattern().conditions(*named)).collect();
        let query = format!(
            "SELECT c.oid, n.nspname, c.relname, c.relkind, c.relpersistence FROM pg_catalog.pg_class c \
             LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE {} ORDER BY 2, 3",
            conditions.join(" AND ")
        );
        let Some((_, found)) = self.find(&query).await? else { return Ok(Outcome::Failed) };
        if found.is_empty() {
            return Ok(self.complain(&format!("Did not find any relation named \"{}\".", request.typed)));
        }
        for row in found {
            let [Some(oid), Some(schema), Some(name), Some(kind), Some(persistence)] = &row[..] else { continue };
            let relation = Relation {
                oid: oid.clone(),
                name: format!("{schema}.{name}"),
                kind: kind.chars().next().unwrap_or('r'),
                is_unlogged: persistence == "u",
            };
            if !self.describe_one(&relation, request.shows_more).await? {
                return Ok(Outcome::Failed);
            }
        }
        Ok(Outcome::Done)
    }

    async fn describe_one(&mut self, relation: &Relation, shows_more: bool) -> Result<bool, ShellError> {
        let query = if relation.kind == 'S' { sequence(relation) } else { columns(relation, shows_more) };
        let Some((mut columns, rows)) = self.find(&query).await? else { return Ok(false) };
        if relation.kind != 'S' {
            // Numbers stand left here, as they are only told.
            columns = columns.iter().map(|column| Column::text(&column.name)).collect();
        }
        let mut lines = Vec::new();
        let mut heading = String::new();
        for query in feet::queries(relation, shows_more) {
            let Some((_, found)) = self.find(&query).await? else { return Ok(false) };
            for row in found {
                let [Some(group), Some(line)] = &row[..] else { continue };
                if group.is_empty() {
                    lines.push(line.trim_end_matches('\n').to_owned());
                    continue;
                }
                if *group != heading {
                    heading.clone_from(group);
                    lines.push(group.clone());
                }
                lines.push(format!("    {line}"));
            }
        }
        self.table(Some(relation.title()), columns, rows, &Foot::Lines(lines))?;
        Ok(true)
    }
}

impl Relation {
    fn title(&self) -> String {
        let kind = match self.kind {
            'v' => "View",
            'm' => "Materialized view",
            'S' => "Sequence",
            'i' => "Index",
            'I' => "Partitioned index",
            't' => "TOAST table",
            'c' => "Composite type",
            'f' => "Foreign table",
            'p' => "Partitioned table",
            _ => "Table",
        };
        match self.is_unlogged {
            true => format!("Unlogged {} \"{}\"", kind.to_lowercase(), self.name),
            false => format!("{kind} \"{}\"", self.name),
        }
    }

    pub(super) fn is_one_of(&self, kinds: &str) -> bool {
        kinds.contains(self.kind)
    }
}

fn sequence(relation: &Relation) -> String {
    format!(
        r#"SELECT pg_catalog.format_type(seqtypid, NULL) AS "Type", seqstart AS "Start", seqmin AS "Minimum", seqmax AS "Maximum",
        seqincrement AS "Increment", CASE WHEN seqcycle THEN 'yes' ELSE 'no' END AS "Cycles?", seqcache AS "Cache"
        FROM pg_catalog.pg_sequence WHERE seqrelid = {}"#,
        relation.oid
    )
}

/// The query of a relation's columns; which of their properties are shown depends on what it is.
fn columns(relation: &Relation, shows_more: bool) -> String {
    let mut parts = vec![r#"a.attname AS "Column", pg_catalog.format_type(a.atttypid, a.atttypmod) AS "Type""#];
    if relation.is_one_of("rpvmfc") {
        parts.push(
            r#"(SELECT c.collname FROM pg_catalog.pg_collation c, pg_catalog.pg_type t WHERE c.oid = a.attcollation
            AND t.oid = a.atttypid AND a.attcollation <> t.typcollation) AS "Collation",
            CASE WHEN a.attnotnull THEN 'not null' ELSE '' END AS "Nullable",
            CASE WHEN a.attidentity = 'a' THEN 'generated always as identity'
            WHEN a.attidentity = 'd' THEN 'generated by default as identity'
            WHEN a.attgenerated = 's' THEN 'generated always as (' || pg_catalog.pg_get_expr(d.adbin, d.adrelid, true) || ') stored'
            ELSE pg_catalog.pg_get_expr(d.adbin, d.adrelid, true) END AS "Default""#,
        );
    }
    if relation.is_one_of("iI") {
        parts.push(
            r#"CASE WHEN a.attnum <= (SELECT i.indnkeyatts FROM pg_catalog.pg_index i WHERE i.indexrelid = a.attrelid)
            THEN 'yes' ELSE 'no' END AS "Key?", pg_catalog.pg_get_indexdef(a.attrelid, a.attnum, true) AS "Definition""#,
        );
    }
    if shows_more {
        parts.push(
            r#"CASE a.attstorage WHEN 'p' THEN 'plain' WHEN 'm' THEN 'main' WHEN 'x' THEN 'extended' WHEN 'e' THEN 'external' END
            AS "Storage""#,
        );
        if relation.is_one_of("rpm") {
            parts
                .push(r#"CASE a.attcompression WHEN 'p' THEN 'pglz' WHEN 'l' THEN 'lz4' ELSE '' END AS "Compression""#);
        }
        if relation.is_one_of("riImfp") {
            parts.push(r#"CASE WHEN a.attstattarget <> -1 THEN a.attstattarget END AS "Stats target""#);
        }
        if relation.is_one_of("rvmcfp") {
            parts.push(r#"pg_catalog.col_description(a.attrelid, a.attnum) AS "Description""#);
        }
    }
    format!(
        "SELECT {} FROM pg_catalog.pg_attribute a LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
         WHERE a.attrelid = {} AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum",
        parts.join(", "),
        relation.oid
    )
}
