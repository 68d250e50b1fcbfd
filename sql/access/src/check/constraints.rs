//! Tests every row against its primary key, the types of its columns, NOT NULL, CHECK and foreign keys. Constraints that are NOT VALID are skipped.

use bytes::Bytes;
use catalog::{ConstraintKind, key};
use kv::BoxFuture;
use plan::Expr;
use resolver::BindContext;
use sql_error::{SqlError, SqlResult};
use types::Datum;

use super::{Problem, TableCheck, foreign_keys::References, values::Demands};
use crate::{bind, rows::PartDecoder};

/// Evaluates the conditions that call routines, as only a session can.
pub trait Conditions: Send {
    fn value<'a>(&'a mut self, condition: &'a Expr, row: &'a [Datum]) -> BoxFuture<'a, SqlResult<Datum>>;
}

impl<'a> TableCheck<'a> {
    /// Reads every column of every row.
    #[boxed::future]
    pub async fn check_rows(&mut self, conditions: &mut dyn Conditions) -> SqlResult<()> {
        let (checks, mut references) = (self.checks()?, References::of(self.table, self.catalog)?);
        let mut decoder = PartDecoder::new(self.table, 0..self.table.columns.len())?;
        let context = BindContext { catalog: self.catalog, eval: self.context.session };
        let demands = self.table.columns.iter().map(|column| Demands::of(column.sql_type, &context));
        let demands = demands.collect::<SqlResult<Vec<_>>>()?;
        let mut rows = self.reader.scan(self.table, key::PRIMARY_INDEX).await?;
        while let Some((row_key, stored)) = self.reader.next(&mut rows).await? {
            let (row, unreadable) = self.reader.decode_readable(&mut decoder, &row_key, stored).await?;
            let (found, mut is_typed) = ((&row_key[..], &row[..]), true);
            for ((column, value), demands) in self.table.columns.iter().zip(&row).zip(&demands) {
                if !self.check_type(column, (!unreadable.contains(&column.id)).then_some(value), found) {
                    is_typed = false;
                } else if column.not_null && value.is_null() {
                    self.violated((&column.name, Problem::NullValue), "The column is NULL in", found);
                } else if !self.satisfies(demands, value, conditions).await? {
                    self.violated((&column.name, Problem::DomainViolation), "The value violates its domain in", found);
                }
            }
            // Nothing can be computed from a value that its column cannot hold.
            if !is_typed {
                continue;
            }
            self.check_row_key(&row_key, &row)?;
            for (name, condition) in &checks {
                if self.is_false(condition, &row, conditions).await? {
                    self.violated((name, Problem::CheckViolation), "The condition is false for", found);
                }
            }
            references.add(self, &row_key, &row).await?;
        }
        references.finish(self).await
    }

    /// Only that each row is stored under its primary key.
    #[boxed::future]
    pub async fn check_primary_index(&mut self) -> SqlResult<()> {
        let key = self.table.primary().columns.iter().filter_map(|key| self.table.position(key.column));
        let mut decoder = PartDecoder::new(self.table, key)?;
        let mut rows = self.reader.scan(self.table, key::PRIMARY_INDEX).await?;
        while let Some((row_key, row)) = self.reader.next_row(&mut rows, &mut decoder).await? {
            self.check_row_key(&row_key, &row)?;
        }
        Ok(())
    }

    /// A row that a scan has shown. Findings read theirs again, so that lookups under way hold only keys.
    pub(super) async fn row_again(&mut self, decoder: &mut PartDecoder, key: &Bytes) -> SqlResult<Vec<Datum>> {
        let row = self.reader.row(self.table, decoder, key).await?;
        row.ok_or_else(|| SqlError::internal("a lookup does not find a row that a scan has shown"))
    }

    fn checks(&self) -> SqlResult<Vec<(&'a str, Expr)>> {
        let mut checks = Vec::new();
        for constraint in self.table.constraints.iter().filter(|constraint| constraint.validated) {
            if let ConstraintKind::Check { expression, .. } = &constraint.kind {
                let condition = bind::row_expression(self.catalog, self.context.session, self.table, expression)?;
                checks.push((constraint.name.as_str(), condition));
            }
        }
        Ok(checks)
    }

    fn check_row_key(&mut self, row_key: &[u8], row: &[Datum]) -> SqlResult<()> {
        let name = &self.table.primary().name;
        if !self.table.has_hidden_row_id()
            && key::primary_key(self.table, row, None)? != row_key
            && self.findings.count(name, Problem::MisplacedRow)
        {
            let detail = format!("Another key than its own leads to {}.", self.findings.row_name((row_key, row)));
            // A DELETE by its primary key would not find it, and might find another.
            self.findings.list((name, Problem::MisplacedRow), detail, None);
        }
        Ok(())
    }

    pub(super) fn violated(&mut self, (object, problem): (&str, Problem), what: &str, row: (&[u8], &[Datum])) {
        if self.findings.count(object, problem) {
            let detail = format!("{what} {}.", self.findings.row_name(row));
            self.findings.list((object, problem), detail, Some(row));
        }
    }
}
