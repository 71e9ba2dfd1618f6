//! [`Version`] numbers the messages and formats of releases. [`ClusterVersion`] says which of them a node may use.
//!
//! A binary reads what any release has stored, and runs at the cluster versions from [`Version::OLDEST`] to
//! [`Version::NEWEST`]. It writes a format only when the cluster version allows it: then
//! no node of an older binary can take part in the cluster any more.
//!
//! Nodes learn a new cluster version at slightly different times. So check it where a new format is *created*. Code
//! that *reads* must accept every format, whatever the cluster version of its node is.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use serde::{Deserialize, Serialize};

/// A set of messages and formats. Each one contains all earlier ones. Other nodes may name versions that this binary
/// does not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Version(pub u32);

impl Version {
    /// The first release, 0773b84. It stored no version. The releases 0.2.0 to 0.4.0 have the versions 5 to 7.
    pub const INITIAL: Version = Version(4);
    /// What version 0.6.0 adds. `docs/operate/upgrade.md` lists it.
    pub const RELEASE_0_6: Version = Version(9);

    /// That of release 0.5.0, and the oldest at which this binary runs. A node that has stored an older one raises it before
    /// it opens its replicas (`server::membership::full_stop`).
    pub const OLDEST: Version = Version(8);
    /// The newest version that this binary knows.
    pub const NEWEST: Version = Version::RELEASE_0_6;
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The cluster version, as this node knows it. It never decreases. Cheap to clone; all clones share the value.
#[derive(Clone, Debug)]
pub struct ClusterVersion(Arc<AtomicU32>);

/// A feature needs a newer cluster version.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{feature} needs cluster version {needed}, and the cluster has version {active}")]
pub struct Inactive {
    /// The feature, as users call it.
    pub feature: &'static str,
    /// The version that brings it.
    pub needed: Version,
    /// The cluster version.
    pub active: Version,
}

impl Inactive {
    /// What the user can do.
    pub const HINT: &str = "Finish the upgrade of all nodes. `holdfast node status` shows what it waits for.";
}

impl ClusterVersion {
    /// Begins at this version.
    pub fn new(active: Version) -> ClusterVersion {
        ClusterVersion(Arc::new(AtomicU32::new(active.0)))
    }

    /// Whether the formats of this version may be written. One atomic load.
    pub fn is_active(&self, version: Version) -> bool {
        self.get() >= version
    }

    /// [`ClusterVersion::is_active`], with an error for the user.
    ///
    /// # Errors
    /// If the version is not active.
    pub fn require(&self, needed: Version, feature: &'static str) -> Result<(), Inactive> {
        let active = self.get();
        if active >= needed { Ok(()) } else { Err(Inactive { feature, needed, active }) }
    }

    /// The newest active version.
    pub fn get(&self) -> Version {
        Version(self.0.load(Ordering::Acquire))
    }

    /// Activates a version. An older one changes nothing.
    pub fn raise(&self, to: Version) {
        self.0.fetch_max(to.0, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_clones_see_a_raised_version_and_it_never_decreases() {
        let version = ClusterVersion::new(Version(8));
        let clone = version.clone();
        let refused = clone.require(Version(9), "this feature").expect_err("not active");
        assert_eq!(
            refused.to_string(),
            "this feature needs cluster version 9, and the cluster has version 8"
        );
        version.raise(Version(9));
        version.raise(Version(8));
        assert!(clone.is_active(Version(8)) && clone.is_active(Version(9)));
        assert!(!clone.is_active(Version(10)));
    }
}
