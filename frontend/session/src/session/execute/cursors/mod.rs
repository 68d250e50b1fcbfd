//! DECLARE, FETCH, MOVE, CLOSE, and rows that statements change at a cursor's place.

mod late;
mod locked;
mod skip_locked;

use std::sync::Arc;

use access::clock::micros_now;
use bytes::Bytes;
use catalog::{Catalog, TableDescriptor};
use dml::locking::{Then, key_in, locked_with_keys};
use functions::{EvalContext, host::Routines};
use parking_lot::Mutex;
use plan::{DeclareCursor, FetchDirection, Field, TableScan};
use results::{CommandTag, RowStream, Walk};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use self::skip_locked::UnlockedRows;
use crate::session::{Outcome, Session, SessionState, environment::listed::ListedCursor, execute::cursors::late::Late};

/// An open cursor.
pub(crate) struct Cursor {
    pub(crate) fields: Arc<[Field]>,
    binary: bool,
    /// WITH HOLD: lives on after the transaction.
    hold: bool,
    /// The transaction that declared it has committed.
    committed: bool,
    /// Savepoints that its transaction had seen when it was declared.
    savepoints: u64,
    walk: Walk,
    /// A query that calls routines, before anybody has asked for its rows.
    late: Mutex<Option<Box<Late>>>,
    unlocked: Mutex<Option<Box<UnlockedRows>>>,
    /// Reading its rows has failed.
    failed: bool,
    /// A FOR loop goes over it, and goes on after COMMIT and ROLLBACK.
    pinned: bool,
    /// Tables whose row keys stand behind the visible columns, in order.
    keys: Vec<Oid>,
}

