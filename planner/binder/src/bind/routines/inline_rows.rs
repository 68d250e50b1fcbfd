//! A simple set function in SQL becomes the subquery of FROM that it is, so that conditions on its rows reach the indexes of
//! its tables.
//!
//! The body is bound as a call would bind it: for whoever runs the statement, also inside of a view. The privileges that it
//! takes become the statement's. A body that cannot be bound stays a call, which reports why.

use std::rc::Rc;

use catalog::{Language, Volatility};
use plan::{Expr, Field, Query, Relation, RoutineCall, Statement, visit};
use types::Oid;

use crate::bind::{
    Binder,
    late::is_volatile,
    routines::{
        body::{ArgumentNames, statements},
        inline::DEPTH_MAX,
    },
    uses::Uses,
};

/// The query of a function over its arguments as parameters, and what its binder hands over to the statement's.
struct Body {
    query: Box<Query>,
    uses: Vec<Rc<Uses>>,
    next_reference: usize,
    of_transaction: bool,
}

impl Binder<'_> {
    /// The subquery that a call in FROM with these columns stands for; `None` if it must remain a call.
    pub(in crate::bind) fn inlined_rows(&mut self, function: &Relation, fields: &[Field]) -> Option<Relation> {
        let Relation::Function { args, ordinality: false, .. } = function else { return None };
        let [Expr::Routine(call)] = args.as_slice() else { return None };
        // The rows of a function are not locked, whereas those of a subquery are.
        let may_be = self.inlines
            && !self.keeps_conversions
            && !self.locks_rows
            && self.noted.is_none()
            && is_simple(call)
            && self.inlining.len() < DEPTH_MAX
            && !self.inlining.contains(&call.routine.oid)
            && self.budget.may_inline();
        if !may_be {
            return None;
        }
        let Body { mut query, uses, next_reference, of_transaction } = self.query_of(call)?;
        // One row value may stand for all columns.
        let is_whole_row = matches!(query.fields.as_slice(), [only] if only.sql_type.oid.is_row());
        if is_whole_row || query.fields.len() != fields.len() {
            return None;
        }
        visit::query_exprs_mut(&mut query, 0, &mut |expr, depth| {
            visit::walk_mut(expr, depth, &mut |node, _| {
                if let Expr::Parameter { index, .. } = node
                    && let Some(arg) = call.args.get(*index)
                {
                    *node = arg.clone();
                }
            });
        });
        query.fields = fields.to_vec();
        self.uses.extend(uses);
        self.next_reference = next_reference;
        self.of_transaction |= of_transaction;
        Some(Relation::Derived { query, lateral: false })
    }

    /// The body of a function, if it is one query that locks and changes nothing.
    fn query_of(&self, call: &RoutineCall) -> Option<Body> {
        let routine = &call.routine;
        let statements = statements(routine).ok()?;
        let [parsed] = statements.as_slice() else { return None };
        let names = ArgumentNames::of(routine, routine.names.as_ref(), Some(&call.types));
        let columns: Vec<_> = call.columns.iter().map(|(_, sql_type)| *sql_type).collect();
        parsed.with_stack(|| {
            let mut inner = Binder::new(self.resolver.context, parsed.source());
            inner.variables = Some(&names);
            inner.know(routine.names.as_ref());
            inner.inlines = true;
            inner.collate_with(self);
            inner.budget = Rc::clone(&self.budget);
            inner.depth.set(self.depth.get());
            inner.query_depth.set(self.query_depth.get());
            inner.inlining = self.inlining.iter().copied().chain([routine.oid]).collect();
            inner.policing.clone_from(&self.policing);
            inner.next_reference = self.next_reference;
            let mut statement = inner.command(parsed.command()).ok()?;
            inner.convert_result(&mut statement, routine, Some(columns.as_slice())).ok()?;
            let Statement::Query(query) = statement else { return None };
            // Collations inside of a function are none of its result's.
            let stays =
                inner.locks_rows || !inner.changes.is_empty() || inner.reads_clock.get() || inner.has_collations();
            let (next_reference, of_transaction) = (inner.next_reference, inner.of_transaction);
            (!stays).then_some(Body { query, uses: std::mem::take(&mut inner.uses), next_reference, of_transaction })
        })
    }
}

/// Whether a call does nothing but run its body, and its arguments can stand anywhere in that, any number of times.
fn is_simple(call: &RoutineCall) -> bool {
    let routine = &call.routine;
    let is_value = |arg: &Expr| {
        let is_more = |node: &Expr, _: usize| {
            matches!(node, Expr::Column { .. } | Expr::Outer { .. } | Expr::Subquery { .. } | Expr::Routine(_))
        };
        arg.sql_type().oid != Oid::RECORD && !visit::any(arg, &is_more) && !is_volatile(arg)
    };
    matches!(routine.language, Language::Sql | Language::StandardSql)
        && routine.returns_set
        && routine.volatility != Volatility::Volatile
        && !routine.strict
        && !routine.security_definer
        && routine.settings.is_empty()
        && routine.result.oid != Oid::VOID
        && (!call.is_row || routine.result.domain == Oid::INVALID)
        && call.args.iter().all(is_value)
}
