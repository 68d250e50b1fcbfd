//! What names an expression can see.
//!
//! A scope stands for one input row and knows where each of its columns comes from. Scopes of enclosing queries are
//! linked by `parent`; a column found there becomes `Expr::Outer`. While a select list is bound the scope also collects
//! the aggregates, window calls and set-returning functions it meets; their results stand as columns beyond the row
//! ([`CALLS`]) until the select's steps are put together.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
};

use catalog::{SystemColumn, SystemColumns, TableDescriptor};
use plan::{AggregateCall, Expr, Field, WindowCall};
use resolver::names::table_fields;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

pub(super) use crate::bind::clause::Clause;
use crate::bind::{
    row_locks::Lockable,
    uses::{Read, Uses},
};

/// First index of a column that stands for a collected call; a row never has so many columns.
pub(super) const CALLS: usize = 1 << 40;
/// Distance between the index ranges of the kinds of calls.
pub(super) const CALL_KIND: usize = 1 << 36;

/// A column that every table has without showing it.
pub(super) fn system_field(column: SystemColumn) -> Field {
    Field { name: column.name().to_owned(), sql_type: column.sql_type(), origin: (0, 0) }
}

/// A column that an expression can name.
#[derive(Clone, Debug)]
pub struct ScopeColumn {
    /// Position in `Scope::tables`; `None` for a column merged by USING.
    pub table: Option<usize>,
    pub name: String,
    /// What it stands for, over the scope's row.
    pub expr: Expr,
    pub(super) origin: (u32, u16),
    /// Found by its name alone and part of `*`; false for what USING has merged.
    pub bare: bool,
    /// Which column of which relation is read by it, for privileges.
    pub(super) read: Option<Read>,
    /// What it is called when the query is shown, if that is something else.
    pub shown: Option<String>,
}

impl ScopeColumn {
    /// Notes that the statement reads it.
    pub(super) fn note(&self) {
        if let Some(read) = &self.read {
            read.uses.select(read.column);
        }
    }

    /// Part of no `*`: system columns, and what SEARCH and CYCLE add.
    pub fn is_hidden(&self) -> bool {
        self.name.starts_with(super::search::HIDDEN) || (!self.bare && SystemColumn::named(&self.name).is_some())
    }
}

/// A relation of FROM.
#[derive(Clone, Debug)]
pub struct ScopeTable {
    pub alias: String,
    /// Schema by which it can be named too; `None` once it has an alias.
    pub(super) schema: Option<String>,
    /// What FOR UPDATE locks of it.
    pub(super) lockable: Lockable,
    /// Columns of the primary key as positions in the table, if there is one: grouping by them groups by the row.
    pub(super) key: Vec<usize>,
    /// Can be named no more: it lies inside a join with an alias.
    pub(super) hidden: bool,
    /// Its columns are NULL where an outer join found no row.
    pub(super) nullable: bool,
    /// A column, counted among its own, that is NULL only then.
    pub(super) not_null: Option<usize>,
    /// A function with one value a row: its row is that value.
    pub(super) scalar: bool,
    /// What the statement does to it, of a relation that takes privileges.
    pub(super) uses: Option<Rc<Uses>>,
    /// The type of its rows, if they are those of a relation.
    pub(super) row_type: Oid,
    /// All columns of a row, where a stored query knows only some of them by name.
    pub row: Vec<Expr>,
    /// What it is called when the query is shown, if that is something else.
    pub shown: Option<String>,
    /// Its own name, if an alias has taken the place of that.
    pub(super) own_name: Option<String>,
}

/// Calls met in a select list.
#[derive(Debug, Default)]
pub struct Calls {
    pub aggregates: Vec<AggregateCall>,
    /// Direct arguments of ordered-set aggregates that read columns.
    pub(super) direct: Vec<Expr>,
    /// Arguments of GROUPING calls.
    pub groupings: Vec<Vec<Expr>>,
    pub windows: Vec<WindowCall>,
    /// What stands behind the OVER of each, where it is shown.
    pub shown_windows: Vec<Option<Box<str>>>,
    /// Function, arguments and result column.
    pub sets: Vec<(String, Vec<Expr>, Field)>,
}

/// The kinds of collected calls, each with a range of column indexes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallKind {
    Aggregate,
    Grouping,
    Window,
    Set,
}

impl CallKind {
    /// The column that stands for a call of this kind.
    pub(super) fn column(self, number: usize, sql_type: SqlType) -> Expr {
        Expr::Column { index: CALLS + self as usize * CALL_KIND + number, sql_type }
    }

    /// Kind and number of the call that a column stands for; `None` for a column of the row.
    pub fn of(index: usize) -> Option<(Self, usize)> {
        let beyond = index.checked_sub(CALLS)?;
        let kind = match beyond / CALL_KIND {
            0 => Self::Aggregate,
            1 => Self::Grouping,
            2 => Self::Window,
            _ => Self::Set,
        };
        Some((kind, beyond % CALL_KIND))
    }
}

