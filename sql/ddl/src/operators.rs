//! CREATE and DROP of operators and casts. They are parts of a schema's descriptor.

use std::sync::Arc;

use catalog::{CastDescriptor, CastMethod, Descriptor, OperatorDescriptor, SchemaDescriptor};
use plan::{OperatorChange, QualifiedName};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use super::Draft;
use crate::{
    Changes,
    depend::{Dependent, Target, normal},
    who::refused,
};

impl Changes<'_> {
    pub(crate) async fn change_operators(&mut self, change: &OperatorChange) -> SqlResult<()> {
        match change {
            OperatorChange::Create { name, operator, .. } => self.create_operator(name, operator).await,
            OperatorChange::CreateCast(home, cast) => {
                let cast = CastDescriptor { oid: self.new_oid().await?, ..cast.clone() };
                self.warn_of_domains(&cast);
                let home = self.draft.permanent_schema(home, "cast")?;
                self.change_schema(home.oid, |schema| schema.casts.push(cast))
            }
            OperatorChange::CreateCollation { name, collation, if_not_exists } => {
                self.create_collation(name, collation, *if_not_exists).await
            }
            OperatorChange::DropCollations { found, missing, if_exists, cascade } => {
                self.drop_missing(missing, *if_exists)?;
                self.drop_collations(found, *cascade).await
            }
            OperatorChange::CreateClass { name, class } => self.create_operator_class(name, class).await,
            OperatorChange::CreateFamily { name, method } => self.create_operator_family(name, *method).await.map(drop),
            OperatorChange::AddToFamily { family, operators, functions } => {
                self.add_to_operator_family(*family, operators, functions)
            }
            OperatorChange::DropClasses { found, missing, if_exists, cascade, families } => {
                self.drop_missing(missing, *if_exists)?;
                self.drop_operator_classes(found, *families, *cascade).await
            }
            OperatorChange::Place { kind, schema, oid, place } => self.place_operator(*kind, (*schema, *oid), place),
            OperatorChange::Drop { found, missing, if_exists, cascade, casts } => {
                self.drop_missing(missing, *if_exists)?;
                let target = |(schema, oid): &(Oid, Oid)| match casts {
                    true => Target::Cast(*schema, *oid),
                    false => Target::Operator(*schema, *oid),
                };
                let roots: Vec<Target> = found.iter().map(target).collect();
                roots.iter().try_for_each(|root| self.draft.check_owns_operator(*root))?;
                let all = self.closure(&roots, *cascade)?;
                self.drop_all(&all).await
            }
        }
    }

    /// Values of a domain are converted as those of its base type, so nothing asks for such a cast.
    fn warn_of_domains(&mut self, cast: &CastDescriptor) {
        for (oid, what) in [(cast.source, "source"), (cast.target, "target")] {
            if self.draft.catalog.user_type(oid).is_some_and(|found| found.domain().is_some()) {
                let message = format!("cast will be ignored because the {what} data type is a domain");
                return self.warning(SqlState::WrongObjectType, message);
            }
        }
    }

    async fn create_operator(&mut self, name: &QualifiedName, operator: &OperatorDescriptor) -> SqlResult<()> {
        let home = self.draft.permanent_schema(&name.schema, &name.name)?;
        self.draft.check_may_call(operator.function)?;
        let operands = |known: &OperatorDescriptor| (known.left, known.right);
        if home.operators.iter().any(|known| known.name == name.name && operands(known) == operands(operator)) {
            let message = format!("operator {} already exists", name.name);
            return Err(SqlError::new(SqlState::DuplicateFunction, message));
        }
        let new = OperatorDescriptor { oid: self.new_oid().await?, owner: self.draft.actor.role, ..operator.clone() };
        self.change_schema(home.oid, |schema| schema.operators.push(new))
    }

    pub(crate) fn change_schema(&mut self, schema: Oid, change: impl FnOnce(&mut SchemaDescriptor)) -> SqlResult<()> {
        let Some(Descriptor::Schema(found)) = self.draft.catalog.get(schema) else { return Ok(()) };
        let mut schema = SchemaDescriptor::clone(found);
        change(&mut schema);
        self.put(Descriptor::Schema(Arc::new(schema)))
    }

    pub(crate) fn drop_operator(&mut self, schema: Oid, operator: Oid) -> SqlResult<()> {
        self.remove_comments(operator);
        self.change_schema(schema, |schema| schema.operators.retain(|known| known.oid != operator))
    }

    pub(crate) fn drop_cast(&mut self, schema: Oid, cast: Oid) -> SqlResult<()> {
        self.remove_comments(cast);
        self.change_schema(schema, |schema| schema.casts.retain(|known| known.oid != cast))
    }
}

