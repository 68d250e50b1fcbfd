//! Host-based access rules: who may connect from where, and how clients prove who they are. The file is PostgreSQL's
//! `pg_hba.conf`, in the data directory. Behind its rules come those that were set for the cluster (`hba_rules`); without
//! either [`AuthMode`](super::AuthMode) decides.
//!
//! # Invariants
//! * The first rule that fits a client decides; none is a refusal.
//! * A file with a mistake is not used: the server does not start with it, and a reload leaves the rules as they were.
//! * A rule that is accepted is applied, or [`idle`] says why not.

mod counting;
mod idle;
mod line;
mod rule;

use std::{
    io,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::RwLock;
use sql_error::{SqlError, SqlResult, SqlState};

pub(crate) use self::{counting::CountingRules, rule::Method};
use self::{line::lines, rule::Rule};

/// The rules' file could be anything; more than this is not read.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// Why rules cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum RulesError {
    /// The file cannot be read.
    #[error("could not read \"{}\": {source}", file.display())]
    Read {
        /// Which.
        file: PathBuf,
        /// Why.
        #[source]
        source: io::Error,
    },
    /// A rule makes no sense.
    #[error("in line {line} of \"{}\": {message}", file.display())]
    Rule {
        /// Which file.
        file: PathBuf,
        /// The line that the rule begins in.
        line: i32,
        /// Why.
        message: String,
    },
}

/// The rules' file and what was read of it last.
#[derive(Debug)]
pub struct RuleFile {
    path: PathBuf,
    /// The operator has named it, so its absence is a mistake that must not let everybody in.
    is_required: bool,
    rules: RwLock<Option<Arc<[Rule]>>>,
}

/// Somebody who wants to connect.
pub(crate) struct Applicant<'a> {
    pub(crate) address: IpAddr,
    /// The address that it has connected to.
    pub(crate) server: Option<IpAddr>,
    pub(crate) encrypted: bool,
    pub(crate) user: &'a str,
    pub(crate) database: &'a str,
    /// The common name of its certificate, if it has shown one that is good.
    pub(crate) certified: Option<&'a str>,
    /// The user and every role that it is a member of.
    pub(crate) roles: &'a [String],
}

impl RuleFile {
    /// Reads the rules, if there is such a file.
    pub fn open(path: &Path) -> Result<Self, RulesError> {
        let rules = RwLock::new(read(path, false)?);
        Ok(Self { path: path.to_owned(), is_required: false, rules })
    }

    /// Reads the rules of a file that must exist, now and at each reload.
    pub fn open_required(path: &Path) -> Result<Self, RulesError> {
        let rules = RwLock::new(read(path, true)?);
        Ok(Self { path: path.to_owned(), is_required: true, rules })
    }

    /// Whether there are rules.
    pub fn is_used(&self) -> bool {
        self.rules.read().is_some()
    }

    /// The rules that were read last.
    fn loaded(&self) -> Arc<[Rule]> {
        self.rules.read().clone().unwrap_or_default()
    }

    /// How a client has to prove who it is, by these rules and those of the cluster.
    ///
    /// # Errors
    /// 28000 for those whom a rule turns away, or none lets in.
    pub(crate) async fn judge(&self, applicant: &Applicant<'_>, of_cluster: Option<&str>) -> SqlResult<Method> {
        let own = self.loaded();
        // They made sense to the node that set them. Where they do not here, they let nobody in.
        let senseless = |error: &_| tracing::error!(?error, "hba_rules make no sense to this node and let nobody in");
        let of_cluster = of_cluster.and_then(|text| parse(text).inspect_err(senseless).ok()).unwrap_or_default();
        for rule in own.iter().chain(&*of_cluster) {
            if !rule.fits(applicant).await {
                continue;
            }
            return match rule.method {
                Method::Reject => Err(refusal("pg_hba.conf rejects connection", applicant)),
                method => rule.check_certificate(applicant).map(|()| method).map_err(super::refused),
            };
        }
        Err(refusal("no pg_hba.conf entry", applicant))
    }
}

fn refusal(what: &str, applicant: &Applicant<'_>) -> SqlError {
    let Applicant { address, user, database, .. } = applicant;
    let encryption = if applicant.encrypted { "SSL encryption" } else { "no encryption" };
    let message = format!("{what} for host \"{address}\", user \"{user}\", database \"{database}\", {encryption}");
    SqlError::new(SqlState::InvalidAuthorizationSpecification, message)
}

/// The text of the file; `None` if there is none.
fn text(path: &Path, is_required: bool) -> Result<Option<String>, RulesError> {
    let failed = |source| RulesError::Read { file: path.to_owned(), source };
    match std::fs::metadata(path) {
        // A link that leads nowhere is a file that cannot be read: without its rules, the wrong clients might come in.
        Err(error) if error.kind() == io::ErrorKind::NotFound && !path.is_symlink() && !is_required => return Ok(None),
        Ok(metadata) if metadata.len() > FILE_BYTES_MAX => return Err(failed(io::ErrorKind::FileTooLarge.into())),
        _ => {}
    }
    let bytes = std::fs::read(path).map_err(failed)?;
    if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
        return Err(failed(io::Error::other("it begins with the byte order mark of UTF-16; save it as UTF-8")));
    }
    // A comment may be in any encoding. A rule with a replacement character is refused.
    Ok(Some(String::from_utf8_lossy(&bytes).into_owned()))
}

fn read(path: &Path, is_required: bool) -> Result<Option<Arc<[Rule]>>, RulesError> {
    let Some(text) = text(path, is_required)? else { return Ok(None) };
    parse(&text).map(Some).map_err(|(line, message)| RulesError::Rule { file: path.to_owned(), line, message })
}

/// The rules of a text, or the line of its first mistake and what that is.
fn parse(text: &str) -> Result<Arc<[Rule]>, (i32, String)> {
    each_rule(text).collect()
}

/// What stands in a text, line by line: a rule, or the line's number and its mistake. What is commented out has no mistakes.
fn each_rule(text: &str) -> impl Iterator<Item = Result<Rule, (i32, String)>> + use<> {
    lines(text).into_iter().filter_map(|line| {
        let (number, is_commented) = (line.number, line.is_commented);
        Some(Rule::read(line).map_err(|message| (number, message))).filter(|rule| rule.is_ok() || !is_commented)
    })
}

impl RuleFile {
    /// What stands in the file now; `None` if there is no file.
    fn text(&self) -> SqlResult<Option<String>> {
        text(&self.path, self.is_required).map_err(|error| SqlError::new(SqlState::IoError, error.to_string()))
    }

    /// Has the rules count for clients that come from now on, if all of them make sense.
    fn reload(&self) {
        match read(&self.path, self.is_required) {
            Ok(rules) => {
                *self.rules.write() = rules;
                tracing::info!(file = %self.path.display(), "access rules were read again");
            }
            Err(error) => tracing::warn!(%error, "access rules stay as they were"),
        }
    }
}

#[cfg(test)]
mod tests;
