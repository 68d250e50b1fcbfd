//! PREPARE TRANSACTION, COMMIT PREPARED and ROLLBACK PREPARED in a session.

use std::sync::Arc;

use access::clock::micros_now;
use bytes::Bytes;
use catalog::Descriptor;
use catalog_store::{prepared_catalog::CatalogChange, prepared_transactions as prepared, prepared_transactions::Entry};
use proto::{TxnId, kv::LockMode};
use results::CommandTag;
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::Oid;

use crate::session::{Block, Session, SessionState, Transaction};

impl Session {
    /// PREPARE TRANSACTION: the block ends, whatever happens.
    #[boxed::future]
    pub(crate) async fn prepare_transaction(&mut self, gid: &str) -> SqlResult<CommandTag> {
        match std::mem::replace(&mut self.state.block, Block::None) {
            Block::Explicit => {}
            Block::Failed => {
                self.roll_back().await?;
                return Ok(CommandTag::Named("ROLLBACK"));
            }
            block @ (Block::None | Block::Implicit) => {
                self.state.block = block;
                let message = "there is no transaction in progress";
                self.notices.push(Notice::warning(SqlState::NoActiveSqlTransaction, message));
                return Ok(CommandTag::Named("ROLLBACK"));
            }
        }
        if let Err(error) = self.prepare_open(gid).await {
            self.roll_back().await?;
            return Err(error);
        }
        self.state.host.settings.lock().commit();
        self.cursors_committed();
        Ok(CommandTag::Named("PREPARE TRANSACTION"))
    }

    async fn prepare_open(&mut self, gid: &str) -> SqlResult<()> {
        prepared::check_gid(gid)?;
        if self.has_new_held_cursor() {
            return Err(refused("created a cursor WITH HOLD"));
        }
        self.make_ready().await?;
        let snapshot = self.state.snapshot().await?;
        let (eval, _) = self.state.environment(&snapshot);
        let temporary = eval.temp_schema();
        let is_temporary = |schema: Oid| snapshot.catalog.schema_name(schema) == Some(temporary.as_str());
        let txn = self.state.transaction();
        let locked: Vec<u32> = txn.kv.locked_tables().collect();
        let uses_temporary = snapshot.catalog.objects().any(|object| {
            matches!(object, Descriptor::Table(table) if locked.contains(&table.storage_id) && is_temporary(table.schema))
        });
        if uses_temporary || txn.temporary {
            return Err(refused("operated on temporary objects"));
        }
        if txn.kv.is_past() {
            return Err(SqlError::unsupported("PREPARE TRANSACTION of a transaction of the past"));
        }
        if !self.state.host.said.lock().is_empty() {
            return Err(refused("executed LISTEN, UNLISTEN, or NOTIFY"));
        }
        self.state.host.advisory.check_may_prepare()?;
        let change = self.state.changed_catalog().await?;
        let began = self.state.transaction().started;
        let number =
            functions::host::Transactions::transaction_number(&*self.state.host, began, true)?.unwrap_or_default();
        let owner = self.state.actor(&eval).role;
        let Some(mut txn) = self.state.txn.take() else { return Ok(()) };
        // It goes on without the session.
        *self.state.host.numbered.lock() = None;
        txn.kv.on_first_row_lock(None);
        self.state.host.advisory.leave_to(&mut txn.kv).await?;
        let held = self.cancel.hold();
        let prepared = self.state.prepare_for_good(txn, gid, (owner, number), change).await;
        self.state.host.end_changes(prepared.is_ok()).await;
        drop(held);
        prepared
    }
}

impl SessionState {
    /// What the open transaction has changed in the catalog.
    async fn changed_catalog(&mut self) -> SqlResult<Option<CatalogChange>> {
        let Some(Transaction { changes: Some(own), kv, .. }) = &mut self.txn else { return Ok(None) };
        let after = self.engine.store().validate(kv, own).await?;
        let before = self.private.over(Arc::clone(after.committed()));
        if before.private_schema != after.private_schema {
            return Err(refused("operated on temporary objects"));
        }
        CatalogChange::between(&before.catalog, &after.catalog, self.database).map(Some)
    }

    /// Prepares the transaction once its row is written.
    async fn prepare_for_good(
        &self,
        mut txn: Transaction,
        gid: &str,
        (owner, number): (Oid, u64),
        change: Option<CatalogChange>,
    ) -> SqlResult<()> {
        let (client, id) = (self.engine.client(), txn.kv.id());
        // Whoever commits a change of the catalog next must find this one: until then it keeps that lock, and no longer.
        let version = change.is_some().then(catalog_store::version_key);
        version.iter().for_each(|key| txn.kv.leave_behind(key));
        let preparation: kv::Preparation = txn.kv.prepare(catalog_store::nothing_key(id.0)).await?;
        let (gid, database, prepared) = (gid.to_owned(), self.database, micros_now());
        let entry = Entry { gid, database, owner, prepared, number, change, txn: preparation.prepared().clone() };
        if let Err(error) = self.register(&entry, version.as_slice(), id).await {
            preparation.give_up().await;
            return Err(error);
        }
        preparation.finish().await?;
        if let Some(key) = &version {
            client.release(id, key).await?;
        }
        Ok(())
    }

    /// Writes the transaction's row while it has these locks.
    async fn register(&self, entry: &Entry, locked: &[Bytes], id: TxnId) -> SqlResult<()> {
        let client = self.engine.client();
        prepared::register(client, entry).await?;
        if locked.is_empty() || client.holds(id, locked, LockMode::Update).await? {
            return Ok(());
        }
        Err(catalog_store::changed_concurrently())
    }

    /// COMMIT PREPARED and ROLLBACK PREPARED.
    pub(crate) async fn end_prepared(&mut self, gid: &str, commit: bool) -> SqlResult<CommandTag> {
        let tag = if commit { "COMMIT PREPARED" } else { "ROLLBACK PREPARED" };
        if self.block != Block::None {
            let message = format!("{tag} cannot run inside a transaction block");
            return Err(SqlError::new(SqlState::ActiveSqlTransaction, message));
        }
        let snapshot = self.snapshot().await?;
        let (eval, _) = self.environment(&snapshot);
        let (actor, database) = (self.actor(&eval), self.database);
        let allows = |entry: &Entry| {
            if !actor.superuser && actor.role != entry.owner {
                let message = "permission denied to finish prepared transaction";
                return Err(SqlError::new(SqlState::InsufficientPrivilege, message)
                    .with_hint("Must be superuser or the user that prepared the transaction."));
            }
            if entry.database != database {
                let message = "prepared transaction belongs to another database";
                return Err(SqlError::new(SqlState::FeatureNotSupported, message)
                    .with_hint("Connect to the database where the transaction was prepared to finish it."));
            }
            Ok(())
        };
        prepared::end(self.engine.client(), gid, commit, allows).await?;
        if commit {
            self.engine.count_commit();
        } else {
            self.engine.count_rollback();
        }
        Ok(CommandTag::Named(tag))
    }
}

fn refused(what: &str) -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, format!("cannot PREPARE a transaction that has {what}"))
}
