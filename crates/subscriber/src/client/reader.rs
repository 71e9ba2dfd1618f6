//! [`Reader`]: takes the fields of a message.

use bytes::Bytes;
use datum::error::sqlstate;
use datum::{Error, Result};

/// The rest of a message. Each method fails with 08P01 if that is too short.
pub(crate) struct Reader(pub Bytes);

/// 08P01.
pub(crate) fn violation(what: &str) -> Error {
    Error::new(sqlstate::PROTOCOL_VIOLATION, format!("the publisher has sent {what}"))
}

impl Reader {
    pub fn bytes(&mut self, count: usize) -> Result<Bytes> {
        if count > self.0.len() {
            return Err(violation("a message that is too short"));
        }
        Ok(self.0.split_to(count))
    }

    pub fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut array = [0; N];
        array.copy_from_slice(&self.bytes(N)?);
        Ok(array)
    }

    pub fn u8(&mut self) -> Result<u8> {
        self.array().map(u8::from_be_bytes)
    }

    pub fn u16(&mut self) -> Result<u16> {
        self.array().map(u16::from_be_bytes)
    }

    pub fn u32(&mut self) -> Result<u32> {
        self.array().map(u32::from_be_bytes)
    }

    pub fn u64(&mut self) -> Result<u64> {
        self.array().map(u64::from_be_bytes)
    }

    pub fn i64(&mut self) -> Result<i64> {
        self.array().map(i64::from_be_bytes)
    }

    /// A name or a message that ends with a zero. It is cut to a length that no name has.
    pub fn text(&mut self) -> Result<String> {
        const BYTES_MAX: usize = 2_000;
        let length = self.0.iter().position(|byte| *byte == 0).unwrap_or(self.0.len());
        let bytes = self.bytes(length + 1)?;
        Ok(String::from_utf8_lossy(&bytes[..length.min(BYTES_MAX)]).into_owned())
    }
}
