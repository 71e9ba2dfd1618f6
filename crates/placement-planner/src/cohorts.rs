//! [`assign`]: divides the ranges that transactions use together into cohorts. One node should lead a cohort. No I/O.
//!
//! The members of a cohort keep their own Raft groups. [`super::raft_groups`] decides which of them share one.
//!
//! The strongest tie joins its two cohorts first. So if ranges are too many or too busy for one node, the weakest ties
//! are cut. The rules GR1 to GR8 are in docs/internals/placement.md.

use std::collections::BTreeMap;

use base::GroupId;

use crate::plan::View;
use crate::ties::Ties;
use crate::unions::Unions;

/// All leaderships of a cohort move at the same time.
const RANGES_MAX: usize = 32;
/// A tie needs so many transactions per second …
const RATE_MIN: f64 = 5.0;
/// … and this share of the requests of the quieter side. Otherwise a few transactions would keep much load from being
/// spread.
const SHARE_MIN: f64 = 0.02;
/// GR2: a tie inside of a cohort holds until it has less than this part of both.
const HOLDS_DOWN_TO: f64 = 0.1;

/// The cohort of each range that has one. A cohort is named after one of its members.
pub type Cohorts = BTreeMap<GroupId, GroupId>;

/// What the ranges of a cohort have together.
struct Sums {
    ranges: usize,
    requests: f64,
    /// Their load, in the unit of [`View::capacity`].
    weight: f64,
}

/// The cohorts of these ranges, which had the cohorts `before`. A new planner has none, and takes ranges with one
/// leaseholder for a cohort.
pub fn assign(view: &View, ties: &Ties, before: Option<&Cohorts>) -> Cohorts {
    let mut all = Vec::new();
    for ((a, b), rate) in ties.strongest_first() {
        // A merge may have absorbed one.
        let (Some(left), Some(right)) = (view.ranges.get(&a), view.ranges.get(&b)) else { continue };
        let was_together = match before {
            Some(before) => before.get(&a).is_some_and(|cohort| before.get(&b) == Some(cohort)),
            None => left.leader == right.leader,
        };
        let needed = RATE_MIN.max(SHARE_MIN * left.load.requests.min(right.load.requests));
        let part = if was_together { HOLDS_DOWN_TO } else { 1.0 };
        if rate >= needed * part {
            all.push((a, b, rate, was_together));
        }
    }
    // Of two similar ties, the one that holds a cohort comes first.
    let strength = |tie: &(GroupId, GroupId, f64, bool)| if tie.3 { 2.0 * tie.2 } else { tie.2 };
    all.sort_by(|a, b| strength(b).total_cmp(&strength(a)));

    let capacity = view.capacity();
    let alone = |id: GroupId| {
        let range = &view.ranges[&id];
        let requests = range.load.requests;
        Sums { ranges: 1, requests, weight: range.cost.map_or(requests, |cost| cost.lead) }
    };
    let mut cohorts = Unions::new();
    for (a, b, rate, was_together) in all {
        cohorts.unite([a, b], alone, |left, right| {
            let (ranges, weight) = (left.ranges + right.ranges, left.weight + right.weight);
            let joins = if was_together {
                weight <= capacity.overload
            } else {
                weight <= capacity.gather && rate >= SHARE_MIN * left.requests.min(right.requests)
            };
            let requests = left.requests + right.requests;
            (joins && ranges <= RANGES_MAX).then_some(Sums { ranges, requests, weight })
        });
    }
    cohorts.into_names()
}
