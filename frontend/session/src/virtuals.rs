//! The system catalog's tables as the vectorized path reads them.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
};

use catalog::{
    Catalog, Descriptor,
    rights::{Privileges, Rights},
};
use catalog_store::Snapshot;
use functions::EvalContext;
use kv::BoxFuture;
use optimizer::virtual_tables::{Extent, VirtualTables, Wanted};
use pg_catalog::cluster_tables;
use settings::{ParameterRow, cluster_value};
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid};

use crate::{Engine, session::SessionHost};

/// Virtual tables over one statement's catalog.
pub(crate) struct Virtuals {
    pub(crate) snapshot: Arc<Snapshot>,
    pub(crate) eval: Arc<EvalContext>,
    pub(crate) database: Oid,
    pub(crate) engine: Engine,
    /// Knows where sequences stand.
    pub(crate) host: Weak<SessionHost>,
    /// Every parameter, when the statement asks for them.
    pub(crate) settings: Box<dyn Fn() -> Vec<ParameterRow> + Send + Sync>,
}

impl VirtualTables for Virtuals {
    fn extent(&self, schema: &str, name: &str) -> Extent {
        pg_catalog::extent(&self.snapshot.catalog, schema, name)
    }

    fn rows<'a>(
        &'a self,
        schema: &'a str,
        name: &'a str,
        wanted: &'a Wanted,
    ) -> BoxFuture<'a, SqlResult<Vec<Vec<Datum>>>> {
        Box::pin(async move {
            if let Some(Descriptor::Sequence(sequence)) = self.snapshot.catalog.relation(schema, name) {
                let host = self.host.upgrade().ok_or_else(|| SqlError::internal("the session has ended"))?;
                let position = host.position(sequence).await?;
                let set_aside = i64::try_from(self.engine.sequences().set_aside(sequence.oid)).unwrap_or(i64::MAX);
                let row = vec![Datum::Int8(position.value), Datum::Int8(set_aside), Datum::Bool(position.called)];
                return Ok(only(vec![row], wanted));
            }
            if let Some(rows) = self.host.upgrade().and_then(|host| host.listed.rows(name)) {
                return Ok(only(with_tableoid(rows, schema, name), wanted));
            }
            let settings = if name == "pg_settings" { self.all_settings().await? } else { Vec::new() };
            let positions = if name == "pg_sequences" { self.positions().await? } else { HashMap::new() };
            let is_about_sessions = schema == "pg_catalog" && pg_catalog::OF_SESSIONS.contains(&name);
            let sessions = if is_about_sessions { self.engine.sessions_with_waits().await } else { Vec::new() };
            self.note_shown(sessions.iter().flat_map(|session| [session.transaction_number, session.snapshot_number]));
            let is_about_statements = schema == "pg_catalog" && name.starts_with(pg_catalog::OF_STATEMENTS);
            let statements = if is_about_statements { self.engine.all_statements().await } else { Vec::new() };
            let is_about_use = schema == "pg_catalog" && pg_catalog::OF_RELATIONS.contains(&name);
            let relations = if is_about_use { self.engine.all_relations(self.database).await } else { Vec::new() };
            let cluster_rules = if name == "pg_hba_file_rules" { self.engine.cluster_rules().await } else { None };
            let catalog = self.catalog_shown(schema, name);
            let source = pg_catalog::Source {
                catalog,
                eval: &self.eval,
                ended: (self.engine.commits(), self.engine.rollbacks()),
                reserved_bytes: &|| self.engine.queries().reserved_bytes(),
                access_file: self.engine.access_file(),
                database: self.database,
                settings,
                positions,
                sessions,
                statements,
                relations,
                cluster_rules,
                focus: pg_catalog::Pushdown::new(catalog, &self.eval, schema, name, wanted),
            };
            let cluster = match schema {
                "pg_catalog" if name == "pg_prepared_xacts" => {
                    let entries = catalog_store::prepared_transactions::all(self.engine.client()).await?;
                    self.note_shown(entries.iter().map(|entry| entry.number));
                    Some(pg_catalog::prepared::prepared_transactions(entries, source.catalog))
                }
                "pg_catalog" if pg_catalog::replication::OF_RECORDS.contains(&name) => {
                    Some(pg_catalog::replication::rows(name, self.engine.client(), &source).await?)
                }
                "sharddb" if name == "load_history" => {
                    let client = self.engine.client();
                    let samples = self.engine.load_history().of_cluster(client.other_histories().await);
                    Some(cluster_tables::load_history(&samples, &client.meta().cluster().range_reports().await?))
                }
                "sharddb" if name == "session_history" => {
                    let client = self.engine.client();
                    let mut nodes = client.other_session_histories().await;
                    nodes.push((proto::NodeId(client.node()), self.engine.session_history().own()));
                    Some(cluster_tables::session_history(&nodes, &source))
                }
                "sharddb" => cluster_tables::rows(name, ddl::Env::store(&self.engine), &source).await?,
                _ => None,
            };
            match cluster {
                Some(rows) => Ok(only(with_tableoid(rows, schema, name), wanted)),
                None => pg_catalog::rows(schema, name, &source, wanted),
            }
        })
    }
}

