//! A log that falls short of its recorded extent does not open, and one that has only crashed does.

use std::{
    io,
    sync::{Arc, Barrier, Mutex},
};

use bytes::Bytes;
use disk::Disk;
use sharddb_raft::log::{Execution, Extent, ExtentStore, Files, LogError, LogOptions, SharedLog};

use crate::recovery::{GROUP, OTHER, append, wait};

/// The last record, and the last that was synced.
#[derive(Default)]
struct Store(Mutex<(Extent, Extent)>);

impl Store {
    fn after(&self, power_failure: bool) -> Arc<Self> {
        let (last, synced) = *self.0.lock().expect("nobody has panicked");
        let extent = if power_failure { synced } else { last };
        Arc::new(Self(Mutex::new((extent, extent))))
    }
}

impl ExtentStore for Store {
    fn extent(&self) -> Extent {
        self.0.lock().expect("nobody has panicked").0
    }

    fn record(&self, extent: Extent, sync: bool) -> io::Result<()> {
        let mut records = self.0.lock().expect("nobody has panicked");
        *records = (extent, if sync { extent } else { records.1 });
        Ok(())
    }

    fn outdate(&self) -> io::Result<()> {
        panic!("no other node knows this log");
    }
}

fn open(disk: &Disk, store: &Arc<Store>) -> Result<SharedLog, LogError> {
    let options = LogOptions { segment_bytes: 400, segments_max: 100 };
    SharedLog::open_recorded(disk.files(), options, Execution::Thread, Arc::clone(store) as _)
}

/// Several segments, after some were deleted. The oldest has the only entry of a group, so nothing else shows that it is gone.
fn written() -> (Disk, Arc<Store>) {
    let (disk, store) = (Disk::default(), Arc::default());
    let log = open(&disk, &store).expect("a new log");
    for index in 1..=40 {
        append(&log, GROUP, index, "entry").expect("appended");
        if index == 20 {
            append(&log, OTHER, 1, "the only one").expect("appended");
        }
    }
    wait(|done| log.purge(GROUP, 38, Bytes::from_static(b"id"), done));
    drop(log);
    assert!(store.extent().first_segment > 1 && disk.names().len() > 2, "{:?}", disk.names());
    (disk, store)
}

#[test]
fn a_crash_loses_nothing_that_is_on_record() {
    let (disk, store) = written();
    for power_failure in [false, true] {
        open(&disk.copy().crashed(), &store.after(power_failure)).expect("it is whole");
    }
}

#[test]
fn whichever_segments_are_lost_the_log_does_not_open() {
    let (disk, store) = written();
    let mut names = disk.names();
    names.sort();
    for lost in names.chunks(1).chain([&names[..]]) {
        let (disk, store) = (disk.copy(), store.after(true));
        lost.iter().for_each(|name| Files::remove(&disk, name).expect("it is there"));
        for attempt in 0..2 {
            assert_eq!(open(&disk, &store).err().map(|error| error.sqlstate()), Some("XX001"), "{lost:?}, {attempt}");
        }
    }
}

#[test]
fn a_log_that_is_cut_short_does_not_open() {
    let (disk, store) = (Disk::default(), Arc::default());
    append(&open(&disk, &store).expect("a new log"), GROUP, 1, "entry").expect("appended");
    let last = disk.names().into_iter().max().expect("a segment");
    disk.damage(&last, |bytes| bytes.truncate(40));
    assert!(matches!(open(&disk, &store), Err(LogError::Lost(_))));
}

/// Stops the writer between two waits at the barrier, while it records that the first segment is gone.
struct SlowStore(Store, Barrier);

impl ExtentStore for SlowStore {
    fn extent(&self) -> Extent {
        self.0.extent()
    }

    fn record(&self, extent: Extent, sync: bool) -> io::Result<()> {
        if (self.extent().first_segment, extent.first_segment) == (1, 2) {
            self.1.wait();
            self.1.wait();
        }
        self.0.record(extent, sync)
    }

    fn outdate(&self) -> io::Result<()> {
        self.0.outdate()
    }
}

#[test]
fn entries_are_read_while_a_segment_is_being_deleted() {
    let (disk, store) = (Disk::default(), Arc::new(SlowStore(Store::default(), Barrier::new(2))));
    let options = LogOptions { segment_bytes: 400, segments_max: 100 };
    let log = SharedLog::open_recorded(disk.files(), options, Execution::Thread, Arc::clone(&store) as _);
    let log = log.expect("a new log");
    for index in 1..=40 {
        append(&log, GROUP, index, "entry").expect("appended");
    }
    let read = std::thread::scope(|scope| {
        scope.spawn(|| wait(|done| log.purge(GROUP, 38, Bytes::from_static(b"id"), done)));
        store.1.wait();
        let read = log.read(GROUP, 39, 41);
        store.1.wait();
        read
    });
    assert_eq!(read.expect("they are there").len(), 2);
}
