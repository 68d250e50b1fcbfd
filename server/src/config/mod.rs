//! Settings of a server: flag, then environment variable, then file, then default.
//!
//! Every setting has one name, written `--sql-addr`, `SHARDDB_SQL_ADDR` and `sql-addr = "…"`.

mod memory;
mod storage;

use std::{
    num::{NonZeroU32, NonZeroUsize},
    path::PathBuf,
    time::Duration,
};

use clap::Args;
use engines::{Compaction, Compression, EngineKind};
use frontend::AuthMode;
use serde::{Deserialize, Deserializer};

use self::memory::Memory;
pub use self::storage::StorageConfig;
use crate::monitoring::{LogFormat, LogOptions, TraceOptions};

/// Data directories of one node. Each has connections to every volume of the cluster.
const VOLUMES_MAX: usize = 32;

/// Several pools have a thread for each, so a mistake must not start millions.
const PROCESSORS_MAX: usize = 1024;

/// Settings as given on the command line and in the environment.
#[derive(Args, Clone, Debug, Default)]
pub struct Flags {
    /// TOML file with settings under the names of these flags (sql-addr = "127.0.0.1:5433")
    #[arg(long, env = "SHARDDB_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// End when this process does, which is the parent
    #[arg(long, hide = true, value_name = "PID")]
    pub ends_with: Option<u32>,
    /// Add this round-trip time to links with nodes at other IP addresses than that of --rpc-addr
    #[arg(long, hide = true, value_name = "MS")]
    link_delay: Option<u16>,
    #[command(flatten)]
    settings: Settings,
}

