//! An encoded column as bytes: its values as an Arrow IPC stream, a footer with the rest of its form, and the footer's length.
//!
//! Shards store these. A change here, or in how a type maps to Arrow, needs a new version of their segment records.

use std::sync::Arc;

use arrow::{
    array::RecordBatch,
    buffer::Buffer,
    error::ArrowError,
    ipc::{reader::StreamDecoder, writer::StreamWriter},
};
use prost::Message;

use super::encoded::{Encoded, Form, Numbers};
use crate::dictionary::Dictionary;

#[derive(Message)]
struct Footer {
    /// Of a dictionary, as u16 LE.
    #[prost(bytes = "vec", optional, tag = "1")]
    codes: Option<Vec<u8>>,
    /// Of numbers: the least and the greatest.
    #[prost(sint64, repeated, tag = "2")]
    zone: Vec<i64>,
    #[prost(uint32, optional, tag = "3")]
    scale: Option<u32>,
}

impl Encoded {
    pub fn to_bytes(&self) -> Result<Vec<u8>, ArrowError> {
        let (values, footer) = match &self.0 {
            Form::Plain(values) => (values, Footer::default()),
            Form::Numbers(Numbers { values, scale, zone }) => {
                (values, Footer { codes: None, zone: vec![zone.0, zone.1], scale: scale.map(u32::from) })
            }
            Form::Dictionary(Dictionary { values, codes }) => {
                let codes = Some(codes.iter().flat_map(|code| code.to_le_bytes()).collect());
                (values, Footer { codes, ..Footer::default() })
            }
        };
        let batch = RecordBatch::try_from_iter_with_nullable([("", Arc::clone(values), true)])?;
        let mut writer = StreamWriter::try_new(Vec::new(), &batch.schema())?;
        writer.write(&batch)?;
        let (mut bytes, footer) = (writer.into_inner()?, footer.encode_to_vec());
        bytes.extend_from_slice(&footer);
        bytes.extend_from_slice(&(footer.len() as u32).to_le_bytes());
        Ok(bytes)
    }

    /// The values stay in the memory of `bytes`. The caller has checked that they are what was written.
    pub fn from_bytes(mut bytes: Vec<u8>) -> Result<Self, ArrowError> {
        let malformed = || ArrowError::IpcError("a stored column is malformed".to_owned());
        let (rest, length) = bytes.split_last_chunk().ok_or_else(malformed)?;
        let end = rest.len().checked_sub(u32::from_le_bytes(*length) as usize).ok_or_else(malformed)?;
        let Footer { codes, zone, scale } = Footer::decode(&rest[end..]).map_err(|_| malformed())?;
        bytes.truncate(end);
        if codes.is_some() {
            bytes.shrink_to_fit();
        }
        let batch = StreamDecoder::new().decode(&mut Buffer::from_vec(bytes))?;
        let values = batch.and_then(|batch| batch.into_parts().1.pop()).ok_or_else(malformed)?;
        Ok(Self(match (codes, &zone[..]) {
            (Some(codes), _) => {
                let codes = codes.as_chunks().0.iter().map(|code| u16::from_le_bytes(*code)).collect();
                Form::Dictionary(Dictionary { values, codes })
            }
            (None, &[low, high]) => {
                Form::Numbers(Numbers { values, scale: scale.map(|scale| scale as u16), zone: (low, high) })
            }
            (None, _) => Form::Plain(values),
        }))
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, BooleanArray, Int32Array, StringArray};
    use types::Oid;

    use super::*;

    #[test]
    fn every_form_comes_back_as_it_was() {
        let digits =
            Numbers { values: Arc::new(Int32Array::from(vec![Some(-5), None])), scale: Some(2), zone: (-5, 0) };
        let arrays: [(Oid, ArrayRef); 4] = [
            (Oid::INT4, Arc::new(Int32Array::from(Vec::<i32>::new()))),
            (Oid::BOOL, Arc::new(BooleanArray::from(vec![Some(true), None]))),
            (Oid::TEXT, Arc::new(StringArray::from(vec!["a", "ß"]))),
            (Oid::TEXT, Arc::new(StringArray::from([Some("a"), None].repeat(9)))),
        ];
        let columns = arrays.into_iter().map(|(oid, array)| Encoded::new(oid, array));
        for column in columns.chain([Encoded(Form::Numbers(digits))]) {
            let read = column.to_bytes().and_then(Encoded::from_bytes).expect("it was just written");
            assert_eq!(format!("{read:?}"), format!("{column:?}"));
        }
    }
}
