//! Exclusion constraints: no two rows for which all operators hold between their values.
//!
//! Rows have entries in the constraint's index whatever its method: first the values that must be equal, then one that has an
//! order. A written row is checked against the entries with the same equal values, from the last one that can conflict with it
//! backwards, until a row shows that no earlier one can (see [`Cutoff`]).
//!
//! # Concurrency
//! Whoever writes a row first locks the *area* in which rows could be in its way (see [`key::area`]): the equal values together
//! with what a range or network lies in. So two transactions wait for each other exactly where their rows are near, whichever
//! shards these are in, since all entries of an index are in one order. The area's key is deleted with the commit although it is
//! never there: a lock may be lost with its leader, and then the version of the key tells that somebody else was here.

use bytes::Bytes;
use catalog::{
    Deferrable, IndexDescriptor, TableDescriptor,
    key::{self, area},
    row::RowDecoder,
};
use functions::{builtin, resolve_operator};
use plan::Expr;
use proto::kv::LockMode;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType, quote::quote_identifier};

use super::{IndexPlan, TableWriter, WriteEnv, describe_entry, overlap, wire_span, yield_point};

/// What comes between equal values and an area, greater than all marks of columns.
const AREA: u8 = u8::MAX;

/// Rows looked at together. Mostly the first decides.
const NEIGHBOURS: u32 = 8;

/// How rows exclude each other.
#[derive(Clone, Debug)]
pub struct Exclusion {
    /// The index as it was defined.
    index: IndexDescriptor,
    /// Its keys over the table's row.
    values: Vec<Expr>,
    /// Conditions over the values of one row and those of another.
    conditions: Vec<Expr>,
    /// How many first keys of the entries must be equal.
    equal: usize,
    /// Position of the values that must not overlap and come next in the entries.
    overlap: Option<usize>,
    cutoff: Cutoff,
    /// For a key WITHOUT OVERLAPS, whether the range of a row is empty, and its column.
    is_empty: Option<(Expr, String)>,
}

/// Where a check may stop. That follows from the other rows satisfying the constraint among themselves.
///
/// With an overlap, this holds even while some of them wait for their own check. A conflict behind the cutoff means that two
/// earlier rows conflict, and the check of one of those finds a conflict in turn.
#[derive(Clone, Copy, Debug)]
enum Cutoff {
    /// Nowhere: any row with the same equal values may conflict.
    None,
    /// Besides the equal values only a range or network at this position is compared, so rows are disjoint. The first one that lies
    /// before the new row ends the check.
    Disjoint(usize),
    /// Besides the equal values only the value at this position is compared, by `<>`, so all rows have the same. The first one
    /// that is not NULL ends the check.
    Uniform(usize),
    /// Both are compared, so rows that overlap have the same value. A conflicting row would overlap all rows between it and the
    /// new one. So among those that lie before the new row, one with its value ends the check, and so do two that differ.
    UniformWhereOverlapping { overlap: usize, value: usize },
}

impl Cutoff {
    /// `equal` and `overlap` are as in [`Exclusion`].
    fn of(index: &IndexDescriptor, values: &[Expr], equal: usize, overlap: Option<usize>) -> Self {
        let oid = |at: usize| values[at].sql_type().oid;
        let differing =
            (0..values.len()).find(|at| operator_name(index.exclusion[*at]) == "<>" && oid(*at).has_order());
        match (overlap.filter(|at| overlap::is_ordered_by_start(oid(*at))), differing, values.len() - equal) {
            (Some(overlap), None, 1) => Self::Disjoint(overlap),
            // Rows that wait for their check could vouch for each other.
            (None, Some(value), 1) if index.deferrable == Deferrable::No => Self::Uniform(value),
            (Some(overlap), Some(value), 2) => Self::UniformWhereOverlapping { overlap, value },
            _ => Self::None,
        }
    }
}

fn operator_name(operator: Oid) -> &'static str {
    builtin::operator(operator).map_or("", |operator| operator.name)
}

