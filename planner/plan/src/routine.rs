//! Calls and definitions of functions and procedures, and definitions of triggers.

use std::sync::Arc;

use catalog::{RoutineDescriptor, RoutineKind, TriggerDescriptor, TriggerEnabled};
use functions::CatalogCall;
use types::{Datum, Oid, SqlType};

use crate::{Expr, QualifiedName, Query, RoleName};

/// A call of a routine that the catalog defines. Nothing evaluates it but the session, which runs the routine.
#[derive(Clone, Debug)]
pub struct RoutineCall {
    /// The routine as the catalog had it when the statement was bound.
    pub routine: Arc<RoutineDescriptor>,
    /// Its name, with the schema where the name alone means something else.
    pub shown: String,
    /// A value for each input argument, defaults filled in, converted to the types of this call.
    pub args: Vec<Expr>,
    /// Their types, which decide what a polymorphic routine does.
    pub types: Vec<SqlType>,
    /// What CALL gives for arguments that are only outputs.
    pub outputs: Vec<Expr>,
    /// How many of them the statement gives; defaults come last.
    pub given: usize,
    /// Names and types of the columns of a row that it answers, with polymorphism resolved; one for a plain value.
    pub columns: Vec<(String, SqlType)>,
    /// It answers rows rather than plain values.
    pub is_row: bool,
    /// What becomes of what it answers.
    pub answer: RoutineAnswer,
    /// Type of the call as an expression.
    pub sql_type: SqlType,
    /// Of an aggregate: what is done with the rows that the one argument holds.
    pub fold: Option<Box<Fold>>,
    /// Set if it stands for a correlated subquery that locks rows. The arguments are that query's parameters.
    pub locking_query: Option<Arc<Query>>,
    /// The collation of the arguments, if it orders otherwise than the database's.
    pub collation: Option<String>,
}

/// An aggregate of the catalog, for the types of one call.
#[derive(Clone, Debug)]
pub struct Fold {
    /// Takes the state and a row's arguments, and answers the next state.
    pub step: RoutineCall,
    /// Makes the result of the last state.
    pub finish: Option<RoutineCall>,
    /// The state before the first row.
    pub initial: Datum,
    /// A row with a NULL does not count.
    pub strict: bool,
    /// Elements of the array are rows of arguments.
    pub rows: bool,
    /// Takes the state and a row's arguments, and answers the state without the row, or NULL if it cannot.
    pub inverse: Option<RoutineCall>,
}

/// What a call makes of a routine's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoutineAnswer {
    /// One value: a row as a record, NULL for no row.
    Value,
    /// A list of rows, each a record of `columns`.
    Rows,
    /// A list of values, each a record of one field.
    Values,
}

/// CREATE FUNCTION or PROCEDURE.
#[derive(Clone, Debug)]
pub struct CreateRoutine {
    /// Its name.
    pub name: QualifiedName,
    /// OR REPLACE.
    pub or_replace: bool,
    /// Everything about it; the executor fills in OIDs of itself, its schema and its owner.
    pub routine: RoutineDescriptor,
}

/// A routine as a statement names it.
#[derive(Clone, Debug)]
pub struct RoutineName {
    /// What the statement calls it.
    pub word: RoutineWord,
    /// Schemas in which it may be, in order.
    pub schemas: Vec<String>,
    /// Its name as written.
    pub shown: String,
    /// Its name.
    pub name: String,
    /// Types of its input arguments; `None` when the name says enough.
    pub arguments: Option<Vec<SqlType>>,
}

/// What ALTER changes; `None` stays as it is.
#[derive(Clone, Debug, Default)]
pub struct RoutineOptions {
    /// IMMUTABLE, STABLE, VOLATILE
    pub volatility: Option<catalog::Volatility>,
    /// STRICT
    pub strict: Option<bool>,
    /// SECURITY DEFINER
    pub security_definer: Option<bool>,
    /// LEAKPROOF
    pub leakproof: Option<bool>,
    /// PARALLEL
    pub parallel: Option<catalog::Parallel>,
    /// COST
    pub cost: Option<f32>,
    /// ROWS
    pub rows: Option<f32>,
    /// SET, and RESET without a value.
    pub settings: Vec<(String, Option<String>)>,
    /// RESET ALL
    pub reset_all: bool,
}

/// ALTER FUNCTION, PROCEDURE or ROUTINE, and COMMENT on one.
#[derive(Clone, Debug)]
pub enum RoutineChange {
    /// Its properties.
    Options(RoutineOptions),
    /// RENAME TO
    Rename(String),
    /// OWNER TO
    Owner(RoleName),
    /// SET SCHEMA
    Schema(String),
    /// COMMENT
    Comment(Option<String>),
}

