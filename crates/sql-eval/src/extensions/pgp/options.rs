//! [`Options`]: the last argument of the functions, such as `cipher-algo=aes256, compress-algo=1`.

use datum::error::{Error, Result};

use super::cipher::Cipher;
use super::password::Hash;
use crate::extensions::crypto::failed;

pub(super) struct Options {
    pub cipher: Cipher,
    /// The number of the algorithm; 0 for none.
    pub compression: u8,
    pub level: u32,
    pub converts_line_ends: bool,
    pub has_hash: bool,
    pub has_session_key: bool,
    /// The cipher for the session key, if it is another one.
    pub key_cipher: Option<Cipher>,
    pub key_mode: u8,
    pub key_hash: Hash,
    /// The number of bytes to hash for the key.
    pub key_count: Option<u32>,
    pub is_unicode: bool,
}

pub(super) fn illegal() -> Error {
    failed("Illegal argument to function")
}

impl Options {
    pub fn parse(text: &str) -> Result<Options> {
        let mut options = Options {
            cipher: Cipher::Aes128,
            compression: 0,
            level: 6,
            converts_line_ends: false,
            has_hash: true,
            has_session_key: false,
            key_cipher: None,
            key_mode: 3,
            key_hash: Hash::Sha1,
            key_count: None,
            is_unicode: false,
        };
        for option in text.to_ascii_lowercase().split_terminator(',') {
            let (name, value) = option.split_once('=').ok_or_else(illegal)?;
            options.set(name.trim(), value.trim())?;
        }
        Ok(options)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<()> {
        if value.is_empty() || value.contains(['=', ' ']) {
            return Err(illegal());
        }
        // As in PostgreSQL, a word counts as 0.
        match (name, value.parse::<i32>().unwrap_or(0)) {
            ("cipher-algo", _) => self.cipher = Cipher::named(value)?,
            ("compress-algo", number @ 0..=3) => self.compression = number as u8,
            ("compress-level", level @ 0..=9) => self.level = level as u32,
            ("convert-crlf", flag) => self.converts_line_ends = flag != 0,
            ("disable-mdc", flag) => self.has_hash = flag == 0,
            ("sess-key", flag) => self.has_session_key = flag != 0,
            ("s2k-cipher-algo", _) => self.key_cipher = Some(Cipher::named(value)?),
            ("s2k-mode", mode @ (0 | 1 | 3)) => self.key_mode = mode as u8,
            ("s2k-digest-algo", _) => self.key_hash = Hash::named(value)?,
            ("s2k-count", count @ 1024..=65_011_712) if self.key_mode == 3 => {
                self.key_count = Some(count as u32)
            }
            ("unicode-mode", flag) => self.is_unicode = flag != 0,
            _ => return Err(illegal()),
        }
        Ok(())
    }
}
