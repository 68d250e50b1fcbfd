//! What goes wrong and when: a schedule from a seed, and the one who carries it out.

use std::{fmt, io, ops::RangeInclusive, pin::pin, sync::Arc, time::Duration};

use parking_lot::Mutex;
use rand::{
    RngExt, SeedableRng,
    rngs::StdRng,
    seq::{IndexedRandom, SliceRandom},
};

use crate::{
    cluster::{Cluster, ClusterError},
    history::Micros,
    network::Impairment,
    replacement, unsynced,
};

/// Free space that a full disk keeps.
const LEFT_BYTES: u64 = 64 << 10;
/// Name of the file that fills a disk.
const BALLAST: &str = "ballast";
/// Tries to fill a disk that somebody else writes to.
const FILLS_MAX: u32 = 100;
/// Between two looks for nodes that have ended late.
const REVIVED_EVERY: Duration = Duration::from_secs(1);
/// Milliseconds that a packet is delayed by: together with as much jitter, and there and back, as long as nodes promise to
/// follow each other for.
const DELAY_MS: RangeInclusive<u64> = 1..=250;
/// Percent of packets that are lost, or held back. TCP gets on with all of them, and hardly with the most.
const SHARE: RangeInclusive<u32> = 1..=30;
/// Milliseconds that others have to pass a packet.
const BACK_MS: RangeInclusive<u64> = 1..=30;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Fault {
    /// The process ends at once and starts again
    Kill,
    /// Every process ends at once, and all start again
    KillAll,
    /// The process ends in order and starts again
    Term,
    /// The process stands still for a while
    Pause,
    /// A minority of the nodes and the others hear nothing of each other
    Partition,
    /// A node hears nothing of the others, which hear it, or the other way round
    OneWay,
    /// Two nodes hear nothing of each other, and the others hear both
    Partial,
    /// The disk is full
    DiskFull,
    /// Any number of nodes, or all, lose their power, and what they had not synced
    Power,
    /// Writes, syncs or reads of the disk fail
    IoError,
    /// Packets of some nodes arrive later
    Delay,
    /// Some packets of some nodes do not arrive
    Loss,
    /// Some packets of some nodes arrive after those that were sent later
    Reorder,
    /// The process ends at once and what it has stored is gone; a new node takes its place
    Wipe,
}

impl Fault {
    /// Whether nodes must be followed for it.
    pub fn needs_preload(self) -> bool {
        matches!(self, Self::Power | Self::IoError)
    }

    /// Whether it needs links that can be impaired.
    pub fn impairs(self) -> bool {
        matches!(self, Self::Delay | Self::Loss | Self::Reorder)
    }
}

/// One fault of a schedule.
#[derive(Clone, Debug)]
pub struct Step {
    /// Quiet before.
    pub after: Duration,
    /// What.
    pub fault: Fault,
    /// Whom it hits; the rest is a majority, save for faults that end any number or that leave everybody running.
    pub victims: Vec<usize>,
    /// Another choice of the fault, such as the direction.
    pub flip: bool,
    /// What a fault of the disk chooses from.
    pub choice: u64,
    /// How long.
    pub hold: Duration,
    /// What it does to packets.
    pub impairment: Impairment,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (after, hold) = (self.after.as_secs_f64(), self.hold.as_secs_f64());
        write!(f, "after {after:.1} s {:?} {:?} for {hold:.1} s (flip {})", self.fault, self.victims, self.flip)?;
        if self.fault.impairs() { write!(f, ": {}", self.impairment) } else { Ok(()) }
    }
}

/// Faults until a time is over; the same for the same arguments. Each comes after a few seconds, and `rest` more.
pub fn schedule(seed: u64, faults: &[Fault], nodes: usize, total: Duration, rest: Duration) -> Vec<Step> {
    let mut rng = StdRng::seed_from_u64(seed);
    let mut steps = Vec::new();
    let mut spent = Duration::ZERO;
    while let Some(fault) = faults.choose(&mut rng) {
        let mut step = step(*fault, nodes, &mut rng);
        step.after += rest;
        spent += step.after + step.hold;
        if spent > total {
            break;
        }
        steps.push(step);
    }
    steps
}