/// One layer of settings: what is `None` is left to the next.
#[derive(Args, Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
struct Settings {
    /// Data directory; made if it does not exist. Repeat it for further volumes, each on a disk of its own [default: ./sharddb-data]
    #[arg(long, env = "SHARDDB_DATA", value_name = "DIR")]
    #[serde(deserialize_with = "one_or_several")]
    data: Option<Vec<PathBuf>>,
    /// Where clients connect with the PostgreSQL protocol; port 0 takes a free one [default: 127.0.0.1:5433]
    #[arg(long, env = "SHARDDB_SQL_ADDR", value_name = "ADDR")]
    sql_addr: Option<String>,
    /// Directory of the Unix-domain socket on which the owner of the data directory needs no password [default: the data directory]
    #[arg(long, env = "SHARDDB_SOCKET_DIR", value_name = "DIR")]
    socket_dir: Option<PathBuf>,
    /// Where other nodes connect [default: 127.0.0.1:7433]
    #[arg(long, env = "SHARDDB_RPC_ADDR", value_name = "ADDR")]
    rpc_addr: Option<String>,
    /// Nodes of a cluster to become a node of, separated by commas; only looked at by the first start
    #[arg(long, env = "SHARDDB_JOIN", value_name = "ADDR,…", value_delimiter = ',')]
    join: Option<Vec<String>>,
    /// File with the cluster's join token (JOIN_TOKEN in any node's data directory); needed to join without certificates once a role has a password
    #[arg(long, env = "SHARDDB_JOIN_TOKEN_FILE", value_name = "FILE")]
    join_token_file: Option<PathBuf>,
    /// Address under which other nodes reach this one [default: that of --rpc-addr]
    #[arg(long, env = "SHARDDB_ADVERTISE_RPC", value_name = "ADDR")]
    advertise_rpc: Option<String>,
    /// Where this node is, from the widest to the narrowest, as in region=eu,zone=a: replicas are spread over it
    #[arg(long, env = "SHARDDB_LOCALITY", value_name = "KEY=VALUE,…")]
    locality: Option<String>,
    /// Directory with ca.crt, node.crt and node.key: nodes prove to each other who they are
    #[arg(long, env = "SHARDDB_CERTS_DIR", value_name = "DIR")]
    certs_dir: Option<PathBuf>,
    /// Let nodes talk without certificates on other networks than loopback
    #[arg(long, env = "SHARDDB_INSECURE_RPC", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    insecure_rpc: Option<bool>,
    /// What this node does [default: all]
    #[arg(long, env = "SHARDDB_ROLE", value_name = "ROLE")]
    role: Option<Role>,
    /// Where the console, /healthz, /readyz and /metrics are served [default: 127.0.0.1:8433]
    #[arg(long, env = "SHARDDB_HTTP_ADDR", value_name = "ADDR")]
    http_addr: Option<String>,
    /// Where the key-value API is served by gRPC; beyond loopback it needs --tls-cert
    #[arg(long, env = "SHARDDB_KV_ADDR", value_name = "ADDR")]
    kv_addr: Option<String>,
    /// Further host names under which browsers may reach the console, separated by commas
    #[arg(long, env = "SHARDDB_HTTP_HOST", value_name = "NAME,…", value_delimiter = ',')]
    http_host: Option<Vec<String>>,
    /// Serve no web console
    #[arg(long, env = "SHARDDB_NO_CONSOLE", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    no_console: Option<bool>,
    /// How clients prove who they are [default: auto]
    #[arg(long, env = "SHARDDB_AUTH", value_name = "MODE")]
    auth: Option<Auth>,
    /// File with access rules in the format of pg_hba.conf, which must exist; read again on SIGHUP [default: pg_hba.conf in the data directory, if there is one]
    #[arg(long, env = "SHARDDB_HBA_FILE", value_name = "FILE")]
    hba_file: Option<PathBuf>,
    /// Certificate chain in PEM format, to offer TLS to clients
    #[arg(long, env = "SHARDDB_TLS_CERT", value_name = "FILE")]
    tls_cert: Option<PathBuf>,
    /// Private key of the certificate in PEM format
    #[arg(long, env = "SHARDDB_TLS_KEY", value_name = "FILE")]
    tls_key: Option<PathBuf>,
    /// Certificates in PEM format of the authorities that sign those of clients, which access rules may ask for
    #[arg(long, env = "SHARDDB_TLS_CLIENT_CA", value_name = "FILE")]
    tls_client_ca: Option<PathBuf>,
    /// Client sessions at once [default: 10000]
    #[arg(long, env = "SHARDDB_MAX_CONNECTIONS", value_name = "N")]
    max_connections: Option<usize>,
    /// Queries that scan, join or sort at once; further ones wait their turn [default: 8 for each processor]
    #[arg(long, env = "SHARDDB_MAX_ACTIVE_QUERIES", value_name = "N")]
    max_active_queries: Option<NonZeroUsize>,
    /// Processors of the node, from which its threads and the parts of a query follow [default: the machine's, within the cgroup's limit]
    #[arg(long, env = "SHARDDB_PROCESSORS", value_name = "N")]
    processors: Option<usize>,
    /// Memory of the node, as in 4GB, from which all its budgets follow [default: half of a large machine's, within the cgroup's limit]
    #[arg(long, env = "SHARDDB_MEMORY", value_name = "SIZE")]
    memory: Option<Memory>,
    /// Megabytes of memory for cached data [default: about a fifth of --memory]
    #[arg(long, env = "SHARDDB_CACHE_MB", value_name = "MB")]
    cache_mb: Option<usize>,
    /// Megabytes of memory for sorts, joins and aggregates of all statements together; the shards get half as much
    /// again [default: about a quarter of --memory]
    #[arg(long, env = "SHARDDB_QUERY_MB", value_name = "MB")]
    query_mb: Option<usize>,
    /// Megabytes of memory for the columns of large tables that queries scan [default: about a fifth of --memory]
    #[arg(long, env = "SHARDDB_COLUMNAR_MB", value_name = "MB")]
    columnar_mb: Option<usize>,
    /// Megabytes of each volume's disk for those columns; 0 keeps them in memory only [default: a tenth of the disk]
    #[arg(long, env = "SHARDDB_COLUMNAR_DISK_MB", value_name = "MB")]
    columnar_disk_mb: Option<usize>,
    /// Storage engine of all volumes, or one for each --data; a volume keeps the one that it was made with [default: rocksdb]
    #[arg(long, env = "SHARDDB_ENGINE", value_name = "ENGINE,…", value_delimiter = ',')]
    #[serde(deserialize_with = "one_or_several")]
    engine: Option<Vec<EngineKind>>,
    /// Encrypt the volumes under the first key of this file, which `sharddb key add` makes; read again on SIGHUP
    #[arg(long, env = "SHARDDB_KEY_FILE", value_name = "FILE")]
    key_file: Option<PathBuf>,
    /// Directory of a shared volume, of which this node is to be the primary or a standby; may be repeated
    #[arg(long, env = "SHARDDB_SHARED_VOLUME", value_name = "DIR")]
    #[serde(deserialize_with = "one_or_several")]
    shared_volume: Option<Vec<PathBuf>>,
    /// Seconds between two passes of the scrubber; 0 for none but those after a failed read [default: 86400]
    #[arg(long, env = "SHARDDB_SCRUB_INTERVAL", value_name = "SECONDS")]
    scrub_interval: Option<u32>,
    /// Megabytes a second that the scrubber of each volume may read [default: 16]
    #[arg(long, env = "SHARDDB_SCRUB_RATE_MB", value_name = "MB")]
    scrub_rate_mb: Option<NonZeroU32>,
    /// Only report a damaged volume, instead of restarting the node to rebuild it
    #[arg(long, env = "SHARDDB_NO_REPAIR", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    no_repair: Option<bool>,
    /// How RocksDB merges its files [default: leveled]
    #[arg(long, env = "SHARDDB_COMPACTION", value_name = "STYLE")]
    compaction: Option<Compaction>,
    /// Megabytes a second that the flushes and compactions of each volume may write [default: no limit]
    #[arg(long, env = "SHARDDB_COMPACTION_RATE_MB", value_name = "MB")]
    compaction_rate_mb: Option<NonZeroU32>,
    /// How RocksDB compresses new files [default: lz4]
    #[arg(long, env = "SHARDDB_COMPRESSION", value_name = "METHOD")]
    compression: Option<Compression>,
    /// Seconds that open transactions have to finish when the server stops [default: 10]
    #[arg(long, env = "SHARDDB_STOP_GRACE", value_name = "SECONDS")]
    stop_grace: Option<u64>,
    /// Keep the cluster version from rising until `sharddb cluster finalize`, so that an upgrade can be taken back
    #[arg(long, env = "SHARDDB_HOLD_CLUSTER_VERSION", num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    hold_cluster_version: Option<bool>,
    /// What is logged to stderr: error, warn, info, debug, trace, or rules such as info,sharddb_kv=debug [default: info]
    #[arg(long, env = "SHARDDB_LOG", value_name = "LEVEL")]
    log: Option<String>,
    /// The form of the log's lines [default: text]
    #[arg(long, env = "SHARDDB_LOG_FORMAT", value_name = "FORMAT")]
    log_format: Option<LogFormat>,
    /// Log statements that take at least this long; the default of log_min_duration_statement
    #[arg(long, env = "SHARDDB_SLOW_STATEMENT_MS", value_name = "MS")]
    slow_statement_ms: Option<u32>,
    /// File to which logins, DDL, grants and refusals are appended as JSON; opened again on SIGHUP
    #[arg(long, env = "SHARDDB_AUDIT_LOG", value_name = "FILE")]
    audit_log: Option<PathBuf>,
    /// OpenTelemetry receiver to send traces to, by OTLP over HTTP, as in http://127.0.0.1:4318
    #[arg(long, env = "SHARDDB_OTLP_ENDPOINT", value_name = "URL")]
    otlp_endpoint: Option<String>,
    /// Fraction of this node's statements that are traced, from 0 to 1 [default: 0.01]
    #[arg(long, env = "SHARDDB_TRACE_SAMPLE", value_name = "FRACTION")]
    trace_sample: Option<f64>,
}

