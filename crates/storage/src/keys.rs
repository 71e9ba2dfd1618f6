//! The encoding of keys in each space.
//!
//! ```text
//! Mvcc    user-key  inverted-timestamp(12)          version; the newest comes first
//!         user-key  00 × 12                         intent: before every version of its key
//! Local   01 range-id(8) kind(1)                    state of a range
//!         02 user-key txn-id(16)                    transaction record under its anchor
//!         03 user-key                               mark: this key has an intent
//!         04 range-id(8) number(8)                  piece of a snapshot that is being received
//!         05 user-key range-id(8) timestamp(12)     outcome of a merge under its anchor
//!         06 number(8)                              block of intents; it belongs to the node, and to no range
//!         07                                        latest horizon of the node's sweeps
//! Past    as in Mvcc                                version that a sweep has moved
//! Log     00 kind(1) …                              state of the node
//!         01 range-id(8) kind(1)                    Raft state: vote, committed, purged
//!         01 range-id(8) ff index(8)                log entry
//! ```
//!
//! So a span of user keys is one span in `Mvcc` ([`mvcc_span`]) and three in `Local` ([`local_spans`]). A range also
//! has one span for its id in `Local` ([`range_span`]) and one in `Log` ([`log_span`]). Splits, merges and snapshots
//! use exactly these. Records and marks are separate, because records stay for minutes (T5a), and every transaction
//! that cleans up scans the marks.
//!
//! The encoding of a *user key* keeps the order of keys, and no encoded key is a prefix of another. Keys of tables
//! have many zero bytes (integers are eight bytes, big endian), so the usual escape (`00` → `00 ff`) would make them
//! longer. Here a run of zeros takes two bytes, so such keys become shorter:
//!
//! ```text
//! n zeros, then the end of the key       00 n          n in 0..=126
//! 127 zeros, then more zeros or the end  00 7f         and the rest follows
//! n zeros, then a byte above zero        00 (ff - n)   n in 1..=127
//! ```
//!
//! The order is correct for this reason. Where two keys first differ, a run of zeros that ends the key is less than
//! one that continues (codes up to 7e). Among runs that continue, the longer one is less (codes ff - n).

use base::encoding::{DecodeError, put_u64, take, take_u8, take_u64};
use base::{GroupId, Key, Span, Timestamp, TxnId};

/// The size of the timestamp at the end of every key in [`Space::Mvcc`](crate::Space::Mvcc).
pub const SUFFIX_LEN: usize = Timestamp::ENCODED_LEN;
/// The suffix of intents.
pub const INTENT_SUFFIX: [u8; SUFFIX_LEN] = [0; SUFFIX_LEN];

/// The part of a key in [`Space::Mvcc`](crate::Space::Mvcc) that all versions of its user key share. Empty if the key
/// is too short.
pub fn user_key_prefix(key: &[u8]) -> &[u8] {
    &key[..key.len().saturating_sub(SUFFIX_LEN)]
}

type Result<T> = std::result::Result<T, DecodeError>;

const RUN_MAX: usize = 127;
const MORE_ZEROS: u8 = 0x7f;

// -- user keys ---------------------------------------------------------------------------------------------

/// Appends the encoding of a user key.
pub fn put_user_key(out: &mut Vec<u8>, key: &[u8]) {
    let mut rest = key;
    while let Some(at) = rest.iter().position(|b| *b == 0) {
        out.extend_from_slice(&rest[..at]);
        rest = &rest[at..];
        match rest.iter().position(|b| *b != 0) {
            Some(n) if n <= RUN_MAX => {
                out.extend_from_slice(&[0, 0xff - n as u8]);
                rest = &rest[n..];
            }
            None if rest.len() < RUN_MAX => {
                out.extend_from_slice(&[0, rest.len() as u8]);
                return;
            }
            _ => {
                out.extend_from_slice(&[0, MORE_ZEROS]);
                rest = &rest[RUN_MAX..];
            }
        }
    }
    out.extend_from_slice(rest);
    out.extend_from_slice(&[0, 0]);
}

