//! Functions that only compute: nothing in them but assignments, IF, RETURN, ASSERT and errors raised, and no expression that needs
//! the session.
//!
//! Queries call them for each of their rows. So after the first call they are kept with their variables declared, and the next
//! ones run at once: without a future, and without what others set aside for the statements in them.
//!
//! # Invariants
//! * A function is kept only when each of its expressions is planned: no call stops half way.

use std::sync::Arc;

use catalog::RoutineDescriptor;
use plan::RoutineCall;
use plpgsql::tree::{Declaration, DeclarationKind, Function, Level, Sql, Statement, StatementKind};
use sql_error::{SqlError, SqlResult};
use types::{Datum, Oid, SqlType};

use crate::{
    Inner, Programs,
    assign::Typed,
    frame::{Kind, Slot},
    program::Program,
    run::{
        Answers, Flow, Run,
        quick::{DEPTH_MAX, Quick},
        raise,
    },
};

/// Functions that a session keeps so. A query calls few.
const READY_MAX: usize = 16;

/// A function that can be called at once.
pub(crate) struct Ready {
    routine: Arc<RoutineDescriptor>,
    /// Types of its inputs.
    types: Vec<SqlType>,
    /// What its expressions were planned with.
    inner: Arc<Inner>,
    run: Run,
    /// Numbers of the inputs.
    inputs: Vec<usize>,
    /// Numbers of the declared variables.
    locals: Vec<usize>,
}

/// Where a function is that is ready for a call, and what it computes with.
pub struct ReadyCall {
    at: usize,
    inner: Arc<Inner>,
}

impl Programs {
    /// Whether a call can be made at once, under the present catalog and settings.
    pub fn ready_call(&self, call: &RoutineCall, present: impl FnOnce() -> Option<Arc<Inner>>) -> Option<ReadyCall> {
        let fits = |ready: &Ready| {
            Arc::ptr_eq(&ready.routine, &call.routine)
                && ready.types == call.types
                && ready.run.frame.collation == call.collation
        };
        let at = self.ready.iter().position(fits)?;
        let inner = present()?;
        let is_good = may_be_ready(call) && self.ready[at].inner.plans_as(&inner);
        is_good.then_some(ReadyCall { at, inner })
    }

    /// Makes such a call.
    pub fn call_ready(&mut self, call: &ReadyCall, args: Vec<Datum>) -> SqlResult<Datum> {
        let ready = &mut self.ready[call.at];
        if ready.routine.strict && args.iter().any(Datum::is_null) {
            return Ok(Datum::Null);
        }
        ready.call(args, &call.inner)
    }

    /// Keeps a function that has just run; answers false if it is none of these.
    pub(super) fn keep_ready(&mut self, call: &RoutineCall, program: &Arc<Program>, inner: Arc<Inner>) -> bool {
        if self.ready_call(call, || Some(Arc::clone(&inner))).is_some() {
            return true;
        }
        let Ok(Some(ready)) = Ready::new(call, program, inner) else { return false };
        self.ready.retain(|other| !Arc::ptr_eq(&other.routine, &ready.routine) || other.types != ready.types);
        if self.ready.len() == READY_MAX {
            self.ready.remove(0);
        }
        self.ready.push(ready);
        true
    }
}

/// Whether nothing but values goes in and out, and settings stay as they are.
pub(super) fn may_be_ready(call: &RoutineCall) -> bool {
    call.in_place().is_some() && !call.routine.security_definer && call.routine.settings.is_empty()
}

/// Whether a function has no other statements and declarations than these.
pub(crate) fn only_computes(function: &Function) -> bool {
    let is_variable = |declaration: &Declaration| matches!(declaration.kind, DeclarationKind::Variable { .. });
    let block = &function.block;
    block.handlers.is_none() && block.declarations.iter().all(is_variable) && block.body.iter().all(computes)
}

fn computes(statement: &Statement) -> bool {
    match &statement.kind {
        StatementKind::Null | StatementKind::Return(Some(_)) => true,
        StatementKind::Assign { target, .. } => target.steps.is_empty(),
        StatementKind::Raise(raise) => raise.level == Level::Exception && !raise.says_nothing(),
        StatementKind::Assert { .. } => true,
        StatementKind::If { branches, otherwise } => {
            branches.iter().flat_map(|(_, body)| body).chain(otherwise).all(computes)
        }
        _ => false,
    }
}

