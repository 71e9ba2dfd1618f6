//! The fields of Kafka's requests and answers, in the versions without tags. Numbers are big-endian.

use bytes::BufMut as _;
use datum::{Error, Result};

use crate::dialer::failure;

/// The rest of an answer.
pub(super) struct Fields<'a>(pub &'a [u8]);

pub(super) fn malformed() -> Error {
    failure("an answer of Kafka is malformed".to_owned())
}

impl<'a> Fields<'a> {
    pub fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length).ok_or_else(malformed)?;
        self.0 = rest;
        Ok(taken)
    }

    pub fn i16(&mut self) -> Result<i16> {
        self.take(2)?.try_into().map(i16::from_be_bytes).map_err(|_| malformed())
    }

    pub fn i32(&mut self) -> Result<i32> {
        self.take(4)?.try_into().map(i32::from_be_bytes).map_err(|_| malformed())
    }

    pub fn i64(&mut self) -> Result<i64> {
        self.take(8)?.try_into().map(i64::from_be_bytes).map_err(|_| malformed())
    }

    /// Null is read as empty.
    pub fn string(&mut self) -> Result<&'a str> {
        let length = usize::try_from(self.i16()?).unwrap_or(0);
        std::str::from_utf8(self.take(length)?).map_err(|_| malformed())
    }

    pub fn bytes(&mut self) -> Result<&'a [u8]> {
        let length = usize::try_from(self.i32()?).unwrap_or(0);
        self.take(length)
    }

    pub fn skip_ids(&mut self) -> Result<()> {
        let count = usize::try_from(self.i32()?).unwrap_or(0);
        self.take(count.saturating_mul(4)).map(|_| ())
    }
}

/// Topics, mechanisms and the id of the client have at most 255 bytes.
pub(super) fn put_string(out: &mut Vec<u8>, text: &str) {
    out.put_i16(text.len() as i16);
    out.put_slice(text.as_bytes());
}

pub(super) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.put_i32(bytes.len() as i32);
    out.put_slice(bytes);
}
