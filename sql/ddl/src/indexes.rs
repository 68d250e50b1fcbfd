//! CREATE INDEX, and filling an index from rows that exist.

use access::{
    bind, eval,
    progress::Command,
    rows::{Filling, IndexPlan, PartDecoder, TableScanner, duplicated, yield_point},
    statistics::RowCount,
};
use catalog::{
    ColumnId, IndexColumn, IndexDescriptor, IndexExpression, IndexId, IndexMethod, IndexState, TableDescriptor,
    attribute_names,
};
use functions::{Extensions, builtin};
use plan::{CreateIndex, Ddl, IndexKey, IndexedValue};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use super::Draft;
use crate::{
    Changes,
    backfill::{Backfill, Work, are_portable},
    codebooks::{self, Sample},
    index_numbers,
    lookup::Found,
    names,
    online_index::Build,
    rewrite::Change,
    unique_keys::Seen,
};

/// PostgreSQL's bound on the columns of an index.
const INDEX_COLUMNS_MAX: usize = 32;

impl Changes<'_> {
    /// CREATE INDEX.
    pub(crate) async fn create_index(&mut self, definition: &CreateIndex) -> SqlResult<()> {
        let Some((mut table, id)) = self.with_new_index(definition).await? else { return Ok(()) };
        self.build_index(&mut table, id).await?;
        let oid = table.oid;
        self.put_table(table)?;
        self.spread_index(oid, id, definition.only).await
    }

    /// The first step of CREATE INDEX CONCURRENTLY; answers what is left to be built.
    #[boxed::future]
    pub async fn create_unfilled_index(&mut self, ddl: &Ddl, definition: &CreateIndex) -> SqlResult<Option<Build>> {
        self.draft.authorize(ddl)?;
        let Some((mut table, _)) = self.with_new_index(definition).await? else { return Ok(None) };
        let (database, oid) = (self.draft.actor.database, table.oid);
        let build = table.indexes.last_mut().filter(|index| index.is_stored()).map(|index| {
            index.state = IndexState::Building;
            Build { database, table: oid, index: index.oid }
        });
        build.iter().for_each(|build| build.announce(self));
        self.put_table(table)?;
        Ok(build)
    }

    /// The table, which is locked now, with the index as its last one; `None` if there is nothing to do.
    async fn with_new_index(&mut self, definition: &CreateIndex) -> SqlResult<Option<(TableDescriptor, IndexId)>> {
        if let Some(found) = self.draft.find_relation(&definition.table)
            && !matches!(found, Found::Table(_))
        {
            let message = format!("cannot create index on relation \"{}\"", definition.table.name);
            return Err(SqlError::new(SqlState::WrongObjectType, message).with_detail(match found {
                Found::View(_) => "This operation is not supported for views.",
                Found::Sequence(_) => "This operation is not supported for sequences.",
                Found::Table(_) | Found::Index(..) => "This operation is not supported for indexes.",
            }));
        }
        let Some(table) = self.draft.find_table(&definition.table, false)? else { return Ok(None) };
        if let Some(name) = &definition.name
            && self.draft.relation_exists(table.schema, name)
        {
            self.exists_already("relation", name, SqlState::DuplicateTable, definition.if_not_exists)?;
            return Ok(None);
        }
        if definition.concurrently && table.family.is_partitioned() {
            let message = format!("cannot create index on partitioned table \"{}\" concurrently", table.name);
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        match table.family.is_partitioned() && !definition.only {
            true => self.check_none_waiting(&table, "CREATE INDEX")?,
            false => self.check_not_waiting(&table, "CREATE INDEX")?,
        }
        self.lock_table(&table).await?;
        let mut table = TableDescriptor::clone(&table);
        let CreateIndex { method, keys, .. } = definition;
        if method.is_of_vectors() && keys.len() > 1 {
            self.store
                .client()
                .require_version(proto::ClusterVersion::MORE_VECTOR_INDEXES, "a vector index of several keys")?;
        }
        let columns = keys
            .iter()
            .enumerate()
            .map(|(at, key)| self.draft.index_column(&table, method.of_key(at, keys.len()), key));
        let columns = columns.collect::<SqlResult<_>>()?;
        let mut index = self.draft.collated(&table, self.draft.index_of_definition(&table, definition, columns)?)?;
        if index.unique {
            let ids: Vec<_> = index.columns.iter().map(|column| column.column).collect();
            self.draft.check_covers_partition_key(&table, &ids, "UNIQUE")?;
        }
        index.name = match &definition.name {
            Some(name) => name.clone(),
            None => {
                let joined = names::join_columns(attribute_names(&table, &index).iter().map(String::as_str));
                self.draft.choose_relation_name(table.schema, &table.name, Some(&joined), "idx")
            }
        };
        (index.oid, index.id) = index_numbers::allocate(self.store, &mut table).await?;
        index.inverted = self.is_inverted(&table, &index);
        index.codebook = codebooks::untrained(self.store.client(), &table, &index);
        index.colocated = self.colocates_indexes(&table);
        self.warn_if_unusable(&table, &index);
        let id = index.id;
        table.indexes.push(index);
        Ok(Some((table, id)))
    }

    /// Writes an entry for every row of a table that nobody else can write, and updates the table's row count.
    pub(crate) async fn build_index(&mut self, table: &mut TableDescriptor, id: IndexId) -> SqlResult<()> {
        if let Some(at) = table.indexes.iter().position(|index| index.id == id && index.codebook.is_some()) {
            let owner = self.draft.as_owner(table)?;
            let sample =
                Sample::read(self.env, self.txn.kv, (&self.draft.catalog, &owner.eval), (table, &table.indexes[at]))
                    .await?;
            table.indexes[at].codebook = Some(sample.train().await?);
        }
        if let Some(count) = self.write_entries(table, id).await? {
            count.store_unless_new(table, &self.draft.eval);
        }
        Ok(())
    }

    /// Returns the rows that it has read; `None` for an index that has no entries.
    async fn write_entries(&mut self, table: &TableDescriptor, id: IndexId) -> SqlResult<Option<RowCount>> {
        let index = table.index(id).ok_or_else(|| SqlError::internal("the index to build is missing"))?;
        if !index.is_stored() {
            return Ok(None);
        }
        let owner = self.draft.as_owner(table)?;
        let context = eval::Context { session: &owner.eval, params: &[] };
        let bind = |text: &str| bind::row_expression(&self.draft.catalog, &owner.eval, table, text);
        let plan = IndexPlan::of(table, index, &bind)?;
        let mut decoder = PartDecoder::new(table, plan.columns(table))?;
        let (env, command) = (self.env, if index.rebuilt.is_some() { Command::Reindex } else { Command::CreateIndex });
        let mut backfill = Backfill {
            scanner: TableScanner::new(self.txn.kv, table, decoder.columns())
                .await?
                .reading_ahead(self.txn.kv, env.histograms()),
            filling: Filling::new(env.query_bytes(), env.spill_directory()),
            seen: vec![Seen::default()],
            count: RowCount::default(),
            note: catalog_store::dropped_index(table, id)?,
            work: are_portable(table, std::slice::from_ref(&plan)).then_some(Work::Index(table, id)),
            progress: env.progress().begin(&self.draft.eval, command, table, index.oid),
        };
        while let Some(batch) = backfill.next(&mut self.txn).await? {
            let mut buffer = Vec::new();
            for (row_key, value) in &batch {
                yield_point().await?;
                let row = decoder.decode(value)?;
                let mut take = |key: &[u8], is_unique| {
                    backfill.filling.add(key, row_key);
                    backfill.seen[0].admits(key, is_unique)
                };
                if !plan.visit_entries(table, (row, row_key), &context, &mut buffer, &mut take)? {
                    return Err(duplicated(&self.draft.catalog, (table, &plan), Some(row), &owner.eval));
                }
            }
        }
        match self.doubtful(table, id, &backfill.seen[0]).await? {
            shares if shares.is_empty() => Ok(Some(backfill.count)),
            shares => Err(self.repeated((table, table), &Change::None, (&plan, &mut decoder), shares).await?),
        }
    }
}

