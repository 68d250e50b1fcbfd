//! The command line: runs files one after the other against a new server or a given one, and reports the counts.
//!
//! Files do not run concurrently because roles belong to the whole cluster.

use std::{
    env,
    io::Write,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Parser;
use sqllogictest::{DefaultColumnType, Record};
use tokio_postgres::Config;

use crate::{
    Counts, Error, Server,
    database::{Database, Engine, runtime},
    files::{self, Format},
    slt, sqlite,
    tally::Tally,
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs sqllogictest files, each in a new database, and counts the records that are the same, wrong and failed.
#[derive(Debug, Parser)]
#[command(name = "sqllogictest/run", bin_name = "sqllogictest/run")]
pub struct Options {
    /// A running ShardDB or PostgreSQL server, whose user may create databases; without it a new server is started
    #[arg(long, value_name = "HOST:PORT|URL")]
    pub address: Option<String>,
    /// Shards of each new table, if not the server's default
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub shards: Option<u16>,
    /// Files in the .slt or SQLite's .test format, or folders of them; without any, the corpus
    #[arg(value_name = "PATH")]
    pub paths: Vec<PathBuf>,
}

impl Options {
    /// Runs the files and writes the report. `binary` is the `sharddb` to start if there is no address.
    pub fn run(&self, binary: &Path, out: &mut dyn Write) -> Result<Counts, Error> {
        let files = self.files()?;
        let server;
        let config = match &self.address {
            Some(address) => parse_address(address)?,
            None => {
                server = Server::start(binary)?;
                parse_address(&server.address())?
            }
        };
        runtime().block_on(run_files(&files, &config, self.shards, out))
    }

    /// The files to run. All are parsed, so that a syntax error shows at once, but not kept: a suite may have gigabytes.
    fn files(&self) -> Result<Vec<PathBuf>, Error> {
        let mut found = if self.paths.is_empty() { files::find(Path::new(files::CORPUS))? } else { Vec::new() };
        for path in &self.paths {
            found.extend(files::find(path)?);
        }
        for path in &found {
            Script::load(path)?;
        }
        Ok(found)
    }
}

/// The records of a file in either format.
enum Script {
    Slt(Vec<Record<DefaultColumnType>>),
    Sqlite(Vec<sqlite::Record>),
}

impl Script {
    fn load(path: &Path) -> Result<Self, Error> {
        if Format::of(path) == Some(Format::Sqlite) {
            sqlite::parse(path, &files::read(path)?).map(Self::Sqlite)
        } else {
            slt::load(path).map(Self::Slt)
        }
    }

    async fn run(self, path: &Path, database: &Database) -> Result<Tally, Error> {
        // Connecting first reports a refused session or setting once, and not as the failure of every record.
        let connection =
            database.connect().await.map_err(|failure| Error::Server(format!("cannot open a session: {failure}")))?;
        Ok(match self {
            Self::Slt(records) => {
                // The runner opens its own sessions, one for each name in the file.
                drop(connection);
                slt::run(records, database).await
            }
            Self::Sqlite(records) => sqlite::run(path, &records, &connection).await,
        })
    }
}

async fn run_files(
    files: &[PathBuf],
    server: &Config,
    shards: Option<u16>,
    out: &mut dyn Write,
) -> Result<Counts, Error> {
    let engine = Engine::detect(server, shards).await?;
    let mut total = Counts::default();
    for path in files {
        let script = Script::load(path)?;
        let database = Database::create(server, engine).await?;
        let tally = script.run(path, &database).await;
        let removed = database.remove().await;
        let tally = tally?;
        for report in &tally.reports {
            writeln!(out, "{}\n", report.trim_end())?;
        }
        writeln!(out, "{}: {}", path.display(), tally.counts)?;
        total += tally.counts;
        match removed {
            Ok(()) => {}
            Err(failure) if failure.is_from_server() => {
                writeln!(out, "warning: database {} was not dropped: {failure}", database.name())?;
            }
            Err(failure) => return Err(Error::Server(format!("after {}: {failure}", path.display()))),
        }
    }
    writeln!(out, "total: {total}")?;
    Ok(total)
}

/// `HOST:PORT`, a URL or a connection string. User and database default to `postgres`, the password to `PGPASSWORD`.
fn parse_address(address: &str) -> Result<Config, Error> {
    // The address is not repeated: it may hold a password.
    let invalid = || Error::Input("--address must be HOST:PORT or postgresql://USER@HOST:PORT/DATABASE".to_owned());
    let mut config = Config::new();
    if address.contains("://") || address.contains('=') {
        config = address.parse().map_err(|_| invalid())?;
    } else {
        let (host, port) = address.rsplit_once(':').filter(|(host, _)| !host.is_empty()).ok_or_else(invalid)?;
        config.host(host.trim_matches(['[', ']'])).port(port.parse().map_err(|_| invalid())?);
    }
    if config.get_user().is_none() {
        config.user("postgres");
    }
    if config.get_dbname().is_none() {
        config.dbname("postgres");
    }
    if config.get_password().is_none()
        && let Ok(password) = env::var("PGPASSWORD")
    {
        config.password(password);
    }
    if config.get_connect_timeout().is_none() {
        config.connect_timeout(CONNECT_TIMEOUT);
    }
    Ok(config)
}

#[cfg(test)]
mod tests {
    use tokio_postgres::config::Host;

    use super::*;

    #[test]
    fn an_address_is_a_host_with_a_port_or_a_url() {
        let short = parse_address("[::1]:6000").expect("an address");
        assert_eq!(short.get_hosts(), [Host::Tcp("::1".to_owned())]);
        assert_eq!(short.get_ports(), [6000]);
        assert_eq!((short.get_user(), short.get_dbname()), (Some("postgres"), Some("postgres")));
        let url = parse_address("postgresql://ann@localhost:6000/shop").expect("an address");
        assert_eq!((url.get_user(), url.get_dbname()), (Some("ann"), Some("shop")));
        for bad in ["", "localhost", ":6000", "localhost:port", "localhost:70000", "http://localhost"] {
            assert!(parse_address(bad).is_err(), "{bad}");
        }
    }
}
