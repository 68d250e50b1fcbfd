//! Where the database is and who asks: options, then what PostgreSQL's clients take from the environment.

use std::{
    fs,
    net::IpAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use rand::seq::SliceRandom;

use crate::{
    ClientError, Demands,
    conninfo::{Options, choice, invalid_value},
};

/// Where a node listens unless it is told otherwise.
const HOST: &str = "127.0.0.1";
const PORT: u16 = 5433;
const POSTGRESQL_PORT: u16 = 5432;
/// Time to connect, where the URL gives none.
const CONNECT_TIME: Duration = Duration::from_secs(10);
/// Stands in for `connect_timeout=0`.
const NO_TIMEOUT: Duration = Duration::from_secs(1 << 30);

/// Options of libpq, with the values that are followed here. Those of GSSAPI mean nothing, since it is never used.
const LIMITED: [(&str, &[&str]); 15] = [
    ("client_encoding", &["UTF8", "UTF-8", "unicode", "auto"]),
    ("gssencmode", &["disable", "prefer"]),
    ("replication", &["false", "off", "no", "0"]),
    ("sslcompression", &["0"]),
    ("sslcertmode", &["allow"]),
    ("min_protocol_version", &["3.0"]),
    ("max_protocol_version", &["3.0", "3.2", "latest"]),
    ("ssl_max_protocol_version", &["TLSv1.3"]),
    ("requirepeer", &[]),
    ("service", &[]),
    ("sslcrl", &[]),
    ("sslcrldir", &[]),
    ("sslkeylogfile", &[]),
    ("sslpassword", &[]),
    ("requiressl", &["0"]),
];
const OF_GSSAPI: [&str; 3] = ["krbsrvname", "gsslib", "gssdelegation"];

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
    /// `hostaddr`. The host then only names the server in its certificate and in the file of passwords.
    pub address: Option<IpAddr>,
    /// Servers that are tried if this one will not do.
    pub others: Vec<Endpoint>,
    pub user: String,
    pub database: String,
    pub password: Option<String>,
    /// Where it is looked up for each server, if there is none.
    pub passfile: Option<PathBuf>,
    /// Somebody may be asked for it.
    pub may_ask: bool,
    pub encryption: Encryption,
    pub demands: Demands,
    /// For each server.
    pub time: Duration,
    pub application_name: String,
    /// The connection is one for logical replication.
    pub replication: bool,
}

/// A server of a connection string.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    host: String,
    address: Option<IpAddr>,
    port: u16,
}

/// `sslmode`, from the least to the most that it demands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SslMode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// How the connection is protected.
#[derive(Clone, Debug)]
pub struct Encryption {
    pub(crate) mode: SslMode,
    /// Certificates that the server's has to be signed by; without them any will do.
    pub(crate) ca: Option<PathBuf>,
    /// The client's own certificate and its key.
    pub(crate) own: Option<(PathBuf, PathBuf)>,
    /// `sslnegotiation=direct`
    pub(crate) is_direct: bool,
    /// `sslsni`
    pub(crate) names_server: bool,
    pub(crate) needs_tls13: bool,
}

impl Target {
    /// Puts together what is known of the place.
    ///
    /// # Errors
    ///
    /// [`ClientError::Address`] when an address or a URL cannot be read.
    pub fn read(place: &Place) -> Result<Self, ClientError> {
        let mut target = Self::without_password_lookup(place)?.named("sharddb sql");
        target.find_password();
        Ok(target)
    }

    /// Of an address, a URL or `key=value` pairs. No password is asked for, nor looked up unless it names a file.
    pub fn parse(text: &str) -> Result<Self, ClientError> {
        let place =
            Place { target: Some(text.to_owned()), port: Some(POSTGRESQL_PORT), no_password: true, ..Place::default() };
        Self::without_password_lookup(&place)
    }

