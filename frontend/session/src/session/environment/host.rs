//! What SQL functions read of the session: catalog, settings, sequences.

use std::{
    collections::{BTreeSet, HashMap},
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use access::{CancelHandle, clock::micros_now};
use arc_swap::{ArcSwap, ArcSwapOption};
use catalog::{
    Catalog, ColumnId, Descriptor, Domain, IndexId, SequenceDescriptor, TableDescriptor, TriggerDescriptor,
    ViewDescriptor,
    rights::{Privileges, Rights},
};
use catalog_store::{
    Snapshot,
    sequence::{OwnSequence, Position},
};
use executable::names_role;
use functions::{
    Acting, AdvisoryLock, CatalogCall, EvalContext, FunctionState, Host, Restriction, RunAs, RunningTransactions,
    host::{Coordination, Deparser, Process, Routines, Sequences, SystemRelations, Transactions},
};
use notifications::{Inbox, Said};
use parking_lot::Mutex;
use proto::kv::ForgetStatements;
use settings::{
    Gate, RoleSwitch, Settings, Shortcut, Shortcuts, cluster_value, identity::Identities, parameter, show_value,
};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::{
    Engine, Signal,
    session::{
        commit::{
            pending_changes::PendingChanges,
            transaction::{HostMark, Mode},
        },
        environment::{
            advisory::AdvisoryLocks, domains::Domains, listed::Listed, notice::cut_name, notice_queue::NoticeQueue,
            sizes::ReportedChanges, weak_host::WeakHost,
        },
        execute::audit::Auditor,
        routines::ComputedFunctions,
    },
};

/// Shared between a session and the functions its statements call.
pub(crate) struct SessionHost {
    pub(crate) engine: Engine,
    pub(crate) settings: Arc<Mutex<Settings>>,
    /// The catalog of the running statement.
    pub(crate) snapshot: ArcSwap<Snapshot>,
    pub(crate) cancel: CancelHandle,
    /// Roles that the session has taken on.
    pub(crate) identities: Identities,
    pub(crate) auditor: Arc<Auditor>,
    /// `currval` of each sequence this session has used, and which was last.
    used: Mutex<(HashMap<Oid, i64>, Option<Oid>)>,
    /// Sequences that the open transaction has made or restarted, from which nobody else takes values: their positions
    /// are written when it commits.
    pub(crate) own_sequences: Mutex<HashMap<Oid, OwnSequence>>,
    /// Its cursors and prepared statements, as system views show them.
    pub(crate) listed: Listed,
    /// Where the client and the server are.
    ends: [Option<SocketAddr>; 2],
    /// When the last transaction that asked for a number began, and the number.
    pub(crate) numbered: Mutex<Option<(i64, u64)>>,
    /// The numbers of the open savepoints, as far as anything was written behind them.
    savepoint_numbers: Mutex<Vec<Option<u64>>>,
    /// All that the transaction's savepoints have drawn, as rows have them. Each is smaller than the write that it was drawn for.
    pub(super) drawn_numbers: Mutex<BTreeSet<u32>>,
    pub(crate) ages: Mutex<crate::transaction_numbers::Ages>,
    /// The context of the running statement, for conditions of domains.
    pub(crate) eval: ArcSwapOption<EvalContext>,
    domains: Domains,
    /// Functions of the catalog that are called without the session.
    pub(crate) computed: ComputedFunctions,
    /// What a role was allowed last, so that not every value of a long statement asks again.
    allowed: Mutex<Option<Allowed>>,
    /// What the open transaction has said.
    pub(crate) said: Mutex<Said>,
    /// Channels that the session listens to, in the order of their LISTEN.
    pub(crate) channels: Mutex<Vec<Arc<str>>>,
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) advisory: Arc<AdvisoryLocks>,
    /// What the client is yet to be told.
    pub(crate) notices: NoticeQueue,
    /// Of the running statement's transaction.
    pub(crate) mode: Mutex<Option<Mode>>,
    pub(crate) functions: Arc<FunctionState>,
    /// Rows that the open transaction has changed.
    pub(crate) changes: PendingChanges,
    /// Rows that others had changed when the session last asked for a size.
    pub(crate) reported_changes: Mutex<Option<ReportedChanges>>,
}

