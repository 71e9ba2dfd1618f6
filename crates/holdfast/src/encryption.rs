//! [`Encryption`]: the options of encryption at rest, and the task that rotates the data keys.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use base::backoff::Backoff;
use base::env::Env;
use base::metrics::{Gauge, Registry};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use security::sealing::Secret;
use security::secrets::Secrets;
use storage_rocks::{KeyError, OpenError, RocksEngines, Rotation, StoreKeys};
use tokio::time::{Instant, sleep};

use crate::data_dir::DataDir;
use crate::options::{StartOptions, WrongOption, duration};

/// The pause when there is nothing to do.
const LOOK_EVERY: Duration = Duration::from_secs(2);
const RETRY_AFTER: Duration = Duration::from_secs(30);
/// The pause after a step is this many times its duration.
const REST: u32 = 3;
/// The pauses of a start that waits for a secret.
const SECRET_PAUSE: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(10) };

/// The options of encryption at rest.
pub struct Encryption {
    key: Option<Secret>,
    old: Option<Secret>,
    /// The names of the secrets from which [`Encryption::read_secrets`] takes these.
    key_secret: Option<String>,
    old_secret: Option<String>,
    /// Why the old key is not there. That is no error once the directory has the new one: a node must still be able to
    /// restart after the old file was deleted.
    old_key_gone: Option<String>,
    data_key_lifetime: Option<Duration>,
}

impl Encryption {
    /// Reads the files of the keys.
    ///
    /// # Errors
    /// [`WrongOption`].
    pub fn of(options: &StartOptions) -> Result<Encryption> {
        let lifetime = duration("data-key-lifetime", options.data_key_lifetime.as_deref().unwrap_or("7d"))?;
        let data_key_lifetime = (!lifetime.is_zero()).then_some(lifetime);
        let key_secret = options.encryption_key_secret.clone();
        let old_secret = options.old_encryption_key_secret.clone();
        for (option, name, file) in [
            ("--encryption-key", &key_secret, &options.encryption_key_file),
            ("--old-encryption-key", &old_secret, &options.old_encryption_key_file),
        ] {
            let Some(name) = name else { continue };
            if file.is_some() {
                return Err(WrongOption(format!(
                    "{option}-file and {option}-secret cannot be used together"
                ))
                .into());
            }
            crate::secrets::check_name(&format!("{option}-secret"), name, options.secrets.is_some())?;
            // SE2
            if Secrets::default().for_sql().check_name(name).is_ok() {
                return Err(WrongOption(format!(
                    "{option}-secret must not be below sql/, which SQL can read"
                ))
                .into());
            }
        }
        let others = [
            ("--old-encryption-key-file", options.old_encryption_key_file.is_some()),
            ("--old-encryption-key-secret", old_secret.is_some()),
            ("--data-key-lifetime", options.data_key_lifetime.is_some()),
        ];
        if let Some((needless, _)) = others.into_iter().find(|(_, is_given)| *is_given)
            && options.encryption_key_file.is_none()
            && key_secret.is_none()
        {
            let message = format!("{needless} needs --encryption-key-file or --encryption-key-secret");
            return Err(WrongOption(message).into());
        }
        let key = options.encryption_key_file.as_deref().map(Secret::read).transpose();
        let key = key.map_err(|why| WrongOption(format!("--encryption-key-file: {why}")))?;
        let (mut old, mut old_key_gone) = (None, None);
        if let Some(file) = &options.old_encryption_key_file {
            match Secret::read(file).map_err(|why| format!("--old-encryption-key-file: {why}")) {
                Ok(key) => old = Some(key),
                Err(why) if matches!(file.try_exists(), Ok(false)) => old_key_gone = Some(why),
                Err(why) => return Err(WrongOption(why).into()),
            }
        }
        Ok(Encryption { key, old, key_secret, old_secret, old_key_gone, data_key_lifetime })
    }

    /// Reads the keys that are secrets. It waits for those that the directory needs, and changes no file (SE3).
    ///
    /// # Errors
    /// If a value is no key.
    pub async fn read_secrets(&mut self, secrets: &Secrets, dir: &DataDir) -> Result<()> {
        if let Some(name) = &self.key_secret {
            self.key = await_key(secrets, name, true).await?;
        }
        if let Some(name) = &self.old_secret {
            let checked = storage_rocks::check_keys(&dir.engine(), self.keys().as_ref());
            let is_needed = matches!(checked, Err(OpenError::Key { why: KeyError::Wrong, .. }));
            self.old = await_key(secrets, name, is_needed).await?;
        }
        Ok(())
    }

