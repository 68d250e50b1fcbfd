//! What columns and calls of a query's expressions are written as.

use std::cell::Cell;

use binder::stepwise::{CallKind, Scope, ScopeColumn, Shape, is_hypothetical};
use plan::{AggregateCall, Expr, SortKey, WindowCall, WindowFunction, same::same};
use types::FormatSettings;

use crate::{
    Names, Writer,
    view::select::{direction, in_brackets},
};

/// The column of a scope that stands at a position of its row.
pub(super) fn column<'s>(scope: &'s Scope<'_>, index: usize) -> Option<&'s ScopeColumn> {
    let here = |column: &&ScopeColumn| matches!(&column.expr, Expr::Column { index: at, .. } if *at == index);
    let of_table = scope.columns.iter().filter(here).find(|column| column.table.is_some());
    of_table.or_else(|| scope.columns.iter().find(here))
}

/// The name of the column that FULL JOIN USING makes of two.
pub(super) fn merged_column<'s>(scope: &'s Scope<'_>, expr: &Expr) -> Option<&'s str> {
    let merged = |column: &&ScopeColumn| column.table.is_none() && same(&column.expr, expr);
    scope.columns.iter().find(merged).map(|column| column.shown.as_ref().unwrap_or(&column.name).as_str())
}

/// How many queries further out a column is, and its position there.
fn place(column: &Expr) -> Option<(usize, usize)> {
    match column {
        Expr::Column { index, .. } if CallKind::of(*index).is_none() => Some((0, *index)),
        Expr::Outer { depth, index, .. } => Some((*depth, *index)),
        _ => None,
    }
}

fn at_depth(column: &Expr, wanted: usize) -> Option<usize> {
    place(column).filter(|(depth, _)| *depth == wanted).map(|(_, index)| index)
}

/// Names by a scope.
pub(super) struct ScopeNames<'a, 's> {
    scope: &'a Scope<'s>,
    /// Names and types of a row's fields.
    shape: &'a dyn Fn(&Expr) -> Option<Shape>,
    pretty: bool,
    format: &'a FormatSettings,
    indent: usize,
    incomplete: Cell<bool>,
}

impl<'a, 's> ScopeNames<'a, 's> {
    pub(super) fn new(
        scope: &'a Scope<'s>,
        shape: &'a dyn Fn(&Expr) -> Option<Shape>,
        pretty: bool,
        format: &'a FormatSettings,
        indent: usize,
    ) -> Self {
        Self { scope, shape, pretty, format, indent, incomplete: Cell::new(false) }
    }

    /// There was something without a text.
    pub(super) fn is_incomplete(&self) -> bool {
        self.incomplete.get()
    }

    fn give_up(&self) -> String {
        self.incomplete.set(true);
        String::new()
    }

    fn text(&self, expr: &Expr, implicit: bool) -> String {
        let mut writer = Writer::new(self, self.pretty, self.format, self.indent);
        writer.expr(expr, implicit);
        writer.finish().unwrap_or_else(|| self.give_up())
    }

    fn texts(&self, exprs: &[Expr]) -> String {
        exprs.iter().map(|expr| self.text(expr, true)).collect::<Vec<_>>().join(", ")
    }

    fn keys(&self, keys: &[SortKey]) -> String {
        let key = |key: &SortKey| in_brackets(&key.expr, self.text(&key.expr, true), self.pretty) + direction(key);
        keys.iter().map(key).collect::<Vec<_>>().join(", ")
    }

    fn filter(&self, filter: Option<&Expr>) -> String {
        filter.map_or_else(String::new, |filter| format!(" FILTER (WHERE {})", self.text(filter, false)))
    }

    fn aggregate(&self, call: &AggregateCall) -> String {
        if functions::is_ordered_set(call.function.name) || is_hypothetical(call.function.name) {
            let direct = &call.args[..call.args.len() - call.order_by.len().min(call.args.len())];
            let name = types::quote::quote_identifier(call.function.name);
            let (direct, keys, filter) =
                (self.texts(direct), self.keys(&call.order_by), self.filter(call.filter.as_ref()));
            return format!("{name}({direct}) WITHIN GROUP (ORDER BY {keys}){filter}");
        }
        let distinct = if call.distinct { "DISTINCT " } else { "" };
        let args = if call.args.is_empty() { "*".to_owned() } else { self.texts(&call.args) };
        let order = match call.order_by.is_empty() {
            true => String::new(),
            false => format!(" ORDER BY {}", self.keys(&call.order_by)),
        };
        let name = functions::shown::aggregate(call.function, self.format);
        format!("{name}({distinct}{args}{order}){}", self.filter(call.filter.as_ref()))
    }

