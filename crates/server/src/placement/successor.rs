//! Chooses the next leader of a range that this node must give up.

use base::NodeId;
use proto::RangeDescriptor;
use rpc::Network;

/// Another live voter. One that is not sick is preferred, and then one in this region.
pub(crate) fn next_leader(network: &Network, range: &RangeDescriptor) -> Option<NodeId> {
    let me = network.me().node;
    let mut live: Vec<NodeId> = range.voters().filter(|node| *node != me && network.is_live(*node)).collect();
    let is_well = |node: &NodeId| !network.is_sick(*node);
    let is_near = |node: &NodeId| network.topology().is_near(*node);
    for is_preferred in [&is_well as &dyn Fn(&NodeId) -> bool, &is_near] {
        if live.iter().any(is_preferred) {
            live.retain(is_preferred);
        }
    }
    // Depends on the range, so that the leaderships are distributed over the nodes.
    let chosen = range.id.0 as usize % live.len().max(1);
    (!live.is_empty()).then(|| live.swap_remove(chosen))
}
