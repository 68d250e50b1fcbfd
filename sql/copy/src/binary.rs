//! The binary format: a header, then for each row the number of fields and each field with its length.

use bytes::Buf;
use sql_error::{SqlError, SqlResult};

use crate::malformed;

/// First bytes of a file.
pub(crate) const SIGNATURE: &[u8; 11] = b"PGCOPY\n\xff\r\n\0";
/// Stands in place of a row's number of fields at the end of a file.
pub(crate) const TRAILER: i16 = -1;
/// Longest header extension taken: nobody has defined any.
const EXTENSION_BYTES_MAX: usize = 1 << 16;

/// What some data begins with.
pub(crate) enum Item<'d> {
    /// Fields, and how many bytes they take.
    Row(Vec<Option<&'d [u8]>>, usize),
    Trailer,
    Incomplete,
}

/// The length of the header, if it is complete. With `is_last`, no more data will come.
pub(crate) fn header(data: &[u8], is_last: bool) -> SqlResult<Option<usize>> {
    const UNKNOWN: &str = "COPY file signature not recognized";
    const WRONG_LENGTH: &str = "invalid COPY file header (wrong length)";
    let incomplete = |message: &str| if is_last { Err(malformed(message)) } else { Ok(None) };
    let Some((signature, mut rest)) = data.split_at_checked(SIGNATURE.len()) else { return incomplete(UNKNOWN) };
    if signature != SIGNATURE {
        return Err(malformed(UNKNOWN));
    }
    let Ok(flags) = rest.try_get_u32() else { return incomplete("invalid COPY file header (missing flags)") };
    if flags & (1 << 16) != 0 {
        return Err(malformed("invalid COPY file header (WITH OIDS)"));
    }
    if flags >> 16 != 0 {
        return Err(malformed("unrecognized critical flags in COPY file header"));
    }
    let Ok(extension) = rest.try_get_u32() else { return incomplete("invalid COPY file header (missing length)") };
    match extension as usize {
        extension if extension > EXTENSION_BYTES_MAX => Err(malformed(WRONG_LENGTH)),
        extension if extension > rest.len() => incomplete(WRONG_LENGTH),
        extension => Ok(Some(data.len() - rest.len() + extension)),
    }
}

/// The first row of the data. Nothing is copied, so asking again after each chunk of a long row is cheap.
pub(crate) fn item(data: &[u8], columns: usize) -> SqlResult<Item<'_>> {
    let mut rest = data;
    let Ok(count) = rest.try_get_i16() else { return Ok(Item::Incomplete) };
    if count == TRAILER {
        return Ok(Item::Trailer);
    }
    if usize::try_from(count) != Ok(columns) {
        return Err(malformed(format!("row field count is {count}, expected {columns}")));
    }
    let mut fields = Vec::with_capacity(columns);
    for _ in 0..columns {
        let Ok(length) = rest.try_get_i32() else { return Ok(Item::Incomplete) };
        if length == -1 {
            fields.push(None);
            continue;
        }
        let length = usize::try_from(length).map_err(|_| malformed("invalid field size"))?;
        let Some((field, after)) = rest.split_at_checked(length) else { return Ok(Item::Incomplete) };
        fields.push(Some(field));
        rest = after;
    }
    Ok(Item::Row(fields, data.len() - rest.len()))
}

/// The data ends within a row.
pub(crate) fn truncated() -> SqlError {
    malformed("unexpected EOF in COPY data")
}
