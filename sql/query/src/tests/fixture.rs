//! A volume with tables, and SQL over it.

use std::sync::Arc;

use binder::bind;
use bytes::Bytes;
use catalog::{
    Catalog, ColocationGroup, ColumnDescriptor, ColumnId, ConstraintDescriptor, ConstraintKind, Descriptor,
    IndexColumn, IndexDescriptor, IndexId, SchemaDescriptor, Sharding, TableDescriptor, TableStatistics, key, row,
};
use fragment::{FragmentTransport, batch_rows};
use functions::EvalContext;
use futures::TryStreamExt;
use kv::{BoxFuture, Isolation, TxnOptions};
use optimizer::virtual_tables::{Extent, VirtualTables, Wanted};
use parser::parse;
use plan::{ConstraintDefinitionKind, CreateTable, Ddl, Field, IndexedValue, InsertSource, Query, Relation, Statement};
use raft::log::{LogOptions, RealFiles};
use resolver::BindContext;
use server::Volume;
use sql_error::{SqlError, SqlResult};
use storage::MemoryEngine;
use types::{Datum, FormatSettings, Oid, SqlType, text::write_text};

use crate::{QueryEngine, QueryOptions, RunContext, Showing, analyze, explain, run_with_keys};

pub(super) struct Fixture {
    volume: Volume,
    queries: Arc<QueryEngine>,
    catalog: Catalog,
    eval: Arc<EvalContext>,
    next_oid: u32,
    next_row: i64,
    _directory: tempfile::TempDir,
}

struct NoVirtuals;

impl VirtualTables for NoVirtuals {
    fn extent(&self, _schema: &str, _name: &str) -> Extent {
        Extent::default()
    }

    fn rows<'a>(
        &'a self,
        schema: &'a str,
        name: &'a str,
        _wanted: &'a Wanted,
    ) -> BoxFuture<'a, SqlResult<Vec<Vec<Datum>>>> {
        Box::pin(async move { Err(SqlError::internal(format!("no table {schema}.{name}"))) })
    }
}

impl Fixture {
    pub(super) async fn new() -> Self {
        Self::with_memory(256 << 20).await
    }

