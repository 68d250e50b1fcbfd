//! Constraint definitions.

use catalog::{Deferrable, ReferentialAction};
use parser::{INCLUDED, NO_INHERIT, RawExclusion, SEPARATOR, SET_COLUMNS, SET_ON_UPDATE, fold};
use plan::{ConstraintDefinition, ConstraintDefinitionKind, QualifiedName};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, ColumnOption, TableConstraint};

use crate::Resolver;

impl Resolver<'_> {
    /// A constraint written at a column.
    pub fn column_constraint(
        &mut self,
        option: &ColumnOption,
        name: Option<String>,
        column: &str,
    ) -> SqlResult<ConstraintDefinition> {
        let own = vec![column.to_owned()];
        let not_enforced = match option {
            ColumnOption::Check(check) => check.enforced == Some(false),
            ColumnOption::ForeignKey(key) => is_unenforced(key),
            _ => false,
        };
        let mut when = Deferrable::No;
        let kind = match option {
            ColumnOption::PrimaryKey(key) => {
                when = of_key(key.characteristics.as_ref())?;
                ConstraintDefinitionKind::PrimaryKey { columns: own, include: Vec::new() }
            }
            ColumnOption::Unique(unique) => {
                when = of_key(unique.characteristics.as_ref())?;
                let nulls_not_distinct = nulls_not_distinct(unique);
                ConstraintDefinitionKind::Unique { columns: own, nulls_not_distinct, include: Vec::new() }
            }
            ColumnOption::Check(check) => {
                let (kind, no_inherit) = self.check_kind(&check.expr);
                return Ok(ConstraintDefinition {
                    name,
                    kind,
                    not_enforced,
                    not_valid: false,
                    no_inherit,
                    deferrable: when,
                });
            }
            ColumnOption::ForeignKey(key) => self.foreign_key(key, own)?,
            ColumnOption::Comment(_) | ColumnOption::DialectSpecific(_) | ColumnOption::OnUpdate(_) => {
                return Err(SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{option}\"")));
            }
            other => return Err(SqlError::unsupported(format!("column option {other}"))),
        };
        Ok(ConstraintDefinition { name, kind, not_enforced, not_valid: false, no_inherit: false, deferrable: when })
    }

    /// A constraint of a table.
    pub fn table_constraint(
        &mut self,
        constraint: &TableConstraint,
        not_valid: bool,
    ) -> SqlResult<ConstraintDefinition> {
        let mut when = Deferrable::No;
        let not_enforced = match constraint {
            TableConstraint::Check(check) => check.enforced == Some(false),
            TableConstraint::ForeignKey(key) => is_unenforced(key),
            _ => false,
        };
        let (name, kind) = match constraint {
            TableConstraint::PrimaryKey(key) => {
                when = of_key(key.characteristics.as_ref())?;
                let include = included(key.index_name.as_ref())?;
                let columns = index_columns(&key.columns)?;
                (&key.name, ConstraintDefinitionKind::PrimaryKey { columns, include })
            }
            TableConstraint::Unique(unique) => {
                when = of_key(unique.characteristics.as_ref())?;
                let nulls_not_distinct = nulls_not_distinct(unique);
                let columns = index_columns(&unique.columns)?;
                let include = included(unique.index_name.as_ref())?;
                (&unique.name, ConstraintDefinitionKind::Unique { columns, nulls_not_distinct, include })
            }
            TableConstraint::Check(check) => {
                let (kind, no_inherit) = self.check_kind(&check.expr);
                let name = check.name.as_ref().map(fold);
                return Ok(ConstraintDefinition { name, kind, not_enforced, not_valid, no_inherit, deferrable: when });
            }
            TableConstraint::ForeignKey(key) => {
                let columns = key.columns.iter().map(fold).collect();
                (&key.name, self.foreign_key(key, columns)?)
            }
            TableConstraint::PrimaryKeyUsingIndex(using) => {
                when = of_key(using.characteristics.as_ref())?;
                (&using.name, ConstraintDefinitionKind::UsingIndex { primary: true, index: fold(&using.index_name) })
            }
            TableConstraint::UniqueUsingIndex(using) => {
                when = of_key(using.characteristics.as_ref())?;
                (&using.name, ConstraintDefinitionKind::UsingIndex { primary: false, index: fold(&using.index_name) })
            }
            // The parser reads EXCLUDE before, where it may stand.
            TableConstraint::Index(_) | TableConstraint::FulltextOrSpatial(_) | TableConstraint::Exclude(_) => {
                return Err(SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{constraint}\"")));
            }
        };
        let name = name.as_ref().map(fold);
        Ok(ConstraintDefinition { name, kind, not_enforced, not_valid, no_inherit: false, deferrable: when })
    }

    /// The same of a table that is being made.
    pub fn new_constraint(&mut self, constraint: &TableConstraint) -> SqlResult<ConstraintDefinition> {
        if matches!(constraint, TableConstraint::PrimaryKeyUsingIndex(_) | TableConstraint::UniqueUsingIndex(_)) {
            return Err(SqlError::new(SqlState::FeatureNotSupported, "cannot use an existing index in CREATE TABLE"));
        }
        self.table_constraint(constraint, false)
    }

    /// An EXCLUDE of a table.
    pub fn exclusion(&self, raw: &RawExclusion, table: &QualifiedName) -> SqlResult<ConstraintDefinition> {
        let index = Box::new(self.index_definition(&raw.index, table.clone())?);
        Ok(ConstraintDefinition {
            name: raw.name.clone(),
            kind: ConstraintDefinitionKind::Exclude { index, operators: raw.operators.clone(), temporal: raw.temporal },
            not_enforced: false,
            not_valid: false,
            no_inherit: false,
            deferrable: raw.deferrable,
        })
    }

    fn foreign_key(
        &mut self,
        key: &ast::ForeignKeyConstraint,
        columns: Vec<String>,
    ) -> SqlResult<ConstraintDefinitionKind> {
        let deferrable = deferrable(key.characteristics.as_ref())?;
        if matches!(key.match_kind, Some(ast::ConstraintReferenceMatchKind::Partial)) {
            return Err(SqlError::new(SqlState::FeatureNotSupported, "MATCH PARTIAL not yet implemented"));
        }
        let set_columns = key.index_name.as_ref().map(set_columns).transpose()?;
        let name = self.object_name(&key.foreign_table)?;
        Ok(ConstraintDefinitionKind::ForeignKey {
            columns,
            table: self.existing_name(&name)?,
            referenced: key.referred_columns.iter().map(fold).collect(),
            on_delete: action(key.on_delete.as_ref()),
            on_update: action(key.on_update.as_ref()),
            deferrable,
            match_full: matches!(key.match_kind, Some(ast::ConstraintReferenceMatchKind::Full)),
            set_columns: set_columns.unwrap_or_default(),
        })
    }

    /// A CHECK, and whether it says NO INHERIT.
    fn check_kind(&self, tree: &ast::Expr) -> (ConstraintDefinitionKind, bool) {
        let own = not_inherited(tree);
        let expression = self.stored_text(own.unwrap_or(tree));
        (ConstraintDefinitionKind::Check { expression }, own.is_some())
    }
}

