//! The tables of a FROM, with what is demanded of their rows.
//!
//! Columns are numbered through all tables, in the order in which the query names them.

use access::point_get::filtered;
use plan::{Expr, JoinKind, Relation, TableScan};

/// Tables that a query joins at most; more are left to the optimizer.
const TABLES_MAX: usize = 6;

/// A table of a FROM.
pub(super) struct Table<'q> {
    pub(super) scan: &'q TableScan,
    /// Number of its first column.
    pub(super) first: usize,
    /// What its rows must satisfy to be joined.
    pub(super) conditions: Vec<Expr>,
    /// The right side of a LEFT JOIN: without a row there are NULLs.
    pub(super) outer: bool,
}

/// Joined tables.
#[derive(Default)]
pub(super) struct From<'q> {
    pub(super) tables: Vec<Table<'q>>,
    /// What joined rows must satisfy.
    pub(super) conditions: Vec<Expr>,
    /// Columns of all tables.
    pub(super) width: usize,
}

impl<'q> From<'q> {
    /// The tables of a relation; `None` if there is anything else in it.
    pub(super) fn of(relation: &'q Relation) -> Option<Self> {
        let mut from = Self::default();
        from.add(relation)?;
        let joined = from.tables.len() > 1;
        let is_plain =
            from.tables.len() <= TABLES_MAX && !(joined && from.tables.iter().any(|t| t.scan.members.is_some()));
        is_plain.then_some(from)
    }

    fn add(&mut self, relation: &'q Relation) -> Option<()> {
        let start = self.width;
        if let Some((scan, condition)) = filtered(relation) {
            let conditions = condition.iter().flat_map(|condition| shifted(condition, start)).collect();
            self.push(scan, conditions, false);
            return Some(());
        }
        match relation {
            Relation::Filter { input, condition } => {
                self.add(input)?;
                self.conditions.extend(shifted(condition, start));
            }
            Relation::Join { left, right, kind: JoinKind::Inner, on } => {
                self.add(left)?;
                self.add(right)?;
                self.conditions.extend(on.iter().flat_map(|on| shifted(on, start)));
            }
            Relation::Join { left, right, kind: JoinKind::Left, on } => {
                self.add(left)?;
                let (scan, own) = filtered(right)?;
                let own = own.iter().flat_map(|condition| shifted(condition, self.width));
                let conditions = own.chain(on.iter().flat_map(|on| shifted(on, start))).collect();
                self.push(scan, conditions, true);
            }
            _ => return None,
        }
        Some(())
    }

    fn push(&mut self, scan: &'q TableScan, conditions: Vec<Expr>, outer: bool) {
        self.tables.push(Table { scan, first: self.width, conditions, outer });
        self.width += scan.fields.len();
    }

    /// The table that has a column.
    pub(super) fn table_of(&self, column: usize) -> usize {
        self.tables.partition_point(|table| table.first <= column).saturating_sub(1)
    }
}

/// The parts of a condition over columns from `start` on.
fn shifted(condition: &Expr, start: usize) -> Vec<Expr> {
    let mut condition = condition.clone();
    binder::remap_columns(&mut condition, &|column| column + start);
    binder::conjuncts(&condition).into_iter().cloned().collect()
}