/// Decodes a user key from the start of `input`, and appends it to `out`.
pub fn take_user_key(input: &mut &[u8], out: &mut Vec<u8>) -> Result<()> {
    // A key has several short runs. They are written into zeros, and so a usual key needs only one copy.
    let (mut piece, mut len) = ([0; 64], 0);
    let mut rest = *input;
    loop {
        match *rest {
            [byte @ 1..=0xff, ref more @ ..] => {
                if len >= piece.len() {
                    put_padded(out, &piece, len);
                    (piece, len) = ([0; 64], 0);
                }
                piece[len] = byte;
                (len, rest) = (len + 1, more);
            }
            [0, code @ 0x80..0xff, ref more @ ..] => (len, rest) = (len + usize::from(0xff - code), more),
            [0, code @ 0..MORE_ZEROS, ref more @ ..] => {
                put_padded(out, &piece, len + usize::from(code));
                *input = more;
                return Ok(());
            }
            [0, MORE_ZEROS, ref more @ ..] => (len, rest) = (len + RUN_MAX, more),
            [0, 0xff, ..] => return Err(DecodeError("a user key has an unknown escape")),
            _ => return Err(DecodeError("a user key has no end")),
        }
    }
}

/// Appends `len` bytes: those of the piece, and zeros behind them.
#[inline(always)]
fn put_padded(out: &mut Vec<u8>, piece: &[u8; 64], len: usize) {
    let end = out.len() + len;
    out.extend_from_slice(&piece[..len.min(piece.len())]);
    if len > piece.len() {
        out.resize(end, 0);
    }
}

fn user_key(prefix: &[u8], key: &[u8], spare: usize) -> Vec<u8> {
    let mut out = Vec::with_capacity(prefix.len() + key.len() + 8 + spare);
    out.extend_from_slice(prefix);
    put_user_key(&mut out, key);
    out
}

// -- Mvcc --------------------------------------------------------------------------------------------------

/// The common prefix of all versions and the intent of a user key.
pub fn mvcc_prefix(key: &[u8]) -> Vec<u8> {
    user_key(&[], key, SUFFIX_LEN)
}

/// The suffix of a version. Later timestamps come first.
pub fn version_suffix(ts: Timestamp) -> [u8; SUFFIX_LEN] {
    Timestamp::new(!ts.wall, !ts.logical).to_bytes()
}

/// The key of a version.
pub fn version_key(key: &[u8], ts: Timestamp) -> Vec<u8> {
    let mut out = mvcc_prefix(key);
    out.extend_from_slice(&version_suffix(ts));
    out
}

/// The key of the intent on a user key. A search for the newest version starts here.
pub fn intent_key(key: &[u8]) -> Vec<u8> {
    let mut out = mvcc_prefix(key);
    out.extend_from_slice(&INTENT_SUFFIX);
    out
}

/// What a key of [`Space::Mvcc`](crate::Space::Mvcc) stores for its user key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Suffix {
    /// An intent.
    Intent,
    /// The version with this timestamp.
    Version(Timestamp),
}

/// Splits a key of [`Space::Mvcc`](crate::Space::Mvcc) into the prefix of its user key and the suffix.
#[inline]
pub fn split_mvcc(encoded: &[u8]) -> Result<(&[u8], Suffix)> {
    let (prefix, suffix) = encoded.split_last_chunk().ok_or(DecodeError("a versioned key is too short"))?;
    Ok((prefix, read_suffix(suffix)))
}

/// Decodes the suffix of a key.
#[inline]
pub fn read_suffix(suffix: &[u8; SUFFIX_LEN]) -> Suffix {
    if *suffix == INTENT_SUFFIX {
        return Suffix::Intent;
    }
    let inverted = Timestamp::from_bytes(*suffix);
    Suffix::Version(Timestamp::new(!inverted.wall, !inverted.logical))
}

/// A suffix as a number with the same order: 0 for an intent, and the greater the older a version is.
#[inline(always)]
pub(crate) fn suffix_rank(suffix: &[u8; SUFFIX_LEN]) -> u128 {
    let [a, b, c, d, low @ ..] = *suffix;
    (u128::from(u32::from_be_bytes([a, b, c, d])) << 64) | u128::from(u64::from_be_bytes(low))
}

/// Decodes the user key from a prefix, and appends it to `out`.
pub fn decode_mvcc_prefix(mut prefix: &[u8], out: &mut Vec<u8>) -> Result<()> {
    take_user_key(&mut prefix, out)?;
    if prefix.is_empty() { Ok(()) } else { Err(DecodeError("there are extra bytes after a user key")) }
}