impl Session {
    pub(crate) async fn declare(
        &mut self,
        declare: &DeclareCursor,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<CommandTag> {
        let DeclareCursor { name, query, hold, scroll, .. } = declare;
        if *hold {
            self.state.host.restriction().check_may_leave("create a cursor WITH HOLD")?;
        }
        if self.cursors.contains_key(name) {
            let message = format!("cursor \"{name}\" already exists");
            return Err(SqlError::new(SqlState::DuplicateCursor, message));
        }
        let mut fields = query.fields.clone();
        let scans = plan::visit::scans_of(query);
        let (mut late, mut unlocked) = (None, None);
        let (rows, references) = if query.locks.is_empty() {
            let references: Vec<usize> = scans.iter().map(|scan| scan.reference).collect();
            let mut served = self.start_query_of_cursor(query, params, &references).await?;
            let keys = std::mem::take(&mut served.keys);
            let rows = if served.calls_routines {
                late = Some(Box::new(Late::new(served, &mut self.state.transaction().kv).await?));
                RowStream::fetched(Vec::new())
            } else {
                served.into_stream()
            };
            (rows, keys)
        } else if UnlockedRows::suits(query) {
            let (rows, references) = UnlockedRows::read(self, query, params).await?;
            unlocked = Some(rows);
            (RowStream::fetched(Vec::new()), references)
        } else {
            // All at once: they are locked when the cursor is declared, not when they are fetched.
            let context = access::eval::Context { session: eval, params };
            let (rows, references) =
                locked_with_keys(self, (query, None), (usize::MAX, Then::Nothing), context).await?;
            (RowStream::ready(rows, CommandTag::Named("DECLARE CURSOR")), references)
        };
        let table = |reference| scans.iter().find(|scan| scan.reference == reference).map(|scan| scan.table.oid);
        let keys: Vec<Oid> = references.into_iter().filter_map(table).collect();
        fields.extend(keys.iter().map(|_| key_field()));
        let walk = Walk::new(fields, rows, *scroll)?;
        let listed = ListedCursor::new(declare, micros_now());
        let savepoints = self.state.transaction().savepoints_seen();
        if !query.locks.is_empty() {
            self.state.transaction().dml.cursors.watch(name, locked::tables_of(&scans));
        }
        let fields = query.fields.as_slice().into();
        let cursor = Cursor {
            fields,
            binary: declare.binary,
            hold: *hold,
            committed: false,
            savepoints,
            walk,
            late: Mutex::new(late),
            unlocked: Mutex::new(unlocked),
            failed: false,
            pinned: false,
            keys,
        };
        self.state.host.listed.cursor_opened(name, listed);
        self.cursors.insert(name.clone(), cursor);
        Ok(CommandTag::Named("DECLARE CURSOR"))
    }

    /// Keeps the rows of a query of a routine as a cursor until the transaction ends.
    pub(crate) fn keep_cursor(
        &mut self,
        (name, text): (&str, String),
        scroll: Option<bool>,
        fields: Arc<[Field]>,
        rows: RowStream,
    ) -> SqlResult<()> {
        let walk = Walk::new(fields.to_vec(), rows, scroll)?;
        let savepoints = self.state.transaction().savepoints_seen();
        let cursor = Cursor {
            fields,
            binary: false,
            hold: false,
            committed: false,
            savepoints,
            walk,
            late: Mutex::default(),
            unlocked: Mutex::default(),
            failed: false,
            pinned: false,
            keys: Vec::new(),
        };
        self.state.host.listed.cursor_opened(name, ListedCursor::of_routine(text, scroll, micros_now()));
        self.cursors.insert(name.to_owned(), cursor);
        Ok(())
    }

    /// Columns of an open cursor, and whether they are shown in binary.
    pub fn cursor_shape(&self, name: &str) -> Option<(&[Field], bool)> {
        self.cursors.get(name).map(|cursor| (&*cursor.fields, cursor.binary))
    }

    /// Closes a cursor if there is one.
    pub fn end_cursor(&mut self, name: &str) {
        if self.cursors.remove(name).is_some() {
            forget(&mut self.state, name);
        }
    }

    /// FETCH and MOVE.
    pub(crate) async fn fetch(&mut self, name: &str, direction: FetchDirection, discard: bool) -> SqlResult<Outcome> {
        self.begin_cursor(name).await?;
        if let Some(cursor) = self.cursors.get_mut(name)
            && cursor.unlocked.get_mut().is_some()
        {
            let count = cursor.walk.rows_ahead(direction);
            UnlockedRows::supply(self, name, count).await?;
        }
        let Self { state: SessionState { txn, .. }, cursors, .. } = self;
        let cursor = cursors.get_mut(name).ok_or_else(|| unknown(name))?;
        if cursor.failed {
            let message = format!("portal \"{name}\" cannot be run");
            return Err(SqlError::new(SqlState::ObjectNotInPrerequisiteState, message));
        }
        let taken = cursor.go(direction, txn.as_ref().map(|txn| &txn.dml.cursors), name).await;
        cursor.failed = taken.is_err();
        let mut taken = taken?;
        let (cursor, number) = (&cursors[name], taken.len() as u64);
        if let Some(txn) = txn {
            let behind = cursor.walk.present().into_iter().flat_map(|row| &row[cursor.fields.len()..]);
            txn.dml.cursors.position(name, behind.filter_map(key_in));
        }
        if discard {
            return Ok(Outcome::Command(CommandTag::Move(number)));
        }
        let fields = cursor.fields.clone();
        taken.iter_mut().for_each(|row| row.truncate(fields.len()));
        let rows = RowStream::fetched(taken).in_binary(cursor.binary);
        Ok(Outcome::Rows { fields, rows })
    }

    pub(crate) fn close_cursor(&mut self, name: Option<&str>) -> SqlResult<CommandTag> {
        match name {
            None => {
                self.close_cursors(|_| true);
                Ok(CommandTag::Named("CLOSE CURSOR ALL"))
            }
            Some(name) if self.cursors.contains_key(name) => {
                self.end_cursor(name);
                Ok(CommandTag::Named("CLOSE CURSOR"))
            }
            Some(name) => Err(unknown(name)),
        }
    }

    fn close_cursors(&mut self, ends: impl Fn(&Cursor) -> bool) {
        self.cursors.retain(|name, cursor| {
            let ends = ends(cursor);
            if ends {
                forget(&mut self.state, name);
            }
            !ends
        });
    }

    /// The transaction is going to commit: cursors WITH HOLD read the rest of their rows, the others end.
    #[boxed::future]
    pub(crate) async fn keep_held_cursors(&mut self) -> SqlResult<()> {
        self.close_cursors(|cursor| !cursor.hold);
        let late = self.cursors.iter().filter(|(_, cursor)| cursor.late.lock().is_some());
        for name in late.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.begin_cursor(&name).await?;
        }
        for cursor in self.cursors.values_mut().filter(|cursor| !cursor.committed) {
            cursor.walk.read_all().await?;
        }
        Ok(())
    }

