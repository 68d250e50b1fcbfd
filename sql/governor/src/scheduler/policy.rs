//! Who gets the next permit.
//!
//! A computation needs a [permit](super::Permit), which is good for one slice. Few are out at once, so that the system's scheduler has few
//! threads to set against the workers. Each pool has a token bucket that fills at the rate of its [share](crate::shares), and
//! that all its work empties, also short statements, which need no permit while the bucket is not empty.
//!
//! Raft, the kernel and other programs take processors, too. A heavy pool would get its share of all of them and leave that loss to the
//! others. So its share is one of the *available* processors: those that the pools use, and those that are idle.
//!
//! # Invariant
//! Nobody waits for good: a permit that is not given back expires, a debt is bounded, and a waiter's rank rises with time.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    task::Waker,
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex};

use super::SLICE;
use crate::{
    meter::SHORT,
    pool::{Pool, PoolId},
    shares::{Claim, Shares},
    usage::Usage,
};

/// After this a permit no longer counts. Its holder may be blocked by somebody who waits for one.
const EXPIRY: Duration = Duration::from_millis(250);
/// More than one, since some holders wait for the disk.
const PERMITS_OF_PROCESSOR: usize = 2;
/// A crowd of long computations has so many for each processor that the process gets or that is idle. More would only raise its weight
/// against other programs. With one, it would not find out that it could get more.
const CROWD_PERMITS_OF_PROCESSOR: f64 = 1.25;
/// A waiter ranks behind those who come later by the time that it has computed, up to this. So short statements get past long ones.
const DEMOTION_MAX: Duration = Duration::from_secs(1);
/// Until it has computed so long, a statement keeps the rank of its first request. Were it to go to the back after each slice, all
/// statements of a pool would be under way at once, each with its memory and its thread.
const SENIORITY: Duration = SLICE.saturating_mul(5);
/// Waiters for each processor that are a crowd. One query has fewer.
const CROWD_OF_PROCESSOR: usize = 8;

/// A pool that does not wait is taken to need so many times what it uses. Its statements also cause work that no meter sees, in
/// Raft and the kernel, and they use less than they would while others are in their way. It is multiplied by how much the pool outweighs those.
const HEADROOM: f64 = 5.0;
/// The part of the processors that a pool is taken to need at least, while it has done anything of late. One that is starved uses too
/// little to show what it needs.
const DEMAND_MIN: f64 = 0.125;
/// The part of the processors that counts as available however little other programs leave of the machine.
const AVAILABLE_MIN: f64 = 0.25;
/// Seconds over which use is averaged.
const AVERAGED_SECONDS: f64 = 0.2;
/// The average use, in processors, below which a pool without sessions is forgotten.
const FORGOTTEN_RATE: f64 = 0.001;
/// A pool that is entitled to this part of the processors is not held to its share, and one that needs the rest is not busy.
const NEARLY_ALL: f64 = 0.95;
/// Seconds of its share that a pool may save up, and that it may owe.
const BURST_SECONDS: f64 = 0.05;
const DEBT_SECONDS: f64 = 0.2;
/// What a heavy pool may owe. A long step between two checkpoints is billed at once, and would be forgiven for the most part.
const HEAVY_DEBT_SECONDS: f64 = 1.0;

pub(super) struct State {
    processors: usize,
    accounts: BTreeMap<PoolId, Account>,
    /// Tickets so far.
    issued: u64,
    ticked: Instant,
    /// The permits that long computations may have together.
    long_permits: usize,
    /// The next tick is far off.
    pub(super) is_dormant: bool,
    /// Tasks that have got a permit and do not know it yet.
    pub(super) granted: Vec<Waker>,
}

struct Account {
    pool: Arc<Pool>,
    /// Seconds in its bucket.
    balance: f64,
    /// Seconds used since the last tick, and the average in processors.
    used: f64,
    rate: f64,
    /// Seconds since it has last used any.
    idle: f64,
    /// Processors that it may use; `None` if nobody competes.
    entitlement: Option<f64>,
    /// When each permit was granted and whether its holder is long, by its number.
    running: BTreeMap<u64, (Instant, bool)>,
    waiting: BTreeMap<Rank, Arc<Grant>>,
}

