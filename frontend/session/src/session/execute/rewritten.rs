//! Changes that rules have made into several statements.

use std::{mem::discriminant, sync::Arc};

use executable::{Plan, work_of};
use functions::EvalContext;
use plan::{Rewritten, Statement};
use results::CommandTag;
use sql_error::SqlResult;

use crate::session::{Outcome, Session};

impl Session {
    /// Runs the statements one after the other; each sees what those before it have done. The answer is that of the one that
    /// stands for the change. Where that has no rows, those of the last query are shown.
    #[boxed::future]
    pub(crate) async fn run_rewritten(
        &mut self,
        plan: &Plan,
        rewritten: &Rewritten,
        eval: &EvalContext,
        params: &[types::Datum],
    ) -> SqlResult<Outcome> {
        let mut answer = Outcome::Command(CommandTag::none_changed(rewritten.event));
        let mut shown = None;
        for at in 0..rewritten.parts.len() {
            let part = dml::next_part(self, rewritten, at, dml::At { snapshot: &plan.snapshot, eval, params }).await?;
            let part = Arc::new(part_of(plan, &part, eval)?);
            let outcome = self.run_work_of(part, params.to_vec()).await?;
            if rewritten.answers == Some(at) {
                answer = outcome;
            } else if let Outcome::Rows { fields, rows } = outcome {
                shown = Some((fields, rows.collected().await?));
            }
        }
        let own = CommandTag::none_changed(rewritten.event);
        Ok(match (answer, shown) {
            // A change of another kind answers the rows, but nothing of the kind that was asked for has happened.
            (Outcome::Rows { fields, rows }, _) if discriminant(&rows.tag()) != discriminant(&own) => {
                Outcome::Rows { fields, rows: rows.collected().await?.of_command(own) }
            }
            (Outcome::Command(tag), Some((fields, rows))) => Outcome::Rows { fields, rows: rows.of_command(tag) },
            (answer, _) => answer,
        })
    }
}

/// A plan for one of the statements.
pub(crate) fn part_of(plan: &Plan, part: &Statement, eval: &EvalContext) -> SqlResult<Plan> {
    Ok(Plan {
        audited: None,
        locking: Default::default(),
        snapshot: Arc::clone(&plan.snapshot),
        reads_clock: plan.reads_clock,
        reads_catalog: true,
        of_transaction: plan.of_transaction,
        footprint: executable::Footprint::default(),
        denied: None,
        locks: Vec::new(),
        fingerprint: plan.fingerprint,
        statement: part.clone(),
        parameters: plan.parameters.clone(),
        fields: binder::output_fields(part).map(Into::into),
        work: work_of(part, &plan.snapshot.catalog, eval)?,
    })
}
