//! Dividing the key space among spans that overlap, the first come first served.

use std::collections::BTreeMap;

use bytes::Bytes;
use proto::kv::Span;

/// The keys that nobody has taken yet: the end of each free span by its start. An empty end is that of the key space.
pub(crate) struct FreeKeys(BTreeMap<Bytes, Bytes>);

fn is_before(key: &Bytes, end: &Bytes) -> bool {
    end.is_empty() || key < end
}

pub(crate) fn overlap(one: &Span, other: &Span) -> bool {
    is_before(&one.start, &other.end) && is_before(&other.start, &one.end)
}

impl FreeKeys {
    pub(crate) fn all() -> Self {
        Self(BTreeMap::from([(Bytes::new(), Bytes::new())]))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The free spans that have keys of a span.
    fn meeting(&self, span: &Span) -> Vec<Span> {
        let first = self.0.range(..=span.start.clone()).next_back().map_or(&span.start, |(start, _)| start);
        let free = self.0.range(first.clone()..).map(|(start, end)| Span { start: start.clone(), end: end.clone() });
        free.take_while(|free| is_before(&free.start, &span.end)).filter(|free| overlap(free, span)).collect()
    }

    /// Whether all keys of a span are free.
    pub(crate) fn has(&self, span: &Span) -> bool {
        let reaches = |free: &Span| free.end.is_empty() || (!span.end.is_empty() && span.end <= free.end);
        self.meeting(span).first().is_some_and(|free| free.start <= span.start && reaches(free))
    }

    /// Takes what is free of a span, and answers it.
    pub(crate) fn take(&mut self, span: &Span) -> Vec<Span> {
        let mut taken = self.meeting(span);
        for part in &mut taken {
            self.0.remove(&part.start);
            if part.start < span.start {
                self.0.insert(std::mem::replace(&mut part.start, span.start.clone()), span.start.clone());
            }
            if !span.end.is_empty() && is_before(&span.end, &part.end) {
                self.0.insert(span.end.clone(), std::mem::replace(&mut part.end, span.end.clone()));
            }
        }
        taken
    }
}
