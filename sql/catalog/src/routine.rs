//! Descriptors of functions, procedures and triggers.
//!
//! A routine's body is kept as the text it was written in; its types are those of the catalog at its creation. Triggers
//! are a part of their table's descriptor, so that whoever writes a table knows them without looking further.

use serde::{Deserialize, Serialize};
use types::{Oid, SqlType};

use crate::{ColumnId, Deferrable, rights::Acl};

/// What a routine is called as.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoutineKind {
    /// In expressions and FROM.
    Function,
    /// By CALL.
    Procedure,
    /// In expressions, over rows.
    Aggregate,
}

/// What a routine is written in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Language {
    /// SQL statements in a string.
    Sql,
    /// SQL statements that are a part of the definition: RETURN or BEGIN ATOMIC.
    StandardSql,
    /// PL/pgSQL.
    PlPgSql,
    /// The session carries it out. None of these is kept in the catalog.
    Internal,
}

/// How an argument is passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ArgumentMode {
    /// IN
    In,
    /// OUT
    Out,
    /// INOUT
    InOut,
    /// VARIADIC: the rest of the call's arguments as an array.
    Variadic,
    /// A column of RETURNS TABLE.
    Table,
}

impl ArgumentMode {
    /// Whether a call gives it.
    pub fn is_input(self) -> bool {
        matches!(self, Self::In | Self::InOut | Self::Variadic)
    }

    /// Whether it is a part of the result.
    pub fn is_output(self) -> bool {
        matches!(self, Self::Out | Self::InOut | Self::Table)
    }
}

/// An argument.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RoutineArgument {
    /// Its name; empty without one.
    pub name: String,
    /// How it is passed.
    pub mode: ArgumentMode,
    /// Its type, without length or precision.
    pub of: SqlType,
    /// DEFAULT as SQL text.
    #[serde(default)]
    pub default: Option<String>,
}

/// Whether a routine may run beside others of its query (`proparallel`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Parallel {
    /// UNSAFE
    #[default]
    Unsafe,
    /// RESTRICTED
    Restricted,
    /// SAFE
    Safe,
}

/// A function or procedure.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RoutineDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// OID of its schema.
    pub schema: Oid,
    /// Its name.
    pub name: String,
    /// OID of its owner.
    pub owner: Oid,
    /// Function or procedure.
    pub kind: RoutineKind,
    /// Its arguments, those of the result among them.
    pub arguments: Vec<RoutineArgument>,
    /// Type of its result; record with several output arguments, void without any result.
    pub result: SqlType,
    /// Answers any number of rows.
    pub returns_set: bool,
    /// What it is written in.
    pub language: Language,
    /// Its text.
    pub body: String,
    /// What it may depend on.
    pub volatility: Volatility,
    /// NULL in, NULL out.
    pub strict: bool,
    /// Runs as its owner.
    pub security_definer: bool,
    /// LEAKPROOF
    pub leakproof: bool,
    /// PARALLEL
    pub parallel: Parallel,
    /// COST
    pub cost: f32,
    /// ROWS; zero unless it answers a set.
    pub rows: f32,
    /// Parameters that are set while it runs.
    pub settings: Vec<(String, String)>,
    /// COMMENT ON FUNCTION.
    #[serde(default)]
    pub comment: Option<String>,
    /// OIDs of relations and routines that it cannot be without.
    #[serde(default)]
    pub depends_on: Vec<Oid>,
    /// Who may do what; `None` is its kind's default.
    #[serde(default)]
    pub acl: Option<Acl>,
    /// What an aggregate is made of.
    #[serde(default)]
    pub aggregate: Option<Box<AggregateParts>>,
    /// The event triggers that call it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub event_triggers: Vec<crate::EventTriggerDescriptor>,
    /// False for those of the first release, which stored `refcursor` as text.
    #[serde(default)]
    pub knows_refcursor: bool,
    /// What the names in a [standard](Language::StandardSql) body mean; `None` for other bodies, and for one that was stored below
    /// cluster version 4 while nothing was renamed since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub names: Option<crate::QueryNames>,
}

/// The functions behind an aggregate.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AggregateParts {
    /// The function that takes a row's arguments into the state, by its quoted name with its schema.
    pub step: String,
    /// Type of the state.
    pub state: SqlType,
    /// The state before the first row, as text.
    pub initial: Option<String>,
    /// The function that makes the result of the last state.
    pub finish: Option<String>,
    /// It takes NULLs of the arguments' types, too.
    pub finish_extra: bool,
    /// How it goes along with frames that lose their first rows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moving: Option<Box<MovingParts>>,
}

