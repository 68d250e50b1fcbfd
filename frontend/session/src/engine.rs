//! What all sessions of a process share: the transactional client, the catalog, cached plans.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
};

use access::{clock::micros_now, dead_rows::DeadRows, relation_counts::RelationCounts};
use catalog::{
    RoleDescriptor,
    temporary::{SESSION_BITS, process_ids_of},
};
use catalog_store::sequence::Sequences;
use ddl::temporary::drop_left_behind;
use encryption::SpillDirectory;
use fragment::FragmentTransport;
use pg_catalog::statement_counts::StatementCounts;
use proto::kv::CertificateReport;
use query::{QueryEngine, QueryOptions};
use settings::AccessFile;
use sql_error::SqlResult;

use crate::{
    LoadHistory, SessionHistory, activity::Sessions, login_settings::LoginSettings, mock_secret::MockSecret,
    plan_cache::PlanCache, session::lacks_only_statistics, transaction_numbers::TransactionNumbers,
};

/// How an engine is set up.
#[derive(Clone, Debug, Default)]
pub struct EngineOptions {
    /// On a fresh cluster: a superuser besides `postgres`, with a database of the same name.
    pub owner: Option<String>,
    /// Limits of the vectorized path.
    pub queries: QueryOptions,
    /// Where the files of dictionaries are.
    pub search_files: Option<PathBuf>,
}

/// Shared by all sessions of a process. Cheap to clone.
#[derive(Clone)]
pub struct Engine {
    inner: Arc<Inner>,
}

struct Inner {
    store: catalog_store::Store,
    queries: Arc<QueryEngine>,
    query_bytes: usize,
    spill_directory: Option<SpillDirectory>,
    plans: PlanCache,
    transactions: TransactionNumbers,
    signals: OnceLock<Box<Signals>>,
    access_file: OnceLock<Arc<dyn AccessFile>>,
    login_settings: LoginSettings,
    mock_secret: MockSecret,
    search_files: Option<PathBuf>,
    notify: notifications::Hub,
    sessions: Arc<Sessions>,
    statements: StatementCounts,
    relations: RelationCounts,
    dead_rows: DeadRows,
    load_history: LoadHistory,
    session_history: SessionHistory,
    progress: access::progress::ProgressRegistry,
    certificates: OnceLock<Box<Certificates>>,
    /// Changed rows have been counted since auto-analyze last looked.
    has_changes: AtomicBool,
    /// When the process began: microseconds since 1970.
    began: i64,
    /// When it last read its configuration files.
    reloaded: AtomicI64,
    /// Transactions committed, and those rolled back or refused at their commit.
    ended: (AtomicU64, AtomicU64),
}

/// What reaches a session from outside.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// Its statement is cancelled.
    Cancel,
    /// The same if its client knows this secret.
    CancelFor {
        /// Told to the client when the session began.
        secret: i64,
    },
    /// It ends.
    Terminate,
}

/// Reaches the session of this process with this process id; answers whether there is one.
pub type Signals = dyn Fn(i32, Signal) -> bool + Send + Sync;

/// Lists the certificates that this process uses now.
type Certificates = dyn Fn() -> Vec<CertificateReport> + Send + Sync;

impl Engine {
    /// Opens the catalog, which a fresh cluster gets now.
    #[boxed::future]
    pub async fn open(
        client: kv::Client,
        fragments: Arc<dyn FragmentTransport>,
        options: EngineOptions,
    ) -> SqlResult<Self> {
        let store = catalog_store::Store::open(client.clone(), options.owner.as_deref()).await?;
        let queries = Arc::new(QueryEngine::new(client.clone(), fragments, &options.queries)?);
        let (plans, transactions, signals, sessions, statements, ended) = Default::default();
        let (access_file, login_settings) = (OnceLock::new(), LoginSettings::read(&client).await?);
        let (began, notify) = (micros_now(), notifications::Hub::new(client.clone()));
        let inner = Inner {
            store,
            queries,
            query_bytes: options.queries.memory_bytes,
            spill_directory: options.queries.spill_directory.clone(),
            plans,
            transactions,
            signals,
            access_file,
            login_settings,
            mock_secret: MockSecret::new(),
            search_files: options.search_files,
            notify,
            sessions,
            statements,
            relations: RelationCounts::default(),
            dead_rows: DeadRows::default(),
            load_history: LoadHistory::default(),
            session_history: SessionHistory::default(),
            progress: Default::default(),
            certificates: OnceLock::new(),
            has_changes: AtomicBool::new(false),
            began,
            reloaded: AtomicI64::new(began),
            ended,
        };
        let engine = Self { inner: Arc::new(inner) };
        let own = Arc::downgrade(&engine.inner);
        engine.client().set_sessions(Box::new(move |ask| {
            own.upgrade().map_or_else(Default::default, |inner| Self { inner }.answer_for_sessions(ask))
        }));
        drop_left_behind(&engine).await?;
        let own = process_ids_of(client.node()) >> SESSION_BITS;
        let removed = replication::slots::remove_temporary(&client, |session| session >> SESSION_BITS == own).await?;
        if !removed.is_empty() {
            // It may wait for DDL, and a start must not.
            let engine = engine.clone();
            tokio::spawn(
                async move { crate::session::release_journals(&engine, &removed, proto::TxnId::default()).await },
            );
        }
        Ok(engine)
    }

