//! [`propose`]: finds busy neighbours whose boundaries divide most of their commits (PL4 in docs/internals/placement.md).
//!
//! A commit in several ranges costs several times as much as one in a single range. This happens when a table was split
//! for its reads, and transactions then write all over it.

use std::collections::BTreeSet;

use base::{GroupId, Span};

use super::leaders::is_planner;
use super::targets::can_join;
use super::{RangeView, Reason, Target, View};
use crate::cost::Cost;
use crate::ties::Ties;

/// A range takes part if this share of its commits is divided.
const RANGE_DIVIDED_MIN: f64 = 0.25;
/// The same for all ranges together. It is well above what a cut accepts.
const DIVIDED_MIN: f64 = 0.5;
/// Writes have at least this share of their cost.
const WRITES_MIN: f64 = 0.3;

/// One range in place of such neighbours, if there are any that are not `barred`.
pub fn propose(view: &View, ties: &Ties, barred: &BTreeSet<GroupId>) -> Option<Target> {
    if !view.ranges.values().any(|range| range.is_busy() && is_divided(range)) {
        return None;
    }
    let mut ordered = view.ordered();
    // A range with little load may lie between two others, like a table that the transactions do not use.
    ordered.retain(|(id, range)| {
        !barred.contains(id) && range.guests.is_empty() && (is_divided(range) || !range.is_busy())
    });
    let mut rest = ordered.as_slice();
    while let Some(first) = rest.iter().position(|(_, range)| is_divided(range)) {
        rest = &rest[first..];
        let (mut bytes, mut length) = (rest[0].1.bytes, 1);
        for (before, pair) in rest.windows(2).enumerate() {
            bytes += pair[1].1.bytes;
            if !can_join(pair[0].1, pair[1].1, bytes) {
                break;
            }
            if is_divided(pair[1].1) {
                length = before + 2;
            }
        }
        let (run, after) = rest.split_at(length);
        if length > 1 && gains(run, ties) {
            let (_, home) = run.iter().max_by_key(|(_, range)| (is_planner(range), range.bytes))?;
            let span = Span::new(run[0].1.span.start.clone(), run[length - 1].1.span.end.clone());
            return Some(Target { keys: span.into(), ..Target::of(home, Reason::Divided) });
        }
        rest = after;
    }
    None
}

fn is_divided(range: &RangeView) -> bool {
    range.cost().divided >= RANGE_DIVIDED_MIN
}

/// Whether divided commits are much of the work of these ranges, and most of them would be whole in one range.
fn gains(run: &[(GroupId, &RangeView)], ties: &Ties) -> bool {
    let sum = |of: fn(Cost) -> f64| run.iter().map(|(_, range)| of(range.cost())).sum::<f64>();
    let ids: BTreeSet<GroupId> = run.iter().map(|(id, _)| *id).collect();
    let tied = |ends: usize| -> f64 {
        let inside = |id: &GroupId| usize::from(ids.contains(id));
        ties.0.iter().filter(|((a, b), _)| inside(a) + inside(b) == ends).map(|(_, rate)| *rate).sum()
    };
    let writes = sum(|cost| cost.writes);
    run.iter().any(|(_, range)| range.is_busy())
        && writes >= WRITES_MIN * sum(|cost| cost.lead)
        && sum(|cost| cost.writes * cost.divided) >= DIVIDED_MIN * writes
        && tied(2) > tied(1)
}
