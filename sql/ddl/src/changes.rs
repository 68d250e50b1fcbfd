//! The catalog as a DDL statement changes it.
//!
//! Changed descriptors go into the transaction's write buffer and into a private copy of the catalog, which later statements of the
//! transaction plan against. `object_locks` says how it waits for others.

use std::{collections::BTreeSet, sync::Arc};

use access::eval;
use bytes::Bytes;
use catalog::{Catalog, ColumnId, Descriptor, IndexId, SchemaDescriptor, SequenceDescriptor, TableDescriptor};
use catalog_store::{home_of, is_system_schema, prepared_catalog::CatalogChange, prepared_transactions};
use functions::EvalContext;
use proto::{ClusterVersion, kv::WaitPolicy};
use settings::{Shortcut, Shortcuts};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::{Oid, quote::quote_identifier};

use crate::{
    Env, SessionSequences, Txn,
    privacy::{Privacy, Scope},
    verification,
};

/// Who runs a DDL statement and where.
#[derive(Clone, Debug)]
pub struct Actor {
    pub database: Oid,
    /// Who runs it.
    pub role: Oid,
    /// Whose session it is.
    pub session_role: Oid,
    pub superuser: bool,
    /// Schemas on the search path that exist, for names in messages.
    pub search_path: Arc<[String]>,
    pub lock_timeout_ms: u32,
    /// Name of the schema for temporary relations.
    pub temp_schema: String,
    /// Shards of a new table that does not say.
    pub default_shards: u16,
    /// Likewise its placement rule.
    pub default_placement: catalog::Placement,
    /// Whether it may lie in the shards of other tables.
    pub shares_shards: bool,
}

/// A DDL statement under way.
pub struct Changes<'a> {
    /// The catalog so far, and who changes it.
    pub draft: Draft,
    pub(crate) env: &'a dyn Env,
    pub(crate) store: &'a catalog_store::Store,
    pub(crate) txn: Txn<'a>,
    pub(crate) notices: &'a mut Vec<Notice>,
    pub(crate) base: Arc<catalog_store::Snapshot>,
    /// Where positions of sequences go that this transaction makes.
    pub own_sequences: Option<SessionSequences<'a>>,
    /// Conditions that existing rows must satisfy and that only the session can compute, as they call functions: tables with
    /// their constraints.
    pub left: Vec<(Oid, Oid)>,
    /// Likewise new columns whose defaults it must compute for the rows that there are. `None` if the statement cannot leave that
    /// for afterwards.
    pub unfilled: Option<Vec<(Oid, ColumnId)>>,
    /// Nothing uses what the statement makes before its transaction commits.
    pub commits_next: bool,
    /// Objects that the statement has put or removed.
    pub(crate) touched: BTreeSet<Oid>,
    /// What prepared transactions have changed, with their identifiers.
    pub(crate) prepared: Vec<(String, CatalogChange)>,
    pub(crate) privacy: Privacy,
    /// The statement changes nothing that writers of its tables go by.
    pub(crate) allows_writers: bool,
    /// It leaves their rows where they are, so others may lock them meanwhile.
    pub(crate) allows_lockers: bool,
    pub(crate) lost: crate::lost_shards::LostShards,
    pub(crate) drops: crate::event_report::DropReasons,
}

/// The catalog as a statement has changed it so far, with who runs the statement. Look-ups, dependencies and checks of
/// privileges are its methods: they cannot write, lock or wait.
pub struct Draft {
    /// The catalog with the changes so far.
    pub catalog: Catalog,
    pub actor: Actor,
    /// For evaluating defaults and conditions.
    pub eval: EvalContext,
}

impl<'a> Changes<'a> {
    /// Begins a statement on the newest catalog.
    #[boxed::future]
    pub async fn begin(
        env: &'a dyn Env,
        txn: Txn<'a>,
        actor: Actor,
        eval: EvalContext,
        notices: &'a mut Vec<Notice>,
    ) -> SqlResult<Self>
    where
        'a: 'future,
    {
        Self::begin_unlocked(env, txn, actor, eval, notices).await?.locked().await
    }

    /// Takes the catalog's lock for one that was [begun without](Self::begin_unlocked).
    pub async fn locked(mut self) -> SqlResult<Self> {
        self.lock_unless_private(false, Vec::new(), WaitPolicy::Block).await?;
        self.read_newest().await?;
        Ok(self)
    }

