//! Column definitions of CREATE TABLE and ADD COLUMN.

use catalog::{Identity, tuning::ColumnTuning};
use functions::KeywordClass;
use parser::{fold, pg_syntax::PgIdentity};
use plan::{ColumnDefinition, ConstraintDefinition, SequenceOptions};
use resolver::{
    Resolver,
    data_types::{self, is_pseudo},
    names::{Relation, split_name},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, ColumnOption, DataType, GeneratedAs};
use types::{
    Oid, SqlType,
    quote::{quote_identifier, quote_literal},
};

use crate::bind::{
    Binder,
    causes::UnknownQualifier,
    clause::refuse_subquery,
    scope::{Clause, Scope},
};

impl Binder<'_> {
    /// A column and the constraints written at it. `known` is its type where that is not written.
    pub(super) fn column_definition(
        &mut self,
        tree: &ast::ColumnDef,
        table: &str,
        known: Option<SqlType>,
    ) -> SqlResult<(ColumnDefinition, Vec<ConstraintDefinition>)> {
        let name = fold(&tree.name);
        check_name(&self.resolver, &tree.name)?;
        check_declaration(tree)?;
        let serial = if known.is_some() { None } else { serial_type(&tree.data_type) };
        let sql_type = match known.or(serial.map(SqlType::new)) {
            Some(sql_type) => sql_type,
            None => self.resolver.sql_type(&tree.data_type)?,
        };
        if is_pseudo(sql_type) {
            let message = format!("column \"{name}\" has pseudo-type {}", data_types::type_name(sql_type));
            return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
        }
        let mut column = ColumnDefinition {
            name,
            sql_type,
            serial: serial.is_some(),
            not_null: serial.is_some(),
            default: None,
            identity: None,
            generated: None,
            comment: None,
            tuning: ColumnTuning::default(),
        };
        let mut nullable = false;
        let mut constraints = Vec::new();
        for option in &tree.options {
            match &option.option {
                ColumnOption::Null => nullable = true,
                ColumnOption::NotNull => {
                    (column.not_null, column.tuning.not_null_name) = (true, option.name.as_ref().map(fold))
                }
                ColumnOption::Comment(mark) if mark == parser::VIRTUAL => column.tuning.is_virtual = true,
                ColumnOption::Default(default) => {
                    check_bare(default)?;
                    self.set_default(&mut column, default, table)?;
                }
                ColumnOption::Generated { .. } => {
                    check_once(&column, &option.option, table)?;
                    set_generated(&self.resolver, &mut column, &option.option)?;
                }
                ColumnOption::Collation(name) => {
                    column.tuning.collation = Some(self.resolver.column_collation(name, column.sql_type)?)
                }
                other => {
                    let name = option.name.as_ref().map(fold);
                    constraints.push(self.resolver.column_constraint(other, name, &column.name)?);
                }
            }
        }
        check_consistent(&column, nullable, table)?;
        Ok((column, constraints))
    }

    fn set_default(&mut self, column: &mut ColumnDefinition, tree: &ast::Expr, table: &str) -> SqlResult<()> {
        if column.default.is_some() || column.serial {
            let message =
                format!("multiple default values specified for column \"{}\" of table \"{table}\"", column.name);
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        column.default = self.default_text(tree, &column.name, column.sql_type)?;
        Ok(())
    }

    /// A DEFAULT as text, after checking that it binds and converts; NULL is no default.
    pub(super) fn default_text(
        &mut self,
        tree: &ast::Expr,
        column: &str,
        sql_type: SqlType,
    ) -> SqlResult<Option<String>> {
        refuse_subquery(tree, "DEFAULT expression")?;
        let scope = Scope::empty(Clause::Default);
        let value = match self.expr(tree, &scope) {
            Err(error)
                if error.state() == SqlState::UndefinedColumn
                    || error.cause().is_some_and(|table: &UnknownQualifier| !table.is_hidden) =>
            {
                let message = "cannot use column reference in DEFAULT expression";
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
            other => other?,
        };

        let value = self.assign_as(value, "default expression", column, sql_type)?;
        let sequence = next_of_sequence(&self.resolver, tree);
        Ok((!value.is_null()).then(|| sequence.unwrap_or_else(|| self.resolver.stored_text(tree))))
    }
}

/// 42601 for a word that only stands for itself.
pub(super) fn check_name(resolver: &Resolver<'_>, name: &ast::Ident) -> SqlResult<()> {
    let is_kept = |known: functions::Keyword| {
        let is_word = known.word.eq_ignore_ascii_case(&name.value);
        is_word && matches!(known.class, KeywordClass::Reserved | KeywordClass::FunctionName)
    };
    if name.quote_style.is_some() || !functions::keywords().any(is_kept) {
        return Ok(());
    }
    let message = format!("syntax error at or near \"{}\"", name.value);
    Err(resolver.at(name.span, SqlError::new(SqlState::SyntaxError, message)))
}

/// `nextval('sequence')` with the sequence's full name, so that it means the same whatever the search path, and
/// what becomes of the sequence can be followed.
fn next_of_sequence(resolver: &Resolver<'_>, tree: &ast::Expr) -> Option<String> {
    let ast::Expr::Function(function) = tree else { return None };
    let [name] = function.name.0.as_slice() else { return None };
    let ast::FunctionArguments::List(list) = &function.args else { return None };
    let [ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(argument))] = list.args.as_slice() else {
        return None;
    };
    let argument = match argument {
        // A text is looked up at every call, and whatever is called so then.
        ast::Expr::Cast { data_type: DataType::Text | DataType::Varchar(_), .. } => return None,
        ast::Expr::Cast { expr, .. } => expr,
        plain => plain,
    };
    let ast::Expr::Value(value) = argument else { return None };
    let ast::Value::SingleQuotedString(text) = &value.value else { return None };
    if fold(name.as_ident()?) != "nextval" {
        return None;
    }
    let name = resolver.name_of_parts(split_name(text).ok()?, sqlparser::tokenizer::Span::empty()).ok()?;
    let Some(Relation::Object(catalog::Descriptor::Sequence(sequence))) = resolver.find_relation(&name) else {
        return None;
    };
    let owner = resolver.schema_name(sequence.schema);
    let full = format!("{}.{}", quote_identifier(&owner), quote_identifier(&sequence.name));
    Some(format!("nextval({}::regclass)", quote_literal(&full)))
}