/// A waiter's place among those of its pool, and its number.
pub(super) type Rank = (Instant, u64);

/// Where a waiter hears that it has a permit.
#[derive(Default)]
pub(super) struct Grant {
    /// The waiter has computed for more than [`SHORT`].
    is_long: bool,
    pub(super) state: Mutex<GrantState>,
    pub(super) granted: Condvar,
}

#[derive(Default)]
pub(super) struct GrantState {
    pub(super) is_granted: bool,
    pub(super) waker: Option<Waker>,
}

impl Account {
    fn new(pool: Arc<Pool>) -> Self {
        let (running, waiting) = Default::default();
        Self { pool, balance: 0.0, used: 0.0, rate: 0.0, idle: f64::INFINITY, entitlement: None, running, waiting }
    }

    /// Takes what the pool has used from its bucket.
    fn bill(&mut self) {
        let seconds = self.pool.unbilled.swap(0, Ordering::Relaxed) as f64 / 1e9;
        self.used += seconds;
        self.balance -= seconds;
    }

    fn weight(&self) -> f64 {
        self.pool.weight.load(Ordering::Relaxed).into()
    }

    fn is_held_back(&self) -> bool {
        !self.waiting.is_empty() || self.pool.is_throttled.load(Ordering::Relaxed)
    }

    fn has_crowd(&self, processors: usize) -> bool {
        self.waiting.len() >= CROWD_OF_PROCESSOR * processors
    }

    /// Whether it would use whatever it gets: it has a long computation, or a crowd.
    fn is_heavy(&self, processors: usize) -> bool {
        self.has_crowd(processors)
            || self.running.values().any(|(_, is_long)| *is_long)
            || self.waiting.values().any(|grant| grant.is_long)
    }

    /// `rival_weight` is the highest among the pools that are held back.
    fn claim(&self, processors: f64, rival_weight: Option<f64>) -> Claim {
        if self.is_held_back() {
            return Claim { weight: self.weight(), demand: f64::INFINITY };
        }
        let advantage = rival_weight.map_or(1.0, |rival| (self.weight() / rival).max(1.0));
        let least = if self.idle < AVERAGED_SECONDS { DEMAND_MIN * processors } else { 0.0 };
        Claim { weight: self.weight(), demand: (HEADROOM * self.rate * advantage).max(least) }
    }

    fn refill(&mut self, entitlement: Option<f64>, seconds: f64, node_processors: usize) {
        let has_crowd = self.has_crowd(node_processors);
        let debt = if self.is_heavy(node_processors) { HEAVY_DEBT_SECONDS } else { DEBT_SECONDS };
        self.entitlement = entitlement;
        self.balance = entitlement.map_or(0.0, |processors| {
            (self.balance + processors * seconds).clamp(-debt * processors, BURST_SECONDS * processors)
        });
        // Statements that passed a crowd whenever the bucket is not empty would take all workers at once.
        self.pool.is_throttled.store(self.balance < 0.0 || (has_crowd && entitlement.is_some()), Ordering::Relaxed);
    }

    fn may_run_more(&self) -> bool {
        self.entitlement.is_none_or(|processors| self.balance >= 0.0 && (self.running.len() as f64) < processors)
    }
}

impl State {
    pub(super) fn new(processors: usize, now: Instant) -> Self {
        Self {
            processors,
            accounts: BTreeMap::new(),
            issued: 0,
            ticked: now,
            long_permits: usize::MAX,
            is_dormant: true,
            granted: Vec::new(),
        }
    }

    fn account(&mut self, pool: &Arc<Pool>) -> &mut Account {
        self.accounts.entry(pool.id).or_insert_with(|| Account::new(Arc::clone(pool)))
    }

    pub(super) fn open_accounts(&mut self, pools: &[Arc<Pool>]) {
        for pool in pools {
            self.account(pool);
        }
    }

