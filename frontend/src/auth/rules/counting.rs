//! What `pg_hba_file_rules` shows: the rules of the file and the cluster or, where there are none, what counts instead.

use std::sync::Arc;

use settings::{AccessFile, FileRule};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{
    super::AuthMode,
    RuleFile, each_rule,
    idle::{self, Setup},
    parse,
    rule::Rule,
};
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

impl CountingRules {
    fn setup(&self) -> Setup {
        let has_client_ca = self.tls.as_ref().is_some_and(Tls::has_authorities);
        Setup { mode: self.mode, has_tls: self.tls.is_some(), has_client_ca }
    }

    /// The line and the reason of each rule, from the one at `first` on, that is not applied as it is written.
    fn idle(&self, rules: &[Rule], first: usize) -> Vec<(i32, String)> {
        let reason = |at: usize| Some((rules[at].line, idle::reason(&rules[at], &rules[..at], self.setup())?));
        (first..rules.len()).filter_map(reason).collect()
    }

    /// Warns of those in the file.
    pub(crate) fn log_idle(&self) {
        for (line, reason) in self.idle(&self.file.loaded(), 0) {
            tracing::warn!(file = %self.file.path.display(), line, reason, "an access rule does not do what it says");
        }
    }
}

impl AccessFile for CountingRules {
    fn rules(&self, of_cluster: Option<&str>, has_passwords: bool) -> SqlResult<Vec<FileRule>> {
        let own = self.file.text()?;
        if own.is_none() && of_cluster.is_none() {
            return Ok(without_file(self.mode, has_passwords));
        }
        let (mut earlier, mut rows) = (Vec::new(), Vec::new());
        for (text, is_file) in [(own.as_deref(), true), (of_cluster, false)] {
            for rule in each_rule(text.unwrap_or_default()) {
                let row = match &rule {
                    Ok(rule) => FileRule { error: idle::reason(rule, &earlier, self.setup()), ..rule.shown() },
                    Err((line, error)) => {
                        FileRule { line: Some(*line), error: Some(error.clone()), ..FileRule::default() }
                    }
                };
                rows.push(FileRule { line: row.line.filter(|_| is_file), ..row });
                earlier.extend(rule);
            }
        }
        Ok(rows)
    }

    fn check(&self, rules: &str) -> SqlResult<Vec<String>> {
        let placed = |(line, message): (i32, String)| format!("in line {line} of the access rules: {message}");
        let rules = parse(rules).map_err(|mistake| SqlError::new(SqlState::InvalidParameterValue, placed(mistake)))?;
        let own = self.file.loaded();
        Ok(self.idle(&[&*own, &*rules].concat(), own.len()).into_iter().map(placed).collect())
    }

    fn trusts_until_first_password(&self) -> bool {
        self.mode == AuthMode::Auto && !self.file.is_used()
    }

    fn reload(&self) {
        self.file.reload();
        self.log_idle();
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