/// Functions of an aggregate that can take rows out of its state again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MovingParts {
    /// The function that takes a row's arguments out of the state, by its quoted name with its schema.
    pub inverse: String,
    /// The other functions of this way.
    pub parts: AggregateParts,
}

impl RoutineDescriptor {
    /// Whether the session itself carries it out. Others in the same language are further names of built-in functions.
    pub fn is_of_session(&self) -> bool {
        (self.language == Language::Internal && self.is_built_in()) || self.is_of_amcheck()
    }

    /// Whether it is one of the `session_functions`, which no catalog holds.
    pub fn is_built_in(&self) -> bool {
        (self.language == Language::Internal && self.body.is_empty())
            || crate::session_functions::functions_named(&self.name).any(|known| known.oid == self.oid)
    }

    /// Arguments that a call gives, in order.
    pub fn inputs(&self) -> impl Iterator<Item = &RoutineArgument> {
        self.arguments.iter().filter(|argument| argument.mode.is_input())
    }

    /// Arguments that make the result, in order.
    pub fn outputs(&self) -> impl Iterator<Item = &RoutineArgument> {
        self.arguments.iter().filter(|argument| argument.mode.is_output())
    }

    /// Types of the input arguments, which tell routines of one name apart.
    pub fn signature(&self) -> Vec<Oid> {
        self.inputs().map(|argument| argument.of.declared()).collect()
    }

    /// Whether its input arguments have these types.
    pub fn has_inputs(&self, types: &[SqlType]) -> bool {
        let stored = |of: SqlType| if self.knows_refcursor { of.declared() } else { of.without_refcursor().declared() };
        self.inputs().map(|argument| stored(argument.of)).eq(types.iter().copied().map(stored))
    }

    /// Whether the last argument takes the rest of a call's arguments.
    pub fn is_variadic(&self) -> bool {
        self.arguments.iter().any(|argument| argument.mode == ArgumentMode::Variadic)
    }
}

/// When a trigger fires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TriggerTiming {
    /// BEFORE
    Before,
    /// AFTER
    After,
    /// INSTEAD OF
    InsteadOf,
}

/// What a trigger fires for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TriggerEvent {
    /// INSERT
    Insert,
    /// UPDATE
    Update,
    /// DELETE
    Delete,
    /// TRUNCATE
    Truncate,
}

impl TriggerEvent {
    /// As TG_OP names it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Insert => "INSERT",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
            Self::Truncate => "TRUNCATE",
        }
    }
}

/// When a trigger is active (`tgenabled`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum TriggerEnabled {
    /// Unless `session_replication_role` is replica.
    #[default]
    Origin,
    /// Never.
    Disabled,
    /// Only if `session_replication_role` is replica.
    Replica,
    /// Always.
    Always,
}

impl TriggerEnabled {
    /// As the system catalog shows it.
    pub fn code(self) -> char {
        match self {
            Self::Origin => 'O',
            Self::Disabled => 'D',
            Self::Replica => 'R',
            Self::Always => 'A',
        }
    }

    /// Whether the trigger or rule fires in a session whose `session_replication_role` is replica, or is not.
    pub fn fires(self, is_replica: bool) -> bool {
        self == Self::Always || self == if is_replica { Self::Replica } else { Self::Origin }
    }
}

/// A trigger.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TriggerDescriptor {
    /// Its OID.
    pub oid: Oid,
    /// Its name, unique for its table.
    pub name: String,
    /// OID of its function.
    pub function: Oid,
    /// BEFORE, AFTER or INSTEAD OF.
    pub timing: TriggerTiming,
    /// For which events.
    pub events: Vec<TriggerEvent>,
    /// UPDATE OF these columns; empty for any.
    pub columns: Vec<ColumnId>,
    /// FOR EACH ROW.
    pub for_each_row: bool,
    /// WHEN as SQL text.
    pub condition: Option<String>,
    /// Arguments, always strings.
    pub arguments: Vec<String>,
    /// REFERENCING OLD TABLE AS.
    pub old_table: Option<String>,
    /// REFERENCING NEW TABLE AS.
    pub new_table: Option<String>,
    /// Set for CREATE CONSTRAINT TRIGGER.
    pub constraint: Option<Deferrable>,
    /// FROM of a constraint trigger.
    #[serde(default)]
    pub referenced: Option<Oid>,
    /// When it is active.
    pub enabled: TriggerEnabled,
    /// COMMENT ON TRIGGER.
    #[serde(default)]
    pub comment: Option<String>,
    /// OID of the partitioned table's trigger that it is a copy of.
    #[serde(default)]
    pub parent: Option<Oid>,
}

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
