//! The closed loop: each connection runs one transaction after another.

use std::{sync::Arc, time::Duration};

use client::{ClientError, Target};
use futures::future::try_join_all;
use rand::{SeedableRng, rngs::SmallRng};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, sleep_until},
};

use crate::{Error, Report, Workload, report::Tally, session::Session};

/// Attempts of a transaction that keeps losing conflicts. Beyond that it is starving, and counts as a failure.
const ATTEMPTS_MAX: usize = 100;
/// Attempts to connect again, and the pause between them: together longer than a failover or a restart takes.
const RECONNECTS_MAX: usize = 60;
const RECONNECT_PAUSE: Duration = Duration::from_millis(500);

struct Worker {
    workload: Workload,
    targets: Arc<[Target]>,
    number: u32,
    session: Session,
    tally: Tally,
}

pub(crate) async fn run(workload: Workload, targets: &[Target], duration: Option<Duration>) -> Result<Report, Error> {
    let sessions = try_join_all((0..workload.concurrency).map(|turn| Session::open(&workload, targets, turn))).await?;
    let (names, targets, began) = (workload.script().transactions, Arc::<[Target]>::from(targets), Instant::now());
    let (mut workers, mut tallies) = (JoinSet::new(), Vec::new());
    for (number, session) in (0..).zip(sessions) {
        let worker =
            Worker { workload, targets: Arc::clone(&targets), number, session, tally: Tally::new(names.len()) };
        workers.spawn(worker.run(began, duration));
    }
    while let Some(ended) = workers.join_next().await {
        tallies.push(ended.expect("a worker does not panic")?);
    }
    Ok(Report::new(names, &tallies, began.elapsed().max(duration.unwrap_or_default())))
}

impl Worker {
    async fn run(mut self, began: Instant, duration: Option<Duration>) -> Result<Tally, Error> {
        let gap = self.workload.rate.map_or(Duration::ZERO, |rate| Duration::from_secs(1) / rate);
        let mut next = began + gap * self.number;
        while duration.is_none_or(|duration| next < began + duration) {
            if next > Instant::now() {
                sleep_until(next).await;
            }
            match self.transact().await {
                Err(error) if is_lost(&error) => {
                    self.tally.failures += 1;
                    self.reconnect().await?;
                }
                other => other?,
            }
            next = (next + gap * self.workload.concurrency).max(Instant::now());
        }
        Ok(self.tally)
    }

    async fn transact(&mut self) -> Result<(), Error> {
        let (seed, began) = (rand::random(), Instant::now());
        for _ in 0..ATTEMPTS_MAX {
            match self.workload.transact(&mut self.session, self.number, &mut SmallRng::seed_from_u64(seed)).await {
                Err(Error::Client(ClientError::Server(error))) if matches!(&*error.state, "40001" | "40P01") => {
                    self.tally.retries += 1;
                    self.session.script("ROLLBACK").await?;
                }
                outcome => return outcome.map(|kind| self.tally.record(kind, began.elapsed())),
            }
        }
        self.tally.failures += 1;
        Ok(())
    }

    async fn reconnect(&mut self) -> Result<(), Error> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            match Session::open(&self.workload, &self.targets, self.number).await {
                Err(error) if is_lost(&error) && attempts < RECONNECTS_MAX => sleep(RECONNECT_PAUSE).await,
                opened => return opened.map(|session| self.session = session),
            }
        }
    }
}

/// Whether a server, or a part of its cluster, has gone away. The transaction may have committed, so it is not repeated.
fn is_lost(error: &Error) -> bool {
    match error {
        Error::Client(ClientError::Io(_) | ClientError::Connection(_)) => true,
        Error::Client(ClientError::Server(error)) => {
            ["08", "57P", "40003"].iter().any(|class| error.state.starts_with(class))
        }
        _ => false,
    }
}
