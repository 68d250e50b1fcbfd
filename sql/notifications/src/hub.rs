//! From the queue to the sessions of this node that listen, and news of it to other nodes.

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use proto::{NodeId, kv::NotificationTail};
use sql_error::SqlResult;
use tokio::{
    sync::{Notify, watch},
    time::{Instant, timeout},
};
use tokio_util::task::AbortOnDropHandle;
use types::Oid;

use crate::{
    Inbox, Notification, Sender,
    inbox::Budget,
    queue::{self, Entry, SLOTS},
    said::Message,
    tail::{ENTRIES_MAX, Tail},
};

/// How long a node with listeners may go without looking, should news not reach it.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Entries read with one request.
const READ_AT_ONCE: u64 = 16;
/// Entries after which a node that sends asks for the tail in the background, so that a commit need not.
const ASK_AFTER: u64 = ENTRIES_MAX / 8;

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
    /// Held while entries are read and given to inboxes.
    turn: tokio::sync::Mutex<()>,
    listeners: Mutex<Listeners>,
    budget: Budget,
    /// An inbox that is behind has become empty.
    wants_refill: Notify,
    tail: Tail,
}

#[derive(Default)]
struct Listeners {
    /// By database and channel.
    by_channel: HashMap<(Oid, Arc<str>), Vec<Listener>, ahash::RandomState>,
    /// Number of the last entry that was given to them.
    seen: u64,
    /// One for each inbox that is behind.
    behind: Vec<Listener>,
}

#[derive(Clone)]
struct Listener {
    inbox: Weak<Inbox>,
    /// Process id of its session.
    pid: i32,
    /// It gets what comes behind this number.
    since: u64,
}

impl Listener {
    fn has(&self, inbox: &Arc<Inbox>) -> bool {
        std::ptr::eq(self.inbox.as_ptr(), Arc::as_ptr(inbox))
    }
}

impl Hub {
    pub fn new(client: kv::Client) -> Self {
        let (turn, listeners, budget, wants_refill, tail) = Default::default();
        let shared = Arc::new(Shared { client, turn, listeners, budget, wants_refill, tail });
        Self { shared, committed: watch::Sender::default(), reading: OnceLock::new(), announcing: OnceLock::new() }
    }

    /// Gives the inbox of the session `pid` what is committed from now on.
    pub async fn listen(&self, database: Oid, channels: &[Arc<str>], inbox: &Arc<Inbox>, pid: i32) -> SqlResult<()> {
        self.reading.get_or_init(|| {
            let shared = Arc::clone(&self.shared);
            AbortOnDropHandle::new(tokio::spawn(async move {
                tokio::join!(shared.keep_reading(), shared.keep_refilling());
            }))
        });
        let _turn = self.shared.turn.lock().await;
        let since = queue::newest(&self.shared.client).await?;
        let mut listeners = self.shared.listeners.lock();
        if listeners.by_channel.is_empty() {
            listeners.seen = since;
        }
        for channel in channels {
            let listener = Listener { inbox: Arc::downgrade(inbox), pid, since };
            listeners.by_channel.entry((database, Arc::clone(channel))).or_default().push(listener);
        }
        Ok(())
    }

    /// Gives an inbox no more of a channel.
    pub fn unlisten(&self, database: Oid, channel: &Arc<str>, inbox: &Arc<Inbox>) {
        let mut listeners = self.shared.listeners.lock();
        let place = (database, Arc::clone(channel));
        let Some(of_channel) = listeners.by_channel.get_mut(&place) else { return };
        of_channel.retain(|listener| !listener.has(inbox));
        if of_channel.is_empty() {
            listeners.by_channel.remove(&place);
        }
        if inbox.behind().is_some() && !listeners.by_channel.values().flatten().any(|listener| listener.has(inbox)) {
            inbox.refill(&[], None);
            listeners.behind.retain(|listener| !listener.has(inbox));
        }
    }

