//! The rows that a change is about: OLD and NEW of its rules.

use catalog::{ColumnId, NamedRelation};
use plan::{
    Cte, CursorName, Expr, Field, Insert, InsertSource, JoinKind, Query, Relation, Rewritten, Statement, TableScan,
    Update,
    visit::{self, columns_of, remap_columns},
};
use resolver::names::table_fields;
use sql_error::{SqlError, SqlResult};
use types::Oid;

use crate::bind::{
    Binder,
    changes::placeholder,
    from::Source,
    late::is_volatile,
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
    pub(super) volatile: VolatileValues,
}

/// The rows of a change: the old ones' columns, then the new ones', then what the volatile values are computed from.
#[derive(Clone)]
pub(super) struct ChangedRows {
    pub(super) query: Query,
    pub(super) volatile: VolatileValues,
}

/// New values that the query of the rows leaves NULL, by their positions there. As in PostgreSQL, each is computed where a statement
/// mentions it, and not at all otherwise.
#[derive(Clone, Debug, Default)]
pub(super) struct VolatileValues(Vec<(usize, Expr)>);

impl VolatileValues {
    /// Takes a value if it is one. A subquery stays with the rows, whose WITH it may read.
    fn take(&mut self, at: usize, value: &mut Expr) {
        if is_volatile(value) && !visit::any(value, &|node, _| matches!(node, Expr::Subquery { .. })) {
            self.0.push((at, std::mem::replace(value, Expr::null(value.sql_type()))));
        }
    }

    /// An expression over the rows, with these values in the place of their columns.
    pub(super) fn put_into(&self, expr: Expr) -> Expr {
        substituted(expr, &|column| self.0.iter().find(|(at, _)| *at == column).map(|(_, value)| value.clone()))
    }
}

/// An expression with values over its row in the place of some of the columns that it reads, also inside its subqueries.
pub(super) fn substituted(mut expr: Expr, value_of: &dyn Fn(usize) -> Option<Expr>) -> Expr {
    visit::walk_mut(&mut expr, 0, &mut |node, depth| {
        let column = match node {
            Expr::Column { index, .. } if depth == 0 => *index,
            Expr::Outer { depth: level, index, .. } if depth > 0 && *level == depth => *index,
            _ => return,
        };
        let Some(value) = value_of(column) else { return };
        *node = value;
        visit::walk_mut(node, 0, &mut |node, inside| match node {
            Expr::Column { index, sql_type } if inside == 0 && depth > 0 => {
                *node = Expr::Outer { depth, index: *index, sql_type: *sql_type };
            }
            Expr::Outer { depth: level, .. } if *level >= inside => *level += depth,
            _ => {}
        });
    });
    expr
}

/// The rows of a bound change.
pub(super) fn of(change: &Statement) -> SqlResult<ChangedRows> {
    match change {
        Statement::Insert(insert) => Ok(inserted(insert)),
        Statement::Update(update) => {
            let source = (&update.target, update.view.as_deref(), update.from.as_ref());
            let rows = qualifying(source, (update.condition.as_ref(), update.cursor.is_some()), &update.ctes);
            let rows = with_new_values(rows, &update.target, new_values(update));
            Ok(computed(rows, update.target.table.columns.len(), &update.generated))
        }
        Statement::Delete(delete) => {
            let source = (&delete.target, delete.view.as_deref(), delete.using.as_ref());
            let rows = qualifying(source, (delete.condition.as_ref(), delete.cursor.is_some()), &delete.ctes);
            Ok(with_new_values(rows, &delete.target, Vec::new()))
        }
        _ => Err(SqlError::internal("a rule for a statement that changes nothing")),
    }
}

