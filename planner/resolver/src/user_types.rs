//! User-defined types: by name, and as expressions have them.
//!
//! An expression of a domain has the domain's base type, with the domain noted ([`SqlType::domain`]). A value becomes one of a
//! domain by a call that checks its constraints.
//!
//! Texts that the catalog keeps name types by their OIDs (`pg_catalog."type 1879048196"`), so that they mean the same whatever the
//! search path and whatever the types are called later.

use std::ops::ControlFlow;

use catalog::rights::{Privileges, Rights};
use functions::UnknownLabel;
use parser::{
    edits::Edits,
    fold,
    visit::{Visit, visit_expressions},
};
use plan::{Expr, QualifiedName};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast::{self, DataType, Spanned},
    tokenizer::Span,
};
use types::{Datum, Oid, SqlType, quote::quote_literal};

use crate::{Resolver, Syntax, data_types, names::Name};

/// What the name of a type that stands for an OID begins with.
const BY_OID: &str = "type ";

impl Resolver<'_> {
    /// The type a name stands for.
    pub fn sql_type(&self, data_type: &DataType) -> SqlResult<SqlType> {
        if let DataType::Custom(name, _) = data_type
            && let [schema, _] = name.0.as_slice()
            && !self.resolved
            && self.stored.is_none()
        {
            let schema = schema.as_ident().map(fold).unwrap_or_default();
            Rights::of(self.catalog(), &self.eval_context().user).check_schema(&schema, Privileges::USAGE)?;
        }
        data_types::sql_type(data_type, &|schema, name| self.user_type(schema, name)).map_err(|error| {
            let DataType::Custom(name, _) = data_type else { return error };
            let [schema, _] = name.0.as_slice() else { return error };
            let schema = schema.as_ident().map(fold).unwrap_or_default();
            if schema == "pg_temp" || self.catalog().schema(&schema).is_some() {
                return error;
            }
            SqlError::new(SqlState::InvalidSchemaName, format!("schema \"{schema}\" does not exist"))
        })
    }

    /// The user-defined type of this name.
    pub fn user_type(&self, schema: Option<&str>, name: &str) -> Option<SqlType> {
        if let (Some("pg_catalog"), Some(oid)) = (schema, name.strip_prefix(BY_OID)) {
            let oid = Oid(oid.parse().ok()?);
            return self
                .catalog()
                .type_name(oid.element_type().unwrap_or(oid))
                .map(|_| self.catalog().declared_type(oid));
        }
        let found = match schema {
            Some("pg_temp") => self.catalog().type_named(&self.eval_context().temp_schema(), name),
            Some(schema) => self.catalog().type_named(schema, name),
            None => {
                let path = self.eval_context().relation_path();
                path.iter().find_map(|schema| self.catalog().type_named(schema, name))
            }
        };
        found.map(|oid| self.catalog().declared_type(oid))
    }

    /// The schema of an existing type that a statement names, or where it would be made if there is none.
    pub(crate) fn existing_type_name(&self, name: &Name) -> SqlResult<QualifiedName> {
        let path = self.eval_context().relation_path();
        let holds = |schema: &&String| self.catalog().type_named(schema, &name.name).is_some();
        let schema = match &name.schema {
            Some(schema) => schema.clone(),
            None => match path.iter().find(holds) {
                Some(schema) => schema.clone(),
                None => self.eval_context().search_path.first().cloned().unwrap_or_else(|| "public".to_owned()),
            },
        };
        Ok(QualifiedName { schema, name: name.name.clone() })
    }

    /// A value of a domain's base type as one of the domain.
    pub fn checked(&self, value: Expr, target: SqlType, context: types::CastContext) -> Expr {
        let constant = |value, oid| Expr::Constant { value, sql_type: SqlType::new(oid) };
        let domain = constant(Datum::Oid(target.domain.0), Oid::OID);
        // Where the expression is shown, only what was asked for is.
        let explicit = constant(Datum::Bool(context == types::CastContext::Explicit), Oid::BOOL);
        Expr::Call { function: functions::domain_check(), args: vec![value, domain, explicit], sql_type: target }
    }

    /// An expression as the catalog keeps it: its text, with types named by OID and functions with their schemas.
    pub fn stored_text(&self, tree: &ast::Expr) -> String {
        let mut tree = tree.clone();
        self.name_homes(&mut tree);
        let text = parser::unparse(tree);
        // A text that cannot be read is refused when it is bound.
        self.pinned_expression(&text).unwrap_or(text)
    }

    /// The same for an expression that is text already.
    pub fn pinned_expression(&self, text: &str) -> SqlResult<String> {
        self.pinned(text, Syntax::Expression)
    }

    /// The same for a query.
    pub fn pinned_query(&self, text: &str) -> SqlResult<String> {
        self.pinned(text, Syntax::Query)
    }

    /// A text whose types, functions and `regclass` literals no longer depend on the search path.
    pub fn pinned(&self, text: &str, syntax: Syntax) -> SqlResult<String> {
        let (tree, mut edits) = (syntax.parse(text)?, Edits::new(text));
        self.pin_relation_literals(&tree, &mut edits);
        let _ = visit_expressions(&tree, |expr| {
            match expr {
                ast::Expr::Cast { data_type, .. } => self.pin_type(data_type, &mut edits),
                ast::Expr::TypedString(typed) => self.pin_type(&typed.data_type, &mut edits),
                _ => {}
            }
            ControlFlow::<()>::Continue(())
        });
        Ok(self.with_homes(edits.finish(), syntax))
    }

    fn pin_type(&self, mut data_type: &DataType, edits: &mut Edits<'_>) {
        while let DataType::Array(ast::ArrayElemTypeDef::SquareBracket(element, _)) = data_type {
            data_type = element;
        }
        let DataType::Custom(name, _) = data_type else { return };
        if let Some(oid) = self.sql_type(data_type).map(SqlType::declared).ok().filter(|oid| oid.is_user_defined()) {
            edits.replace(name.span(), format!("pg_catalog.\"{BY_OID}{oid}\""));
        }
    }
}

