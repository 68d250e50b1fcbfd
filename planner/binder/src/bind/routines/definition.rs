//! CREATE, ALTER and DROP of functions and procedures, and CALL.

use catalog::{ArgumentMode, Language, RoutineArgument, RoutineDescriptor, RoutineKind, Volatility, rights::Rights};
use functions::{Polymorphic, polymorphic};
use parser::{CreateRoutine, RawArgument, RawBody, RawResult, RawRoutineChange, RawRoutineOptions, RawSignature};
use plan::{Ddl, RoutineCall, RoutineChange, RoutineOptions, RoutineWord, SettingChange};
use resolver::{
    Resolver,
    data_types::{self, type_name},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::{CastContext, Category, Oid, SqlType};

use crate::bind::{
    Binder,
    clause::refuse_subquery,
    scope::{Clause, Scope},
};

/// Most arguments of a routine, as in PostgreSQL.
const ARGUMENTS_MAX: usize = 100;

fn invalid<T>(message: impl Into<String>) -> SqlResult<T> {
    Err(SqlError::new(SqlState::InvalidFunctionDefinition, message))
}

impl Binder<'_> {
    pub(in crate::bind) fn create_routine(&mut self, create: &CreateRoutine) -> SqlResult<Ddl> {
        let name = self.resolver.name_of_parts(create.name.clone(), Span::empty())?;
        if create.options.language.as_deref() == Some("c")
            && let Some(RawBody::Text(file)) = &create.options.body
        {
            return Ok(Ddl::ObjectFile(file.clone()));
        }
        let (language, body) = language(&create.options)?;
        let mut arguments = self.arguments(&create.arguments)?;
        let (result, returns_set) = routine_result(&self.resolver, create, &mut arguments)?;
        check_names(&arguments)?;
        check_polymorphic(&arguments, result)?;
        check_language(language, &arguments, result)?;
        let body = match body {
            RawBody::Text(text) if language == Language::Internal => {
                crate::bind::routines::internal::check(text, &arguments)?;
                text.clone()
            }
            RawBody::Text(text) => text.clone(),
            other => self.standard_body(other, &arguments, &name.name)?,
        };
        let options = &create.options;
        let settings = routine_settings(&self.resolver, &options.settings)?;
        let routine = RoutineDescriptor {
            oid: Oid::INVALID,
            schema: Oid::INVALID,
            name: name.name.clone(),
            owner: Oid::INVALID,
            acl: None,
            kind: create.kind,
            arguments,
            result,
            returns_set,
            language,
            body,
            volatility: options.volatility.unwrap_or(Volatility::Volatile),
            strict: options.strict.unwrap_or(false),
            security_definer: options.security_definer.unwrap_or(false),
            leakproof: options.leakproof.unwrap_or(false),
            parallel: options.parallel.unwrap_or_default(),
            cost: options.cost.unwrap_or(100.0),
            rows: rows_of(options.rows, returns_set)?,
            settings: settings.into_iter().filter_map(|(name, value)| Some((name, value?))).collect(),
            comment: None,
            depends_on: self.body_relations(language),
            aggregate: None,
            event_triggers: Vec::new(),
            knows_refcursor: true,
            names: None,
        };
        let name = self.resolver.new_name(&name)?;
        Ok(Ddl::CreateRoutine(Box::new(plan::CreateRoutine { name, or_replace: create.or_replace, routine })))
    }

    /// Relations that a body read here cannot be without.
    fn body_relations(&mut self, language: Language) -> Vec<Oid> {
        let mut relations = std::mem::take(&mut self.relations);
        if language != Language::StandardSql {
            relations.clear();
        }
        relations.sort_unstable();
        relations.dedup();
        relations
    }

    pub(super) fn arguments(&mut self, written: &[RawArgument]) -> SqlResult<Vec<RoutineArgument>> {
        if written.len() > ARGUMENTS_MAX {
            let message = format!("functions cannot have more than {ARGUMENTS_MAX} arguments");
            return Err(SqlError::new(SqlState::TooManyArguments, message));
        }
        let mut arguments: Vec<RoutineArgument> = Vec::with_capacity(written.len());
        for raw in written {
            let of = self.resolver.routine_type(&raw.data_type)?;
            let before = |mode: ArgumentMode| arguments.iter().any(|known| known.mode == mode);
            if raw.mode.is_input() && before(ArgumentMode::Variadic) {
                return invalid("VARIADIC parameter must be the last input parameter");
            }
            if raw.mode == ArgumentMode::Variadic
                && of.oid.element_type().is_none()
                && !matches!(of.oid, Oid::ANYARRAY | Oid::ANYCOMPATIBLEARRAY | Oid::ANY)
            {
                return invalid("VARIADIC parameter must be an array");
            }
            let default = match &raw.default {
                Some(_) if !raw.mode.is_input() => return invalid("only input parameters can have default values"),
                Some(text) => Some(self.checked_default(text, of)?),
                None if raw.mode.is_input() && arguments.iter().any(|known| known.default.is_some()) => {
                    return invalid("input parameters after one with a default value must also have defaults");
                }
                None => None,
            };
            arguments.push(RoutineArgument { name: raw.name.clone(), mode: raw.mode, of, default });
        }
        Ok(arguments)
    }

    fn checked_default(&mut self, text: &str, of: SqlType) -> SqlResult<String> {
        let tree = parser::parse_expression(text)?;
        refuse_subquery(&tree, "DEFAULT expression")?;
        let value = self.expr(&tree, &Scope::empty(Clause::Default))?;
        if !is_polymorphic(of.oid) {
            self.coerce(value, of, CastContext::Assignment)?;
        }
        self.resolver.pinned_expression(text)
    }

    /// The text of a body that is a part of the definition, with relations qualified.
    fn standard_body(&mut self, body: &RawBody, arguments: &[RoutineArgument], name: &str) -> SqlResult<String> {
        let statements = match body {
            RawBody::Return(expression) => vec![format!("SELECT {expression}")],
            RawBody::Atomic(statements) => statements.clone(),
            RawBody::Text(text) => vec![text.clone()],
        };
        let mut shown = Vec::with_capacity(statements.len());
        for statement in &statements {
            shown.push(self.qualified_statement(statement, arguments, name)?);
        }
        Ok(match body {
            RawBody::Return(_) => {
                format!("RETURN {}", shown.concat().trim_start().get("SELECT ".len()..).unwrap_or_default())
            }
            _ => {
                let lines: Vec<String> = shown.iter().map(|statement| format!(" {statement};\n")).collect();
                format!("BEGIN ATOMIC\n{}END", lines.concat())
            }
        })
    }

    /// CALL.
    pub(in crate::bind) fn call_statement(&mut self, call: &ast::Function) -> SqlResult<RoutineCall> {
        let name = self.resolver.object_name(&call.name)?;
        refuse_subquery(call, "CALL argument").map_err(|error| self.resolver.at(name.span, error))?;
        let scope = Scope::empty(Clause::Call);
        let args = match &call.args {
            ast::FunctionArguments::List(list) => list.args.as_slice(),
            ast::FunctionArguments::None => &[],
            ast::FunctionArguments::Subquery(_) => return Err(SqlError::unsupported("this kind of argument")),
        };
        let given = self.given(args, &scope)?;
        self.procedure_call(&name, given)
    }
}

