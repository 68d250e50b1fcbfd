//! Tables of the system catalog as queries read them: the columns that they need, of the rows that they may need.
//!
//! A condition such as `attrelid = 16400` says which rows those are. The executor makes these alone, and possibly some
//! more: every condition is still applied to the rows.

use std::sync::Arc;

use futures::future::BoxFuture;
use plan::Expr;
use sql_error::SqlResult;
use types::{Datum, Oid, compare::compare};

use crate::expr::sql_type;

/// Tables of the system catalog, which the executor fills.
pub trait VirtualTables: Send + Sync {
    /// About how many rows a table has, and by what they are found.
    fn extent(&self, schema: &str, name: &str) -> Extent;

    /// The rows of a table that are wanted, with the wanted columns.
    fn rows<'a>(
        &'a self,
        schema: &'a str,
        name: &'a str,
        wanted: &'a Wanted,
    ) -> BoxFuture<'a, SqlResult<Vec<Vec<Datum>>>>;
}

/// How large a table of the system catalog is.
#[derive(Clone, Debug, Default)]
pub struct Extent {
    /// About how many rows it has.
    pub rows: f64,
    /// Positions of the columns by whose values rows are found, with how many rows there are for a value.
    pub keys: Vec<(usize, f64)>,
}

/// What a query needs of a table of the system catalog.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    /// Positions of the columns.
    pub columns: Vec<usize>,
    /// Columns, by position, and the values that their rows have; the one that leaves the fewest rows comes first.
    pub found_by: Vec<(usize, Vec<Datum>)>,
    /// Position of a column whose values are relations that the search path shows.
    pub visible: Option<usize>,
}

/// A table of the system catalog in the tree.
#[derive(Clone, Debug)]
pub struct VirtualScan {
    pub schema: String,
    pub name: String,
    pub extent: Arc<Extent>,
    /// Positions of the columns that are read.
    pub positions: Vec<usize>,
}

/// The value of an expression that is the same for all rows.
type KnownValue<'k> = &'k dyn Fn(&Expr) -> Option<Datum>;

impl VirtualScan {
    /// Rows that share a value of one of the columns read, if rows are found by it.
    pub fn rows_of_value(&self, column: usize) -> Option<f64> {
        let position = self.positions.get(column)?;
        self.extent.keys.iter().find(|(key, _)| key == position).map(|(_, rows)| *rows)
    }

    /// Whether a condition can change what is [wanted](Self::wanted), whatever its parameters are.
    pub fn may_narrow(&self, condition: &Expr) -> bool {
        visible_column(condition).is_some()
            || crate::expr::columns_of(condition).into_iter().any(|at| self.rows_of_value(at).is_some())
    }

    /// About how many rows are made under some conditions.
    pub fn cost(&self, conditions: &[Expr]) -> f64 {
        self.narrowing(conditions, &constant).first().map_or(self.extent.rows, |(cost, ..)| *cost)
    }

    /// What is needed under conditions over the columns read.
    pub fn wanted(&self, conditions: &[Expr]) -> Wanted {
        self.wanted_with(conditions, &constant)
    }

    /// The same where more than constants have known values.
    pub fn wanted_with(&self, conditions: &[Expr], known: KnownValue<'_>) -> Wanted {
        let found_by =
            self.narrowing(conditions, known).into_iter().map(|(_, column, values)| (self.positions[column], values));
        let visible = conditions.iter().find_map(visible_column).map(|column| self.positions[column]);
        Wanted { columns: self.positions.clone(), found_by: found_by.collect(), visible }
    }

    /// The conditions by which rows are found: how many each leaves, the column, its values. The fewest rows come first.
    fn narrowing(&self, conditions: &[Expr], known: KnownValue<'_>) -> Vec<(f64, usize, Vec<Datum>)> {
        let narrowed = |condition: &Expr| {
            let (column, values) = values_of(condition, known)?;
            Some((self.rows_of_value(column)? * values.len() as f64, column, values))
        };
        let mut found: Vec<_> = conditions.iter().filter_map(narrowed).collect();
        found.sort_by(|a, b| a.0.total_cmp(&b.0));
        found
    }
}

