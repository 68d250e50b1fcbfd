//! Parameters whose values tell of the server's files and defences: for superusers and members of `pg_read_all_settings`.

use sql_error::{SqlError, SqlResult, SqlState};

use super::{PredefinedRole, Rights};

/// Those that PostgreSQL keeps from others, and `hba_rules`.
const RESTRICTED: [&str; 17] = [
    "data_directory",
    "dynamic_library_path",
    "hba_file",
    "hba_rules",
    "jit_provider",
    "log_directory",
    "log_filename",
    "primary_conninfo",
    "session_preload_libraries",
    "shared_preload_libraries",
    "ssl_ciphers",
    "ssl_dh_params_file",
    "ssl_ecdh_curve",
    "ssl_max_protocol_version",
    "ssl_min_protocol_version",
    "ssl_passphrase_command",
    "unix_socket_directories",
];

/// Whether not everybody may read a parameter.
pub fn is_restricted_setting(name: &str) -> bool {
    RESTRICTED.iter().any(|restricted| restricted.eq_ignore_ascii_case(name))
}

impl Rights<'_> {
    /// Whether the role may read a parameter.
    pub fn reads_setting(&self, name: &str) -> bool {
        !is_restricted_setting(name) || self.has_role(PredefinedRole::READ_ALL_SETTINGS)
    }

    /// 42501 unless the role may read a parameter.
    pub fn check_reads_setting(&self, name: &str) -> SqlResult<()> {
        if self.reads_setting(name) {
            return Ok(());
        }
        let message = format!("must be superuser or have privileges of pg_read_all_settings to examine \"{name}\"");
        Err(SqlError::new(SqlState::InsufficientPrivilege, message))
    }
}
