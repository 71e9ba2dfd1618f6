//! [`Home`]: the region of some rows, and what follows from it for their replicas.
//!
//! | goal | voters | non-voters |
//! |---|---|---|
//! | zone | three at home | one in each other region |
//! | region | five, two of them at home, and no quorum in one region | one in each region without a voter |
//! | restricted | up to three at home | none |

use std::collections::BTreeSet;
use std::fmt;

use base::topology::{Tiers, region_in};
use datum::Result;

use super::{Constraints, LeasePreferences, Zone, invalid};

/// The name under which a [`Home`] is stored among the settings of a zone. Users cannot set it.
pub const HOME_SETTING: &str = "home";

/// Where the ranges of a place belong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Home {
    /// The region of the leaseholder.
    pub region: String,
    /// All regions of the database, with this one.
    pub regions: Vec<String>,
    /// What the ranges must survive.
    pub goal: Goal,
}

/// Which failure a range survives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// That of one node or zone. A commit waits for no other region.
    Zone,
    /// That of a whole region.
    Region,
    /// As [`Goal::Zone`], but no replica lies outside of the home, even if there are too few then (MR3).
    Restricted,
}

impl Goal {
    fn name(self) -> &'static str {
        match self {
            Goal::Zone => "zone",
            Goal::Region => "region",
            Goal::Restricted => "restricted",
        }
    }

    /// The number of voters, and how many of them are at home.
    fn voters(self) -> (usize, usize) {
        if self == Goal::Region { (5, 2) } else { (3, 3) }
    }
}

impl Home {
    /// Reads `goal,home,region,region…`. The name of a region has no comma, because it comes from `--locality`.
    pub(super) fn parse(text: &str) -> Result<Home> {
        let mut parts = text.split(',');
        let name = parts.next();
        let goal =
            [Goal::Zone, Goal::Region, Goal::Restricted].into_iter().find(|goal| Some(goal.name()) == name);
        let (goal, region) =
            goal.zip(parts.next()).ok_or_else(|| invalid(format!("invalid home \"{text}\"")))?;
        Ok(Home { region: region.to_owned(), regions: parts.map(str::to_owned).collect(), goal })
    }
}

impl fmt::Display for Home {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{},{}", self.goal.name(), self.region)?;
        self.regions.iter().try_for_each(|region| write!(f, ",{region}"))
    }
}

impl Zone {
    /// This zone with the replicas of a home. Sizes and garbage collection stay as they are.
    pub fn at_home(&self, home: Home) -> Zone {
        let (voters, at_home) = home.goal.voters();
        let mut regions: BTreeSet<String> = BTreeSet::from([home.region.clone()]);
        if home.goal != Goal::Restricted {
            regions.extend(home.regions.iter().cloned());
        }
        Zone {
            num_replicas: voters.max(at_home + regions.len() - 1),
            num_voters: Some(voters),
            spare_replicas: 0,
            constraints: Constraints::default(),
            voter_constraints: Constraints::in_region(&home.region, (at_home < voters).then_some(at_home)),
            lease_preferences: LeasePreferences::in_region(&home.region),
            survives_region: home.goal == Goal::Region,
            regions,
            home: Some(home),
            ..self.clone()
        }
    }

    /// This zone without what follows from its home.
    pub(super) fn without_home(&self) -> Zone {
        let Zone { range_min_bytes, range_max_bytes, gc_ttl, .. } = *self;
        Zone { range_min_bytes, range_max_bytes, gc_ttl, ..Zone::default() }
    }

    /// Makes the zone of the system keys at least as available as rows with this home, which depend on them.
    pub fn support(&mut self, home: &Home) {
        self.regions.extend(home.regions.iter().cloned());
        let is_free =
            self.constraints == Constraints::default() && self.voter_constraints == Constraints::default();
        self.survives_region |= home.goal == Goal::Region && is_free;
    }

    /// The number of voters, if there are enough nodes.
    pub fn voters(&self) -> usize {
        self.num_voters.map_or(self.num_replicas, |voters| voters.min(self.num_replicas))
    }

    /// Whether no replica may lie outside of the home.
    pub fn is_restricted(&self) -> bool {
        self.home.as_ref().is_some_and(|home| home.goal == Goal::Restricted)
    }

    /// Whether a node is in one of the regions that a home uses. Without a home, each node is.
    pub fn uses(&self, locality: &Tiers) -> bool {
        self.home.is_none() || region_in(locality).is_some_and(|region| self.regions.contains(region))
    }

    /// MR3: whether a node may get a replica, if there is no better one.
    pub fn admits(&self, locality: &Tiers) -> bool {
        !self.is_restricted() || self.uses(locality)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zone::ZoneConfig;

    #[test]
    fn a_home_keeps_its_text_and_only_a_restricted_one_overrules_a_table() {
        let by_hand = ZoneConfig { num_replicas: Some(7), ..ZoneConfig::default() };
        for (text, replicas, voters_of_table) in
            [("zone,us,eu,us", 4, 7), ("region,us,eu,us,asia", 5, 7), ("restricted,us,eu,us", 3, 3)]
        {
            let mut config = ZoneConfig::default();
            config.set(HOME_SETTING, Some(text)).unwrap();
            assert_eq!(config.settings(), [("home".to_owned(), text.to_owned())]);
            let zone = Zone::default().with(Some(&config));
            assert_eq!((zone.num_replicas, zone.with(Some(&by_hand)).voters()), (replicas, voters_of_table));
        }
    }
}
