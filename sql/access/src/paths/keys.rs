//! What indexes have keys of, and what one condition says about such a key.

use catalog::{IndexDescriptor, IndexState};
use plan::{Expr, IndexShape, TableScan};
use types::{Oid, SqlType};

use super::spans::{Edge, Sought};

/// What an index has a key of.
#[derive(Clone, Copy)]
pub enum Key<'e> {
    /// A column by position.
    Column(usize),
    /// An expression over the row.
    Expression(&'e Expr),
}

/// A condition of the form `key op value`, the value without columns.
pub(super) struct Comparison<'e> {
    pub(super) key: Key<'e>,
    pub(super) operator: &'static str,
    pub(super) value: &'e Expr,
}

/// A condition that leaves a key some values.
pub(super) struct Choice<'e> {
    pub(super) key: Key<'e>,
    pub(super) sought: Sought,
}

/// An OR of which every part bounds a key on the same side, as `(a, b) > (1, 2)` bounds `a`.
pub(super) struct Hint<'e> {
    pub(super) key: Key<'e>,
    /// From below.
    pub(super) lower: bool,
    pub(super) edge: Edge,
}

impl Key<'_> {
    pub fn is(&self, other: &Key<'_>) -> bool {
        match (self, other) {
            (Key::Column(a), Key::Column(b)) => a == b,
            (Key::Expression(a), Key::Expression(b)) => binder::same(a, b),
            _ => false,
        }
    }
}

/// Whether an index has an entry for every row that satisfies the conditions.
pub(super) fn is_usable(scan: &TableScan, index: &IndexDescriptor, conditions: &[&Expr]) -> bool {
    if index.columns.is_empty() || index.state != IndexState::Ready || !index.has_entries() {
        return false;
    }
    index.predicate.is_none() || {
        let predicate = shape(scan, index).and_then(|shape| shape.predicate.as_ref());
        predicate.is_some_and(|predicate| binder::implied_by_all(conditions, predicate))
    }
}

fn shape<'s>(scan: &'s TableScan, index: &IndexDescriptor) -> Option<&'s IndexShape> {
    scan.shapes.iter().find(|shape| shape.index == index.id)
}

/// The keys of an index in order; `None` for one that cannot be told.
pub fn keys<'s>(scan: &'s TableScan, index: &'s IndexDescriptor) -> impl Iterator<Item = Option<Key<'s>>> {
    let shape = shape(scan, index);
    index.columns.iter().enumerate().map(move |(at, column)| match &column.expression {
        None => scan.table.position(column.column).map(Key::Column),
        Some(_) => shape?.keys.get(at)?.as_ref().map(Key::Expression),
    })
}

pub(super) fn comparison<'e>(scan: &TableScan, expr: &'e Expr) -> Option<Comparison<'e>> {
    let Expr::Call { function, args, .. } = expr else { return None };
    let (operator, [left, right]) = (function.operator?, args.as_slice()) else { return None };
    if !matches!(operator, "=" | "<" | "<=" | ">" | ">=") {
        return None;
    }
    let found = |subject: &'e Expr, value: &'e Expr, operator| {
        let (key, sql_type) = key_of(scan, subject)?;
        let fits = binder::is_constant(value) && keeps_order(sql_type, value.sql_type());
        fits.then_some(Comparison { key, operator, value })
    };
    found(left, right, operator).or_else(|| found(right, left, binder::mirrored(operator)))
}

/// What an index may have as its key, and the type of it.
fn key_of<'e>(scan: &TableScan, subject: &'e Expr) -> Option<(Key<'e>, SqlType)> {
    match column_of(subject) {
        Some(column) => Some((Key::Column(column), scan.table.columns.get(column)?.sql_type)),
        None if scan.shapes.is_empty() || binder::is_constant(subject) => None,
        None => Some((Key::Expression(subject), subject.sql_type())),
    }
}

