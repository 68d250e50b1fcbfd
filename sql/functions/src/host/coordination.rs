//! The part of [`Host`](super::Host) for coordination.

use sql_error::SqlResult;

/// How sessions coordinate: advisory locks and notifications.
pub trait Coordination {
    /// Takes an advisory lock until the end of the session or transaction. Answers whether it was taken, which is
    /// always so with `wait`.
    fn advisory_lock(&self, lock: AdvisoryLock, transaction: bool, wait: bool) -> SqlResult<bool> {
        let _ = (lock, transaction, wait);
        Err(sql_error::SqlError::unsupported("advisory locking"))
    }
    /// Releases an advisory lock of the session, or all of them. Answers whether it was held.
    fn advisory_unlock(&self, lock: Option<AdvisoryLock>) -> SqlResult<bool> {
        let _ = lock;
        Err(sql_error::SqlError::unsupported("advisory locking"))
    }
    /// Tells whoever listens to a channel, once the transaction has committed (`pg_notify`).
    fn notify(&self, channel: &str, payload: &str) -> SqlResult<()> {
        let _ = (channel, payload);
        Err(sql_error::SqlError::unsupported("NOTIFY"))
    }
    /// Channels that the session listens to.
    fn listening(&self) -> Vec<String> {
        Vec::new()
    }
    /// What part of the room for notifications is taken by those that this node has yet to deliver.
    fn notification_queue_usage(&self) -> SqlResult<f64> {
        Ok(0.0)
    }
}

/// What an advisory lock locks, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AdvisoryLock {
    /// The key.
    pub key: i64,
    /// The key is made of two integers; such keys are apart from single ones.
    pub pair: bool,
    /// Others may share it.
    pub shared: bool,
}
