//! The rows that a change is about: OLD and NEW of its rules.

use catalog::{ColumnId, NamedRelation};
use plan::{
    Cte, CursorName, Expr, Field, Insert, InsertSource, JoinKind, Query, Relation, Rewritten, Statement, TableScan,
    visit::{columns_of, remap_columns},
};
use resolver::names::table_fields;
use sql_error::{SqlError, SqlResult};
use types::Oid;

use crate::bind::{
    Binder,
    changes::placeholder,
    from::Source,
    scope::{Clause, Scope, ScopeColumn, ScopeTable},
};

/// What the WITH query with the rows is called.
pub(in crate::bind) const ROWS: &str = Rewritten::ROWS;

/// How the statements of a rule know the rows.
#[derive(Clone, Debug)]
pub(in crate::bind) struct RuleRows {
    pub(super) relation: Oid,
    /// The relation's columns, under the names that the rule has for them.
    pub(super) columns: Vec<(ColumnId, String)>,
    /// What the relation was like when the rule was made.
    pub(super) known: Option<NamedRelation>,
    /// Whether there are old and new rows. The old ones stand first.
    pub(super) old: bool,
    pub(super) new: bool,
}

/// The rows of a bound change: the old ones' columns, then the new ones'.
pub(super) fn of(change: &Statement) -> SqlResult<Query> {
    match change {
        Statement::Insert(insert) => Ok(inserted(insert)),
        Statement::Update(update) => {
            let new = (0..update.target.fields.len()).map(|column| {
                let assigned = update.assignments.iter().find(|(known, _)| *known == column);
                match assigned.map(|(_, value)| value) {
                    Some(Expr::Default) => update.defaults[column].clone(),
                    Some(value) => value.clone(),
                    None => column_of(&update.target.fields, column),
                }
            });
            let source = (&update.target, update.view.as_deref(), update.from.as_ref());
            let rows = found(source, (update.condition.as_ref(), update.cursor.is_some()), new.collect(), &update.ctes);
            Ok(computed(rows, update.target.table.columns.len(), &update.generated))
        }
        Statement::Delete(delete) => {
            let source = (&delete.target, delete.view.as_deref(), delete.using.as_ref());
            Ok(found(source, (delete.condition.as_ref(), delete.cursor.is_some()), Vec::new(), &delete.ctes))
        }
        _ => Err(SqlError::internal("a rule for a statement that changes nothing")),
    }
}

/// The cursor of a change with WHERE CURRENT OF, and its target.
pub(super) fn cursor_of(change: &Statement) -> Option<(CursorName, TableScan)> {
    match change {
        Statement::Update(update) => Some((update.cursor.clone()?, update.target.clone())),
        Statement::Delete(delete) => Some((delete.cursor.clone()?, delete.target.clone())),
        _ => None,
    }
}

fn column_of(fields: &[Field], index: usize) -> Expr {
    Expr::Column { index, sql_type: fields[index].sql_type }
}

/// The new rows without the defaults that some conditions do not read. The INSERT computes these itself, and a volatile one only once.
pub(super) fn given(insert: &Insert, conditions: &[Expr]) -> Query {
    let mut read: Vec<usize> = conditions.iter().flat_map(columns_of).collect();
    let generated = insert.generated.iter().filter(|(at, _)| read.contains(at));
    let generated: Vec<(usize, Expr)> = generated.cloned().collect();
    read.extend(generated.iter().flat_map(|(_, value)| columns_of(value)));
    let mut insert = Insert { generated, ..insert.clone() };
    for (at, default) in insert.defaults.iter_mut().enumerate() {
        if !read.contains(&at) && !insert.columns.contains(&at) {
            *default = Expr::null(default.sql_type());
        }
    }
    inserted(&insert)
}

/// Complete new rows.
fn inserted(insert: &Insert) -> Query {
    let fields = table_fields(&insert.table);
    let place = |column: usize| insert.columns.iter().position(|given| *given == column);
    let complete = |given: &dyn Fn(usize) -> Expr| -> Vec<Expr> {
        let value = |column: usize| match place(column).map(given) {
            None | Some(Expr::Default) => insert.defaults[column].clone(),
            Some(value) => value,
        };
        (0..fields.len()).map(value).collect()
    };
    let body = match &insert.source {
        InsertSource::Values(rows) => {
            let rows = rows.iter().map(|row| complete(&|at| row[at].clone())).collect();
            Relation::Values { rows, fields: fields.clone() }
        }
        InsertSource::Defaults => Relation::Values { rows: vec![complete(&|_| Expr::Default)], fields: fields.clone() },
        InsertSource::Query(query) => {
            let exprs = complete(&|at| column_of(&query.fields, at));
            let input = Box::new(Relation::Derived { query: query.clone(), lateral: false });
            Relation::Project { input, exprs, fields: fields.clone() }
        }
    };
    let rows = Query { ctes: insert.ctes.clone(), body, fields, locks: Vec::new(), shown: None };
    computed(rows, 0, &insert.generated)
}

