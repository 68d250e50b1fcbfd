//! Finding damaged files, and rebuilding the volume that has them.
//!
//! The unit of repair is the volume, since a table of the engine and a segment of the log each hold many shards. The scrubber finds
//! damage, or a start or a write fails on it. The meta group is told, and names a successor once it has verified that the other
//! replicas can do without the volume. The process then starts again as that successor, and placement fills it.

mod replacement;
mod scrubber;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
pub(crate) use replacement::{DamageReporter, finish_replacement};
pub(crate) use scrubber::scrub;
use tokio::{sync::Notify, task::JoinSet};
use tokio_util::sync::CancellationToken;

use crate::{InstanceError, StorageConfig, Volume};

/// How long a process that cannot go on waits for a successor, before it ends with its error. The time begins anew whenever the
/// meta group says that it is still verifying the other replicas.
const REPLACEMENT_TIME: Duration = Duration::from_secs(30);

pub(crate) fn is_damage(sqlstate: &str) -> bool {
    sqlstate == "XX001"
}

/// Looks after the node's own volumes until it is stopped or dropped.
pub(crate) struct Integrity {
    config: StorageConfig,
    tasks: Mutex<JoinSet<()>>,
    replaced: CancellationToken,
    has_failed_start: AtomicBool,
    verifying: Arc<Notify>,
}

impl Integrity {
    pub(crate) fn new(config: StorageConfig) -> Self {
        let (tasks, replaced, has_failed_start, verifying) = Default::default();
        Self { config, tasks, replaced, has_failed_start, verifying }
    }

    /// Runs a task until the node stops.
    pub(crate) fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.tasks.lock().spawn(work);
    }

    pub(crate) fn watch(&self, volume: Arc<Volume>) {
        self.spawn(replacement::discard_predecessor(Arc::clone(&volume)));
        self.until_replaced(scrub(volume, self.config.clone(), Arc::clone(&self.verifying)));
    }

    /// Reports the damage, if that is why a volume has not started. Hands the error back.
    pub(crate) fn note_failed_start(&self, reporter: &Option<DamageReporter>, error: InstanceError) -> InstanceError {
        if let (Some(reporter), InstanceError::Volume(cause)) = (reporter, &error)
            && cause.is_damage()
        {
            self.has_failed_start.store(true, Ordering::Relaxed);
            self.until_replaced(reporter.clone().report(
                cause.to_string(),
                self.config.repairs,
                Arc::clone(&self.verifying),
            ));
        }
        error
    }

    fn until_replaced(&self, work: impl Future<Output = ()> + Send + 'static) {
        let replaced = self.replaced.clone();
        self.spawn(async move {
            work.await;
            replaced.cancel();
        });
    }

    /// Whether a replacement may help a start that has failed.
    pub(crate) fn is_worth_waiting(&self) -> bool {
        self.has_failed_start.load(Ordering::Relaxed) || self.replaced.is_cancelled()
    }

    /// Returns once a volume has a successor.
    pub(crate) async fn replaced(&self) {
        self.replaced.cancelled().await;
    }

    /// The same for a while; answers whether one has.
    pub(crate) async fn await_replacement(&self) -> bool {
        if !self.config.repairs {
            return false;
        }
        let progress =
            async { while tokio::time::timeout(REPLACEMENT_TIME, self.verifying.notified()).await.is_ok() {} };
        tokio::select! {
            () = self.replaced() => true,
            () = progress => false,
        }
    }

    pub(crate) fn stop(&self) {
        self.tasks.lock().abort_all();
    }
}
