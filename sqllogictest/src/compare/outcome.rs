//! What a server answers to a statement, and how two answers differ.

use super::order::sort_keys;

/// What came back for one statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Names and types of columns, rows as they were sent, and what the command says of itself.
    Done { tag: String, columns: Vec<Column>, rows: Vec<Vec<u8>> },
    /// SQLSTATE and message. Only the first is compared.
    Failed { code: String, message: String },
    /// The connection ended, or stayed silent.
    Lost,
}

/// Name and type OID.
pub(crate) type Column = (String, u32);

/// How ShardDB's answer relates to PostgreSQL's, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    Equal,
    /// The rows are the same; a column's name or type or the command's tag is not.
    OtherMetadata,
    /// Both fail, for other reasons.
    OtherError,
    OnlyShardDbFails,
    OnlyPostgreSqlFails,
    /// Both succeed, with different rows.
    OtherRows,
}

impl Outcome {
    /// Whether PostgreSQL says the same twice.
    pub(crate) fn is_stable(&self, again: &Self, sql: &str) -> bool {
        self.verdict(again, sql) == Verdict::Equal && *self != Self::Lost
    }

    /// How `other`'s answer to a statement differs from this one, PostgreSQL's.
    pub(crate) fn verdict(&self, other: &Self, sql: &str) -> Verdict {
        match (self, other) {
            (Self::Failed { code, .. }, Self::Failed { code: other, .. }) if code == other => Verdict::Equal,
            (Self::Failed { .. }, Self::Failed { .. }) => Verdict::OtherError,
            (Self::Failed { .. } | Self::Lost, Self::Done { .. }) => Verdict::OnlyPostgreSqlFails,
            (_, Self::Failed { .. } | Self::Lost) => Verdict::OnlyShardDbFails,
            (Self::Done { tag, columns, rows }, Self::Done { tag: tag_2, columns: columns_2, rows: rows_2 }) => {
                if !same_rows(rows, rows_2, sort_keys(sql, columns).as_deref()) {
                    Verdict::OtherRows
                } else if tag == tag_2 && columns == columns_2 {
                    Verdict::Equal
                } else {
                    Verdict::OtherMetadata
                }
            }
        }
    }

    /// One line for whoever mends the difference.
    pub(crate) fn show(&self) -> String {
        match self {
            Self::Done { tag, columns, rows } => {
                let rows: Vec<String> = rows.iter().take(ROWS_SHOWN).map(|row| show_row(row)).collect();
                format!("{tag} {columns:?} {}", rows.join(" | "))
            }
            Self::Failed { code, message } => format!("{code} {message}"),
            Self::Lost => "connection lost".to_owned(),
        }
    }
}

const ROWS_SHOWN: usize = 10;

/// Whether the rows are the same, and in the same order of these columns; `None` is for no order at all.
fn same_rows(one: &[Vec<u8>], other: &[Vec<u8>], keys: Option<&[usize]>) -> bool {
    let sorted = |rows: &[Vec<u8>]| {
        let mut rows = rows.to_vec();
        rows.sort();
        rows
    };
    let in_order = || match keys {
        None => true,
        Some([]) => false,
        Some(keys) => one.iter().zip(other).all(|(a, b)| keys.iter().all(|key| cell(a, *key) == cell(b, *key))),
    };
    one == other || (one.len() == other.len() && in_order() && sorted(one) == sorted(other))
}

/// A value of a DataRow with its length: behind the number of values, each has four bytes of length before it.
fn cell(row: &[u8], at: usize) -> Option<&[u8]> {
    let mut rest = row.get(2..)?;
    for number in 0..=at {
        let length = i32::from_be_bytes(rest.get(..4)?.try_into().ok()?);
        let end = 4 + usize::try_from(length).unwrap_or(0);
        if number == at {
            return rest.get(..end);
        }
        rest = rest.get(end..)?;
    }
    None
}

/// Text of the values in a DataRow, or the line of a COPY.
fn show_row(row: &[u8]) -> String {
    let printable = |byte: &u8| if byte.is_ascii_control() { b' ' } else { *byte };
    String::from_utf8_lossy(&row.iter().map(printable).collect::<Vec<u8>>()).into_owned()
}

/// The columns of a RowDescription: after each name come 18 bytes, in which the type's OID is the seventh to tenth.
pub(crate) fn columns(body: &[u8]) -> Vec<Column> {
    let mut rest = body.get(2..).unwrap_or_default();
    let mut columns = Vec::new();
    while let Some(end) = rest.iter().position(|byte| *byte == 0) {
        let (name, tail) = rest.split_at(end);
        let Some(type_oid) = tail.get(7..11).and_then(|bytes| bytes.try_into().ok()) else { break };
        columns.push((String::from_utf8_lossy(name).into_owned(), u32::from_be_bytes(type_oid)));
        rest = tail.get(19..).unwrap_or_default();
    }
    columns
}
