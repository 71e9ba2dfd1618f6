//! [`Guard`]: a condition that must hold at the commit timestamp (RC3, RC4 in docs/internals/isolation.md).

use std::sync::Arc;

use base::{Span, Timestamp};
use serde::{Deserialize, Serialize};
use sql_eval::Program;

/// A condition on some keys, from a timestamp of its own up to that of the validation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Guard {
    /// The keys.
    pub span: Span,
    /// When the condition was seen to hold.
    pub since: Timestamp,
    /// The condition.
    pub kind: GuardKind,
}

/// What a [`Guard`] demands.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum GuardKind {
    /// No other transaction has written or deleted a key.
    Unchanged,
    /// No other transaction has deleted a key.
    Present,
    /// No other transaction has written a row that passes the filter of this program.
    Unmatched(#[serde(with = "crate::wire::message::own")] Arc<Program>),
    /// The transaction has held its lock on the one key without a gap.
    Locked,
    /// The one key has no value, however old. The transaction has not looked at it.
    Absent,
}

impl Guard {
    /// The parts of the guards that lie in these disjoint spans.
    pub fn within(guards: Option<&[Guard]>, spans: &[Span]) -> Option<Vec<Guard>> {
        let guards = guards?;
        let mut spans: Vec<&Span> = spans.iter().collect();
        spans.sort_unstable_by(|a, b| a.start.cmp(&b.start));
        let mut parts = Vec::new();
        for guard in guards {
            let first = spans.partition_point(|span| span.end <= guard.span.start);
            for span in spans[first..].iter().take_while(|span| span.start < guard.span.end) {
                let start = (&span.start).max(&guard.span.start).clone();
                let end = (&span.end).min(&guard.span.end).clone();
                parts.push(Guard {
                    span: Span::new(start, end),
                    since: guard.since,
                    kind: guard.kind.clone(),
                });
            }
        }
        Some(parts)
    }
}

#[cfg(test)]
mod tests {
    use base::Key;

    use super::*;

    fn span(start: u8, end: u8) -> Span {
        Span::new(Key::from(vec![start]), Key::from(vec![end]))
    }

    #[test]
    fn guards_are_cut_to_spans_in_any_order() {
        let guard = |span| Guard { span, since: Timestamp::ZERO, kind: GuardKind::Unchanged };
        let guards = [guard(span(1, 8)), guard(span(4, 6)), guard(span(6, 7))];
        let parts = Guard::within(Some(&guards), &[span(6, 9), span(2, 4)]).expect("there are guards");
        let spans: Vec<Span> = parts.into_iter().map(|guard| guard.span).collect();
        assert_eq!(spans, [span(2, 4), span(6, 8), span(6, 7)]);
        assert!(Guard::within(None, &[span(1, 2)]).is_none());
    }
}
