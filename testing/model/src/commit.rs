//! Two transactions lock the same key and commit, while its shard changes leaders.
//!
//! A request that was sent may arrive at any later time, and more than once. Any answer may be lost, a coordinator may give up at any
//! moment, and anybody may take it for dead. Raft is taken for granted: an entry is applied before the next leader serves, or never.
//! Timestamps, reads and the deletion of records are left out.

use stateright::{Model, Property};

pub const EXCLUSION: &str = "of two that commit, one got the lock after the other's commit point";
pub const ANSWERS: &str = "what a client is told is true";
pub const FINALITY: &str = "a commit is never undone";

/// How often locks may be lost.
const LOSSES_MAX: u8 = 2;

/// How a transaction commits. None writes the key, so no version shows that it has held the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Path {
    /// It writes nothing, and has the lock verified.
    LockOnly,
    /// It writes on the key's shard.
    OnePhase,
    /// It writes on another shard, which has its record. It is committed once that has its intent and the lock is stored.
    Parallel,
    /// The same, but only a decision commits it.
    TwoPhase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Safeguard {
    /// A commit proves the lock's tenure, not only that it is held.
    Tenure,
    /// A new leader takes the stored locks before it serves.
    StoredLocks,
    /// No lock is released as an orphan while its commit is in flight.
    KeepInFlight,
    /// A leader whose handover has failed commits an empty entry.
    EmptyEntry,
    /// Recovery bars a missing key before it aborts a staged transaction.
    Bar,
    /// A leader that refuses a commit first looks whether an earlier attempt was applied.
    FindAttempt,
}

pub struct Commit {
    pub paths: [Path; 2],
    pub without: Option<Safeguard>,
}

type Id = usize;

#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
struct Lock {
    holder: Id,
    tenure: u8,
}

#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
enum Outcome {
    Committed,
    Aborted,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
struct Txn {
    /// That of its first grant.
    tenure: Option<u8>,
    has_sent_commit: bool,
    /// The coordinator has heard that the lock is stored.
    knows_stored: bool,
    told: Option<Outcome>,
    /// Its entry is in the log of the key's shard, and not yet applied.
    is_in_flight: bool,
    is_stored: bool,
    is_barred: bool,
    /// The other shard has its intent and its record.
    has_intent: bool,
    /// What the record says, or what the key's shard keeps of a one-phase commit.
    decided: Option<Outcome>,
    /// Only the promises read these two.
    was_committed: bool,
    follows_other: bool,
}

#[derive(Clone, Debug, Default, Hash, PartialEq, Eq)]
pub struct State {
    txns: [Txn; 2],
    /// In the leader's memory.
    lock: Option<Lock>,
    tenure: u8,
    is_handing_over: bool,
    /// What a handover has sent, as long as no entry has followed it.
    transferred: Option<Option<Lock>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Lock(Id),
    SendCommit(Id),
    /// The request reaches the key's shard. Whether an answer that comes at once is heard.
    Verify(Id, bool),
    /// Whether the answer is heard.
    Apply(Id, bool),
    WriteIntent(Id),
    Acknowledge(Id),
    /// By the coordinator, or by anybody once a staged transaction has all its intents.
    DecideCommit(Id),
    Bar(Id),
    DecideAbort(Id),
    Resolve(Id),
    Release(Id),
    ReleaseOrphan(Id),
    BeginHandover,
    FailHandover,
    /// Whether the new leader has what a handover has sent.
    Elect(bool),
}

impl Commit {
    fn has(&self, safeguard: Safeguard) -> bool {
        self.without != Some(safeguard)
    }

    fn is_distributed(&self, id: Id) -> bool {
        matches!(self.paths[id], Path::Parallel | Path::TwoPhase)
    }

    fn is_committed(&self, state: &State, id: Id) -> bool {
        let txn = state.txns[id];
        let is_staged = self.paths[id] == Path::Parallel && txn.is_stored && txn.has_intent;
        txn.decided.map_or(is_staged, |decided| decided == Outcome::Committed)
    }

    fn lock(&self, state: &mut State, id: Id) -> Option<()> {
        (!state.is_handing_over && state.lock.is_none() && !state.txns[id].has_sent_commit).then_some(())?;
        state.lock = Some(Lock { holder: id, tenure: state.tenure });
        if state.txns[id].tenure.is_none() {
            (state.txns[id].tenure, state.txns[id].follows_other) =
                (Some(state.tenure), state.txns[1 - id].was_committed);
        }
        Some(())
    }

