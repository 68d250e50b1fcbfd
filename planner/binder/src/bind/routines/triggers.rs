//! CREATE TRIGGER, and conditions over OLD and NEW.

use catalog::{
    Descriptor, SystemColumn, TriggerDescriptor, TriggerEnabled, TriggerEvent, TriggerTiming, system_column::RowVersion,
};
use collation_pass::ParameterCollations;
use parser::CreateTrigger;
use plan::{AlterTrigger, Ddl, EnableTriggers, Expr, RoutineName, RoutineWord, TriggerChange, WhichTriggers, visit};
use resolver::{
    BindContext, Resolver, VariableType,
    names::{Name, Relation, Wanted},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Span;
use types::{CastContext, Datum, Oid, SqlType};

use crate::bind::{
    Binder,
    causes::UnknownColumn,
    clause::refuse_subquery,
    routines::variables::{NameConflict, Variable, Variables},
    scope::{Clause, Scope},
};

/// The parameters of a trigger's condition are OLD and NEW, and then the system columns of each.
const ROWS: usize = 2;

/// Values of those parameters for the rows of a table.
pub fn trigger_condition_params(table: Oid, rows: [(&Datum, &RowVersion); ROWS]) -> Vec<Datum> {
    let system =
        rows.iter().flat_map(|(row, version)| SystemColumn::ALL.map(|column| version.value(column, table, row)));
    rows.iter().map(|(row, _)| (*row).clone()).chain(system).collect()
}

/// What a parameter stands for: OLD (0) or NEW (1), or one of its system columns.
pub fn trigger_condition_param(parameter: usize) -> (usize, Option<SystemColumn>) {
    match parameter.checked_sub(ROWS) {
        None => (parameter, None),
        Some(at) => (at / SystemColumn::ALL.len(), Some(SystemColumn::ALL[at % SystemColumn::ALL.len()])),
    }
}

/// The rows that a trigger's condition looks at.
struct Rows {
    /// Of the table, where the condition is to run.
    row_type: Option<Oid>,
    columns: Vec<(String, SqlType)>,
}

impl Rows {
    /// The bare name of a column is not unknown: both rows have it.
    fn of_both(&self, error: SqlError) -> SqlError {
        let Some(UnknownColumn(unknown)) = error.cause() else { return error };
        match self.columns.iter().find(|(name, _)| name == unknown) {
            Some((name, _)) => {
                SqlError::new(SqlState::AmbiguousColumn, format!("column reference \"{name}\" is ambiguous"))
            }
            None => error,
        }
    }
}

impl Variables for Rows {
    fn find(&self, name: &[String]) -> Option<Variable> {
        let parameter = match name.first()?.as_str() {
            "old" => 0,
            "new" => 1,
            _ => return None,
        };
        let own = |field: &String| self.columns.iter().any(|(own, _)| own == field);
        let system = name.get(1).filter(|field| !own(field)).and_then(|field| SystemColumn::named(field));
        if let Some(column) = system {
            let parameter = ROWS + parameter * SystemColumn::ALL.len() + column as usize;
            return Some(Variable { parameter, of: VariableType::Value(column.sql_type()), parts: 2 });
        }
        Some(Variable { parameter, of: VariableType::Row(self.columns.clone()), parts: 1 })
    }

    fn conflict(&self) -> NameConflict {
        NameConflict::UseVariable
    }
}

impl ParameterCollations for Rows {
    fn row_type(&self, parameter: usize) -> Option<Oid> {
        self.row_type.filter(|_| parameter < ROWS)
    }
}

/// Binds the WHEN of a trigger over a relation with these columns. Its parameters are the [`trigger_condition_params`].
///
/// # Errors
/// What binding answers; 42P17 for what the trigger's event or level does not have.
pub fn bind_trigger_condition(
    text: &str,
    (columns, row_type): (Vec<(String, SqlType)>, Option<Oid>),
    trigger: &TriggerDescriptor,
    context: &BindContext<'_>,
) -> SqlResult<Expr> {
    let condition = bind_condition(text, &Rows { row_type, columns }, false, context)?;

    let has = |test: &dyn Fn((usize, Option<SystemColumn>)) -> bool| {
        visit::any(
            &condition,
            &|node, _| matches!(node, Expr::Parameter { index, .. } if test(trigger_condition_param(*index))),
        )
    };
    let reads = |row: usize| has(&|(of, _)| of == row);
    let refuse = |message: &str| Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
    if !trigger.for_each_row && (reads(0) || reads(1)) {
        return refuse("statement trigger's WHEN condition cannot reference column values");
    }
    if reads(0) && trigger.events.contains(&TriggerEvent::Insert) {
        return refuse("INSERT trigger's WHEN condition cannot reference OLD values");
    }
    if reads(1) && trigger.events.contains(&TriggerEvent::Delete) {
        return refuse("DELETE trigger's WHEN condition cannot reference NEW values");
    }
    if trigger.timing == TriggerTiming::Before && has(&|(row, system)| row == 1 && system.is_some()) {
        let message = "BEFORE trigger's WHEN condition cannot reference NEW system columns";
        return Err(SqlError::new(SqlState::FeatureNotSupported, message));
    }
    Ok(condition)
}

/// The same to be shown.
pub fn bind_shown_condition(text: &str, columns: Vec<(String, SqlType)>, context: &BindContext<'_>) -> SqlResult<Expr> {
    bind_condition(text, &Rows { row_type: None, columns }, true, context)
}

fn bind_condition(text: &str, rows: &Rows, keeps_conversions: bool, context: &BindContext<'_>) -> SqlResult<Expr> {
    let tree = parser::parse_expression(text)?;
    refuse_subquery(&tree, "trigger WHEN condition")?;
    let mut binder = Binder::new(context, text);
    binder.keeps_conversions = keeps_conversions;
    binder.variables = Some(rows);
    binder.resolver.resolved = true;
    let condition = binder
        .collated_expr(crate::bind::collate::Over::Nothing, |binder| {
            binder.expr(&tree, &Scope::empty(Clause::TriggerCondition))
        })
        .map_err(|error| rows.of_both(error))?;
    let condition = binder.condition(condition, "WHEN")?;
    if !keeps_conversions {
        binder.check_uses()?;
    }
    binder.coerce(condition, SqlType::new(Oid::BOOL), CastContext::Implicit)
}

pub(in crate::bind) fn create_trigger(resolver: &Resolver<'_>, create: &CreateTrigger) -> SqlResult<Ddl> {
    let table = resolver.name_of_parts(create.table.clone(), Span::empty())?;
    check_holder(resolver, &table, create)?;
    let table = resolver.existing_name(&table)?;
    let referenced = match &create.referenced {
        Some(name) => {
            let name = resolver.name_of_parts(name.clone(), Span::empty())?;
            Some(resolver.table(&name, Wanted::Definition)?.oid)
        }
        None => None,
    };
    check_form(create)?;
    let function = trigger_function(resolver, &create.function)?;
    let trigger = TriggerDescriptor {
        oid: Oid::INVALID,
        name: create.name.clone(),
        function: Oid::INVALID,
        timing: create.timing,
        events: create.events.clone(),
        columns: Vec::new(),
        for_each_row: create.for_each_row,
        condition: create.condition.as_deref().map(|text| resolver.pinned_expression(text)).transpose()?,
        arguments: create.arguments.clone(),
        old_table: create.old_table.clone(),
        new_table: create.new_table.clone(),
        constraint: create.constraint,
        referenced,
        enabled: TriggerEnabled::Origin,
        comment: None,
        parent: None,
    };
    let columns = create.columns.clone();
    let create = plan::CreateTrigger { table, or_replace: create.or_replace, columns, function, trigger };
    Ok(Ddl::CreateTrigger(Box::new(create)))
}

pub(in crate::bind) fn create_event_trigger(
    resolver: &Resolver<'_>,
    create: &parser::CreateEventTrigger,
) -> SqlResult<Ddl> {
    let function = trigger_function(resolver, &create.function)?;
    let change = plan::EventTriggerChange::Create { event: create.event, tags: create.tags.clone(), function };
    Ok(Ddl::EventTrigger { name: create.name.clone(), change: Box::new(change) })
}

/// The name of a function without arguments.
fn trigger_function(resolver: &Resolver<'_>, parts: &[String]) -> SqlResult<RoutineName> {
    let name = resolver.name_of_parts(parts.to_vec(), Span::empty())?;
    let schemas = match &name.schema {
        Some(schema) => vec![schema.clone()],
        None => resolver.routine_path(),
    };
    let arguments: Option<Vec<SqlType>> = Some(Vec::new());
    Ok(RoutineName { word: RoutineWord::Function, schemas, shown: name.display(), name: name.name, arguments })
}

/// What a trigger's time and level demand of its relation.
fn check_holder(resolver: &Resolver<'_>, name: &Name, create: &CreateTrigger) -> SqlResult<()> {
    let is_instead = create.timing == TriggerTiming::InsteadOf;
    let Some(Relation::Object(holder)) = resolver.find_relation(name) else { return Ok(()) };
    let (what, detail) = match holder {
        Descriptor::Table(table) if table.materialized.is_some() => {
            ("materialized view", "Materialized views cannot have triggers.")
        }
        Descriptor::Table(_) if is_instead => ("table", "Tables cannot have INSTEAD OF triggers."),
        Descriptor::View(_) if create.for_each_row && !is_instead => {
            ("view", "Views cannot have row-level BEFORE or AFTER triggers.")
        }
        Descriptor::View(_) if create.events.contains(&TriggerEvent::Truncate) => {
            ("view", "Views cannot have TRUNCATE triggers.")
        }
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::WrongObjectType, format!("\"{}\" is a {what}", name.name)).with_detail(detail))
}

