//! pgcrypto: hashes, random bytes, and raw block ciphers. The algorithms come from the crates of RustCrypto.

use aes::cipher::{Block, BlockCipherDecrypt, BlockCipherEncrypt, KeyInit};
use aes::{Aes128, Aes192, Aes256};
use blowfish::Blowfish;
use datum::error::{Error, Result, invalid, sqlstate};
use datum::get;
use datum::value::Datum;
use hmac::{Mac, SimpleHmac};
use md5::Md5;
use sha1::{Digest, Sha1};
use sha2::{Sha224, Sha256, Sha384, Sha512};

use super::secret_bytes;
use crate::expr::EvalContext;
use crate::functions::scalars;

scalars! {
    digest(data: any, algorithm: txt) => hash(algorithm, bytes_of(data)?, None);
    keyed_digest(data: any, key: any, algorithm: txt) => hash(algorithm, bytes_of(data)?, Some(bytes_of(key)?));
    gen_random_bytes[ctx](count: i4) => random_bytes(ctx, count);
    encrypt(data: bin, key: bin, cipher: txt) => run(cipher, key, &[], data, Direction::Encrypt);
    decrypt(data: bin, key: bin, cipher: txt) => run(cipher, key, &[], data, Direction::Decrypt);
    encrypt_iv(data: bin, key: bin, iv: bin, cipher: txt) => run(cipher, key, iv, data, Direction::Encrypt);
    decrypt_iv(data: bin, key: bin, iv: bin, cipher: txt) => run(cipher, key, iv, data, Direction::Decrypt);
}

/// The functions of OpenPGP that use public keys.
pub(crate) fn pgp_pub(_: &[Datum], _: &EvalContext<'_>) -> Result<Datum> {
    Err(Error::unsupported("OpenPGP with public keys"))
}

pub(super) fn bytes_of(data: &Datum) -> Result<&[u8]> {
    data.as_str().map_or_else(|| get::bin(data), |text| Ok(text.as_bytes()))
}

/// The hash of the data, or its HMAC if there is a key.
fn hash(algorithm: &str, data: &[u8], key: Option<&[u8]>) -> Result<Vec<u8>> {
    macro_rules! with {
        ($hash:ty) => {
            match key {
                None => <$hash>::digest(data).to_vec(),
                Some(key) => {
                    let mac = <SimpleHmac<$hash> as KeyInit>::new_from_slice(key).map_err(|_| bad_key())?;
                    mac.chain_update(data).finalize().into_bytes().to_vec()
                }
            }
        };
    }
    Ok(match algorithm.to_ascii_lowercase().as_str() {
        "md5" => with!(Md5),
        "sha1" | "sha-1" => with!(Sha1),
        "sha224" | "sha-224" => with!(Sha224),
        "sha256" | "sha-256" => with!(Sha256),
        "sha384" | "sha-384" => with!(Sha384),
        "sha512" | "sha-512" => with!(Sha512),
        other
            if ["sha3-", "sha512-", "blake2", "ripemd", "sm3"].iter().any(|name| other.starts_with(name)) =>
        {
            return Err(Error::unsupported(format!("hash algorithm \"{other}\"")));
        }
        other => return Err(invalid(format!("Cannot use \"{other}\": No such hash algorithm"))),
    })
}

pub(super) fn failed(message: &str) -> Error {
    Error::new(sqlstate::EXTERNAL_ROUTINE_INVOCATION_EXCEPTION, message)
}

fn bad_key() -> Error {
    failed("encrypt error: Key was too big")
}

pub(super) fn random_bytes(ctx: &EvalContext<'_>, count: i32) -> Result<Vec<u8>> {
    let count @ 1..=1024 = count as usize else { return Err(failed("Length not in range")) };
    let mut out = Vec::with_capacity(count + 16);
    while out.len() < count {
        out.extend(secret_bytes(ctx)?);
    }
    out.truncate(count);
    Ok(out)
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Encrypt,
    Decrypt,
}

