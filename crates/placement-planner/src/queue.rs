//! [`MoveQueue`]: the moves of a plan that have not ended. Replicas wait for their turn at the node that gets them.
//!
//! So one plan keeps a node busy for many moves. A move may be outdated when its turn comes. Its leaseholder then refuses
//! it, because the range has another generation.

use std::collections::{BTreeMap, VecDeque};

use base::NodeId;

use crate::plan::{Change, Move};
use crate::settings::ARRIVING_MAX;

base::threshold! {
    /// How many planned replicas may wait for their move to one node.
    pub QUEUED_MAX: usize = 14, Count "placement.queued_moves", drawn 0..=2;
}

/// Moves that wait or run.
#[derive(Default)]
pub struct MoveQueue {
    /// Each with its leaseholder, by the node that gets a replica.
    waiting: BTreeMap<Option<NodeId>, VecDeque<(NodeId, Move)>>,
    running: Vec<Move>,
}

impl MoveQueue {
    /// Adds a move that this leaseholder is to carry out.
    pub fn push(&mut self, leader: NodeId, step: Move) {
        self.waiting.entry(receiver(&step)).or_default().push_back((leader, step));
    }

    /// A move whose turn has come, with its leaseholder. It now counts as running.
    pub fn start(&mut self) -> Option<(NodeId, Move)> {
        let arriving = |to: Option<NodeId>| self.running.iter().filter(|step| receiver(step) == to).count();
        let mut open =
            self.waiting.iter_mut().filter(|(to, _)| to.is_none() || arriving(**to) < ARRIVING_MAX.get());
        let (leader, step) = open.find_map(|(_, queue)| queue.pop_front())?;
        self.running.push(step.clone());
        Some((leader, step))
    }

    /// A move has ended. Returns whether another one waits to take its place.
    pub fn end(&mut self, step: &Move) -> bool {
        self.running.retain(|other| other != step);
        self.waiting.get(&receiver(step)).is_some_and(|queue| !queue.is_empty())
    }

    /// Forgets the moves that have not begun. The next plan makes them again if they still serve its goals.
    pub fn clear_waiting(&mut self) {
        self.waiting.clear();
    }

    /// The moves that have begun.
    pub fn running(&self) -> &[Move] {
        &self.running
    }
}

fn receiver(step: &Move) -> Option<NodeId> {
    match step.change {
        Change::Replica { to, .. } => Some(to),
        Change::Leader { .. } | Change::Merge { .. } | Change::Join { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use base::GroupId;

    use super::*;
    use crate::plan::Reason;

    #[test]
    fn each_node_gets_two_replicas_at_a_time() {
        let step = |range, to| {
            let change = Change::Replica { from: NodeId(1), to: NodeId(to) };
            Move { range: GroupId(range), generation: 1, change, via: None, reason: Reason::Size }
        };
        let started = |queue: &mut MoveQueue| -> Vec<u64> {
            std::iter::from_fn(|| queue.start()).map(|(_, step)| step.range.0).collect()
        };
        let mut queue = MoveQueue::default();
        for (range, to) in [(1, 4), (2, 4), (3, 4), (4, 4), (5, 5)] {
            queue.push(NodeId(2), step(range, to));
        }
        assert_eq!(started(&mut queue), [1, 2, 5]);
        assert!(!queue.end(&step(5, 5)) && queue.end(&step(2, 4)));
        assert_eq!(started(&mut queue), [3]);
        queue.clear_waiting();
        assert!(!queue.end(&step(1, 4)));
        assert_eq!(queue.running(), [step(3, 4)]);
    }
}