impl Draft {
    /// A new index of a table with these keys, which has no name, OID or number yet.
    pub(crate) fn index_of_definition(
        &self,
        table: &TableDescriptor,
        definition: &CreateIndex,
        columns: Vec<IndexColumn>,
    ) -> SqlResult<IndexDescriptor> {
        if definition.keys.len() + definition.include.len() > INDEX_COLUMNS_MAX {
            let message = format!("cannot use more than {INDEX_COLUMNS_MAX} columns in an index");
            return Err(SqlError::new(SqlState::TooManyColumns, message));
        }
        if let Some(text) = &definition.predicate {
            let condition = (text.as_str(), SqlType::new(Oid::BOOL));
            let purpose = binder::RowUse::IndexPredicate;
            bind::check_row_expression(&self.catalog, &self.eval, table, condition, purpose)?;
        }
        Ok(IndexDescriptor {
            unique: definition.unique,
            nulls_not_distinct: definition.nulls_not_distinct,
            predicate: definition.predicate.clone(),
            method: definition.method,
            include: included(table, definition)?,
            options: definition.options.clone(),
            ..IndexDescriptor::new(IndexId(table.next_index), Oid::INVALID, String::new(), columns)
        })
    }

    /// What an index has a key of: a column, or an expression; and its type.
    pub(crate) fn indexed_value(
        &self,
        table: &TableDescriptor,
        key: &IndexKey,
    ) -> SqlResult<(ColumnId, Option<IndexExpression>, SqlType)> {
        match &key.what {
            IndexedValue::Column(name) => {
                let at = table.position_by_name(name).ok_or_else(|| undefined(name))?;
                Ok((table.columns[at].id, None, table.columns[at].sql_type))
            }
            IndexedValue::Expression { text, name } => {
                let value = (text.as_str(), SqlType::new(Oid::INVALID));
                let purpose = binder::RowUse::IndexKey;
                let sql_type = bind::check_row_expression(&self.catalog, &self.eval, table, value, purpose)?;
                if sql_type.oid == Oid::RECORD {
                    let message = format!("column \"{name}\" has pseudo-type record");
                    return Err(SqlError::new(SqlState::InvalidTableDefinition, message));
                }
                let (text, name) = (text.clone(), name.clone());
                Ok((ColumnId(0), Some(IndexExpression { text, sql_type, name }), sql_type))
            }
        }
    }

