//! Further columns behind those of a relation, and their way up through projections and joins.

use plan::{Expr, Field, Query, Relation, fields_of, visit::remap_columns};
use types::SqlType;

pub(super) fn width(relation: &Relation) -> usize {
    fields_of(relation).len()
}

pub(super) fn hidden_field(sql_type: SqlType) -> Field {
    Field { name: "?column?".to_owned(), sql_type, origin: (0, 0) }
}

pub(super) fn take(relation: &mut Relation) -> Box<Relation> {
    Box::new(std::mem::replace(relation, Relation::Unit))
}

/// Leaves these columns of a relation, in this order, and computes more behind them.
pub(super) fn project(relation: &mut Relation, columns: impl IntoIterator<Item = usize>, more: Vec<Expr>) {
    let known = fields_of(relation);
    let column = |index: usize| (Expr::Column { index, sql_type: known[index].sql_type }, known[index].clone());
    let (mut exprs, mut fields): (Vec<Expr>, Vec<Field>) = columns.into_iter().map(column).unzip();
    fields.extend(more.iter().map(|expr| hidden_field(expr.sql_type())));
    exprs.extend(more);
    *relation = Relation::Project { input: take(relation), exprs, fields };
}

/// Has a projection show a column of its input; answers its position there.
pub(super) fn pass(exprs: &mut Vec<Expr>, fields: &mut Vec<Field>, (index, sql_type): (usize, SqlType)) -> usize {
    let shown = exprs.iter().position(|expr| matches!(expr, Expr::Column { index: known, .. } if *known == index));
    shown.unwrap_or_else(|| {
        exprs.push(Expr::Column { index, sql_type });
        fields.push(hidden_field(sql_type));
        exprs.len() - 1
    })
}

/// Has a query show the columns that its body has gained.
pub(super) fn show_all(query: &mut Query) {
    let shown = query.fields.len();
    query.fields.extend(fields_of(&query.body).into_iter().skip(shown));
}

/// The columns of a join whose inputs have gained some.
pub(super) struct JoinColumns {
    /// Widths of the left and the right input before.
    own: (usize, usize),
    /// And now.
    all: (usize, usize),
}

impl JoinColumns {
    pub(super) fn new(own: (usize, usize), left: &Relation, right: &Relation) -> Self {
        Self { own, all: (width(left), width(right)) }
    }

    /// Position of a column of the right input for the join's condition.
    pub(super) fn of_right(&self, position: usize) -> usize {
        self.all.0 + position
    }

    /// Moves the columns of the join's condition to where they are now.
    pub(super) fn remap(&self, on: &mut Expr) {
        remap_columns(on, &|at| if at < self.own.0 { at } else { self.of_right(at - self.own.0) });
    }

    /// Where [`Self::reorder`] puts a column of the join.
    pub(super) fn reordered(&self, at: usize) -> usize {
        match at {
            _ if at < self.own.0 => at,
            _ if at < self.all.0 => at + self.own.1,
            _ if at < self.of_right(self.own.1) => at - (self.all.0 - self.own.0),
            _ => at,
        }
    }

    /// Moves what the left input has gained behind the right one's own columns.
    pub(super) fn reorder(&self, join: &mut Relation) {
        if self.all.0 > self.own.0 {
            let mut order: Vec<usize> = (0..self.of_right(self.all.1)).collect();
            order.sort_by_key(|at| self.reordered(*at));
            project(join, order, Vec::new());
        }
    }
}
