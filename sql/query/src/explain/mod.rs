//! EXPLAIN: the plan as an indented tree in PostgreSQL's style.
//!
//! Physical planning leaves a note for each operator; operators inside a fragment hang below their scan. ANALYZE adds what the
//! physical operators have counted.

mod deparse;
mod hidden;
mod json;
mod kind;
mod path;
mod written;

use std::{sync::Arc, time::Duration};

use datafusion::physical_plan::{ExecutionPlan, metrics::MetricsSet};
use optimizer::ir::Column;

pub(crate) use self::{
    deparse::{deparse, deparse_aggregate, deparse_all, deparse_keys, output_column, qualified_columns},
    hidden::folds_hidden_values,
};
pub use self::{
    path::{index_note, path_note, point_note},
    written::{xml, yaml},
};
use crate::scan::ShardScanExec;

/// What EXPLAIN shows beside the plan.
#[derive(Clone, Copy, Debug, Default)]
pub struct Showing {
    /// Runs the query and shows what the operators have counted.
    pub analyze: bool,
    /// Shows each fragment, and the columns of each operator.
    pub verbose: bool,
    /// Shows what the optimizer expects.
    pub costs: bool,
    /// Leaves out how long operators took.
    pub without_times: bool,
}

/// A plan with what is said about the whole of it.
pub struct Explained {
    pub note: Note,
    /// Names and values that stand below the plan.
    pub figures: Vec<(&'static str, Figure)>,
}

/// A figure about a whole statement.
#[derive(Clone, Copy, Debug)]
pub enum Figure {
    Count(u64),
    Time(Duration),
}

impl Figure {
    /// What stands below the plan of a query that has run.
    pub(crate) fn of_run(
        (rows, bytes): (u64, u64),
        planning: Duration,
        execution: Duration,
    ) -> Vec<(&'static str, Self)> {
        vec![
            ("Rows from Shards", Self::Count(rows)),
            ("Bytes from Shards", Self::Count(bytes)),
            ("Planning Time", Self::Time(planning)),
            ("Execution Time", Self::Time(execution)),
        ]
    }

    pub(crate) fn milliseconds(time: Duration) -> f64 {
        time.as_secs_f64() * 1000.0
    }
}

impl Explained {
    /// As lines of text.
    pub fn lines(&self, showing: Showing) -> Vec<String> {
        let mut lines = self.note.render(showing);
        lines.extend(self.figures.iter().map(|(name, figure)| match figure {
            Figure::Count(count) => format!("{name}: {count}"),
            Figure::Time(time) => format!("{name}: {:.3} ms", Figure::milliseconds(*time)),
        }));
        lines
    }
}

/// One operator of a plan with its details.
#[derive(Clone, Debug, Default)]
pub struct Note {
    /// What the operator is.
    pub(crate) title: String,
    /// Lines below it.
    pub(crate) details: Vec<String>,
    /// The columns of its rows. One that is passed on has the same name as below.
    pub(crate) output: Vec<Column>,
    /// Said before the operator: InitPlan, SubPlan, CTE, Fragment.
    pub label: Option<&'static str>,
    /// Where rows and time are counted.
    pub plan: Option<Arc<dyn ExecutionPlan>>,
    /// Rows and time of an operator of the row interpreter.
    pub(crate) actual: Option<(usize, Duration)>,
    pub children: Vec<Note>,
    /// The children are scans of the tables behind a parent.
    pub(crate) gathers_scans: bool,
    /// Rows that are expected, and bytes of each.
    pub expected: Option<(f64, usize)>,
}

/// What it costs to handle a row, in the unit of PostgreSQL's costs. Estimates compare plans; only the optimizer's own do.
const ROW_COST: f64 = 0.01;

impl Note {
    pub fn titled(title: impl Into<String>) -> Self {
        Self { title: title.into(), ..Self::default() }
    }

    #[must_use]
    pub fn detail(mut self, line: impl Into<String>) -> Self {
        self.details.push(line.into());
        self
    }

    #[must_use]
    pub(crate) fn labelled(mut self, label: &'static str) -> Self {
        self.label = Some(label);
        self
    }

    #[must_use]
    pub fn with_child(mut self, child: Note) -> Self {
        self.children.push(child);
        self
    }

    /// An operator above this one that has the same columns.
    #[must_use]
    pub(crate) fn passed_through(self, title: &str) -> Self {
        Self { output: self.output.clone(), ..Self::titled(title) }.with_child(self)
    }

    /// Whether it stands for one row without columns, as in a SELECT without FROM.
    pub(crate) fn is_unit(&self) -> bool {
        self.title == "Result" && self.details.is_empty() && self.expected.is_some_and(|(_, width)| width == 0)
    }

    /// Counts are those of this operator.
    #[must_use]
    pub(crate) fn metered(mut self, plan: &Arc<dyn ExecutionPlan>) -> Self {
        self.plan = Some(Arc::clone(plan));
        self
    }

    /// Changes the topmost operator of a scan's fragment; of several scans that are read as one, of each of them.
    #[must_use]
    pub(crate) fn in_fragment(mut self, change: &dyn Fn(Note) -> Note) -> Self {
        if self.gathers_scans {
            self.children = self.children.into_iter().map(|scan| scan.in_fragment(change)).collect();
        } else if let Some(fragment) = self.children.pop() {
            self.children.push(change(fragment));
        }
        self
    }

