//! [`Position`]: how far a feed has come. [`Resolver`]: which positions become resolved timestamps.

use std::time::Duration;

use base::{Key, Timestamp};
use change_streams::Lsn;
use serde::{Deserialize, Serialize};

use crate::spec::Spec;

/// The scans of tables that ALTER CHANGEFEED has added are numbered from here, to tell them from those of DDL.
pub(crate) const ADDED_SCANS: u32 = 1 << 31;

/// A place in the messages of a feed. It is the checkpoint of a job.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Position {
    /// All changes up to this lie before it. Until the initial scan is complete, it is just below [`Spec::start`].
    pub high_water: Timestamp,
    /// If the scans at the next timestamp have begun: the number of the current one, and its next key.
    pub scan: Option<(u32, Key)>,
}

impl Position {
    pub fn first(spec: &Spec) -> Position {
        Position { high_water: if spec.scans_first { spec.start.prev() } else { spec.start }, scan: None }
    }

    /// Whether tables that were added still have to be scanned.
    pub fn scans_added_tables(&self) -> bool {
        self.scan.as_ref().is_some_and(|(number, _)| *number >= ADDED_SCANS)
    }

    /// Where a reader begins that goes on from here.
    pub fn lsn(&self) -> Lsn {
        Lsn::below(self.high_water.next())
    }

    /// The oldest timestamp that is read from here on.
    pub fn protected(&self) -> Timestamp {
        self.lsn().snapshot()
    }

    /// The high-water timestamp for users. Programs for CockroachDB expect a logical part of 31 bits.
    pub fn shown(&self, spec: &Spec) -> Option<Timestamp> {
        let Timestamp { wall, logical } = self.high_water;
        (self.high_water >= spec.start)
            .then(|| Timestamp::new(wall, if logical == u32::MAX { 0 } else { logical }))
    }
}

/// Spaces the resolved timestamps of a feed.
pub(crate) struct Resolver {
    /// `None` if the feed sends none.
    every: Option<Duration>,
    last: Option<Timestamp>,
}

impl Resolver {
    pub fn new(every: Option<Duration>) -> Resolver {
        Resolver { every, last: None }
    }

    pub fn is_due(&self, at: Timestamp) -> bool {
        self.every.is_some_and(|every| self.last.is_none_or(|last| at > last && at >= last.add(every)))
    }

    /// Whether to send this high-water timestamp. The last one of a feed is sent however near it is.
    pub fn takes(&mut self, at: Timestamp, is_last: bool) -> bool {
        let takes = self.is_due(at) || (is_last && self.every.is_some() && self.last < Some(at));
        if takes {
            self.last = Some(at);
        }
        takes
    }
}

/// The form of `cluster_logical_timestamp()`.
pub(crate) fn decimal(at: Timestamp) -> String {
    format!("{}.{:010}", at.wall, at.logical)
}
