//! CREATE, ALTER and DROP of types and domains.

use parser::{RawTypeChange, RelationName, TypeCommand, fold};
use plan::{Ddl, DomainDefinition, Expr, QualifiedName, TypeChange, TypeDefinition};
use resolver::data_types::type_name;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, ColumnOption};
use types::{CastContext, Category, Oid, SqlType};

use crate::bind::{Binder, clause::refuse_subquery, collate::Over, in_place::check_in_place, scope::Scope};

impl Binder<'_> {
    pub(in crate::bind) fn type_ddl(&mut self, command: &TypeCommand) -> SqlResult<Ddl> {
        Ok(match command {
            TypeCommand::CreateEnum { name, labels } => Ddl::CreateType {
                name: self.resolver.new_type_name(name)?,
                definition: TypeDefinition::Enum(labels.clone()),
            },
            TypeCommand::CreateComposite { name, attributes } => {
                let mut bound: Vec<(String, SqlType)> = Vec::with_capacity(attributes.len());
                for (attribute, data_type) in attributes {
                    if bound.iter().any(|(known, _)| known == attribute) {
                        let message = format!("column \"{attribute}\" specified more than once");
                        return Err(SqlError::new(SqlState::DuplicateColumn, message));
                    }
                    bound.push((attribute.clone(), self.resolver.attribute_type(attribute, data_type)?));
                }
                Ddl::CreateType {
                    name: self.resolver.new_type_name(name)?,
                    definition: TypeDefinition::Composite(bound),
                }
            }
            TypeCommand::CreateRange { name, subtype, parameters } => {
                let definition = self.resolver.range_definition(subtype.as_ref(), parameters)?;
                Ddl::CreateType { name: self.resolver.new_type_name(name)?, definition }
            }
            TypeCommand::CreateDomain { name, definition } => {
                let definition = TypeDefinition::Domain(self.domain_definition(name, definition)?);
                Ddl::CreateType { name: self.resolver.new_type_name(name)?, definition }
            }
            TypeCommand::Alter { domain, name, change } => {
                let name = self.resolver.existing_type_parts(name)?;
                Ddl::AlterType { domain: *domain, change: self.type_change(&name, change)?, name }
            }
            TypeCommand::Drop { domains, names, if_exists, cascade } => Ddl::DropTypes {
                domains: *domains,
                names: names.iter().map(|name| self.resolver.existing_type_parts(name)).collect::<SqlResult<_>>()?,
                if_exists: *if_exists,
                cascade: *cascade,
            },
        })
    }

    fn domain_definition(&mut self, name: &RelationName, tree: &ast::ColumnDef) -> SqlResult<DomainDefinition> {
        let name = name.last().map(String::as_str).unwrap_or_default();
        let base = self.resolver.sql_type(&tree.data_type)?;
        if matches!(base.oid.category(), Some((Category::Pseudo, _))) {
            let message = format!("\"{}\" is not a valid base type for a domain", type_name(base));
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        }
        let mut domain = DomainDefinition { base, not_null: false, default: None, collation: None, checks: Vec::new() };
        let (mut defaulted, mut nullable) = (false, None);
        for option in &tree.options {
            match &option.option {
                ColumnOption::Default(_) if defaulted => {
                    return Err(SqlError::new(SqlState::SyntaxError, "multiple default expressions"));
                }
                ColumnOption::Default(value) => {
                    defaulted = true;
                    domain.default = self.default_text(value, name, base)?;
                }
                ColumnOption::Null | ColumnOption::NotNull => {
                    let refused = matches!(option.option, ColumnOption::NotNull);
                    if nullable.replace(!refused).is_some_and(|before| before == refused) {
                        return Err(SqlError::new(SqlState::SyntaxError, "conflicting NULL/NOT NULL constraints"));
                    }
                    domain.not_null = refused;
                }
                ColumnOption::Check(check) if resolver::ddl::constraints::not_inherited(&check.expr).is_some() => {
                    let message = "check constraints for domains cannot be marked NO INHERIT";
                    return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
                }
                ColumnOption::Check(check) => {
                    let expression = self.domain_check(&check.expr, base)?;
                    domain.checks.push((option.name.as_ref().map(fold), expression));
                }
                ColumnOption::Collation(name) => {
                    domain.collation = Some(self.resolver.column_collation(name, base)?);
                }
                other => return Err(not_for_domains(other)),
            }
        }
        Ok(domain)
    }

    /// The condition of a domain's CHECK as the catalog keeps it, after checking that it binds.
    fn domain_check(&mut self, tree: &ast::Expr, base: SqlType) -> SqlResult<String> {
        refuse_subquery(tree, "check constraint")?;
        let scope = Scope::of_value(base);
        let condition = match self.expr(tree, &scope) {
            Err(error) if error.state() == SqlState::UndefinedColumn && tree.to_string().contains('.') => {
                let message = "cannot use table references in domain check constraint";
                return Err(SqlError::new(SqlState::InvalidColumnReference, message));
            }
            other => other?,
        };

        // Conditions are checked wherever a value comes into being.
        check_in_place(&condition, "a domain's CHECK", self.resolver.context)?;
        self.condition(condition, "CHECK")?;
        Ok(self.resolver.stored_text(tree))
    }

    fn type_change(&mut self, name: &QualifiedName, change: &RawTypeChange) -> SqlResult<TypeChange> {
        Ok(match change.clone() {
            RawTypeChange::Rename(new_name) => TypeChange::Rename(new_name),
            RawTypeChange::SetSchema(schema) => TypeChange::SetSchema(schema),
            RawTypeChange::OwnerTo(role) => TypeChange::OwnerTo(match role.as_str() {
                "current_user" | "current_role" => self.resolver.eval_context().user.to_string(),
                "session_user" => self.resolver.eval_context().session_user.to_string(),
                _ => role,
            }),
            RawTypeChange::AddValue { label, place, if_not_exists } => {
                TypeChange::AddValue { label, place, if_not_exists }
            }
            RawTypeChange::RenameValue { label, new_label } => TypeChange::RenameValue { label, new_label },
            RawTypeChange::RenameAttribute { name, new_name, cascade } => {
                TypeChange::RenameAttribute { name, new_name, cascade }
            }
            RawTypeChange::Attributes { changes, cascade } => {
                let changes = changes.iter().map(|change| self.resolver.attribute_change(change));
                TypeChange::Attributes { changes: changes.collect::<SqlResult<_>>()?, cascade }
            }
            RawTypeChange::SetDefault(None) => TypeChange::SetDefault(None),
            RawTypeChange::SetDefault(Some(value)) => {
                let base = self.resolver.base_of_domain(name)?;
                TypeChange::SetDefault(self.default_text(&value, &name.name, base)?)
            }
            RawTypeChange::SetNotNull(not_null) => TypeChange::SetNotNull(not_null),
            RawTypeChange::AddNotNull => TypeChange::SetNotNull(true),
            RawTypeChange::AddCheck { name: constraint, condition, not_valid } => {
                let base = self.resolver.base_of_domain(name)?;
                let expression = self.domain_check(&condition, base)?;
                TypeChange::AddCheck { name: constraint, expression, not_valid }
            }
            RawTypeChange::DropConstraint { name, if_exists } => TypeChange::DropConstraint { name, if_exists },
            RawTypeChange::RenameConstraint { name, new_name } => TypeChange::RenameConstraint { name, new_name },
            RawTypeChange::ValidateConstraint(name) => TypeChange::ValidateConstraint(name),
        })
    }
}

/// Binds the condition of a domain's CHECK over a row whose only column is the value.
pub fn bind_domain_check(
    text: &str,
    (base, collation): (SqlType, Option<&str>),
    context: &resolver::BindContext<'_>,
) -> SqlResult<Expr> {
    let tree = parser::parse_expression(text)?;
    let mut binder = Binder::new(context, text);
    let over = collation.map_or(Over::Nothing, Over::Value);
    let condition = binder.collated_expr(over, |binder| binder.expr(&tree, &Scope::of_value(base)))?;
    binder.coerce(condition, SqlType::new(Oid::BOOL), CastContext::Implicit)
}

fn not_for_domains(option: &ColumnOption) -> SqlError {
    let name = match option {
        ColumnOption::Unique(_) => "unique",
        ColumnOption::PrimaryKey(_) => "primary key",
        ColumnOption::ForeignKey(_) => "foreign key",
        ColumnOption::Generated { .. } => {
            return SqlError::unsupported("specifying GENERATED for domains");
        }
        other => return SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{other}\"")),
    };
    SqlError::new(SqlState::SyntaxError, format!("{name} constraints not possible for domains"))
}
