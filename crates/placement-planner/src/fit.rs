//! How well the replicas of a range fit its zone: their number and their places.

use std::collections::BTreeMap;

use catalog::zone::Zone;

use crate::locality::Locality;
use crate::planted::{self, Bug};

/// The number of voters that a range should have if its zone asks for so many, and so many nodes can hold them. With too
/// few nodes it is odd: an even number tolerates no more failures than one fewer.
pub fn wanted(configured: usize, nodes: usize) -> usize {
    if nodes >= configured { configured } else { nodes.saturating_sub(1) | 1 }
}

/// [`wanted`] for nodes at these places. `None` is a silent node whose place is not known: it may be just the right one.
pub fn voter_count(zone: &Zone, nodes: &[Option<&Locality>]) -> usize {
    if zone.is_restricted() {
        // Two copies are better than one, and there can be no third.
        return nodes
            .iter()
            .filter(|at| at.is_none_or(|at| admits(zone, at)))
            .count()
            .clamp(1, zone.voters());
    }
    let most = wanted(zone.voters(), nodes.len());
    if !survives_region(zone) {
        return most;
    }
    // DI1. For example, regions with 3, 1 and 1 nodes get three voters: of five, the first region would have a quorum.
    let used = nodes.iter().copied().filter(|at| at.is_none_or(|at| zone.uses(at.tiers())));
    let fits =
        |count: &usize| used.clone().count() - beyond_minority(used.clone().flatten(), *count) >= *count;
    (3..=most).rev().filter(|count| count % 2 == 1).find(fits).unwrap_or(most)
}

/// MR3: whether a node may get a replica.
pub fn admits(zone: &Zone, at: &Locality) -> bool {
    zone.admits(at.tiers()) || planted::on(Bug::RepairLeavesRegion)
}

/// Whether ranges of this zone may have replicas that never vote, or depend on the regions of nodes.
pub fn has_roles(zone: &Zone) -> bool {
    !zone.regions.is_empty() || zone.voters() < zone.num_replicas
}

/// The non-voters that a zone asks for by their number, and not by regions.
pub fn counted_non_voters(zone: &Zone) -> usize {
    if zone.home.is_some() { 0 } else { zone.num_replicas - zone.voters() }
}

/// The regions that need a non-voter, if the voters are at these places.
pub fn regions_without<'z, 'l>(
    zone: &'z Zone,
    voters: impl Iterator<Item = &'l Locality> + Clone,
) -> Vec<&'z str> {
    let all = zone.regions.iter().map(String::as_str).filter(|_| !zone.is_restricted());
    all.filter(|region| voters.clone().all(|at| at.region() != Some(*region))).collect()
}

fn survives_region(zone: &Zone) -> bool {
    zone.survives_region && !planted::on(Bug::QuorumInOneRegion)
}

/// How many of these places are too many in their region, if a range with so many `voters` must survive its loss.
fn beyond_minority<'l>(places: impl Iterator<Item = &'l Locality>, voters: usize) -> usize {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for region in places.filter_map(Locality::region) {
        *counts.entry(region).or_default() += 1;
    }
    counts.values().map(|count| count.saturating_sub(voters.saturating_sub(1) / 2)).sum()
}

/// What is wrong with the places of a range's voters, the most important first. Less is better.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Misfit {
    /// DI1: voters that make the range depend on one region.
    pub concentration: usize,
    /// Voters in regions that the home of the range does not use.
    pub strays: usize,
    /// Replicas that break the constraints.
    pub violations: usize,
    /// [`Locality::closeness`] of all pairs of replicas: close ones fail together.
    pub crowding: u32,
    /// The rank of the best replica in the lease preferences.
    pub preference: usize,
}

impl Misfit {
    /// The parts that the zone demands. The others are only wishes.
    pub fn demands(self) -> (usize, usize, usize) {
        (self.concentration, self.strays, self.violations)
    }

    /// For replicas at these places.
    pub fn of<'l>(zone: &Zone, replicas: impl Iterator<Item = &'l Locality> + Clone) -> Misfit {
        let tiers = replicas.clone().map(Locality::tiers);
        let to_later = |(n, at): (usize, &Locality)| -> u32 {
            replicas.clone().skip(n + 1).map(|other| at.closeness(other)).sum()
        };
        // Non-voters can make up a number, but cannot mend a condition for all replicas.
        let made_up = counted_non_voters(zone).min(zone.constraints.counted());
        Misfit {
            concentration: if survives_region(zone) {
                beyond_minority(replicas.clone(), replicas.clone().count())
            } else {
                0
            },
            strays: tiers.clone().filter(|at| !zone.uses(at)).count(),
            violations: zone.constraints.violations(tiers.clone()).saturating_sub(made_up)
                + zone.voter_constraints.violations(tiers.clone()),
            crowding: replicas.clone().enumerate().map(to_later).sum(),
            preference: tiers.map(|at| zone.lease_preferences.rank(at)).min().unwrap_or(0),
        }
    }
}

/// A zone with these settings, for the tests of this crate and of `server`.
///
/// # Panics
/// If a setting is not valid.
pub fn zone(settings: &[(&str, &str)]) -> Zone {
    let mut config = catalog::zone::ZoneConfig::default();
    for (name, value) in settings {
        config.set(name, Some(value)).expect("a valid setting");
    }
    Zone::default().with(Some(&config))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_few_nodes_get_an_odd_number_of_replicas() {
        assert_eq!([0, 1, 2, 3, 4, 5, 6].map(|nodes| wanted(5, nodes)), [1, 1, 1, 3, 3, 5, 5]);
        assert_eq!([2, 3, 4].map(|nodes| wanted(4, nodes)), [1, 3, 4]);
    }

    #[test]
    fn constraints_count_more_than_distance() {
        let zone = zone(&[("constraints", "[+region=eu]")]);
        let misfit =
            |places: [&str; 2]| Misfit::of(&zone, places.map(|at| Locality::parse(at).unwrap()).iter());
        let (a, b, far) = ("region=eu,zone=a", "region=eu,zone=b", "region=us,zone=a");
        assert!(misfit([a, b]) < misfit([a, a]) && misfit([a, a]) < misfit([a, far]));
    }
}
