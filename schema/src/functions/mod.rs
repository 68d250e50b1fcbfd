//! Built-in functions, operators, casts and aggregates with PostgreSQL's signatures and semantics.
//!
//! The binder resolves names against these tables and keeps `&'static Function`; the row evaluator calls
//! `eval` on datums; the vectorized path wraps the same function as a DataFusion UDF, found again by
//! `key()` at a shard. Operators are functions: `a + b` on int4 is the function with operator "+".

mod aggregate;
mod array;
mod bits;
mod boolean;
mod casts;
mod compare;
mod datetime;
mod enums;
mod extension;
mod geometry;
mod hashes;
mod image;
mod json;
mod money;
mod network;
mod number;
mod order;
mod range;
mod resolve;
mod search;
mod send;
mod set;
mod spread;
mod state;
mod system;
mod table;
mod template;
mod text;
mod transaction;
mod value;
mod xml;

pub use aggregate::ROWS_JSON_AGG;
pub use array::array_assign;
pub use enums::is_enum_support;
pub(crate) use enums::value_of as enum_value_of;
pub use extension::{
    EXTENSIONS, Extension, Extensions, extension_functions, extension_named, hstore_assign, hstore_of_row,
};
pub(crate) use extension::{hstore_from_array, hstore_to_json, hstore_to_jsonb, without_accents};
pub use geometry::{shape_assign, subscript_type, subscripted};
pub use json::{json_assign, json_record};
pub(crate) use json::{scan as json_scan, write_string as write_json_string};
pub use range::range_constructor;
pub use resolve::{
    ActualTypes, Polymorphic, Resolved, Signature, common_type, element_of, polymorphic, resolve_aggregate,
    resolve_function, resolve_operator, resolve_ordered_set, resolve_set_function, resolve_signature, signatures_of,
    stands_for,
};
pub use resolve::{resolve_function_with, resolve_operator_with, resolve_set_function_with};
pub use set::{ROUTINE_ROWS, ROW_LIST};
pub use spread::variadic_spread;
pub use state::{FunctionState, InTrigger};
pub use system::{
    COLLATIONS, Keyword, KeywordClass, ObjectNames, argument_default, check_returned_row, collation_named,
    constraint_definition, default_oid, defined_record, domain_check, expression_text, format_type, identity_value,
    index_definition, index_key_text, is_one_row, keywords, large_object_acl, name_fields, needs_names, object_name,
    partition_keys, partition_operands, record_assign, record_field, record_is_null, relations_of_derived,
    resolve_object, row_barrier, row_is_sampled, rule_definition, rule_oid, trigger_action, trigger_condition,
    type_by_name, type_name, updatable_columns, updatable_events, value_size, view_text,
};
pub(crate) use system::{builtin_name, known_names, label_mark, read_object};
pub use table::{
    aggregate_by_key, all_aggregates, all_functions, all_ordered_sets, all_set_functions, function_by_key,
    is_aggregate, is_ordered_set, is_scalar, is_set_returning, is_window, set_function,
};
pub(crate) use template::{Refusal, read_by_template};
pub(crate) use text::lower;
pub use text::{quote_identifier, quote_literal};

use proto::SqlResult;
use sharddb_proto as proto;

use crate::{Datum, Oid, SqlType};

/// What a function may depend on besides its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Volatility {
    /// Only its arguments: may be folded and pushed to shards.
    Immutable,
    /// Session state and the statement's snapshot: constant within a statement.
    Stable,
    /// Anything.
    Volatile,
}

/// Values that stable and volatile functions read. Filled once a statement, by the session.
#[derive(Clone, Debug)]
pub struct EvalContext {
    /// Start of the transaction (`now()`): microseconds since 1970-01-01 UTC.
    pub transaction_time: i64,
    /// Start of the statement: microseconds since 1970-01-01 UTC.
    pub statement_time: i64,
    /// Session time zone.
    pub time_zone: crate::TimeZone,
    /// DateStyle, IntervalStyle, extra_float_digits, bytea_output: how values become text.
    pub format: crate::FormatSettings,
    /// Name of the current role.
    pub user: std::sync::Arc<str>,
    /// Name of the session's role.
    pub session_user: std::sync::Arc<str>,
    /// Name of the database.
    pub database: std::sync::Arc<str>,
    /// Schemas on the search path that exist, in order.
    pub search_path: std::sync::Arc<[String]>,
    /// Process id shown to clients.
    pub backend_pid: i32,
    /// The session, for functions that read its catalog, settings or sequences. Absent at shards, which run no such
    /// function.
    pub host: Option<std::sync::Arc<dyn Host>>,
}

