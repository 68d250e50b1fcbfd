//! Statements that need nobody but the interpreter: assignments, IF, EXIT, RETURN, ASSERT and errors raised, whose expressions are
//! planned already and call nothing. They run at once, while others have a future of their own each.

use std::sync::Arc;

use plpgsql::tree::{Declaration, DeclarationKind, Level, Raise, Sql, Statement, StatementKind, Target};
use sql_error::{SqlError, SqlResult};
use types::Datum;

use crate::{
    Host, Inner,
    assign::{Typed, converted},
    frame::Kind,
    program::Value,
    run::{Flow, Run, raise},
};

/// Statements inside each other that run so; what lies deeper has a stack of its own.
pub(super) const DEPTH_MAX: usize = 16;

/// What has become of a statement.
pub(super) enum Quick<'s> {
    /// It has run.
    Done(Flow),
    /// It has run in part; these are left, one after the other.
    Left(Vec<&'s [Statement]>),
    /// Nothing has happened: it is none of these.
    Slow,
}

impl Run {
    /// Runs a statement if it is one of these.
    pub(super) fn quickly<'s>(&mut self, session: &dyn Host, statement: &'s Statement) -> SqlResult<Quick<'s>> {
        match session.present_inner() {
            Some(inner) => self.quick(&inner, statement, 0),
            None => Ok(Quick::Slow),
        }
    }

    /// Whether a condition holds, if it is planned already and needs nobody.
    pub(super) fn quick_condition(&self, session: &dyn Host, condition: &Sql) -> SqlResult<Option<bool>> {
        let Some(inner) = session.present_inner() else { return Ok(None) };
        self.known(&inner, condition).map(|condition| self.holds(&inner, &condition)).transpose()
    }

    fn quick<'s>(&mut self, inner: &Inner, statement: &'s Statement, depth: usize) -> SqlResult<Quick<'s>> {
        use StatementKind as S;
        let done = match &statement.kind {
            S::Null => Some(Flow::Next),
            S::Assign { target, value } => self.quick_assignment(inner, target, value)?,
            S::Return(Some(value)) => self.quick_return(inner, value)?,
            S::Raise(raise) if raise.level == Level::Exception => self.quick_raise(inner, raise)?,
            S::Assert { condition, message } => self.quick_assert(inner, condition, message.as_ref())?,
            S::Leave { label, again, condition } => {
                let flow = if *again { Flow::Continue(label.clone()) } else { Flow::Exit(label.clone()) };
                match condition.as_ref().map(|condition| self.known(inner, condition)) {
                    None => Some(flow),
                    Some(None) => None,
                    Some(Some(condition)) if self.holds(inner, &condition)? => Some(flow),
                    Some(Some(_)) => Some(Flow::Next),
                }
            }
            S::If { branches, otherwise } if depth < DEPTH_MAX => {
                // All are looked for before one is computed: no call in them may be made twice.
                let conditions = branches.iter().map(|(condition, _)| self.known(inner, condition));
                let Some(conditions) = conditions.collect::<Option<Vec<_>>>() else { return Ok(Quick::Slow) };
                for ((_, body), condition) in branches.iter().zip(conditions) {
                    if self.holds(inner, &condition)? {
                        return self.quick_body(inner, body, depth + 1);
                    }
                }
                return self.quick_body(inner, otherwise, depth + 1);
            }
            _ => None,
        };
        Ok(done.map_or(Quick::Slow, Quick::Done))
    }

    pub(super) fn quick_body<'s>(
        &mut self,
        inner: &Inner,
        body: &'s [Statement],
        depth: usize,
    ) -> SqlResult<Quick<'s>> {
        for (at, statement) in body.iter().enumerate() {
            let quick = self.quick(inner, statement, depth);
            match quick.map_err(|error| self.locate(error, statement.line, statement.name()))? {
                Quick::Done(Flow::Next) => {}
                Quick::Done(flow) => return Ok(Quick::Done(flow)),
                Quick::Left(mut left) => {
                    left.push(&body[at + 1..]);
                    return Ok(Quick::Left(left));
                }
                Quick::Slow => return Ok(Quick::Left(vec![&body[at..]])),
            }
        }
        Ok(Quick::Done(Flow::Next))
    }

    fn quick_assignment(&mut self, inner: &Inner, target: &Target, value: &Sql) -> SqlResult<Option<Flow>> {
        let Some((slot, parts)) = self.frame.look_up(&target.name).filter(|_| target.steps.is_empty()) else {
            return Ok(None);
        };
        let is_plain = matches!(self.frame.slot(slot).kind, Kind::Value(_));
        let fields = &target.name[parts..];
        let Some(planned) = self.known(inner, value).filter(|_| is_plain == fields.is_empty()) else { return Ok(None) };
        if let Some(append) = &planned.append
            && append.extends(&self.frame, slot)
        {
            let tail = plan::eval(&append.tail, &[], &self.frame.values, &inner.eval)?;
            append.apply(&mut self.frame.values[slot], &tail, &inner.eval)?;
            return Ok(Some(Flow::Next));
        }
        match fields {
            [] => {
                let value = self.computed(inner, &planned)?;
                self.frame.assign(slot, Typed { value, sql_type: planned.sql_type, columns: None }, &inner.eval)?;
            }
            [field] => {
                // Its plan has the field's type; what is left is what a domain demands.
                let (place, wanted) = self.frame.field(slot, field)?;
                let value = self.computed(inner, &planned)?;
                self.frame.assign_field(
                    slot,
                    place,
                    converted(value, wanted.base(), wanted, &inner.eval)?,
                    &inner.eval,
                )?;
            }
            _ => return Ok(None),
        }
        Ok(Some(Flow::Next))
    }

    fn quick_return(&mut self, inner: &Inner, value: &Sql) -> SqlResult<Option<Flow>> {
        let (is_plain, is_trigger) = (self.answers.is_value(), self.answers.is_trigger);
        let fits = |planned: &Arc<Value>| is_plain || (is_trigger && planned.sql_type.oid.is_row());
        let Some(planned) = self.known(inner, value).filter(fits) else { return Ok(None) };
        let answer = self.computed(inner, &planned)?;
        if is_trigger && !answer.is_null() {
            self.answers.shape.clone_from(&planned.columns);
        }
        self.answers.rows = vec![answer];
        Ok(Some(Flow::Return))
    }

    /// RAISE EXCEPTION; without anything to say it is the error at hand again, which others see to.
    fn quick_raise(&mut self, inner: &Inner, raise: &Raise) -> SqlResult<Option<Flow>> {
        if raise.says_nothing() {
            return Ok(None);
        }
        let texts = raise::values(raise).iter().chain(raise.options.iter().map(|(_, value)| value));
        let Some(planned) = texts.map(|text| self.known(inner, text)).collect::<Option<Vec<_>>>() else {
            return Ok(None);
        };
        let mut said = raise::Said::default();
        for (at, planned) in planned.iter().enumerate() {
            let value = self.computed(inner, planned)?;
            match at < raise::values(raise).len() {
                true => said.values.push(Typed { value, sql_type: planned.sql_type, columns: None }),
                false => said.options.push(value),
            }
        }
        raise::raised(raise, said, &inner.eval.format).map(|_| Some(Flow::Next))
    }

    fn quick_assert(&mut self, inner: &Inner, condition: &Sql, message: Option<&Sql>) -> SqlResult<Option<Flow>> {
        let message = message.map(|message| self.known(inner, message));
        let (Some(condition), false) = (self.known(inner, condition), matches!(message, Some(None))) else {
            return Ok(None);
        };
        if !inner.options().checks_asserts || self.holds(inner, &condition)? {
            return Ok(Some(Flow::Next));
        }
        let message = message.flatten().map_or(Ok(Datum::Null), |message| self.computed(inner, &message))?;
        Err(raise::not_asserted(&message))
    }

    /// Gives a declared variable its first value.
    pub(super) fn set_first(&mut self, inner: &Inner, slot: usize, declaration: &Declaration) -> SqlResult<()> {
        let DeclarationKind::Variable { default: Some(default), .. } = &declaration.kind else { return Ok(()) };
        let planned = self.known(inner, default).ok_or_else(|| SqlError::internal("a first value without a plan"))?;
        let value = self.computed(inner, &planned)?;
        self.frame.initialize(slot, Typed { value, sql_type: planned.sql_type, columns: None }, &inner.eval)
    }

    /// The plan of an expression that needs no session, if there is one.
    fn known(&self, inner: &Inner, sql: &Sql) -> Option<Arc<Value>> {
        self.program.simple(sql, inner, self.frame.signature())
    }

    fn holds(&self, inner: &Inner, condition: &Value) -> SqlResult<bool> {
        Ok(matches!(self.computed(inner, condition)?, Datum::Bool(true)))
    }

    fn computed(&self, inner: &Inner, planned: &Value) -> SqlResult<Datum> {
        match &planned.plain {
            Some(expr) => plan::eval(expr, &[], &self.frame.values, &inner.eval),
            None => Err(SqlError::internal("an expression that is a query")),
        }
    }
}