fn one_or_several<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<Option<Vec<T>>, D::Error> {
    let list = match toml::Value::deserialize(deserializer)? {
        several @ toml::Value::Array(_) => several,
        one => toml::Value::Array(vec![one]),
    };
    Vec::deserialize(list).map(Some).map_err(|error| serde::de::Error::custom(error.message()))
}

/// How clients prove who they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Auth {
    /// Clients on this machine are trusted while no role has a password; passwords are asked for otherwise
    Auto,
    /// Passwords are always asked for
    Password,
    /// Everybody is trusted, wherever they come from
    Trust,
}

impl From<Auth> for AuthMode {
    fn from(auth: Auth) -> Self {
        match auth {
            Auth::Auto => Self::Auto,
            Auth::Password => Self::Password,
            Auth::Trust => Self::Trust,
        }
    }
}

/// What a node does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// Serves clients and stores shards
    #[default]
    All,
    /// Serves clients and stores no shards
    Gateway,
    /// Stores shards and refuses clients, except on the owner's socket
    Shards,
}

/// Settings of a server, all decided.
#[derive(Clone, Debug)]
pub struct Config {
    /// The first data directory.
    pub data: PathBuf,
    /// Those of further volumes.
    pub further_data: Vec<PathBuf>,
    /// Where clients connect.
    pub sql_addr: String,
    /// Where the Unix-domain socket is, if not where it is by default.
    pub socket_dir: Option<PathBuf>,
    /// Where other nodes connect.
    pub rpc_addr: String,
    /// Nodes of the cluster to join; empty to found one.
    pub join: Vec<String>,
    /// File with the cluster's join token.
    pub join_token_file: Option<PathBuf>,
    /// Where other nodes reach this one, if not at `rpc_addr`.
    pub advertise_rpc: Option<String>,
    /// Artificial distance to other nodes.
    pub link_delay: Option<rpc::LinkDelay>,
    /// Tiers of its place.
    pub locality: String,
    /// Certificates for other nodes.
    pub certs_dir: Option<PathBuf>,
    /// No certificates are needed on any network.
    pub insecure_rpc: bool,
    /// Where health and metrics are served.
    pub http_addr: String,
    /// Where the key-value API is served, if at all.
    pub kv_addr: Option<String>,
    /// How the volumes keep their data.
    pub storage: StorageConfig,
    /// How clients prove who they are.
    pub auth: AuthMode,
    /// The node's access rules, if they are not in the data directory.
    pub hba_file: Option<PathBuf>,
    /// Certificate and key.
    pub tls: Option<(PathBuf, PathBuf)>,
    /// Authorities that sign the certificates of clients.
    pub tls_client_ca: Option<PathBuf>,
    /// Client sessions at once.
    pub max_connections: usize,
    /// Queries at once, if not as many as suit the machine.
    pub max_active_queries: Option<NonZeroUsize>,
    /// The processors that all layers plan for.
    pub processors: usize,
    /// Bytes of the histograms of all replicas.
    pub histogram_bytes: usize,
    /// Bytes of cached data: blocks, and rows read lately.
    pub cache_bytes: usize,
    /// Bytes of one memtable of each volume together, at most.
    pub memtable_bytes: usize,
    /// Bytes for sorts, joins and aggregates.
    pub query_bytes: usize,
    /// What the process may allocate outside its storage engines before statements fail.
    pub heap_bytes: usize,
    /// The same for all resident memory.
    pub resident_bytes: usize,
    /// Bytes of the columnar cache.
    pub columnar_bytes: usize,
    /// Bytes of its files on each volume, if not as many as suit the disk.
    pub columnar_disk_bytes: Option<usize>,
    /// Time that open transactions have to finish when the server stops.
    pub stop_grace: Duration,
    /// Whether the cluster version rises only when an operator finalizes the upgrade.
    pub hold_cluster_version: bool,
    /// What is logged.
    pub log: LogOptions,
    /// The default of `log_min_duration_statement`.
    pub slow_statement_ms: Option<u32>,
    /// Where traces go, if anywhere.
    pub traces: Option<TraceOptions>,
    /// What this node does.
    pub role: Role,
    /// Whether the web console is served.
    pub console: bool,
    /// Further names under which it is.
    pub http_hosts: Vec<String>,
}

