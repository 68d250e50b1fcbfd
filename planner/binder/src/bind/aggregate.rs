//! GROUP BY and aggregates.

use std::collections::BTreeSet;

use parser::{fold, pg_syntax::PgGroupBy};
use plan::{AggregateCall, Expr, Field, Relation, WindowCall, same, visit};
use resolver::data_types::check_equality;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, Spanned};

use crate::bind::{
    Binder,
    causes::UngroupedColumn,
    query::output_position,
    scope::{CallKind, Clause, Scope},
    select::{Item, grouping_field},
    sets::Sets,
};

/// Most grouping sets that CUBE and ROLLUP may make, as in PostgreSQL.
const GROUPING_SET_LIMIT: usize = 4096;

/// A bound GROUP BY.
#[derive(Default)]
pub struct Grouping {
    pub exprs: Vec<Expr>,
    /// For each of them the item of the select list that it was found as. Of equal items each is a group of its own, so that
    /// grouping sets can leave out one of them.
    items: Vec<Option<usize>>,
    /// Positions in `exprs`.
    pub(super) sets: Vec<Vec<usize>>,
}

impl Grouping {
    /// The position of a group that is this item of the select list, or this expression.
    fn add(&mut self, expr: Expr, item: Option<usize>) -> usize {
        let known = match item {
            Some(_) => self.items.iter().position(|known| *known == item),
            None => self.exprs.iter().position(|known| same::same(known, &expr)),
        };
        known.unwrap_or_else(|| {
            self.exprs.push(expr);
            self.items.push(item);
            self.exprs.len() - 1
        })
    }

    /// A single grouping set needs every expression once.
    fn merge_equal(&mut self) {
        let mut exprs: Vec<Expr> = Vec::with_capacity(self.exprs.len());
        for expr in std::mem::take(&mut self.exprs) {
            if !exprs.iter().any(|known| same::same(known, &expr)) {
                exprs.push(expr);
            }
        }
        self.sets = vec![(0..exprs.len()).collect()];
        self.items = vec![None; exprs.len()];
        self.exprs = exprs;
    }

    /// GROUP BY DISTINCT: of equal sets one is kept.
    fn remove_equal_sets(&mut self) {
        let mut known = BTreeSet::new();
        self.sets.retain(|set| known.insert(set.iter().copied().collect::<BTreeSet<_>>()));
    }
}

/// Fails before too many grouping sets are made.
fn check_sets(count: usize) -> SqlResult<()> {
    if count > GROUPING_SET_LIMIT {
        let message = format!("too many grouping sets present (maximum {GROUPING_SET_LIMIT})");
        return Err(SqlError::new(SqlState::StatementTooComplex, message));
    }
    Ok(())
}

