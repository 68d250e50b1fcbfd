//! Checks of deferrable constraints, which wait for the end of the transaction.
//!
//! A check keeps the row that it is about; when its time comes it looks at what has become of it. Keys are looked up
//! again then, since DDL of the same transaction may have changed their tables.

use access::rows::{ForeignKey, WaitingEntries, WaitingEntry, yield_point};
use catalog::Deferrable;
use functions::RunAs;
use sql_error::SqlResult;
use types::{Datum, Oid};

use crate::{
    Dml,
    references::{Deferred, Orphan},
};

/// Checks that are brought up to date and made together.
const CHECKS_MAX: usize = 4096;

/// What a transaction still has to check.
#[derive(Debug, Default)]
pub struct Deferral {
    checks: Vec<Deferred>,
    /// How many of the first checks were made already. They stay only because a rollback to a savepoint may bring them back.
    made: usize,
    /// Checks put off to the end of a statement of several parts, while one runs.
    of_parts: Option<Vec<Deferred>>,
    modes: Modes,
    /// Entries of deferrable keys that wait for their place.
    pub(crate) entries: WaitingEntries,
}

/// What SET CONSTRAINTS has asked for; otherwise each constraint is checked when it says.
#[derive(Clone, Debug, Default)]
struct Modes {
    /// SET CONSTRAINTS ALL: whether they are deferred.
    all: Option<bool>,
    /// Single constraints since then.
    single: Vec<(Oid, bool)>,
}

/// A place to roll back to.
#[derive(Clone, Debug)]
pub struct DeferralMark {
    checks: usize,
    made: usize,
    modes: Modes,
}

impl Modes {
    fn of(&self, constraint: Oid) -> Option<bool> {
        let single = self.single.iter().find(|(known, _)| *known == constraint);
        single.map(|(_, deferred)| *deferred).or(self.all)
    }

    fn defers(&self, constraint: Oid, deferrable: Deferrable) -> bool {
        match deferrable {
            Deferrable::No => false,
            Deferrable::Immediate => self.of(constraint) == Some(true),
            Deferrable::Deferred => self.of(constraint) != Some(false),
        }
    }
}

impl Deferral {
    /// SET CONSTRAINTS; without constraints it is about all of them.
    pub fn set_mode(&mut self, constraints: Option<&[Oid]>, deferred: bool) {
        let Some(constraints) = constraints else {
            self.modes = Modes { all: Some(deferred), single: Vec::new() };
            return;
        };
        self.modes.single.retain(|(known, _)| !constraints.contains(known));
        self.modes.single.extend(constraints.iter().map(|constraint| (*constraint, deferred)));
    }

    /// Whether checks of a constraint wait for the end of the transaction.
    pub fn defers(&self, constraint: Oid, deferrable: Deferrable) -> bool {
        self.modes.defers(constraint, deferrable)
    }

    pub fn mark(&self) -> DeferralMark {
        DeferralMark { checks: self.checks.len(), made: self.made, modes: self.modes.clone() }
    }

    /// Forgets the checks of statements that were undone.
    pub fn rollback_to(&mut self, mark: DeferralMark) {
        self.checks.truncate(mark.checks);
        self.made = self.made.min(mark.made);
        self.of_parts = None;
        self.entries.take();
        self.modes = mark.modes;
    }

    /// A statement of several parts begins: what one of them breaks another one may mend.
    pub fn begin_parts(&mut self) {
        self.of_parts = Some(Vec::new());
    }

    /// It ends; answers the checks that have waited for that.
    pub fn end_parts(&mut self) -> Waiting {
        Waiting(self.of_parts.take().unwrap_or_default())
    }

    /// Statements run in the middle of one: what they put off is their own.
    pub fn interrupt(&mut self) -> Interrupted {
        Interrupted { of_parts: self.of_parts.take(), entries: self.entries.take() }
    }

    /// The statement that was interrupted goes on.
    pub fn resume(&mut self, interrupted: Interrupted) {
        self.of_parts = interrupted.of_parts;
        self.entries.put_back(interrupted.entries);
    }

    /// Takes the checks of a part, if one runs.
    pub(crate) fn take_part(&mut self, checks: &mut Vec<Deferred>) {
        if let Some(of_parts) = &mut self.of_parts {
            of_parts.append(checks);
        }
    }

    /// The checks that wait, each of which is then made: all of them, or those that no longer may. Those that count again if
    /// the transaction goes back to a savepoint stay as well.
    pub fn take(&mut self, all: bool, has_savepoints: bool) -> Waiting {
        let modes = &self.modes;
        let is_due = |check: &Deferred| {
            let (constraint, deferrable) = check.constraint();
            all || !modes.defers(constraint, deferrable)
        };
        if has_savepoints {
            let waiting = &self.checks[self.made..];
            self.made += waiting.iter().take_while(|check| is_due(check)).count();
            return Waiting(waiting.iter().filter(|check| is_due(check)).cloned().collect());
        }
        let made = std::mem::take(&mut self.made);
        let (due, rest) = std::mem::take(&mut self.checks).into_iter().skip(made).partition(is_due);
        self.checks = rest;
        Waiting(due)
    }

