//! What the columns of a FROM clause are called when it is shown.
//!
//! Tables may have got, lost and renamed columns since the view was made. Columns that a join compares by name have one name on
//! all sides, and no other column that the join could take for one of them has it. As in PostgreSQL such names go from a join
//! down to the relations, the others from the relations up.

use binder::stepwise::{Binder, Scope};
use parser::fold;
use plan::Expr;
use sql_error::SqlResult;
use sqlparser::ast::{self, TableFactor};

use crate::view::names::{ShownColumn, ShownTable, merged_alias, merged_names};

/// A join of a FROM clause: how many relations stand before its left side, and before its right one.
pub(super) type Place = (usize, usize);

/// What joins by USING compare.
#[derive(Clone, Debug, Default)]
pub(super) struct MergedNames {
    /// Names of each join, then those of all joins with it, as a scope has them.
    joins: Vec<(Place, Vec<String>, Vec<String>)>,
    /// Those of the whole clause.
    pub(super) all: Vec<String>,
}

impl MergedNames {
    /// Names that a join compares columns by.
    pub(super) fn of(&self, place: Place) -> &[String] {
        self.joins.iter().find(|(known, ..)| *known == place).map_or(&[], |(_, own, _)| own)
    }

    /// The same with those of the joins inside it.
    pub(super) fn up_to(&self, place: Place) -> &[String] {
        self.joins.iter().find(|(known, ..)| *known == place).map_or(&[], |(_, _, all)| all)
    }
}

/// A relation or a join.
struct Node {
    part: Part,
    /// What the view's query calls each column; `None` for one that came later.
    known: Vec<Option<String>>,
    /// What each is shown as, once that is decided.
    names: Vec<Option<String>>,
    /// Names by which joins around it compare columns.
    around: Vec<String>,
}

#[derive(Clone)]
enum Part {
    /// By its place among the relations.
    Relation(usize),
    Join(Join),
}

#[derive(Clone)]
struct Join {
    sides: [usize; 2],
    /// Where each column is on both sides; those compared by name come first.
    columns: Vec<[Option<usize>; 2]>,
    merged: usize,
    /// Its place among the relations, if it has a name.
    alias: Option<usize>,
    /// Names that the alias gives to columns.
    given: Vec<Option<String>>,
}

/// Names the columns of a clause, whose relations have their names already.
pub(super) fn name_columns(
    binder: &mut Binder<'_>,
    from: &[ast::TableWithJoins],
    tables: &mut [ShownTable],
    scope: &Scope<'_>,
) -> SqlResult<MergedNames> {
    fill(tables, scope);
    // Somebody may name the result of a comparison alone, which no other column may be taken for.
    let unique = scope.columns.iter().any(|column| !matches!(column.expr, Expr::Column { .. }));
    let mut naming = Naming { tables, nodes: Vec::new(), joins: Vec::new(), unique, used: Vec::new(), next: 0 };
    let tops = from.iter().map(|item| naming.item(binder, item)).collect::<SqlResult<Vec<_>>>()?;
    tops.iter().for_each(|top| naming.compare(*top));
    (0..naming.nodes.len()).for_each(|node| naming.name(node));
    let joins = naming.joins.iter();
    let joins = joins.map(|(place, node)| (*place, naming.merged(*node), naming.all_merged(*node))).collect();
    Ok(MergedNames { joins, all: tops.iter().flat_map(|top| naming.all_merged(*top)).collect() })
}

/// Functions and subqueries have the columns that the scope knows.
fn fill(tables: &mut [ShownTable], scope: &Scope<'_>) {
    for (at, table) in tables.iter_mut().enumerate().filter(|(_, table)| table.columns.is_empty()) {
        let own = scope.columns.iter().filter(|column| column.table == Some(at) && !column.is_hidden());
        table.columns = own.map(|column| ShownColumn::plain(&column.name)).collect();
    }
}