    fn without_password_lookup(place: &Place) -> Result<Self, ClientError> {
        let named = place.target.as_deref().or(place.dbname.as_deref()).unwrap_or_default();
        let is_string = named.contains("://") || named.contains('=');
        let (mut options, database) = match (is_string, named.contains(':')) {
            (true, _) => (Options::read(named)?, None),
            (_, true) => (Options::read(&format!("postgresql://{named}"))?, None),
            _ => (Options::default(), Some(named).filter(|name| !name.is_empty())),
        };
        let refused = |error| {
            if is_string { error } else { ClientError::Address(named.rsplit('@').next().unwrap_or(named).to_owned()) }
        };
        let mut others = endpoints(place, &mut options).map_err(refused)?;
        let Endpoint { host, address, port } = others.remove(0);
        let user = options.take("user").or_else(|| place.username.clone()).unwrap_or_else(|| "postgres".to_owned());
        // A database of the environment is meant unless the command line names another one.
        let fallback = place.dbname.as_deref().filter(|name| !name.contains([':', '=']));
        let seconds = |count: i64| if count > 0 { Duration::from_secs(count.unsigned_abs()) } else { NO_TIMEOUT };
        let name = options.take("application_name").or(options.take("fallback_application_name"));
        let target = Self {
            host,
            port,
            address,
            others,
            database: options.take("dbname").unwrap_or_else(|| database.or(fallback).unwrap_or(&user).to_owned()),
            user,
            password: options.take("password"),
            passfile: options.take("passfile").map(PathBuf::from),
            may_ask: !place.no_password,
            encryption: encryption(place, &mut options)?,
            demands: Demands::take(&mut options)?,
            time: options.take_number("connect_timeout")?.map_or(CONNECT_TIME, seconds),
            application_name: name.unwrap_or_default(),
            replication: false,
        };
        LIMITED.into_iter().try_for_each(|(keyword, values)| options.allow_only(keyword, values))?;
        OF_GSSAPI.into_iter().for_each(|keyword| drop(options.take(keyword)));
        options.finish().map(|()| target)
    }

    /// The same under a name, unless its connection string gives one.
    pub fn named(mut self, application: &str) -> Self {
        if self.application_name.is_empty() {
            application.clone_into(&mut self.application_name);
        }
        self
    }

    /// Takes the password from the environment, or else has it looked up in PostgreSQL's file for passwords.
    pub fn find_password(&mut self) {
        self.password = self.password.take().or_else(|| variable("PGPASSWORD"));
        let usual = || variable("PGPASSFILE").map(PathBuf::from).or_else(|| Some(home()?.join(".pgpass")));
        self.passfile = self.passfile.take().or_else(usual);
    }

    /// Each of its servers in turn as the first one, with the password for it.
    pub(crate) fn candidates(&self) -> impl Iterator<Item = Self> {
        let first = Endpoint { host: self.host.clone(), address: self.address, port: self.port };
        let all: Vec<Endpoint> = std::iter::once(first).chain(self.others.iter().cloned()).collect();
        (0..all.len()).map(move |at| {
            let mut others = all.clone();
            let Endpoint { host, address, port } = others.remove(at);
            Self { host, address, port, others, ..self.clone() }
        })
    }

    /// The password for its first server.
    pub fn known_password(&self) -> Option<String> {
        self.password.clone().or_else(|| {
            let file = fs::read_to_string(self.passfile.as_ref()?).ok()?;
            noted(&file, [&self.host, &self.port.to_string(), &self.database, &self.user])
        })
    }

    /// A connection string with only its servers, database and user.
    pub fn shown(&self) -> String {
        let list = |part: fn(Self) -> String| self.candidates().map(part).collect::<Vec<_>>().join(",");
        let value = |text: &str| match text.contains(|c: char| c.is_ascii_whitespace() || "'\\".contains(c)) {
            true => format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'")),
            false => text.to_owned(),
        };
        let (hosts, ports) = (value(&list(|one| one.host)), list(|one| one.port.to_string()));
        format!("host={hosts} port={ports} dbname={} user={}", value(&self.database), value(&self.user))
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
        (self.host.starts_with('/') && self.address.is_none())
            .then(|| Path::new(&self.host).join(format!(".s.PGSQL.{}", self.port)))
    }
}

/// The servers in the order in which they are tried. There is at least one.
fn endpoints(place: &Place, options: &mut Options) -> Result<Vec<Endpoint>, ClientError> {
    let list =
        |text: Option<String>| text.iter().flat_map(|text| text.split(',')).map(str::to_owned).collect::<Vec<_>>();
    let (hosts, addresses, ports) =
        (list(options.take("host")), list(options.take("hostaddr")), list(options.take("port")));
    let count = hosts.len().max(addresses.len()).max(1);
    if [&hosts, &addresses].iter().any(|list| ![0, count].contains(&list.len()))
        || ![0, 1, count].contains(&ports.len())
    {
        return Err(ClientError::InvalidOption(
            "the lists of host, hostaddr and port have different lengths".to_owned(),
        ));
    }
    let item = |list: &[String], at: usize| list.get(at).filter(|item| !item.is_empty()).cloned();
    let endpoint = |at: usize| {
        let (address, port) = (item(&addresses, at), item(&ports, at.min(ports.len().saturating_sub(1))));
        Ok(Endpoint {
            host: item(&hosts, at)
                .or_else(|| address.clone())
                .or_else(|| place.host.clone())
                .unwrap_or_else(|| HOST.to_owned()),
            address: address.map(|address| address.parse().map_err(|_| invalid_value("hostaddr"))).transpose()?,
            port: port.map_or(Ok(place.port.unwrap_or(PORT)), |port| {
                port.trim().parse().map_err(|_| invalid_value("port"))
            })?,
        })
    };
    let mut all = (0..count).map(endpoint).collect::<Result<Vec<_>, ClientError>>()?;
    if options.take_choice("load_balance_hosts", &[("disable", false), ("random", true)])? == Some(true) {
        #[allow(clippy::disallowed_methods, reason = "a client is no state machine")]
        all.shuffle(&mut rand::rng());
    }
    Ok(all)
}

