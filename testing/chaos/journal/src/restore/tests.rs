//! On real files: directories go back to the places that they had.

use std::os::unix::fs::MetadataExt;

use super::*;
use crate::names::{NameRecord, Place};

/// A directory of two others, of which a journal says that they were exchanged and what is in them replaced.
#[test]
fn directories_find_back_with_what_is_in_them() {
    let home = tempfile::tempdir().expect("a directory");
    let (root, journal, aside) = (home.path().join("root"), home.path().join("journal"), home.path().join("aside"));
    for path in [&root, &journal, &aside, &root.join("a"), &root.join("b")] {
        fs::create_dir(path).expect("made");
    }
    fs::write(root.join("a/x"), "in a").expect("written");
    let inode = |path: &str| fs::metadata(root.join(path)).expect("it is there").ino();
    let (top, a, b) = (inode(""), inode("a"), inode("b"));
    let place = |directory: u64, name: &str| -> Place { (directory, name.as_bytes().to_vec()) };
    let mut stream = Vec::new();
    let mut rename = |from: &str, to: &str, inode: u64| {
        fs::rename(root.join(from), root.join(to)).expect("renamed");
        NameRecord::Renamed { from: place(top, from), to: place(top, to), inode, replaced: 0 }.encode(&mut stream);
    };
    rename("a", "c", a);
    rename("b", "a", b);
    rename("c", "b", a);
    fs::write(root.join("a/new"), "new").expect("written");
    NameRecord::Created { place: place(b, "new"), inode: inode("a/new") }.encode(&mut stream);
    NameRecord::Synced { directory: b, upto: stream.len() as u64 }.encode(&mut stream);
    fs::write(journal.join(NAMES), stream).expect("written");

    let restored = restore(&root, &journal, &aside, Loss::Everything).expect("restored");
    assert_eq!(restored, Restored { changes: 0, names: 3 });
    assert_eq!((inode("a"), inode("b")), (a, b));
    assert_eq!(fs::read_to_string(root.join("a/x")).expect("read"), "in a");
    assert_eq!(fs::read_to_string(root.join("b/new")).expect("read"), "new");
    assert!(!journal.join(NAMES).exists(), "the journal is empty");
}
