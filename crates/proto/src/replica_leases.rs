//! The messages of replica leases, under which a follower serves reads of the present.
//! docs/internals/replica-leases.md has the protocol.

use base::{GroupId, Key, Span, Timestamp, TxnId};
use datum::Shards;
use serde::{Deserialize, Serialize};

use crate::kv::{ReadOptions, Request};

/// The first bytes of the keys of the catalog.
const CATALOG_PREFIX: &[u8] = b"\x02c";
/// The first byte of the keys of tables outside of shards.
const TABLE_PREFIX: u8 = 0x03;
/// The ids of a storage and of an index.
const INDEX_ID_BYTES: usize = 8;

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

/// A grant for a follower in the region of the leaseholder (cluster version 9).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NearGrant {
    /// If it has no lease for the holder's present run, the holder begins a new run.
    pub grant: LeaseGrant,
    /// Rises within the term whenever the leased spans change. Generation zero has none.
    pub generation: u64,
    /// If not, the grant leaves out its spans, because the holder has confirmed their generation.
    pub has_spans: bool,
}

/// The near grants for one node.
pub type NearGrants = Vec<(GroupId, NearGrant)>;

/// The answer to a [`NearGrant`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NearAnswer {
    /// A new run is a timestamp above all reads of the earlier runs, and ends their leases (FR8).
    pub answer: LeaseAnswer,
    /// The holder's hybrid clock, from which its next lease runs (FR1).
    pub clock: Timestamp,
    /// The generation of the spans that the holder has.
    pub generation: u64,
    /// Whether it takes further leases.
    pub is_willing: bool,
    /// The reads that it has served since its last report, by [`index_prefix`].
    pub reads: Vec<(Key, u32)>,
}

/// The first bytes of a key of a table, which all keys of its index in its shard have. Near followers lease such indexes.
#[inline]
pub fn index_prefix(key: &Key) -> Option<&[u8]> {
    let place_bytes = match *key.as_bytes().first()? {
        TABLE_PREFIX => 1,
        Shards::FIRST_KEY_BYTE => Shards::KEY_BYTES.end,
        _ => return None,
    };
    key.as_bytes().get(..place_bytes + INDEX_ID_BYTES)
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
    /// Whether a follower in another region than the leaseholder is likely to serve it.
    pub fn suits_replica_lease(&self) -> bool {
        self.passive_key().is_some_and(is_global)
    }

    /// Its first key, if it is a kind of request that a follower with a replica lease serves (FR6).
    pub fn passive_key(&self) -> Option<&Key> {
        let is_passive = match self {
            Request::Get(request) => request.read.is_passive(),
            Request::Scan(request) => request.read.is_passive(),
            Request::Batch(_) | Request::Validate(_) => true,
            _ => false,
        };
        if is_passive { self.route_key() } else { None }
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

    #[test]
    fn near_grants_and_answers_keep_their_bytes() {
        let grant = NearGrant { grant: LeaseGrant::default(), generation: 7, has_spans: true };
        assert_eq!(encode(&grant), [0, 0, 0, 0, 0, 0, 0, 0, 0, 7, 1]);
        let answer = LeaseAnswer { term: 1, run: Timestamp::new(3, 0), reads: Vec::new() };
        let reads = vec![(Key::from(vec![8_u8]), 9)];
        let answer =
            NearAnswer { answer, clock: Timestamp::new(4, 0), generation: 7, is_willing: true, reads };
        assert_eq!(encode(&answer), [1, 3, 0, 0, 4, 0, 7, 1, 1, 1, 8, 9]);
    }

    #[test]
    fn only_keys_of_indexes_have_a_prefix() {
        let length = |first: u8, bytes: usize| index_prefix(&Key::from(vec![first; bytes])).map(<[u8]>::len);
        assert_eq!([length(3, 20), length(3, 9), length(3, 8)], [Some(9), Some(9), None]);
        assert_eq!([length(4, 20), length(4, 18), length(2, 20), length(3, 0)], [Some(19), None, None, None]);
    }
}
