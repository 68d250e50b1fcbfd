//! Reads a replication slot as a consumer of `pgoutput` does. It never answers, so a wait for a change that does
//! not come ends at `wal_sender_timeout`.

use std::net::SocketAddr;

use bytes::Buf;

use crate::raw::{Raw, message, startup, tags, text};

const PROTOCOL_3_0: u32 = 3 << 16;

/// Two positions and a time.
const XLOG_DATA_HEADER_BYTES: usize = 24;

/// The inserts, updates and deletes that a slot sends, each as its letter and a row, such as `I 2|first`.
pub(super) fn changes(
    address: SocketAddr,
    database: &str,
    slot: &str,
    publication: &str,
) -> impl Iterator<Item = String> {
    let mut raw = Raw::connect(address);
    let parameters = ["user", "postgres", "database", database, "replication", "database", ""];
    raw.send(&startup(PROTOCOL_3_0, &parameters.map(text).concat()));
    let login = raw.until_ready();
    assert!(tags(&login).ends_with('Z'), "{login:?}");
    let start =
        format!("START_REPLICATION SLOT {slot} LOGICAL 0/0 (proto_version '1', publication_names '{publication}')");
    raw.send(&message(b'Q', &text(&start)));
    std::iter::from_fn(move || raw.answer()).filter_map(|answer| {
        assert_ne!(answer.tag, b'E', "{:?}", answer.error());
        let data = answer.body.strip_prefix(b"w").filter(|_| answer.tag == b'd')?;
        change(&data[XLOG_DATA_HEADER_BYTES..])
    })
}

/// `None` for other messages than changes of rows. Of an update that changes a key it shows the old row.
fn change(mut data: &[u8]) -> Option<String> {
    let kind = Some(char::from(data.get_u8())).filter(|kind| "IUD".contains(*kind))?;
    let (_relation, _old_or_new, columns) = (data.get_u32(), data.get_u8(), data.get_u16());
    let value = |_| {
        let length = if data.get_u8() == b't' { data.get_u32() as usize } else { 0 };
        String::from_utf8_lossy(&data.copy_to_bytes(length)).into_owned()
    };
    Some(format!("{kind} {}", (0..columns).map(value).collect::<Vec<_>>().join("|")))
}
