//! The keys of encrypted chains. A passphrase and a salt give the key of a chain; that and a second salt give the key
//! of one file.

use std::fmt;
use std::num::NonZeroU32;

use base::env::Env;
use security::sealing::{self, Secret};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use crate::error::{Error, Result};

pub(crate) type Salt = [u8; 16];

/// How a passphrase becomes the key of a chain. Each manifest has this in the clear.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Derivation {
    pub salt: Salt,
    pub iterations: NonZeroU32,
}

/// The key of a chain. Jobs and schedules store it instead of the passphrase, unless that has a name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainKey {
    pub(crate) derivation: Derivation,
    bytes: [u8; 32],
}

impl ChainKey {
    /// The key of a passphrase with a new salt.
    pub async fn new(env: &Env, passphrase: &str, iterations: NonZeroU32) -> ChainKey {
        ChainKey::derive(env, passphrase, Derivation { salt: sealing::random(), iterations }).await
    }

    /// A key that no passphrase gives, for temporary files.
    pub(crate) fn random() -> ChainKey {
        ChainKey {
            derivation: Derivation { salt: [0; 16], iterations: NonZeroU32::MIN },
            bytes: sealing::random(),
        }
    }

    /// What recognises this key. It is the same each time.
    pub fn check(&self) -> KeyCheck {
        let mut block = Vec::new();
        self.of_file(&self.derivation.salt, "test block").seal(0, &[], &mut block);
        KeyCheck { derivation: self.derivation, block }
    }

    async fn derive(env: &Env, passphrase: &str, derivation: Derivation) -> ChainKey {
        let passphrase = passphrase.to_owned();
        let deriving = move || Secret::from_passphrase(&passphrase, &derivation.salt, derivation.iterations);
        ChainKey { derivation, bytes: *env.run_blocking(deriving).await.as_bytes() }
    }

    /// The key of one file. Under another name the file cannot be opened.
    pub(crate) fn of_file(&self, salt: &Salt, name: &str) -> Secret {
        Secret::from_bytes(self.bytes).derive(salt, name)
    }
}

/// Recognises the key of a chain, and opens nothing. It tells no more about the passphrase than a manifest does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyCheck {
    derivation: Derivation,
    /// An empty text, sealed with the key.
    block: Vec<u8>,
}

impl KeyCheck {
    /// The key, if this is its passphrase.
    pub async fn key(&self, env: &Env, passphrase: &str) -> Option<ChainKey> {
        Some(ChainKey::derive(env, passphrase, self.derivation).await).filter(|key| key.check() == *self)
    }
}

impl fmt::Debug for ChainKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ChainKey(..)")
    }
}

/// What a reader has for opening manifests: a passphrase, a key, or nothing.
#[derive(Default)]
pub struct Keyring {
    passphrase: Option<String>,
    given: Option<ChainKey>,
    known: Mutex<Vec<ChainKey>>,
}

impl Keyring {
    /// Opens the chains that have this passphrase; with `None`, those that are not encrypted.
    pub fn of_passphrase(passphrase: Option<String>) -> Keyring {
        Keyring { passphrase, given: None, known: Mutex::default() }
    }

    /// The same for a key.
    pub fn of_key(key: Option<ChainKey>) -> Keyring {
        Keyring { passphrase: None, given: key.clone(), known: Mutex::new(key.into_iter().collect()) }
    }

    /// The key of [`Keyring::of_key`], with which a job also writes.
    pub fn given(&self) -> Option<&ChainKey> {
        self.given.as_ref()
    }

    /// The key for the manifest `name`, which has this derivation. Whether it is the right one shows later.
    pub(crate) async fn key(
        &self,
        env: &Env,
        name: &str,
        wanted: Option<Derivation>,
    ) -> Result<Option<ChainKey>> {
        // It stays locked while a key is derived, because many manifests are read at once.
        let mut known = self.known.lock().await;
        let expects_key = self.passphrase.is_some() || !known.is_empty();
        let Some(wanted) = wanted else {
            return if expects_key { Err(Error::NotEncrypted(name.to_owned())) } else { Ok(None) };
        };
        if let Some(key) = known.iter().find(|key| key.derivation == wanted) {
            return Ok(Some(key.clone()));
        }
        let Some(passphrase) = &self.passphrase else {
            return Err(if expects_key { Error::WrongPassphrase } else { Error::PassphraseNeeded });
        };
        let key = ChainKey::derive(env, passphrase, wanted).await;
        known.push(key.clone());
        Ok(Some(key))
    }
}
