//! Encodes and decodes many intents of one prepare.
//!
//! These differ only in their values, and the value is the last field of the message. So the bytes before it are
//! computed once. The format is that of [`Durable`].

use bytes::Bytes;
use prost::encoding::{decode_varint, encode_varint};

use super::{Durable, WireError};
use crate::records::Intent;

/// The tag of the field `value`: number 6, length-delimited.
const VALUE_TAG: u8 = (6 << 3) | 2;

/// Encodes intents that differ only in their values.
pub struct IntentEncoder {
    bytes: Vec<u8>,
    /// The length of an intent without a value.
    shared: usize,
}

impl IntentEncoder {
    /// For intents like this one. Its value is ignored.
    pub fn new(like: &Intent) -> IntentEncoder {
        let bytes = Intent { value: None, ..like.clone() }.encode();
        IntentEncoder { shared: bytes.len(), bytes }
    }

    /// The encoding of the intent with this value, in two parts.
    #[inline]
    pub fn encode<'a>(&'a mut self, value: Option<&'a [u8]>) -> [&'a [u8]; 2] {
        self.bytes.truncate(self.shared);
        if let Some(value) = value {
            self.bytes.push(VALUE_TAG);
            encode_varint(value.len() as u64, &mut self.bytes);
        }
        [&self.bytes, value.unwrap_or_default()]
    }
}

/// Decodes intents. It does not allocate while they differ only in their values.
#[derive(Default)]
pub struct IntentDecoder {
    /// The last intent, without its value.
    last: Option<Intent>,
    /// The encoding of `last`, once two such intents have followed each other. Otherwise empty.
    shared: Vec<u8>,
    value: Option<Bytes>,
}

impl IntentDecoder {
    /// The intent without its value, and the value.
    #[inline]
    pub fn decode<'a>(&'a mut self, stored: &'a [u8]) -> Result<(&'a Intent, Option<&'a [u8]>), WireError> {
        match (self.value_after_shared(stored), &mut self.last) {
            (Some(value), Some(last)) => Ok((last, value)),
            (_, last) => {
                let mut intent = Intent::decode(stored)?;
                self.value = intent.value.take();
                self.shared.clear();
                if last.as_ref() == Some(&intent) {
                    intent.encode_into(&mut self.shared);
                }
                Ok((last.insert(intent), self.value.as_deref()))
            }
        }
    }

    /// The value, if the rest of the intent is that of the last one.
    #[inline]
    fn value_after_shared<'a>(&self, stored: &'a [u8]) -> Option<Option<&'a [u8]>> {
        match stored.strip_prefix(&self.shared[..]).filter(|_| !self.shared.is_empty())? {
            [] => Some(None),
            [VALUE_TAG, rest @ ..] => {
                let mut value = rest;
                let len = decode_varint(&mut value).ok()?;
                (len == value.len() as u64).then_some(Some(value))
            }
            _ => None,
        }
    }
}
