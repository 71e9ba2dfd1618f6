//! Zone configurations: where and how the ranges of a database, a table or an index are stored. The settings and their
//! texts are CockroachDB's.
//!
//! ```text
//!   flags of the node ─► RANGE default ─┬─► DATABASE ─► TABLE ─► INDEX       each inherits what it does not set
//!                                       └─► RANGE system
//! ```

mod constraints;
mod home;
mod map;
mod places;

use std::collections::BTreeSet;
use std::time::Duration;

use datum::error::sqlstate;
use datum::{Error, Result};

pub use constraints::{Constraints, Filter, LeasePreferences};
pub use home::{Goal, HOME_SETTING, Home};
pub use map::ZoneMap;

use crate::DescriptorId;

base::threshold! {
    /// The size at which a range is split, unless its zone sets `range_max_bytes`. Replaces `--range-max-bytes`.
    pub RANGE_MAX_BYTES: u64 = 256 << 20, Bytes "kv.range_split.max_bytes", settable RANGE_BYTES_MIN..=1 << 40;
    /// Whether old row versions and the rows of dropped tables are removed. The disks fill while it is off.
    pub COLLECTS_GARBAGE: bool = true, Switch "kv.gc.enabled", settable false..=true;
}

/// The object of the zone `RANGE default`. No descriptor has this id.
pub const DEFAULT: DescriptorId = DescriptorId(0);
/// The object of the zone `RANGE system`. No descriptor has this id.
pub const SYSTEM: DescriptorId = DescriptorId(2);

/// Smaller ranges would cost more than they hold.
pub const RANGE_BYTES_MIN: u64 = 1 << 20;
/// More replicas only make commits slower.
const REPLICAS_MAX: u64 = 9;

/// The settings of one object. `None` is inherited.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ZoneConfig {
    /// `range_min_bytes`
    pub range_min_bytes: Option<u64>,
    /// `range_max_bytes`
    pub range_max_bytes: Option<u64>,
    /// `gc.ttlseconds`
    pub gc_ttl_seconds: Option<u64>,
    /// `num_replicas`
    pub num_replicas: Option<u64>,
    /// `constraints`
    pub constraints: Option<Constraints>,
    /// `lease_preferences`
    pub lease_preferences: Option<LeasePreferences>,
    /// `num_voters`
    pub num_voters: Option<u64>,
    /// `voter_constraints`
    pub voter_constraints: Option<Constraints>,
    /// Replaces all settings about replicas. It follows from the regions of a database.
    pub home: Option<Home>,
}

/// All settings for some keys, after inheritance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone {
    /// A smaller range is merged with a neighbour. `None` is a quarter of the maximum.
    pub range_min_bytes: Option<u64>,
    /// A larger range is split.
    pub range_max_bytes: u64,
    /// How long old versions of rows are kept.
    pub gc_ttl: Duration,
    /// The number of voters and non-voters, if there are enough nodes.
    pub num_replicas: usize,
    /// So many of them are no reason to keep a node in the cluster.
    pub spare_replicas: usize,
    /// Where the replicas must be.
    pub constraints: Constraints,
    /// Where the leaseholder should be.
    pub lease_preferences: LeasePreferences,
    /// How many of the replicas vote. `None` is all.
    pub num_voters: Option<usize>,
    /// Where the voters must be.
    pub voter_constraints: Constraints,
    /// What the settings about replicas follow from, in a database with regions.
    pub home: Option<Home>,
    /// Each of these regions gets a non-voter if it has no voter.
    pub regions: BTreeSet<String>,
    /// DI1: the voters outside of any one region are a quorum.
    pub survives_region: bool,
}

impl Default for Zone {
    fn default() -> Zone {
        Zone {
            range_min_bytes: None,
            range_max_bytes: RANGE_MAX_BYTES.entry().default,
            gc_ttl: Duration::from_secs(4 * 3600),
            num_replicas: 3,
            spare_replicas: 0,
            constraints: Constraints::default(),
            lease_preferences: LeasePreferences::default(),
            num_voters: None,
            voter_constraints: Constraints::default(),
            home: None,
            regions: BTreeSet::new(),
            survives_region: false,
        }
    }
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}

