//! From the queue to the sessions of this node that listen, and news of it to other nodes.

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use sql_error::SqlResult;
use tokio::{sync::watch, time::timeout};
use tokio_util::task::AbortOnDropHandle;
use types::Oid;

use crate::{
    Inbox,
    queue::{self, Entry, SLOTS},
};

/// How long a node with listeners may go without looking, should news not reach it.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Entries read with one request.
const READ_AT_ONCE: u64 = 16;

/// Notifications of a process.
pub struct Hub {
    shared: Arc<Shared>,
    /// Number of the newest entry that this process has committed.
    committed: watch::Sender<u64>,
    reading: OnceLock<AbortOnDropHandle<()>>,
    announcing: OnceLock<AbortOnDropHandle<()>>,
}

struct Shared {
    client: kv::Client,
    /// Number of the last entry that was given to those who listen; held while more are read.
    seen: tokio::sync::Mutex<u64>,
    listeners: Mutex<Listeners>,
}

/// Who listens, by database and channel.
type Listeners = HashMap<(Oid, Arc<str>), Vec<Listener>, ahash::RandomState>;

struct Listener {
    inbox: Weak<Inbox>,
    /// It gets what comes behind this number.
    since: u64,
}

impl Hub {
    pub fn new(client: kv::Client) -> Self {
        let (seen, listeners) = Default::default();
        let shared = Arc::new(Shared { client, seen, listeners });
        Self { shared, committed: watch::Sender::default(), reading: OnceLock::new(), announcing: OnceLock::new() }
    }

    /// Gives an inbox what is committed from now on.
    pub async fn listen(&self, database: Oid, channels: &[Arc<str>], inbox: &Arc<Inbox>) -> SqlResult<()> {
        self.reading.get_or_init(|| {
            let shared = Arc::clone(&self.shared);
            AbortOnDropHandle::new(tokio::spawn(async move { shared.keep_reading().await }))
        });
        let mut seen = self.shared.seen.lock().await;
        let since = queue::newest(&self.shared.client).await?;
        let mut listeners = self.shared.listeners.lock();
        if listeners.is_empty() {
            *seen = since;
        }
        for channel in channels {
            let listener = Listener { inbox: Arc::downgrade(inbox), since };
            listeners.entry((database, Arc::clone(channel))).or_default().push(listener);
        }
        Ok(())
    }

    /// Gives an inbox no more of a channel.
    pub fn unlisten(&self, database: Oid, channel: &Arc<str>, inbox: &Arc<Inbox>) {
        let mut listeners = self.shared.listeners.lock();
        let place = (database, Arc::clone(channel));
        let Some(of_channel) = listeners.get_mut(&place) else { return };
        of_channel.retain(|listener| !std::ptr::eq(listener.inbox.as_ptr(), Arc::as_ptr(inbox)));
        if of_channel.is_empty() {
            listeners.remove(&place);
        }
    }

    /// A transaction of this process has committed entries up to this number.
    pub fn committed(&self, number: u64) {
        self.announcing.get_or_init(|| {
            let (client, committed) = (self.shared.client.clone(), self.committed.subscribe());
            AbortOnDropHandle::new(tokio::spawn(keep_announcing(client, committed)))
        });
        self.shared.client.note_notified(number);
        self.committed.send_if_modified(|known| number > std::mem::replace(known, number.max(*known)));
    }

    /// Gives everybody what was committed up to a number.
    pub async fn deliver(&self, number: u64) {
        if let Err(error) = self.shared.deliver(number).await {
            tracing::debug!(%error, "notifications could not be read and will be tried again");
        }
    }

    /// What part of the room is taken by entries that are not delivered here yet.
    pub fn usage(&self) -> f64 {
        if self.shared.listeners.lock().is_empty() {
            return 0.0;
        }
        let newest = *self.shared.client.notified().borrow();
        let waiting = self.shared.seen.try_lock().map_or(0, |seen| newest.saturating_sub(*seen));
        waiting.min(SLOTS) as f64 / SLOTS as f64
    }
}

/// Tells other nodes of commits; of several meanwhile only the last.
async fn keep_announcing(client: kv::Client, mut committed: watch::Receiver<u64>) {
    while committed.changed().await.is_ok() {
        let newest = *committed.borrow_and_update();
        client.announce_notified(newest).await;
    }
}

impl Shared {
    async fn keep_reading(&self) {
        let mut notified = self.client.notified();
        loop {
            let read = match timeout(LOOK_INTERVAL, notified.changed()).await {
                Ok(Ok(())) => {
                    let newest = *notified.borrow_and_update();
                    self.deliver(newest).await
                }
                Ok(Err(_)) => return,
                Err(_) => self.look().await,
            };
            if let Err(error) = read {
                tracing::debug!(%error, "notifications could not be read and will be tried again");
            }
        }
    }

    /// Reads what news have not told of.
    async fn look(&self) -> SqlResult<()> {
        if self.listeners.lock().is_empty() {
            return Ok(());
        }
        let newest = queue::newest(&self.client).await?;
        self.deliver(newest).await
    }

    async fn deliver(&self, newest: u64) -> SqlResult<()> {
        let mut seen = self.seen.lock().await;
        if self.listeners.lock().is_empty() {
            return Ok(());
        }
        if newest.saturating_sub(*seen) > SLOTS {
            self.lose();
            *seen = newest;
        }
        while *seen < newest {
            let last = newest.min(*seen + READ_AT_ONCE);
            for entry in queue::read(&self.client, *seen + 1..=last).await? {
                *seen += 1;
                match entry {
                    Some(entry) => self.give(*seen, &entry),
                    None => self.lose(),
                }
            }
        }
        Ok(())
    }

    fn give(&self, number: u64, entry: &Entry) {
        let mut listeners = self.listeners.lock();
        for notification in &entry.notifications {
            let place = (entry.database, Arc::clone(&notification.channel));
            let Some(of_channel) = listeners.get_mut(&place) else { continue };
            of_channel.retain(|listener| {
                let inbox = listener.inbox.upgrade();
                if let Some(inbox) = inbox.as_ref().filter(|_| number > listener.since) {
                    inbox.put(notification.clone());
                }
                inbox.is_some()
            });
            if of_channel.is_empty() {
                listeners.remove(&place);
            }
        }
    }

    /// Entries were overwritten before this node read them: whoever listens must know.
    fn lose(&self) {
        for listener in self.listeners.lock().values().flatten() {
            listener.inbox.upgrade().inspect(|inbox| inbox.lose());
        }
    }
}
