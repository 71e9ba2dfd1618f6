//! [`ForcedRegrouping`]: random joins and leaves of Raft groups, for the simulator and for chaos tests. No I/O.

use base::env::Rng;
use base::{GroupId, Key, Span};
use proto::{RangeDescriptor, SpanSet};

use crate::plan::{Cut, Division, View};
use crate::ties::Ties;

base::threshold! {
    /// Whether Raft groups join and ranges leave all the time, whatever their load is.
    pub IS_FORCED: bool = false, Switch "test.forced_regrouping", pinned false..=true;
}

/// The same pairs are tied for so many plans, so that their nodes can come together.
const PLANS_PER_DRAW: u64 = 8;
/// More transactions per second than any real tie has.
const RATE: f64 = 1e9;

/// Counts the plans, which stand in for chance.
#[derive(Default)]
pub struct ForcedRegrouping(u64);

impl ForcedRegrouping {
    /// Ties for the next plan: those of random pairs. For one draw in four, the `real` ones.
    pub fn ties(&mut self, view: &View, real: &Ties) -> Ties {
        self.0 += 1;
        let rng = Rng::new(self.0 / PLANS_PER_DRAW);
        if rng.below(4) == 0 {
            return real.clone();
        }
        let salt = rng.next_u64();
        let mut all: Vec<GroupId> = view.ranges.keys().copied().collect();
        all.retain(|id| view.ranges[id].span.end > catalog::keys::first_row());
        all.sort_by_cached_key(|id| Rng::new(salt ^ id.0).next_u64());
        Ties(
            all.as_chunks::<2>()
                .0
                .iter()
                .map(|pair| ((pair[0].min(pair[1]), pair[0].max(pair[1])), RATE))
                .collect(),
        )
    }

    /// Some guests of some groups, or the parts of their ranges between some of these `keys`.
    pub fn leaves(&self, view: &View, keys: &[Key]) -> Vec<Division> {
        let rng = Rng::new(self.0);
        let leave = |group: &RangeDescriptor| {
            let leaving: SpanSet = match rng.below(9) {
                0 | 1 => group.guests().filter(|_| rng.below(3) > 0).cloned().collect(),
                2 => {
                    let mut edges: Vec<&Key> = keys.iter().filter(|key| **key > group.span.start).collect();
                    edges.retain(|_| rng.below(keys.len() as u64) < 6);
                    edges.sort();
                    let between = edges
                        .as_chunks::<2>()
                        .0
                        .iter()
                        .map(|pair| Span::new(pair[0].clone(), pair[1].clone()));
                    group.key_set().shared_with(&between.collect())
                }
                _ => return None,
            };
            let reason = "test.forced_regrouping is on";
            (!leaving.is_empty()).then_some(Division {
                range: group.id.home_range(),
                cut: Cut::Leave(leaving),
                reason,
            })
        };
        view.raft_groups.values().filter_map(leave).collect()
    }
}
