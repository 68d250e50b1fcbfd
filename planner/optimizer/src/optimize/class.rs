//! Equivalence classes: columns that are equal to each other, so that a constant for one is a constant for all, and any two can join.
//!
//! The columns have one type, or are all integers, or all `text` or `varchar`.

use std::collections::BTreeMap;

use functions::{Function, resolve_operator};
use plan::Expr;
use types::{CastContext, Oid, SqlType};

use super::estimate::is_fixed;
use crate::expr::relabelled_column;

const BOOL: SqlType = SqlType::new(Oid::BOOL);

#[derive(Clone, Debug)]
pub(super) struct Class {
    /// With their types.
    pub(super) columns: BTreeMap<usize, SqlType>,
    /// The equality of some two of them.
    pub(super) equal: &'static Function,
}

fn is_integer(oid: Oid) -> bool {
    matches!(oid, Oid::INT2 | Oid::INT4 | Oid::INT8)
}

fn is_text(oid: Oid) -> bool {
    matches!(oid, Oid::TEXT | Oid::VARCHAR)
}

/// A column as a value of a type that holds all of its values.
fn converted(index: usize, sql_type: SqlType, to: Oid) -> Expr {
    let column = Expr::Column { index, sql_type };
    match sql_type.oid == to {
        true => column,
        false => Expr::Cast { input: Box::new(column), sql_type: SqlType::new(to), context: CastContext::Implicit },
    }
}

/// The comparison of two integers, of which there is one for each pair of widths.
fn compare_integers(symbol: &str, left: Expr, right: Expr) -> Option<Expr> {
    let [a, b] = [&left, &right].map(|operand| SqlType::new(operand.sql_type().oid));
    let function = resolve_operator(symbol, Some(a), b).ok()?.function;
    (function.args == [a.oid, b.oid]).then(|| Expr::Call { function, args: vec![left, right], sql_type: BOOL })
}

impl Class {
    /// Both columns of an equality between two. That of a column with itself says that it is not NULL, which no class would.
    pub(super) fn equated(condition: &Expr) -> Option<(usize, usize, &'static Function)> {
        let Expr::Call { function, args, .. } = condition else { return None };
        let (Some("="), [left, right], &[a, b]) = (function.operator, &args[..], function.args) else { return None };
        let is_declared =
            |operand: &Expr| operand.sql_type().oid == a || (a == Oid::TEXT && is_text(operand.sql_type().oid));
        let are_alike =
            (is_integer(a) && is_integer(b)) || (a == b && a.has_equality() && args.iter().all(is_declared));
        let columns = (relabelled_column(left)?, relabelled_column(right)?);
        (are_alike && columns.0 != columns.1).then_some((columns.0, columns.1, function))
    }

    /// The equality of two of its columns, each given with the place that it has where the equality stands.
    pub(super) fn equality(&self, operands: [(usize, usize); 2]) -> Expr {
        // Values of char(n) differ in length.
        let typed = operands.map(|(column, place)| (place, SqlType::new(self.columns[&column].oid)));
        if is_integer(self.equal.args[0]) {
            let [left, right] = typed.map(|(index, sql_type)| Expr::Column { index, sql_type });
            return compare_integers("=", left, right).expect("integers of all widths are compared");
        }
        let args = typed.map(|(place, sql_type)| converted(place, sql_type, self.equal.args[0])).to_vec();
        Expr::Call { function: self.equal, args, sql_type: BOOL }
    }

    /// What a condition on another member says of a column. Only comparisons with constants and parameters do: they can be used for
    /// bounds and cost little.
    pub(super) fn implied(&self, condition: &Expr, column: usize) -> Option<Expr> {
        let own = self.columns[&column];
        match condition {
            Expr::Call { function, args, .. }
                if let Some(symbol @ ("=" | "<" | "<=" | ">" | ">=")) = function.operator =>
            {
                let side = args.iter().position(|arg| relabelled_column(arg).is_some())?;
                let mut args = <[Expr; 2]>::try_from(args.clone()).ok().filter(|args| is_fixed(&args[1 - side]))?;
                if is_integer(own.oid) {
                    args[side] = Expr::Column { index: column, sql_type: own };
                    let [left, right] = args;
                    return compare_integers(symbol, left, right);
                }
                args[side] = converted(column, own, args[side].sql_type().oid);
                Some(Expr::Call { function, args: args.to_vec(), sql_type: BOOL })
            }
            Expr::InList { input, list, equal, negated: false } => {
                relabelled_column(input).filter(|_| list.iter().all(is_fixed))?;
                let listed = input.sql_type().oid;
                let width = |oid: Oid| oid.type_info().map(|info| info.length);
                if !is_integer(own.oid) || width(own.oid) <= width(listed) {
                    let input = Box::new(converted(column, own, listed));
                    return Some(Expr::InList { input, list: list.clone(), equal, negated: false });
                }
                let sql_type = SqlType::new(own.oid);
                let widened = |item: &Expr| Expr::Cast {
                    input: Box::new(item.clone()),
                    sql_type,
                    context: CastContext::Implicit,
                };
                Some(Expr::InList {
                    input: Box::new(Expr::Column { index: column, sql_type }),
                    list: list.iter().map(widened).collect(),
                    equal: resolve_operator("=", Some(sql_type), sql_type).ok()?.function,
                    negated: false,
                })
            }
            _ => None,
        }
    }
}