    /// A key with its type's operator class.
    fn index_column(&self, table: &TableDescriptor, method: IndexMethod, key: &IndexKey) -> SqlResult<IndexColumn> {
        let (column, expression, sql_type) = self.indexed_value(table, key)?;
        if key.collation.is_some() && types::collation::of_type(sql_type.oid).is_none() {
            let message = format!("collations are not supported by type {}", types::type_names::format_type(sql_type));
            return Err(SqlError::new(SqlState::DatatypeMismatch, message));
        }
        let mut class = operator_class(
            method,
            sql_type,
            key.operator_class.as_deref(),
            functions::Extensions::created_in(&self.catalog),
        )?;
        if !key.class_options.is_empty() {
            class.clone_from(&key.operator_class);
            crate::class_options::check(class.as_deref().unwrap_or_default(), &key.class_options)?;
        }
        let own = table
            .column(column)
            .and_then(|column| self.catalog.collation_of(column))
            .unwrap_or(types::collation::DEFAULT);
        Ok(IndexColumn {
            column,
            expression,
            operator_class: class,
            class_options: key.class_options.clone(),
            collation: key.collation.clone().filter(|name| name != own),
            sort_keys: None,
            descending: key.descending,
            nulls_first: key.nulls_first,
        })
    }
}

fn undefined(column: &str) -> SqlError {
    SqlError::new(SqlState::UndefinedColumn, format!("column \"{column}\" does not exist"))
}

fn included(table: &TableDescriptor, definition: &CreateIndex) -> SqlResult<Vec<ColumnId>> {
    let find = |name: &String| table.position_by_name(name).ok_or_else(|| undefined(name));
    definition.include.iter().map(|name| find(name).map(|at| table.columns[at].id)).collect()
}

/// The operator class that is asked for, if it is not the one that the type has anyway.
pub(crate) fn operator_class(
    method: IndexMethod,
    sql_type: SqlType,
    given: Option<&str>,
    extensions: Extensions,
) -> SqlResult<Option<String>> {
    let is_there = |class: &&builtin::OperatorClass| {
        builtin::extension_of_class(class).is_none_or(|name| extensions.include(name))
    };
    let usual = builtin::default_operator_class(method, sql_type.oid).filter(is_there);
    let type_name = types::type_names::format_type(SqlType::new(sql_type.oid));
    let Some(name) = given else {
        return match usual {
            Some(_) => Ok(None),
            None => {
                let message = format!(
                    "data type {type_name} has no default operator class for access method \"{}\"",
                    method.name()
                );
                Err(SqlError::new(SqlState::UndefinedObject, message).with_hint(
                    "You must specify an operator class for the index or define a default operator class for the data type.",
                ))
            }
        };
    };
    let Some(class) = builtin::operator_class_named(method, name).filter(is_there) else {
        let message = format!("operator class \"{name}\" does not exist for access method \"{}\"", method.name());
        return Err(SqlError::new(SqlState::UndefinedObject, message));
    };
    if !builtin::class_accepts(class, sql_type.oid) {
        let message = format!("operator class \"{name}\" does not accept data type {type_name}");
        return Err(SqlError::new(SqlState::DatatypeMismatch, message));
    }
    Ok(usual.is_none_or(|usual| usual.oid != class.oid).then(|| name.to_owned()))
}