/// The span in [`Space::Mvcc`](crate::Space::Mvcc) with all entries for the keys of `span`.
pub fn mvcc_span(span: &Span) -> (Vec<u8>, Vec<u8>) {
    (mvcc_prefix(span.start.as_bytes()), mvcc_prefix(span.end.as_bytes()))
}

// -- Local -------------------------------------------------------------------------------------------------

const BY_RANGE: u8 = 0x01;
const RECORD: u8 = 0x02;
pub(crate) const INTENT_MARK: u8 = 0x03;
const STAGED: u8 = 0x04;
const MERGE: u8 = 0x05;
const INTENT_BLOCK: u8 = 0x06;
const SWEEP_HORIZON: u8 = 0x07;

/// State of a range, one value each, in [`Space::Local`](crate::Space::Local). The numbers are on disk and must not
/// change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum RangeState {
    /// The descriptor.
    Descriptor = 1,
    /// The applied state: log index, leader id and number of the last command (T6), membership.
    Applied = 2,
    /// The oldest timestamp that may be read (T8).
    GcThreshold = 3,
    /// No record may be created with a birth at or below this (T5a).
    RecordThreshold = 4,
    /// No write at or below this timestamp will be accepted any more.
    Closed = 5,
    /// The number of keys and bytes.
    Stats = 6,
    /// For the state that replication keeps beside the data.
    Replication = 7,
    /// Keys that were split off while this replica was away, as a descriptor with their span.
    Overtaken = 8,
    /// The replica was removed, and its log is still to be deleted.
    Removed = 9,
    /// The replica has lost log entries that it had acknowledged. It takes no part until it is rebuilt.
    Quarantined = 10,
    /// The range may be merged into its left neighbour. Without it, the range stays.
    Mergeable = 11,
    /// The range serves nothing, because this attempt to merge it has begun.
    Frozen = 12,
    /// An estimate of the garbage, and the time of the last collection. Since cluster version 7.
    Garbage = 13,
}

/// The key of one state of a range.
pub fn range_state_key(group: GroupId, state: RangeState) -> Vec<u8> {
    let mut out = range_prefix(group);
    out.push(state as u8);
    out
}

/// The span of all state of a range in [`Space::Local`](crate::Space::Local).
pub fn range_span(group: GroupId) -> (Vec<u8>, Vec<u8>) {
    by_id_span(BY_RANGE, group)
}

/// The span of the state of all ranges in [`Space::Local`](crate::Space::Local).
pub fn all_ranges_span() -> (Vec<u8>, Vec<u8>) {
    (vec![BY_RANGE], vec![BY_RANGE + 1])
}

/// Decodes a key in [`all_ranges_span`] into the range and the number of the [`RangeState`].
pub fn decode_range_state_key(mut encoded: &[u8]) -> Result<(GroupId, u8)> {
    if take_u8(&mut encoded)? != BY_RANGE {
        return Err(DecodeError("this is not a key of range state"));
    }
    let group = GroupId(take_u64(&mut encoded)?);
    let state = take_u8(&mut encoded)?;
    if encoded.is_empty() {
        Ok((group, state))
    } else {
        Err(DecodeError("there are extra bytes after a key"))
    }
}

fn range_prefix(group: GroupId) -> Vec<u8> {
    let mut out = vec![BY_RANGE];
    put_u64(&mut out, group.0);
    out
}

fn by_id_span(kind: u8, group: GroupId) -> (Vec<u8>, Vec<u8>) {
    let mut start = vec![kind];
    put_u64(&mut start, group.0);
    let mut end = vec![kind];
    match group.0.checked_add(1) {
        Some(next) => put_u64(&mut end, next),
        None => end[0] += 1,
    }
    (start, end)
}

/// The key of a staged piece of a snapshot.
pub fn staged_key(group: GroupId, number: u64) -> Vec<u8> {
    let mut out = by_id_span(STAGED, group).0;
    put_u64(&mut out, number);
    out
}

/// The span of all staged pieces of a range's snapshot.
pub fn staged_span(group: GroupId) -> (Vec<u8>, Vec<u8>) {
    by_id_span(STAGED, group)
}

/// The span of the staged pieces of all ranges.
pub fn all_staged_span() -> (Vec<u8>, Vec<u8>) {
    (vec![STAGED], vec![STAGED + 1])
}

