//! News of notifications: which is the newest, so that nodes with listeners read what they have not seen.
//!
//! Does not: keep or deliver notifications (the executor does).

use proto::kv;
use tokio::sync::watch;

use crate::Client;

impl Client {
    /// Number of the newest notification that this process has heard of, and of later ones as it hears of them.
    pub fn notified(&self) -> watch::Receiver<u64> {
        self.inner.notified.subscribe()
    }

    /// Takes note of a notification that was committed somewhere.
    pub fn note_notified(&self, newest: u64) {
        let is_news = |known: &mut u64| {
            let is_news = newest > *known;
            *known = newest.max(*known);
            is_news
        };
        self.inner.notified.send_if_modified(is_news);
    }

    /// Tells every node that can be reached of the newest notification.
    #[boxed::future]
    pub async fn announce_notified(&self, newest: u64) {
        self.tell_others(&kv::Header { notified: newest, ..kv::Header::default() }).await;
    }
}
