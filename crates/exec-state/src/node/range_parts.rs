//! [`RangeMap`]: divides spans by their ranges, so that work on them can run where the data are.

use base::{NodeId, Span};
use datum::Result;
use proto::RangeStatus;

use crate::basics::error::from_kv;
use crate::node::Node;

/// Some ranges at one moment. It is only a hint: its parts cover their spans exactly, whatever it knows.
pub struct RangeMap(Vec<RangeStatus>);

/// What some spans have in one range.
pub struct RangePart {
    /// Ascending, and at least one.
    pub spans: Vec<Span>,
    pub leaseholder: Option<NodeId>,
    /// The size of the whole range on disk.
    pub range_bytes: u64,
}

impl RangeMap {
    /// The ranges from the first to the last key of these spans.
    pub async fn around(node: &Node, spans: &[Span]) -> Result<RangeMap> {
        let Some(hull) = hull(spans) else { return Ok(RangeMap(Vec::new())) };
        let mut ranges = node.ranges.statuses(&hull).await.map_err(|error| from_kv(&error))?;
        // The list is put together from several nodes. It may have gaps, and ranges from before and after a split.
        ranges.sort_by(|a, b| a.descriptor.span.start.cmp(&b.descriptor.span.start));
        ranges.dedup_by(|a, b| a.descriptor.span.start == b.descriptor.span.start);
        Ok(RangeMap(ranges))
    }

    /// The parts of ascending spans, in the order of their keys.
    pub fn divide(&self, spans: Vec<Span>) -> Vec<RangePart> {
        let mut parts: Vec<(usize, RangePart)> = Vec::new();
        for Span { mut start, end } in spans {
            // The number of ranges that begin at or before the part.
            let mut at = self.0.partition_point(|range| range.descriptor.span.start <= start);
            while start < end {
                let next =
                    self.0.get(at).map_or(&end, |range| &range.descriptor.span.start).min(&end).clone();
                let span = Span::new(std::mem::replace(&mut start, next.clone()), next);
                match parts.last_mut() {
                    Some((last, part)) if *last == at => part.spans.push(span),
                    _ => {
                        let range = at.checked_sub(1).and_then(|at| self.0.get(at));
                        let leaseholder = range.and_then(|range| range.leaseholder);
                        let range_bytes = range.map_or(0, |range| range.bytes);
                        parts.push((at, RangePart { spans: vec![span], leaseholder, range_bytes }));
                    }
                }
                at += 1;
            }
        }
        parts.into_iter().map(|(_, part)| part).collect()
    }
}

/// The smallest span that contains all of these.
pub fn hull(spans: &[Span]) -> Option<Span> {
    let start = spans.iter().map(|span| &span.start).min()?;
    let end = spans.iter().map(|span| &span.end).max()?;
    Some(Span::new(start.clone(), end.clone()))
}
