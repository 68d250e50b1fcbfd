//! A server put together: data directory, volume, SQL engine, listeners. Started once, stopped in order.

use std::{
    io,
    net::SocketAddr,
    os::unix::fs::PermissionsExt,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use frontend::AuthMode;
use query::QueryOptions;
use raft::log::LogError;
use session::{Engine, EngineOptions};
use sql_error::{SqlError, SqlState};
use tokio::{
    net::{TcpListener, TcpSocket},
    task::{JoinHandle, JoinSet},
};

use crate::{
    Config, DataDirectory, DirectoryError, IdentityError, Role, StartError, TokenError, Volume, VolumesError,
    claimed::Claimed,
    cluster::Addresses,
    http::{self, Status},
    integrity::Integrity,
    monitoring::{Certificates, sampler},
    setup::{self, SetupError},
    shared::Attachments,
    space::Shortage,
    system,
    volumes::Volumes,
};

/// Files of dictionaries for text search, in the data directory.
const SEARCH_FOLDER: &str = "tsearch_data";
/// Connections that wait to be accepted: thousands of clients may come at once.
const BACKLOG: u32 = 4096;
/// Time between rounds of removing dropped tables.
const RECLAIM_INTERVAL: Duration = Duration::from_secs(60);
/// The same while the disk is short of room.
const URGENT_RECLAIM_INTERVAL: Duration = Duration::from_secs(3);

/// Time between attempts to open the catalog while too few nodes of the cluster run.
const CATALOG_INTERVAL: Duration = Duration::from_secs(1);

/// The grace period after the storage has failed. Running statements report the failure in it, and no transaction can commit.
const FAILED_GRACE_MAX: Duration = Duration::from_secs(1);

/// Why a server does not start.
#[derive(Debug, thiserror::Error)]
pub enum InstanceError {
    /// The data directory.
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// The layers below SQL.
    #[error(transparent)]
    Volume(#[from] StartError),
    /// The data directories together.
    #[error(transparent)]
    Volumes(#[from] VolumesError),
    /// A volume's engine or keys.
    #[error(transparent)]
    Setup(#[from] SetupError),
    #[error(transparent)]
    Shared(#[from] shared_volume::Error),
    /// Not a failure: the process is to start again.
    #[error("a damaged volume is replaced at the next start")]
    Replaced,
    /// Who this node is.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The role does not fit the data directory.
    #[error("{0}")]
    Role(&'static str),
    /// The join token.
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The certificates for other nodes.
    #[error("could not set up the connections between nodes: {0}")]
    Security(#[from] rpc::SecurityError),
    /// Every volume has failed, during the start or later.
    #[error("storage has failed and nothing more can be written; every acknowledged commit is kept ({state}): {0}", state = .0.sqlstate())]
    Storage(LogError),
    /// The catalog.
    #[error("could not open the catalog: {0}")]
    Catalog(#[from] SqlError),
    /// An address.
    #[error("could not listen on {address} ({setting}): {source}")]
    Listen {
        /// The setting.
        setting: &'static str,
        /// Its value.
        address: String,
        /// Why.
        #[source]
        source: io::Error,
    },
    /// Certificate and key.
    #[error("could not set up TLS: {0}")]
    Tls(#[from] frontend::TlsError),
    /// The Unix-domain socket.
    #[error("{0} (socket-dir)")]
    Socket(#[from] frontend::SocketError),
    /// Host-based access rules.
    #[error("could not use the access rules: {0}")]
    Rules(#[from] frontend::RulesError),
    /// Everybody could connect as anybody.
    #[error(
        "{0} can be reached from other machines and no role has a password. Start with a loopback address and give a \
         role one (ALTER ROLE postgres PASSWORD '…'), or say how clients prove who they are: --auth password, or \
         --auth trust to let everybody in"
    )]
    Open(SocketAddr),
    /// Every call carries a password.
    #[error("{0} (kv-addr) can be reached from other machines, so it needs --tls-cert and --tls-key")]
    KvWithoutTls(SocketAddr),
}

/// Host-based access rules, in the data directory: PostgreSQL's name, since its file will do.
const RULES_FILE: &str = "pg_hba.conf";

/// A running server.
pub struct Instance {
    status: Arc<Status>,
    engine: Engine,
    sql: frontend::Server,
    rpc_addr: SocketAddr,
    http_addr: SocketAddr,
    kv_addr: Option<SocketAddr>,
    kv: Option<kv_api::Listener>,
    http: JoinHandle<()>,
    background: JoinSet<()>,
    attachments: Attachments,
    certificates: Arc<Certificates>,
    config: Config,
}

impl Instance {
    /// Starts a server; clients are served when this returns.
    #[boxed::future]
    pub async fn start(config: Config) -> Result<Self, InstanceError> {
        let integrity = Arc::new(Integrity::new(config.storage.clone()));
        match Box::pin(Self::assemble(config, &integrity)).await {
            Err(_) if integrity.is_worth_waiting() && integrity.await_replacement().await => {
                Err(InstanceError::Replaced)
            }
            started => started,
        }
    }

    async fn assemble(config: Config, integrity: &Arc<Integrity>) -> Result<Self, InstanceError> {
        let load = |(certificate, key): &(PathBuf, PathBuf)| {
            frontend::load_tls(certificate, key, config.tls_client_ca.as_deref())
        };
        let tls = config.tls.as_ref().map(load).transpose()?;
        let mut attachments = Attachments::check(&config).await?;
        let claimed = Claimed::all(&config)?;
        // It listens only once clients are served. Until then they are refused and try another node, instead of waiting here.
        let sql = bind("sql-addr", &config.sql_addr).await?;
        let rpc = listen("rpc-addr", &config.rpc_addr).await?;
        let http = listen("http-addr", &config.http_addr).await?;
        let (kv, kv_addr) = listen_for_kv(&config).await?.unzip();
        let sql_addr = sql.local_addr().map_err(listen_error("sql-addr", &config.sql_addr))?;
        let [rpc_addr, http_addr] = [local_addr(&rpc)?, local_addr(&http)?];

        let addresses = Addresses { sql: sql_addr, rpc: rpc_addr, http: http_addr };
        let volumes = Arc::new(Volumes::start(claimed, &config, rpc, &addresses, integrity).await?);
        let directory = volumes.first_directory();
        let (engine, relay, ready, probe, cluster_gauges) = Default::default();
        let status = Arc::new(Status { volumes: Arc::clone(&volumes), engine, relay, ready, probe, cluster_gauges });
        attachments.start(&volumes, &config)?;
        let console = config.console.then(|| http::console(&status, &config, sql_addr));
        let http = tokio::spawn(http::serve(http, Arc::clone(&status), console, tls.clone()));
        let engine = open_engine(&volumes, &config).await?;
        volumes.admit_by_roles(&engine);
        let certificates = Arc::new(Certificates::new(tls.clone(), config.certs_dir.clone()));
        let listed = Arc::clone(&certificates);
        engine.set_certificates(Box::new(move || listed.reports()));
        let only_owner = config.role == Role::Shards;
        let rules = Arc::new(match &config.hba_file {
            Some(file) => frontend::RuleFile::open_required(file)?,
            None => frontend::RuleFile::open(&directory.path().join(RULES_FILE))?,
        });
        let guarded =
            config.auth != AuthMode::Auto || tls.is_some() || restricts_access(&engine, &rules, &volumes).await?;
        if !sql_addr.ip().to_canonical().is_loopback() && !guarded && !only_owner {
            return Err(InstanceError::Open(sql_addr));
        }
        let mut background = JoinSet::new();
        crate::index_verification::start(&engine, &volumes, &mut background).await;
        let (max_connections, auth, rules) = (config.max_connections, config.auth, Some(rules));
        let socket = local_socket(directory, &config, sql_addr.port())?;
        let settings = shown_settings(directory, &config);
        let options =
            frontend::Options { max_connections, auth, rules, tls: tls.clone(), socket, only_owner, settings };
        let sql = sql.listen(BACKLOG).and_then(|sql| frontend::Server::start(engine.clone(), sql, options));
        let sql = sql.map_err(listen_error("sql-addr", &config.sql_addr))?;
        // Set once, here.
        let _ = (status.engine.set(engine.clone()), status.relay.set(sql.relay()));
        status.ready.store(true, Ordering::Release);
        let kv = kv
            .map(|listener| kv_api::Listener::start(listener, tls, (sql.relay(), engine.clone()), status.readiness()));
        start_maintenance(&mut background, &engine, volumes);
        Ok(Self {
            status,
            engine,
            sql,
            rpc_addr,
            http_addr,
            kv_addr,
            kv,
            http,
            background,
            attachments,
            certificates,
            config,
        })
    }

    /// Where clients connect.
    pub fn sql_addr(&self) -> SocketAddr {
        self.sql.local_addr()
    }

    /// The directory of the Unix-domain socket.
    pub fn socket_directory(&self) -> Option<&std::path::Path> {
        self.sql.socket_directory()
    }

    /// Where other nodes connect.
    pub fn rpc_addr(&self) -> SocketAddr {
        self.rpc_addr
    }

    /// Where health and metrics are served.
    pub fn http_addr(&self) -> SocketAddr {
        self.http_addr
    }

    /// Where the key-value API is served.
    pub fn kv_addr(&self) -> Option<SocketAddr> {
        self.kv_addr
    }

    /// The SQL engine, for callers in the same process.
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// Reads the access rules, all certificates and the key file again.
    pub fn reload(&self) {
        self.engine.reload();
        match self.status.volumes.reload_certificates() {
            Ok(()) => self.certificates.note_loaded(),
            Err(error) => tracing::warn!(%error, "the certificates for other nodes stay as they were"),
        }
        for volume in self.status.volumes.with_shared() {
            let rotate =
                |masters| setup::rotate(&volume.disk().directory, &volume.disk().engine.encryption(), &masters);
            let masters = setup::master_keys(self.config.storage.key_file.as_deref());
            if let Err(error) = storage::blocking(|| masters?.map_or(Ok(()), rotate)) {
                tracing::error!(volume = volume.id(), %error, "the volume keeps its key");
            }
        }
    }

    /// Returns once a damaged volume has a successor, for which the process must start again.
    #[boxed::future]
    pub async fn replaced(&self) {
        self.status.volumes.integrity.replaced().await;
    }

    /// Takes volumes offline as they fail, and says how once all have. The server then acknowledges no write any more.
    #[boxed::future]
    pub async fn failed(&self) -> LogError {
        self.status.volumes.failed().await
    }

    /// Stops in order: clients first, storage last.
    pub async fn stop(self) {
        let volumes = &self.status.volumes;
        self.status.ready.store(false, Ordering::Release);
        self.sql.drain();
        drop(self.background);
        let grace_max = if volumes.failure().is_some() { FAILED_GRACE_MAX } else { Duration::MAX };
        let (grace, began) = (self.config.stop_grace.min(grace_max), tokio::time::Instant::now());
        let clients = async {
            // Before the sessions that it relays to, since a key-value call may need several statements.
            if let Some(kv) = self.kv {
                kv.stop(grace).await;
            }
            self.sql.end_sessions(grace.saturating_sub(began.elapsed())).await;
        };
        // Early, since a supervisor may kill the process before the grace period is over.
        tokio::join!(volumes.hand_over(), clients);
        self.attachments.stop().await;
        volumes.shutdown().await;
        self.sql.close().await;
        self.http.abort();
    }
}

/// Columns on disk that plans count on for each byte of the columnar cache, which holds the headers of their segments.
const STORED_PER_CACHED_BYTE: usize = 32;

/// Opens the SQL engine, however long that takes: after a failure of all nodes the first one to start waits for the others.
async fn open_engine(volumes: &Volumes, config: &Config) -> Result<Engine, InstanceError> {
    let (volume, directory) = (volumes.first(), volumes.first_directory());
    let usual = QueryOptions::for_processors(config.processors);
    let on_disk = crate::volume::columnar_disk_bytes(config.columnar_disk_bytes, directory.space()) as usize;
    let queries = QueryOptions {
        active_queries: config.max_active_queries.map_or(usual.active_queries, usize::from),
        memory_bytes: config.query_bytes,
        columnar_bytes: on_disk
            .clamp(config.columnar_bytes, config.columnar_bytes.saturating_mul(STORED_PER_CACHED_BYTE)),
        spill_directory: Some(volumes.spill.clone()),
        ..usual
    };
    let search_files = Some(directory.path().join(SEARCH_FOLDER));
    let options = EngineOptions { owner: system::user_name(), queries, search_files };
    let open = || Engine::open(volume.client().clone(), volume.fragments(), options.clone());
    let engine = until_available(volumes, open).await?;
    let path = directory.path().to_owned();
    engine.store().credentials.use_secrets(Box::new(move || crate::cluster::token::all(&path)));
    volumes.with_shared().iter().for_each(|volume| volume.node().set_fragment_threads(engine.queries().threads()));
    Ok(engine)
}

/// Whether there are access rules or passwords.
async fn restricts_access(
    engine: &Engine,
    rules: &frontend::RuleFile,
    volumes: &Volumes,
) -> Result<bool, InstanceError> {
    let has_rules = rules.is_used() || engine.cluster_rules().await.is_some();
    Ok(has_rules || until_available(volumes, || engine.has_passwords()).await?)
}

/// Repeats a step of the start for as long as the cluster keeps it from succeeding.
async fn until_available<T, F>(volumes: &Volumes, step: impl Fn() -> F) -> Result<T, InstanceError>
where
    F: Future<Output = sql_error::SqlResult<T>>,
{
    let mut waits = false;
    loop {
        let error = match step().await {
            Ok(done) => return Ok(done),
            Err(error) => error,
        };
        if volumes.failure().is_some() {
            // That is the cause, whatever the step says.
            return Err(InstanceError::Storage(volumes.failed().await));
        }
        if !comes_back(error.state()) {
            return Err(error.into());
        }
        if !std::mem::replace(&mut waits, true) {
            tracing::warn!(%error, "waiting for the other nodes");
        }
        if let Ok(failure) = tokio::time::timeout(CATALOG_INTERVAL, volumes.failed()).await {
            return Err(InstanceError::Storage(failure));
        }
    }
}

/// Whether a request fails only for as long as too few nodes run, leaders change, or another node's session is in the way.
fn comes_back(state: SqlState) -> bool {
    use SqlState::{
        ConnectionFailure, DeadlockDetected, LockNotAvailable, SerializationFailure, StatementCompletionUnknown,
    };
    matches!(
        state,
        ConnectionFailure | SerializationFailure | StatementCompletionUnknown | DeadlockDetected | LockNotAvailable
    )
}

fn start_maintenance(background: &mut JoinSet<()>, engine: &Engine, volumes: Arc<Volumes>) {
    background.spawn(reclaim(engine.clone(), Arc::clone(&volumes)));
    background.spawn(abandon_unused_shards(engine.clone(), Arc::clone(&volumes)));
    background.spawn(sampler::run(engine.clone(), Arc::clone(&volumes)));
    let leading = Arc::clone(&volumes);
    background.spawn(jobs::expire_rows(engine.clone(), move || leading.iter().any(Volume::leads_meta)));
    let leading = Arc::clone(&volumes);
    let retrains = move || leading.iter().any(Volume::leads_meta) && !leading.is_short();
    background.spawn(engine.clone().retrain_vector_indexes(Box::new(retrains)));
    // Statistics would take room that is needed for more urgent writes.
    background.spawn(engine.clone().auto_analyze(move || volumes.is_short()));
    background.spawn(jobs::run(engine.clone()));
}

/// Removes indexes that were left half built, old plans, and the rows and shards of dropped tables, now and then.
async fn reclaim(engine: Engine, volumes: Arc<Volumes>) {
    let mut shortage = Shortage::default();
    loop {
        if let Err(error) = engine.drop_abandoned_indexes().await {
            tracing::warn!(%error, "could not drop indexes that nobody builds any more");
        }
        for _ in 0..RECLAIM_INTERVAL.as_secs() / URGENT_RECLAIM_INTERVAL.as_secs() {
            tokio::time::sleep(URGENT_RECLAIM_INTERVAL).await;
            if shortage.is_recent(volumes.is_short()) {
                break;
            }
        }
        engine.forget_old_plans();
        let Ok(safe) = engine.client().report_safe_point().await else { continue };
        if let Err(error) = engine.reclaim(safe).await {
            tracing::warn!(%error, "could not remove dropped tables");
        }
        if let Err(error) = engine.release_unused_shards().await {
            tracing::warn!(%error, "could not release the shards of dropped tables");
        }
    }
}

/// Abandons lost shards that no table needs. The node that leads the meta group does so, since looking costs it no message.
async fn abandon_unused_shards(engine: Engine, volumes: Arc<Volumes>) {
    loop {
        tokio::time::sleep(URGENT_RECLAIM_INTERVAL).await;
        if volumes.iter().any(Volume::leads_meta)
            && let Err(error) = engine.abandon_unused_shards().await
        {
            tracing::warn!(%error, "could not abandon the lost shards of dropped tables");
        }
    }
}

/// A socket that nobody has asked for by name is no reason not to start.
fn local_socket(
    directory: &DataDirectory,
    config: &Config,
    port: u16,
) -> Result<Option<Arc<frontend::LocalSocket>>, InstanceError> {
    match frontend::LocalSocket::bind(directory.path(), config.socket_dir.as_deref(), port) {
        Ok(socket) => Ok(Some(Arc::new(socket))),
        Err(error) if config.socket_dir.is_some() => Err(error.into()),
        Err(error) => {
            tracing::warn!(%error, "there is no Unix-domain socket; name a directory for it with --socket-dir");
            Ok(None)
        }
    }
}

/// PostgreSQL's parameters that have a counterpart below SQL, with this server's values in their units.
fn shown_settings(directory: &DataDirectory, config: &Config) -> Vec<(&'static str, String)> {
    let data = std::fs::canonicalize(directory.path()).unwrap_or_else(|_| directory.path().to_owned());
    let mode = std::fs::metadata(&data).ok().map(|found| found.permissions().mode() & 0o777);
    let files = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    let rules = config.hba_file.as_ref().map(|file| std::path::absolute(file).unwrap_or_else(|_| file.clone()));
    let mut settings = vec![
        ("data_directory", data.display().to_string()),
        ("hba_file", rules.unwrap_or_else(|| data.join(RULES_FILE)).display().to_string()),
        ("shared_buffers", (config.cache_bytes / (8 << 10)).to_string()),
        // Every block of the storage and every record of the log has one.
        ("data_checksums", "on".to_owned()),
    ];
    settings.extend(config.slow_statement_ms.map(|millis| ("log_min_duration_statement", millis.to_string())));
    settings.extend(mode.map(|mode| ("data_directory_mode", mode.to_string())));
    settings.extend(files.map(|files| ("max_files_per_process", files.to_string())));
    settings
}

fn listen_error(setting: &'static str, address: &str) -> impl Fn(io::Error) -> InstanceError + Copy {
    move |source| InstanceError::Listen { setting, address: address.to_owned(), source }
}

async fn listen(setting: &'static str, address: &str) -> Result<TcpListener, InstanceError> {
    bind(setting, address).await?.listen(BACKLOG).map_err(listen_error(setting, address))
}

async fn bind(setting: &'static str, address: &str) -> Result<TcpSocket, InstanceError> {
    let failed = listen_error(setting, address);
    let resolved = tokio::net::lookup_host(address).await.map_err(failed)?.next();
    let resolved = resolved.ok_or_else(|| failed(io::Error::other("the name has no address")))?;
    let bind = || {
        let socket = if resolved.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_reuseaddr(true)?;
        socket.bind(resolved).map(|()| socket)
    };
    bind().map_err(failed)
}

async fn listen_for_kv(config: &Config) -> Result<Option<(TcpListener, SocketAddr)>, InstanceError> {
    let Some(address) = &config.kv_addr else { return Ok(None) };
    let listener = listen("kv-addr", address).await?;
    let address = local_addr(&listener)?;
    if config.tls.is_none() && !address.ip().to_canonical().is_loopback() {
        return Err(InstanceError::KvWithoutTls(address));
    }
    Ok(Some((listener, address)))
}

fn local_addr(listener: &TcpListener) -> Result<SocketAddr, InstanceError> {
    let failed = |source| InstanceError::Listen { setting: "address", address: String::new(), source };
    listener.local_addr().map_err(failed)
}
