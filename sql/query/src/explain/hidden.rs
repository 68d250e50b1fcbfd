//! Keeping values that a user may not select out of EXPLAIN ANALYZE.
//!
//! Subqueries that run ahead of their query leave their values in the plan as constants, and folding spreads them further. In a view
//! such a subquery reads with the privileges of the view's owner. The plan of such a query is shown without its expressions.

use access::rows::Readable;
use catalog::rights::{Privileges, Rights, SystemObject};
use functions::EvalContext;
use optimizer::ir::{Node, Rel};

use super::Note;

/// Whether a subquery that runs ahead reads anything that the current user could not read in full.
pub(crate) fn folds_hidden_values(query: &Rel, eval: &EvalContext) -> bool {
    let mut initial = Vec::new();
    crate::initial_plans::name_initial_plans(&mut query.clone(), &mut initial);
    let mut waiting: Vec<&Rel> = initial.iter().map(|plan| &plan.rel).collect();
    while let Some(rel) = waiting.pop() {
        match &rel.node {
            Node::Scan(scan)
                if scan.tables().iter().any(|table| !matches!(Readable::of(table, eval), Readable::Rows)) =>
            {
                return true;
            }
            Node::Virtual(scan) if !may_read(&scan.schema, &scan.name, eval) => return true,
            Node::Apply { calls, .. } => waiting.extend(calls.iter().map(|call| &call.rel)),
            _ => {}
        }
        waiting.extend(rel.inputs());
    }
    false
}

/// A table of the system, or a sequence.
fn may_read(schema: &str, name: &str, eval: &EvalContext) -> bool {
    let Some(catalog) = eval.host.as_ref().map(|host| host.catalog()) else { return true };
    let rights = Rights::of(&catalog, &eval.user);
    let held = match (plan::system_catalog::virtual_table(schema, name), catalog.relation(schema, name)) {
        (Some(table), _) => rights.on_system(SystemObject::Relation(table.oid), name, Privileges::SELECT),
        (None, Some(sequence)) => rights.on(sequence, Privileges::SELECT),
        (None, None) => Privileges::NONE,
    };
    !held.is_empty()
}

impl Note {
    /// The same operators and counts without their details.
    #[must_use]
    pub(crate) fn without_expressions(mut self) -> Self {
        let mut waiting = vec![&mut self];
        while let Some(note) = waiting.pop() {
            note.details.clear();
            note.output.clear();
            waiting.extend(&mut note.children);
        }
        self.detail("Details: <insufficient privilege>")
    }
}
