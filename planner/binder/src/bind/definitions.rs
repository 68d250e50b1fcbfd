//! Stored texts that are no view's query: conditions and actions of rules, policies, and standard bodies of routines.
//!
//! They are kept like a view, as written and beside what their names meant ([`stored`](super::stored)). Here one is bound apart from
//! any statement: to record those names, to tell what it depends on, and to write it with the names of today.
//!
//! Rules and policies of the relations that it uses do not apply meanwhile. They count when it runs.

use catalog::{
    ColumnId, Descriptor, Language, QueryNames, RoutineDescriptor, RuleDescriptor, StoredText, TableDescriptor,
    TriggerEvent,
};
use parser::edits::Edits;
use resolver::{BindContext, Syntax, stored_statements};
use sql_error::SqlResult;
use types::Oid;

use crate::bind::{
    Binder,
    respell::{Respelling, Style},
    routines::ArgumentNames,
    stored::Noted,
};

/// A stored text with what it is a part of.
#[derive(Clone, Copy)]
pub struct Definition<'d> {
    pub stored: StoredText<'d>,
    holder: Holder<'d>,
}

#[derive(Clone, Copy)]
enum Holder<'d> {
    Rule { relation: &'d Descriptor, event: TriggerEvent, syntax: Syntax },
    Policy(&'d TableDescriptor),
    Routine(&'d RoutineDescriptor),
}

/// What a definition cannot be without.
#[derive(Debug)]
pub struct References {
    /// Relations and routines.
    pub objects: Vec<Oid>,
    /// Columns that it reads or writes.
    pub columns: Vec<(Oid, ColumnId)>,
}

impl<'d> Definition<'d> {
    /// The condition of a rule, if it has one, and then its actions.
    pub fn of_rule(relation: &'d Descriptor, rule: &'d RuleDescriptor) -> impl Iterator<Item = Self> {
        let condition = rule.condition.iter().map(|text| (text, Syntax::Expression));
        let texts = condition.chain(rule.actions.iter().map(|text| (text, Syntax::Statements)));
        texts.map(move |(text, syntax)| Self {
            stored: StoredText { text, names: Some(&rule.names) },
            holder: Holder::Rule { relation, event: rule.event, syntax },
        })
    }

    /// A condition of one of a table's policies.
    pub fn of_policy(table: &'d TableDescriptor, stored: StoredText<'d>) -> Self {
        Self { stored, holder: Holder::Policy(table) }
    }

    /// The body of a routine, if it is a part of the definition.
    pub fn of_body(routine: &'d RoutineDescriptor) -> Option<Self> {
        let stored = StoredText { text: &routine.body, names: routine.names.as_ref() };
        (routine.language == Language::StandardSql).then_some(Self { stored, holder: Holder::Routine(routine) })
    }

    /// Another text in its place.
    pub fn with(self, text: &'d str, names: Option<&'d QueryNames>) -> Self {
        Self { stored: StoredText { text, names }, ..self }
    }

    pub fn syntax(&self) -> Syntax {
        match self.holder {
            Holder::Rule { syntax, .. } => syntax,
            Holder::Policy(_) => Syntax::Expression,
            Holder::Routine(_) => Syntax::Statements,
        }
    }

    /// # Errors
    /// What binding answers.
    pub fn references(&self, context: &BindContext<'_>) -> SqlResult<References> {
        self.bind(context, None, |binder| {
            let mut columns = binder.noted.take().unwrap_or_default().names.columns;
            for access in binder.accesses() {
                columns.extend(access.inserted.iter().chain(&access.updated).map(|id| (access.object, ColumnId(*id))));
            }
            References { objects: std::mem::take(&mut binder.relations), columns }
        })
    }

    /// What the names in the text of a policy or routine mean in this catalog.
    ///
    /// # Errors
    /// What binding answers.
    pub fn present_names(&self, context: &BindContext<'_>) -> SqlResult<QueryNames> {
        let unnamed = self.with(self.stored.text, None);
        let names = unnamed.bind(context, None, |binder| binder.noted.take().unwrap_or_default().finish(&[]))?;
        Ok(match self.holder {
            Holder::Rule { .. } => names,
            Holder::Policy(table) => {
                let columns = table.columns.iter().map(|column| (column.id, column.name.clone())).collect();
                names.with_holder(table.oid, table.name.clone(), columns)
            }
            Holder::Routine(routine) => names.with_holder(routine.oid, routine.name.clone(), Vec::new()),
        })
    }

    /// The text of a new rule with its functions and types pinned, also those that are named like built-in ones.
    pub(super) fn pinned(&self, context: &BindContext<'_>) -> SqlResult<String> {
        self.with(self.stored.text, None).bind(context, None, |binder| {
            let mut edits = Edits::new(self.stored.text);
            binder.resolver.qualify_own_calls(&mut edits);
            binder.resolver.pinned(&edits.finish(), self.syntax())
        })?
    }

    /// A text that means the same to somebody who writes it now, under the context's search path. One that does not bind stays as
    /// it is, so that its owner can see and replace it.
    pub fn present_text(&self, context: &BindContext<'_>) -> String {
        let respelled = |style| {
            let respelling = Respelling::of(self.stored.names?, style, context)?;
            self.bind(context, Some(respelling), |binder| {
                let mut noted = binder.noted.take()?;
                let text = noted.respelling.take()?.finish(&binder.resolver, self.syntax())?;
                Some((text, (std::mem::take(&mut binder.relations), noted.names.columns)))
            })
            .ok()?
        };
        let Some((text, meaning)) = respelled(Style::NewNames) else { return self.stored.text.to_owned() };
        let read_back = self.with(&text, None).bind(context, None, |binder| {
            (std::mem::take(&mut binder.relations), binder.noted.take().unwrap_or_default().names.columns)
        });
        match read_back.is_ok_and(|read| read == meaning) {
            true => text,
            false => respelled(Style::Aliases).map_or(text, |(text, _)| text),
        }
    }

    /// Binds it, and lets the caller take from the binder what that has noted.
    fn bind<T>(
        &self,
        context: &BindContext<'_>,
        respelling: Option<Respelling>,
        take: impl FnOnce(&mut Binder<'_>) -> T,
    ) -> SqlResult<T> {
        let StoredText { text, names } = self.stored;
        let arguments = match self.holder {
            Holder::Routine(routine) => Some(ArgumentNames::of(routine, names, None)),
            Holder::Rule { .. } | Holder::Policy(_) => None,
        };
        let mut binder = Binder::new(context, text);
        binder.know(names);
        binder.resolver.resolved = true;
        binder.unruled = true;
        binder.noted = Some(Noted { respelling, ..Noted::default() });
        if let Some(arguments) = &arguments {
            binder.variables = Some(arguments);
        }
        match self.holder {
            Holder::Rule { relation, event, syntax } => binder.rule_text(relation, event, self.stored, syntax)?,
            Holder::Policy(table) => drop(binder.policy_text(table, self.stored)?),
            Holder::Routine(_) => {
                for parsed in stored_statements(text)? {
                    let statement = parsed.with_stack(|| binder.command(parsed.command()))?;
                    binder.with_changes(statement)?;
                }
            }
        }
        Ok(take(&mut binder))
    }
}
