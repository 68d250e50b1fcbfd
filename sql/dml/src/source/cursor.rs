//! The row of WHERE CURRENT OF.

use bytes::Bytes;
use catalog::{SystemColumns, system_column::WrittenRow};
use plan::{CursorName, Statement, TableScan};
use proto::kv::LockMode;
use sql_error::SqlResult;
use types::Datum;

use super::QuerySource;
use crate::{
    At, Host,
    host::all_rows,
    locking::StoredRow,
    pipeline::{Pipeline, Row},
    planning::{Exprs, Target},
};

#[derive(Debug)]
pub(crate) struct CursorSource {
    pub(crate) name: CursorName,
    pub(crate) scan: TableScan,
    /// FROM or USING. Its first row that satisfies the condition is the one that counts.
    pub(crate) from: Option<QuerySource>,
    /// That of the policies and of conditional rules.
    pub(crate) condition: Option<Exprs>,
}

impl CursorSource {
    #[boxed::future]
    pub(super) async fn drain(&self, pipeline: &mut Pipeline<'_>) -> SqlResult<()> {
        let (plan, at) = (pipeline.plan, pipeline.at);
        let earlier = pipeline.scope.cursor_row.take();
        let key = key_under(pipeline.host, (&self.name, &self.scan), at)?;
        let joined = match &self.from {
            Some(from) => all_rows(pipeline.host, &from.query, at.params).await?,
            None => vec![Vec::new()],
        };
        if joined.is_empty() {
            return Ok(());
        }
        let mut row = match (earlier.filter(|row| pipeline.writer_of(&row.key).is_some()), key) {
            // The statement finds it as it was, and then leaves it alone.
            (Some(earlier), _) => plan.target.bind(earlier.holder, at.catalog(), at.eval).map(|_| *earlier)?,
            (None, Some(key)) => {
                let mut dml = pipeline.storage();
                let locked = dml.write_env().lock(std::slice::from_ref(&key), LockMode::Update).await?.swap_remove(0);
                dml.check_serializable(locked.newer_than_snapshot, false)?;
                let Some(value) = locked.value else { return Ok(()) };
                decoded(pipeline.host, (&plan.target, plan.system), (key, value), at).await?
            }
            (None, None) => return Ok(()),
        };
        for values in joined {
            row.extra.truncate(plan.system.len());
            row.extra.extend(values);
            let qualifies = match &self.condition {
                Some(condition) => pipeline.evaluator().holds(condition, &row.input(&plan.target)).await?,
                None => true,
            };
            if qualifies {
                return pipeline.push(row).await;
            }
        }
        Ok(())
    }
}

/// The values that a scan would find now in the row on which a cursor stands.
pub(crate) async fn row_under(
    host: &mut dyn Host,
    (name, scan): (&CursorName, &TableScan),
    at: At<'_>,
) -> SqlResult<Option<Vec<Datum>>> {
    let Some(key) = key_under(host, (name, scan), at)? else { return Ok(None) };
    Ok(row_at(host, key, scan, at).await?.map(|(row, target)| row.input(&target).into_owned()))
}

/// The row of a change with WHERE CURRENT OF, before other parts of its statement run. The change itself reports a cursor without one.
pub(crate) async fn row_before_parts(
    host: &mut dyn Host,
    change: &Statement,
    at: At<'_>,
) -> SqlResult<Option<Box<Row>>> {
    let (name, scan) = match change {
        Statement::Update(update) => (&update.cursor, &update.target),
        Statement::Delete(delete) => (&delete.cursor, &delete.target),
        _ => return Ok(None),
    };
    let Some(key) = name.as_ref().and_then(|name| key_under(host, (name, scan), at).ok()?) else { return Ok(None) };
    Ok(row_at(host, key, scan, at).await?.map(|(row, _)| Box::new(row)))
}

async fn row_at(host: &mut dyn Host, key: Bytes, scan: &TableScan, at: At<'_>) -> SqlResult<Option<(Row, Target)>> {
    let Some(value) = host.txn().get(std::slice::from_ref(&key)).await?.swap_remove(0) else { return Ok(None) };
    let target = Target::new(&scan.table, scan.members.as_ref(), at.catalog(), at.eval)?;
    Ok(Some((decoded(host, (&target, scan.system), (key, value), at).await?, target)))
}

fn key_under(host: &mut dyn Host, (name, scan): (&CursorName, &TableScan), at: At<'_>) -> SqlResult<Option<Bytes>> {
    let name: &str = match name.variable.and_then(|variable| at.params.get(variable)) {
        Some(Datum::Text(name)) => name,
        _ => &name.written,
    };
    let fetched = host.cursor_key(name, scan, at.catalog())?;
    Ok(fetched.and_then(|key| host.change_state().cursors.key_now(name, key)))
}

/// A stored row with its system columns.
async fn decoded(
    host: &mut dyn Host,
    (target, system): (&Target, SystemColumns),
    (key, value): (Bytes, Bytes),
    at: At<'_>,
) -> SqlResult<Row> {
    let holder = target.holder_of(&key)?;
    let table = target.bind(holder, at.catalog(), at.eval)?;
    let stored = StoredRow::read(host.txn(), &table.decoder, key, value).await?;
    let written =
        WrittenRow { table: table.descriptor().oid, key: &stored.key, writer: stored.writer, was_there: false };
    Ok(Row { extra: system.values(&written), ..Row::stored(holder, stored) })
}
