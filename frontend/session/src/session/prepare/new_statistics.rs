//! Plans outlive new statistics of the tables that they do not name.
//!
//! Until some statement needs the new catalog, they run on the one that they were made from, and the node reads nothing. After that they
//! are carried over without planning, so that all of a session's statements have the same catalog again.

use std::sync::Arc;

use catalog_store::{Cache, Snapshot};
use executable::Plan;

/// Whether a plan may run as it is, although the node has heard of new statistics.
pub(crate) fn is_unaffected(plan: &Plan, cache: &Cache) -> bool {
    lacks_only_statistics(plan, cache) && !cache.has_successor(&plan.snapshot)
}

/// Whether it can run again without being made anew.
pub(crate) fn lacks_only_statistics(plan: &Plan, cache: &Cache) -> bool {
    plan.analyzable().is_some_and(|tables| cache.lacks_only_statistics(&plan.snapshot, None, tables))
}

/// The plan on a later catalog, if it would be the same there.
pub(crate) fn carried_over(plan: &Plan, later: &Arc<Snapshot>, cache: &Cache) -> Option<Arc<Plan>> {
    let is_same = cache.lacks_only_statistics(&plan.snapshot, Some(later), plan.analyzable()?);
    is_same.then(|| Arc::new(plan.on(Arc::clone(later))))
}
