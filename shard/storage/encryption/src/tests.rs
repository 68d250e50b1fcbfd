//! Round trips, rotation and refusals.

use std::io::Read;

use super::*;

fn masters(lines: &[&String]) -> KeyFile {
    KeyFile::parse(&lines.iter().map(|line| line.as_str()).collect::<String>()).unwrap()
}

#[test]
fn equal_files_differ_on_disk_and_are_read_from_any_offset() {
    let (directory, masters) = (tempfile::tempdir().unwrap(), masters(&[&KeyFile::new_line()]));
    let encryption = Encryption::from(Keyring::open(&Keyring::generate(&masters), &masters).unwrap());
    let content: Vec<u8> = (0..600_000_u32).map(|at| (at % 251) as u8).collect();
    let [one, other] = ["one", "other"].map(|name| {
        encryption.write(&directory.path().join(name), &content).unwrap();
        fs::read(directory.path().join(name)).unwrap().split_off(HEADER_BYTES)
    });
    assert!(one != other && one != content);
    for offset in [0, 1, 17, 262_145, 600_000] {
        let (mut file, mut rest) = (encryption.open(&directory.path().join("one")).unwrap(), Vec::new());
        file.read_from(offset as u64).read_to_end(&mut rest).unwrap();
        assert!(rest == content[offset..], "from {offset}");
    }

    let path = directory.path().join("resumed");
    encryption.write(&path, &content[..1001]).unwrap();
    io::Write::write_all(&mut encryption.append(&path).unwrap(), &content[1001..]).unwrap();
    assert!(encryption.read(&path).unwrap() == content);
}

#[test]
fn a_new_data_key_is_used_only_once_it_is_stored() {
    let (old, new) = (&KeyFile::new_line(), &KeyFile::new_line());
    let (before, mut after) = (Keyring::generate(&masters(&[old])), String::new());
    let keyring = Keyring::open(&before, &masters(&[new, old])).unwrap();
    assert!(matches!(keyring.rotate(&masters(&[new]), |_| Ok(())), Err(KeyError::Wrong)));
    assert!(keyring.rotate(&masters(&[new, old]), |_| Err(io::ErrorKind::StorageFull.into())).is_err());
    let early = keyring.seal(b"early");
    let store = |wrapped: &str| {
        after = wrapped.to_owned();
        Ok(())
    };
    assert!(keyring.rotate(&masters(&[new, old]), store).unwrap());
    let mut late = keyring.seal(b"late");

    let stale = Keyring::open(&before, &masters(&[old])).unwrap();
    assert_eq!((stale.unseal(&early), stale.unseal(&late)), (Some(b"early".to_vec()), None));
    assert!(matches!(Keyring::open(&after, &masters(&[old])), Err(KeyError::Wrong)));
    let reopened = Keyring::open(&after, &masters(&[new])).unwrap();
    assert_eq!([reopened.unseal(&early).unwrap(), reopened.unseal(&late).unwrap()].concat(), b"earlylate");
    late[33] ^= 1;
    assert_eq!(reopened.unseal(&late), None);
}

#[test]
fn a_key_file_may_come_from_any_editor_but_holds_only_keys() {
    let key = KeyFile::new_line();
    assert_eq!(KeyFile::parse(&format!("\u{feff}# old\r\n\r\n {} \r\n", key.trim())).unwrap().0.len(), 1);
    assert!(matches!(KeyFile::parse("# none\n"), Err(KeyError::Empty)));
    assert!(matches!(KeyFile::parse(&format!("{key}c2hvcnQ=")), Err(KeyError::Malformed(2))));
}
