//! Prepared statements of all sessions, by text.

use std::sync::Arc;

use executable::Plan;
use quick_cache::{Weighter, sync::Cache};
use types::Oid;

use crate::session::Prepared;

/// Statements kept. Most take a few kilobytes.
const PLANS_MAX: usize = 4096;
/// Their memory. A short text may have a large plan, with the values of its constant expressions.
const BYTES_MAX: usize = 64 << 20;
/// Longest text that is kept: longer ones are loads, not statements that come again.
const TEXT_BYTES_MAX: usize = 8192;

/// What a plan depends on besides the catalog.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PlanKey {
    text: Arc<str>,
    declared: Vec<Oid>,
    fingerprint: u64,
}

impl PlanKey {
    pub(crate) fn new(text: &str, declared: &[Oid], fingerprint: u64) -> Self {
        Self { text: Arc::from(text), declared: declared.to_vec(), fingerprint }
    }
}

#[derive(Clone)]
struct Weight;

impl Weighter<PlanKey, Arc<Prepared>> for Weight {
    fn weight(&self, _: &PlanKey, prepared: &Arc<Prepared>) -> u64 {
        prepared.shared.bytes.max(BYTES_MAX / PLANS_MAX) as u64
    }
}

/// Prepared statements by key; the least used go first.
pub(crate) struct PlanCache {
    plans: Cache<PlanKey, Arc<Prepared>, Weight>,
}

impl Default for PlanCache {
    fn default() -> Self {
        Self { plans: Cache::with_weighter(PLANS_MAX, BYTES_MAX as u64, Weight) }
    }
}

impl PlanCache {
    pub(crate) fn get(&self, key: &PlanKey) -> Option<Arc<Prepared>> {
        if key.text.len() > TEXT_BYTES_MAX { None } else { self.plans.get(key) }
    }

    pub(crate) fn count(&self) -> u64 {
        self.plans.len() as u64
    }

    /// Drops the statements of whose last plan this is true.
    pub(crate) fn forget(&self, is_old: impl Fn(&Plan) -> bool) {
        self.plans.retain(|_, prepared| !is_old(&prepared.shared.plan.load()));
    }

    pub(crate) fn insert(&self, key: PlanKey, prepared: Arc<Prepared>) {
        if key.text.len() <= TEXT_BYTES_MAX {
            self.plans.insert(key, prepared);
        }
    }
}