struct Naming<'t> {
    tables: &'t mut [ShownTable],
    /// What a join is made of comes before it.
    nodes: Vec<Node>,
    joins: Vec<(Place, usize)>,
    /// Names that columns are compared by are so for the whole clause.
    unique: bool,
    used: Vec<String>,
    /// Number of the next relation.
    next: usize,
}

impl Naming<'_> {
    fn item(&mut self, binder: &mut Binder<'_>, item: &ast::TableWithJoins) -> SqlResult<usize> {
        let first = self.next;
        let mut left = self.factor(binder, &item.relation)?;
        for (at, join) in item.joins.iter().enumerate() {
            let place = (first, self.next);
            let right = self.factor(binder, &join.relation)?;
            let merged = merged_names(binder, item, at)?;
            left = self.join([left, right], &merged);
            self.joins.push((place, left));
            self.next += usize::from(merged_alias(join).is_some());
        }
        Ok(left)
    }

    fn factor(&mut self, binder: &mut Binder<'_>, factor: &TableFactor) -> SqlResult<usize> {
        if let TableFactor::NestedJoin { table_with_joins, alias } = factor {
            let inner = self.item(binder, table_with_joins)?;
            if let Some(alias) = alias {
                self.give(inner, alias);
            }
            return Ok(inner);
        }
        let known: Vec<_> = self.tables[self.next].columns.iter().map(|column| column.known.clone()).collect();
        let (part, names) = (Part::Relation(self.next), vec![None; known.len()]);
        self.next += 1;
        self.nodes.push(Node { part, known, names, around: Vec::new() });
        Ok(self.nodes.len() - 1)
    }

    /// An alias of a join, whose columns may have names of their own.
    fn give(&mut self, node: usize, alias: &ast::TableAlias) {
        let Node { part, known, .. } = &mut self.nodes[node];
        if let Part::Join(join) = part {
            join.alias = Some(self.next);
            let old = known.iter_mut().zip(&mut join.given).filter(|(known, _)| known.is_some());
            for ((known, given), column) in old.zip(&alias.columns) {
                *known = Some(fold(&column.name));
                given.clone_from(known);
            }
        }
        self.next += 1;
    }

    fn join(&mut self, sides: [usize; 2], merged: &[String]) -> usize {
        let known = |side: usize| &self.nodes[sides[side]].known;
        let place = |side: usize, name: &String| known(side).iter().position(|known| known.as_ref() == Some(name));
        let mut columns: Vec<_> = merged.iter().map(|name| [place(0, name), place(1, name)]).collect();
        for side in [0, 1] {
            let rest = (0..known(side).len()).filter(|at| columns[..merged.len()].iter().all(|c| c[side] != Some(*at)));
            let alone = |at| if side == 0 { [Some(at), None] } else { [None, Some(at)] };
            let rest: Vec<_> = rest.map(alone).collect();
            columns.extend(rest);
        }
        let called = |[left, right]: &[Option<usize>; 2]| match (left, right) {
            (Some(at), _) => known(0)[*at].clone(),
            (None, Some(at)) => known(1)[*at].clone(),
            (None, None) => None,
        };
        let known: Vec<_> = columns.iter().map(called).collect();
        let (names, given) = (vec![None; known.len()], vec![None; known.len()]);
        let join = Join { sides, columns, merged: merged.len(), alias: None, given };
        self.nodes.push(Node { part: Part::Join(join), known, names, around: Vec::new() });
        self.nodes.len() - 1
    }

    /// Decides by which names joins compare columns, and has the relations below use them.
    fn compare(&mut self, node: usize) {
        let Part::Join(join) = self.nodes[node].part.clone() else { return };
        if join.alias.is_none() {
            (0..join.columns.len()).for_each(|at| self.push_down(node, &join, at));
        }
        let mut around = self.nodes[node].around.clone();
        for at in 0..join.merged {
            if self.nodes[node].names[at].is_none() {
                let wanted = self.nodes[node].known[at].clone().unwrap_or_default();
                let name = self.free(node, wanted);
                self.used.extend(self.unique.then(|| name.clone()));
                self.nodes[node].names[at] = Some(name);
            }
            around.extend(self.nodes[node].names[at].clone());
            self.push_down(node, &join, at);
        }
        for side in join.sides {
            self.nodes[side].around.clone_from(&around);
            self.compare(side);
        }
    }

    fn push_down(&mut self, node: usize, join: &Join, at: usize) {
        let Some(name) = self.nodes[node].names[at].clone() else { return };
        for (side, place) in join.sides.into_iter().zip(join.columns[at]) {
            if let Some(place) = place {
                self.nodes[side].names[place] = Some(name.clone());
            }
        }
    }

    /// The name, or the first one with a number behind it that nothing else has.
    fn free(&self, node: usize, wanted: String) -> String {
        let Node { names, around, .. } = &self.nodes[node];
        let is_free = |name: &String| {
            !names.iter().flatten().any(|known| known == name) && !around.contains(name) && !self.used.contains(name)
        };
        let numbered = (1..).map(|number| format!("{wanted}_{number}"));
        std::iter::once(wanted.clone()).chain(numbered).find(is_free).unwrap_or_default()
    }

    /// Names the columns that are left of a relation, or of a join whose sides have all their names.
    fn name(&mut self, node: usize) {
        match self.nodes[node].part.clone() {
            Part::Relation(table) => {
                for at in 0..self.nodes[node].names.len() {
                    self.name_one(node, at, self.tables[table].columns[at].shown.clone());
                    self.tables[table].columns[at].shown = self.nodes[node].names[at].clone().unwrap_or_default();
                }
            }
            Part::Join(join) => self.name_join(node, &join),
        }
    }

    fn name_one(&mut self, node: usize, at: usize, wanted: String) {
        if self.nodes[node].names[at].is_none() {
            let name = self.free(node, wanted);
            self.nodes[node].names[at] = Some(name);
        }
    }

    fn name_join(&mut self, node: usize, join: &Join) {
        let below = |naming: &Self, at: usize| {
            let places = join.sides.into_iter().zip(join.columns[at]);
            let mut names = places.filter_map(|(side, place)| naming.nodes[side].names[place?].clone());
            names.next().unwrap_or_default()
        };
        let Some(table) = join.alias else {
            for at in 0..join.columns.len() {
                self.nodes[node].names[at] = Some(below(self, at));
            }
            return;
        };
        // Columns that came later leave the names of the others alone.
        for new in [false, true] {
            for at in
                (0..join.columns.len()).filter(|at| self.nodes[node].known[*at].is_none() == new).collect::<Vec<_>>()
            {
                let wanted = join.given[at].clone().unwrap_or_else(|| below(self, at));
                self.name_one(node, at, wanted);
            }
        }
        let Node { known, names, .. } = &self.nodes[node];
        let column = |at: usize| ShownColumn {
            known: known[at].clone(),
            current: below(self, at),
            shown: names[at].clone().unwrap_or_default(),
        };
        let columns = (0..join.columns.len()).map(column).collect();
        self.tables[table].columns = columns;
    }

    fn merged(&self, node: usize) -> Vec<String> {
        match &self.nodes[node].part {
            Part::Join(join) => self.nodes[node].names[..join.merged].iter().flatten().cloned().collect(),
            Part::Relation(_) => Vec::new(),
        }
    }

    /// Merged columns that can be named alone: not those in a join with an alias.
    fn all_merged(&self, node: usize) -> Vec<String> {
        match &self.nodes[node].part {
            Part::Join(join) if join.alias.is_none() => {
                let inside = join.sides.into_iter().flat_map(|side| self.all_merged(side));
                self.merged(node).into_iter().chain(inside).collect()
            }
            _ => Vec::new(),
        }
    }
}
