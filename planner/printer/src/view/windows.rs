//! Windows: behind OVER, and in the WINDOW clause.

use binder::stepwise::{Binder, Scope, WindowParts};
use parser::{fold, pg_syntax::PgWindow};
use plan::{Expr, FrameBound, FrameExclusion, FrameUnit};
use sql_error::SqlResult;
use sqlparser::ast;

use crate::{
    Writer,
    view::{
        QueryWriter, Showing,
        calls::ScopeNames,
        layout::STEP,
        select::{direction, in_brackets},
        unshown,
    },
};

/// A window's definition: what it takes over from another one is not repeated.
pub(super) fn window_text(
    binder: &Binder<'_>,
    spec: &ast::WindowSpec,
    parts: &WindowParts,
    scope: &Scope<'_>,
    showing: &Showing,
) -> SqlResult<String> {
    let format = &binder.resolver.eval_context().format;
    let shape = |row: &Expr| binder.shape_of(row);
    let names = ScopeNames::new(scope, &shape, showing.pretty, format, usize::try_from(showing.level).unwrap_or(0));
    let text = |expr: &Expr, implicit: bool| -> SqlResult<String> {
        let mut writer = Writer::new(&names, showing.pretty, format, 0);
        writer.expr(expr, implicit);
        let text = writer.finish().filter(|_| !names.is_incomplete());
        text.ok_or_else(|| unshown("this window"))
    };
    let item = |expr: &Expr| text(expr, true).map(|text| in_brackets(expr, text, showing.pretty));
    let mut clauses = Vec::new();
    clauses.extend(spec.window_name.as_ref().map(|name| types::quote::quote_identifier(&fold(name)).into_owned()));
    if !spec.partition().is_empty() {
        let items = parts.partition_by.iter().map(item).collect::<SqlResult<Vec<_>>>()?;
        clauses.push(format!("PARTITION BY {}", items.join(", ")));
    }
    if !spec.order_by.is_empty() {
        let key = |key: &plan::SortKey| Ok(item(&key.expr)? + direction(key));
        let items = parts.order_by.iter().map(key).collect::<SqlResult<Vec<_>>>()?;
        clauses.push(format!("ORDER BY {}", items.join(", ")));
    }
    if let Some(frame) = &spec.window_frame {
        let unit = match parts.frame.unit {
            FrameUnit::Rows => "ROWS",
            FrameUnit::Range => "RANGE",
            FrameUnit::Groups => "GROUPS",
        };
        let bound = |bound: &FrameBound| {
            Ok(match bound {
                FrameBound::UnboundedPreceding => "UNBOUNDED PRECEDING".to_owned(),
                FrameBound::UnboundedFollowing => "UNBOUNDED FOLLOWING".to_owned(),
                FrameBound::CurrentRow => "CURRENT ROW".to_owned(),
                FrameBound::Preceding(offset) => format!("{} PRECEDING", text(offset, false)?),
                FrameBound::Following(offset) => format!("{} FOLLOWING", text(offset, false)?),
            })
        };
        let start = bound(&parts.frame.start)?;
        clauses.push(match &frame.end_bound {
            None => format!("{unit} {start}"),
            Some(_) => format!("{unit} BETWEEN {start} AND {}", bound(&parts.frame.end)?),
        });
        clauses.extend(exclusion(parts.frame.exclusion).map(str::to_owned));
    }
    Ok(format!("({})", clauses.join(" ")))
}

fn exclusion(exclusion: FrameExclusion) -> Option<&'static str> {
    match exclusion {
        FrameExclusion::NoOthers => None,
        FrameExclusion::CurrentRow => Some("EXCLUDE CURRENT ROW"),
        FrameExclusion::Group => Some("EXCLUDE GROUP"),
        FrameExclusion::Ties => Some("EXCLUDE TIES"),
    }
}

impl QueryWriter<'_, '_> {
    /// The WINDOW clause.
    pub(super) fn windows(&mut self, windows: &[ast::NamedWindowDefinition], scope: &Scope<'_>) -> SqlResult<()> {
        for (at, ast::NamedWindowDefinition(name, definition)) in windows.iter().enumerate() {
            let ast::NamedWindowExpr::WindowSpec(spec) = definition else { return Err(unshown("this window")) };
            self.show_at(self.layout.level() + STEP);
            let over = ast::WindowType::WindowSpec(spec.clone());
            let parts = self.binder.window_parts(&over, scope)?;
            let text = self.binder.shown_window(&over, &parts, scope)?.unwrap_or_default();
            if at == 0 {
                self.layout.clause(" WINDOW ", 1);
            } else {
                self.layout.push(", ");
            }
            self.layout.push(&format!("{} AS {text}", types::quote::quote_identifier(&fold(name))));
        }
        Ok(())
    }
}
