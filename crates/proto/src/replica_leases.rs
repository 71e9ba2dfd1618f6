//! The messages of replica leases, under which a follower in another region serves reads of the present.
//! docs/internals/replica-leases.md has the protocol.

use base::{GroupId, Key, Span, Timestamp, TxnId};
use serde::{Deserialize, Serialize};

use crate::kv::{ReadOptions, Request};

/// The first bytes of the keys of the catalog.
const CATALOG_PREFIX: &[u8] = b"\x02c";

/// What a leaseholder promises to one follower, the *holder*. Each earlier write in `spans` is either in the log up to
/// `applied`, or listed in `writes`. Each later one waits for the answer to a grant that lists it, or until `until`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseGrant {
    /// The term of the leaseholder.
    pub term: u64,
    /// Counts the grants of the term.
    pub number: u64,
    /// The last [`LeaseAnswer::run`] of the holder. Another run gets no lease from this grant.
    pub run: Timestamp,
    /// The leased keys, as far as they lie in the range.
    pub spans: Vec<Span>,
    /// The end of the lease, inclusive. Zero if there is none.
    pub until: Timestamp,
    /// An index of the range's log.
    pub applied: u64,
    /// All writes that are announced and have not ended.
    pub writes: Vec<AnnouncedWrite>,
}

/// The grants for one node.
pub type LeaseGrants = Vec<(GroupId, LeaseGrant)>;

/// A command that is about to write leased keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnouncedWrite {
    /// Unique within the term.
    pub id: u64,
    /// The reads of this transaction do not hold the write back.
    pub txn: Option<TxnId>,
    /// What it may write.
    pub spans: Vec<Span>,
}

/// The answer to a [`LeaseGrant`]. The holder serves no read of the listed keys until their write has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseAnswer {
    /// The term of the grant.
    pub term: u64,
    /// Changes whenever the holder forgets its grants, as in a restart.
    pub run: Timestamp,
    /// The id of each listed write, and up to which timestamp its keys were read at the holder.
    pub reads: Vec<(u64, Timestamp)>,
}

/// Whether a key belongs to the catalog or to a global table.
#[inline]
pub fn is_global(key: &Key) -> bool {
    key.as_bytes().starts_with(CATALOG_PREFIX) || datum::regions::is_global(key.as_bytes())
}

impl ReadOptions {
    /// Whether the read neither locks nor queues. Only a leaseholder can serve other reads.
    pub fn is_passive(&self) -> bool {
        self.lock.is_none() && self.turn.is_none()
    }
}

impl Request {
    /// Whether a follower with a replica lease is likely to serve it.
    pub fn suits_replica_lease(&self) -> bool {
        let is_passive = match self {
            Request::Get(request) => request.read.is_passive(),
            Request::Scan(request) => request.read.is_passive(),
            Request::Batch(_) | Request::Validate(_) => true,
            _ => false,
        };
        is_passive && self.route_key().is_some_and(is_global)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::message::encode;

    #[test]
    fn grants_and_answers_keep_their_bytes() {
        let (run, until) = (Timestamp::new(3, 0), Timestamp::new(4, 0));
        let spans = vec![Span::new(Key::from(vec![7_u8]), Key::from(vec![8_u8]))];
        let writes = vec![AnnouncedWrite { id: 6, txn: None, spans: Vec::new() }];
        let grant = LeaseGrant { term: 1, number: 2, run, spans, until, applied: 5, writes };
        assert_eq!(encode(&grant), [1, 2, 3, 0, 1, 1, 7, 1, 8, 4, 0, 5, 1, 6, 0, 0]);
        assert_eq!(encode(&LeaseAnswer { term: 1, run, reads: vec![(6, until)] }), [1, 3, 0, 1, 6, 4, 0]);
    }
}
