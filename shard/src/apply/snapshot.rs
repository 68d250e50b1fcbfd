//! A shard's whole state as files: for a replica that is too far behind for the log.
//!
//! `range` holds the descriptor; every other file is a table of the engine, named by what it belongs to. Tables of one column
//! family are ingested together.

use std::{fs, path::Path, sync::atomic::Ordering};

use bytes::Bytes;
use prost::Message;
use proto::{ShardId, kv};
use raft::{Capture, Fatal};
use storage::{Batch, Cf, Span, export};

use super::{
    machine::{Shared, fatal},
    merge::absorb,
    range::{read_fences, read_swept, reload},
};
use crate::local;

/// The file of the descriptor.
const RANGE: &str = "range";

/// Every entry of the shard: what its tables are called, their column family and span.
fn spans(shared: &Shared) -> [(&'static str, Cf, Span); 6] {
    let range = shared.span();
    let swept = local::swept(shared.shard);
    let after_swept = [&swept[..], &[0]].concat();
    [
        ("records", Cf::Local, local::records(&range)),
        ("kept", Cf::Local, local::kept_in(&range)),
        ("data", Cf::Data, range.clone()),
        ("intents", Cf::Intents, range),
        ("fences", Cf::Local, local::fences(shared.shard)),
        ("swept", Cf::Local, Span::new(swept, after_swept)),
    ]
}

/// Takes hold of the state of this moment.
pub(super) fn capture(shared: &Shared) -> Capture {
    let (engine, snapshot) = (shared.engine.clone(), shared.engine.snapshot());
    let (range, spans) = (shared.range.read().encode_to_vec(), spans(shared));
    Box::new(move |directory, format| {
        engine.encryption().write(&directory.join(RANGE), &range).map_err(|error| Fatal::files(&error))?;
        for (name, cf, span) in spans {
            export(engine.as_ref(), snapshot.as_ref(), cf, &span, &directory.join(name), format).map_err(fatal)?;
        }
        Ok(())
    })
}

fn read_range(shared: &Shared, directory: &Path) -> Result<kv::Range, Fatal> {
    let range = shared.engine.encryption().read(&directory.join(RANGE)).map_err(|error| Fatal::files(&error))?;
    kv::Range::decode(&range[..]).map_err(|_| Fatal::damaged("a snapshot's descriptor is damaged"))
}

/// Whether a capture has only keys that no other replica of this node can have. A leader that has just restarted may capture an
/// older range than a new replica was made for.
pub(super) fn fits(shared: &Shared, directory: &Path) -> Result<bool, Fatal> {
    let (captured, own) = (read_range(shared, directory)?, shared.range.read().clone());
    Ok(captured.epoch >= own.epoch && (captured.merged_epoch <= own.epoch || own.merge.is_some()))
}

/// Replaces the state by that of a capture. May be repeated at any point.
pub(super) fn restore(shared: &Shared, directory: &Path, position: Bytes) -> Result<(), Fatal> {
    let (range, own) = (read_range(shared, directory)?, shared.range.read().clone());
    // No merge commits without this replica's confirmation, so it has missed at most the one that it knows as pending.
    let missed = own.merge.filter(|_| range.merged_epoch > own.epoch);
    if let Some(right) = missed.and_then(|merge| shared.neighbours.state(ShardId(merge.right))) {
        absorb(shared, &right, own)?;
    }
    clear(shared)?;
    shared.set_range(range.clone())?;
    clear(shared)?;
    for (name, cf, _) in spans(shared) {
        let tables = tables(directory, name).map_err(|error| Fatal::files(&error))?;
        shared.engine.ingest(cf, &tables).map_err(fatal)?;
    }
    let mut batch = Batch::default();
    batch.put(Cf::Local, local::descriptor(shared.shard), range.encode_to_vec());
    batch.put(Cf::Local, local::position(shared.shard), position);
    shared.engine.write(&batch).map_err(fatal)?;
    reload(shared, &shared.span())?;
    shared.histogram.reset(shared.guess_histogram());
    *shared.fences.write() = read_fences(shared.engine.as_ref(), shared.shard)?;
    shared.swept_ms.store(read_swept(shared.engine.as_ref(), shared.shard)?, Ordering::SeqCst);
    Ok(())
}

/// Removes every entry of the shard. A new replica has none, and is spared deletions that the engine would have to write
/// to disk before it takes tables in.
fn clear(shared: &Shared) -> Result<(), Fatal> {
    let mut batch = Batch::default();
    for (_, cf, span) in spans(shared) {
        if shared.engine.cursor(cf, &span).and_then(|mut cursor| cursor.first()).map_err(fatal)? {
            batch.delete_range(cf, span);
        }
    }
    if batch.is_empty() { Ok(()) } else { shared.engine.write(&batch).map_err(fatal) }
}

/// The tables of one part, in order.
fn tables(directory: &Path, part: &str) -> std::io::Result<Vec<std::path::PathBuf>> {
    let mut tables = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let named = path.file_stem().is_some_and(|stem| stem == part);
        let numbered = path.extension().is_some_and(|number| number.len() == 4);
        if named && numbered {
            tables.push(path);
        }
    }
    tables.sort();
    Ok(tables)
}