/// Privileges on a sequence that a role was found to have.
struct Allowed {
    catalog: Arc<Catalog>,
    user: Arc<str>,
    sequence: Oid,
    any: Privileges,
}

impl Allowed {
    fn is(&self, catalog: &Arc<Catalog>, user: &Arc<str>, sequence: Oid, any: Privileges) -> bool {
        Arc::ptr_eq(&self.catalog, catalog)
            && (self.sequence, self.any) == (sequence, any)
            && (Arc::ptr_eq(&self.user, user) || self.user == *user)
    }
}

impl std::fmt::Debug for SessionHost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SessionHost").finish_non_exhaustive()
    }
}

impl SessionHost {
    /// When a wait has to end: with its statement, or else after the timeout.
    pub(super) fn deadline(&self, timeout: Option<Duration>) -> Option<Instant> {
        self.cancel.deadline().or_else(|| timeout.map(|timeout| Instant::now() + timeout))
    }

    fn version(&self) -> types::PgVersion {
        self.eval.load().as_ref().map(|eval| eval.format.version).unwrap_or_default()
    }

    pub(crate) fn new(
        engine: Engine,
        settings: Settings,
        snapshot: Arc<Snapshot>,
        cancel: CancelHandle,
        identities: Identities,
        advisory: AdvisoryLocks,
        ends: [Option<SocketAddr>; 2],
    ) -> Self {
        let (used, own_sequences, listed, numbered, savepoint_numbers, eval, domains) = Default::default();
        let (allowed, said, channels, inbox, notices, mode) = Default::default();
        let computed = ComputedFunctions::default();
        let (settings, snapshot) = (Arc::new(Mutex::new(settings)), ArcSwap::new(snapshot));
        let advisory = Arc::new(advisory);
        Self {
            engine,
            settings,
            snapshot,
            cancel,
            identities,
            used,
            own_sequences,
            listed,
            ends,
            numbered,
            savepoint_numbers,
            drawn_numbers: Mutex::default(),
            ages: Mutex::default(),
            eval,
            domains,
            computed,
            allowed,
            said,
            channels,
            inbox,
            advisory,
            notices,
            mode,
            auditor: Arc::default(),
            functions: Arc::default(),
            changes: PendingChanges::default(),
            reported_changes: Mutex::default(),
        }
    }

    /// [`RunAs::enter`] for code that takes its context from the session.
    pub(crate) fn switch_role(&self, run_as: RunAs, catalog: &Catalog) -> RoleSwitch {
        RoleSwitch::enter(run_as, &self.settings, &self.identities, catalog)
    }

    /// A statement's context as another user has it under the present settings.
    fn context_of(&self, user: Arc<str>, catalog: &Catalog, statement: &EvalContext) -> EvalContext {
        let mut eval = EvalContext { user, ..statement.clone() };
        crate::session::core::apply_settings(&mut eval, &self.settings.lock(), catalog);
        eval
    }

    pub(crate) fn audited_by(mut self, auditor: Auditor) -> Self {
        self.auditor = Arc::new(auditor);
        self
    }

    /// As many savepoints are open now.
    pub(crate) fn number_savepoints(&self, open: usize) {
        self.savepoint_numbers.lock().resize(open, None);
    }

    /// What was written behind the open savepoint is undone; what comes has another number.
    pub(crate) fn forget_number(&self) {
        if let Some(last) = self.savepoint_numbers.lock().last_mut() {
            *last = None;
        }
    }