    /// The transactional client.
    pub fn client(&self) -> &kv::Client {
        self.inner.store.client()
    }

    /// Says how sessions reach each other (`pg_cancel_backend`, `pg_terminate_backend`). The first word counts.
    pub fn set_signals(&self, signals: Box<Signals>) {
        let _ = self.inner.signals.set(signals);
    }

    /// Says where the host-based access rules are. The first word counts.
    pub fn set_access_file(&self, file: Arc<dyn AccessFile>) {
        let _ = self.inner.access_file.set(file);
    }

    /// Whoever has the access rules, if anybody lets clients in.
    pub(crate) fn access_file(&self) -> Option<&dyn AccessFile> {
        self.inner.access_file.get().map(|file| &**file)
    }

    /// The access rules that were set for all nodes, as lines of their file.
    #[boxed::future]
    pub async fn cluster_rules(&self) -> Option<Arc<str>> {
        self.inner.login_settings.refresh(self.client()).await
    }

    /// The cluster's default of `sharddb.postgresql_version`, as of the last call of [`Self::cluster_rules`].
    pub(crate) fn presented_version(&self) -> Option<Arc<str>> {
        self.inner.login_settings.version()
    }

    /// The cluster's secret for the SCRAM salts of users who do not exist.
    pub async fn mock_secret(&self) -> &[u8] {
        self.inner.mock_secret.get(self.client()).await
    }

    /// Reads again what is read from files.
    pub fn reload(&self) {
        self.inner.reloaded.store(micros_now(), Ordering::Relaxed);
        if let Some(file) = self.inner.access_file.get() {
            file.reload();
        }
    }

    /// Transactions committed since the start, point reads that need none left out.
    pub fn commits(&self) -> u64 {
        self.inner.ended.0.load(Ordering::Relaxed)
    }

    /// Transactions rolled back since the start.
    pub fn rollbacks(&self) -> u64 {
        self.inner.ended.1.load(Ordering::Relaxed)
    }

    /// Who is connected.
    pub(crate) fn sessions(&self) -> &Arc<Sessions> {
        &self.inner.sessions
    }

    /// What statements have cost.
    pub(crate) fn statements(&self) -> &StatementCounts {
        &self.inner.statements
    }

    /// The recent load, which the server records.
    pub fn load_history(&self) -> &LoadHistory {
        &self.inner.load_history
    }

    /// What its sessions have recently done.
    pub(crate) fn session_history(&self) -> &SessionHistory {
        &self.inner.session_history
    }

    /// Says who knows this process's certificates. The first word counts.
    pub fn set_certificates(&self, certificates: Box<Certificates>) {
        let _ = self.inner.certificates.set(certificates);
    }

    /// The certificates in use.
    pub fn certificates(&self) -> Vec<CertificateReport> {
        self.inner.certificates.get().map_or_else(Vec::new, |list| list())
    }

    /// How tables and indexes were used.
    pub(crate) fn relations(&self) -> &RelationCounts {
        &self.inner.relations
    }

    /// The row versions that commits have left for garbage collection.
    pub(crate) fn dead_rows(&self) -> &DeadRows {
        &self.inner.dead_rows
    }

    /// Set when changed rows are counted, and cleared by auto-analyze.
    pub(crate) fn has_changes(&self) -> &AtomicBool {
        &self.inner.has_changes
    }

    /// Drops the plans that nobody has used since the catalog changed: each keeps the catalog of its time in memory.
    pub fn forget_old_plans(&self) {
        let cache = self.catalog();
        self.inner.plans.forget(|plan| !cache.is_current(&plan.snapshot) && !lacks_only_statistics(plan, cache));
    }

    /// About how many plans are kept for all sessions.
    pub fn cached_plans(&self) -> u64 {
        self.inner.plans.count()
    }

    /// When the process began: microseconds since 1970.
    pub(crate) fn began(&self) -> i64 {
        self.inner.began
    }

    /// When the configuration files were last read: microseconds since 1970.
    pub(crate) fn reloaded(&self) -> i64 {
        self.inner.reloaded.load(Ordering::Relaxed)
    }

    /// Notifications.
    pub(crate) fn notify(&self) -> &notifications::Hub {
        &self.inner.notify
    }

