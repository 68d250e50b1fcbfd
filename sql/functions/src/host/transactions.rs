//! The part of [`Host`](super::Host) for transactions.

use sql_error::SqlResult;

/// Numbers and states of transactions.
pub trait Transactions {
    /// The number of the transaction that began at this time. It gets one when it is first asked for with `assign`, and
    /// later ones are greater, whichever node they run on.
    fn transaction_number(&self, began: i64, assign: bool) -> SqlResult<Option<u64>> {
        let _ = (began, assign);
        Err(sql_error::SqlError::unsupported("numbering transactions"))
    }
    /// The number for what this transaction writes now: that of its innermost savepoint, if one is open.
    fn writer_number(&self, began: i64) -> SqlResult<Option<u64>> {
        self.transaction_number(began, true)
    }
    /// `age(xid)` in a statement that began at the last of these times, its transaction at the first. It assigns no number.
    fn transaction_age(&self, xid: u32, transaction: i64, statement: i64) -> SqlResult<i32> {
        let _ = (xid, transaction, statement);
        Err(sql_error::SqlError::unsupported("numbering transactions"))
    }
    /// Whether a row's `xmin` is such a number of this transaction.
    fn is_own_writer(&self, xmin: u32) -> bool {
        let _ = xmin;
        false
    }
    /// What a statement sees of other transactions that began at this time, its transaction at the other (both microseconds
    /// since 1970-01-01 UTC).
    fn running_transactions(&self, transaction: i64, statement: i64) -> SqlResult<RunningTransactions> {
        let _ = (transaction, statement);
        Err(sql_error::SqlError::unsupported("a list of transactions"))
    }
    /// How a transaction stands: `committed`, `aborted` or `in progress`; `None` if that is not known any more.
    fn transaction_status(&self, number: u64) -> SqlResult<Option<&'static str>> {
        let _ = number;
        Err(sql_error::SqlError::unsupported("a list of transactions"))
    }
}

/// Transactions that a snapshot does not see.
#[derive(Clone, Debug, Default)]
pub struct RunningTransactions {
    /// Numbers of those that run, ascending.
    pub running: Vec<u64>,
    /// All from this number on begin later.
    pub end: u64,
}
