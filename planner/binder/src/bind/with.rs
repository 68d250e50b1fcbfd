//! WITH: queries that others can refer to by name.

use std::{cell::Cell, rc::Rc};

use parser::{fold, recursion};
use plan::{Cte, Field, Query, Relation, visit::inputs};
use resolver::{Resolver, data_types::type_name};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, SetExpr};
use types::{CastContext, Oid, SqlType};

use crate::bind::{Binder, changes, scope::Scope, search, select::Item, untyped::Untyped};

/// A WITH query that can be referred to.
#[derive(Clone)]
pub struct VisibleCte {
    name: String,
    fields: Vec<Field>,
    /// It is being bound right now, as the recursive term of itself.
    recursive: bool,
    /// Position in its WITH.
    index: usize,
    /// It changes data without RETURNING rows.
    silent: bool,
    /// Of a locking query that was lifted out of its statement.
    untyped: Untyped,
    /// Somebody reads its rows.
    pub(super) read: Rc<Cell<bool>>,
}

impl VisibleCte {
    /// One that stands at this position of its WITH.
    pub(super) fn plain(name: &str, fields: Vec<Field>, index: usize) -> Self {
        Self {
            name: name.to_owned(),
            fields,
            recursive: false,
            index,
            silent: false,
            untyped: Untyped::default(),
            read: Rc::default(),
        }
    }
}