    /// SET, or RESET with `None`.
    pub(crate) fn set_parameter(&self, name: &str, value: Option<&str>, local: bool) -> SqlResult<()> {
        let is_name = name.eq_ignore_ascii_case("application_name");
        let (kept, notice) = value.filter(|_| is_name).map(cut_name).unzip();
        let catalog = &self.snapshot.load().catalog;
        let before = names_role(name).then(|| self.current_user(catalog));
        self.gate(catalog).set(&mut self.settings.lock(), name, kept.or(value), local)?;
        if let Some(role) = before.and_then(|before| Some(self.current_user(catalog)).filter(|role| *role != before)) {
            self.auditor.role_changed(&role);
        }
        notice.flatten().into_iter().for_each(|notice| self.tell(notice));
        Ok(())
    }

    /// Who may set what, by a catalog.
    pub(crate) fn gate<'a>(&'a self, catalog: &'a Catalog) -> Gate<'a> {
        Gate { catalog, identities: &self.identities }
    }

    /// The role whose privileges count now.
    pub(crate) fn current_user(&self, catalog: &Catalog) -> Arc<str> {
        self.identities.names(&self.settings.lock(), catalog).1
    }

    /// Its OID.
    pub(crate) fn current_role(&self, catalog: &Catalog) -> Oid {
        self.identities.current_role(&self.settings.lock(), catalog)
    }

    /// For the evaluation context, which the session itself holds: a cycle would keep both alive.
    pub(crate) fn weak(self: &Arc<Self>) -> Arc<dyn Host> {
        Arc::new(WeakHost(Arc::downgrade(self)))
    }

    /// What functions have done in the open transaction.
    pub(crate) fn mark(&self) -> HostMark {
        HostMark {
            own_sequences: self.own_sequences.lock().iter().map(|(oid, own)| (*oid, *own)).collect(),
            said: self.said.lock().mark(),
            advisory: self.advisory.mark(),
        }
    }

    /// Undoes what functions have done since.
    pub(crate) async fn rollback_to(&self, mark: &HostMark) {
        self.own_sequences.lock().retain(|sequence, present| {
            let saved = mark.own_sequences.iter().find(|(known, _)| known == sequence).map(|(_, saved)| *saved);
            match saved {
                Some(saved) => *present = present.rolled_back(saved),
                // Its lock goes too, so others draw from it again.
                None => self.engine.sequences().give_back(*sequence),
            }
            saved.is_some()
        });
        self.said.lock().rollback_to(mark.said);
        self.advisory.end_transaction(mark.advisory).await;
    }

    /// Undoes what functions have done in a transaction that rolls back.
    pub(crate) async fn rolled_back(&self) {
        self.end_number(false);
        self.end_changes(false).await;
        self.rollback_to(&HostMark::default()).await;
    }

    /// DISCARD SEQUENCES.
    pub(crate) fn forget_sequences(&self) {
        *self.used.lock() = Default::default();
    }

    fn sequence(&self, oid: Oid) -> SqlResult<Arc<SequenceDescriptor>> {
        match self.snapshot.load().catalog.get(oid) {
            Some(Descriptor::Sequence(sequence)) => Ok(sequence.clone()),
            Some(Descriptor::Table(table)) => Err(not_a_sequence(&table.name)),
            Some(Descriptor::View(view)) => Err(not_a_sequence(&view.name)),
            _ => Err(SqlError::new(SqlState::UndefinedTable, format!("could not open relation with OID {oid}"))),
        }
    }

    /// Where a sequence stands.
    pub(crate) async fn position(&self, sequence: &SequenceDescriptor) -> SqlResult<Position> {
        let own = self.own_sequences.lock().get(&sequence.oid).copied();
        match own {
            Some(own) => Ok(own.position),
            None => self.engine.sequences().position(sequence).await,
        }
    }

    /// 25006 in a transaction that is READ ONLY, unless the sequence is temporary.
    fn check_may_write(&self, function: &str, sequence: Oid) -> SqlResult<()> {
        if !self.mode.lock().is_some_and(|mode| mode.read_only) {
            return Ok(());
        }
        let schema = self.sequence(sequence)?.schema;
        if self.snapshot.load().catalog.is_temporary_schema(schema) {
            return Ok(());
        }
        let message = format!("cannot execute {function} in a read-only transaction");
        Err(SqlError::new(SqlState::ReadOnlySqlTransaction, message))
    }

