//! [`Collection`]: a URL with the backups of one scope. The workload reads its files directly, without faults.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use backup_files::{Error, Keyring, LayerName, Limits, Listing};
use base::Timestamp;
use base::env::{Blocking, Env, PhysicalClock as _, Rng};
use futures::FutureExt as _;

use super::tables;
use crate::bucket::Bucket;
use crate::clock::SimClock;

const PASSPHRASE: &str = "sesame";

/// The clock of a node that expires backups may be ahead by so much.
const CLOCK_ERROR: Duration = Duration::from_secs(3);

/// What is backed up.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Cluster,
    Database,
    Tables,
}

/// The backups at one URL.
pub struct Collection {
    /// That of its schedule.
    pub retention: Option<Duration>,
    bucket: Bucket,
    path: &'static str,
    scope: Scope,
    has_history: bool,
    is_encrypted: bool,
    scratch_dir: PathBuf,
    /// The start of the first stretch of time that it was seen to cover.
    first_covered: Cell<Option<Timestamp>>,
}

impl Collection {
    pub fn new(
        bucket: &Bucket,
        path: &'static str,
        has_history: bool,
        temp_dir: &Path,
        rng: &Rng,
    ) -> Collection {
        Collection {
            retention: None,
            bucket: bucket.clone(),
            path,
            scope: [Scope::Tables, Scope::Cluster, Scope::Database][rng.below(3) as usize],
            has_history,
            is_encrypted: rng.below(3) == 0,
            scratch_dir: temp_dir.join("verify"),
            first_covered: Cell::new(None),
        }
    }

    /// Its URL as a literal.
    pub fn url(&self) -> String {
        format!("'s3://bucket/{}?AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=key'", self.path)
    }

    /// The words between BACKUP and INTO.
    pub fn target(&self) -> String {
        match self.scope {
            Scope::Cluster => String::new(),
            Scope::Database => "DATABASE holdfast ".to_owned(),
            Scope::Tables => format!("TABLE {} ", tables::NAMED_IN_BACKUP.join(", ")),
        }
    }

    /// The WITH clause of a restore with these further options.
    pub fn options(&self, further: &[&str]) -> String {
        let passphrase = self.is_encrypted.then(|| format!("encryption_passphrase = '{PASSPHRASE}'"));
        let options: Vec<&str> = further.iter().copied().chain(passphrase.as_deref()).collect();
        if options.is_empty() { String::new() } else { format!(" WITH {}", options.join(", ")) }
    }

    /// The same for a backup.
    pub fn backup_options(&self, further: &[&str]) -> String {
        let history = self.has_history.then_some("revision_history");
        self.options(&further.iter().copied().chain(history).collect::<Vec<_>>())
    }

    pub fn has_database(&self) -> bool {
        self.scope != Scope::Tables
    }

    pub fn has_table(&self, name: &str) -> bool {
        self.has_database() || tables::NAMED_IN_BACKUP.contains(&name)
    }

    fn files(&self) -> backup_files::Collection {
        backup_files::Collection {
            env: Env::new(Arc::new(SimClock::default()), 0, Blocking::Inline),
            store: Arc::new(self.bucket.folder(self.path)),
            keys: Keyring::of_passphrase(self.is_encrypted.then(|| PASSPHRASE.to_owned())),
            limits: Limits::default(),
            scratch_dir: self.scratch_dir.clone(),
        }
    }

    pub fn list(&self) -> Listing {
        let listing =
            self.files().list().now_or_never().and_then(Result::ok).expect("memory answers at once");
        self.first_covered
            .set(self.first_covered.get().or(stretches(&listing).first().map(|(from, _)| *from)));
        listing
    }

    /// Whether the backups in a listing have the state at a moment.
    pub fn covers(&self, listing: &Listing, moment: Timestamp) -> bool {
        match self.has_history {
            true => listing.windows().iter().any(|(from, to)| (*from..=*to).contains(&moment)),
            false => listing.layers().iter().any(|layer| layer.end == moment),
        }
    }

    /// Whether retention may have deleted a moment by now (B8).
    pub fn may_have_expired(&self, moment: Timestamp) -> bool {
        let now = Timestamp::new(SimClock::default().wall(), 0).add(CLOCK_ERROR);
        self.retention.is_some_and(|retention| moment.add(retention) < now)
    }

    /// Whether its first chain has an increment. From then on, a schedule has always protected what it needs.
    pub fn has_begun(&self) -> bool {
        let listing = self.list();
        let is_of_first = |layer: &&LayerName| layer.chain == listing.layers()[0].chain;
        listing.layers().iter().take_while(is_of_first).any(|layer| !layer.is_full())
    }

    /// Reads all files, as `holdfast backup verify` does.
    pub async fn verify(&self) -> Result<(), String> {
        if self.list().layers().is_empty() {
            return Ok(());
        }
        let problems = backup_files::verify(&self.files(), None)
            .await
            .map_or_else(|error| vec![error], |it| it.problems);
        // A job writes this file after its manifest, and fails if it cannot. So no backup here has succeeded.
        let is_unwritten = |problem: &&Error| matches!(problem, Error::Missing(name) if name == "LATEST" && !self.bucket.has_acknowledged(self.path, name));
        match problems.iter().find(|problem| !is_unwritten(problem)) {
            Some(problem) => Err(format!("in the collection `{}`, {problem}", self.path)),
            None => Ok(()),
        }
    }

    /// Checks that a schedule covers each moment since it began, or within its retention.
    pub fn check_has_no_gap(&self) -> Result<(), String> {
        match stretches(&self.list())[..] {
            [] => Ok(()),
            [(from, _)] if Some(from) == self.first_covered.get() || self.may_have_expired(from) => Ok(()),
            ref found => {
                Err(format!("the schedule began at {:?}, and covers {found:?}", self.first_covered.get()))
            }
        }
    }
}

/// The stretches of time that are covered. A full backup that no increment follows is left out: its job may have failed
/// after the upload, or its protection may have come too late.
fn stretches(listing: &Listing) -> Vec<(Timestamp, Timestamp)> {
    listing.windows().into_iter().filter(|(from, to)| from < to).collect()
}
