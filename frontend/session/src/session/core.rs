//! The session as the frontend sees it.

use std::{collections::HashMap, net::SocketAddr, sync::Arc, time::Duration};

use access::{CancelHandle, clock::micros_now};
use catalog::{
    Catalog, DatabaseDescriptor, Descriptor, RoleDescriptor, SchemaDescriptor,
    rights::{Privileges, Rights},
};
use catalog_store::{PrivateCatalog, Snapshot};
use ddl::Actor;
use dml::ActionPlans;
use executable::Plan;
use functions::{EvalContext, ObjectNames};
use futures::future::BoxFuture;
use governor::{HeldMemory, Meter};
use proto::Timestamp;
use settings::Shortcuts;
use settings::{Gate, Settings, TcpSettings, identity::Identities, named_configuration, parameters};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::{FormatSettings, Oid};

use crate::{
    Engine,
    activity::{Activity, Entered, Identity},
    session::{
        Block, Mode, Parsed, Prepared, Transaction,
        commit::{temporary::Temporary, timeout::TransactionTimer},
        environment::{advisory::AdvisoryLocks, host::SessionHost, notice::cut_name},
        execute::{
            admission::{check_may_connect, open_database, take_connection_slots},
            audit::Auditor,
            cursors::Cursor,
            deferred_inserts::InsertQueue,
            limits::SessionLimits,
        },
        prepare::{new_statistics, prepared::Source},
        routines::Routines,
        utility::{concurrently::Building, walsender::Walsender},
        worker::Worker,
    },
};

