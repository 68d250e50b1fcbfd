//! Models of the protocols in `docs/internals`, whose states are all visited. They check the design; the simulation checks the code.
//!
//! Each model can do without one of its safeguards, and a test shows that this breaks a promise. So no model passes for want of a way to fail.

pub mod commit;
pub mod lease;

use stateright::{Checker, Expectation, Model};

/// Visits every state, and answers the promises that are broken in one.
///
/// # Panics
/// If none is broken, but something never happens that the model is there to show.
pub fn broken_promises<M>(model: M) -> Vec<&'static str>
where
    M: Model + Send + Sync + 'static,
    M::State: std::hash::Hash + Clone + PartialEq + Send + Sync + std::fmt::Debug,
    M::Action: Clone + PartialEq + std::fmt::Debug,
{
    let checker = model.checker().spawn_bfs().join();
    println!("{} states", checker.unique_state_count());
    let (promises, examples): (Vec<_>, Vec<_>) =
        checker.model().properties().into_iter().partition(|property| property.expectation == Expectation::Always);
    let mut broken = Vec::new();
    for promise in promises {
        if let Some(path) = checker.discovery(promise.name) {
            println!("{} is broken by {:#?}", promise.name, path.into_actions());
            broken.push(promise.name);
        }
    }
    for example in examples.iter().filter(|_| broken.is_empty()) {
        assert!(checker.discovery(example.name).is_some(), "never: {}", example.name);
    }
    broken
}
