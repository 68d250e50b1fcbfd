//! Where the rows of a change come from. A source finds and locks them, and hands them to the pipeline.
//!
//! # Invariants
//! * A source does not find what its own statement writes.
//! * A stored row that it yields is locked, and has the values of its newest version unless the write log knows of a later one.

mod candidates;
mod cursor;
mod joined;
mod scan;

use access::rows::yield_point;
use catalog::Catalog;
use plan::Query;
use sql_error::{SqlError, SqlResult};
use types::Datum;

pub(crate) use self::{
    cursor::{CursorSource, row_before_parts, row_under},
    joined::JoinedSource,
    scan::ScanSource,
};
use crate::{
    ChangePlan, Opening,
    host::{next_rows, types_of},
    pipeline::{Pipeline, Row},
    planning::{Assignments, Effects, Exprs},
};

#[derive(Debug)]
pub(crate) enum Source {
    /// The rows of VALUES.
    Values(Vec<Assignments>),
    /// A query whose rows are not locked: that of an INSERT, or one over a view with INSTEAD OF triggers.
    Query(QuerySource),
    /// The target's rows that satisfy a condition on their own columns.
    Scan(Box<ScanSource>),
    /// The target's rows among those of a query.
    Joined(Box<JoinedSource>),
    /// WHERE CURRENT OF.
    Cursor(Box<CursorSource>),
    /// The caller brings the rows: COPY, or a referential action.
    Caller,
}

#[derive(Debug)]
pub(crate) struct QuerySource {
    query: Box<Query>,
    effects: Effects,
}

impl Source {
    pub(crate) fn effects(&self) -> Effects {
        match self {
            Self::Query(source) => source.effects,
            Self::Joined(source) => source.effects,
            Self::Cursor(cursor) => cursor.from.as_ref().map_or_else(Effects::default, |from| from.effects),
            Self::Values(_) | Self::Scan(_) | Self::Caller => Effects::default(),
        }
    }

    /// What it has the pipeline compute.
    pub(crate) fn exprs(&self) -> Vec<&Exprs> {
        match self {
            Self::Values(rows) => rows.iter().map(|row| &row.values).collect(),
            Self::Cursor(cursor) => cursor.condition.iter().collect(),
            Self::Query(_) | Self::Scan(_) | Self::Joined(_) | Self::Caller => Vec::new(),
        }
    }

    pub(crate) fn is_one_row(&self) -> bool {
        match self {
            Self::Values(rows) => rows.len() == 1,
            Self::Scan(scan) => scan.is_point(),
            Self::Cursor(_) => true,
            Self::Query(_) | Self::Joined(_) | Self::Caller => false,
        }
    }

    pub(crate) fn reads_tables(&self) -> bool {
        matches!(self, Self::Query(_) | Self::Scan(_) | Self::Joined(_))
            || matches!(self, Self::Cursor(cursor) if cursor.from.is_some())
    }

    /// Decides what depends on the rest of the plan.
    pub(crate) fn prepare(plan: &mut ChangePlan) -> SqlResult<()> {
        let mut source = std::mem::replace(&mut plan.source, Self::Caller);
        match &mut source {
            Self::Scan(scan) => scan.prepare(plan)?,
            Self::Joined(joined) => joined.prepare(plan)?,
            Self::Values(_) | Self::Query(_) | Self::Cursor(_) | Self::Caller => {}
        }
        plan.source = source;
        Ok(())
    }
}

/// Hands all rows of a plan's source to its pipeline.
pub(crate) async fn drain(pipeline: &mut Pipeline<'_>) -> SqlResult<()> {
    match &pipeline.plan.source {
        Source::Values(rows) => {
            for number in 0..rows.len() {
                pipeline.push(Row::of_values(number)).await?;
            }
            Ok(())
        }
        Source::Query(source) => source.drain(pipeline).await,
        Source::Scan(source) => source.drain(pipeline).await,
        Source::Joined(source) => source.drain(pipeline).await,
        Source::Cursor(source) => source.drain(pipeline).await,
        Source::Caller => Ok(()),
    }
}

/// The position of a row's action, from what its source has behind the target's columns.
fn action_in(plan: &ChangePlan, extra: &[Datum]) -> SqlResult<usize> {
    match extra.first().filter(|_| plan.is_merge) {
        None => Ok(0),
        Some(Datum::Int4(number)) => Ok(usize::try_from(*number).unwrap_or_default()),
        Some(_) => Err(SqlError::internal("a row of MERGE without its action")),
    }
}

impl QuerySource {
    pub(crate) fn new(mut query: Query, catalog: &Catalog) -> Self {
        Self { effects: Effects::of_query(&mut query, catalog), query: Box::new(query) }
    }

    #[boxed::future]
    async fn drain(&self, pipeline: &mut Pipeline<'_>) -> SqlResult<()> {
        let (plan, types) = (pipeline.plan, types_of(&self.query));
        let has_old = plan.is_merge || plan.actions[0].event != catalog::TriggerEvent::Insert;
        let mut served = pipeline.host.open(&self.query, pipeline.at.params, Opening::default()).await?;
        while let Some(rows) = next_rows(pipeline.host, &mut served, &types).await? {
            for mut values in rows {
                yield_point().await?;
                let row = match has_old {
                    true => Row { extra: values.split_off(plan.target.named.width()), old: values, ..Row::default() },
                    false => Row { extra: values, ..Row::default() },
                };
                pipeline.push(Row { action: action_in(plan, &row.extra)?, ..row }).await?;
            }
            if self.effects.sees_writes {
                pipeline.flush().await?;
            }
        }
        Ok(())
    }
}
