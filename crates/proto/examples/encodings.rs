//! Compares postcard with protobuf for the most frequent messages between nodes (docs/internals/decisions/0013).
//!
//! `encodings` prints their sizes. `encodings MESSAGE ENCODING COUNT` encodes and decodes one of them COUNT times, for
//! callgrind. Both encodings begin and end with the types that the rest of the code uses, so protobuf includes the
//! conversions from and to generated types.

use std::hint::black_box;
use std::time::Duration;

use base::{Key, NodeId, ProcessId, Span, Timestamp, TxnId};
use bytes::Bytes;
use prost::Message;
use proto::wire::message::{decode, encode};
use proto::wire::replication::{LogId, Vote, pb as raft};
use proto::wire::{Durable, pb};
use proto::{CommitRequest, GetRequest, ReadOptions, TxnRef, Validation, Write};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A message with a protobuf form.
trait Both: Serialize + DeserializeOwned {
    type Pb: Message + Default;
    fn to_pb(&self) -> Self::Pb;
    fn from_pb(message: Self::Pb) -> Option<Self>;
}

fn ts_to(ts: Timestamp) -> Option<pb::Timestamp> {
    Some(pb::Timestamp { wall: ts.wall, logical: ts.logical })
}

fn ts_from(ts: Option<pb::Timestamp>) -> Option<Timestamp> {
    ts.map(|ts| Timestamp::new(ts.wall, ts.logical))
}

fn key_to(key: &Key) -> Bytes {
    key.bytes().clone()
}

/// Without the lock options, which most reads do not have.
#[derive(Message)]
struct PbGet {
    #[prost(bytes = "bytes", repeated, tag = "1")]
    keys: Vec<Bytes>,
    #[prost(message, optional, tag = "2")]
    txn: Option<pb::TxnRef>,
    #[prost(message, optional, tag = "3")]
    read_ts: Option<pb::Timestamp>,
    #[prost(message, optional, tag = "4")]
    uncertainty_limit: Option<pb::Timestamp>,
    #[prost(bool, tag = "5")]
    stale_ok: bool,
    #[prost(uint64, optional, tag = "6")]
    turn_nanos: Option<u64>,
}

impl Both for GetRequest {
    type Pb = PbGet;

    fn to_pb(&self) -> PbGet {
        PbGet {
            keys: self.keys.iter().map(key_to).collect(),
            txn: self.read.txn.as_ref().map(TxnRef::to_message),
            read_ts: ts_to(self.read.read_ts),
            uncertainty_limit: ts_to(self.read.uncertainty_limit),
            stale_ok: self.read.stale_ok,
            turn_nanos: self.read.turn.map(|turn| turn.as_nanos() as u64),
        }
    }

    fn from_pb(m: PbGet) -> Option<GetRequest> {
        let read = ReadOptions {
            txn: m.txn.map(TxnRef::from_message).transpose().ok()?,
            read_ts: ts_from(m.read_ts)?,
            uncertainty_limit: ts_from(m.uncertainty_limit)?,
            lock: None,
            stale_ok: m.stale_ok,
            turn: m.turn_nanos.map(Duration::from_nanos),
            begun: None,
            marks: None,
        };
        Some(GetRequest { keys: m.keys.into_iter().map(Key::from).collect(), read })
    }
}

#[derive(Message)]
struct PbWrite {
    #[prost(bytes = "bytes", tag = "1")]
    key: Bytes,
    #[prost(bytes = "bytes", optional, tag = "2")]
    value: Option<Bytes>,
}

#[derive(Message)]
struct PbCommit {
    #[prost(message, optional, tag = "1")]
    txn: Option<pb::TxnRef>,
    #[prost(message, optional, tag = "2")]
    start_ts: Option<pb::Timestamp>,
    #[prost(message, repeated, tag = "3")]
    spans: Vec<pb::Span>,
    #[prost(message, optional, tag = "4")]
    read_ts: Option<pb::Timestamp>,
    #[prost(message, repeated, tag = "5")]
    writes: Vec<PbWrite>,
    #[prost(message, optional, tag = "6")]
    min_ts: Option<pb::Timestamp>,
    #[prost(bool, tag = "7")]
    exact: bool,
    #[prost(message, optional, tag = "8")]
    max_ts: Option<pb::Timestamp>,
    #[prost(message, optional, tag = "9")]
    deadline: Option<pb::Timestamp>,
}

impl Both for CommitRequest {
    type Pb = PbCommit;

    fn to_pb(&self) -> PbCommit {
        let span = |span: &Span| pb::Span { start: key_to(&span.start), end: key_to(&span.end) };
        let write = |write: &Write| PbWrite { key: key_to(&write.key), value: write.value.clone() };
        PbCommit {
            txn: Some(self.txn.to_message()),
            start_ts: ts_to(self.start_ts),
            spans: self.reads.spans.iter().map(span).collect(),
            read_ts: ts_to(self.reads.read_ts),
            writes: self.writes.iter().map(write).collect(),
            min_ts: ts_to(self.min_ts),
            exact: self.exact,
            max_ts: ts_to(self.max_ts),
            deadline: ts_to(self.deadline),
        }
    }

