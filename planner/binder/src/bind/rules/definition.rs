//! CREATE RULE.

use catalog::{Descriptor, NamedRelation, RuleDescriptor, StoredText, TriggerEnabled, TriggerEvent};
use parser::{RawRule, RawView, RawViewKind};
use plan::{CreateRule, Ddl, Field, Query, Relation};
use resolver::Syntax;
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Span;
use types::Oid;

use crate::bind::{
    Binder, Definition,
    causes::UnknownQualifier,
    rules::{Ruled, relation_with_rules, returning_of, rows::ROWS, with_rules},
    stored::Noted,
};

impl Binder<'_> {
    pub(in crate::bind) fn create_rule(&mut self, raw: &RawRule) -> SqlResult<Ddl> {
        let name = self.resolver.name_of_parts(raw.relation.clone(), Span::empty())?;
        let event = raw.event.unwrap_or(TriggerEvent::Insert);
        let Some((holder, ruled)) = relation_with_rules(&self.resolver, &name, event) else {
            self.resolver.table(&name, resolver::names::Wanted::Definition)?;
            return Err(SqlError::new(SqlState::FeatureNotSupported, "rules on materialized views are not supported"));
        };
        if raw.event.is_none() {
            return self.view_rule(raw, &ruled);
        }
        if raw.name == "_RETURN" {
            let message = format!("non-view rule for \"{}\" must not be named \"_RETURN\"", ruled.name);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
        self.noted = Some(Noted::default());
        self.relations.clear();
        // Rules for what the statements change count when they run.
        self.unruled = true;
        let checked = self.check_rule(raw, &ruled);
        self.unruled = false;
        let noted = self.noted.take().unwrap_or_default();
        checked.map_err(|error| unknown_row(error, event))?;
        if !self.parameters.is_empty() {
            return Err(SqlError::new(SqlState::UndefinedParameter, "there is no parameter $1"));
        }
        let mut depends_on: Vec<Oid> = self.relations.iter().copied().filter(|read| *read != ruled.oid).collect();
        depends_on.sort_unstable();
        depends_on.dedup();
        let mut names = noted.finish(&depends_on);
        let columns = ruled.columns.iter().map(|(id, name, _)| (*id, name.clone())).collect();
        let home = String::new();
        names.relations.push(NamedRelation { schema: None, name: ROWS.to_owned(), home, oid: ruled.oid, columns });
        let mut rule = RuleDescriptor {
            oid: Oid::INVALID,
            name: raw.name.clone(),
            event,
            instead: raw.instead,
            condition: raw.condition.clone(),
            actions: raw.actions.clone(),
            names,
            depends_on,
            enabled: TriggerEnabled::Origin,
            comment: None,
        };
        let texts = Definition::of_rule(&holder, &rule).map(|text| text.pinned(self.resolver.context));
        let pinned = texts.collect::<SqlResult<Vec<String>>>()?;
        rule.condition.iter_mut().chain(&mut rule.actions).zip(pinned).for_each(|(text, pinned)| *text = pinned);
        let relation = self.resolver.existing_name(&name)?;
        Ok(Ddl::CreateRule(Box::new(CreateRule { relation, or_replace: raw.or_replace, rule })))
    }

    /// Binds the condition or an action of a stored rule over no rows.
    pub(in crate::bind) fn rule_text(
        &mut self,
        relation: &Descriptor,
        event: TriggerEvent,
        stored: StoredText<'_>,
        syntax: Syntax,
    ) -> SqlResult<()> {
        let ruled = with_rules(relation, event).ok_or_else(|| SqlError::internal("a rule of no table or view"))?;
        let (rows, none) = (ruled.rows(stored.names), ruled.no_rows());
        match syntax {
            Syntax::Expression => self.condition_over(stored.text, &rows, &none).map(drop),
            Syntax::Query | Syntax::Statements => self.action_over(stored.text, rows, &none, true).map(drop),
        }
    }

    /// Binds the texts of a new rule over no rows.
    fn check_rule(&mut self, raw: &RawRule, ruled: &Ruled) -> SqlResult<()> {
        let (rows, none) = (ruled.rows(None), ruled.no_rows());
        if let Some(text) = &raw.condition {
            self.condition_over(text, &rows, &none)?;
        }
        let mut returns = false;
        for text in &raw.actions {
            let action = self.action_over(text, rows.clone(), &none, true)?;
            let Some(returning) = returning_of(&action) else { continue };
            let refused = match () {
                () if returns => "cannot have multiple RETURNING lists in a rule",
                () if raw.condition.is_some() => "RETURNING lists are not supported in conditional rules",
                () if !raw.instead => "RETURNING lists are not supported in non-INSTEAD rules",
                () => "",
            };
            if !refused.is_empty() {
                return Err(SqlError::new(SqlState::FeatureNotSupported, refused));
            }
            returns = true;
            check_returning(&returning.fields, ruled)?;
        }
        Ok(())
    }

    /// ON SELECT: the query of a view.
    fn view_rule(&mut self, raw: &RawRule, ruled: &Ruled) -> SqlResult<Ddl> {
        let refused = |state, message: String| Err(SqlError::new(state, message));
        let [text] = raw.actions.as_slice() else {
            let error =
                SqlError::new(SqlState::FeatureNotSupported, "INSTEAD NOTHING rules on SELECT are not implemented");
            return Err(error.with_hint("Use views instead."));
        };
        if !raw.instead || parser::parse_query(text).is_err() {
            let message = "rules on SELECT must have action INSTEAD SELECT".to_owned();
            return refused(SqlState::FeatureNotSupported, message);
        }
        if raw.condition.is_some() {
            let message = "event qualifications are not implemented for rules on SELECT".to_owned();
            return refused(SqlState::FeatureNotSupported, message);
        }
        if ruled.is_view && !raw.or_replace {
            let message = format!("\"{}\" is already a view", ruled.name);
            return refused(SqlState::ObjectNotInPrerequisiteState, message);
        }
        if raw.name != "_RETURN" {
            let message = format!("view rule for \"{}\" must be named \"_RETURN\"", ruled.name);
            return refused(SqlState::InvalidObjectDefinition, message);
        }
        if !ruled.is_view {
            return Err(SqlError::unsupported("making a view of a table by a rule"));
        }
        self.create_view(&RawView {
            name: raw.relation.clone(),
            kind: RawViewKind::Plain { or_replace: true, temporary: false, check_option: None },
            columns: ruled.columns.iter().map(|(_, name, _)| name.clone()).collect(),
            options: Vec::new(),
            query: parser::parse_query(text)?,
            text: text.clone(),
        })
    }
}

