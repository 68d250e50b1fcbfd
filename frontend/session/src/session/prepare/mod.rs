//! From the text of a statement to its plan.

pub(super) mod conforming;
pub(super) mod named;
pub(super) mod new_statistics;
pub(super) mod own_catalog;
pub(super) mod planning;
pub(super) mod prepared;