    /// The same for a caller that goes on with [`Self::lock_named`], [`Self::lock_for_maintenance`] or a change of temporary
    /// relations. These take the catalog's lock together with their own, and none for private relations.
    #[boxed::future]
    pub async fn begin_unlocked(
        env: &'a dyn Env,
        txn: Txn<'a>,
        actor: Actor,
        eval: EvalContext,
        notices: &'a mut Vec<Notice>,
    ) -> SqlResult<Self>
    where
        'a: 'future,
    {
        let store = env.store();
        // Nodes of the first release change the catalog one transaction at a time.
        if store.client().cluster_version() < ClusterVersion::OBJECT_LOCKS {
            store.lock_version(txn.kv, WaitPolicy::Block, actor.lock_timeout_ms).await?;
        }
        let base = match &*txn.changes {
            Some(own) => store.catalog().rebase(own).await?.ok_or_else(catalog_store::changed_concurrently)?,
            None => txn.private.over(store.catalog().get(actor.database).await?),
        };
        let catalog = Catalog::clone(&base.catalog);
        let privacy = Privacy { schema: base.private_schema, scope: Scope::Private };
        Ok(Self {
            env,
            store,
            txn,
            notices,
            draft: Draft { catalog, actor, eval },
            base,
            own_sequences: None,
            left: Vec::new(),
            unfilled: None,
            commits_next: false,
            touched: BTreeSet::new(),
            prepared: Vec::new(),
            privacy,
            allows_writers: false,
            allows_lockers: false,
            lost: Default::default(),
            drops: Default::default(),
        })
    }

    /// Lets functions called by this statement see the sequences it has made.
    pub(crate) fn show_sequences(&self) {
        if let Some(host) = &self.own_sequences {
            host.snapshot.store(Arc::new(self.base.with_changes(Arc::new(self.draft.catalog.clone()))));
        }
    }

    /// Adds or replaces an object of this database, or a shared one.
    pub fn put(&mut self, mut object: Descriptor) -> SqlResult<()> {
        if let Descriptor::Table(table) = &mut object {
            let before = self.draft.catalog.table(table.oid).map(Arc::as_ref);
            verification::carry_over(self.store.client(), before, table);
        }
        self.put_as_given(object)
    }

    /// The same without taking the indexes of a table that is new here for freshly built ones.
    pub(crate) fn put_as_given(&mut self, object: Descriptor) -> SqlResult<()> {
        self.check_collations_known(&object)?;
        crate::reserved_names::check(&self.draft, &object)?;
        if !self.privacy.covers(&object) {
            // The commit makes sure that nobody else has written it.
            self.txn.kv.put_guarded(self.draft.key(&object), catalog_store::encode(&object)?);
        }
        self.touched.insert(object.oid());
        self.draft.catalog.put(object);
        Ok(())
    }

    /// Replaces a table, with a new version if writers must know.
    pub(crate) fn put_table(&mut self, mut table: TableDescriptor) -> SqlResult<()> {
        table.version += u64::from(!self.allows_writers);
        self.put(Descriptor::Table(Arc::new(table)))
    }

    /// Removes an object, and the comments on it.
    pub fn remove(&mut self, oid: Oid) {
        self.remove_comments(oid);
        if let Some(object) = self.draft.catalog.get(oid).cloned() {
            if let Descriptor::Table(table) = &object {
                let parts = table.indexes.iter().map(|index| index.oid);
                let parts = parts.chain(table.constraints.iter().map(|constraint| constraint.oid));
                let parts = parts.chain(table.access.rows.policies.iter().map(|policy| policy.oid));
                parts.collect::<Vec<_>>().into_iter().for_each(|part| self.remove_comments(part));
            }
            if let Descriptor::Type(found) = &object {
                let checks = found.domain().into_iter().flat_map(|domain| &domain.checks).map(|check| check.oid);
                checks.chain([found.type_oid()]).for_each(|part| self.remove_comments(part));
            }
            if !self.privacy.covers(&object) {
                self.txn.kv.delete_guarded(self.draft.key(&object));
            }
            self.touched.insert(oid);
            self.draft.catalog.remove(oid);
        }
    }

    /// Removes the comments on an object and its columns.
    pub(crate) fn remove_comments(&mut self, object: Oid) {
        let comments: Vec<Oid> = self.draft.catalog.comments_on(object).collect();
        for comment in comments {
            if let Some(found) = self.draft.catalog.get(comment).cloned() {
                let key = self.draft.key(&found);
                self.txn.kv.delete_guarded(key);
                self.draft.catalog.remove(comment);
            }
        }
    }

