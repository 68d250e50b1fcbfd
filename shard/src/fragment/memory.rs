//! What fragments run with: each has an account in the memory that all fragments of the node share.

use std::sync::Arc;

use datafusion::{execution::TaskContext, prelude::SessionConfig};
use fragment::QueryMemory;
use sql_error::SqlResult;

/// Rows in a batch when the fragment does not say: DataFusion's own choice.
const BATCH_ROWS: usize = 8192;

/// Memory of the fragments of a node that was told no other number.
const DEFAULT_BYTES: usize = 512 << 20;

pub(crate) struct FragmentMemory {
    memory: QueryMemory,
    /// Made once: this costs more than reading some rows.
    config: SessionConfig,
}

impl FragmentMemory {
    pub(super) fn new(memory: QueryMemory) -> Self {
        Self { config: memory.config().with_batch_size(BATCH_ROWS).with_target_partitions(1), memory }
    }

    pub(super) fn by_default() -> SqlResult<Self> {
        QueryMemory::new(DEFAULT_BYTES, None).map(Self::new)
    }

    /// For one fragment with batches of so many rows; 0 is the usual number.
    pub(super) fn task(&self, batch_rows: usize) -> Arc<TaskContext> {
        let (config, is_usual) = (self.config.clone(), batch_rows == 0 || batch_rows == BATCH_ROWS);
        self.memory.task(if is_usual { config } else { config.with_batch_size(batch_rows) })
    }
}
