//! COPY FROM: an INSERT whose source is the caller, who brings its rows over many calls.

use std::sync::Arc;

use access::{
    relation_counts::change_key,
    rows::{TableScanner, yield_point},
};
use catalog::TableDescriptor;
use functions::RelationUse;
use plan::{Expr, Insert};
use sql_error::SqlResult;
use types::Datum;

use crate::{
    At, ChangePlan, Host, Written,
    pipeline::{Pipeline, Progress, Row},
    statement::{Freeze, Scope},
};

pub struct Loader {
    plan: ChangePlan,
    scope: Scope,
    freeze: Freeze,
    progress: Progress,
}

impl Loader {
    /// Fires the triggers before the statement. Rows for which `filter` is not true are left out.
    #[boxed::future]
    pub async fn begin(host: &mut dyn Host, insert: &Insert, filter: Option<&Expr>, at: At<'_>) -> SqlResult<Self> {
        let plan = ChangePlan::of_copy(insert, filter, at.catalog(), at.eval)?;
        let (scope, freeze) = (Scope::begin(host, &plan), Freeze::begin(host, plan.traits.visibility));
        let mut loader = Self { plan, scope, freeze, progress: Progress::default() };
        let begun = loader.pipeline(host, at).begin().await;
        if begun.is_err() {
            return loader.finish(host, at, begun).await.map(|_| unreachable!("an error stays one"));
        }
        loader.freeze.allow_flushes(host);
        Ok(loader)
    }

    fn pipeline<'p>(&'p mut self, host: &'p mut dyn Host, at: At<'p>) -> Pipeline<'p> {
        Pipeline::new(host, &self.plan, at, &mut self.scope, &mut self.progress)
    }

    pub fn table(&self) -> &Arc<TableDescriptor> {
        self.plan.table()
    }

    /// Whether code sees each row before the next one comes, and may change what that means.
    pub fn is_row_by_row(&self) -> bool {
        self.plan.traits.is_row_by_row
    }

    /// Whether its rows could be written to other storage, since nothing looks at them there.
    pub fn may_redirect(&self) -> bool {
        !self.plan.runs_code() && !self.plan.target.named.writer.compares_rows()
    }

    /// Makes the first batch as large as one that is loaded. A COPY that fills it is worth a [redirection](Self::redirect).
    pub fn expect_many(&mut self) {
        self.progress.bulk.loads = true;
    }

    /// Has it write to a table that differs from its own only in its storage, or to its own after all. No row is written yet.
    pub fn redirect(&mut self, table: Option<Arc<TableDescriptor>>) {
        self.progress.bulk.loads = table.is_some();
        if let Some(table) = table {
            Arc::get_mut(&mut self.plan.target.named).expect("no event has its table yet").writer.table = table;
        }
    }

    /// Adds the values of a line of the data. Answers whether it is time to [flush](Self::flush).
    pub fn add(&mut self, host: &mut dyn Host, at: At<'_>, values: Vec<Datum>, line: u64) -> bool {
        self.pipeline(host, at).hold(Row { extra: values, line, ..Row::default() })
    }

    #[boxed::future]
    pub async fn flush(&mut self, host: &mut dyn Host, at: At<'_>) -> SqlResult<()> {
        self.pipeline(host, at).flush().await
    }

    /// Ends the statement. `source` tells how the data has ended; an error of an earlier row takes the place of its.
    #[boxed::future]
    pub async fn finish(mut self, host: &mut dyn Host, at: At<'_>, source: SqlResult<()>) -> SqlResult<Written> {
        let written = self.pipeline(host, at).end(source).await;
        self.freeze.end(host, written.is_ok());
        self.scope.end(host, at, written.map(|()| self.progress.written)).await
    }

    /// Inserts the rows that were [redirected](Self::redirect) into the table of their statement after all, and gives up the storage
    /// that they went to.
    #[boxed::future]
    pub async fn insert_redirected(
        host: &mut dyn Host,
        insert: &Insert,
        staged: &TableDescriptor,
        at: At<'_>,
    ) -> SqlResult<()> {
        let whole = Insert { columns: (0..insert.table.columns.len()).collect(), ..insert.clone() };
        let mut loader = Self::begin(host, &whole, None, at).await?;
        loader.progress.bulk.is_counted = true;
        let table = Arc::clone(&loader.plan.target.named);
        let mut scanner = TableScanner::new(host.txn(), staged, table.decoder.columns()).await?;
        while let Some(rows) = scanner.next(host.txn()).await? {
            for (_, value) in rows {
                yield_point().await?;
                if loader.add(host, at, table.decoder.decode(&value)?, 0) {
                    loader.flush(host, at).await?;
                }
            }
        }
        let count = loader.finish(host, at, Ok(())).await?.count;
        if let Some(host) = &at.eval.host {
            host.count_changes(change_key(&insert.table), RelationUse::Inserted, count);
        }
        let (key, note) = catalog_store::dropped(staged)?;
        host.txn().put_guarded(key, note);
        Ok(())
    }
}
