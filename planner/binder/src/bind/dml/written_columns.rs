//! Which columns of a view a statement can write, and what they are in the table below.

use parser::fold;
use plan::{Expr, visit::columns_of};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast;

use crate::bind::dml::through_view::{Event, Shown, ShownColumn};

impl Shown {
    /// 0A000 if a column of the view is named that is none of the table.
    pub(in crate::bind) fn check_writable<'i>(
        &self,
        names: impl IntoIterator<Item = &'i ast::Ident>,
        event: Event,
    ) -> SqlResult<()> {
        let named =
            names.into_iter().map(fold).filter_map(|name| self.columns.iter().find(|column| column.name == name));
        // The statement passes from view to view, so what the first one does not take is said first.
        let is_below = |column: &&ShownColumn| column.computed.as_ref().is_some_and(|(view, _)| *view != self.name);
        match named.filter(|column| column.position.is_err()).min_by_key(is_below) {
            Some(column) => self.place(column, event).map(drop),
            None => Ok(()),
        }
    }

    /// 0A000 for an INSERT if a column that is none of the table has a default: there is nowhere to put it.
    pub(super) fn check_defaults(&self) -> SqlResult<()> {
        let mut given = self.columns.iter().filter(|column| column.default.is_some());
        given.try_for_each(|column| self.place(column, Event::Insert).map(drop))
    }

    /// Whether an expression is a column that the table does not show.
    pub(super) fn is_system(&self, expr: &Expr) -> bool {
        self.is_table() && matches!(expr, Expr::Column { index, .. } if *index >= self.table.columns.len())
    }

    /// 0A000 for a condition on new rows that names what only stored rows have.
    pub(super) fn check_stored(&self, condition: &Expr) -> SqlResult<()> {
        if columns_of(condition).iter().all(|index| *index < self.table.columns.len()) {
            return Ok(());
        }
        let message = "cannot retrieve a system column in this context";
        Err(SqlError::new(SqlState::FeatureNotSupported, message))
    }

    /// Positions of the columns that an INSERT gives without naming them.
    pub(in crate::bind) fn first_columns(&self, count: usize) -> SqlResult<Vec<usize>> {
        let mut places = Vec::with_capacity(count);
        for column in self.columns.iter().take(count) {
            let place = self.place(column, Event::Insert)?;
            if places.contains(&place) {
                return Err(self.assigned_twice(place));
            }
            places.push(place);
        }
        Ok(places)
    }

    /// Names of columns. A column of the table that a view shows more than once is known by the first of its names.
    pub(in crate::bind) fn known_names(&self, names: &mut [ast::ObjectName]) {
        for name in names.iter_mut().filter(|_| !self.is_table()) {
            let Some(ast::ObjectNamePart::Identifier(first)) = name.0.first_mut() else { continue };
            let given = fold(first);
            let place = self.columns.iter().find(|column| column.name == given).map(|column| column.position);
            let known = self.columns.iter().find(|column| column.position.is_ok() && Some(column.position) == place);
            if let Some(known) = known.filter(|known| known.name != given) {
                *first = ast::Ident { value: known.name.clone(), quote_style: Some('"'), span: first.span };
            }
        }
    }

    /// 42601 if an INSERT names a column of the table by several names of the view.
    pub(super) fn check_once(&self, given: &[ast::ObjectName], known: &[ast::ObjectName]) -> SqlResult<()> {
        let first = |name: &ast::ObjectName| name.0.first()?.as_ident().map(fold);
        let names: Vec<_> = given.iter().map(first).zip(known.iter().map(first)).collect();
        let is_again =
            |at: &usize| names[..*at].iter().any(|(given, known)| *known == names[*at].1 && *given != names[*at].0);
        let again = (0..names.len()).find(is_again).and_then(|at| names[at].1.as_ref());
        let column = again.and_then(|name| self.columns.iter().find(|column| column.name == *name));
        match column.and_then(|column| column.position.ok()) {
            None => Ok(()),
            Some(at) => Err(self.assigned_twice(at)),
        }
    }

    fn assigned_twice(&self, position: usize) -> SqlError {
        let message = format!("multiple assignments to same column \"{}\"", self.table.columns[position].name);
        SqlError::new(SqlState::SyntaxError, message)
    }

    /// Position in the table of a column that is to be written; 0A000 if it is none of the table's.
    fn place(&self, column: &ShownColumn, event: Event) -> SqlResult<usize> {
        column.position.map_err(|why| {
            let what = if event == Event::Insert { "insert into" } else { "update" };
            let (view, name) = column.computed.as_ref().map_or((&self.name, &column.name), |(view, name)| (view, name));
            let message = format!("cannot {what} column \"{name}\" of view \"{view}\"");
            SqlError::new(SqlState::FeatureNotSupported, message).with_detail(why)
        })
    }
}
