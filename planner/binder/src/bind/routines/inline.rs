//! Simple functions in SQL become the expression that they are.
//!
//! What is left needs no session: it can stand in an index, in a shard's part of a query, and wherever else a plain
//! expression can. The conditions are PostgreSQL's: nothing may be computed more often, less often or under another
//! promise than a call would.

use std::rc::Rc;

use catalog::{Language, RoutineKind, Volatility};
use plan::{Expr, RoutineCall, Statement, visit};
use sql_error::SqlResult;
use types::{Oid, SqlType};

use crate::bind::{
    Binder,
    routines::{
        body::{ArgumentNames, statements},
        value::plain,
    },
    uses::Uses,
};

/// Functions inside each other that are looked into.
pub(super) const DEPTH_MAX: usize = 8;

/// An expression, the objects that it depends on, and those that it takes privileges for.
type Body = (Expr, Vec<Oid>, Vec<Rc<Uses>>);

impl Binder<'_> {
    /// The expression that a call stands for; `None` if it must remain a call.
    pub(super) fn inlined(&mut self, call: &RoutineCall, result: SqlType) -> Option<Expr> {
        let routine = &call.routine;
        let is_simple = |of: &SqlType| of.domain == Oid::INVALID && !of.oid.is_row() && of.oid != Oid::VOID;
        let may_be = self.inlines
            && !self.keeps_conversions
            && routine.kind == RoutineKind::Function
            && routine.language != Language::PlPgSql
            && !routine.security_definer
            && routine.settings.is_empty()
            && call.types.iter().chain([&result]).all(is_simple)
            && self.inlining.len() < DEPTH_MAX
            && !self.inlining.contains(&routine.oid)
            && self.budget.may_inline();
        if !may_be {
            return None;
        }
        let (mut body, relations, used) = self.simple_body(call, result)?;
        let mut uses = vec![0_usize; call.args.len()];
        visit::walk_mut(&mut body, 0, &mut |node, _| {
            if let Expr::Parameter { index, .. } = node
                && let Some(count) = uses.get_mut(*index)
            {
                *count += 1;
            }
        });
        let cheap = |arg: &Expr| {
            matches!(arg, Expr::Constant { .. } | Expr::Column { .. } | Expr::Outer { .. } | Expr::Parameter { .. })
        };
        let once = uses.iter().zip(&call.args).all(|(count, arg)| *count == 1 || cheap(arg));
        let strict = !routine.strict || (!uses.contains(&0) && !visit::any(&body, &|node, _| takes_null(node)));
        let broken = |node: &Expr, _: usize| match routine.volatility {
            Volatility::Immutable => volatility(node) != Volatility::Immutable,
            Volatility::Stable => volatility(node) == Volatility::Volatile,
            Volatility::Volatile => false,
        };
        if !once || !strict || visit::any(&body, &broken) {
            return None;
        }
        visit::walk_mut(&mut body, 0, &mut |node, _| {
            if let Expr::Parameter { index, .. } = node
                && let Some(arg) = call.args.get(*index)
            {
                *node = arg.clone();
            }
        });
        self.relations.extend(relations);
        self.uses.extend(used);
        Some(body)
    }

    /// The one expression of a function that consists of nothing else, over its arguments as parameters.
    fn simple_body(&mut self, call: &RoutineCall, result: SqlType) -> Option<Body> {
        let routine = &call.routine;
        let statements = statements(routine).ok()?;
        let [parsed] = statements.as_slice() else { return None };
        let names = ArgumentNames::of(routine, routine.names.as_ref(), Some(&call.types));
        let bound: SqlResult<Option<Body>> = parsed.with_stack(|| {
            let mut inner = Binder::new(self.resolver.context, parsed.source());
            inner.variables = Some(&names);
            inner.know(routine.names.as_ref());
            inner.inlines = true;
            inner.budget = Rc::clone(&self.budget);
            inner.depth.set(self.depth.get());
            inner.inlining = self.inlining.iter().copied().chain([routine.oid]).collect();
            inner.collate_with(self);
            let mut statement = inner.command(parsed.command())?;
            if inner.has_collations() {
                self.note_collation();
            }
            inner.convert_result(&mut statement, routine, Some(&[result]))?;
            let Statement::Query(query) = &statement else { return Ok(None) };
            let found = plain(query).filter(|_| !inner.reads_clock.get() && inner.changes.is_empty()).cloned();
            Ok(found.map(|body| (body, std::mem::take(&mut inner.relations), std::mem::take(&mut inner.uses))))
        });
        let (body, relations, used) = bound.ok()??;
        let of = body.sql_type();
        let fits = (of.oid, of.modifier, of.domain) == (result.oid, -1, Oid::INVALID);
        let beyond = |node: &Expr, _: usize| {
            matches!(
                node,
                Expr::Subquery { .. } | Expr::Column { .. } | Expr::Outer { .. } | Expr::Row(_) | Expr::Default
            ) || node.sql_type().oid == Oid::RECORD
        };
        (fits && !visit::any(&body, &beyond)).then_some((body, relations, used))
    }
}

/// Whether a node may answer something else than NULL when a part of it is NULL.
fn takes_null(node: &Expr) -> bool {
    match node {
        Expr::Constant { .. } | Expr::Parameter { .. } | Expr::Cast { .. } => false,
        Expr::Call { function, .. } => !function.strict,
        Expr::Routine(call) => !call.routine.strict,
        _ => true,
    }
}

fn volatility(node: &Expr) -> Volatility {
    match node {
        Expr::Call { function, .. } => function.volatility,
        Expr::Routine(call) => call.volatility(),
        Expr::Cast { input, sql_type, .. }
            if !functions::builtin::is_steady_conversion(input.sql_type().oid, sql_type.oid) =>
        {
            Volatility::Stable
        }
        _ => Volatility::Immutable,
    }
}