/// Type of the result, with the columns of RETURNS TABLE among the arguments.
fn routine_result(
    resolver: &Resolver<'_>,
    create: &CreateRoutine,
    arguments: &mut Vec<RoutineArgument>,
) -> SqlResult<(SqlType, bool)> {
    let outputs: Vec<SqlType> =
        arguments.iter().filter(|argument| argument.mode.is_output()).map(|argument| argument.of).collect();
    let record = SqlType::new(Oid::RECORD);
    let of_outputs = match outputs.as_slice() {
        [] => None,
        [only] if create.kind == RoutineKind::Function => Some(*only),
        _ => Some(record),
    };
    match &create.returns {
        RawResult::Absent if create.kind == RoutineKind::Procedure => Ok((of_outputs.unwrap_or(plan::VOID), false)),
        RawResult::Absent => match of_outputs {
            Some(result) => Ok((result, false)),
            None => invalid("function result type must be specified"),
        },
        RawResult::Type { set, data_type } => {
            let declared = resolver.routine_type(data_type)?;
            if let Some(result) = of_outputs.filter(|result| *result != declared) {
                let name = type_name(result);
                return invalid(format!("function result type must be {name} because of OUT parameters"));
            }
            Ok((declared, *set))
        }
        RawResult::Table(_) if !outputs.is_empty() => {
            invalid("OUT and INOUT arguments aren't allowed in TABLE functions")
        }
        RawResult::Table(columns) => {
            for (name, data_type) in columns {
                let of = resolver.routine_type(data_type)?;
                arguments.push(RoutineArgument { name: name.clone(), mode: ArgumentMode::Table, of, default: None });
            }
            let result = if let [(_, only)] = columns.as_slice() { resolver.routine_type(only)? } else { record };
            Ok((result, true))
        }
    }
}