impl Draft {
    fn check_owns_operator(&self, target: Target) -> SqlResult<()> {
        if let Target::Cast(schema, oid) = target {
            let cast =
                self.catalog.schema_of(schema).and_then(|schema| schema.casts.iter().find(|cast| cast.oid == oid));
            return cast.filter(|_| !self.actor.superuser).map_or(Ok(()), |cast| self.check_cast(&self.rights(), cast));
        }
        let Target::Operator(schema, oid) = target else { return Ok(()) };
        match self.operator(schema, oid) {
            Some(found) if !self.rights().has_role(found.owner) => {
                Err(refused(format!("must be owner of operator {}", found.name)))
            }
            _ => Ok(()),
        }
    }

    fn operator(&self, schema: Oid, oid: Oid) -> Option<&OperatorDescriptor> {
        match self.catalog.get(schema) {
            Some(Descriptor::Schema(schema)) => schema.operators.iter().find(|known| known.oid == oid),
            _ => None,
        }
    }

    pub(crate) fn operators_in(&self, schema: Oid) -> Vec<Dependent> {
        let Some(Descriptor::Schema(found)) = self.catalog.get(schema) else { return Vec::new() };
        found.operators.iter().map(|known| normal(Target::Operator(schema, known.oid))).collect()
    }

    /// Operators and casts that call a routine.
    pub(crate) fn operators_calling(&self, routine: Oid) -> Vec<Dependent> {
        self.operators_and_casts(
            |operator| operator.function == routine,
            |cast| cast.method == CastMethod::Function(routine),
        )
    }

    /// Operators and casts for a type.
    pub(crate) fn operators_of_type(&self, is_of: &dyn Fn(SqlType) -> bool) -> Vec<Dependent> {
        let any = |types: &[Oid]| types.iter().any(|oid| is_of(SqlType::new(*oid)));
        self.operators_and_casts(
            |operator| any(&[operator.left, operator.right, operator.result]),
            |cast| any(&[cast.source, cast.target]),
        )
    }

    fn operators_and_casts(
        &self,
        operator: impl Fn(&OperatorDescriptor) -> bool,
        cast: impl Fn(&CastDescriptor) -> bool,
    ) -> Vec<Dependent> {
        let mut found = Vec::new();
        for object in self.catalog.objects() {
            let Descriptor::Schema(schema) = object else { continue };
            let operators = schema.operators.iter().filter(|known| operator(known));
            found.extend(operators.map(|known| normal(Target::Operator(schema.oid, known.oid))));
            let casts = schema.casts.iter().filter(|known| cast(known));
            found.extend(casts.map(|known| normal(Target::Cast(schema.oid, known.oid))));
        }
        found
    }

    /// Views that use an operator: they depend on its function and have its symbol.
    pub(crate) fn users_of_operator(&self, schema: Oid, operator: Oid) -> Vec<Dependent> {
        let Some(operator) = self.operator(schema, operator) else { return Vec::new() };
        let uses = |view: &catalog::ViewDescriptor| {
            view.depends_on.contains(&operator.function) && view.query.contains(&operator.name)
        };
        let views = self.stored_queries().filter(|view| uses(view));
        views.map(|view| normal(self.target_of_view(view.oid))).collect()
    }

    pub(crate) fn operator_shown(&self, schema: Oid, oid: Oid) -> String {
        let Some(operator) = self.operator(schema, oid) else { return format!("operator {oid}") };
        let left = if operator.left == Oid::INVALID { "NONE".to_owned() } else { self.shown_type(operator.left) };
        format!("operator {}{}({left},{})", self.shown_schema(schema), operator.name, self.shown_type(operator.right))
    }

    pub(crate) fn cast_shown(&self, schema: Oid, oid: Oid) -> String {
        let found = match self.catalog.get(schema) {
            Some(Descriptor::Schema(schema)) => schema.casts.iter().find(|known| known.oid == oid),
            _ => None,
        };
        match found {
            Some(cast) => format!("cast from {} to {}", self.shown_type(cast.source), self.shown_type(cast.target)),
            None => format!("cast {oid}"),
        }
    }
}
