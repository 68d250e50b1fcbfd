//! The session's host as evaluation contexts have it: the session itself holds one of these.

use std::{
    net::SocketAddr,
    sync::{Arc, Weak},
};

use catalog::{
    Catalog, ColumnId, Domain, IndexId, TableDescriptor, TriggerDescriptor, ViewDescriptor, rights::Privileges,
};
use functions::{
    Acting, AdvisoryLock, CatalogCall, EvalContext, FunctionState, Host, Restriction, RunAs, RunningTransactions,
    host::{Coordination, Deparser, Process, Routines, Sequences, SystemRelations, Transactions},
};
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid, SqlType};

use crate::session::SessionHost;

/// A host that does not keep its session alive.
#[derive(Debug)]
pub(crate) struct WeakHost(pub(crate) Weak<SessionHost>);

impl WeakHost {
    fn host(&self) -> SqlResult<Arc<SessionHost>> {
        self.0.upgrade().ok_or_else(|| SqlError::internal("the session has ended"))
    }
}

impl Host for WeakHost {
    fn may_use(&self, user: &Arc<str>, sequence: Oid, any: Privileges) -> bool {
        self.0.upgrade().is_some_and(|host| host.may_use(user, sequence, any))
    }

    fn catalog(&self) -> Arc<Catalog> {
        self.0.upgrade().map_or_else(Arc::default, |host| host.catalog())
    }

    fn setting(&self, name: &str) -> Option<String> {
        self.0.upgrade()?.setting(name)
    }

    fn set_setting(&self, name: &str, value: &str, local: bool) -> SqlResult<String> {
        self.host()?.set_setting(name, value, local)
    }

    fn client(&self) -> Option<SocketAddr> {
        self.0.upgrade()?.client()
    }

    fn server(&self) -> Option<SocketAddr> {
        self.0.upgrade()?.server()
    }

    fn tell(&self, notice: sql_error::Notice) {
        self.0.upgrade().inspect(|host| host.tell(notice));
    }

    fn function_state(&self) -> Option<Arc<FunctionState>> {
        self.0.upgrade()?.function_state()
    }

    fn sleep(&self, microseconds: i64) -> SqlResult<()> {
        self.host()?.sleep(microseconds)
    }
}

impl Sequences for WeakHost {
    fn next_value(&self, sequence: Oid) -> SqlResult<i64> {
        self.host()?.next_value(sequence)
    }

    fn current_value(&self, sequence: Option<Oid>) -> SqlResult<i64> {
        self.host()?.current_value(sequence)
    }

    fn last_value(&self, sequence: Oid) -> SqlResult<Option<i64>> {
        self.host()?.last_value(sequence)
    }

    fn last_sequence(&self) -> Option<Oid> {
        self.0.upgrade()?.last_sequence()
    }

    fn set_value(&self, sequence: Oid, value: i64, called: bool) -> SqlResult<i64> {
        self.host()?.set_value(sequence, value, called)
    }
}

impl Deparser for WeakHost {
    fn definition(&self, function: &str, args: &[Datum]) -> SqlResult<Option<String>> {
        self.host()?.definition(function, args)
    }

    fn expression(
        &self,
        env: &EvalContext,
        table: &TableDescriptor,
        text: &str,
        expected: Option<SqlType>,
        pretty: bool,
    ) -> Option<String> {
        self.0.upgrade()?.expression(env, table, text, expected, pretty)
    }

    fn view_text(&self, env: &EvalContext, view: &ViewDescriptor, pretty: bool) -> Option<String> {
        self.0.upgrade()?.view_text(env, view, pretty)
    }

    fn domain_expression(
        &self,
        env: &EvalContext,
        domain: &Domain,
        text: &str,
        check: bool,
        pretty: bool,
    ) -> Option<String> {
        self.0.upgrade()?.domain_expression(env, domain, text, check, pretty)
    }

    fn type_named(&self, env: &EvalContext, name: &str) -> SqlResult<SqlType> {
        self.host()?.type_named(env, name)
    }

    fn columns_shown(&self, env: &EvalContext, view: &ViewDescriptor) -> Option<(Oid, Vec<Option<ColumnId>>)> {
        self.0.upgrade()?.columns_shown(env, view)
    }

    fn argument_default(&self, env: &EvalContext, text: &str, of: SqlType) -> Option<String> {
        self.0.upgrade()?.argument_default(env, text, of)
    }

    fn rule_texts(
        &self,
        env: &EvalContext,
        relation: &catalog::Descriptor,
        rule: &catalog::RuleDescriptor,
    ) -> Option<Vec<String>> {
        self.0.upgrade()?.rule_texts(env, relation, rule)
    }

    fn standard_body(&self, env: &EvalContext, routine: &catalog::RoutineDescriptor) -> Option<String> {
        self.0.upgrade()?.standard_body(env, routine)
    }

    fn trigger_condition(
        &self,
        env: &EvalContext,
        relation: Oid,
        trigger: &TriggerDescriptor,
        pretty: bool,
    ) -> Option<String> {
        self.0.upgrade()?.trigger_condition(env, relation, trigger, pretty)
    }
}

impl Routines for WeakHost {
    fn check_domain(&self, user: &Arc<str>, domain: Oid, value: &Datum) -> SqlResult<()> {
        self.host()?.check_domain(user, domain, value)
    }

    fn run_as(&self, run_as: RunAs, catalog: &Catalog, env: &EvalContext) -> SqlResult<Acting> {
        self.host()?.run_as(run_as, catalog, env)
    }

