//! What a range stores under range-local keys: its thresholds, and how far it is from a merge.

use base::{GroupId, Span, Timestamp};
use bytes::Bytes;
use proto::wire::Durable as _;
use proto::wire::replication::Split;
use proto::{KvError, Merge};
use storage::keys::{RangeState, range_state_key};
use storage::{Error, Space, WriteBatch};

use crate::planted::{self, Bug};

const VERSION: u8 = 1;
/// The format of the mark that a range may be merged.
pub(crate) const MERGEABLE: &[u8] = &[1];

/// The stored form of a threshold.
pub fn encode_threshold(at: Timestamp) -> [u8; 1 + Timestamp::ENCODED_LEN] {
    let mut out = [VERSION; 1 + Timestamp::ENCODED_LEN];
    out[1..].copy_from_slice(&at.to_bytes());
    out
}

/// The inverse of [`encode_threshold`].
pub fn decode_threshold(stored: &[u8]) -> Result<Timestamp, Error> {
    match stored.split_first() {
        Some((&VERSION, rest)) => match rest.try_into() {
            Ok(bytes) => Ok(Timestamp::from_bytes(bytes)),
            Err(_) => Err(Error::Corrupt("threshold has a wrong length".into())),
        },
        Some((version, _)) => Err(Error::Corrupt(format!("threshold has unknown format version {version}"))),
        None => Err(Error::Corrupt("threshold is empty".into())),
    }
}

/// The thresholds of a range that evaluation uses. They are never below the stored ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Thresholds {
    /// The oldest timestamp that may be read (T8).
    pub gc: Timestamp,
    /// No record may be created with a birth at or below it (T5a).
    pub record: Timestamp,
    /// No write is accepted at or below it (T1).
    pub closed: Timestamp,
}

impl Thresholds {
    /// `get` reads the value of a range-local key.
    pub(crate) fn load(
        get: impl Fn(&[u8]) -> Result<Option<Bytes>, Error>,
        group: GroupId,
    ) -> Result<Thresholds, Error> {
        let read = |state| match get(&range_state_key(group, state))? {
            Some(stored) => decode_threshold(&stored),
            None => Ok(Timestamp::ZERO),
        };
        Ok(Thresholds {
            gc: read(RangeState::GcThreshold)?,
            record: read(RangeState::RecordThreshold)?,
            closed: read(RangeState::Closed)?,
        })
    }
}

impl Thresholds {
    /// T8: whether reads at `read_ts` are still allowed. `span` is what is read, for the error.
    pub(crate) fn check_gc(&self, span: impl FnOnce() -> Span, read_ts: Timestamp) -> Result<(), KvError> {
        if read_ts >= self.gc || planted::on(Bug::IgnoreGcThreshold) {
            return Ok(());
        }
        Err(KvError::BelowGcThreshold { span: span(), read_ts, threshold: self.gc })
    }
}

/// The attempt to merge for which a range is frozen. `get` reads the value of a range-local key.
///
/// # Errors
/// If it cannot be read.
pub fn frozen_for(
    get: impl Fn(&[u8]) -> Result<Option<Bytes>, Error>,
    group: GroupId,
) -> Result<Option<Merge>, Error> {
    let stored = get(&range_state_key(group, RangeState::Frozen))?;
    Ok(stored.map(|bytes| Merge::decode(&bytes)).transpose()?)
}

/// Whether a range may be merged into its left neighbour.
///
/// # Errors
/// If it cannot be read.
pub fn is_mergeable(
    get: impl Fn(&[u8]) -> Result<Option<Bytes>, Error>,
    group: GroupId,
) -> Result<bool, Error> {
    Ok(get(&range_state_key(group, RangeState::Mergeable))?.is_some())
}

/// Adds both descriptors to the batch. The replica that applies a split writes them together with its effect.
pub fn put_split(batch: &mut WriteBatch, split: &Split) {
    for side in [&split.left, &split.right] {
        batch.put(Space::Local, &range_state_key(side.id, RangeState::Descriptor), &side.encode());
    }
}

pub(crate) fn put_threshold(batch: &mut WriteBatch, group: GroupId, state: RangeState, at: Timestamp) {
    batch.put(Space::Local, &range_state_key(group, state), &encode_threshold(at));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thresholds_are_decoded_and_unknown_formats_are_refused() {
        let at = Timestamp::new(7, 9);
        assert_eq!(decode_threshold(&encode_threshold(at)), Ok(at));
        let mut newer = encode_threshold(at);
        newer[0] = 2;
        for bad in [&newer[..], &[], &[VERSION, 0]] {
            assert!(decode_threshold(bad).is_err());
        }
    }
}