    /// Notes that a table's storage id is no longer used once this commits; its rows go when no snapshot sees them any more.
    pub(crate) fn drop_storage(&mut self, table: &TableDescriptor) -> SqlResult<()> {
        if self.is_reserved(table) {
            return Ok(());
        }
        let (key, note) = catalog_store::dropped(table)?;
        self.txn.kv.put_guarded(key, note);
        Ok(())
    }

    /// Whether no other session can use a table's storage, which goes when this one releases its id.
    fn is_reserved(&self, table: &TableDescriptor) -> bool {
        self.privacy.schema == Some(table.schema) && self.txn.private.has_id(table.storage_id)
    }

    /// Notes that an index's entries are no longer used.
    pub(crate) fn drop_entries(&mut self, table: &TableDescriptor, index: IndexId) -> SqlResult<()> {
        let (key, note) = catalog_store::dropped_index(table, index)?;
        self.txn.kv.put_guarded(key, note);
        Ok(())
    }

    /// A fresh OID.
    pub(crate) async fn new_oid(&self) -> SqlResult<Oid> {
        Ok(Oid(self.new_storage().await?))
    }

    /// A fresh storage id.
    pub(crate) async fn new_storage(&self) -> SqlResult<u32> {
        let id = self.store.new_object_id().await?;
        if Shortcuts::of(&self.draft.eval).allow(Shortcut::SequenceBlocks) {
            return Ok(id);
        }
        // Another node may have taken a later block.
        let lowest = self.draft.catalog.last_oid().0 + 1;
        if id < lowest { self.store.new_object_id_from(lowest).await } else { Ok(id) }
    }

    /// A fresh id under which a table or a sequence keeps something at the shards.
    pub(crate) async fn new_stored_id(&self) -> SqlResult<u32> {
        match self.privacy.scope {
            Scope::Private => self.txn.private.new_id(self.store).await,
            Scope::Shared | Scope::Publishing => self.new_storage().await,
        }
    }

    /// A fresh storage id for a table whose rows this transaction makes.
    #[boxed::future]
    pub async fn own_storage(&mut self) -> SqlResult<u32> {
        let storage = self.new_stored_id().await?;
        self.txn.own_storage.add(storage);
        Ok(storage)
    }

    /// 55006 for a table whose rows are still to be checked.
    pub(crate) fn check_not_waiting(&self, table: &TableDescriptor, what: &str) -> SqlResult<()> {
        if !(self.txn.has_waiting)(table.oid) {
            return Ok(());
        }
        let message = format!("cannot {what} \"{}\" because it has pending trigger events", table.name);
        Err(SqlError::new(SqlState::ObjectInUse, message))
    }

    /// The same for the table and all that are below it.
    pub(crate) fn check_none_waiting(&self, table: &TableDescriptor, what: &str) -> SqlResult<()> {
        let tables = access::partitions::with_descendants(&[(table.oid, false)], &self.draft.catalog);
        tables.iter().try_for_each(|table| self.check_not_waiting(table, what))
    }

    /// Waits for every transaction that has written the table and keeps new writers out.
    pub(crate) async fn lock_table(&mut self, table: &TableDescriptor) -> SqlResult<()> {
        if self.allows_writers || self.is_reserved(table) {
            return Ok(());
        }
        let wait = WaitPolicy::Block;
        let spans = self.lost.spans_to_lock(table);
        match self.allows_lockers {
            true => self.txn.kv.freeze_table(&spans, wait, self.draft.actor.lock_timeout_ms).await?,
            false => self.txn.kv.lock_table_exclusively(&spans, wait, self.draft.actor.lock_timeout_ms).await?,
        }
        Ok(())
    }

    /// A schema in which objects may be made. The one for temporary relations is made when it is needed.
    pub(crate) async fn schema_for_new(&mut self, name: &str, object: &str) -> SqlResult<Arc<SchemaDescriptor>> {
        if name == self.draft.actor.temp_schema {
            return self.temp_schema().await;
        }
        self.draft.permanent_schema(name, object)
    }

    pub fn notice(&mut self, message: impl Into<String>) {
        self.notices.push(Notice::plain(message));
    }

    /// For whoever has set `client_min_messages` to hear everything.
    pub fn debug(&mut self, message: impl Into<String>) {
        self.notices.push(Notice::debug(message));
    }

