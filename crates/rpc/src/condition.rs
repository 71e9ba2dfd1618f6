//! [`Condition`]: what a node says about its disk when it answers a ping.
//!
//! A node that has *withdrawn* keeps its connections for pings alone. It makes no call and refuses all calls, and the
//! other nodes do not count it as live (SN6). So to the layers above it is a node that is cut off, and they need no
//! rule of their own for it. docs/internals/sick-nodes.md says when a node withdraws.

use std::io;

use proto::wire::message::{decode, encode};
use serde::{Deserialize, Serialize};

use crate::packet::malformed;

/// Why a node may be of no use in a quorum. New variants go to the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Trouble {
    /// A write takes seconds, but may still end.
    Slow,
    /// No write ends.
    Hung,
    /// Only the reserve of its disk is left.
    Full,
    /// It has replicas in quarantine.
    Rebuilding,
}

/// The state of a node, in its own judgement. The default is that of a healthy node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// What is wrong. A node that has withdrawn names the cause until it is back.
    pub trouble: Option<Trouble>,
    /// It takes no part in the cluster.
    pub is_withdrawn: bool,
}

impl Condition {
    /// Why the node is sick, as the end of a sentence about it. `None` if it can write.
    pub fn sickness(self) -> Option<&'static str> {
        match self.trouble? {
            Trouble::Hung => Some("its disk does not answer"),
            Trouble::Full => Some("its disk is full"),
            Trouble::Slow | Trouble::Rebuilding => None,
        }
    }

    /// [`Condition::sickness`], and what the node has done about it.
    pub fn description(self) -> Option<String> {
        let effect = if self.is_withdrawn { ", and it has withdrawn from the cluster" } else { "" };
        Some(format!("{}{effect}", self.sickness()?))
    }

    /// The body of a pong: the physical clock, and then the condition unless the node is healthy.
    pub(crate) fn to_pong(self, physical: u64) -> Vec<u8> {
        let mut body = physical.to_be_bytes().to_vec();
        if self != Condition::default() {
            body.extend(encode(&self));
        }
        body
    }

    /// The inverse of [`Condition::to_pong`].
    pub(crate) fn from_pong(body: &[u8]) -> io::Result<(Condition, u64)> {
        let (physical, rest) =
            body.split_first_chunk().ok_or_else(|| malformed("a clock reading must have eight bytes"))?;
        let condition =
            if rest.is_empty() { Condition::default() } else { decode(rest).map_err(io::Error::other)? };
        Ok((condition, u64::from_be_bytes(*physical)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pong_keeps_its_bytes() {
        let full = Condition { trouble: Some(Trouble::Full), is_withdrawn: true };
        let clock = [0, 0, 0, 0, 0, 0, 0, 9];
        let pong = full.to_pong(9);
        assert_eq!(pong, [&clock[..], &[1, 2, 1]].concat());
        assert_eq!(Condition::from_pong(&pong).unwrap(), (full, 9));
        assert_eq!(Condition::default().to_pong(9), clock);
        assert_eq!(Condition::from_pong(&clock).unwrap(), (Condition::default(), 9));
        assert!(Condition::from_pong(&clock[1..]).is_err());
    }
}
