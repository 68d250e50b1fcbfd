//! Making the plan of a change from its bound statement.

use std::sync::Arc;

use access::{bind, paths::needs_session_over, rows::ForeignKey};
use catalog::{Catalog, ReferentialAction, SystemColumns, TriggerEvent, TriggerTiming};
use functions::EvalContext;
use optimizer::expr::is_leaky;
use plan::{
    ConflictAction, Cte, CursorName, Delete, Expr, Insert, InsertSource, Merge, MergeAction, Query, Relation,
    Returning, Statement, TableScan, Update, ViewCheck, visit, walk::needs_session,
};
use resolver::BindContext;
use results::CommandTag;
use settings::{Shortcut, Shortcuts};
use sql_error::{SqlError, SqlResult};

use super::{
    Action, Assignments, ChangePlan, Check, DoUpdate, Effects, Exprs, OnConflict, Output, Target, Traits, has_subquery,
    queries::{all_of, delete_query, source_query, update_query, with_default},
    traits::writes_first,
    values::{draws_alone, filtered_values, may_fail_alone, take_inserted_values},
};
use crate::source::{CursorSource, JoinedSource, QuerySource, ScanSource, Source};

/// What a change is to its statement.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// All of it.
    Statement,
    /// One of several, which may have written before it begins.
    Part,
}

impl ChangePlan {
    /// The plan of an INSERT, UPDATE, DELETE or MERGE whose WITH queries only read.
    pub fn new(statement: &Statement, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        Self::in_role(statement, Role::Statement, catalog, eval)
    }

    pub(crate) fn in_role(statement: &Statement, role: Role, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Self> {
        let builder = Builder { role, catalog, eval };
        match statement {
            Statement::Insert(insert) => builder.insert(insert),
            Statement::Update(update) => builder.update(update),
            Statement::Delete(delete) => builder.delete(delete),
            Statement::Merge(merge) => builder.merge(merge),
            _ => Err(SqlError::internal("a statement that changes nothing")),
        }
    }

    /// The plan of an INSERT whose rows the caller brings, as far as a condition is true for them.
    pub(crate) fn of_copy(
        insert: &Insert,
        filter: Option<&Expr>,
        catalog: &Catalog,
        eval: &EvalContext,
    ) -> SqlResult<Self> {
        let builder = Builder { role: Role::Statement, catalog, eval };
        let mut plan = builder.begin_insert(insert)?;
        (plan.tag, plan.filter) = (CommandTag::Copy, filter.map(Exprs::condition));
        builder.finish(plan, &[])
    }

    /// The plan of what a foreign key does to the children of deleted or changed parents. The caller brings the children, and for
    /// each the new values of its columns, unless it is deleted or gets the defaults.
    pub(crate) fn of_action(
        key: &Arc<ForeignKey>,
        is_delete: bool,
        catalog: &Catalog,
        eval: &EvalContext,
    ) -> SqlResult<Self> {
        let (builder, table) = (Builder { role: Role::Part, catalog, eval }, key.defining_table(catalog));
        let members = if table.family.is_partitioned() {
            binder::members_of(table, &BindContext { catalog, eval })?
        } else {
            None
        };
        let mut plan = builder.begin(CommandTag::Update, Target::new(table, members.as_ref(), catalog, eval)?);
        let named = |at: &usize| table.position_by_name(&key.child.columns[*at].name);
        let columns: Vec<usize> = key.changed_columns(is_delete).iter().filter_map(named).collect();
        let default = |at: &usize| Ok((*at, bind::column_default(catalog, eval, &table.columns[*at])?));
        plan.actions.push(match key.action(is_delete) {
            ReferentialAction::Cascade if is_delete => Action::new(TriggerEvent::Delete),
            ReferentialAction::SetDefault => {
                let computed = Assignments::by_column(columns.iter().map(default).collect::<SqlResult<Vec<_>>>()?);
                Action { computed, ..Action::update(columns) }
            }
            _ => Action { given: columns.iter().copied().zip(0..).collect(), ..Action::update(columns) },
        });
        plan.action_of = Some(Arc::clone(key));
        builder.finish(plan, &[])
    }
}

impl Action {
    fn new(event: TriggerEvent) -> Self {
        let (assigned, given, is_given_whole, computed, old_policies, new_policies, may_move) = Default::default();
        Self { event, assigned, given, is_given_whole, computed, old_policies, new_policies, may_move }
    }

