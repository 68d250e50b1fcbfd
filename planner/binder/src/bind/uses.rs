//! Which privileges a statement takes, noted while names are resolved.
//!
//! Every reference to a relation has a [`Uses`], shared by the scopes in which its columns can be named: whoever finds a
//! column there notes it. What is in a view is used by the view's owner.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    ops::Range,
    rc::Rc,
};

use catalog::rights::Privileges;
use plan::Access;
use types::Oid;

use crate::bind::Binder;

/// What is done to one relation of a statement.
#[derive(Debug)]
pub(super) struct Uses {
    object: Oid,
    role: Option<Oid>,
    /// `TableScan::reference` of the tables whose rows are read through it, by which row locks name them: that of a table, and
    /// all that a view has in it.
    covered: RefCell<Range<usize>>,
    wanted: Cell<Privileges>,
    /// The view that it is written through: columns that this reads count only if the statement reads some.
    above: RefCell<Option<Rc<Uses>>>,
    selected: RefCell<BTreeSet<u16>>,
    inserted: RefCell<BTreeSet<u16>>,
    updated: RefCell<BTreeSet<u16>>,
}

impl Uses {
    /// It takes a privilege on the whole of it, or on columns that are noted besides.
    pub(super) fn want(&self, privileges: Privileges) {
        self.wanted.set(self.wanted.get() | privileges);
    }

    /// A column is read.
    pub(super) fn select(&self, column: u16) {
        self.want(Privileges::SELECT);
        self.selected.borrow_mut().insert(column);
    }

    /// Rows of these tables are read through it.
    pub(super) fn cover(&self, references: Range<usize>) {
        *self.covered.borrow_mut() = references;
    }

    /// Whether it is read, too.
    pub(super) fn reads(&self) -> bool {
        self.wanted().intersects(Privileges::SELECT)
    }

    /// It is written through a view.
    pub(super) fn stand_below(&self, view: &Rc<Self>) {
        *self.above.borrow_mut() = Some(Rc::clone(view));
    }

    /// Whose privileges count, if not those of whoever runs the statement.
    pub(super) fn role(&self) -> Option<Oid> {
        self.role
    }

    fn wanted(&self) -> Privileges {
        match &*self.above.borrow() {
            Some(view) if !view.reads() => self.wanted.get() & !Privileges::SELECT,
            _ => self.wanted.get(),
        }
    }

    /// A column gets a value of a new row.
    pub(super) fn insert(&self, column: u16) {
        self.want(Privileges::INSERT);
        self.inserted.borrow_mut().insert(column);
    }

    /// A column gets a new value.
    pub(super) fn update(&self, column: u16) {
        self.want(Privileges::UPDATE);
        self.updated.borrow_mut().insert(column);
    }

    fn access(&self) -> Access {
        let list = |columns: &RefCell<BTreeSet<u16>>| columns.borrow().iter().copied().collect();
        Access {
            object: self.object,
            role: self.role,
            wanted: self.wanted(),
            selected: list(&self.selected),
            inserted: list(&self.inserted),
            updated: list(&self.updated),
        }
    }
}

/// A column that can be named, with the relation that it is read from.
#[derive(Clone, Debug)]
pub(super) struct Read {
    pub(super) uses: Rc<Uses>,
    pub(super) column: u16,
}

impl Binder<'_> {
    /// Notes that the statement uses an object.
    pub(super) fn using(&mut self, object: Oid, wanted: Privileges) -> Rc<Uses> {
        let (covered, above, selected, inserted, updated) = Default::default();
        let (role, wanted) = (self.acting, Cell::new(wanted));
        let uses = Uses { object, role, covered, wanted, above, selected, inserted, updated };
        let uses = Rc::new(uses);
        self.uses.push(Rc::clone(&uses));
        uses
    }

    /// Notes that the statement names a routine or operator with its schema. Texts of the catalog were allowed when they were written.
    pub(super) fn using_schema(&mut self, schema: Option<&str>) {
        let schema = schema.filter(|_| !self.resolver.resolved && self.resolver.stored.is_none());
        if let Some(schema) = schema.and_then(|schema| self.resolver.catalog().schema(schema)).map(|schema| schema.oid)
        {
            self.using(schema, Privileges::USAGE);
        }
    }

    /// 42501 unless the user may use what an expression uses that is about to enter the catalog: it is not checked when it runs.
    pub(in crate::bind) fn check_uses(&self) -> sql_error::SqlResult<()> {
        plan::check_accesses(&self.accesses(), &self.resolver.eval_context().user, self.resolver.catalog())
    }

    /// Notes that the statement reads or writes a table that it refers to by a number.
    pub(super) fn using_table(&mut self, table: Oid, reference: usize, wanted: Privileges) -> Rc<Uses> {
        let uses = self.using(table, wanted);
        uses.cover(reference..reference + 1);
        uses
    }

    /// Rows of these tables are locked, which takes what it takes to change them.
    pub(super) fn using_locks(&self, references: &[usize]) {
        let locked = |uses: &&Rc<Uses>| references.iter().any(|reference| uses.covered.borrow().contains(reference));
        self.uses.iter().filter(locked).for_each(|uses| uses.want(Privileges::UPDATE));
    }

    /// Whose privileges count for a table that the statement refers to by a number.
    pub(super) fn role_behind(&self, reference: usize) -> Option<Oid> {
        let is_it = |uses: &&Rc<Uses>| *uses.covered.borrow() == (reference..reference + 1);
        self.uses.iter().rfind(is_it).and_then(|uses| uses.role())
    }

    /// Everything that the statement takes privileges for, in the order in which it names it.
    pub(super) fn accesses(&self) -> Vec<Access> {
        self.uses.iter().map(|uses| uses.access()).filter(|access| !access.wanted.is_empty()).collect()
    }
}
