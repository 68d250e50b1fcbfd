//! What an operator runs for, and what it answers.

use std::sync::Arc;

use ahash::AHashMap;
use types::{Datum, payload::encode_payload};

pub(super) type Row = Vec<Datum>;

/// The first rows of an operator for one frame.
#[derive(Clone)]
pub(super) struct Rows {
    pub(super) rows: Vec<Row>,
    /// There are no more.
    pub(super) ended: bool,
}

impl Rows {
    pub(super) fn all(rows: Vec<Row>) -> Self {
        Self { rows, ended: true }
    }

    /// Keeps the rows that are wanted, so that nothing is computed for others.
    pub(super) fn truncate(&mut self, wanted: Option<usize>) {
        if let Some(wanted) = wanted.filter(|wanted| *wanted < self.rows.len()) {
            self.rows.truncate(wanted);
            self.ended = false;
        }
    }
}

/// One set of parameters: those of the statement, then the values that each enclosing loop adds.
#[derive(Clone)]
pub(super) struct Frame {
    pub(super) params: Vec<Datum>,
    kept: Option<Arc<Kept>>,
}

/// The rows of a WITH query or of a recursion's last round, and those around it.
struct Kept {
    id: usize,
    rows: Vec<Row>,
    outer: Option<Arc<Kept>>,
}

impl Frame {
    pub(super) fn new(params: Vec<Datum>) -> Self {
        Self { params, kept: None }
    }

    pub(super) fn with_params(&self, more: impl IntoIterator<Item = Datum>) -> Self {
        Self { params: self.params.iter().cloned().chain(more).collect(), kept: self.kept.clone() }
    }

    pub(super) fn with_kept(&self, id: usize, rows: Vec<Row>) -> Self {
        Self { params: self.params.clone(), kept: Some(Arc::new(Kept { id, rows, outer: self.kept.clone() })) }
    }

    pub(super) fn kept(&self, id: usize) -> Option<&[Row]> {
        let mut all = std::iter::successors(self.kept.as_deref(), |kept| kept.outer.as_deref());
        all.find(|kept| kept.id == id).map(|kept| kept.rows.as_slice())
    }
}

/// Frames that differ from each other, collected so that the same work is done once.
#[derive(Default)]
pub(super) struct Distinct {
    pub(super) frames: Vec<Frame>,
    known: AHashMap<(usize, Vec<u8>), usize>,
}

impl Distinct {
    /// Those of some frames that differ in these parameters or in their kept rows, and which of them stands for each.
    pub(super) fn of(frames: &[Frame], params: &[usize]) -> (Vec<Frame>, Vec<usize>) {
        let mut distinct = Self::default();
        let place = |frame: &Frame| {
            let kept = frame.kept.as_ref().map_or(0, |kept| Arc::as_ptr(kept).addr());
            distinct.place(kept, params.iter().map(|at| &frame.params[*at]), || frame.clone())
        };
        let places = frames.iter().map(place).collect();
        (distinct.frames, places)
    }

    /// The position of the frame that a number and some values identify; `make` makes it if it is new.
    pub(super) fn place<'v>(
        &mut self,
        number: usize,
        values: impl Iterator<Item = &'v Datum>,
        make: impl FnOnce() -> Frame,
    ) -> usize {
        *self.known.entry((number, identity(values))).or_insert_with(|| {
            self.frames.push(make());
            self.frames.len() - 1
        })
    }
}

/// Bytes that are equal only for the very same values.
pub(super) fn identity<'v>(values: impl Iterator<Item = &'v Datum>) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(32);
    for value in values {
        let start = bytes.len();
        bytes.push(u8::from(value.is_null()));
        encode_payload(value, &mut bytes);
        let length = bytes.len() - start;
        bytes.extend_from_slice(&length.to_be_bytes());
    }
    bytes
}