fn number(name: &str, text: &str, least: u64, most: u64) -> Result<u64> {
    let value = text.trim().parse::<u64>().ok().filter(|value| (least..=most).contains(value));
    value.ok_or_else(|| {
        invalid(format!("invalid value for zone setting \"{name}\": \"{text}\""))
            .detail(format!("Valid values are whole numbers between {least} and {most}."))
    })
}

impl ZoneConfig {
    /// Sets one setting from its text; `None` makes it inherited.
    ///
    /// # Errors
    /// 22023 if the name or the value is invalid.
    pub fn set(&mut self, name: &str, text: Option<&str>) -> Result<()> {
        let number = |least, most| text.map(|text| number(name, text, least, most)).transpose();
        match name {
            "range_min_bytes" => self.range_min_bytes = number(0, 1 << 40)?,
            "range_max_bytes" => self.range_max_bytes = number(RANGE_BYTES_MIN, 1 << 40)?,
            "gc.ttlseconds" => self.gc_ttl_seconds = number(1, i32::MAX as u64)?,
            "num_replicas" => {
                self.num_replicas = number(1, REPLICAS_MAX)?;
                if self.num_replicas == Some(2) {
                    return Err(invalid("num_replicas cannot be 2")
                        .detail("A range with two replicas is unavailable if either of them fails."));
                }
            }
            "num_voters" => {
                self.num_voters = number(1, REPLICAS_MAX)?;
                if self.num_voters == Some(2) {
                    return Err(invalid("num_voters cannot be 2")
                        .detail("A range with two voters is unavailable if either of them fails."));
                }
            }
            "voter_constraints" => self.voter_constraints = text.map(Constraints::parse).transpose()?,
            HOME_SETTING => self.home = text.map(Home::parse).transpose()?,
            "constraints" => self.constraints = text.map(Constraints::parse).transpose()?,
            "lease_preferences" => self.lease_preferences = text.map(LeasePreferences::parse).transpose()?,
            _ => {
                return Err(invalid(format!("unrecognized zone setting \"{name}\"")).hint(
                    "The settings are num_replicas, num_voters, constraints, voter_constraints, lease_preferences, \
                     gc.ttlseconds, range_min_bytes and range_max_bytes.",
                ));
            }
        }
        Ok(())
    }

    /// Whether it says by hand how many replicas there are, or where.
    pub fn places_replicas(&self) -> bool {
        self.num_replicas.or(self.num_voters).is_some()
            || self.constraints.is_some()
            || self.voter_constraints.is_some()
            || self.lease_preferences.is_some()
    }

    /// Whether an object with these settings inherits this home.
    fn keeps(&self, home: &Home) -> bool {
        home.goal == Goal::Restricted || !self.places_replicas()
    }

    /// These settings, and those of a parent that they do not set.
    pub fn or(&self, parent: &ZoneConfig) -> ZoneConfig {
        ZoneConfig {
            range_min_bytes: self.range_min_bytes.or(parent.range_min_bytes),
            range_max_bytes: self.range_max_bytes.or(parent.range_max_bytes),
            gc_ttl_seconds: self.gc_ttl_seconds.or(parent.gc_ttl_seconds),
            num_replicas: self.num_replicas.or(parent.num_replicas),
            constraints: self.constraints.as_ref().or(parent.constraints.as_ref()).cloned(),
            lease_preferences: self.lease_preferences.as_ref().or(parent.lease_preferences.as_ref()).cloned(),
            num_voters: self.num_voters.or(parent.num_voters),
            voter_constraints: self.voter_constraints.as_ref().or(parent.voter_constraints.as_ref()).cloned(),
            home: self.home.as_ref().or(parent.home.as_ref().filter(|home| self.keeps(home))).cloned(),
        }
    }