/// The value that an UPDATE gives each column of its target, apart from generated ones.
pub(super) fn new_values(update: &Update) -> Vec<Expr> {
    let value = |column: usize| match update.assignments.iter().find(|(known, _)| *known == column) {
        Some((_, Expr::Default)) => update.defaults[column].clone(),
        Some((_, value)) => value.clone(),
        None => column_of(&update.target.fields, column),
    };
    (0..update.target.table.columns.len()).map(value).collect()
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

/// Complete new rows. Several rows of VALUES and a query compute all that they give.
pub(super) fn inserted(insert: &Insert) -> ChangedRows {
    let (fields, mut volatile) = (table_fields(&insert.table), VolatileValues::default());
    let is_one_row = matches!(&insert.source, InsertSource::Values(rows) if rows.len() == 1);
    let mut complete = |given: &dyn Fn(usize) -> Expr| -> Vec<Expr> {
        let value = |column: usize| {
            let place = insert.columns.iter().position(|given| *given == column);
            let mut value = match place.map(given) {
                None | Some(Expr::Default) => insert.defaults[column].clone(),
                Some(value) => value,
            };
            if place.is_none() || is_one_row {
                volatile.take(column, &mut value);
            }
            value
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
    let query = Query { ctes: insert.ctes.clone(), body, fields, locks: Vec::new(), shown: None };
    computed(ChangedRows { query, volatile }, 0, &insert.generated)
}

/// Rows whose new part, which begins with the column `first`, has its generated columns.
fn computed(rows: ChangedRows, first: usize, generated: &[(usize, Expr)]) -> ChangedRows {
    if generated.is_empty() {
        return rows;
    }
    let ChangedRows { query, mut volatile } = rows;
    let mut exprs: Vec<Expr> = (0..query.fields.len()).map(|at| column_of(&query.fields, at)).collect();
    for (column, value) in generated {
        let mut value = value.clone();
        remap_columns(&mut value, &|at| first + at);
        exprs[first + column] = volatile.put_into(value);
        volatile.take(first + column, &mut exprs[first + column]);
    }
    let body = Relation::Project { input: Box::new(query.body), exprs, fields: query.fields.clone() };
    ChangedRows { query: Query { body, ..query }, volatile }
}

/// The rows of the target and of FROM that satisfy the WHERE of an UPDATE or DELETE.
fn qualifying(
    (target, view, from): (&TableScan, Option<&Relation>, Option<&Relation>),
    (condition, has_cursor): (Option<&Expr>, bool),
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
    Query { ctes, fields: plan::fields_of(&body), body, locks: Vec::new(), shown: None }
}

/// The target's columns in such rows, and values behind them.
fn with_new_values(rows: Query, target: &TableScan, values: Vec<Expr>) -> ChangedRows {
    let (width, mut volatile) = (target.table.columns.len(), VolatileValues::default());
    let mut fields: Vec<Field> = target.fields[..width].to_vec();
    let mut exprs: Vec<Expr> = (0..width).map(|at| column_of(&fields, at)).collect();
    for (at, mut value) in values.into_iter().enumerate() {
        fields.push(Field { sql_type: value.sql_type(), ..fields[at].clone() });
        volatile.take(width + at, &mut value);
        exprs.push(value);
    }
    for (_, value) in &mut volatile.0 {
        let (read, end) = (columns_of(value), exprs.len());
        exprs.extend(read.iter().map(|at| column_of(&rows.fields, *at)));
        fields.extend(read.iter().map(|at| rows.fields[*at].clone()));
        remap_columns(value, &|at| end + read.partition_point(|known| *known < at));
    }
    let body = Relation::Project { input: Box::new(rows.body), exprs, fields: fields.clone() };
    ChangedRows { query: Query { body, fields, ..rows }, volatile }
}

impl ChangedRows {
    /// Those for which a rule's condition holds.
    pub(super) fn narrowed(mut self, condition: Expr) -> Self {
        let (input, condition) = (Box::new(self.query.body), self.volatile.put_into(condition));
        self.query.body = Relation::Filter { input, condition };
        self
    }

    /// As the source of an INSERT into some columns. The WITH stays the INSERT's, and that of the rows only refers to it.
    pub(super) fn into_source(self, columns: &[usize]) -> InsertSource {
        let Self { query: mut rows, volatile } = self;
        for (index, cte) in rows.ctes.iter_mut().enumerate() {
            // Past the WITH of this query and that of the rows.
            let reference = Relation::CteScan { depth: 2, index, recursive: false, fields: cte.fields.clone() };
            *cte = placeholder(&cte.name, cte.fields.clone());
            cte.query.body = reference;
        }
        let fields: Vec<Field> = columns.iter().map(|column| rows.fields[*column].clone()).collect();
        let exprs = columns.iter().map(|column| volatile.put_into(column_of(&rows.fields, *column))).collect();
        let body = Relation::Project { input: Box::new(rows.body), exprs, fields: fields.clone() };
        InsertSource::Query(Box::new(Query { body, fields, ..rows }))
    }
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
        let row = (0..rows.columns.len()).map(|at| rows.volatile.put_into(column_of(fields, first + at))).collect();
        let row_type = rows.relation.row_type().unwrap_or_default();
        scope.tables.push(ScopeTable { row_type, row, ..ScopeTable::plain(alias) });
        for (at, (id, name)) in rows.columns.iter().enumerate() {
            let expr = rows.volatile.put_into(column_of(fields, first + at));
            let (name, origin) = (name.clone(), (rows.relation.0, id.0));
            scope.columns.push(ScopeColumn { table, name, expr, origin, bare: false, read: None, shown: None });
        }
        first += rows.columns.len();
    }
}
