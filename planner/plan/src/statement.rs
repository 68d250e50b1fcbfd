//! Bound statements.

use std::sync::Arc;

use catalog::{TableDescriptor, rights::Privileges};
use copy::CopyOptions;
use types::{Oid, SqlType};

use crate::{Ddl, DeclareCursor, Delete, FetchDirection, Insert, Merge, Query, Rewritten, RoutineCall, Update};

/// One statement, bound.
#[derive(Clone, Debug)]
pub enum Statement {
    /// SELECT, VALUES, TABLE, WITH … SELECT.
    Query(Box<Query>),
    /// INSERT.
    Insert(Box<Insert>),
    /// UPDATE.
    Update(Box<Update>),
    /// DELETE.
    Delete(Box<Delete>),
    /// MERGE.
    Merge(Box<Merge>),
    /// COPY … FROM STDIN.
    CopyFrom(Box<CopyFrom>),
    /// COPY … TO STDOUT.
    CopyTo(Box<CopyTo>),
    /// EXPLAIN.
    Explain(Box<Explain>),
    /// CREATE, ALTER, DROP, TRUNCATE, COMMENT, GRANT …
    Ddl(Box<Ddl>),
    /// BEGIN / START TRANSACTION, with the tag that says which.
    Begin(TransactionMode, &'static str),
    /// COMMIT; `chain` is AND CHAIN.
    Commit {
        /// AND CHAIN.
        chain: bool,
    },
    /// ROLLBACK.
    Rollback {
        /// AND CHAIN.
        chain: bool,
    },
    /// PREPARE TRANSACTION, with its identifier.
    PrepareTransaction(String),
    /// COMMIT PREPARED and ROLLBACK PREPARED.
    EndPrepared {
        /// The transaction's identifier.
        gid: String,
        /// COMMIT.
        commit: bool,
    },
    /// A statement with data-modifying statements in its WITH.
    WithChanges(Box<WithChanges>),
    /// What rules have made of a change.
    Rewritten(Box<Rewritten>),
    /// SAVEPOINT.
    Savepoint(String),
    /// ROLLBACK TO.
    RollbackTo(String),
    /// RELEASE.
    Release(String),
    /// SET TRANSACTION, or SET SESSION CHARACTERISTICS AS TRANSACTION with `session`.
    SetTransaction {
        /// What to set.
        mode: TransactionMode,
        /// For later transactions of the session.
        session: bool,
    },
    /// SET CONSTRAINTS DEFERRED (true) or IMMEDIATE.
    SetConstraints {
        /// Their names as they were written; `None` is ALL.
        names: Option<Vec<Vec<String>>>,
        /// DEFERRED.
        deferred: bool,
    },
    /// SET name = value; `None` is DEFAULT.
    Set {
        /// Parameter name, lower case.
        name: String,
        /// Its new value as text.
        value: Option<String>,
        /// SET LOCAL.
        local: bool,
    },
    /// ALTER SYSTEM.
    AlterSystem(AlterSystem),
    /// BACKUP, RESTORE, CREATE SUBSCRIPTION …
    Operation(Box<crate::Operation>),
    /// SET TRANSACTION SNAPSHOT.
    SetSnapshot(String),
    /// LISTEN.
    Listen(String),
    /// UNLISTEN; `None` is all channels.
    Unlisten(Option<String>),
    /// NOTIFY.
    Notify {
        /// The channel.
        channel: String,
        /// What comes with it; empty if nothing was given.
        payload: String,
    },
    /// SHOW name; "all" for SHOW ALL.
    Show(String),
    /// RESET name; `None` is RESET ALL.
    Reset(Option<String>),
    /// PREPARE.
    Prepare {
        /// Its name.
        name: String,
        /// Declared parameter types.
        parameters: Vec<SqlType>,
        /// Text of the statement.
        statement: String,
        /// The query string that PREPARE stands in, for `pg_prepared_statements`.
        text: String,
    },
    /// EXECUTE.
    Execute {
        /// Which.
        name: String,
        /// Arguments as expressions without input.
        arguments: Vec<crate::Expr>,
        /// Their source text, re-bound to the declared types.
        texts: Vec<String>,
    },
    /// CREATE TABLE … AS EXECUTE.
    CreateAsExecute(Box<CreateAsExecute>),
    /// DEALLOCATE; `None` is ALL.
    Deallocate(Option<String>),
    /// DISCARD ALL / PLANS / TEMP / SEQUENCES, upper case.
    Discard(String),
    /// VACUUM.
    Vacuum {
        /// Which tables; empty for every table.
        tables: Vec<Arc<TableDescriptor>>,
        /// ANALYZE them too.
        analyze: bool,
    },
    /// ANALYZE; empty for every table.
    Analyze(Vec<Arc<TableDescriptor>>),
    /// CHECKPOINT and other statements that have nothing to do here and that PostgreSQL answers with a tag.
    Nothing {
        /// Command tag.
        tag: &'static str,
    },
    /// DECLARE name CURSOR.
    DeclareCursor(Box<DeclareCursor>),
    /// FETCH / MOVE.
    Fetch {
        /// Cursor.
        name: String,
        /// Where to.
        direction: FetchDirection,
        /// MOVE.
        discard: bool,
    },
    /// CLOSE; `None` is ALL.
    CloseCursor(Option<String>),
    /// DO.
    Do {
        /// LANGUAGE
        language: String,
        /// The code.
        body: String,
    },
    /// CALL.
    Call(Box<RoutineCall>),
    /// LOCK TABLE.
    LockTable {
        /// The tables and views that it names.
        relations: Vec<Oid>,
        /// Without their descendants.
        only: bool,
        mode: proto::ObjectMode,
        /// NOWAIT.
        nowait: bool,
        /// Any of these privileges will do.
        privileges: Privileges,
    },
}

/// CREATE TABLE … AS EXECUTE.
#[derive(Clone, Debug)]
pub struct CreateAsExecute {
    /// The statement's text up to EXECUTE.
    pub head: String,
    /// The prepared statement.
    pub name: String,
    /// Its arguments as text.
    pub arguments: Vec<String>,
    /// What follows them.
    pub tail: String,
}

/// ALTER SYSTEM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AlterSystem {
    /// SET name = value; `None` is DEFAULT, and RESET.
    Set {
        /// Parameter name, lower case.
        name: String,
        /// Its new value as text.
        value: Option<String>,
    },
    /// RESET ALL.
    ResetAll,
    /// DRAIN, DECOMMISSION or ACTIVATE, of a NODE or a VOLUME.
    Node {
        /// Which.
        node: u64,
        /// Whether it is a volume.
        is_volume: bool,
        /// What becomes of it.
        action: NodeAction,
    },
    /// SPLIT SHARD, MERGE SHARD, MOVE SHARD, CANCEL JOB, REBALANCE.
    Place(proto::meta::Order),
    /// FINALIZE UPGRADE.
    FinalizeUpgrade,
    /// ABANDON SHARD, by its number.
    AbandonShard(u64),
    /// RELEASE PROTECTED TIMESTAMP, by its name.
    ReleaseProtection(String),
    /// SET SHARD … READ ONLY or READ WRITE.
    ShardMode {
        /// Which.
        shard: u64,
        /// Whether it is to refuse writes.
        read_only: bool,
    },
}

