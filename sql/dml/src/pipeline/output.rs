//! The last stage: the count of rows, and RETURNING.

use std::borrow::Cow;

use catalog::system_column::WrittenRow;
use sql_error::SqlResult;
use types::Datum;

use super::{Batch, Pipeline, Row, Step};
use crate::planning::Output;

impl Pipeline<'_> {
    pub(crate) async fn answer(&mut self, batch: &mut Batch) {
        // A row that moves counts where it arrives.
        self.progress.written.count += batch.live().iter().filter(|row| row.step != Step::Leave).count() as u64;
        if let Some(output) = &self.plan.returning {
            self.compute_returning(batch, output).await;
        }
    }

    #[boxed::future]
    async fn compute_returning(&mut self, batch: &mut Batch, output: &Output) {
        let positions: Vec<usize> = (0..batch.len()).filter(|at| batch.rows[*at].step != Step::Leave).collect();
        let inputs =
            positions.iter().map(|at| self.returning_input(&batch.rows[*at], output)).collect::<SqlResult<Vec<_>>>();
        let mut returned = Vec::with_capacity(positions.len());
        let computed = match inputs {
            Ok(inputs) => self.evaluator().extend(&output.exprs, &inputs, &mut returned).await,
            Err(error) => Err(error),
        };
        match computed {
            Ok(()) => self.progress.written.returned.append(&mut returned),
            Err(error) => batch.fail(positions[returned.len()], error),
        }
    }

    /// The row as it was written or deleted, its system columns, those of other tables, and both versions if OLD or NEW is read.
    fn returning_input<'r>(&self, row: &'r Row, output: &Output) -> SqlResult<Cow<'r, [Datum]>> {
        let (plan, target) = (self.plan, &self.plan.target);
        let own = if row.step.deletes() { row.named_old(target) } else { row.named_new(target) };
        if row.extra.is_empty() && plan.system.is_empty() && output.versions.is_none() {
            return Ok(own);
        }
        let (mut input, mut extra) = (own.to_vec(), &row.extra[..]);
        if !row.step.deletes() && !plan.system.is_empty() {
            let table = target.table(row.holder);
            let (key, was_there) = (row.new_key(table)?, plan.on_conflict.is_some() && row.step == Step::Update);
            input.extend(plan.system.values(&WrittenRow {
                table: table.descriptor().oid,
                key: &key,
                writer: self.at.eval.writer()?,
                was_there,
            }));
            extra = extra.get(plan.system.len()..).unwrap_or_default();
        }
        input.extend_from_slice(extra);
        if let Some(versions) = output.versions {
            let old = (row.step != Step::Insert).then(|| row.named_old(target));
            versions.append(
                &mut input,
                [old.as_deref(), (!row.step.deletes()).then_some(&own[..])],
                Datum::Bool(true),
                Datum::Null,
            );
        }
        Ok(input.into())
    }
}
