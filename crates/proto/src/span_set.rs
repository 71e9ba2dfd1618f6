//! [`SpanSet`]: a set of keys that need not be contiguous.

use base::{Key, Span};

/// Spans in key order that are not empty, and neither overlap nor touch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SpanSet(Vec<Span>);

impl SpanSet {
    /// The keys of all these spans.
    pub fn new(mut spans: Vec<Span>) -> SpanSet {
        spans.retain(|span| !span.is_empty());
        spans.sort_by(|a, b| a.start.cmp(&b.start));
        spans.dedup_by(|next, kept| {
            let joins = next.start <= kept.end;
            if joins && next.end > kept.end {
                kept.end = next.end.clone();
            }
            joins
        });
        SpanSet(spans)
    }

    /// Its spans.
    pub fn spans(&self) -> &[Span] {
        &self.0
    }

    /// Its spans.
    pub fn into_spans(self) -> Vec<Span> {
        self.0
    }

    /// Whether it has no keys.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Those of its spans that share a key with this one.
    pub fn overlapping(&self, span: &Span) -> &[Span] {
        let from = &self.0[self.0.partition_point(|other| other.end <= span.start)..];
        &from[..from.partition_point(|other| other.start < span.end)]
    }

    /// Whether it has all keys of a span that is not empty.
    pub fn covers(&self, span: &Span) -> bool {
        self.overlapping(span).first().is_some_and(|other| other.contains_span(span))
    }

    /// The index of the span with this key.
    pub fn position(&self, key: &[u8]) -> Option<usize> {
        let at = self.0.partition_point(|span| span.end.as_bytes() <= key);
        self.0.get(at).is_some_and(|span| span.start.as_bytes() <= key).then_some(at)
    }

    /// Whether it has this key.
    pub fn contains(&self, key: &[u8]) -> bool {
        self.position(key).is_some()
    }

    /// Its keys that `other` does not have.
    pub fn without(&self, other: &SpanSet) -> SpanSet {
        let mut rest = Vec::new();
        let mut keep = |start: &Key, end: &Key| {
            rest.extend((start < end).then(|| Span::new(start.clone(), end.clone())))
        };
        for span in &self.0 {
            let mut start = &span.start;
            for taken in other.overlapping(span) {
                keep(start, &taken.start);
                start = &taken.end;
            }
            keep(start, &span.end);
        }
        SpanSet(rest)
    }

    /// Its keys that `other` has too.
    pub fn shared_with(&self, other: &SpanSet) -> SpanSet {
        let shared = |span| other.overlapping(span).iter().filter_map(move |theirs| theirs.intersect(span));
        SpanSet(self.0.iter().flat_map(shared).collect())
    }
}

impl From<Span> for SpanSet {
    fn from(span: Span) -> SpanSet {
        SpanSet::new(vec![span])
    }
}

impl FromIterator<Span> for SpanSet {
    fn from_iter<I: IntoIterator<Item = Span>>(spans: I) -> SpanSet {
        SpanSet::new(spans.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: u8 = 6;

    fn span(start: u8, end: u8) -> Span {
        Span::new(Key::from(vec![start]), Key::from(vec![end]))
    }

    /// It has the keys that begin with the numbers of these bits.
    fn set(bits: u8) -> SpanSet {
        (0..KEYS).rev().filter(|key| bits >> key & 1 == 1).map(|key| span(key, key + 1)).collect()
    }

    #[test]
    fn all_small_sets_behave_as_their_bits_do() {
        for bits in 0..1 << KEYS {
            for other in 0..1 << KEYS {
                assert_eq!(set(bits).without(&set(other)), set(bits & !other));
                assert_eq!(set(bits).shared_with(&set(other)), set(bits & other));
            }
            for (start, end) in (0..KEYS).flat_map(|start| (start + 1..=KEYS).map(move |end| (start, end))) {
                let wanted = (1 << end) - (1 << start);
                assert_eq!(set(bits).contains(&[start]), bits >> start & 1 == 1);
                assert_eq!(set(bits).covers(&span(start, end)), bits & wanted == wanted);
                assert_eq!(set(bits).overlapping(&span(start, end)).is_empty(), bits & wanted == 0);
            }
        }
    }
}