    /// The names and texts of the settings that are not inherited. [`ZoneConfig::set`] reads them.
    pub fn settings(&self) -> Vec<(String, String)> {
        fn text(value: Option<&impl ToString>) -> Option<String> {
            value.map(ToString::to_string)
        }
        let all = [
            ("range_min_bytes", text(self.range_min_bytes.as_ref())),
            ("range_max_bytes", text(self.range_max_bytes.as_ref())),
            ("gc.ttlseconds", text(self.gc_ttl_seconds.as_ref())),
            ("num_replicas", text(self.num_replicas.as_ref())),
            ("constraints", text(self.constraints.as_ref())),
            ("lease_preferences", text(self.lease_preferences.as_ref())),
            ("num_voters", text(self.num_voters.as_ref())),
            ("voter_constraints", text(self.voter_constraints.as_ref())),
            (HOME_SETTING, text(self.home.as_ref())),
        ];
        all.into_iter().filter_map(|(name, text)| Some((name.to_owned(), text?))).collect()
    }
}

impl Zone {
    /// The zone of an object with these settings that inherits from this zone.
    pub fn with(&self, config: Option<&ZoneConfig>) -> Zone {
        let Some(config) = config else { return self.clone() };
        if self.home.as_ref().is_some_and(|home| !config.keeps(home)) {
            return self.without_home().with(Some(config));
        }
        let zone = Zone {
            range_min_bytes: config.range_min_bytes.or(self.range_min_bytes),
            range_max_bytes: config.range_max_bytes.unwrap_or(self.range_max_bytes),
            gc_ttl: config.gc_ttl_seconds.map_or(self.gc_ttl, Duration::from_secs),
            num_replicas: config.num_replicas.map_or(self.num_replicas, |count| count as usize),
            spare_replicas: 0,
            constraints: config.constraints.as_ref().unwrap_or(&self.constraints).clone(),
            lease_preferences: config.lease_preferences.as_ref().unwrap_or(&self.lease_preferences).clone(),
            num_voters: config.num_voters.map(|count| count as usize).or(self.num_voters),
            voter_constraints: config.voter_constraints.as_ref().unwrap_or(&self.voter_constraints).clone(),
            ..Zone::default()
        };
        match config.home.as_ref().or(self.home.as_ref()) {
            Some(home) => zone.at_home(home.clone()),
            None => zone,
        }
    }

    /// A smaller range is merged with a neighbour.
    pub fn merge_below(&self) -> u64 {
        self.range_min_bytes.unwrap_or(self.range_max_bytes / 4)
    }

    /// This zone with nothing inherited.
    pub fn config(&self) -> ZoneConfig {
        ZoneConfig {
            range_min_bytes: Some(self.merge_below()),
            range_max_bytes: Some(self.range_max_bytes),
            gc_ttl_seconds: Some(self.gc_ttl.as_secs()),
            num_replicas: Some(self.num_replicas as u64),
            constraints: Some(self.constraints.clone()),
            lease_preferences: Some(self.lease_preferences.clone()),
            num_voters: self.num_voters.map(|count| count as u64),
            voter_constraints: Some(self.voter_constraints.clone())
                .filter(|all| *all != Constraints::default()),
            home: self.home.clone(),
        }
    }

    /// Checks that the settings do not contradict each other.
    ///
    /// # Errors
    /// 22023.
    pub fn check(&self) -> Result<()> {
        if self.merge_below() >= self.range_max_bytes {
            return Err(invalid("range_min_bytes must be less than range_max_bytes"));
        }
        if self.num_voters.is_some_and(|voters| voters > self.num_replicas) {
            return Err(invalid("num_voters cannot be greater than num_replicas"));
        }
        if self.voter_constraints.counted() > self.voters() {
            return Err(invalid(format!("the voter_constraints place more than {} voters", self.voters())));
        }
        let counted = self.constraints.counted();
        if counted > self.num_replicas {
            let replicas = self.num_replicas;
            return Err(invalid(format!(
                "the constraints place {counted} replicas, but num_replicas is {replicas}"
            )));
        }
        Ok(())
    }
}
