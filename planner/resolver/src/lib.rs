//! Resolves the names of relations, types, functions and other objects against a catalog snapshot.
//!
//! Pure, as is the binder, which calls it. It binds no expression and has no scope, so nothing in it can recurse into a statement.

pub mod data_types;
pub mod ddl;
mod extensions;
pub mod names;
pub mod output_names;
mod own_calls;
mod qualify;
mod routines;
mod stored_text;
pub mod user_types;

use std::sync::Arc;

use catalog::{Catalog, ViewDescriptor};
pub use ddl::indexes::check_index_options;
use functions::EvalContext;
pub use own_calls::move_calls;
use parser::Positions;
pub use routines::{VariableType, column_type, declared_type, relation_columns, row_type};
use sql_error::SqlError;
use sqlparser::tokenizer::Span;
pub use stored_text::{Syntax, Tree, stored_statements};
use types::Oid;
pub use user_types::{names_type, rename_label};

/// What statements are bound against.
#[derive(Clone, Copy)]
pub struct BindContext<'a> {
    /// The catalog as the statement sees it.
    pub catalog: &'a Catalog,
    /// Search path, role, database, time zone and formats.
    pub eval: &'a EvalContext,
}

/// Resolves the names in one text.
pub struct Resolver<'a> {
    pub context: &'a BindContext<'a>,
    /// The whole query string, for positions of errors.
    pub source: &'a str,
    /// The view whose query is being bound: names in it mean what they meant when it was made.
    pub stored: Option<Arc<ViewDescriptor>>,
    /// What is bound right now was resolved when it was made: nobody is asked for privileges on schemas again.
    pub resolved: bool,
    /// Where functions of the catalog are called by the bare name of a built-in one, and their schemas.
    own_calls: Vec<(Span, Oid)>,
}

impl<'a> Resolver<'a> {
    /// For a text outside of any view.
    pub fn new(context: &'a BindContext<'a>, source: &'a str) -> Self {
        Self { context, source, stored: None, resolved: false, own_calls: Vec::new() }
    }

    pub fn catalog(&self) -> &'a Catalog {
        self.context.catalog
    }

    pub fn eval_context(&self) -> &'a EvalContext {
        self.context.eval
    }

    /// The error, with the position of what it is about.
    pub fn at(&self, span: Span, error: SqlError) -> SqlError {
        if span == Span::empty() || error.fields().position.is_some() {
            return error;
        }
        error.with_position(Positions::new(self.source).of(span.start))
    }
}