impl EvalContext {
    /// For what is computed outside of any session: nobody's, at the epoch, with the usual formats.
    pub fn without_session() -> Self {
        let format = crate::FormatSettings::default();
        Self {
            transaction_time: 0,
            statement_time: 0,
            time_zone: format.time_zone.clone(),
            format,
            user: "".into(),
            session_user: "".into(),
            database: "".into(),
            search_path: [].into(),
            backend_pid: 0,
            host: None,
        }
    }

    /// Name of the schema that holds the session's temporary relations, once it has any.
    pub fn temp_schema(&self) -> String {
        format!("{TEMP_SCHEMA_PREFIX}{}", self.backend_pid)
    }

    /// Schemas in which a relation's bare name is looked for: temporary relations and system catalogs come first unless
    /// the search path gives them another place.
    pub fn relation_path(&self) -> Vec<String> {
        let implicit = [self.temp_schema(), "pg_catalog".to_owned()].into_iter();
        let implicit = implicit.filter(|schema| !self.search_path.contains(schema));
        implicit.chain(self.search_path.iter().cloned()).collect()
    }
}

/// What names of schemas with temporary relations begin with; the session's process id follows.
pub const TEMP_SCHEMA_PREFIX: &str = "pg_temp_";

/// Bits of a process id that count the sessions of a node. Those above are the node's: sessions of different nodes have
/// different ones.
pub const SESSION_BITS: u32 = 19;

/// The first process id of a node's sessions, less one.
pub fn process_ids_of(node: u64) -> i32 {
    // Node ids begin at 1; 31 bits are left of an id.
    ((node.saturating_sub(1) % (1 << (31 - SESSION_BITS))) << SESSION_BITS) as i32
}

/// A call of a function that the catalog defines, for a plain value.
#[derive(Clone, Copy, Debug)]
pub struct CatalogCall<'c> {
    /// The function.
    pub routine: &'c std::sync::Arc<crate::RoutineDescriptor>,
    /// Types of its arguments.
    pub types: &'c [SqlType],
    /// Type of its value.
    pub result: SqlType,
}

impl CatalogCall<'_> {
    /// 0A000 for a function that does more than compute, where no more can be done.
    pub fn refused(&self) -> proto::SqlError {
        let name = &self.routine.name;
        proto::SqlError::unsupported(format!("the function {name}, which does more than compute, at this place"))
    }
}

/// What is counted of a table or an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelationUse {
    /// Times that it was read.
    Scans,
    /// Rows that were read in it or by it.
    RowsRead,
    /// New rows.
    Inserted,
    /// Changed rows.
    Updated,
    /// Removed rows.
    Deleted,
}