/// Why there are no settings to start with.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("--link-delay needs an IP address in --rpc-addr")]
    LinkDelay,
    /// The file cannot be read.
    #[error("could not read the configuration file \"{}\": {source}", file.display())]
    Read {
        /// Which file.
        file: PathBuf,
        /// Why.
        #[source]
        source: std::io::Error,
    },
    /// The file does not hold settings.
    #[error("in the configuration file \"{}\": {message}", file.display())]
    Parse {
        /// Which file.
        file: PathBuf,
        /// Where and why.
        message: String,
    },
    /// A setting cannot be used.
    #[error("{0}")]
    Invalid(&'static str),
}

impl Settings {
    /// These settings, and those of a lower layer where there are none.
    fn over(self, lower: Self) -> Self {
        Self {
            data: self.data.or(lower.data),
            sql_addr: self.sql_addr.or(lower.sql_addr),
            socket_dir: self.socket_dir.or(lower.socket_dir),
            rpc_addr: self.rpc_addr.or(lower.rpc_addr),
            join: self.join.or(lower.join),
            join_token_file: self.join_token_file.or(lower.join_token_file),
            advertise_rpc: self.advertise_rpc.or(lower.advertise_rpc),
            locality: self.locality.or(lower.locality),
            certs_dir: self.certs_dir.or(lower.certs_dir),
            insecure_rpc: self.insecure_rpc.or(lower.insecure_rpc),
            http_addr: self.http_addr.or(lower.http_addr),
            kv_addr: self.kv_addr.or(lower.kv_addr),
            engine: self.engine.or(lower.engine),
            key_file: self.key_file.or(lower.key_file),
            shared_volume: self.shared_volume.or(lower.shared_volume),
            scrub_interval: self.scrub_interval.or(lower.scrub_interval),
            scrub_rate_mb: self.scrub_rate_mb.or(lower.scrub_rate_mb),
            no_repair: self.no_repair.or(lower.no_repair),
            compaction: self.compaction.or(lower.compaction),
            compaction_rate_mb: self.compaction_rate_mb.or(lower.compaction_rate_mb),
            compression: self.compression.or(lower.compression),
            auth: self.auth.or(lower.auth),
            hba_file: self.hba_file.or(lower.hba_file),
            tls_cert: self.tls_cert.or(lower.tls_cert),
            tls_key: self.tls_key.or(lower.tls_key),
            tls_client_ca: self.tls_client_ca.or(lower.tls_client_ca),
            max_connections: self.max_connections.or(lower.max_connections),
            max_active_queries: self.max_active_queries.or(lower.max_active_queries),
            processors: self.processors.or(lower.processors),
            memory: self.memory.or(lower.memory),
            cache_mb: self.cache_mb.or(lower.cache_mb),
            query_mb: self.query_mb.or(lower.query_mb),
            columnar_mb: self.columnar_mb.or(lower.columnar_mb),
            columnar_disk_mb: self.columnar_disk_mb.or(lower.columnar_disk_mb),
            stop_grace: self.stop_grace.or(lower.stop_grace),
            hold_cluster_version: self.hold_cluster_version.or(lower.hold_cluster_version),
            log: self.log.or(lower.log),
            log_format: self.log_format.or(lower.log_format),
            slow_statement_ms: self.slow_statement_ms.or(lower.slow_statement_ms),
            audit_log: self.audit_log.or(lower.audit_log),
            otlp_endpoint: self.otlp_endpoint.or(lower.otlp_endpoint),
            trace_sample: self.trace_sample.or(lower.trace_sample),
            role: self.role.or(lower.role),
            http_host: self.http_host.or(lower.http_host),
            no_console: self.no_console.or(lower.no_console),
        }
    }