    fn next(&self, oid: Oid) -> SqlResult<i64> {
        let sequence = self.sequence(oid)?;
        if let Some(own) = self.own_sequences.lock().get_mut(&oid) {
            let value = own.position.next(&sequence)?;
            own.position = Position { value, called: true };
            return Ok(value);
        }
        if let Some(value) = self.engine.sequences().try_next(&sequence) {
            return Ok(value);
        }
        let sets_aside = Shortcuts::from_settings(|name| self.setting(name)).allow(Shortcut::SequenceBlocks);
        wait(self.cancel.until_ended(self.engine.sequences().next(
            self.engine.store(),
            self.advisory.database,
            &sequence,
            sets_aside,
        )))
    }
}

fn not_a_sequence(name: &str) -> SqlError {
    SqlError::new(SqlState::WrongObjectType, format!("\"{name}\" is not a sequence"))
}

/// Waits for something short inside a function, which cannot await.
pub(crate) fn wait<T>(work: impl Future<Output = T>) -> T {
    let block = || tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(work));
    types::interrupt::uninterrupted(|| governor::idle(block))
}

impl Host for SessionHost {
    fn may_use(&self, user: &Arc<str>, sequence: Oid, any: Privileges) -> bool {
        let catalog = self.catalog();
        let mut known = self.allowed.lock();
        let is_known = known.as_ref().is_some_and(|known| known.is(&catalog, user, sequence, any));
        if is_known {
            return true;
        }
        let allowed = Rights::of(&catalog, user).may_use(sequence, any);
        *known = allowed.then(|| Allowed { catalog, user: Arc::clone(user), sequence, any });
        allowed
    }

    fn catalog(&self) -> Arc<Catalog> {
        Arc::clone(&self.snapshot.load().catalog)
    }

    fn setting(&self, name: &str) -> Option<String> {
        if let Some(parameter) = parameter(name).filter(|parameter| parameter.cluster) {
            let settings = wait(self.engine.client().meta().cluster().settings()).ok()?;
            return Some(show_value(parameter, &cluster_value(parameter, &settings)));
        }
        let of_transaction = self.mode.lock().and_then(|mode| mode.setting(name));
        of_transaction.map(str::to_owned).or_else(|| self.settings.lock().show(name).ok().map(|(_, value)| value))
    }

    fn set_setting(&self, name: &str, value: &str, local: bool) -> SqlResult<String> {
        self.set_parameter(&name.to_lowercase(), Some(value), local)?;
        self.settings.lock().show(name).map(|(_, value)| value)
    }

    fn tell(&self, notice: Notice) {
        SessionHost::tell(self, notice);
    }

    fn client(&self) -> Option<SocketAddr> {
        self.ends[0]
    }

    fn server(&self) -> Option<SocketAddr> {
        self.ends[1]
    }

    fn function_state(&self) -> Option<Arc<FunctionState>> {
        Some(Arc::clone(&self.functions))
    }

    fn sleep(&self, microseconds: i64) -> SqlResult<()> {
        let micros = u64::try_from(microseconds).unwrap_or(0);
        let nap = async {
            tokio::time::sleep(Duration::from_micros(micros)).await;
            Ok(())
        };
        let timeout = self.settings.lock().effective().statement_timeout;
        wait(self.cancel.guard(self.deadline(timeout), nap))
    }
}

impl Sequences for SessionHost {
    fn next_value(&self, sequence: Oid) -> SqlResult<i64> {
        self.check_may_write("nextval()", sequence)?;
        let value = self.next(sequence)?;
        let mut used = self.used.lock();
        used.0.insert(sequence, value);
        used.1 = Some(sequence);
        Ok(value)
    }