    pub(super) fn enqueue(
        &mut self,
        pool: &Arc<Pool>,
        used: Duration,
        first_request: Instant,
        now: Instant,
    ) -> (Rank, Arc<Grant>) {
        self.issued += 1;
        let rank = (if used < SENIORITY { first_request } else { now + used.min(DEMOTION_MAX) }, self.issued);
        let grant = Arc::new(Grant { is_long: used > SHORT, ..Grant::default() });
        self.account(pool).waiting.insert(rank, Arc::clone(&grant));
        self.dispatch(now);
        (rank, grant)
    }

    pub(super) fn leave(&mut self, pool: PoolId, rank: Rank, now: Instant) {
        if let Some(account) = self.accounts.get_mut(&pool) {
            account.waiting.remove(&rank);
            account.running.remove(&rank.1);
            account.bill();
        }
        self.dispatch(now);
    }

    pub(super) fn backlog(&self) -> usize {
        self.accounts.values().map(|account| account.waiting.len()).sum()
    }

    fn has_crowd(&self) -> bool {
        self.backlog() >= CROWD_OF_PROCESSOR * self.processors
    }

    /// Long waiters mostly rank last, so it looks only at the last ones of a pool, which may have thousands.
    pub(super) fn has_long_crowd(&self) -> bool {
        let crowd = CROWD_OF_PROCESSOR * self.processors;
        let last = self.accounts.values().flat_map(|account| account.waiting.values().rev().take(4 * crowd));
        last.filter(|grant| grant.is_long).count() >= crowd
    }

    fn long_holders(&self) -> usize {
        self.accounts.values().flat_map(|account| account.running.values()).filter(|(_, is_long)| *is_long).count()
    }

