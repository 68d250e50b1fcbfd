//! From the arguments of a call to those of a routine: names, defaults and VARIADIC.

use std::{collections::HashMap, sync::Arc};

use catalog::{RoutineDescriptor, RoutineKind};
use functions::{ActualTypes, Signature, polymorphic, resolve_signature, signatures_of};
use plan::Expr;
use resolver::{data_types, names::Name};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{CastContext, Oid, SqlType};

use crate::bind::Binder;

/// The arguments of a call as it gives them.
pub(in crate::bind) struct Given {
    pub(in crate::bind) args: Vec<Expr>,
    /// Names of the last ones.
    pub(in crate::bind) names: Vec<String>,
    /// The last one is an array of further arguments.
    pub(in crate::bind) variadic: bool,
}

/// The routine that a call means.
pub(super) struct Chosen {
    pub(super) routine: Arc<RoutineDescriptor>,
    /// Place of each given argument among the routine's inputs.
    pub(super) places: Vec<usize>,
    /// The types that given arguments are converted to.
    pub(super) types: Vec<SqlType>,
    pub(super) actual: ActualTypes,
    /// Given arguments from here on are elements of the last input's array.
    pub(super) spread_from: Option<usize>,
}

/// A way to call a routine.
struct Way {
    routine: Arc<RoutineDescriptor>,
    places: Vec<usize>,
    spread_from: Option<usize>,
    /// Arguments that are left to their defaults.
    defaulted: usize,
}

impl Way {
    /// Of the ways that take the same base types, the one with the least is meant: its arguments are written one by one, and
    /// their domains are those of the call, or else none.
    fn rank(&self, given: &Given) -> (bool, usize, usize) {
        let inputs: Vec<Oid> = self.routine.inputs().map(|input| input.of.domain).collect();
        let pairs = self.places.iter().filter_map(|place| inputs.get(*place)).zip(&given.args);
        let others = pairs.filter(|(domain, arg)| **domain != arg.sql_type().domain);
        (self.spread_from.is_some(), others.clone().count(), others.filter(|(domain, _)| !domain.is_invalid()).count())
    }
}