impl Ruled {
    /// An empty query with the columns of OLD and NEW, as far as the event has these.
    fn no_rows(&self) -> Query {
        let field =
            |(_, name, sql_type): &(_, String, _)| Field { name: name.clone(), sql_type: *sql_type, origin: (0, 0) };
        let times = if self.event == TriggerEvent::Update { 2 } else { 1 };
        let fields: Vec<Field> = (0..times).flat_map(|_| self.columns.iter().map(field)).collect();
        let body = Relation::Values { rows: Vec::new(), fields: fields.clone() };
        Query { ctes: Vec::new(), body, fields, locks: Vec::new(), shown: None }
    }
}

/// OLD and NEW are known only where there are such rows.
fn unknown_row(error: SqlError, event: TriggerEvent) -> SqlError {
    let (word, missing) = match event {
        TriggerEvent::Insert => ("INSERT", "old"),
        TriggerEvent::Delete => ("DELETE", "new"),
        _ => return error,
    };
    if error.state() != SqlState::UndefinedTable
        || error.cause().is_none_or(|table: &UnknownQualifier| table.name != missing)
    {
        return error;
    }
    let message = format!("ON {word} rule cannot use {}", missing.to_uppercase());
    SqlError::new(SqlState::InvalidObjectDefinition, message)
}

/// What a rule returns must be rows of its relation.
fn check_returning(fields: &[Field], ruled: &Ruled) -> SqlResult<()> {
    let refused = |message: String| Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
    for (at, (_, name, sql_type)) in ruled.columns.iter().enumerate() {
        let Some(field) = fields.get(at) else { return refused("RETURNING list has too few entries".to_owned()) };
        if field.sql_type.oid != sql_type.oid {
            let shown = |sql_type| types::type_names::format_type(sql_type);
            let message = format!("RETURNING list's entry {} has different type from column \"{name}\"", at + 1);
            let detail = format!(
                "RETURNING list entry has type {}, but column has type {}.",
                shown(field.sql_type),
                shown(*sql_type)
            );
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message).with_detail(detail));
        }
    }
    match fields.len() > ruled.columns.len() {
        true => refused("RETURNING list has too many entries".to_owned()),
        false => Ok(()),
    }
}
