//! [`KeyRecipe`]: how a password becomes a key. RFC 4880 calls it a string-to-key specifier.

use datum::error::Result;
use md5::Md5;
use sha1::{Digest, Sha1};
use sha2::{Sha256, Sha384, Sha512};

use super::corrupt;
use super::options::Options;
use crate::expr::EvalContext;
use crate::extensions::crypto::{failed, random_bytes};

const SALT_BYTES: usize = 8;
/// The codes of the counts from 65,536 to 253,952 begin here.
const FIRST_DEFAULT_COUNT: u8 = 96;

/// A hash algorithm, with its number in messages.
#[derive(Clone, Copy)]
pub(super) enum Hash {
    Md5 = 1,
    Sha1 = 2,
    Sha256 = 8,
    Sha384 = 9,
    Sha512 = 10,
}

impl Hash {
    pub fn named(name: &str) -> Result<Hash> {
        Hash::numbered(match name {
            "md5" => 1,
            "sha1" | "sha-1" => 2,
            "sha256" => 8,
            "sha384" => 9,
            "sha512" => 10,
            _ => 0,
        })
    }

    fn numbered(number: u8) -> Result<Hash> {
        let all = [Hash::Md5, Hash::Sha1, Hash::Sha256, Hash::Sha384, Hash::Sha512];
        all.into_iter()
            .find(|hash| *hash as u8 == number)
            .ok_or_else(|| failed("Unsupported digest algorithm"))
    }
}

pub(super) struct KeyRecipe {
    /// 0: the password is hashed. 1: with a salt. 3: both are repeated.
    mode: u8,
    hash: Hash,
    /// Empty in mode 0.
    salt: Vec<u8>,
    /// In mode 3: the code for the number of hashed bytes.
    count: Option<u8>,
}

fn decode_count(code: u8) -> u32 {
    (16 + u32::from(code & 15)) << ((code >> 4) + 6)
}

impl KeyRecipe {
    /// A recipe with a new salt.
    pub fn new(options: &Options, ctx: &EvalContext<'_>) -> Result<KeyRecipe> {
        let mut salt = random_bytes(ctx, SALT_BYTES as i32 + 1)?;
        let default = FIRST_DEFAULT_COUNT + salt.pop().unwrap_or_default() % 32;
        let wanted =
            options.key_count.and_then(|count| (0..=u8::MAX).find(|code| decode_count(*code) >= count));
        let mode = options.key_mode;
        if mode == 0 {
            salt.clear();
        }
        Ok(KeyRecipe {
            mode,
            hash: options.key_hash,
            salt,
            count: (mode == 3).then(|| wanted.unwrap_or(default)),
        })
    }

    pub fn put(&self, out: &mut Vec<u8>) {
        out.extend([self.mode, self.hash as u8]);
        out.extend(self.salt.iter().chain(&self.count));
    }

    /// The recipe at the start of the bytes, and the other bytes.
    pub fn take(bytes: &[u8]) -> Result<(KeyRecipe, &[u8])> {
        let [mode, hash, rest @ ..] = bytes else { return Err(corrupt()) };
        let (salt, count, rest) = match (mode, rest.split_at_checked(SALT_BYTES)) {
            (0, _) => (&[][..], None, rest),
            (1, Some((salt, rest))) => (salt, None, rest),
            (3, Some((salt, [count, rest @ ..]))) => (salt, Some(*count), rest),
            (1 | 3, _) => return Err(corrupt()),
            _ => return Err(failed("Bad S2K mode")),
        };
        Ok((KeyRecipe { mode: *mode, hash: Hash::numbered(*hash)?, salt: salt.to_vec(), count }, rest))
    }

    /// The key of this size for a password.
    pub fn key(&self, password: &[u8], size: usize) -> Vec<u8> {
        let input = [&self.salt[..], password].concat();
        let count = self.count.map_or(0, |code| decode_count(code) as usize).max(input.len());
        match self.hash {
            Hash::Md5 => stretch::<Md5>(&input, count, size),
            Hash::Sha1 => stretch::<Sha1>(&input, count, size),
            Hash::Sha256 => stretch::<Sha256>(&input, count, size),
            Hash::Sha384 => stretch::<Sha384>(&input, count, size),
            Hash::Sha512 => stretch::<Sha512>(&input, count, size),
        }
    }
}

/// Hashes `count` bytes of the repeated input. If one hash is too short, the next begins with one more zero.
fn stretch<H: Digest>(input: &[u8], count: usize, size: usize) -> Vec<u8> {
    let repeated = input.repeat(4096 / input.len().max(1) + 1);
    let (mut key, mut zeros) = (Vec::new(), Vec::new());
    while key.len() < size {
        let mut hash = H::new_with_prefix(&zeros);
        for done in (0..count).step_by(repeated.len().max(1)) {
            datum::interrupt::checkpoint();
            hash.update(&repeated[..repeated.len().min(count - done)]);
        }
        key.extend_from_slice(&hash.finalize());
        zeros.push(0);
    }
    key.truncate(size);
    key
}
