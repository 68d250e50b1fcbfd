//! Against a plain copy of the bytes: what a file holds after any writes, any part of which was kept.

use std::io::Write;

use proptest::{collection::vec, prelude::*};

use super::*;

/// A step of a made-up program.
#[derive(Clone, Debug)]
enum Step {
    Write(u64, Vec<u8>),
    Length(u64),
    /// Ends well or not, and covers all but the last few records.
    Sync(bool, usize),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => (0..40u64, vec(1..=255u8, 1..20)).prop_map(|(offset, bytes)| Step::Write(offset, bytes)),
        2 => (0..50u64).prop_map(Step::Length),
        2 => (prop::bool::weighted(0.7), 0..3usize).prop_map(|(well, back)| Step::Sync(well, back)),
    ];
    vec(step, 0..16)
}

fn apply(content: &mut Vec<u8>, step: &Step, torn: usize) {
    match step {
        Step::Write(offset, bytes) => {
            let (offset, bytes) = (*offset as usize, &bytes[..bytes.len().min(torn)]);
            content.resize(content.len().max(offset + bytes.len()), 0);
            content[offset..offset + bytes.len()].copy_from_slice(bytes);
        }
        Step::Length(length) => content.resize(*length as usize, 0),
        Step::Sync(..) => {}
    }
}

/// Writes the journal as the library does, and says of each change: durable, lost, or neither.
fn journal(steps: &[Step], content: &mut Vec<u8>) -> (Vec<u8>, Vec<(Step, Option<bool>)>) {
    let (mut stream, mut positions, mut changes) = (Vec::new(), Vec::new(), Vec::new());
    for step in steps {
        let position = stream.len() as u64;
        let old_length = content.len() as u64;
        let old = |from: u64, to: u64| content[from.min(old_length) as usize..to.min(old_length) as usize].to_vec();
        match step {
            Step::Write(offset, bytes) => {
                let length = bytes.len() as u64;
                let old = &old(*offset, offset + length);
                ContentRecord::Write { offset: *offset, length, old_length, old }.encode(&mut stream);
            }
            Step::Length(length) => {
                let old = &old(*length, old_length);
                ContentRecord::Length { old_length, length: *length, old }.encode(&mut stream);
            }
            Step::Sync(well, back) => {
                let covered = positions.len().saturating_sub(*back);
                let upto = positions.get(covered).copied().unwrap_or(position);
                let record = if *well { ContentRecord::Synced(upto) } else { ContentRecord::Lost(upto) };
                record.encode(&mut stream);
                for (_, fate) in
                    changes.iter_mut().take(covered).filter(|(_, fate): &&mut (Step, Option<bool>)| fate.is_none())
                {
                    *fate = Some(*well);
                }
                continue;
            }
        }
        apply(content, step, usize::MAX);
        positions.push(position);
        changes.push((step.clone(), None));
    }
    (stream, changes)
}

fn file_of(content: &[u8]) -> File {
    let mut file = tempfile::tempfile().expect("a file");
    file.write_all(content).expect("written");
    file
}

fn content_of(file: &File) -> Vec<u8> {
    let mut content = vec![0; file.metadata().expect("a length").len() as usize];
    file.read_exact_at(&mut content, 0).expect("read");
    content
}

proptest! {
    #[test]
    fn what_is_left_is_what_was_kept(base in vec(any::<u8>(), 0..30), steps in steps(), kept in 0..6usize, torn in 0..8u64) {
        let mut content = base.clone();
        let (stream, changes) = journal(&steps, &mut content);
        let parsed = Content::parse(&stream);
        let open = changes.iter().filter(|(_, fate)| fate.is_none()).count();
        prop_assert_eq!(parsed.open(), open);
        let kept = Kept { changes: kept.min(open), torn };
        let file = file_of(&content);
        parsed.undo(&file, kept).expect("undone");

        let mut expected = base;
        let mut index = 0;
        for (step, fate) in &changes {
            let torn = if matches!(step, Step::Write(..)) { kept.torn as usize } else { 0 };
            match fate {
                Some(true) => apply(&mut expected, step, usize::MAX),
                None if index < kept.changes => apply(&mut expected, step, usize::MAX),
                None if index == kept.changes && torn > 0 => apply(&mut expected, step, torn),
                _ => {}
            }
            index += usize::from(fate.is_none());
        }
        prop_assert_eq!(content_of(&file), expected);
    }

    #[test]
    fn a_record_that_is_cut_off_was_not_done(bytes in vec(any::<u8>(), 1..30), cut in 1..20usize) {
        let mut stream = Vec::new();
        ContentRecord::Write { offset: 0, length: 1, old_length: 3, old: b"a" }.encode(&mut stream);
        let whole = stream.len();
        ContentRecord::Write { offset: 1, length: 9, old_length: 3, old: &bytes }.encode(&mut stream);
        stream.truncate((stream.len() - cut.min(bytes.len())).max(whole));
        prop_assert_eq!(Content::parse(&stream).open(), 1);
        prop_assert_eq!(crate::whole_length(&stream), whole as u64);
    }
}
