//! Every engine passes the conformance suite; those with files keep what was flushed.

mod files;
mod model;
mod newest;

use std::sync::Arc;

use encryption::{KeyFile, Keyring};
use sharddb_engines::{EngineKind, EngineOptions, FjallEngine, ImageEngine, RocksEngine};
use storage::{Batch, Cf, Engine, FaultyEngine, MemoryEngine, Span, TableFormat, conformance};

fn small() -> EngineOptions {
    EngineOptions {
        block_cache_bytes: 1 << 20,
        newest_bytes: 1 << 20,
        memtable_bytes: 1 << 20,
        background_jobs: 1,
        ..EngineOptions::default()
    }
}

#[test]
fn memory_conforms() {
    conformance::run(MemoryEngine::default);
}

#[test]
fn a_faulty_engine_without_faults_conforms() {
    conformance::run(|| FaultyEngine::new(Arc::new(MemoryEngine::default())));
}

fn encrypted() -> EngineOptions {
    let masters = KeyFile::parse(&KeyFile::new_line()).expect("a key");
    let keyring = Keyring::open(&Keyring::generate(&masters), &masters).expect("its own key");
    EngineOptions { encryption: keyring.into(), ..small() }
}

/// Every way in which a volume may keep its files.
fn setups() -> [(EngineKind, EngineOptions); 5] {
    use EngineKind::{Fjall, Memory, Rocksdb};
    [(Rocksdb, small()), (Rocksdb, encrypted()), (Fjall, small()), (Memory, small()), (Memory, encrypted())]
}

fn conforms<E: Engine>(open: fn(&std::path::Path, &EngineOptions) -> storage::Result<E>, options: &EngineOptions) {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let count = std::cell::Cell::new(0);
    conformance::run(|| {
        count.set(count.get() + 1);
        open(&folder.path().join(count.get().to_string()), options).expect("opens")
    });
}

#[test]
fn rocks_conforms() {
    conforms(RocksEngine::open, &small());
    conforms(RocksEngine::open, &encrypted());
}

#[test]
fn fjall_conforms() {
    conforms(FjallEngine::open, &small());
}

#[test]
fn memory_with_an_image_conforms() {
    conforms(ImageEngine::open, &encrypted());
}

#[test]
fn a_directory_is_open_once() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let _first = RocksEngine::open(folder.path(), &small()).expect("opens");
    assert!(RocksEngine::open(folder.path(), &small()).is_err());
}

#[test]
fn a_checkpoint_holds_what_was_written_and_nothing_later() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let engine = RocksEngine::open(&folder.path().join("engine"), &small()).expect("opens");
    let write = |value: &[u8]| {
        let mut batch = Batch::default();
        Cf::ALL.into_iter().for_each(|cf| batch.put(cf, *b"key________", value));
        engine.write(&batch).expect("a write succeeds");
    };
    write(b"1");
    let copy = folder.path().join("copy");
    engine.checkpoint(&copy).expect("a checkpoint is made");
    write(b"2");
    assert!(engine.checkpoint(&copy).is_err(), "the directory exists");
    let copy = RocksEngine::open(&copy, &small()).expect("the copy opens");
    for cf in Cf::ALL {
        assert_eq!(copy.get(cf, b"key________").expect("reads"), Some(b"1".to_vec()));
        assert_eq!(engine.get(cf, b"key________").expect("reads"), Some(b"2".to_vec()));
    }
    let memory = MemoryEngine::default().checkpoint(&folder.path().join("none"));
    assert_eq!(memory.expect_err("nothing to copy").sqlstate(), "0A000");
}

#[test]
fn readers_outlive_the_engine_handle() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let engine = RocksEngine::open(folder.path(), &small()).expect("opens");
    let mut batch = Batch::default();
    batch.put(Cf::Local, *b"key", *b"value");
    engine.write(&batch).expect("a write succeeds");
    let snapshot = engine.snapshot();
    drop(engine);
    let mut cursor = snapshot.cursor(Cf::Local, &Span::default()).expect("a cursor opens");
    drop(snapshot);
    assert!(cursor.first().expect("moves"));
    assert_eq!(cursor.value(), b"value");
}

/// Replicas are filled from files while others write and flush.
#[test]
fn tables_are_taken_in_beside_writes_and_flushes() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let engine = RocksEngine::open(&folder.path().join("data"), &small()).expect("opens");
    let writing = std::sync::atomic::AtomicBool::new(true);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for count in 0_u64.. {
                if !writing.load(std::sync::atomic::Ordering::SeqCst) {
                    return;
                }
                let mut batch = Batch::default();
                batch.put(Cf::Data, [&b"z"[..], &count.to_be_bytes()].concat(), vec![0; 1000]);
                engine.write(&batch).expect("a write succeeds");
                if count.is_multiple_of(50) {
                    engine.flush().expect("a flush succeeds");
                }
            }
        });
        let takers: Vec<_> = ["a", "b"].map(|name| scope.spawn(|| take_in(&engine, folder.path(), name))).into();
        let taken: Vec<bool> = takers.into_iter().map(|taker| taker.join().is_ok()).collect();
        writing.store(false, std::sync::atomic::Ordering::SeqCst);
        assert_eq!(taken, [true, true]);
    });
}

/// Replaces a span by what it holds, again and again. That is too much to be copied entry by entry.
fn take_in(engine: &RocksEngine, folder: &std::path::Path, name: &str) {
    let span = Span::new(name, format!("{name}~"));
    let key = format!("{name}00000001");
    for count in 0..50 {
        let mut batch = Batch::default();
        batch.put(Cf::Data, key.as_bytes(), vec![count; 100_000]);
        engine.write(&batch).expect("a write succeeds");
        let base = folder.join(format!("{name}{count}"));
        let files = storage::export(engine, engine.snapshot().as_ref(), Cf::Data, &span, &base, TableFormat::Native);
        let mut batch = Batch::default();
        batch.delete_range(Cf::Data, span.clone());
        engine.write(&batch).expect("a write succeeds");
        engine.ingest(Cf::Data, &files.expect("a span is exported")).expect("tables are taken in");
        let found = engine.get(Cf::Data, key.as_bytes()).expect("reads");
        assert_eq!(found, Some(vec![count; 100_000]));
    }
}
