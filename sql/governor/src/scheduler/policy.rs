//! Hands out turns on the processors to long computations, fairly among pools.
//!
//! A computation needs a [`Permit`], which is good for one slice. Few are out at once, so that the system's scheduler has few
//! threads to set against the workers. Each pool has a token bucket that fills at the rate of its [share](crate::shares), and
//! that all its work empties, also short statements, which need no permit while the bucket is not empty.
//!
//! # Invariant
//! Nobody waits for good: a permit that is not given back expires, a debt is bounded, and a waiter's rank rises with time.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    task::{Poll, Waker},
    thread::Thread,
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex};
use sql_error::SqlResult;

use crate::{
    Meter, WaitEvent, Waiting,
    meter::SHORT,
    pool::{Pool, PoolId},
    shares::{Claim, Shares},
};

/// How long a permit is good: a change of threads costs about a hundredth of this.
pub(crate) const SLICE: Duration = Duration::from_millis(5);
/// After this a permit no longer counts. Its holder may be blocked by somebody who waits for one.
const EXPIRY: Duration = Duration::from_millis(250);
/// More than one, since some holders wait for the disk.
const PERMITS_OF_PROCESSOR: usize = 2;
/// How often a blocked thread looks whether its statement has ended.
const CANCEL_INTERVAL: Duration = Duration::from_millis(100);
/// A waiter ranks behind those who come later by the time that it has computed, up to this. So short statements get past long ones.
const DEMOTION_MAX: Duration = Duration::from_secs(1);

/// A pool that does not wait is taken to need so many times what it uses. Its statements also cause work that no meter sees, in
/// Raft and the kernel, and they use less than they would while others are in their way. It is multiplied by how much the pool outweighs those.
const HEADROOM: f64 = 5.0;
/// What a request of another node counts as. It names no role and never waits, so long computations leave room for all of them.
const REMOTE_REQUEST_SECONDS: f64 = 50e-6;
/// Seconds over which use is averaged.
const AVERAGED_SECONDS: f64 = 0.2;
/// The average use, in processors, below which a pool without sessions is forgotten.
const FORGOTTEN_RATE: f64 = 0.001;
/// A pool that is entitled to this part of the processors is not held to its share, and one that needs the rest is not busy.
const NEARLY_ALL: f64 = 0.95;
/// Seconds of its share that a pool may save up, and that it may owe.
const BURST_SECONDS: f64 = 0.05;
const DEBT_SECONDS: f64 = 0.2;

static SCHEDULER: OnceLock<Scheduler> = OnceLock::new();
static IS_CONTENDED: AtomicBool = AtomicBool::new(false);
static REMOTE_REQUESTS: AtomicU32 = AtomicU32::new(0);

struct Scheduler {
    state: Mutex<State>,
    /// The thread that calls [`tick`].
    ticker: Thread,
}

struct State {
    processors: usize,
    accounts: BTreeMap<PoolId, Account>,
    /// Tickets so far.
    issued: u64,
    ticked: Instant,
    /// The average use by requests of other nodes, in processors.
    remote_rate: f64,
    /// The next tick is far off.
    is_dormant: bool,
    /// Tasks that have got a permit and do not know it yet.
    granted: Vec<Waker>,
}

impl Scheduler {
    /// Tasks are woken outside the lock: a runtime that is stopping drops them, and with them their tickets.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let (outcome, granted) = (change(&mut state), std::mem::take(&mut state.granted));
        drop(state);
        granted.into_iter().for_each(Waker::wake);
        outcome
    }
}

struct Account {
    pool: Arc<Pool>,
    /// Seconds in its bucket.
    balance: f64,
    /// Seconds used since the last tick, and the average in processors.
    used: f64,
    rate: f64,
    /// Processors that it may use; `None` if nobody competes.
    entitlement: Option<f64>,
    /// When each permit was granted and whether its holder is long, by its number.
    running: BTreeMap<u64, (Instant, bool)>,
    waiting: BTreeMap<Rank, Arc<Grant>>,
}

/// A waiter's place among those of its pool, and its number.
type Rank = (Instant, u64);

/// Where a waiter hears that it has a permit.
#[derive(Default)]
struct Grant {
    /// The waiter has computed for more than [`SHORT`].
    is_long: bool,
    state: Mutex<GrantState>,
    granted: Condvar,
}

#[derive(Default)]
struct GrantState {
    is_granted: bool,
    waker: Option<Waker>,
}

impl Account {
    fn new(pool: Arc<Pool>) -> Self {
        let (running, waiting) = Default::default();
        Self { pool, balance: 0.0, used: 0.0, rate: 0.0, entitlement: None, running, waiting }
    }

