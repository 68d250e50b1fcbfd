//! Leaves: tables, VALUES, WITH queries, system catalog tables.

use std::sync::Arc;

use access::{
    paths::{FETCH_COST, Path},
    relation_counts::Counted,
};
use ahash::AHashSet;
use arrow::datatypes::Schema;
use catalog::{ColumnDescriptor, SystemColumn};
use datafusion::physical_plan::{ExecutionPlan, empty::EmptyExec};
use fragment::{ScanColumn, ScanLeaf, ScanSpec};
use optimizer::{
    ir::{Column, Node, Rel, Scan},
    optimize::estimate::{self, table_rows},
    virtual_tables::VirtualScan,
};
use plan::Expr;
use proto::kv::Span;
use sql_error::{SqlError, SqlResult};
use types::Datum;

use super::{Lower, Lowered, Scope, schema_of, single, types_of};
use crate::{
    explain::Note,
    interpreter::RowPlan,
    operators::{Interpreted, OperatorExec, Shared, SharedScan, ValuesRows, VirtualRows, batch_of},
    scan::{ENTRIES, IndexScan, LARGE_ROWS, ShardScan, ShardScanExec, bounds, paths_of},
};

/// Spans that are sent to shards as part of a fragment. The coordinator reads more of them a batch at a time.
pub(crate) const FRAGMENT_SPANS_MAX: usize = 4096;
/// Keys up to which a short-lived plan does without a fragment.
const FETCHED_KEYS_MAX: usize = 128;
/// Rows from which a scan of a whole table uses the columnar cache. So small a part of a larger one would fragment its segments.
const CACHED_TABLE_ROWS_MIN: f64 = 1500.0;
/// A scan for rows to lock or change uses it if at most this share of them passes its filter. More changes would soon outdate its segments.
const CHANGED_SHARE_MAX: f64 = 0.02;
/// Rows that a lookup join takes a table to have at least: what a hundred fetches cost.
const LOOKED_UP_ROWS_MIN: f64 = 100.0 * FETCH_COST;
/// Average width up to which a column is read ahead: numbers, times, UUIDs and short labels.
const NARROW_BYTES_MAX: u32 = 32;

