//! Panics in a simulation's tasks. The runtime catches them and goes on, so a failed assertion would pass unnoticed.

use std::{cell::RefCell, panic, sync::Once};

thread_local! {
    static MESSAGES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Has every thread remember its panics from now on.
pub(crate) fn watch() {
    static WATCHING: Once = Once::new();
    WATCHING.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            MESSAGES.with_borrow_mut(|messages| messages.push(panic.to_string()));
            print(panic);
        }));
    });
}

/// The panics of this thread since the last call.
pub(crate) fn take() -> Vec<String> {
    MESSAGES.take()
}
