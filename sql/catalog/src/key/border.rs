//! Reading a border between shards, for people.

use types::{Datum, SqlType, ordered};

use super::own_part;
use crate::{IndexDescriptor, IndexId, TableDescriptor};

/// The index of a table in which a border lies, and the values of as many of its first keys as can be read back.
pub fn border_values<'t>(
    table: &'t TableDescriptor,
    border: &[u8],
) -> Option<(&'t IndexDescriptor, Vec<(Datum, SqlType)>)> {
    let index = table.index(IndexId(proto::index_id(border)?))?;
    let (mut bytes, mut values) = (own_part(border).iter().copied(), Vec::new());
    for column in index.columns.iter().filter(|_| !index.has_derived_keys()) {
        let sql_type =
            column.sql_type(table).filter(|sql_type| ordered::is_readable(sql_type.oid) && column.sort_keys.is_none());
        let (Some(sql_type), Some(marker)) = (sql_type, bytes.next()) else { break };
        let mut plain = bytes.by_ref().map(|byte| if column.descending { !byte } else { byte });
        let value =
            if marker == ordered::VALUE { ordered::read_value(sql_type.oid, &mut plain) } else { Some(Datum::Null) };
        let Some(value) = value else { break };
        values.push((value, sql_type));
    }
    Some((index, values))
}

/// A border without the values of a row: up to its index.
pub fn without_values(border: &[u8]) -> &[u8] {
    &border[..border.len() - own_part(border).len()]
}