    fn current_value(&self, sequence: Option<Oid>) -> SqlResult<i64> {
        let used = self.used.lock();
        let no_last = || {
            let message = "lastval is not yet defined in this session";
            SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
        };
        let oid = sequence.or(used.1).ok_or_else(no_last)?;
        // The last one may have been dropped since.
        let found = self.sequence(oid).map_err(|error| if sequence.is_none() { no_last() } else { error })?;
        let name = found.name.clone();
        used.0.get(&oid).copied().ok_or_else(|| {
            let message = format!("currval of sequence \"{name}\" is not yet defined in this session");
            SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
        })
    }

    fn last_value(&self, sequence: Oid) -> SqlResult<Option<i64>> {
        let descriptor = self.sequence(sequence)?;
        let own = self.own_sequences.lock().get(&sequence).map(|own| own.position);
        let position =
            own.map_or_else(|| wait(self.cancel.until_ended(self.engine.sequences().position(&descriptor))), Ok)?;
        Ok(position.called.then_some(position.value))
    }

    fn last_sequence(&self) -> Option<Oid> {
        self.used.lock().1
    }

    fn set_value(&self, sequence: Oid, value: i64, called: bool) -> SqlResult<i64> {
        self.check_may_write("setval()", sequence)?;
        let descriptor = self.sequence(sequence)?;
        let position = Position { value, called };
        let own = match self.own_sequences.lock().get_mut(&sequence) {
            Some(own) => {
                own.position = position;
                true
            }
            None => false,
        };
        if !own {
            let is_temporary = self.catalog().is_temporary_schema(descriptor.schema);
            wait(self.cancel.until_ended(self.engine.sequences().set(&descriptor, position, is_temporary)))?;
        }
        if called {
            self.used.lock().0.insert(sequence, value);
        }
        Ok(value)
    }
}

impl Deparser for SessionHost {
    fn definition(&self, _function: &str, _args: &[Datum]) -> SqlResult<Option<String>> {
        Ok(None)
    }

    fn expression(
        &self,
        env: &EvalContext,
        table: &TableDescriptor,
        text: &str,
        expected: Option<SqlType>,
        pretty: bool,
    ) -> Option<String> {
        let context = resolver::BindContext { catalog: &self.catalog(), eval: env };
        printer::show_expression(text, table, expected, pretty, &context).ok()
    }

    fn view_text(&self, env: &EvalContext, view: &ViewDescriptor, pretty: bool) -> Option<String> {
        printer::show_view(view, pretty, &resolver::BindContext { catalog: &self.catalog(), eval: env }).ok()
    }

    fn domain_expression(
        &self,
        env: &EvalContext,
        domain: &Domain,
        text: &str,
        check: bool,
        pretty: bool,
    ) -> Option<String> {
        let context = resolver::BindContext { catalog: &self.catalog(), eval: env };
        match check {
            true => printer::show_domain_check(text, domain.base, pretty, &context).ok(),
            false => printer::show_domain_default(text, domain.base, &context).ok(),
        }
    }

    fn type_named(&self, env: &EvalContext, name: &str) -> SqlResult<SqlType> {
        let context = resolver::BindContext { catalog: &self.catalog(), eval: env };
        resolver::Resolver::new(&context, name).sql_type(&parser::parse_type(name)?)
    }

    fn columns_shown(&self, env: &EvalContext, view: &ViewDescriptor) -> Option<(Oid, Vec<Option<ColumnId>>)> {
        binder::columns_shown(view, &resolver::BindContext { catalog: &self.catalog(), eval: env }).ok()
    }

    fn argument_default(&self, env: &EvalContext, text: &str, of: SqlType) -> Option<String> {
        printer::show_default(text, of, &resolver::BindContext { catalog: &self.catalog(), eval: env }).ok()
    }

    fn rule_texts(
        &self,
        env: &EvalContext,
        relation: &catalog::Descriptor,
        rule: &catalog::RuleDescriptor,
    ) -> Option<Vec<String>> {
        let context = resolver::BindContext { catalog: &self.catalog(), eval: env };
        Some(binder::Definition::of_rule(relation, rule).map(|text| text.present_text(&context)).collect())
    }

