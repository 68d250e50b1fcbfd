//! What a select list computes only for the rows that come out.
//!
//! Volatile functions run after ORDER BY and LIMIT unless the order depends on them, and set-returning functions after
//! ORDER BY: `SELECT nextval('s') FROM t ORDER BY a LIMIT 10` takes ten numbers, in order. Routines and correlated subqueries
//! wait for a LIMIT too, since they are costly. The row that is sorted then has
//! the columns that they read, and a projection on top puts the select list together.

use std::collections::{BTreeMap, BTreeSet};

use catalog::Volatility;
use plan::{Expr, Field, Relation, visit};
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use crate::bind::{
    Binder,
    query::{Body, Limits},
    scope::CallKind,
    sets::{Sets, Spread, calls_set},
};

/// The part of a select list that is computed last.
#[derive(Default)]
pub(super) struct Late {
    /// Expressions over the sorted row, by position in the select list.
    exprs: BTreeMap<usize, Expr>,
    /// Set-returning functions over the sorted row.
    sets: Sets,
}

impl Late {
    /// Whether nothing waits.
    pub(super) fn is_empty(&self) -> bool {
        self.exprs.is_empty() && self.sets.is_empty()
    }
}

/// A select list that is taken apart.
pub(super) struct Items<'i> {
    pub(super) exprs: &'i mut Vec<Expr>,
    pub(super) fields: &'i mut Vec<Field>,
    pub(super) sets: &'i mut Sets,
    /// How many of the items come out; the others are only sorted by.
    pub(super) visible: usize,
    /// Items that ORDER BY and DISTINCT look at.
    pub(super) needed: BTreeSet<usize>,
}

impl Items<'_> {
    /// Takes out what can wait until rows are sorted, if they are, and counted.
    pub(super) fn postpone(mut self, sorted: bool, limited: bool) -> Late {
        let mut late = Late::default();
        let sets_wait = sorted && self.needed.iter().all(|item| !calls_set(&self.exprs[*item]));
        for item in (0..self.visible).filter(|item| !self.needed.contains(item)) {
            let expr = &self.exprs[item];
            let waits = if calls_set(expr) { sets_wait } else { limited && is_costly(expr) };
            if waits || ((sorted || limited) && is_volatile(expr)) {
                late.exprs.insert(item, expr.clone());
            }
        }
        for item in late.exprs.keys() {
            self.exprs[*item] = Expr::null(self.fields[*item].sql_type);
        }
        late.exprs.values_mut().for_each(|expr| self.read_through(expr));
        if sets_wait {
            late.sets = std::mem::take(self.sets);
            late.sets.values_mut().flat_map(|(_, args, _)| args).for_each(|arg| self.read_through(arg));
        }
        late
    }

    /// Has an expression read its columns from the row of the items, which gets those that it lacks.
    fn read_through(&mut self, expr: &mut Expr) {
        let mut places = BTreeMap::new();
        for (index, sql_type) in columns_with_types(expr) {
            if !matches!(CallKind::of(index), Some((CallKind::Set, _))) {
                places.insert(index, self.place(index, sql_type));
            }
        }
        visit::remap_columns(expr, &|index| places.get(&index).copied().unwrap_or(index));
    }

    fn place(&mut self, index: usize, sql_type: SqlType) -> usize {
        let is_it = |expr: &Expr| matches!(expr, Expr::Column { index: known, .. } if *known == index);
        if let Some(known) = self.exprs.iter().position(is_it) {
            return known;
        }
        self.exprs.push(Expr::Column { index, sql_type });
        self.fields.push(Field { name: String::new(), sql_type, origin: (0, 0) });
        self.exprs.len() - 1
    }
}

impl Binder<'_> {
    /// LIMIT and the rest of the select list on top of sorted rows.
    pub(super) fn finish_late(
        &mut self,
        mut body: Body,
        visible: usize,
        late: Late,
        limits: Limits,
    ) -> SqlResult<Body> {
        let Late { mut exprs, sets } = late;
        let width = body.fields.len();
        let spread = Spread::new(body.relation, width, sets);
        exprs.values_mut().for_each(|expr| spread.place(expr));
        body.relation = spread.relation;
        // Rows that OFFSET skips are computed, those behind the last one are not.
        let skips = limits.offset.is_some();
        let (first, second) = if skips { self.split(limits)? } else { (limits, Limits::default()) };
        body = first.apply(body);
        body.fields.truncate(visible);
        let fields = body.fields.iter().enumerate();
        let exprs = fields
            .map(|(index, field)| exprs.remove(&index).unwrap_or(Expr::Column { index, sql_type: field.sql_type }));
        let exprs = exprs.collect();
        let input = Box::new(body.relation);
        body.relation = Relation::Project { input, exprs, fields: body.fields.clone() };
        Ok(second.apply(body))
    }

    /// Limits as one that keeps the rows that are skipped, and one that skips them.
    fn split(&mut self, limits: Limits) -> SqlResult<(Limits, Limits)> {
        let Limits { limit, offset, ties } = limits;
        let total = match (&limit, &offset) {
            (Some(limit), Some(offset)) => Some(self.total(limit, offset)?),
            _ => None,
        };
        // Ties may be more than the limit; otherwise the second one refuses what is no limit at all.
        let second = if ties { None } else { limit };
        Ok((Limits { limit: total, offset: None, ties }, Limits { limit: second, offset, ties: false }))
    }

    fn total(&mut self, limit: &Expr, offset: &Expr) -> SqlResult<Expr> {
        let sql_type = SqlType::new(Oid::INT8);
        let constant = |value| Expr::Constant { value: Datum::Int8(value), sql_type };
        if let (Expr::Constant { value: Datum::Int8(limit), .. }, Expr::Constant { value: Datum::Int8(offset), .. }) =
            (limit, offset)
        {
            return Ok(constant(limit.saturating_add(*offset)));
        }
        let offset = Expr::Coalesce { args: vec![offset.clone(), constant(0)], sql_type };
        self.operator("+", limit.clone(), offset)
    }
}

/// Columns of the row that an expression reads, also in its subqueries.
fn columns_with_types(expr: &Expr) -> BTreeMap<usize, SqlType> {
    let mut columns = BTreeMap::new();
    visit::walk_mut(&mut expr.clone(), 0, &mut |node, depth| match node {
        Expr::Column { index, sql_type } if depth == 0 => {
            columns.insert(*index, *sql_type);
        }
        Expr::Outer { depth: level, index, sql_type } if depth > 0 && *level == depth => {
            columns.insert(*index, *sql_type);
        }
        _ => {}
    });
    columns
}

/// Whether an expression calls a routine, or runs a subquery for each row.
fn is_costly(expr: &Expr) -> bool {
    visit::any(expr, &|node, depth| match node {
        Expr::Routine(_) => true,
        Expr::Outer { depth: level, .. } => depth > 0 && *level == depth,
        _ => false,
    })
}

/// Whether an expression may have another value each time it is computed.
pub(super) fn is_volatile(expr: &Expr) -> bool {
    visit::any(expr, &|node, _| match node {
        Expr::Call { function, .. } => function.volatility == Volatility::Volatile,
        Expr::Routine(call) => call.volatility() == Volatility::Volatile,
        _ => false,
    })
}
