//! One access rule: `host DATABASE USER ADDRESS METHOD`, and what it says of a client.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use regex::Regex;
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
pub(super) enum Certificate {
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
pub(super) enum Kind {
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
pub(super) enum Address {
    All,
    /// On the server's machine.
    SameHost,
    Network(IpAddr, IpAddr),
    Name(String),
}

/// An item of a rule's databases or users.
#[derive(Clone, Debug)]
pub(super) struct Name {
    item: Item,
    /// Of an item that begins with a slash, quoted or not.
    pattern: Option<Regex>,
}

impl Name {
    fn read(item: Item) -> Result<Self, String> {
        if let Some(file) = item.after('@') {
            return Err(format!("names from another file (\"@{file}\") are not supported"));
        }
        let compile =
            |text| Regex::new(text).map_err(|error| format!("invalid regular expression \"{text}\": {error}"));
        Ok(Self { pattern: item.text.strip_prefix('/').map(compile).transpose()?, item })
    }

    pub(super) fn is_keyword(&self, keyword: &str) -> bool {
        self.item.is(keyword)
    }

    fn matches(&self, name: &str) -> bool {
        self.pattern.as_ref().map_or_else(|| self.item.text == name, |pattern| pattern.is_match(name))
    }

    /// Whether it surely matches all that the other one does.
    pub(super) fn includes(&self, other: &Self) -> bool {
        self.is_keyword("all") || self.item == other.item
    }
}

/// One rule.
#[derive(Clone, Debug)]
pub(crate) struct Rule {
    /// Where it begins.
    pub(super) line: i32,
    /// As [`Line::is_commented`]. Such a rule matches nobody.
    pub(super) is_commented: bool,
    pub(super) kind: Kind,
    pub(super) databases: Vec<Name>,
    pub(super) users: Vec<Name>,
    pub(super) address: Address,
    pub(crate) method: Method,
    /// As it was written.
    method_name: String,
    pub(super) certificate: Certificate,
}

impl Rule {
    /// Reads a rule, or says what is wrong with it in PostgreSQL's words.
    pub(super) fn read(line: Line) -> Result<Self, String> {
        let Line { number: line, fields, is_commented } = line;
        if fields.iter().flatten().any(|item| item.text.contains([char::REPLACEMENT_CHARACTER, '\0'])) {
            return Err("the rule is not UTF-8 text; save the file as UTF-8".to_owned());
        }
        let mut fields = fields.into_iter();
        let word = one(fields.next().unwrap_or_default(), "connection type")?.text;
        let kind = KINDS.iter().find(|(name, _)| *name == word).map(|(_, kind)| *kind);
        let kind = kind.ok_or_else(|| format!("invalid connection type \"{word}\""))?;
        let names = |field: Vec<Item>| field.into_iter().map(Name::read).collect::<Result<Vec<_>, _>>();
        let databases = names(fields.next().ok_or("end-of-line before database specification")?)?;
        let users = names(fields.next().ok_or("end-of-line before role specification")?)?;
        let address = if kind == Kind::Local { Address::All } else { address(&mut fields)? };
        let method = one(fields.next().ok_or("end-of-line before authentication method")?, "authentication type")?;
        let method_name = method.text;
        let method = method_of(&method_name, kind)?;
        let mut certificate = if method_name == "cert" { Certificate::OfUser } else { Certificate::Nothing };
        for item in fields.flatten() {
            certificate = certificate.max(option(&item.text, kind)?);
        }
        Ok(Self { line, is_commented, kind, databases, users, address, method, method_name, certificate })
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
            && !self.is_commented
            && self.databases.iter().any(|name| is_database(name, applicant))
            && self.users.iter().any(|name| is_user(name, applicant))
            && self.address.holds(applicant).await
    }

    /// As `pg_hba_file_rules` shows it.
    pub(super) fn shown(&self) -> FileRule {
        let kind = KINDS.iter().find(|(_, kind)| *kind == self.kind).map(|(name, _)| (*name).to_owned());
        let texts = |names: &[Name]| Some(names.iter().map(|name| name.item.text.clone()).collect());
        let (address, netmask) = match &self.address {
            _ if self.kind == Kind::Local => (None, None),
            Address::All => (Some("all".to_owned()), None),
            Address::SameHost => (Some("samehost".to_owned()), None),
            Address::Network(address, mask) => (Some(address.to_string()), Some(mask.to_string())),
            Address::Name(name) => (Some(name.clone()), None),
        };
        let certificate = CERTIFICATES.iter().find(|(_, certificate)| *certificate == self.certificate);
        FileRule {
            line: Some(self.line),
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

/// Whether an address is in a network. A client's is canonical, so it is mapped again for a network such as `::ffff:10.0.0.0/104`.
fn is_within(address: IpAddr, network: IpAddr, mask: IpAddr) -> bool {
    let address = match address {
        IpAddr::V4(address) if network.is_ipv6() && network.to_canonical().is_ipv4() => address.to_ipv6_mapped().into(),
        address => address,
    };
    network.is_ipv4() == address.is_ipv4() && bits(network) & bits(mask) == bits(address) & bits(mask)
}

impl Address {
    /// Whether it surely holds every client that the other one does.
    pub(super) fn includes(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::All, _) => true,
            (Self::Network(network, mask), Self::Network(inner, inner_mask))
                if network.is_ipv4() == inner.is_ipv4() =>
            {
                bits(*mask) & !bits(*inner_mask) == 0 && is_within(*inner, *network, *mask)
            }
            _ => self == other,
        }
    }

    async fn holds(&self, applicant: &Applicant<'_>) -> bool {
        match self {
            Self::All => true,
            Self::SameHost => applicant.address.is_loopback() || applicant.server == Some(applicant.address),
            Self::Network(network, mask) => is_within(applicant.address, *network, *mask),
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

fn is_database(name: &Name, applicant: &Applicant<'_>) -> bool {
    let item = &name.item;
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
    !item.is("replication") && name.matches(applicant.database)
}

fn is_user(name: &Name, applicant: &Applicant<'_>) -> bool {
    match name.item.after('+') {
        Some(role) => applicant.roles.iter().any(|known| known == role),
        None => name.is_keyword("all") || name.matches(applicant.user),
    }
}
