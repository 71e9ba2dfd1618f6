//! [`RecentSplits`]: finds the parts of tied ranges that have just been split (GR8 in docs/internals/placement.md). No I/O.
//!
//! The new part has no ties yet, and the load of both is counted anew. So they look like ranges that can go anywhere,
//! until their ties show and bring them together again. Leaseholders and operators split ranges without the planner,
//! which therefore compares the boundaries of two plans.

use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, Key};
use tokio::time::Instant;

use crate::plan::{RangeView, View};
use crate::ties::AVERAGED_OVER;

/// The ranges of a Raft group count as tied if it has so many requests per second.
const REQUESTS_MIN: f64 = 5.0;
/// If requests decide on splits, a range with this share of the limit may reach it before the next plan.
const NEAR_SPLIT: f64 = 0.5;

#[derive(Default)]
pub(crate) struct RecentSplits {
    /// The tied ranges of the last complete view by their first keys, each with its end and its Raft group.
    tied: BTreeMap<Key, (Key, GroupId)>,
    /// For each new Raft group: the one that had its keys, and when it was first seen.
    children: BTreeMap<GroupId, (GroupId, Instant)>,
}

impl RecentSplits {
    /// The Raft groups on both sides of recent splits. The halves of a group that `is_halved` are meant to go apart.
    pub fn update(
        &mut self,
        view: &View,
        is_halved: impl Fn(GroupId) -> bool,
        now: Instant,
    ) -> BTreeSet<GroupId> {
        self.children.retain(|_, (_, seen_at)| now - *seen_at < AVERAGED_OVER);
        if view.complete {
            self.children.retain(|id, _| view.ranges.contains_key(id));
            for (id, range) in &view.ranges {
                if let Some(parent) = self.tied_around(&range.span.start) {
                    self.children.entry(*id).or_insert((parent, now));
                }
            }
            self.tied.clear();
            for (id, range) in &view.ranges {
                if is_tied(view, range) && !is_halved(*id) {
                    self.tied.extend(range.spans().map(|span| (span.start.clone(), (span.end.clone(), *id))));
                }
            }
        }
        self.children.iter().flat_map(|(child, (parent, _))| [*child, *parent]).collect()
    }

    /// The Raft group of the tied range that had keys on both sides of this boundary.
    fn tied_around(&self, boundary: &Key) -> Option<GroupId> {
        let (_, (end, group)) = self.tied.range::<Key, _>(..boundary).next_back()?;
        (boundary < end).then_some(*group)
    }
}

/// Whether transactions use a range together with others, and a split of it would not be one for load.
fn is_tied(view: &View, range: &RangeView) -> bool {
    if range.is_tried {
        false
    } else if range.guests.is_empty() {
        range.cohort.is_some() && (view.is_measured || range.load.requests < NEAR_SPLIT * view.range_load)
    } else {
        range.load.requests >= REQUESTS_MIN
    }
}
