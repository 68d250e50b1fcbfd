//! Which of some deleted rows have no children, found with shared requests instead of a scan for each.
//!
//! The rows are locked, so nobody else adds a child. One that this transaction adds later is checked for its parent then.

use access::{
    relation_counts::Counted,
    rows::{ForeignKey, wire_span, yield_point},
};
use catalog::{Deferrable, key};
use functions::RelationUse;
use sql_error::SqlResult;

use crate::{Dml, references::child_spans, target::TargetRow};

/// Spans that are probed together.
const SPANS_MAX: usize = 1024;

impl Dml<'_> {
    /// For each row, whether it is known to have no children. A deferrable key keeps its checks, which stay pending until commit.
    pub(crate) async fn childless(&mut self, foreign: &ForeignKey, rows: &[TargetRow]) -> SqlResult<Vec<bool>> {
        let mut childless = vec![false; rows.len()];
        if rows.len() < 2 || foreign.deferrable != Deferrable::No {
            return Ok(childless);
        }
        let whole = key::index_spans(&foreign.child, key::PRIMARY_INDEX);
        let (reader, _pin) = self.txn.newest_reader().await?;
        let mut next = 0;
        while next < rows.len() {
            yield_point().await?;
            let (mut scans, mut probes) = (Vec::new(), Vec::new());
            while next < rows.len() && scans.len() < SPANS_MAX {
                if let Some(values) = foreign.child_values(&rows[next].1, self.eval) {
                    let (index, spans) = child_spans(foreign, &values)?;
                    if spans == whole {
                        return Ok(childless);
                    }
                    probes.push((next, index, spans.len()));
                    let first = kv::ScanOptions { reverse: false, batch_rows: 1 };
                    scans.extend(spans.into_iter().map(|span| (wire_span(span), first)));
                }
                next += 1;
            }
            let answers = reader.scan_each(&scans).await?;
            let mut rest = answers.as_slice();
            for (row, index, spans) in probes {
                let own;
                (own, rest) = rest.split_at(spans);
                childless[row] = own.iter().all(|(entries, rest)| entries.is_empty() && rest.is_none());
                Counted::index(&foreign.child, index).add(self.eval, RelationUse::Scans, usize::from(childless[row]));
            }
        }
        Ok(childless)
    }
}
