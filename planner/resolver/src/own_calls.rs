//! Functions of the catalog in the texts that it keeps. Their names get the schemas that they were found in, so that a text means the
//! same whatever search path it is read with.

use std::ops::{ControlFlow, Range};

use functions::{is_aggregate, is_scalar, is_set_returning, is_window};
use parser::{
    Positions,
    edits::Edits,
    fold,
    visit::{Visit, Visitor, change_expressions},
};
use sql_error::SqlResult;
use sqlparser::ast::{self, Spanned};
use types::{Oid, quote::quote_identifier};

use crate::{Resolver, Syntax, names::Name};

/// The name of a function as a text calls it.
struct Called {
    schema: Option<String>,
    name: String,
    /// Where it stands, with its schema.
    place: Range<usize>,
}

impl Resolver<'_> {
    /// A text with the schemas of its functions.
    pub(crate) fn with_homes(&self, text: String, syntax: Syntax) -> String {
        // What is kept has been read before.
        let Ok(called) = called(&text, syntax) else { return text };
        let mut text = text;
        for call in called.iter().rev().filter(|call| call.schema.is_none()) {
            if let Some(home) = self.home_of(&call.name) {
                text.insert_str(call.place.start, &format!("{}.", quote_identifier(&home)));
            }
        }
        text
    }

    /// Notes what a call has meant, for names of which the text alone does not tell that.
    pub fn note_own_call(&mut self, name: &Name, home: Oid) {
        // The places in a view that the text reads are those of another text.
        if name.schema.is_none() && is_built_in(&name.name) && self.stored.is_none() {
            self.own_calls.push((name.span, home));
        }
    }

    /// Names the schemas of these functions in an expression that has been bound.
    pub(crate) fn name_homes(&self, tree: &mut ast::Expr) {
        change_expressions(tree, |expr| {
            if let ast::Expr::Function(call) = expr
                && call.name.0.len() == 1
            {
                let place = call.name.span();
                let known = self.own_calls.iter().find(|(known, _)| *known == place);
                let home = known.map(|(_, home)| ast::Ident::with_quote('"', self.schema_name(*home)));
                call.name.0.splice(..0, home.map(ast::ObjectNamePart::Identifier));
            }
        });
    }

    /// The same in the text that has been bound.
    pub fn qualify_own_calls(&self, edits: &mut Edits<'_>) {
        for (place, home) in &self.own_calls {
            edits.prefix(*place, &format!("{}.", quote_identifier(&self.schema_name(*home))));
        }
    }

    /// The schema of the functions of a name, if all that it can mean are there.
    fn home_of(&self, name: &str) -> Option<String> {
        let found = self.routines_of(None, name);
        let home = found.first()?.schema;
        let is_only = found.iter().all(|routine| routine.schema == home && !routine.is_built_in());
        (is_only && !is_built_in(name)).then(|| self.schema_name(home))
    }
}

fn is_built_in(name: &str) -> bool {
    (is_scalar(name) || is_aggregate(name) || is_set_returning(name) || is_window(name)) && !functions::is_newer(name)
}

/// A text of the catalog after functions have got other names; `None` if it calls none of them, or cannot be read. `moved` is told
/// the schema and the name of each call, and answers the new ones.
pub fn move_calls(
    text: &str,
    syntax: Syntax,
    moved: impl Fn(Option<&str>, &str) -> Option<(String, String)>,
) -> Option<String> {
    let mut edited = text.to_owned();
    for call in called(text, syntax).ok()?.into_iter().rev() {
        if let Some((schema, name)) = moved(call.schema.as_deref(), &call.name) {
            edited.replace_range(call.place, &format!("{}.{}", quote_identifier(&schema), quote_identifier(&name)));
        }
    }
    (edited != text).then_some(edited)
}

/// The functions that a text calls, in the order of their places.
fn called(text: &str, syntax: Syntax) -> SqlResult<Vec<Called>> {
    let mut names = Names(Vec::new());
    let _never = syntax.parse(text)?.visit(&mut names);
    let positions = Positions::new(text);
    let mut called: Vec<Called> = names.0.iter().filter_map(|name| read(name, &positions)).collect();
    called.sort_by_key(|call| call.place.start);
    called.dedup_by_key(|call| call.place.start);
    Ok(called)
}

fn read(name: &ast::ObjectName, positions: &Positions<'_>) -> Option<Called> {
    let parts: Vec<&ast::Ident> = name.0.iter().map(ast::ObjectNamePart::as_ident).collect::<Option<_>>()?;
    let (schema, last) = match parts.as_slice() {
        [name] => (None, name),
        [schema, name] => (Some(fold(schema)), name),
        _ => return None,
    };
    let span = name.span();
    let place = positions.offset(span.start)..positions.offset(span.end);
    let name = fold(last);
    // Some calls have a syntax of their own, without the name.
    let written = positions.text().get(place.clone())?;
    let is_there = written.trim_end_matches('"').to_lowercase().ends_with(&name.to_lowercase());
    is_there.then_some(Called { schema, name, place })
}

/// Names of functions in expressions and in FROM.
struct Names(Vec<ast::ObjectName>);

impl Visitor for Names {
    fn pre_visit_expr(&mut self, expr: &ast::Expr) -> ControlFlow<()> {
        if let ast::Expr::Function(call) = expr {
            self.0.push(call.name.clone());
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &ast::TableFactor) -> ControlFlow<()> {
        if let ast::TableFactor::Table { name, args: Some(_), .. } | ast::TableFactor::Function { name, .. } = factor {
            self.0.push(name.clone());
        }
        ControlFlow::Continue(())
    }
}
