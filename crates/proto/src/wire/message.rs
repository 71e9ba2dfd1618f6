//! Messages between nodes: requests to ranges, their responses, and all other calls.
//!
//! [postcard](https://postcard.jamesmunns.com/wire-format) encodes the fields in order, without names or numbers. So a
//! type that was released never changes, except that an enum gets new variants at its end. A node sends a new variant
//! only to nodes that know its [`Version`](base::version::Version). docs/contributing/build.md has the steps.
//!
//! Log entries, descriptors and other durable records are sent in their durable encoding.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::WireError;

/// Encodes a message.
pub fn encode<T: Serialize>(message: &T) -> Vec<u8> {
    // Writing to a `Vec` cannot fail, and no type in a message has a length or number that postcard refuses.
    postcard::to_vec(message).expect("messages can be written")
}

/// The inverse of [`encode`].
///
/// # Errors
/// If the bytes are not such a message.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, WireError> {
    match decode_start(bytes)? {
        (message, []) => Ok(message),
        _ => Err(malformed("there are extra bytes after it".to_owned())),
    }
}

/// Decodes the message at the start of the bytes, and returns the rest.
///
/// # Errors
/// If the bytes do not start with such a message.
pub fn decode_start<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, &[u8]), WireError> {
    postcard::take_from_bytes(bytes).map_err(|error| malformed(error.to_string()))
}

fn malformed(why: String) -> WireError {
    WireError::Malformed { what: "message", why }
}

/// For types with an encoding of their own in `datum`: `#[serde(with = …)]`.
pub(crate) mod own {
    use bytes::Bytes;
    use datum::wire::Wire;
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub fn serialize<T: Wire, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(&value.to_bytes())
    }

    pub fn deserialize<'d, T: Wire, D: Deserializer<'d>>(from: D) -> Result<T, D::Error> {
        T::from_bytes(&Bytes::deserialize(from)?).map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use base::{GroupId, Key, NodeId, ProcessId, Span, Timestamp, TxnId};
    use bytes::Bytes;
    use datum::{Batch, Datum, RowLayout};
    use sql_eval::Program;
    use sql_eval::program::Output;

    use super::*;
    use crate::{
        KvError, LockOptions, LockStrength, LockWait, ReadOptions, Request, Response, ScanRequest,
        ScanResponse, ScanRows, TxnRef,
    };

    fn scan() -> Request {
        let layout = RowLayout {
            prefix: Bytes::from_static(b"\x03abc"),
            shards: None,
            buckets: None,
            key: Vec::new(),
            unique_prefix: None,
            value: Vec::new(),
            width: 0,
        };
        let program = Program { layout: Arc::new(layout), filter: None, output: Output::Rows(Vec::new()) };
        let txn = TxnRef {
            id: TxnId(u128::MAX - 5),
            age: Timestamp::new(5, 6),
            coordinator: NodeId(3),
            process: ProcessId(9),
        };
        let lock = LockOptions::new(LockStrength::Share, LockWait::Wait(Duration::from_millis(7)));
        Request::Scan(ScanRequest {
            span: Span::all(),
            reverse: true,
            row_limit: 7,
            byte_limit: 0,
            program: Some(Arc::new(program)),
            read: ReadOptions {
                txn: Some(txn),
                read_ts: Timestamp::new(1 << 60, 1),
                uncertainty_limit: Timestamp::MAX,
                lock: Some(lock),
                stale_ok: false,
                turn: Some(Duration::from_millis(9)),
                begun: None,
                marks: None,
            },
        })
    }

    #[test]
    fn requests_and_responses_are_decoded_as_they_were() {
        let request = scan();
        let back: Request = decode(&encode(&request)).expect("reads what it wrote");
        assert_eq!(format!("{back:?}"), format!("{request:?}"));
        let mut rows = Batch::new(2);
        rows.push([Datum::Int4(1), Datum::text("x")]);
        let answer: Result<Response, KvError> = Ok(Response::Scan(ScanResponse {
            rows: ScanRows::Program(rows),
            resume: Some(Span::all()),
            examined: 0,
        }));
        let back: Result<Response, KvError> = decode(&encode(&answer)).expect("reads what it wrote");
        assert_eq!(format!("{back:?}"), format!("{answer:?}"));
        let refused = KvError::Eval(datum::Error::new("23505", "duplicate").detail("Key (a)=(1)."));
        assert_eq!(decode::<KvError>(&encode(&refused)), Ok(refused));
        let not_leader = KvError::NotLeader { range: GroupId(4), hint: Some(NodeId(2)) };
        assert_eq!(decode::<KvError>(&encode(&not_leader)), Ok(not_leader));
        assert_eq!(decode::<Key>(&encode(&Key::MAX)), Ok(Key::MAX));
    }

    #[test]
    fn broken_messages_are_errors() {
        let bytes = encode(&scan());
        for end in 0..bytes.len() {
            assert!(decode::<Request>(&bytes[..end]).is_err());
        }
        assert!(decode::<Request>(&[&bytes[..], &[0]].concat()).is_err());
    }
}