/// The key of a [block of intents](crate::intent_blocks). Since cluster version 8.
pub fn intent_block_key(number: u64) -> Vec<u8> {
    let mut out = vec![INTENT_BLOCK];
    put_u64(&mut out, number);
    out
}

/// The span of all blocks of intents.
pub fn intent_blocks_span() -> (Vec<u8>, Vec<u8>) {
    (vec![INTENT_BLOCK], vec![INTENT_BLOCK + 1])
}

/// The number in a key of [`intent_blocks_span`].
pub fn decode_intent_block_key(mut encoded: &[u8]) -> Result<u64> {
    take_u8(&mut encoded)?;
    take_u64(&mut encoded)
}

/// The key of the latest horizon of [sweeps](crate::sweeps). Since cluster version 9.
pub fn sweep_horizon_key() -> Vec<u8> {
    vec![SWEEP_HORIZON]
}

/// The key of a transaction record, which is stored under its anchor key.
pub fn record_key(anchor: &[u8], txn: TxnId) -> Vec<u8> {
    let mut out = user_key(&[RECORD], anchor, 16);
    out.extend_from_slice(&txn.to_bytes());
    out
}

/// The key of the outcome of an attempt to merge the range `right`.
pub fn merge_outcome_key(anchor: &[u8], right: GroupId, begun: Timestamp) -> Vec<u8> {
    let mut out = user_key(&[MERGE], anchor, 8 + SUFFIX_LEN);
    put_u64(&mut out, right.0);
    out.extend_from_slice(&begun.to_bytes());
    out
}

/// In place of [`RangeState::Mergeable`] for a guest of a Raft group, by its first key. It lies among the outcomes of
/// merges, where no attempt has the range 0. Since cluster version 8.
pub fn mergeable_guest_key(start: &[u8]) -> Vec<u8> {
    merge_outcome_key(start, GroupId(0), Timestamp::ZERO)
}

/// The key of the mark that says that a key has an intent.
pub fn intent_mark_key(key: &[u8]) -> Vec<u8> {
    user_key(&[INTENT_MARK], key, 0)
}

/// Appends [`intent_mark_key`].
pub fn put_intent_mark_key(out: &mut Vec<u8>, key: &[u8]) {
    out.push(INTENT_MARK);
    put_user_key(out, key);
}

/// The span in [`Space::Local`](crate::Space::Local) of the records with an anchor in `span`.
pub fn records_span(span: &Span) -> (Vec<u8>, Vec<u8>) {
    (user_key(&[RECORD], span.start.as_bytes(), 0), user_key(&[RECORD], span.end.as_bytes(), 0))
}

/// The span in [`Space::Local`](crate::Space::Local) of the marks for intents in `span`.
pub fn intent_marks_span(span: &Span) -> (Vec<u8>, Vec<u8>) {
    (user_key(&[INTENT_MARK], span.start.as_bytes(), 0), user_key(&[INTENT_MARK], span.end.as_bytes(), 0))
}

/// The spans in [`Space::Local`](crate::Space::Local) with everything that is stored by the user keys of `span`.
pub fn local_spans(span: &Span) -> [(Vec<u8>, Vec<u8>); 3] {
    let merges = (user_key(&[MERGE], span.start.as_bytes(), 0), user_key(&[MERGE], span.end.as_bytes(), 0));
    [records_span(span), intent_marks_span(span), merges]
}

/// An entry in [`Space::Local`](crate::Space::Local) that is stored by user key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Beside {
    /// The record of a transaction with this anchor key.
    Record(Key, TxnId),
    /// The mark that this key has an intent.
    IntentMark(Key),
}

/// Decodes a key in [`records_span`] or [`intent_marks_span`].
pub fn decode_beside(mut encoded: &[u8]) -> Result<Beside> {
    let kind = take_u8(&mut encoded)?;
    if !matches!(kind, RECORD | INTENT_MARK) {
        return Err(DecodeError("this is not a key of a record or a mark"));
    }
    let mut key = Vec::new();
    take_user_key(&mut encoded, &mut key)?;
    let key = Key::from(key);
    let beside = match kind {
        RECORD => {
            let id = take(&mut encoded, 16)?;
            Beside::Record(
                key,
                TxnId::from_bytes(id.try_into().map_err(|_| DecodeError("a transaction id is too short"))?),
            )
        }
        _ => Beside::IntentMark(key),
    };
    if encoded.is_empty() { Ok(beside) } else { Err(DecodeError("there are extra bytes after a key")) }
}