    fn decide(self) -> Result<Config, ConfigError> {
        let storage = StorageConfig::decide(&self)?;
        let tls = match (self.tls_cert, self.tls_key) {
            (Some(certificate), Some(key)) => Some((certificate, key)),
            (None, None) => None,
            _ => return Err(ConfigError::Invalid("tls-cert and tls-key must be given together")),
        };
        if tls.is_none() && self.tls_client_ca.is_some() {
            return Err(ConfigError::Invalid("tls-client-ca needs tls-cert and tls-key"));
        }
        let max_connections = self.max_connections.unwrap_or(10_000);
        if max_connections == 0 {
            return Err(ConfigError::Invalid("max-connections must be at least 1"));
        }
        let mut data = data_directories(self.data, self.role)?;
        if self.role == Some(Role::Shards) && self.kv_addr.is_some() {
            return Err(ConfigError::Invalid("a node with the role shards serves no clients, so it takes no kv-addr"));
        }
        if self.processors.is_some_and(|count| !(1..=PROCESSORS_MAX).contains(&count)) {
            return Err(ConfigError::Invalid("processors must be from 1 to 1024"));
        }
        let memory = self.memory.unwrap_or_else(Memory::detect);
        let columnar_bytes = self.columnar_mb.map_or(memory.columnar_bytes(), from_megabytes);
        let query_bytes = self.query_mb.map_or(memory.query_bytes(), from_megabytes);
        let cache_bytes = self.cache_mb.map_or(memory.cache_bytes(), from_megabytes);
        let heap_bytes = memory.heap_bytes(columnar_bytes, query_bytes);
        Ok(Config {
            data: data.remove(0),
            further_data: data,
            sql_addr: self.sql_addr.unwrap_or_else(|| "127.0.0.1:5433".to_owned()),
            socket_dir: self.socket_dir,
            rpc_addr: self.rpc_addr.unwrap_or_else(|| "127.0.0.1:7433".to_owned()),
            join: self.join.unwrap_or_default(),
            join_token_file: self.join_token_file,
            advertise_rpc: self.advertise_rpc,
            link_delay: None,
            locality: self.locality.unwrap_or_default(),
            certs_dir: self.certs_dir,
            insecure_rpc: self.insecure_rpc.unwrap_or(false),
            http_addr: self.http_addr.unwrap_or_else(|| "127.0.0.1:8433".to_owned()),
            kv_addr: self.kv_addr,
            storage,
            auth: self.auth.map_or(AuthMode::Auto, AuthMode::from),
            hba_file: self.hba_file,
            tls,
            tls_client_ca: self.tls_client_ca,
            max_connections,
            max_active_queries: self.max_active_queries,
            columnar_bytes,
            query_bytes,
            heap_bytes,
            resident_bytes: memory.resident_bytes(heap_bytes, cache_bytes),
            cache_bytes,
            columnar_disk_bytes: self.columnar_disk_mb.map(from_megabytes),
            memtable_bytes: memory.memtable_bytes(),
            histogram_bytes: memory.histogram_bytes(),
            processors: self.processors.unwrap_or_else(crate::system::available_processors),
            stop_grace: Duration::from_secs(self.stop_grace.unwrap_or(10)),
            hold_cluster_version: self.hold_cluster_version.unwrap_or(false),
            log: LogOptions {
                rules: self.log.unwrap_or_else(|| "info".to_owned()),
                format: self.log_format.unwrap_or_default(),
                audit: self.audit_log,
            },
            slow_statement_ms: self.slow_statement_ms,
            traces: TraceOptions::new(self.otlp_endpoint.as_deref(), self.trace_sample)
                .map_err(ConfigError::Invalid)?,
            role: self.role.unwrap_or_default(),
            console: self.no_console != Some(true),
            http_hosts: self.http_host.unwrap_or_default(),
        })
    }
}