fn set_generated(resolver: &Resolver<'_>, column: &mut ColumnDefinition, option: &ColumnOption) -> SqlResult<()> {
    let ColumnOption::Generated { generated_as, sequence_options, generation_expr, .. } = option else {
        return Ok(());
    };
    if let Some(expr) = generation_expr {
        column.generated = Some(resolver.stored_text(expr));
        return Ok(());
    }
    if !matches!(column.sql_type.oid, Oid::INT2 | Oid::INT4 | Oid::INT8) {
        let message = "identity column type must be smallint, integer, or bigint";
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    let identity = match generated_as {
        GeneratedAs::Always | GeneratedAs::ExpStored => Identity::Always,
        GeneratedAs::ByDefault => Identity::ByDefault,
    };
    let options = match sequence_options {
        Some(options) => resolver.sequence_options(&options.identity_options()?)?,
        None => SequenceOptions::default(),
    };
    column.identity = Some((identity, options));
    column.not_null = true;
    Ok(())
}

/// 42601 for an operator that can stand in the DEFAULT of a column only within brackets, as words behind it could be constraints.
fn check_bare(tree: &ast::Expr) -> SqlResult<()> {
    let word = match tree {
        ast::Expr::In { .. } => "IN",
        ast::Expr::Between { .. } => "BETWEEN",
        ast::Expr::Like { .. } => "LIKE",
        ast::Expr::ILike { .. } => "ILIKE",
        ast::Expr::BinaryOp { op: ast::BinaryOperator::And, .. } => "AND",
        ast::Expr::BinaryOp { op: ast::BinaryOperator::Or, .. } => "OR",
        ast::Expr::AtTimeZone { .. } => "AT",
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::SyntaxError, format!("syntax error at or near \"{word}\"")))
}

/// What is wrong with a column whichever types there are.
fn check_declaration(tree: &ast::ColumnDef) -> SqlResult<()> {
    if let DataType::Array(ast::ArrayElemTypeDef::SquareBracket(element, _)) = &tree.data_type
        && serial_type(element).is_some()
    {
        return Err(SqlError::new(SqlState::FeatureNotSupported, "array of serial is not implemented"));
    }
    if tree.options.iter().filter(|option| matches!(option.option, ColumnOption::Collation(_))).count() > 1 {
        return Err(SqlError::new(SqlState::SyntaxError, "multiple COLLATE clauses not allowed"));
    }
    Ok(())
}

/// 42601 for a second identity or generation expression.
fn check_once(column: &ColumnDefinition, option: &ColumnOption, table: &str) -> SqlResult<()> {
    let what = match option {
        ColumnOption::Generated { generation_expr: Some(_), .. } if column.generated.is_some() => "generation clauses",
        ColumnOption::Generated { generation_expr: None, .. } if column.identity.is_some() => "identity specifications",
        _ => return Ok(()),
    };
    let message = format!("multiple {what} specified for column \"{}\" of table \"{table}\"", column.name);
    Err(SqlError::new(SqlState::SyntaxError, message))
}

/// The integer type of a serial pseudo-type.
fn serial_type(data_type: &DataType) -> Option<Oid> {
    let DataType::Custom(name, modifiers) = data_type else { return None };
    let [part] = name.0.as_slice() else { return None };
    if !modifiers.is_empty() {
        return None;
    }
    match fold(part.as_ident()?).as_str() {
        "smallserial" | "serial2" => Some(Oid::INT2),
        "serial" | "serial4" => Some(Oid::INT4),
        "bigserial" | "serial8" => Some(Oid::INT8),
        _ => None,
    }
}

/// 42601 for clauses that exclude each other.
fn check_consistent(column: &ColumnDefinition, nullable: bool, table: &str) -> SqlResult<()> {
    let twice = match (&column.default, &column.identity, &column.generated) {
        (Some(_), Some(_), _) => Some("default and identity"),
        (Some(_), _, Some(_)) => Some("default and generation expression"),
        (_, Some(_), Some(_)) => Some("identity and generation expression"),
        _ if column.serial && column.identity.is_some() => Some("default and identity"),
        _ => None,
    };
    if let Some(both) = twice {
        let message = format!("both {both} specified for column \"{}\" of table \"{table}\"", column.name);
        return Err(SqlError::new(SqlState::SyntaxError, message));
    }
    if nullable && column.not_null {
        let message =
            format!("conflicting NULL/NOT NULL declarations for column \"{}\" of table \"{table}\"", column.name);
        return Err(SqlError::new(SqlState::SyntaxError, message));
    }
    Ok(())
}
