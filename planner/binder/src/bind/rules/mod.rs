//! Rules: a change of a relation becomes other statements.
//!
//! What a rule calls OLD and NEW are the rows that the change is about, as a query of their own ([`rows`]). It stands in the WITH
//! of every statement of the rule, which so runs once for each row, and finds the rows anew: as in PostgreSQL, a statement sees
//! what those before it have done, and a volatile value is computed wherever it is mentioned.
//!
//! On INSERT the change itself comes first, on UPDATE and DELETE last, if no rule stands INSTEAD of it. Statements of rules are
//! changes like others, so their relations' rules and views apply in turn.

mod action;
mod definition;
mod rows;
mod single;

use std::sync::Arc;

use catalog::{ColumnId, Descriptor, RuleDescriptor, TriggerEvent};
use parser::InsertClauses;
use plan::{Expr, Returning, Rewritten, Statement, visit};
use resolver::{
    Resolver,
    names::{Name, Relation},
};
use rows::ChangedRows;
pub(super) use rows::{ROWS, RuleRows};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, TableFactor};
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    dml::{Event, not_updatable, replaces},
};

/// A change as it was written.
pub(super) enum Change<'t> {
    Insert(&'t ast::Insert),
    Update(&'t ast::Update),
    Delete(&'t ast::Delete),
}

/// A relation with the rules that apply to a change.
struct Ruled {
    oid: Oid,
    name: String,
    owner: Oid,
    is_view: bool,
    columns: Vec<(ColumnId, String, SqlType)>,
    event: TriggerEvent,
    rules: Vec<RuleDescriptor>,
}

impl Change<'_> {
    fn event(&self) -> TriggerEvent {
        match self {
            Self::Insert(_) => TriggerEvent::Insert,
            Self::Update(_) => TriggerEvent::Update,
            Self::Delete(_) => TriggerEvent::Delete,
        }
    }

    /// The name of the changed relation.
    fn target(&self) -> Option<&ast::ObjectName> {
        let factor = match self {
            Self::Insert(insert) => match &insert.table {
                ast::TableObject::TableName(name) => return Some(name),
                _ => return None,
            },
            Self::Update(update) => &update.table.relation,
            Self::Delete(delete) => {
                let (ast::FromTable::WithFromKeyword(tables) | ast::FromTable::WithoutKeyword(tables)) = &delete.from;
                &tables.first()?.relation
            }
        };
        match factor {
            TableFactor::Table { name, .. } => Some(name),
            _ => None,
        }
    }
}

impl Binder<'_> {
    /// INSERT, UPDATE or DELETE, or what rules make of it; `with` is the WITH in front of it.
    pub(super) fn ruled_change(&mut self, change: &Change<'_>, with: Option<&ast::With>) -> SqlResult<Statement> {
        self.change_below(change, with, None)
    }

    /// The same with the rules of those relations only that the view `above` shows.
    fn change_below(
        &mut self,
        change: &Change<'_>,
        with: Option<&ast::With>,
        above: Option<Oid>,
    ) -> SqlResult<Statement> {
        self.check_upsert(change, above)?;
        let ruled = match change.target() {
            Some(name) => {
                self.resolver.object_name(name).ok().and_then(|name| self.ruled(&name, change.event(), above))
            }
            None => None,
        };
        let Some(ruled) = ruled else { return self.plain_change(change, with) };
        if self.unruled {
            return self.change_of_itself(&ruled, change, with);
        }
        if self.rewriting.contains(&(ruled.oid, ruled.event)) {
            let message = format!("infinite recursion detected in rules for relation \"{}\"", ruled.name);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
        let changes_in_with = with.is_some_and(|with| with.cte_tables.iter().any(super::changes::is_change));
        if changes_in_with {
            single::check_behind_with(&ruled.rules)?;
        }
        let outer = self.rewriting.len();
        let rewritten = self.rewritten(&ruled, change, with);
        self.rewriting.truncate(outer);
        if let (Ok(Statement::Rewritten(rewritten)), true) = (&rewritten, changes_in_with) {
            single::check_one_query(rewritten)?;
        }
        if matches!(&rewritten, Ok(Statement::Rewritten(nothing)) if nothing.parts.is_empty()) {
            // What stands in the WITH of nothing does not run either.
            self.changes.clear();
        }
        rewritten
    }

    /// 0A000 for ON CONFLICT where a rule would have to take a part of the statement.
    fn check_upsert(&mut self, change: &Change<'_>, above: Option<Oid>) -> SqlResult<()> {
        let (Change::Insert(ast::Insert { on: Some(_), .. }), Some(name), false) =
            (change, change.target(), self.unruled)
        else {
            return Ok(());
        };
        let Ok(name) = self.resolver.object_name(name) else { return Ok(()) };
        let is_rewritten = |rule: &RuleDescriptor| rule.event == TriggerEvent::Update || !rule.actions.is_empty();
        for event in [TriggerEvent::Insert, TriggerEvent::Update] {
            if self.ruled(&name, event, above).is_some_and(|ruled| ruled.rules.iter().any(is_rewritten)) {
                let message =
                    "INSERT with ON CONFLICT clause cannot be used with table that has INSERT or UPDATE rules";
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
        }
        Ok(())
    }

    /// The same inside of WITH, where no statement can become several.
    pub(super) fn change_in_with(&mut self, change: &Change<'_>, with: Option<&ast::With>) -> SqlResult<Statement> {
        let name = change.target().and_then(|name| self.resolver.object_name(name).ok());
        if let Some(ruled) = name.and_then(|name| self.ruled(&name, change.event(), None)) {
            single::check_inside_with(&ruled.rules)?;
        }
        self.ruled_change(change, with)
    }

    fn plain_change(&mut self, change: &Change<'_>, with: Option<&ast::With>) -> SqlResult<Statement> {
        self.change_itself(change, with).map_err(|error| match error.state() {
            SqlState::ObjectNotInPrerequisiteState | SqlState::FeatureNotSupported | SqlState::WrongObjectType => {
                self.mistake_in_text(change, with).unwrap_or(error)
            }
            _ => error,
        })
    }

    /// What would be wrong with a change even if its view could be written to: PostgreSQL says that first.
    fn mistake_in_text(&mut self, change: &Change<'_>, with: Option<&ast::With>) -> Option<SqlError> {
        let name = self.resolver.object_name(change.target()?).ok()?;
        self.view_itself = match self.resolver.find_relation(&name)? {
            Relation::Object(Descriptor::View(view)) => Some(view.oid),
            Relation::Object(Descriptor::Table(table)) if table.materialized.is_some() => Some(table.oid),
            _ => return None,
        };
        let mistake = self.change_itself(change, with).err();
        self.view_itself = None;
        mistake.filter(|error| matches!(error.state(), SqlState::UndefinedColumn | SqlState::SyntaxError))
    }

    fn change_itself(&mut self, change: &Change<'_>, with: Option<&ast::With>) -> SqlResult<Statement> {
        Ok(match change {
            Change::Insert(insert) => {
                Statement::Insert(Box::new(self.insert(insert, with, &InsertClauses::of(insert))?))
            }
            Change::Update(update) => Statement::Update(Box::new(self.update(update, with)?)),
            Change::Delete(delete) => Statement::Delete(Box::new(self.delete(delete, with)?)),
        })
    }

    /// The relation of this name with its rules for an event, or else the first with any of those that it shows as a simple view.
    /// With `above`, only relations below that one count.
    fn ruled(&mut self, name: &Name, event: TriggerEvent, above: Option<Oid>) -> Option<Ruled> {
        let Relation::Object(found) = self.resolver.find_relation(name)? else { return None };
        let mut found = found.clone();
        let mut counts = above.is_none();
        loop {
            let mut ruled = with_rules(&found, event)?;
            ruled.rules.retain(|rule| {
                counts && rule.event == event && rule.enabled.fires(self.resolver.eval_context().is_replica())
            });
            if !ruled.rules.is_empty() {
                return Some(ruled);
            }
            counts |= above == Some(ruled.oid);
            let Descriptor::View(view) = &found else { return None };
            if replaces(view, Event::of(event)) {
                return None;
            }
            found = self.relation_shown(&Arc::clone(view))?;
        }
    }

    /// The change as it is written, although only its rules may make the relation writable.
    fn change_of_itself(
        &mut self,
        ruled: &Ruled,
        change: &Change<'_>,
        with: Option<&ast::With>,
    ) -> SqlResult<Statement> {
        self.view_itself = Some(ruled.oid);
        let bound = self.plain_change(change, with);
        self.view_itself = None;
        bound
    }

    fn rewritten(&mut self, ruled: &Ruled, change: &Change<'_>, with: Option<&ast::With>) -> SqlResult<Statement> {
        let (inherited, earlier_changes) = (self.inherited.clone(), self.changes.len());
        let bound = self.change_of_itself(ruled, change, with)?;
        let returning = returning_of(&bound).cloned();
        let found = rows::of(&bound)?;
        let replaced = ruled.rules.iter().any(RuleDescriptor::replaces);
        let mut conditions = Vec::new();
        let mut parts = Vec::new();
        // Only for the rules' own statements: a change in the WITH may be of the same relation.
        self.rewriting.push((ruled.oid, ruled.event));
        for rule in &ruled.rules {
            let condition = rule.condition.as_deref();
            let condition = condition.map(|text| self.rule_condition(ruled, rule, text, &found.query)).transpose()?;
            let rows = condition.iter().cloned().fold(found.clone(), ChangedRows::narrowed);
            conditions.extend(condition.clone().filter(|_| rule.instead));
            for text in &rule.actions {
                let rows = match &condition {
                    None => single::rows_for(text, &bound, rows.clone()),
                    Some(_) => rows.clone(),
                };
                parts.push((self.rule_action(ruled, rule, text, (&rows, returning.is_some()))?, rule.instead));
            }
        }
        self.rewriting.pop();
        self.inherited = inherited;
        if !replaced {
            // The change is bound once more, and the changes in its WITH with it.
            self.changes.truncate(earlier_changes);
        }
        let own = match replaced {
            true => {
                self.inherited = crate::bind::changes::Inherited::default();
                None
            }
            false if ruled.is_view && !conditions.is_empty() => {
                let why = "Views with conditional DO INSTEAD rules are not automatically updatable.";
                return Err(not_updatable(Event::of(ruled.event), &ruled.name, why));
            }
            false if returning.is_some() && !conditions.is_empty() => return Err(cannot_return(ruled)),
            false if ruled.is_view => Some(self.change_below(change, with, Some(ruled.oid))?),
            false => Some(unless(self.plain_change(change, with)?, conditions)?),
        };
        match own {
            Some(own) if parts.is_empty() => Ok(own),
            own => {
                let rewritten =
                    Rewritten { cursor: rows::cursor_of(&bound), ..combined(ruled, own, parts, returning)? };
                single::check_volatile_with(&rewritten, &found.query.ctes)
                    .map(|()| Statement::Rewritten(Box::new(rewritten)))
            }
        }
    }
}

/// A table or view with all of its rules.
fn relation_with_rules(resolver: &Resolver<'_>, name: &Name, event: TriggerEvent) -> Option<(Descriptor, Ruled)> {
    match resolver.find_relation(name)? {
        Relation::Object(object) => Some((object.clone(), with_rules(object, event)?)),
        Relation::Virtual(_) => None,
    }
}

/// A table or view with all of its rules.
fn with_rules(object: &Descriptor, event: TriggerEvent) -> Option<Ruled> {
    match object {
        Descriptor::Table(table) if table.materialized.is_none() => Some(Ruled {
            oid: table.oid,
            name: table.name.clone(),
            owner: table.owner,
            is_view: false,
            columns: table.columns.iter().map(|column| (column.id, column.name.clone(), column.sql_type)).collect(),
            event,
            rules: table.rules.clone(),
        }),
        Descriptor::View(view) => Some(Ruled {
            oid: view.oid,
            name: view.name.clone(),
            owner: view.owner,
            is_view: true,
            columns: (1..).zip(&view.columns).map(|(id, (name, of))| (ColumnId(id), name.clone(), *of)).collect(),
            event,
            rules: view.rules.clone(),
        }),
        _ => None,
    }
}

/// The change itself, for rows that no conditional rule has taken over.
fn unless(mut change: Statement, conditions: Vec<Expr>) -> SqlResult<Statement> {
    if conditions.is_empty() {
        return Ok(change);
    }
    let left = |condition| Expr::IsBool { input: Box::new(condition), expected: Some(true), negated: true };
    let conditions: Vec<Expr> = conditions.into_iter().map(left).collect();
    match &mut change {
        Statement::Insert(insert) => {
            let rest = conditions.into_iter().fold(rows::inserted(insert), ChangedRows::narrowed);
            insert.source = rest.into_source(&insert.columns);
        }
        Statement::Update(update) => {
            let has_subquery = |expr: &Expr| visit::any(expr, &|node, _| matches!(node, Expr::Subquery { .. }));
            if !update.ctes.is_empty()
                && conditions.iter().any(has_subquery)
                && update.assignments.iter().any(|(_, value)| has_subquery(value))
            {
                return Err(SqlError::unsupported(
                    "WITH and a subquery in SET, under a rule whose condition has a subquery",
                ));
            }
            let new = rows::new_values(update);
            let generated = |column: usize| {
                let (_, value) = update.generated.iter().find(|(known, _)| *known == column)?;
                Some(rows::substituted(value.clone(), &|at| Some(new[at].clone())))
            };
            // The condition is over the old row and the new one.
            let value_of =
                |at: usize| at.checked_sub(new.len()).map(|at| generated(at).unwrap_or_else(|| new[at].clone()));
            let conditions: Vec<Expr> =
                conditions.into_iter().map(|condition| rows::substituted(condition, &value_of)).collect();
            update.condition = all(update.condition.take(), conditions);
        }
        Statement::Delete(delete) => delete.condition = all(delete.condition.take(), conditions),
        _ => {}
    }
    Ok(change)
}

fn all(own: Option<Expr>, more: impl IntoIterator<Item = Expr>) -> Option<Expr> {
    // The barrier of policies and views has to stay the first operand.
    let mut conditions = match own {
        Some(Expr::And(parts)) => parts,
        other => Vec::from_iter(other),
    };
    conditions.extend(more);
    if conditions.len() > 1 { Some(Expr::And(conditions)) } else { conditions.pop() }
}

fn returning_of(statement: &Statement) -> Option<&Returning> {
    match statement {
        Statement::Insert(insert) => insert.returning.as_ref(),
        Statement::Update(update) => update.returning.as_ref(),
        Statement::Delete(delete) => delete.returning.as_ref(),
        Statement::WithChanges(with) => returning_of(&with.main),
        _ => None,
    }
}

fn returning_mut(statement: &mut Statement) -> Option<&mut Option<Returning>> {
    match statement {
        Statement::Insert(insert) => Some(&mut insert.returning),
        Statement::Update(update) => Some(&mut update.returning),
        Statement::Delete(delete) => Some(&mut delete.returning),
        Statement::WithChanges(with) => returning_mut(&mut with.main),
        Statement::Rewritten(rewritten) => {
            let answers = rewritten.answers?;
            returning_mut(&mut rewritten.parts[answers])
        }
        _ => None,
    }
}

fn event_of(statement: &Statement) -> Option<TriggerEvent> {
    match statement {
        Statement::Insert(_) => Some(TriggerEvent::Insert),
        Statement::Update(_) => Some(TriggerEvent::Update),
        Statement::Delete(_) => Some(TriggerEvent::Delete),
        Statement::Rewritten(rewritten) => Some(rewritten.event),
        Statement::WithChanges(with) => event_of(&with.main),
        _ => None,
    }
}

/// Everything that a change becomes, in order, and which part of it says how many rows were changed.
fn combined(
    ruled: &Ruled,
    own: Option<Statement>,
    actions: Vec<(Statement, bool)>,
    returning: Option<Returning>,
) -> SqlResult<Rewritten> {
    let counts = |(statement, instead): &(Statement, bool)| *instead && event_of(statement) == Some(ruled.event);
    let mut answers = actions.iter().rposition(counts);
    let mut parts: Vec<Statement> = actions.into_iter().map(|(statement, _)| statement).collect();
    let answering = match (&own, &returning) {
        (None, Some(returning)) => Some(answer(&mut parts, returning, ruled)?),
        _ => None,
    };
    let silent = parts.iter_mut().enumerate().filter(|(at, _)| Some(*at) != answering);
    silent.filter_map(|(_, part)| returning_mut(part)).for_each(|returning| *returning = None);
    answers = answering.or(answers);
    if let Some(own) = own {
        let place = if ruled.event == TriggerEvent::Insert { 0 } else { parts.len() };
        parts.insert(place, own);
        answers = Some(place);
    }
    Ok(Rewritten { parts, answers, event: ruled.event, cursor: None })
}

/// Has the statement of a rule that returns the relation's rows answer what the change wants returned.
fn answer(parts: &mut [Statement], wanted: &Returning, ruled: &Ruled) -> SqlResult<usize> {
    for (at, part) in parts.iter_mut().enumerate() {
        let Some(own) = returning_mut(part) else { continue };
        let Some(rows) = own.take() else { continue };
        let mut exprs = wanted.exprs.clone();
        let mut beyond = false;
        for expr in &mut exprs {
            visit::rewrite_mut(expr, 0, &mut |node, depth| {
                let Expr::Column { index, .. } = node else { return Ok(false) };
                if depth > 0 {
                    return Ok(false);
                }
                match rows.exprs.get(*index) {
                    Some(value) => *node = value.clone(),
                    None => beyond = true,
                }
                Ok(true)
            })?;
        }
        if beyond || wanted.versions.is_some() {
            return Err(SqlError::unsupported("RETURNING of OLD, NEW or columns of FROM where a rule applies"));
        }
        *own = Some(Returning { exprs, fields: wanted.fields.clone(), versions: rows.versions });
        return Ok(at);
    }
    Err(cannot_return(ruled))
}

/// 0A000 for a change whose RETURNING no rule answers.
fn cannot_return(ruled: &Ruled) -> SqlError {
    let word = match ruled.event {
        TriggerEvent::Insert => "INSERT",
        TriggerEvent::Update => "UPDATE",
        _ => "DELETE",
    };
    let message = format!("cannot perform {word} RETURNING on relation \"{}\"", ruled.name);
    let hint = format!("You need an unconditional ON {word} DO INSTEAD rule with a RETURNING clause.");
    SqlError::new(SqlState::FeatureNotSupported, message).with_hint(hint)
}

/// What binds the texts of a rule: a view that has its names and is its owner's.
fn as_stored(ruled: &Ruled, rule: &RuleDescriptor, text: &str) -> Arc<catalog::ViewDescriptor> {
    Arc::new(catalog::ViewDescriptor::of_text(ruled.oid, ruled.owner, text.to_owned(), rule.names.clone()))
}
