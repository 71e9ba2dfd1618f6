//! Durable records of replication: log entries, votes, applied state. Messages: `proto/replication.proto`.

use std::collections::BTreeSet;
use std::fmt;
use std::num::NonZeroU64;
use std::sync::Arc;

use base::{GroupId, Key, NodeId, Timestamp};
use bytes::Bytes;
use prost::Message;
use serde::{Deserialize, Serialize};

use super::{Durable, WireError};
use crate::kv::LockStrength;
use crate::load::Load;
use crate::locks::{Grant, LockNumbers};
use crate::merge::Merge;
use crate::records::{RangeDescriptor, TxnRef};

/// The generated messages. Only conversions use them.
pub mod pb {
    #![allow(missing_docs, clippy::all)]
    include!(concat!(env!("OUT_DIR"), "/holdfast.replication.rs"));
}

/// Identifies an entry in the log of a range. A term has at most one leader, so it identifies the leader too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LogId {
    /// The leader's term.
    pub term: u64,
    /// The position in the log, from 0.
    pub index: u64,
}

impl fmt::Display for LogId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.term, self.index)
    }
}

/// The node that this replica has voted for, or follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    /// The term of the vote.
    pub term: u64,
    /// The node.
    pub node: NodeId,
    /// Whether a quorum has granted it.
    pub committed: bool,
}

/// The members of a range's Raft group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    /// One set of voters, or two while one replaces the other (joint consensus).
    pub configs: Vec<BTreeSet<NodeId>>,
    /// All members, learners included.
    pub nodes: BTreeSet<NodeId>,
}

/// A command in the chain of its leader (T6).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// Unique for each leader id, from 1.
    pub number: u64,
    /// The number of the command that must be the last one applied for this leader id; 0 = none.
    pub predecessor: u64,
    /// A write batch, in its own versioned encoding.
    pub writes: Bytes,
    /// Set if the command splits the range.
    pub split: Option<Box<Split>>,
    /// Set if the command merges the next range into this one.
    pub merge: Option<Box<Merge>>,
    /// Set if the command loads a block. Then it is the only command of its entry.
    pub load: Option<Box<Load>>,
}

impl Command {
    /// About its size in the log.
    pub fn byte_len(&self) -> usize {
        self.writes.len() + self.load.as_ref().map_or(0, |load| load.block.byte_len())
    }
}

/// A split: the descriptors of both ranges after it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Split {
    /// The existing range, which keeps the keys below the split key, and the other ranges of its Raft group.
    pub left: RangeDescriptor,
    /// The new range, which starts at the split key. After a leave its Raft group can have further ranges.
    pub right: RangeDescriptor,
}

impl Split {
    /// Whether it divides the Raft group with this id.
    pub fn fits(&self, group: GroupId) -> bool {
        let Split { left, right } = self;
        left.id == group && right.id != group && !left.shares_keys(right)
    }
}

/// Commands of one leader that share one log entry, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// The leader's term.
    pub term: u64,
    /// The leader.
    pub node: NodeId,
    /// Its commands.
    pub commands: Vec<Command>,
    /// Set if the leader transfers the range.
    pub transfer: Option<Arc<TransferState>>,
    /// Set if the replicas are compared as they are after this entry: the id of the check.
    pub check: Option<NonZeroU64>,
}

/// The state that a leader passes on to the next one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransferState {
    /// No read was served above this timestamp, and none above it was closed (T7).
    pub mark: Timestamp,
    /// The row locks that are held. They only prevent conflicts, so a missing one does no harm.
    pub locks: Vec<HeldLock>,
}

/// A row lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldLock {
    /// The locked row.
    pub key: Key,
    /// The holder.
    pub txn: TxnRef,
    /// One of its grants.
    pub grant: Grant,
}

/// The content of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EntryPayload {
    /// Empty: the first entry of a new leader.
    Blank,
    /// Commands.
    Proposal(Proposal),
    /// A change of the membership.
    Membership(Membership),
}

/// An entry in the log of a range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The id.
    pub id: LogId,
    /// The content.
    pub payload: EntryPayload,
}

