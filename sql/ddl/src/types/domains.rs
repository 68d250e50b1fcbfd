//! ALTER DOMAIN, and whether the values that columns hold satisfy it.

use std::sync::Arc;

use access::rows::TableScanner;
use catalog::{Descriptor, Domain, DomainCheck, TableDescriptor, TypeDescriptor, TypeKind, row};
use plan::{QualifiedName, TypeChange};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use super::Changes;
use crate::{
    Draft,
    depend::{Dependent, Target, normal},
};

/// What values of a domain must satisfy now.
enum Demand<'a> {
    NotNull,
    Check(&'a DomainCheck),
}

fn domain_of(found: &mut TypeDescriptor) -> SqlResult<&mut Domain> {
    match &mut found.kind {
        TypeKind::Domain(domain) => Ok(domain),
        TypeKind::Enum(_) | TypeKind::Range(_) | TypeKind::Base | TypeKind::Composite { .. } => {
            Err(SqlError::new(SqlState::WrongObjectType, format!("{} is not a domain", found.name)))
        }
    }
}

fn undefined(constraint: &str, domain: &str) -> SqlError {
    let message = format!("constraint \"{constraint}\" of domain \"{domain}\" does not exist");
    SqlError::new(SqlState::UndefinedObject, message)
}

impl Changes<'_> {
    /// Removes a constraint whose function goes.
    pub(crate) fn drop_domain_check(&mut self, domain: Oid, check: Oid) -> SqlResult<()> {
        let Some(Descriptor::Type(found)) = self.draft.catalog.get(domain) else { return Ok(()) };
        let mut changed = TypeDescriptor::clone(found);
        domain_of(&mut changed)?.checks.retain(|known| known.oid != check);
        self.put(Descriptor::Type(Arc::new(changed)))
    }

    pub(super) async fn alter_domain(&mut self, mut found: TypeDescriptor, change: &TypeChange) -> SqlResult<()> {
        let (oid, name) = (found.oid, found.name.clone());
        let domain = domain_of(&mut found)?;
        match change {
            TypeChange::SetDefault(default) => domain.default.clone_from(default),
            TypeChange::SetNotNull(not_null) => {
                if *not_null && !domain.not_null {
                    self.validate_domain(oid, domain, &Demand::NotNull).await?;
                }
                domain.not_null = *not_null;
            }
            TypeChange::AddCheck { name: given, expression, not_valid } => {
                let mut check = self.new_check(&name, &domain.checks, given.as_deref(), expression).await?;
                check.validated = !not_valid;
                if check.validated {
                    self.validate_domain(oid, domain, &Demand::Check(&check)).await?;
                }
                domain.checks.push(check);
            }
            TypeChange::DropConstraint { name: constraint, if_exists } => {
                match domain.checks.iter().position(|check| check.name == *constraint) {
                    Some(at) => drop(domain.checks.remove(at)),
                    None if *if_exists => {
                        self.notice(format!("{}, skipping", undefined(constraint, &name).message()));
                    }
                    None => return Err(undefined(constraint, &name)),
                }
            }
            TypeChange::RenameConstraint { name: constraint, new_name } => {
                let at = domain.checks.iter().position(|check| check.name == *constraint);
                let at = at.ok_or_else(|| {
                    let message = format!("constraint \"{constraint}\" for domain {name} does not exist");
                    SqlError::new(SqlState::UndefinedObject, message)
                })?;
                if domain.checks.iter().any(|check| check.name == *new_name) {
                    let message = format!("constraint \"{new_name}\" for domain {name} already exists");
                    return Err(SqlError::new(SqlState::DuplicateObject, message));
                }
                new_name.clone_into(&mut domain.checks[at].name);
            }
            TypeChange::ValidateConstraint(constraint) => {
                let at = domain.checks.iter().position(|check| check.name == *constraint);
                let at = at.ok_or_else(|| undefined(constraint, &name))?;
                if !domain.checks[at].validated {
                    self.validate_domain(oid, domain, &Demand::Check(&domain.checks[at])).await?;
                    domain.checks[at].validated = true;
                }
            }
            _ => return Err(SqlError::internal("a change of a type is not known")),
        }
        self.put(Descriptor::Type(Arc::new(found)))
    }

    /// Looks at every value of a domain, and of domains over it.
    async fn validate_domain(&mut self, oid: Oid, domain: &Domain, demand: &Demand<'_>) -> SqlResult<()> {
        let users: Vec<Arc<TableDescriptor>> = self.draft.tables().cloned().collect();
        for table in users {
            let mut columns = Vec::new();
            for (at, column) in table.columns.iter().enumerate() {
                if self.draft.is_made_from(column.sql_type.domain, oid) {
                    columns.push(at);
                } else if self.draft.has_inside(column.sql_type.declared(), oid) {
                    let (shown, table) = (self.draft.shown_type(oid), &table.name);
                    let message =
                        format!("cannot alter type \"{shown}\" because column \"{table}.{}\" uses it", column.name);
                    return Err(SqlError::new(SqlState::FeatureNotSupported, message));
                }
            }
            if !columns.is_empty() {
                self.lock_table(&table).await?;
                self.validate_columns(&table, &columns, domain, demand).await?;
            }
        }
        Ok(())
    }

    async fn validate_columns(
        &mut self,
        table: &TableDescriptor,
        columns: &[usize],
        domain: &Domain,
        demand: &Demand<'_>,
    ) -> SqlResult<()> {
        let context = resolver::BindContext { catalog: &self.draft.catalog, eval: &self.draft.eval };
        let condition = match demand {
            Demand::NotNull => None,
            Demand::Check(check) => Some(binder::bind_domain_check(
                &check.expression,
                (domain.base, domain.collation.as_deref()),
                &context,
            )?),
        };
        let decoder = row::RowDecoder::new(table, columns.iter().copied())?;
        let mut scanner = TableScanner::new(self.txn.kv, table, decoder.columns()).await?;
        while let Some(batch) = scanner.next(self.txn.kv).await? {
            for (_, value) in batch {
                for (value, at) in decoder.decode(&value)?.into_iter().zip(columns) {
                    let broken = match &condition {
                        None => value.is_null(),
                        Some(condition) => {
                            matches!(self.draft.eval_context().value(condition, &[value])?, Datum::Bool(false))
                        }
                    };
                    if broken {
                        return Err(self.draft.broken_by(table, *at, demand));
                    }
                }
            }
        }
        Ok(())
    }
}