/// What a client says when it connects.
#[derive(Clone, Debug, Default)]
pub struct SessionStart {
    /// Role.
    pub user: String,
    /// Database.
    pub database: String,
    /// application_name; empty if not given.
    pub application_name: String,
    /// Further parameters of the startup message, in order.
    pub settings: Vec<(String, String)>,
    /// Parameters that tell how the server runs, with their stored values, in place of the defaults.
    pub server_settings: Arc<[(&'static str, String)]>,
    /// Process id told to the client.
    pub backend_pid: i32,
    /// Where the client is.
    pub client: Option<SocketAddr>,
    /// Where it has found the server.
    pub server: Option<SocketAddr>,
    /// The connection is encrypted.
    pub encrypted: bool,
    /// It asks for a logical replication connection.
    pub replication: bool,
    /// The method by which the client has proven who it is, unless it was trusted.
    pub authentication: Option<&'static str>,
}

/// Where a session stands in its transaction block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionStatus {
    /// In no block.
    Idle,
    /// In a block.
    InTransaction,
    /// In a block that failed and waits for ROLLBACK.
    Failed,
}

/// One client's session, owned by its connection's task.
pub struct Session {
    /// Its transaction, and the catalog and settings that statements run under.
    pub(super) state: SessionState,
    /// The running statement is a CALL or DO that has opened the implicit block of a pipeline.
    pub(super) leads_pipeline: bool,
    /// Characteristics of the transaction that a failed block has given up, for AND CHAIN.
    pub(super) given_up: Option<Mode>,
    pub(super) cancel: CancelHandle,
    pub transaction_timer: TransactionTimer,
    pub(super) notices: Vec<Notice>,
    /// Statements of PREPARE.
    pub(super) prepared: ahash::AHashMap<String, (Arc<Prepared>, HeldMemory)>,
    pub(super) cursors: HashMap<String, Cursor>,
    /// What the parts of a running statement see of the transaction's own writes, when they change data themselves.
    pub(super) frozen: Option<Arc<query::Frozen>>,
    /// The catalog that the next query shows instead of the present one: that from before the table that it fills.
    pub(super) shown_catalog: Option<Arc<Snapshot>>,
    /// What commits do to this session's temporary tables.
    pub(super) temporary: Temporary,
    /// A copy that the client has not ended yet opened the transaction and commits it.
    pub(super) copy_commits: bool,
    /// The index that the running statement builds while others write.
    pub(super) building: Option<Building>,
    pub(super) activity: Entered,
    /// Its place among the sessions that the role and the database may have.
    _connection_slot: Option<kv::Txn>,
    /// A query that may be a little old reads at this timestamp at least.
    pub(super) stale_since: Timestamp,
    /// Functions, procedures and triggers.
    pub(super) routines: Routines,
    pub(super) inserts: InsertQueue,
    /// Tables with triggers.
    pub(super) action_plans: ActionPlans,
    pub(super) walsender: Walsender,
    /// Of a session without a client.
    pub(super) worker: Option<Worker>,
}

/// A session's transaction, with the catalog and the settings that its statements run under. Its methods run no statement,
/// so they need neither cursors nor routines nor triggers.
pub(crate) struct SessionState {
    pub(crate) engine: Engine,
    pub(super) database: Oid,
    pub(super) host: Arc<SessionHost>,
    pub(super) block: Block,
    pub(super) txn: Option<Transaction>,
    pub(super) private: PrivateCatalog,
    /// Where names were looked up before a transaction of the past.
    pub(super) present: Arc<Snapshot>,
    environment: Environment,
    pub(super) limits: SessionLimits,
    pub(super) clock: super::statement_clock::StatementClock,
    /// Typed settings as the frontend asks for them.
    pub(super) format: FormatSettings,
}

/// The evaluation context, kept as long as neither settings nor catalog change.
struct Environment {
    generation: u64,
    snapshot: Arc<Snapshot>,
    eval: EvalContext,
    fingerprint: u64,
    /// Whom `eval.user` names.
    role: Oid,
    /// Conditions of domains may be evaluated.
    has_domains: bool,
    /// The session has a schema of temporary relations.
    has_temporary: bool,
    /// It is that of code which ran as another role than its statement.
    is_switched: bool,
}

impl Environment {
    /// One that is outdated already.
    fn first(snapshot: Arc<Snapshot>, eval: EvalContext) -> Self {
        let (fingerprint, has_domains, has_temporary, is_switched) = Default::default();
        let (generation, role) = (u64::MAX, Oid::INVALID);
        Self { generation, snapshot, eval, fingerprint, role, has_domains, has_temporary, is_switched }
    }
}

/// What expressions are computed with before the first statement.
fn first_context(start: &SessionStart, format: &types::FormatSettings, host: &Arc<SessionHost>) -> EvalContext {
    EvalContext {
        transaction_time: 0,
        statement_time: 0,
        client_statement_time: 0,
        time_zone: format.time_zone.clone(),
        format: format.clone(),
        user: Arc::from(start.user.as_str()),
        session_user: Arc::from(start.user.as_str()),
        database: Arc::from(start.database.as_str()),
        search_path: Arc::from([]),
        backend_pid: start.backend_pid,
        host: Some(host.weak()),
    }
}

impl Session {
    /// Starts a session. Fails when the role or database is unknown or a setting is bad; the client was authenticated
    /// before.
    #[boxed::future]
    pub async fn new(engine: Engine, start: SessionStart) -> SqlResult<Self> {
        Self::start(engine, start, None).await
    }

