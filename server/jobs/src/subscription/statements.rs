//! The SQL that applies one change of a row.

use catalog::{ColumnDescriptor, Identity, TableDescriptor};
use replication::pgoutput::{OldRow, Relation, Value};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, quote::quote_identifier};

/// A statement, with the type and the text of each parameter.
#[derive(Default)]
pub(super) struct Statement<'v> {
    pub(super) text: String,
    pub(super) parameters: Vec<(Oid, Option<&'v str>)>,
}

impl<'v> Statement<'v> {
    fn parameter(&mut self, column: &ColumnDescriptor, value: &'v Value) -> String {
        self.parameters.push((column.sql_type.oid, if let Value::Text(text) = value { Some(text) } else { None }));
        format!("${}", self.parameters.len())
    }
}

/// A table of the publisher with the one here that has its name.
pub(super) struct Target<'t> {
    relation: &'t Relation,
    table: &'t TableDescriptor,
    /// For each of the publisher's columns.
    columns: Vec<&'t ColumnDescriptor>,
    /// As SQL.
    pub(super) name: String,
}

fn listed(items: impl Iterator<Item = String>, separator: &str) -> String {
    items.collect::<Vec<_>>().join(separator)
}

impl<'t> Target<'t> {
    pub(super) fn new(relation: &'t Relation, table: &'t TableDescriptor) -> SqlResult<Self> {
        let name = format!("{}.{}", quote_identifier(&relation.schema), quote_identifier(&relation.name));
        let local = |remote: &str| {
            let message =
                || format!("logical replication target relation {name} is missing replicated column \"{remote}\"");
            let found = table.columns.iter().find(|column| column.name == remote);
            found.ok_or_else(|| SqlError::new(SqlState::ObjectNotInPrerequisiteState, message()))
        };
        let columns = relation.columns.iter().map(|column| local(&column.name)).collect::<SqlResult<_>>()?;
        Ok(Self { relation, table, columns, name })
    }

    /// Without the tables that inherit from it, which the publisher sends apart.
    pub(super) fn only(&self) -> String {
        format!("{}{}", if self.table.family.is_partitioned() { "" } else { "ONLY " }, self.name)
    }

    fn paired<'v>(
        &self,
        values: &'v [Value],
    ) -> SqlResult<impl Iterator<Item = (usize, &'t ColumnDescriptor, &'v Value)>> {
        if values.len() != self.columns.len() {
            return Err(SqlError::new(
                SqlState::ProtocolViolation,
                "a replicated row has another number of columns than its table",
            ));
        }
        Ok(self.columns.iter().zip(values).enumerate().map(|(at, (column, value))| (at, *column, value)))
    }

    fn names(&self) -> String {
        listed(self.columns.iter().map(|column| quote_identifier(&column.name).into_owned()), ", ")
    }

    pub(super) fn insert<'v>(&self, new: &'v [Value]) -> SqlResult<Statement<'v>> {
        let mut statement = Statement::default();
        let values = listed(self.paired(new)?.map(|(_, column, value)| statement.parameter(column, value)), ", ");
        statement.text = match values.is_empty() {
            true => format!("INSERT INTO {} DEFAULT VALUES", self.name),
            false => format!("INSERT INTO {} ({}) OVERRIDING SYSTEM VALUE VALUES ({values})", self.name, self.names()),
        };
        Ok(statement)
    }

    pub(super) fn delete<'v>(&self, old: &'v OldRow) -> SqlResult<Statement<'v>> {
        let mut statement = Statement::default();
        let condition = self.condition(&old.values, &mut statement)?;
        statement.text = format!("DELETE FROM {} WHERE {condition}", self.only());
        Ok(statement)
    }

    /// `None` if no value changes.
    pub(super) fn update<'v>(&self, old: Option<&'v OldRow>, new: &'v [Value]) -> SqlResult<Option<Statement<'v>>> {
        let mut statement = Statement::default();
        let former = old.map_or(new, |old| &old.values);
        let condition = self.condition(former, &mut statement)?;
        let stays = |at: usize, value: &Value| {
            *value == Value::Unchanged || (self.relation.columns[at].is_key && former[at] == *value)
        };
        let assigned: Vec<_> = self.paired(new)?.filter(|(at, _, value)| !stays(*at, value)).collect();
        if assigned.is_empty() {
            return Ok(None);
        }
        statement.text = if assigned.iter().all(|(_, column, _)| column.identity != Some(Identity::Always)) {
            let assign = |(_, column, value): (_, &ColumnDescriptor, _)| {
                format!("{} = {}", quote_identifier(&column.name), statement.parameter(column, value))
            };
            format!("UPDATE {} SET {} WHERE {condition}", self.only(), listed(assigned.into_iter().map(assign), ", "))
        } else {
            // Only INSERT can override such a column.
            let value = |(_, column, value): (_, &ColumnDescriptor, &'v Value)| match value {
                Value::Unchanged => quote_identifier(&column.name).into_owned(),
                value => statement.parameter(column, value),
            };
            let (values, only) = (listed(self.paired(new)?.map(value), ", "), self.only());
            let insert = format!(
                "INSERT INTO {} ({}) OVERRIDING SYSTEM VALUE SELECT {values} FROM former",
                self.name,
                self.names()
            );
            format!("WITH former AS (DELETE FROM {only} WHERE {condition} RETURNING *) {insert}")
        };
        Ok(Some(statement))
    }

    /// Finds the one row with these values in its replica identity.
    fn condition<'v>(&self, values: &'v [Value], statement: &mut Statement<'v>) -> SqlResult<String> {
        let mut keys: Vec<_> = self
            .paired(values)?
            .filter(|(at, _, value)| self.relation.columns[*at].is_key && **value != Value::Unchanged)
            .collect();
        let own = self.table.identity_index().map(|index| &index.columns[..]);
        let own = own.filter(|own| own.iter().all(|key| keys.iter().any(|(_, column, _)| column.id == key.column)));
        keys.retain(|(_, column, _)| own.is_none_or(|own| own.iter().any(|key| key.column == column.id)));
        let equal = |(_, column, value): (_, &ColumnDescriptor, &'v Value)| {
            let name = quote_identifier(&column.name);
            match value {
                Value::Null => format!("{name}::text IS NULL"),
                // The operators of other types are missing, lenient, or not on the search path.
                _ if own.is_none()
                    && (!column.sql_type.oid.has_equality() || column.sql_type.oid.is_user_defined()) =>
                {
                    format!("{name}::text = {}::text", statement.parameter(column, value))
                }
                _ => format!("{name} = {}", statement.parameter(column, value)),
            }
        };
        let condition = listed(keys.into_iter().map(equal), " AND ");
        if condition.is_empty() {
            let message = format!("the publisher has sent no replica identity for {}", self.name);
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        }
        Ok(match own {
            Some(_) => condition,
            None => {
                format!("(tableoid, ctid) = (SELECT tableoid, ctid FROM {} WHERE {condition} LIMIT 1)", self.only())
            }
        })
    }
}