    fn verify(&self, state: &mut State, id: Id, is_heard: bool) -> Option<()> {
        let txn = &mut state.txns[id];
        (!state.is_handing_over && txn.has_sent_commit && !txn.is_in_flight).then_some(())?;
        let is_own =
            |lock: Lock| lock.holder == id && (Some(lock.tenure) == txn.tenure || !self.has(Safeguard::Tenure));
        let is_held = state.lock.is_some_and(is_own);
        let answer = match self.paths[id] {
            // It has nothing to commit but the answer.
            Path::LockOnly if is_heard && txn.told.is_none() => {
                *txn.decided.insert(if is_held { Outcome::Committed } else { Outcome::Aborted })
            }
            Path::LockOnly => return None,
            Path::OnePhase => match txn.decided {
                Some(_) if !self.has(Safeguard::FindAttempt) => Outcome::Aborted,
                Some(decided) => decided,
                None if is_held => return state.propose(id),
                None => *txn.decided.insert(Outcome::Aborted),
            },
            Path::Parallel | Path::TwoPhase if txn.is_stored => return is_heard.then(|| txn.knows_stored = true),
            Path::Parallel | Path::TwoPhase => return (is_held && !txn.is_barred).then(|| state.propose(id))?,
        };
        is_heard.then(|| txn.told.get_or_insert(answer));
        Some(())
    }

    fn apply(&self, state: &mut State, id: Id, is_heard: bool) -> Option<()> {
        let txn = &mut state.txns[id];
        std::mem::take(&mut txn.is_in_flight).then_some(())?;
        if self.is_distributed(id) {
            // The bar may have come into the log before it.
            txn.is_stored = !txn.is_barred;
            txn.knows_stored |= is_heard && txn.is_stored;
        } else {
            txn.decided = Some(Outcome::Committed);
            is_heard.then(|| txn.told.get_or_insert(Outcome::Committed));
            state.release(id);
        }
        Some(())
    }

    /// What happens at the record of a distributed transaction, and what follows from it.
    fn decide(&self, state: &mut State, id: Id, action: Action) -> Option<()> {
        let (is_staged, is_committed) = (self.paths[id] == Path::Parallel, self.is_committed(state, id));
        let txn = &mut state.txns[id];
        (self.is_distributed(id) && txn.has_sent_commit).then_some(())?;
        let has_all_answers = txn.knows_stored && txn.has_intent;
        match action {
            Action::WriteIntent(_) if txn.decided.is_none() => txn.has_intent = true,
            Action::Acknowledge(_) if txn.told.is_none() => {
                txn.told = Some(if is_staged && has_all_answers { Outcome::Committed } else { txn.decided? });
            }
            Action::DecideCommit(_) if has_all_answers || is_committed => {
                _ = txn.decided.get_or_insert(Outcome::Committed)
            }
            Action::Bar(_) if is_staged && !txn.is_stored && self.has(Safeguard::Bar) => {
                (txn.is_barred, state.transferred) = (true, None);
            }
            Action::DecideAbort(_) => {
                let is_missing = if self.has(Safeguard::Bar) { txn.is_barred } else { !txn.is_stored };
                // Without its intent it has no record yet, and a late prepare finds this one.
                (!is_staged || !txn.has_intent || is_missing).then(|| txn.decided.get_or_insert(Outcome::Aborted))?;
            }
            Action::Resolve(_) if txn.decided.is_some() && txn.is_stored && !state.is_handing_over => {
                (txn.is_stored, state.transferred) = (false, None);
                state.release(id);
            }
            _ => return None,
        }
        Some(())
    }

    fn release_orphan(&self, state: &mut State, id: Id) -> Option<()> {
        let txn = state.txns[id];
        let is_kept = txn.is_stored || (txn.is_in_flight && self.has(Safeguard::KeepInFlight));
        (state.lock?.holder == id && !is_kept && !state.is_handing_over).then_some(())?;
        state.lock = None;
        state.begin_tenure()
    }

    fn elect(&self, state: &mut State, has_transfer: bool) -> Option<()> {
        let inherited = if has_transfer { state.transferred? } else { None };
        state.begin_tenure()?;
        state.txns.iter_mut().for_each(|txn| txn.is_in_flight = false);
        let stored = state.txns.iter().position(|txn| txn.is_stored && self.has(Safeguard::StoredLocks));
        state.lock = inherited.or(stored.map(|holder| Lock { holder, tenure: state.tenure }));
        (state.is_handing_over, state.transferred) = (false, None);
        Some(())
    }