/// The last applied command, and its leader (T6).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChainHead {
    /// The leader id, as a term.
    pub term: u64,
    /// The command's number.
    pub number: u64,
}

/// Up to where the log of a range was applied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applied {
    /// The last applied entry.
    pub last: Option<LogId>,
    /// The entry that set the membership.
    pub membership_id: Option<LogId>,
    /// The membership as of that entry.
    pub membership: Membership,
    /// The last applied command.
    pub chain: ChainHead,
}

impl From<LogId> for pb::LogId {
    fn from(id: LogId) -> pb::LogId {
        pb::LogId { term: id.term, index: id.index }
    }
}

impl From<pb::LogId> for LogId {
    fn from(id: pb::LogId) -> LogId {
        LogId { term: id.term, index: id.index }
    }
}

impl From<&Membership> for pb::Membership {
    fn from(m: &Membership) -> pb::Membership {
        let ids = |set: &BTreeSet<NodeId>| set.iter().map(|n| n.0).collect();
        let configs = m.configs.iter().map(|config| pb::Voters { nodes: ids(config) }).collect();
        pb::Membership { configs, nodes: ids(&m.nodes) }
    }
}

impl From<pb::Membership> for Membership {
    fn from(m: pb::Membership) -> Membership {
        let ids = |nodes: Vec<u64>| nodes.into_iter().map(NodeId).collect();
        Membership { configs: m.configs.into_iter().map(|c| ids(c.nodes)).collect(), nodes: ids(m.nodes) }
    }
}

impl Durable for Vote {
    const NAME: &'static str = "vote";
    type Message = pb::Vote;

    fn to_message(&self) -> pb::Vote {
        pb::Vote { term: self.term, node: self.node.0, committed: self.committed }
    }

    fn from_message(m: pb::Vote) -> Result<Vote, &'static str> {
        Ok(Vote { term: m.term, node: NodeId(m.node), committed: m.committed })
    }
}

impl Durable for LogId {
    const NAME: &'static str = "log id";
    type Message = pb::LogId;

    fn to_message(&self) -> pb::LogId {
        (*self).into()
    }

    fn from_message(m: pb::LogId) -> Result<LogId, &'static str> {
        Ok(m.into())
    }
}

impl Durable for Applied {
    const NAME: &'static str = "applied state";
    type Message = pb::Applied;

    fn to_message(&self) -> pb::Applied {
        pb::Applied {
            last: self.last.map(Into::into),
            membership_id: self.membership_id.map(Into::into),
            membership: Some((&self.membership).into()),
            chain_term: self.chain.term,
            chain_number: self.chain.number,
        }
    }

    fn from_message(m: pb::Applied) -> Result<Applied, &'static str> {
        Ok(Applied {
            last: m.last.map(Into::into),
            membership_id: m.membership_id.map(Into::into),
            membership: m.membership.ok_or("membership is missing")?.into(),
            chain: ChainHead { term: m.chain_term, number: m.chain_number },
        })
    }
}

impl Durable for Entry {
    const NAME: &'static str = "log entry";
    /// 2: a command may split its range. 3: a leader may pass its state on.
    const VERSION: u8 = 4;
    type Message = pb::Entry;

    fn to_message(&self) -> pb::Entry {
        let payload = match &self.payload {
            EntryPayload::Blank => pb::entry::Payload::Blank(pb::Blank {}),
            EntryPayload::Membership(m) => pb::entry::Payload::Membership(m.into()),
            EntryPayload::Proposal(p) => pb::entry::Payload::Proposal(p.to_message()),
        };
        pb::Entry { id: Some(self.id.into()), payload: Some(payload) }
    }

    fn from_message(m: pb::Entry) -> Result<Entry, &'static str> {
        let payload = match m.payload.ok_or("payload is missing or of an unknown kind")? {
            pb::entry::Payload::Blank(pb::Blank {}) => EntryPayload::Blank,
            pb::entry::Payload::Membership(m) => EntryPayload::Membership(m.into()),
            pb::entry::Payload::Proposal(p) => EntryPayload::Proposal(Proposal::from_message(p)?),
        };
        Ok(Entry { id: m.id.ok_or("id is missing")?.into(), payload })
    }
}

