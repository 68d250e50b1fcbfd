//! Sessions without a client, in which background jobs run statements.

use std::sync::{
    Arc,
    atomic::{AtomicI32, Ordering},
};

use catalog::{
    Catalog, Descriptor,
    temporary::{SESSION_BITS, WORKER_IDS, process_ids_of},
};
use catalog_store::{
    records::{self, Record},
    replication::{Origin, Subscription},
};
use functions::RunAs;
use settings::RoleSwitch;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::{
    Engine,
    session::{Outcome, Prepared, Session, SessionStart},
};

/// How many workers this process has started.
static STARTED: AtomicI32 = AtomicI32::new(0);

/// No setting of the database or the role stands in the way.
const SETTINGS: [(&str, &str); 12] = [
    ("sharddb.max_staleness", "0"),
    ("search_path", ""),
    ("client_encoding", "UTF8"),
    ("datestyle", "ISO, MDY"),
    ("intervalstyle", "postgres"),
    ("xmloption", "content"),
    ("statement_timeout", "0"),
    ("transaction_timeout", "0"),
    ("lock_timeout", "0"),
    ("client_min_messages", "error"),
    ("default_transaction_isolation", "read committed"),
    ("default_transaction_read_only", "off"),
];

/// What a session knows of its job.
#[derive(Default)]
pub(super) struct Worker {
    /// It applies the changes of a subscription.
    pub(super) is_subscription: bool,
    /// What the running statement is meant for.
    target: Option<JobTarget>,
}

/// A table as a job has found it when it chose its role and wrote its statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobTarget {
    table: Oid,
    schema: String,
    name: String,
    /// Whose code the statement may set off.
    pub owner: Oid,
}

impl JobTarget {
    /// `None` if there is no such table.
    pub fn of(catalog: &Catalog, table: Oid) -> Option<Self> {
        let found = catalog.table(table)?;
        let schema = catalog.schema_name(found.schema)?.to_owned();
        Some(Self { table, schema, name: found.name.clone(), owner: found.owner })
    }
}

impl Worker {
    /// 40001 if the statement is planned for another table or owner than the job has meant. Whoever has got the name meanwhile
    /// would have their triggers run with the former owner's rights.
    pub(super) fn check_target(&self, catalog: &Catalog) -> SqlResult<()> {
        match &self.target {
            Some(target) if JobTarget::of(catalog, target.table).as_ref() != Some(target) => {
                let message = format!("table \"{}\" was renamed, dropped or given away concurrently", target.name);
                Err(SqlError::new(SqlState::SerializationFailure, message))
            }
            _ => Ok(()),
        }
    }
}

/// A process id that no session has. A subscription may outlive any number of other workers.
fn free_pid(engine: &Engine) -> SqlResult<i32> {
    let last = process_ids_of(engine.client().node()) + ((1 << SESSION_BITS) - 1);
    let mut pids = (0..WORKER_IDS).map(|_| last - STARTED.fetch_add(1, Ordering::Relaxed).rem_euclid(WORKER_IDS));
    pids.find(|pid| engine.sessions().get(*pid).is_none())
        .ok_or_else(|| SqlError::new(SqlState::TooManyConnections, "too many background workers"))
}

impl Session {
    /// A session of a subscription's owner.
    #[boxed::future]
    pub async fn for_subscription(engine: &Engine, subscription: &Subscription) -> SqlResult<Self> {
        // Triggers and foreign keys have had their say at the publisher.
        let settings = [("session_replication_role", "replica")];
        let Subscription { database, owner, name, .. } = subscription;
        let mut session = Self::for_worker(engine, *database, *owner, name, &settings).await?;
        session.worker = Some(Worker { is_subscription: true, target: None });
        Ok(session)
    }

