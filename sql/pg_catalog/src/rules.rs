//! Views as rules: `pg_rewrite`, what they depend on, `pg_matviews`, and extended statistics.

use std::sync::Arc;

use catalog::{Descriptor, StatisticsDescriptor, ViewDescriptor};
use resolver::BindContext;
use types::{Datum, Oid};

use crate::{
    Rows, Source, array,
    classes::visible_indexes,
    code, name,
    objects::{role_name, schema_name, view_text},
    oid,
};

/// OIDs of `pg_class`, `pg_rewrite` and `pg_proc`.
const CLASSES: u32 = 1259;
const RULES: u32 = 2618;
const ROUTINES: u32 = 1255;

/// Views and materialized views, the latter as the views that they would be.
fn views<'a>(source: &'a Source<'_>) -> impl Iterator<Item = Arc<ViewDescriptor>> + 'a {
    source.objects().filter_map(|object| match object {
        Descriptor::View(view) => Some(Arc::clone(view)),
        Descriptor::Table(table) => table.as_view().map(Arc::new),
        _ => None,
    })
}

fn rule(view: &ViewDescriptor) -> Datum {
    oid(functions::rule_oid(view.oid))
}

pub(crate) fn rewrites(source: &Source<'_>, rows: &mut Rows) {
    for view in views(source) {
        rows.add([
            ("oid", rule(&view)),
            ("rulename", name("_RETURN")),
            ("ev_class", oid(view.oid)),
            ("ev_type", code('1')),
            ("ev_enabled", code('O')),
            ("is_instead", Datum::Bool(true)),
            ("ev_qual", Datum::text("<>")),
        ]);
        rows.work_out("ev_action", || target_list(source, &view));
    }
}

/// A view's query as PostgreSQL's node tree, with only its target list: tools read from it where each column comes from.
fn target_list(source: &Source<'_>, view: &ViewDescriptor) -> Datum {
    let bound = binder::bind_view_query(view, &BindContext { catalog: source.catalog, eval: source.eval });
    let fields = bound.map(|query| query.fields).unwrap_or_default();
    let entries = view.columns.iter().enumerate().map(|(at, (name, _))| {
        let (table, column) = fields.get(at).map_or((0, 0), |field| field.origin);
        let (number, name) = (at + 1, node_token(name));
        format!(
            "{{TARGETENTRY :expr <> :resno {number} :resname {name} :ressortgroupref 0 \
             :resorigtbl {table} :resorigcol {column} :resjunk false}}"
        )
    });
    Datum::text(format!("({{QUERY :commandType 1 :targetList ({}) :override 0}})", Vec::from_iter(entries).join(" ")))
}

/// A name with a backslash before each character that a node tree gives a meaning.
fn node_token(name: &str) -> String {
    let mut token = String::with_capacity(name.len());
    for (at, c) in name.char_indices() {
        if " \n\t(){}\\".contains(c) || (at == 0 && matches!(c, '<' | '"' | '0'..='9')) {
            token.push('\\');
        }
        token.push(c);
    }
    token
}

/// What views depend on, in `pg_depend`.
pub(crate) fn dependencies(source: &Source<'_>, rows: &mut Rows) {
    for view in views(source) {
        let mut add = |relation: Oid, column: u16, kind: char| {
            let is_routine = source.catalog.routine(relation).is_some();
            rows.add([
                ("classid", Datum::Oid(RULES)),
                ("objid", rule(&view)),
                ("refclassid", Datum::Oid(if is_routine { ROUTINES } else { CLASSES })),
                ("refobjid", oid(relation)),
                ("refobjsubid", Datum::Int4(i32::from(column))),
                ("deptype", code(kind)),
            ]);
        };
        add(view.oid, 0, 'i');
        if !source.eval.presents_18() {
            add(view.oid, 0, 'n');
        }
        for relation in &view.depends_on {
            let mut columns = view.names.columns.iter().filter(|(read, _)| read == relation).peekable();
            if columns.peek().is_none() {
                add(*relation, 0, 'n');
            }
            columns.for_each(|(_, column)| add(*relation, column.0, 'n'));
        }
    }
}

pub(crate) fn materialized(source: &Source<'_>, rows: &mut Rows) {
    for object in source.objects() {
        let Descriptor::Table(table) = object else { continue };
        let (Some(query), Some(view)) = (&table.materialized, table.as_view()) else { continue };
        rows.add([
            ("schemaname", schema_name(source, table.schema)),
            ("matviewname", name(&table.name)),
            ("matviewowner", role_name(source, table.owner)),
            ("hasindexes", Datum::Bool(visible_indexes(table).next().is_some())),
            ("ispopulated", Datum::Bool(query.populated)),
        ]);
        rows.work_out("definition", || view_text(source, &view));
    }
}

fn all_statistics<'a>(source: &'a Source<'_>) -> impl Iterator<Item = &'a StatisticsDescriptor> {
    source.objects().filter_map(|object| match object {
        Descriptor::Statistics(statistics) => Some(&**statistics),
        _ => None,
    })
}

pub(crate) fn statistics(source: &Source<'_>, rows: &mut Rows) {
    for found in all_statistics(source) {
        let table = source.catalog.table(found.table);
        let shown = |text: &String| match table {
            Some(table) => functions::expression_text(source.eval, table, text, None, false),
            None => text.clone(),
        };
        let expressions: Vec<String> = found.expressions.iter().map(shown).collect();
        rows.add([
            ("oid", oid(found.oid)),
            ("stxrelid", oid(found.table)),
            ("stxname", name(&found.name)),
            ("stxnamespace", oid(found.schema)),
            ("stxowner", oid(found.owner)),
            ("stxstattarget", Datum::Int4(found.target)),
            ("stxkeys", array(Oid::INT2, 0, found.columns.iter().map(|id| Datum::Int2(id.0.cast_signed())).collect())),
            ("stxkind", array(Oid::CHAR, 1, found.kinds.chars().map(code).collect())),
            ("stxexprs", if expressions.is_empty() { Datum::Null } else { Datum::text(expressions.join(", ")) }),
        ]);
    }
}