    fn update(assigned: Vec<usize>) -> Self {
        Self { assigned, ..Self::new(TriggerEvent::Update) }
    }

    /// It takes no values yet for the columns that the statement names.
    fn insert(insert: &Insert) -> Self {
        let is_defaulted = |at: &usize| !insert.columns.contains(at) && insert.table.columns[*at].generated.is_none();
        let is_null = |value: &Expr| matches!(value, Expr::Constant { value, .. } if value.is_null());
        let defaults = (0..insert.defaults.len()).filter(is_defaulted).map(|at| (at, insert.defaults[at].clone()));
        Self {
            computed: Assignments::new(defaults.filter(|(_, value)| !is_null(value))),
            new_policies: Check::of_policies(&insert.row_checks),
            ..Self::new(TriggerEvent::Insert)
        }
    }

    /// Adds values that the pipeline computes.
    fn compute(&mut self, more: impl IntoIterator<Item = (usize, Expr)>) {
        let Assignments { columns, values } = std::mem::take(&mut self.computed);
        self.computed = Assignments::by_column(columns.into_iter().zip(values.list).chain(more));
    }
}

struct Builder<'b> {
    role: Role,
    catalog: &'b Catalog,
    eval: &'b EvalContext,
}

/// Which rows an UPDATE or DELETE is about.
struct Selection<'s> {
    target: &'s TableScan,
    is_view: bool,
    from: Option<&'s Relation>,
    condition: Option<&'s Expr>,
    cursor: Option<&'s CursorName>,
    ctes: &'s [Cte],
}

