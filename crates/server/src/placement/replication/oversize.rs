//! [`OversizeGroups`]: a Raft group that has grown on a single node gets further replicas after the planner has divided it.
//!
//! A snapshot begins again after each restart or change of the leader, so that of a very large group may never end.

use std::collections::BTreeMap;
use std::time::Duration;

use base::GroupId;
use placement_planner::raft_groups::BYTES_MAX;
use tokio::time::Instant;

/// After this time a group gets its replicas whatever its size is. The planner halves it twice a minute.
const WAIT_MAX: Duration = Duration::from_secs(300);

/// Since when each group with one replica has waited.
#[derive(Default)]
pub(super) struct OversizeGroups(BTreeMap<GroupId, Instant>);

impl OversizeGroups {
    /// Whether a group of this size, which should get more replicas, waits to be divided.
    pub(super) fn waits(&mut self, group: GroupId, bytes: u64) -> bool {
        // The planner may know a slightly lower size.
        bytes > BYTES_MAX.get() / 4 * 5
            && self.0.entry(group).or_insert_with(Instant::now).elapsed() < WAIT_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_group_waits_until_it_is_divided_but_not_for_ever() {
        let mut groups = OversizeGroups::default();
        let limit = BYTES_MAX.get();
        assert!(groups.waits(GroupId(2), 4 * limit));
        assert!(!groups.waits(GroupId(2), limit));
        tokio::time::advance(WAIT_MAX).await;
        assert!(!groups.waits(GroupId(2), 4 * limit));
        assert!(groups.waits(GroupId(3), 2 * limit));
    }
}