impl Proposal {
    fn to_message(&self) -> pb::Proposal {
        let commands = self
            .commands
            .iter()
            .map(|c| pb::Command {
                number: c.number,
                predecessor: c.predecessor,
                writes: c.writes.clone(),
                split: c.split.as_ref().map(|split| pb::Split {
                    left: split.left.encode().into(),
                    right: split.right.encode().into(),
                }),
                merge: c.merge.as_deref().map(Merge::to_message),
                load: c.load.as_deref().map(Load::to_message),
            })
            .collect();
        let transfer = self.transfer.as_ref().map(|transfer| transfer.to_message());
        let check = self.check.map_or(0, NonZeroU64::get);
        pb::Proposal { term: self.term, node: self.node.0, commands, transfer, check }
    }

    fn from_message(m: pb::Proposal) -> Result<Proposal, &'static str> {
        let mut commands = Vec::with_capacity(m.commands.len());
        for c in m.commands {
            if c.number == 0 {
                return Err("a command has no number");
            }
            let split = c.split.map(Split::from_message).transpose()?.map(Box::new);
            let merge = c.merge.map(Merge::from_message).transpose()?.map(Box::new);
            let load = c.load.map(Load::from_message).transpose()?.map(Box::new);
            let (number, predecessor, writes) = (c.number, c.predecessor, c.writes);
            commands.push(Command { number, predecessor, writes, split, merge, load });
        }
        let transfer = m.transfer.map(TransferState::from_message).transpose()?.map(Arc::new);
        Ok(Proposal {
            term: m.term,
            node: NodeId(m.node),
            commands,
            transfer,
            check: NonZeroU64::new(m.check),
        })
    }
}

/// In the order of their numbers on disk, from 1.
const STRENGTHS: [LockStrength; 4] =
    [LockStrength::KeyShare, LockStrength::Share, LockStrength::NoKeyUpdate, LockStrength::Update];

impl TransferState {
    fn to_message(&self) -> pb::TransferState {
        let lock = |lock: &HeldLock| pb::HeldLock {
            key: Bytes::copy_from_slice(lock.key.as_bytes()),
            txn: lock.txn.encode().into(),
            strength: STRENGTHS
                .iter()
                .position(|strength| *strength == lock.grant.strength)
                .map_or(0, |at| at as u32 + 1),
            first_number: lock.grant.numbers.first,
            last_number: lock.grant.numbers.last,
            wall: lock.grant.since.map_or(0, |since| since.wall),
            logical: lock.grant.since.map_or(0, |since| since.logical),
            is_hold: lock.grant.is_hold,
        };
        let locks = self.locks.iter().map(lock).collect();
        pb::TransferState { wall: self.mark.wall, logical: self.mark.logical, locks }
    }

    fn from_message(m: pb::TransferState) -> Result<TransferState, &'static str> {
        let lock = |lock: pb::HeldLock| -> Result<HeldLock, &'static str> {
            let strength = (lock.strength as usize).checked_sub(1).and_then(|at| STRENGTHS.get(at));
            Ok(HeldLock {
                key: Key::from(lock.key.to_vec()),
                txn: TxnRef::decode(&lock.txn).map_err(|_| "the owner of a lock is malformed")?,
                grant: Grant {
                    strength: *strength.ok_or("a lock has an unknown strength")?,
                    numbers: LockNumbers { first: lock.first_number, last: lock.last_number },
                    since: (lock.wall != 0).then(|| Timestamp::new(lock.wall, lock.logical)),
                    is_hold: lock.is_hold,
                },
            })
        };
        let locks = m.locks.into_iter().map(lock).collect::<Result<_, &'static str>>()?;
        Ok(TransferState { mark: Timestamp::new(m.wall, m.logical), locks })
    }
}

impl Split {
    fn from_message(m: pb::Split) -> Result<Split, &'static str> {
        let side =
            |bytes: Bytes| RangeDescriptor::decode(&bytes).map_err(|_| "a side of a split is malformed");
        Ok(Split { left: side(m.left)?, right: side(m.right)? })
    }
}