    /// Takes what the pool has used from its bucket.
    fn bill(&mut self) {
        let seconds = Duration::from_nanos(self.pool.unbilled.swap(0, Ordering::Relaxed)).as_secs_f64();
        self.used += seconds;
        self.balance -= seconds;
    }

    fn weight(&self) -> f64 {
        self.pool.weight.load(Ordering::Relaxed).into()
    }

    fn is_held_back(&self) -> bool {
        !self.waiting.is_empty() || self.pool.is_throttled.load(Ordering::Relaxed)
    }

    /// `rival_weight` is the highest among the pools that are held back.
    fn claim(&self, rival_weight: Option<f64>) -> Claim {
        if self.is_held_back() {
            return Claim { weight: self.weight(), demand: f64::INFINITY };
        }
        let advantage = rival_weight.map_or(1.0, |rival| (self.weight() / rival).max(1.0));
        Claim { weight: self.weight(), demand: HEADROOM * self.rate * advantage }
    }

    fn refill(&mut self, entitlement: Option<f64>, seconds: f64) {
        self.entitlement = entitlement;
        self.balance = entitlement.map_or(0.0, |processors| {
            (self.balance + processors * seconds).clamp(-DEBT_SECONDS * processors, BURST_SECONDS * processors)
        });
        self.pool.is_throttled.store(self.balance < 0.0, Ordering::Relaxed);
    }

    fn may_run_more(&self) -> bool {
        self.entitlement.is_none_or(|processors| self.balance >= 0.0 && (self.running.len() as f64) < processors)
    }
}

impl State {
    fn new(processors: usize, now: Instant) -> Self {
        Self {
            processors,
            accounts: BTreeMap::new(),
            issued: 0,
            ticked: now,
            remote_rate: 0.0,
            is_dormant: true,
            granted: Vec::new(),
        }
    }

    fn account(&mut self, pool: &Arc<Pool>) -> &mut Account {
        self.accounts.entry(pool.id).or_insert_with(|| Account::new(Arc::clone(pool)))
    }

    fn enqueue(&mut self, pool: &Arc<Pool>, used: Duration, now: Instant) -> (Rank, Arc<Grant>) {
        self.issued += 1;
        let (rank, grant) = (
            (now + used.min(DEMOTION_MAX), self.issued),
            Arc::new(Grant { is_long: used > SHORT, ..Grant::default() }),
        );
        self.account(pool).waiting.insert(rank, Arc::clone(&grant));
        self.dispatch(now);
        (rank, grant)
    }

    fn leave(&mut self, pool: PoolId, rank: Rank, now: Instant) {
        if let Some(account) = self.accounts.get_mut(&pool) {
            account.waiting.remove(&rank);
            account.running.remove(&rank.1);
            account.bill();
        }
        self.dispatch(now);
    }

    /// How many long computations may run: on what the requests of other nodes leave, and on half of the processors in any case.
    fn long_permits(&self) -> usize {
        let (processors, remote) = (self.processors as f64, HEADROOM * self.remote_rate);
        if remote < (1.0 - NEARLY_ALL) * processors {
            return usize::MAX;
        }
        ((processors - remote).max(processors / 2.0) as usize).max(1)
    }

    /// Grants as many permits as may be out, each to the pool that has the fewest.
    fn dispatch(&mut self, now: Instant) {
        let running: usize = self.accounts.values().map(|account| account.running.len()).sum();
        for _ in running..PERMITS_OF_PROCESSOR * self.processors {
            let holders = self.accounts.values().flat_map(|account| account.running.values());
            let takes_long = holders.filter(|(_, is_long)| *is_long).count() < self.long_permits();
            let ready = self.accounts.values_mut().filter(|account| account.may_run_more());
            let firsts = ready.filter_map(|account| {
                let (rank, grant) = account.waiting.first_key_value()?;
                (takes_long || !grant.is_long).then_some(*rank).map(|rank| (rank, account))
            });
            let Some((rank, account)) = firsts.min_by_key(|(rank, account)| (account.running.len(), *rank)) else {
                return;
            };
            let grant = account.waiting.remove(&rank).expect("it is the first waiter");
            account.running.insert(rank.1, (now, grant.is_long));
            let mut state = grant.state.lock();
            state.is_granted = true;
            self.granted.extend(state.waker.take());
            grant.granted.notify_one();
        }
    }