    /// Grants as many permits as may be out, each to the pool that has the fewest.
    fn dispatch(&mut self, now: Instant) {
        let running: usize = self.accounts.values().map(|account| account.running.len()).sum();
        for _ in running..PERMITS_OF_PROCESSOR * self.processors {
            let takes_long = self.long_holders() < self.long_permits;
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

    /// Divides the processors anew, and answers whether they are contended: by several pools, or by a crowd of one.
    pub(super) fn tick(&mut self, now: Instant, usage: Option<Usage>) -> bool {
        let seconds = (now - std::mem::replace(&mut self.ticked, now)).as_secs_f64();
        let processors = self.processors as f64;
        let averaged = |rate: f64, used: f64| (rate * AVERAGED_SECONDS + used) / (AVERAGED_SECONDS + seconds);
        for account in self.accounts.values_mut() {
            account.bill();
            account.idle = if account.used > 0.0 { 0.0 } else { account.idle + seconds };
            account.rate = averaged(account.rate, std::mem::take(&mut account.used));
            account.running.retain(|_, (granted, _)| now - *granted < EXPIRY);
        }
        let rivals = self.accounts.values().filter(|account| account.is_held_back());
        let rival_weight = rivals.map(Account::weight).reduce(f64::max);
        let claims: Vec<Claim> =
            self.accounts.values().map(|account| account.claim(processors, rival_weight)).collect();
        let busy = claims.iter().filter(|claim| claim.demand > (1.0 - NEARLY_ALL) * processors).count();
        let used = self.accounts.values().map(|account| account.rate).sum::<f64>();
        let available =
            usage.map_or(processors, |usage| used + usage.idle).clamp(AVAILABLE_MIN * processors, processors);
        let (of_all, of_available) = (Shares::new(processors, claims.clone()), Shares::new(available, claims));
        for account in self.accounts.values_mut() {
            let claim = account.claim(processors, rival_weight);
            let share = Some(of_all.entitlement(claim)).filter(|share| *share < NEARLY_ALL * processors);
            let is_narrowed = share.is_some() && account.is_heavy(self.processors);
            let entitlement = if is_narrowed { Some(of_available.entitlement(claim)) } else { share };
            account.refill(entitlement, seconds, self.processors);
        }
        self.long_permits = usage.filter(|_| self.has_long_crowd()).map_or(usize::MAX, |Usage { own, idle }| {
            (CROWD_PERMITS_OF_PROCESSOR * (own + idle)).ceil().max(1.0) as usize
        });
        self.dispatch(now);
        let is_in_use = |account: &Account| !(account.running.is_empty() && account.waiting.is_empty());
        // Recent use outlives the pool's sessions, or a new connection for each statement would escape its share.
        let is_remembered = |account: &Account| Arc::strong_count(&account.pool) > 1 || account.rate > FORGOTTEN_RATE;
        self.accounts.retain(|_, account| is_remembered(account) || is_in_use(account));
        self.is_dormant = busy <= 1 && !self.accounts.values().any(is_in_use);
        busy > 1 || self.has_crowd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A scheduler of two processors on a clock of its own.
    struct Model {
        state: State,
        now: Instant,
        usage: Option<Usage>,
    }

    impl Model {
        fn new() -> Self {
            let now = Instant::now();
            Self { state: State::new(2, now), now, usage: None }
        }

        fn ask(&mut self, pool: &Arc<Pool>, used: Duration) -> (Rank, Arc<Grant>) {
            self.state.enqueue(pool, used, self.now, self.now)
        }

        /// Lets a slice pass, after which each holder asks again. Answers how many each pool had.
        fn slice<const N: usize>(&mut self, pools: [&Arc<Pool>; N]) -> [usize; N] {
            self.now += SLICE;
            let held = pools.map(|pool| Vec::from_iter(self.state.account(pool).running.keys().copied()));
            for (pool, numbers) in pools.into_iter().zip(&held) {
                for number in numbers {
                    pool.unbilled.fetch_add(SLICE.as_nanos() as i64, Ordering::Relaxed);
                    self.state.leave(pool.id, (self.now, *number), self.now);
                    self.ask(pool, DEMOTION_MAX);
                }
            }
            self.state.tick(self.now, self.usage);
            held.map(|numbers| numbers.len())
        }
    }

    fn pool(role: u32, weight: u32) -> Arc<Pool> {
        Pool::weighted((role, 0), weight)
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
        let mut of_long = |short_nanos: i64| -> usize {
            let mut slice = || {
                short.unbilled.fetch_add(short_nanos, Ordering::Relaxed);
                model.slice([&long, &short])[0]
            };
            (0..1400).map(|_| slice()).skip(400).sum()
        };
        assert!(of_long(SLICE.as_nanos() as i64).abs_diff(200) < 20);
        assert!(!short.is_throttled.load(Ordering::Relaxed));
        assert_eq!(of_long(0), 1000 * 2 * PERMITS_OF_PROCESSOR);
    }

    #[test]
    fn a_pool_that_hardly_gets_to_run_has_room_made_for_it() {
        let (mut model, long, starved) = (Model::new(), pool(9, 100), pool(10, 100));
        (0..200).for_each(|_| drop(model.ask(&long, DEMOTION_MAX)));
        let has_limit = [0, 1000, 0].map(|nanos| {
            for _ in 0..100 {
                starved.unbilled.fetch_add(nanos, Ordering::Relaxed);
                model.slice([&long, &starved]);
            }
            model.state.account(&long).entitlement.is_some()
        });
        assert_eq!(has_limit, [false, true, false]);
        assert!(model.state.tick(model.now, None), "a crowd leaves the workers early");
    }

    #[test]
    fn short_statements_do_not_pass_their_crowd_while_it_has_a_rival() {
        for (waiters, has_rival, expected) in [(200, true, true), (200, false, false), (6, true, false)] {
            let (mut model, pool, rival) = (Model::new(), pool(12, 100), pool(13, 100));
            (0..waiters).for_each(|_| drop(model.ask(&pool, Duration::ZERO)));
            rival.unbilled.store(has_rival.into(), Ordering::Relaxed);
            model.state.open_accounts(&[rival]);
            model.state.tick(model.now + SLICE, None);
            assert_eq!(pool.takes_turns(), expected, "{waiters} waiters");
        }
    }

    #[test]
    fn a_long_crowd_has_permits_for_the_processors_that_it_gets_and_one_query_has_all() {
        let cases =
            [(200, 0.6, 0.0), (200, 0.0, 0.0), (200, 1.0, 0.0), (200, 0.5, 1.5), (200, 2.0, 9.0), (6, 0.6, 0.0)];
        let running = cases.map(|(computations, own, idle)| {
            let (mut model, long) = (Model::new(), pool(15, 100));
            model.usage = Some(Usage { own, idle });
            (0..computations).for_each(|_| drop(model.ask(&long, DEMOTION_MAX)));
            (0..10).fold(0, |_, _| model.slice([&long])[0])
        });
        assert_eq!(running, [1, 1, 2, 3, 4, 4]);
    }

    #[test]
    fn a_heavy_pool_pays_for_a_long_step() {
        let (mut model, heavy, rival) = (Model::new(), pool(16, 100), pool(17, 100));
        for pool in [&heavy, &rival] {
            (0..200).for_each(|_| drop(model.ask(pool, DEMOTION_MAX)));
        }
        (0..10).for_each(|_| _ = model.slice([&heavy, &rival]));
        heavy.unbilled.fetch_add(100 * SLICE.as_nanos() as i64, Ordering::Relaxed);
        let missed = (0..300).filter(|_| model.slice([&heavy, &rival])[0] == 0).count();
        assert!(missed.abs_diff(100) <= 10, "{missed} slices");
    }

    #[test]
    fn only_many_long_waiters_are_a_long_crowd() {
        let is_long_crowd = [(200, 20), (200, 6), (0, 200)].map(|(short, long)| {
            let (mut model, pool) = (Model::new(), pool(14, 100));
            (0..short).for_each(|_| drop(model.ask(&pool, Duration::ZERO)));
            (0..long).for_each(|_| drop(model.ask(&pool, DEMOTION_MAX)));
            model.state.has_long_crowd()
        });
        assert_eq!(is_long_crowd, [true, false, true]);
    }

    #[test]
    fn a_heavy_pool_shares_what_others_leave_of_the_machine_and_only_if_it_has_a_rival() {
        // The processors that other programs take and that the light pool uses, and the hundredths that the heavy one gets.
        for (others, light_rate, expected) in [(0.0, 0.5, 100), (0.8, 0.5, 60), (2.0, 0.1, 25), (2.0, 0.0, 300)] {
            let (mut model, heavy, light) = (Model::new(), pool(7, 100), pool(11, 100));
            (0..200).for_each(|_| drop(model.ask(&heavy, DEMOTION_MAX)));
            let mut slice = || {
                light.unbilled.fetch_add((light_rate * SLICE.as_nanos() as f64) as i64, Ordering::Relaxed);
                let left: f64 = 2.0 - others - light_rate - model.state.account(&heavy).rate;
                model.usage = Some(Usage { own: 2.0, idle: left.max(0.0) });
                model.slice([&heavy, &light])[0]
            };
            let hundredths = (0..3000).map(|_| slice()).skip(2000).sum::<usize>() / 10;
            assert!(hundredths.abs_diff(expected) < 5, "{hundredths} beside {others} and {light_rate}");
            assert!(!light.is_throttled.load(Ordering::Relaxed));
        }
    }

    #[test]
    fn a_statement_that_has_begun_goes_before_later_ones_until_it_is_long() {
        let is_next = [SLICE, SENIORITY].map(|used| {
            let (mut model, pool) = (Model::new(), pool(8, 100));
            let begun = model.now;
            model.now += SLICE;
            let others: Vec<_> = (0..6).map(|_| model.ask(&pool, Duration::ZERO)).collect();
            let (_, grant) = model.state.enqueue(&pool, used, begun, model.now);
            model.state.leave(pool.id, others[0].0, model.now);
            is_granted(&grant)
        });
        assert_eq!(is_next, [true, false]);
    }

    #[test]
    fn a_young_statement_gets_past_old_ones_and_a_permit_that_is_kept_expires() {
        let (mut model, pool) = (Model::new(), pool(5, 100));
        let old: Vec<_> = (0..6).map(|_| model.ask(&pool, DEMOTION_MAX)).collect();
        let (_, young) = model.ask(&pool, SLICE);
        model.state.leave(pool.id, old[0].0, model.now);
        assert!(is_granted(&young) && !is_granted(&old[4].1));
        model.state.tick(model.now + EXPIRY, None);
        assert!(old.iter().all(|(_, grant)| is_granted(grant)));
    }
}
