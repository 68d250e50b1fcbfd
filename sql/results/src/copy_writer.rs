//! Hands the rows of a batch to the writer of COPY TO.

use arrow::array::Array;
use bytes::BytesMut;
use copy::Writer;
use fragment::Column;
use plan::Field;
use sql_error::SqlResult;
use types::Datum;

use crate::RowBatch;

/// Writes rows of a batch from `first` on, until the output has `bytes` or there are no more. Answers how far it came and
/// notes where each row ends.
pub fn write_rows(
    writer: &mut Writer,
    (fields, batch): (&[Field], &RowBatch),
    first: usize,
    bytes: usize,
    (out, ends): (&mut BytesMut, &mut Vec<usize>),
) -> SqlResult<usize> {
    let columns = match batch {
        RowBatch::Datums(_) => Vec::new(),
        RowBatch::Arrow(batch) => {
            let columns = fields.iter().zip(batch.columns());
            columns.map(|(field, array)| Column::new(field.sql_type.oid, array.as_ref())).collect::<SqlResult<_>>()?
        }
    };
    let mut row = first;
    while row < batch.rows() && out.len() < bytes {
        writer.begin_row(out);
        match batch {
            RowBatch::Datums(rows) => {
                rows[row]
                    .iter()
                    .take(fields.len())
                    .enumerate()
                    .try_for_each(|(at, value)| writer.value(at, value, out))?;
            }
            RowBatch::Arrow(_) => write_columns(writer, &columns, row, out)?,
        }
        writer.end_row(out)?;
        ends.push(out.len());
        row += 1;
    }
    Ok(row)
}

fn write_columns(writer: &mut Writer, columns: &[Column<'_>], row: usize, out: &mut BytesMut) -> SqlResult<()> {
    for (at, column) in columns.iter().enumerate() {
        match column {
            Column::Text(array, _) if !array.is_null(row) && !writer.is_binary() => {
                writer.text(at, array.value(row), out)
            }
            _ if column.is_null(row) => writer.value(at, &Datum::Null, out)?,
            _ => writer.value(at, &column.datum(row)?, out)?,
        }
    }
    Ok(())
}