    /// Divides the processors anew, and answers whether several pools are busy.
    fn tick(&mut self, now: Instant, remote_requests: u32) -> bool {
        let seconds = (now - std::mem::replace(&mut self.ticked, now)).as_secs_f64();
        let processors = self.processors as f64;
        let averaged = |rate: f64, used: f64| (rate * AVERAGED_SECONDS + used) / (AVERAGED_SECONDS + seconds);
        for account in self.accounts.values_mut() {
            account.bill();
            account.rate = averaged(account.rate, std::mem::take(&mut account.used));
            account.running.retain(|_, (granted, _)| now - *granted < EXPIRY);
        }
        self.remote_rate = averaged(self.remote_rate, f64::from(remote_requests) * REMOTE_REQUEST_SECONDS);
        let rivals = self.accounts.values().filter(|account| account.is_held_back());
        let rival_weight = rivals.map(Account::weight).reduce(f64::max);
        let claims: Vec<Claim> = self.accounts.values().map(|account| account.claim(rival_weight)).collect();
        let busy = claims.iter().filter(|claim| claim.demand > (1.0 - NEARLY_ALL) * processors).count();
        let shares = Shares::new(processors, claims);
        for account in self.accounts.values_mut() {
            let entitlement = shares.entitlement(account.claim(rival_weight));
            account.refill(Some(entitlement).filter(|own| *own < NEARLY_ALL * processors), seconds);
        }
        self.dispatch(now);
        busy > 1
    }
}

/// From now on long computations take turns on so many processors.
pub(crate) fn start(processors: usize, ticker: Thread) {
    SCHEDULER.get_or_init(|| Scheduler { state: Mutex::new(State::new(processors.max(1), Instant::now())), ticker });
}

/// Refills the buckets. Answers whether the next tick is due after a slice; otherwise the ticker is unparked once one is.
pub(crate) fn tick() -> bool {
    let Some(scheduler) = SCHEDULER.get() else { return false };
    let pools = Pool::all();
    scheduler.change(|state| {
        for pool in pools {
            state.account(&pool);
        }
        let is_contended = state.tick(Instant::now(), REMOTE_REQUESTS.swap(0, Ordering::Relaxed));
        IS_CONTENDED.store(is_contended, Ordering::Relaxed);
        let is_in_use = |account: &Account| !(account.running.is_empty() && account.waiting.is_empty());
        // Recent use outlives the pool's sessions, or a new connection for each statement would escape its share.
        let is_remembered = |account: &Account| Arc::strong_count(&account.pool) > 1 || account.rate > FORGOTTEN_RATE;
        state.accounts.retain(|_, account| is_remembered(account) || is_in_use(account));
        state.is_dormant = !is_contended && !state.accounts.values().any(is_in_use);
        !state.is_dormant
    })
}

/// Another node has asked for a read or a write by key.
#[inline]
pub fn note_remote_request() {
    REMOTE_REQUESTS.fetch_add(1, Ordering::Relaxed);
}

/// How many wait for a permit.
pub(crate) fn backlog() -> usize {
    let waiting = |state: &mut State| state.accounts.values().map(|account| account.waiting.len()).sum();
    SCHEDULER.get().map_or(0, |scheduler| scheduler.change(waiting))
}

/// Whether several pools are busy.
pub(crate) fn is_contended() -> bool {
    IS_CONTENDED.load(Ordering::Relaxed)
}

/// Asks for a permit; `None` if the process has no scheduler.
pub(crate) fn request(meter: &Arc<Meter>) -> Option<Ticket> {
    let scheduler = SCHEDULER.get()?;
    let (pool, now) = (Arc::clone(&meter.membership.load().share), Instant::now());
    let ((rank, grant), was_dormant) =
        scheduler.change(|state| (state.enqueue(&pool, meter.used(), now), std::mem::take(&mut state.is_dormant)));
    if was_dormant {
        scheduler.ticker.unpark();
    }
    let entry = Some(Entry { scheduler, pool: pool.id, rank });
    Some(Ticket { entry, grant, _waiting: meter.wait_for(WaitEvent::Processor) })
}

/// A request in the scheduler's state, granted or not, which is taken out when this is dropped.
struct Entry {
    scheduler: &'static Scheduler,
    pool: PoolId,
    rank: Rank,
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.scheduler.change(|state| state.leave(self.pool, self.rank, Instant::now()));
    }
}

/// A request for a permit.
pub(crate) struct Ticket {
    /// `None` once the permit is taken.
    entry: Option<Entry>,
    grant: Arc<Grant>,
    _waiting: Waiting,
}

impl Ticket {
    pub(crate) fn try_take(&mut self) -> Option<Permit> {
        let is_granted = self.grant.state.lock().is_granted;
        self.entry.take_if(|_| is_granted).map(|entry| Permit { _entry: entry, since: Instant::now() })
    }

    pub(crate) fn poll(&mut self, waker: &Waker) -> Poll<Permit> {
        if let Some(permit) = self.try_take() {
            return Poll::Ready(permit);
        }
        // The waker that is replaced may own a task, so it is dropped outside the lock.
        let _before = self.grant.state.lock().waker.replace(waker.clone());
        self.try_take().map_or(Poll::Pending, Poll::Ready)
    }

