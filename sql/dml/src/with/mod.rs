//! Statements with WITH queries that change data or lock rows, or whose one result several queries share.
//!
//! The parts run one after the other: first the WITH queries whose rows are read, which then stand in the others as VALUES; then the
//! statement itself; then the rest, the last one first. All see the data as it was before any of them, a row that one has changed is
//! left alone by the others, and their events are in one queue.

mod dequeue;
mod found;
mod shared;

use std::sync::{Arc, OnceLock};

use catalog::{Catalog, TriggerEvent, TriggerTiming};
use functions::EvalContext;
use plan::{Field, Returning, Statement, TableScan, WithChanges};
use results::{CommandTag, Executed, RowStream};
use settings::{Shortcut, Shortcuts};
use sql_error::{SqlError, SqlResult};
use types::Oid;

pub use self::found::{next_part, with_placeholders};
use self::{
    dequeue::Dequeue,
    found::{Found, fill},
};
use crate::{
    At, ChangePlan, Host, Written,
    host::{Rows, all_rows},
    locking::{KeptPlans, Then, locked_rows, rows_taken_of},
    parts_of,
    pipeline::{Pipeline, Progress},
    planning::{Effects, Role, Visibility, has_subquery},
    source::row_before_parts,
    statement::{self, Freeze, Scope},
    write_log::Recording,
};

/// What such a statement keeps from run to run. Its parts are planned each time, since they hold the rows of those before.
#[derive(Debug)]
pub struct WithPlan {
    shortcuts: Shortcuts,
    /// Of all its parts.
    tables: Arc<[Oid]>,
    is_dequeue: bool,
    /// How a [`Dequeue`] finds its row.
    locking: KeptPlans,
    /// How it changes that row, with the number of parameters that precede the row's.
    for_row: OnceLock<(usize, ChangePlan)>,
}

impl WithPlan {
    /// `None` for a statement that has only one part.
    pub fn of(statement: &Statement, catalog: &Catalog, eval: &EvalContext) -> Option<Self> {
        let is_change = matches!(
            statement,
            Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_) | Statement::Merge(_)
        );
        if !matches!(statement, Statement::WithChanges(_))
            && (!is_change || shared::positions((&[], &[]), statement).is_empty())
        {
            return None;
        }
        let shortcuts = Shortcuts::of(eval);
        let is_dequeue = Dequeue::of(statement).is_some_and(|dequeue| {
            let Statement::WithChanges(with) = statement else { return false };
            let writes = Effects::of_query(&mut dequeue.locking.clone(), catalog).sees_writes;
            !writes
                && shortcuts.allow(Shortcut::Dequeue)
                && shared::positions((&with.changes, &with.unread), &with.main).is_empty()
        });
        let tables = tables_of(statement);
        Some(Self { shortcuts, tables, is_dequeue, locking: KeptPlans::default(), for_row: OnceLock::new() })
    }

    /// Runs its statement, which has these columns if it returns rows.
    #[boxed::future]
    pub async fn run(
        &self,
        host: &mut dyn Host,
        statement: &Statement,
        fields: Option<&Arc<[Field]>>,
        at: At<'_>,
    ) -> SqlResult<Executed> {
        if let Some(dequeue) = Dequeue::of(statement).filter(|_| self.is_dequeue) {
            let answer = self.dequeue(host, &dequeue, fields, at).await;
            kv::Prefetch::of(host.txn()).end().await;
            return answer;
        }
        let watch = host.change_state().log.watch(Arc::clone(&self.tables), Recording::All);
        let mut scope = Scope::new(self.shortcuts, Some(watch));
        let answer =
            Parts { host, at, scope: &mut scope, only_locks: self.tables.is_empty() }.run(statement, fields).await;
        scope.end(host, at, answer).await
    }

    /// Nothing is written before the change, so that is as a statement of its own.
    async fn dequeue(
        &self,
        host: &mut dyn Host,
        dequeue: &Dequeue<'_>,
        fields: Option<&Arc<[Field]>>,
        at: At<'_>,
    ) -> SqlResult<Executed> {
        let then = if dequeue.changes_locked_table() { Then::Change } else { Then::Nothing };
        let rows = locked_rows(host, (dequeue.locking, Some(&self.locking)), (usize::MAX, then), at.context()).await?;
        if rows.len() == 1 && self.for_row.get().is_none() {
            let plan = ChangePlan::new(&dequeue.for_row(at.params.len())?, at.catalog(), at.eval)?;
            self.for_row.get_or_init(|| (at.params.len(), plan));
        }
        if let ([row], Some((_, plan))) = (&rows[..], self.for_row.get().filter(|(count, _)| *count == at.params.len()))
        {
            return Ok(statement::run(host, plan, At { params: &[at.params, row].concat(), ..at })
                .await?
                .answer(plan, fields));
        }
        let mut main = dequeue.main.clone();
        fill(&mut main, &vec![(dequeue.at, rows)], 0)?;
        let plan = ChangePlan::new(&main, at.catalog(), at.eval)?;
        Ok(statement::run(host, &plan, at).await?.answer(&plan, fields))
    }
}

