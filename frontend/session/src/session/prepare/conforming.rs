//! Statements of clients that write strings as before `standard_conforming_strings`.

use sql_error::{Notice, Severity, SqlResult};

use crate::session::Session;

impl Session {
    /// What a client has sent, if it has escapes in plain strings, written so that only `E'…'` has them.
    pub(crate) fn conforming(&mut self, sql: &str) -> SqlResult<Option<String>> {
        let (has_escapes, warns) = {
            let settings = self.state.host.settings.lock();
            (settings.effective().has_escapes, settings.effective().warns_of_escapes)
        };
        if !has_escapes || !sql.contains(['\\', '&']) {
            return Ok(None);
        }
        let (text, warnings) = parser::conforming_text(sql)?;
        if warns {
            let warning = |message| Notice { severity: Severity::Warning, message };
            self.notices.extend(warnings.into_iter().map(warning));
        }
        Ok(Some(text))
    }
}
