//! The state of one pass over a statement, and what it asks the catalog.

use std::{collections::HashMap, rc::Rc};

use catalog::{Catalog, ColumnId, TableDescriptor};
use plan::Field;
use sql_error::{SqlError, SqlResult};
use types::{
    Oid, SqlType,
    collation::{Collator, DEFAULT, derivation::State, of_type},
};

use crate::undetermined;

/// The columns of a row.
pub type Row = Vec<State>;

/// Derives collations from the leaves up, and lowers each operation as it leaves it.
pub struct Walk<'a> {
    pub catalog: &'a Catalog,
    pub variables: Option<&'a dyn ParameterCollations>,
    /// The parameters of the locking subquery around the present place.
    pub parameters: Row,
    /// The rows that columns of outer rows are of, innermost last.
    pub rows: Vec<Rc<Row>>,
    /// Columns of WITH queries: a frame for each query around the present place.
    pub ctes: Vec<Vec<Row>>,
    /// What the changes in the statement's WITH return, by their positions there.
    pub changes: HashMap<usize, Row>,
    /// What can only fail when it runs.
    pub undetermined: Option<SqlError>,
}

impl<'a> Walk<'a> {
    pub fn new(catalog: &'a Catalog, variables: Option<&'a dyn ParameterCollations>) -> Self {
        let (parameters, rows, ctes, changes) = Default::default();
        Self { catalog, variables, parameters, rows, ctes, changes, undetermined: None }
    }

    /// What values of a type have if nothing else is said.
    pub fn of_type(&self, sql_type: SqlType) -> State {
        State::named(self.catalog.type_collation(sql_type))
    }

    /// The collation of a result whose operands have this one.
    pub fn result(&self, operands: State, sql_type: SqlType) -> State {
        let own = self.of_type(sql_type);
        let is_of_domain = own.name() != of_type(sql_type.oid) && !operands.is_explicit();
        if own.is_none() || operands.is_none() || is_of_domain { own } else { operands }
    }

    pub fn table(&self, table: &TableDescriptor) -> Row {
        table.columns.iter().map(|column| State::named(self.catalog.collation_of(column))).collect()
    }

    pub fn columns(&self, fields: &[Field]) -> Row {
        fields.iter().map(|field| self.column(field.origin, field.sql_type)).collect()
    }

    fn column(&self, (relation, number): (u32, u16), sql_type: SqlType) -> State {
        let named = self.catalog.column_collation(Oid(relation), ColumnId(number));
        named.map_or_else(|| self.of_type(sql_type), State::implicit)
    }

    /// The fields of a row value, as far as they are known.
    pub fn fields(&self, row: &State, of: Oid) -> Option<Vec<(State, SqlType)>> {
        let Some(relation) = of.row_relation() else { return row.fields().map(<[_]>::to_vec) };
        let types = self.catalog.row_fields(of)?.into_iter().map(|(_, sql_type)| sql_type);
        Some(match self.catalog.table(relation) {
            Some(table) => self.table(table).into_iter().zip(types).collect(),
            None => (1..).zip(types).map(|(number, of)| (self.column((relation.0, number), of), of)).collect(),
        })
    }

    /// How values are compared; `None` for by bytes. For `equality`, only a nondeterministic collation counts.
    ///
    /// # Errors
    /// 0A000 for rows whose fields differ in that.
    pub fn collator(&self, state: &State, sql_type: SqlType, equality: bool) -> SqlResult<Option<Collator<'a>>> {
        let mut found = Vec::new();
        self.add_collators(state, sql_type, &mut found);
        let mut found = found.into_iter().map(|collator| collator.filter(|own| !(equality && own.deterministic)));
        let first = found.next().flatten();
        if found.any(|other| other != first) {
            return Err(SqlError::unsupported("comparing whole rows whose fields have different collations")
                .with_hint("Compare the fields."));
        }
        Ok(first)
    }

    fn add_collators(&self, state: &State, sql_type: SqlType, found: &mut Vec<Option<Collator<'a>>>) {
        let of = sql_type.oid.element_type().unwrap_or(sql_type.oid);
        if !of.is_row() {
            return found
                .extend(state.name().filter(|_| of_type(of).is_some()).map(|name| self.catalog.collator(name)));
        }
        match self.fields(state, of) {
            Some(fields) => fields.iter().for_each(|(field, of)| self.add_collators(field, *of, found)),
            None => found.push(self.catalog.collator(DEFAULT)),
        }
    }

    /// Notes that text has to be compared whose collation nobody can tell.
    pub(crate) fn need(&mut self, state: &State, sql_type: SqlType, what: &str) {
        if state.name().is_none() && of_type(sql_type.oid).is_some() && self.undetermined.is_none() {
            let message = format!("could not determine which collation to use for {what}");
            self.undetermined = Some(undetermined(message));
        }
    }
}

/// Columns as whoever reads a query sees them.
pub(crate) fn seen(columns: &[State]) -> Row {
    columns.iter().map(State::seen).collect()
}

/// What a routine knows of the collations of its variables, which are a statement's parameters.
pub trait ParameterCollations {
    /// The collation of a variable, if its declaration or the routine's call gives one.
    fn collation(&self, _parameter: usize) -> Option<&str> {
        None
    }

    /// For a trigger's rows, which are records: the row type of the table, whose collations their fields have.
    fn row_type(&self, _parameter: usize) -> Option<Oid> {
        None
    }
}
