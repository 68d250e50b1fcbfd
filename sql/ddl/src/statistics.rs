//! CREATE, ALTER and DROP STATISTICS.

use std::sync::Arc;

use access::bind;
use catalog::{Descriptor, StatisticsDescriptor};
use plan::{QualifiedName, StatisticsChange};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use super::Draft;
use crate::Changes;

impl Changes<'_> {
    #[boxed::future]
    pub async fn statistics(&mut self, change: &StatisticsChange) -> SqlResult<()> {
        match change {
            StatisticsChange::Create { .. } => self.create_statistics(change).await,
            StatisticsChange::SetTarget { name, if_exists, target } => {
                let Some(found) = self.statistics_or_notice(name, *if_exists)? else { return Ok(()) };
                let changed = StatisticsDescriptor { target: *target, ..StatisticsDescriptor::clone(&found) };
                self.put(Descriptor::Statistics(Arc::new(changed)))
            }
            StatisticsChange::Rename { name, new_name } => {
                let found = self.draft.find_statistics(name)?;
                if self.draft.statistics_named(found.schema, new_name).is_some() {
                    return Err(taken(new_name));
                }
                let renamed = StatisticsDescriptor { name: new_name.clone(), ..StatisticsDescriptor::clone(&found) };
                self.put(Descriptor::Statistics(Arc::new(renamed)))
            }
            StatisticsChange::SetSchema { name, schema } => {
                let (found, schema) =
                    (self.draft.find_statistics(name)?, self.draft.destination(schema, &name.name)?.oid);
                if schema != found.schema && self.draft.statistics_named(schema, &found.name).is_some() {
                    return Err(taken(&found.name));
                }
                self.put(Descriptor::Statistics(Arc::new(StatisticsDescriptor {
                    schema,
                    ..StatisticsDescriptor::clone(&found)
                })))
            }
            StatisticsChange::Drop { names, if_exists } => {
                for name in names {
                    if let Some(found) = self.statistics_or_notice(name, *if_exists)? {
                        self.remove(found.oid);
                    }
                }
                Ok(())
            }
        }
    }

    async fn create_statistics(&mut self, change: &StatisticsChange) -> SqlResult<()> {
        let StatisticsChange::Create { name, if_not_exists, kinds, columns, expressions, table } = change else {
            return Ok(());
        };
        let schema = self.draft.permanent_schema(&name.schema, &name.name)?.oid;
        if self.draft.statistics_named(schema, &name.name).is_some() {
            let (word, state) = ("statistics object", SqlState::DuplicateObject);
            return self.exists_already(word, &name.name, state, *if_not_exists);
        }
        let Some(table) = self.draft.find_table(table, false)? else { return Ok(()) };
        let column = |name: &String| match table.position_by_name(name) {
            Some(at) if !table.columns[at].sql_type.oid.has_order() => {
                let of = types::type_names::format_type(table.columns[at].sql_type);
                let message = format!(
                    "column \"{name}\" cannot be used in statistics because its type {of} \
                     has no default btree operator class"
                );
                Err(SqlError::new(SqlState::FeatureNotSupported, message))
            }
            Some(at) => Ok(table.columns[at].id),
            None => Err(SqlError::new(SqlState::UndefinedColumn, format!("column \"{name}\" does not exist"))),
        };
        let parts =
            crate::names::join_columns(columns.iter().map(String::as_str).chain(expressions.iter().map(|_| "expr")));
        let name = match name.name.as_str() {
            "" => crate::names::choose(&table.name, Some(&parts), "stat", |name| {
                self.draft.statistics_named(schema, name).is_some()
            }),
            given => given.to_owned(),
        };
        let columns = columns.iter().map(column).collect::<SqlResult<_>>()?;
        for text in expressions {
            let value = (text.as_str(), SqlType::new(Oid::INVALID));
            bind::check_row_expression(&self.draft.catalog, &self.draft.eval, &table, value, binder::RowUse::IndexKey)?;
        }
        let statistics = StatisticsDescriptor {
            oid: self.new_oid().await?,
            schema,
            name,
            owner: self.draft.actor.role,
            table: table.oid,
            columns,
            expressions: expressions.clone(),
            kinds: kinds.clone(),
            target: -1,
        };
        self.put(Descriptor::Statistics(Arc::new(statistics)))
    }

    fn statistics_or_notice(
        &mut self,
        name: &QualifiedName,
        if_exists: bool,
    ) -> SqlResult<Option<Arc<StatisticsDescriptor>>> {
        match self.draft.find_statistics(name) {
            Ok(found) => Ok(Some(found)),
            Err(error) if if_exists => {
                self.notice(format!("{}, skipping", error.message()));
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

impl Draft {
    fn statistics_named(&self, schema: Oid, name: &str) -> Option<Arc<StatisticsDescriptor>> {
        self.catalog.objects().find_map(|object| match object {
            Descriptor::Statistics(found) if found.schema == schema && found.name == name => Some(Arc::clone(found)),
            _ => None,
        })
    }

    /// The statistics of this name, or 42704.
    pub(crate) fn find_statistics(&self, name: &QualifiedName) -> SqlResult<Arc<StatisticsDescriptor>> {
        let schema = self.catalog.schema(&name.schema).map(|schema| schema.oid);
        schema.and_then(|schema| self.statistics_named(schema, &name.name)).ok_or_else(|| {
            let message = format!("statistics object \"{}\" does not exist", name.name);
            SqlError::new(SqlState::UndefinedObject, message)
        })
    }
}

fn taken(name: &str) -> SqlError {
    SqlError::new(SqlState::DuplicateObject, format!("statistics object \"{name}\" already exists"))
}