/// The parameters that a routine sets, with their values; those that it resets have none.
fn routine_settings(resolver: &Resolver<'_>, changes: &[SettingChange]) -> SqlResult<Vec<(String, Option<String>)>> {
    let (eval, mut settings) = (resolver.eval_context(), Vec::new());
    for change in changes {
        match change {
            SettingChange::Set { name, value } => settings.push((name.clone(), Some(value.clone()))),
            SettingChange::Reset(name) => settings.extend(name.clone().map(|name| (name, None))),
            SettingChange::SetFromCurrent(name) => {
                Rights::of(resolver.catalog(), &eval.user).check_reads_setting(name)?;
                let message = || format!("unrecognized configuration parameter \"{name}\"");
                let value = eval.host.as_ref().and_then(|host| host.setting(name));
                let value = value.ok_or_else(|| SqlError::new(SqlState::UndefinedObject, message()))?;
                settings.push((name.clone(), Some(value)));
            }
        }
    }
    Ok(settings)
}

pub(in crate::bind) fn alter_routine(
    resolver: &Resolver<'_>,
    word: RoutineWord,
    routine: &RawSignature,
    change: &RawRoutineChange,
) -> SqlResult<Ddl> {
    let routine = resolver.routine_name(word, routine)?;
    let change = match change {
        RawRoutineChange::Options(raw) => RoutineChange::Options(RoutineOptions {
            volatility: raw.volatility,
            strict: raw.strict,
            security_definer: raw.security_definer,
            leakproof: raw.leakproof,
            parallel: raw.parallel,
            cost: raw.cost,
            rows: raw.rows,
            settings: routine_settings(resolver, &raw.settings)?,
            reset_all: raw.reset_all,
        }),
        RawRoutineChange::Rename(name) => RoutineChange::Rename(name.clone()),
        RawRoutineChange::Owner(name) => RoutineChange::Owner(name.clone()),
        RawRoutineChange::Schema(name) => RoutineChange::Schema(name.clone()),
    };
    Ok(Ddl::AlterRoutine { routine, change })
}

pub(in crate::bind) fn comment_routine(
    resolver: &Resolver<'_>,
    word: RoutineWord,
    routine: &RawSignature,
    text: &Option<String>,
) -> SqlResult<Ddl> {
    Ok(Ddl::AlterRoutine {
        routine: resolver.routine_name(word, routine)?,
        change: RoutineChange::Comment(text.clone()),
    })
}