/// How a cipher is applied to the blocks of the data.
struct Mode<'a> {
    direction: Direction,
    /// CBC with this initial value, or else ECB.
    iv: Option<&'a [u8]>,
    is_padded: bool,
}

/// Runs `algorithm[-mode][/pad:padding]`. As in PostgreSQL, a key is cut or filled with zeros to a size of the cipher.
fn run(cipher: &str, key: &[u8], iv: &[u8], data: &[u8], direction: Direction) -> Result<Vec<u8>> {
    let cipher = cipher.to_ascii_lowercase();
    let unknown = || invalid(format!("Cannot use \"{cipher}\": No such cipher algorithm"));
    let (name, padding) = cipher.split_once("/pad:").unwrap_or((&cipher, "pkcs"));
    let (algorithm, chaining) = name.split_once('-').unwrap_or((name, "cbc"));
    if matches!(algorithm, "des" | "3des" | "des3" | "cast5") || chaining == "cfb" {
        return Err(Error::unsupported(format!("cipher \"{name}\"")));
    }
    if !matches!(chaining, "cbc" | "ecb") || !matches!(padding, "pkcs" | "none") {
        return Err(unknown());
    }
    let mode = Mode { direction, iv: (chaining == "cbc").then_some(iv), is_padded: padding == "pkcs" };
    let sized = |size| key.iter().copied().chain(std::iter::repeat(0)).take(size).collect::<Vec<u8>>();
    match (algorithm, key.len()) {
        ("aes" | "rijndael", ..=16) => mode.apply::<Aes128>(&sized(16), data),
        ("aes" | "rijndael", 17..=24) => mode.apply::<Aes192>(&sized(24), data),
        ("aes" | "rijndael", _) => mode.apply::<Aes256>(&sized(32), data),
        // Blowfish repeats its key, so repeating a short key changes nothing.
        ("bf" | "blowfish", size @ 1..) => {
            mode.apply::<Blowfish>(&sized(size.min(56)).repeat(if size < 4 { 4 } else { 1 }), data)
        }
        ("bf" | "blowfish", 0) => Err(failed("encrypt error: Cipher cannot be initialized")),
        _ => Err(unknown()),
    }
}

impl Mode<'_> {
    fn apply<C: KeyInit + BlockCipherEncrypt + BlockCipherDecrypt>(
        &self,
        key: &[u8],
        data: &[u8],
    ) -> Result<Vec<u8>> {
        let cipher = C::new_from_slice(key).map_err(|_| bad_key())?;
        let xor = |block: &mut [u8], other: &[u8]| block.iter_mut().zip(other).for_each(|(a, b)| *a ^= b);
        let encrypts = self.direction == Direction::Encrypt;
        let error = || {
            failed(if encrypts {
                "encrypt error: Encryption failed"
            } else {
                "decrypt error: Decryption failed"
            })
        };
        let (size, mut out) = (C::block_size(), data.to_vec());
        if encrypts && self.is_padded {
            let padding = size - data.len() % size;
            out.resize(data.len() + padding, padding as u8);
        }
        let mut chained = self.iv.unwrap_or_default().to_vec();
        for bytes in out.chunks_mut(size) {
            let mut block = Block::<C>::try_from(&*bytes).map_err(|_| error())?;
            if encrypts {
                xor(&mut block, &chained);
                cipher.encrypt_block(&mut block);
            } else {
                cipher.decrypt_block(&mut block);
                xor(&mut block, &chained);
            }
            if self.iv.is_some() {
                chained.clear();
                chained.extend_from_slice(if encrypts { &block[..] } else { &bytes[..] });
            }
            bytes.copy_from_slice(&block);
        }
        if !encrypts && self.is_padded {
            let last = out
                .last()
                .copied()
                .filter(|last| (1..=size).contains(&usize::from(*last)))
                .ok_or_else(error)?;
            if out.split_off(out.len() - usize::from(last)).iter().any(|byte| *byte != last) {
                return Err(error());
            }
        }
        Ok(out)
    }
}