    /// A session of a role, which need not be able to connect, with further settings.
    #[boxed::future]
    pub async fn for_worker(
        engine: &Engine,
        database: Oid,
        role: Oid,
        name: &str,
        settings: &[(&str, &str)],
    ) -> SqlResult<Self> {
        let snapshot = engine.catalog().get(database).await?;
        let start = SessionStart {
            user: snapshot.catalog.get(role).map_or("", Descriptor::name).to_owned(),
            database: snapshot.database.name.clone(),
            application_name: name.to_owned(),
            settings: SETTINGS
                .iter()
                .chain(settings)
                .map(|&(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
            backend_pid: free_pid(engine)?,
            ..SessionStart::default()
        };
        Box::pin(Self::start(engine.clone(), start, Some(Worker::default()))).await
    }

    /// Has the next statements run as another role. The switch is to end before their transaction does.
    #[boxed::future]
    pub async fn run_as(&mut self, run_as: RunAs) -> SqlResult<RoleSwitch> {
        let snapshot = self.state.snapshot().await?;
        Ok(self.state.host.switch_role(run_as, &snapshot.catalog))
    }

    /// Runs a job's statement on a table, unless the table has another name or owner by now.
    #[boxed::future]
    pub async fn execute_on(
        &mut self,
        target: &JobTarget,
        prepared: &Arc<Prepared>,
        params: Vec<Datum>,
    ) -> SqlResult<Outcome> {
        self.worker.get_or_insert_default().target = Some(target.clone());
        let outcome = Box::pin(self.execute(prepared, params)).await;
        self.worker.get_or_insert_default().target = None;
        outcome
    }

    /// Its process id.
    pub fn worker_id(&self) -> i32 {
        self.state.process_id()
    }

    /// Runs a statement of a table's owner as if the table did not force row security, which the owner could switch off.
    #[boxed::future]
    pub async fn execute_unforced(&mut self, target: &JobTarget, statement: &str) -> SqlResult<Outcome> {
        let snapshot = self.state.snapshot().await?;
        let Some(table) = snapshot.catalog.table(target.table).filter(|table| table.access.rows.forced) else {
            let prepared = Box::pin(self.prepare(statement, &[])).await?;
            return self.execute_on(target, &prepared, Vec::new()).await;
        };
        Worker { is_subscription: false, target: Some(target.clone()) }.check_target(&snapshot.catalog)?;
        let (mut catalog, mut table) = (Catalog::clone(&snapshot.catalog), Arc::unwrap_or_clone(Arc::clone(table)));
        table.access.rows.forced = false;
        catalog.put(Descriptor::Table(Arc::new(table)));
        let tree = parser::parse(statement)?.pop().ok_or_else(|| SqlError::internal("a statement without text"))?;
        let plan = self.state.plan(&tree, &[], Arc::new(snapshot.with_changes(Arc::new(catalog))))?;
        plan.check_allowed()?;
        self.state.transaction().kv.start_statement();
        self.run_work_of(Arc::new(plan), Vec::new()).await
    }

    /// Runs one statement without parameters.
    #[boxed::future]
    pub async fn execute_text(&mut self, statement: &str) -> SqlResult<Outcome> {
        let prepared = Box::pin(self.prepare(statement, &[])).await?;
        Box::pin(self.execute(&prepared, Vec::new())).await
    }

    /// The first value that a statement answers.
    #[boxed::future]
    pub async fn first_value(&mut self, statement: &str) -> SqlResult<Option<Datum>> {
        let Outcome::Rows { fields, mut rows } = self.execute_text(statement).await? else { return Ok(None) };
        while let Some(batch) = rows.next().await? {
            if batch.rows() > 0 {
                return Ok(batch.datums(&fields, 0..1)?.into_iter().flatten().next());
            }
        }
        Ok(None)
    }

    /// Writes an origin in the open transaction. Fails with 40001 unless it stands at `from`: another worker has moved it then.
    #[boxed::future]
    pub async fn advance_origin(&mut self, from: Option<u64>, origin: Origin) -> SqlResult<()> {
        let txn = &mut self.state.transaction().kv;
        if records::lock::<Origin>(txn, &origin.name()).await?.map(|stored| stored.lsn) != from {
            return Err(SqlError::new(SqlState::SerializationFailure, "another worker has applied these changes"));
        }
        records::put(txn, &origin)
    }
}