    pub(crate) fn count_commit(&self) {
        self.inner.ended.0.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn count_rollback(&self) {
        self.inner.ended.1.fetch_add(1, Ordering::Relaxed);
    }

    /// Reaches a session of this process; answers whether there is one.
    pub(crate) fn signal_own(&self, backend_pid: i32, signal: Signal) -> bool {
        self.inner.signals.get().is_some_and(|signals| signals(backend_pid, signal))
    }

    /// The role of this name, for authentication.
    #[boxed::future]
    pub async fn role(&self, name: &str) -> SqlResult<Option<Arc<RoleDescriptor>>> {
        Ok(self.catalog().roles().await?.into_iter().find(|role| role.name == name))
    }

    /// Names of a role and of all that it is a member of, at any distance.
    #[boxed::future]
    pub async fn role_names(&self, role: &RoleDescriptor) -> SqlResult<Vec<String>> {
        let all = self.catalog().roles().await?;
        let mut found = vec![role];
        let mut at = 0;
        while let Some(member) = found.get(at).copied() {
            at += 1;
            for of in all.iter().filter(|of| member.member_of.iter().any(|membership| membership.role == of.oid)) {
                if found.iter().all(|known| known.oid != of.oid) {
                    found.push(&**of);
                }
            }
        }
        Ok(found.into_iter().map(|role| role.name.clone()).collect())
    }

    /// Whether a role's password is good no more (VALID UNTIL).
    pub fn has_expired(&self, role: &RoleDescriptor) -> bool {
        role.valid_until.is_some_and(|until| until < micros_now())
    }

    /// Whether any role has a password, so that connections must prove who they are.
    #[boxed::future]
    pub async fn has_passwords(&self) -> SqlResult<bool> {
        Ok(self.catalog().roles().await?.iter().any(|role| role.password.is_some()))
    }

    /// The vectorized path, for its counters.
    pub fn queries(&self) -> &Arc<QueryEngine> {
        &self.inner.queries
    }

    pub(crate) fn plans(&self) -> &PlanCache {
        &self.inner.plans
    }

    pub(crate) fn sequences(&self) -> &Sequences {
        self.inner.store.sequences()
    }

    /// Numbers of transactions, and how those of this process have ended.
    pub(crate) fn transactions(&self) -> &TransactionNumbers {
        &self.inner.transactions
    }

    /// A number for a transaction.
    pub(crate) fn new_transaction_number(&self) -> u64 {
        self.inner.transactions.next(micros_now(), self.client().node(), self.client().node_modulus())
    }

    pub(crate) fn catalog(&self) -> &catalog_store::Cache {
        self.inner.store.catalog()
    }

    /// The stored catalog.
    pub fn store(&self) -> &catalog_store::Store {
        &self.inner.store
    }

    /// Drops the indexes whose builders are gone.
    #[boxed::future]
    pub async fn drop_abandoned_indexes(&self) -> SqlResult<()> {
        ddl::online_index::drop_abandoned(self).await
    }

    /// Replaces lost shards in which no table has keys by empty ones.
    #[boxed::future]
    pub async fn abandon_unused_shards(&self) -> SqlResult<()> {
        ddl::lost_shards::abandon_unused(self).await
    }

    /// Lets the shards of dropped tables be merged away.
    #[boxed::future]
    pub async fn release_unused_shards(&self) -> SqlResult<()> {
        ddl::borders::release_unused(self).await
    }
}

impl ddl::Env for Engine {
    fn store(&self) -> &catalog_store::Store {
        &self.inner.store
    }

    fn search_files(&self) -> Option<&Path> {
        self.inner.search_files.as_deref()
    }

    fn progress(&self) -> &access::progress::ProgressRegistry {
        &self.inner.progress
    }

    fn query_bytes(&self) -> usize {
        self.inner.query_bytes
    }

    fn processors(&self) -> usize {
        self.queries().processors()
    }

    fn histograms(&self) -> &dyn access::rows::Histograms {
        &**self.queries()
    }

    fn spill_directory(&self) -> Option<&SpillDirectory> {
        self.inner.spill_directory.as_ref()
    }

    fn trusts_until_first_password(&self) -> bool {
        !self.inner.login_settings.has_rules()
            && self.access_file().is_some_and(AccessFile::trusts_until_first_password)
    }

    fn sessions_in(&self, database: types::Oid) -> kv::BoxFuture<'_, Vec<i32>> {
        Box::pin(async move {
            let sessions = self.all_sessions().await;
            sessions.iter().filter(|session| session.database == database.0).map(|session| session.pid).collect()
        })
    }

    fn terminate(&self, backend_pid: i32) -> kv::BoxFuture<'_, bool> {
        Box::pin(self.signal(backend_pid, Signal::Terminate))
    }
}
