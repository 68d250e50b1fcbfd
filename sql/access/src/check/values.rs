//! Tests stored values against the types of their columns: representation, length, precision, and the constraints of domains.

use catalog::{ColumnDescriptor, row::misfit};
use plan::{Expr, walk::needs_session};
use resolver::BindContext;
use sql_error::SqlResult;
use types::{Datum, SqlType};

use super::{Conditions, Problem, TableCheck};

/// What the domains of a column demand of its values, or of the elements or attributes of those.
#[derive(Default)]
pub(super) struct Demands {
    not_null: bool,
    /// Conditions over a row of the value alone.
    checks: Vec<Expr>,
    /// Of an array, those of all its elements; of a composite value, those of each attribute.
    parts: Vec<Demands>,
}

impl Demands {
    /// Constraints that are NOT VALID are left out.
    pub(super) fn of(sql_type: SqlType, context: &BindContext<'_>) -> SqlResult<Self> {
        let (mut demands, mut sql_type, catalog) = (Self::default(), sql_type, context.catalog);
        while let Some(domain) = catalog.user_type(sql_type.domain).and_then(|found| found.domain()) {
            demands.not_null |= domain.not_null;
            for check in domain.checks.iter().filter(|check| check.validated) {
                let base = (domain.base, domain.collation.as_deref());
                demands.checks.push(binder::bind_domain_check(&check.expression, base, context)?);
            }
            sql_type = domain.base;
        }
        let attributes = catalog.row_fields(sql_type.oid).into_iter().flatten().map(|(_, of)| of);
        let parts = sql_type.element().into_iter().chain(attributes).map(|of| Self::of(of, context));
        demands.parts = parts.collect::<SqlResult<_>>()?;
        if demands.parts.iter().all(Self::is_empty) {
            demands.parts.clear();
        }
        Ok(demands)
    }

    fn is_empty(&self) -> bool {
        !self.not_null && self.checks.is_empty() && self.parts.is_empty()
    }
}

impl TableCheck<'_> {
    /// Answers whether the column can hold its value in this row, which is `None` if it could not be decoded.
    pub(super) fn check_type(
        &mut self,
        column: &ColumnDescriptor,
        value: Option<&Datum>,
        row: (&[u8], &[Datum]),
    ) -> bool {
        let why = value.map_or(Some("cannot be read"), |value| Some(misfit(column.sql_type, value)?.words()));
        if let Some(why) = why {
            self.violated((&column.name, Problem::InvalidValue), &format!("The value {why} in"), row);
        }
        why.is_none()
    }

    /// Whether a value and its parts satisfy their domains.
    pub(super) async fn satisfies(
        &mut self,
        demands: &Demands,
        value: &Datum,
        conditions: &mut dyn Conditions,
    ) -> SqlResult<bool> {
        let mut open: Vec<(&Demands, &Datum)> = Vec::new();
        open.extend((!demands.is_empty()).then_some((demands, value)));
        while let Some((demands, value)) = open.pop() {
            if demands.not_null && value.is_null() {
                return Ok(false);
            }
            for check in &demands.checks {
                if self.is_false(check, std::slice::from_ref(value), conditions).await? {
                    return Ok(false);
                }
            }
            match value {
                Datum::Array(array) => open.extend(demands.parts.iter().cycle().zip(&array.values)),
                Datum::Record(fields) => open.extend(demands.parts.iter().zip(fields.iter().map(|(_, field)| field))),
                _ => {}
            }
        }
        Ok(true)
    }

    pub(super) async fn is_false(
        &mut self,
        condition: &Expr,
        row: &[Datum],
        conditions: &mut dyn Conditions,
    ) -> SqlResult<bool> {
        let value = match needs_session(condition) {
            true => conditions.value(condition, row).await?,
            false => self.context.value(condition, row)?,
        };
        Ok(matches!(value, Datum::Bool(false)))
    }
}