fn data_directories(given: Option<Vec<PathBuf>>, role: Option<Role>) -> Result<Vec<PathBuf>, ConfigError> {
    let data = given.unwrap_or_else(|| vec!["sharddb-data".into()]);
    if !(1..=VOLUMES_MAX).contains(&data.len()) {
        return Err(ConfigError::Invalid("data must name from 1 to 32 directories"));
    }
    if (1..data.len()).any(|at| data[..at].contains(&data[at])) {
        return Err(ConfigError::Invalid("data names a directory twice"));
    }
    if role == Some(Role::Gateway) && data.len() > 1 {
        return Err(ConfigError::Invalid("a gateway has one data directory"));
    }
    Ok(data)
}

fn from_megabytes(megabytes: usize) -> usize {
    megabytes.saturating_mul(1 << 20)
}

impl Config {
    /// Puts flags, environment and file together.
    pub fn read(flags: Flags) -> Result<Self, ConfigError> {
        let file = match flags.config {
            None => Settings::default(),
            Some(file) => {
                let text = std::fs::read_to_string(&file);
                let text = text.map_err(|source| ConfigError::Read { file: file.clone(), source })?;
                toml::from_str(&text).map_err(|error| ConfigError::Parse { file, message: error.to_string() })?
            }
        };
        let mut config = flags.settings.over(file).decide()?;
        if let Some(ms) = flags.link_delay {
            let own: std::net::SocketAddr = config.rpc_addr.parse().map_err(|_| ConfigError::LinkDelay)?;
            config.link_delay = Some(rpc::LinkDelay { own: own.ip(), round_trip: Duration::from_millis(ms.into()) });
        }
        Ok(config)
    }

