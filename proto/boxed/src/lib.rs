//! `#[boxed::future]` makes an `async fn` answer a `Pin<Box<dyn Future + Send>>`, so that it is compiled once.
//!
//! The body of a plain `async fn` is compiled in every crate that polls it, with all that it awaits, and its drop glue in every
//! codegen unit that drops it. `Box::pin` at the call changes neither. The attribute costs an allocation for each call, so it
//! belongs on functions that send a request or run once for a statement, and not on those that run for each row.
//!
//! The body becomes an `async move` block, which keeps only what it names. An argument by value that it does not use, or the
//! other fields of one, are dropped at the call. So leave the attribute off where those hold a lock or a file, as in `stop(self)`.

pub use async_recursion::async_recursion as future;
