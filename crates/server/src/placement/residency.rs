//! MR3: no replica of a restricted range leaves its region.
//!
//! Plans follow zones that are seconds old, and a node that has just started has none. So they cannot guarantee that.
//! The leaseholder does: before the first replica of a range leaves its region, it reads the present zones.

use std::time::Duration;

use base::NodeId;
use catalog::zone::Zone;
use placement_planner::{Locality, fit};
use proto::RangeDescriptor;
use replica::{Members, Store};
use rpc::Network;

use super::overview::Overview;
use super::zones::all_zones;

/// The repairs of other ranges wait while the zones are read.
const READ_WITHIN: Duration = Duration::from_secs(2);

/// Returns the term in which a range that is led here may get these members. The caller has claimed the range, so it
/// cannot be confirmed as settled ([`super::settle`]) between this check and the change.
///
/// # Errors
/// If the range has changed, or a new member may lie outside of its restricted home.
pub async fn permit(
    store: &Store,
    network: &Network,
    overview: &Overview,
    range: &RangeDescriptor,
    next: &Members,
) -> Result<u64, String> {
    let term = store.leader_term(range.id).filter(|_| store.descriptor(range.id).as_ref() == Some(range));
    let term = term.ok_or_else(|| format!("{} has changed", range.id))?;
    let topology = network.topology();
    let had = Members::of(range).all();
    // A range that is still on its way home gets no further replica elsewhere either.
    let was_restricted =
        overview.zones().is_some_and(|zones| all_zones(&zones, range).all(Zone::is_restricted));
    let leaving: Vec<NodeId> = next
        .all()
        .into_iter()
        .filter(|node| !had.contains(node) && (was_restricted || !topology.is_near(*node)))
        .collect();
    // So the repair of a range that spans regions, like that of the catalog, does not depend on the catalog.
    let may_be_restricted = topology.region().is_some() && !had.iter().any(|node| topology.is_far(*node));
    if leaving.is_empty() || !(was_restricted || may_be_restricted) {
        return Ok(term);
    }
    let reading =
        tokio::time::timeout(READ_WITHIN + topology.farthest() * 8, overview.refresh_zones(network));
    let zones = reading.await.map_err(|_| "the catalog does not answer".to_owned())??;
    let places: Vec<Locality> =
        leaving.iter().map(|node| Locality::greeted(topology, *node).unwrap_or_default()).collect();
    let is_refused = all_zones(&zones, range).any(|zone| places.iter().any(|at| !fit::admits(zone, at)));
    if is_refused {
        return Err(format!("{} must stay in its region", range.id));
    }
    Ok(term)
}