pub(in crate::bind) fn drop_routines(
    resolver: &Resolver<'_>,
    word: RoutineWord,
    routines: &[RawSignature],
    if_exists: bool,
    cascade: bool,
) -> SqlResult<Ddl> {
    let (mut found, mut missing) = (Vec::new(), Vec::new());
    for raw in routines {
        let name = resolver.name_of_parts(raw.name.clone(), Span::empty())?;
        let schema = name.schema.filter(|schema| if_exists && resolver.catalog().schema(schema).is_none());
        match resolver.routine_name(word, raw) {
            _ if schema.is_some() => {
                let message = format!("schema \"{}\" does not exist", schema.unwrap_or_default());
                missing.push((SqlState::InvalidSchemaName, message));
            }
            Ok(name) => found.push(name),
            Err(error)
                if if_exists && matches!(error.state(), SqlState::UndefinedObject | SqlState::InvalidSchemaName) =>
            {
                missing.push((error.state(), error.message().to_owned()));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(Ddl::DropRoutines { word, routines: found, missing, if_exists, cascade })
}

fn language(options: &RawRoutineOptions) -> SqlResult<(Language, &RawBody)> {
    let standard = matches!(options.body, Some(RawBody::Return(_) | RawBody::Atomic(_)));
    let language = match options.language.as_deref() {
        None if standard => Language::StandardSql,
        None => return invalid("no language specified"),
        Some("sql") if standard => Language::StandardSql,
        Some("sql") => Language::Sql,
        Some("plpgsql") => Language::PlPgSql,
        Some("internal") => Language::Internal,
        Some("c") => return Err(SqlError::unsupported("routines in language c")),
        Some(name) => {
            let message = format!("language \"{name}\" does not exist");
            return Err(SqlError::new(SqlState::UndefinedObject, message));
        }
    };
    match &options.body {
        Some(_) if options.has_symbol => {
            let name = options.language.as_deref().unwrap_or_default();
            invalid(format!("only one AS item needed for language \"{name}\""))
        }
        Some(_) if standard && language != Language::StandardSql => {
            invalid("inline SQL function body only valid for language SQL")
        }
        Some(body) => Ok((language, body)),
        None => invalid("no function body specified"),
    }
}

fn rows_of(rows: Option<f32>, returns_set: bool) -> SqlResult<f32> {
    match rows {
        Some(_) if !returns_set => {
            let message = "ROWS is not applicable when function does not return a set";
            Err(SqlError::new(SqlState::InvalidParameterValue, message))
        }
        Some(rows) => Ok(rows),
        None => Ok(if returns_set { 1000.0 } else { 0.0 }),
    }
}

/// Input names must differ, and so must output names.
fn check_names(arguments: &[RoutineArgument]) -> SqlResult<()> {
    for (at, argument) in arguments.iter().enumerate().filter(|(_, argument)| !argument.name.is_empty()) {
        let clashes = |other: &&RoutineArgument| {
            let both = (argument.mode.is_input() && other.mode.is_input())
                || (argument.mode.is_output() && other.mode.is_output());
            other.name == argument.name && both
        };
        if arguments[..at].iter().any(|other| clashes(&other)) {
            return invalid(format!("parameter name \"{}\" used more than once", argument.name));
        }
    }
    Ok(())
}

fn is_polymorphic(oid: Oid) -> bool {
    oid == Oid::ANY || polymorphic(oid).is_some()
}

/// A polymorphic result needs an argument that tells what it is.
fn check_polymorphic(arguments: &[RoutineArgument], result: SqlType) -> SqlResult<()> {
    let results =
        arguments.iter().filter(|argument| argument.mode.is_output()).map(|argument| argument.of).chain([result]);
    for result in results {
        let Some(wanted) = polymorphic(result.oid) else { continue };
        // What a range is made of does not tell the range.
        let tells = |of: Polymorphic| of.compatible == wanted.compatible && (of.range || !wanted.range);
        let told = arguments.iter().any(|a| a.mode.is_input() && polymorphic(a.of.oid).is_some_and(tells));
        if !told {
            let message = "cannot determine result data type";
            let names = match (wanted.range, wanted.compatible) {
                (true, false) => "anyrange or anymultirange",
                (true, true) => "anycompatiblerange or anycompatiblemultirange",
                (false, false) => "anyelement, anyarray, anynonarray, anyenum, anyrange, or anymultirange",
                (false, true) => {
                    "anycompatible, anycompatiblearray, anycompatiblenonarray, anycompatiblerange, or anycompatiblemultirange"
                }
            };
            let detail = format!("A result of type {} requires at least one input of type {names}.", type_name(result));
            return Err(SqlError::new(SqlState::InvalidFunctionDefinition, message).with_detail(detail));
        }
    }
    Ok(())
}

/// Types that a language has no values of.
fn check_language(language: Language, arguments: &[RoutineArgument], result: SqlType) -> SqlResult<()> {
    let (of, state) = match language {
        Language::PlPgSql => ("PL/pgSQL", SqlState::FeatureNotSupported),
        _ => ("SQL", SqlState::InvalidFunctionDefinition),
    };
    let refused = |what: &str, sql_type| {
        Err(SqlError::new(state, format!("{of} functions cannot {what} type {}", data_types::type_name(sql_type))))
    };
    let is_pseudo = |oid: Oid| {
        oid.type_info().is_some_and(|info| info.category == Category::Pseudo)
            && !is_polymorphic(oid)
            && oid != Oid::RECORD
    };
    let trigger = matches!(result.oid, Oid::TRIGGER | Oid::EVENT_TRIGGER) && language == Language::PlPgSql;
    if is_pseudo(result.oid) && result.oid != Oid::VOID && !trigger {
        return refused("return", result);
    }
    if result.oid == Oid::EVENT_TRIGGER && !arguments.is_empty() {
        let message = "event trigger functions cannot have declared arguments";
        return Err(SqlError::new(SqlState::InvalidFunctionDefinition, message));
    }
    if trigger && !arguments.is_empty() {
        let message = "trigger functions cannot have declared arguments";
        let hint = "The arguments of the trigger can be accessed through TG_NARGS and TG_ARGV instead.";
        return Err(SqlError::new(SqlState::InvalidFunctionDefinition, message).with_hint(hint));
    }
    match arguments.iter().find(|argument| argument.mode.is_input() && is_pseudo(argument.of.oid)) {
        Some(argument) => refused("accept", argument.of),
        None => Ok(()),
    }
}