    fn restriction(&self) -> Restriction {
        self.0.upgrade().map_or(Restriction::SecurityRestricted, |host| host.restriction())
    }

    fn only_computes(&self, env: &EvalContext, call: CatalogCall<'_>) -> SqlResult<bool> {
        self.host()?.only_computes(env, call)
    }

    fn compute(&self, env: &EvalContext, call: CatalogCall<'_>, args: Vec<Datum>) -> SqlResult<Datum> {
        self.host()?.compute(env, call, args)
    }
}

impl SystemRelations for WeakHost {
    fn system_relation(&self, schema: &str, name: &str) -> Option<Oid> {
        self.0.upgrade()?.system_relation(schema, name)
    }

    fn system_columns(&self, schema: &str, name: &str) -> Vec<&'static str> {
        self.0.upgrade().map_or_else(Vec::new, |host| host.system_columns(schema, name))
    }

    fn system_relation_name(&self, oid: Oid) -> Option<(String, String)> {
        self.0.upgrade()?.system_relation_name(oid)
    }
}

impl Coordination for WeakHost {
    fn advisory_lock(&self, lock: AdvisoryLock, transaction: bool, wait: bool) -> SqlResult<bool> {
        self.host()?.advisory_lock(lock, transaction, wait)
    }

    fn advisory_unlock(&self, lock: Option<AdvisoryLock>) -> SqlResult<bool> {
        self.host()?.advisory_unlock(lock)
    }

    fn notify(&self, channel: &str, payload: &str) -> SqlResult<()> {
        self.host()?.notify(channel, payload)
    }

    fn listening(&self) -> Vec<String> {
        self.0.upgrade().map_or_else(Vec::new, |host| host.listening())
    }

    fn notification_queue_usage(&self) -> SqlResult<f64> {
        self.host()?.notification_queue_usage()
    }
}

impl Transactions for WeakHost {
    fn transaction_number(&self, began: i64, assign: bool) -> SqlResult<Option<u64>> {
        self.host()?.transaction_number(began, assign)
    }

    fn transaction_age(&self, xid: u32, transaction: i64, statement: i64) -> SqlResult<i32> {
        self.host()?.transaction_age(xid, transaction, statement)
    }

    fn writer_number(&self, began: i64) -> SqlResult<Option<u64>> {
        self.host()?.writer_number(began)
    }

    fn is_own_writer(&self, xmin: u32) -> bool {
        self.0.upgrade().is_some_and(|host| host.is_own_writer(xmin))
    }

    fn running_transactions(&self, transaction: i64, statement: i64) -> SqlResult<RunningTransactions> {
        self.host()?.running_transactions(transaction, statement)
    }

    fn transaction_status(&self, number: u64) -> SqlResult<Option<&'static str>> {
        self.host()?.transaction_status(number)
    }
}

impl Process for WeakHost {
    fn round_trips(&self) -> u64 {
        self.0.upgrade().map_or(0, |host| host.round_trips())
    }

    fn region(&self) -> Option<String> {
        self.0.upgrade()?.region()
    }

    fn shard_of(&self, key: &[u8]) -> Option<u64> {
        self.0.upgrade()?.shard_of(key)
    }

    fn signal(&self, backend_pid: i32, terminate: bool) -> bool {
        self.0.upgrade().is_some_and(|host| host.signal(backend_pid, terminate))
    }

    fn blockers(&self, backend_pid: i32) -> Vec<i32> {
        self.0.upgrade().map_or_else(Vec::new, |host| host.blockers(backend_pid))
    }

    fn forget_statements(&self, role: Oid, database: Oid, statement: i64) {
        if let Some(host) = self.0.upgrade() {
            host.forget_statements(role, database, statement);
        }
    }

    fn count_use(&self, relation: Oid, what: functions::RelationUse, count: u64) {
        if let Some(host) = self.0.upgrade() {
            host.count_use(relation, what, count);
        }
    }

    fn forget_uses(&self) {
        if let Some(host) = self.0.upgrade() {
            host.forget_uses();
        }
    }

    fn count_changes(&self, key: Oid, what: functions::RelationUse, count: u64) {
        if let Some(host) = self.0.upgrade() {
            host.count_changes(key, what, count);
        }
    }

    fn reset_changes(&self, key: Oid, analyzed: bool) {
        if let Some(host) = self.0.upgrade() {
            host.reset_changes(key, analyzed);
        }
    }

    fn index_bytes(&self, table: &TableDescriptor, index: IndexId, statement: i64) -> SqlResult<u64> {
        self.host()?.index_bytes(table, index, statement)
    }

    fn database_bytes(&self, database: Oid, statement: i64) -> SqlResult<u64> {
        self.host()?.database_bytes(database, statement)
    }

    fn reload(&self) {
        if let Some(host) = self.0.upgrade() {
            host.reload();
        }
    }

    fn session_role(&self, backend_pid: i32) -> Option<Oid> {
        self.0.upgrade()?.session_role(backend_pid)
    }

    fn configuration_time(&self) -> Option<i64> {
        self.0.upgrade()?.configuration_time()
    }

    fn query_text(&self, backend_pid: i32) -> Option<Arc<str>> {
        self.0.upgrade()?.query_text(backend_pid)
    }

    fn clock_time(&self) -> Option<i64> {
        self.0.upgrade()?.clock_time()
    }

    fn process_start(&self) -> Option<i64> {
        self.0.upgrade()?.process_start()
    }
}