fn step(fault: Fault, nodes: usize, rng: &mut StdRng) -> Step {
    let mut victims: Vec<usize> = (0..nodes).collect();
    victims.shuffle(rng);
    let minority = ((nodes - 1) / 2).max(1);
    match fault {
        Fault::KillAll => {}
        Fault::Partial => victims.truncate(2),
        // Of three replicas one may be lost, however many nodes there are.
        Fault::OneWay | Fault::DiskFull | Fault::IoError | Fault::Wipe => victims.truncate(1),
        Fault::Kill | Fault::Term | Fault::Pause | Fault::Partition => victims.truncate(rng.random_range(1..=minority)),
        Fault::Power | Fault::Delay | Fault::Loss | Fault::Reorder => victims.truncate(rng.random_range(1..=nodes)),
    }
    let hold = match fault {
        // Shorter than, about as long as, and longer than a lease.
        Fault::Pause => rng.random_range(200..6000),
        Fault::Kill | Fault::KillAll | Fault::Term | Fault::Power | Fault::Wipe => rng.random_range(0..4000),
        Fault::Partition | Fault::OneWay | Fault::Partial | Fault::DiskFull | Fault::IoError => {
            rng.random_range(500..9000)
        }
        Fault::Delay | Fault::Loss | Fault::Reorder => rng.random_range(500..9000),
    };
    let after = Duration::from_millis(rng.random_range(1500..6000));
    let flip = rng.random();
    let choice = if fault.needs_preload() { rng.random() } else { 0 };
    let impairment = impairment(fault, rng);
    Step { after, fault, victims, flip, choice, hold: Duration::from_millis(hold), impairment }
}

fn impairment(fault: Fault, rng: &mut StdRng) -> Impairment {
    let mut impairment = Impairment::default();
    if !fault.impairs() {
        return impairment;
    }
    let share = f64::from(rng.random_range(SHARE)) / 100.0;
    match fault {
        Fault::Loss => impairment.loss = share,
        Fault::Reorder => {
            (impairment.held, impairment.back) = (share, Duration::from_millis(rng.random_range(BACK_MS)));
        }
        _ => {
            impairment.delay = Duration::from_millis(rng.random_range(DELAY_MS));
            impairment.jitter = impairment.delay.mul_f64(rng.random());
        }
    }
    impairment.seed = rng.random();
    impairment
}

/// A fault that happened.
#[derive(Clone, Debug)]
pub struct Happened {
    /// Which.
    pub step: Step,
    /// When it began.
    pub start: Micros,
    /// When its cause was gone.
    pub end: Micros,
}

/// Carries out schedules.
pub struct Nemesis {
    cluster: Arc<Cluster>,
    /// What it has done.
    pub happened: Mutex<Vec<Happened>>,
}

impl Nemesis {
    /// One for a cluster.
    pub fn new(cluster: Arc<Cluster>) -> Self {
        Self { cluster, happened: Mutex::default() }
    }

    /// One step after the other; `now` tells the time of the history.
    pub async fn run(&self, steps: &[Step], now: impl Fn() -> Micros) -> Result<(), ClusterError> {
        for step in steps {
            tokio::time::sleep(step.after).await;
            self.revive()?;
            let start = now();
            self.begin(step).await?;
            tokio::time::sleep(step.hold).await;
            self.end(step).await?;
            self.happened.lock().push(Happened { step: step.clone(), start, end: now() });
        }
        Ok(())
    }

    /// Starts nodes again that have ended some time after the end of a fault.
    pub fn revive(&self) -> io::Result<()> {
        self.happened.lock().iter().rev().try_for_each(|happened| match happened.step.fault {
            Fault::IoError => unsynced::revive(&self.cluster, &happened.step),
            Fault::DiskFull => self.start_ended(&happened.step),
            _ => Ok(()),
        })
    }

    /// Does something that needs every node. One that an earlier fault ends only now would be missed.
    async fn reviving(&self, work: impl Future<Output = Result<(), ClusterError>>) -> Result<(), ClusterError> {
        let mut work = pin!(work);
        loop {
            match tokio::time::timeout(REVIVED_EVERY, &mut work).await {
                Ok(done) => return done,
                Err(_) => self.revive()?,
            }
        }
    }

    /// Starts victims again whose logs could not be written: they have ended by themselves.
    fn start_ended(&self, step: &Step) -> io::Result<()> {
        let mut ended = step.victims.iter().filter(|node| !self.cluster.alive(**node));
        ended.try_for_each(|node| self.cluster.spawn(*node))
    }

