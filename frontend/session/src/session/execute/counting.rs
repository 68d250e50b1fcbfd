//! Counting what statements cost, from their begin until the last row has gone.

use pg_catalog::statement_counts::{Key, Run, Start};

use crate::session::{Outcome, Prepared, SessionState};

impl SessionState {
    /// The answer to a statement that began at this time; its cost is counted now or when its rows have gone.
    pub(crate) fn counted(&self, outcome: Outcome, prepared: &Prepared, began: Start) -> Outcome {
        let Some(run) = self.run_of(prepared, began) else { return outcome };
        match outcome {
            Outcome::Rows { fields, rows } => Outcome::Rows { fields, rows: rows.counted_by(run) },
            Outcome::CopyOut(copy) => Outcome::CopyOut(Box::new(copy.counted_by(run))),
            Outcome::CopyIn(copy) => Outcome::CopyIn(Box::new(copy.counted_by(run))),
            Outcome::Command(tag) => {
                run.end(tag.rows());
                outcome
            }
            Outcome::Empty => outcome,
        }
    }

    fn run_of(&self, prepared: &Prepared, began: Start) -> Option<Run> {
        let tree = prepared.shared.tree.as_ref()?;
        let shape = prepared.shared.shape.get_or_init(|| parser::shape(tree.text()).ok()).as_ref()?;
        let key = Key { role: self.acting_role(), database: self.database, statement: shape.id };
        Some(self.engine.statements().run(key, shape, began))
    }
}
