//! The stored form of all pins, and that of an outline.

use bytes::Bytes;
use datum::Result;
use proto::wire::message;
use serde::{Deserialize, Serialize};
use sql::plan::{Pin, Query};

use crate::basics::error::corrupt;

const FORMAT: u8 = 1;
const OUTLINE_FORMAT: u8 = 1;
/// A plan with a larger outline cannot be pinned.
const OUTLINE_BYTES_MAX: usize = 16 << 10;

/// The pins of all databases.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Record {
    /// Each change raises it.
    pub generation: u64,
    pub pins: Vec<StoredPin>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StoredPin {
    pub database: u32,
    pub query_id: u64,
    pub plan_id: u64,
    pub outline: Vec<u8>,
    /// Microseconds since 2000-01-01 UTC.
    pub pinned_at: i64,
    /// The name of a role.
    pub pinned_by: String,
}

impl Record {
    pub(super) fn encode(&self) -> Bytes {
        message::encode(&(FORMAT, self)).into()
    }

    pub(super) fn decode(stored: Option<Bytes>) -> Result<Record> {
        let Some(bytes) = stored else { return Ok(Record::default()) };
        let record = bytes.strip_prefix(&[FORMAT]).and_then(|rest| message::decode(rest).ok());
        record.ok_or_else(|| corrupt("the pinned plans have an unknown format"))
    }
}

/// What is needed to make a plan again. It has no constants. It is empty if the plan is too large to be pinned.
pub fn outline(query: &Query) -> Vec<u8> {
    let bytes = message::encode(&(OUTLINE_FORMAT, query.to_pin()));
    if bytes.len() <= OUTLINE_BYTES_MAX { bytes } else { Vec::new() }
}

/// The inverse of [`outline`].
pub(crate) fn pin_of(outline: &[u8]) -> Option<Pin> {
    message::decode(outline.strip_prefix(&[OUTLINE_FORMAT])?).ok()
}

#[cfg(test)]
mod tests {
    use sql::plan::PinnedRead;

    use super::*;

    #[test]
    fn the_record_keeps_its_bytes() {
        assert_eq!(catalog::keys::plan_pins().as_bytes(), b"\x02agp");
        let pin = StoredPin {
            database: 5,
            query_id: 300,
            plan_id: 7,
            outline: vec![9],
            pinned_at: 2,
            pinned_by: "ann".to_owned(),
        };
        let record = Record { generation: 3, pins: vec![pin] };
        let bytes = Bytes::from_static(b"\x01\x03\x01\x05\xac\x02\x07\x01\x09\x04\x03ann");
        assert_eq!(record.encode(), bytes);
        assert_eq!(Record::decode(Some(bytes)).unwrap(), record);
        assert!(Record::decode(Some(Bytes::from_static(b"\x02\x03\x00"))).is_err());
    }

    #[test]
    fn an_outline_keeps_its_bytes() {
        let reads = vec![PinnedRead { table: 6, index: Some(8), name: "t".to_owned() }];
        let pin = Pin { plan_id: 7, switched_off: 1, decisions: vec![(4, 300)], reads };
        assert_eq!(pin_of(b"\x01\x07\x01\x01\x04\xac\x02\x01\x06\x01\x08\x01t"), Some(pin));
        assert_eq!(pin_of(b"\x02\x07\x00\x00\x00"), None);
    }
}
