//! The steps of [`Form::Anchored`]: the rows with deferred updates are written last, as versions (G6).
//!
//! Their leaseholder may pick any later timestamp if the transaction has intents on all that it has read in other ranges.
//! Otherwise these reads need a c first, and other commits on the rows would overtake it all the time. So the rows are
//! locked from before the choice of c until the command is evaluated. No write to a log lies in between.

use base::{GroupId, Key, Timestamp};
use proto::{CommitRecord, KvError, Response};

use super::{Machine, State};
use crate::commit::{Command, Form, Part, Replan, Sent};

/// How often c moves above readers of the locked rows.
const MOVES_MAX: u32 = 4;

impl Machine {
    /// The index of the part whose command commits all others.
    pub fn anchored_part(&self) -> Option<usize> {
        match self.plan.form {
            Form::Anchored { part } => Some(part),
            Form::OneRange | Form::Staged | Form::Open => None,
        }
    }

    /// The record that the command of that part writes.
    pub fn commit_record(&self) -> Option<CommitRecord> {
        self.has_intents().then(|| CommitRecord { spans: self.spans(), birth: self.birth })
    }

    /// Those among the first parts that get a prepare.
    pub(super) fn parts_with_intents(&self, count: usize) -> impl Iterator<Item = &Part> {
        let (parts, anchored) = (self.plan.parts[..count].iter().enumerate(), self.anchored_part());
        parts.filter(move |(at, _)| Some(*at) != anchored).map(|(_, part)| part)
    }

    pub(super) fn on_others_prepared(&mut self, highest: Timestamp) {
        let has_moved = std::mem::replace(&mut self.commit_ts, highest) < highest;
        if has_moved && self.plan.reads {
            // A prepare has validated its reads at the first c, and its intents protect them only from their own timestamp.
            self.state = State::Refreshing;
            self.send(Sent::Validate, Command::Validate { all: true, at: highest });
        } else {
            self.approach_anchor();
        }
    }

    /// All other parts have their intents.
    pub(super) fn approach_anchor(&mut self) {
        if self.plan.elsewhere.is_empty() {
            return self.send_commit(false);
        }
        self.state = State::Locking;
        self.send(Sent::Lock, Command::Lock);
    }

    pub(super) fn on_locked(&mut self, answer: Result<Response, KvError>) {
        match answer {
            // The answer has moved the clock above the version of the last holder.
            Ok(_) => self.validate_exactly(self.now.max(self.commit_ts)),
            Err(KvError::LockNotAvailable { .. }) => self.replan(|fresh_id| Replan::Ranges { fresh_id }),
            // A lock decides nothing, so its outcome cannot be unknown.
            Err(KvError::Unknown(why)) => {
                self.again_or_fail(Sent::Lock, KvError::Unavailable { range: GroupId(0), why });
            }
            Err(error) => self.again_or_fail(Sent::Lock, error),
        }
    }

    /// The command at exactly c has met a conflict at this timestamp.
    pub(super) fn move_anchor(&mut self, key: Key, at: Timestamp) {
        self.moves += 1;
        if at < self.commit_ts {
            // Not T1: a read in the anchor's range has changed.
            self.fail(self.conflict(Some(key), None));
        } else if self.moves > MOVES_MAX {
            self.replan(|fresh_id| Replan::Settled { fresh_id });
        } else {
            self.validate_exactly(self.now.max(at.next()));
        }
    }

    fn validate_exactly(&mut self, commit_ts: Timestamp) {
        (self.state, self.commit_ts) = (State::Validating, commit_ts);
        self.send(Sent::Validate, Command::Validate { all: false, at: commit_ts });
    }
}
