//! Where the database is and who asks: options, then what PostgreSQL's clients take from the environment.

use std::{
    collections::HashMap,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use tokio_postgres::config::{Config, Host, SslMode};

use crate::ClientError;

/// Where a node listens unless it is told otherwise.
const HOST: &str = "127.0.0.1";
const PORT: u16 = 5433;
const POSTGRESQL_PORT: u16 = 5432;
/// Time to connect, where the URL gives none.
const CONNECT_TIME: Duration = Duration::from_secs(10);
/// What of a URL tells how the connection is encrypted.
const ENCRYPTION: [&str; 4] = ["sslmode", "sslrootcert", "sslcert", "sslkey"];

/// How the command line names a database.
#[derive(Args, Clone, Debug, Default)]
pub struct Place {
    /// An address, a connection URL (postgresql://…) or the name of a database; a password may come from PGPASSWORD
    #[arg(value_name = "ADDR|URL|DATABASE")]
    target: Option<String>,
    /// Where a node runs, or the directory of a socket
    #[arg(short = 'h', long, env = "PGHOST")]
    host: Option<String>,
    /// Where it serves SQL
    #[arg(short, long, env = "PGPORT")]
    port: Option<u16>,
    /// The role to log in as
    #[arg(short = 'U', long, env = "PGUSER", value_name = "ROLE")]
    username: Option<String>,
    /// The database, or a URL
    #[arg(short, long, env = "PGDATABASE", value_name = "DATABASE")]
    dbname: Option<String>,
    /// Never asks for a password
    #[arg(short = 'w', long)]
    no_password: bool,
    /// Certificates that the server's has to be signed by
    #[arg(long, value_name = "FILE", env = "PGSSLROOTCERT")]
    ca: Option<PathBuf>,
    /// A certificate to log in with
    #[arg(long, value_name = "FILE", env = "PGSSLCERT")]
    cert: Option<PathBuf>,
    /// The certificate's key
    #[arg(long, value_name = "FILE", env = "PGSSLKEY")]
    key: Option<PathBuf>,
}

/// A database and a role.
#[derive(Clone, Debug)]
pub struct Target {
    pub host: String,
    pub port: u16,
    pub user: String,
    pub database: String,
    pub password: Option<String>,
    /// Somebody may be asked for it.
    pub may_ask: bool,
    pub encryption: Encryption,
    pub time: Duration,
    pub application_name: String,
    /// The connection is one for logical replication.
    pub replication: bool,
}

/// How the connection is protected.
#[derive(Clone, Debug)]
pub struct Encryption {
    pub mode: SslMode,
    /// Certificates that the server's has to be signed by; without them any will do.
    pub ca: Option<PathBuf>,
    /// The client's own certificate and its key.
    pub own: Option<(PathBuf, PathBuf)>,
}

impl Target {
    /// Puts together what is known of the place.
    ///
    /// # Errors
    ///
    /// [`ClientError::Address`] when an address or a URL cannot be read.
    pub fn read(place: &Place) -> Result<Self, ClientError> {
        let mut target = Self::without_password_lookup(place)?;
        target.find_password();
        Ok(target)
    }

    /// Of an address, a URL or `key=value` pairs. No password is looked up or asked for.
    pub fn parse(text: &str) -> Result<Self, ClientError> {
        let place =
            Place { target: Some(text.to_owned()), port: Some(POSTGRESQL_PORT), no_password: true, ..Place::default() };
        Self::without_password_lookup(&place)
    }

    fn without_password_lookup(place: &Place) -> Result<Self, ClientError> {
        let named = place.target.as_deref().or(place.dbname.as_deref()).unwrap_or_default();
        let shown = if named.contains("password") {
            "the connection string"
        } else {
            named.rsplit('@').next().unwrap_or(named)
        };
        let refused = || ClientError::Address(shown.to_owned());
        let (url, options) = match (named.contains("://") || named.contains('='), named.contains(':')) {
            (true, _) => without_encryption(named),
            (_, true) => (format!("postgresql://{named}"), HashMap::new()),
            _ => (String::new(), HashMap::new()),
        };
        let config: Config = url.parse().map_err(|_| refused())?;
        let database = if url.is_empty() { Some(named).filter(|name| !name.is_empty()) } else { config.get_dbname() };
        let user = config.get_user().or(place.username.as_deref()).unwrap_or("postgres").to_owned();
        // A database of the environment is meant unless the command line names another one.
        let fallback = place.dbname.as_deref().filter(|name| !name.contains([':', '=']));
        Ok(Self {
            host: host(&config).or_else(|| place.host.clone()).unwrap_or_else(|| HOST.to_owned()),
            port: config.get_ports().first().copied().or(place.port).unwrap_or(PORT),
            database: database.or(fallback).unwrap_or(&user).to_owned(),
            user,
            password: config.get_password().map(|password| String::from_utf8_lossy(password).into_owned()),
            may_ask: !place.no_password,
            encryption: encryption(place, &options).ok_or_else(refused)?,
            time: config.get_connect_timeout().copied().unwrap_or(CONNECT_TIME),
            application_name: "sharddb sql".to_owned(),
            replication: false,
        })
    }

    /// Takes the password from the environment or from PostgreSQL's file for passwords.
    pub fn find_password(&mut self) {
        if self.password.is_none() {
            self.password = variable("PGPASSWORD").or_else(|| {
                let path = variable("PGPASSFILE").map(PathBuf::from).or_else(|| Some(home()?.join(".pgpass")))?;
                noted(&fs::read_to_string(path).ok()?, [&self.host, &self.port.to_string(), &self.database, &self.user])
            });
        }
    }

    /// How messages name the server.
    pub fn server(&self) -> String {
        match self.socket() {
            Some(path) => format!("server on socket \"{}\"", path.display()),
            None => format!("server at \"{}\", port {}", self.host, self.port),
        }
    }

    /// The socket, when the host is a directory.
    pub fn socket(&self) -> Option<PathBuf> {
        self.host.starts_with('/').then(|| Path::new(&self.host).join(format!(".s.PGSQL.{}", self.port)))
    }
}

fn host(config: &Config) -> Option<String> {
    match config.get_hosts().first()? {
        Host::Tcp(name) => Some(name.clone()),
        Host::Unix(path) => Some(path.display().to_string()),
    }
}

/// Takes out of a URL what its reader does not know.
fn without_encryption(url: &str) -> (String, HashMap<String, String>) {
    if !url.contains("://") {
        let ours = |pair: &str| {
            let (name, value) = pair.split_once('=').filter(|(name, _)| ENCRYPTION.contains(name))?;
            Some((name.to_owned(), value.trim_matches('\'').to_owned()))
        };
        let rest: Vec<&str> = url.split(' ').filter(|pair| ours(pair).is_none()).collect();
        return (rest.join(" "), url.split(' ').filter_map(ours).collect());
    }
    let Some((place, query)) = url.split_once('?') else { return (url.to_owned(), HashMap::new()) };
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let (ours, others): (Vec<_>, Vec<_>) = pairs.partition(|(name, _)| ENCRYPTION.contains(name));
    let rest = others.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("&");
    let ours = ours.into_iter().map(|(name, value)| (name.to_owned(), value.replace("%2F", "/"))).collect();
    (if rest.is_empty() { place.to_owned() } else { format!("{place}?{rest}") }, ours)
}

fn encryption(place: &Place, options: &HashMap<String, String>) -> Option<Encryption> {
    let file = |name: &str| options.get(name).map(PathBuf::from);
    let mode = options.get("sslmode").cloned().or_else(|| variable("PGSSLMODE")).unwrap_or_default();
    let mut ca = file("sslrootcert").or_else(|| place.ca.clone());
    let mode = match mode.as_str() {
        "disable" => SslMode::Disable,
        "require" => SslMode::Require,
        "verify-ca" | "verify-full" => {
            ca = ca.or_else(|| Some(home()?.join(".postgresql/root.crt")));
            SslMode::Require
        }
        "" | "prefer" | "allow" => SslMode::Prefer,
        _ => return None,
    };
    let own = file("sslcert").or_else(|| place.cert.clone()).zip(file("sslkey").or_else(|| place.key.clone()));
    Some(Encryption { mode, ca, own })
}

/// The password of the first line of a file for passwords (`host:port:database:user:password`) that fits.
fn noted(file: &str, wanted: [&str; 4]) -> Option<String> {
    file.lines().filter(|line| !line.starts_with('#')).find_map(|line| {
        let mut fields = vec![String::new()];
        let mut characters = line.chars();
        while let Some(c) = characters.next() {
            match c {
                ':' if fields.len() <= wanted.len() => fields.push(String::new()),
                '\\' => fields.last_mut()?.extend(characters.next()),
                _ => fields.last_mut()?.push(c),
            }
        }
        let fits = fields.iter().zip(wanted).all(|(field, wanted)| field == "*" || field == wanted);
        (fits && fields.len() == wanted.len() + 1).then(|| fields.pop())?
    })
}

fn home() -> Option<PathBuf> {
    variable("HOME").map(PathBuf::from)
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(target: &str) -> Result<Target, ClientError> {
        Target::read(&Place { target: Some(target.to_owned()), ..Place::default() })
    }

    #[test]
    fn addresses_urls_and_names_are_read() {
        let plain = read("db.example:5434").expect("an address");
        assert_eq!((plain.host.as_str(), plain.port, plain.user.as_str()), ("db.example", 5434, "postgres"));
        let url = read("postgresql://ann:secret@[::1]/shop?sslmode=require").expect("a URL");
        assert_eq!((url.port, url.database.as_str(), url.password.as_deref()), (5432, "shop", Some("secret")));
        assert_eq!(url.encryption.mode, SslMode::Require);
        let named = read("shop").expect("a name");
        assert_eq!((named.host.as_str(), named.database.as_str()), (HOST, "shop"));
        let checked = read("postgresql://h/x?sslmode=verify-full&sslrootcert=%2Fca.pem").expect("a URL");
        assert_eq!(checked.encryption.ca, Some(PathBuf::from("/ca.pem")));
    }

    #[test]
    fn a_refused_url_is_named_without_its_password() {
        let error = read("postgresql://ann:secret@host:port/x").expect_err("no port");
        assert!(!error.to_string().contains("secret"), "{error}");
    }

    #[test]
    fn the_first_line_that_fits_has_the_password() {
        let file = "# mine\nother:*:*:*:a\n*:5433:shop:ann:b\\:c\n*:*:*:*:d:e\n";
        assert_eq!(noted(file, ["h", "5433", "shop", "ann"]).as_deref(), Some("b:c"));
        assert_eq!(noted(file, ["h", "5433", "shop", "bob"]).as_deref(), Some("d:e"));
        assert_eq!(noted("x:1:y:z:p", ["h", "5433", "shop", "bob"]), None);
    }
}