/// What becomes of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeAction {
    /// It keeps its replicas and leads none.
    Drain,
    /// Its replicas move elsewhere, and it never comes back.
    Decommission,
    /// It takes its full part again.
    Activate,
}

/// Transaction characteristics; `None` keeps the session's default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionMode {
    /// ISOLATION LEVEL.
    pub isolation: Option<IsolationLevel>,
    /// READ ONLY / READ WRITE.
    pub read_only: Option<bool>,
    /// DEFERRABLE.
    pub deferrable: Option<bool>,
}

/// Isolation levels. READ UNCOMMITTED is READ COMMITTED, as in PostgreSQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsolationLevel {
    /// The same as READ COMMITTED, under its own name.
    ReadUncommitted,
    /// A snapshot for each statement.
    ReadCommitted,
    /// A snapshot for the transaction.
    RepeatableRead,
    /// Strict serializability.
    Serializable,
}

impl IsolationLevel {
    /// Whether all statements of a transaction see the same snapshot.
    pub fn has_one_snapshot(self) -> bool {
        matches!(self, Self::RepeatableRead | Self::Serializable)
    }
}

/// COPY … FROM STDIN.
#[derive(Clone, Debug)]
pub struct CopyFrom {
    /// An INSERT with `columns`, defaults and checks bound and an empty VALUES source; the rows come from the client.
    pub insert: crate::Insert,
    /// Types of the columns in the data, in order.
    pub types: Vec<SqlType>,
    /// WHERE, over the table's row before its triggers see it.
    pub condition: Option<crate::Expr>,
    /// Options.
    pub options: CopyOptions,
    /// The file of the session's node that has the rows instead of the client.
    pub file: Option<String>,
}

/// COPY … TO STDOUT.
#[derive(Clone, Debug)]
pub struct CopyTo {
    /// What answers the rows: a query, or a change with RETURNING.
    pub statement: Statement,
    /// Their columns.
    pub fields: Vec<crate::Field>,
    /// Options.
    pub options: CopyOptions,
    /// The file of the session's node that takes the rows instead of the client.
    pub file: Option<String>,
}

/// A statement with data-modifying statements in its WITH.
#[derive(Clone, Debug)]
pub struct WithChanges {
    /// Position in the WITH, and the statement, in order. Where each stands, the WITH holds an empty VALUES.
    pub changes: Vec<(usize, Statement)>,
    /// Positions of those whose rows nobody reads. They run after the others and the statement itself, the last one first.
    pub unread: Vec<usize>,
    /// The statement that the WITH belongs to: a query, INSERT, UPDATE, DELETE or MERGE, or the one that a rule puts in its place.
    pub main: Statement,
}

/// EXPLAIN.
#[derive(Clone, Debug)]
pub struct Explain {
    /// What is explained.
    pub statement: Statement,
    /// ANALYZE.
    pub analyze: bool,
    /// VERBOSE.
    pub verbose: bool,
    /// COSTS (on by default).
    pub costs: bool,
    /// TIMING (on by default).
    pub timing: bool,
    /// SUMMARY (as ANALYZE by default).
    pub summary: bool,
    /// FORMAT.
    pub format: ExplainFormat,
}

/// How EXPLAIN writes a plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ExplainFormat {
    /// One row for each line.
    #[default]
    Text,
    /// A document.
    Json,
    /// A document.
    Xml,
    /// A document.
    Yaml,
}
