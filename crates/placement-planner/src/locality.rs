//! [`Locality`]: where a node is, from the largest area to the smallest.

use base::NodeId;
use base::topology::{Topology, region_in};
use serde::{Deserialize, Serialize};

/// The location of a node, such as `region=eu,zone=a`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Locality(Vec<(String, String)>);

impl Locality {
    /// Parses `KEY=VALUE,...`. An empty text means that the location is unknown.
    ///
    /// # Errors
    /// If a part is not `KEY=VALUE`.
    pub fn parse(text: &str) -> Result<Locality, String> {
        if text.is_empty() {
            return Ok(Locality::default());
        }
        let tier = |part: &str| match part.split_once('=') {
            Some((key, value)) if !key.is_empty() && !value.is_empty() => {
                Ok((key.to_owned(), value.to_owned()))
            }
            _ => Err(format!("`{part}` is not KEY=VALUE")),
        };
        text.split(',').map(tier).collect::<Result<_, _>>().map(Locality)
    }

    /// The keys and values, the largest area first.
    pub fn tiers(&self) -> &[(String, String)] {
        &self.0
    }

    /// The value of the tier `region`.
    pub fn region(&self) -> Option<&str> {
        region_in(&self.0)
    }

    /// The locality of a node, as its greeting has told it. The planner's summary comes seconds later.
    pub fn greeted(topology: &Topology, node: NodeId) -> Option<Locality> {
        topology.locality_of(node).map(Locality)
    }

    /// How close two locations are: 0 if they share no area, [`Locality::SAME`] if they are equal. An unknown location is
    /// far from all others.
    pub fn closeness(&self, other: &Locality) -> u32 {
        let tiers = self.0.len().max(other.0.len()) as u32;
        let common = self.0.iter().zip(&other.0).take_while(|(a, b)| a == b).count() as u32;
        (common * Locality::SAME).checked_div(tiers).unwrap_or(0)
    }

    /// The closeness of two equal locations.
    pub const SAME: u32 = 1_000;
}

impl std::fmt::Display for Locality {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut separator = "";
        for (key, value) in &self.0 {
            write!(f, "{separator}{key}={value}")?;
            separator = ",";
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_locality_is_a_list_of_pairs() {
        let text = "region=eu,zone=a";
        assert_eq!(Locality::parse(text).unwrap().to_string(), text);
        assert_eq!(Locality::parse(""), Ok(Locality::default()));
        for wrong in ["eu", "region=", "=eu", "region=eu,", ","] {
            assert!(Locality::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn nodes_are_close_if_they_share_the_largest_areas() {
        let closeness = |a, b| Locality::parse(a).unwrap().closeness(&Locality::parse(b).unwrap());
        assert_eq!(closeness("region=eu,zone=a", "region=eu,zone=a"), Locality::SAME);
        assert_eq!(closeness("region=eu,zone=a", "region=eu,zone=b"), Locality::SAME / 2);
        assert_eq!(closeness("region=eu,zone=a", "region=us,zone=a"), 0);
        assert_eq!(closeness("", ""), 0);
    }
}
