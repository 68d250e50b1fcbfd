//! Tables of the system catalog in a row plan. The rows that any frame may need are made at once.

use std::collections::BTreeSet;

use access::eval;
use optimizer::{
    expr::columns_of,
    virtual_tables::{VirtualScan, Wanted},
};
use plan::Expr;
use sql_error::SqlError;
use types::compare::compare;

use super::{
    budget::{Attempt, Stop},
    filter::Filter,
    frames::{Frame, Rows},
    run::Run,
};

#[derive(Debug)]
pub(super) struct CatalogRead {
    pub(super) scan: VirtualScan,
    filter: Filter,
    /// Its conditions on columns by which rows are found. They are evaluated for every frame.
    narrowing: Vec<Expr>,
}

impl CatalogRead {
    pub(super) fn new(scan: VirtualScan, conditions: Vec<Expr>) -> Self {
        let narrowing = conditions.iter().filter(|condition| scan.may_narrow(condition)).cloned().collect();
        Self { scan, filter: Filter::new(conditions), narrowing }
    }

    /// Estimated rows for one frame.
    pub(super) fn rows(&self) -> f64 {
        let by_key = |condition: &Expr| {
            let names_values = match condition {
                Expr::Call { function, .. } => matches!(function.operator, Some("=" | "~")),
                other => matches!(other, Expr::InList { negated: false, .. } | Expr::Quantified { all: false, .. }),
            };
            let columns = Some(columns_of(condition)).filter(|columns| names_values && columns.len() == 1)?;
            self.scan.rows_of_value(*columns.first()?)
        };
        let by_keys = self.filter.conditions.iter().filter_map(by_key);
        by_keys.reduce(f64::min).unwrap_or(self.scan.extent.rows * self.filter.selectivity())
    }

    /// What one frame needs.
    fn wanted(&self, context: &eval::Context<'_>) -> Wanted {
        // What fails here fails in the filter, if a row gets that far.
        let known = |expr: &Expr| plan::constants::is_constant(expr).then(|| context.value(expr, &[]).ok())?;
        let (mut wanted, mut seen) = (self.scan.wanted_with(&self.narrowing, &known), BTreeSet::new());
        // Frames are united by column, so each column keeps only its narrowest condition.
        wanted.found_by.retain(|(position, _)| seen.insert(*position));
        wanted
    }

    /// What all of some frames need, and about how many rows that makes.
    fn united(&self, mut each: impl Iterator<Item = Wanted>) -> (Wanted, f64) {
        let mut all = each.next().unwrap_or_default();
        for Wanted { mut found_by, .. } in each {
            all.found_by.retain_mut(|(position, values)| {
                let more = found_by.iter_mut().find(|(other, _)| other == position);
                more.map(|(_, more)| values.append(more)).is_some()
            });
        }
        for (_, values) in &mut all.found_by {
            values.retain(|value| !value.is_null());
            values.sort_by(compare);
            values.dedup_by(|a, b| compare(a, b).is_eq());
        }
        let extent = &self.scan.extent;
        let rows = |position: usize, values: usize| {
            extent.keys.iter().find(|(key, _)| *key == position).map_or(extent.rows, |(_, each)| each * values as f64)
        };
        all.found_by.sort_by(|a, b| rows(a.0, a.1.len()).total_cmp(&rows(b.0, b.1.len())));
        let made = all.found_by.first().map_or(extent.rows, |(position, values)| rows(*position, values.len()));
        (all, made.min(extent.rows))
    }
}

impl Run<'_> {
    pub(super) async fn catalog(self, read: &CatalogRead, frames: &[Frame]) -> Attempt<Vec<Rows>> {
        let virtuals = self.virtuals.ok_or_else(|| SqlError::internal("the system catalog is missing"))?;
        let (wanted, made) = read.united(frames.iter().map(|frame| read.wanted(&self.context(frame))));
        if made > self.budget.left() as f64 {
            return Err(Stop::TooMany);
        }
        let rows = virtuals.rows(&read.scan.schema, &read.scan.name, &wanted).await?;
        self.budget.spend(rows.len())?;
        self.select(&read.filter, frames, (vec![Rows::all(rows)], &vec![0; frames.len()]))
    }
}
