//! Window functions and their frames.

use parser::{fold, pg_syntax::PgWindow};
use plan::{Expr, FrameBound, FrameExclusion, FrameUnit, SortKey, WindowCall, WindowFrame, WindowFunction, visit};
use resolver::{
    Resolver,
    data_types::{check_equality, type_name},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::ast::{self, Spanned};
use types::{Category, Oid, SqlType};

use crate::bind::{
    Binder,
    query::sort_key,
    scope::{CallKind, Scope},
    sets::calls_set,
};

/// The rows that a window function looks at.
pub struct WindowParts {
    pub partition_by: Vec<Expr>,
    pub order_by: Vec<SortKey>,
    pub frame: WindowFrame,
}

impl Binder<'_> {
    /// A call with OVER, its arguments and window bound over the select's input.
    pub(super) fn bind_window(
        &mut self,
        name: &str,
        args: &[&ast::Expr],
        star: bool,
        filter: Option<&ast::Expr>,
        over: &ast::WindowType,
        scope: &Scope<'_>,
    ) -> SqlResult<(WindowCall, Option<Box<str>>)> {
        let args = self.exprs(args.iter().copied(), scope)?;
        if args.iter().any(calls_set) {
            let message = "window function calls cannot contain set-returning function calls";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let args = self.named_json(name, args)?;
        let (function, args, sql_type) = self.window_function(name, args, star)?;
        if filter.is_some() && matches!(function, WindowFunction::Builtin(_)) {
            return Err(SqlError::unsupported("FILTER for non-aggregate window functions"));
        }
        let filter = filter.map(|filter| self.boolean(filter, "FILTER", scope)).transpose()?;
        let parts = self.window_parts(over, scope)?;
        let shown = self.shown_window(over, &parts, scope)?;
        let WindowParts { partition_by, order_by, frame } = parts;
        Ok((WindowCall { function, args, filter, partition_by, order_by, frame, sql_type }, shown))
    }

    /// A window with what it takes over from a named one.
    pub fn window_parts(&mut self, over: &ast::WindowType, scope: &Scope<'_>) -> SqlResult<WindowParts> {
        let spec = window_spec(&self.resolver, over, scope)?;
        plan::limits::check_items(spec.partition().len(), "items in PARTITION BY")?;
        plan::limits::check_items(spec.order_by.len(), "items in ORDER BY")?;
        let partition_by = self.exprs(spec.partition(), scope)?;
        let partition_by = partition_by.into_iter().map(|expr| self.known_type(expr)).collect::<SqlResult<Vec<_>>>()?;
        partition_by.iter().try_for_each(|expr| check_equality(expr.sql_type()))?;
        let mut order_by = Vec::with_capacity(spec.order_by.len());
        for item in &spec.order_by {
            let expr = self.expr(&item.expr, scope)?;
            let expr = self.known_type(expr)?;
            order_by.push(sort_key(expr, &item.options)?);
        }
        let mut frame = self.frame(spec.window_frame.as_ref(), &order_by, scope)?;
        frame.exclusion = spec.exclusion();
        Ok(WindowParts { partition_by, order_by, frame })
    }

    fn window_function(
        &mut self,
        name: &str,
        args: Vec<Expr>,
        star: bool,
    ) -> SqlResult<(WindowFunction, Vec<Expr>, SqlType)> {
        if let Some(found) = self.builtin_window(name, &args)? {
            return Ok(found);
        }
        if !functions::is_aggregate(name) {
            if !crate::bind::expr::is_hypothetical(name)
                && (functions::is_window(name) || args.is_empty() && name == "mode")
            {
                functions::resolve_ordered_set(name, &args.iter().map(Expr::sql_type).collect::<Vec<_>>(), &[])?;
            }
            let message = format!("OVER specified, but {name} is not a window function nor an aggregate function");
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        if args.is_empty() && !star && name == "count" {
            let message = "count(*) must be used to call a parameterless aggregate function";
            return Err(SqlError::new(SqlState::WrongObjectType, message));
        }
        let given: Vec<SqlType> = args.iter().map(Expr::sql_type).collect();
        let found = functions::resolve_aggregate(name, &given)?;
        self.calling(found.function.name, found.function.args, found.function.variadic);
        let args = args
            .into_iter()
            .zip(&found.args)
            .map(|(arg, target)| self.coerce(arg, SqlType::new(target.oid), types::CastContext::Implicit))
            .collect::<SqlResult<_>>()?;
        Ok((WindowFunction::Aggregate(found.function), args, found.result))
    }

    pub(super) fn builtin_window(
        &mut self,
        name: &str,
        args: &[Expr],
    ) -> SqlResult<Option<(WindowFunction, Vec<Expr>, SqlType)>> {
        let (builtin, result) = match (name, args.len()) {
            ("row_number", 0) => ("row_number", Oid::INT8),
            ("rank", 0) => ("rank", Oid::INT8),
            ("dense_rank", 0) => ("dense_rank", Oid::INT8),
            ("percent_rank", 0) => ("percent_rank", Oid::FLOAT8),
            ("cume_dist", 0) => ("cume_dist", Oid::FLOAT8),
            ("ntile", 1) => ("ntile", Oid::INT4),
            ("lag", 1..=3) => ("lag", Oid::ANYELEMENT),
            ("lead", 1..=3) => ("lead", Oid::ANYELEMENT),
            ("first_value", 1) => ("first_value", Oid::ANYELEMENT),
            ("last_value", 1) => ("last_value", Oid::ANYELEMENT),
            ("nth_value", 2) => ("nth_value", Oid::ANYELEMENT),
            _ => return Ok(None),
        };
        let mut args = args.to_vec();
        if let Some(first) = args.first_mut().filter(|_| builtin != "ntile") {
            *first = self.known_type(std::mem::replace(first, Expr::Default))?;
        }
        let mut result = SqlType::new(result);
        if result.oid == Oid::ANYELEMENT {
            result = args[0].sql_type();
        }
        match builtin {
            "ntile" => args[0] = self.window_argument(&args[0], Oid::INT4)?,
            "lag" | "lead" | "nth_value" if args.len() > 1 => args[1] = self.window_argument(&args[1], Oid::INT4)?,
            _ => {}
        }
        if args.len() == 3 {
            let both = vec![args[0].clone(), args[2].clone()];
            let (both, common) = self.unify(both, builtin)?;
            result = common;
            let mut both = both.into_iter();
            args[0] = both.next().unwrap_or(Expr::Default);
            args[2] = both.next().unwrap_or(Expr::Default);
        }
        Ok(Some((WindowFunction::Builtin(builtin), args, result)))
    }

    fn window_argument(&mut self, arg: &Expr, oid: Oid) -> SqlResult<Expr> {
        self.coerce(arg.clone(), SqlType::new(oid), types::CastContext::Implicit)
    }

    fn frame(
        &mut self,
        frame: Option<&ast::WindowFrame>,
        order_by: &[SortKey],
        scope: &Scope<'_>,
    ) -> SqlResult<WindowFrame> {
        let Some(frame) = frame else {
            let (start, end) = (FrameBound::UnboundedPreceding, FrameBound::CurrentRow);
            return Ok(WindowFrame { unit: FrameUnit::Range, start, end, exclusion: FrameExclusion::NoOthers });
        };
        let unit = match frame.units {
            ast::WindowFrameUnits::Rows => FrameUnit::Rows,
            ast::WindowFrameUnits::Range => FrameUnit::Range,
            ast::WindowFrameUnits::Groups => FrameUnit::Groups,
        };
        if unit == FrameUnit::Groups && order_by.is_empty() {
            return Err(SqlError::new(SqlState::WindowingError, "GROUPS mode requires an ORDER BY clause"));
        }
        let start = self.frame_bound(&frame.start_bound, unit, order_by, scope)?;
        let end = match &frame.end_bound {
            Some(end) => self.frame_bound(end, unit, order_by, scope)?,
            None => FrameBound::CurrentRow,
        };
        check_bounds(&start, &end)?;
        // A bare FOLLOWING without number reads as unbounded in the tree on both ends.
        let end = if matches!(end, FrameBound::UnboundedPreceding) { return Err(bad_end()) } else { end };
        Ok(WindowFrame { unit, start, end, exclusion: FrameExclusion::NoOthers })
    }

    fn frame_bound(
        &mut self,
        bound: &ast::WindowFrameBound,
        unit: FrameUnit,
        order_by: &[SortKey],
        scope: &Scope<'_>,
    ) -> SqlResult<FrameBound> {
        Ok(match bound {
            ast::WindowFrameBound::CurrentRow => FrameBound::CurrentRow,
            ast::WindowFrameBound::Preceding(None) => FrameBound::UnboundedPreceding,
            ast::WindowFrameBound::Following(None) => FrameBound::UnboundedFollowing,
            ast::WindowFrameBound::Preceding(Some(offset)) => {
                FrameBound::Preceding(Box::new(self.frame_offset(offset, unit, order_by, scope)?))
            }
            ast::WindowFrameBound::Following(Some(offset)) => {
                FrameBound::Following(Box::new(self.frame_offset(offset, unit, order_by, scope)?))
            }
        })
    }

    /// Rows and groups are counted; a range's distance has a type that adds to the ORDER BY column's.
    fn frame_offset(
        &mut self,
        offset: &ast::Expr,
        unit: FrameUnit,
        order_by: &[SortKey],
        scope: &Scope<'_>,
    ) -> SqlResult<Expr> {
        let span = offset.span();
        let offset = self.expr(offset, scope)?;
        check_offset(&offset, unit).map_err(|error| self.resolver.at(span, error))?;
        if unit != FrameUnit::Range {
            return self.coerce(offset, SqlType::new(Oid::INT8), types::CastContext::Implicit);
        }
        let [key] = order_by else {
            let message = "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column";
            return Err(SqlError::new(SqlState::WindowingError, message));
        };
        let key = key.expr.sql_type();
        let category = key.oid.type_info().map(|info| info.category);
        let target = match category {
            Some(Category::DateTime | Category::Timespan) => Oid::INTERVAL,
            Some(Category::Numeric) => match key.oid {
                // An integer of any width is added to an integer column.
                Oid::INT2 | Oid::INT4 => Oid::INT8,
                Oid::FLOAT4 => Oid::FLOAT8,
                oid => oid,
            },
            _ => {
                let message = format!(
                    "RANGE with offset PRECEDING/FOLLOWING is not supported for column type {}",
                    type_name(key)
                );
                return Err(SqlError::new(SqlState::FeatureNotSupported, message));
            }
        };
        let given = offset.sql_type();
        self.coerce(offset, SqlType::new(target), types::CastContext::Implicit).map_err(|error| {
            if given.oid == Oid::UNKNOWN || error.state() != SqlState::DatatypeMismatch {
                return error;
            }
            let message = format!(
                "RANGE with offset PRECEDING/FOLLOWING is not supported for column type {} and offset type {}",
                type_name(key),
                type_name(given)
            );
            SqlError::new(SqlState::FeatureNotSupported, message)
                .with_hint("Cast the offset value to an appropriate type.")
        })
    }
}

/// The window of an OVER clause with what it takes over from a named one.
fn window_spec(resolver: &Resolver<'_>, over: &ast::WindowType, scope: &Scope<'_>) -> SqlResult<ast::WindowSpec> {
    match over {
        ast::WindowType::NamedWindow(name) => named_window(resolver, name, scope),
        ast::WindowType::WindowSpec(spec) => {
            let Some(base) = &spec.window_name else { return Ok(spec.clone()) };
            extend_window(named_window(resolver, base, scope)?, spec, &fold(base))
        }
    }
}

fn named_window(resolver: &Resolver<'_>, name: &ast::Ident, scope: &Scope<'_>) -> SqlResult<ast::WindowSpec> {
    let folded = fold(name);
    let windows = scope.windows.borrow();
    let found = windows.iter().find(|(known, _)| *known == folded).map(|(_, spec)| spec.clone());
    found.ok_or_else(|| {
        let message = format!("window \"{folded}\" does not exist");
        resolver.at(name.span, SqlError::new(SqlState::UndefinedObject, message))
    })
}

/// A window that copies another one and adds to it.
pub(super) fn extend_window(base: ast::WindowSpec, spec: &ast::WindowSpec, name: &str) -> SqlResult<ast::WindowSpec> {
    let refuse = |what: &str| {
        Err(SqlError::new(SqlState::WindowingError, format!("cannot override {what} clause of window \"{name}\"")))
    };
    if !spec.partition().is_empty() {
        return refuse("PARTITION BY");
    }
    if !spec.order_by.is_empty() && !base.order_by.is_empty() {
        return refuse("ORDER BY");
    }
    if base.window_frame.is_some() {
        let message = format!("cannot copy window \"{name}\" because it has a frame clause");
        return Err(SqlError::new(SqlState::WindowingError, message));
    }
    let order_by = if base.order_by.is_empty() { spec.order_by.clone() } else { base.order_by };
    Ok(ast::WindowSpec {
        window_name: None,
        partition_by: [base.partition_by, spec.partition_by.clone()].concat(),
        order_by,
        window_frame: spec.window_frame.clone(),
    })
}

/// The distance of a frame's bound is the same for all rows.
fn check_offset(offset: &Expr, unit: FrameUnit) -> SqlResult<()> {
    let mode = match unit {
        FrameUnit::Rows => "ROWS",
        FrameUnit::Range => "RANGE",
        FrameUnit::Groups => "GROUPS",
    };
    let reads = |kind: Option<CallKind>| {
        let is_kind = |index: usize| CallKind::of(index).map(|(found, _)| found) == kind;
        visit::any(offset, &|node, depth| depth == 0 && matches!(node, Expr::Column { index, .. } if is_kind(*index)))
    };
    let (state, message) = match () {
        () if reads(Some(CallKind::Aggregate)) => {
            (SqlState::GroupingError, format!("aggregate functions are not allowed in window {mode}"))
        }
        () if reads(Some(CallKind::Grouping)) => {
            (SqlState::GroupingError, format!("grouping operations are not allowed in window {mode}"))
        }
        () if calls_set(offset) => {
            (SqlState::FeatureNotSupported, "set-returning functions are not allowed in window definitions".to_owned())
        }
        () if reads(None) => {
            (SqlState::InvalidColumnReference, format!("argument of {mode} must not contain variables"))
        }
        () => return Ok(()),
    };
    Err(SqlError::new(state, message))
}

fn check_bounds(start: &FrameBound, end: &FrameBound) -> SqlResult<()> {
    let message = match (start, end) {
        (FrameBound::UnboundedFollowing, _) => "frame start cannot be UNBOUNDED FOLLOWING",
        (FrameBound::CurrentRow, FrameBound::Preceding(_)) => {
            "frame starting from current row cannot have preceding rows"
        }
        (FrameBound::Following(_), FrameBound::Preceding(_)) => {
            "frame starting from following row cannot have preceding rows"
        }
        (FrameBound::Following(_), FrameBound::CurrentRow) => {
            "frame starting from following row cannot end with current row"
        }
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::WindowingError, message))
}

fn bad_end() -> SqlError {
    SqlError::new(SqlState::WindowingError, "frame end cannot be UNBOUNDED PRECEDING")
}
