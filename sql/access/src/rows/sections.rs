//! A parallel scan in key order: several threads read the next sections of a table while its reader works on the present one.

use std::collections::VecDeque;

use bytes::Bytes;
use kv::{KeyValue, Pacer, Scanner, TxnOptions};
use proto::{ShardId, Timestamp, kv::Span};
use sql_error::{SqlError, SqlResult};
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::JoinHandle,
};

/// Sections that are read at once. Each begins with a seek, which may wait for the disk.
const READS_MAX: usize = 4;
/// Bytes of versions in a section.
const SECTION_BYTES: u64 = 2 << 20;
/// Bytes of rows after which a thread leaves the rest of its section, which is larger than the histogram says.
const READ_BYTES_MAX: usize = 4 << 20;

/// What a process knows of the sizes of its replicas.
pub trait Histograms: Sync {
    /// The first key and about the bytes of each block that begins in ascending spans of a shard; none without a replica.
    fn blocks(&self, shard: ShardId, spans: &[Span]) -> Vec<(Bytes, u64)>;
}

/// Blocks that cover ascending spans. No size is known for the first and the last of a span in each shard.
pub(crate) fn blocks_of(client: &kv::Client, histograms: &dyn Histograms, spans: &[Span]) -> Vec<(Span, Option<u64>)> {
    let mut blocks = Vec::new();
    for (route, whole) in spans.iter().flat_map(|span| client.ranges().routes(span)) {
        let (mut start, mut size) = (whole.start.clone(), None);
        for (next, bytes) in histograms.blocks(route.shard, std::slice::from_ref(&whole)) {
            if next > start {
                blocks.push((Span { start: std::mem::replace(&mut start, next.clone()), end: next }, size));
                size = Some(bytes);
            }
        }
        blocks.push((Span { start, end: whole.end }, None));
    }
    blocks
}

/// Joins adjacent blocks to sections; `None` if they are too few to be worth threads.
pub(super) fn sections_of(blocks: Vec<(Span, Option<u64>)>) -> Option<Vec<Span>> {
    let total: u64 = blocks.iter().filter_map(|(_, size)| *size).sum();
    let (mut sections, mut bytes) = (Vec::<Span>::new(), 0);
    for (block, size) in blocks {
        match sections.last_mut().filter(|last| last.end == block.start && bytes < SECTION_BYTES) {
            Some(last) => last.end = block.end,
            None => {
                sections.push(block);
                bytes = 0;
            }
        }
        bytes += size.unwrap_or(0);
    }
    (total >= 2 * SECTION_BYTES).then_some(sections)
}

/// What a thread has read of a section, and the scan of its rest.
type Read = (Vec<Vec<KeyValue>>, Option<Scanner>);

/// It sees committed rows only, at a snapshot that its owner keeps pinned.
pub(super) struct SectionScan {
    snapshot: Timestamp,
    waiting: std::iter::Enumerate<std::vec::IntoIter<Span>>,
    /// In key order, each with the position of its section.
    running: VecDeque<(usize, JoinHandle<kv::Result<Read>>)>,
    ready: std::vec::IntoIter<Vec<KeyValue>>,
    /// The position of the last batch's section.
    pub(super) section: usize,
}

impl SectionScan {
    pub(super) fn new(snapshot: Timestamp, sections: Vec<Span>) -> Self {
        let (running, ready, section) = Default::default();
        Self { snapshot, waiting: sections.into_iter().enumerate(), running, ready, section }
    }

    pub(super) async fn next(&mut self, client: &kv::Client) -> SqlResult<Option<Vec<KeyValue>>> {
        while self.ready.as_slice().is_empty() {
            // Threads would go on through the reader's pauses.
            let reads_max = if Pacer::is_wanted(client) { 1 } else { READS_MAX };
            for (at, span) in self.waiting.by_ref().take(reads_max.saturating_sub(self.running.len())) {
                self.running.push_back((at, begin_read(client, Scanner::at(self.snapshot, vec![span]))));
            }
            let Some((at, running)) = self.running.pop_front() else { return Ok(None) };
            let (batches, rest) = running.await.map_err(|error| SqlError::internal(error.to_string()))??;
            if let Some(rest) = rest {
                self.running.push_front((at, begin_read(client, rest)));
            }
            (self.ready, self.section) = (batches.into_iter(), at);
        }
        Ok(self.ready.next())
    }
}

fn begin_read(client: &kv::Client, mut scanner: Scanner) -> JoinHandle<kv::Result<Read>> {
    let (reader, runtime) = (client.begin(TxnOptions::default()), Handle::current());
    let reading = async move {
        let (mut batches, mut bytes) = (Vec::new(), 0);
        while bytes < READ_BYTES_MAX {
            let Some(rows) = reader.next_batch(&mut scanner).await? else { return Ok((batches, None)) };
            bytes += rows.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>();
            batches.push(rows);
        }
        Ok((batches, Some(scanner)))
    };
    match runtime.runtime_flavor() {
        // A task would wait for the worker that has spawned it, which the reader keeps busy.
        RuntimeFlavor::MultiThread => tokio::task::spawn_blocking(move || runtime.block_on(reading)),
        _ => tokio::spawn(reading),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sections_cover_their_blocks_and_nothing_between_spans() {
        let span = |start: u8, end: u8| Span { start: vec![start].into(), end: vec![end].into() };
        let blocks = |size| [0, 1, 2, 5, 6].map(|start| (span(start, start + 1), Some(size))).to_vec();
        assert_eq!(sections_of(blocks(SECTION_BYTES / 2)), Some(vec![span(0, 2), span(2, 3), span(5, 7)]));
        assert_eq!(sections_of(blocks(1000)), None);
    }
}