/// What functions ask of the session that runs them.
pub trait Host: Send + Sync + std::fmt::Debug {
    /// The catalog as the running statement sees it.
    fn catalog(&self) -> std::sync::Arc<crate::Catalog>;
    /// A parameter as SHOW prints it; `None` for an unknown one.
    fn setting(&self, name: &str) -> Option<String>;
    /// Changes a parameter as SET does; answers its new value.
    fn set_setting(&self, name: &str, value: &str, local: bool) -> SqlResult<String>;
    /// `nextval`.
    fn next_value(&self, sequence: Oid) -> SqlResult<i64>;
    /// `currval`, or `lastval` without a sequence.
    fn current_value(&self, sequence: Option<Oid>) -> SqlResult<i64>;
    /// The sequence that `lastval` tells of.
    fn last_sequence(&self) -> Option<Oid> {
        None
    }
    /// Whether a role has one of these privileges on a sequence.
    fn may_use(&self, user: &std::sync::Arc<str>, sequence: Oid, any: crate::rights::Privileges) -> bool {
        crate::rights::Rights::of(&self.catalog(), user).may_use(sequence, any)
    }
    /// `setval`.
    fn set_value(&self, sequence: Oid, value: i64, called: bool) -> SqlResult<i64>;
    /// A bound CHECK, DEFAULT or index as `pg_get_constraintdef`, `pg_get_indexdef`, `pg_get_viewdef` and their like
    /// print it; `None` for an OID they do not know. `function` is the function's name.
    fn definition(&self, function: &str, args: &[Datum]) -> SqlResult<Option<String>>;
    /// An expression over a table's row as `pg_get_expr` shows it; `expected` is the type of the column that a DEFAULT
    /// is for. `None` if it cannot be read.
    fn expression(
        &self,
        env: &EvalContext,
        table: &crate::TableDescriptor,
        text: &str,
        expected: Option<SqlType>,
        pretty: bool,
    ) -> Option<String> {
        let _ = (env, table, text, expected, pretty);
        None
    }
    /// A view's query as `pg_get_viewdef` shows it; `None` if the session cannot tell.
    fn view_text(&self, env: &EvalContext, view: &crate::ViewDescriptor, pretty: bool) -> Option<String> {
        let _ = (env, view, pretty);
        None
    }
    /// The default of a routine's argument as SQL shows it; `None` if it cannot be read.
    fn argument_default(&self, env: &EvalContext, text: &str, of: SqlType) -> Option<String> {
        let _ = (env, text, of);
        None
    }
    /// The WHEN of a trigger as SQL shows it; `None` if it cannot be read.
    fn trigger_condition(
        &self,
        env: &EvalContext,
        relation: Oid,
        trigger: &crate::TriggerDescriptor,
        pretty: bool,
    ) -> Option<String> {
        let _ = (env, relation, trigger, pretty);
        None
    }
    /// Whether a function of the catalog can be called from where nothing waits for the session: it only computes.
    ///
    /// # Errors
    /// What planning its body answers.
    fn only_computes(&self, env: &EvalContext, call: CatalogCall<'_>) -> SqlResult<bool> {
        let _ = (env, call);
        Ok(false)
    }
    /// Calls such a function; 0A000 if it is none.
    fn compute(&self, env: &EvalContext, call: CatalogCall<'_>, args: Vec<Datum>) -> SqlResult<Datum> {
        let _ = (env, args);
        Err(call.refused())
    }
    /// Checks a value, NULL among them, against the constraints of a domain and of those it is made of: 23502 or 23514 if it
    /// breaks one.
    fn check_domain(&self, domain: Oid, value: &Datum) -> SqlResult<()> {
        let _ = (domain, value);
        Err(proto::SqlError::internal("domains are checked by sessions"))
    }
    /// What a domain's CHECK (an expression over VALUE) or DEFAULT shows; `None` if it cannot be read.
    fn domain_expression(
        &self,
        env: &EvalContext,
        domain: &crate::Domain,
        text: &str,
        check: bool,
        pretty: bool,
    ) -> Option<String> {
        let _ = (env, domain, text, check, pretty);
        None
    }
    /// The relation that a simple view shows, and for each column of the view the one that it is.
    fn columns_shown(
        &self,
        env: &EvalContext,
        view: &crate::ViewDescriptor,
    ) -> Option<(Oid, Vec<Option<crate::ColumnId>>)> {
        let _ = (env, view);
        None
    }
    /// OID of a virtual table of the system.
    fn system_relation(&self, schema: &str, name: &str) -> Option<Oid> {
        let _ = (schema, name);
        None
    }
    /// Schema and name of a virtual table of the system.
    fn system_relation_name(&self, oid: Oid) -> Option<(String, String)> {
        let _ = oid;
        None
    }
    /// Names of a virtual table's columns in order; none if there is no such table.
    fn system_columns(&self, schema: &str, name: &str) -> Vec<&'static str> {
        let _ = (schema, name);
        Vec::new()
    }
    /// Takes an advisory lock until the end of the session or transaction. Answers whether it was taken, which is
    /// always so with `wait`.
    fn advisory_lock(&self, lock: AdvisoryLock, transaction: bool, wait: bool) -> SqlResult<bool> {
        let _ = (lock, transaction, wait);
        Err(proto::SqlError::unsupported("advisory locking"))
    }
    /// Releases an advisory lock of the session, or all of them. Answers whether it was held.
    fn advisory_unlock(&self, lock: Option<AdvisoryLock>) -> SqlResult<bool> {
        let _ = lock;
        Err(proto::SqlError::unsupported("advisory locking"))
    }
    /// Tells whoever listens to a channel, once the transaction has committed (`pg_notify`).
    fn notify(&self, channel: &str, payload: &str) -> SqlResult<()> {
        let _ = (channel, payload);
        Err(proto::SqlError::unsupported("NOTIFY"))
    }
    /// Channels that the session listens to.
    fn listening(&self) -> Vec<String> {
        Vec::new()
    }
    /// What part of the room for notifications is taken by those that this node has yet to deliver.
    fn notification_queue_usage(&self) -> f64 {
        0.0
    }
    /// Sends a cancel or terminate request to another session (`pg_cancel_backend`, `pg_terminate_backend`).
    fn signal(&self, backend_pid: i32, terminate: bool) -> bool;
    /// Forgets what the statements of a role, of a database, or one of them have cost; 0 stands for all
    /// (`pg_stat_statements_reset`).
    fn forget_statements(&self, role: Oid, database: Oid, statement: i64) {
        let _ = (role, database, statement);
    }
    /// Counts how a table or an index is used.
    fn count_use(&self, relation: Oid, what: RelationUse, count: u64) {
        let _ = (relation, what, count);
    }
    /// Forgets these counts in the session's database (`pg_stat_reset`).
    fn forget_uses(&self) {}
    /// Reads again what is read from files (`pg_reload_conf`).
    fn reload(&self) {}
    /// The role that another session of this process logged in as; `None` if there is no such session.
    fn session_role(&self, backend_pid: i32) -> Option<Oid> {
        let _ = backend_pid;
        None
    }
    /// Tells the client something that is no error.
    fn warn(&self, message: proto::SqlError) {
        let _ = message;
    }
    /// Where the client is; `None` if it is in the same process.
    fn client(&self) -> Option<std::net::SocketAddr> {
        None
    }
    /// Where the client has found the server.
    fn server(&self) -> Option<std::net::SocketAddr> {
        None
    }
    /// The number of the transaction that began at this time. It gets one when it is first asked for with `assign`, and
    /// later ones are greater, whichever node they run on.
    fn transaction_number(&self, began: i64, assign: bool) -> SqlResult<Option<u64>> {
        let _ = (began, assign);
        Err(proto::SqlError::unsupported("numbering transactions"))
    }
    /// The number for what this transaction writes now: that of its innermost savepoint, if one is open.
    fn writer_number(&self, began: i64) -> SqlResult<Option<u64>> {
        self.transaction_number(began, true)
    }
    /// What a statement sees of other transactions that began at this time, its transaction at the other (both microseconds
    /// since 1970-01-01 UTC).
    fn running_transactions(&self, transaction: i64, statement: i64) -> SqlResult<RunningTransactions> {
        let _ = (transaction, statement);
        Err(proto::SqlError::unsupported("a list of transactions"))
    }
    /// How a transaction stands: `committed`, `aborted` or `in progress`; `None` if that is not known any more.
    fn transaction_status(&self, number: u64) -> SqlResult<Option<&'static str>> {
        let _ = number;
        Err(proto::SqlError::unsupported("a list of transactions"))
    }
    /// What the clock says: microseconds since 1970-01-01 UTC (`clock_timestamp`).
    fn clock_time(&self) -> Option<i64> {
        None
    }
    /// When the process began: microseconds since 1970-01-01 UTC (`pg_postmaster_start_time`).
    fn process_start(&self) -> Option<i64> {
        None
    }
    /// When the configuration files were last read: microseconds since 1970-01-01 UTC (`pg_conf_load_time`).
    fn configuration_time(&self) -> Option<i64> {
        None
    }
    /// The state of the session that functions of this crate keep themselves.
    fn function_state(&self) -> Option<std::sync::Arc<FunctionState>> {
        None
    }
    /// The text of the running statement of the session with this process id, which is on this node (`current_query`).
    fn query_text(&self, backend_pid: i32) -> Option<std::sync::Arc<str>> {
        let _ = backend_pid;
        None
    }
    /// Waits, ending early with an error when the statement is cancelled (`pg_sleep`).
    fn sleep(&self, microseconds: i64) -> SqlResult<()>;
}