    /// `None` for a node without encryption.
    pub fn keys(&self) -> Option<StoreKeys> {
        Some(StoreKeys { key: self.key.clone()?, old: self.old.clone() })
    }

    /// The key, and then the old one.
    pub fn all_keys(&self) -> Vec<Secret> {
        self.key.iter().chain(&self.old).cloned().collect()
    }

    /// Checks that the keys fit the directory, and changes nothing.
    ///
    /// # Errors
    /// If they do not.
    pub fn check(&self, dir: &DataDir) -> Result<()> {
        match (storage_rocks::check_keys(&dir.engine(), self.keys().as_ref()), &self.old_key_gone) {
            (Err(OpenError::Key { why: KeyError::Wrong, .. }), Some(gone)) => {
                Err(anyhow!("{gone}, and the data directory does not have the key of --encryption-key-file"))
            }
            (checked, _) => Ok(checked?),
        }
    }

    /// Sets the metrics, so that they are right when the node is ready. Returns the task that rotates the data keys.
    pub async fn rotate(&self, env: &Env, rocks: &RocksEngines, metrics: &Registry) -> BoxFuture<'static, !> {
        let gauge = |name, help| metrics.gauge(name, &[], help);
        let keys = gauge(
            "encryption_data_keys",
            "Data keys: 0 without encryption at rest, more than 1 during a rotation.",
        );
        let key_age = gauge("encryption_data_key_age_seconds", "The age of the newest data key.");
        let old_files = gauge("encryption_old_files", "Files that do not have the newest data key yet.");
        let old_bytes =
            gauge("encryption_old_bytes", "The size of the files that do not have the newest data key yet.");
        let Some(rotation) = Rotation::new(rocks, self.data_key_lifetime) else {
            return std::future::pending().boxed();
        };
        let rotation = Arc::new(Mutex::new(rotation));
        let rotator = Rotator { env: env.clone(), rotation, keys, key_age, old_files, old_bytes };
        // The task meets the same error again, and logs it.
        drop(rotator.look().await);
        rotator.run().boxed()
    }
}

/// The key in a secret. One that is not needed is asked for only once.
async fn await_key(secrets: &Secrets, name: &str, is_needed: bool) -> Result<Option<Secret>> {
    let mut failures: u32 = 0;
    loop {
        match secrets.bytes(name, Duration::ZERO).await {
            Ok(mut value) => return Ok(Some(Secret::of_value(&mut value, &format!("secret \"{name}\""))?)),
            Err(_) if !is_needed => return Ok(None),
            Err(error) => tracing::warn!(%error, "waiting for the store key"),
        }
        crate::systemd::notify("STATUS=waiting for the store key");
        sleep(SECRET_PAUSE.pause(failures)).await;
        failures = failures.saturating_add(1);
    }
}

/// Drives a [`Rotation`], and shows its progress.
struct Rotator {
    env: Env,
    rotation: Arc<Mutex<Rotation>>,
    keys: Gauge,
    key_age: Gauge,
    old_files: Gauge,
    old_bytes: Gauge,
}

impl Rotator {
    async fn run(self) -> ! {
        loop {
            let begun = Instant::now();
            let pause = match self.step().await {
                Ok(true) => Duration::ZERO,
                Ok(false) => LOOK_EVERY,
                Err(error) => {
                    tracing::warn!(%error, "cannot rotate the data keys now");
                    RETRY_AFTER
                }
            };
            sleep(pause + begun.elapsed() * REST).await;
        }
    }

    async fn step(&self) -> storage::Result<bool> {
        let rotation = self.rotation.clone();
        let stepped = self.env.run_blocking(move || rotation.lock().step()).await;
        self.look().await.and(stepped)
    }

    async fn look(&self) -> storage::Result<()> {
        let rotation = self.rotation.clone();
        let progress = self.env.run_blocking(move || rotation.lock().look()).await?;
        match (self.keys.get() > 1, progress.keys > 1) {
            (false, true) => {
                tracing::info!(bytes = progress.old_bytes, "rewriting files with a new data key")
            }
            (true, false) => tracing::info!("all files have the new data key; the old keys are deleted"),
            _ => {}
        }
        self.old_files.set(progress.old_files as i64);
        self.old_bytes.set(progress.old_bytes as i64);
        self.key_age.set(progress.key_age.as_secs() as i64);
        self.keys.set(progress.keys as i64);
        Ok(())
    }
}