    /// The topmost operator of a scan's fragment alone.
    #[must_use]
    pub(crate) fn into_fragment(mut self) -> Self {
        let fragment = self.children.pop().unwrap_or_default();
        Self { label: None, ..fragment }
    }

    /// A scan whose rows go to other fragments, and are not counted here.
    #[must_use]
    pub(crate) fn into_exchange(self, title: &str) -> Self {
        Self { title: title.to_owned(), details: self.all_details().collect(), plan: None, ..self }
    }

    /// Puts an operator above the others of a scan's fragment. All runs of it together give at most so many rows.
    #[must_use]
    pub(crate) fn wrap_fragment(self, operator: Note, rows_max: f64) -> Self {
        let (rows, width) = self.expectation();
        let whole = (!self.gathers_scans).then_some((rows, width));
        let wrapped = self.in_fragment(&|mut inner| {
            let (label, expected) = (inner.label.take(), whole.map(|_| (rows.min(rows_max), width)));
            inner.expected = whole.or(inner.expected);
            Note { label, expected, ..operator.clone().with_child(inner) }
        });
        wrapped.expecting(rows.min(rows_max), width)
    }

    /// The rows that are expected of this operator.
    #[must_use]
    pub(crate) fn expecting(mut self, rows: f64, width: usize) -> Self {
        self.expected = Some((rows, width));
        self
    }

    /// Rows that are expected: those of what is below where nothing else is known.
    fn expectation(&self) -> (f64, usize) {
        self.expected.or_else(|| self.children.first().map(Self::expectation)).unwrap_or((1.0, 0))
    }

    /// The cost of this operator with all below it.
    fn cost(&self) -> f64 {
        self.expectation().0.max(1.0) * ROW_COST + self.children.iter().map(Self::cost).sum::<f64>()
    }

    /// The tree as text.
    pub(crate) fn render(&self, showing: Showing) -> Vec<String> {
        let mut lines = Vec::new();
        self.write(0, showing, &mut lines);
        lines
    }

    /// `indent` is that of the arrow; the root has none.
    fn write(&self, indent: usize, showing: Showing, lines: &mut Vec<String>) {
        let mut indent = indent;
        if let Some(label) = self.label {
            lines.push(format!("{:indent$}{label}", ""));
            indent += 2;
        }
        let root = lines.is_empty();
        let mut counts = String::new();
        if showing.costs {
            let (rows, width) = self.expectation();
            counts = format!("  (cost=0.00..{:.2} rows={:.0} width={width})", self.cost(), rows.max(1.0));
        }
        if showing.analyze {
            counts += &self.counts(showing);
        }
        let arrow = if root { "" } else { "->  " };
        lines.push(format!("{:indent$}{arrow}{}{counts}", "", self.title));
        let below = if root { 2 } else { indent + 6 };
        if showing.verbose && !self.output.is_empty() {
            lines.push(format!("{:below$}Output: {}", "", self.output_names().join(", ")));
        }
        lines.extend(self.all_details().map(|detail| format!("{:below$}{detail}", "")));
        if showing.analyze && showing.verbose {
            lines.extend(self.fragments().iter().map(|fragment| format!("{:below$}{fragment}", "")));
        }
        self.children.iter().for_each(|child| child.write(below, showing, lines));
    }

    fn output_names(&self) -> Vec<&str> {
        self.output.iter().map(|column| &*column.name).collect()
    }

    fn all_details(&self) -> impl Iterator<Item = String> {
        self.details.iter().cloned().chain(self.scan().into_iter().flat_map(ShardScanExec::details))
    }

    /// What the operator's fragments have cost, if it is a scan.
    fn fragments(&self) -> Vec<String> {
        self.scan().map(|scan| scan.figures().lines()).unwrap_or_default()
    }

    fn scan(&self) -> Option<&ShardScanExec> {
        self.plan.as_ref()?.downcast_ref()
    }

    /// Milliseconds and rows that were counted.
    fn counted(&self, showing: Showing) -> (Option<f64>, Option<usize>) {
        if let Some((rows, time)) = self.actual {
            return ((!showing.without_times).then(|| Figure::milliseconds(time)), Some(rows));
        }
        let Some(metrics) = self.plan.as_ref().and_then(counted) else { return (None, None) };
        let time = metrics.elapsed_compute().filter(|_| !showing.without_times);
        (time.map(|nanos| nanos as f64 / 1e6), metrics.output_rows())
    }

    fn counts(&self, showing: Showing) -> String {
        match self.counted(showing) {
            (Some(time), Some(rows)) => format!(" (actual time={time:.3} rows={rows} loops=1)"),
            (None, Some(rows)) => format!(" (actual rows={rows} loops=1)"),
            _ => String::new(),
        }
    }
}

/// Counts of a plan, or of its only input where it counts nothing itself.
fn counted(plan: &Arc<dyn ExecutionPlan>) -> Option<MetricsSet> {
    match plan.metrics() {
        Some(metrics) if metrics.output_rows().is_some() => Some(metrics),
        _ => match plan.children()[..] {
            [input] => counted(input),
            _ => None,
        },
    }
}