// -- Log ---------------------------------------------------------------------------------------------------

const NODE: u8 = 0x00;
const ENTRY: u8 = 0xff;

/// State of the node in [`Space::Log`](crate::Space::Log). The numbers are on disk and must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum NodeState {
    /// Cluster id and node id.
    Identity = 1,
    /// The upper bound of the clock (T12).
    ClockBound = 2,
    /// How often the process has been started.
    Starts = 3,
    /// The last known nodes of the cluster.
    Nodes = 4,
    /// A lower bound of the clock, which is valid until the machine is restarted (T12).
    ClockNearBound = 5,
    /// The greatest readings of the other nodes' clocks. They reveal an older copy of another node's disk.
    LastClocks = 6,
    /// What this disk contained before the runs that another node may not know yet.
    DiskHistory = 7,
    /// A plan for ranges that have lost their quorum, until it is carried out.
    Recovery = 9,
    /// The IP addresses at which the other nodes were last seen.
    Routes = 10,
    /// This disk has lost a part of its log once, so it may have forgotten votes.
    LostLog = 11,
    /// Earlier runs of other nodes, which those nodes have not compared with their disks yet.
    EarlierRuns = 12,
    /// Never has a value. Its deletion is a write that shows whether the disk answers.
    Probe = 255,
}

/// Raft state of a range besides its log entries, in [`Space::Log`](crate::Space::Log). The numbers are on disk and
/// must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum RaftState {
    /// Term and vote.
    Vote = 1,
    /// The last index known to be committed.
    Committed = 2,
    /// The id of the last entry that was purged from the log.
    Purged = 3,
}

/// The key of one state of the node.
pub fn node_state_key(state: NodeState) -> Vec<u8> {
    vec![NODE, state as u8]
}

/// The end of the span with the node's state. The state of all ranges lies above it.
pub fn node_states_end() -> Vec<u8> {
    vec![NODE + 1]
}

/// The key of one Raft state of a range.
pub fn raft_state_key(group: GroupId, state: RaftState) -> Vec<u8> {
    let mut out = range_prefix(group);
    out.push(state as u8);
    out
}

/// The key of a log entry.
pub fn entry_key(group: GroupId, index: u64) -> Vec<u8> {
    let mut out = range_prefix(group);
    out.push(ENTRY);
    put_u64(&mut out, index);
    out
}

/// The span of the log entries of a range with an index in `[from, to)`.
pub fn entry_span(group: GroupId, from: u64, to: u64) -> (Vec<u8>, Vec<u8>) {
    (entry_key(group, from), entry_key(group, to))
}

/// Decodes the range and the index from the key of a log entry.
pub fn decode_entry_key(mut encoded: &[u8]) -> Result<(GroupId, u64)> {
    if take_u8(&mut encoded)? != BY_RANGE {
        return Err(DecodeError("this is not a key of a log entry"));
    }
    let group = GroupId(take_u64(&mut encoded)?);
    if take_u8(&mut encoded)? != ENTRY {
        return Err(DecodeError("this is not a key of a log entry"));
    }
    let index = take_u64(&mut encoded)?;
    if encoded.is_empty() {
        Ok((group, index))
    } else {
        Err(DecodeError("there are extra bytes after a key"))
    }
}

