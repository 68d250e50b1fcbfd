//! Parts of statements, as far as it matters to the expressions in them.

use std::ops::ControlFlow;

use parser::visit::{Visit, Visitor};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;

/// The part of a statement that is being bound, which decides what may be called in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clause {
    SelectList,
    Where,
    JoinOn,
    GroupBy,
    Having,
    OrderBy,
    DistinctOn,
    Limit,
    Values,
    From,
    Default,
    Check,
    Generated,
    IndexKey,
    IndexPredicate,
    Set,
    Returning,
    AggregateArgument,
    WindowDefinition,
    PartitionBound,
    PartitionKey,
    Policy,
    Call,
    TriggerCondition,
    MergeWhen,
    CopyWhere,
}

impl Clause {
    /// As error messages name it.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::SelectList => "SELECT",
            Self::Where => "WHERE",
            Self::JoinOn => "JOIN conditions",
            Self::GroupBy => "GROUP BY",
            Self::Having => "HAVING",
            Self::OrderBy => "ORDER BY",
            Self::DistinctOn => "DISTINCT ON",
            Self::Limit => "LIMIT",
            Self::Values => "VALUES",
            Self::From => "functions in FROM",
            Self::Default => "DEFAULT expressions",
            Self::Check => "check constraints",
            Self::Generated => "column generation expressions",
            Self::IndexKey => "index expressions",
            Self::IndexPredicate => "index predicates",
            Self::Set => "UPDATE",
            Self::Returning => "RETURNING",
            Self::AggregateArgument => "aggregate function calls",
            Self::WindowDefinition => "window definitions",
            Self::PartitionBound => "partition bound",
            Self::PartitionKey => "partition key expressions",
            Self::Policy => "policy expressions",
            Self::Call => "CALL arguments",
            Self::TriggerCondition => "trigger WHEN conditions",
            Self::MergeWhen => "MERGE WHEN conditions",
            Self::CopyWhere => "COPY FROM WHERE conditions",
        }
    }
}

/// 0A000 for a subquery at a place that takes none, whatever else is wrong with it.
pub(super) fn refuse_subquery(tree: &impl Visit, place: &str) -> SqlResult<()> {
    struct Finder;
    impl Visitor for Finder {
        fn pre_visit_query(&mut self, _: &ast::Query) -> ControlFlow<()> {
            ControlFlow::Break(())
        }
    }
    match tree.visit(&mut Finder) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(()) => {
            Err(SqlError::new(SqlState::FeatureNotSupported, format!("cannot use subquery in {place}")))
        }
    }
}