    /// The next notifications of an inbox, which may have more.
    ///
    /// # Errors
    /// Something was lost, which ends the connection.
    pub fn take(&self, inbox: &Inbox) -> SqlResult<Vec<Notification>> {
        let taken = inbox.take()?;
        if inbox.refill_from().is_some() {
            self.shared.wants_refill.notify_one();
        }
        Ok(taken)
    }

    /// Whether an inbox has more to give of the entries up to `until`, which the first call sets to the newest that this node has read.
    pub fn is_pending(&self, inbox: &Inbox, until: &mut Option<u64>) -> bool {
        inbox.is_pending(until, || self.shared.listeners.lock().seen)
    }

    /// Writes a transaction's notifications, as the last thing before its commit. Answers the number of the last entry. Fails with
    /// 54000 if that would overwrite what a listener has yet to get.
    pub async fn append(&self, txn: &mut kv::Txn, sender: Sender, messages: &[Message]) -> SqlResult<u64> {
        let numbers = queue::append(txn, sender, messages).await?;
        if self.shared.tail.used(*numbers.end()) > ENTRIES_MAX {
            self.shared.ask_for_tail(numbers.start() - 1).await;
            self.shared.tail.check_room(*numbers.end())?;
        }
        Ok(*numbers.end())
    }

    /// A transaction of this process has committed entries up to this number.
    pub fn committed(&self, number: u64) {
        self.announcing.get_or_init(|| {
            let (shared, committed) = (Arc::clone(&self.shared), self.committed.subscribe());
            AbortOnDropHandle::new(tokio::spawn(async move {
                tokio::join!(shared.keep_announcing(committed.clone()), shared.keep_asking(committed));
            }))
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

    /// The oldest entry that a listener of this node has yet to get; `None` without listeners.
    pub fn own_tail(&self) -> Option<NotificationTail> {
        self.shared.own_tail()
    }

    /// What part of the queue is kept for listeners that are behind, on any node.
    pub async fn usage(&self) -> SqlResult<f64> {
        let (newest, tail) = (queue::newest(&self.shared.client).await?, &self.shared.tail);
        self.shared.ask_for_tail(newest).await;
        Ok(if tail.is_held() { tail.used(newest).min(ENTRIES_MAX) as f64 / ENTRIES_MAX as f64 } else { 0.0 })
    }
}

impl Shared {
    /// Tells other nodes of commits; of several meanwhile only the last.
    async fn keep_announcing(&self, mut committed: watch::Receiver<u64>) {
        while committed.changed().await.is_ok() {
            let newest = *committed.borrow_and_update();
            self.client.announce_notified(newest).await;
        }
    }

    async fn keep_asking(&self, mut committed: watch::Receiver<u64>) {
        let mut asked = 0;
        while let Ok(newest) = committed.wait_for(|newest| *newest >= asked + ASK_AFTER).await.map(|newest| *newest) {
            self.ask_for_tail(newest).await;
            asked = newest;
        }
    }

    /// `committed` is the number of an entry that was committed before this call.
    async fn ask_for_tail(&self, committed: u64) {
        let mut answers = self.client.other_notification_tails().await;
        answers.push((NodeId(self.client.node()), self.own_tail()));
        self.tail.learn(committed, &answers, Instant::now());
    }

    fn own_tail(&self) -> Option<NotificationTail> {
        let listeners = self.listeners.lock();
        let tail_of = |listener: &Listener| {
            Some(NotificationTail { number: listener.inbox.upgrade()?.behind()?, pid: listener.pid })
        };
        let unread = NotificationTail { number: listeners.seen + 1, pid: 0 };
        let oldest = listeners.behind.iter().filter_map(tail_of).min_by_key(|tail| tail.number);
        oldest.or((!listeners.by_channel.is_empty()).then_some(unread))
    }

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
        if self.listeners.lock().by_channel.is_empty() {
            return Ok(());
        }
        let newest = queue::newest(&self.client).await?;
        self.deliver(newest).await
    }

    async fn deliver(&self, newest: u64) -> SqlResult<()> {
        let _turn = self.turn.lock().await;
        loop {
            let Some(first) = self.listeners.lock().next_to_read(newest) else { return Ok(()) };
            let last = newest.min(first + READ_AT_ONCE - 1);
            for (entry, number) in queue::read(&self.client, first..=last).await?.into_iter().zip(first..) {
                let mut listeners = self.listeners.lock();
                match entry {
                    Some(entry) => listeners.give(number, entry, &self.budget),
                    None => listeners.lose(),
                }
                listeners.seen = number;
            }
        }
    }

    /// Refills the inboxes that are behind, in turns, as their clients empty them.
    async fn keep_refilling(&self) {
        loop {
            let empty = self.listeners.lock().emptied();
            if empty.is_empty() {
                self.wants_refill.notified().await;
            }
            for inbox in empty {
                if let Err(error) = self.refill(&inbox).await {
                    tracing::debug!(%error, "notifications could not be read and will be tried again");
                    tokio::time::sleep(LOOK_INTERVAL).await;
                }
            }
        }
    }

    async fn refill(&self, inbox: &Arc<Inbox>) -> SqlResult<()> {
        let _turn = self.turn.lock().await;
        let Some(first) = inbox.refill_from() else { return Ok(()) };
        let last = self.listeners.lock().seen.min(first + READ_AT_ONCE - 1);
        let entries = queue::read(&self.client, first..=last).await?;
        let listeners = self.listeners.lock();
        // Its session may have stopped listening meanwhile.
        if inbox.behind() != Some(first) {
            return Ok(());
        }
        let mut found = Vec::new();
        for (entry, number) in entries.into_iter().zip(first..) {
            let Some(Entry { database, notifications }) = entry else {
                inbox.lose();
                return Ok(());
            };
            let is_heard = |notification: &Notification| {
                let of_channel = listeners.by_channel.get(&(database, Arc::clone(&notification.channel)));
                of_channel.into_iter().flatten().any(|listener| listener.has(inbox) && number > listener.since)
            };
            found.extend(notifications.into_iter().filter(is_heard).map(|one| self.budget.hold(number, one)));
        }
        inbox.refill(&found, (last < listeners.seen).then_some(last + 1));
        Ok(())
    }
}

impl Listeners {
    /// The number of the next entry that they are to get, if that is not above `newest`.
    fn next_to_read(&mut self, newest: u64) -> Option<u64> {
        if self.by_channel.is_empty() {
            return None;
        }
        if newest.saturating_sub(self.seen) > SLOTS {
            self.lose();
            self.seen = newest;
        }
        (self.seen < newest).then_some(self.seen + 1)
    }

    fn give(&mut self, number: u64, entry: Entry, budget: &Budget) {
        for notification in entry.notifications {
            let place = (entry.database, Arc::clone(&notification.channel));
            let Some(of_channel) = self.by_channel.get_mut(&place) else { continue };
            let held = budget.hold(number, notification);
            of_channel.retain(|listener| {
                let Some(inbox) = listener.inbox.upgrade() else { return false };
                if number > listener.since && inbox.put(&held) {
                    self.behind.retain(|known| known.inbox.strong_count() > 0 && !known.has(&inbox));
                    self.behind.push(listener.clone());
                }
                true
            });
            if of_channel.is_empty() {
                self.by_channel.remove(&place);
            }
        }
    }

    /// The inboxes that are behind and have nothing in memory. Those that have caught up are forgotten.
    fn emptied(&mut self) -> Vec<Arc<Inbox>> {
        self.behind.retain(|listener| listener.inbox.upgrade().is_some_and(|inbox| inbox.behind().is_some()));
        let inboxes = self.behind.iter().filter_map(|listener| listener.inbox.upgrade());
        inboxes.filter(|inbox| inbox.refill_from().is_some()).collect()
    }

    /// Entries were overwritten before this node read them: whoever listens must know.
    fn lose(&self) {
        for listener in self.by_channel.values().flatten() {
            listener.inbox.upgrade().inspect(|inbox| inbox.lose());
        }
    }
}