impl Durable for Merge {
    const NAME: &'static str = "merge";
    type Message = pb::Merge;

    fn to_message(&self) -> pb::Merge {
        let (left, right) = (self.left.encode().into(), self.right.encode().into());
        pb::Merge { left, right, wall: self.begun.wall, logical: self.begun.logical, is_join: self.is_join }
    }

    fn from_message(m: pb::Merge) -> Result<Merge, &'static str> {
        let side =
            |bytes: Bytes| RangeDescriptor::decode(&bytes).map_err(|_| "a side of a merge is malformed");
        Ok(Merge {
            left: side(m.left)?,
            right: side(m.right)?,
            begun: Timestamp::new(m.wall, m.logical),
            is_join: m.is_join,
        })
    }
}

impl Entry {
    /// Like [`Durable::decode`], without copying the writes of the commands.
    pub fn decode_shared(bytes: Bytes) -> Result<Entry, WireError> {
        let known = Entry::VERSION;
        match bytes.first() {
            Some(&version) if version == 0 || version > known => {
                Err(WireError::UnknownVersion { what: Entry::NAME, version, known })
            }
            None => Err(WireError::Malformed { what: Entry::NAME, why: "it is empty".into() }),
            Some(_) => {
                let malformed = |why: String| WireError::Malformed { what: Entry::NAME, why };
                let message = pb::Entry::decode(bytes.slice(1..)).map_err(|e| malformed(e.to_string()))?;
                Entry::from_message(message).map_err(|why| malformed(why.into()))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use base::{GroupId, ProcessId, Span, TxnId};

    use super::*;
    use crate::records::ReplicaDescriptor;

    fn nodes(ids: &[u64]) -> BTreeSet<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn split() -> Box<Split> {
        let side = |id, start: &'static [u8], end: &'static [u8]| RangeDescriptor {
            id: GroupId(id),
            span: Span::new(Key::from(start), Key::from(end)),
            replicas: vec![ReplicaDescriptor { node: NodeId(1), voter: false }],
            generation: 3,
            raft_group: None,
        };
        Box::new(Split { left: side(1, b"a", b"m"), right: side(2, b"m", b"z") })
    }

    fn entries(is_hold: bool) -> Vec<Entry> {
        let id = LogId { term: 3, index: 7 };
        let membership =
            Membership { configs: vec![nodes(&[1]), nodes(&[1, 2, 3])], nodes: nodes(&[1, 2, 3, 4]) };
        let command = |number, predecessor, writes| Command {
            number,
            predecessor,
            writes: Bytes::from_static(writes),
            split: None,
            merge: None,
            load: None,
        };
        let Split { left, right } = *split();
        let merge = Some(Box::new(Merge { left, right, begun: Timestamp::new(5, 6), is_join: false }));
        let commands = vec![
            command(1, 0, b"\x01"),
            Command { split: Some(split()), ..command(4, 1, b"abc") },
            Command { merge, ..command(5, 4, b"d") },
        ];
        let proposal = |commands, transfer| {
            EntryPayload::Proposal(Proposal { term: 3, node: NodeId(9), commands, transfer, check: None })
        };
        let locks = STRENGTHS.map(|strength| HeldLock {
            key: Key::from(&b"row"[..]),
            txn: TxnRef {
                id: TxnId(8),
                age: Timestamp::new(5, 6),
                coordinator: NodeId(2),
                process: ProcessId(4),
            },
            grant: Grant {
                strength,
                numbers: LockNumbers { first: 2, last: 9 },
                since: Some(Timestamp::new(7, 1)),
                is_hold,
            },
        });
        let transfer = TransferState { mark: Timestamp::new(1 << 60, 3), locks: locks.into() };
        vec![
            Entry { id, payload: EntryPayload::Blank },
            Entry { id: LogId::default(), payload: EntryPayload::Membership(membership) },
            Entry { id, payload: proposal(commands, None) },
            Entry { id, payload: proposal(Vec::new(), Some(Arc::new(transfer))) },
        ]
    }

    #[test]
    fn entries_are_decoded_as_they_were() {
        for entry in entries(true) {
            let bytes = entry.encode();
            assert_eq!(Entry::decode(&bytes), Ok(entry.clone()));
            assert_eq!(Entry::decode_shared(bytes.into()), Ok(entry));
        }
    }

    /// Nodes of an older version must be able to read the entry.
    #[test]
    fn a_check_is_one_more_field_in_the_same_version() {
        let entry = |check| {
            let proposal = Proposal { term: 3, node: NodeId(9), commands: Vec::new(), transfer: None, check };
            Entry { id: LogId { term: 3, index: 7 }, payload: EntryPayload::Proposal(proposal) }
        };
        let marked = entry(NonZeroU64::new(5));
        assert_eq!(entry(None).encode(), [4, 0x0a, 4, 8, 3, 16, 7, 0x1a, 4, 8, 3, 16, 9]);
        let bytes = [4, 0x0a, 4, 8, 3, 16, 7, 0x1a, 13, 8, 3, 16, 9, 0x29, 5, 0, 0, 0, 0, 0, 0, 0];
        assert_eq!(marked.encode(), bytes);
        assert_eq!(Entry::decode(&bytes), Ok(marked));
    }

    #[test]
    fn unknown_versions_and_kinds_are_refused() {
        let mut bytes = entries(true)[0].encode();
        bytes[0] = 5;
        let refused = WireError::UnknownVersion { what: "log entry", version: 5, known: 4 };
        assert_eq!(Entry::decode(&bytes), Err(refused.clone()));
        assert_eq!(Entry::decode_shared(bytes.into()), Err(refused));
        // An id, and a payload of an unknown kind (field 15).
        let newer = [1, 0x0a, 2, 8, 3, 0x7a, 0];
        let error = Entry::decode(&newer).expect_err("no known payload").to_string();
        assert!(error.contains("unknown kind"), "{error}");
        let error = Entry::decode_shared(Bytes::from_static(&[1, 0xff])).expect_err("garbage").to_string();
        assert!(error.contains("malformed"), "{error}");
    }

    #[test]
    fn entries_of_the_first_version_are_read() {
        // From before ranges could be split: the blank entry 3.7 as written then.
        let first = [1, 0x0a, 4, 8, 3, 16, 7, 0x12, 0];
        let id = LogId { term: 3, index: 7 };
        assert_eq!(Entry::decode(&first), Ok(Entry { id, payload: EntryPayload::Blank }));
    }

    #[test]
    fn a_damaged_entry_never_panics_and_is_never_decoded_as_the_original() {
        // A true boolean stays true with another bit set.
        for entry in entries(false) {
            let bytes = entry.encode();
            for cut in 0..bytes.len() {
                // A shorter message may be valid (a list that ends early), but it is never equal to the original.
                assert_ne!(Entry::decode(&bytes[..cut]), Ok(entry.clone()), "cut at {cut}");
            }
            // The first byte is the version. If it is damaged, it may name an earlier version with the same content.
            for at in 1..bytes.len() {
                for bit in 0..8 {
                    let mut damaged = bytes.clone();
                    damaged[at] ^= 1 << bit;
                    assert_ne!(Entry::decode(&damaged), Ok(entry.clone()), "bit {bit} of byte {at}");
                }
            }
        }
    }

    #[test]
    fn votes_and_applied_states_are_decoded_as_they_were() {
        let vote = Vote { term: 5, node: NodeId(2), committed: true };
        assert_eq!(Vote::decode(&vote.encode()), Ok(vote));
        let applied = Applied {
            last: Some(LogId { term: 5, index: 0 }),
            membership_id: None,
            membership: Membership { configs: vec![nodes(&[2])], nodes: nodes(&[2]) },
            chain: ChainHead { term: 5, number: 12 },
        };
        assert_eq!(Applied::decode(&applied.encode()), Ok(applied));
        assert_eq!(Applied::decode(&Applied::default().encode()), Ok(Applied::default()));
        assert!(Vote::decode(&[9]).is_err());
    }
}
