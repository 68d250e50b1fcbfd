//! Windows: the part behind OVER and the WINDOW clause.

use plan::FrameExclusion;
use sql_error::SqlResult;
use sqlparser::{
    ast::{NamedWindowDefinition, NamedWindowExpr, WindowFrame, WindowFrameBound, WindowFrameUnits, WindowSpec},
    tokenizer::Token,
};

use super::{name::Place, notes::note_exclusion};
use crate::cursor::Cursor;

impl Cursor<'_> {
    /// `WINDOW w AS (…), …`, behind the word.
    pub(super) fn named_windows(&mut self) -> SqlResult<Vec<NamedWindowDefinition>> {
        self.list(|cursor| {
            let name = cursor.ident(Place::Column)?;
            cursor.expect("as")?;
            Ok(NamedWindowDefinition(name, NamedWindowExpr::WindowSpec(cursor.window_spec()?)))
        })
    }

    /// `(w PARTITION BY … ORDER BY … ROWS …)`
    pub(super) fn window_spec(&mut self) -> SqlResult<WindowSpec> {
        const CLAUSES: [&str; 4] = ["partition", "range", "rows", "groups"];
        self.expect_token(&Token::LParen)?;
        let window_name = match CLAUSES.iter().any(|clause| self.looking_at(&[clause])) {
            true => None,
            false => self.take_ident(Place::Column)?,
        };
        let partition_by = if self.take_all(&["partition", "by"]) { self.exprs()? } else { Vec::new() };
        let order_by = if self.looking_at(&["order"]) { self.order_by()? } else { Vec::new() };
        let mut spec = WindowSpec { window_name, partition_by, order_by, window_frame: None };
        let units = match () {
            () if self.take("range") => Some(WindowFrameUnits::Range),
            () if self.take("rows") => Some(WindowFrameUnits::Rows),
            () if self.take("groups") => Some(WindowFrameUnits::Groups),
            () => None,
        };
        if let Some(units) = units {
            spec.window_frame = Some(self.frame(units)?);
            if self.take("exclude") {
                let exclusion = self.excluded()?;
                note_exclusion(&mut spec, exclusion);
            }
        }
        self.expect_token(&Token::RParen)?;
        Ok(spec)
    }

    fn frame(&mut self, units: WindowFrameUnits) -> SqlResult<WindowFrame> {
        let between = self.take("between");
        let start_bound = self.frame_bound()?;
        let end_bound = if between {
            self.expect("and")?;
            Some(self.frame_bound()?)
        } else {
            None
        };
        Ok(WindowFrame { units, start_bound, end_bound })
    }

    fn frame_bound(&mut self) -> SqlResult<WindowFrameBound> {
        if self.take_all(&["current", "row"]) {
            return Ok(WindowFrameBound::CurrentRow);
        }
        let unbounded = ["preceding", "following"].iter().any(|side| self.looking_at(&["unbounded", side]));
        let offset = if unbounded {
            self.next();
            None
        } else {
            Some(Box::new(self.expr()?))
        };
        if self.take("preceding") {
            return Ok(WindowFrameBound::Preceding(offset));
        }
        self.expect("following")?;
        Ok(WindowFrameBound::Following(offset))
    }

    fn excluded(&mut self) -> SqlResult<FrameExclusion> {
        Ok(match () {
            () if self.take_all(&["current", "row"]) => FrameExclusion::CurrentRow,
            () if self.take("group") => FrameExclusion::Group,
            () if self.take("ties") => FrameExclusion::Ties,
            () if self.take_all(&["no", "others"]) => FrameExclusion::NoOthers,
            () => return self.error(),
        })
    }
}