/// The names that an expression can see.
#[derive(Debug)]
pub struct Scope<'a> {
    pub tables: Vec<ScopeTable>,
    pub columns: Vec<ScopeColumn>,
    /// Columns of the row.
    pub(super) width: usize,
    pub parent: Option<&'a Scope<'a>>,
    pub clause: Cell<Clause>,
    pub calls: RefCell<Calls>,
    /// Named windows of the select.
    pub(super) windows: RefCell<Vec<(String, sqlparser::ast::WindowSpec)>>,
}

impl<'a> Scope<'a> {
    /// No columns.
    pub fn empty(clause: Clause) -> Self {
        Self::new(Vec::new(), Vec::new(), 0, None, clause)
    }

    pub fn new(
        tables: Vec<ScopeTable>,
        columns: Vec<ScopeColumn>,
        width: usize,
        parent: Option<&'a Scope<'a>>,
        clause: Clause,
    ) -> Self {
        let (calls, windows) = Default::default();
        Self { tables, columns, width, parent, clause: Cell::new(clause), calls, windows }
    }

    /// The columns of a table, from position `first` of the row on.
    pub(super) fn of_table(table: &TableDescriptor, alias: &str, first: usize, parent: Option<&'a Scope<'a>>) -> Self {
        let fields = table_fields(table);
        let mut scope = Self::new(Vec::new(), Vec::new(), 0, parent, Clause::Check);
        scope.add(ScopeTable::plain(alias), &fields, first);
        scope
    }

    /// VALUE in the CHECK of a domain: the only column of the row.
    pub(super) fn of_value(sql_type: SqlType) -> Self {
        let mut scope = Self::empty(Clause::Check);
        let field = Field { name: "value".to_owned(), sql_type, origin: (0, 0) };
        scope.add(ScopeTable::plain(""), &[field], 0);
        scope
    }

    /// Adds a relation whose fields start at position `first` of the row.
    pub(super) fn add(&mut self, table: ScopeTable, fields: &[Field], first: usize) {
        let number = self.tables.len();
        let read = |field: &Field| Some(Read { uses: Rc::clone(table.uses.as_ref()?), column: field.origin.1 });
        let reads: Vec<Option<Read>> = fields.iter().map(read).collect();
        self.tables.push(table);
        self.columns.extend(fields.iter().zip(reads).enumerate().map(|(at, (field, read))| ScopeColumn {
            table: Some(number),
            name: field.name.clone(),
            expr: Expr::Column { index: first + at, sql_type: field.sql_type },
            origin: field.origin,
            bare: true,
            read,
            shown: None,
        }));
        self.width = self.width.max(first + fields.len());
    }

    /// Adds columns to the last relation that are no part of `*`. The row has them behind its others.
    pub(super) fn add_system(&mut self, columns: SystemColumns) {
        for column in columns.iter() {
            let index = self.width;
            self.width += 1;
            self.add_computed(column, Expr::Column { index, sql_type: column.sql_type() });
        }
    }

    /// The same for one that is computed.
    pub(super) fn add_computed(&mut self, column: SystemColumn, expr: Expr) {
        let uses = self.tables.last().and_then(|table| table.uses.clone());
        let read = uses.map(|uses| Read { uses, column: column.number().0 });
        let (table, name) = (self.tables.len().checked_sub(1), column.name().to_owned());
        self.columns.push(ScopeColumn { table, name, expr, origin: (0, 0), bare: false, read, shown: None });
    }

    /// The column of this name, qualified or not; outer scopes are searched when this one has none.
    ///
    /// # Errors
    /// 42702 when several match. `None` when none does.
    pub(super) fn find(
        &self,
        qualifier: Option<(&Option<String>, &str)>,
        name: &str,
    ) -> SqlResult<Option<ScopeColumn>> {
        let mut scope = self;
        let mut depth = 0;
        loop {
            if let Some(column) = scope.find_here(qualifier, name)? {
                column.note();
                let mut column = column.clone();
                if depth > 0 {
                    column.expr = outer(column.expr, depth);
                }
                return Ok(Some(column));
            }
            let Some(parent) = scope.parent else { return Ok(None) };
            scope = parent;
            depth += 1;
        }
    }

    /// The column that a name of one or more parts stands for, with its relation.
    pub(super) fn named(&self, parts: &[String]) -> Option<(&ScopeColumn, Option<&ScopeTable>)> {
        let mut parts_back = parts.iter().rev();
        let (name, table, schema) = (parts_back.next()?, parts_back.next(), parts_back.next().cloned());
        match self.find_here(table.map(|table| (&schema, table.as_str())), name).ok()? {
            Some(column) => Some((column, column.table.map(|at| &self.tables[at]))),
            None => self.parent?.named(parts),
        }
    }

