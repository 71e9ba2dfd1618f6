//! [`Storage`]: the bytes that a role or a database has stored, as one node knows them (RL7).
//!
//! ```text
//!   the last measurement + what this node has committed since + its commits under way  <=  storage_limit
//! ```
//!
//! Only commits that add rows or definitions measure, so an idle role costs nothing.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{Limit, Meter};
use crate::basics::planted::{self, Bug};

/// A measurement is used for this long, or for twenty times as long as it took.
const FRESH_FOR: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Storage {
    pub(crate) usage: Mutex<Usage>,
    pub(crate) measuring: tokio::sync::Mutex<()>,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Usage {
    pub(crate) measured: u64,
    /// The first measurement. It is above a limit that was lowered.
    pub(crate) first: Option<u64>,
    /// The bytes of commits that have ended since the last measurement began.
    pub(crate) written: u64,
    /// The bytes of commits under way.
    pub(crate) pending: u64,
    /// The number of the last measurement that has begun, and of the last that has ended.
    pub(crate) begun: u64,
    pub(crate) ended: u64,
    /// When that one ended, and how long it took.
    pub(crate) last: Option<(Instant, Duration)>,
    pub(crate) refusals: u64,
}

/// The bytes of a commit under way. They count as written when this is dropped.
pub(crate) struct Room {
    pub(crate) limit: Arc<Limit>,
    pub(crate) bytes: u64,
}

impl Usage {
    pub(crate) fn total(&self) -> u64 {
        self.measured + self.written + self.pending
    }

    pub(crate) fn is_fresh(&self) -> bool {
        self.last.is_some_and(|(at, took)| at.elapsed() < FRESH_FOR.max(took * 20))
    }
}

impl Storage {
    pub fn refusals(&self) -> u64 {
        self.usage().refusals
    }

    pub(crate) fn usage(&self) -> Usage {
        *self.usage.lock()
    }
}

impl Room {
    /// Frees it without counting its bytes as written.
    pub fn give_back(mut self) {
        if let Meter::Storage(storage) = &self.limit.meter {
            storage.usage.lock().pending -= std::mem::take(&mut self.bytes);
        }
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        if let Meter::Storage(storage) = &self.limit.meter {
            let mut usage = storage.usage.lock();
            usage.pending -= self.bytes;
            if !planted::on(Bug::StorageForgetsCommits) {
                usage.written += self.bytes;
            }
        }
    }
}