    async fn begin(&self, step: &Step) -> Result<(), ClusterError> {
        let cluster = &self.cluster;
        match step.fault {
            Fault::Kill | Fault::KillAll => step.victims.iter().try_for_each(|node| cluster.kill(*node))?,
            Fault::Pause => step.victims.iter().try_for_each(|node| cluster.pause(*node))?,
            Fault::Term => {
                for node in &step.victims {
                    cluster.terminate(*node).await?;
                }
            }
            Fault::Wipe => {
                for node in &step.victims {
                    self.reviving(replacement::relieve(cluster, *node)).await?;
                    replacement::lose(cluster, *node)?;
                }
            }
            Fault::Partition | Fault::OneWay | Fault::Partial => self.cut(step)?,
            Fault::DiskFull => step.victims.iter().try_for_each(|node| self.fill(*node))?,
            Fault::Power => unsynced::lose_power(cluster, step)?,
            Fault::IoError => unsynced::begin_errors(cluster, step)?,
            Fault::Delay | Fault::Loss | Fault::Reorder => self.impair(step, step.impairment)?,
        }
        Ok(())
    }

    fn cut(&self, step: &Step) -> io::Result<()> {
        let network = self.cluster.network();
        if let (Fault::Partial, [a, b]) = (step.fault, step.victims.as_slice()) {
            network.cut(*a, *b)?;
            return network.cut(*b, *a);
        }
        for victim in &step.victims {
            for other in (0..network.nodes()).filter(|node| !step.victims.contains(node)) {
                if step.fault == Fault::Partition || step.flip {
                    network.cut(*victim, other)?;
                }
                if step.fault == Fault::Partition || !step.flip {
                    network.cut(other, *victim)?;
                }
            }
        }
        Ok(())
    }

    fn impair(&self, step: &Step, impairment: Impairment) -> io::Result<()> {
        step.victims.iter().try_for_each(|node| self.cluster.network().impair(*node, impairment))
    }

    fn fill(&self, node: usize) -> io::Result<()> {
        let disk = self.cluster.disk(node);
        let file = std::fs::File::create(disk.join(BALLAST))?;
        // The node may write between the look and the filling.
        for _ in 0..FILLS_MAX {
            let status = rustix::fs::statvfs(&disk)?;
            let free = (status.f_bavail * status.f_frsize).saturating_sub(LEFT_BYTES);
            if free == 0 {
                break;
            }
            match rustix::fs::fallocate(&file, rustix::fs::FallocateFlags::empty(), 0, free) {
                Err(rustix::io::Errno::NOSPC) => {}
                filled => return Ok(filled?),
            }
        }
        Ok(())
    }

    /// Takes the cause away. Processes that have ended for it start again, whoever ended them.
    async fn end(&self, step: &Step) -> Result<(), ClusterError> {
        let cluster = &self.cluster;
        match step.fault {
            Fault::Kill | Fault::KillAll | Fault::Term | Fault::Power => {
                step.victims.iter().try_for_each(|node| cluster.spawn(*node))?
            }
            Fault::IoError => unsynced::end_errors(cluster, step)?,
            Fault::Pause => step.victims.iter().try_for_each(|node| cluster.resume(*node))?,
            Fault::Wipe => {
                for node in &step.victims {
                    self.reviving(replacement::replace(cluster, *node)).await?;
                }
            }
            Fault::Partition | Fault::OneWay | Fault::Partial => cluster.network().mend()?,
            Fault::Delay | Fault::Loss | Fault::Reorder => self.impair(step, Impairment::default())?,
            Fault::DiskFull => {
                let free = |node: &usize| std::fs::remove_file(cluster.disk(*node).join(BALLAST));
                step.victims.iter().try_for_each(free)?;
                self.start_ended(step)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Fault; 5] = [Fault::Kill, Fault::Pause, Fault::Partition, Fault::OneWay, Fault::Wipe];

    fn text(seed: u64) -> Vec<String> {
        schedule(seed, &ALL, 5, Duration::from_secs(300), Duration::ZERO).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_seed_is_a_schedule() {
        assert_eq!(text(7), text(7));
        assert_ne!(text(7), text(8));
    }

    #[test]
    fn links_are_impaired_by_the_faults_that_say_so() {
        let faults = [Fault::Delay, Fault::Loss, Fault::Reorder, Fault::Kill];
        for Step { fault, impairment, .. } in schedule(5, &faults, 3, Duration::from_secs(3000), Duration::ZERO) {
            let Impairment { delay, loss, held, back, .. } = impairment;
            let does =
                [!delay.is_zero(), (0.01..=0.3).contains(&loss), (0.01..=0.3).contains(&held) && !back.is_zero()];
            assert_eq!(does, [Fault::Delay, Fault::Loss, Fault::Reorder].map(|one| one == fault), "{impairment}");
        }
    }

    #[test]
    fn a_majority_is_always_left() {
        for step in schedule(3, &ALL, 5, Duration::from_secs(3000), Duration::ZERO) {
            assert!((1..=2).contains(&step.victims.len()), "{step}");
        }
    }
}
