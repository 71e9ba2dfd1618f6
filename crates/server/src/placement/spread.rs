//! Spreads the empty ranges of a load over the nodes, before they get their data.
//!
//! The planner would see nothing to even out until the data are there, and would then copy them. Here each range takes
//! the nodes in turn, beginning with the one that its id selects. That needs no state, and no message to the planner.

use std::time::Duration;

use base::{Key, NodeId, Span};
use catalog::zone::Zone;
use placement_planner::fit::{self, Misfit};
use placement_planner::plan::{Change, Move, Reason};
use placement_planner::settings::REBALANCES;
use proto::{
    RangeDescriptor, RangeMode, RangeStatus, ReadOptions, Request, Response, ScanRequest, ScanResponse,
    ScanRows,
};
use txn::Coordinator;

use super::mover::Mover;
use super::overview::NodeSummary;
use crate::peers::calls::Call;
use crate::peers::range_status::RangeStatuses;

/// The most moves and pauses for one range.
const STEPS_MAX: usize = 12;
/// How long to wait for the election in a new range.
const PAUSE: Duration = Duration::from_millis(25);

/// Moves the range that begins at this key to its nodes, if it has no rows.
///
/// # Errors
/// If a move fails. The range works where it is.
pub async fn place(ranges: &RangeStatuses, coordinator: &Coordinator, start: &Key) -> Result<(), String> {
    let RangeStatuses { peers, store, overview } = ranges;
    let nodes = able_nodes(ranges).await;
    let Some(zones) = overview.zones().filter(|_| nodes.len() > 1 && REBALANCES.get()) else { return Ok(()) };
    for _ in 0..STEPS_MAX {
        let status = ranges.all(&Span::point(start.clone())).await.map_err(|error| error.to_string())?.pop();
        let (range, leader) = match status {
            Some(RangeStatus { mode: RangeMode::Degraded, .. }) => break,
            Some(status) if status.descriptor.is_grouped() => break,
            Some(RangeStatus { descriptor, leaseholder: Some(leader), .. })
                if descriptor.span.start == *start =>
            {
                (descriptor, leader)
            }
            _ => {
                tokio::time::sleep(PAUSE).await;
                continue;
            }
        };
        let Some(step) = next_move(&range, leader, &nodes, zones.at(&range.span)) else { break };
        if !is_empty(coordinator, range.span).await {
            break;
        }
        let is_last = matches!(step.change, Change::Leader { .. });
        if leader == store.node() {
            let mover = Mover::new(ranges);
            Box::pin(mover.execute(&step)).await?;
        } else {
            let answer = peers.call(leader, &Call::carry_out(step)).await;
            answer.map_err(|error| error.to_string())??;
        }
        if is_last {
            break;
        }
    }
    Ok(())
}

/// The live nodes that stay in the cluster, in the order of their ids.
async fn able_nodes(ranges: &RangeStatuses) -> Vec<NodeSummary> {
    let here = ranges.store.node();
    let summary = ranges.overview.summary();
    let mut live = ranges.peers.live();
    live.push(here);
    live.sort();
    let mut nodes = Vec::new();
    for node in live {
        let locality = match summary.node(node) {
            Some(known) => (!known.leaving).then(|| known.locality.clone()),
            // A restore often begins before the planner of a new cluster has listed its nodes.
            None if node == here => Some(ranges.overview.locality().clone()),
            None => ranges.peers.look_up(node, &Call::locality()).await,
        };
        if let Some(locality) = locality {
            nodes.push(NodeSummary { node, locality, replicas: 0, leaders: 0, bytes: 0, leaving: false });
        }
    }
    nodes
}

