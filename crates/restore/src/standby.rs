//! The checks of a restore, for the descriptors that a standby takes from its primary.

use catalog::{Descriptor, DescriptorId, Snapshot};
use datum::Result;
use exec_state::node::Node;
use proto::BoxFuture;

use super::{regions, soundness};

/// Checks new descriptors in the catalog that has them (V5).
///
/// # Errors
/// XX001 if one is invalid; 42704 if a database has a region in which this cluster has no node.
pub fn check_followed<'a>(
    node: &'a Node,
    catalog: &'a Snapshot,
    new: &'a [(DescriptorId, Descriptor)],
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        soundness::check_ids(catalog, &new.iter().map(|(id, _)| *id).collect())?;
        soundness::check(catalog, new)?;
        regions::check_cluster(node, new).await
    })
}