    fn standard_body(&self, env: &EvalContext, routine: &catalog::RoutineDescriptor) -> Option<String> {
        let context = resolver::BindContext { catalog: &self.catalog(), eval: env };
        Some(binder::Definition::of_body(routine)?.present_text(&context))
    }

    fn trigger_condition(
        &self,
        env: &EvalContext,
        relation: Oid,
        trigger: &TriggerDescriptor,
        pretty: bool,
    ) -> Option<String> {
        let catalog = self.catalog();
        let context = resolver::BindContext { catalog: &catalog, eval: env };
        let columns = resolver::relation_columns(relation, &context);
        printer::show_trigger_condition(trigger.condition.as_ref()?, columns, pretty, &context).ok()
    }
}

impl Routines for SessionHost {
    fn check_domain(&self, user: &Arc<str>, domain: Oid, value: &Datum) -> SqlResult<()> {
        let eval = self.eval.load();
        let eval = eval.as_deref().ok_or_else(|| SqlError::internal("a domain is checked outside of a statement"))?;
        let catalog = &self.snapshot.load().catalog;
        if eval.user == *user {
            return self.domains.check(domain, value, catalog, eval);
        }
        // The stored context is from the other side of a role switch.
        self.domains.check(domain, value, catalog, &self.context_of(Arc::clone(user), catalog, eval))
    }

    fn run_as(&self, run_as: RunAs, catalog: &Catalog, env: &EvalContext) -> SqlResult<Acting> {
        let switch = self.switch_role(run_as, catalog);
        let user = self.current_user(catalog);
        let eval = if user == env.user { env.clone() } else { self.context_of(user, catalog, env) };
        Ok(Acting::new(eval, switch))
    }

    fn restriction(&self) -> Restriction {
        self.settings.lock().restriction()
    }

    fn only_computes(&self, env: &EvalContext, call: CatalogCall<'_>) -> SqlResult<bool> {
        self.can_compute(env, call)
    }

    fn compute(&self, env: &EvalContext, call: CatalogCall<'_>, args: Vec<Datum>) -> SqlResult<Datum> {
        self.computed_value(env, call, args)
    }
}

impl SystemRelations for SessionHost {
    fn system_relation(&self, schema: &str, name: &str) -> Option<Oid> {
        plan::system_catalog::virtual_table(schema, name)?.in_version(self.version()).map(|table| table.oid)
    }

    fn system_columns(&self, schema: &str, name: &str) -> Vec<&'static str> {
        let table =
            plan::system_catalog::virtual_table(schema, name).and_then(|table| table.in_version(self.version()));
        table.map_or_else(Vec::new, |table| table.columns.iter().map(|column| column.name).collect())
    }

    fn system_relation_name(&self, oid: Oid) -> Option<(String, String)> {
        let table = plan::system_catalog::virtual_table_by_oid(oid)?;
        Some((table.schema.to_owned(), table.name.to_owned()))
    }
}

impl Coordination for SessionHost {
    fn notify(&self, channel: &str, payload: &str) -> SqlResult<()> {
        self.said.lock().notify(channel, payload)
    }

    fn listening(&self) -> Vec<String> {
        self.channels.lock().iter().map(ToString::to_string).collect()
    }

    fn notification_queue_usage(&self) -> SqlResult<f64> {
        wait(self.engine.notify().usage())
    }

    fn advisory_lock(&self, lock: AdvisoryLock, transaction: bool, wait: bool) -> SqlResult<bool> {
        self.lock_advisory(lock, transaction, wait)
    }

    fn advisory_unlock(&self, lock: Option<AdvisoryLock>) -> SqlResult<bool> {
        self.unlock_advisory(lock)
    }
}

impl Transactions for SessionHost {
    fn transaction_number(&self, began: i64, assign: bool) -> SqlResult<Option<u64>> {
        if assign {
            return Ok(Some(self.assign_number(began)));
        }
        Ok(self.numbered.lock().filter(|(owner, _)| *owner == began).map(|(_, number)| number))
    }

