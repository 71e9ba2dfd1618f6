//! Joins of Raft groups. First they get their replicas and their leaseholders on the same nodes.

use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, NodeId};

use super::draft::Draft;
use super::{Change, RangeView, Reason, View};
use crate::raft_groups::allows_groups;

/// How many joins run at the same time. Those of one plan share the flushes of their nodes.
const JOINS_MAX: usize = 8;

impl View {
    /// Whether a range may share a Raft group. System keys and ranges with regions never do.
    pub fn may_share(&self, range: &RangeView) -> bool {
        self.shares_groups && range.span.start >= catalog::keys::first_row() && allows_groups(&range.zone)
    }

    /// Whether a range must not move for a join, because of a trial or of its clients.
    pub fn stays_for_joins(&self, id: GroupId) -> bool {
        self.ranges.get(&id).is_some_and(|range| range.is_tried || (range.is_busy() && range.is_with_clients))
    }
}

impl Draft<'_> {
    /// Moves the groups of each list to its first one. Those that are on the same nodes join in pairs, so n groups need
    /// about log n rounds. No later goal takes them apart meanwhile.
    pub(super) fn join_raft_groups(&mut self, view: &View, may_move: bool) {
        for groups in &view.joins {
            let Some(host) = groups.first().and_then(|id| self.ranges.get(id)).cloned() else { continue };
            let mut places: BTreeMap<(NodeId, BTreeSet<NodeId>), Vec<GroupId>> = BTreeMap::new();
            let mut coming = Vec::new();
            self.joining.extend(groups.iter().filter(|id| !view.stays_for_joins(**id)));
            for &id in groups {
                let Some(range) = self.ranges.get(&id) else { continue };
                let Some(change) =
                    self.step_to_host(range, &host).filter(|_| may_move && !view.stays_for_joins(id))
                else {
                    places.entry((range.leader, range.voters.clone())).or_default().push(id);
                    continue;
                };
                let can_begin = if let Change::Replica { to, .. } = change {
                    self.has_room(to)
                } else {
                    self.can_transfer()
                };
                if can_begin && self.free.contains(&id) {
                    self.add(id, change, Reason::Join);
                }
                coming.extend([id, groups[0]]);
            }
            for together in places.values().filter(|together| together.len() > 1) {
                let free: Vec<GroupId> = together.iter().copied().filter(|id| self.free.remove(id)).collect();
                for pair in free.as_chunks::<2>().0.iter().take(JOINS_MAX.saturating_sub(self.merges)) {
                    let generation = self.ranges[&pair[1]].generation;
                    self.add(pair[0], Change::Join { right: pair[1], generation }, Reason::Join);
                }
            }
            for id in coming {
                self.free.remove(&id);
            }
        }
    }

    /// What must change next so that a range is on the nodes of `host`. `None` if it is there, or cannot come now.
    fn step_to_host(&self, range: &RangeView, host: &RangeView) -> Option<Change> {
        if range.voters != host.voters {
            let fits = |change: &Change| matches!(change, Change::Replica { to, .. } if self.fits(*to, range.cost().follow()));
            return self.replica_towards(range, host).filter(fits);
        }
        let to = host.leader;
        (range.leader != to && self.may_lead(range, to) && self.fits_leader(to, [range]))
            .then_some(Change::Leader { to })
    }
}
