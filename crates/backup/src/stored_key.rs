//! [`StoredKey`]: what a job, a schedule or a standby stores to get the key of its chain.

use std::collections::VecDeque;
use std::time::Duration;

use backup_files::{ChainKey, Collection, KeyCheck, Keyring};
use datum::error::sqlstate;
use exec::backups;
use external_storage::Location;
use jobs::{Error, Result};
use serde::{Deserialize, Serialize};

use crate::Service;

/// A node reads a passphrase again when it is this old, so it writes with a replaced one no longer than this.
const PASSPHRASE_AGE_MAX: Duration = Duration::from_secs(10);
/// The same after a passphrase did not fit: another node may have seen a newer one.
const MISFIT_AGE_MAX: Duration = Duration::from_secs(1);
const DERIVED_MAX: usize = 16;

/// The first two variants have the bytes of `Option<ChainKey>`, which releases before cluster version 9 have stored.
#[derive(Clone, Default, Serialize, Deserialize)]
pub enum StoredKey {
    /// The chain is not encrypted.
    #[default]
    Unencrypted,
    Value(ChainKey),
    /// SE1: the passphrase is the value of a secret.
    Named {
        secret: String,
        check: KeyCheck,
    },
}

/// The last results of [`KeyCheck::key`] with their passphrases. A derivation takes too long for each increment.
#[derive(Default)]
pub struct DerivedKeys(tokio::sync::Mutex<VecDeque<(KeyCheck, String, Option<ChainKey>)>>);

impl StoredKey {
    /// For the key that a statement has got from its passphrase.
    pub fn new(key: Option<ChainKey>, named: &backups::Collection) -> StoredKey {
        match (key, &named.passphrase_secret) {
            (None, _) => StoredKey::Unencrypted,
            (Some(key), None) => StoredKey::Value(key),
            (Some(key), Some(secret)) => StoredKey::Named { secret: secret.clone(), check: key.check() },
        }
    }

    /// It is equal for equal keys, however they are stored.
    pub fn check(&self) -> Option<KeyCheck> {
        match self {
            StoredKey::Unencrypted => None,
            StoredKey::Value(key) => Some(key.check()),
            StoredKey::Named { check, .. } => Some(check.clone()),
        }
    }
}

impl Service {
    /// The collection at a location, which reads and writes with a stored key.
    pub(crate) async fn unlock(&self, location: &Location, key: &StoredKey) -> Result<Collection> {
        let key = match key {
            StoredKey::Unencrypted => None,
            StoredKey::Value(key) => Some(key.clone()),
            StoredKey::Named { secret, check } => Some(self.named_key(secret, check).await?),
        };
        self.collection(location, Keyring::of_key(key))
    }

    /// SE4: a changed passphrase must not give one chain two keys.
    async fn named_key(&self, secret: &str, check: &KeyCheck) -> Result<ChainKey> {
        for age_max in [PASSPHRASE_AGE_MAX, MISFIT_AGE_MAX] {
            let passphrase = self.node().secret(secret, age_max).await.map_err(Error::External)?;
            if let Some(key) = self.derive(check, &passphrase).await {
                return Ok(key);
            }
        }
        let message = format!("secret \"{secret}\" no longer has the passphrase of this chain of backups");
        let hint =
            "Put the earlier value back, or begin a new chain with BACKUP or CREATE OR REPLACE SCHEDULE.";
        Err(Error::External(datum::Error::new(sqlstate::INVALID_PARAMETER_VALUE, message).hint(hint)))
    }

    /// The key that a check recognises, if this is its passphrase.
    pub(crate) async fn derive(&self, check: &KeyCheck, passphrase: &str) -> Option<ChainKey> {
        // It stays locked while a key is derived, because the pieces of a job begin at once.
        let mut derived = self.derived_keys.0.lock().await;
        if let Some((_, _, key)) = derived.iter().find(|it| it.0 == *check && it.1 == passphrase) {
            return key.clone();
        }
        let key = check.key(&self.env, passphrase).await;
        derived.push_front((check.clone(), passphrase.to_owned(), key.clone()));
        derived.truncate(DERIVED_MAX);
        key
    }
}

#[cfg(test)]
mod tests {
    use backup_files::Limits;
    use jobs::encode;

    use super::*;

    #[tokio::test]
    async fn released_keys_keep_their_bytes_and_a_named_one_has_no_key() {
        let env = base::env::os::env();
        let key = ChainKey::new(&env, "sesame", Limits::TINY.iterations).await;
        assert_eq!(encode(&StoredKey::Unencrypted), encode(&None::<ChainKey>));
        let released = encode(&Some(key.clone()));
        assert_eq!(encode(&StoredKey::Value(key.clone())), released);

        let named = encode(&StoredKey::Named { secret: "sql/a".to_owned(), check: key.check() });
        let end_of_key = &released[released.len() - 8..];
        assert!(!named.windows(8).any(|part| part == end_of_key), "SE1");
        assert_eq!(key.check().key(&env, "other").await, None, "SE4");
        assert_eq!(key.check().key(&env, "sesame").await, Some(key));
    }
}
