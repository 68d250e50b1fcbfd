//! PARTITION BY, and what it demands of the table's keys.

use std::sync::Arc;

use catalog::{
    ColumnId, Descriptor, IndexMethod, TableDescriptor,
    partition::{PartitionKey, PartitionStrategy, Partitioning, check_hashable},
};
use functions::builtin;
use plan::{PartitionBy, PartitionKeyDefinition};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use crate::Draft;

/// PostgreSQL's bound on the columns of a partition key.
const KEYS_MAX: usize = 32;

impl Draft {
    /// Makes a new table a partitioned one.
    pub(crate) fn set_partitioning(&self, table: &mut TableDescriptor, by: &PartitionBy) -> SqlResult<()> {
        if by.keys.len() > KEYS_MAX {
            let message = format!("cannot partition using more than {KEYS_MAX} columns");
            return Err(SqlError::new(SqlState::TooManyColumns, message));
        }
        let mut keys = Vec::with_capacity(by.keys.len());
        for (key, number) in by.keys.iter().zip(1..) {
            keys.push(self.partition_key(table, key, number, by.strategy)?);
        }
        table.family.partitioning = Some(Partitioning { strategy: by.strategy, keys });
        Ok(())
    }

    fn partition_key(
        &self,
        table: &TableDescriptor,
        key: &PartitionKeyDefinition,
        number: usize,
        strategy: PartitionStrategy,
    ) -> SqlResult<PartitionKey> {
        // The key may be of the table's own row type.
        let mut catalog = self.catalog.clone();
        catalog.put(Descriptor::Table(Arc::new(table.clone())));
        // What is called as the table is its row, unless a column has the name.
        let is_row = |name: &String| *name == table.name && table.position_by_name(name).is_none();
        let (column, expression, sql_type) = match key.column.as_ref().filter(|name| !is_row(name)) {
            Some(name) => {
                let column = key_column(table, name, key.position)?;
                (Some(column.id), None, column.sql_type)
            }
            None => {
                let context = resolver::BindContext { catalog: &catalog, eval: &self.eval };
                let sql_type = binder::check_partition_key(&key.expression, number, table, &context)?;
                (None, Some(key.expression.clone()), sql_type)
            }
        };
        check_collation(key, sql_type, &self.catalog)?;
        let context = resolver::BindContext { catalog: &catalog, eval: &self.eval };
        let order = binder::key_collation(
            table,
            (column, expression.as_deref()),
            (sql_type, key.collation.as_deref()),
            &context,
        )?;
        let of_column = column.and_then(|id| self.catalog.collator_of(table.column(id)?));
        if order.as_ref().is_some_and(|order| !order.deterministic) || of_column.is_some_and(|own| !own.deterministic) {
            return Err(SqlError::unsupported("a nondeterministic collation in a partition key"));
        }
        if order.is_some() && strategy == PartitionStrategy::Range {
            return Err(SqlError::unsupported("range partitioning in a linguistic collation")
                .with_hint("Give the key COLLATE \"C\"."));
        }
        match strategy {
            PartitionStrategy::Hash => check_hashable(sql_type)?,
            PartitionStrategy::List | PartitionStrategy::Range if key.class.is_none() => check_order(sql_type)?,
            PartitionStrategy::List | PartitionStrategy::Range => {}
        }
        let (class, hash) = match &key.class {
            Some(class) => self.partition_class(table, key, class, sql_type, strategy)?,
            None => (None, None),
        };
        let own = column.and_then(|id| table.column(id)?.tuning.collation.as_deref()).unwrap_or("default");
        let collation = key.collation.clone().filter(|collation| is_text(sql_type) && collation != own);
        Ok(PartitionKey { column, expression, sql_type, collation, class, hash })
    }

    /// 0A000 for a unique key of a partitioned table that would not keep equal rows in one partition.
    pub(crate) fn check_covers_partition_key(
        &self,
        table: &TableDescriptor,
        columns: &[ColumnId],
        what: &str,
    ) -> SqlResult<()> {
        let Some(partitioning) = &table.family.partitioning else { return Ok(()) };
        for key in &partitioning.keys {
            let Some(column) = key.column else {
                let message = format!("unsupported {what} constraint with partition key definition");
                let detail = format!("{what} constraints cannot be used when partition keys include expressions.");
                return Err(SqlError::new(SqlState::FeatureNotSupported, message).with_detail(detail));
            };
            if !columns.contains(&column) {
                let name = table.column(column).map_or("", |column| column.name.as_str());
                let message = "unique constraint on partitioned table must include all partitioning columns";
                let detail = format!(
                    "{what} constraint on table \"{}\" lacks column \"{name}\" which is part of the partition key.",
                    table.name
                );
                return Err(SqlError::new(SqlState::FeatureNotSupported, message).with_detail(detail));
            }
        }
        Ok(())
    }
}

fn key_column<'t>(table: &'t TableDescriptor, name: &str, position: u32) -> SqlResult<&'t catalog::ColumnDescriptor> {
    let Some(at) = table.position_by_name(name) else {
        let (state, message) = match crate::create_table::is_system_column(name) {
            true => {
                (SqlState::InvalidObjectDefinition, format!("cannot use system column \"{name}\" in partition key"))
            }
            false => (SqlState::UndefinedColumn, format!("column \"{name}\" named in partition key does not exist")),
        };
        return Err(SqlError::new(state, message).with_position(position));
    };
    let column = &table.columns[at];
    match column.generated {
        Some(_) => Err(binder::generated_key(name).with_position(position)),
        None => Ok(column),
    }
}

/// Types without an order cannot be in a key.
fn check_order(sql_type: SqlType) -> SqlResult<()> {
    if builtin::default_operator_class(IndexMethod::Btree, sql_type.oid).is_some() {
        return Ok(());
    }
    let name = types::type_names::format_type(SqlType::new(sql_type.oid));
    let message = format!("data type {name} has no default operator class for access method \"btree\"");
    Err(SqlError::new(SqlState::UndefinedObject, message).with_hint(
        "You must specify a btree operator class or define a default btree operator class for the data type.",
    ))
}

fn is_text(sql_type: SqlType) -> bool {
    matches!(sql_type.oid, Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR | Oid::NAME)
}

fn check_collation(key: &PartitionKeyDefinition, sql_type: SqlType, catalog: &catalog::Catalog) -> SqlResult<()> {
    let Some(collation) = &key.collation else { return Ok(()) };
    if !is_text(sql_type) {
        let name = sql_type.oid.type_info().map_or("unknown", |info| info.sql_name);
        let message = format!("collations are not supported by type {name}");
        return Err(SqlError::new(SqlState::DatatypeMismatch, message));
    }
    catalog.check_collation(collation)
}
