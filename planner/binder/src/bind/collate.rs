//! When the [collation pass](collation_pass) runs over what is bound, and what the binder keeps of its results.

use catalog::{ColumnId, KeyCollation, TableDescriptor};
use collation_pass::{Row, Walk, undetermined};
use plan::{ColumnDefinition, Expr, Query, Statement};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult};
use types::{SqlType, collation::derivation::State};

use crate::bind::{Binder, standalone::row_scope};

/// What a statement's binder notes of collations.
#[derive(Debug, Default)]
pub(super) struct Collating {
    /// What is being bound will be lowered.
    inside: bool,
    /// It has a collation that is not a type's own.
    needed: bool,
    /// Why the statement cannot run.
    undetermined: Option<SqlError>,
    /// What the columns of the last query have, if anything but their types' own.
    columns: Vec<ColumnCollation>,
}

/// The collation of a query's column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ColumnCollation {
    /// That of its type, if that has any.
    Own,
    Named(String),
    /// Several have a claim.
    Undetermined,
}

impl Binder<'_> {
    /// Whether COLLATE has to stay in expressions for now.
    pub(super) fn keeps_collations(&self) -> bool {
        self.collations.inside
    }

    /// The query being bound has a collation that is not a type's own.
    pub(super) fn note_collation(&mut self) {
        self.collations.needed = true;
    }

    /// Whether what is being bound has such a collation so far.
    pub(super) fn has_collations(&self) -> bool {
        self.collations.needed
    }

    /// Leaves lowering to another binder, into whose statement this one's result goes.
    pub(super) fn collate_with(&mut self, outer: &Binder<'_>) {
        self.collations.inside = outer.collations.inside;
    }

    /// Why a statement cannot run: text has to be compared of which several collations have a claim.
    pub(super) fn undetermined_collation(&mut self) -> Option<SqlError> {
        self.collations.undetermined.take()
    }

    /// Binds a query, and lowers it unless it is a part of something.
    pub(super) fn with_collations(&mut self, bind: impl FnOnce(&mut Self) -> SqlResult<Query>) -> SqlResult<Query> {
        let (query, columns) = self.lowered(bind, |walk, query| {
            let columns = walk.query(query)?;
            Ok(columns
                .iter()
                .zip(&query.fields)
                .map(|(state, field)| of_column(state, &walk.of_type(field.sql_type)))
                .collect())
        })?;
        self.collations.columns = columns.unwrap_or_default();
        Ok(query)
    }

    /// The same for a statement.
    pub(super) fn collated_statement(
        &mut self,
        bind: impl FnOnce(&mut Self) -> SqlResult<Statement>,
    ) -> SqlResult<Statement> {
        Ok(self.lowered(bind, |walk, statement| walk.statement(statement))?.0)
    }

    /// Binds and lowers an expression that stands by itself.
    pub(super) fn collated_expr(
        &mut self,
        over: Over<'_>,
        bind: impl FnOnce(&mut Self) -> SqlResult<Expr>,
    ) -> SqlResult<Expr> {
        let around = std::mem::take(&mut self.collations);
        self.collations.needed = over.names_collation();
        let bound = self.lowered(bind, |walk, expr| walk.expr(expr, &over.row(walk)));
        let undetermined = std::mem::replace(&mut self.collations, around).undetermined;
        // Stored expressions may mix collations that all order by bytes.
        match undetermined.filter(|_| over.is_linguistic(self.resolver.catalog())) {
            Some(error) => Err(error),
            None => Ok(bound?.0),
        }
    }

    fn lowered<T, R>(
        &mut self,
        bind: impl FnOnce(&mut Self) -> SqlResult<T>,
        lower: impl FnOnce(&mut Walk<'_>, &mut T) -> SqlResult<R>,
    ) -> SqlResult<(T, Option<R>)> {
        if self.collations.inside || self.keeps_conversions {
            return Ok((bind(self)?, None));
        }
        let earlier_changes = self.changes.len();
        self.collations.inside = true;
        let bound = bind(self);
        self.collations.inside = false;
        let needed = std::mem::take(&mut self.collations.needed) || self.resolver.catalog().has_collations();
        let mut bound = bound?;
        if !needed {
            return Ok((bound, None));
        }
        let mut walk = Walk::new(self.resolver.catalog(), self.variables.map(|variables| variables as _));
        self.changes
            .iter_mut()
            .skip(earlier_changes)
            .try_for_each(|change| walk.change(change.at, &mut change.statement))?;
        let found = lower(&mut walk, &mut bound)?;
        self.collations.undetermined = self.collations.undetermined.take().or(walk.undetermined);
        Ok((bound, Some(found)))
    }

    /// Gives the columns of a new table the collations of the query that was bound last.
    pub(super) fn collate_columns(&mut self, columns: &mut [ColumnDefinition]) -> SqlResult<()> {
        for (column, found) in columns.iter_mut().zip(self.collations.columns.drain(..)) {
            column.tuning.collation = match found {
                ColumnCollation::Own => None,
                ColumnCollation::Named(name) => Some(name),
                ColumnCollation::Undetermined => {
                    let (name, of) = (&column.name, resolver::data_types::type_name(column.sql_type));
                    let message = format!("no collation was derived for column \"{name}\" with collatable type {of}");
                    return Err(undetermined(message));
                }
            };
        }
        Ok(())
    }

    /// The same for the columns of a view with these names.
    pub(super) fn view_collations(&mut self, names: &[String]) -> SqlResult<Vec<(ColumnId, String)>> {
        let mut collations = Vec::new();
        for ((number, name), found) in (1..).zip(names).zip(self.collations.columns.drain(..)) {
            match found {
                ColumnCollation::Own => {}
                ColumnCollation::Named(collation) => collations.push((ColumnId(number), collation)),
                ColumnCollation::Undetermined => {
                    let message = format!("could not determine which collation to use for view column \"{name}\"");
                    return Err(undetermined(message));
                }
            }
        }
        Ok(collations)
    }
}