/// Runs a change or a query while the events of another statement fire. Its own events join these.
#[boxed::future]
pub(crate) async fn run_among_events(
    host: &mut dyn Host,
    statement: &Statement,
    at: At<'_>,
    scope: &mut Scope,
) -> SqlResult<()> {
    let watch = host.change_state().log.watch(tables_of(statement), Recording::All);
    scope.watch = Some(watch);
    let answer = Parts { host, at, scope, only_locks: false }.run(statement, None).await;
    scope.watch = None;
    host.change_state().log.end(watch);
    answer.map(drop)
}

/// A statement of several parts under way.
struct Parts<'p> {
    host: &'p mut dyn Host,
    at: At<'p>,
    scope: &'p mut Scope,
    /// None of them changes data.
    only_locks: bool,
}

impl Parts<'_> {
    async fn run(&mut self, statement: &Statement, fields: Option<&Arc<[Field]>>) -> SqlResult<Executed> {
        let freeze = Freeze::begin(self.host, Visibility::Hidden);
        let answer = self.run_frozen(statement, fields).await;
        freeze.end(self.host, answer.is_ok());
        answer
    }

    async fn run_frozen(&mut self, statement: &Statement, fields: Option<&Arc<[Field]>>) -> SqlResult<Executed> {
        self.begin_all(statement).await?;
        let cursor_row = match statement {
            Statement::WithChanges(with) => row_before_parts(self.host, &with.main, self.at).await?,
            _ => None,
        };
        let (main, later) = self.run_with(statement.clone()).await?;
        self.scope.cursor_row = cursor_row;
        let silenced = silenced(statement).map(CommandTag::none_changed);
        let answer = match &main {
            Statement::Query(query) if !query.locks.is_empty() => {
                if !self.only_locks {
                    return Err(SqlError::unsupported("FOR UPDATE/SHARE beside a WITH query that modifies data"));
                }
                let rows =
                    locked_rows(self.host, (query, None), (usize::MAX, Then::Nothing), self.at.context()).await?;
                Written { count: rows.len() as u64, returned: rows }.tagged(CommandTag::Select, fields)
            }
            Statement::Query(query) => {
                let mut rows: RowStream = self.host.stream(query, self.at.params).await?;
                // Its errors are the statement's, and come before the events.
                if !self.only_locks {
                    rows = rows.collected().await?;
                }
                match silenced {
                    Some(tag) => Executed::Rows { fields: query.fields.as_slice().into(), rows: rows.of_command(tag) },
                    None => Executed::Rows { fields: fields.cloned().unwrap_or_default(), rows },
                }
            }
            change => {
                let plan = self.plan(change)?;
                let written = statement::change(self.host, &plan, self.at, self.scope).await?;
                silenced.map_or_else(|| written.answer(&plan, fields), Executed::Command)
            }
        };
        self.run_later(later).await?;
        Ok(answer)
    }

    fn plan(&self, change: &Statement) -> SqlResult<ChangePlan> {
        ChangePlan::in_role(change, Role::Part, self.at.catalog(), self.at.eval)
    }

    /// Fires the triggers before the statement of the parts that read others. In PostgreSQL a part begins when it is first read.
    async fn begin_all(&mut self, statement: &Statement) -> SqlResult<()> {
        let Statement::WithChanges(with) = statement else { return Ok(()) };
        let read = with.changes.iter().filter(|(at, _)| !with.unread.contains(at)).map(|(_, change)| change);
        for part in read.chain([&with.main]).rev().filter_map(|change| parts_of(change).pop()) {
            let is_first =
                |trigger: &catalog::TriggerDescriptor| !trigger.for_each_row && trigger.timing == TriggerTiming::Before;
            if target_of(part).is_some_and(|(table, _)| table.triggers.iter().any(is_first)) {
                self.host.txn().snapshot().await?;
                let plan = self.plan(part)?;
                Pipeline::new(self.host, &plan, self.at, self.scope, &mut Progress::default()).begin().await?;
            }
        }
        Ok(())
    }

    /// Runs those WITH queries of a statement whose rows are read, also in what rules have put in its place. Answers the statement with
    /// these rows in it, and the changes that wait for its end.
    #[boxed::future]
    async fn run_with(&mut self, mut statement: Statement) -> SqlResult<(Statement, Vec<Statement>)> {
        let mut later = Vec::new();
        loop {
            let with = match statement {
                Statement::WithChanges(with) => *with,
                Statement::Rewritten(rewritten) if rewritten.parts.len() == 1 => {
                    statement = next_part(self.host, &rewritten, 0, self.at).await?;
                    continue;
                }
                main => WithChanges { changes: Vec::new(), unread: Vec::new(), main },
            };
            statement = self.run_read(with, &mut later).await?;
            if !matches!(&statement, Statement::WithChanges(_))
                && !matches!(&statement, Statement::Rewritten(rewritten) if rewritten.parts.len() == 1)
            {
                return Ok((statement, later));
            }
        }
    }

    async fn run_read(&mut self, with: WithChanges, later: &mut Vec<Statement>) -> SqlResult<Statement> {
        let shared = shared::positions((&with.changes, &with.unread), &with.main)
            .into_iter()
            .filter_map(|at| Some((at, shared::reader(&with.main, at)?)));
        let shared: Vec<(usize, Statement)> = shared.collect();
        let WithChanges { changes, unread, mut main } = with;
        let (last, mut first): (Vec<_>, Vec<_>) = changes.into_iter().partition(|(at, _)| unread.contains(at));
        first.extend(shared);
        first.sort_by_key(|(at, _)| *at);
        let (mut found, is_read_by_main_only) = (Found::new(), last.is_empty());
        for (at, mut part) in first {
            let mut taken = usize::MAX;
            if let (Statement::Query(_), Statement::Query(reader), true) = (&part, &main, is_read_by_main_only) {
                taken = rows_taken_of(at, reader, &self.at.context())?;
            }
            fill(&mut part, &found, 0)?;
            found.push((at, self.run_part(part, taken).await?));
        }
        for (_, mut change) in last {
            fill(&mut change, &found, 0)?;
            later.push(change);
        }
        fill(&mut main, &found, 0).map(|()| main)
    }

    /// Runs a WITH query with what stands in its own WITH. One that locks rows does so for no more than `taken`.
    #[boxed::future]
    async fn run_part(&mut self, part: Statement, taken: usize) -> SqlResult<Rows> {
        let (part, later) = self.run_with(part).await?;
        let rows = match &part {
            Statement::Query(query) if query.locks.is_empty() => all_rows(self.host, query, self.at.params).await?,
            Statement::Query(query) => {
                locked_rows(self.host, (query, None), (taken, Then::Nothing), self.at.context()).await?
            }
            change => {
                let plan = self.plan(change)?;
                statement::change(self.host, &plan, self.at, self.scope).await?.returned
            }
        };
        self.run_later(later).await.map(|()| rows)
    }

    async fn run_later(&mut self, changes: Vec<Statement>) -> SqlResult<()> {
        for change in changes.into_iter().rev() {
            self.run_part(change, usize::MAX).await?;
        }
        Ok(())
    }
}