impl Builder<'_> {
    fn begin(&self, tag: fn(u64) -> CommandTag, target: Target) -> ChangePlan {
        let (actions, filter, on_conflict, view_checks, returning, system, ctes, action_of, traits) =
            Default::default();
        let (source, shortcuts) = (Source::Caller, Shortcuts::of(self.eval));
        ChangePlan {
            tag,
            target,
            source,
            is_merge: false,
            actions,
            filter,
            on_conflict,
            view_checks,
            returning,
            system,
            ctes,
            action_of,
            traits,
            updated: Vec::new(),
            shortcuts,
        }
    }

    fn begin_change(
        &self,
        tag: fn(u64) -> CommandTag,
        scan: &TableScan,
        returning: Option<&Returning>,
    ) -> SqlResult<ChangePlan> {
        let target = Target::new(&scan.table, scan.members.as_ref(), self.catalog, self.eval)?;
        Ok(ChangePlan { returning: output(returning), system: scan.system, ..self.begin(tag, target) })
    }

    /// Decides what follows from the whole.
    fn finish(&self, mut plan: ChangePlan, ctes: &[Cte]) -> SqlResult<ChangePlan> {
        let tables = plan.target.tables_with_code(self.catalog, self.eval)?;
        let changes_any =
            tables.iter().any(|table| table.triggers.has(TriggerTiming::Before, true, TriggerEvent::Update));
        for action in plan.actions.iter_mut().filter(|action| action.event == TriggerEvent::Update) {
            action.may_move =
                plan.target.partitions().is_some() && (changes_any || plan.target.is_partitioned_by(&action.assigned));
            plan.updated.extend(&action.assigned);
        }
        plan.traits = Traits::of(&plan, self.role, self.catalog, self.eval)?;
        if plan.traits.effects.reads_snapshot {
            plan.ctes = ctes.to_vec();
        }
        Source::prepare(&mut plan)?;
        Ok(plan)
    }

    fn begin_insert(&self, insert: &Insert) -> SqlResult<ChangePlan> {
        let partitions = insert.members.as_ref().filter(|members| members.are_partitions());
        let mut plan = self.begin(CommandTag::Insert, Target::new(&insert.table, partitions, self.catalog, self.eval)?);
        let is_given_whole = insert.columns.iter().copied().eq(0..insert.table.columns.len());
        plan.actions.push(Action {
            given: insert.columns.iter().copied().zip(0..).collect(),
            is_given_whole,
            ..Action::insert(insert)
        });
        (plan.view_checks, plan.returning) = (view_checks(&insert.view_checks), output(insert.returning.as_ref()));
        plan.system = insert.system;
        Ok(plan)
    }

    fn insert(&self, insert: &Insert) -> SqlResult<ChangePlan> {
        let mut plan = self.begin_insert(insert)?;
        let sees_writes = |value: &Expr| Effects::of_expr(value, self.catalog).sees_writes;
        let rows = match &insert.source {
            InsertSource::Defaults => Some(&[Vec::new()][..]),
            // One query runs all their subqueries.
            InsertSource::Values(rows)
                if rows.iter().flatten().any(has_subquery) && !rows.iter().flatten().any(sees_writes) =>
            {
                None
            }
            InsertSource::Values(rows) => Some(&rows[..]),
            InsertSource::Query(_) => None,
        };
        let row = |values: &[Expr]| -> Vec<(usize, Expr)> {
            insert
                .columns
                .iter()
                .zip(values)
                .map(|(at, value)| (*at, with_default(value, *at, &insert.defaults)))
                .collect()
        };
        plan.source = match rows {
            None if let Some((rows, condition)) = filtered_values(insert) => {
                let mut columns = [&insert.columns[..], &visit::columns_of(&condition)].concat();
                columns.sort_unstable();
                columns.dedup();
                (plan.actions, plan.filter) = (vec![Action::insert(insert)], Some(Exprs::condition(&condition)));
                let row = |row: &Vec<Expr>| Assignments::new(columns.iter().map(|at| (*at, row[*at].clone())));
                Source::Values(rows.iter().map(row).collect())
            }
            None => {
                let mut insert = insert.clone();
                take_inserted_values(&mut plan.actions[0], &mut insert, self.catalog);
                Source::Query(QuerySource::new(source_query(&insert)?, self.catalog))
            }
            Some(rows) => {
                let mut action = Action::insert(insert);
                // The values of a single row are computed between its defaults.
                let rows = match rows {
                    [only] => {
                        action.compute(row(only));
                        vec![std::mem::take(&mut action.computed)]
                    }
                    rows => rows.iter().map(|values| Assignments::new(row(values))).collect(),
                };
                plan.actions = vec![action];
                Source::Values(rows)
            }
        };
        if let Some((target, action)) = &insert.on_conflict {
            let (action, update) = do_update(action, &insert.defaults).unzip();
            plan.actions.extend(action);
            plan.on_conflict = Some(OnConflict { target: target.clone(), update });
        }
        self.finish(plan, &insert.ctes)
    }

    fn update(&self, update: &Update) -> SqlResult<ChangePlan> {
        let Update { ctes, target, view, from, condition, cursor, assignments, defaults, .. } = update;
        let mut plan = self.begin_change(CommandTag::Update, target, update.returning.as_ref())?;
        let action = Action::update(assignments.iter().map(|(column, _)| *column).collect());
        plan.actions.push(Action { new_policies: Check::of_policies(&update.row_checks), ..action });
        plan.view_checks = view_checks(&update.view_checks);
        let values: Vec<_> = assignments.iter().map(|(at, value)| (*at, with_default(value, *at, defaults))).collect();
        let (from, condition, cursor) = (from.as_ref(), condition.as_ref(), cursor.as_ref());
        let selection = Selection { target, is_view: view.is_some(), from, condition, cursor, ctes };
        self.select(&mut plan, &selection, values, || update_query(update))?;
        self.finish(plan, ctes)
    }

    fn delete(&self, delete: &Delete) -> SqlResult<ChangePlan> {
        let Delete { ctes, target, view, using, condition, cursor, returning } = delete;
        let mut plan = self.begin_change(CommandTag::Delete, target, returning.as_ref())?;
        plan.actions.push(Action::new(TriggerEvent::Delete));
        let (from, condition, cursor) = (using.as_ref(), condition.as_ref(), cursor.as_ref());
        let selection = Selection { target, is_view: view.is_some(), from, condition, cursor, ctes };
        self.select(&mut plan, &selection, Vec::new(), || delete_query(delete))?;
        self.finish(plan, ctes)
    }

    /// Chooses the source of an UPDATE or DELETE. The rows of `query` end with the new values.
    fn select(
        &self,
        plan: &mut ChangePlan,
        selection: &Selection<'_>,
        values: Vec<(usize, Expr)>,
        query: impl FnOnce() -> Query,
    ) -> SqlResult<()> {
        let Selection { target, is_view, from, condition, cursor, .. } = *selection;
        if let Some(name) = cursor {
            let from = from.map(|from| QuerySource::new(all_of(selection.ctes, from), self.catalog));
            let condition = condition.map(Exprs::condition);
            plan.source =
                Source::Cursor(Box::new(CursorSource { name: name.clone(), scan: target.clone(), from, condition }));
            plan.actions[0].compute(values);
        } else if self.may_scan(plan, selection, &values)? {
            plan.source = Source::Scan(Box::new(ScanSource::new(target, condition)));
            plan.actions[0].compute(values);
        } else {
            let mut query = query();
            let (first, columns) = (query.fields.len() - values.len(), plan.actions[0].assigned.clone());
            self.take_values(&mut plan.actions[0], &columns, (&mut query, first), target)?;
            plan.source = match is_view {
                true => Source::Query(QuerySource::new(query, self.catalog)),
                false => Source::Joined(Box::new(JoinedSource::new(query, target, from.is_some(), self.catalog))),
            };
        }
        Ok(())
    }

    /// Whether the rows can be found without a query. A scan sees the transaction's writes as they are, and goes table by table.
    fn may_scan(&self, plan: &ChangePlan, selection: &Selection<'_>, values: &[(usize, Expr)]) -> SqlResult<bool> {
        let Selection { target, is_view, from, condition, ctes, .. } = *selection;
        let is_simple = !is_view
            && target.system.is_empty()
            && from.is_none()
            && ctes.is_empty()
            && !condition.is_some_and(|condition| needs_session_over(condition, target))
            && !values.iter().any(|(_, value)| needs_session(value));
        if !is_simple
            || self.role == Role::Part
            || !plan.shortcuts.allow(Shortcut::TableScan)
            || writes_first(plan, self.catalog)
        {
            return Ok(false);
        }
        if target.members.is_none() {
            return Ok(true);
        }
        let runs_code = Traits::of(plan, self.role, self.catalog, self.eval)?.effects.runs;
        Ok(!runs_code && !plan.target.is_partitioned_by(&plan.actions[0].assigned))
    }

    fn merge(&self, merge: &Merge) -> SqlResult<ChangePlan> {
        let mut plan = self.begin_change(CommandTag::Merge, &merge.target, merge.returning.as_ref())?;
        // The number of the action stands between the target's columns and the values.
        let (mut query, mut first) = (merge.rows.clone(), merge.target.table.columns.len() + 1);
        for written in &merge.actions {
            let (mut action, columns, old, new) = match written {
                MergeAction::Insert(insert) => {
                    (Action::insert(insert), &insert.columns[..], &[][..], &insert.row_checks[..])
                }
                MergeAction::Update(columns) => (
                    Action::update(columns.clone()),
                    &columns[..],
                    &merge.policies.updated[..],
                    &merge.policies.changed[..],
                ),
                MergeAction::Delete => {
                    (Action::new(TriggerEvent::Delete), &[][..], &merge.policies.deleted[..], &[][..])
                }
            };
            (action.old_policies, action.new_policies) = (Check::of_policies(old), Check::of_policies(new));
            self.take_values(&mut action, columns, (&mut query, first), &merge.target)?;
            first += columns.len();
            plan.actions.push(action);
        }
        plan.system = SystemColumns::default();
        (plan.is_merge, plan.view_checks) = (true, view_checks(&merge.view_checks));
        plan.source = match merge.target.table.is_view() {
            true => Source::Query(QuerySource::new(query, self.catalog)),
            false => Source::Joined(Box::new(JoinedSource::new(query, &merge.target, true, self.catalog))),
        };
        self.finish(plan, &merge.rows.ctes)
    }

    /// Has an action take values for some columns from those of a query, beginning at a position. A value that depends on the rows
    /// written so far, or that may fail, leaves the query, which answers what it is computed from instead.
    fn take_values(
        &self,
        action: &mut Action,
        columns: &[usize],
        (query, first): (&mut Query, usize),
        target: &TableScan,
    ) -> SqlResult<()> {
        let Relation::Project { input, exprs, fields } = &mut query.body else {
            return Err(SqlError::internal("a change whose query computes no values"));
        };
        let sees_writes = |node: &Expr| matches!(node, Expr::Routine(call) if Effects::of_routine(&call.routine, self.catalog).sees_writes);
        for (column, position) in columns.iter().zip(first..) {
            let value = &exprs[position];
            if !plan::walk::any(value, &mut |node| sees_writes(node)) && !draws_alone(value) && !may_fail_alone(value) {
                action.given.push((*column, position - target.table.columns.len()));
                continue;
            }
            let null = Expr::null(exprs[position].sql_type());
            let mut value = std::mem::replace(&mut exprs[position], null);
            let (read, available, end) = (visit::columns_of(&value), plan::fields_of(input), exprs.len());
            exprs.extend(read.iter().map(|at| Expr::Column { index: *at, sql_type: available[*at].sql_type }));
            fields.extend(read.iter().map(|at| available[*at].clone()));
            visit::remap_columns(&mut value, &|at| end + read.partition_point(|known| *known < at));
            action.compute([(*column, value)]);
        }
        query.fields.clone_from(fields);
        Ok(())
    }
}

fn do_update(action: &ConflictAction, defaults: &[Expr]) -> Option<(Action, DoUpdate)> {
    let ConflictAction::Update { assignments, condition, existing, row_checks, reads_changes } = action else {
        return None;
    };
    let action = Action {
        computed: Assignments::by_column(
            assignments.iter().map(|(at, value)| (*at, with_default(value, *at, defaults))),
        ),
        old_policies: Check::of_policies(existing),
        new_policies: Check::of_policies(row_checks),
        ..Action::update(assignments.iter().map(|(column, _)| *column).collect())
    };
    let precedes_policies =
        condition.as_ref().is_some_and(|condition| !is_leaky(condition) && !needs_session(condition));
    Some((
        action,
        DoUpdate {
            condition: condition.as_ref().map(Exprs::condition),
            precedes_policies,
            reads_changes: *reads_changes,
        },
    ))
}

fn view_checks(checks: &[ViewCheck]) -> Vec<Check> {
    checks.iter().map(|check| Check::named(&check.view, Exprs::condition(&check.condition))).collect()
}

fn output(returning: Option<&Returning>) -> Option<Output> {
    returning.map(|returning| Output { exprs: Exprs::new(returning.exprs.clone()), versions: returning.versions })
}
