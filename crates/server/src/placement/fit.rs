//! How well the replicas of a range fit its zone: their number and their places.

use catalog::zone::Zone;

use super::locality::Locality;

/// The number of voters that a range should have if its zone asks for so many, and so many nodes can hold them. With too
/// few nodes it is odd: an even number tolerates no more failures than one fewer.
pub fn wanted(configured: usize, nodes: usize) -> usize {
    if nodes >= configured { configured } else { nodes.saturating_sub(1) | 1 }
}

/// What is wrong with the places of a range's replicas, the most important first. Less is better.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Misfit {
    /// Replicas that break the constraints.
    pub violations: usize,
    /// [`Locality::closeness`] of all pairs of replicas: close ones fail together.
    pub crowding: u32,
    /// The rank of the best replica in the lease preferences.
    pub preference: usize,
}

impl Misfit {
    /// For replicas at these places.
    pub fn of<'l>(zone: &Zone, replicas: impl Iterator<Item = &'l Locality> + Clone) -> Misfit {
        let tiers = replicas.clone().map(Locality::tiers);
        let to_later = |(n, at): (usize, &Locality)| -> u32 {
            replicas.clone().skip(n + 1).map(|other| at.closeness(other)).sum()
        };
        Misfit {
            violations: zone.constraints.violations(tiers.clone()),
            crowding: replicas.clone().enumerate().map(to_later).sum(),
            preference: tiers.map(|at| zone.lease_preferences.rank(at)).min().unwrap_or(0),
        }
    }
}

/// A zone with these settings, for tests.
#[cfg(test)]
pub(crate) fn zone(settings: &[(&str, &str)]) -> Zone {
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
