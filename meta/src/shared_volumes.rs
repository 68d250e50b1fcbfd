//! Which node is the primary of a shared volume.
//!
//! Every node that has the volume attached claims it a few times a second. The primary's claims renew its lease; once that has
//! expired, the next claim promotes its sender under a new epoch. The lease only decides when: what keeps the old primary out is
//! that the new one fences all lower epochs on the storage before it reads anything.

use proto::meta::{ClaimVolume, Claimed, Job, Node, NodeState, SharedVolume, command};

use crate::{
    Error, Meta,
    commands::insert_node,
    state::{Counter, State},
};

/// Adds a shared volume or replaces its record: in the next epoch, or in the present one after its primary has fenced the others.
pub(crate) fn put(state: &mut State, index: u64, volume: Node) -> Result<u64, String> {
    let new = volume.shared.as_ref().ok_or("the volume is not a shared one")?;
    let (id, kept_state) = match state.node_of_store(&volume.store) {
        Some(known) => {
            let old = known.shared.as_ref().ok_or("the volume is not a shared one")?;
            let epoch = if new.stored_epoch == new.epoch { old.epoch } else { old.epoch + 1 };
            if new.epoch != epoch || new.stored_epoch < old.stored_epoch {
                return Err(format!("node {} was promoted meanwhile", old.primary));
            }
            (known.id, known.state)
        }
        None if state.shared_volumes().any(|other| other.locality == volume.locality) => {
            return Err(format!("another shared volume is called \"{}\"", new.name));
        }
        None => (state[Counter::NextNode], NodeState::Active.into()),
    };
    insert_node(state, index, Node { id, state: kept_state, ..volume });
    Ok(id)
}

impl Meta {
    pub(crate) async fn claim_volume(&self, claim: ClaimVolume) -> Result<Claimed, Error> {
        self.check_storage_options()?;
        let mut wanted = claim.volume.unwrap_or_default();
        let claimed = wanted.shared.take().ok_or_else(|| Error::Refused("a claim names no volume".to_owned()))?;
        let known = self.inner.shared.read(|state| state.node_of_store(&wanted.store).cloned());
        let present = known.as_ref().and_then(|known| known.shared.clone()).unwrap_or_default();
        let holds = claimed.epoch != 0 && (claimed.epoch, claimed.primary) == (present.epoch, present.primary);
        let is_current = (present.stored_epoch..=present.epoch).contains(&claimed.stored_epoch);
        if let Some(known) = known {
            let (mut registry, now_ms) = (self.inner.registry.lock(), self.inner.clock.uptime_ms());
            let is_due = claimed.epoch == 0 && registry.unclaimed_ms(known.id, now_ms) >= claim.lease_ms;
            let granted = known.state() != NodeState::Gone && (holds || is_due);
            if granted && (holds || is_current) {
                registry.note_claim(known.id, now_ms);
            }
            if !granted || (holds && (claimed.stored_epoch != present.epoch || claimed == present)) {
                return Ok(Claimed { volume: Some(known), granted });
            }
        }
        if !is_current {
            return Err(Error::Refused(format!(
                "the directory is at epoch {} and the shared volume at {}: it is a copy, or not shared",
                claimed.stored_epoch, present.epoch
            )));
        }
        let (epoch, primary) = (present.epoch + u64::from(!holds), claimed.primary);
        let reason = format!("shared volume \"{}\" had no primary", claimed.name);
        wanted.shared = Some(SharedVolume { epoch, ..claimed });
        wanted.id = self.propose(command::Body::PutSharedVolume(wanted.clone())).await?;
        self.inner.registry.lock().note_claim(wanted.id, self.inner.clock.uptime_ms());
        if !holds {
            let (what, state) = ("promote standby".to_owned(), "done".to_owned());
            let from = (present.primary != 0).then_some(present.primary).into_iter().collect();
            self.put_event(Job { what, state, reason, from, to: vec![primary], ..Job::default() }).await?;
        }
        Ok(Claimed { volume: Some(wanted), granted: true })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_epoch_has_one_primary_and_a_name_one_volume() {
        let mut state = State::default();
        let mut put = |store: &str, epoch, primary, stored_epoch| {
            let shared = Some(SharedVolume { name: "a".to_owned(), epoch, primary, stored_epoch });
            put(&mut state, 1, Node { store: store.to_owned(), shared, ..Node::default() }).is_ok()
        };
        assert!(put("one", 1, 7, 0) && put("one", 1, 7, 1));
        assert!(!put("other", 1, 7, 0), "the name is taken");
        assert!(!put("one", 2, 9, 0), "it has not seen what epoch 1 wrote");
        assert!(put("one", 2, 8, 1) && !put("one", 2, 9, 1), "two standbys at once");
        assert!(!put("one", 1, 7, 1), "the old primary");
    }
}