pub(in crate::bind) fn alter_trigger(
    resolver: &Resolver<'_>,
    name: &str,
    table: &[String],
    change: &TriggerChange,
) -> SqlResult<Ddl> {
    let table = resolver.name_of_parts(table.to_vec(), Span::empty())?;
    let table = resolver.existing_name(&table)?;
    Ok(Ddl::AlterTrigger(AlterTrigger { name: name.to_owned(), table, change: change.clone() }))
}

pub(in crate::bind) fn enable_triggers(
    resolver: &Resolver<'_>,
    table: &[String],
    (if_exists, only): (bool, bool),
    which: &WhichTriggers,
    enabled: TriggerEnabled,
) -> SqlResult<Ddl> {
    let table = resolver.name_of_parts(table.to_vec(), Span::empty())?;
    let table = resolver.existing_name(&table)?;
    Ok(Ddl::EnableTriggers(EnableTriggers { table, if_exists, only, which: which.clone(), enabled }))
}

/// What does not go together, whatever the table.
fn check_form(create: &CreateTrigger) -> SqlResult<()> {
    let refuse = |state: SqlState, message: &str| Err(SqlError::new(state, message));
    let has = |event: TriggerEvent| create.events.contains(&event);
    let transition = create.old_table.is_some() || create.new_table.is_some();
    if create.constraint.is_some() && !create.for_each_row {
        return refuse(SqlState::SyntaxError, "syntax error: a constraint trigger is for each row");
    }
    if create.timing == TriggerTiming::InsteadOf {
        if !create.for_each_row {
            return refuse(SqlState::FeatureNotSupported, "INSTEAD OF triggers must be FOR EACH ROW");
        }
        if create.condition.is_some() {
            return refuse(SqlState::FeatureNotSupported, "INSTEAD OF triggers cannot have WHEN conditions");
        }
        if !create.columns.is_empty() {
            return refuse(SqlState::FeatureNotSupported, "INSTEAD OF triggers cannot have column lists");
        }
    }
    if has(TriggerEvent::Truncate) && create.for_each_row {
        return refuse(SqlState::FeatureNotSupported, "TRUNCATE FOR EACH ROW triggers are not supported");
    }
    if !transition {
        return Ok(());
    }
    let invalid = |message: &str| refuse(SqlState::InvalidObjectDefinition, message);
    match () {
        () if create.timing != TriggerTiming::After => {
            invalid("transition table name can only be specified for an AFTER trigger")
        }
        () if has(TriggerEvent::Truncate) => invalid("TRUNCATE triggers with transition tables are not supported"),
        () if create.events.len() > 1 => refuse(
            SqlState::FeatureNotSupported,
            "transition tables cannot be specified for triggers with more than one event",
        ),
        () if !create.columns.is_empty() => refuse(
            SqlState::FeatureNotSupported,
            "transition tables cannot be specified for triggers with column lists",
        ),
        () if create.new_table.is_some() && has(TriggerEvent::Delete) => {
            invalid("NEW TABLE can only be specified for an INSERT or UPDATE trigger")
        }
        () if create.old_table.is_some() && has(TriggerEvent::Insert) => {
            invalid("OLD TABLE can only be specified for a DELETE or UPDATE trigger")
        }
        () if create.old_table == create.new_table => invalid("OLD TABLE name and NEW TABLE name cannot be the same"),
        () => Ok(()),
    }
}
