//! The member of the meta group on a stopped volume, for recovery from a lost majority: its state with all of its log applied, and
//! founding the group anew from a state.

use std::sync::Arc;

use proto::meta::Snapshot;
use raft::{Fatal, RaftHost, Replayed};
use storage::{Batch, Cf, Engine};

use crate::{
    Error, GROUP,
    machine::Machine,
    records::{POSITION, erase, write_difference},
    state::State,
};

/// A member after all of its log was applied.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Survivor {
    #[prost(message, required, tag = "1")]
    pub state: Snapshot,
    #[prost(message, required, tag = "2")]
    pub log: Replayed,
}

/// Finishes installing a snapshot that a crash has interrupted.
#[boxed::future]
pub async fn finish_restore(host: &RaftHost, engine: Arc<dyn Engine>) -> Result<(), Error> {
    if host.known_groups().contains(&GROUP) {
        host.finish_restore(GROUP, Arc::new(Machine::open(engine)?)).await?;
    }
    Ok(())
}

/// The volume's member, if it has one with a state. Applies the log to `scratch`, a copy of the engine's `Cf::Local`.
pub fn survey(host: &RaftHost, scratch: Arc<dyn Engine>) -> Result<Option<Survivor>, Error> {
    let machine = Machine::open(scratch)?;
    let log = host.replay(GROUP, &machine, |_| true)?;
    let state = machine.shared().read(|state| Snapshot::from(state));
    Ok(log.filter(|_| !state.ranges.is_empty()).map(|log| Survivor { state, log }))
}

/// Makes this volume the only member, with a state that counts as brought by the entry at `index`. After a crash on the way the member
/// must not start before this was repeated.
#[boxed::future]
pub async fn found_from(host: &RaftHost, engine: &dyn Engine, state: Snapshot, index: u64) -> Result<(), Error> {
    let versions = [state.ranges_version, state.nodes_version, state.settings_version];
    assert!(versions.iter().all(|version| *version <= index), "versions are indexes of the log, and never go back");
    erase(engine)?;
    let mut batch = Batch::default();
    write_difference(&State::default(), &State::from(state), &mut batch);
    batch.put(Cf::Local, POSITION, raft::sole_voter_position(host.node(), index));
    engine.write(&batch).and_then(|()| engine.flush()).map_err(Fatal::from)?;
    Ok(host.restart_log(GROUP, index).await?)
}
