//! Timestamps that serve as identifiers. They need not be recent, so a node that is far from the oracle takes them in blocks.

use std::ops::Range;

use parking_lot::Mutex;
use proto::{CatalogVersion, Timestamp};

use crate::{Client, Result, meta_client::TIMESTAMPS_MAX};

/// Taken beyond those that are wanted.
const SPARE: u64 = 4096;

#[derive(Default)]
pub(crate) struct UniqueIds(Mutex<Block>);

#[derive(Default)]
struct Block {
    left: Range<u64>,
    /// A restore may bring rows that another cluster has numbered since the block was taken. It changes the catalog.
    catalog: CatalogVersion,
}

impl UniqueIds {
    /// Timestamps that nobody else gets. Each caller gets its own in ascending order.
    pub(crate) async fn take(&self, client: &Client, count: usize) -> Result<Vec<Timestamp>> {
        let mut ids = Vec::with_capacity(count);
        while ids.len() < count {
            let (wanted, catalog) =
                (((count - ids.len()) as u64).min(TIMESTAMPS_MAX - SPARE), client.catalog_version());
            let taken = match client.meta().try_timestamps(wanted) {
                Some(first) => self.keep_rest(first.0..first.0 + wanted, wanted, catalog),
                None => match self.take_kept(wanted, catalog) {
                    Some(kept) => kept,
                    None => {
                        let first = client.meta().timestamps(wanted + SPARE).await?.0;
                        self.keep_rest(first..first + wanted + SPARE, wanted, catalog)
                    }
                },
            };
            ids.extend(taken.map(Timestamp));
        }
        Ok(ids)
    }

    fn take_kept(&self, wanted: u64, catalog: CatalogVersion) -> Option<Range<u64>> {
        let mut block = self.0.lock();
        let taken = block.left.start..block.left.end.min(block.left.start + wanted);
        block.left.start = taken.end;
        (block.catalog == catalog && !taken.is_empty()).then_some(taken)
    }

    /// Answers the first of some new timestamps. The others replace what is kept, unless that is newer.
    fn keep_rest(&self, new: Range<u64>, wanted: u64, catalog: CatalogVersion) -> Range<u64> {
        let mut block = self.0.lock();
        if block.left.end <= new.start {
            *block = Block { left: new.start + wanted..new.end, catalog };
        }
        new.start..new.start + wanted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_caller_gets_an_id_below_its_last_or_from_before_a_change_of_the_catalog() {
        let (ids, catalog) = (UniqueIds::default(), CatalogVersion(1));
        assert_eq!(ids.keep_rest(200..210, 2, catalog), 200..202);
        assert_eq!(ids.keep_rest(100..110, 2, catalog), 100..102);
        assert_eq!(ids.take_kept(3, catalog), Some(202..205));
        assert_eq!(ids.take_kept(3, CatalogVersion(2)), None);
        assert_eq!(ids.keep_rest(300..301, 1, catalog), 300..301);
        assert_eq!(ids.take_kept(1, catalog), None);
    }
}
