//! [`Header`]: the first sector of an encrypted file (E1).
//!
//! ```text
//!   "holdfast"  version(1)  id of the data key(8)  salt(32)  crc32c(4)  zeros up to 512 bytes
//! ```

use security::sealing::random;

use super::keyring::KeyId;

/// A whole sector, so that the sectors of the content are those of the disk.
pub(crate) const HEADER_BYTES: usize = 512;
/// With the version.
const MAGIC: &[u8] = b"holdfast\x01";

/// What is needed to find the key of a file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Header {
    pub key: KeyId,
    pub salt: [u8; 32],
}

impl Header {
    /// The header of a new file.
    pub fn new(key: KeyId) -> Header {
        Header { key, salt: random() }
    }

    pub fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut fields = [MAGIC, &self.key.0, &self.salt].concat();
        fields.extend(crc32c::crc32c(&fields).to_be_bytes());
        let mut bytes = [0; HEADER_BYTES];
        bytes[..fields.len()].copy_from_slice(&fields);
        bytes
    }

    /// The header at the start of a file, unless it is incomplete or damaged.
    pub fn decode(file: &[u8]) -> Option<Header> {
        let bytes = file.first_chunk::<HEADER_BYTES>()?;
        let (key, rest) = bytes.strip_prefix(MAGIC)?.split_first_chunk()?;
        let header = Header { key: KeyId(*key), salt: *rest.first_chunk()? };
        (header.encode() == *bytes).then_some(header)
    }
}