    /// The same, or for a job. That is no connection: it needs neither CONNECT nor a place among the role's sessions.
    pub(super) async fn start(engine: Engine, start: SessionStart, worker: Option<Worker>) -> SqlResult<Self> {
        let role = engine.role(&start.user).await?.ok_or_else(|| {
            let message = format!("role \"{}\" does not exist", start.user);
            SqlError::new(SqlState::InvalidAuthorizationSpecification, message)
        })?;
        let has_client = worker.is_none();
        let database = open_database(&engine, &start.database).await?;
        let snapshot = engine.catalog().get(database.oid).await?;
        if has_client {
            check_may_connect(&role, &database.name, &snapshot.catalog)?;
        }
        let slot = if has_client { take_connection_slots(&engine, &role, &database).await? } else { None };
        let mut notices = Vec::new();
        let identities = if has_client { Identities::new(&role) } else { Identities::of_job(&role) };
        let gate = Gate { catalog: &snapshot.catalog, identities: &identities };
        let mut settings = initial_settings(&engine, &start, &role, &database, gate, &mut notices)?;
        let limits = SessionLimits::new(role.oid, &snapshot, &mut settings);
        let cancel = CancelHandle::default();
        let format = settings.effective().format.clone();
        let advisory = AdvisoryLocks::new(database.oid, start.backend_pid);
        let ends = [start.client, start.server];
        let cancelled = cancel.clone();
        let host = SessionHost::new(engine.clone(), settings, snapshot.clone(), cancelled, identities, advisory, ends);
        let host = Arc::new(host.audited_by(Auditor::new(&start)));
        let eval = first_context(&start, &format, &host);
        let SessionStart { backend_pid: pid, client, encrypted, .. } = start;
        let identity = Identity { pid, database: database.oid, role: role.oid, client, encrypted };
        let activity =
            engine.sessions().enter(Activity::new(&identity, micros_now(), &host, cancel.clone(), &limits.meter));
        let environment = Environment::first(snapshot, eval);
        let (prepared, cursors) = Default::default();
        let (block, present) = (Block::None, Arc::clone(&environment.snapshot));
        Ok(Self {
            state: SessionState {
                engine,
                database: database.oid,
                clock: Default::default(),
                host,
                block,
                txn: None,
                private: PrivateCatalog::default(),
                present,
                environment,
                limits,
                format,
            },
            leads_pipeline: false,
            given_up: None,
            transaction_timer: TransactionTimer::default(),
            cancel,
            notices,
            prepared,
            cursors,
            frozen: None,
            shown_catalog: None,
            temporary: Temporary::default(),
            copy_commits: false,
            building: None,
            stale_since: Timestamp::ZERO,
            routines: Routines::default(),
            inserts: InsertQueue::default(),
            action_plans: ActionPlans::default(),
            walsender: Walsender::new(start.replication, &role)?,
            worker,
            activity,
            _connection_slot: slot,
        })
    }

    /// What this session shares with others.
    pub fn engine(&self) -> &Engine {
        &self.state.engine
    }

    /// What counts its time and memory. Its task must run [under](governor::scope) that.
    pub fn meter(&self) -> &Arc<Meter> {
        &self.state.limits.meter
    }

    /// The client has the answers to all that it has sent.
    pub fn note_ready(&self) {
        self.meter().end_statement(self.state.is_in_transaction(), || self.state.host.advisory.holds_any());
    }

    /// Where it stands in its transaction block.
    pub fn status(&self) -> TransactionStatus {
        match self.state.block {
            Block::None | Block::Implicit => TransactionStatus::Idle,
            Block::Explicit => TransactionStatus::InTransaction,
            Block::Failed => TransactionStatus::Failed,
        }
    }

    /// Splits a query string into statements. An empty one has none.
    pub fn parse(&mut self, sql: &str) -> SqlResult<Vec<Parsed>> {
        let conforming = self.conforming(sql)?;
        let sql = conforming.as_deref().unwrap_or(sql);
        if let Some(known) = self.state.known_up_to_literals(sql) {
            return Ok(vec![Parsed { text: known.text.clone(), source: Source::Known(known) }]);
        }
        let statements = self.parse_trees(sql)?;
        Ok(statements
            .into_iter()
            .map(|tree| Parsed { text: Arc::from(tree.text()), source: Source::Tree(tree) })
            .collect())
    }

    /// Begins an implicit block: what follows commits together at `end_implicit` unless a block of its own begins.
    /// Called before a query string of several statements.
    pub fn begin_implicit(&mut self) {
        if self.state.block == Block::None {
            self.state.block = Block::Implicit;
        }
    }

