//! Executable plans: a bound statement with everything that can be decided before it runs.
//!
//! Sessions share them by text. [`integer_literals`] and [`catalog_literals`] make texts one that differ only in values.
//!
//! Does not: run anything; know a session or a transaction.

pub mod catalog_literals;
mod footprint;
pub mod integer_literals;
mod work;

use std::sync::Arc;

use binder::Bound;
use catalog::{Catalog, Descriptor, rights::Privileges};
use catalog_store::Snapshot;
use dml::locking::KeptPlans;
pub use footprint::Footprint;
use functions::EvalContext;
use plan::{Access, Ddl, Field, Statement, system_catalog::virtual_table_by_oid};
use proto::ObjectMode;
use sql_error::{SqlError, SqlResult};
use types::{Oid, SqlType};
pub use work::{Work, work_of};

/// A bound statement with everything that can be decided before it runs.
#[derive(Clone, Debug)]
pub struct Plan {
    /// What it was bound against.
    pub snapshot: Arc<Snapshot>,
    /// It holds the time at which it was bound: a statement of the same text that comes later needs another one.
    pub reads_clock: bool,
    /// It reads a system table, which may show any table's statistics.
    pub reads_catalog: bool,
    /// Its rows are made before the transaction commits.
    pub of_transaction: bool,
    /// Why the user may not run it. To prepare it is allowed.
    pub denied: Option<SqlError>,
    /// The session's names and formats when it was bound.
    pub fingerprint: u64,
    pub statement: Statement,
    /// The relations that it locks before it runs.
    pub locks: Vec<(Oid, ObjectMode)>,
    pub parameters: Vec<SqlType>,
    pub fields: Option<Arc<[Field]>>,
    pub work: Work,
    /// What the first run of a query with a locking clause prepares for the next ones.
    pub locking: KeptPlans,
    pub footprint: Footprint,
    /// Its text for the audit log, if it goes there.
    pub audited: Option<Arc<str>>,
}

impl Plan {
    /// The plan of a statement with this text that was bound against `snapshot`.
    pub fn new(
        bound: Bound,
        text: &str,
        snapshot: Arc<Snapshot>,
        (eval, fingerprint): (&EvalContext, u64),
    ) -> SqlResult<Self> {
        let Bound { statement, parameters, fields, reads_clock, accesses, of_transaction, fails } = bound;
        Ok(Self {
            denied: denial(&statement, &accesses, &eval.user, &snapshot.catalog).or(fails),
            footprint: Footprint::default(),
            work: work_of(&statement, &snapshot.catalog, eval)?,
            locks: locks_of(&statement, &accesses, &snapshot.catalog),
            audited: audited_text(&statement, text),
            reads_catalog: accesses.iter().any(|access| virtual_table_by_oid(access.object).is_some()),
            fields: fields.map(Into::into),
            locking: KeptPlans::default(),
            fingerprint,
            statement,
            parameters,
            snapshot,
            reads_clock,
            of_transaction,
        })
    }

    /// The plan of a part of a statement, whose own plan has the privileges checked and the relations locked.
    pub fn of_part(statement: Statement, work: Work, snapshot: Arc<Snapshot>) -> Self {
        let (reads_clock, of_transaction, denied, fingerprint, locks, parameters, fields, locking) = Default::default();
        Self {
            footprint: Footprint::default(),
            snapshot,
            reads_clock,
            of_transaction,
            denied,
            fingerprint,
            statement,
            locks,
            parameters,
            fields,
            work,
            locking,
            audited: None,
            reads_catalog: true,
        }
    }

    /// The relations whose statistics it depends on, with those of their descendants; `None` if it may depend on any.
    pub fn analyzable(&self) -> Option<impl Iterator<Item = Oid>> {
        let is_plain = matches!(self.statement, Statement::Query(_) | Statement::WithChanges(_) | Statement::Merge(_))
            || matches!(self.statement, Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_))
            || matches!(self.statement, Statement::Begin(..) | Statement::Commit { .. } | Statement::Rollback { .. });
        (is_plain && !self.reads_catalog).then(|| self.locks.iter().map(|(relation, _)| *relation))
    }

    /// The same plan with another catalog, which has everything that it depends on unchanged.
    #[must_use]
    pub fn on(&self, snapshot: Arc<Snapshot>) -> Self {
        Self { snapshot, ..self.clone() }
    }

    /// 42501 if the user that it was made for may not run it.
    pub fn check_allowed(&self) -> SqlResult<()> {
        self.denied.clone().map_or(Ok(()), Err)
    }
}

/// Why a role may not run a statement.
fn denial(statement: &Statement, accesses: &[Access], user: &str, catalog: &Catalog) -> Option<SqlError> {
    // Who makes a view or a rule uses nothing yet.
    let uses_nothing =
        matches!(statement, Statement::Ddl(ddl) if matches!(**ddl, Ddl::CreateView(_) | Ddl::CreateRule(_)));
    if uses_nothing { None } else { plan::check_accesses(accesses, user, catalog).err() }
}

/// The weak locks that a statement takes.
fn locks_of(statement: &Statement, accesses: &[Access], catalog: &Catalog) -> Vec<(Oid, ObjectMode)> {
    // Other DDL locks what it names strongly, and an upgrade from a weak lock could deadlock.
    if let Statement::Ddl(ddl) = statement
        && !matches!(**ddl, Ddl::CreateTableAs { .. } | Ddl::CreateView(_) | Ddl::CreateMaterializedView { .. })
    {
        return Vec::new();
    }
    let mode = |access: &Access| match access.wanted {
        _ if !access.updated.is_empty() => ObjectMode::RowExclusive,
        wanted if wanted.intersects(Privileges::INSERT | Privileges::DELETE) => ObjectMode::RowExclusive,
        wanted if wanted.intersects(Privileges::UPDATE) => ObjectMode::RowShare,
        _ => ObjectMode::AccessShare,
    };
    let is_relation =
        |access: &&Access| matches!(catalog.get(access.object), Some(Descriptor::Table(_) | Descriptor::View(_)));
    let mut locks: Vec<_> = accesses.iter().filter(is_relation).map(|access| (access.object, mode(access))).collect();
    locks.sort_unstable_by_key(|(relation, mode)| (*relation, std::cmp::Reverse(*mode)));
    locks.dedup();
    locks
}

/// What the audit log will say of a statement; `None` if nothing.
fn audited_text(statement: &Statement, text: &str) -> Option<Arc<str>> {
    let is_audited = match statement {
        Statement::Ddl(_) | Statement::CreateAsExecute(_) | Statement::AlterSystem(_) | Statement::Operation(_) => true,
        Statement::Set { name, .. } | Statement::Reset(Some(name)) => names_role(name),
        Statement::Explain(explain) if explain.analyze => return audited_text(&explain.statement, text),
        _ => false,
    };
    is_audited.then(|| parser::redact_whole(text).into())
}

/// Whether a parameter says as which role a session acts.
pub fn names_role(parameter: &str) -> bool {
    ["role", "session_authorization"].iter().any(|name| parameter.eq_ignore_ascii_case(name))
}
