//! The cryptography of stored data: [`Secret`] keys, their derivation, and two ways to encrypt with them.
//!
//! | | algorithm | detects changes | for |
//! |---|---|---|---|
//! | [`Secret::seal`] | AES-256-GCM | yes | blocks of backups, and keys under other keys |
//! | [`Keystream`] | AES-256-CTR | no | files that are read and written at any offset |
//!
//! Both fail completely if one key encrypts two texts with the same nonce, or at the same offset. So give each file a
//! key of its own: [`Secret::derive`] it from a [`random`] salt.

mod key_file;

use std::fmt;
use std::num::NonZeroU32;

use aes::Aes256Enc;
use ctr::cipher::{InnerIvInit as _, KeyInit as _, StreamCipher as _, StreamCipherSeek as _};
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::{aead, digest, hkdf, pbkdf2};

/// A key of 256 bits. It is overwritten when it is dropped; copies that the compiler or a cipher has made are not.
#[derive(Clone)]
pub struct Secret([u8; 32]);

/// Sealed data were changed, or belong to another key, nonce or associated text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the key is wrong, or the data were changed")]
pub struct Forged;

impl Secret {
    /// The number of bytes that [`Secret::seal`] appends.
    pub const TAG_BYTES: usize = 16;

    /// A new key from the entropy of the system.
    pub fn random() -> Secret {
        Secret(random())
    }

    /// The key with these bytes.
    pub fn from_bytes(bytes: [u8; 32]) -> Secret {
        Secret(bytes)
    }

    /// The bytes of the key.
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// The key of a passphrase, by PBKDF2-HMAC-SHA256.
    pub fn from_passphrase(passphrase: &str, salt: &[u8], iterations: NonZeroU32) -> Secret {
        let mut secret = Secret([0; 32]);
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, salt, passphrase.as_bytes(), &mut secret.0);
        secret
    }

    /// Another key for each salt and purpose, by HKDF-SHA256. It tells nothing about this one.
    pub fn derive(&self, salt: &[u8], purpose: &str) -> Secret {
        let mut secret = Secret([0; 32]);
        hkdf::Salt::new(hkdf::HKDF_SHA256, salt)
            .extract(&self.0)
            .expand(&[purpose.as_bytes()], hkdf::HKDF_SHA256)
            .and_then(|output| output.fill(&mut secret.0))
            .expect("a key is as long as the hash");
        secret
    }

    /// Encrypts `data`, and appends a tag that covers `associated` too. Use each nonce only once with a key.
    pub fn seal(&self, nonce: u64, associated: &[u8], data: &mut Vec<u8>) {
        self.gcm()
            .seal_in_place_append_tag(gcm_nonce(nonce), aead::Aad::from(associated), data)
            .expect("nothing seals 64 GiB at once");
    }

    /// Undoes [`Secret::seal`].
    ///
    /// # Errors
    /// [`Forged`] if anything differs from what was sealed. Then the content of `data` is lost.
    pub fn open(&self, nonce: u64, associated: &[u8], data: &mut Vec<u8>) -> Result<(), Forged> {
        let opened = self.gcm().open_in_place(gcm_nonce(nonce), aead::Aad::from(associated), data);
        let len = opened.map_err(|_| Forged)?.len();
        data.truncate(len);
        Ok(())
    }

    fn gcm(&self) -> aead::LessSafeKey {
        aead::LessSafeKey::new(aead::UnboundKey::new(&aead::AES_256_GCM, &self.0).expect("it has 256 bits"))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

impl Drop for Secret {
    fn drop(&mut self) {
        wipe(&mut self.0);
    }
}

/// The cipher of one file: AES-256-CTR, with the number of each block of 16 bytes as its counter.
pub struct Keystream(Aes256Enc);

impl Keystream {
    /// The stream of a key that encrypts nothing else.
    pub fn new(key: &Secret) -> Keystream {
        Keystream(Aes256Enc::new((&key.0).into()))
    }

    /// Encrypts or decrypts the bytes that begin at this offset of the file.
    pub fn apply(&self, offset: u64, data: &mut [u8]) {
        let core = ctr::CtrCore::<_, ctr::flavors::Ctr64BE>::inner_iv_init(&self.0, &Default::default());
        let mut stream = ctr::cipher::StreamCipherCoreWrapper::from_core(core);
        stream.seek(offset);
        stream.apply_keystream(data);
    }
}

impl fmt::Debug for Keystream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Keystream(..)")
    }
}

