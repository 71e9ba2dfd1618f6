//! Every record is decoded as it was encoded, and other bytes are refused.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::{GroupId, Key, NodeId, ProcessId, Span, Timestamp, TxnId};
use bytes::Bytes;

use super::replication::{
    Applied, ChainHead, Command, Entry, EntryPayload, HeldLock, LogId, Membership, Proposal, Split,
    TransferState, Vote,
};
use super::*;
use crate::records::{Evidence, Intent, RangeDescriptor, ReplicaDescriptor, Staged, TxnRecord, TxnRef};
use crate::{LockStrength, Merge};

fn span() -> Span {
    Span::new(Key::from(&b"a"[..]), Key::MAX)
}

fn txn() -> TxnRef {
    TxnRef {
        id: TxnId(u128::MAX - 5),
        age: Timestamp::new(u64::MAX, 3),
        coordinator: NodeId(2),
        process: ProcessId(u64::MAX),
    }
}

fn intent(value: Option<&'static [u8]>) -> Intent {
    Intent {
        txn: txn(),
        number: 0,
        prepare_ts: Timestamp::ZERO,
        anchor: Key::MIN,
        birth: Timestamp::new(1, u32::MAX),
        value: value.map(Bytes::from_static),
    }
}

#[test]
fn many_intents_have_the_bytes_of_single_ones() {
    static LONG: [u8; 300] = [0x32; 300];
    let values: [Option<&'static [u8]>; 6] =
        [Some(b"a"), None, Some(b""), Some(&LONG), None, Some(b"\x32\x00")];
    let mut decoder = IntentDecoder::default();
    for number in [0, 1, 300, 1] {
        let like = Intent { number, ..intent(Some(b"ignored")) };
        let mut encoder = IntentEncoder::new(&like);
        for value in values {
            let stored = Intent { number, ..intent(value) }.encode();
            assert_eq!(encoder.encode(value).concat(), stored);
            assert_eq!(decoder.decode(&stored), Ok((&Intent { number, ..intent(None) }, value)));
        }
        let stored = like.encode();
        assert!(decoder.decode(&stored[..stored.len() - 1]).is_err());
    }
}

fn records() -> Vec<TxnRecord> {
    let (commit_ts, birth) = (Timestamp::new(9, 1), Timestamp::new(8, 0));
    let evidence =
        vec![Evidence { key: Key::from(&b"k"[..]), number: 4 }, Evidence { key: Key::MIN, number: 0 }];
    let staging = |staged| TxnRecord::Staging { stage: 2, commit_ts, staged, spans: vec![span(); 2], birth };
    vec![
        staging(Staged::Open),
        staging(Staged::Evidence(vec![])),
        staging(Staged::Evidence(evidence)),
        TxnRecord::Committed { commit_ts, spans: vec![], birth },
        TxnRecord::Aborted { birth: Timestamp::ZERO },
    ]
}

fn check<T: Durable + PartialEq + std::fmt::Debug>(value: &T) {
    let bytes = value.encode();
    assert_eq!(&T::decode(&bytes).unwrap(), value);

    let mut newer = bytes.clone();
    newer[0] = T::VERSION + 1;
    let error = T::decode(&newer).unwrap_err().to_string();
    assert_eq!(
        error,
        format!(
            "{} has unknown format version {} (this version knows up to {})",
            T::NAME,
            T::VERSION + 1,
            T::VERSION
        )
    );
    newer[0] = 0;
    assert!(matches!(T::decode(&newer), Err(WireError::UnknownVersion { version: 0, .. })));

    // A truncated or damaged message is refused, or gives another value. It never panics.
    for at in 0..bytes.len() {
        assert_ne!(T::decode(&bytes[..at]).ok().as_ref(), Some(value), "cut at {at}");
        let mut changed = bytes.clone();
        changed[at] ^= 0x55;
        let _ = T::decode(&changed);
    }
}

#[test]
fn records_are_decoded_as_they_were() {
    check(&intent(None));
    check(&intent(Some(b"")));
    check(&intent(Some(b"value")));
    records().iter().for_each(check);
    check(&RangeDescriptor {
        raft_group: None,
        id: GroupId(7),
        span: span(),
        replicas: vec![
            ReplicaDescriptor { node: NodeId(1), voter: true },
            ReplicaDescriptor { node: NodeId(2), voter: false },
        ],
        generation: 3,
    });
}

#[test]
fn a_staging_record_without_evidence_is_refused() {
    let mut message = records()[0].to_message();
    let Some(pb::txn_record::State::Staging(staging)) = &mut message.state else { panic!("it is staging") };
    staging.staged = None;
    let mut bytes = vec![1];
    message.encode(&mut bytes).unwrap();
    let error = TxnRecord::decode(&bytes).unwrap_err().to_string();
    assert_eq!(error, "transaction record is malformed: its evidence is missing");
}

/// A record of each kind, with every field set.
fn samples() -> Vec<(&'static str, Vec<u8>)> {
    let nodes = |ids: &[u64]| ids.iter().copied().map(NodeId).collect::<BTreeSet<_>>();
    let side = |id, start: &'static [u8], end: &'static [u8]| RangeDescriptor {
        id: GroupId(id),
        span: Span::new(Key::from(start), Key::from(end)),
        replicas: vec![
            ReplicaDescriptor { node: NodeId(1), voter: true },
            ReplicaDescriptor { node: NodeId(200), voter: false },
        ],
        generation: 300,
        raft_group: None,
    };
    let txn = TxnRef {
        id: TxnId(0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10),
        age: Timestamp::new(5, 6),
        coordinator: NodeId(2),
        process: ProcessId(4),
    };
    let ts = Timestamp::new(1 << 60, 3);
    let intent = |value: Option<&'static [u8]>| Intent {
        txn: txn.clone(),
        number: 7,
        prepare_ts: ts,
        anchor: Key::from(&b"anchor"[..]),
        birth: Timestamp::new(9, 1),
        value: value.map(Bytes::from_static),
    };
    let id = LogId { term: 3, index: 7 };
    let membership =
        Membership { configs: vec![nodes(&[1]), nodes(&[1, 2, 3])], nodes: nodes(&[1, 2, 3, 4]) };
    let command = |number, split| Command {
        number,
        predecessor: number - 1,
        writes: Bytes::from_static(b"writes"),
        merge: None,
        load: None,
        split,
    };
    let split = Box::new(Split { left: side(1, b"a", b"m"), right: side(2, b"m", b"z") });
    let strengths =
        [LockStrength::KeyShare, LockStrength::Share, LockStrength::NoKeyUpdate, LockStrength::Update];
    let lock = |strength| HeldLock {
        key: Key::from(&b"row"[..]),
        txn: txn.clone(),
        grant: crate::Grant::plain(strength),
    };
    let transfer = TransferState { mark: ts, locks: strengths.map(lock).into() };
    let proposal = |commands, transfer| {
        let payload =
            EntryPayload::Proposal(Proposal { term: 3, node: NodeId(9), commands, transfer, check: None });
        Entry { id, payload }.encode()
    };
    let applied = Applied {
        last: Some(LogId { term: 5, index: 0 }),
        membership_id: Some(id),
        membership: membership.clone(),
        chain: ChainHead { term: 5, number: 12 },
    };
    let mut samples = vec![
        ("transaction", txn.encode()),
        ("intent", intent(Some(b"value")).encode()),
        ("intent to delete", intent(None).encode()),
        ("range descriptor", side(1, b"a", b"m").encode()),
        ("vote", Vote { term: 5, node: NodeId(2), committed: true }.encode()),
        ("log id", id.encode()),
        ("applied state", applied.encode()),
        ("blank entry", Entry { id, payload: EntryPayload::Blank }.encode()),
        ("membership entry", Entry { id, payload: EntryPayload::Membership(membership) }.encode()),
        ("commands entry", proposal(vec![command(1, None), command(2, Some(split))], None)),
        ("hand-over entry", proposal(vec![], Some(Arc::new(transfer)))),
    ];
    let names = [
        "open record",
        "staging record without evidence",
        "staging record",
        "committed record",
        "aborted record",
    ];
    samples.extend(names.into_iter().zip(records().iter().map(Durable::encode)));
    let merge =
        Box::new(Merge { left: side(1, b"a", b"m"), right: side(2, b"m", b"z"), begun: ts, is_join: false });
    samples.push(("merge", merge.encode()));
    samples.push(("merge entry", proposal(vec![Command { merge: Some(merge), ..command(1, None) }], None)));
    samples
}

/// Existing data directories must stay readable for ever. If you change these bytes, give the record a new version,
/// keep the decoder of the old one, and add lines.
#[test]
fn the_bytes_on_disk_stay_as_they_are() {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let now: String = samples().iter().map(|(name, bytes)| format!("{name}: {}\n", hex(bytes))).collect();
    assert_eq!(now, include_str!("../../testdata/records.txt"), "now:\n{now}");
}
