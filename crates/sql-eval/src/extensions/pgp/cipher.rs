//! The ciphers of OpenPGP, in cipher feedback mode.

use aes::cipher::{Block, BlockCipherEncrypt, KeyInit};
use aes::{Aes128, Aes192, Aes256};
use blowfish::Blowfish;
use datum::error::{Error, Result};

use super::corrupt;
use crate::extensions::crypto::{Direction, failed};

/// A cipher, with its number in messages.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cipher {
    Blowfish = 4,
    Aes128 = 7,
    Aes192 = 8,
    Aes256 = 9,
}

impl Cipher {
    pub fn named(name: &str) -> Result<Cipher> {
        Cipher::numbered(match name {
            "3des" => 2,
            "cast5" => 3,
            "bf" | "blowfish" => 4,
            "aes" | "aes128" => 7,
            "aes192" => 8,
            "aes256" => 9,
            _ => 0,
        })
    }

    pub fn numbered(number: u8) -> Result<Cipher> {
        match number {
            2 => Err(Error::unsupported("cipher \"3des\"")),
            3 => Err(Error::unsupported("cipher \"cast5\"")),
            4 => Ok(Cipher::Blowfish),
            7 => Ok(Cipher::Aes128),
            8 => Ok(Cipher::Aes192),
            9 => Ok(Cipher::Aes256),
            _ => Err(failed("Unsupported cipher algorithm")),
        }
    }

    pub fn key_bytes(self) -> usize {
        match self {
            Cipher::Blowfish | Cipher::Aes128 => 16,
            Cipher::Aes192 => 24,
            Cipher::Aes256 => 32,
        }
    }

    pub fn block_bytes(self) -> usize {
        if self == Cipher::Blowfish { 8 } else { 16 }
    }

    /// Encrypts or decrypts in place. An empty initial value stands for zeros.
    pub(crate) fn feedback(
        self,
        key: &[u8],
        initial: &[u8],
        data: &mut [u8],
        direction: Direction,
    ) -> Result<()> {
        match self {
            Cipher::Blowfish => feedback::<Blowfish>(key, initial, data, direction),
            Cipher::Aes128 => feedback::<Aes128>(key, initial, data, direction),
            Cipher::Aes192 => feedback::<Aes192>(key, initial, data, direction),
            Cipher::Aes256 => feedback::<Aes256>(key, initial, data, direction),
        }
    }

    /// The mode of packets without a hash: it starts again after the prefix, from the end of its cipher text.
    pub(crate) fn restarted_feedback(self, key: &[u8], data: &mut [u8], direction: Direction) -> Result<()> {
        let (prefix, rest) = data.split_at_mut_checked(self.block_bytes() + 2).ok_or_else(corrupt)?;
        let before = prefix.to_vec();
        self.feedback(key, &[], prefix, direction)?;
        let encrypted = if direction == Direction::Encrypt { &prefix[2..] } else { &before[2..] };
        self.feedback(key, encrypted, rest, direction)
    }
}

fn feedback<C: KeyInit + BlockCipherEncrypt>(
    key: &[u8],
    initial: &[u8],
    data: &mut [u8],
    direction: Direction,
) -> Result<()> {
    let cipher = C::new_from_slice(key).map_err(|_| corrupt())?;
    let mut block = Block::<C>::try_from(initial).unwrap_or_default();
    for bytes in data.chunks_mut(C::block_size()) {
        cipher.encrypt_block(&mut block);
        for (byte, mask) in bytes.iter_mut().zip(block.iter_mut()) {
            let input = *byte;
            *byte ^= *mask;
            *mask = if direction == Direction::Encrypt { *byte } else { input };
        }
    }
    Ok(())
}