    /// Whether checks of rows of a table wait.
    pub fn concerns(&self, table: Oid) -> bool {
        self.checks.iter().any(|check| check.table() == table)
    }
}

/// What an interrupted statement has put off to its end.
#[derive(Debug, Default)]
pub struct Interrupted {
    of_parts: Option<Vec<Deferred>>,
    entries: Vec<WaitingEntry>,
}

/// Checks whose time has come.
pub struct Waiting(Vec<Deferred>);

impl Waiting {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Dml<'_> {
    /// Puts a check off to the end of the transaction if its key allows, else to the end of the statement.
    pub(crate) fn defer(&mut self, check: Deferred) {
        let (constraint, deferrable) = check.constraint();
        let waits = self.deferral.defers(constraint, deferrable);
        if waits { self.deferral.checks.push(check) } else { self.deferred.push(check) }
    }

    /// Has the entries checked that the statement has left waiting for their place.
    pub(crate) fn defer_entries(&mut self) {
        for entry in self.deferral.entries.take() {
            let queuer = self.catalog.role(&self.eval.user).map_or(Oid::INVALID, |role| role.oid);
            self.defer(Deferred::Alone(entry, queuer));
        }
    }

    /// Whether checks of this key wait for the end of the transaction.
    pub(crate) fn waits(&self, foreign: &ForeignKey) -> bool {
        self.deferral.defers(foreign.oid, foreign.deferrable)
    }

    /// Makes checks that have waited.
    pub async fn check_waiting(&mut self, waiting: Waiting) -> SqlResult<()> {
        for checks in waiting.0.chunk_by(|one, next| one.queuer() == next.queuer()) {
            let user = self.catalog.role(&self.eval.user).map(|role| role.oid);
            let Some(queuer) = checks[0].queuer().filter(|queuer| Some(*queuer) != user) else {
                self.make_waiting(checks).await?;
                continue;
            };
            let queuer = RunAs::Queuer(queuer).enter(self.catalog, self.eval)?;
            let Self { txn, queries, catalog, lock_timeout_ms, cancel, deferral, own_storage, .. } = self;
            let (eval, timeout) = (&queuer.eval, *lock_timeout_ms);
            let mut dml = Dml::new(txn, queries, catalog, eval, &[], timeout, cancel, deferral, own_storage);
            Box::pin(dml.make_waiting(checks)).await?;
        }
        Ok(())
    }

    async fn make_waiting(&mut self, checks: &[Deferred]) -> SqlResult<()> {
        for checks in checks.chunks(CHECKS_MAX) {
            let mut present = Vec::with_capacity(checks.len());
            for check in checks {
                yield_point().await?;
                present.extend(match check {
                    Deferred::Parent(foreign, row) => self.present(foreign)?.map(|now| {
                        let row = moved(row, (&foreign.columns, &now.columns), now.child.columns.len());
                        Deferred::Parent(now, row)
                    }),
                    Deferred::NoChildren(foreign, old) => self.present(foreign)?.map(|now| {
                        let old = moved(old, (&foreign.referenced, &now.referenced), now.parent.columns.len());
                        Deferred::NoChildren(now, old)
                    }),
                    Deferred::Alone(..) => Some(check.clone()),
                });
            }
            self.make_checks(&present, Orphan::FailsIfPresent).await?;
        }
        Ok(())
    }

    /// The check of a deferrable key or exclusion for one row, which may have gone or changed since.
    pub(crate) async fn check_alone(&mut self, entry: &WaitingEntry) -> SqlResult<()> {
        let Some(table) = self.catalog.table(entry.table).cloned() else { return Ok(()) };
        let plan = self.table_plan(&table)?;
        let found = self.txn.get_newest(std::slice::from_ref(&entry.row_key)).await?.swap_remove(0);
        let Some(value) = found else { return Ok(()) };
        let row = self.decode_locked(&plan.decoder, &entry.row_key, value).await?;
        plan.writer.settle_entry(entry.index, (&entry.row_key, &row), &mut self.write_env()).await
    }

    /// The key as the catalog has it now; `None` when it was dropped.
    fn present(&self, foreign: &ForeignKey) -> SqlResult<Option<ForeignKey>> {
        let Some(child) = self.catalog.table(foreign.child.oid) else { return Ok(None) };
        let constraint = child.constraints.iter().find(|constraint| constraint.name == foreign.name);
        match constraint {
            Some(constraint) => ForeignKey::of(child, constraint, self.catalog),
            None => Ok(None),
        }
    }
}

/// A row of which only the key's columns count, at their present positions.
fn moved(row: &[Datum], (from, to): (&[usize], &[usize]), width: usize) -> Vec<Datum> {
    let mut moved = vec![Datum::Null; width];
    for (from, to) in from.iter().zip(to) {
        moved[*to] = row[*from].clone();
    }
    moved
}