/// Transactions that a snapshot does not see.
#[derive(Clone, Debug, Default)]
pub struct RunningTransactions {
    /// Numbers of those that run, ascending.
    pub running: Vec<u64>,
    /// All from this number on begin later.
    pub end: u64,
}

/// What an advisory lock locks, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AdvisoryLock {
    /// The key.
    pub key: i64,
    /// The key is made of two integers; such keys are apart from single ones.
    pub pair: bool,
    /// Others may share it.
    pub shared: bool,
}

/// Implementation over datums. With `strict`, never called with a NULL argument.
pub type ScalarFn = fn(&EvalContext, &[Datum]) -> SqlResult<Datum>;

/// A scalar function or operator.
#[derive(Debug)]
pub struct Function {
    /// Name as in `pg_proc` (int4pl, upper, date_trunc …).
    pub name: &'static str,
    /// Operator symbol when it implements one: "+", "||", "~*", "=".
    pub operator: Option<&'static str>,
    /// Argument types; may be polymorphic (anyelement, anyarray …). Prefix operators have one.
    pub args: &'static [Oid],
    /// With `Some`, any number of further arguments of this type.
    pub variadic: Option<Oid>,
    /// Result type; may be polymorphic.
    pub result: Oid,
    /// NULL in, NULL out.
    pub strict: bool,
    /// What it may depend on.
    pub volatility: Volatility,
    /// Its implementation.
    pub eval: ScalarFn,
}

