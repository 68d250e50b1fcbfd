//! What the indexes of a scanned table have keys of: columns, and expressions over the row.
//!
//! Both are numbered: columns by their position in the table, then the expressions.

use access::paths::Inverted;
use catalog::{IndexDescriptor, IndexState};
use optimizer::{expr::relabelled_column, ir::Scan, optimize::estimate};
use plan::{Expr, IndexShape};
use types::{Datum, Oid, SqlType};

use super::bounds::comparable;

/// Distinct values that an expression is taken to have.
const EXPRESSION_DISTINCT: f64 = 200.0;

/// The keys of a table's indexes.
pub(super) struct Keys<'a> {
    pub(super) scan: &'a Scan,
    expressions: Vec<&'a Expr>,
}

impl<'a> Keys<'a> {
    pub(super) fn of(scan: &'a Scan) -> Self {
        let mut expressions: Vec<&Expr> = Vec::new();
        for key in scan.shapes.iter().flat_map(|shape| shape.keys.iter().flatten()) {
            if !expressions.iter().any(|known| binder::same(known, key)) {
                expressions.push(key);
            }
        }
        Self { scan, expressions }
    }

    /// Whether an index has an entry for every row that satisfies conditions over the scan's columns.
    pub(super) fn is_usable(&self, index: &IndexDescriptor, conditions: &[Expr]) -> bool {
        if index.state != IndexState::Ready || !index.has_entries() {
            return false;
        }
        if index.predicate.is_none() {
            return true;
        }
        let Some(predicate) = self.shape(index).and_then(|shape| shape.predicate.as_ref()) else { return false };
        let conditions: Vec<Expr> = conditions.iter().filter_map(|condition| self.over_table(condition)).collect();
        let parts: Vec<&Expr> = conditions.iter().flat_map(binder::conjuncts).collect();
        binder::implied_by_all(&parts, predicate)
    }

    /// An inverted index that knows something of conditions over the scan's columns.
    pub(super) fn inverted(&self, conditions: &[Expr]) -> Option<Inverted> {
        if !self.scan.table.indexes.iter().any(|index| index.inverted) {
            return None;
        }
        let conditions: Vec<Expr> = conditions.iter().filter_map(|condition| self.over_table(condition)).collect();
        let parts: Vec<&Expr> = conditions.iter().flat_map(binder::conjuncts).collect();
        Inverted::find(&self.scan.table, &self.scan.shapes, &parts)
    }

    fn shape(&self, index: &IndexDescriptor) -> Option<&'a IndexShape> {
        self.scan.shapes.iter().find(|shape| shape.index == index.id)
    }

    /// An expression over the scan's columns as one over the table's row.
    fn over_table(&self, expr: &Expr) -> Option<Expr> {
        let positions = &self.scan.positions;
        if binder::columns_of(expr).iter().any(|column| *column >= positions.len()) {
            return None;
        }
        let mut expr = expr.clone();
        binder::remap_columns(&mut expr, &|column| positions[column]);
        Some(expr)
    }

    /// Number of a key of an index.
    pub(super) fn number(&self, index: &IndexDescriptor, at: usize) -> Option<usize> {
        let column = index.columns.get(at)?;
        if column.expression.is_none() {
            return self.scan.table.position(column.column);
        }
        let key = self.shape(index)?.keys.get(at)?.as_ref()?;
        let place = self.expressions.iter().position(|known| binder::same(known, key))?;
        Some(self.scan.table.columns.len() + place)
    }

    /// Number of the key that an expression over the scan's columns is.
    pub(super) fn find(&self, expr: &Expr) -> Option<usize> {
        if let Some(column) = relabelled_column(expr) {
            return self.scan.column(column);
        }
        if self.expressions.is_empty() || binder::is_constant(expr) {
            return None;
        }
        let expr = self.over_table(expr)?;
        let place = self.expressions.iter().position(|known| binder::same(known, &expr))?;
        Some(self.scan.table.columns.len() + place)
    }

    pub(super) fn sql_type(&self, number: usize) -> SqlType {
        match self.scan.table.columns.get(number) {
            Some(column) => column.sql_type,
            None => self.expressions[number - self.scan.table.columns.len()].sql_type(),
        }
    }

    /// Estimated number of distinct values.
    pub(super) fn distinct(&self, number: usize) -> f64 {
        match number < self.scan.table.columns.len() {
            true => estimate::table_distinct(&self.scan.table, number),
            false => EXPRESSION_DISTINCT,
        }
    }

    /// A key and a constant that it is compared with.
    pub(super) fn key_and_value(&self, key: &Expr, value: &Expr) -> Option<(usize, Datum)> {
        let number = self.find(key)?;
        Some((number, self.value_for(number, value)?))
    }

    /// A constant that compares with a key as it is.
    pub(super) fn value_for(&self, number: usize, expr: &Expr) -> Option<Datum> {
        match expr {
            Expr::Constant { value, sql_type } if comparable(self.sql_type(number), *sql_type) => {
                Some(self.without_padding(number, value))
            }
            _ => None,
        }
    }

    /// Blanks at the end of a char(n) are none of its value.
    pub(super) fn without_padding(&self, number: usize, value: &Datum) -> Datum {
        match value {
            Datum::Text(text) if self.sql_type(number).oid == Oid::BPCHAR => Datum::text(text.trim_end_matches(' ')),
            value => value.clone(),
        }
    }
}
