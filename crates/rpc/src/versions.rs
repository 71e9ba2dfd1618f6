//! [`Versions`]: what a node says about the versions that it speaks, and how two nodes agree on one.
//!
//! Each side of a connection offers a range, from its minimum to its newest version. The connection has the newest
//! version in both ranges, and carries only messages of that version. If the ranges do not overlap, it is refused.

use base::NodeId;
use base::version::Version;
use serde::{Deserialize, Serialize};

/// The versions of a node: `active <= minimum <= wanted <= newest`. All later releases must be able to read this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versions {
    /// The cluster version: the node writes its formats.
    pub active: Version,
    /// The node talks to no binary that does not know this version, and no such binary opens its disk.
    pub minimum: Version,
    /// The node agrees to raise the cluster version up to this one.
    pub wanted: Version,
    /// The newest version that its binary knows.
    pub newest: Version,
}

impl Versions {
    /// The versions of a node that speaks only this one.
    pub fn only(version: Version) -> Versions {
        Versions { active: version, minimum: version, wanted: version, newest: version }
    }

    /// The versions of this binary in a cluster of this version.
    pub fn at(active: Version) -> Versions {
        Versions { newest: Version::NEWEST, ..Versions::only(active) }
    }

    /// The version of a connection between `me`, which has these versions, and another node.
    ///
    /// # Errors
    /// If they have no version in common: one line for the operator of either node.
    pub(crate) fn negotiate(self, me: NodeId, other: NodeId, there: Versions) -> Result<Version, String> {
        let too_old = |NodeId(old), newest: Version, NodeId(new), minimum: Version| {
            format!(
                "the binary of node {old} is too old: it knows versions up to {newest}, and node {new} needs version \
                 {minimum}. Upgrade node {old}"
            )
        };
        if there.newest < self.minimum {
            return Err(too_old(other, there.newest, me, self.minimum));
        }
        if self.newest < there.minimum {
            return Err(too_old(me, self.newest, other, there.minimum));
        }
        Ok(self.newest.min(there.newest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(minimum: u32, newest: u32) -> Versions {
        Versions { newest: Version(newest), ..Versions::only(Version(minimum)) }
    }

    #[test]
    fn both_sides_choose_the_newest_common_version_or_give_the_same_reason() {
        let agree = |a: Versions, b: Versions| {
            let chosen = a.negotiate(NodeId(1), NodeId(2), b);
            assert_eq!(chosen, b.negotiate(NodeId(2), NodeId(1), a));
            chosen
        };
        assert_eq!(agree(range(4, 4), range(4, 5)), Ok(Version(4)));
        assert_eq!(agree(range(4, 5), range(4, 5)), Ok(Version(5)));
        assert_eq!(agree(range(4, 5), range(5, 7)), Ok(Version(5)));
        let why = "the binary of node 2 is too old: it knows versions up to 4, and node 1 needs version 5. Upgrade node 2";
        assert_eq!(agree(range(5, 5), range(4, 4)), Err(why.to_owned()));
    }
}