/// `key IN (…)`, `key = ANY (…)`, or an OR of such conditions on the same key.
pub(super) fn choice<'e>(scan: &TableScan, expr: &'e Expr) -> Option<Choice<'e>> {
    match expr {
        Expr::InList { input, list, negated: false, .. } => {
            let (key, sql_type) = key_of(scan, input)?;
            let fits = |value: &Expr| binder::is_constant(value) && keeps_order(sql_type, value.sql_type());
            list.iter().all(fits).then(|| Choice { key, sought: Sought::Listed(list.clone()) })
        }
        Expr::Quantified { input, array, operator, all: false } if operator.operator == Some("=") => {
            let (key, sql_type) = key_of(scan, input)?;
            let element = SqlType::new(array.sql_type().oid.element_type()?);
            let fits = binder::is_constant(array) && keeps_order(sql_type, element);
            fits.then(|| Choice { key, sought: Sought::Elements((**array).clone()) })
        }
        Expr::Or(parts) => {
            let mut of_all: Option<Key<'e>> = None;
            let mut values = Vec::with_capacity(parts.len());
            for part in parts {
                let (key, listed) = match (comparison(scan, part), part) {
                    (Some(Comparison { key, operator: "=", value }), _) => (key, vec![value.clone()]),
                    (_, Expr::InList { .. }) => match choice(scan, part)? {
                        Choice { key, sought: Sought::Listed(list) } => (key, list),
                        _ => return None,
                    },
                    _ => return None,
                };
                if !of_all.get_or_insert(key).is(&key) {
                    return None;
                }
                values.extend(listed);
            }
            Some(Choice { key: of_all?, sought: Sought::Listed(values) })
        }
        _ => None,
    }
}

/// What an OR says about keys that each of its parts bounds.
pub(super) fn hints<'e>(scan: &TableScan, expr: &'e Expr) -> Vec<Hint<'e>> {
    let Expr::Or(parts) = expr else { return Vec::new() };
    let compared = |part: &'e Expr| binder::conjuncts(part).into_iter().filter_map(move |part| comparison(scan, part));
    let first: Vec<Key<'e>> = parts.first().into_iter().flat_map(compared).map(|comparison| comparison.key).collect();
    let mut hints: Vec<Hint<'e>> = Vec::new();
    for (key, lower) in first.into_iter().flat_map(|key| [(key, true), (key, false)]) {
        let wanted = if lower { ["=", ">", ">="] } else { ["=", "<", "<="] };
        let end = |part: &'e Expr| {
            let found = compared(part).find(|known| known.key.is(&key) && wanted.contains(&known.operator))?;
            Some((found.value.clone(), !matches!(found.operator, "<" | ">")))
        };
        let Some(edge) = parts.iter().map(end).collect::<Option<Edge>>() else { continue };
        // Only values of one type can be compared with each other.
        if edge.iter().all(|(value, _)| value.sql_type().oid == edge[0].0.sql_type().oid) {
            hints.push(Hint { key, lower, edge });
        }
    }
    hints
}

/// The column behind an expression that only relabels it.
pub fn column_of(expr: &Expr) -> Option<usize> {
    match expr {
        Expr::Column { index, .. } => Some(*index),
        Expr::Cast { input, sql_type, .. } if sql_type.oid == Oid::TEXT && sql_type.modifier < 0 => match &**input {
            Expr::Column { index, sql_type } if matches!(sql_type.oid, Oid::VARCHAR | Oid::NAME) => Some(*index),
            _ => None,
        },
        _ => None,
    }
}

/// Whether values of a type can stand in a key of a column as they are.
fn keeps_order(column: SqlType, value: SqlType) -> bool {
    let integer = |oid: Oid| matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8);
    let text = |oid: Oid| matches!(oid, Oid::TEXT | Oid::VARCHAR | Oid::NAME);
    column.oid == value.oid || (integer(column.oid) && integer(value.oid)) || (text(column.oid) && text(value.oid))
}
