//! The variables of a running PL/pgSQL function.
//!
//! Every variable has a number, its place in the order of declaration along the blocks around a statement. A statement
//! always sees the same numbers, so that it is planned once: its variables are parameters, and the frame's values are
//! their values.

use std::{
    hash::{BuildHasher, Hash, Hasher},
    sync::Arc,
};

use binder::{NameConflict, Variable, Variables};
use catalog::{Catalog, SystemColumn};
use collation_pass::ParameterCollations;
use functions::ROW_LIST;
use plpgsql::tree::{Conflict, CursorArgument, Sql, TypeName};
use resolver::VariableType;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

/// Names and types of a row's fields.
pub(crate) type Columns = Arc<[(String, SqlType)]>;

/// The type of a variable.
#[derive(Clone, Debug)]
pub(crate) enum Kind {
    /// A plain value.
    Value(SqlType),
    /// A row of a type that has a name.
    Row(SqlType, Columns),
    /// A record: a row of whatever was assigned last.
    Record(Option<Columns>),
}

/// The query of a declared cursor.
#[derive(Clone, Debug)]
pub(crate) struct BoundCursor {
    pub(crate) scroll: Option<bool>,
    pub(crate) arguments: Vec<(String, TypeName)>,
    pub(crate) query: Sql,
}

/// A variable's declaration.
#[derive(Clone, Debug)]
pub(crate) struct Slot {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    pub(crate) collation: Option<String>,
    pub(crate) constant: bool,
    pub(crate) not_null: bool,
    pub(crate) cursor: Option<Arc<BoundCursor>>,
}

/// A block or loop with a name of its own.
#[derive(Clone, Debug)]
struct Scope {
    label: Option<String>,
    /// Number of its first variable.
    first: usize,
}

/// Another name for a variable.
#[derive(Clone, Debug)]
struct Alias {
    name: String,
    slot: usize,
}

/// A relation that only the function knows: the rows that its trigger's statement has changed.
#[derive(Clone, Debug)]
struct Table {
    name: String,
    columns: Columns,
    /// Number of the variable that holds its rows.
    slot: usize,
}

/// The variables of a running function.
#[derive(Debug)]
pub(crate) struct Frame {
    slots: Vec<Slot>,
    tables: Vec<Table>,
    /// System columns of OLD and NEW: the number of the row's variable, and of the one that holds the value.
    system: Vec<(usize, SystemColumn, usize)>,
    /// Of each slot: the parameters of every statement.
    pub(crate) values: Vec<Datum>,
    scopes: Vec<Scope>,
    aliases: Vec<Alias>,
    pub(crate) conflict: Conflict,
    /// A number for the columns of all records.
    signature: u64,
    /// That of the call, which variables have that declare none.
    pub(crate) collation: Option<String>,
}

/// Where a frame stands, to go back to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Level {
    slots: usize,
    scopes: usize,
    aliases: usize,
}

impl Frame {
    pub(crate) fn new() -> Self {
        let conflict = Conflict::Error;
        let (slots, tables, system, values, scopes, aliases) = Default::default();
        Self { slots, tables, system, values, scopes, aliases, conflict, signature: 0, collation: None }
    }

    /// Begins a block.
    pub(crate) fn open(&mut self, label: Option<&str>) -> Level {
        let level = self.level();
        self.scopes.push(Scope { label: label.map(str::to_owned), first: self.slots.len() });
        level
    }

    /// Where it stands now.
    pub(crate) fn level(&self) -> Level {
        Level { slots: self.slots.len(), scopes: self.scopes.len(), aliases: self.aliases.len() }
    }

    /// Forgets what was declared since.
    pub(crate) fn close(&mut self, level: Level) {
        let has_records = self.slots[level.slots..].iter().any(|slot| matches!(slot.kind, Kind::Record(_)));
        self.slots.truncate(level.slots);
        if has_records {
            self.sign();
        }
        self.values.truncate(level.slots);
        self.scopes.truncate(level.scopes);
        self.aliases.truncate(level.aliases);
    }

