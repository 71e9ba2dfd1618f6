//! Joins of Raft groups. First both get their replicas and their leaseholder on the same nodes.

use base::RangeId;

use super::draft::Draft;
use super::leaders::must_stay;
use super::{Change, Reason};

impl Draft<'_> {
    pub(super) fn join_raft_groups(&mut self, pairs: &[(RangeId, RangeId)]) {
        self.unite(pairs, Reason::Join, Draft::next_step_of_join);
    }

    /// What must change next before `guest` can join `host`; `None` if they cannot come together now.
    fn next_step_of_join(&self, host: RangeId, guest: RangeId) -> Option<(RangeId, Change)> {
        let (left, right) = (self.ranges.get(&host)?, self.ranges.get(&guest)?);
        if left.voters != right.voters {
            let (id, range, other) =
                if left.bytes < right.bytes { (host, left, right) } else { (guest, right, left) };
            let change = self.replica_towards(range, other)?;
            let fits = matches!(change, Change::Replica { to, .. } if self.fits(to, range.cost().follow()));
            return fits.then_some((id, change));
        }
        if left.leader == right.leader {
            return Some((host, Change::Join { right: guest, generation: right.generation }));
        }
        let moves = [(guest, right, left.leader), (host, left, right.leader)];
        let (id, _, to) = moves.into_iter().find(|(_, range, to)| {
            !must_stay(range) && self.may_lead(range, *to) && self.fits_leader(*to, [*range])
        })?;
        Some((id, Change::Leader { to }))
    }
}