    fn step(&self, state: &mut State, action: Action) -> Option<()> {
        match action {
            Action::Lock(id) => self.lock(state, id),
            Action::SendCommit(id) => state.txns[id].tenure.map(|_| state.txns[id].has_sent_commit = true),
            Action::Verify(id, is_heard) => self.verify(state, id, is_heard),
            Action::Apply(id, is_heard) => self.apply(state, id, is_heard),
            Action::WriteIntent(id)
            | Action::Acknowledge(id)
            | Action::DecideCommit(id)
            | Action::Bar(id)
            | Action::DecideAbort(id)
            | Action::Resolve(id) => self.decide(state, id, action),
            Action::Release(id) => (state.txns[id].told.is_some() && !state.is_handing_over).then(|| state.release(id)),
            Action::ReleaseOrphan(id) => self.release_orphan(state, id),
            Action::BeginHandover => (!state.txns.iter().any(|txn| txn.is_in_flight))
                .then(|| (state.is_handing_over, state.transferred) = (true, Some(state.lock))),
            Action::FailHandover => std::mem::take(&mut state.is_handing_over)
                .then(|| state.transferred = state.transferred.filter(|_| !self.has(Safeguard::EmptyEntry))),
            Action::Elect(has_transfer) => self.elect(state, has_transfer),
        }
    }
}

impl State {
    fn propose(&mut self, id: Id) -> Option<()> {
        (self.txns[id].is_in_flight, self.transferred) = (true, None);
        Some(())
    }

    fn release(&mut self, id: Id) {
        self.lock.take_if(|lock| lock.holder == id);
    }

    fn begin_tenure(&mut self) -> Option<()> {
        (self.tenure < LOSSES_MAX).then(|| self.tenure += 1)
    }

    fn have_both_committed(&self) -> bool {
        self.txns.iter().all(|txn| txn.was_committed)
    }
}

impl Model for Commit {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, _state: &State, actions: &mut Vec<Action>) {
        use Action::*;
        for id in 0..self.paths.len() {
            actions.extend([Lock(id), SendCommit(id), WriteIntent(id), Acknowledge(id), DecideCommit(id), Bar(id)]);
            actions.extend([DecideAbort(id), Resolve(id), Release(id), ReleaseOrphan(id)]);
            actions.extend([Verify(id, true), Verify(id, false), Apply(id, true), Apply(id, false)]);
        }
        actions.extend([BeginHandover, FailHandover, Elect(true), Elect(false)]);
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        self.step(&mut state, action)?;
        for id in 0..self.paths.len() {
            state.txns[id].was_committed |= self.is_committed(&state, id);
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(EXCLUSION, |_, state: &State| {
                !state.have_both_committed() || state.txns.iter().any(|txn| txn.follows_other)
            }),
            Property::always(ANSWERS, |_, state: &State| {
                state
                    .txns
                    .iter()
                    .all(|txn| txn.told.is_none_or(|told| (told == Outcome::Committed) == txn.was_committed))
            }),
            Property::always(FINALITY, |model: &Self, state: &State| {
                (0..model.paths.len()).all(|id| model.is_committed(state, id) == state.txns[id].was_committed)
            }),
            Property::sometimes("both commit", |_, state: &State| state.have_both_committed()),
            Property::sometimes("a lock that was handed over counts", |_, state: &State| {
                let is_inherited = |lock: Lock| lock.tenure < state.tenure && state.txns[lock.holder].was_committed;
                state.lock.is_some_and(is_inherited)
                    || state.txns.iter().any(|txn| txn.is_in_flight && txn.tenure < Some(state.tenure))
            }),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::{Path::*, *};
    use crate::broken_promises;

    const PATHS: [Path; 4] = [LockOnly, OnePhase, Parallel, TwoPhase];

    #[test]
    fn the_promises_hold_for_each_pair_of_paths() {
        for (at, first) in PATHS.into_iter().enumerate() {
            for second in &PATHS[at..] {
                assert_eq!(
                    broken_promises(Commit { paths: [first, *second], without: None }),
                    [""; 0],
                    "{first:?}, {second:?}"
                );
            }
        }
    }

    #[test]
    fn each_safeguard_is_needed() {
        let needs = [
            (Safeguard::Tenure, OnePhase, EXCLUSION),
            (Safeguard::StoredLocks, TwoPhase, EXCLUSION),
            (Safeguard::KeepInFlight, OnePhase, EXCLUSION),
            (Safeguard::EmptyEntry, LockOnly, EXCLUSION),
            (Safeguard::Bar, Parallel, ANSWERS),
            (Safeguard::FindAttempt, OnePhase, ANSWERS),
        ];
        for (safeguard, path, promise) in needs {
            assert_eq!(
                broken_promises(Commit { paths: [path, LockOnly], without: Some(safeguard) }),
                [promise],
                "{safeguard:?}"
            );
        }
    }
}