    /// Declares a variable; answers its number.
    pub(crate) fn declare(&mut self, slot: Slot, value: Datum) -> usize {
        let is_record = matches!(slot.kind, Kind::Record(_));
        self.slots.push(slot);
        self.values.push(value);
        if is_record {
            self.sign();
        }
        self.slots.len() - 1
    }

    /// Declares a variable without anything special.
    pub(crate) fn declare_plain(&mut self, name: &str, kind: Kind, value: Datum) -> usize {
        let slot =
            Slot { name: name.to_owned(), kind, collation: None, constant: false, not_null: false, cursor: None };
        self.declare(slot, value)
    }

    /// Declares a relation by the list of its rows.
    pub(crate) fn declare_table(&mut self, name: &str, columns: Columns, rows: Datum) {
        // No statement can say this name.
        let slot = self.declare_plain("", Kind::Value(SqlType::new(ROW_LIST)), rows);
        self.tables.push(Table { name: name.to_owned(), columns, slot });
    }

    /// Gives the row in a variable a system column, which is no field of it.
    pub(crate) fn declare_system(&mut self, row: usize, column: SystemColumn, value: Datum) {
        let slot = self.declare_plain("", Kind::Value(column.sql_type()), value);
        self.system.push((row, column, slot));
    }

    /// The relations whose names occur in a text, and the rows of each.
    pub(crate) fn tables_in(&self, text: &str) -> (Vec<(String, Columns)>, Vec<Datum>) {
        let named = self.tables.iter().filter(|table| text.to_lowercase().contains(&table.name.to_lowercase()));
        named.map(|table| ((table.name.clone(), Arc::clone(&table.columns)), self.values[table.slot].clone())).unzip()
    }

    /// Gives a variable another name.
    pub(crate) fn alias(&mut self, name: &str, slot: usize) {
        self.aliases.push(Alias { name: name.to_owned(), slot });
    }

    /// Whether no variable is a row, whose columns may change.
    pub(crate) fn has_only_values(&self) -> bool {
        self.slots.iter().all(|slot| matches!(slot.kind, Kind::Value(_)))
    }

    pub(crate) fn slot(&self, at: usize) -> &Slot {
        &self.slots[at]
    }

    /// A record takes on the columns of what is assigned to it.
    pub(crate) fn set_columns(&mut self, at: usize, columns: Columns) {
        if let Kind::Record(known) = &mut self.slots[at].kind
            && known.as_ref() != Some(&columns)
        {
            *known = Some(columns);
            self.sign();
        }
    }

    /// The variable that a name begins with, and how many parts of the name it takes.
    pub(crate) fn look_up(&self, name: &[String]) -> Option<(usize, usize)> {
        let first = name.first()?;
        for (depth, scope) in self.scopes.iter().enumerate().rev() {
            let end = self.scopes.get(depth + 1).map_or(self.slots.len(), |inner| inner.first);
            if let Some(found) = self.find_in(scope.first..end, first) {
                return Some((found, 1));
            }
            if let (true, Some(second)) = (scope.label.as_ref() == Some(first), name.get(1))
                && let Some(found) = self.find_in(scope.first..end, second)
            {
                return Some((found, 2));
            }
        }
        None
    }

    fn find_in(&self, slots: std::ops::Range<usize>, name: &str) -> Option<usize> {
        let alias = self.aliases.iter().rev().find(|alias| alias.name == name && slots.contains(&alias.slot));
        let own = slots.clone().rev().find(|at| self.slots[*at].name == name);
        own.or(alias.map(|alias| alias.slot))
    }

    /// The variable of a name, or 42601.
    pub(crate) fn variable(&self, name: &[String]) -> SqlResult<(usize, usize)> {
        self.look_up(name).ok_or_else(|| {
            SqlError::new(SqlState::SyntaxError, format!("\"{}\" is not a known variable", name.join(".")))
        })
    }

    /// A number for the columns of all records: a statement's plan is good for others only while it stays the same.
    pub(crate) fn signature(&self) -> u64 {
        self.signature ^ self.conflict as u64
    }

    fn sign(&mut self) {
        let mut hasher = ahash::RandomState::with_seeds(1, 2, 3, 4).build_hasher();
        for (at, slot) in self.slots.iter().enumerate() {
            if let Kind::Record(columns) = &slot.kind {
                (at, columns).hash(&mut hasher);
            }
        }
        self.signature = hasher.finish();
    }
}