/// Rows whose new part, which begins with the column `first`, has its generated columns.
fn computed(rows: Query, first: usize, generated: &[(usize, Expr)]) -> Query {
    if generated.is_empty() {
        return rows;
    }
    let Query { body, fields, .. } = rows;
    let mut exprs: Vec<Expr> = (0..fields.len()).map(|at| column_of(&fields, at)).collect();
    for (column, value) in generated {
        let mut value = value.clone();
        remap_columns(&mut value, &|at| first + at);
        exprs[first + column] = value;
    }
    let body = Relation::Project { input: Box::new(body), exprs, fields: fields.clone() };
    Query { body, fields, ..rows }
}

/// Rows that are there, with further values.
fn found(
    (target, view, from): (&TableScan, Option<&Relation>, Option<&Relation>),
    (condition, has_cursor): (Option<&Expr>, bool),
    values: Vec<Expr>,
    ctes: &[Cte],
) -> Query {
    let (mut body, mut ctes) = (view.cloned().unwrap_or_else(|| Relation::Scan(target.clone())), ctes.to_vec());
    if has_cursor {
        body = Relation::CteScan { depth: 0, index: ctes.len(), recursive: false, fields: target.fields.clone() };
        ctes.push(placeholder(Rewritten::CURSOR_ROW, target.fields.clone()));
    }
    if let Some(from) = from {
        let (left, right) = (Box::new(body), Box::new(from.clone()));
        body = Relation::Join { left, right, kind: JoinKind::Inner, on: None };
    }
    if let Some(condition) = condition {
        body = Relation::Filter { input: Box::new(body), condition: condition.clone() };
    }
    let width = target.table.columns.len();
    let mut fields: Vec<Field> = target.fields[..width].to_vec();
    let mut exprs: Vec<Expr> = (0..width).map(|at| column_of(&fields, at)).collect();
    for (at, value) in values.into_iter().take(width).enumerate() {
        fields.push(Field { sql_type: value.sql_type(), ..fields[at].clone() });
        exprs.push(value);
    }
    let body = Relation::Project { input: Box::new(body), exprs, fields: fields.clone() };
    Query { ctes, body, fields, locks: Vec::new(), shown: None }
}

/// Complete rows as the source of an INSERT into some columns. The WITH stays the INSERT's, and that of the rows only refers to it.
pub(super) fn source_of(mut rows: Query, columns: &[usize]) -> InsertSource {
    for (index, cte) in rows.ctes.iter_mut().enumerate() {
        // Past the WITH of this query and that of the rows.
        let reference = Relation::CteScan { depth: 2, index, recursive: false, fields: cte.fields.clone() };
        *cte = placeholder(&cte.name, cte.fields.clone());
        cte.query.body = reference;
    }
    let fields: Vec<Field> = columns.iter().map(|column| rows.fields[*column].clone()).collect();
    let exprs = columns.iter().map(|column| column_of(&rows.fields, *column)).collect();
    let body = Relation::Project { input: Box::new(rows.body), exprs, fields: fields.clone() };
    InsertSource::Query(Box::new(Query { body, fields, ..rows }))
}

impl Binder<'_> {
    /// The rows of the rule that is being bound, as OLD and NEW; `None` for any other name.
    pub(in crate::bind) fn rule_source<'s>(
        &mut self,
        name: &str,
        parent: Option<&'s Scope<'s>>,
    ) -> SqlResult<Option<Source<'s>>> {
        let Some(rows) = self.rule_rows.clone().filter(|_| name == ROWS) else { return Ok(None) };
        let Some((relation, fields)) = self.visible_cte(ROWS)? else { return Ok(None) };
        let mut scope = Scope::new(Vec::new(), Vec::new(), fields.len(), parent, Clause::From);
        add(&mut scope, &rows, &fields);
        rows.known.iter().for_each(|known| self.respell_rows(known, &mut scope));
        Ok(Some(Source { relation, scope }))
    }
}

/// What the condition of a rule sees: columns also by their names alone.
pub(super) fn rule_scope(rows: &RuleRows, fields: &[Field]) -> Scope<'static> {
    let mut scope = Scope::new(Vec::new(), Vec::new(), fields.len(), None, Clause::Where);
    add(&mut scope, rows, fields);
    scope.columns.iter_mut().for_each(|column| column.bare = true);
    scope
}

/// The names of old and new rows. Their columns have to be asked for by these.
fn add(scope: &mut Scope<'_>, rows: &RuleRows, fields: &[Field]) {
    let mut first = 0;
    for (alias, given) in [("old", rows.old), ("new", rows.new)] {
        if !given {
            continue;
        }
        let table = Some(scope.tables.len());
        // As a whole it also has the columns that the rule does not know.
        let row = (0..rows.columns.len()).map(|at| column_of(fields, first + at)).collect();
        let row_type = rows.relation.row_type().unwrap_or_default();
        scope.tables.push(ScopeTable { row_type, row, ..ScopeTable::plain(alias) });
        for (at, (id, name)) in rows.columns.iter().enumerate() {
            let expr = column_of(fields, first + at);
            let (name, origin) = (name.clone(), (rows.relation.0, id.0));
            scope.columns.push(ScopeColumn { table, name, expr, origin, bare: false, read: None, shown: None });
        }
        first += rows.columns.len();
    }
}
