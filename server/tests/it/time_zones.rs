//! Time zone rules come from the directory that `TZDIR` names, and from the built-in ones where it has none.

use std::fs;

use crate::{
    process::{Process, command, data, directory, start_arguments},
    raw::Raw,
};

/// A TZif file of version 2 without transitions: one standard time, and a POSIX rule for all years.
fn zone_file(east: i32, abbreviation: &str, rule: &str) -> Vec<u8> {
    let counts = [0, 0, 0, 0, 1, abbreviation.len() as u32 + 1].map(u32::to_be_bytes).concat();
    let block = [b"TZif2", &[0; 15][..], &counts, &east.to_be_bytes(), &[0, 0], abbreviation.as_bytes(), &[0]].concat();
    [&block[..], &block, format!("\n{rule}\n").as_bytes()].concat()
}

fn value(raw: &mut Raw, sql: &str) -> String {
    let answers = raw.query(sql);
    let row =
        answers.iter().find(|answer| answer.tag == b'D').unwrap_or_else(|| panic!("{sql}: {:?}", answers[0].error()));
    // After the number of columns and the length of the one there is.
    String::from_utf8_lossy(&row.body[6..]).into_owned()
}

#[test]
fn zone_files_take_the_place_of_built_in_rules() {
    let directory = directory();
    let zones = directory.path().join("zoneinfo");
    fs::create_dir_all(zones.join("Europe")).expect("a folder");
    let files = [
        ("Europe/Berlin", zone_file(5 * 3600, "NEW", "NEW-5")),
        ("Europe/Atlantis", zone_file(-3600, "ATL", "ATL1ATS,M4.1.0,M10.1.0")),
        ("Europe/Paris", b"TZif2 and then nothing".to_vec()),
    ];
    for (name, bytes) in files {
        fs::write(zones.join(name), bytes).expect("a file");
    }
    let mut command = command();
    command.args(start_arguments(&data(&directory))).env("TZDIR", &zones);
    let process = Process::spawn(command, directory);
    let mut raw = Raw::session(process.sql);

    let mut noon = |zone: &str, day: &str| {
        value(&mut raw, &format!("set time zone '{zone}'; select to_char(timestamptz '{day} 12:00Z', 'HH24 TZ')"))
    };
    assert_eq!(noon("Europe/Berlin", "2020-01-01"), "17 NEW");
    assert_eq!(noon("europe/atlantis", "2020-01-01"), "11 ATL");
    assert_eq!(noon("europe/atlantis", "2020-07-01"), "12 ATS");
    assert_eq!(noon("Europe/Paris", "2020-01-01"), "13 CET", "a damaged file");
    assert_eq!(noon("Asia/Tokyo", "2020-01-01"), "21 JST", "a missing file");
    assert_eq!(noon("America/Vancouver", "2026-12-01")[..2], *"05", "the built-in rules are those of 2026 or later");
    let listed =
        "select string_agg(name, ' ' order by name) from pg_timezone_names where name ~ '/(Atlantis|Berlin|Tokyo)'";
    assert_eq!(value(&mut raw, listed), "Asia/Tokyo Europe/Atlantis Europe/Berlin");
}
