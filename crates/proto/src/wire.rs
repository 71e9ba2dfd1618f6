//! The encoding of records on disk: `[format version (1 byte)][protobuf message]`.
//!
//! The messages are generated from the top-level `proto` folder ([`pb`]). [`Durable`] converts between them and the
//! types of the other crates. Decoding any bytes gives a value or a [`WireError`], and an encoded value is decoded to
//! an equal one. There is no checksum here, since the engines and the transport have their own.

mod convert;
pub(crate) mod descriptor;
mod intents;
pub mod message;
pub mod replication;
pub mod rpc;

use prost::Message;

pub use intents::{IntentDecoder, IntentEncoder};

/// The generated messages. Only conversions use them.
pub mod pb {
    #![allow(missing_docs, clippy::all)]
    include!(concat!(env!("OUT_DIR"), "/holdfast.records.rs"));
}

/// The bytes were not written by this version or an earlier one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// Written by a newer version, or by another program.
    #[error("{what} has unknown format version {version} (this version knows up to {known})")]
    UnknownVersion {
        /// The kind of record.
        what: &'static str,
        /// The version in the bytes.
        version: u8,
        /// The newest version that this program knows.
        known: u8,
    },
    /// The bytes are not a valid message.
    #[error("{what} is malformed: {why}")]
    Malformed {
        /// The kind of record.
        what: &'static str,
        /// The reason.
        why: String,
    },
}

/// A record that can be stored on disk.
pub trait Durable: Sized {
    /// Its name in errors.
    const NAME: &'static str;
    /// The format version that is written, which is the newest that can be read. A version is never zero.
    const VERSION: u8 = 1;
    /// Its protobuf message.
    type Message: Message + Default;

    /// Converts to a message.
    fn to_message(&self) -> Self::Message;

    /// Converts from a message. The error says which field is wrong.
    fn from_message(message: Self::Message) -> Result<Self, &'static str>;

    /// Encodes the record for the disk.
    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode_into(&mut out);
        out
    }

    /// Appends the encoded record.
    fn encode_into(&self, out: &mut Vec<u8>) {
        let message = self.to_message();
        out.reserve(1 + message.encoded_len());
        out.push(Self::VERSION);
        message.encode(out).expect("writing to a Vec cannot fail");
    }

    /// Decodes a record from the disk.
    fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        let malformed = |why: String| WireError::Malformed { what: Self::NAME, why };
        let (&version, rest) = bytes.split_first().ok_or_else(|| malformed("it is empty".into()))?;
        if version == 0 || version > Self::VERSION {
            return Err(WireError::UnknownVersion { what: Self::NAME, version, known: Self::VERSION });
        }
        let message = Self::Message::decode(rest).map_err(|e| malformed(e.to_string()))?;
        Self::from_message(message).map_err(|why| malformed(why.into()))
    }
}

#[cfg(test)]
mod tests;