impl Run {
    /// Declares the variables of a function without their first values, which are only planned. `None` if one is no plain value.
    fn declare_empty(&mut self, function: &Function, inner: &Inner) -> SqlResult<Option<Vec<usize>>> {
        self.frame.open(function.block.label.as_deref());
        let mut locals = Vec::with_capacity(function.block.declarations.len());
        for Declaration { name, kind, .. } in &function.block.declarations {
            let DeclarationKind::Variable { of, collation, constant, not_null, default } = kind else {
                return Ok(None);
            };
            let kind = self.kind_of(of, inner)?;
            let Kind::Value(sql_type) = kind else { return Ok(None) };
            if let Some(default) = default
                && !self.program.value(default, Some(sql_type), &self.frame, inner)?.is_simple
            {
                return Ok(None);
            }
            let slot = Slot {
                name: name.clone(),
                kind,
                collation: collation.clone(),
                constant: *constant,
                not_null: *not_null,
                cursor: None,
            };
            locals.push(self.frame.declare(slot, Datum::Null));
            // A domain may refuse NULL.
            if sql_type.domain != Oid::INVALID {
                return Ok(None);
            }
        }
        Ok(Some(locals))
    }

    /// Gathers what statements compute, with the types that are wanted. Answers false for what does not run at once.
    fn gather<'s>(&self, body: &'s [Statement], depth: usize, texts: &mut Vec<(&'s Sql, Option<SqlType>)>) -> bool {
        const TEXT: Option<SqlType> = Some(SqlType::new(Oid::TEXT));
        const TRUTH: Option<SqlType> = Some(SqlType::new(Oid::BOOL));
        depth < DEPTH_MAX
            && body.iter().all(|statement| match &statement.kind {
                StatementKind::Null => true,
                StatementKind::Assign { target, value } => {
                    let Some((slot, parts)) = self.frame.look_up(&target.name) else { return false };
                    let Kind::Value(sql_type) = self.frame.slot(slot).kind else { return false };
                    texts.push((value, Some(sql_type)));
                    parts == target.name.len()
                }
                StatementKind::Return(Some(value)) => {
                    let wanted = self.answers.columns.first().filter(|_| self.answers.is_value());
                    texts.extend(wanted.map(|(_, sql_type)| (value, Some(*sql_type))));
                    wanted.is_some()
                }
                StatementKind::Raise(raise) => {
                    texts.extend(raise::values(raise).iter().map(|value| (value, None)));
                    texts.extend(raise.options.iter().map(|(_, value)| (value, TEXT)));
                    true
                }
                StatementKind::Assert { condition, message } => {
                    texts.push((condition, TRUTH));
                    texts.extend(message.iter().map(|message| (message, TEXT)));
                    true
                }
                StatementKind::If { branches, otherwise } => {
                    let mut bodies = branches.iter().map(|(_, body)| body).chain([otherwise]);
                    texts.extend(branches.iter().map(|(condition, _)| (condition, TRUTH)));
                    bodies.all(|body| self.gather(body, depth + 1, texts))
                }
                _ => false,
            })
    }
}

impl Ready {
    /// A function with each of its expressions planned; `None` if it does more than compute.
    pub(crate) fn new(call: &RoutineCall, program: &Arc<Program>, inner: Arc<Inner>) -> SqlResult<Option<Self>> {
        let mut run = Run::new(Arc::clone(program), Answers::of(call));
        run.frame.conflict = program.function.conflict.unwrap_or(inner.options().conflict);
        run.declare_arguments(&inner, call, vec![Datum::Null; call.types.len()])?;
        let arguments = call.routine.arguments.iter().enumerate();
        // FOUND comes first.
        let inputs = arguments.filter(|(_, argument)| argument.mode.is_input()).map(|(at, _)| run.found + 1 + at);
        let inputs = inputs.collect();
        let Some(locals) = run.declare_empty(&program.function, &inner)? else { return Ok(None) };
        let mut texts = Vec::new();
        if !run.frame.has_only_values() || !run.gather(&program.function.block.body, 0, &mut texts) {
            return Ok(None);
        }
        for (sql, target) in texts {
            if !program.value(sql, target, &run.frame, &inner)?.is_simple {
                return Ok(None);
            }
        }
        let (routine, types) = (Arc::clone(&call.routine), call.types.clone());
        Ok(Some(Self { routine, types, inner, run, inputs, locals }))
    }

    pub(crate) fn call(&mut self, args: Vec<Datum>, inner: &Inner) -> SqlResult<Datum> {
        let run = &mut self.run;
        run.answers.rows.clear();
        run.located = false;
        run.frame.values.fill(Datum::Null);
        run.set_found(false);
        for ((slot, value), sql_type) in self.inputs.iter().zip(args).zip(&self.types) {
            run.frame.initialize(*slot, Typed { value, sql_type: *sql_type, columns: None }, &inner.eval)?;
        }
        let program = Arc::clone(&run.program);
        let block = &program.function.block;
        for (slot, declaration) in self.locals.iter().zip(&block.declarations) {
            let declared = run.set_first(inner, *slot, declaration);
            declared.map_err(|error| run.locate_declaration(error, declaration.line))?;
        }
        match run.quick_body(inner, &block.body, 0)? {
            Quick::Done(Flow::Return) => {}
            Quick::Done(_) => run.end_without_return()?,
            Quick::Left(_) | Quick::Slow => {
                return Err(SqlError::internal("a function that only computes has stopped"));
            }
        }
        Ok(run.answers.rows.pop().unwrap_or(Datum::Null))
    }
}