/// The index in which rows have entries for an exclusion: equal values first, then one that has an order.
fn entry_index(table: &TableDescriptor, index: &IndexDescriptor) -> (IndexDescriptor, usize, Option<usize>) {
    let names: Vec<&str> = index.exclusion.iter().copied().map(operator_name).collect();
    let is_ordered = |at: &usize| index.columns[*at].sql_type(table).is_some_and(|sql_type| sql_type.oid.has_order());
    let equal: Vec<usize> = (0..names.len()).filter(|at| names[*at] == "=" && is_ordered(at)).collect();
    let overlap = (0..names.len()).find(|at| names[*at] == "&&" && is_ordered(at));
    let columns = equal.iter().copied().chain(overlap).map(|at| index.columns[at].clone()).collect();
    (IndexDescriptor { columns, unique: false, ..index.clone() }, equal.len(), overlap)
}

impl Exclusion {
    /// The plan of an index that keeps an exclusion.
    pub(super) fn plan(
        table: &TableDescriptor,
        index: &IndexDescriptor,
        bind: &impl Fn(&str) -> SqlResult<Expr>,
    ) -> SqlResult<IndexPlan> {
        let (entries, equal, overlap) = entry_index(table, index);
        let (mut values, mut conditions) = (Vec::new(), Vec::new());
        for (at, (column, operator)) in index.columns.iter().zip(&index.exclusion).enumerate() {
            let value = match (&column.expression, table.position(column.column)) {
                (Some(expression), _) => bind(&expression.text)?,
                (None, Some(index)) => Expr::Column { index, sql_type: table.columns[index].sql_type },
                (None, None) => return Err(SqlError::internal("a column of an exclusion is missing")),
            };
            conditions.push(condition(at, index.columns.len(), value.sql_type(), *operator)?);
            values.push(value);
        }
        let cutoff = Cutoff::of(index, &values, equal, overlap);
        let is_temporal =
            table.constraints.iter().any(|known| Some(known.oid) == index.constraint && known.temporal.is_some());
        let range = index.columns.last().and_then(|key| table.column(key.column)).filter(|_| is_temporal);
        let test = |name: &String| {
            bind(&format!("pg_catalog.isempty({})", quote_identifier(name))).map(|test| (test, name.clone()))
        };
        let is_empty = range.map(|column| test(&column.name)).transpose()?;
        let exclusion = Self { index: index.clone(), values, conditions, equal, overlap, cutoff, is_empty };
        Ok(IndexPlan { exclusion: Some(Box::new(exclusion)), ..IndexPlan::new(&entries, bind)? })
    }
}

/// `a operator b` for the value at a place in one row and in another.
fn condition(at: usize, width: usize, sql_type: SqlType, operator: Oid) -> SqlResult<Expr> {
    let name = builtin::operator(operator).map(|operator| operator.name);
    let name = name.ok_or_else(|| SqlError::internal("the operator of an exclusion is missing"))?;
    let sql_type = sql_type.base();
    let found = resolve_operator(name, Some(sql_type), sql_type)?;
    let column = |index| Expr::Column { index, sql_type };
    let args = vec![column(at), column(at + width)];
    Ok(Expr::Call { function: found.function, args, sql_type: SqlType::new(Oid::BOOL) })
}

impl TableWriter {
    /// Whether rows have to be compared with others after they were written.
    pub(super) fn has_exclusions(&self) -> bool {
        self.indexes.iter().any(|plan| plan.exclusion.is_some())
    }