impl Binder<'_> {
    /// The routine that a call means among those of a name and the built-in functions; `None` for a built-in one.
    ///
    /// # Errors
    /// 42883 if none fits, 42725 if several fit equally.
    pub(super) fn choose_routine(
        &mut self,
        written: &Name,
        routines: Vec<Arc<RoutineDescriptor>>,
        given: &Given,
        kind: RoutineKind,
    ) -> SqlResult<Option<Chosen>> {
        let name = written.name.as_str();
        let is_own_schema = written.schema.as_deref().is_some_and(|schema| schema != "pg_catalog");
        let may_be_built_in =
            (!is_own_schema || self.resolver.extension_function(written).is_some()) && !functions::is_newer(name);
        let mut signatures: Vec<Signature> =
            match may_be_built_in && given.names.is_empty() && kind == RoutineKind::Function {
                true => signatures_of(name, self.resolver.extensions()),
                false => Vec::new(),
            };
        let mut ways: Vec<Way> = Vec::new();
        let mut found: Vec<(Way, Vec<Oid>)> =
            routines.iter().flat_map(|routine| ways_to_call(routine, given)).collect();
        // A built-in function hides one with the same arguments on any search path: stored expressions call it by its bare name.
        found.retain(|(_, args)| !signatures.iter().any(|known| known.variadic.is_none() && known.args == *args));
        found.sort_by_key(|(way, _)| way.rank(given));
        let mut best = HashMap::new();
        found.retain(|(way, args)| *best.entry(args.clone()).or_insert_with(|| way.rank(given)) == way.rank(given));
        let twins = twins(&found);
        for (way, args) in found {
            signatures.push(Signature { args, variadic: None, result: way.routine.result.oid, at: Some(ways.len()) });
            ways.push(way);
        }
        let declared = |(at, arg): (usize, &Expr)| {
            crate::bind::inherited_rows::declared_type(self.resolver.catalog(), &signatures, at, arg.sql_type())
        };
        let types: Vec<SqlType> = given.args.iter().enumerate().map(declared).collect();
        let (signature, types, actual) = resolve_signature(name, &signatures, &types)
            .map_err(|error| if given.names.is_empty() { error } else { no_such_names(name, given, error) })?;
        let Some(at) = signature.at else { return Ok(None) };
        if twins.contains(&at) {
            let given: Vec<String> = given.args.iter().map(|arg| data_types::type_name(arg.sql_type())).collect();
            let message = format!("function {name}({}) is not unique", given.join(", "));
            return Err(SqlError::new(SqlState::AmbiguousFunction, message)
                .with_hint("Could not choose a best candidate function. You might need to add explicit type casts."));
        }
        let Way { routine, places, spread_from, .. } = ways.swap_remove(at);
        let mut chosen = Chosen { routine, places, types, actual, spread_from };
        self.learn_from_defaults(&mut chosen)?;
        Ok(Some(chosen))
    }

    /// Defaults tell what polymorphic types stand for, as arguments do.
    fn learn_from_defaults(&mut self, chosen: &mut Chosen) -> SqlResult<()> {
        let routine = Arc::clone(&chosen.routine);
        let inputs: Vec<_> = routine.inputs().collect();
        let is_open = |at: &usize| polymorphic(inputs[*at].of.oid).is_some() && !chosen.places.contains(at);
        let open: Vec<usize> = (0..inputs.len()).filter(is_open).collect();
        if open.is_empty() || chosen.spread_from.is_some() {
            return Ok(());
        }
        let mut declared: Vec<Oid> = chosen.places.iter().map(|place| inputs[*place].of.oid).collect();
        let mut given: Vec<Oid> = chosen.types.iter().map(|of| of.oid).collect();
        for at in open {
            let Some(text) = &inputs[at].default else { continue };
            declared.push(inputs[at].of.oid);
            given.push(self.default_value(text)?.sql_type().oid);
        }
        chosen.actual = ActualTypes::of_call(&declared, &given)?;
        Ok(())
    }

    /// A value for each input of the chosen routine, and how many were given.
    pub(super) fn inputs(&mut self, chosen: &Chosen, given: Given) -> SqlResult<(Vec<Expr>, usize)> {
        let inputs: Vec<_> = chosen.routine.inputs().cloned().collect();
        let mut values: Vec<Option<Expr>> = vec![None; inputs.len()];
        let mut elements = Vec::new();
        let count = given.args.len().min(inputs.len());
        for (at, arg) in given.args.into_iter().enumerate() {
            let declared = inputs.get(chosen.places.get(at).copied().unwrap_or(usize::MAX)).map(|input| input.of);
            let spread = chosen.spread_from.is_some_and(|from| at >= from);
            // Polymorphic ones are what the call says.
            let target = match declared.filter(|_| !spread) {
                Some(of) => chosen.actual.of(of).unwrap_or(chosen.types[at]),
                None => chosen.types[at],
            };
            let target = if target.oid == Oid::ANY { chosen.types[at] } else { target };
            let arg = self.input(arg, target)?;
            match chosen.spread_from {
                Some(from) if at >= from => elements.push(arg),
                _ => values[chosen.places[at]] = Some(arg),
            }
        }
        if let (Some(from), Some(first)) = (chosen.spread_from, elements.first()) {
            let sql_type = data_types::array_of(SqlType::new(first.sql_type().oid))?;
            values[from] = Some(Expr::Array { elements, sql_type });
        }
        let mut all = Vec::with_capacity(values.len());
        for (value, input) in values.into_iter().zip(&inputs) {
            all.push(match (value, &input.default) {
                (Some(value), _) => value,
                (None, Some(text)) => {
                    let target = chosen.actual.of(input.of)?;
                    let value = self.default_value(text)?;
                    self.coerce(value, target, CastContext::Assignment)?
                }
                (None, None) => return Err(SqlError::internal("an argument without a value")),
            });
        }
        Ok((all, count))
    }

    /// The default of an argument, which sees nothing of the statement around the call.
    fn default_value(&mut self, text: &str) -> SqlResult<Expr> {
        let tree = parser::parse_expression(text)?;
        let variables = self.variables.take();
        let scope = crate::bind::scope::Scope::empty(super::super::scope::Clause::Default);
        let value = self.expr(&tree, &scope);
        self.variables = variables;
        value
    }

    /// An argument as the routine takes it: one declared as a domain is checked.
    fn input(&mut self, value: Expr, target: SqlType) -> SqlResult<Expr> {
        match target.domain {
            Oid::INVALID => self.argument(value, target),
            _ => self.coerce(value, target, CastContext::Implicit),
        }
    }
}

