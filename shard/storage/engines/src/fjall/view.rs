//! Reading the tree as of one moment.
//!
//! A view holds on to the memtables and tables of that moment, so flushes and compactions need keep no old versions for it.

use std::{
    ops::{Bound, RangeBounds},
    sync::Arc,
};

use lsm_tree::{AbstractTree, InternalValue, SeqNo, Slice, Tree};
use storage::{Cf, Cursor, Entry, Result, Snapshot, Span};

use super::{convert, keys};
use crate::newest::{is_same_key, without_version};

type Stored = Box<dyn DoubleEndedIterator<Item = lsm_tree::Result<InternalValue>> + Send>;

/// A whole key after its family's number, and its value.
type Pair = (Slice, Slice);

#[derive(Clone)]
pub(super) struct View {
    /// A closure, because the library does not export the type that it holds.
    read: Arc<dyn Fn(keys::Bounds, SeqNo) -> Stored + Send + Sync>,
    /// Writes from this number on are not seen.
    pub(super) seqno: SeqNo,
}

impl View {
    pub(super) fn new(tree: &Tree, seqno: SeqNo) -> Self {
        let version = tree.get_version_history_lock().latest_version();
        let read = move |bounds: keys::Bounds, seqno| -> Stored {
            Box::new(Tree::create_internal_range::<Slice, _>(version.clone(), &bounds, seqno, None))
        };
        Self { read: Arc::new(read), seqno }
    }

    pub(super) fn first_version(&self, version_key: &[u8]) -> Result<Option<Entry>> {
        let oldest = [without_version(version_key), &[0xff; Cf::VERSION_SUFFIX]].concat();
        let first = self.walk(Cf::Data, Bound::Included(version_key), Bound::Included(&oldest), true).step()?;
        let entry = first.filter(|(key, _)| is_same_key(&key[1..], version_key));
        Ok(entry.map(|(key, value)| (key[1..].to_vec(), value.to_vec())))
    }

    fn walk(&self, cf: Cf, start: Bound<&[u8]>, end: Bound<&[u8]>, is_forward: bool) -> Walk {
        let is_empty = match (start, end) {
            (Bound::Included(start), Bound::Included(end)) => start > end,
            (Bound::Included(start) | Bound::Excluded(start), Bound::Included(end) | Bound::Excluded(end)) => {
                start >= end
            }
            _ => false,
        };
        let stored = (!is_empty).then(|| (self.read)(keys::stored_bounds(cf, start, end), self.seqno));
        let if_long = |bound: Bound<&[u8]>| match bound {
            Bound::Included(key) | Bound::Excluded(key) if keys::rest(key).is_some() => {
                bound.map(|key| keys::joined(&[cf as u8], key))
            }
            _ => Bound::Unbounded,
        };
        Walk { stored, is_forward, long_bounds: (if_long(start), if_long(end)), bucket: Vec::new() }
    }
}

impl Snapshot for View {
    fn get(&self, cf: Cf, key: &[u8]) -> Result<Option<Vec<u8>>> {
        Ok(self.walk(cf, Bound::Included(key), Bound::Included(key), true).step()?.map(|(_, value)| value.to_vec()))
    }

    fn cursor(&self, cf: Cf, span: &Span) -> Result<Box<dyn Cursor>> {
        Ok(Box::new(TreeCursor { view: self.clone(), cf, span: span.clone(), walk: None, entry: None }))
    }
}

/// The entries between two bounds, in one direction.
struct Walk {
    stored: Option<Stored>,
    is_forward: bool,
    /// Those of the bounds that may fall within a bucket.
    long_bounds: keys::Bounds,
    /// What is left of a bucket, the next entry last.
    bucket: Vec<Pair>,
}

impl Walk {
    fn step(&mut self) -> Result<Option<Pair>> {
        while self.bucket.is_empty()
            && let Some(stored) = &mut self.stored
            && let Some(next) = if self.is_forward { stored.next() } else { stored.next_back() }
        {
            let InternalValue { key, value } = next.map_err(convert)?;
            if keys::rest(&key.user_key[1..]).is_none() {
                return Ok(Some((key.user_key, value)));
            }
            let whole = keys::decode(&value)?
                .into_iter()
                .map(|(rest, value)| (keys::joined(&key.user_key, rest), value.into()));
            self.bucket = whole.filter(|(key, _)| self.long_bounds.contains(key)).collect();
            if self.is_forward {
                self.bucket.reverse();
            }
        }
        Ok(self.bucket.pop())
    }
}

struct TreeCursor {
    view: View,
    cf: Cf,
    span: Span,
    walk: Option<Walk>,
    entry: Option<Pair>,
}

impl TreeCursor {
    fn walk_from(&self, from: Bound<&[u8]>, is_forward: bool) -> Option<Walk> {
        let (start, end) =
            if is_forward { (from, self.span.end_bound()) } else { (Bound::Included(&self.span.start[..]), from) };
        Some(self.view.walk(self.cf, start, end, is_forward))
    }

    fn arrive(&mut self) -> Result<bool> {
        self.entry = None;
        self.entry = self.walk.as_mut().map_or(Ok(None), Walk::step)?;
        Ok(self.entry.is_some())
    }

    fn step(&mut self, is_forward: bool) -> Result<bool> {
        let Some((key, _)) = &self.entry else { return Ok(false) };
        if self.walk.as_ref().is_some_and(|walk| walk.is_forward != is_forward) {
            self.walk = self.walk_from(Bound::Excluded(&key[1..]), is_forward);
        }
        self.arrive()
    }

    fn here(&self) -> &Pair {
        self.entry.as_ref().expect("the last move found an entry")
    }
}

impl Cursor for TreeCursor {
    fn seek(&mut self, key: &[u8]) -> Result<bool> {
        self.walk = self.walk_from(Bound::Included(key.max(&self.span.start[..])), true);
        self.arrive()
    }

    fn seek_back(&mut self, key: &[u8]) -> Result<bool> {
        if self.span.ends_before(key) {
            return self.last();
        }
        self.walk = self.walk_from(Bound::Included(key), false);
        self.arrive()
    }

    fn first(&mut self) -> Result<bool> {
        self.seek(&[])
    }

    fn last(&mut self) -> Result<bool> {
        self.walk = self.walk_from(self.span.end_bound(), false);
        self.arrive()
    }

    fn next(&mut self) -> Result<bool> {
        self.step(true)
    }

    fn prev(&mut self) -> Result<bool> {
        self.step(false)
    }

    fn key(&self) -> &[u8] {
        &self.here().0[1..]
    }

    fn value(&self) -> &[u8] {
        &self.here().1
    }
}