impl Draft {
    /// OID of a domain's constraint.
    pub(crate) fn domain_constraint(&self, domain: &QualifiedName, name: &str) -> SqlResult<Oid> {
        let found = self.find_type(domain, true)?;
        let mut checks = found.domain().into_iter().flat_map(|domain| &domain.checks);
        checks.find(|check| check.name == name).map(|check| check.oid).ok_or_else(|| {
            let message = format!("constraint \"{name}\" for domain {} does not exist", found.name);
            SqlError::new(SqlState::UndefinedObject, message)
        })
    }

    /// The CHECK constraints of a domain.
    pub(crate) fn domain_checks(&self, domain: Oid) -> impl Iterator<Item = &DomainCheck> {
        let found = match self.catalog.get(domain) {
            Some(Descriptor::Type(found)) => found.domain(),
            _ => None,
        };
        found.into_iter().flat_map(|domain| &domain.checks)
    }

    /// Constraints of domains that call a function.
    pub(crate) fn domains_calling(&self, routine: Oid) -> SqlResult<Vec<Dependent>> {
        let Some(name) = self.catalog.routine(routine).map(|routine| routine.name.as_str()) else {
            return Ok(Vec::new());
        };
        let context = resolver::BindContext { catalog: &self.catalog, eval: &self.eval };
        let mut calling = Vec::new();
        for object in self.catalog.objects() {
            let Descriptor::Type(found) = object else { continue };
            let Some(domain) = found.domain() else { continue };
            for check in domain.checks.iter().filter(|check| check.expression.contains(name)) {
                let condition =
                    binder::bind_domain_check(&check.expression, (domain.base, domain.collation.as_deref()), &context)?;
                if plan::visit::calls_routine_with(&condition, routine) {
                    calling.push(normal(Target::DomainCheck(found.oid, check.oid)));
                }
            }
        }
        Ok(calling)
    }

    fn broken_by(&self, table: &TableDescriptor, at: usize, demand: &Demand<'_>) -> SqlError {
        let (column, name) = (&table.columns[at].name, &table.name);
        let (state, what) = match demand {
            Demand::NotNull => (SqlState::NotNullViolation, "null values"),
            Demand::Check(_) => (SqlState::CheckViolation, "values that violate the new constraint"),
        };
        let schema = self.catalog.schema_name(table.schema).unwrap_or_default();
        SqlError::new(state, format!("column \"{column}\" of table \"{name}\" contains {what}"))
            .with_table(schema, name)
            .with_column(column)
    }

    /// Whether a domain is another one or made from it.
    fn is_made_from(&self, mut domain: Oid, wanted: Oid) -> bool {
        while domain != wanted {
            match self.catalog.user_type(domain).and_then(|found| found.domain()) {
                Some(found) => domain = found.base.domain,
                None => return false,
            }
        }
        true
    }

    /// Whether values of a type have values of a domain inside.
    fn has_inside(&self, declared: Oid, domain: Oid) -> bool {
        if self.is_made_from(declared, domain) {
            return true;
        }
        if let Some(element) = declared.element_type() {
            return self.has_inside(element, domain);
        }
        let row = self.catalog.declared_type(declared).oid;
        let fields = if row.row_relation().is_some() { self.catalog.row_fields(row) } else { None };
        fields.is_some_and(|fields| fields.iter().any(|(_, sql_type)| self.has_inside(sql_type.declared(), domain)))
    }
}