    /// Ends the implicit block: commits, or rolls back when a statement failed. Nothing happens inside a block that
    /// BEGIN opened.
    pub async fn end_implicit(&mut self, ok: bool) -> SqlResult<()> {
        if self.state.block != Block::Implicit {
            return Ok(());
        }
        self.state.block = Block::None;
        if ok { self.commit_transaction().await } else { self.roll_back().await }
    }

    /// A statement failed outside of `execute` (while its rows were on their way, or in the protocol): a block is
    /// failed now, an implicit one rolled back.
    #[boxed::future]
    pub async fn abort(&mut self) {
        self.fail().await;
        self.note_end();
    }

    /// The connection is gone: rolls back and frees everything.
    #[inline(never)]
    pub fn close(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.state.block = Block::None;
            // Nothing is left to be held.
            self.cursors.clear();
            self.prepared.clear();
            if let Err(error) = self.roll_back().await {
                tracing::debug!(%error, "could not roll back a session that ended");
            }
            self.state.hear_nothing();
            self.drop_temporary_slots().await;
            self.state.host.advisory.end().await;
            self.state.private.end_session(self.state.engine.store());
            if let Err(error) = self.drop_temporary(true).await {
                tracing::warn!(%error, "could not drop the temporary relations of a session that ended");
            }
        })
    }

    /// Cancels the running statement from any thread.
    pub fn cancel_handle(&self) -> CancelHandle {
        self.cancel.clone()
    }

    /// What the session's parameters ask of its TCP connection.
    pub fn tcp_settings(&self) -> TcpSettings {
        self.state.host.settings.lock().effective().tcp
    }

    /// Changed parameters that clients are told of (ParameterStatus).
    pub fn take_parameter_changes(&mut self) -> Vec<(String, String)> {
        let mut settings = self.state.host.settings.lock();
        if self.state.block == Block::None && self.state.txn.is_none() {
            // Functions of a statement that has committed may have changed some while its rows were read.
            settings.commit();
        }
        let names = self.state.format.names.take();
        self.state.format = FormatSettings { names, ..settings.effective().format.clone() };
        settings.take_changed()
    }

    /// Every parameter that a client is told of when it connects.
    pub fn reported_parameters(&self) -> Vec<(String, String)> {
        let settings = self.state.host.settings.lock();
        let reported = parameters().iter().enumerate().filter(|(_, parameter)| parameter.reported());
        reported.map(|(at, parameter)| (parameter.name.to_owned(), settings.shown(at))).collect()
    }

    /// How values are printed and read.
    pub fn format(&self) -> &FormatSettings {
        &self.state.format
    }

    /// The client's next message is awaited, which may take hours. A READ COMMITTED transaction must not hold back garbage
    /// collection meanwhile.
    #[inline]
    pub fn begin_idle(&mut self) {
        if let Some(txn) = &mut self.state.txn {
            txn.kv.release_statement_snapshot();
        }
    }

    /// How long the connection may stay silent in its present state (idle_in_transaction_session_timeout,
    /// idle_session_timeout), and the error to end it with.
    pub fn idle_limit(&self) -> Option<(Duration, SqlError)> {
        let settings = self.state.host.settings.lock();
        let effective = settings.effective();
        if self.state.is_in_transaction()
            && let Some(left) = self.transaction_timer.remaining(effective.transaction_timeout)
            && effective.idle_in_transaction_timeout.is_none_or(|idle| left <= idle)
        {
            return Some((left, TransactionTimer::error()));
        }
        match self.state.block {
            Block::None | Block::Implicit => {
                let limit = effective.idle_session_timeout?;
                let message = "terminating connection due to idle-session timeout";
                Some((limit, SqlError::new(SqlState::IdleSessionTimeout, message)))
            }
            Block::Explicit | Block::Failed => {
                let limit = effective.idle_in_transaction_timeout?;
                let message = "terminating connection due to idle-in-transaction timeout";
                Some((limit, SqlError::new(SqlState::IdleInTransactionSessionTimeout, message)))
            }
        }
    }

    /// Makes [`Session::format`] know names as the next statement does.
    ///
    /// # Errors
    /// When the catalog cannot be read.
    pub async fn look_up(&mut self) -> SqlResult<()> {
        let snapshot = self.state.snapshot().await?;
        self.state.format = self.state.environment(&snapshot).0.format;
        Ok(())
    }
}