impl Binder<'_> {
    /// GROUP BY; `None` when there is none.
    pub(super) fn group_by(
        &mut self,
        group_by: &ast::GroupByExpr,
        items: &[Item],
        scope: &Scope<'_>,
    ) -> SqlResult<Option<Grouping>> {
        let ast::GroupByExpr::Expressions(trees, _) = group_by else {
            return Err(SqlError::unsupported("GROUP BY ALL"));
        };
        if trees.is_empty() {
            return Ok(None);
        }
        scope.clause.set(Clause::GroupBy);
        let mut grouping = Grouping { sets: vec![Vec::new()], ..Grouping::default() };
        for tree in trees {
            let sets = self.grouping_sets(tree, items, scope, &mut grouping)?;
            check_sets(grouping.sets.len() * sets.len())?;
            let mut product = Vec::with_capacity(grouping.sets.len() * sets.len());
            for before in &grouping.sets {
                for set in &sets {
                    types::interrupt::check()?;
                    let mut union = before.clone();
                    union.extend(set.iter().filter(|position| !before.contains(position)));
                    product.push(union);
                }
            }
            grouping.sets = product;
        }
        if group_by.groups_distinctly() {
            grouping.remove_equal_sets();
        }
        if grouping.sets.len() == 1 {
            grouping.merge_equal();
        }
        Ok(Some(grouping))
    }

    /// The grouping sets of one item, as positions in `exprs`.
    fn grouping_sets(
        &mut self,
        tree: &ast::Expr,
        items: &[Item],
        scope: &Scope<'_>,
        groups: &mut Grouping,
    ) -> SqlResult<Vec<Vec<usize>>> {
        match tree {
            ast::Expr::GroupingSets(sets) => {
                let mut all = Vec::with_capacity(sets.len());
                for set in sets {
                    match set.as_slice() {
                        [nested @ (ast::Expr::GroupingSets(_) | ast::Expr::Rollup(_) | ast::Expr::Cube(_))] => {
                            all.extend(self.grouping_sets(nested, items, scope, groups)?);
                        }
                        members => all.push(self.grouping_set(members, items, scope, groups)?),
                    }
                    check_sets(all.len())?;
                }
                Ok(all)
            }
            ast::Expr::Rollup(parts) => {
                let parts = parts.iter().map(|part| self.grouping_set(part, items, scope, groups));
                let parts: Vec<Vec<usize>> = parts.collect::<SqlResult<_>>()?;
                check_sets(parts.len() + 1)?;
                Ok((0..=parts.len()).rev().map(|length| parts[..length].concat()).collect())
            }
            ast::Expr::Cube(parts) => {
                let parts = parts.iter().map(|part| self.grouping_set(part, items, scope, groups));
                let parts: Vec<Vec<usize>> = parts.collect::<SqlResult<_>>()?;
                if parts.len() > 12 {
                    return Err(SqlError::new(SqlState::StatementTooComplex, "CUBE is limited to 12 elements"));
                }
                let chosen = |mask: usize| {
                    let kept = parts.iter().enumerate().filter(|(at, _)| mask & (1 << (parts.len() - 1 - at)) != 0);
                    kept.flat_map(|(_, part)| part.iter().copied()).collect()
                };
                Ok((0..1usize << parts.len()).rev().map(chosen).collect())
            }
            ast::Expr::Tuple(members) => Ok(vec![self.grouping_set(members, items, scope, groups)?]),
            _ => Ok(vec![vec![self.group_expr(tree, items, scope, groups)?]]),
        }
    }

    fn grouping_set(
        &mut self,
        members: &[ast::Expr],
        items: &[Item],
        scope: &Scope<'_>,
        groups: &mut Grouping,
    ) -> SqlResult<Vec<usize>> {
        let mut set = Vec::new();
        for member in members {
            let position = self.group_expr(member, items, scope, groups)?;
            // CUBE copies a set thousands of times, so it must not grow with repetitions.
            if !set.contains(&position) {
                set.push(position);
            }
        }
        Ok(set)
    }

    /// One expression: a column of the input, else an output column by name or number, else anything.
    pub fn group_expr(
        &mut self,
        tree: &ast::Expr,
        items: &[Item],
        scope: &Scope<'_>,
        groups: &mut Grouping,
    ) -> SqlResult<usize> {
        let bound = match tree {
            ast::Expr::Nested(inner) => return self.group_expr(inner, items, scope, groups),
            ast::Expr::Identifier(ident) => match scope.find(None, &fold(ident)) {
                Ok(Some(column)) => {
                    self.note_column(column.origin);
                    Some(column.expr)
                }
                Ok(None) => None,
                Err(error) => return Err(self.resolver.at(ident.span, error)),
            },
            _ => None,
        };
        let mut named = None;
        let expr = match bound {
            Some(expr) => expr,
            None => {
                let fields: Vec<Field> = items.iter().map(|item| item.field.clone()).collect();
                let position = output_position(tree, &fields, "GROUP BY");
                match position.map_err(|error| self.resolver.at(tree.span(), error))? {
                    Some(index) => {
                        named = Some(index);
                        items[index].expr.clone()
                    }
                    None => self.expr(tree, scope)?,
                }
            }
        };
        let calls = |node: &Expr, depth: usize| {
            let kind = |index: usize| CallKind::of(index).map(|(kind, _)| kind);
            depth == 0
                && matches!(node, Expr::Column { index, .. } if kind(*index).is_some_and(|kind| kind != CallKind::Set))
        };
        let window = |index: usize| matches!(CallKind::of(index), Some((CallKind::Window, _)));
        if visit::columns_of(&expr).into_iter().any(window) {
            let message = "window functions are not allowed in GROUP BY";
            return Err(SqlError::new(SqlState::WindowingError, message));
        }
        if visit::any(&expr, &calls) {
            let message = "aggregate functions are not allowed in GROUP BY";
            return Err(SqlError::new(SqlState::GroupingError, message));
        }
        let expr = self.known_type(expr)?;
        check_equality(expr.sql_type()).map_err(|error| self.resolver.at(tree.span(), error))?;
        let item = named.or_else(|| items.iter().position(|item| same::same(&item.expr, &expr)));
        Ok(groups.add(expr, item))
    }
}

