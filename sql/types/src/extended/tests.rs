//! Every way in which a value is written can be read again, and keys order as values do.

use std::cmp::Ordering;

use bytes::BytesMut;

use crate::{
    CastContext, Datum, FormatSettings, Oid, SqlType, compare,
    datetime::Now,
    ordered::write_value as canonical_key,
    payload::{decode_payload, encode_payload},
    text::{parse_datum, write_text},
    wire::{decode_binary, encode_binary},
};

/// Values of each type in ascending order.
const VALUES: &[(Oid, &[&str])] = &[
    (Oid::BIT, &["", "0", "00", "01", "011", "1", "10000000", "100000000", "11"]),
    (
        Oid::INET,
        &["0.0.0.0/0", "10.0.0.0/8", "10.1.2.3/8", "10.0.0.0/9", "10.1.0.0/16", "10.1.2.3", "::1/64", "::", "::1"],
    ),
    (Oid::CIDR, &["0.0.0.0/0", "10.0.0.0/8", "10.0.0.0/9", "10.1.0.0/16", "::/0"]),
    (Oid::MACADDR, &["00:00:00:00:00:01", "08:00:2b:01:02:03", "ff:ff:ff:ff:ff:ff"]),
    (Oid::MACADDR8, &["00:00:00:00:00:00:00:01", "08:00:2b:ff:fe:01:02:03"]),
    (Oid::INT4RANGE, &["empty", "(,)", "[-5,3)", "[1,3)", "[1,)", "[2,3)"]),
    (Oid::NUMRANGE, &["empty", "(,1)", "(,1]", "(,)", "[1,2)", "[1,2]", "(1,2)"]),
    (Oid::DATERANGE, &["empty", "[2024-01-01,2024-02-01)"]),
    (Oid::TSRANGE, &["empty", "[\"2024-01-01 00:00:00\",\"2024-01-01 12:00:00\"]"]),
    (Oid::INT8MULTIRANGE, &["{}", "{[1,2)}", "{[1,2),[5,7)}", "{[1,2),[6,)}", "{[2,3)}"]),
    (Oid::XID8, &["0", "256", "18446744073709551615"]),
    (Oid::PG_LSN, &["0/0", "0/FFFFFFFF", "1/0", "FFFFFFFF/FFFFFFFF"]),
    (Oid::TID, &["(0,0)", "(0,1)", "(1,0)", "(4294967295,65535)"]),
    (Oid::MONEY, &["-$92,233,720,368,547,758.08", "-$0.01", "$0.00", "$1,000.00"]),
];

fn read(oid: Oid, text: &str) -> Datum {
    parse_datum(SqlType::new(oid), text, &FormatSettings::default(), Now(0), CastContext::Explicit).expect(text)
}

fn show(oid: Oid, value: &Datum) -> String {
    let mut out = String::new();
    write_text(value, SqlType::new(oid), &FormatSettings::default(), &mut out);
    out
}

#[test]
fn values_are_written_and_read_in_every_form() {
    for (oid, texts) in VALUES {
        for text in *texts {
            let value = read(*oid, text);
            assert_eq!(show(*oid, &value), *text);
            let mut stored = Vec::new();
            encode_payload(&value, &mut stored);
            assert_eq!(show(*oid, &decode_payload(&stored).expect("it was encoded")), *text);
            let mut sent = BytesMut::new();
            encode_binary(&value, SqlType::new(*oid), &FormatSettings::default(), &mut sent).expect("it can be sent");
            assert_eq!(
                show(*oid, &decode_binary(&sent, SqlType::new(*oid), &FormatSettings::default()).expect("it was sent")),
                *text
            );
        }
    }
}

#[test]
fn keys_order_as_values_do() {
    let key = |oid: Oid, value: &Datum| {
        let mut out = Vec::new();
        canonical_key(SqlType::new(oid), value, &mut out).expect("there is an order");
        out
    };
    for (oid, texts) in VALUES {
        for pair in texts.windows(2) {
            let (a, b) = (read(*oid, pair[0]), read(*oid, pair[1]));
            assert_eq!(compare::compare(&a, &b), Ordering::Less, "{pair:?}");
            assert!(key(*oid, &a) < key(*oid, &b), "{pair:?}");
            assert!(!key(*oid, &b).starts_with(&key(*oid, &a)), "{pair:?}");
        }
    }
}
