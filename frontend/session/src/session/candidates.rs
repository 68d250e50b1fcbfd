//! The rows of a query that are yet to be locked.
//!
//! Under a LIMIT nobody knows how many it takes to lock enough. The row interpreter is then asked for a few, and for more if these
//! do not suffice. It keeps no state, so each run begins with the first row again, at the same snapshot, and so does the vectorized
//! query if the interpreter gives up. Runs may order peers differently: what was handed out is skipped by value, not by position.

use access::eval;
use ahash::AHashMap;
use plan::Query;
use proto::{SqlError, SqlResult};
use query::interpreter::{RowPlan, Sources};
use types::{Datum, Oid, payload::encode_payload};

use super::{Session, routines::Served};

/// How many times more rows each run of the interpreter asks for.
const GROWTH: usize = 4;

type Row = Vec<Datum>;

/// A running query with the row keys of some of its tables behind its columns.
pub(super) struct Candidates<'q> {
    params: &'q [Datum],
    source: Source,
    /// References of the tables, in the order of their keys.
    references: Vec<usize>,
    /// Of the columns and the keys.
    types: Vec<Oid>,
    found: std::vec::IntoIter<Row>,
    /// How often the interpreter has found each row, by its encoding. The interpreter's budget bounds it.
    interpreted: AHashMap<Vec<u8>, usize>,
}

enum Source {
    Interpreted { plan: Box<RowPlan>, query: Box<Query>, wanted: usize },
    Served(Served),
    Ended,
}

impl<'q> Candidates<'q> {
    /// Starts a query of which about `first_rows` may be all that are needed.
    pub(super) async fn start(
        session: &mut Session,
        (query, first_rows): (&Query, Option<usize>),
        params: &'q [Datum],
        locked: &[usize],
    ) -> SqlResult<Self> {
        let mut interpreted = None;
        if let Some(wanted) = first_rows {
            let catalog = &session.state.snapshot().await?.catalog;
            let extent = |schema: &str, name: &str| pg_catalog::extent(catalog, schema, name);
            interpreted = RowPlan::of_first_rows(query, locked, &extent).map(|plan| (plan, wanted));
        }
        let (references, source) = match interpreted {
            Some((plan, wanted)) => {
                let query = Box::new(query.clone());
                (plan.keys().to_vec(), Source::Interpreted { plan: Box::new(plan), query, wanted })
            }
            None => {
                let mut served = session.start_lazily((query, first_rows), params, locked).await?;
                (std::mem::take(&mut served.keys), Source::Served(served))
            }
        };
        let columns = query.fields.iter().map(|field| field.sql_type.oid);
        let types = columns.chain(references.iter().map(|_| Oid::BYTEA)).collect();
        let (found, interpreted) = (Vec::new().into_iter(), AHashMap::new());
        Ok(Self { params, source, references, types, found, interpreted })
    }

    pub(super) fn references(&self) -> &[usize] {
        &self.references
    }

    /// At most so many of the next rows; `None` at the end.
    pub(super) async fn next(&mut self, session: &mut Session, count: usize) -> SqlResult<Option<Vec<Row>>> {
        while self.found.as_slice().is_empty() {
            let Some(rows) = self.read_on(session).await? else { return Ok(None) };
            self.found = rows.into_iter();
        }
        Ok(Some(self.found.by_ref().take(count).collect()))
    }

    /// Rows that were not found before, which may be none; `None` at the end.
    async fn read_on(&mut self, session: &mut Session) -> SqlResult<Option<Vec<Row>>> {
        match &mut self.source {
            Source::Ended => Ok(None),
            Source::Served(served) => {
                let Some(batch) = session.next_served(served).await? else { return Ok(None) };
                let mut rows = fragment::batch_rows(&self.types, &batch)?;
                if !self.interpreted.is_empty() {
                    rows.retain(|row| !take_one(&mut self.interpreted, &encoded(row)));
                }
                Ok(Some(rows))
            }
            Source::Interpreted { plan, query, wanted } => {
                let run = session.run_context().await?;
                let sources = Sources { virtuals: Some(&*run.virtuals), frozen: run.frozen.as_deref() };
                let context = eval::Context { session: &run.eval, params: self.params };
                let txn = &mut session.state.transaction().kv;
                let Some((mut rows, has_ended)) = plan.first_rows(txn, sources, &context, *wanted).await? else {
                    let served = session.start_lazily((query, Some(*wanted)), self.params, &self.references).await?;
                    if served.keys != self.references {
                        return Err(SqlError::internal("two plans of a query give different row keys"));
                    }
                    self.source = Source::Served(served);
                    return Ok(Some(Vec::new()));
                };
                *wanted = rows.len().saturating_mul(GROWTH);
                if has_ended {
                    self.source = Source::Ended;
                }
                let mut earlier = self.interpreted.clone();
                rows.retain(|row| {
                    let row = encoded(row);
                    let is_new = !take_one(&mut earlier, &row);
                    *self.interpreted.entry(row).or_default() += usize::from(is_new);
                    is_new
                });
                Ok(Some(rows))
            }
        }
    }
}

fn encoded(row: &[Datum]) -> Vec<u8> {
    let mut bytes = Vec::new();
    row.iter().for_each(|value| encode_payload(value, &mut bytes));
    bytes
}

/// Answers whether a multiset had the row.
fn take_one(counts: &mut AHashMap<Vec<u8>, usize>, row: &[u8]) -> bool {
    counts.get_mut(row).filter(|count| **count > 0).map(|count| *count -= 1).is_some()
}
