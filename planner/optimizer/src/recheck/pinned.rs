//! The query of a recheck: VALUES stand in the place of the leaves, one row for each stale row.
//!
//! Every such row carries the stale row's number, and every join also asks for equal numbers. So one query rechecks many rows,
//! and none of them meets a row that it was not joined with before.

use functions::resolve_operator;
use plan::{
    Expr, JoinKind, Query, Relation, SubqueryKind, fields_of, policy_part,
    visit::{any, columns_of},
};
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid, SqlType};

use crate::recheck::{
    Change, Place, Recheck, Shape, StaleRow,
    columns::{JoinColumns, hidden_field, pass, project, show_all, take, width},
    marks::Mark,
};

const NUMBER: SqlType = SqlType::new(Oid::INT4);
const BOOL: SqlType = SqlType::new(Oid::BOOL);

/// A relation of the recheck.
struct Pinned {
    /// The column with the stale row's number; `None` for a relation without leaves.
    number: Option<usize>,
    /// One for each of its own columns.
    changes: Vec<Change>,
}

struct Pinning<'p> {
    shape: &'p Shape,
    /// Those that the walk has yet to come to.
    marks: std::slice::Iter<'p, Mark>,
    /// Of the locked tables' columns.
    changes: &'p [Vec<Change>],
    rows: &'p [&'p StaleRow],
}

/// The recheck of rows that belong to one group.
pub(super) fn query(recheck: &Recheck<'_>, changes: &[Vec<Change>], rows: &[&StaleRow]) -> SqlResult<Query> {
    let mut query = recheck.query.clone();
    let mut pinning = Pinning { shape: &recheck.shape, marks: recheck.marks.iter(), changes, rows };
    let pinned = pinning.relation(&mut query.body, Place::default())?;
    let number = pinned.number.ok_or_else(|| SqlError::internal("a recheck without a locked table"))?;
    project(&mut query.body, (0..query.fields.len()).chain([number]), Vec::new());
    show_all(&mut query);
    Ok(query)
}