impl Variables for Frame {
    fn find(&self, name: &[String]) -> Option<Variable> {
        let (parameter, parts) = self.look_up(name)?;
        let is_it = |(row, column, _): &&(usize, SystemColumn, usize)| {
            *row == parameter && name.get(parts).is_some_and(|field| field == column.name())
        };
        let (parameter, parts) =
            self.system.iter().find(is_it).map_or((parameter, parts), |(.., slot)| (*slot, parts + 1));
        let of = match &self.slots[parameter].kind {
            Kind::Value(sql_type) | Kind::Row(sql_type, _) => VariableType::Value(*sql_type),
            Kind::Record(Some(columns)) => VariableType::Row(columns.to_vec()),
            Kind::Record(None) => VariableType::Unassigned,
        };
        Some(Variable { parameter, of, parts })
    }

    fn conflict(&self) -> NameConflict {
        match self.conflict {
            Conflict::Error => NameConflict::Error,
            Conflict::UseVariable => NameConflict::UseVariable,
            Conflict::UseColumn => NameConflict::UseColumn,
        }
    }

    fn table(&self, name: &str) -> Option<(usize, Vec<(String, SqlType)>)> {
        let table = self.tables.iter().find(|table| table.name == name)?;
        Some((table.slot, table.columns.to_vec()))
    }
}

impl ParameterCollations for Frame {
    fn collation(&self, parameter: usize) -> Option<&str> {
        self.slots.get(parameter)?.collation.as_deref().or(self.collation.as_deref())
    }
}

impl Kind {
    /// What a variable of a type is: a row if the type has fields.
    pub(crate) fn of(sql_type: SqlType, catalog: &Catalog) -> Self {
        match (sql_type.oid, catalog.row_fields(sql_type.oid)) {
            (Oid::RECORD, _) => Self::Record(None),
            (_, Some(columns)) => Self::Row(sql_type, columns.into()),
            (_, None) => Self::Value(sql_type),
        }
    }

    /// The type as a value of a query has it.
    pub(crate) fn sql_type(&self) -> SqlType {
        match self {
            Self::Value(sql_type) | Self::Row(sql_type, _) => *sql_type,
            Self::Record(_) => SqlType::new(Oid::RECORD),
        }
    }

    /// Columns of a row; `None` for a plain value or a record without a row.
    pub(crate) fn columns(&self) -> Option<&Columns> {
        match self {
            Self::Row(_, columns) | Self::Record(Some(columns)) => Some(columns),
            Self::Value(_) | Self::Record(None) => None,
        }
    }
}

/// Values for a cursor's arguments in the order of their declaration.
///
/// # Errors
/// 42601 for arguments that the cursor does not have, or that are missing.
pub(crate) fn in_order<'a>(cursor: &BoundCursor, name: &str, given: &'a [CursorArgument]) -> SqlResult<Vec<&'a Sql>> {
    let refuse = |message: String| Err(SqlError::new(SqlState::SyntaxError, message));
    let mut values: Vec<Option<&Sql>> = vec![None; cursor.arguments.len()];
    for (at, argument) in given.iter().enumerate() {
        let place = match &argument.name {
            None => at,
            Some(wanted) => match cursor.arguments.iter().position(|(known, _)| known == wanted) {
                Some(place) => place,
                None => return refuse(format!("cursor \"{name}\" has no argument named \"{wanted}\"")),
            },
        };
        match values.get_mut(place) {
            Some(free @ None) => *free = Some(&argument.value),
            Some(Some(_)) => {
                let twice = &cursor.arguments[place].0;
                return refuse(format!(
                    "value for parameter \"{twice}\" of cursor \"{name}\" is specified more than once"
                ));
            }
            None => return refuse(format!("too many arguments for cursor \"{name}\"")),
        }
    }
    match values.into_iter().collect::<Option<Vec<_>>>() {
        Some(values) => Ok(values),
        None => refuse(format!("not enough arguments for cursor \"{name}\"")),
    }
}