impl Lower<'_> {
    pub(crate) fn unit(&self) -> SqlResult<Lowered> {
        let schema = Arc::new(Schema::empty());
        let rows = Shared::ready(vec![batch_of(&schema, &[], &[Vec::new()])?]);
        let plan: Arc<dyn ExecutionPlan> = Arc::new(OperatorExec::new(SharedScan(Arc::new(rows)), Vec::new(), schema));
        Ok(Lowered { plan, note: self.note(|| Note::titled("Result")) })
    }

    pub(crate) fn empty(&self, columns: &[Column]) -> Lowered {
        let plan = Arc::new(EmptyExec::new(schema_of(columns)));
        let note = self.note(|| Note::titled("Result").detail("One-Time Filter: false"));
        Lowered { plan, note }
    }

    /// A scan of the rows that may satisfy some conditions. The conditions are applied by the caller.
    pub(crate) fn scan(&self, columns: &[Column], scan: &Scan, conditions: &[Expr]) -> SqlResult<Lowered> {
        if let Some(members) = &scan.members {
            return self.members(columns, scan, members, conditions);
        }
        let table = &scan.table;
        // What cannot be computed ahead is left to the rows, and fails if there are any.
        let all = table_rows(table);
        // A table that seems small may have grown. Reading all of it costs far more then than needless lookups do now.
        let scan_cost = if self.is_lookup { all.max(LOOKED_UP_ROWS_MIN) } else { all };
        let cheapest = paths_of(scan, conditions, &[]).cheaper_than(scan_cost, &self.context());
        // What an index on an expression or an inverted one has computed may be costly to compute for each row.
        let is_plain = |path: &Path| {
            path.narrowed > 0
                && table.index(path.index).is_some_and(|index| index.columns.iter().all(|key| key.expression.is_none()))
        };
        let is_slower = |(path, cost): &(Path, f64)| {
            !path.reads_rows() && !scan.with_key && is_plain(path) && self.prefers_scan(cost / FETCH_COST, all)
        };
        let (path, rows) = cheapest.ok().filter(|found| !is_slower(found)).unwrap_or_else(|| (Path::full(table), all));
        if path.spans.is_empty() {
            return Ok(self.empty(columns));
        }
        let is_fetched = self.fetches_keys && path.names_keys && path.spans.len() <= FETCHED_KEYS_MAX;
        if is_fetched || !path.reads_rows() || path.search.is_some() || path.spans.len() > FRAGMENT_SPANS_MAX {
            return self.index_scan(columns, scan, path, ENTRIES);
        }
        self.note_path(scan, &path);
        let passing = || {
            estimate::rows(&Rel::new(Node::Scan(Box::new(scan.clone())), columns.to_vec()).filter(conditions.to_vec()))
        };
        let pays = rows >= (if path.narrowed == 0 { CACHED_TABLE_ROWS_MIN } else { LARGE_ROWS })
            && (!scan.with_key || passing() <= rows * CHANGED_SHARE_MAX);
        let columnar = !path.names_keys && self.statement.columnar.unwrap_or(pays);
        let (columns, counted) = (self.scan_columns(columns, scan)?, path.counted(table));
        let reads_ahead = columnar && rows >= LARGE_ROWS && self.fits_columnar_cache(all);
        let spec = ScanSpec {
            table: table.name.clone(),
            columns,
            with_key: scan.with_key,
            columnar,
            read_ahead: if reads_ahead { narrow_unread_columns(scan)? } else { Vec::new() },
            ..ScanSpec::default()
        };
        let partitions = bounds::partition(&self.statement.queries.client, &path.spans);
        let shards = partitions.len();
        let shard_scan = ShardScan::of_table(partitions, Some(counted), rows);
        let leaf = Arc::new(ScanLeaf::new(Arc::new(spec)));
        let exec = ShardScanExec::new(Arc::clone(self.statement), Arc::new(shard_scan), leaf);
        // EXPLAIN ANALYZE shows what each shard has done.
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(if self.explain { exec } else { exec.combined(table.statistics.is_some()) });
        let note = self.note(|| {
            let mut leaf = Note::titled(format!("Scan on {}", scan_name(scan)));
            leaf.details.extend(bounds::describe(scan, &path));
            let gather = Note::titled("Gather").detail(format!("Shards: {shards}")).metered(&plan);
            gather.with_child(leaf.labelled("Fragment"))
        });
        Ok(Lowered { plan, note })
    }

    /// A scan of all rows in some spans, of which no estimate is known.
    pub(crate) fn scan_of_spans(
        &self,
        columns: &[Column],
        scan: &Scan,
        spans: &[Span],
        counted: Counted,
    ) -> SqlResult<Lowered> {
        let (table, columns) = (scan.table.name.clone(), self.scan_columns(columns, scan)?);
        let leaf = ScanLeaf::new(Arc::new(ScanSpec { table, columns, with_key: scan.with_key, ..ScanSpec::default() }));
        let parts = ShardScan::of_table(bounds::partition(&self.statement.queries.client, spans), Some(counted), 0.0);
        let plan = Arc::new(ShardScanExec::new(Arc::clone(self.statement), Arc::new(parts), Arc::new(leaf)));
        Ok(Lowered { plan, note: Note::default() })
    }

    /// The rows of a row plan, or else those of a vectorized plan for the same relation.
    pub(crate) fn interpreted(&self, fallback: Lowered, rows: &Arc<RowPlan>) -> Lowered {
        let (statement, schema) = (Arc::clone(self.statement), fallback.plan.schema());
        let operator = Interpreted { statement, plan: Arc::clone(rows), fallback: single(fallback.plan) };
        let plan: Arc<dyn ExecutionPlan> = Arc::new(OperatorExec::new(operator, Vec::new(), schema));
        let note = self.note(|| match rows.note(&self.context()) {
            Some(note) => note.metered(&plan).with_child(fallback.note.labelled("Fallback")),
            None => fallback.note,
        });
        Lowered { plan, note }
    }

    /// What is read of each row.
    fn scan_columns(&self, columns: &[Column], scan: &Scan) -> SqlResult<Vec<(String, ScanColumn)>> {
        let column = |(at, column): (&usize, &Column)| {
            let Some(descriptor) = scan.table.columns.get(*at) else {
                let system = SystemColumn::ALL.get(at - scan.table.columns.len());
                let system = system.ok_or_else(|| SqlError::internal("a scan of an unknown column"))?;
                let (id, oid) = (system.number(), system.sql_type().oid);
                let missing = system.missing(scan.table.oid);
                return Ok((column.name.to_string(), ScanColumn { id, oid, missing }));
            };
            Ok((column.name.to_string(), scan_column(descriptor)?))
        };
        scan.positions.iter().zip(columns).map(column).collect()
    }

    /// Rows that the coordinator reads itself, `first` of them in the first batch.
    pub(crate) fn index_scan(&self, columns: &[Column], scan: &Scan, path: Path, first: usize) -> SqlResult<Lowered> {
        self.note_path(scan, &path);
        let covering = path.covering(&scan.table, &scan.positions);
        let note = self.note(|| {
            let indexes = path.search.as_ref().map_or(std::slice::from_ref(&path.index), |search| &search.indexes);
            let name = indexes.first().and_then(|index| scan.table.index(*index)).map_or("", |index| &index.name);
            let mut note = Note::titled(format!("Index Scan using {name} on {}", scan_name(scan)));
            note.details.extend(bounds::describe(scan, &path));
            note.details.extend(path.is_backward().then(|| "Direction: backward".to_owned()));
            note.with_indexes(&scan.table, indexes).index_only(covering.is_some())
        });
        let operator = IndexScan {
            statement: Arc::clone(self.statement),
            counted: path.counted(&scan.table),
            path,
            covering,
            first,
            columns: self.scan_columns(columns, scan)?.into_iter().map(|(_, column)| column).collect(),
            with_key: scan.with_key,
        };
        let plan: Arc<dyn ExecutionPlan> = Arc::new(OperatorExec::new(operator, Vec::new(), schema_of(columns)));
        Ok(Lowered { note: self.note(|| note.metered(&plan)), plan })
    }

    /// Notes what a path may read, for SERIALIZABLE, and counts its scan unless it is only explained.
    fn note_path(&self, scan: &Scan, path: &Path) {
        let view = &self.statement.view;
        if path.reads_rows() && path.search.is_none() {
            path.spans.iter().for_each(|span| view.note_read(span.clone()));
        } else {
            // Which rows the entries name is not known yet.
            view.note_rows(&scan.table);
        }
        if !self.explain {
            path.count_scan(&scan.table, &self.statement.eval);
        }
    }

    pub(crate) fn values(&self, columns: &[Column], rows: &[Vec<Expr>]) -> SqlResult<Lowered> {
        let schema = schema_of(columns);
        let constant = |expr: &Expr| match expr {
            Expr::Constant { value, .. } => Some(value.clone()),
            _ => None,
        };
        let constants: Option<Vec<Vec<Datum>>> = rows.iter().map(|row| row.iter().map(constant).collect()).collect();
        let plan = match constants {
            Some(rows) => {
                let types = types_of(columns);
                let size = self.statement.task().session_config().batch_size();
                let batches = rows.chunks(size).map(|rows| batch_of(&schema, &types, rows));
                let shared = Shared::ready(batches.collect::<SqlResult<_>>()?);
                OperatorExec::new(SharedScan(Arc::new(shared)), Vec::new(), schema)
            }
            None => {
                let none = Schema::empty();
                let exprs = self.exprs(&none);
                let rows = rows.iter().map(|row| exprs.lower_all(row)).collect::<SqlResult<Vec<_>>>()?;
                OperatorExec::new(ValuesRows { rows: Arc::new(rows) }, Vec::new(), schema)
            }
        };
        let plan: Arc<dyn ExecutionPlan> = Arc::new(plan);
        Ok(Lowered { note: self.note(|| Note::titled("Values Scan").metered(&plan)), plan })
    }

    pub(crate) fn shared(&self, columns: &[Column], id: usize, scope: &Scope) -> SqlResult<Lowered> {
        let shared = scope.get(id)?;
        let plan: Arc<dyn ExecutionPlan> =
            Arc::new(OperatorExec::new(SharedScan(Arc::clone(shared)), Vec::new(), schema_of(columns)));
        Ok(Lowered { note: self.note(|| Note::titled("CTE Scan").metered(&plan)), plan })
    }

    /// Rows of the system catalog that may satisfy some conditions. The conditions are applied by the caller.
    pub(crate) fn virtual_table(&self, columns: &[Column], scan: &VirtualScan, conditions: &[Expr]) -> Lowered {
        let operator = VirtualRows {
            statement: Arc::clone(self.statement),
            schema: scan.schema.clone(),
            name: scan.name.clone(),
            wanted: Arc::new(scan.wanted(conditions)),
            types: types_of(columns),
        };
        let plan: Arc<dyn ExecutionPlan> = Arc::new(OperatorExec::new(operator, Vec::new(), schema_of(columns)));
        let note = self.note(|| Note::titled(format!("Catalog Scan on {}.{}", scan.schema, scan.name)).metered(&plan));
        Lowered { plan, note }
    }
}

fn scan_column(column: &ColumnDescriptor) -> SqlResult<ScanColumn> {
    Ok(ScanColumn { id: column.id, oid: column.sql_type.oid, missing: catalog::row::missing_value(column)? })
}

/// The columns that are worth caching along with those of a scan, in the table's order.
fn narrow_unread_columns(scan: &Scan) -> SqlResult<Vec<ScanColumn>> {
    let analyzed = scan.table.statistics.iter().flat_map(|statistics| &statistics.columns);
    let narrow: AHashSet<_> =
        analyzed.filter(|known| (1..=NARROW_BYTES_MAX).contains(&known.width)).map(|known| known.column).collect();
    let columns = scan.table.columns.iter().enumerate();
    let unread = columns.filter(|(at, column)| narrow.contains(&column.id) && !scan.positions.contains(at));
    unread.map(|(_, column)| scan_column(column)).collect()
}

/// `table` or `table alias`.
fn scan_name(scan: &Scan) -> String {
    if *scan.alias == *scan.table.name || scan.alias.is_empty() {
        scan.table.name.clone()
    } else {
        format!("{} {}", scan.table.name, scan.alias)
    }
}