    pub fn warning(&mut self, state: SqlState, message: impl Into<String>) {
        self.notices.push(Notice::warning(state, message));
    }

    /// 55P03 for a change that would meet that of a prepared transaction. It has no locks to wait for.
    pub fn check_prepared(&self) -> SqlResult<()> {
        for (gid, change) in &self.prepared {
            for oid in &self.touched {
                let object = self.draft.catalog.get(*oid);
                if !change.clashes(*oid, object)? {
                    continue;
                }
                let name = object.or_else(|| self.base.catalog.get(*oid)).map_or("", Descriptor::name);
                return Err(prepared_transactions::not_available(name, gid));
            }
        }
        Ok(())
    }
}

impl Draft {
    /// For expressions over rows.
    pub(crate) fn eval_context(&self) -> eval::Context<'_> {
        eval::Context { session: &self.eval, params: &[] }
    }

    /// The schema of this name, or 3F000.
    pub fn schema(&self, name: &str) -> SqlResult<Arc<SchemaDescriptor>> {
        self.catalog
            .schema(name)
            .cloned()
            .ok_or_else(|| SqlError::new(SqlState::InvalidSchemaName, format!("schema \"{name}\" does not exist")))
    }

    /// A schema in which objects that are not temporary may be made.
    pub(crate) fn permanent_schema(&self, name: &str, object: &str) -> SqlResult<Arc<SchemaDescriptor>> {
        let schema = self.schema(name)?;
        if is_system_schema(schema.oid) {
            let message = format!("permission denied to create \"{name}.{object}\"");
            return Err(SqlError::new(SqlState::InsufficientPrivilege, message)
                .with_detail("System catalog modifications are currently disallowed."));
        }
        Ok(schema)
    }

    /// The schema that an object is moved to, in which the present user must be allowed to create.
    pub(crate) fn destination(&self, name: &str, object: &str) -> SqlResult<Arc<SchemaDescriptor>> {
        let schema = self.permanent_schema(name, object)?;
        self.rights().check_schema(name, catalog::rights::Privileges::CREATE)?;
        Ok(schema)
    }

    /// The table with this OID as changed so far.
    pub fn table(&self, oid: Oid) -> SqlResult<Arc<TableDescriptor>> {
        let gone = || SqlError::new(SqlState::UndefinedTable, format!("relation with OID {oid} does not exist"));
        self.catalog.table(oid).cloned().ok_or_else(gone)
    }

    /// Whether a relation or index of this name exists in a schema.
    pub(crate) fn relation_exists(&self, schema: Oid, name: &str) -> bool {
        let Some(schema_name) = self.catalog.schema_name(schema) else { return false };
        self.catalog.relation_in(schema, name).is_some() || self.catalog.index_owner(schema_name, name).is_some()
    }

    /// Whether a relation of this name exists.
    pub fn has_relation(&self, name: &plan::QualifiedName) -> bool {
        self.catalog.schema(&name.schema).is_some_and(|schema| self.relation_exists(schema.oid, &name.name))
    }

    /// A relation's name for messages: qualified unless its schema is on the search path.
    pub(crate) fn shown_name(&self, schema: Oid, name: &str) -> String {
        self.shown_schema(schema) + &quote_identifier(name)
    }

    /// What stands before the name of a schema's object in messages: nothing if the schema is on the search path.
    pub(crate) fn shown_schema(&self, schema: Oid) -> String {
        let schema = self.catalog.schema_name(schema).unwrap_or_default();
        let implicit = schema == "pg_catalog" || schema == self.actor.temp_schema;
        if implicit || self.actor.search_path.iter().any(|on_path| on_path == schema) {
            String::new()
        } else {
            format!("{}.", quote_identifier(schema))
        }
    }

    /// Every table of the database.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<TableDescriptor>> {
        self.catalog.objects().filter_map(|object| match object {
            Descriptor::Table(table) => Some(table),
            _ => None,
        })
    }

    /// Every sequence of the database.
    pub fn sequences(&self) -> impl Iterator<Item = &Arc<SequenceDescriptor>> {
        self.catalog.objects().filter_map(|object| match object {
            Descriptor::Sequence(sequence) => Some(sequence),
            _ => None,
        })
    }

    pub(crate) fn key(&self, object: &Descriptor) -> Bytes {
        catalog_store::descriptor_key(home_of(object, self.actor.database), object.oid())
    }
}