/// The span of all Raft state of a range in [`Space::Log`](crate::Space::Log).
pub fn log_span(group: GroupId) -> (Vec<u8>, Vec<u8>) {
    by_id_span(BY_RANGE, group)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn encoded(key: &[u8]) -> Vec<u8> {
        mvcc_prefix(key)
    }

    /// Keys with many zeros. Some runs have about the greatest length that one code can express.
    fn keys() -> impl Strategy<Value = Vec<u8>> {
        let piece = prop_oneof![
            3 => proptest::collection::vec(prop_oneof![Just(0u8), Just(1), Just(0x7f), Just(0xff), any::<u8>()], 0..6),
            1 => (124usize..132).prop_map(|n| vec![0; n]),
            1 => (250usize..260).prop_map(|n| vec![0; n]),
        ];
        proptest::collection::vec(piece, 0..4).prop_map(|pieces| pieces.concat())
    }

    proptest! {
        #[test]
        fn order_of_encodings_is_order_of_keys(a in keys(), b in keys(), cut in 0usize..600) {
            let tail = &a[..cut.min(a.len())];
            for (a, b) in [(&a[..], &b[..]), (&a[..], tail)] {
                prop_assert_eq!(a.cmp(b), encoded(a).cmp(&encoded(b)));
                if a != b {
                    prop_assert!(!encoded(a).starts_with(&encoded(b)));
                    prop_assert!(!encoded(b).starts_with(&encoded(a)));
                }
            }
        }

        #[test]
        fn user_keys_are_decoded_as_they_were(key in keys(), tail in proptest::collection::vec(any::<u8>(), 0..20)) {
            let mut bytes = encoded(&key);
            bytes.extend_from_slice(&tail);
            let mut input = &bytes[..];
            let mut out = Vec::new();
            take_user_key(&mut input, &mut out).unwrap();
            prop_assert_eq!(out, key);
            prop_assert_eq!(input, &tail[..]);
        }

        #[test]
        fn decoders_take_any_bytes(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
            let _ = decode_beside(&bytes);
            let _ = decode_entry_key(&bytes);
            let _ = decode_range_state_key(&bytes);
            let _ = decode_mvcc_prefix(&bytes, &mut Vec::new());
            let _ = split_mvcc(&bytes);
        }

        #[test]
        fn versions_lie_newest_first_inside_their_span(
            a in keys(), b in keys(), t in any::<(u64, u32)>(), u in any::<(u64, u32)>(),
        ) {
            let (t, u) = (Timestamp::new(t.0, t.1), Timestamp::new(u.0, u.1));
            prop_assume!(t < Timestamp::MAX && u < Timestamp::MAX);
            prop_assert_eq!(version_key(&a, t).cmp(&version_key(&a, u)), u.cmp(&t));
            prop_assert!(intent_key(&a) < version_key(&a, t));
            prop_assert_eq!(suffix_rank(&version_suffix(t)).cmp(&suffix_rank(&version_suffix(u))), u.cmp(&t));
            let span = Span::new(Key::from(a.clone()), Key::from(b.clone()));
            let (start, end) = mvcc_span(&span);
            for key in [&a, &b] {
                let at = version_key(key, t);
                prop_assert_eq!(span.contains(key), start <= at && at < end);
                let mark = intent_mark_key(key);
                let (start, end) = intent_marks_span(&span);
                prop_assert_eq!(span.contains(key), start <= mark && mark < end);
                let record = record_key(key, TxnId(t.wall.into()));
                let (start, end) = records_span(&span);
                prop_assert_eq!(span.contains(key), start <= record && record < end);
            }
            let whole = version_key(&a, t);
            let (prefix, suffix) = split_mvcc(&whole).unwrap();
            prop_assert_eq!(prefix, &encoded(&a)[..]);
            prop_assert_eq!(suffix, Suffix::Version(t));
        }
    }

    #[test]
    fn integers_shrink() {
        let key = [b"t".as_slice(), &7u64.to_be_bytes(), &1234u64.to_be_bytes()].concat();
        assert_eq!(encoded(&key), [b't', 0, 0xff - 7, 7, 0, 0xff - 6, 4, 210, 0, 0]);
        assert!(encoded(&key).len() < key.len());
    }

    #[test]
    fn local_and_log_keys_are_decoded_as_they_were() {
        let record = record_key(b"a\0b", TxnId(77));
        assert_eq!(decode_beside(&record), Ok(Beside::Record(Key::from(&b"a\0b"[..]), TxnId(77))));
        let (start, end) = intent_marks_span(&Span::all());
        assert!(record < start || end <= record, "a scan for intents does not read records");
        assert_eq!(decode_beside(&intent_mark_key(b"")), Ok(Beside::IntentMark(Key::MIN)));
        assert_eq!(decode_entry_key(&entry_key(GroupId(3), 9)), Ok((GroupId(3), 9)));
        let key = range_state_key(GroupId(u64::MAX), RangeState::Applied);
        assert_eq!(decode_range_state_key(&key), Ok((GroupId(u64::MAX), 2)));
        let (start, end) = range_span(GroupId(u64::MAX));
        assert!(start <= key && key < end);
        let (start, end) = log_span(GroupId(3));
        assert!(start < entry_key(GroupId(3), u64::MAX) && entry_key(GroupId(3), u64::MAX) < end);
        assert!(raft_state_key(GroupId(3), RaftState::Purged) < entry_key(GroupId(3), 0));
    }
}
