//! The region in which a statement runs, and the setting `enforce_home_region`.

use base::Key;
use catalog::{DatabaseRegions, RegionPlace};
use datum::{Error, Result};

use super::StatementSession;
use crate::node::Node;
use crate::session::SessionShared;

/// The SQLSTATE of `enforce_home_region`, as in CockroachDB.
const NOT_IN_HOME_REGION: &str = "XCHR1";

impl SessionShared {
    /// Whether `enforce_home_region` is on. It has no effect at a node without a region.
    #[inline]
    pub fn enforces_home_region(&self, node: &Node) -> bool {
        node.env.topology().region().is_some()
            && self.rare_settings().enforce_home_region
            && !self.is_logging_in()
    }
}

impl StatementSession {
    /// The regions of its database.
    pub fn regions(&self) -> Option<&DatabaseRegions> {
        self.catalog.snapshot.regions_of(self.catalog.database)
    }

    /// The number of the gateway's region in its database, or else of the primary one.
    pub fn home_region(&self) -> Option<u16> {
        Some(self.regions()?.nearest(self.node.env.topology().region()))
    }

    /// For `enforce_home_region`: returns XCHR1 if another region must be asked for a key of this table.
    pub fn require_home(&self, table: &str, key: &Key, needs_leaseholder: bool) -> Result<()> {
        let Some((all, here)) = self.regions().zip(self.home_region()) else { return Ok(()) };
        let place = RegionPlace::of_key(key.as_bytes()).map_or(RegionPlace::Primary, |(_, place)| place);
        let hint = match place {
            _ if all.home_of(place) == here => return Ok(()),
            RegionPlace::Global if !needs_leaseholder => return Ok(()),
            RegionPlace::Global => "Global tables are written and locked in the primary region.",
            RegionPlace::Rows(_) => {
                "Name the region in the condition, or look up an existing row by a unique key. A new unique value is \
                 checked in all regions, unless it is random or comes from a sequence."
            }
            _ => "Connect to a node of that region, or change the locality of the table.",
        };
        let there = all.name_of(all.home_of(place));
        Err(Error::new(
            NOT_IN_HOME_REGION,
            format!("statement needs table \"{table}\" in region \"{there}\""),
        )
        .detail(format!("enforce_home_region is on, and the session is in region \"{}\".", all.name_of(here)))
        .hint(hint))
    }
}