/// The columns of a key's INCLUDE, which stand where another dialect has an index's name.
fn included(names: Option<&ast::Ident>) -> SqlResult<Vec<String>> {
    let Some(names) = names else { return Ok(Vec::new()) };
    match names.value.strip_prefix(INCLUDED) {
        Some(names) => Ok(names.split(SEPARATOR).map(str::to_owned).collect()),
        None => Err(SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{names}\""))),
    }
}

/// The columns of ON DELETE SET NULL or SET DEFAULT, which stand where another dialect has an index's name.
fn set_columns(names: &ast::Ident) -> SqlResult<Vec<String>> {
    if names.value.starts_with(SET_ON_UPDATE) {
        let message = "a column list with SET NULL is only supported for ON DELETE actions";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    let Some(names) = names.value.strip_prefix(SET_COLUMNS) else {
        return Err(SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{names}\"")));
    };
    let mut known: Vec<&str> = Vec::new();
    for name in names.split(SEPARATOR) {
        if !known.contains(&name) {
            known.push(name);
        }
    }
    Ok(known.into_iter().map(str::to_owned).collect())
}

fn action(action: Option<&ast::ReferentialAction>) -> ReferentialAction {
    match action {
        None | Some(ast::ReferentialAction::NoAction) => ReferentialAction::NoAction,
        Some(ast::ReferentialAction::Restrict) => ReferentialAction::Restrict,
        Some(ast::ReferentialAction::Cascade) => ReferentialAction::Cascade,
        Some(ast::ReferentialAction::SetNull) => ReferentialAction::SetNull,
        Some(ast::ReferentialAction::SetDefault) => ReferentialAction::SetDefault,
    }
}

/// The condition of CHECK … NO INHERIT, as it was rewritten for the parser.
pub fn not_inherited(tree: &ast::Expr) -> Option<&ast::Expr> {
    let ast::Expr::Function(function) = tree else { return None };
    let ast::FunctionArguments::List(list) = &function.args else { return None };
    match (function.name.0.as_slice(), list.args.as_slice()) {
        ([name], [ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(condition))]) => {
            name.as_ident().is_some_and(|name| name.value == NO_INHERIT).then_some(condition)
        }
        _ => None,
    }
}

fn nulls_not_distinct(unique: &ast::UniqueConstraint) -> bool {
    matches!(unique.nulls_distinct, ast::NullsDistinctOption::NotDistinct)
}

/// Names of key columns; expressions are refused.
fn index_columns(columns: &[ast::IndexColumn]) -> SqlResult<Vec<String>> {
    columns
        .iter()
        .map(|column| match &column.column.expr {
            _ if let Some(class) = &column.operator_class => {
                Err(SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{class}\"")))
            }
            ast::Expr::Identifier(ident) if catalog::SystemColumn::named(&fold(ident)).is_some() => {
                Err(SqlError::new(SqlState::FeatureNotSupported, "index creation on system columns is not supported"))
            }
            ast::Expr::Identifier(ident) => Ok(fold(ident)),
            other => Err(SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{other}\""))),
        })
        .collect()
}

fn is_unenforced(key: &ast::ForeignKeyConstraint) -> bool {
    key.characteristics.as_ref().is_some_and(|given| given.enforced == Some(false))
}

/// When a primary or unique key is checked.
fn of_key(characteristics: Option<&ast::ConstraintCharacteristics>) -> SqlResult<Deferrable> {
    if characteristics.is_some_and(|given| given.enforced == Some(false)) {
        return Err(SqlError::new(SqlState::FeatureNotSupported, "keys cannot be marked NOT ENFORCED"));
    }
    deferrable(characteristics)
}

fn deferrable(characteristics: Option<&ast::ConstraintCharacteristics>) -> SqlResult<Deferrable> {
    let Some(characteristics) = characteristics else { return Ok(Deferrable::No) };
    let deferred = matches!(characteristics.initially, Some(ast::DeferrableInitial::Deferred));
    match characteristics.deferrable {
        Some(false) if deferred => {
            let message = "constraint declared INITIALLY DEFERRED must be DEFERRABLE";
            Err(SqlError::new(SqlState::SyntaxError, message))
        }
        _ if deferred => Ok(Deferrable::Deferred),
        Some(true) => Ok(Deferrable::Immediate),
        _ => Ok(Deferrable::No),
    }
}