    /// Checks a row that was written against exclusion constraints, or has it checked later. What was there before it has the
    /// same values if nothing else is said.
    #[boxed::future]
    pub async fn check_exclusions(
        &self,
        (row_key, row): (&Bytes, &[Datum]),
        old: Option<&[Datum]>,
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<()> {
        for plan in &self.indexes {
            let Some(exclusion) = &plan.exclusion else { continue };
            if let Some(old) = old
                && exclusion.are_same(plan, old, row, env)?
            {
                continue;
            }
            match self.excluding(plan, (row_key, row), env).await? {
                // The area stays locked, so only a later row of this transaction can come into conflict with it.
                None => {}
                Some(_) if self.may_wait(plan.index.id) => self.note_waiting(plan.index.id, row_key, env)?,
                Some((_, other)) => return Err(self.excluded(plan, row, &other, env)),
            }
        }
        Ok(())
    }

    /// The row that an exclusion does not want beside another one, which need not have been written yet. Locks the area.
    pub(super) async fn excluding(
        &self,
        plan: &IndexPlan,
        (row_key, row): (&Bytes, &[Datum]),
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<Option<(Bytes, Vec<Datum>)>> {
        yield_point().await?;
        let Some(exclusion) = &plan.exclusion else { return Ok(None) };
        if let Some((is_empty, column)) = &exclusion.is_empty
            && env.context.condition(is_empty, row)?
        {
            let table = &self.table.name;
            let message = format!("empty WITHOUT OVERLAPS value found in column \"{column}\" in relation \"{table}\"");
            return Err(SqlError::new(SqlState::CheckViolation, message));
        }
        if plan.entry(&self.table, row, row_key, &env.context)?.is_none() {
            return Ok(None);
        }
        let values = exclusion.values_of(row, env)?;
        if values.iter().any(Datum::is_null) {
            return Ok(None);
        }
        let computed = plan.computed(row, &env.context)?;
        let equal = equal_prefix(&self.table, plan, exclusion.equal, (row, &computed))?;
        let overlapping = exclusion.overlap.map(|at| &values[at]);
        let Some(area) = overlapping.map_or(Ok(Some(Vec::new())), area)? else { return Ok(None) };
        lock_area(&equal, &area, env).await?;
        let end = match (overlapping, plan.index.columns.last()) {
            (Some(value), Some(column)) => overlap::entries_end(&self.table, column, &equal, value)?,
            _ => key::prefix_end(&equal),
        };
        self.last_conflict(exclusion, (row_key, &values), (equal, end), env).await
    }

    /// The last row with an entry in a span that conflicts with a row's values.
    async fn last_conflict(
        &self,
        exclusion: &Exclusion,
        (row_key, values): (&Bytes, &[Datum]),
        span: key::KeySpan,
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<Option<(Bytes, Vec<Datum>)>> {
        let decoder = RowDecoder::all(&self.table)?;
        let mut passed = None;
        let mut scanner = env.txn.scan_newest_backwards(wire_span(span), NEIGHBOURS).await?;
        while let Some(batch) = env.txn.next_batch(&mut scanner).await? {
            // The transaction's own entries come on top of those that were asked for.
            for entries in batch.chunks(NEIGHBOURS as usize) {
                let keys: Vec<Bytes> =
                    entries.iter().map(|(_, key)| key).filter(|key| *key != row_key).cloned().collect();
                // As of the scan: the cutoff needs each row to be where its entry is.
                let found = env.txn.get_beside(&scanner, &keys).await?;
                for (key, value) in keys.into_iter().zip(found) {
                    yield_point().await?;
                    let Some(value) = value else { continue };
                    let value = super::expand_beside((&*env.txn, &scanner), &key, value, decoder.columns()).await?;
                    let other = decoder.decode(&value)?;
                    let theirs = exclusion.values_of(&other, env)?;
                    if exclusion.holds(values, &theirs, env)? {
                        return Ok(Some((key, other)));
                    }
                    if exclusion.is_cutoff(values, theirs, &mut passed, env)? {
                        return Ok(None);
                    }
                }
            }
        }
        Ok(None)
    }

    /// The values of a row and of another one that excludes it, for one of a table with a single exclusion.
    pub async fn excluded_keys(
        &self,
        (row_key, row): (&Bytes, &[Datum]),
        env: &mut WriteEnv<'_>,
    ) -> SqlResult<Option<(String, String)>> {
        let Some(plan) = self.indexes.first() else { return Ok(None) };
        let (Some(exclusion), Some((_, other))) = (&plan.exclusion, self.excluding(plan, (row_key, row), env).await?)
        else {
            return Ok(None);
        };
        exclusion.key_texts(&self.table, (row, &other), env).map(Some)
    }

    /// 23P01 for a row that another one excludes.
    pub(super) fn excluded(&self, plan: &IndexPlan, row: &[Datum], other: &[Datum], env: &WriteEnv<'_>) -> SqlError {
        let Some(exclusion) = &plan.exclusion else { return SqlError::internal("an index without an exclusion") };
        let (own, theirs) = match exclusion.key_texts(&self.table, (row, other), env) {
            Ok(texts) => texts,
            Err(error) => return error,
        };
        let name = &exclusion.index.name;
        SqlError::new(
            SqlState::ExclusionViolation,
            format!("conflicting key value violates exclusion constraint \"{name}\""),
        )
        .with_detail(format!("Key{own} conflicts with existing key{theirs}."))
        .with_table(&*self.schema, &self.table.name)
        .with_constraint(name)
    }
}

impl Exclusion {
    fn values_of(&self, row: &[Datum], env: &WriteEnv<'_>) -> SqlResult<Vec<Datum>> {
        self.values.iter().map(|value| env.context.value(value, row)).collect()
    }

    /// Whether all operators hold between two rows' values.
    fn holds(&self, own: &[Datum], theirs: &[Datum], env: &WriteEnv<'_>) -> SqlResult<bool> {
        let both = [own, theirs].concat();
        for condition in &self.conditions {
            if !env.context.condition(condition, &both)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether no row before one that does not conflict can. `passed` keeps the values of the last row that nearly showed that.
    fn is_cutoff(
        &self,
        own: &[Datum],
        theirs: Vec<Datum>,
        passed: &mut Option<Vec<Datum>>,
        env: &WriteEnv<'_>,
    ) -> SqlResult<bool> {
        match self.cutoff {
            Cutoff::None => Ok(false),
            Cutoff::Disjoint(at) => Ok(overlap::lies_before(&theirs[at], &own[at])),
            Cutoff::Uniform(at) => Ok(!theirs[at].is_null()),
            Cutoff::UniformWhereOverlapping { overlap: at, value } => {
                if theirs[value].is_null() || !overlap::lies_before(&theirs[at], &own[at]) {
                    return Ok(false);
                }
                let differs =
                    |other: &[Datum]| env.context.condition(&self.conditions[value], &[other, &theirs[..]].concat());
                let ends = !differs(own)? || passed.as_deref().map_or(Ok(false), differs)?;
                *passed = Some(theirs);
                Ok(ends)
            }
        }
    }

    /// Whether a row excludes the same ones as before.
    fn are_same(&self, plan: &IndexPlan, old: &[Datum], new: &[Datum], env: &WriteEnv<'_>) -> SqlResult<bool> {
        let was_in = match &plan.predicate {
            Some(predicate) => env.context.condition(predicate, old)?,
            None => true,
        };
        let same = |a: &Datum, b: &Datum| a.is_null() == b.is_null() && (a.is_null() || types::compare::equal(a, b));
        let (old, new) = (self.values_of(old, env)?, self.values_of(new, env)?);
        Ok(was_in && old.iter().zip(&new).all(|(old, new)| same(old, new)))
    }

    fn key_texts(
        &self,
        table: &TableDescriptor,
        (row, other): (&[Datum], &[Datum]),
        env: &WriteEnv<'_>,
    ) -> SqlResult<(String, String)> {
        Ok((self.key_text(table, row, env)?, self.key_text(table, other, env)?))
    }

    /// ` (a, b)=(1, [2,3))`, to follow the word "key"; nothing for a user who may not read it.
    fn key_text(&self, table: &TableDescriptor, row: &[Datum], env: &WriteEnv<'_>) -> SqlResult<String> {
        let values = self.values_of(row, env)?.into_iter().zip(&self.index.columns);
        let computed: Vec<Datum> =
            values.filter(|(_, column)| column.expression.is_some()).map(|(value, _)| value).collect();
        let key = describe_entry(table, &self.index, row, &computed, env.context.session);
        Ok(key.map(|key| format!(" {key}")).unwrap_or_default())
    }
}

/// What the entries of rows with the same equal values begin with.
fn equal_prefix(
    table: &TableDescriptor,
    plan: &IndexPlan,
    equal: usize,
    (row, computed): (&[Datum], &[Datum]),
) -> SqlResult<Vec<u8>> {
    let first = IndexDescriptor { columns: plan.index.columns[..equal].to_vec(), ..plan.index.clone() };
    key::entry_prefix(table, &first, row, computed)
}

/// Keeps others from writing rows whose areas overlap with this one.
async fn lock_area(equal: &[u8], area: &[u8], env: &mut WriteEnv<'_>) -> SqlResult<()> {
    // The length in front keeps the key of one area from being a prefix of another's.
    let key = |length: usize| Bytes::from([equal, &[AREA, length as u8], &area[..length]].concat());
    let around: Vec<Bytes> = (0..area.len()).map(key).collect();
    if !around.is_empty() {
        env.lock(&around, LockMode::KeyShare).await?;
    }
    let own = key(area.len());
    env.lock(std::slice::from_ref(&own), LockMode::Update).await?;
    env.txn.delete(own);
    Ok(())
}
