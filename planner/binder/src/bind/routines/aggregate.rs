//! Aggregates that the catalog defines.
//!
//! `array_agg` collects their arguments, with everything that a call can say of them; the session then goes through the
//! array with the functions that the aggregate is made of.

use std::sync::Arc;

use catalog::{
    AggregateParts, ArgumentMode, Language, MovingParts, Parallel, RoutineArgument, RoutineDescriptor, RoutineKind,
    Volatility, rights::Privileges,
};
use functions::polymorphic;
use parser::{AggregateOptions, CreateAggregate, RawArgument, RawParts, RelationName, fold};
use plan::{Ddl, Expr, Fold, FrameBound, RoutineAnswer, RoutineCall, WindowFunction, visit::has_subquery};
use resolver::{
    data_types::{array_of, type_name},
    names::Name,
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::{CastContext, Datum, Oid, SqlType, quote::quote_identifier, type_names::format_type};

use crate::bind::{
    Binder,
    late::is_volatile,
    routines::{
        body::ArgumentNames,
        inputs::{Chosen, Given},
    },
    scope::{CallKind, Clause, Scope},
};

/// Stands for whatever a polymorphic argument will be while an aggregate is defined. Hardly a function takes it that does
/// not take everything.
const SAMPLE: Oid = Oid::UUID;

/// A function that an aggregate is made of.
struct Part {
    /// Its name with its schema.
    shown: String,
    result: SqlType,
    strict: bool,
    /// The types that it declares.
    declared: Vec<Oid>,
    /// Its last argument is an array that a call says to be one of further arguments.
    variadic: bool,
}

fn invalid<T>(message: &str) -> SqlResult<T> {
    Err(SqlError::new(SqlState::InvalidFunctionDefinition, message))
}

impl Binder<'_> {
    pub(in crate::bind) fn create_aggregate(&mut self, create: &CreateAggregate) -> SqlResult<Ddl> {
        let name = self.resolver.name_of_parts(create.name.clone(), Span::empty())?;
        let options = &create.options;
        if options.plain.state.is_none() {
            return invalid("aggregate stype must be specified");
        }
        if options.plain.step.is_none() {
            return invalid("aggregate sfunc must be specified");
        }
        check_moving(options)?;
        let arguments = match (&create.arguments, &options.base) {
            (Some(arguments), _) => self.arguments(arguments)?,
            (None, Some(Some(data_type))) => {
                let (name, mode, data_type) = (String::new(), ArgumentMode::In, data_type.clone());
                self.arguments(&[RawArgument { name, mode, data_type, default: None }])?
            }
            (None, Some(None)) => Vec::new(),
            (None, None) => return invalid("aggregate input type must be specified"),
        };
        let (mut parts, result, _) = self.aggregate_parts(&options.plain, None, &arguments)?;
        if let Some(inverse) = &options.inverse {
            let (moving, moving_result, inverse) = self.aggregate_parts(&options.moving, Some(inverse), &arguments)?;
            if moving_result.oid != result.oid {
                let message = format!(
                    "moving-aggregate implementation returns type {}, but plain implementation returns type {}",
                    type_name(moving_result),
                    type_name(result)
                );
                return Err(SqlError::new(SqlState::InvalidFunctionDefinition, message));
            }
            parts.moving = Some(Box::new(MovingParts { inverse, parts: moving }));
        }
        let mut depends_on = std::mem::take(&mut self.relations);
        depends_on.sort_unstable();
        depends_on.dedup();
        let routine = RoutineDescriptor {
            aggregate: Some(Box::new(parts)),
            depends_on,
            ..plain(&name.name, RoutineKind::Aggregate, arguments, result)
        };
        let name = self.resolver.new_name(&name)?;
        Ok(Ddl::CreateRoutine(Box::new(plan::CreateRoutine { name, or_replace: create.or_replace, routine })))
    }

    /// The functions of one way of an aggregate, the type of its result, and the function that takes rows out again.
    fn aggregate_parts(
        &mut self,
        raw: &RawParts,
        inverse: Option<&RelationName>,
        arguments: &[RoutineArgument],
    ) -> SqlResult<(AggregateParts, SqlType, String)> {
        let (Some(state), Some(step)) = (&raw.state, &raw.step) else {
            return invalid("aggregate sfunc must be specified");
        };
        let state = self.resolver.routine_type(state)?;
        let is_open = |of: SqlType| polymorphic(of.oid).is_some();
        let open = arguments.iter().any(|argument| is_open(argument.of));
        if is_open(state) && !open {
            return invalid("cannot determine transition data type");
        }
        let inputs: Vec<SqlType> = arguments.iter().map(|argument| sample(argument.of)).collect();
        let all: Vec<SqlType> = [sample(state)].into_iter().chain(inputs).collect();
        let written: Vec<SqlType> = [state].into_iter().chain(arguments.iter().map(|argument| argument.of)).collect();
        let step = self.open_part(&quoted(step), &all, &written)?;
        check_state(&step, "transition", state, all[0])?;
        let mut inverse_name = String::new();
        if let Some(inverse) = inverse {
            let inverse = self.open_part(&quoted(inverse), &all, &written)?;
            check_state(&inverse, "inverse transition", state, all[0])?;
            if inverse.strict != step.strict {
                return invalid("strictness of aggregate's forward and inverse transition functions must match");
            }
            inverse_name = inverse.shown;
        }
        let count = if raw.finish_extra { all.len() } else { 1 };
        let finish =
            raw.finish.as_ref().map(|name| self.open_part(&quoted(name), &all[..count], &written)).transpose()?;
        let result = match &finish {
            None => state,
            Some(part) if open && part.result.oid == SAMPLE => SqlType::new(Oid::ANYELEMENT),
            Some(part) if open && part.result.oid.element_type() == Some(SAMPLE) => SqlType::new(Oid::ANYARRAY),
            Some(part) => part.result,
        };
        if let Some(text) = raw.initial.as_ref().filter(|_| !is_open(state)) {
            self.initial_state(text, state)?;
        }
        let parts = AggregateParts {
            step: step.shown,
            state,
            initial: raw.initial.clone(),
            finish: finish.map(|part| part.shown),
            finish_extra: raw.finish_extra,
            moving: None,
        };
        Ok((parts, result, inverse_name))
    }

    /// The same for types that a call decides, which the function must leave open in the same way.
    fn open_part(&mut self, name: &str, types: &[SqlType], written: &[SqlType]) -> SqlResult<Part> {
        let part = self.part(name, types)?;
        let leaves_open =
            |(written, declared): (&SqlType, &Oid)| match (polymorphic(written.oid), polymorphic(*declared)) {
                (Some(written), Some(declared)) => written.compatible == declared.compatible,
                (written, _) => written.is_none(),
            };
        if written.iter().zip(&part.declared).all(leaves_open) {
            return Ok(part);
        }
        let shown: Vec<String> = written[..types.len()].iter().map(|of| type_name(*of)).collect();
        let message = format!("function {name}({}) does not exist", shown.join(", "));
        Err(SqlError::new(SqlState::UndefinedFunction, message))
    }

    /// What a function answers for arguments of these types. One that takes any number of arguments is given them as an array.
    fn part(&mut self, written: &str, types: &[SqlType]) -> SqlResult<Part> {
        let ends_with_array = types.last().is_some_and(|last| last.oid.element_type().is_some());
        match self.part_called(written, types, false) {
            Err(error) if ends_with_array => self.part_called(written, types, true).map_err(|_| error),
            found => found,
        }
    }

    fn part_called(&mut self, written: &str, types: &[SqlType], variadic: bool) -> SqlResult<Part> {
        let place = |at: usize| match variadic && at == types.len() {
            true => format!("VARIADIC ${at}"),
            false => format!("${at}"),
        };
        let places: Vec<String> = (1..=types.len()).map(place).collect();
        let text = format!("{written}({})", places.join(", "));
        let tree = parser::parse_expression(&text)?;
        let arguments = unnamed(types);
        let names = ArgumentNames::new("", arguments.iter(), None);
        let (bound, relations) = {
            let mut inner = Binder::new(self.resolver.context, "");
            inner.variables = Some(&names);
            let bound = inner.expr(&tree, &Scope::empty(Clause::SelectList))?;
            (bound, std::mem::take(&mut inner.relations))
        };
        self.relations.extend(relations);
        let result = SqlType::new(bound.sql_type().oid);
        Ok(match &bound {
            Expr::Routine(call) => {
                let schema = self.resolver.schema_name(call.routine.schema);
                let shown = format!("{}.{}", quote_identifier(&schema), quote_identifier(&call.routine.name));
                Part { shown, result, strict: call.routine.strict, declared: call.routine.signature(), variadic }
            }
            Expr::Call { function, .. } => {
                let (shown, declared) = (written.to_owned(), function.args.to_vec());
                Part { shown, result, strict: function.strict, declared, variadic }
            }
            _ => Part { shown: written.to_owned(), result, strict: false, declared: Vec::new(), variadic },
        })
    }

    fn initial_state(&mut self, text: &str, state: SqlType) -> SqlResult<Datum> {
        let text = Expr::Constant { value: Datum::text(text), sql_type: SqlType::new(Oid::UNKNOWN) };
        match self.coerce(text, state, CastContext::Implicit)? {
            Expr::Constant { value, .. } => Ok(value),
            // The checks of a domain.
            checked => plan::eval(&checked, &[], &[], self.resolver.eval_context()),
        }
    }

    /// The call of an aggregate that the catalog defines; `None` if the name means something else.
    pub(in crate::bind) fn own_aggregate(
        &mut self,
        name: &Name,
        call: &ast::Function,
        scope: &Scope<'_>,
    ) -> SqlResult<Option<Expr>> {
        self.using_schema(name.schema.as_deref());
        let named = self.resolver.routines_of(name.schema.as_deref(), &name.name);
        let (aggregates, others): (Vec<_>, Vec<_>) =
            named.into_iter().partition(|routine| routine.kind == RoutineKind::Aggregate);
        let ast::FunctionArguments::List(list) = &call.args else { return Ok(None) };
        if aggregates.is_empty() {
            return Ok(None);
        }
        let star = matches!(list.args.as_slice(), [ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Wildcard)]);
        let Some((mut args, names, variadic)) = written_arguments(list).or(star.then(Default::default)) else {
            return Ok(None);
        };
        let bound = match call.over {
            None => self.in_aggregate(scope, |binder| binder.exprs(&args, scope))?,
            Some(_) => self.exprs(&args, scope)?,
        };
        let mut given = Given { args: bound, names, variadic };
        let mut chosen = match self.choose_routine(name, aggregates, &given, RoutineKind::Aggregate) {
            Ok(Some(chosen)) => chosen,
            Ok(None) => return Ok(None),
            Err(_) if !others.is_empty() || functions::is_aggregate(&name.name) || functions::is_scalar(&name.name) => {
                return Ok(None);
            }
            Err(error) => return Err(error),
        };
        if !given.names.is_empty() {
            if call.over.is_none() {
                let message = "aggregates cannot use named arguments";
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
            let places = std::mem::take(&mut chosen.places);
            (args, given.args) = (in_places(&places, args), in_places(&places, given.args));
            chosen.types = in_places(&places, chosen.types);
        }
        if args.is_empty() && !star {
            let message = format!("{}(*) must be used to call a parameterless aggregate function", name.name);
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        if !call.within_group.is_empty() {
            let message = format!("{} is not an ordered-set aggregate, so it cannot have WITHIN GROUP", name.name);
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        let types: Vec<SqlType> = given.args.iter().map(Expr::sql_type).collect();
        let rows = self.collected(call, list, args, &types, scope)?;
        let moves = call.over.is_some() && last_window_moves(scope);
        let folded = self.folded(chosen, &types, rows, moves)?;
        Ok(Some(if call.over.is_some() { over_partition(folded, scope)? } else { folded }))
    }

    /// The arguments of all rows as an array: themselves if that is possible, or else rows of them.
    fn collected(
        &mut self,
        call: &ast::Function,
        list: &ast::FunctionArgumentList,
        args: Vec<ast::Expr>,
        types: &[SqlType],
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let function = |name: &[&str], args: Vec<ast::Expr>| {
            let unnamed = |expr| ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(expr));
            let args = args.into_iter().map(unnamed).collect();
            let name = name.iter().copied().map(ast::Ident::new).collect::<Vec<_>>();
            (ast::ObjectName::from(name), args)
        };
        let args = if is_single(types) {
            args
        } else {
            let (name, args) = function(&["row"], args);
            let list = ast::FunctionArgumentList { duplicate_treatment: None, args, clauses: Vec::new() };
            let args = ast::FunctionArguments::List(list);
            let row = ast::Function {
                name,
                args,
                filter: None,
                over: None,
                null_treatment: None,
                within_group: Vec::new(),
                ..call.clone()
            };
            vec![ast::Expr::Function(row)]
        };
        let (name, args) = function(&["pg_catalog", "array_agg"], args);
        let args = ast::FunctionArguments::List(ast::FunctionArgumentList { args, ..list.clone() });
        self.expr(&ast::Expr::Function(ast::Function { name, args, ..call.clone() }), scope)
    }

    /// The call that makes the aggregate's result of the collected rows.
    fn folded(&mut self, chosen: Chosen, given: &[SqlType], rows: Expr, moves: bool) -> SqlResult<Expr> {
        let Chosen { routine, types, actual, spread_from, .. } = chosen;
        let Some(parts) = &routine.aggregate else { return Err(SqlError::internal("an aggregate of nothing")) };
        let (parts, inverse) = match &parts.moving {
            Some(moving) if moves => (&moving.parts, Some(&moving.inverse)),
            _ => (&**parts, None),
        };
        self.relations.push(routine.oid);
        self.acting_as(None, |binder| binder.using(routine.oid, Privileges::EXECUTE));
        let state = actual.of(parts.state)?;
        let result = actual.of(routine.result)?;
        let packed = !is_single(given);
        let known = |of: &SqlType| if of.oid == Oid::UNKNOWN { SqlType::new(Oid::TEXT) } else { *of };
        let given: Vec<SqlType> = given.iter().map(known).collect();
        let converted =
            types.iter().zip(&given).enumerate().map(|(at, (target, given))| match target.oid == given.oid {
                true => format!("${}", at + 2),
                false => format!("${}::{}", at + 2, format_type(SqlType::new(target.oid))),
            });
        let mut converted: Vec<String> = converted.collect();
        let mut types = types;
        if let Some(from) = spread_from {
            // The functions that it is made of take them as one array.
            let elements = converted.drain(from..).collect::<Vec<_>>().join(", ");
            converted.push(format!("ARRAY[{elements}]"));
            let element = SqlType::new(types[from].oid);
            types.truncate(from);
            types.push(array_of(element)?);
        }
        let all: Vec<SqlType> = [state].into_iter().chain(given.iter().copied()).collect();
        let taken: Vec<SqlType> = [state].into_iter().chain(types.iter().copied()).collect();
        let Part { strict, variadic, .. } = self.part(&parts.step, &taken)?;
        if variadic && let Some(last) = converted.last_mut() {
            last.insert_str(0, "VARIADIC ");
        }
        let places: Vec<String> = ["$1".to_owned()].into_iter().chain(converted).collect();
        let step = call_of(&routine, format!("SELECT {}({})", parts.step, places.join(", ")), &all, state);
        let inverse = inverse.map(|inverse| {
            // The last argument is not used: it tells the call from one of the step.
            let types: Vec<SqlType> = all.iter().copied().chain([plan::VOID]).collect();
            call_of(&routine, format!("SELECT {inverse}({})", places.join(", ")), &types, state)
        });
        let finish = parts.finish.as_ref().map(|finish| {
            let extra = types.iter().filter(|_| parts.finish_extra);
            let extra: String = extra.map(|of| format!(", NULL::{}", format_type(SqlType::new(of.oid)))).collect();
            // The second argument is not used: it tells the call from one of the step.
            call_of(&routine, format!("SELECT {finish}($1{extra})"), &[state, plan::VOID], result)
        });
        let initial = match &parts.initial {
            Some(text) => self.initial_state(text, state)?,
            None => Datum::Null,
        };
        let fold = Fold { step, finish, initial, strict, rows: packed, inverse };
        let types = vec![rows.sql_type()];
        let shown = self.resolver.shown_routine(&routine);
        let call =
            RoutineCall { args: vec![rows], types, shown, given: 1, fold: Some(Box::new(fold)), ..of(routine, result) };
        Ok(Expr::Routine(Box::new(call)))
    }
}

/// The arguments of a call, names of the last ones, and whether the last is an array of further ones; `None` for what is no such list.
fn written_arguments(list: &ast::FunctionArgumentList) -> Option<(Vec<ast::Expr>, Vec<String>, bool)> {
    let (mut args, mut names, mut variadic) = (Vec::with_capacity(list.args.len()), Vec::new(), false);
    for arg in &list.args {
        let expr = match arg {
            ast::FunctionArg::Unnamed(ast::FunctionArgExpr::Expr(expr)) if names.is_empty() => expr,
            ast::FunctionArg::Named { name, arg: ast::FunctionArgExpr::Expr(expr), .. } => {
                match name.quote_style.is_some() && name.value == parser::VARIADIC {
                    true => variadic = true,
                    false => names.push(fold(name)),
                }
                expr
            }
            _ => return None,
        };
        args.push(expr.clone());
    }
    Some((args, names, variadic))
}

/// Arguments in the order in which they are declared.
fn in_places<T>(places: &[usize], args: Vec<T>) -> Vec<T> {
    let mut placed: Vec<(usize, T)> = places.iter().copied().zip(args).collect();
    placed.sort_by_key(|(place, _)| *place);
    placed.into_iter().map(|(_, arg)| arg).collect()
}

/// What must stand beside what of an aggregate for frames that lose rows.
fn check_moving(options: &AggregateOptions) -> SqlResult<()> {
    let moving = &options.moving;
    let given = [
        ("msfunc", moving.step.is_some()),
        ("minvfunc", options.inverse.is_some()),
        ("mfinalfunc", moving.finish.is_some()),
        ("minitcond", moving.initial.is_some()),
    ];
    let (wanted, why) = match moving.state.is_some() {
        true => (given[..2].iter().find(|(_, is_given)| !is_given), "must be specified when mstype is specified"),
        false => (given.iter().find(|(_, is_given)| *is_given), "must not be specified without mstype"),
    };
    match wanted {
        Some((name, _)) => invalid(&format!("aggregate {name} {why}")),
        None => Ok(()),
    }
}

fn check_state(part: &Part, what: &str, state: SqlType, wanted: SqlType) -> SqlResult<()> {
    if part.result.oid == wanted.oid {
        return Ok(());
    }
    let name = part.shown.rsplit('.').next().unwrap_or_default();
    let message = format!("return type of {what} function {name} is not {}", type_name(state));
    Err(SqlError::new(SqlState::DatatypeMismatch, message))
}

/// Whether frames of the window that was bound last may lose rows, and its arguments are the same when they leave.
fn last_window_moves(scope: &Scope<'_>) -> bool {
    let calls = scope.calls.borrow();
    let Some(window) = calls.windows.last() else { return false };
    let varies = |expr: &Expr| is_volatile(expr) || has_subquery(expr);
    !matches!(window.frame.start, FrameBound::UnboundedPreceding)
        && !window.args.iter().chain(&window.filter).any(varies)
}

/// The aggregate as a function of the window that was to collect its rows, which now goes through them by itself.
fn over_partition(folded: Expr, scope: &Scope<'_>) -> SqlResult<Expr> {
    let mut calls = scope.calls.borrow_mut();
    let (Expr::Routine(mut call), Some(window)) = (folded, calls.windows.last_mut()) else {
        return Err(SqlError::internal("an aggregate over no window"));
    };
    let sql_type = call.sql_type;
    call.args = (0..3).map(|index| Expr::Column { index, sql_type: SqlType::new(Oid::UNKNOWN) }).collect();
    call.given = usize::from(!window.args.iter().all(|arg| matches!(arg, Expr::Row(fields) if fields.is_empty())));
    window.function = WindowFunction::Own(Arc::from([Expr::Routine(call)]));
    window.sql_type = sql_type;
    Ok(CallKind::Window.column(calls.windows.len() - 1, sql_type))
}

/// Whether an array can hold the arguments as they are.
fn is_single(types: &[SqlType]) -> bool {
    let is_plain = |of: &SqlType| of.oid != Oid::UNKNOWN && of.oid.element_type().is_none() && !of.oid.is_row();
    matches!(types, [only] if is_plain(only) && only.domain == Oid::INVALID)
}

fn quoted(name: &[String]) -> String {
    name.iter().map(|part| quote_identifier(part)).collect::<Vec<_>>().join(".")
}

fn sample(of: SqlType) -> SqlType {
    let oid = match of.oid {
        Oid::ANYELEMENT | Oid::ANYNONARRAY | Oid::ANYCOMPATIBLE | Oid::ANYCOMPATIBLENONARRAY => Some(SAMPLE),
        Oid::ANYARRAY | Oid::ANYCOMPATIBLEARRAY => SAMPLE.array_type(),
        _ => None,
    };
    oid.map_or(of, SqlType::new)
}

fn unnamed(types: &[SqlType]) -> Vec<RoutineArgument> {
    let argument =
        |of: &SqlType| RoutineArgument { name: String::new(), mode: ArgumentMode::In, of: *of, default: None };
    types.iter().map(argument).collect()
}

/// A routine with nothing said of it.
pub(super) fn plain(
    name: &str,
    kind: RoutineKind,
    arguments: Vec<RoutineArgument>,
    result: SqlType,
) -> RoutineDescriptor {
    RoutineDescriptor {
        oid: Oid::INVALID,
        schema: Oid::INVALID,
        name: name.to_owned(),
        owner: Oid::INVALID,
        kind,
        arguments,
        result,
        returns_set: false,
        language: Language::Sql,
        body: String::new(),
        volatility: Volatility::Immutable,
        strict: false,
        security_definer: false,
        leakproof: false,
        parallel: Parallel::Unsafe,
        cost: 1.0,
        rows: 0.0,
        settings: Vec::new(),
        comment: None,
        depends_on: Vec::new(),
        aggregate: None,
        event_triggers: Vec::new(),
        knows_refcursor: true,
        names: None,
        acl: None,
    }
}

/// A call that is given nothing yet.
pub(super) fn of(routine: Arc<RoutineDescriptor>, result: SqlType) -> RoutineCall {
    RoutineCall {
        routine,
        shown: String::new(),
        args: Vec::new(),
        types: Vec::new(),
        outputs: Vec::new(),
        given: 0,
        columns: vec![(String::new(), result)],
        is_row: false,
        answer: RoutineAnswer::Value,
        sql_type: result,
        fold: None,
        locking_query: None,
        collation: None,
    }
}

/// A part of an aggregate as a function in SQL.
fn call_of(aggregate: &RoutineDescriptor, body: String, types: &[SqlType], result: SqlType) -> RoutineCall {
    let plain = plain(&aggregate.name, RoutineKind::Function, unnamed(types), result);
    let routine = RoutineDescriptor { oid: aggregate.oid, schema: aggregate.schema, body, ..plain };
    RoutineCall { types: types.to_vec(), ..of(Arc::new(routine), result) }
}