    /// Blocks the thread until the permit is granted or `ended` fails.
    pub(crate) fn wait(mut self, ended: impl Fn() -> SqlResult<()>) -> SqlResult<Permit> {
        loop {
            let Grant { state, granted, .. } = &*self.grant;
            granted.wait_while_for(&mut state.lock(), |state| !state.is_granted, CANCEL_INTERVAL);
            ended()?;
            if let Some(permit) = self.try_take() {
                return Ok(permit);
            }
        }
    }
}

/// The right to compute for a slice.
pub(crate) struct Permit {
    _entry: Entry,
    since: Instant,
}

impl Permit {
    pub(crate) fn is_used_up(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.since) >= SLICE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A scheduler of two processors on a clock of its own.
    struct Model {
        state: State,
        now: Instant,
        /// In each slice.
        remote_requests: u32,
    }

    impl Model {
        fn new() -> Self {
            let now = Instant::now();
            Self { state: State::new(2, now), now, remote_requests: 0 }
        }

        fn ask(&mut self, pool: &Arc<Pool>, used: Duration) -> (Rank, Arc<Grant>) {
            self.state.enqueue(pool, used, self.now)
        }

        /// Lets a slice pass, after which each holder asks again. Answers how many each pool had.
        fn slice<const N: usize>(&mut self, pools: [&Arc<Pool>; N]) -> [usize; N] {
            self.now += SLICE;
            let held = pools.map(|pool| Vec::from_iter(self.state.account(pool).running.keys().copied()));
            for (pool, numbers) in pools.into_iter().zip(&held) {
                for number in numbers {
                    pool.unbilled.fetch_add(SLICE.as_nanos() as u64, Ordering::Relaxed);
                    self.state.leave(pool.id, (self.now, *number), self.now);
                    self.ask(pool, DEMOTION_MAX);
                }
            }
            self.state.tick(self.now, self.remote_requests);
            held.map(|numbers| numbers.len())
        }
    }

    fn pool(role: u32, weight: u32) -> Arc<Pool> {
        let pool = Pool::named((role, 0));
        pool.weight.store(weight, Ordering::Relaxed);
        pool
    }

    fn is_granted(grant: &Grant) -> bool {
        grant.state.lock().is_granted
    }

    #[test]
    fn slices_go_by_weight_and_not_by_the_number_of_sessions() {
        let (mut model, many, few) = (Model::new(), pool(1, 100), pool(2, 300));
        for pool in std::iter::repeat_n(&many, 200).chain([&few; 3]) {
            model.ask(pool, DEMOTION_MAX);
        }
        let slices: Vec<[usize; 2]> = (0..1000).map(|_| model.slice([&many, &few])).collect();
        let [of_many, of_few] = [0, 1].map(|at| slices.iter().map(|slice| slice[at]).sum::<usize>());
        assert!(of_many.abs_diff(500) < 20 && of_few.abs_diff(1500) < 20, "{of_many} and {of_few}");
    }

    #[test]
    fn short_statements_take_their_share_without_permits_and_give_it_back() {
        let (mut model, long, short) = (Model::new(), pool(3, 100), pool(4, 900));
        (0..200).for_each(|_| drop(model.ask(&long, DEMOTION_MAX)));
        let mut of_long = |short_nanos: u64| -> usize {
            let mut slice = || {
                short.unbilled.fetch_add(short_nanos, Ordering::Relaxed);
                model.slice([&long, &short])[0]
            };
            (0..1400).map(|_| slice()).skip(400).sum()
        };
        assert!(of_long(SLICE.as_nanos() as u64).abs_diff(200) < 20);
        assert!(!short.is_throttled.load(Ordering::Relaxed));
        assert_eq!(of_long(0), 1000 * 2 * PERMITS_OF_PROCESSOR);
    }

    #[test]
    fn long_computations_leave_room_for_the_requests_of_other_nodes() {
        let (mut model, long) = (Model::new(), pool(6, 100));
        (0..200).for_each(|_| drop(model.ask(&long, DEMOTION_MAX)));
        let running = [100, 0].map(|requests| {
            model.remote_requests = requests;
            (0..400).fold(0, |_, _| model.slice([&long])[0])
        });
        assert_eq!(running, [1, 2 * PERMITS_OF_PROCESSOR]);
    }

    #[test]
    fn a_young_statement_gets_past_old_ones_and_a_permit_that_is_kept_expires() {
        let (mut model, pool) = (Model::new(), pool(5, 100));
        let old: Vec<_> = (0..6).map(|_| model.ask(&pool, DEMOTION_MAX)).collect();
        let (_, young) = model.ask(&pool, SLICE);
        model.state.leave(pool.id, old[0].0, model.now);
        assert!(is_granted(&young) && !is_granted(&old[4].1));
        model.state.tick(model.now + EXPIRY, 0);
        assert!(old.iter().all(|(_, grant)| is_granted(grant)));
    }
}
