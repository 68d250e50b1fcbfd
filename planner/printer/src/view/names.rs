//! What the relations of a FROM clause and their columns are called when a view is shown.
//!
//! A name may have changed since the view was made, and a relation that occurs in several places of a query gets a number from
//! its second occurrence on. Names of columns are decided by `columns`.

use std::sync::Arc;

use binder::stepwise::{Binder, Scope};
use catalog::Descriptor;
use parser::fold;
use resolver::{names::Relation, output_names::output_name};
use sql_error::SqlResult;
use sqlparser::ast::{self, JoinConstraint, JoinOperator as J, TableFactor};

use crate::view::QueryWriter;

/// A relation of FROM as it is shown.
#[derive(Clone, Debug, Default)]
pub(super) struct ShownTable {
    /// What columns are qualified with.
    pub(super) alias: String,
    /// What it is called by itself; `None` for what has no name of its own.
    own: Option<String>,
    /// The view gives it an alias.
    aliased: bool,
    /// Its columns.
    pub(super) columns: Vec<ShownColumn>,
}

#[derive(Clone, Debug)]
pub(super) struct ShownColumn {
    /// What the view's query calls it; `None` for one that came later.
    pub(super) known: Option<String>,
    /// What whoever reads the text would call it without a list of names.
    pub(super) current: String,
    pub(super) shown: String,
}

impl ShownColumn {
    /// One that has always had its name.
    pub(super) fn plain(name: &str) -> Self {
        Self { known: Some(name.to_owned()), current: name.to_owned(), shown: name.to_owned() }
    }
}

impl ShownTable {
    /// ` alias(a, b)`, as far as it is needed.
    pub(super) fn suffix(&self) -> String {
        let lists = self.renames();
        if !self.aliased && !lists && self.own.as_ref() == Some(&self.alias) {
            return String::new();
        }
        let alias = types::quote::quote_identifier(&self.alias);
        if !lists {
            return format!(" {alias}");
        }
        self.with_columns()
    }

    /// Whether a list has to say what its columns are called.
    pub(super) fn renames(&self) -> bool {
        self.columns.iter().any(|column| column.shown != column.current)
    }

    /// ` alias(a, b)`
    pub(super) fn with_columns(&self) -> String {
        let names = self.columns.iter().map(|column| types::quote::quote_identifier(&column.shown));
        format!(" {}({})", types::quote::quote_identifier(&self.alias), names.collect::<Vec<_>>().join(", "))
    }
}

/// Marks a scope's relations and columns with what they are shown as. `merged` are the names of those that stand for the columns
/// that a join compares.
pub(super) fn mark(scope: &mut Scope<'_>, tables: &[ShownTable], merged: &[String]) {
    for (table, shown) in scope.tables.iter_mut().zip(tables) {
        table.shown = Some(shown.alias.clone());
    }
    let mut merged = merged.iter();
    // Both have the columns that the query knows in the same order, which tells two of one name apart.
    let mut seen = vec![0; tables.len()];
    for column in &mut scope.columns {
        column.shown = match column.table {
            None => merged.next().cloned(),
            Some(_) if column.is_hidden() => None,
            Some(at) => tables.get(at).and_then(|table| {
                let known = table.columns.iter().filter(|shown| shown.known.is_some()).nth(seen[at]);
                seen[at] += 1;
                known.map(|shown| shown.shown.clone())
            }),
        };
    }
}

impl QueryWriter<'_, '_> {
    /// The relations of a FROM clause, in the order in which a scope has them. Their names are taken for the queries inside
    /// this one.
    pub(super) fn shown_tables(&mut self, from: &[ast::TableWithJoins]) -> SqlResult<Vec<ShownTable>> {
        let mut tables = Vec::new();
        for item in from {
            self.name_joined(item, &mut tables)?;
        }
        let mut taken = self.taken.to_vec();
        taken.extend(tables.iter().map(|table| table.alias.clone()));
        self.taken = Arc::from(taken);
        Ok(tables)
    }

    fn name_joined(&mut self, item: &ast::TableWithJoins, tables: &mut Vec<ShownTable>) -> SqlResult<()> {
        self.name_factor(&item.relation, tables)?;
        for join in &item.joins {
            self.name_factor(&join.relation, tables)?;
            if let Some(alias) = merged_alias(join) {
                tables.push(ShownTable { alias: fold(alias), aliased: true, ..ShownTable::default() });
            }
        }
        Ok(())
    }