impl SessionState {
    pub(super) fn is_in_transaction(&self) -> bool {
        self.block == Block::Explicit || self.txn.is_some()
    }

    /// The process id that the client was told.
    pub(super) fn process_id(&self) -> i32 {
        self.environment.eval.backend_pid
    }

    /// Whether a snapshot is what [`Self::committed_catalog`] would answer, and will do for later statements.
    pub(super) fn is_current(&self, snapshot: &Arc<Snapshot>) -> bool {
        self.may_use_caches() && self.private.is_current(self.engine.catalog(), snapshot)
    }

    /// The same for a plan's catalog, as far as the plan depends on it.
    pub(super) fn is_plan_current(&self, plan: &Plan) -> bool {
        let cache = self.engine.catalog();
        self.may_use_caches()
            && (self.private.is_current(cache, &plan.snapshot)
                || (self.private.is_empty() && new_statistics::is_unaffected(plan, cache)))
    }

    /// A session that may read old data may go by a catalog that is as old. Whatever it locks waits for the node's lease.
    fn may_use_caches(&self) -> bool {
        let client = self.engine.client();
        let staleness = || self.host.settings.lock().effective().max_staleness;
        client.held_epoch().is_some() || staleness().is_some_and(|staleness| client.is_fresh_within(staleness))
    }

    /// The newest catalog with the session's private objects, without the open transaction's changes.
    #[boxed::future]
    pub(super) async fn committed_catalog(&self) -> SqlResult<Arc<Snapshot>> {
        if !self.may_use_caches() {
            self.engine.client().lease_epoch().await?;
        }
        Ok(self.private.over(self.engine.catalog().get_known(self.database).await?))
    }

    /// The catalog as the next statement sees it.
    pub(super) async fn snapshot(&mut self) -> SqlResult<Arc<Snapshot>> {
        let snapshot = match self.txn.as_ref().and_then(|txn| txn.own_catalog().cloned()) {
            Some(_) if self.has_own_catalog() => self.planning_catalog().await?,
            Some(past) if self.engine.catalog().has_old_privileges(&past) => {
                let past = self.private.over_past(Box::pin(self.engine.catalog().merge(&past)).await?);
                self.transaction().past = Some(Arc::clone(&past));
                past
            }
            Some(past) => past,
            None if self.is_current(&self.environment.snapshot) => {
                return Ok(self.environment.snapshot.clone());
            }
            None => {
                // Taken first: one that is taken after the comparison may have a change that the transaction's snapshot lacks.
                let newest = self.committed_catalog().await?;
                Box::pin(self.kept_catalog()).await?.unwrap_or(newest)
            }
        };
        self.host.snapshot.store(snapshot.clone());
        Ok(snapshot)
    }

    /// The role that the last statement ran as.
    pub(super) fn acting_role(&self) -> Oid {
        self.environment.role
    }

    /// The evaluation context of the last statement, for who and where the session is.
    pub(super) fn last_environment(&self) -> &EvalContext {
        &self.environment.eval
    }

