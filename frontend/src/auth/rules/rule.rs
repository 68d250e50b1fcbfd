//! One access rule: `host DATABASE USER ADDRESS METHOD`, and what it says of a client.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use settings::FileRule;

use super::{
    Applicant,
    line::{Item, Line},
};

/// How clients prove who they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method {
    /// They need not.
    Trust,
    /// They are turned away.
    Reject,
    /// By a password, which never goes over the network. `md5` and `password` ask for it in the same way.
    Password,
    /// By the operating system: only for `local` rules, which are never consulted: the socket is the owner's alone.
    Peer,
}

/// What a rule asks of a client's certificate, beside its method.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Certificate {
    Nothing,
    /// That a known authority has signed it (`clientcert=verify-ca`).
    Signed,
    /// That it names the user, too (`clientcert=verify-full`, and the method `cert`).
    OfUser,
}

const CERTIFICATES: [(&str, Certificate); 2] =
    [("verify-ca", Certificate::Signed), ("verify-full", Certificate::OfUser)];

/// The kind of connection that a rule is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Local,
    Host,
    Encrypted,
    Unencrypted,
    /// By GSSAPI, which there is not.
    Gss,
    NotGss,
}

const KINDS: [(&str, Kind); 6] = [
    ("local", Kind::Local),
    ("host", Kind::Host),
    ("hostssl", Kind::Encrypted),
    ("hostnossl", Kind::Unencrypted),
    ("hostgssenc", Kind::Gss),
    ("hostnogssenc", Kind::NotGss),
];

/// Methods that PostgreSQL has and this server has not.
const FOREIGN_METHODS: [&str; 8] = ["gss", "sspi", "ident", "pam", "bsd", "ldap", "radius", "krb5"];

/// Where a client is.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Address {
    All,
    /// On the server's machine.
    SameHost,
    Network(IpAddr, IpAddr),
    Name(String),
}

/// One rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rule {
    kind: Kind,
    databases: Vec<Item>,
    users: Vec<Item>,
    address: Address,
    pub(crate) method: Method,
    /// As it was written.
    method_name: String,
    certificate: Certificate,
}

impl Rule {
    /// Reads a rule, or says what is wrong with it in PostgreSQL's words.
    pub(super) fn read(line: Line) -> Result<Self, String> {
        let mut fields = line.fields.into_iter();
        let word = one(fields.next().unwrap_or_default(), "connection type")?.text;
        let kind = KINDS.iter().find(|(name, _)| *name == word).map(|(_, kind)| *kind);
        let kind = kind.ok_or_else(|| format!("invalid connection type \"{word}\""))?;
        let databases = fields.next().ok_or("end-of-line before database specification")?;
        let users = fields.next().ok_or("end-of-line before role specification")?;
        if let Some(file) = databases.iter().chain(&users).find_map(|item| item.after('@')) {
            return Err(format!("names from another file (\"@{file}\") are not supported"));
        }
        let address = if kind == Kind::Local { Address::All } else { address(&mut fields)? };
        let method = one(fields.next().ok_or("end-of-line before authentication method")?, "authentication type")?;
        let method_name = method.text;
        let method = method_of(&method_name, kind)?;
        let mut certificate = if method_name == "cert" { Certificate::OfUser } else { Certificate::Nothing };
        for item in fields.flatten() {
            certificate = certificate.max(option(&item.text, kind)?);
        }
        Ok(Self { kind, databases, users, address, method, method_name, certificate })
    }

    /// Says what is wrong with a client's certificate, if the rule asks for one.
    pub(super) fn check_certificate(&self, applicant: &Applicant<'_>) -> Result<(), String> {
        match (self.certificate, applicant.certified) {
            (Certificate::Nothing, _) | (Certificate::Signed, Some(_)) => Ok(()),
            (_, None) => Err("connection requires a valid client certificate".to_owned()),
            (Certificate::OfUser, Some(name)) if name == applicant.user => Ok(()),
            (Certificate::OfUser, Some(_)) => {
                Err(format!("certificate authentication failed for user \"{}\"", applicant.user))
            }
        }
    }

    /// Whether the rule is for this client.
    pub(super) async fn fits(&self, applicant: &Applicant<'_>) -> bool {
        let is_kind = match self.kind {
            Kind::Local | Kind::Gss => false,
            Kind::Host | Kind::NotGss => true,
            Kind::Encrypted => applicant.encrypted,
            Kind::Unencrypted => !applicant.encrypted,
        };
        is_kind
            && self.databases.iter().any(|item| is_database(item, applicant))
            && self.users.iter().any(|item| is_user(item, applicant))
            && self.address.holds(applicant).await
    }

    /// As `pg_hba_file_rules` shows it.
    pub(super) fn shown(&self, line: i32) -> FileRule {
        let kind = KINDS.iter().find(|(_, kind)| *kind == self.kind).map(|(name, _)| (*name).to_owned());
        let texts = |items: &[Item]| Some(items.iter().map(|item| item.text.clone()).collect());
        let (address, netmask) = match &self.address {
            _ if self.kind == Kind::Local => (None, None),
            Address::All => (Some("all".to_owned()), None),
            Address::SameHost => (Some("samehost".to_owned()), None),
            Address::Network(address, mask) => (Some(address.to_string()), Some(mask.to_string())),
            Address::Name(name) => (Some(name.clone()), None),
        };
        let certificate = CERTIFICATES.iter().find(|(_, certificate)| *certificate == self.certificate);
        FileRule {
            line: Some(line),
            kind,
            databases: texts(&self.databases),
            users: texts(&self.users),
            address,
            netmask,
            method: Some(self.method_name.clone()),
            options: certificate.map(|(name, _)| vec![format!("clientcert={name}")]),
            error: None,
        }
    }
}

