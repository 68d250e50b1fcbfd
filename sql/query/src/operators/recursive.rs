//! WITH RECURSIVE: rounds of the recursive term over the rows of the round before, until there are none.
//!
//! The recursive term is planned anew for each round; nothing is computed before a reader asks for it, so a LIMIT above
//! ends an endless recursion. Once the recursion has proved wide or deep, its small tables are read once for all further rounds.

use std::{collections::VecDeque, sync::Arc};

use arrow::{datatypes::SchemaRef, record_batch::RecordBatch};
use datafusion::{
    execution::{SendableRecordBatchStream, memory_pool::MemoryReservation},
    physical_expr::PhysicalExprRef,
};
use futures::StreamExt;
use optimizer::ir::Rel;
use sql_error::SqlResult;

use super::{
    Inputs, Operator, Shared,
    keys::{SeenKeys, relabel},
    materialize::{Kept, RUNS_BEFORE},
};
use crate::{
    context::{Statement, failed},
    lower::Scope,
    planner::{self, ROWS_PER_LOOKUP},
};

/// A recursive query. Its input is the non-recursive term.
#[derive(Debug)]
pub(crate) struct Recursive {
    pub statement: Arc<Statement>,
    pub(crate) scope: Scope,
    /// Number under which the recursive term reads the last round.
    pub id: usize,
    pub step: Arc<Rel>,
    /// With UNION: keys of all columns.
    pub(crate) distinct: Option<Vec<PhysicalExprRef>>,
}

struct Run {
    statement: Arc<Statement>,
    scope: Scope,
    id: usize,
    step: Arc<Rel>,
    /// The step over materialized tables.
    kept: Option<Kept>,
    /// The rounds that have ended, and their rows.
    rounds: usize,
    found: usize,
    schema: SchemaRef,
    seen: Option<SeenKeys>,
    /// The running round.
    round: SendableRecordBatchStream,
    /// Rows of the running round so far, for the next one.
    rows: VecDeque<RecordBatch>,
    memory: MemoryReservation,
}

impl Operator for Recursive {
    fn name(&self) -> &'static str {
        "Recursive Union"
    }

    fn open(&self, mut inputs: Inputs) -> SqlResult<SendableRecordBatchStream> {
        let seen = self.distinct.as_ref().map(|keys| SeenKeys::new(keys.clone(), inputs.reservation()));
        let run = Run {
            statement: Arc::clone(&self.statement),
            scope: self.scope.clone(),
            id: self.id,
            step: Arc::clone(&self.step),
            kept: Kept::of_recursive_term(&self.step),
            rounds: 0,
            found: 0,
            schema: Arc::clone(&inputs.schema),
            seen,
            round: inputs.single(),
            rows: VecDeque::new(),
            memory: inputs.reservation(),
        };
        let batches = futures::stream::try_unfold(run, |mut run| async move {
            let batch = run.next().await?;
            Ok(batch.map(|batch| (batch, run)))
        });
        Ok(inputs.answer(batches))
    }
}

impl Run {
    async fn next(&mut self) -> SqlResult<Option<RecordBatch>> {
        loop {
            match self.round.next().await {
                Some(batch) => {
                    let mut batch = relabel(batch.map_err(failed)?, &self.schema)?;
                    if let Some(seen) = &mut self.seen {
                        batch = seen.keep_new(&batch)?;
                    }
                    if batch.num_rows() > 0 {
                        self.memory.try_grow(batch.get_array_memory_size()).map_err(failed)?;
                        self.rows.push_back(batch.clone());
                        return Ok(Some(batch));
                    }
                }
                None if self.rows.is_empty() => return Ok(None),
                None => self.next_round().await?,
            }
        }
    }

    async fn next_round(&mut self) -> SqlResult<()> {
        let rows: Vec<RecordBatch> = std::mem::take(&mut self.rows).into();
        self.memory.free();
        self.rounds += 1;
        self.found += rows.iter().map(RecordBatch::num_rows).sum::<usize>();
        let (mut step, mut scope) = (&*self.step, &self.scope);
        if let Some(kept) = &self.kept
            && (self.rounds > RUNS_BEFORE || self.found as f64 * ROWS_PER_LOOKUP >= kept.estimated_rows())
            && let Some(with_tables) = kept.scope(&self.statement, scope).await
        {
            (step, scope) = (&kept.rel, with_tables);
        }
        let scope = scope.with(self.id, Arc::new(Shared::ready(rows)));
        self.round = planner::start(&self.statement, &scope, step.clone())?;
        Ok(())
    }
}
