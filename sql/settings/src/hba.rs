//! The file of host-based access rules, as sessions see it. Whoever lets clients in knows what the rules mean.

use sql_error::SqlResult;

/// The rules' file.
pub trait AccessFile: Send + Sync {
    /// What stands in it now, line by line, and then in the rules of the cluster. Without either, what counts instead, which
    /// depends on whether any role has a password.
    ///
    /// # Errors
    /// It cannot be read.
    fn rules(&self, of_cluster: Option<&str>, has_passwords: bool) -> SqlResult<Vec<FileRule>>;

    /// Whether a text could stand in it. Answers a warning for each rule that would not be applied as it is written.
    ///
    /// # Errors
    /// 22023, with the line and what is wrong there.
    fn check(&self, rules: &str) -> SqlResult<Vec<String>>;

    /// Whether, without rules of the cluster, clients are trusted only for as long as no role has a password.
    fn trusts_until_first_password(&self) -> bool;

    /// Has its rules, and the server's certificates, count for clients that come from now on, if they make sense.
    fn reload(&self);
}

/// One of its lines as `pg_hba_file_rules` shows it: with a mistake, or with everything else.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileRule {
    /// Number of the line; `None` for what stands in no file.
    pub line: Option<i32>,
    /// Kind of connection.
    pub kind: Option<String>,
    /// Databases.
    pub databases: Option<Vec<String>>,
    /// Roles.
    pub users: Option<Vec<String>>,
    /// Where the client is.
    pub address: Option<String>,
    /// Mask of that, if it is a network.
    pub netmask: Option<String>,
    /// How the client proves who it is.
    pub method: Option<String>,
    /// What else it asks for, each as `name=value`.
    pub options: Option<Vec<String>>,
    /// What is wrong with it, or why it is not applied.
    pub error: Option<String>,
}
