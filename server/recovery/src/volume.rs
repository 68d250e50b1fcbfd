//! A stopped volume: inspecting it, and carrying out its part of a plan.

use std::sync::Arc;

use meta::Meta;
use raft::RaftHost;
use shard::Salvage;
use storage::{Batch, Cf, Engine, MemoryEngine, Span};

use crate::{Identity, Plan, Report};

/// Why a volume could not be read or changed.
#[derive(Debug, thiserror::Error)]
pub enum VolumeError {
    #[error(transparent)]
    Storage(#[from] storage::Error),
    #[error(transparent)]
    Meta(#[from] meta::Error),
    #[error(transparent)]
    Shards(#[from] shard::OpenError),
}

/// An engine and the host of its log, on which no group runs.
pub struct Volume {
    pub engine: Arc<dyn Engine>,
    pub raft: Arc<RaftHost>,
}

impl Volume {
    /// Says what the volume has. Changes only what its next start would change in the same way.
    #[boxed::future]
    pub async fn inspect(&self, identity: Identity, at_ms: u64, nonce: u64) -> Result<Report, VolumeError> {
        meta::salvage::finish_restore(&self.raft, Arc::clone(&self.engine)).await?;
        self.replicas(&self.engine).finish_restores().await?;
        let scratch = self.scratch_copy()?;
        let shards = self.replicas(&scratch).survey()?;
        let meta = meta::salvage::survey(&self.raft, scratch)?;
        let last_group = self.raft.known_groups().last().map_or(0, |group| group.0);
        Ok(Report { identity, at_ms, nonce, meta, shards, last_group, last_storage: self.last_storage()? })
    }

    /// Carries out the volume's part of a plan. The volume must not start until this has succeeded.
    #[boxed::future]
    pub async fn recover(&self, plan: &Plan) -> Result<(), VolumeError> {
        let (intact, new) = plan.shards_of(self.raft.node());
        self.replicas(&self.engine).rewrite(&intact, &new)?;
        if plan.meta_member() == self.raft.node() {
            let state = plan.state.clone();
            Ok(meta::salvage::found_from(&self.raft, self.engine.as_ref(), state, plan.state.ranges_version).await?)
        } else {
            Ok(Meta::leave(&self.raft, self.engine.as_ref()).await?)
        }
    }

    fn replicas(&self, engine: &Arc<dyn Engine>) -> Salvage {
        Salvage::new(Arc::clone(engine), Arc::clone(&self.raft))
    }

    /// What the groups keep about themselves, in memory. A running node holds about as much there.
    fn scratch_copy(&self) -> storage::Result<Arc<dyn Engine>> {
        let (mut cursor, mut batch) = (self.engine.cursor(Cf::Local, &Span::default())?, Batch::default());
        let mut more = cursor.first()?;
        while more {
            batch.put(Cf::Local, cursor.key(), cursor.value());
            more = cursor.next()?;
        }
        let copy = MemoryEngine::default();
        copy.write(&batch)?;
        Ok(Arc::new(copy))
    }

    fn last_storage(&self) -> storage::Result<u32> {
        let (first_group, mut last) = (proto::group_prefix(0), 0);
        for span in [Span::new(Vec::new(), first_group), Span::new(first_group, Vec::new())] {
            let mut cursor = self.engine.cursor(Cf::Data, &span)?;
            if cursor.last()? {
                let group = cursor.key().get(..first_group.len()).and_then(proto::group_at);
                last = group.into_iter().chain(proto::table_id(cursor.key())).fold(last, u32::max);
            }
        }
        Ok(last)
    }
}