fn of_column(state: &State, own: &State) -> ColumnCollation {
    match (own.name(), state.name()) {
        (None, _) => ColumnCollation::Own,
        (Some(_), None) => ColumnCollation::Undetermined,
        (Some(own), Some(name)) if own == name => ColumnCollation::Own,
        (Some(_), Some(name)) => ColumnCollation::Named(name.to_owned()),
    }
}

/// The row that an expression reads.
#[derive(Clone, Copy)]
pub(super) enum Over<'t> {
    Nothing,
    Table(&'t TableDescriptor),
    /// The value of a domain that names this collation.
    Value(&'t str),
}

impl<'t> Over<'t> {
    fn names(self) -> Vec<&'t str> {
        match self {
            Self::Nothing => Vec::new(),
            Self::Table(table) => {
                table.columns.iter().filter_map(|column| column.tuning.collation.as_deref()).collect()
            }
            Self::Value(name) => vec![name],
        }
    }

    fn names_collation(self) -> bool {
        !self.names().is_empty()
    }

    fn is_linguistic(self, catalog: &catalog::Catalog) -> bool {
        self.names().iter().any(|name| catalog.collator(name).is_some())
    }

    fn row(self, walk: &Walk<'_>) -> Row {
        match self {
            Self::Nothing => Row::new(),
            Self::Table(table) => walk.table(table),
            Self::Value(name) => vec![State::implicit(name)],
        }
    }
}

/// How a key of an index or a partitioning is ordered; `None` for by bytes. It is a column, or else an expression's text, and may
/// name a collation.
pub fn key_collation(
    table: &TableDescriptor,
    (column, expression): (Option<ColumnId>, Option<&str>),
    (sql_type, named): (SqlType, Option<&str>),
    context: &BindContext<'_>,
) -> SqlResult<Option<KeyCollation>> {
    let mut walk = Walk::new(context.catalog, None);
    let state = match (named, expression) {
        (Some(name), _) => State::explicit(name),
        (None, None) => State::named(column.and_then(|id| context.catalog.collation_of(table.column(id)?))),
        (None, Some(text)) => {
            let mut binder = Binder::new(context, text);
            (binder.collations.inside, binder.inlines) = (true, true);
            let mut expr = binder.expr(&parser::parse_expression(text)?, &row_scope(table, context))?;
            walk.expr(&mut expr, &walk.table(table))?
        }
    };
    if state.check().is_err() && Over::Table(table).is_linguistic(context.catalog) {
        return Err(undetermined("could not determine which collation to use for index expression"));
    }
    Ok(walk.collator(&state, sql_type, false)?.map(KeyCollation::from))
}