    fn name_factor(&mut self, factor: &TableFactor, tables: &mut Vec<ShownTable>) -> SqlResult<()> {
        let (own, alias, columns) = match factor {
            TableFactor::Table { name, alias, args: None, .. } => {
                let (own, columns) = current_names(self.binder, name, alias.as_ref())?;
                (Some(own), alias.as_ref(), columns)
            }
            TableFactor::Table { name, alias, .. } | TableFactor::Function { name, alias, .. } => {
                (Some(self.binder.resolver.object_name(name)?.name), alias.as_ref(), Vec::new())
            }
            TableFactor::UNNEST { alias, .. } => (Some("unnest".to_owned()), alias.as_ref(), Vec::new()),
            TableFactor::TableFunction { expr, alias } => (Some(output_name(expr)), alias.as_ref(), Vec::new()),
            TableFactor::Derived { alias, .. } => (None, alias.as_ref(), Vec::new()),
            TableFactor::NestedJoin { table_with_joins, alias } => {
                self.name_joined(table_with_joins, tables)?;
                if alias.is_none() {
                    return Ok(());
                }
                (None, alias.as_ref(), Vec::new())
            }
            _ => return Err(super::unshown("this item of FROM")),
        };
        let wanted = alias.map(|alias| fold(&alias.name)).or_else(|| own.clone()).unwrap_or_default();
        let is_taken = |name: &String| self.taken.contains(name) || tables.iter().any(|table| table.alias == *name);
        let numbered = (1..).map(|number| format!("{wanted}_{number}"));
        let free = std::iter::once(wanted.clone()).chain(numbered).find(|name| !is_taken(name));
        tables.push(ShownTable { alias: free.unwrap_or(wanted), own, aliased: alias.is_some(), columns });
        Ok(())
    }
}

/// The name that USING gives to the columns that it compares.
pub(super) fn merged_alias(join: &ast::Join) -> Option<&ast::Ident> {
    match constraint_of(&join.join_operator)? {
        JoinConstraint::UsingAlias(_, alias) => Some(alias),
        _ => None,
    }
}

fn constraint_of(operator: &J) -> Option<&JoinConstraint> {
    match operator {
        J::Join(constraint)
        | J::Inner(constraint)
        | J::Left(constraint)
        | J::LeftOuter(constraint)
        | J::Right(constraint)
        | J::RightOuter(constraint)
        | J::FullOuter(constraint) => Some(constraint),
        _ => None,
    }
}

/// Columns that a join compares by name.
pub(super) fn merged_names(binder: &mut Binder<'_>, item: &ast::TableWithJoins, at: usize) -> SqlResult<Vec<String>> {
    match constraint_of(&item.joins[at].join_operator) {
        Some(JoinConstraint::Using(columns) | JoinConstraint::UsingAlias(columns, _)) => {
            Ok(columns.iter().filter_map(|name| name.0.last()?.as_ident()).map(fold).collect())
        }
        Some(JoinConstraint::Natural) => natural_names(binder, item, at),
        _ => Ok(Vec::new()),
    }
}

/// Columns that a natural join compares.
fn natural_names(binder: &mut Binder<'_>, item: &ast::TableWithJoins, at: usize) -> SqlResult<Vec<String>> {
    let left = ast::TableWithJoins { relation: item.relation.clone(), joins: item.joins[..at].to_vec() };
    let right = ast::TableWithJoins { relation: item.joins[at].relation.clone(), joins: Vec::new() };
    let bare = |scope: &Scope<'_>| -> Vec<String> {
        scope.columns.iter().filter(|column| column.bare).map(|column| column.name.clone()).collect()
    };
    let theirs = bare(&binder.joined(None, &right, None)?.scope);
    let mut names = bare(&binder.joined(None, &left, None)?.scope);
    names.retain(|name| theirs.contains(name));
    Ok(names)
}

/// What a relation is called now, and its columns.
fn current_names(
    binder: &mut Binder<'_>,
    name: &ast::ObjectName,
    alias: Option<&ast::TableAlias>,
) -> SqlResult<(String, Vec<ShownColumn>)> {
    let name = binder.resolver.object_name(name)?;
    let given = alias.map_or(&[][..], |alias| alias.columns.as_slice());
    if name.schema.is_none()
        && let Some((_, fields)) = binder.visible_cte(&name.name)?
    {
        let columns = fields.into_iter().enumerate().map(|(at, field)| {
            let shown = given.get(at).map_or_else(|| field.name.clone(), |column| fold(&column.name));
            ShownColumn { known: Some(shown.clone()), current: field.name, shown }
        });
        return Ok((name.name, columns.collect()));
    }
    let known = binder.resolver.known_as(&name).cloned();
    let (own, numbered): (String, Vec<(u16, String)>) = match binder.resolver.find_relation(&name) {
        Some(Relation::Object(Descriptor::Table(table))) => {
            (table.name.clone(), table.columns.iter().map(|column| (column.id.0, column.name.clone())).collect())
        }
        Some(Relation::Object(Descriptor::View(view))) => {
            let names = view.columns.iter().map(|(name, _)| name.clone());
            (view.name.clone(), (1..).zip(names).collect())
        }
        Some(Relation::Object(Descriptor::Sequence(sequence))) => (sequence.name.clone(), Vec::new()),
        Some(Relation::Virtual(table)) => {
            let names = table.columns.iter().map(|column| column.name.to_owned());
            (table.name.to_owned(), (1..).zip(names).collect())
        }
        _ => return Err(binder.resolver.unknown_relation(&name)),
    };
    let column = |(number, current): (u16, String)| {
        let place = match &known {
            Some(known) => known.columns.iter().position(|(id, _)| id.0 == number),
            None => Some(usize::from(number).saturating_sub(1)),
        };
        let alias = place.and_then(|at| given.get(at)).map(|column| fold(&column.name));
        let before = match &known {
            Some(known) => place.map(|at| known.columns[at].1.clone()),
            None => Some(current.clone()),
        };
        let shown = alias.clone().unwrap_or_else(|| current.clone());
        ShownColumn { known: alias.or(before), current, shown }
    };
    Ok((own, numbered.into_iter().map(column).collect()))
}
