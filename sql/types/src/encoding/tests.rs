//! Names, characters of some encodings, and garbage.

use proptest::prelude::*;

use super::{Encoding, characters::characters, value::change_text_within};
use crate::{ArrayValue, Datum, FormatSettings, Oid, SqlType, wire};

fn named(name: &str) -> Encoding {
    Encoding::named(name).expect("an encoding")
}

fn all() -> impl Iterator<Item = Encoding> {
    (0..42).filter_map(Encoding::numbered)
}

#[test]
fn names_are_found_in_every_spelling() {
    for encoding in all() {
        assert_eq!(Encoding::named(encoding.name()), Some(encoding));
    }
    let spellings = [("iso-8859-1", "LATIN1"), ("Iso_8859_5", "ISO_8859_5"), ("koi8", "KOI8R"), ("windows-936", "GBK")];
    for (name, own) in spellings {
        assert_eq!(named(name).name(), own);
    }
    assert_eq!((Encoding::named("cp1252"), Encoding::named(""), Encoding::numbered(42)), (None, None, None));
}

#[test]
fn every_character_that_is_written_is_read_again() {
    for encoding in all() {
        assert_eq!(encoding.is_converted(), encoding.name() != "MULE_INTERNAL", "{encoding:?}");
        let Some(known) = characters(encoding) else { continue };
        // PostgreSQL writes more of these than it reads.
        if matches!(encoding.name(), "JOHAB" | "EUC_TW") {
            continue;
        }
        let written: Vec<char> = ('\u{80}'..='\u{ffff}').filter(|c| known.code(*c).is_some()).collect();
        let is_read = |c: &char| {
            let bytes = encoding.encode(&c.to_string()).expect("has a code").into_owned();
            encoding.decode(&bytes).is_ok_and(|text| text.chars().eq([*c]))
        };
        let read = written.iter().filter(|c| is_read(c)).count();
        // A few signs are written with the code of another one, or with one that is not read.
        assert!(written.len() >= 80 && read + 40 > written.len(), "{encoding:?}: {read} of {}", written.len());
    }
}

#[test]
fn characters_that_are_cut_wait_for_their_rest() {
    let mut text = String::new();
    let rest = named("EUC_JP").decode_whole(b"a\xc6\xfc\xcb", &mut text).expect("is whole up to there");
    assert_eq!((text.as_str(), rest), ("a日", &b"\xcb"[..]));
    assert_eq!(named("GB18030").decode_whole(b"\x81\x30\x81", &mut text).expect("waits").len(), 3);
    let error = named("EUC_JP").decode(b"\xc6").expect_err("no character");
    assert_eq!(error.message(), "invalid byte sequence for encoding \"EUC_JP\": 0xc6");
}

#[test]
fn text_within_binary_values_is_changed() {
    let array = ArrayValue { element: Oid::TEXT, dims: vec![(2, 1)], values: vec![Datum::text("é"), Datum::Null] };
    let (text_array, settings) = (SqlType::new(Oid(1009)), FormatSettings::default());
    let mut sent = bytes::BytesMut::new();
    wire::encode_binary(&Datum::Array(array.into()), text_array, &settings, &mut sent).expect("it can be sent");
    let mut change = |text: &[u8], out: &mut Vec<u8>| {
        out.extend_from_slice(&named("LATIN1").convert(text, Encoding::UTF8)?);
        Ok(())
    };
    let latin1 = [&sent[..20], b"\0\0\0\x01\xe9\xff\xff\xff\xff"].concat();
    assert_eq!(change_text_within(&latin1, text_array, &settings, &mut change).expect("is changed"), sent);
}

proptest! {
    #[test]
    fn garbage_never_panics(number in 0..42, bytes in prop::collection::vec(any::<u8>(), 0..40)) {
        let encoding = Encoding::numbered(number).expect("an encoding");
        if let Ok(text) = encoding.decode(&bytes) {
            prop_assert!(!text.contains('\0'));
        }
        let _ = encoding.count(&bytes);
        let _ = encoding.encode(&String::from_utf8_lossy(&bytes));
    }

    #[test]
    fn values_that_are_not_formed_well_never_panic(
        oid in prop::sample::select(crate::all_types().map(|info| info.oid).collect::<Vec<_>>()),
        bytes in prop::collection::vec(prop_oneof![Just(0_u8), Just(1), any::<u8>()], 0..60),
    ) {
        let same = &mut |text: &[u8], out: &mut Vec<u8>| {
            out.extend_from_slice(text);
            Ok(())
        };
        let changed = change_text_within(&bytes, SqlType::new(oid), &FormatSettings::default(), same);
        prop_assert_eq!(changed.expect("nothing fails"), bytes);
    }
}
