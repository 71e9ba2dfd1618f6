//! The request and the log command that load a [`Block`] (docs/internals/ingestion.md).

use base::{Key, Span, Timestamp, TxnId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::block::Block;
use crate::wire::replication::pb;

/// Writes a committed version for each key of a block, in one range and outside of any transaction. The answer is
/// [`crate::Response::Committed`] or [`crate::Response::Duplicate`]. It may be sent again (IN2).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LoadRequest {
    /// The writer of the versions. Only other sends of the block, or of its parts, have this id.
    pub id: TxnId,
    /// The keys and values.
    pub block: Block,
    /// What happens if a key has a value.
    pub existing: ExistingKeys,
    /// The sender was entitled to write at this timestamp. A later version of one of the keys is a `Conflict` (IN3).
    pub checked_ts: Timestamp,
    /// Not evaluated when the HLC has passed this.
    pub deadline: Timestamp,
}

/// What a load does with a key that already has a value. A block with a duplicate writes nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExistingKeys {
    /// The key is a duplicate.
    #[default]
    Refuse,
    /// The key is a duplicate if the values differ. So a load can be repeated.
    AcceptEqual,
    /// The new value replaces it.
    Replace,
}

/// A block that its leaseholder has accepted. Each replica ingests it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Load {
    /// The writer of the versions.
    pub id: TxnId,
    /// The timestamp of the versions.
    pub commit_ts: Timestamp,
    /// The keys and values.
    pub block: Block,
}

impl Load {
    pub(crate) fn to_message(&self) -> pb::Load {
        pb::Load {
            id: Bytes::copy_from_slice(&self.id.to_bytes()),
            wall: self.commit_ts.wall,
            logical: self.commit_ts.logical,
            start: self.block.span.start.bytes().clone(),
            end: self.block.span.end.bytes().clone(),
            chunks: self.block.chunks.clone(),
            expanded_bytes: self.block.expanded_bytes,
        }
    }

    pub(crate) fn from_message(m: pb::Load) -> Result<Load, &'static str> {
        let id = <[u8; 16]>::try_from(&m.id[..]).map_err(|_| "the id of a load is malformed")?;
        let span = Span::new(Key::from(m.start), Key::from(m.end));
        let block = Block { span, chunks: m.chunks, expanded_bytes: m.expanded_bytes };
        Ok(Load { id: TxnId::from_bytes(id), commit_ts: Timestamp::new(m.wall, m.logical), block })
    }
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

    #[test]
    fn a_load_keeps_its_bytes() {
        let span = Span::new(Key::from(&b"a"[..]), Key::from(&b"b"[..]));
        let block = Block { span, chunks: vec![Bytes::from_static(b"xy")], expanded_bytes: 9 };
        let load = Load { id: TxnId(u128::MAX), commit_ts: Timestamp::new(5, 6), block };
        let rest: &[u8] = b"\x10\x05\x18\x06\x22\x01a\x2a\x01b\x32\x02xy\x38\x09";
        let bytes = [&[0x0a_u8, 16][..], &[0xff_u8; 16][..], rest].concat();
        assert_eq!(load.to_message().encode_to_vec(), bytes);
        assert_eq!(Load::from_message(pb::Load::decode(bytes.as_slice()).unwrap()), Ok(load));
    }
}