impl Binder<'_> {
    /// Whether a WITH query of this name is in scope.
    pub(super) fn sees_with_query(&self, name: &str) -> bool {
        self.ctes.iter().flatten().any(|cte| cte.name == name)
    }

    /// Binds WITH; the queries become visible in the innermost frame.
    pub fn with(&mut self, with: Option<&ast::With>, parent: Option<&Scope<'_>>) -> SqlResult<Vec<Cte>> {
        self.with_behind(with, parent, Vec::new())
    }

    /// Binds WITH behind queries that stand in the innermost frame already.
    pub(super) fn with_behind(
        &mut self,
        with: Option<&ast::With>,
        parent: Option<&Scope<'_>>,
        mut ctes: Vec<Cte>,
    ) -> SqlResult<Vec<Cte>> {
        let Some(with) = with else { return Ok(ctes) };
        plan::limits::check_items(with.cte_tables.len(), "queries in WITH")?;
        let order = match with.recursive {
            true => recursion::order(&with.cte_tables)?,
            false => (0..with.cte_tables.len()).collect(),
        };
        for tree in order.into_iter().map(|at| &with.cte_tables[at]) {
            let name = fold(&tree.alias.name);
            if self.ctes.last().is_some_and(|frame| frame.iter().any(|known| known.name == name)) {
                let message = format!("WITH query name \"{name}\" specified more than once");
                return Err(self.resolver.at(tree.alias.name.span, SqlError::new(SqlState::DuplicateAlias, message)));
            }
            if changes::is_change(tree) {
                if with.recursive {
                    recursion::refuse_own_rows(tree, &name)?;
                }
                let (fields, untyped) = self.change(tree, &ctes, parent)?;
                let fields = named_fields(&self.resolver, &fields, &tree.alias, &name)?;
                let silent = fields.is_empty() && tree.query.locks.is_empty();
                let visible = VisibleCte { silent, untyped, ..VisibleCte::plain(&name, fields.clone(), ctes.len()) };
                ctes.push(changes::placeholder(&name, fields));
                self.watch_change(&visible);
                self.cte_frame().push(visible);
                continue;
            }
            let mut terms = if with.recursive { recursion::recursive_terms(tree, &name)? } else { None };
            let expanded = self.expanded_search(tree, terms.as_ref(), parent)?;
            let (tree, added) = expanded.as_ref().map_or((tree, 0), |expanded| (&expanded.tree, expanded.added));
            if added > 0 {
                terms = recursion::recursive_terms(tree, &name)?;
            }
            let cte = match terms {
                Some(terms) => self.recursive_cte(tree, &name, (&terms, added), ctes.len(), parent)?,
                None => self.plain_cte(tree, &name, parent)?,
            };
            let visible = VisibleCte::plain(&name, cte.fields.clone(), ctes.len());
            self.cte_frame().push(visible);
            ctes.push(cte);
        }
        Ok(ctes)
    }

    fn cte_frame(&mut self) -> &mut Vec<VisibleCte> {
        if self.ctes.is_empty() {
            self.ctes.push(Vec::new());
        }
        let last = self.ctes.len() - 1;
        &mut self.ctes[last]
    }

    fn plain_cte(&mut self, tree: &ast::Cte, name: &str, parent: Option<&Scope<'_>>) -> SqlResult<Cte> {
        let query = self.query(&tree.query, parent)?;
        let fields = named_fields(&self.resolver, &query.fields, &tree.alias, name)?;
        Ok(Cte {
            name: name.to_owned(),
            query: Box::new(query),
            recursive: None,
            recursive_distinct: false,
            fields,
            materialized: materialized(tree),
        })
    }

    fn recursive_cte(
        &mut self,
        tree: &ast::Cte,
        name: &str,
        (terms, added): (&recursion::Terms<'_>, usize),
        index: usize,
        parent: Option<&Scope<'_>>,
    ) -> SqlResult<Cte> {
        let with = tree.query.with.as_ref();
        let query = self.term(with, terms.first, parent)?;
        let mut fields = named_fields(&self.resolver, &query.fields, &tree.alias, name)?;
        // Later rounds may put anything into a row that is spelled out.
        for field in fields.iter_mut().filter(|field| field.sql_type.oid == types::Oid::RECORD) {
            let shape = self.shape_of_type(field.sql_type).unwrap_or_default();
            if (1..).zip(&shape).all(|(number, (name, _))| *name == format!("f{number}")) {
                field.sql_type.modifier = -1;
            }
        }
        let mut own = fields.clone();
        own.iter_mut().rev().take(added).for_each(|field| field.name.insert(0, search::HIDDEN));
        let visible = VisibleCte { recursive: true, ..VisibleCte::plain(name, own, index) };
        self.cte_frame().push(visible);
        let recursive = self.untyped_term(with, terms.second, parent);
        self.cte_frame().pop();
        let mut recursive = recursive?;
        refuse_aggregates(&recursive.body)?;
        if recursive.fields.len() != fields.len() {
            let message = "each UNION query must have the same number of columns";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        for (number, (ours, theirs)) in fields.iter().zip(&recursive.fields).enumerate() {
            let (ours, theirs) = (ours.sql_type, theirs.sql_type);
            let common = functions::common_type("UNION", &[ours, theirs])?;
            let other_length = ours.modifier >= 0 && theirs.modifier >= 0 && ours.modifier != theirs.modifier;
            if common.oid != ours.oid || (theirs.oid == ours.oid && other_length) {
                let message = format!(
                    "recursive query \"{name}\" column {} has type {} in non-recursive term but type {} overall",
                    number + 1,
                    type_name(ours),
                    type_name(common)
                );
                let hint = "Cast the output of the non-recursive term to the correct type.";
                return Err(SqlError::new(SqlState::DatatypeMismatch, message).with_hint(hint));
            }
        }
        let targets: Vec<SqlType> = fields.iter().map(|field| SqlType::new(field.sql_type.oid)).collect();
        self.convert_query(&mut recursive, &targets, CastContext::Implicit)?;
        if !terms.all {
            check_hashable(&targets)?;
        }
        Ok(Cte {
            name: name.to_owned(),
            query: Box::new(query),
            recursive: Some(Box::new(recursive)),
            recursive_distinct: !terms.all,
            fields,
            materialized: materialized(tree),
        })
    }

    /// A term of a recursive query as a query of its own, with the WITH queries that both terms see.
    pub(super) fn term(
        &mut self,
        with: Option<&ast::With>,
        tree: &SetExpr,
        parent: Option<&Scope<'_>>,
    ) -> SqlResult<Query> {
        let mut query = self.untyped_term(with, tree, parent)?;
        self.close_types(&mut query)?;
        Ok(query)
    }

    /// A term whose literals without a type have none yet.
    fn untyped_term(
        &mut self,
        with: Option<&ast::With>,
        tree: &SetExpr,
        parent: Option<&Scope<'_>>,
    ) -> SqlResult<Query> {
        self.ctes.push(Vec::new());
        let bound = self.nested_query(|binder| Ok((binder.with(with, parent)?, binder.set_expr(tree, parent)?)));
        self.ctes.pop();
        let (ctes, body) = bound?;
        Ok(Query { ctes, fields: body.fields, body: body.relation, locks: Vec::new(), shown: None })
    }

    /// If `from` is only a WITH query whose items without a type were taken out, puts these into the select list that reads it.
    pub(super) fn restore_untyped(&self, from: &Relation, items: &mut [Item]) {
        if let Relation::CteScan { depth, index, .. } = from
            && let Some(frame) = self.ctes.iter().rev().nth(*depth)
            && let Some(cte) = frame.iter().find(|cte| cte.index == *index)
        {
            cte.untyped.restore_in_reader(items);
        }
    }

    /// The WITH query of this name, if one can be seen.
    pub fn visible_cte(&self, name: &str) -> SqlResult<Option<(Relation, Vec<Field>)>> {
        for (depth, frame) in self.ctes.iter().rev().enumerate() {
            if let Some(cte) = frame.iter().rev().find(|cte| cte.name == name) {
                if cte.silent {
                    let message = format!("WITH query \"{name}\" does not have a RETURNING clause");
                    return Err(SqlError::new(SqlState::FeatureNotSupported, message));
                }
                cte.read.set(true);
                let (index, recursive, fields) = (cte.index, cte.recursive, cte.fields.clone());
                let relation = Relation::CteScan { depth, index, recursive, fields: fields.clone() };
                return Ok(Some((relation, fields)));
            }
        }
        Ok(None)
    }
}

fn named_fields(
    resolver: &Resolver<'_>,
    fields: &[Field],
    alias: &ast::TableAlias,
    name: &str,
) -> SqlResult<Vec<Field>> {
    cte_fields(fields, alias, name).map_err(|error| resolver.at(alias.name.span, error))
}

fn materialized(tree: &ast::Cte) -> Option<bool> {
    tree.materialized.as_ref().map(|how| matches!(how, ast::CteAsMaterialized::Materialized))
}

/// A WITH query's columns under the names its alias gives.
fn cte_fields(fields: &[Field], alias: &ast::TableAlias, name: &str) -> SqlResult<Vec<Field>> {
    if alias.columns.len() > fields.len() {
        let message = format!(
            "WITH query \"{name}\" has {} columns available but {} columns specified",
            fields.len(),
            alias.columns.len()
        );
        return Err(SqlError::new(SqlState::InvalidColumnReference, message));
    }
    let mut fields = fields.to_vec();
    for (field, column) in fields.iter_mut().zip(&alias.columns) {
        field.name = fold(&column.name);
    }
    Ok(fields)
}

/// 0A000 for UNION over types without hash functions in PostgreSQL, which knows no other way to find rows that are there already.
fn check_hashable(types: &[SqlType]) -> SqlResult<()> {
    let unhashed = |oid: Oid| matches!(oid, Oid::MONEY | Oid::BIT | Oid::VARBIT | Oid::TSVECTOR | Oid::TSQUERY);
    match types.iter().any(|of| unhashed(of.oid.element_type().unwrap_or(of.oid))) {
        true => Err(SqlError::new(SqlState::FeatureNotSupported, "could not implement recursive UNION")
            .with_detail("All column datatypes must be hashable.")),
        false => Ok(()),
    }
}

/// A recursive term must not aggregate the rows that it refers to.
fn refuse_aggregates(relation: &Relation) -> SqlResult<()> {
    match relation {
        Relation::Aggregate { input, .. } if reads_itself(input) => {
            let message = "aggregate functions are not allowed in a recursive query's recursive term";
            Err(SqlError::new(SqlState::InvalidRecursion, message))
        }
        Relation::Derived { query, .. } => refuse_aggregates(&query.body),
        other => inputs(other).into_iter().try_for_each(refuse_aggregates),
    }
}

fn reads_itself(relation: &Relation) -> bool {
    match relation {
        Relation::CteScan { recursive, .. } => *recursive,
        other => inputs(other).into_iter().any(reads_itself),
    }
}
