//! Texts that the catalog keeps: how they are parsed, and the relations that their `regclass` literals name.
//!
//! Such a literal is stored with its schema, and rewritten when its relation gets another name. What a text reads and writes is
//! recorded beside it instead ([`catalog::QueryNames`]).

use std::ops::ControlFlow;

use catalog::Catalog;
use parser::{
    Command, Parsed,
    edits::Edits,
    fold,
    visit::{Visit, Visitor, visit_expressions},
};
use sql_error::SqlResult;
use sqlparser::{
    ast::{self, DataType},
    tokenizer::Span,
};
use types::{
    Oid,
    quote::{quote_identifier, quote_literal},
};

use crate::{
    Resolver,
    names::{Relation, split_name},
};

/// The grammar of a stored text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    Expression,
    Query,
    /// The action of a rule, or a body that begins with RETURN or BEGIN ATOMIC.
    Statements,
}

/// A parsed text. Its spans are places in that text.
pub enum Tree {
    Expression(Box<ast::Expr>),
    Query(Box<ast::Query>),
    Statements(Vec<Parsed>),
}

impl Syntax {
    pub fn parse(self, text: &str) -> SqlResult<Tree> {
        Ok(match self {
            Self::Expression => Tree::Expression(Box::new(parser::parse_expression(text)?)),
            Self::Query => Tree::Query(parser::parse_query(text)?),
            Self::Statements => Tree::Statements(stored_statements(text)?),
        })
    }
}

impl Tree {
    /// Its queries and changes of data, if it consists of statements.
    pub fn statements(&self) -> impl Iterator<Item = &ast::Statement> {
        let all = if let Self::Statements(all) = self { all.as_slice() } else { &[] };
        all.iter().filter_map(|parsed| if let Command::Sql(tree) = parsed.command() { Some(&**tree) } else { None })
    }
}

impl Visit for Tree {
    fn visit(&self, visitor: &mut dyn Visitor) -> ControlFlow<()> {
        match self {
            Self::Expression(tree) => tree.visit(visitor),
            Self::Query(tree) => tree.visit(visitor),
            Self::Statements(_) => self.statements().try_for_each(|tree| tree.visit(visitor)),
        }
    }
}

/// Parses [`Syntax::Statements`]. The words around a body give way to as many characters, so that all places stay.
pub fn stored_statements(text: &str) -> SqlResult<Vec<Parsed>> {
    const ATOMIC: &str = "BEGIN ATOMIC";
    if let Some(expression) = text.strip_prefix("RETURN ") {
        return parser::parse(&format!("SELECT {expression}"));
    }
    match text.strip_prefix(ATOMIC).and_then(|rest| rest.trim_end().strip_suffix("END")) {
        Some(inside) => parser::parse(&(" ".repeat(ATOMIC.len()) + inside)),
        None => parser::parse(text),
    }
}

impl Resolver<'_> {
    /// The relations that the `regclass` literals of a text name, with the place of each literal.
    pub fn relation_literals(&self, tree: &impl Visit) -> Vec<(Span, Oid)> {
        let mut found = Vec::new();
        let _ = visit_expressions(tree, |expr| {
            found.extend(regclass_literal(expr).and_then(|value| Some((value.span, self.named_by(value)?))));
            ControlFlow::<()>::Continue(())
        });
        found
    }

    fn named_by(&self, literal: &ast::ValueWithSpan) -> Option<Oid> {
        let ast::Value::SingleQuotedString(text) = &literal.value else { return None };
        let name = self.name_of_parts(split_name(text).ok()?, Span::empty()).ok()?;
        match self.find_relation(&name)? {
            Relation::Object(object) => Some(object.oid()),
            Relation::Virtual(_) => None,
        }
    }

    /// Has each of these literals give its relation's schema and name.
    pub(crate) fn pin_relation_literals(&self, tree: &impl Visit, edits: &mut Edits<'_>) {
        for (place, relation) in self.relation_literals(tree) {
            full_name(self.catalog(), relation).into_iter().for_each(|name| edits.replace(place, quote_literal(&name)));
        }
    }

    /// A text whose literals name in a later catalog what they name in this one; `None` if it can stay as it is.
    pub fn follow_relation_literals(&self, text: &str, syntax: Syntax, later: &Catalog) -> Option<String> {
        let mut edits = Edits::new(text);
        for (place, relation) in self.relation_literals(&syntax.parse(text).ok()?) {
            let moved =
                full_name(later, relation).filter(|name| full_name(self.catalog(), relation).as_ref() != Some(name));
            moved.into_iter().for_each(|name| edits.replace(place, quote_literal(&name)));
        }
        Some(edits.finish()).filter(|edited| edited != text)
    }
}

fn full_name(catalog: &Catalog, relation: Oid) -> Option<String> {
    let (schema, name) = catalog.get(relation)?.relation_name()?;
    Some(format!("{}.{}", quote_identifier(catalog.schema_name(schema)?), quote_identifier(name)))
}

/// The literal that an expression converts to `regclass`, by a cast or as the sequence of a function.
fn regclass_literal(expr: &ast::Expr) -> Option<&ast::ValueWithSpan> {
    let operand = match expr {
        ast::Expr::TypedString(ast::TypedString { data_type: DataType::Regclass, value, .. }) => return Some(value),
        ast::Expr::Cast { expr, data_type: DataType::Regclass, .. } => &**expr,
        ast::Expr::Function(ast::Function { name, args: ast::FunctionArguments::List(list), .. }) => {
            let takes_sequence = matches!(fold(name.0.last()?.as_ident()?).as_str(), "nextval" | "currval" | "setval");
            match list.args.first()? {
                ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(first)) if takes_sequence => first,
                _ => return None,
            }
        }
        _ => return None,
    };
    if let ast::Expr::Value(value) = operand { Some(value) } else { None }
}