/// Puts the aggregation and HAVING on top of a relation and rewrites what comes after to its columns. Answers the
/// relation and its width.
#[allow(clippy::too_many_arguments, reason = "everything that a select computes after grouping")]
pub(super) fn aggregate_step(
    input: Relation,
    scope: &Scope<'_>,
    mut grouping: Grouping,
    aggregates: Vec<AggregateCall>,
    direct: Vec<Expr>,
    grouping_calls: Vec<Vec<Expr>>,
    having: Option<Expr>,
    exprs: &mut [Expr],
    windows: &mut [WindowCall],
    sets: &mut Sets,
) -> SqlResult<(Relation, usize)> {
    if grouping.sets.is_empty() {
        grouping.sets.push(Vec::new());
    }
    let mut read = BTreeSet::new();
    for expr in exprs.iter().chain(&having).chain(&direct).chain(sets.values().flat_map(|(_, args, _)| args)) {
        read.extend(visit::columns_of(expr));
    }
    for window in &*windows {
        visit::window_exprs_mut(&mut window.clone(), 0, &mut |expr, _| read.extend(visit::columns_of(expr)));
    }
    add_dependent_columns(&mut grouping, scope, &read);
    let groupings =
        grouping_calls.iter().map(|args| grouping_positions(args, &grouping.exprs)).collect::<SqlResult<Vec<_>>>()?;
    let step = Step { groups: &grouping.exprs, aggregates: aggregates.len(), scope };
    for mut expr in direct {
        if grouping.sets.len() > 1 {
            return Err(SqlError::unsupported("direct arguments over columns with several grouping sets"));
        }
        step.rewrite(&mut expr).map_err(|error| {
            let detail = "Direct arguments of an ordered-set aggregate must use only grouped columns.";
            error.with_detail(detail)
        })?;
    }
    let mut having = having;
    for (item, expr) in exprs.iter_mut().enumerate() {
        match grouping.items.iter().position(|group| *group == Some(item)) {
            Some(index) => *expr = Expr::Column { index, sql_type: grouping.exprs[index].sql_type() },
            None => step.rewrite(expr)?,
        }
    }
    having.iter_mut().try_for_each(|having| step.rewrite(having))?;
    for expr in sets.values_mut().flat_map(|(_, args, _)| args) {
        step.rewrite(expr)?;
    }
    for window in windows {
        step.rewrite_window(window)?;
    }
    let fields = output_fields(&grouping.exprs, &aggregates, &groupings);
    let width = fields.len();
    let mut relation = Relation::Aggregate {
        input: Box::new(input),
        group_by: grouping.exprs,
        grouping_sets: grouping.sets,
        aggregates,
        groupings,
        fields,
    };
    if let Some(condition) = having {
        relation = Relation::Filter { input: Box::new(relation), condition };
    }
    Ok((relation, width))
}

fn output_fields(groups: &[Expr], aggregates: &[AggregateCall], groupings: &[Vec<usize>]) -> Vec<Field> {
    let plain = |name: &str, sql_type| Field { name: name.to_owned(), sql_type, origin: (0, 0) };
    let groups = groups.iter().map(|expr| plain("group", expr.sql_type()));
    let aggregates = aggregates.iter().map(|call| plain(call.function.name, call.sql_type));
    groups.chain(aggregates).chain(groupings.iter().map(|_| grouping_field())).collect()
}