/// CREATE TRIGGER.
#[derive(Clone, Debug)]
pub struct CreateTrigger {
    /// The table or view.
    pub table: QualifiedName,
    /// OR REPLACE.
    pub or_replace: bool,
    /// UPDATE OF, by name.
    pub columns: Vec<String>,
    /// The function, without arguments.
    pub function: RoutineName,
    /// Everything else; the executor fills in the OID.
    pub trigger: TriggerDescriptor,
}

/// A trigger that is changed.
#[derive(Clone, Debug)]
pub struct AlterTrigger {
    /// Its name.
    pub name: String,
    /// Its table or view.
    pub table: QualifiedName,
    /// What becomes of it.
    pub change: TriggerChange,
}

/// ALTER TABLE … ENABLE or DISABLE TRIGGER.
#[derive(Clone, Debug)]
pub struct EnableTriggers {
    /// The table.
    pub table: QualifiedName,
    /// IF EXISTS
    pub if_exists: bool,
    /// ONLY: not those of partitions.
    pub only: bool,
    /// Which.
    pub which: WhichTriggers,
    /// When they are active from now on.
    pub enabled: TriggerEnabled,
}

impl RoutineCall {
    /// The columns of a row that it answers; none when it may have any.
    pub fn row_columns(&self) -> &[(String, SqlType)] {
        match self.columns.as_slice() {
            // A list of values has the whole row as its one column.
            [(name, of)] if self.is_row && name.is_empty() && of.oid.is_row() => &[],
            columns => columns,
        }
    }

    /// The call as one that is made without the session; `None` where more than a plain value is asked for.
    pub fn in_place(&self) -> Option<CatalogCall<'_>> {
        let routine = &self.routine;
        let is_plain = self.answer == RoutineAnswer::Value && !self.is_row && self.fold.is_none();
        let is_function = routine.kind == RoutineKind::Function && !routine.returns_set;
        (is_plain && is_function).then_some(CatalogCall {
            routine,
            types: &self.types,
            result: self.sql_type,
            collation: self.collation.as_deref(),
        })
    }

    /// A call of a function for a plain value, whose arguments are given when it is made.
    pub fn of_value(call: CatalogCall<'_>) -> Self {
        let CatalogCall { routine, types, result, collation } = call;
        Self {
            routine: Arc::clone(routine),
            shown: String::new(),
            args: Vec::new(),
            types: types.to_vec(),
            outputs: Vec::new(),
            given: types.len(),
            columns: vec![(String::new(), result)],
            is_row: false,
            answer: RoutineAnswer::Value,
            sql_type: result,
            fold: None,
            locking_query: None,
            collation: collation.map(str::to_owned),
        }
    }

    /// What it may depend on.
    pub fn volatility(&self) -> catalog::Volatility {
        self.routine.volatility
    }
}

impl RoutineWord {
    /// As messages write it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Function => "function",
            Self::Procedure => "procedure",
            Self::Routine => "routine",
            Self::Aggregate => "aggregate",
        }
    }

    /// Whether it means routines of this kind. An aggregate is a function, too.
    pub fn means(self, kind: RoutineKind) -> bool {
        match self {
            Self::Function => kind != RoutineKind::Procedure,
            Self::Procedure => kind == RoutineKind::Procedure,
            Self::Routine => true,
            Self::Aggregate => kind == RoutineKind::Aggregate,
        }
    }
}

/// What a routine without a result answers.
pub const VOID: SqlType = SqlType::new(Oid::VOID);

/// What DROP, ALTER and COMMENT call a routine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoutineWord {
    /// FUNCTION
    Function,
    /// PROCEDURE
    Procedure,
    /// ROUTINE
    Routine,
    /// AGGREGATE
    Aggregate,
}

/// What becomes of a trigger.
#[derive(Clone, Debug)]
pub enum TriggerChange {
    /// DROP TRIGGER.
    Drop {
        /// IF EXISTS
        if_exists: bool,
    },
    /// ALTER TRIGGER … RENAME TO.
    Rename(String),
    /// COMMENT ON TRIGGER.
    Comment(Option<String>),
}

/// Which triggers ALTER TABLE enables or disables.
#[derive(Clone, Debug)]
pub enum WhichTriggers {
    /// This one.
    Named(String),
    /// ALL
    All,
    /// USER: all but those of constraints.
    User,
}
