//! Runs a query over few rows.

use std::cmp::Ordering;

use access::{eval, partitions, paths::Access};
use catalog::TableDescriptor;
use plan::{Expr, SortKey};
use proto::SqlResult;
use types::{Datum, compare::compare};

use super::{
    groups::group,
    plan::{FewRows, Level, MemberSources, Needed},
    read::{Budget, Found},
    source::Ordered,
    steps::Step,
};
use crate::{Note, row_count};

impl FewRows {
    /// The query's rows at the statement's snapshot. `None` if there are too many to read them so; nothing has happened then.
    pub async fn run(
        &self,
        txn: &mut kv::Txn,
        client: &kv::Client,
        context: &eval::Context<'_>,
    ) -> SqlResult<Option<Vec<Vec<Datum>>>> {
        if !self.is_promising() {
            return Ok(None);
        }
        let needed = match self.needed {
            Needed::All => None,
            Needed::One => Some(1),
            Needed::Limited => self.first_limit(context)?,
        };
        let rows = match &self.members {
            Some(members) => members.read(txn, context, needed, Budget::new(client, needed)).await?,
            None => self.read(txn, context, needed, Budget::new(client, needed)).await?,
        };
        let Some(mut rows) = rows else {
            self.give_up();
            return Ok(None);
        };
        for step in &self.steps {
            rows = run_step(step, rows, context)?;
        }
        Ok(Some(rows))
    }

    /// Whether the first table can be read so. What the query meets then is not known yet.
    pub fn may_run(&self, client: &kv::Client, context: &eval::Context<'_>) -> SqlResult<bool> {
        let Some(Level { source, .. }) = self.levels.first() else { return Ok(false) };
        let spans = source.access.spans(&source.table, context)?;
        Ok(Budget::new(client, None).ask(&spans, source.access.names_keys(&source.table)))
    }

    /// How many rows the first LIMIT and its OFFSET take.
    fn first_limit(&self, context: &eval::Context<'_>) -> SqlResult<Option<usize>> {
        let limit = self.steps.iter().find_map(|step| match step {
            Step::Limit(limit, offset) => Some((limit, offset)),
            _ => None,
        });
        let Some((limit, offset)) = limit else { return Ok(None) };
        let (limit, offset) = (count_of(limit, false, context)?, count_of(offset, true, context)?);
        Ok(limit.map(|limit| limit.saturating_add(offset.unwrap_or(0))))
    }

    /// Joined rows.
    async fn read(
        &self,
        txn: &mut kv::Txn,
        context: &eval::Context<'_>,
        needed: Option<usize>,
        mut budget: Budget<'_>,
    ) -> SqlResult<Option<Vec<Vec<Datum>>>> {
        if let [only] = &self.levels[..] {
            let found = only.source.read(txn, context, needed, &mut budget).await?;
            return Ok(found.map(|found| values_in_order(found, only.source.ordered)));
        }
        let mut rows = vec![vec![Datum::Null; self.width]];
        for level in &self.levels {
            let mut joined = Vec::with_capacity(rows.len());
            for row in rows {
                let params = [context.params.get(..self.first_parameter).unwrap_or_default(), &row[..]].concat();
                let context = eval::Context { session: context.session, params: &params };
                let Some(found) = level.source.read(txn, &context, None, &mut budget).await? else { return Ok(None) };
                level.join(row, values_in_order(found, Ordered::No), &mut joined);
            }
            rows = joined;
        }
        Ok(Some(rows))
    }

    /// For EXPLAIN: what is read, and what becomes of it. `access_note` says how the rows of one table are reached.
    pub fn note(&self, access_note: fn(&TableDescriptor, &Access) -> Note) -> Note {
        let of_level = |level: &Level| {
            let note = access_note(&level.source.table, &level.source.access).detail("Path: few rows");
            if level.source.ordered == Ordered::Backward { note.detail("Direction: backward") } else { note }
        };
        let mut levels = self.levels.iter().map(of_level);
        let first = levels.next().unwrap_or_default();
        let joined = levels.fold(first, |left, right| Note::titled("Nested Loop").with_child(left).with_child(right));
        let is_sorted = self.levels.len() == 1 && self.levels[0].source.ordered != Ordered::No;
        self.steps.iter().fold(joined, |note, step| match step {
            Step::Filter(_) | Step::Project(_) => note,
            Step::Sort(_) if is_sorted => note,
            Step::Sort(_) => Note::titled("Sort").with_child(note),
            Step::Group(..) => Note::titled("Aggregate").with_child(note),
            Step::Limit(..) => Note::titled("Limit").with_child(note),
        })
    }
}

