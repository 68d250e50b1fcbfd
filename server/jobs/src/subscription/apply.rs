//! Applying the publisher's transactions, one or more of them in each transaction here.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use catalog::{Catalog, Deferrable, Descriptor, TableDescriptor};
use catalog_store::replication::{Origin, Subscription};
use replication::{
    pgoutput::{Message, Relation},
    show_lsn,
};
use session::{Engine, JobTarget, RunAs, Session};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Datum, Oid, SqlType, datetime::Now, quote::quote_identifier, text::parse_datum};

use super::{
    job_target,
    statements::{Statement, Target},
};

pub(super) struct Applier<'s> {
    session: Session,
    subscription: &'s Subscription,
    /// The LSN from which each of its tables takes changes.
    tables: HashMap<Oid, u64>,
    relations: HashMap<u32, Arc<Relation>>,
    /// The stream's origin as it is stored.
    committed: Option<u64>,
    /// The end of the last transaction that is applied but not committed.
    applied: Option<u64>,
    /// The commit LSN of the transaction that is arriving.
    arriving: Option<u64>,
    /// The deferrable keys that the open transaction has deferred, as SQL.
    deferred: BTreeSet<String>,
}

/// A table of the publisher, and the one here that takes its changes.
struct Subscribed {
    relation: Arc<Relation>,
    table: Arc<TableDescriptor>,
    local: JobTarget,
    /// Its deferrable keys and those of its partitions, as SQL.
    deferrable: Vec<String>,
}

impl<'s> Applier<'s> {
    pub(super) async fn new(
        engine: &Engine,
        subscription: &'s Subscription,
        origins: HashMap<Oid, u64>,
    ) -> SqlResult<Self> {
        let from = |oid: Oid, copies| origins.get(&oid).copied().unwrap_or(if copies { u64::MAX } else { 0 });
        Ok(Self {
            session: Session::for_subscription(engine, subscription).await?,
            subscription,
            tables: subscription.tables.iter().map(|table| (table.oid, from(table.oid, table.copies))).collect(),
            relations: HashMap::new(),
            committed: origins.get(&Oid::INVALID).copied(),
            applied: None,
            arriving: None,
            deferred: BTreeSet::new(),
        })
    }

    pub(super) fn process_id(&self) -> i32 {
        self.session.worker_id()
    }

    pub(super) fn committed(&self) -> u64 {
        self.committed.unwrap_or(0)
    }

    pub(super) fn may_commit(&self) -> bool {
        self.applied.is_some() && self.arriving.is_none()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.applied.is_none() && self.arriving.is_none()
    }

    pub(super) async fn commit(&mut self) -> SqlResult<()> {
        let Some(lsn) = self.applied.take() else { return Ok(()) };
        let origin = Origin { subscription: self.subscription.oid, table: Oid::INVALID, lsn };
        self.session.advance_origin(self.committed, origin).await?;
        self.session.execute_text("COMMIT").await?;
        self.committed = Some(lsn);
        self.deferred.clear();
        Ok(())
    }

    pub(super) async fn apply(&mut self, message: Message) -> SqlResult<()> {
        match message {
            Message::Begin { lsn, .. } => {
                if self.is_idle() {
                    self.session.execute_text("BEGIN").await?;
                }
                self.arriving = Some(lsn);
            }
            Message::Commit { end, .. } => (self.applied, self.arriving) = (Some(end), None),
            Message::Relation(relation) => drop(self.relations.insert(relation.oid, Arc::new(relation))),
            Message::Type { .. } | Message::Logical(_) | Message::Origin => {}
            change => {
                let lsn = self.arriving.ok_or_else(|| violation("a change outside of a transaction"))?;
                if lsn != self.subscription.skip {
                    self.change(&change, lsn).await.map_err(|error| {
                        let message =
                            format!("could not apply the transaction at {}: {}", show_lsn(lsn), error.message());
                        error.with_message(message)
                    })?;
                }
            }
        }
        Ok(())
    }