    fn find_here(&self, qualifier: Option<(&Option<String>, &str)>, name: &str) -> SqlResult<Option<&ScopeColumn>> {
        let fits = |column: &&ScopeColumn| match qualifier {
            None => {
                let is_seen = |at: usize| !self.tables[at].hidden && SystemColumn::named(name).is_some();
                column.bare || column.table.is_some_and(is_seen)
            }
            Some((schema, table)) => column.table.is_some_and(|at| self.tables[at].is_named(schema, table)),
        };
        let mut matching = self.columns.iter().filter(|column| column.name == name && fits(column));
        let Some(found) = matching.next() else {
            // The second term of a recursive query may name what CYCLE adds.
            let added = |column: &&ScopeColumn| column.name.strip_prefix(super::search::HIDDEN) == Some(name);
            return Ok(self.columns.iter().find(|column| added(column) && fits(column)));
        };
        if let Some(other) = matching.next() {
            return Err(match qualifier {
                Some((_, table)) if other.table != found.table => {
                    SqlError::new(SqlState::AmbiguousAlias, format!("table reference \"{table}\" is ambiguous"))
                }
                _ => SqlError::new(SqlState::AmbiguousColumn, format!("column reference \"{name}\" is ambiguous")),
            });
        }
        Ok(Some(found))
    }

    /// Columns of a relation of this scope, as seen from `depth` scopes further in.
    pub(super) fn table_columns(&self, table: usize, depth: usize) -> Vec<(String, Expr)> {
        let seen = |expr: &Expr| if depth > 0 { outer(expr.clone(), depth) } else { expr.clone() };
        self.shown_columns(table).map(|column| (column.name.clone(), seen(&column.expr))).collect()
    }

    /// What `t.*` stands for.
    pub(super) fn shown_columns(&self, table: usize) -> impl Iterator<Item = &ScopeColumn> {
        let columns = self.columns.iter().filter(move |column| column.table == Some(table) && !column.is_hidden());
        columns.inspect(|column| column.note())
    }

    /// Position of the relation of this name, here or in an outer scope (with its depth).
    pub(super) fn find_table(&self, schema: &Option<String>, name: &str) -> Option<(usize, usize, &Scope<'a>)> {
        let mut scope = self;
        let mut depth = 0;
        loop {
            if let Some(at) = scope.tables.iter().position(|table| table.is_named(schema, name)) {
                return Some((depth, at, scope));
            }
            scope = scope.parent?;
            depth += 1;
        }
    }
}

impl Scope<'_> {
    /// What to say to whoever names a relation that cannot be named so.
    pub(super) fn hint_for(&self, name: &str) -> Option<String> {
        let mut scope = Some(self);
        while let Some(found) = scope {
            let by_alias = found.tables.iter().find(|table| !table.hidden && table.own_name.as_deref() == Some(name));
            if let Some(table) = by_alias {
                return Some(format!("Perhaps you meant to reference the table alias \"{}\".", table.alias));
            }
            if found.tables.iter().any(|table| table.hidden && table.alias == name) {
                return Some(format!(
                    "There is an entry for table \"{name}\", but it cannot be referenced from this part of the query."
                ));
            }
            scope = found.parent;
        }
        None
    }
}

impl ScopeTable {
    pub(super) fn plain(alias: &str) -> Self {
        Self {
            alias: alias.to_owned(),
            schema: None,
            lockable: Lockable::Nothing("a function"),
            key: Vec::new(),
            hidden: false,
            nullable: false,
            not_null: None,
            scalar: false,
            uses: None,
            row_type: Oid::INVALID,
            row: Vec::new(),
            shown: None,
            own_name: None,
        }
    }

    /// One that has no rows of its own; `what` it is, for whoever names it in FOR UPDATE.
    pub(super) fn without_rows(alias: &str, what: &'static str) -> Self {
        Self { lockable: Lockable::Nothing(what), ..Self::plain(alias) }
    }

    fn is_named(&self, schema: &Option<String>, name: &str) -> bool {
        !self.hidden && self.alias == name && (schema.is_none() || *schema == self.schema)
    }
}

/// A column's expression as seen from `depth` scopes further in.
pub(super) fn outer(expr: Expr, depth: usize) -> Expr {
    let mut expr = expr;
    plan::visit::walk_mut(&mut expr, 0, &mut |node, inside| {
        *node = match std::mem::replace(node, Expr::Default) {
            Expr::Column { index, sql_type } if inside == 0 => Expr::Outer { depth, index, sql_type },
            // Rows that only a subquery inside the expression has stay where they are.
            Expr::Outer { depth: before, index, sql_type } if before >= inside => {
                Expr::Outer { depth: before + depth, index, sql_type }
            }
            other => other,
        };
    });
    expr
}