/// 42883 names arguments as the call does.
fn no_such_names(name: &str, given: &Given, error: SqlError) -> SqlError {
    if error.state() != SqlState::UndefinedFunction {
        return error;
    }
    let positional = given.args.len() - given.names.len();
    let shown = given.args.iter().enumerate().map(|(at, arg)| {
        let of = data_types::type_name(arg.sql_type());
        match at.checked_sub(positional).and_then(|at| given.names.get(at)) {
            Some(name) => format!("{name} => {of}"),
            None => of,
        }
    });
    let message = format!("function {name}({}) does not exist", shown.collect::<Vec<_>>().join(", "));
    SqlError::new(SqlState::UndefinedFunction, message)
        .with_hint("No function matches the given name and argument types. You might need to add explicit type casts.")
}

/// The ways in which a routine takes so many arguments of these names, each with the types it declares for them.
fn ways_to_call(routine: &Arc<RoutineDescriptor>, given: &Given) -> Vec<(Way, Vec<Oid>)> {
    let inputs: Vec<_> = routine.inputs().collect();
    let count = given.args.len();
    let Some(places) = places(&inputs, given) else { return Vec::new() };
    let mut ways = Vec::new();
    let declared = |at: usize| inputs[at].of.oid;
    let last = inputs.len().saturating_sub(1);
    let all_there = (0..inputs.len()).all(|at| places.contains(&at) || inputs[at].default.is_some());
    // Without VARIADIC, the array of a variadic input cannot be given as a whole.
    let whole = !routine.is_variadic() || given.variadic || !places.contains(&last);
    if all_there && whole && places.iter().all(|place| *place < inputs.len()) {
        // A row that is spelled out can be of any type.
        let taken = |(place, arg): (&usize, &Expr)| match (declared(*place), arg.sql_type().oid) {
            (of, Oid::RECORD) if of.row_relation().is_some() => Oid::RECORD,
            (of, _) => of,
        };
        let types = places.iter().zip(&given.args).map(taken).collect();
        let defaulted = inputs.len() - places.len();
        let way = Way { routine: Arc::clone(routine), places: places.clone(), spread_from: None, defaulted };
        ways.push((way, types));
    }
    if routine.is_variadic() && !given.variadic && given.names.is_empty() && count >= inputs.len() {
        let element = match declared(last) {
            Oid::ANYARRAY => Some(Oid::ANYELEMENT),
            Oid::ANYCOMPATIBLEARRAY => Some(Oid::ANYCOMPATIBLE),
            other => other.element_type(),
        };
        let types = (0..count).map(|at| if at < last { Some(declared(at)) } else { element }).collect();
        if let Some(types) = types {
            let way = Way { routine: Arc::clone(routine), places, spread_from: Some(last), defaulted: 0 };
            ways.push((way, types));
        }
    }
    ways
}

/// Ways that stand beside another one of the same schema and types: when one of the two leaves something to defaults, nothing
/// tells them apart.
fn twins(found: &[(Way, Vec<Oid>)]) -> Vec<usize> {
    let is_twin = |at: usize| {
        let (way, types) = &found[at];
        found.iter().enumerate().any(|(other, (theirs, their_types))| {
            other != at
                && (way.defaulted > 0 || theirs.defaulted > 0)
                && way.spread_from.is_some() == theirs.spread_from.is_some()
                && theirs.routine.schema == way.routine.schema
                && their_types == types
        })
    };
    (0..found.len()).filter(|at| is_twin(*at)).collect()
}

/// The place of each given argument; beyond the inputs for those of a variadic one. `None` if a name is unknown or a place
/// taken twice.
fn places(inputs: &[&catalog::RoutineArgument], given: &Given) -> Option<Vec<usize>> {
    let positional = given.args.len() - given.names.len();
    let mut places: Vec<usize> = (0..positional).collect();
    for name in &given.names {
        let place = inputs.iter().position(|input| input.name == *name)?;
        if places.contains(&place) {
            return None;
        }
        places.push(place);
    }
    Some(places)
}