    /// The evaluation context for a statement against a catalog, with the session's fingerprint.
    pub(super) fn environment(&mut self, snapshot: &Arc<Snapshot>) -> (EvalContext, u64) {
        let environment = &mut self.environment;
        {
            let mut settings = self.host.settings.lock();
            self.limits.follow(snapshot, &mut settings);
            let same = environment.generation == settings.generation() && Arc::ptr_eq(&environment.snapshot, snapshot);
            if !same {
                environment.generation = settings.generation();
                environment.snapshot = snapshot.clone();
                environment.has_domains = snapshot.catalog.has_domains();
                environment.has_temporary = snapshot.catalog.schema(&environment.eval.temp_schema()).is_some();
                (environment.eval.session_user, environment.eval.user) =
                    self.host.identities.names(&settings, &snapshot.catalog);
                let role = snapshot.catalog.role(&environment.eval.user);
                environment.role = role.map_or(Oid::INVALID, |role| role.oid);
                apply_settings(&mut environment.eval, &settings, &snapshot.catalog);
                let effective = settings.effective();
                environment.is_switched = settings.is_switched();
                let before = std::mem::replace(&mut self.format, environment.eval.format.clone());
                if environment.is_switched {
                    // Domains of the client's next parameters are checked by these, as their user.
                    self.format.names = before.names;
                }
                let restricted = settings.show("restrict_nonsystem_relation_kind").map(|(_, value)| value);
                let is_replica = settings.shown_value("session_replication_role") == "replica";
                let shortcuts = Shortcuts::from_settings(|name| Some(settings.shown_value(name).to_string()));
                let limits = (effective.row_security, is_replica, restricted.unwrap_or_default(), shortcuts);
                environment.fingerprint = fingerprint(self.database, &environment.eval, snapshot, &limits);
                // For the built-in domains, whose checks do not read the statement's time.
                self.host.eval.store(Some(Arc::new(environment.eval.clone())));
            }
        }
        let now = micros_now();
        let mut eval = environment.eval.clone();
        eval.statement_time = now;
        eval.transaction_time = self.txn.as_ref().map_or(now, |txn| txn.started);
        eval.client_statement_time = self.clock.time(eval.transaction_time);
        if environment.has_domains {
            self.host.eval.store(Some(Arc::new(eval.clone())));
        }
        (eval, environment.fingerprint)
    }

    /// Makes the last environment that of the statement again, after code that has run as another role.
    pub(super) fn restore_environment(&mut self) {
        if self.environment.is_switched {
            self.environment(&Arc::clone(&self.environment.snapshot));
        }
    }

    /// Whether the last environment has temporary relations.
    pub(super) fn has_temporary(&self) -> bool {
        self.environment.has_temporary
    }

    /// The fingerprint of the last environment; good while settings and catalog are the same, statistics aside.
    pub(super) fn fingerprint(&self) -> Option<u64> {
        let generation = self.host.settings.lock().generation();
        let (cache, snapshot) = (self.engine.catalog(), &self.environment.snapshot);
        let lacks_only_statistics = || {
            self.private.is_empty()
                && cache.lacks_only_statistics(snapshot, None, std::iter::empty())
                && !cache.has_successor(snapshot)
        };
        let is_current = self.private.is_current(cache, snapshot) || lacks_only_statistics();
        (self.environment.generation == generation && is_current).then_some(self.environment.fingerprint)
    }

    /// Who runs DDL.
    pub(super) fn actor(&self, eval: &EvalContext) -> Actor {
        let settings = self.host.settings.lock();
        let catalog = &self.environment.snapshot.catalog;
        let oid = |name: &str| catalog.role(name).map_or(Oid::INVALID, |role| role.oid);
        Actor {
            database: self.database,
            role: oid(&eval.user),
            session_role: oid(&eval.session_user),
            superuser: catalog.role(&eval.user).is_some_and(|role| role.superuser),
            search_path: eval.search_path.clone(),
            lock_timeout_ms: settings.effective().lock_timeout_ms,
            default_shards: settings.effective().default_shards,
            shares_shards: settings.effective().shares_shards,
            default_placement: settings.effective().default_placement.clone(),
            temp_schema: eval.temp_schema(),
        }
    }
}