/// The next step towards the nodes whose turn it is. No step makes the range fit its zone worse.
fn next_move(range: &RangeDescriptor, leader: NodeId, nodes: &[NodeSummary], zone: &Zone) -> Option<Move> {
    let mut turn: Vec<&NodeSummary> = nodes.iter().collect();
    turn.rotate_left(range.id.0 as usize % nodes.len());
    let votes = |at: &usize| range.voters().any(|voter| voter == turn[*at].node);
    let (voters, others): (Vec<usize>, Vec<usize>) = (0..turn.len()).partition(votes);
    if voters.len() < if fit::has_roles(zone) { range.voters().count() } else { range.replicas.len() } {
        return None;
    }
    let step =
        |change, via, reason| Move { range: range.id, generation: range.generation, change, via, reason };
    let misfit = |places: &[usize]| Misfit::of(zone, places.iter().map(|at| &turn[*at].locality));
    for to in others {
        for &from in voters.iter().rev() {
            let after: Vec<usize> = voters.iter().map(|&at| if at == from { to } else { at }).collect();
            if (misfit(&after), to) < (misfit(&voters), from) {
                let successor = range.voters().find(|voter| *voter != leader);
                let via = successor.filter(|_| turn[from].node == leader);
                return Some(step(
                    Change::Replica { from: turn[from].node, to: turn[to].node },
                    via,
                    Reason::Size,
                ));
            }
        }
    }
    let best = voters.iter().min_by_key(|at| zone.lease_preferences.rank(turn[**at].locality.tiers()))?;
    let to = turn[*best].node;
    (to != leader).then(|| step(Change::Leader { to }, None, Reason::Leaders))
}

/// Rows of other tables would have to be copied, and their clients would notice a move.
async fn is_empty(coordinator: &Coordinator, span: Span) -> bool {
    let Ok(read_ts) = coordinator.clock().now() else { return false };
    let read = ReadOptions {
        txn: None,
        read_ts,
        uncertainty_limit: read_ts,
        lock: None,
        stale_ok: false,
        turn: None,
        begun: None,
        marks: None,
    };
    let scan = ScanRequest { span, reverse: false, row_limit: 1, byte_limit: 0, program: None, read };
    match coordinator.sender().send(Request::Scan(scan)).await {
        Ok(Response::Scan(ScanResponse { rows: ScanRows::Raw(rows), resume: None, .. })) => rows.is_empty(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use base::GroupId;
    use placement_planner::Locality;
    use proto::ReplicaDescriptor;

    use super::*;

    /// The replicas and leases of six nodes, after twelve ranges were split off on the first three.
    fn spread(zone: &Zone) -> ([u32; 6], [u32; 6]) {
        let node = |id: u64| {
            let locality = Locality::parse(&format!("host=h{id}")).unwrap();
            NodeSummary { node: NodeId(id), locality, replicas: 0, leaders: 0, bytes: 0, leaving: false }
        };
        let nodes: Vec<NodeSummary> = (0..6).map(node).collect();
        let mut counts = ([0; 6], [0; 6]);
        for id in 0..12 {
            let replicas = (0..3).map(|id| ReplicaDescriptor { node: NodeId(id), voter: true }).collect();
            let mut range = RangeDescriptor {
                id: GroupId(id),
                span: Span::all(),
                replicas,
                generation: 1,
                raft_group: None,
            };
            let mut leader = NodeId(0);
            while let Some(step) = next_move(&range, leader, &nodes, zone) {
                leader = step.via.unwrap_or(leader);
                match step.change {
                    Change::Replica { from, to } => {
                        assert_ne!(from, leader);
                        range.replicas.iter_mut().find(|replica| replica.node == from).unwrap().node = to;
                    }
                    Change::Leader { to } => leader = to,
                    Change::Merge { .. } | Change::Join { .. } => panic!("nothing is merged"),
                }
            }
            range.voters().for_each(|voter| counts.0[voter.0 as usize] += 1);
            counts.1[leader.0 as usize] += 1;
        }
        counts
    }

    #[test]
    fn new_ranges_take_the_nodes_of_their_zone_in_turn() {
        assert_eq!(spread(&Zone::default()), ([6; 6], [2; 6]));
        let zone = fit::zone(&[("constraints", "[-host=h1]"), ("lease_preferences", "[[+host=h4]]")]);
        let (replicas, leases) = spread(&zone);
        assert_eq!((replicas[1], leases[4]), (0, 12));
    }
}