/// Whole rows with what stands behind their columns.
fn with_tableoid(mut rows: Vec<Vec<Datum>>, schema: &str, name: &str) -> Vec<Vec<Datum>> {
    let table = plan::system_catalog::virtual_table(schema, name);
    let oid = Datum::Oid(table.map_or(Oid::INVALID, |table| table.oid).0);
    debug_assert!(rows.iter().all(|row| table.is_some_and(|table| table.generated.len() == row.len())), "{name}");
    rows.iter_mut().for_each(|row| row.push(oid.clone()));
    rows
}

/// The wanted columns of whole rows.
fn only(rows: Vec<Vec<Datum>>, wanted: &Wanted) -> Vec<Vec<Datum>> {
    rows.into_iter().map(|row| wanted.columns.iter().map(|at| row[*at].clone()).collect()).collect()
}

impl Virtuals {
    /// Lets `age()` know the whole numbers behind the xids that a view shows.
    fn note_shown(&self, numbers: impl Iterator<Item = u64>) {
        if let Some(host) = self.host.upgrade() {
            host.ages.lock().note_shown(numbers, access::clock::micros_now());
        }
    }

    /// In an old snapshot the system catalog shows the objects of then, which `pg_dump` relies on. Tables whose rows depend on
    /// their reader's privileges go by those of now.
    fn catalog_shown(&self, schema: &str, name: &str) -> &Catalog {
        let by_reader = schema != "pg_catalog" || name.starts_with("pg_stat") || name == "pg_settings";
        if by_reader { &self.snapshot.catalog } else { &self.snapshot.as_stored().catalog }
    }

    /// Every parameter, those of the cluster with its values.
    async fn all_settings(&self) -> SqlResult<Vec<ParameterRow>> {
        let of_cluster = self.engine.client().meta().cluster().settings().await?;
        let mut rows = (self.settings)();
        for row in rows.iter_mut().filter(|row| row.parameter.cluster) {
            row.value = cluster_value(row.parameter, &of_cluster);
            row.reset.clone_from(&row.value);
        }
        Ok(rows)
    }

    /// The last value of every sequence that has given one and that the user may read.
    async fn positions(&self) -> SqlResult<HashMap<Oid, i64>> {
        let (mut found, host) =
            (HashMap::new(), self.host.upgrade().ok_or_else(|| SqlError::internal("the session has ended"))?);
        for object in self.snapshot.catalog.objects() {
            let Descriptor::Sequence(sequence) = object else { continue };
            let rights = Privileges::SELECT | Privileges::USAGE;
            if Rights::of(&self.snapshot.catalog, &self.eval.user).on(object, rights).is_empty() {
                continue;
            }
            let position = host.position(sequence).await?;
            if position.called {
                found.insert(sequence.oid, position.value);
            }
        }
        Ok(found)
    }
}
