//! [`Leaders`]: tells the moves of placement from a wave of elections.

use std::collections::BTreeMap;

use base::GroupId;
use proto::RangeEvent;

use super::prober::PAUSE;
use crate::cluster::Cluster;
use crate::net::Host;
use crate::time;

/// Placement may move a leadership away from a node that leads too much, and back. If the probes tie the range to
/// another Raft group, the leader's replica moves for the join, and then the leadership.
const CHANGES_MAX: usize = 4;
/// So many changes need no successful move: a transfer that fails can take a leadership away, and bring it back.
const UNEXPLAINED_MAX: usize = 2;

/// The leaders that each range has had, in order.
#[derive(Default)]
pub struct Leaders(BTreeMap<GroupId, Vec<Host>>);

impl Leaders {
    /// Looks at the nodes, if that is due. Fails if the leader of a range has changed too often for any reason.
    pub fn note(&mut self, cluster: &Cluster, nodes: usize) -> Result<(), String> {
        if !time::now().as_nanos().is_multiple_of(PAUSE.as_nanos()) {
            return Ok(());
        }
        let mut now: BTreeMap<GroupId, Vec<Host>> = BTreeMap::new();
        for node in 0..nodes {
            let led = cluster.store(node).and_then(|store| store.led_ranges().ok()).unwrap_or_default();
            led.iter().for_each(|range| now.entry(range.id).or_default().push(node));
        }
        for (range, nodes) in now {
            let leaders = self.0.entry(range).or_default();
            // For a moment the last leader may not know of the next one.
            if leaders.last().is_none_or(|last| !nodes.contains(last)) {
                leaders.push(nodes[0]);
            }
            if leaders.len() > CHANGES_MAX + 1 {
                return Err(format!("the leader of {range} has changed more than {CHANGES_MAX} times"));
            }
        }
        Ok(())
    }

    /// Whether some changes must be explained by moves.
    pub fn need_moves(&self) -> bool {
        self.explain(&[]).is_err()
    }

    /// Fails unless the range log of the same time has enough successful moves for the changes.
    pub fn explain(&self, log: &[RangeEvent]) -> Result<(), String> {
        for (group, leaders) in &self.0 {
            let range = group.home_range();
            let successes = log.iter().filter(|event| event.range == range && event.error.is_none());
            let moves = successes.filter(|event| event.change.starts_with("move ")).count();
            let changes = leaders.len() - 1;
            if changes > moves + UNEXPLAINED_MAX {
                return Err(format!("the leader of {range} has changed {changes} times, with {moves} moves"));
            }
        }
        Ok(())
    }
}
