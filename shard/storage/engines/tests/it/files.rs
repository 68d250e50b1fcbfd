//! What engines keep in their files: durable, checked, and exchanged with other engines.

use std::fs;

use sharddb_engines::VolumeEngine;
use storage::{Batch, Cf, Engine, Error, Span, export};

use crate::setups;

const ROWS: u32 = 3000;

fn key(row: u32) -> String {
    format!("{row:08}_version")
}

fn write(engine: &dyn Engine, rows: std::ops::Range<u32>, value: u8) {
    let mut batch = Batch::default();
    rows.for_each(|row| Cf::ALL.into_iter().for_each(|cf| batch.put(cf, key(row), [value; 30])));
    engine.write(&batch).unwrap();
}

#[test]
fn flushed_writes_survive_compactions_and_reopening() {
    for (kind, options) in setups() {
        let folder = tempfile::tempdir().unwrap();
        for life in 0..2 {
            let engine = kind.open(folder.path(), &options).unwrap();
            let before = engine.snapshot();
            for round in 1..=30 {
                write(engine.as_ref(), 0..20, 100 * life + round);
                engine.flush().unwrap();
            }
            for cf in Cf::ALL {
                assert_eq!(before.get(cf, key(7).as_bytes()).unwrap(), (life == 1).then(|| vec![30; 30]), "{kind}");
                assert_eq!(engine.get(cf, key(7).as_bytes()).unwrap(), Some(vec![100 * life + 30; 30]), "{kind}");
            }
        }
    }
}

#[test]
fn a_flipped_bit_is_found_in_every_file_although_its_blocks_are_cached() {
    for (kind, options) in setups() {
        let folder = tempfile::tempdir().unwrap();
        let engine = kind.open(folder.path(), &options).unwrap();
        write(engine.as_ref(), 0..ROWS, 1);
        engine.flush().unwrap();
        assert!((0..ROWS).all(|row| engine.get(Cf::Data, key(row).as_bytes()).unwrap().is_some()));
        for file in engine.files().unwrap() {
            engine.verify(&file).unwrap();
            // A compaction may replace the file that names the manifest meanwhile.
            if file.ends_with("current") {
                continue;
            }
            let whole = fs::read(&file).unwrap();
            for at in [0, whole.len() / 2] {
                let mut damaged = whole.clone();
                damaged[at] ^= 4;
                fs::write(&file, damaged).unwrap();
                let found = engine.verify(&file);
                assert!(matches!(found, Err(Error::Corrupt(_))), "{kind}: {file:?} at {at}: {found:?}");
            }
        }
    }
}

#[test]
fn every_engine_ingests_the_tables_of_every_other() {
    for (from_kind, from_options) in setups() {
        let source = tempfile::tempdir().unwrap();
        let from = from_kind.open(source.path(), &from_options).unwrap();
        write(from.as_ref(), 0..ROWS, 9);
        for (kind, options) in setups() {
            let folder = tempfile::tempdir().unwrap();
            let (to, base) = (kind.open(&folder.path().join("data"), &options).unwrap(), folder.path().join("table"));
            let files =
                export(from.as_ref(), from.snapshot().as_ref(), Cf::Data, &Span::default(), &base, kind.table_format())
                    .unwrap();
            files.iter().for_each(|file| to.encryption().write(file, &from.encryption().read(file).unwrap()).unwrap());
            to.ingest(Cf::Data, &files).unwrap();
            assert_eq!(to.get(Cf::Data, key(ROWS - 1).as_bytes()).unwrap(), Some(vec![9; 30]), "{from_kind} to {kind}");
            to.files().unwrap().iter().for_each(|file| to.verify(file).unwrap());
        }
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_read_that_waits_for_the_disk_leaves_the_runtime_to_other_tasks() {
    // Not in the system's temporary directory, which may be in memory.
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let options = sharddb_engines::EngineOptions { block_cache_bytes: 1, ..Default::default() };
    let engine = sharddb_engines::EngineKind::Rocksdb.open(folder.path(), &options).unwrap();
    write(engine.as_ref(), 0..ROWS, 7);
    engine.flush().unwrap();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();
    let reading = runtime.spawn(async move {
        let other = tokio::spawn(async {});
        (0..100_000).any(|read| {
            for file in engine.files().unwrap() {
                rustix::fs::fadvise(fs::File::open(file).unwrap(), 0, None, rustix::fs::Advice::DontNeed).unwrap();
            }
            assert_eq!(engine.get(Cf::Data, key(read * 997 % ROWS).as_bytes()).unwrap(), Some(vec![7; 30]));
            other.is_finished()
        })
    });
    assert!(runtime.block_on(reading).unwrap() && storage::disk_waits() > 0);
}

#[test]
fn rocksdb_takes_writes_after_a_compaction_has_read_a_damaged_block() {
    let folder = tempfile::tempdir().unwrap();
    let engine = sharddb_engines::RocksEngine::open(folder.path(), &crate::small()).unwrap();
    write(&engine, 0..ROWS, 1);
    engine.flush().unwrap();
    for file in engine.files().unwrap().into_iter().filter(|file| file.extension() == Some("sst".as_ref())) {
        let mut content = fs::read(&file).unwrap();
        content[100] ^= 4;
        fs::write(&file, content).unwrap();
    }
    let before = sharddb_engines::corruptions_met();
    for round in 2..=5 {
        write(&engine, 0..ROWS, round);
        engine.flush().unwrap();
    }
    let has_met_damage = |_| {
        std::thread::sleep(std::time::Duration::from_millis(20));
        sharddb_engines::corruptions_met() > before
    };
    assert!((0..6000).any(has_met_damage));
    write(&engine, 0..20, 6);
    engine.flush().unwrap();
    assert_eq!(engine.get(Cf::Data, key(7).as_bytes()).unwrap(), Some(vec![6; 30]));
}