    async fn change(&mut self, change: &Message, lsn: u64) -> SqlResult<()> {
        let relations = match change {
            Message::Insert { relation, .. } | Message::Update { relation, .. } | Message::Delete { relation, .. } => {
                std::slice::from_ref(relation)
            }
            Message::Truncate { relations, .. } => relations,
            _ => &[],
        };
        let (mut truncated, mut keys) = (Vec::new(), Vec::new());
        for relation in relations {
            let Some(Subscribed { relation, table, local, deferrable }) = self.table(*relation, lsn).await? else {
                continue;
            };
            let target = Target::new(&relation, &table)?;
            let statement = match change {
                Message::Insert { new, .. } => Some(target.insert(new)?),
                Message::Update { old, new, .. } => target.update(old.as_ref(), new)?,
                Message::Delete { old, .. } => Some(target.delete(old)?),
                _ => {
                    truncated.push(target.only());
                    keys.extend(deferrable.clone());
                    None
                }
            };
            if let Some(statement) = statement {
                self.defer(deferrable).await?;
                self.run(statement, &local).await?;
            }
        }
        if let (Message::Truncate { restarts_identity, .. }, false) = (change, truncated.is_empty()) {
            let restart = if *restarts_identity { " RESTART IDENTITY" } else { "" };
            // The publisher could not have truncated them while their keys were yet to be checked.
            for key in keys.iter().filter(|key| self.deferred.remove(*key)).collect::<Vec<_>>() {
                self.session.execute_text(&format!("SET CONSTRAINTS {key} IMMEDIATE")).await?;
            }
            self.session.execute_text(&format!("TRUNCATE {}{restart}", truncated.join(", "))).await?;
        }
        Ok(())
    }

    /// A deferrable key holds only at the end of the publisher's statement or transaction, and not after each of its rows.
    async fn defer(&mut self, keys: Vec<String>) -> SqlResult<()> {
        for key in keys {
            if !self.deferred.contains(&key) {
                self.session.execute_text(&format!("SET CONSTRAINTS {key} DEFERRED")).await?;
                self.deferred.insert(key);
            }
        }
        Ok(())
    }

    /// The table here, if it takes the changes of a transaction. One that was published after the last refresh does not.
    async fn table(&self, relation: u32, lsn: u64) -> SqlResult<Option<Subscribed>> {
        let relation =
            self.relations.get(&relation).ok_or_else(|| violation("a change of a table that it has not described"))?;
        let snapshot = self.session.engine().store().catalog().get(self.subscription.database).await?;
        let Some(Descriptor::Table(table)) = snapshot.catalog.relation(&relation.schema, &relation.name) else {
            let message =
                format!("logical replication target relation \"{}.{}\" does not exist", relation.schema, relation.name);
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        };
        if self.tables.get(&table.oid).is_none_or(|from| lsn < *from) {
            return Ok(None);
        }
        let local = job_target(table, &snapshot.catalog)?;
        Ok(Some(Subscribed {
            relation: Arc::clone(relation),
            table: Arc::clone(table),
            local,
            deferrable: deferrable_keys(table, &snapshot.catalog),
        }))
    }

    /// A row that is missing for an update or a deletion is no error, as in PostgreSQL.
    async fn run(&mut self, statement: Statement<'_>, table: &JobTarget) -> SqlResult<()> {
        let _owner = self.session.run_as(RunAs::OnBehalf(table.owner)).await?;
        let types: Vec<Oid> = statement.parameters.iter().map(|(oid, _)| *oid).collect();
        let prepared = Box::pin(self.session.prepare(&statement.text, &types)).await?;
        self.session.look_up().await?;
        let (format, now) = (self.session.format(), Now(self.session.transaction_time()));
        let read = |(oid, text): &(Oid, Option<&str>)| {
            text.map_or(Ok(Datum::Null), |text| {
                parse_datum(SqlType::new(*oid), text, format, now, CastContext::Assignment)
            })
        };
        let parameters = statement.parameters.iter().map(read).collect::<SqlResult<_>>()?;
        self.session.execute_on(table, &prepared, parameters).await.map(drop)
    }
}

fn deferrable_keys(table: &Arc<TableDescriptor>, catalog: &Catalog) -> Vec<String> {
    let mut keys = Vec::new();
    for table in access::partitions::with_children(std::slice::from_ref(table), catalog) {
        let schema = quote_identifier(catalog.schema_name(table.schema).unwrap_or_default());
        let deferrable = table.indexes.iter().filter(|index| index.deferrable != Deferrable::No);
        keys.extend(deferrable.map(|index| format!("{schema}.{}", quote_identifier(&index.name))));
    }
    keys
}

fn violation(what: &str) -> SqlError {
    SqlError::new(SqlState::ProtocolViolation, format!("the publisher has sent {what}"))
}
