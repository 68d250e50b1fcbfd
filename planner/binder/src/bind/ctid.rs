//! `ctid IN (SELECT ctid FROM the_same_table …)` compares primary keys instead, so that the rows are found by key.
//!
//! A `ctid` is derived from its row's key, often by a hash, so two rows of a table have the same one exactly if they have the same
//! key. `ctid = ANY (ARRAY(SELECT …))` is treated alike. Only conjuncts of WHERE are rewritten, where NULL and false are the same.
//!
//! Does not: rewrite for a table with a hidden row id, or with partitions or children, whose rows can share a `ctid`.

use catalog::SystemColumn;
use plan::{Expr, Field, Query, Relation, SubqueryKind, TableScan, fields_of};
use types::{Oid, SqlType};

use crate::bind::Binder;

impl Binder<'_> {
    /// Rewrites the WHERE of a query over the rows of `from`.
    pub(super) fn compare_keys_for_ctids(&mut self, condition: &mut Expr, from: &Relation) {
        if let Expr::And(parts) = condition {
            parts.iter_mut().for_each(|part| self.compare_keys_for_ctids(part, from));
        } else if self.inlines
            && !self.keeps_conversions
            && let Some(rewritten) = self.key_comparison(condition, from)
        {
            *condition = rewritten;
        }
    }

    /// The same for an UPDATE or DELETE.
    pub(super) fn compare_target_keys_for_ctids(&mut self, condition: Option<&mut Expr>, target: &TableScan) {
        if let Some(condition) = condition
            && !target.system.is_empty()
        {
            self.compare_keys_for_ctids(condition, &Relation::Scan(target.clone()));
        }
    }

    /// `(key, …) IN (SELECT key, … )` for a condition that says the same of `ctid`.
    fn key_comparison(&mut self, condition: &Expr, from: &Relation) -> Option<Expr> {
        let (column, query) = tid_in_subquery(condition)?;
        let (table, ours) = key_of_ctid(from, column)?;
        let mut query = query.clone();
        let theirs = expose_key(&mut query.body, 0, table)?;
        let (mut inputs, mut exprs, mut operators) = (Vec::new(), Vec::new(), Vec::new());
        for (ours, theirs) in ours.into_iter().zip(theirs) {
            let (sql_type, extensions) = (ours.sql_type(), self.resolver.extensions());
            let equal = functions::resolve_operator_with("=", Some(sql_type), sql_type, extensions).ok()?;
            inputs.push(self.argument(ours, equal.args[0]).ok()?);
            exprs.push(self.argument(theirs, equal.args[1]).ok()?);
            operators.push(equal.function);
        }
        let input = Box::new(std::mem::replace(&mut query.body, Relation::Unit));
        query.fields = exprs.iter().map(key_field).collect();
        query.body = Relation::Project { input, exprs, fields: query.fields.clone() };
        let kind = SubqueryKind::Any { inputs, operators };
        Some(Expr::Subquery { kind, query: Box::new(query), sql_type: SqlType::new(Oid::BOOL) })
    }
}

/// The column of type `tid` that a condition looks for, and the subquery among whose rows it does.
fn tid_in_subquery(condition: &Expr) -> Option<(usize, &Query)> {
    let (input, operator, query) = match condition {
        Expr::Subquery { kind: SubqueryKind::Any { inputs, operators }, query, .. } if inputs.len() == 1 => {
            (inputs.first()?, *operators.first()?, &**query)
        }
        Expr::Quantified { input, array, operator, all: false } => {
            let Expr::Subquery { kind: SubqueryKind::Array, query, .. } = &**array else { return None };
            (&**input, *operator, &**query)
        }
        _ => return None,
    };
    let Expr::Column { index, sql_type } = input else { return None };
    (sql_type.oid == Oid::TID && operator.operator == Some("=")).then_some((*index, query))
}

/// The table whose `ctid` is a column of FROM, and the columns of its primary key there.
fn key_of_ctid(from: &Relation, column: usize) -> Option<(Oid, Vec<Expr>)> {
    let (scan, offset) = scan_of(from, column)?;
    let table = &scan.table;
    let ctid = table.columns.len() + scan.system.iter().position(|system| system == SystemColumn::Ctid)?;
    if offset + ctid != column || scan.members.is_some() {
        return None;
    }
    let mut key = Vec::new();
    for part in &table.indexes.first()?.columns {
        let at = table.position(part.column)?;
        key.push(Expr::Column { index: offset + at, sql_type: table.columns[at].sql_type });
    }
    (!key.is_empty()).then_some((table.oid, key))
}

/// The table that a column of FROM is read from, and the position of its first column.
fn scan_of(from: &Relation, column: usize) -> Option<(&TableScan, usize)> {
    match from {
        Relation::Scan(scan) => Some((scan, 0)),
        Relation::Filter { input, .. } => scan_of(input, column),
        Relation::Join { left, right, .. } => {
            let width = fields_of(left).len();
            match column.checked_sub(width) {
                Some(column) => scan_of(right, column).map(|(scan, offset)| (scan, width + offset)),
                None => scan_of(left, column),
            }
        }
        _ => None,
    }
}

/// The key of the row of `table` whose `ctid` is a column of a relation. Projections on the way get it as their last columns.
fn expose_key(relation: &mut Relation, column: usize, table: Oid) -> Option<Vec<Expr>> {
    match relation {
        Relation::Project { input, exprs, fields } => {
            let Expr::Column { index, .. } = exprs.get(column)? else { return None };
            let mut exposed = Vec::new();
            for part in expose_key(input, *index, table)? {
                exposed.push(Expr::Column { index: exprs.len(), sql_type: part.sql_type() });
                fields.push(key_field(&part));
                exprs.push(part);
            }
            Some(exposed)
        }
        Relation::Derived { query, .. } => {
            let key = expose_key(&mut query.body, column, table)?;
            query.fields = fields_of(&query.body);
            Some(key)
        }
        // DISTINCT keeps the same rows, since the `ctid` that it compares decides the key.
        Relation::Filter { input, .. }
        | Relation::Distinct { input, .. }
        | Relation::Sort { input, .. }
        | Relation::Limit { input, .. } => expose_key(input, column, table),
        from => key_of_ctid(from, column).filter(|(found, _)| *found == table).map(|(_, key)| key),
    }
}

fn key_field(key: &Expr) -> Field {
    Field { name: "key".to_owned(), sql_type: key.sql_type(), origin: (0, 0) }
}