    fn window(&self, call: &WindowCall, over: Option<&str>) -> String {
        let Some(over) = over else { return self.give_up() };
        let (name, star) = match &call.function {
            WindowFunction::Aggregate(function) => {
                (functions::shown::aggregate(function, self.format).into(), call.args.is_empty())
            }
            WindowFunction::Builtin(name) => (types::quote::quote_identifier(name), false),
            WindowFunction::Own(calls) => match calls.first() {
                Some(Expr::Routine(own)) => (own.shown.as_str().into(), own.given == 0),
                _ => return self.give_up(),
            },
        };
        let args = match (call.args.as_slice(), &call.function) {
            _ if star => "*".to_owned(),
            // Several arguments are collected as rows.
            ([Expr::Row(args)], WindowFunction::Own(_)) => self.texts(args),
            (args, _) => self.texts(args),
        };
        format!("{name}({args}){} OVER {over}", self.filter(call.filter.as_ref()))
    }

    fn call(&self, kind: CallKind, number: usize) -> String {
        let calls = self.scope.calls.borrow();
        let found = match kind {
            CallKind::Aggregate => calls.aggregates.get(number).map(|call| self.aggregate(call)),
            CallKind::Window => {
                let over = calls.shown_windows.get(number).and_then(Option::as_deref);
                calls.windows.get(number).map(|call| self.window(call, over))
            }
            CallKind::Grouping => calls.groupings.get(number).map(|args| format!("GROUPING({})", self.texts(args))),
            CallKind::Set => calls
                .sets
                .get(number)
                .map(|(name, args, _)| format!("{}({})", types::quote::quote_identifier(name), self.texts(args))),
        };
        found.unwrap_or_else(|| self.give_up())
    }

    fn column_of(&self, scope: &Scope<'_>, index: usize) -> String {
        let Some(column) = column(scope, index) else { return self.give_up() };
        let name = types::quote::quote_identifier(column.shown.as_ref().unwrap_or(&column.name));
        match column.table.and_then(|at| scope.tables.get(at)) {
            Some(table) => {
                format!("{}.{name}", types::quote::quote_identifier(table.shown.as_ref().unwrap_or(&table.alias)))
            }
            None => name.into_owned(),
        }
    }
}

impl Names for ScopeNames<'_, '_> {
    fn column(&self, index: usize) -> String {
        match CallKind::of(index) {
            Some((kind, number)) => self.call(kind, number),
            None => self.column_of(self.scope, index),
        }
    }

    fn whole_row(&self, columns: &[Expr]) -> Option<String> {
        let (depth, _) = place(columns.first()?)?;
        let wanted: Vec<usize> = columns.iter().map(|column| at_depth(column, depth)).collect::<Option<_>>()?;
        let mut scope = self.scope;
        for _ in 0..depth {
            scope = scope.parent?;
        }
        let is_row = |at: usize| {
            let own: Option<Vec<usize>> = match scope.tables[at].row.as_slice() {
                [] => {
                    let own = scope.columns.iter().filter(|column| column.table == Some(at) && !column.is_hidden());
                    own.map(|column| at_depth(&column.expr, 0)).collect()
                }
                all => all.iter().map(|column| at_depth(column, 0)).collect(),
            };
            own.is_some_and(|own| own == wanted)
        };
        let table = &scope.tables[(0..scope.tables.len()).find(|at| is_row(*at))?];
        Some(types::quote::quote_identifier(table.shown.as_ref().unwrap_or(&table.alias)).into_owned())
    }

    fn field_of(&self, row: &Expr, position: usize) -> Option<String> {
        (self.shape)(row)?.into_iter().nth(position).map(|(name, _)| name)
    }

    fn merged(&self, expr: &Expr) -> Option<String> {
        merged_column(self.scope, expr).map(|name| types::quote::quote_identifier(name).into_owned())
    }

    fn outer(&self, depth: usize, index: usize) -> String {
        let mut scope = self.scope;
        for _ in 0..depth {
            match scope.parent {
                Some(parent) => scope = parent,
                None => return self.give_up(),
            }
        }
        self.column_of(scope, index)
    }
}
