//! What a session has to know of clients whose text is not in UTF-8; the frontend converts it.

use sql_error::{Notice, SqlResult};

use crate::session::{Session, SessionState};

impl Session {
    /// Has the client's text be in the encoding that a command has just set.
    pub fn follow_encoding(&mut self) {
        self.state.format.encoding = self.state.host.settings.lock().effective().format.encoding;
    }
}

impl SessionState {
    /// 22P05 for a notice whose text the client's encoding does not have, if the client is to be told.
    pub(crate) fn check_sayable(&self, notice: &Notice) -> SqlResult<()> {
        if self.format.encoding.is_text() {
            return Ok(());
        }
        let least = self.host.settings.lock().effective().min_notice;
        let is_sent = least.is_some_and(|least| notice.severity >= least);
        if is_sent { self.format.encoding.encode(notice.message.message()).map(drop) } else { Ok(()) }
    }
}
