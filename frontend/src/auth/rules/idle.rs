//! Rules that are well-formed but do not do what they say, and why. They are accepted, so that a file written for PostgreSQL can be
//! used, and the administrator is told: in the log, by ALTER SYSTEM and in `pg_hba_file_rules`.

use super::{
    super::AuthMode,
    rule::{Address, Certificate, Kind, Method, Rule},
};

/// Rules that are looked at for one that shadows a later one. Each is compared with all that follow.
const SHADOWING_MAX: usize = 1000;

/// What a node was started with, as far as rules depend on it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Setup {
    pub(crate) mode: AuthMode,
    pub(crate) has_tls: bool,
    pub(crate) has_client_ca: bool,
}

/// Why a rule, which follows the `earlier` ones, is not applied as it is written.
pub(super) fn reason(rule: &Rule, earlier: &[Rule], setup: Setup) -> Option<String> {
    let reason = match rule.kind {
        _ if setup.mode == AuthMode::Trust => "not applied: the node runs with --auth trust, which admits every client",
        _ if rule.is_commented => "not applied: the comment above it ends with a backslash, and so goes on",
        Kind::Local => "not applied: the Unix-domain socket admits the owner of the data directory and nobody else",
        Kind::Gss => "not applied: there is no GSSAPI encryption",
        Kind::Encrypted if !setup.has_tls => "not applied: the node runs without --tls-cert",
        _ if rule.databases.iter().any(|name| name.is_keyword("replication")) => {
            "not applied to \"replication\", which means physical replication; logical replication connects to a database"
        }
        _ if matches!(&rule.address, Address::Name(name) if !is_host_name(name)) => {
            "not applied: the address is neither an IP address nor a host name"
        }
        _ if earlier.iter().take(SHADOWING_MAX).any(|earlier| shadows(earlier, rule)) => {
            "not applied: an earlier rule matches all of its clients"
        }
        _ if rule.method == Method::Reject => return None,
        _ if rule.certificate != Certificate::Nothing && !setup.has_client_ca => {
            "admits nobody: the node runs without --tls-client-ca"
        }
        _ if rule.method == Method::Trust && setup.mode == AuthMode::Password => {
            "its clients need a password all the same: the node runs with --auth password"
        }
        _ => return None,
    };
    Some(reason.to_owned())
}

fn is_host_name(name: &str) -> bool {
    name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'))
        && name.chars().any(|c| c.is_ascii_alphabetic())
}

/// Whether the first rule surely matches every client that the second one does.
fn shadows(first: &Rule, second: &Rule) -> bool {
    let has_names = [(&first.databases, &second.databases), (&first.users, &second.users)]
        .iter()
        .all(|(these, those)| those.iter().all(|that| these.iter().any(|this| this.includes(that))));
    !first.is_commented
        && (matches!(first.kind, Kind::Host | Kind::NotGss) || first.kind == second.kind)
        && has_names
        && first.address.includes(&second.address)
}