fn encryption(place: &Place, options: &mut Options) -> Result<Encryption, ClientError> {
    use SslMode::{Allow, Disable, Prefer, Require, VerifyCa, VerifyFull};
    let modes = [
        ("disable", Disable),
        ("allow", Allow),
        ("prefer", Prefer),
        ("require", Require),
        ("verify-ca", VerifyCa),
        ("verify-full", VerifyFull),
    ];
    let mode = options.take("sslmode").or_else(|| variable("PGSSLMODE"));
    let mode = mode.map(|mode| choice(&mode, &modes).ok_or_else(|| invalid_value("sslmode"))).transpose()?;
    let mut file =
        |keyword: &str, given: &Option<PathBuf>| options.take(keyword).map(PathBuf::from).or_else(|| given.clone());
    let (mut ca, own) = (file("sslrootcert", &place.ca), [file("sslcert", &place.cert), file("sslkey", &place.key)]);
    if ca.as_deref() == Some(Path::new("system")) {
        return Err(ClientError::UnsupportedOption("the connection option \"sslrootcert=system\"".to_owned()));
    }
    // Whoever names certificates and no mode wants them checked. libpq would go on in clear text if the server asks for that.
    let mode = mode.unwrap_or(if ca.is_some() { VerifyFull } else { Prefer });
    if mode >= VerifyCa {
        ca = Some(ca.unwrap_or_else(|| home().unwrap_or_default().join(".postgresql/root.crt")));
    }
    let own = match own {
        [Some(certificate), key] => {
            Some((certificate, key.unwrap_or_else(|| home().unwrap_or_default().join(".postgresql/postgresql.key"))))
        }
        [None, _] => None,
    };
    let is_direct = options.take_choice("sslnegotiation", &[("postgres", false), ("direct", true)])? == Some(true);
    if is_direct && mode < Require {
        return Err(ClientError::InvalidOption(
            "sslnegotiation=direct needs sslmode=require or a stricter one".to_owned(),
        ));
    }
    let versions = [("TLSv1", false), ("TLSv1.1", false), ("TLSv1.2", false), ("TLSv1.3", true)];
    let needs_tls13 = options.take_choice("ssl_min_protocol_version", &versions)? == Some(true);
    Ok(Encryption { mode, ca, own, is_direct, names_server: options.take_number("sslsni")? != Some(0), needs_tls13 })
}

/// The password of the first line of a file for passwords (`host:port:database:user:password`) that fits.
fn noted(file: &str, wanted: [&str; 4]) -> Option<String> {
    file.trim_start_matches('\u{feff}').lines().filter(|line| !line.starts_with('#')).find_map(|line| {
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
    fn every_server_gets_its_turn() {
        let target = Target::parse("host=a,/b, hostaddr=,::1, port=1,2, dbname='my db'").expect("pairs");
        let turns: Vec<_> =
            target.candidates().map(|one| (one.address.is_some(), one.socket(), one.others.len())).collect();
        assert_eq!(turns, [(false, None, 2), (true, None, 2), (false, None, 2)]);
        assert_eq!(target.shown(), "host=a,/b,127.0.0.1 port=1,2,5432 dbname='my db' user=postgres");
    }

    #[test]
    fn what_cannot_be_followed_is_refused_by_name() {
        for (text, said) in [
            ("gssencmode=require", "this value of the connection option \"gssencmode\" is not supported"),
            ("service=shop", "the connection option \"service\" is not supported"),
            ("sslmod=require", "invalid connection option \"sslmod\""),
            ("sslmode=required", "invalid value of the connection option \"sslmode\""),
            ("require_auth=md5,!none", "invalid value of the connection option \"require_auth\""),
            ("host=a,b port=1,2,3", "the lists of host, hostaddr and port have different lengths"),
        ] {
            assert_eq!(Target::parse(text).expect_err(text).to_string(), said);
        }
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
