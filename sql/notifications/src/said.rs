//! What an open transaction says, and to which channels the session will listen.

use std::{collections::HashSet, sync::Arc};

use sql_error::{SqlError, SqlResult, SqlState};

/// Longest name of a channel: that of any name.
const CHANNEL_BYTES_MAX: usize = 63;
/// What is said at once is shorter than this, as in PostgreSQL.
const PAYLOAD_BYTES: usize = 8000;
/// What one transaction may say.
const BYTES_MAX: usize = 64 << 20;

/// A channel and what is said there.
pub(crate) type Message = (Arc<str>, Arc<str>);

/// A change of what the session listens to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wish {
    Listen(Arc<str>),
    Unlisten(Arc<str>),
    UnlistenAll,
}

/// What a transaction has said so far.
#[derive(Debug, Default)]
pub struct Said {
    messages: Vec<Message>,
    /// The same, to find what is said again.
    known: HashSet<Message, ahash::RandomState>,
    bytes: usize,
    pub wishes: Vec<Wish>,
}

/// How much was said at a savepoint.
#[derive(Clone, Copy, Debug, Default)]
pub struct SaidMark {
    messages: usize,
    wishes: usize,
}

impl Said {
    /// NOTIFY. What was said in the same words before is said once.
    pub fn notify(&mut self, channel: &str, payload: &str) -> SqlResult<()> {
        check_channel(channel)?;
        if payload.len() >= PAYLOAD_BYTES {
            return Err(SqlError::new(SqlState::InvalidParameterValue, "payload string too long"));
        }
        let message: Message = (Arc::from(channel), Arc::from(payload));
        let bytes = self.bytes + channel.len() + payload.len() + size_of::<Message>();
        if self.known.contains(&message) {
            return Ok(());
        }
        if bytes > BYTES_MAX {
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, "too many notifications in the NOTIFY queue"));
        }
        self.bytes = bytes;
        self.known.insert(message.clone());
        self.messages.push(message);
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.messages.is_empty() && self.wishes.is_empty()
    }

    pub fn messages(&self) -> &[Message] {
        &self.messages
    }

    pub fn mark(&self) -> SaidMark {
        SaidMark { messages: self.messages.len(), wishes: self.wishes.len() }
    }

    /// Forgets what was said since a savepoint.
    pub fn rollback_to(&mut self, mark: SaidMark) {
        for message in self.messages.drain(mark.messages.min(self.messages.len())..) {
            self.bytes -= message.0.len() + message.1.len() + size_of::<Message>();
            self.known.remove(&message);
        }
        self.wishes.truncate(mark.wishes);
    }
}

fn check_channel(channel: &str) -> SqlResult<()> {
    let message = match channel.len() {
        0 => "channel name cannot be empty",
        1..=CHANNEL_BYTES_MAX => return Ok(()),
        _ => "channel name too long",
    };
    Err(SqlError::new(SqlState::InvalidParameterValue, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(said: &Said) -> Vec<String> {
        said.messages().iter().map(|(channel, payload)| format!("{channel} {payload}")).collect()
    }

    #[test]
    fn what_is_said_twice_is_said_once_and_in_its_first_place() {
        let mut said = Said::default();
        for (channel, payload) in [("a", "1"), ("b", "1"), ("a", "1"), ("a", "2")] {
            said.notify(channel, payload).expect("a short message");
        }
        assert_eq!(words(&said), ["a 1", "b 1", "a 2"]);
    }

    #[test]
    fn a_savepoint_takes_back_what_was_said_since() {
        let mut said = Said::default();
        said.notify("a", "1").expect("a short message");
        let mark = said.mark();
        said.notify("a", "1").expect("a short message");
        said.notify("a", "2").expect("a short message");
        said.wishes.push(Wish::UnlistenAll);
        said.rollback_to(mark);
        assert_eq!((words(&said), said.wishes.len()), (vec!["a 1".to_owned()], 0));
        said.notify("a", "2").expect("a short message");
        assert_eq!(words(&said), ["a 1", "a 2"]);
    }

    #[test]
    fn names_and_words_have_bounds() {
        let mut said = Said::default();
        let message = |result: SqlResult<()>| result.expect_err("out of bounds").message().to_owned();
        assert_eq!(message(said.notify("", "")), "channel name cannot be empty");
        assert_eq!(message(said.notify(&"x".repeat(64), "")), "channel name too long");
        assert_eq!(message(said.notify("x", &"x".repeat(8000))), "payload string too long");
        said.notify(&"x".repeat(63), &"x".repeat(7999)).expect("within bounds");
    }
}