/// The table that a change names, and those behind it.
fn target_of(statement: &Statement) -> Option<(&Arc<catalog::TableDescriptor>, Option<&Arc<plan::Members>>)> {
    fn of_scan(scan: &TableScan) -> (&Arc<catalog::TableDescriptor>, Option<&Arc<plan::Members>>) {
        (&scan.table, scan.members.as_ref())
    }
    match statement {
        Statement::Insert(insert) => Some((&insert.table, insert.members.as_ref())),
        Statement::Update(update) => Some(of_scan(&update.target)),
        Statement::Delete(delete) => Some(of_scan(&delete.target)),
        Statement::Merge(merge) => Some(of_scan(&merge.target)),
        _ => None,
    }
}

/// Those that any part of a statement changes.
fn tables_of(statement: &Statement) -> Arc<[Oid]> {
    let targets = parts_of(statement).into_iter().filter_map(target_of);
    let tables = targets.flat_map(|(table, members)| {
        members.into_iter().flat_map(|members| &members.tables).map(|member| member.table.oid).chain([table.oid])
    });
    tables.collect()
}

/// Whether RETURNING may read a WITH query.
fn reads_with(returning: Option<&Returning>) -> bool {
    returning.is_some_and(|returning| returning.exprs.iter().any(has_subquery))
}

/// What a statement was if a rule has put one in its place that does not answer for it.
fn silenced(statement: &Statement) -> Option<TriggerEvent> {
    match statement {
        Statement::WithChanges(with) => silenced(&with.main),
        Statement::Rewritten(rewritten) if rewritten.answers.is_none() => Some(rewritten.event),
        Statement::Rewritten(rewritten) => rewritten.parts.first().and_then(silenced),
        _ => None,
    }
}
