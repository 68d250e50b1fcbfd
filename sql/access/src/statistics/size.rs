//! The size of a table or an index, from a bounded read of its first entries.
//!
//! If that read reaches the end, the size is exact. Otherwise it is the expected number of rows times the average width of an
//! entry, which assumes one index entry for each row. Old versions and compression do not count.

use catalog::{IndexId, TableDescriptor, key, row::full_size};
use sql_error::SqlResult;

use crate::rows::wire_span;

/// Sizes are multiples of PostgreSQL's block size.
pub const BLOCK_BYTES: u64 = 8192;

/// Entries after which a probe stops: enough for an average width, and cheap enough for a monitor to ask about every table.
const ENTRIES_MAX: u32 = 256;
/// The same bound for wide rows.
const BYTES_MAX: u64 = 256 << 10;
/// Requests of one probe. A hash-sharded table needs one for each slot, however few rows it has.
const REQUESTS_MAX: usize = 16;
/// The width that is assumed when no entry has been seen.
const DEFAULT_WIDTH: u64 = 64;

/// What a bounded read of the committed entries of an index has found. The entries of the primary index are the rows.
#[derive(Clone, Copy, Debug, Default)]
pub struct Probe {
    /// Entries that were read.
    pub entries: u64,
    /// There are no others.
    pub complete: bool,
    bytes: u64,
}

impl Probe {
    /// Reads the first entries.
    #[boxed::future]
    pub async fn read(client: &kv::Client, table: &TableDescriptor, index: IndexId) -> SqlResult<Self> {
        let mut txn = client.begin(kv::TxnOptions { read_only: true, ..kv::TxnOptions::default() });
        let mut spans = key::index_spans(table, index).into_iter();
        let mut rest = spans.next().map(wire_span);
        let mut probe = Self::default();
        for _ in 0..REQUESTS_MAX {
            let Some(span) = rest.take() else { break };
            let (batch, left) = txn.scan_part(span, ENTRIES_MAX).await?;
            for (entry_key, value) in &batch {
                // A row's value repeats the columns of its key.
                let is_row = index == key::PRIMARY_INDEX;
                probe.bytes += if is_row { full_size(value) } else { (entry_key.len() + value.len()) as u64 };
            }
            probe.entries += batch.len() as u64;
            rest = left.or_else(|| spans.next().map(wire_span));
            if probe.entries >= u64::from(ENTRIES_MAX) || probe.bytes >= BYTES_MAX {
                break;
            }
        }
        probe.complete = rest.is_none();
        Ok(probe)
    }

    /// The size of what was read.
    pub fn size(&self) -> u64 {
        whole_blocks(self.bytes)
    }

    /// The size of the index if its table has so many rows.
    pub fn extrapolated_size(&self, table: &TableDescriptor, index: IndexId, rows: u64) -> u64 {
        let larger_sample =
            table.statistics.as_ref().filter(|known| index == key::PRIMARY_INDEX && known.rows > self.entries);
        let (entries, bytes) = larger_sample.map_or((self.entries, self.bytes), |known| (known.rows, known.bytes));
        let scaled = (u128::from(rows) * u128::from(bytes)).checked_div(u128::from(entries));
        let bytes = scaled.map_or(rows.saturating_mul(DEFAULT_WIDTH), |bytes| u64::try_from(bytes).unwrap_or(u64::MAX));
        whole_blocks(bytes.max(self.bytes))
    }
}

/// At least one block: tools read a table by ranges of `ctid` up to its size, and every row is in the first block.
fn whole_blocks(bytes: u64) -> u64 {
    (bytes / BLOCK_BYTES + 1).saturating_mul(BLOCK_BYTES)
}
