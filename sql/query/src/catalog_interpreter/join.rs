//! Joins of rows at hand. The side that is read first says by its keys which rows of the other one are made.

use ahash::AHashMap;
use optimizer::{
    ir::{Join, Rel},
    optimize,
    optimize::{
        equality::{Equality, divide, equality_of},
        estimate,
    },
};
use plan::Expr;
use proto::SqlResult;
use types::{Datum, Oid, SqlType, ordered::write_value as canonical_key};

use super::{Row, Run};
use crate::{
    lower::indexed,
    operators::{KEYS_MAX, one_of},
};

/// Rows of the right side by the keys of a join.
type Hashed = AHashMap<Vec<u8>, Vec<usize>>;

impl Run<'_> {
    pub(super) async fn join(&mut self, kind: Join, left: &Rel, right: &Rel, on: &[Expr]) -> SqlResult<Vec<Row>> {
        let (equalities, rest) = divide(on, left.arity());
        // Every left row of the other kinds comes out.
        let right_first = matches!(kind, Join::Inner | Join::Semi) && saves_more(left, right, &equalities);
        let (left_rows, right_rows) = if right_first {
            let pairs: Vec<_> = plain(&equalities).map(|equality| (&equality.right, &equality.left)).collect();
            let right_rows = self.rows(right).await?;
            (self.matching(left, &pairs, &right_rows).await?, right_rows)
        } else {
            let pairs: Vec<_> = plain(&equalities).map(|equality| (&equality.left, &equality.right)).collect();
            let left_rows = self.rows(left).await?;
            let right_rows = self.matching(right, &pairs, &left_rows).await?;
            (left_rows, right_rows)
        };
        self.joined(kind, (left_rows, right_rows), (&equalities, &rest), right.arity()).await
    }

    /// Rows of a relation, of those that equal some other rows in pairs of expressions at least all.
    async fn matching(&mut self, rel: &Rel, pairs: &[(&Expr, &Expr)], rows: &[Row]) -> SqlResult<Vec<Row>> {
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let mut conditions = Vec::new();
        for (known, looked_up) in pairs {
            let Some(equal) = equality_of(known, looked_up) else { continue };
            // One value, such as that of a schema, leaves fewer rows in any case.
            let worth = indexed(rel, looked_up).unwrap_or(1.0).min(KEYS_MAX as f64);
            let values = rows.iter().map(|row| self.context().value(known, row)).collect::<SqlResult<_>>()?;
            let values = distinct(values);
            if values.len() as f64 <= worth {
                conditions.push(one_of(looked_up, values, equal));
            }
        }
        if conditions.is_empty() {
            return self.rows(rel).await;
        }
        let narrowed = optimize::push(&self.statement.folding(), rel.clone(), conditions);
        self.rows(&narrowed).await
    }

    async fn joined(
        &mut self,
        kind: Join,
        (left, right): (Vec<Row>, Vec<Row>),
        (equalities, rest): (&[Equality], &[Expr]),
        width: usize,
    ) -> SqlResult<Vec<Row>> {
        let hashed = self.hashed(equalities, &right)?;
        let all: Vec<usize> = if equalities.is_empty() { (0..right.len()).collect() } else { Vec::new() };
        let mut joined = Vec::new();
        for row in left {
            let key = self.key(equalities, |equality| (&equality.left, &equality.right), &row)?;
            let others = if equalities.is_empty() { Some(&all) } else { key.and_then(|key| hashed.get(&key)) };
            let others = others.map(Vec::as_slice).unwrap_or_default();
            self.count(others.len()).await?;
            let mut found = false;
            for other in others {
                let both = [&row[..], &right[*other][..]].concat();
                let mut holds = true;
                for condition in rest {
                    holds = holds && self.context().condition(condition, &both)?;
                }
                found |= holds;
                match kind {
                    Join::Semi | Join::Anti if holds => break,
                    Join::Inner | Join::Left if holds => joined.push(both),
                    _ => {}
                }
            }
            match kind {
                Join::Left if !found => joined.push([row, vec![Datum::Null; width]].concat()),
                Join::Semi if found => joined.push(row),
                Join::Anti if !found => joined.push(row),
                _ => {}
            }
        }
        Ok(joined)
    }

    fn hashed(&self, equalities: &[Equality], rows: &[Row]) -> SqlResult<Hashed> {
        let mut hashed = Hashed::new();
        for (at, row) in rows.iter().enumerate().filter(|_| !equalities.is_empty()) {
            if let Some(key) = self.key(equalities, |equality| (&equality.right, &equality.left), row)? {
                hashed.entry(key).or_default().push(at);
            }
        }
        Ok(hashed)
    }

    /// Bytes that are equal for rows that join; `None` if a NULL keeps the row from any. `sides` tells which expression is over
    /// this row.
    fn key(
        &self,
        equalities: &[Equality],
        sides: fn(&Equality) -> (&Expr, &Expr),
        row: &[Datum],
    ) -> SqlResult<Option<Vec<u8>>> {
        let mut key = Vec::with_capacity(16 * equalities.len());
        for equality in equalities {
            let (own, other) = sides(equality);
            let value = self.context().value(own, row)?;
            if value.is_null() && !equality.nulls {
                return Ok(None);
            }
            let start = key.len();
            if !value.is_null() {
                let (value, oid) = common(value, own.sql_type().oid, other.sql_type().oid);
                key.push(1);
                canonical_key(SqlType::new(oid), &value, &mut key)?;
            }
            // Keys may be prefixes of each other; the length tells them apart.
            let length = key.len() - start;
            key.extend_from_slice(&length.to_be_bytes());
        }
        Ok(Some(key))
    }
}

/// Whether looking up the left side's rows by the keys of the right one saves more than the other way round.
fn saves_more(left: &Rel, right: &Rel, equalities: &[Equality]) -> bool {
    let saved = |rel: &Rel, side: fn(&Equality) -> &Expr| {
        plain(equalities).filter_map(|equality| indexed(rel, side(equality))).fold(0.0, f64::max)
    };
    let (of_left, of_right) = (saved(left, |equality| &equality.left), saved(right, |equality| &equality.right));
    if of_left == of_right { estimate::rows(right) < estimate::rows(left) } else { of_left > of_right }
}

/// Equalities by which rows can be looked up.
fn plain(equalities: &[Equality]) -> impl Iterator<Item = &Equality> {
    equalities.iter().filter(|equality| !equality.nulls)
}

/// A value in the type in which it is compared with another type's, as `divide` admits them.
fn common(value: Datum, own: Oid, other: Oid) -> (Datum, Oid) {
    if own == other {
        return (value, own);
    }
    match value {
        Datum::Int2(value) => (Datum::Int8(value.into()), Oid::INT8),
        Datum::Int4(value) => (Datum::Int8(value.into()), Oid::INT8),
        Datum::Int8(_) => (value, Oid::INT8),
        _ => (value, Oid::TEXT),
    }
}

/// Each value once, without NULL.
fn distinct(mut values: Vec<Datum>) -> Vec<Datum> {
    values.retain(|value| !value.is_null());
    values.sort_by(types::compare::compare);
    values.dedup_by(|a, b| types::compare::compare(a, b).is_eq());
    values
}
