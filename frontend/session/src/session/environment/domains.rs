//! Constraints of domains, bound once for a catalog and checked value by value.

use std::{collections::HashMap, sync::Arc};

use catalog::Catalog;
use functions::EvalContext;
use parking_lot::Mutex;
use plan::Expr;
use resolver::BindContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, type_names::type_name};

/// What a value of a domain must satisfy.
#[derive(Debug, Default)]
struct Constraints {
    not_null: bool,
    /// Names and conditions over the value: those of the domains it is made from first, and of each in the order of their names.
    checks: Vec<(String, Expr)>,
    /// The domain of its elements, if it is made from arrays of one.
    elements: Option<Oid>,
}

/// A catalog, and the constraints of its domains as far as they were bound.
type Bound = (Arc<Catalog>, HashMap<Oid, Arc<Constraints>>);

/// Constraints that were bound for the present catalog.
#[derive(Default)]
pub(crate) struct Domains {
    bound: Mutex<Bound>,
}

impl Domains {
    /// 23502 or 23514 if a value, or its absence, is none of the domain.
    pub(crate) fn check(
        &self,
        domain: Oid,
        value: &Datum,
        catalog: &Arc<Catalog>,
        eval: &EvalContext,
    ) -> SqlResult<()> {
        let constraints = self.constraints(domain, catalog, eval)?;
        let named = |error: SqlError| match catalog.type_name(domain) {
            Some((schema, name)) => {
                let schema = catalog.schema_name(schema).unwrap_or_default().to_owned();
                let data_type = Some(name.to_owned());
                let fields = error.fields().clone();
                error.with_fields(sql_error::ErrorFields { schema: Some(schema), data_type, ..fields })
            }
            None => error,
        };
        if constraints.not_null && value.is_null() {
            let message = format!("domain {} does not allow null values", type_name(domain));
            return Err(named(SqlError::new(SqlState::NotNullViolation, message)));
        }
        if let (Some(element), Datum::Array(array)) = (constraints.elements, value) {
            array.values.iter().try_for_each(|value| self.check(element, value, catalog, eval))?;
        }
        for (name, condition) in &constraints.checks {
            let holds = plan::eval(condition, std::slice::from_ref(value), &[], eval)?;
            if matches!(holds, Datum::Bool(false)) {
                let message = format!("value for domain {} violates check constraint \"{name}\"", type_name(domain));
                return Err(named(SqlError::new(SqlState::CheckViolation, message).with_constraint(name)));
            }
        }
        Ok(())
    }

    fn constraints(&self, domain: Oid, catalog: &Arc<Catalog>, eval: &EvalContext) -> SqlResult<Arc<Constraints>> {
        {
            let bound = self.bound.lock();
            if Arc::ptr_eq(&bound.0, catalog)
                && let Some(found) = bound.1.get(&domain)
            {
                return Ok(Arc::clone(found));
            }
        }
        // Without the lock: a condition may convert to other domains.
        let found = Arc::new(bind(domain, catalog, eval)?);
        let mut bound = self.bound.lock();
        if !Arc::ptr_eq(&bound.0, catalog) {
            *bound = (Arc::clone(catalog), HashMap::new());
        }
        bound.1.insert(domain, Arc::clone(&found));
        Ok(found)
    }
}

fn bind(domain: Oid, catalog: &Arc<Catalog>, eval: &EvalContext) -> SqlResult<Constraints> {
    let mut constraints = Constraints::default();
    let context = BindContext { catalog, eval };
    let mut next = domain;
    while let Some(found) = catalog.user_type(next).and_then(|found| found.domain()) {
        constraints.not_null |= found.not_null;
        let mut checks: Vec<_> = found.checks.iter().collect();
        checks.sort_by(|a, b| a.name.cmp(&b.name));
        let bound = checks.into_iter().map(|check| {
            Ok((
                check.name.clone(),
                binder::bind_domain_check(&check.expression, (found.base, found.collation.as_deref()), &context)?,
            ))
        });
        let bound: Vec<_> = bound.collect::<SqlResult<_>>()?;
        constraints.checks.splice(0..0, bound);
        next = found.base.domain;
        constraints.elements = next.element_type();
    }
    Ok(constraints)
}
