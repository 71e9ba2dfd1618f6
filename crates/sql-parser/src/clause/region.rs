//! Changes and queries of the regions of a database.

/// What ALTER DATABASE does with regions.
#[derive(Clone, Debug, PartialEq)]
pub enum RegionChange {
    /// PRIMARY REGION
    Primary(String),
    /// ADD REGION
    Add {
        /// The region.
        name: String,
        /// IF NOT EXISTS
        if_not_exists: bool,
    },
    /// DROP REGION
    Drop {
        /// The region.
        name: String,
        /// IF EXISTS
        if_exists: bool,
    },
    /// SURVIVE REGION FAILURE, or else SURVIVE ZONE FAILURE.
    SurviveRegion(bool),
    /// PLACEMENT RESTRICTED, or else PLACEMENT DEFAULT.
    Restrict(bool),
}

impl RegionChange {
    /// The change that an option of CREATE DATABASE stands for.
    pub fn of_option(name: &str, value: &str) -> Option<RegionChange> {
        Some(match name {
            "primary region" => RegionChange::Primary(value.to_owned()),
            "add region" => RegionChange::Add { name: value.to_owned(), if_not_exists: true },
            "survive region" => RegionChange::SurviveRegion(value == "true"),
            "placement restricted" => RegionChange::Restrict(value == "true"),
            _ => return None,
        })
    }

    /// The inverse of [`RegionChange::of_option`].
    pub(crate) fn into_option(self) -> Option<(String, String)> {
        let (name, value) = match self {
            RegionChange::Primary(name) => ("primary region", name),
            RegionChange::Add { name, .. } => ("add region", name),
            RegionChange::SurviveRegion(is_on) => ("survive region", is_on.to_string()),
            RegionChange::Restrict(is_on) => ("placement restricted", is_on.to_string()),
            RegionChange::Drop { .. } => return None,
        };
        Some((name.to_owned(), value))
    }
}

/// A SHOW statement about regions. A database without a name is that of the session.
#[derive(Clone, Debug, PartialEq)]
pub enum ShowRegions {
    /// SHOW REGIONS, and SHOW REGIONS FROM CLUSTER
    Cluster,
    /// SHOW REGIONS FROM DATABASE
    Database(Option<String>),
    /// SHOW SURVIVAL GOAL FROM DATABASE
    SurvivalGoal(Option<String>),
    /// SHOW LOCALITIES
    Localities,
}