impl Level {
    /// Adds a row with each of the table's rows that belong to it.
    fn join(&self, row: Vec<Datum>, found: Vec<Vec<Datum>>, joined: &mut Vec<Vec<Datum>>) {
        if found.is_empty() && self.outer {
            joined.push(row);
            return;
        }
        for values in found {
            let mut row = row.clone();
            row[self.first..].iter_mut().zip(values).for_each(|(place, value)| *place = value);
            joined.push(row);
        }
    }
}

impl MemberSources {
    /// Rows of the tables below a parent.
    async fn read(
        &self,
        txn: &mut kv::Txn,
        context: &eval::Context<'_>,
        needed: Option<usize>,
        mut budget: Budget<'_>,
    ) -> SqlResult<Option<Vec<Vec<Datum>>>> {
        let conditions: Vec<&Expr> = self.condition.iter().collect();
        let mut rows = Vec::new();
        for at in partitions::surviving(&self.members, &conditions, context)? {
            let Some(source) = self.source(at)? else { return Ok(None) };
            let Some(found) = source.read(txn, context, needed, &mut budget).await? else { return Ok(None) };
            rows.extend(values_in_order(found, source.ordered));
        }
        Ok(Some(rows))
    }
}

/// Values of rows: in the order in which an index has brought them if it is the wanted one, or else in that of the table.
fn values_in_order(mut found: Vec<Found>, ordered: Ordered) -> Vec<Vec<Datum>> {
    if ordered == Ordered::No {
        found.sort_unstable_by(|a, b| a.key.cmp(&b.key));
    }
    found.into_iter().map(|found| found.row).collect()
}

fn run_step(step: &Step, mut rows: Vec<Vec<Datum>>, context: &eval::Context<'_>) -> SqlResult<Vec<Vec<Datum>>> {
    match step {
        Step::Filter(condition) => {
            let mut kept = Vec::with_capacity(rows.len());
            for row in rows {
                if context.condition(condition, &row)? {
                    kept.push(row);
                }
            }
            Ok(kept)
        }
        Step::Project(exprs) => rows.iter().map(|row| values_of(exprs, row, context)).collect(),
        Step::Group(keys, calls) => group(rows.iter().map(Vec::as_slice), keys, calls, context),
        Step::Sort(keys) => sorted(rows, keys, context),
        Step::Limit(limit, offset) => {
            let (limit, offset) = (count_of(limit, false, context)?, count_of(offset, true, context)?);
            rows.drain(..offset.unwrap_or(0).min(rows.len()));
            rows.truncate(limit.unwrap_or(usize::MAX));
            Ok(rows)
        }
    }
}

/// Rows in an order. Where the keys say nothing, they stay as they are.
pub(crate) fn sorted(
    rows: Vec<Vec<Datum>>,
    keys: &[SortKey],
    context: &eval::Context<'_>,
) -> SqlResult<Vec<Vec<Datum>>> {
    let key = |row: &[Datum]| keys.iter().map(|key| context.value(&key.expr, row)).collect::<SqlResult<Vec<_>>>();
    let mut keyed = rows.into_iter().map(|row| Ok((key(&row)?, row))).collect::<SqlResult<Vec<_>>>()?;
    keyed.sort_by(|a, b| compare_by(keys, &a.0, &b.0));
    Ok(keyed.into_iter().map(|(_, row)| row).collect())
}

fn values_of(exprs: &[Expr], row: &[Datum], context: &eval::Context<'_>) -> SqlResult<Vec<Datum>> {
    exprs.iter().map(|expr| context.value(expr, row)).collect()
}

/// The value of a LIMIT or OFFSET.
fn count_of(expr: &Option<Expr>, offset: bool, context: &eval::Context<'_>) -> SqlResult<Option<usize>> {
    match expr {
        Some(expr) => row_count(&context.value(expr, &[])?, offset),
        None => Ok(None),
    }
}

/// The order of two rows of sort keys' values.
pub(super) fn compare_by(keys: &[SortKey], a: &[Datum], b: &[Datum]) -> Ordering {
    let by = |(key, (a, b)): (&SortKey, (&Datum, &Datum))| match (a.is_null(), b.is_null()) {
        (true, true) => Ordering::Equal,
        (true, false) if key.nulls_first => Ordering::Less,
        (true, false) => Ordering::Greater,
        (false, true) if key.nulls_first => Ordering::Greater,
        (false, true) => Ordering::Less,
        (false, false) if key.descending => compare(b, a),
        (false, false) => compare(a, b),
    };
    keys.iter().zip(a.iter().zip(b)).map(by).find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
}