/// Parameters as the cluster, the database, the role and the client want them, in this order.
fn initial_settings(
    engine: &Engine,
    start: &SessionStart,
    role: &RoleDescriptor,
    database: &DatabaseDescriptor,
    gate: Gate<'_>,
    notices: &mut Vec<Notice>,
) -> SqlResult<Settings> {
    let mut settings = Settings::default();
    settings.force_all(&start.server_settings);
    if let Some(version) = engine.presented_version() {
        settings.force(settings::PRESENTED_VERSION, &version);
        settings.force(settings::ENFORCED_VERSION, &version);
    }
    settings.force("session_authorization", &start.user);
    if let Some(method) = start.authentication {
        settings.force("sharddb.system_user", &format!("{method}:{}", start.user));
    }
    settings.force("is_superuser", if role.superuser { "on" } else { "off" });
    let of_role = |place: Oid| role.settings.iter().filter(move |(known, ..)| *known == place);
    let of_role = of_role(Oid::INVALID).chain(of_role(database.oid)).map(|(_, name, value)| (name, value));
    for (name, value) in database.settings.iter().map(|(name, value)| (name, value)).chain(of_role) {
        // A job runs as its owner, whatever the owner of the database has stored.
        let is_identity = ["role", "session_authorization"].iter().any(|known| known.eq_ignore_ascii_case(name));
        if is_identity && gate.identities.is_of_job() {
            continue;
        }
        if let Err(error) = gate.start_with_stored(&mut settings, name, value) {
            notices.push(Notice::warning(error.state(), error.message()));
        }
    }
    if !start.application_name.is_empty() {
        let (name, notice) = cut_name(&start.application_name);
        notices.extend(notice);
        gate.start_with(&mut settings, "application_name", name)?;
    }
    for (name, value) in &start.settings {
        gate.start_with(&mut settings, name, value)?;
    }
    settings.take_changed();
    Ok(settings)
}

/// Has expressions be computed as parameters say.
pub(super) fn apply_settings(eval: &mut EvalContext, settings: &Settings, catalog: &Catalog) {
    let effective = settings.effective();
    eval.time_zone = effective.format.time_zone.clone();
    eval.format = effective.format.clone();
    if let Some(own) = named_configuration(settings.shown_value("default_text_search_config"), catalog) {
        eval.format.text_search = own;
    }
    eval.search_path = existing_schemas(&effective.search_path, eval, catalog);
    eval.format.names = ObjectNames::shared(eval);
}

/// Schemas of the search path that exist and may be used, in order.
fn existing_schemas(path: &[String], eval: &EvalContext, catalog: &Catalog) -> Arc<[String]> {
    let rights = Rights::of(catalog, &eval.user);
    let temporary = eval.temp_schema();
    let named = path.iter().map(|name| match name.as_str() {
        "$user" => &*eval.user,
        "pg_temp" => temporary.as_str(),
        name => name,
    });
    let mut found: Vec<String> = Vec::new();
    for name in named {
        // The schema of temporary relations is made when something is made in it.
        let usable = |schema: &Arc<SchemaDescriptor>| {
            !rights.on(&Descriptor::Schema(Arc::clone(schema)), Privileges::USAGE).is_empty()
        };
        let exists = name == temporary || catalog.schema(name).is_some_and(usable);
        if exists && !found.iter().any(|known| known == name) {
            found.push(name.to_owned());
        }
    }
    found.into()
}

/// A number for everything of a session that the binding of a statement depends on.
fn fingerprint(
    database: Oid,
    eval: &EvalContext,
    snapshot: &Snapshot,
    limits: &(bool, bool, String, Shortcuts),
) -> u64 {
    let state = ahash::RandomState::with_seeds(1, 2, 3, 4);
    let temporary = Some(eval.temp_schema()).filter(|schema| snapshot.catalog.schema(schema).is_some());
    state.hash_one((database, &eval.user, &eval.search_path, temporary, limits, format!("{:?}", eval.format)))
}