    /// A server of its own for a test: data in this directory, ports that are free.
    pub fn for_test(data: PathBuf) -> Self {
        let free = || Some("127.0.0.1:0".to_owned());
        let settings = Settings {
            data: Some(vec![data]),
            sql_addr: free(),
            rpc_addr: free(),
            http_addr: free(),
            memory: Some(Memory::SMALL_MACHINE),
            cache_mb: Some(64),
            ..Settings::default()
        };
        settings.decide().expect("nothing is missing")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> Result<Settings, toml::de::Error> {
        toml::from_str(text)
    }

    #[test]
    fn a_higher_layer_wins() {
        let lower = file("sql-addr = \"a:1\"\nhttp-addr = \"b:2\"\nauth = \"trust\"").expect("good settings");
        let higher = Settings { sql_addr: Some("c:3".to_owned()), ..Settings::default() };
        let config = higher.over(lower).decide().expect("good settings");
        assert_eq!((config.sql_addr.as_str(), config.http_addr.as_str()), ("c:3", "b:2"));
        assert_eq!((config.auth, config.max_connections), (AuthMode::Trust, 10_000));
    }

    #[test]
    fn memory_sets_the_budgets_that_are_not_given() {
        let config = file("memory = '1GB'\nquery-mb = 7").expect("good settings").decide().expect("good settings");
        let budgets = [config.cache_bytes, config.columnar_bytes, config.query_bytes, config.memtable_bytes];
        assert_eq!(budgets.map(|bytes| bytes >> 20), [102, 102, 7, 16]);
    }

    #[test]
    fn data_is_one_directory_or_several() {
        let directories = |text| {
            let config = file(text).expect("good settings").decide().ok()?;
            Some((config.data, config.further_data))
        };
        assert_eq!(directories("data = 'a'"), Some(("a".into(), vec![])));
        assert_eq!(directories("data = ['a', 'b']"), Some(("a".into(), vec!["b".into()])));
        assert_eq!([directories("data = []"), directories("data = ['a', 'b', 'a']")], [None, None]);
    }

    #[test]
    fn unknown_keys_and_halves_are_refused() {
        assert!(file("sql_addr = \"a:1\"").is_err());
        assert!(file("max-connections = -1").is_err());
        assert!(file("tls-cert = \"x\"").expect("good settings").decide().is_err());
        assert!(file("tls-client-ca = \"x\"").expect("good settings").decide().is_err());
        for text in ["trace-sample = 0.5", "otlp-endpoint = 'a:4318'", "otlp-endpoint = 'http://a'\ntrace-sample = 2.0"]
        {
            assert!(file(text).expect("good settings").decide().is_err(), "{text}");
        }
        assert!(file("max-active-queries = 0").is_err());
        assert!(file("processors = 0").expect("good settings").decide().is_err());
        assert!(file("max-connections = 0").expect("good settings").decide().is_err());
    }
}
