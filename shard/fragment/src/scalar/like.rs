//! LIKE and ILIKE with a constant pattern whose only wildcard is `%`.

use std::{borrow::Cow, sync::Arc};

use arrow::{
    array::{Array, AsArray, BooleanArray},
    buffer::BooleanBuffer,
};
use datafusion::{
    common::{Result, ScalarValue},
    logical_expr::ColumnarValue,
};
use memchr::memmem::Finder;

/// The kernel. It folds the case of ASCII only, and declines other text.
pub(super) fn like<const FOLDS: bool, const NEGATED: bool>(args: &[ColumnarValue]) -> Option<Result<ColumnarValue>> {
    let [ColumnarValue::Array(texts), ColumnarValue::Scalar(ScalarValue::Utf8(Some(pattern)))] = args else {
        return None;
    };
    let texts =
        texts.as_string_opt::<i32>().filter(|texts| !pattern.contains(['_', '\\']) && (!FOLDS || texts.is_ascii()))?;
    let offsets = texts.value_offsets();
    let all = &texts.value_data()[offsets[0] as usize..offsets[texts.len()] as usize];
    let (all, pattern) = match FOLDS {
        true => (Cow::Owned(all.to_ascii_lowercase()), types::case::lower(pattern)),
        false => (Cow::Borrowed(all), pattern.clone()),
    };
    let pieces: Vec<&[u8]> = pattern.split('%').map(str::as_bytes).collect();
    let [prefix, inner @ .., suffix] = &pieces[..] else { return None };
    let inner: Vec<Finder<'_>> = inner.iter().map(Finder::new).collect();
    let matches = |text: &[u8]| {
        let rest = text.strip_prefix(*prefix)?.strip_suffix(*suffix)?;
        inner.iter().try_fold(rest, |rest, piece| Some(&rest[piece.find(rest)? + piece.needle().len()..])).map(drop)
    };
    // One search through all texts finds the next row that can match.
    let search = |from: usize| inner.first().map_or(Some(0), |piece| piece.find(&all[from..])).map(|at| from + at);
    let mut next = search(0);
    let answers = BooleanBuffer::collect_bool(texts.len(), |row| {
        let [start, end] = [row, row + 1].map(|at| (offsets[at] - offsets[0]) as usize);
        if next.is_some_and(|next| next < start) {
            next = search(start);
        }
        (next.is_some_and(|next| next <= end) && matches(&all[start..end]).is_some()) != NEGATED
    });
    Some(Ok(ColumnarValue::Array(Arc::new(BooleanArray::new(answers, texts.nulls().cloned())))))
}