    /// Gives a cursor to a FOR loop, which closes it.
    pub(crate) fn pin_cursor(&mut self, name: &str) {
        self.cursors.get_mut(name).into_iter().for_each(|cursor| cursor.pinned = true);
    }

    /// A procedure is going to end the transaction: the cursors of its loops read the rest of their rows and outlive it.
    pub(crate) async fn hold_pinned_cursors(&mut self) -> SqlResult<()> {
        let pinned = self.cursors.iter().filter(|(_, cursor)| cursor.pinned && !cursor.committed);
        for name in pinned.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.begin_cursor(&name).await?;
            UnlockedRows::supply(self, &name, usize::MAX).await?;
            let Some(cursor) = self.cursors.get_mut(&name) else { continue };
            cursor.walk.read_all().await?;
            (cursor.hold, cursor.committed) = (true, true);
        }
        Ok(())
    }

    /// A statement has failed. If it was cancelled, its loops could not close their cursors.
    pub(crate) fn close_pinned_cursors(&mut self) {
        self.close_cursors(|cursor| cursor.pinned);
    }

    /// Whether the open transaction has declared a cursor WITH HOLD.
    pub(crate) fn has_new_held_cursor(&self) -> bool {
        self.cursors.values().any(|cursor| cursor.hold && !cursor.committed)
    }

    /// The transaction has committed.
    pub(crate) fn cursors_committed(&mut self) {
        self.cursors.values_mut().for_each(|cursor| cursor.committed = true);
    }

    /// The transaction is rolled back, or, with a number, what came behind that savepoint.
    pub(crate) fn cursors_rolled_back(&mut self, savepoint: Option<u64>) {
        self.close_cursors(|cursor| {
            !cursor.committed && savepoint.is_none_or(|savepoint| cursor.savepoints >= savepoint)
        });
    }

    /// Key of the row of a table that a cursor stands on: WHERE CURRENT OF.
    ///
    /// # Errors
    /// 24000 where there is none.
    pub(super) fn present_row(&self, name: &str, scan: &TableScan, catalog: &Catalog) -> SqlResult<Option<Bytes>> {
        let table = &scan.table;
        let refuse = |message: String| Err(SqlError::new(SqlState::InvalidCursorState, message));
        let cursor = self.cursors.get(name).ok_or_else(|| unknown(name))?;
        if cursor.committed {
            return refuse(format!("cursor \"{name}\" is held from a previous transaction"));
        }
        // A cursor over a parent stands on rows of its children, too.
        let is_over = |known: &Oid| *known == table.oid || is_above(*known, table, catalog);
        let mut places = cursor.keys.iter().enumerate().filter(|(_, known)| is_over(known)).map(|(at, _)| at);
        let (Some(place), None) = (places.next(), places.next()) else {
            let message = format!("cursor \"{name}\" is not a simply updatable scan of table \"{}\"", table.name);
            return refuse(message);
        };
        match cursor.walk.present() {
            None => refuse(format!("cursor \"{name}\" is not positioned on a row")),
            Some(row) => match &row[cursor.fields.len() + place] {
                Datum::Bytes(key) => {
                    let holds = |table: &TableDescriptor| proto::table_id(key) == Some(table.storage_id);
                    let holds_it = match &scan.members {
                        Some(members) => members.tables.iter().any(|member| holds(&member.table)),
                        None => holds(table),
                    };
                    Ok(holds_it.then(|| Bytes::copy_from_slice(key)))
                }
                // An outer join found no row of this table.
                _ => Ok(None),
            },
        }
    }
}

fn forget(state: &mut SessionState, cursor: &str) {
    state.host.listed.cursor_closed(cursor);
    state.txn.iter_mut().for_each(|txn| txn.dml.cursors.close(cursor));
}

/// Whether a table is above another one by inheritance.
fn is_above(parent: Oid, table: &TableDescriptor, catalog: &Catalog) -> bool {
    let parents = table.family.parents.iter();
    parents.clone().any(|known| *known == parent)
        || parents.filter_map(|known| catalog.table(*known)).any(|known| is_above(parent, known, catalog))
}

/// The column of a row's key.
fn key_field() -> Field {
    Field { name: String::new(), sql_type: SqlType::new(Oid::BYTEA), origin: (0, 0) }
}

fn unknown(name: &str) -> SqlError {
    SqlError::new(SqlState::InvalidCursorName, format!("cursor \"{name}\" does not exist"))
}
