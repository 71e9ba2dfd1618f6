//! The encoding of a version's value.

use base::{Timestamp, TxnId};

use crate::error::{Error, Result};

/// Upper four bits: format version 1. Lower four bits: the kind.
const VALUE: u8 = 0x11;
const TOMBSTONE: u8 = 0x12;
pub(super) const HEADER_LEN: usize = 17;

/// The timestamp and the writer of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionMeta {
    /// The commit timestamp.
    pub ts: Timestamp,
    /// The transaction that wrote it.
    pub txn: TxnId,
}

/// The bytes before the value of a version.
pub(super) fn header(txn: TxnId, tombstone: bool) -> [u8; HEADER_LEN] {
    let mut out = [if tombstone { TOMBSTONE } else { VALUE }; HEADER_LEN];
    out[1..].copy_from_slice(&txn.to_bytes());
    out
}

/// The writer and the value of a version; `None` for a tombstone.
#[inline]
pub fn decode_version(stored: &[u8]) -> Result<(TxnId, Option<&[u8]>)> {
    let Some(([_, id @ ..], _)) = stored.split_first_chunk::<HEADER_LEN>() else {
        return Err(invalid(stored));
    };
    Ok((TxnId::from_bytes(*id), version_value(stored)?))
}

/// The value alone.
#[inline(always)]
pub(super) fn version_value(stored: &[u8]) -> Result<Option<&[u8]>> {
    match stored.split_first_chunk::<HEADER_LEN>() {
        Some(([VALUE, ..], value)) => Ok(Some(value)),
        Some(([TOMBSTONE, ..], [])) => Ok(None),
        _ => Err(invalid(stored)),
    }
}

#[cold]
fn invalid(stored: &[u8]) -> Error {
    Error::Corrupt(match stored.first_chunk::<HEADER_LEN>() {
        None => "a version is too short".into(),
        Some([TOMBSTONE, ..]) => "a tombstone has a value".into(),
        Some([kind, ..]) => format!("a version has the unknown format {kind:#04x}"),
    })
}
