//! Against a plain copy of the names: which of them are there after a power cut.

use proptest::{collection::vec, prelude::*};

use super::*;

/// A step of a made-up program over a few directories and names.
#[derive(Clone, Debug)]
enum Step {
    Create(Place),
    Remove(Place),
    Rename(Place, Place),
    Sync(u64),
}

fn place() -> impl Strategy<Value = Place> {
    (1..4u64, 0..4u8).prop_map(|(directory, name)| (directory, vec![b'a' + name]))
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        4 => place().prop_map(Step::Create),
        3 => place().prop_map(Step::Remove),
        3 => (place(), place()).prop_map(|(from, to)| Step::Rename(from, to)),
        2 => (1..4u64).prop_map(Step::Sync),
    ];
    vec(step, 0..30)
}

/// Does the step if it can be done; answers its record.
fn done(names: &mut Names, step: &Step, inode: u64, position: u64) -> Option<NameRecord> {
    Some(match step {
        Step::Create(place) if !names.contains_key(place) => {
            names.insert(place.clone(), inode);
            NameRecord::Created { place: place.clone(), inode }
        }
        Step::Remove(place) => NameRecord::Removed { place: place.clone(), inode: names.remove(place)? },
        Step::Rename(from, to) if from != to => {
            let inode = names.remove(from)?;
            let replaced = names.insert(to.clone(), inode).unwrap_or(0);
            NameRecord::Renamed { from: from.clone(), to: to.clone(), inode, replaced }
        }
        Step::Sync(directory) => NameRecord::Synced { directory: *directory, upto: position },
        _ => return None,
    })
}

proptest! {
    /// The model keeps the names of a disk itself: at a sync it takes the changes of the directory over, in order.
    #[test]
    fn what_is_left_is_what_was_synced(steps in steps()) {
        let base: Names = (1..4).map(|directory| ((directory, b"a".to_vec()), 100 + directory)).collect();
        let (mut names, mut disk) = (base.clone(), base);
        let (mut stream, mut waiting) = (Vec::new(), Vec::<NameRecord>::new());
        let mut durable = Vec::new();
        for (number, step) in steps.iter().enumerate() {
            let Some(record) = done(&mut names, step, 1000 + number as u64, stream.len() as u64) else { continue };
            record.encode(&mut stream);
            waiting.push(record.clone());
            if let NameRecord::Synced { directory, .. } = record {
                durable.extend(waiting.extract_if(.., |waiting| waiting.concerns(directory)));
            }
        }
        let parsed = changes(&stream);
        let open = parsed.iter().filter(|(.., durable)| !durable).count();
        prop_assert_eq!(open, waiting.iter().filter(|record| !matches!(record, NameRecord::Synced { .. })).count());
        prop_assert_eq!(&undo(names.clone(), &parsed, open), &names, "everything kept is everything there was");

        let kept: Vec<_> = parsed.iter().filter(|(.., durable)| *durable).map(|(_, record, _)| record).collect();
        prop_assert_eq!(kept.len(), durable.len());
        kept.into_iter().for_each(|record| record.repeat(&mut disk));
        prop_assert_eq!(undo(names, &parsed, 0), disk);
    }
}

#[test]
fn a_creation_that_was_taken_back_never_was() {
    let place: Place = (1, b"a".to_vec());
    let mut stream = Vec::new();
    NameRecord::Created { place: place.clone(), inode: 5 }.encode(&mut stream);
    NameRecord::Cancelled(0).encode(&mut stream);
    assert!(changes(&stream).is_empty());
}

#[test]
fn a_change_that_was_recorded_only_may_be_undone() {
    let names: Names = [((1, b"a".to_vec()), 5), ((1, b"b".to_vec()), 6)].into();
    let removed = NameRecord::Removed { place: (1, b"a".to_vec()), inode: 5 };
    let renamed = NameRecord::Renamed { from: (1, b"a".to_vec()), to: (1, b"b".to_vec()), inode: 5, replaced: 6 };
    for record in [removed, renamed] {
        assert_eq!(undo(names.clone(), &[(0, record, false)], 0), names);
    }
}