impl Function {
    /// Identifies the function across nodes: "name(oid,oid)".
    pub fn key(&self) -> String {
        make_key(self.name, self.args, self.variadic)
    }
}

fn make_key(name: &str, args: &[Oid], variadic: Option<Oid>) -> String {
    let mut args: Vec<String> = args.iter().map(|oid| oid.0.to_string()).collect();
    args.extend(variadic.map(|oid| format!("{}...", oid.0)));
    format!("{name}({})", args.join(","))
}

/// When a cast is applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CastContext {
    /// Anywhere (`castcontext` i).
    Implicit,
    /// Storing into a column (a).
    Assignment,
    /// Only when asked for (e).
    Explicit,
}

/// An aggregate's running state. `merge` takes the state of another accumulator for partial aggregation.
pub trait Accumulator: Send + std::fmt::Debug {
    /// Adds a row's arguments.
    fn update(&mut self, args: &[Datum]) -> SqlResult<()>;
    /// The state as datums of `Aggregate::state` types.
    fn state(&self) -> SqlResult<Vec<Datum>>;
    /// Adds another accumulator's state.
    fn merge(&mut self, state: &[Datum]) -> SqlResult<()>;
    /// The result.
    fn finish(&self) -> SqlResult<Datum>;
}

/// An aggregate function.
#[derive(Debug)]
pub struct Aggregate {
    /// Its name.
    pub name: &'static str,
    /// Argument types; empty for count(*).
    pub args: &'static [Oid],
    /// With `Some`, any number of further arguments of this type.
    pub variadic: Option<Oid>,
    /// Result type; may be polymorphic.
    pub result: Oid,
    /// Types of the state, for partial aggregation.
    pub state: &'static [Oid],
    /// Skips rows with a NULL argument.
    pub strict: bool,
    /// Makes an accumulator for these actual argument types.
    pub accumulator: fn(&[SqlType]) -> Box<dyn Accumulator>,
}

impl Aggregate {
    /// Identifies the aggregate across nodes: "name(oid,oid)".
    pub fn key(&self) -> String {
        make_key(self.name, self.args, self.variadic)
    }
}

/// Rows of a set-returning function, made as they are asked for.
pub type SetRows = Box<dyn Iterator<Item = SqlResult<Vec<Datum>>> + Send>;

/// Implementation of a set-returning function over datums.
pub type SetFn = fn(&EvalContext, &[Datum]) -> SqlResult<SetRows>;

/// A set-returning function.
#[derive(Debug)]
pub struct SetFunction {
    /// Its name.
    pub name: &'static str,
    /// Argument types; may be polymorphic.
    pub args: &'static [Oid],
    /// With `Some`, any number of further arguments of this type.
    pub variadic: Option<Oid>,
    /// Type of the single column, or record; may be polymorphic.
    pub result: Oid,
    /// Names and types of the columns for these actual argument types.
    pub columns: fn(&[SqlType]) -> Vec<(String, SqlType)>,
    /// A NULL argument gives no rows.
    pub strict: bool,
    /// What it may depend on.
    pub volatility: Volatility,
    /// Its implementation.
    pub eval: SetFn,
}
