//! What the two sites tell each other through the collection of the primary.
//!
//! ```text
//!   sites/<owner>.primary      by the primary: it looks for fences; the options of its schedule; where its chain begins
//!   sites/<owner>-<at>.demoted by DEMOTE: the primary has no commit from this moment on (SB6)
//!   sites/<owner>-<n>.fence    by the first cluster that creates it: that one is the primary now (SB5)
//! ```
//! `owner` is that of the primary's schedule. Each promotion draws a new one, so older notes mean nothing to it. A primary
//! that undoes its demotion creates the fence itself, and then the next `n` counts.

use std::time::Duration;

use backup_files::{ChainKey, Collection, Error as FileError};
use base::Timestamp;
use jobs::{Recurrence, Result, decode, encode};
use serde::{Deserialize, Serialize};

use crate::error::OrJobError as _;

/// The note of a primary.
#[derive(Serialize, Deserialize)]
pub struct Primary {
    pub cluster: u128,
    pub schedule: ScheduleOptions,
    /// If a promotion has created the schedule.
    pub origin: Option<Origin>,
}

/// What a promoted standby takes over from the schedule of its primary.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct ScheduleOptions {
    pub name: String,
    pub recurrence: Recurrence,
    pub full: Option<Recurrence>,
    pub retention: Option<Duration>,
    pub has_history: bool,
}

/// The chain that a promotion has begun. At its start, the cluster had the state at the position in its fence.
#[derive(Clone, Serialize, Deserialize)]
pub struct Origin {
    pub chain: String,
    pub start: Timestamp,
}

/// Says which cluster takes the writes from now on.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Fence {
    pub winner: u128,
    /// The last moment of the old primary that the winner has.
    pub position: Timestamp,
    /// The owner of the winner's chains. `None` if the old primary has undone its demotion.
    pub successor: Option<u64>,
}

impl Primary {
    /// With the key that has sealed it.
    pub async fn read(collection: &Collection, owner: u64) -> Result<Option<(Primary, Option<ChainKey>)>> {
        let Some(note) = collection.note(&Primary::name(owner)).await.or_job_error()? else {
            return Ok(None);
        };
        Ok(Some((decode(&note.body)?, note.key)))
    }

    /// Whether the schedule with this owner is one for a standby. Its note may have another key.
    pub async fn exists(collection: &Collection, owner: u64) -> Result<bool> {
        match collection.note(&Primary::name(owner)).await {
            Ok(note) => Ok(note.is_some()),
            Err(error @ FileError::Store(_)) => Err(error).or_job_error(),
            Err(_) => Ok(true),
        }
    }

    pub async fn write(&self, collection: &Collection, owner: u64, key: Option<&ChainKey>) -> Result<()> {
        collection.put_note(&Primary::name(owner), &encode(self), key).await.or_job_error()
    }

    fn name(owner: u64) -> String {
        format!("{owner:016x}.primary")
    }
}

/// The fences of one schedule.
pub struct Fences {
    pub collection: Collection,
    owner: u64,
    /// The fences before this one have undone demotions.
    next: u32,
}

impl Fences {
    pub fn new(collection: Collection, owner: u64) -> Fences {
        Fences { collection, owner, next: 0 }
    }

    /// The fence of a promoted standby, if there is one.
    pub async fn of_standby(&mut self) -> Result<Option<Fence>> {
        skip_undone(&self.collection, self.owner, &mut self.next).await
    }

    /// Lets the standbys check the moment of a demotion, with [`was_demoted_at`].
    pub async fn note_demotion(&self, at: Timestamp) -> Result<()> {
        self.collection
            .put_note(&demotion_name(self.owner, at), &[], self.collection.keys.given())
            .await
            .or_job_error()
    }

    /// Tries to create a fence. Returns the one that counts: `own`, that of another standby, or the one that has undone
    /// the demotion at `demoted_at`. It can be repeated after an error.
    pub async fn claim(&mut self, own: Fence, demoted_at: Option<Timestamp>) -> Result<Fence> {
        loop {
            let name = Fence::name(self.owner, self.next);
            let found = match Fence::read(&self.collection, &name).await? {
                Some(found) => found,
                None => {
                    let created =
                        self.collection.create_note(&name, &encode(&own), self.collection.keys.given()).await;
                    decode(&created.or_job_error()?.body)?
                }
            };
            if found.successor.is_some() || demoted_at.is_some_and(|at| at <= found.position) {
                return Ok(found);
            }
            self.next += 1;
        }
    }
}

impl Fence {
    async fn read(collection: &Collection, name: &str) -> Result<Option<Fence>> {
        let note = collection.note(name).await.or_job_error()?;
        Ok(note.map(|note| decode(&note.body)).transpose()?)
    }

    fn name(owner: u64, number: u32) -> String {
        format!("{owner:016x}-{number}.fence")
    }
}

/// Whether DEMOTE has returned this moment at the primary with this owner.
pub async fn was_demoted_at(collection: &Collection, owner: u64, at: Timestamp) -> Result<bool> {
    Ok(collection.note(&demotion_name(owner, at)).await.or_job_error()?.is_some())
}

fn demotion_name(owner: u64, at: Timestamp) -> String {
    format!("{owner:016x}-{}.demoted", at.wall)
}

/// Whether a standby has taken over from the primary with this owner.
pub async fn is_replaced(collection: &Collection, owner: u64) -> Result<bool> {
    Ok(skip_undone(collection, owner, &mut 0).await?.is_some())
}

/// The first fence from `number` on that has not undone a demotion. `number` moves to it.
async fn skip_undone(collection: &Collection, owner: u64, number: &mut u32) -> Result<Option<Fence>> {
    loop {
        match Fence::read(collection, &Fence::name(owner, *number)).await? {
            Some(Fence { successor: None, .. }) => *number += 1,
            found => return Ok(found),
        }
    }
}
