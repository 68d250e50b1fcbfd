//! Grouping sets read their input once: the coarser groups are computed from the finest, if every aggregate allows that exactly.

use functions::{resolve_aggregate, resolve_operator};
use plan::{AggregateCall, Expr};
use types::{CastContext, Datum, Oid, SqlType};

use super::estimate::Estimator;
use crate::ir::{Aggregate, Column, Node, Rel, constant};

/// Up to so many finest groups are worth computing although no set asks for them.
const UNASKED_GROUPS_MAX: f64 = 4096.0;

/// The calls of the two stages, one of the second for each of the first.
struct Stages {
    groups: usize,
    finest: Vec<AggregateCall>,
    merging: Vec<AggregateCall>,
}

fn cast(input: Expr, sql_type: SqlType) -> Expr {
    if input.sql_type().oid == sql_type.oid {
        input
    } else {
        Expr::Cast { input: Box::new(input), sql_type, context: CastContext::Assignment }
    }
}

fn call_of(name: &str, args: Vec<Expr>, filter: Option<Expr>) -> Option<AggregateCall> {
    let found = resolve_aggregate(name, &Vec::from_iter(args.iter().map(Expr::sql_type))).ok()?;
    Some(AggregateCall {
        function: found.function,
        args,
        distinct: false,
        filter,
        order_by: Vec::new(),
        sql_type: found.result,
    })
}

impl Stages {
    /// Adds a call to the first stage. Answers its merged value.
    fn add(&mut self, call: AggregateCall) -> Option<Expr> {
        let index = self.groups + self.finest.len();
        let args = vec![Expr::Column { index, sql_type: call.sql_type }];
        let merging = match call.function.name {
            "count" | "sum" => call_of("sum", args, None)?,
            _ => AggregateCall { args, filter: None, ..call.clone() },
        };
        let merged = Expr::Column { index, sql_type: merging.sql_type };
        self.finest.push(call);
        self.merging.push(merging);
        Some(merged)
    }

    fn value_of(&mut self, call: &AggregateCall) -> Option<Expr> {
        let sql_type = call.sql_type;
        let is_exact = matches!(call.function.args, [Oid::INT2 | Oid::INT4 | Oid::INT8 | Oid::NUMERIC]);
        match call.function.name {
            _ if call.distinct || !call.order_by.is_empty() => None,
            "min" | "max" | "bool_and" | "bool_or" | "every" => self.add(call.clone()),
            "sum" if is_exact => Some(cast(self.add(call.clone())?, sql_type)),
            "count" => {
                let sum = self.add(call.clone())?;
                let branches = vec![(
                    Expr::IsNull { input: Box::new(sum.clone()), negated: false },
                    constant(Datum::Int8(0), sql_type),
                )];
                Some(Expr::Case { branches, otherwise: Box::new(cast(sum, sql_type)), sql_type })
            }
            "avg" if is_exact && !call.args.iter().chain(&call.filter).any(crate::expr::is_volatile) => {
                let parts =
                    ["sum", "count"].map(|name| self.add(call_of(name, call.args.clone(), call.filter.clone())?));
                let function = resolve_operator("/", Some(sql_type), sql_type).ok()?.function;
                Some(Expr::Call { function, args: parts.into_iter().collect::<Option<_>>()?, sql_type })
            }
            _ => None,
        }
    }
}

/// `divide` makes a relation of the second stage.
pub(super) fn from_finest(
    aggregate: &Aggregate,
    columns: &[Column],
    divide: fn(Aggregate, Vec<Column>) -> Rel,
) -> Option<Rel> {
    let groups = aggregate.groups.len();
    let has_finest = aggregate.sets.iter().any(|set| (0..groups).all(|at| set.contains(&at)));
    let finest_groups = || Estimator::default().groups(&aggregate.groups, &aggregate.input);
    if groups == 0 || aggregate.sets.len() < 2 || (!has_finest && finest_groups() > UNASKED_GROUPS_MAX) {
        return None;
    }
    let mut stages = Stages { groups, finest: Vec::new(), merging: Vec::new() };
    let values = aggregate.calls.iter().map(|call| stages.value_of(call)).collect::<Option<Vec<_>>>()?;
    let columns_with = |calls: &[AggregateCall]| {
        Vec::from_iter(
            columns[..groups]
                .iter()
                .cloned()
                .chain(calls.iter().map(|call| Column::new(call.function.name, call.sql_type))),
        )
    };
    let (below, mut above) = (columns_with(&stages.finest), columns_with(&stages.merging));
    let groupings_at = above.len();
    above.extend_from_slice(&columns[groups + values.len()..]);
    let finest = Aggregate {
        sets: vec![(0..groups).collect()],
        calls: stages.finest,
        groupings: Vec::new(),
        ..aggregate.clone()
    };
    let input = Rel::new(Node::Aggregate(Box::new(finest)), below);
    let (sets, groupings) = (aggregate.sets.clone(), aggregate.groupings.clone());
    let merged = divide(
        Aggregate { groups: input.all_columns()[..groups].to_vec(), input, sets, calls: stages.merging, groupings },
        above,
    );
    let all = merged.all_columns();
    Some(merged.project([&all[..groups], &values, &all[groupings_at..]].concat(), columns.to_vec()))
}