    fn from_pb(m: PbCommit) -> Option<CommitRequest> {
        let span = |span: pb::Span| Span { start: span.start.into(), end: span.end.into() };
        let write = |write: PbWrite| Write { key: write.key.into(), value: write.value };
        Some(CommitRequest {
            txn: TxnRef::from_message(m.txn?).ok()?,
            start_ts: ts_from(m.start_ts)?,
            reads: Validation {
                spans: m.spans.into_iter().map(span).collect(),
                read_ts: ts_from(m.read_ts)?,
                guards: None,
            },
            writes: m.writes.into_iter().map(write).collect(),
            min_ts: ts_from(m.min_ts)?,
            exact: m.exact,
            max_ts: ts_from(m.max_ts)?,
            deadline: ts_from(m.deadline)?,
        })
    }
}

/// The fields of a Raft append in crate `replica`. Its entries are in their durable encoding in both cases.
#[derive(Serialize, Deserialize)]
struct Append {
    vote: Vote,
    prev: Option<LogId>,
    entries: Vec<Bytes>,
    committed: Option<LogId>,
    quiescent: bool,
}

#[derive(Message)]
struct PbAppend {
    #[prost(message, optional, tag = "1")]
    vote: Option<raft::Vote>,
    #[prost(message, optional, tag = "2")]
    prev: Option<raft::LogId>,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    entries: Vec<Bytes>,
    #[prost(message, optional, tag = "4")]
    committed: Option<raft::LogId>,
    #[prost(bool, tag = "5")]
    quiescent: bool,
}

impl Both for Append {
    type Pb = PbAppend;

    fn to_pb(&self) -> PbAppend {
        PbAppend {
            vote: Some(self.vote.to_message()),
            prev: self.prev.map(Into::into),
            entries: self.entries.clone(),
            committed: self.committed.map(Into::into),
            quiescent: self.quiescent,
        }
    }

    fn from_pb(m: PbAppend) -> Option<Append> {
        Some(Append {
            vote: Vote::from_message(m.vote?).ok()?,
            prev: m.prev.map(Into::into),
            entries: m.entries,
            committed: m.committed.map(Into::into),
            quiescent: m.quiescent,
        })
    }
}

/// Prints the sizes of a message, or runs it as often as the arguments say.
fn measure<T: Both>(name: &str, message: &T, arguments: &[String]) {
    let postcard = |message: &T| decode::<T>(&Bytes::from(encode(message))).ok();
    let protobuf =
        |message: &T| T::from_pb(T::Pb::decode(Bytes::from(message.to_pb().encode_to_vec())).ok()?);
    assert_eq!(protobuf(message).as_ref().map(encode), Some(encode(message)), "protobuf has all fields");
    match arguments {
        [] => println!(
            "{name}: postcard {} bytes, protobuf {}",
            encode(message).len(),
            message.to_pb().encoded_len()
        ),
        [chosen, encoding, count] if chosen == name => {
            let round_trip: &dyn Fn(&T) -> Option<T> =
                if encoding == "protobuf" { &protobuf } else { &postcard };
            for _ in 0..count.parse().expect("COUNT is a number") {
                black_box(round_trip(black_box(message)));
            }
        }
        _ => {}
    }
}

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let now = Timestamp::new(1_800_000_000_000_000_000, 0);
    let key = |last: u8| Key::from([&[3; 15][..], &[last]].concat());
    let process = ProcessId(1_800_000_000_000);
    let txn = TxnRef { id: TxnId(u128::MAX / 3), age: now, coordinator: NodeId(2), process };
    let read = ReadOptions {
        txn: Some(txn.clone()),
        read_ts: now,
        uncertainty_limit: now,
        lock: None,
        stale_ok: false,
        turn: None,
        begun: None,
        marks: None,
    };
    measure("get", &GetRequest { keys: vec![key(1)], read }, &arguments);

    let spans = [1, 3].map(|last| Span { start: key(last), end: key(last + 1) }).into();
    let writes = [1, 3].map(|last| Write { key: key(last), value: Some(vec![7; 100].into()) }).into();
    let reads = Validation { spans, read_ts: now, guards: None };
    let commit = CommitRequest {
        txn,
        start_ts: now,
        reads,
        writes,
        min_ts: now,
        exact: false,
        max_ts: now,
        deadline: now,
    };
    measure("commit", &commit, &arguments);

    let id = Some(LogId { term: 3, index: 1_000_000 });
    let vote = Vote { term: 3, node: NodeId(1), committed: true };
    let append =
        Append { vote, prev: id, entries: vec![vec![7; 350].into()], committed: id, quiescent: false };
    measure("append", &append, &arguments);
}
