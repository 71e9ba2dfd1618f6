//! [`NodeHeartbeat`]: one call that renews the leases of all awake ranges that one node leads and another follows.
//!
//! ```text
//!   leader's node ── range 7 in term 3, range 9 in term 5, … ──► follower's node: a promise for each range
//!                 ◄──────────────── the exceptions ──────────────
//!                 ── a heartbeat of Raft for each exception ───►
//! ```
//!
//! Neither side involves openraft. A range that is no longer listed is free for an election after L, as after any silence.
//! The rules LP1 to LP5 are in docs/internals/leases.md.

use std::collections::BTreeMap;

use base::GroupId;
use serde::{Deserialize, Serialize};

/// The heartbeats of many ranges, from the node that leads them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeHeartbeat {
    pub(crate) ranges: Vec<RangeHeartbeat>,
}

/// The part of one range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RangeHeartbeat {
    pub(crate) range: GroupId,
    /// The term of the leader.
    pub(crate) term: u64,
    /// The last index that the follower has acknowledged in this term. `None`: the leader does not know its log.
    pub(crate) acknowledged: Option<u64>,
    /// The follower should have applied its log up to this index by now.
    pub(crate) applied: u64,
}

/// The answer to a [`NodeHeartbeat`]. Each range that it does not name has a promise.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeHeartbeatReply {
    pub(crate) exceptions: BTreeMap<GroupId, Verdict>,
}

/// What a follower says to a [`RangeHeartbeat`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Verdict {
    /// It votes for no other node for L.
    Promised,
    /// The same, but it needs a heartbeat of Raft: it lags in applying, or has asked for one.
    Outdated,
    /// It promises nothing. A heartbeat of Raft finds out why.
    Refused,
    /// It promises, and takes the range for quiescent. The leader of an awake range must send a heartbeat of Raft.
    Quiescent,
}

#[cfg(test)]
mod tests {
    use proto::wire::message::{decode, encode};

    use super::*;

    #[test]
    fn messages_of_version_7_keep_their_bytes() {
        let known = RangeHeartbeat { range: GroupId(7), term: 3, acknowledged: Some(20), applied: 19 };
        let unknown = RangeHeartbeat { range: GroupId(9), term: 5, acknowledged: None, applied: 0 };
        let heartbeat = NodeHeartbeat { ranges: vec![known, unknown] };
        let bytes = [2_u8, 7, 3, 1, 20, 19, 9, 5, 0, 0];
        assert_eq!(encode(&heartbeat), bytes);
        assert_eq!(decode::<NodeHeartbeat>(&bytes).unwrap(), heartbeat);
        let exceptions = [(GroupId(7), Verdict::Outdated), (GroupId(9), Verdict::Refused)].into();
        assert_eq!(encode(&NodeHeartbeatReply { exceptions }), [2_u8, 7, 1, 9, 2]);
    }

    /// A node that starts, or refuses its caller, answers with no bytes.
    #[test]
    fn an_empty_answer_promises_nothing() {
        assert!(decode::<NodeHeartbeatReply>(&[]).is_err());
    }
}