/// Whether a text that the catalog keeps names a type or arrays of it.
pub fn names_type(text: &str, oid: Oid) -> bool {
    let named = |oid: Oid| text.contains(&format!("\"{BY_OID}{oid}\""));
    named(oid) || oid.array_type().is_some_and(named)
}

/// A text of the catalog after a label of an enum has got another name; `None` if it does not say the
/// label. `binds` reads a text in its place against the catalog from before: a literal stands for a label if the enum has no other
/// in its place.
pub fn rename_label(
    text: &str,
    syntax: Syntax,
    oid: Oid,
    (label, new_label): (&str, &str),
    binds: &dyn Fn(&str) -> SqlResult<()>,
) -> Option<String> {
    // No label is as long.
    let impossible = "?".repeat(100);
    let is_no_label = |error: SqlError| error.cause().is_some_and(|UnknownLabel(of)| *of == oid);
    let with = |places: &[Span], literal: &str| {
        let mut edits = Edits::new(text);
        places.iter().for_each(|place| edits.replace(*place, quote_literal(literal)));
        edits.finish()
    };
    let mut places = syntax.parse(text).map(|tree| literals(&tree, label)).unwrap_or_default();
    places.retain(|place| binds(&with(&[*place], &impossible)).is_err_and(is_no_label));
    (!places.is_empty()).then(|| with(&places, new_label))
}

/// Where the string literals of this text stand.
fn literals(tree: &impl Visit, text: &str) -> Vec<Span> {
    let mut places = Vec::new();
    let _ = visit_expressions(tree, |expr| {
        if let ast::Expr::Value(value) | ast::Expr::TypedString(ast::TypedString { value, .. }) = expr
            && matches!(&value.value, ast::Value::SingleQuotedString(literal) if literal == text)
        {
            places.push(value.span);
        }
        ControlFlow::<()>::Continue(())
    });
    places
}

/// The last part of a type's name, for what is called after it.
pub(crate) fn bare_name(data_type: &DataType) -> Option<String> {
    match data_type {
        DataType::Custom(name, _) => name.0.last()?.as_ident().map(fold),
        DataType::Array(
            ast::ArrayElemTypeDef::SquareBracket(element, _)
            | ast::ArrayElemTypeDef::AngleBracket(element)
            | ast::ArrayElemTypeDef::Parenthesis(element),
        ) => bare_name(element),
        _ => None,
    }
}
