//! LISTEN, UNLISTEN and NOTIFY in a session.

use std::{
    sync::Arc,
    task::{Context, Poll},
};

use notifications::{Notification, Said, Wish};
use plan::Statement;
use results::CommandTag;
use sql_error::{SqlError, SqlResult};

use crate::session::{Block, Session, SessionState, Transaction};

/// What a transaction has said, on the way through its commit.
pub(crate) struct Speech {
    said: Said,
    /// Number of its last notification.
    number: Option<u64>,
    /// Channels that were not listened to before.
    new: Vec<Arc<str>>,
}

impl Session {
    /// Ready when the client is to be told something: never while a transaction is open.
    pub fn poll_notified(&self, context: &mut Context<'_>) -> Poll<()> {
        match self.state.block == Block::None && self.state.txn.is_none() {
            true => self.state.host.inbox.poll_ready(context),
            false => Poll::Pending,
        }
    }

    /// Whether the client is due more notifications before it is told that the session is ready. `until` is `None` at the first
    /// call, and keeps those that are committed meanwhile from prolonging that.
    #[inline]
    pub fn has_notifications(&self, until: &mut Option<u64>) -> bool {
        self.state.block == Block::None
            && self.state.txn.is_none()
            && self.state.engine.notify().is_pending(&self.state.host.inbox, until)
    }

    /// Waits until those can be taken: they may have to be read from the queue first.
    pub fn await_notifications(&self, until: u64) -> impl Future<Output = ()> + use<> {
        let inbox = Arc::clone(&self.state.host.inbox);
        std::future::poll_fn(move |context| inbox.poll_refilled(context, until))
    }

    /// The next notifications that the client is to be told of now.
    ///
    /// # Errors
    /// Something was lost, which ends the connection.
    pub fn take_notifications(&self) -> SqlResult<Vec<Notification>> {
        if self.state.block != Block::None || self.state.txn.is_some() {
            return Ok(Vec::new());
        }
        let waiting = self.state.engine.notify().take(&self.state.host.inbox)?;
        if waiting.is_empty() {
            return Ok(Vec::new());
        }
        let channels = self.state.host.channels.lock();
        Ok(waiting.into_iter().filter(|notification| channels.contains(&notification.channel)).collect())
    }
}

impl SessionState {
    /// Notes what a statement says or wishes to hear.
    pub(crate) fn say(&self, statement: &Statement) -> SqlResult<CommandTag> {
        let wish = |wish: Wish| self.host.said.lock().wishes.push(wish);
        let tag = match statement {
            Statement::Notify { channel, payload } => {
                self.host.said.lock().notify(channel, payload)?;
                "NOTIFY"
            }
            Statement::Listen(channel) => {
                wish(Wish::Listen(Arc::from(channel.as_str())));
                "LISTEN"
            }
            Statement::Unlisten(Some(channel)) => {
                wish(Wish::Unlisten(Arc::from(channel.as_str())));
                "UNLISTEN"
            }
            Statement::Unlisten(None) => {
                wish(Wish::UnlistenAll);
                "UNLISTEN"
            }
            _ => return Err(SqlError::internal("a statement that says nothing")),
        };
        Ok(CommandTag::Named(tag))
    }

    /// Makes notifications part of a transaction that is about to commit. From now on those of others wait for the
    /// session, so that it misses none that is committed after this one.
    #[boxed::future]
    pub(crate) async fn speak(&self, txn: &mut Transaction) -> SqlResult<Option<Speech>> {
        let said = std::mem::take(&mut *self.host.said.lock());

        let mut new: Vec<Arc<str>> = Vec::new();
        for wish in &said.wishes {
            if let Wish::Listen(channel) = wish
                && !new.contains(channel)
                && !self.host.channels.lock().contains(channel)
            {
                new.push(Arc::clone(channel));
            }
        }
        if !new.is_empty() {
            self.engine.notify().listen(self.database, &new, &self.host.inbox, self.process_id()).await?;
        }
        let mut speech = Speech { said, number: None, new };
        if let Err(error) = self.write_speech(txn, &mut speech).await {
            self.forget_speech(speech);
            return Err(error);
        }
        Ok(Some(speech))
    }

    async fn write_speech(&self, txn: &mut Transaction, speech: &mut Speech) -> SqlResult<()> {
        let messages = speech.said.messages();
        if messages.is_empty() {
            return Ok(());
        }
        let sender = notifications::Sender { database: self.database, pid: self.process_id() };
        if !txn.kv.is_past() {
            speech.number = Some(self.engine.notify().append(&mut txn.kv, sender, messages).await?);
            return Ok(());
        }
        // Nothing can be written in the past.
        let mut present = self.engine.client().begin(kv::TxnOptions::default());
        speech.number = Some(self.engine.notify().append(&mut present, sender, messages).await?);
        present.commit().await?;
        Ok(())
    }

    /// The commit has failed.
    pub(crate) fn forget_speech(&self, speech: Speech) {
        for channel in &speech.new {
            self.engine.notify().unlisten(self.database, channel, &self.host.inbox);
        }
    }

    /// The commit has succeeded: wishes come true, and whoever listens hears what was said.
    #[boxed::future]
    pub(crate) async fn end_speech(&self, speech: Speech) {
        let mut registered = self.host.channels.lock().clone();
        registered.extend(speech.new);
        let mut channels = self.host.channels.lock().clone();
        for wish in speech.said.wishes {
            match wish {
                Wish::Listen(channel) if !channels.contains(&channel) => channels.push(channel),
                Wish::Listen(_) => {}
                Wish::Unlisten(channel) => channels.retain(|known| *known != channel),
                Wish::UnlistenAll => channels.clear(),
            }
        }
        for channel in registered.iter().filter(|channel| !channels.contains(channel)) {
            self.engine.notify().unlisten(self.database, channel, &self.host.inbox);
        }
        let listens = !channels.is_empty();
        *self.host.channels.lock() = channels;
        let Some(number) = speech.number else { return };
        self.engine.notify().committed(number);
        if listens {
            // What it has said itself it hears before its statement ends.
            self.engine.notify().deliver(number).await;
        }
    }

    /// UNLISTEN * at once.
    pub(crate) fn hear_nothing(&self) {
        for channel in std::mem::take(&mut *self.host.channels.lock()) {
            self.engine.notify().unlisten(self.database, &channel, &self.host.inbox);
        }
    }
}