    pub(super) async fn with_memory(memory_bytes: usize) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let files = RealFiles::open(&directory.path().join("raft")).expect("the directory opens");
        let engine = Arc::new(MemoryEngine::default());
        let volume = Volume::assemble(engine, Arc::new(files), LogOptions::default()).await.expect("the volume opens");
        let options = QueryOptions { memory_bytes, parallelism: 2, ..QueryOptions::default() };
        let queries =
            QueryEngine::new(volume.client().clone(), volume.fragments(), &options).expect("the vectorized path");
        let mut catalog = Catalog::default();
        let public = SchemaDescriptor::new(Oid(2200), "public", Oid(10));
        catalog.put(Descriptor::Schema(Arc::new(public)));
        let format = FormatSettings::default();
        let eval = Arc::new(EvalContext {
            transaction_time: 1_700_000_000_000_000,
            statement_time: 1_700_000_000_000_000,
            client_statement_time: 1_700_000_000_000_000,
            time_zone: format.time_zone.clone(),
            format,
            user: Arc::from("postgres"),
            session_user: Arc::from("postgres"),
            database: Arc::from("postgres"),
            search_path: Arc::from(["public".to_owned()]),
            backend_pid: 1,
            host: None,
        });
        let queries = Arc::new(queries);
        Self { volume, queries, catalog, eval, next_oid: 20_000, next_row: 0, _directory: directory }
    }

    pub(super) fn client(&self) -> &kv::Client {
        self.volume.client()
    }

    /// Leaves joins to shards from now on.
    pub(super) fn join_at_shards(&mut self) {
        self.queries = self.queries_over(self.fragments());
    }

    /// The same tables, with fragments sent by another transport, and joins left to shards.
    pub(super) fn queries_over(&self, fragments: Arc<dyn FragmentTransport>) -> Arc<QueryEngine> {
        let options = QueryOptions { memory_bytes: 256 << 20, near_joins: true, ..QueryOptions::default() };
        Arc::new(QueryEngine::new(self.client().clone(), fragments, &options).expect("the vectorized path"))
    }

    pub(super) fn fragments(&self) -> Arc<dyn FragmentTransport> {
        self.volume.fragments()
    }

    pub(super) fn begin(&self, isolation: Isolation) -> kv::Txn {
        self.client().begin(TxnOptions { isolation, read_only: false })
    }

    pub(super) fn context(&self) -> RunContext {
        RunContext {
            interprets: false,
            first_rows: None,
            skipped_rows: 0,
            kept_plan: None,
            queries: Arc::clone(&self.queries),
            eval: Arc::clone(&self.eval),
            virtuals: Arc::new(NoVirtuals),
            frozen: None,
            routines: None,
            takes_all: false,
            one_by_one: false,
            queues: false,
            columnar: None,
        }
    }

    pub(super) fn bind(&self, sql: &str) -> SqlResult<Statement> {
        let parsed = parse(sql)?;
        let context = BindContext { catalog: &self.catalog, eval: &self.eval };
        Ok(bind(&parsed[0], &context, &[])?.statement)
    }

    pub(super) fn query(&self, sql: &str) -> SqlResult<Query> {
        match self.bind(sql)? {
            Statement::Query(query) => Ok(*query),
            _ => Err(SqlError::internal("no query")),
        }
    }

    /// Runs a statement of its own and answers its rows as text.
    pub(super) async fn execute(&mut self, sql: &str) -> SqlResult<Vec<String>> {
        let mut txn = self.begin(Isolation::RepeatableRead);
        txn.start_statement();
        let rows = self.execute_in(sql, &mut txn).await?;
        txn.commit().await?;
        Ok(rows)
    }

    pub(super) async fn execute_in(&mut self, sql: &str, txn: &mut kv::Txn) -> SqlResult<Vec<String>> {
        match self.bind(sql)? {
            Statement::Query(query) => self.rows(&query, txn).await.map(|rows| self.print(&query.fields, &rows)),
            Statement::Ddl(ddl) => match *ddl {
                Ddl::CreateTable(create) => self.create(&create).await.map(|()| Vec::new()),
                Ddl::CreateIndex(create) => {
                    let column = |key: &plan::IndexKey| match &key.what {
                        IndexedValue::Column(name) => Some(name.clone()),
                        IndexedValue::Expression { .. } => None,
                    };
                    let columns: Vec<String> = create.keys.iter().filter_map(column).collect();
                    let columns: Vec<&str> = columns.iter().map(String::as_str).collect();
                    self.index(&create.table.name, &columns, create.unique);
                    Ok(Vec::new())
                }
                _ => Err(SqlError::unsupported("this DDL in tests")),
            },
            Statement::Insert(insert) => self.insert(*insert, txn).await.map(|()| Vec::new()),
            _ => Err(SqlError::unsupported("this statement in tests")),
        }
    }

    pub(super) async fn rows(&self, query: &Query, txn: &mut kv::Txn) -> SqlResult<Vec<Vec<Datum>>> {
        self.rows_in(&self.context(), query, txn).await
    }

    pub(super) async fn rows_in(
        &self,
        context: &RunContext,
        query: &Query,
        txn: &mut kv::Txn,
    ) -> SqlResult<Vec<Vec<Datum>>> {
        let rows = run_with_keys(query, &[], &[], txn, context).await?;
        let types: Vec<Oid> = query.fields.iter().map(|field| field.sql_type.oid).collect();
        let batches: Vec<_> = rows.batches.try_collect().await.map_err(|error| fragment::from_datafusion(&error))?;
        let mut all = Vec::new();
        for batch in &batches {
            all.extend(batch_rows(&types, batch)?);
        }
        Ok(all)
    }

    /// The plan as text.
    pub(super) async fn explain(&self, sql: &str, showing: Showing) -> SqlResult<String> {
        self.explain_in(&self.context(), sql, showing).await
    }

    pub(super) async fn logical_plan(&self, sql: &str) -> SqlResult<String> {
        let mut txn = self.begin(Isolation::ReadCommitted);
        let plan = crate::run::logical_plan(&self.query(sql)?, &mut txn, &self.context()).await;
        txn.rollback().await;
        plan
    }

    pub(super) async fn explain_in(&self, context: &RunContext, sql: &str, showing: Showing) -> SqlResult<String> {
        let mut txn = self.begin(Isolation::ReadCommitted);
        let query = self.query(sql)?;
        let explained = if showing.analyze {
            let (rows, analyzed) = analyze(&query, &[], &mut txn, context).await?;
            let drained = rows.batches.try_for_each(|_| async { Ok(()) });
            drained.await.map_err(|error| fragment::from_datafusion(&error))?;
            analyzed.finish()
        } else {
            explain(&query, &[], &mut txn, context).await?
        };
        txn.rollback().await;
        Ok(explained.lines(showing).join("\n"))
    }

    fn print(&self, fields: &[Field], rows: &[Vec<Datum>]) -> Vec<String> {
        let print = |(value, field): (&Datum, &Field)| {
            let mut text = String::new();
            match value {
                Datum::Null => text.push_str("NULL"),
                value => write_text(value, field.sql_type, &self.eval.format, &mut text),
            }
            text
        };
        rows.iter().map(|row| row.iter().zip(fields).map(print).collect::<Vec<_>>().join("|")).collect()
    }

    async fn insert(&mut self, insert: plan::Insert, txn: &mut kv::Txn) -> SqlResult<()> {
        let fields = |types: Vec<SqlType>| -> Vec<Field> {
            types.into_iter().map(|sql_type| Field { name: String::new(), sql_type, origin: (0, 0) }).collect()
        };
        let query = match insert.source {
            InsertSource::Query(query) => *query,
            InsertSource::Values(rows) => {
                let types = insert.columns.iter().map(|at| SqlType::new(insert.table.columns[*at].sql_type.oid));
                let fields = fields(types.collect());
                let body = Relation::Values { rows, fields: fields.clone() };
                Query { ctes: Vec::new(), body, fields, locks: Vec::new(), shown: None }
            }
            InsertSource::Defaults => return Err(SqlError::unsupported("defaults in tests")),
        };
        for source in self.rows(&query, txn).await? {
            let mut values = vec![Datum::Null; insert.table.columns.len()];
            for (at, value) in insert.columns.iter().zip(source) {
                values[*at] = value;
            }
            self.write(&insert.table, &values, txn)?;
        }
        txn.relieve().await?;
        Ok(())
    }

    /// Buffers a row and its index entries.
    pub(super) fn write(&mut self, table: &TableDescriptor, values: &[Datum], txn: &mut kv::Txn) -> SqlResult<()> {
        self.next_row += 1;
        let row_id = table.has_hidden_row_id().then_some(self.next_row);
        let primary = key::primary_key(table, values, row_id)?;
        for index in table.indexes.iter().skip(1) {
            let entry = key::index_key(table, index, values, &[], &primary)?;
            txn.put_guarded(entry.into(), Bytes::from(primary.clone()));
        }
        txn.put_guarded(primary.into(), row::encode_row(table, values, 3)?.into());
        Ok(())
    }

    pub(super) fn table(&self, name: &str) -> Arc<TableDescriptor> {
        match self.catalog.relation("public", name) {
            Some(Descriptor::Table(table)) => Arc::clone(table),
            _ => panic!("no table {name}"),
        }
    }

    /// Says how many rows a table has.
    pub(super) fn analyzed(&mut self, name: &str, rows: u64) {
        let mut table = (*self.table(name)).clone();
        table.statistics = Some(TableStatistics { rows, bytes: rows * 64, ..TableStatistics::default() });
        self.catalog.put(Descriptor::Table(Arc::new(table)));
    }

    /// Adds an index; only before rows are written.
    pub(super) fn index(&mut self, table: &str, columns: &[&str], unique: bool) {
        let mut table = (*self.table(table)).clone();
        let id = IndexId(table.next_index);
        table.next_index += 1;
        let column = |name: &&str| {
            let at = table.position_by_name(name).expect("a column");
            IndexColumn::new(table.columns[at].id, false, false)
        };
        let columns = columns.iter().map(column).collect();
        let name = format!("{}_{}", table.name, id.0);
        table.indexes.push(descriptor_of_index(id, self.next_oid, name, columns, unique));
        self.next_oid += 1;
        self.catalog.put(Descriptor::Table(Arc::new(table)));
    }

    async fn create(&mut self, create: &CreateTable) -> SqlResult<()> {
        let oid = self.next_oid;
        self.next_oid += 10;
        let columns: Vec<ColumnDescriptor> = create.columns.iter().zip(1..).map(column).collect();
        let primary = create.constraints.iter().find_map(|constraint| match &constraint.kind {
            ConstraintDefinitionKind::PrimaryKey { columns, .. } => Some(columns),
            _ => None,
        });
        let key: Vec<ColumnId> = primary
            .into_iter()
            .flatten()
            .filter_map(|name| columns.iter().find(|column| column.name == *name).map(|column| column.id))
            .collect();
        let index_columns = key.iter().map(|column| IndexColumn::new(*column, false, false)).collect();
        let shards = create.sharding.shards.unwrap_or(1);
        let beside = create.sharding.colocate_with.as_ref().map(|other| self.table(&other.name).sharding.clone());
        let sharding = match (beside, create.sharding.by_hash) {
            (Some(Sharding::Hash { shards, columns, group }), _) => {
                Sharding::Hash { shards, columns: key[..columns.len()].to_vec(), group }
            }
            (_, Some(true)) => {
                let group = ColocationGroup { id: oid + 3, slots: 2 * shards, colocation: 0 };
                Sharding::Hash { shards, columns: key.clone(), group }
            }
            _ => Sharding::Range { shards },
        };
        let kind = ConstraintKind::PrimaryKey { columns: key.clone() };
        let constraint = ConstraintDescriptor::new(Oid(oid + 2), format!("{}_pkey", create.name.name), kind);
        let table = TableDescriptor {
            indexes: vec![descriptor_of_index(
                IndexId(1),
                oid + 1,
                format!("{}_pkey", create.name.name),
                index_columns,
                true,
            )],
            constraints: if key.is_empty() { Vec::new() } else { vec![constraint] },
            sharding,
            ..TableDescriptor::new(Oid(oid), Oid(2200), create.name.name.clone(), Oid(10), columns)
        };
        let borders: Vec<Bytes> = key::split_points(&table).into_iter().map(Bytes::from).collect();
        if !borders.is_empty() {
            self.client().split_at(&borders).await?;
        }
        self.catalog.put(Descriptor::Table(Arc::new(table)));
        Ok(())
    }
}

fn column((definition, id): (&plan::ColumnDefinition, u16)) -> ColumnDescriptor {
    ColumnDescriptor {
        not_null: definition.not_null,
        ..ColumnDescriptor::new(ColumnId(id), definition.name.clone(), definition.sql_type)
    }
}

fn descriptor_of_index(
    id: IndexId,
    oid: u32,
    name: String,
    columns: Vec<IndexColumn>,
    unique: bool,
) -> IndexDescriptor {
    IndexDescriptor { unique, ..IndexDescriptor::new(id, Oid(oid), name, columns) }
}