/// The column that a condition is about, and the values of which it must have one.
fn values_of(condition: &Expr, known: KnownValue<'_>) -> Option<(usize, Vec<Datum>)> {
    match condition {
        Expr::Call { function, args, .. } => match (function.operator?, args.as_slice()) {
            ("=", [one, other]) => {
                let pair = |column, value| Some((relabelled(column)?, vec![known(value)?]));
                pair(one, other).or_else(|| pair(other, one))
            }
            ("~", [column, pattern]) => {
                let Datum::Text(pattern) = known(pattern)? else { return None };
                Some((relabelled(column)?, vec![Datum::text(only_match(&pattern)?)]))
            }
            _ => None,
        },
        Expr::InList { input, list, negated: false, .. } => {
            Some((relabelled(input)?, distinct(list.iter().map(known).collect::<Option<Vec<_>>>()?)))
        }
        Expr::Quantified { input, array, operator, all: false } if operator.operator == Some("=") => {
            let Datum::Array(array) = known(array)? else { return None };
            Some((relabelled(input)?, distinct(array.values.clone())))
        }
        _ => None,
    }
}

/// The column of a condition `pg_table_is_visible(column)`.
fn visible_column(condition: &Expr) -> Option<usize> {
    match condition {
        Expr::Call { function, args, .. } if function.name == "pg_table_is_visible" => relabelled(args.first()?),
        _ => None,
    }
}

/// Each value once, without NULL, which nothing is equal to.
fn distinct(mut values: Vec<Datum>) -> Vec<Datum> {
    values.retain(|value| !value.is_null());
    values.sort_by(compare);
    values.dedup_by(|a, b| compare(a, b).is_eq());
    values
}

fn constant(expr: &Expr) -> Option<Datum> {
    match expr {
        Expr::Constant { value, .. } => Some(value.clone()),
        _ => None,
    }
}

/// The column whose value an expression has, if under another type: a name as text, `regclass` as `oid`.
fn relabelled(expr: &Expr) -> Option<usize> {
    match expr {
        Expr::Column { index, .. } => Some(*index),
        Expr::Cast { input, sql_type: to, .. } => {
            let text = |oid| matches!(oid, Oid::NAME | Oid::TEXT | Oid::VARCHAR);
            let number = |oid: Oid| oid.is_unsigned() || oid == Oid::INT8;
            let from = sql_type(input).oid;
            let same = to.modifier == -1 && (text(from) && text(to.oid) || number(from) && number(to.oid));
            if same { relabelled(input) } else { None }
        }
        _ => None,
    }
}

/// The only text that a pattern matches, such as psql makes of a name: `^(name)$`.
fn only_match(pattern: &str) -> Option<String> {
    let inner = pattern.strip_prefix("^(")?.strip_suffix(")$")?;
    let mut text = String::with_capacity(inner.len());
    let mut chars = inner.chars();
    while let Some(c) = chars.next() {
        text.push(match c {
            '\\' => chars.next().filter(|escaped| !escaped.is_alphanumeric())?,
            '.' | '*' | '+' | '?' | '|' | '(' | ')' | '[' | ']' | '{' | '}' | '^' | '$' => return None,
            plain => plain,
        });
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_that_match_one_text_are_names() {
        assert_eq!(only_match("^(orders)$").as_deref(), Some("orders"));
        assert_eq!(only_match(r"^(a\$b\.c)$").as_deref(), Some("a$b.c"));
        for several in ["^(ord.*)$", "^(a|b)$", "orders", "^(orders)", r"^(\w)$", "^(a$)$"] {
            assert_eq!(only_match(several), None, "{several}");
        }
    }
}