/// Bytes from the entropy of the system, for keys and salts.
///
/// # Panics
/// If the system has no source of entropy. Nothing could be encrypted safely then.
pub fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).expect("the system has a source of entropy");
    bytes
}

/// The SHA-256 hash.
pub fn sha256(bytes: &[u8]) -> [u8; 32] {
    digest::digest(&digest::SHA256, bytes).as_ref().try_into().expect("the hash has 256 bits")
}

/// Overwrites a buffer that held keys, although nothing reads it afterwards.
pub fn wipe(bytes: &mut [u8]) {
    bytes.fill(0);
    std::hint::black_box(bytes);
}

fn gcm_nonce(number: u64) -> aead::Nonce {
    let mut nonce = [0; aead::NONCE_LEN];
    nonce[4..].copy_from_slice(&number.to_be_bytes());
    aead::Nonce::assume_unique_for_key(nonce)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Stored files depend on these results. They are those of OpenSSL.
    #[test]
    fn results_equal_those_of_another_implementation() {
        let key = Secret::from_bytes([7; 32]);
        let stretched = Secret::from_passphrase("pass", b"salt", NonZeroU32::new(3).unwrap());
        assert_eq!(
            hex(stretched.as_bytes()),
            "f6894ed57d9dd8af049e92fc99c15263cc9b6e4283d0ddd4fe543fd7773e3d64"
        );
        let derived = key.derive(b"salt", "purpose");
        assert_eq!(
            hex(derived.as_bytes()),
            "de3ff8860af48726c10d2d9c030310bd288e1c3a5de545bb77c5cb91952c381b"
        );
        assert_eq!(hex(&sha256(b"abc")), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
        let mut sealed = b"text".to_vec();
        key.seal(258, b"name", &mut sealed);
        assert_eq!(hex(&sealed), "46047edc232d0a28703e651ac8c1b13e43daa9b8");
        let mut stream = [0; 20];
        Keystream::new(&key).apply(4_099, &mut stream);
        assert_eq!(hex(&stream), "c0a43d23b0b97a5695b02fd866d604fd2f67c522");
    }

    #[test]
    fn only_what_was_sealed_opens() {
        let key = Secret::random();
        let mut sealed = b"text".to_vec();
        key.seal(1, b"name", &mut sealed);
        assert_eq!(sealed.len(), 4 + Secret::TAG_BYTES);
        assert_eq!(Secret::random().open(1, b"name", &mut sealed.clone()), Err(Forged));
        assert_eq!(key.open(2, b"name", &mut sealed.clone()), Err(Forged));
        assert_eq!(key.open(1, b"other", &mut sealed.clone()), Err(Forged));
        for at in 0..sealed.len() {
            assert_eq!(key.open(1, b"name", &mut sealed[..at].to_vec()), Err(Forged));
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert_eq!(key.open(1, b"name", &mut changed), Err(Forged));
        }
        key.open(1, b"name", &mut sealed).unwrap();
        assert_eq!(sealed, b"text");
    }

    #[test]
    fn a_stream_is_the_same_in_any_pieces() {
        let stream = Keystream::new(&Secret::random());
        let mut whole = [0; 1000];
        stream.apply(0, &mut whole);
        for size in [1, 15, 16, 17, 300] {
            let mut pieces = [0; 1000];
            for (piece, offset) in pieces.chunks_mut(size).zip((0..).step_by(size)) {
                stream.apply(offset, piece);
            }
            assert_eq!(pieces, whole);
        }
    }
}
