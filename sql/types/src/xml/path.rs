//! XPath: what a path finds in a document.

use sql_error::{SqlError, SqlResult, SqlState};
use sxd_xpath::{Context, Factory, Value, XPath};

use super::{polling, read::continues_name, tree::with_tree, write};
use crate::interrupt::{self, Polled};

/// Prefixes that a path may use, and what they stand for.
pub type Namespaces<'a> = [(&'a str, &'a str)];

/// Signs and spaces in a path. Each may be an operator, and operators within each other take stack.
const SIGNS_MAX: usize = 1_000;

/// Everything that a path finds, each as a value of type `xml`; a number, truth or text is one.
pub fn find(path: &str, document: &str, namespaces: &Namespaces<'_>) -> SqlResult<Vec<String>> {
    let path = compile(path, namespaces)?;
    with_tree(document, |document| {
        let context = context(namespaces);
        let found = path.evaluate(&context, document.root()).map_err(|error| failed(&error))?;
        Ok(match found {
            Value::Nodeset(nodes) => nodes.document_order().into_iter().polled().map(write::node).collect(),
            scalar => vec![write::escape(&scalar.string())],
        })
    })
}

/// Whether a path finds anything.
pub fn exists(path: &str, document: &str, namespaces: &Namespaces<'_>) -> SqlResult<bool> {
    find(path, document, namespaces).map(|found| !found.is_empty())
}

/// What the prefix `xml` always stands for.
pub(super) const XML: (&str, &str) = ("xml", "http://www.w3.org/XML/1998/namespace");

pub(super) fn compile(path: &str, namespaces: &Namespaces<'_>) -> SqlResult<XPath> {
    if path.is_empty() {
        return Err(SqlError::new(SqlState::DataException, "empty XPath expression"));
    }
    if path.chars().polled().filter(|c| !c.is_alphanumeric()).count() > SIGNS_MAX {
        return Err(SqlError::new(SqlState::StatementTooComplex, "XPath expression is too complex"));
    }
    let invalid = |detail: String| SqlError::internal("invalid XPath expression").with_detail(detail);
    // The library takes it for granted that prefixes are known.
    let is_known = |prefix: &&str| namespaces.iter().chain([&XML]).any(|(known, _)| known == prefix);
    if let Some(prefix) = prefixes(path).find(|prefix| !is_known(prefix)) {
        return Err(invalid(format!("Undefined namespace prefix: {prefix}")));
    }
    let build = |path: &str| {
        // The library's parser has no checkpoints.
        interrupt::check_now()?;
        let built = Factory::new().build(path).map_err(|error| invalid(error.to_string()))?;
        built.ok_or_else(|| invalid("It is empty.".to_owned()))
    };
    // Errors speak of the path as it was written.
    build(path)?;
    build(&polling::rewritten(path))
}

/// Prefixes of names in a path: what stands before a single colon outside of quotes.
fn prefixes(path: &str) -> impl Iterator<Item = &str> {
    let mut quote = None;
    path.char_indices().polled().filter_map(move |(at, c)| {
        match (quote, c) {
            (None, '"' | '\'') => quote = Some(c),
            (Some(open), _) if open == c => quote = None,
            _ => {}
        }
        let (before, after) = (&path[..at], &path[at + c.len_utf8()..]);
        if quote.is_some() || c != ':' || before.ends_with(':') || after.starts_with(':') {
            return None;
        }
        let start = before.rfind(|c| c == ':' || !continues_name(c)).map_or(0, |at| at + 1);
        before.get(start..).or(Some(""))
    })
}

pub(super) fn context<'d>(namespaces: &Namespaces<'_>) -> Context<'d> {
    let mut context = Context::new();
    polling::register(&mut context);
    for (prefix, uri) in namespaces.iter().chain([&XML]) {
        context.set_namespace(prefix, uri);
    }
    context
}

pub(super) fn failed(error: &impl ToString) -> SqlError {
    SqlError::internal("could not create XPath object").with_detail(error.to_string())
}