/// Grouping by a table's primary key groups by each of its columns; those that are read are added.
fn add_dependent_columns(grouping: &mut Grouping, scope: &Scope<'_>, read: &BTreeSet<usize>) {
    for (number, table) in scope.tables.iter().enumerate() {
        let columns: Vec<&Expr> =
            scope.columns.iter().filter(|column| column.table == Some(number)).map(|column| &column.expr).collect();
        // A group counts where every grouping set has it.
        let everywhere = |group: usize| grouping.sets.iter().all(|set| set.contains(&group));
        let grouped = |position: &usize| {
            let is_it = |column: &&Expr| {
                grouping.exprs.iter().enumerate().any(|(at, group)| same::same(group, column) && everywhere(at))
            };
            columns.get(*position).is_some_and(is_it)
        };
        if table.key.is_empty() || !table.key.iter().all(grouped) {
            continue;
        }
        let is_read = |column: &&Expr| visit::columns_of(column).iter().all(|column| read.contains(column));
        for column in columns.into_iter().filter(is_read) {
            if !grouping.exprs.iter().any(|group| same::same(group, column)) {
                let position = grouping.add(column.clone(), None);
                grouping.sets.iter_mut().for_each(|set| set.push(position));
            }
        }
    }
}

fn grouping_positions(args: &[Expr], groups: &[Expr]) -> SqlResult<Vec<usize>> {
    let position = |arg: &Expr| {
        groups.iter().position(|group| same::same(group, arg)).ok_or_else(|| {
            let message = "arguments to GROUPING must be grouping expressions of the associated query level";
            SqlError::new(SqlState::GroupingError, message)
        })
    };
    args.iter().map(position).collect()
}

/// Rewrites expressions over the input row to expressions over the aggregation's row.
struct Step<'s> {
    groups: &'s [Expr],
    aggregates: usize,
    scope: &'s Scope<'s>,
}

impl Step<'_> {
    fn rewrite(&self, expr: &mut Expr) -> SqlResult<()> {
        visit::rewrite_mut(expr, 0, &mut |node, depth| self.replace(node, depth))
    }

    fn replace(&self, node: &mut Expr, depth: usize) -> SqlResult<bool> {
        if depth == 0
            && let Some(index) = self.groups.iter().position(|group| same::same(group, node))
        {
            *node = Expr::Column { index, sql_type: node.sql_type() };
            return Ok(true);
        }
        match node {
            Expr::Column { index, sql_type } if depth == 0 => match CallKind::of(*index) {
                None => Err(self.ungrouped(*index, *sql_type, false)),
                Some(call) => {
                    *index = self.place(call).unwrap_or(*index);
                    Ok(true)
                }
            },
            Expr::Outer { depth: level, index, .. }
                if depth > 0 && *level == depth && CallKind::of(*index).is_some() =>
            {
                *index = CallKind::of(*index).and_then(|call| self.place(call)).unwrap_or(*index);
                Ok(true)
            }
            Expr::Outer { depth: level, index, sql_type } if depth > 0 && *level == depth => {
                let column = Expr::Column { index: *index, sql_type: *sql_type };
                match self.groups.iter().position(|group| same::same(group, &column)) {
                    Some(position) => {
                        *index = position;
                        Ok(true)
                    }
                    None => Err(self.ungrouped(*index, *sql_type, true)),
                }
            }
            _ => Ok(false),
        }
    }

    /// Where the result of a call is; `None` for calls that come later.
    fn place(&self, (kind, number): (CallKind, usize)) -> Option<usize> {
        match kind {
            CallKind::Aggregate => Some(self.groups.len() + number),
            CallKind::Grouping => Some(self.groups.len() + self.aggregates + number),
            CallKind::Window | CallKind::Set => None,
        }
    }

    fn rewrite_window(&self, window: &mut WindowCall) -> SqlResult<()> {
        let mut result = Ok(());
        visit::window_exprs_mut(window, 0, &mut |expr, _| {
            if result.is_ok() {
                result = self.rewrite(expr);
            }
        });
        result
    }

    fn ungrouped(&self, index: usize, sql_type: types::SqlType, outer: bool) -> SqlError {
        let wanted = Expr::Column { index, sql_type };
        let column = self.scope.columns.iter().find(|column| same::same(&column.expr, &wanted));
        let name = match column {
            Some(column) => match column.table.map(|table| &self.scope.tables[table].alias) {
                Some(table) => format!("{table}.{}", column.name),
                None => column.name.clone(),
            },
            None => "?column?".to_owned(),
        };
        let message = match outer {
            true => format!("subquery uses ungrouped column \"{name}\" from outer query"),
            false => {
                format!("column \"{name}\" must appear in the GROUP BY clause or be used in an aggregate function")
            }
        };
        let cause = UngroupedColumn(column.map(|column| column.name.clone()).unwrap_or_default());
        SqlError::new(SqlState::GroupingError, message).with_cause(cause)
    }
}