/// The only item of a field.
fn one(mut field: Vec<Item>, what: &str) -> Result<Item, String> {
    if field.len() > 1 {
        return Err(format!("multiple values specified for {what}"));
    }
    field.pop().ok_or_else(|| format!("no {what}"))
}

fn method_of(name: &str, kind: Kind) -> Result<Method, String> {
    match name {
        "trust" => Ok(Method::Trust),
        // The certificate is all the proof.
        "cert" if kind == Kind::Encrypted => Ok(Method::Trust),
        "cert" => Err("cert authentication is only supported on hostssl connections".to_owned()),
        "reject" => Ok(Method::Reject),
        "scram-sha-256" | "md5" | "password" => Ok(Method::Password),
        "peer" if kind == Kind::Local => Ok(Method::Peer),
        "peer" => Err("peer authentication is only supported on local sockets".to_owned()),
        name if FOREIGN_METHODS.contains(&name) => {
            Err(format!("invalid authentication method \"{name}\": not supported by this build"))
        }
        name => Err(format!("invalid authentication method \"{name}\"")),
    }
}

/// The only option that there is.
fn option(text: &str, kind: Kind) -> Result<Certificate, String> {
    match text.split_once('=') {
        None => Err(format!("authentication option not in name=value format: {text}")),
        Some(("clientcert", _)) if kind != Kind::Encrypted => {
            Err("clientcert can only be configured for \"hostssl\" rows".to_owned())
        }
        Some(("clientcert", value)) => {
            let known = CERTIFICATES.iter().find(|(name, _)| *name == value).map(|(_, certificate)| *certificate);
            known.ok_or_else(|| format!("invalid value for clientcert: \"{value}\""))
        }
        Some((name, _)) => Err(format!("unrecognized authentication option name: \"{name}\"")),
    }
}

fn address(fields: &mut impl Iterator<Item = Vec<Item>>) -> Result<Address, String> {
    let field = fields.next().ok_or("end-of-line before IP address specification")?;
    let item = one(field, "host address")?;
    if item.is("all") {
        return Ok(Address::All);
    }
    if item.is("samehost") {
        return Ok(Address::SameHost);
    }
    if item.is("samenet") || item.text.starts_with('.') {
        return Err(format!("the host address \"{}\" is not supported", item.text));
    }
    if let Some((address, bits)) = item.text.split_once('/') {
        let address = ip(address, "IP address")?;
        let mask = bits.parse().ok().and_then(|bits| mask_of(bits, address));
        let mask = mask.ok_or_else(|| format!("invalid CIDR mask in address \"{}\"", item.text))?;
        return Ok(Address::Network(address, mask));
    }
    let Ok(address) = item.text.parse::<IpAddr>() else { return Ok(Address::Name(item.text)) };
    let mask = one(fields.next().ok_or("end-of-line before netmask specification")?, "netmask")?;
    let mask = ip(&mask.text, "IP mask")?;
    if address.is_ipv4() != mask.is_ipv4() {
        return Err("IP address and mask do not match".to_owned());
    }
    Ok(Address::Network(address, mask))
}

fn ip(text: &str, what: &str) -> Result<IpAddr, String> {
    text.parse().map_err(|_| format!("invalid {what} \"{text}\": Name or service not known"))
}

fn mask_of(bits: u32, address: IpAddr) -> Option<IpAddr> {
    Some(match address {
        IpAddr::V4(_) if bits <= 32 => Ipv4Addr::from_bits(u32::MAX.checked_shl(32 - bits).unwrap_or(0)).into(),
        IpAddr::V6(_) if bits <= 128 => Ipv6Addr::from_bits(u128::MAX.checked_shl(128 - bits).unwrap_or(0)).into(),
        _ => return None,
    })
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

impl Address {
    async fn holds(&self, applicant: &Applicant<'_>) -> bool {
        match self {
            Self::All => true,
            Self::SameHost => applicant.address.is_loopback() || applicant.server == Some(applicant.address),
            Self::Network(network, mask) => {
                let same = |address: IpAddr| bits(address) & bits(*mask);
                network.is_ipv4() == applicant.address.is_ipv4() && same(*network) == same(applicant.address)
            }
            Self::Name(name) => match tokio::net::lookup_host((name.as_str(), 0)).await {
                Ok(mut found) => found.any(|found| found.ip().to_canonical() == applicant.address),
                Err(error) => {
                    tracing::warn!(name, %error, "a host name of an access rule has no address");
                    false
                }
            },
        }
    }
}

fn is_database(item: &Item, applicant: &Applicant<'_>) -> bool {
    if item.is("all") {
        return true;
    }
    if item.is("sameuser") {
        return applicant.database == applicant.user;
    }
    if item.is("samerole") || item.is("samegroup") {
        return applicant.roles.iter().any(|role| role == applicant.database);
    }
    // The keyword stands for physical replication, which is refused before anybody looks here.
    !item.is("replication") && item.text == applicant.database
}

fn is_user(item: &Item, applicant: &Applicant<'_>) -> bool {
    match item.after('+') {
        Some(role) => applicant.roles.iter().any(|known| known == role),
        None => item.is("all") || item.text == applicant.user,
    }
}