    fn transaction_age(&self, xid: u32, transaction: i64, statement: i64) -> SqlResult<i32> {
        let own = self.transaction_number(transaction, false)?;
        let mut ages = self.ages.lock();
        let reference = own.unwrap_or_else(|| ages.reference(statement, || self.engine.new_transaction_number()));
        Ok(ages.age(xid, reference))
    }

    fn writer_number(&self, began: i64) -> SqlResult<Option<u64>> {
        let whole = self.transaction_number(began, true)?;
        let mut open = self.savepoint_numbers.lock();
        let Some(innermost) = open.last_mut() else { return Ok(whole) };
        Ok(Some(*innermost.get_or_insert_with(|| {
            let number = self.engine.new_transaction_number();
            self.drawn_numbers.lock().insert(number as u32);
            number
        })))
    }

    fn is_own_writer(&self, xmin: u32) -> bool {
        self.own_number().is_some_and(|own| own as u32 == xmin) || self.drawn_numbers.lock().contains(&xmin)
    }

    fn running_transactions(&self, transaction: i64, statement: i64) -> SqlResult<RunningTransactions> {
        self.seen_transactions(transaction, statement)
    }

    fn transaction_status(&self, number: u64) -> SqlResult<Option<&'static str>> {
        self.status_of(number)
    }
}

impl Process for SessionHost {
    fn round_trips(&self) -> u64 {
        telemetry::round_trips::count()
    }

    fn region(&self) -> Option<String> {
        self.engine.client().regions().own()
    }

    fn shard_of(&self, key: &[u8]) -> Option<u64> {
        Some(self.engine.client().ranges().route(key).shard.0)
    }

    fn signal(&self, backend_pid: i32, terminate: bool) -> bool {
        wait(self.engine.signal(backend_pid, if terminate { Signal::Terminate } else { Signal::Cancel }))
    }

    fn forget_statements(&self, role: Oid, database: Oid, statement: i64) {
        wait(self.engine.forget_statements(ForgetStatements { role: role.0, database: database.0, statement }));
    }

    fn count_use(&self, relation: Oid, what: functions::RelationUse, count: u64) {
        self.engine.relations().add(self.advisory.database, relation, what, count);
    }

    fn forget_uses(&self) {
        wait(self.engine.forget_relations(self.advisory.database));
    }

    fn count_changes(&self, key: Oid, what: functions::RelationUse, count: u64) {
        self.changes.count(key, what, count);
    }

    fn reset_changes(&self, key: Oid, analyzed: bool) {
        self.changes.reset(key, analyzed);
    }

    fn index_bytes(&self, table: &TableDescriptor, index: IndexId, statement: i64) -> SqlResult<u64> {
        wait(self.size_of_index(self.advisory.database, table, index, statement))
    }

    fn database_bytes(&self, database: Oid, statement: i64) -> SqlResult<u64> {
        wait(self.size_of_database(database, statement))
    }

    fn reload(&self) {
        self.engine.reload();
    }

    fn session_role(&self, backend_pid: i32) -> Option<Oid> {
        let own = self.engine.sessions().get(backend_pid).map(|session| session.role);
        own.or_else(|| {
            let sessions = wait(self.engine.all_sessions());
            sessions.iter().find(|session| session.pid == backend_pid).map(|session| Oid(session.role))
        })
    }

    fn blockers(&self, backend_pid: i32) -> Vec<i32> {
        let sessions = wait(self.engine.sessions_with_waits());
        let session = sessions.into_iter().find(|session| session.pid == backend_pid);
        session.and_then(|session| session.wait).map_or_else(Vec::new, |wait| wait.blockers)
    }

    fn clock_time(&self) -> Option<i64> {
        Some(micros_now())
    }

    fn process_start(&self) -> Option<i64> {
        Some(self.engine.began())
    }

    fn configuration_time(&self) -> Option<i64> {
        Some(self.engine.reloaded())
    }

    fn query_text(&self, backend_pid: i32) -> Option<Arc<str>> {
        Some(self.engine.sessions().get(backend_pid)?.query())
    }
}
