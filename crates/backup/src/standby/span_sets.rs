//! Sets of keys, as sorted spans that do not overlap.

use base::Span;

/// The set of all keys in these spans. Spans that only touch stay apart, so that each still is one index.
pub fn union(spans: impl IntoIterator<Item = Span>) -> Vec<Span> {
    let mut spans: Vec<Span> = spans.into_iter().collect();
    spans.sort_by(|a, b| a.start.cmp(&b.start));
    spans.dedup_by(|next, kept| {
        let overlaps = next.start < kept.end;
        if overlaps && next.end > kept.end {
            kept.end = next.end.clone();
        }
        overlaps
    });
    spans
}

/// The keys of the first set that the second one lacks.
pub fn difference(spans: &[Span], without: &[Span]) -> Vec<Span> {
    let mut left = Vec::new();
    for span in spans {
        let mut start = span.start.clone();
        let first = without.partition_point(|other| other.end <= span.start);
        for other in without[first..].iter().take_while(|other| other.start < span.end) {
            if start < other.start {
                left.push(Span::new(start, other.start.clone()));
            }
            start = other.end.clone();
        }
        if start < span.end {
            left.push(Span::new(start, span.end.clone()));
        }
    }
    left
}

#[cfg(test)]
mod tests {
    use base::Key;

    use super::*;

    fn spans(ends: &[(u8, u8)]) -> Vec<Span> {
        ends.iter().map(|(start, end)| Span::new(Key::from(vec![*start]), Key::from(vec![*end]))).collect()
    }

    #[test]
    fn only_spans_that_overlap_are_joined() {
        assert_eq!(union(spans(&[(5, 6), (1, 3), (2, 4), (4, 5), (1, 2)])), spans(&[(1, 4), (4, 5), (5, 6)]));
    }

    #[test]
    fn a_difference_has_no_key_of_the_second_set() {
        let left = difference(&spans(&[(1, 9), (10, 11), (12, 14)]), &spans(&[(0, 2), (4, 5), (8, 12)]));
        assert_eq!(left, spans(&[(2, 4), (5, 8), (12, 14)]));
    }
}
