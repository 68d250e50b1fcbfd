//! [Causes](sql_error::SqlError::cause) of errors that one part of the binder raises and another one words anew or places.

/// An unqualified name that no column in scope has.
pub(super) struct UnknownColumn(pub(super) String);

/// A qualifier that names no relation of FROM.
pub(super) struct UnknownQualifier {
    pub(super) name: String,
    /// FROM has such a relation, under an alias or out of scope.
    pub(super) is_hidden: bool,
}

/// An alias that both sides of a join have.
pub(super) struct DuplicateAlias(pub(super) String);

/// A column that is neither grouped nor aggregated, by its bare name.
pub(super) struct UngroupedColumn(pub(super) String);

/// A string literal that its type does not take.
pub(super) struct InvalidLiteral(pub(super) std::sync::Arc<str>);

/// A locking subquery that refers to the query around it.
pub(super) struct CorrelatedLock;
