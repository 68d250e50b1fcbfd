//! What a statement does to the relation that it writes to, and to those below it, for privileges.
//!
//! Whoever writes to a view needs privileges on the view; the view's owner needs the same ones on what is below it.

use std::rc::Rc;

use catalog::rights::Privileges;
use types::Oid;

use crate::bind::{
    Binder,
    dml::{Event, Shown},
    uses::{Read, Uses},
};

/// A relation on the way from the one that is named to the table.
#[derive(Clone, Debug)]
pub(in crate::bind) struct Level {
    uses: Rc<Uses>,
    /// Positions in the table, with the numbers that the columns have in this relation.
    columns: Vec<(usize, u16)>,
}

impl Event {
    /// What it takes on the whole of a relation.
    pub(in crate::bind) fn privilege(self) -> Privileges {
        match self {
            Self::Insert => Privileges::INSERT,
            Self::Update => Privileges::UPDATE,
            Self::Delete => Privileges::DELETE,
        }
    }
}

impl Shown {
    /// Notes from now on what is done to the relation.
    pub(in crate::bind) fn used(mut self, uses: Rc<Uses>) -> Self {
        if let Some(below) = self.levels.last() {
            below.uses.stand_below(&uses);
        }
        let columns = self.columns.iter().filter_map(|column| Some((column.position.ok()?, column.number)));
        let columns = columns.collect();
        self.levels.push(Level { uses, columns });
        self
    }

    /// What is done to the relation that is named.
    pub(in crate::bind) fn uses(&self) -> Option<&Rc<Uses>> {
        self.levels.last().map(|level| &level.uses)
    }

    /// What reading one of its columns notes.
    pub(super) fn read(&self, column: u16) -> Option<Read> {
        self.uses().map(|uses| Read { uses: Rc::clone(uses), column })
    }

    /// Whether the statement reads columns of what it writes to.
    pub(in crate::bind) fn is_read(&self) -> bool {
        self.uses().is_some_and(|uses| uses.reads())
    }

    /// In whose name the table is written; `None` for whoever runs the statement.
    pub(in crate::bind) fn writer(&self) -> Option<Oid> {
        self.levels.first().and_then(|level| level.uses.role())
    }

    /// It takes one more privilege.
    pub(super) fn want(&self, privileges: Privileges) {
        self.levels.iter().for_each(|level| level.uses.want(privileges));
    }

    /// The table's column at a position is read.
    pub(super) fn note_select(&self, position: usize) {
        self.each(position, Uses::select);
    }

    /// The table's column at a position gets a value of a new row.
    pub(super) fn note_insert(&self, position: usize) {
        self.each(position, Uses::insert);
    }

    /// The table's column at a position gets a new value.
    pub(super) fn note_update(&self, position: usize) {
        self.each(position, Uses::update);
    }

    fn each(&self, position: usize, note: impl Fn(&Uses, u16)) {
        for level in &self.levels {
            let column = level.columns.iter().find(|(at, _)| *at == position);
            column.iter().for_each(|(_, number)| note(&level.uses, *number));
        }
    }
}

impl Binder<'_> {
    /// Does something in the name of another role.
    pub(in crate::bind) fn acting_as<T>(&mut self, role: Option<Oid>, act: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.acting, role);
        let answer = act(self);
        self.acting = before;
        answer
    }
}