impl Pinning<'_> {
    fn relation(&mut self, relation: &mut Relation, place: Place) -> SqlResult<Pinned> {
        if let Some(table) = self.shape.locked_table(relation) {
            let mut changes = self.changes[table].clone();
            changes.resize(width(relation), Change::Unknown);
            return Ok(self.leaf(relation, changes, |row| row.versions[table].new.clone()));
        }
        if self.shape.is_unlocked_leaf(relation, place) {
            let marks: Vec<usize> = self.marks.by_ref().take(width(relation)).map(|mark| mark.position).collect();
            return Ok(self.leaf(relation, vec![Change::Same; marks.len()], |row| {
                let values: Vec<Datum> = marks.iter().map(|at| row.marked[*at].clone()).collect();
                let is_null_extended = place.nullable && values.iter().all(Datum::is_null);
                (!is_null_extended).then_some(values)
            }));
        }
        match relation {
            Relation::Unit => Ok(Pinned { number: None, changes: Vec::new() }),
            Relation::Derived { query, lateral } => {
                let pinned = self.relation(&mut query.body, place.within(*lateral))?;
                show_all(query);
                Ok(if *lateral { pinned.unknown() } else { pinned })
            }
            // A row keeps the place that it had in the result.
            Relation::Sort { input, .. } | Relation::Limit { input, .. } => {
                *relation = *take(input);
                self.relation(relation, place)
            }
            Relation::Filter { input, condition } => {
                let pinned = self.relation(input, place)?;
                if policy_part(condition).0.is_empty() {
                    self.put_kept(condition, &pinned.changes, (place, false));
                }
                if !place.lateral {
                    decide_subqueries(condition, &pinned.changes);
                }
                Ok(pinned)
            }
            Relation::Project { input, exprs, fields } => {
                let pinned = self.relation(input, place)?;
                exprs.iter_mut().for_each(|expr| self.put_kept(expr, &pinned.changes, (place, true)));
                let changes = exprs.iter().map(|expr| change_of(expr, &pinned.changes)).collect();
                Ok(Pinned { number: pinned.number.map(|at| pass(exprs, fields, (at, NUMBER))), changes })
            }
            _ => self.join(relation, place),
        }
    }

    fn leaf(
        &self,
        relation: &mut Relation,
        changes: Vec<Change>,
        values_of: impl Fn(&StaleRow) -> Option<Vec<Datum>>,
    ) -> Pinned {
        let mut fields = fields_of(relation);
        fields.push(hidden_field(NUMBER));
        let constants = |row: &&StaleRow| {
            let values = values_of(row)?.into_iter().chain([Datum::Int4(row.number)]).zip(&fields);
            Some(values.map(|(value, field)| Expr::Constant { value, sql_type: field.sql_type }).collect())
        };
        let rows = self.rows.iter().filter_map(constants).collect();
        *relation = Relation::Values { rows, fields };
        Pinned { number: Some(changes.len()), changes }
    }

    fn join(&mut self, relation: &mut Relation, place: Place) -> SqlResult<Pinned> {
        let Relation::Join { left, right, kind, on } = relation else {
            return Err(SqlError::internal("a relation that cannot be rechecked"));
        };
        let (kind, own, places) = (*kind, (width(left), width(right)), place.sides(*kind));
        let (of_left, of_right) = (self.relation(left, places.0)?, self.relation(right, places.1)?);
        let columns = JoinColumns::new(own, left, right);
        let numbers = (of_left.number, of_right.number.map(|at| columns.of_right(at)));
        let mut changes = [of_left.changes, of_right.changes].concat();
        if let Some(on) = on {
            // Where both inputs have a pinned row, these have satisfied the condition before.
            if !place.lateral && numbers.0.and(numbers.1).is_some() {
                decide_subqueries(on, &changes);
            }
            columns.remap(on);
        }
        if let (Some(left), Some(right)) = numbers {
            let args = [left, right].map(|index| Expr::Column { index, sql_type: NUMBER }).into();
            let function = resolve_operator("=", Some(NUMBER), NUMBER)?.function;
            let same_row = Expr::Call { function, args, sql_type: BOOL };
            *on = Some(Expr::And(std::iter::once(same_row).chain(on.take()).collect()));
        }
        columns.reorder(relation);
        if changes.iter().any(|change| *change != Change::Same) {
            match kind {
                JoinKind::Left => changes[own.0..].fill(Change::Unknown),
                JoinKind::Right => changes[..own.0].fill(Change::Unknown),
                JoinKind::Inner | JoinKind::Full => {}
            }
        }
        let number = if kind == JoinKind::Right { numbers.1.or(numbers.0) } else { numbers.0.or(numbers.1) };
        Ok(Pinned { number: number.map(|at| columns.reordered(at)), changes })
    }

    /// Puts the values of the first run in the place of kept subqueries that read nothing that has changed.
    fn put_kept(&mut self, expr: &mut Expr, changes: &[Change], which: (Place, bool)) {
        self.shape.each_kept(expr, which, &mut |subquery| {
            if let (Some(mark), Some(row)) = (self.marks.next(), self.rows.first())
                && change_of(subquery, changes) == Change::Same
            {
                let value = row.marked[mark.position].clone();
                *subquery = Expr::Constant { value, sql_type: subquery.sql_type() };
            }
        });
    }
}

impl Pinned {
    fn unknown(mut self) -> Self {
        self.changes.fill(Change::Unknown);
        self
    }
}

fn change_of(expr: &Expr, changes: &[Change]) -> Change {
    match expr {
        Expr::Column { index, .. } => changes[*index],
        _ if columns_of(expr).iter().all(|column| changes[*column] == Change::Same) => Change::Same,
        _ => Change::Unknown,
    }
}

/// Decides conjuncts with subqueries without running these again, as far as that follows from their having been true.
fn decide_subqueries(condition: &mut Expr, changes: &[Change]) {
    if let Expr::And(parts) = condition {
        return parts.iter_mut().for_each(|part| decide_subqueries(part, changes));
    }
    if !any(condition, &|node, _| matches!(node, Expr::Subquery { .. })) {
        return;
    }
    let holds = change_of(condition, changes) == Change::Same;
    if holds || has_left_its_match(condition, changes) {
        *condition = Expr::Constant { value: Datum::Bool(holds), sql_type: BOOL };
    }
}

/// Whether the column of `column IN (SELECT …)` has another value now. PostgreSQL makes a join of this condition, and so compares
/// only with the row of the subquery that the old value has matched.
fn has_left_its_match(condition: &Expr, changes: &[Change]) -> bool {
    let Expr::Subquery { kind: SubqueryKind::Any { inputs, operators }, query, .. } = condition else { return false };
    let subquery = Expr::Subquery { kind: SubqueryKind::Exists, query: query.clone(), sql_type: BOOL };
    operators.iter().all(|operator| operator.operator == Some("="))
        && inputs.iter().any(|input| change_of(input, changes) == Change::Unequal)
        && change_of(&subquery, changes) == Change::Same
}
