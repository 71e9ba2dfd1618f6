//! [`Encryption`]: the options of encryption at rest, and the task that rotates the data keys.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use base::env::Env;
use base::metrics::{Gauge, Registry};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use security::sealing::Secret;
use storage_rocks::{KeyError, OpenError, RocksEngines, Rotation, StoreKeys};
use tokio::time::{Instant, sleep};

use crate::data_dir::DataDir;
use crate::options::{StartOptions, WrongOption, duration};

/// The pause when there is nothing to do.
const LOOK_EVERY: Duration = Duration::from_secs(2);
const RETRY_AFTER: Duration = Duration::from_secs(30);
/// The pause after a step is this many times its duration.
const REST: u32 = 3;

/// The options of encryption at rest.
pub struct Encryption {
    /// `None` for a node without encryption.
    pub keys: Option<StoreKeys>,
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
        let Some(file) = &options.encryption_key_file else {
            let needless = match (&options.old_encryption_key_file, &options.data_key_lifetime) {
                (Some(_), _) => "--old-encryption-key-file",
                (None, Some(_)) => "--data-key-lifetime",
                (None, None) => return Ok(Encryption { keys: None, old_key_gone: None, data_key_lifetime }),
            };
            return Err(WrongOption(format!("{needless} needs --encryption-key-file")).into());
        };
        let key = Secret::read(file).map_err(|why| WrongOption(format!("--encryption-key-file: {why}")))?;
        let (mut old, mut old_key_gone) = (None, None);
        if let Some(file) = &options.old_encryption_key_file {
            match Secret::read(file).map_err(|why| format!("--old-encryption-key-file: {why}")) {
                Ok(key) => old = Some(key),
                Err(why) if matches!(file.try_exists(), Ok(false)) => old_key_gone = Some(why),
                Err(why) => return Err(WrongOption(why).into()),
            }
        }
        Ok(Encryption { keys: Some(StoreKeys { key, old }), old_key_gone, data_key_lifetime })
    }

    /// Checks that the keys fit the directory, and changes nothing.
    ///
    /// # Errors
    /// If they do not.
    pub fn check(&self, dir: &DataDir) -> Result<()> {
        match (storage_rocks::check_keys(&dir.engine(), self.keys.as_ref()), &self.old_key_gone) {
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
