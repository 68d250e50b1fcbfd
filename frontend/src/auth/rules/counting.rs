//! What `pg_hba_file_rules` shows: the rules of the file and the cluster or, where there are none, what counts instead.

use std::sync::Arc;

use proto::{SqlError, SqlResult, SqlState};
use settings::{AccessFile, FileRule};

use super::{super::AuthMode, RuleFile, parse, shown};
use crate::Tls;

/// The addresses of the server's own machine, with their masks.
const LOOPBACK: [(&str, &str); 2] = [("127.0.0.0", "255.0.0.0"), ("::1", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff")];

/// The rules' file beside what the server was told.
pub(crate) struct CountingRules {
    pub(crate) file: Arc<RuleFile>,
    pub(crate) mode: AuthMode,
    /// Read again together with the rules.
    pub(crate) tls: Option<Tls>,
}

impl AccessFile for CountingRules {
    fn rules(&self, of_cluster: Option<&str>, has_passwords: bool) -> SqlResult<Vec<FileRule>> {
        let of_cluster = of_cluster.map(|text| shown(text).map(|rule| FileRule { line: None, ..rule }).collect());
        let all = self.file.shown()?.into_iter().chain(of_cluster).reduce(|first, second| [first, second].concat());
        Ok(all.unwrap_or_else(|| without_file(self.mode, has_passwords)))
    }

    fn check(&self, rules: &str) -> SqlResult<()> {
        parse(rules).map(drop).map_err(|(line, message)| {
            SqlError::new(SqlState::InvalidParameterValue, format!("in line {line} of the access rules: {message}"))
        })
    }

    fn trusts_until_first_password(&self) -> bool {
        self.mode == AuthMode::Auto && !self.file.is_used()
    }

    fn reload(&self) {
        self.file.reload();
        self.tls.iter().for_each(Tls::reload);
    }
}

/// What [`AuthMode`] does, as rules.
fn without_file(mode: AuthMode, has_passwords: bool) -> Vec<FileRule> {
    match mode {
        AuthMode::Trust => vec![rule("all", None, "trust")],
        AuthMode::Auto if !has_passwords => {
            LOOPBACK.iter().map(|(address, mask)| rule(address, Some(mask), "trust")).collect()
        }
        AuthMode::Auto | AuthMode::Password => vec![rule("all", None, "scram-sha-256")],
    }
}

/// A rule for everybody at an address. It stands in no line.
fn rule(address: &str, mask: Option<&str>, method: &str) -> FileRule {
    let all = || Some(vec!["all".to_owned()]);
    FileRule {
        line: None,
        kind: Some("host".to_owned()),
        databases: all(),
        users: all(),
        address: Some(address.to_owned()),
        netmask: mask.map(str::to_owned),
        method: Some(method.to_owned()),
        options: None,
        error: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_file_the_machine_itself_is_trusted_until_there_are_passwords() {
        let methods = |mode, has_passwords| {
            let rules = without_file(mode, has_passwords);
            rules.into_iter().map(|rule| (rule.address, rule.method)).collect::<Vec<_>>()
        };
        let rule = |address: &str, method: &str| (Some(address.to_owned()), Some(method.to_owned()));
        assert_eq!(methods(AuthMode::Auto, false), [rule("127.0.0.0", "trust"), rule("::1", "trust")]);
        assert_eq!(methods(AuthMode::Auto, true), [rule("all", "scram-sha-256")]);
        assert_eq!(methods(AuthMode::Trust, true), [rule("all", "trust")]);
    }
}
