//! A commit as a state machine without I/O: [`Machine`] takes events and returns actions. It has no clock and no
//! tasks. The shell ([`shell`]) performs the actions. Tests enumerate all orders of answers, losses and crashes.
//!
//! ```text
//!  one range           Validate(elsewhere)? ─► Commit ─► answer
//!  staged              Validate(elsewhere)? ─► Prepare 1..n (1 writes STAGING too), in parallel
//!                        all at c ───────────────────────────► answer ─► COMMITTED ─► resolve
//!                        some above c: refresh all at c' ─► STAGING' ─► answer ─► …
//!                        conflict: ABORTED ─► answer ─► resolve                                   (T11)
//!  open (very large)   STAGING(open) ─► Prepare 1..n, a window at a time ─► Validate all at c' ─► COMMITTED ─► answer
//!                        a reader was promised a c above c': Validate all again, at a later c'     (A6)
//!  anchored (counters) Prepare all but the anchor's part ─► (Lock ─► Validate(elsewhere))? ─► Commit with COMMITTED
//!                        ─► answer ─► resolve                                                     (G6)
//! ```
//!
//! If one other node leads all ranges, the first Validate takes the Commit or the Prepares along (W1, W2).
//!
//! T9 in short: a commit command may be sent again unchanged, any number of times. A negative answer counts only when
//! no earlier send can still take effect. Only then has the transaction failed. The shell mostly brings that about at
//! once, and otherwise the deadline does.

mod answer;
mod deferred;
mod forward;
pub mod machine;
mod new_id;
mod parts;
mod prepares;
pub(crate) mod promises;
pub(crate) mod shell;
mod task;
#[cfg(test)]
mod tests;

use base::{Key, Span, Timestamp};
use proto::{KvError, Piece, Response, StageRecord, TxnRecord};

use crate::error::Error;
use crate::intent_resolver::Cleanup;
use crate::push::PushError;

pub use machine::Machine;

/// The protocol of a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// One command.
    OneRange,
    /// Intents, committed by the evidence in a STAGING record.
    Staged,
    /// Intents of more prepares than the evidence can list, or of a transaction with very many reads. Only the
    /// coordinator can commit them.
    Open,
    /// Intents for all parts but the one with the deferred updates. Its one command then commits them too.
    Anchored {
        /// The index of that part.
        part: usize,
    },
}

/// Where the writes and reads of a transaction lie.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The protocol.
    pub form: Form,
    /// In the order of their first keys. [`Form::OneRange`] has exactly one.
    pub parts: Vec<Part>,
    /// Read spans that no part validates.
    pub elsewhere: Vec<Span>,
    /// Whether the transaction has read anything.
    pub reads: bool,
}

/// The writes of one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// The piece that they lie in.
    pub piece: Piece,
    /// The interval of that piece in which they begin.
    pub interval: usize,
    /// First write key.
    pub first: Key,
    /// Last write key.
    pub last: Key,
    /// All write keys before `last`, or none if the part is too large to list them.
    pub listed: Vec<Key>,
    /// The approximate size of keys and values.
    pub bytes: u64,
    /// Read spans that it validates.
    pub reads: Vec<Span>,
}

impl Part {
    /// Whether a key that the transaction writes belongs to it. A part with a list can have others between its keys.
    fn has(&self, key: &Key) -> bool {
        match self.listed.is_empty() {
            true => self.first <= *key && *key <= self.last,
            false => *key == self.last || self.listed.binary_search(key).is_ok(),
        }
    }

    /// The spans with its intents: single keys, if they are listed. To search a wider span, a range steps over the
    /// deleted marks of all intents that were there recently.
    fn spans(&self) -> Vec<Span> {
        if self.listed.is_empty() {
            return vec![Span::new(self.first.clone(), self.last.next())];
        }
        self.listed.iter().chain([&self.last]).cloned().map(Span::point).collect()
    }
}

/// Names a request that was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Sent {
    /// A validation.
    Validate,
    /// The one-range commit.
    Commit,
    /// A prepare, by the index of its part. The number of the prepare is one more.
    Prepare(usize),
    /// A change of the record.
    Record,
    /// The lock on the rows with deferred updates.
    Lock,
}

/// A request to send.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// Validate reads at this timestamp: those `elsewhere`, or all of them.
    Validate {
        /// Whether to validate the whole read set.
        all: bool,
        /// The timestamp.
        at: Timestamp,
    },
    /// The one-range commit.
    Commit {
        /// `min_ts`.
        at: Timestamp,
        /// Whether it must commit at exactly this timestamp.
        exact: bool,
        /// The deadline of T9.
        deadline: Timestamp,
    },
    /// A prepare.
    Prepare {
        /// Index of its part.
        part: usize,
        /// The requested commit timestamp.
        at: Timestamp,
        /// Only in the prepare of the anchor.
        stage: Option<StageRecord>,
        /// The deadline of T9.
        deadline: Timestamp,
    },
    /// A change of the record.
    Record {
        /// The record as last seen.
        expect: Option<TxnRecord>,
        /// The new record.
        new: TxnRecord,
    },
    /// Lock the rows with deferred updates.
    Lock,
}

/// An input of the machine.
#[derive(Clone, Debug)]
pub enum Event {
    /// The commit begins.
    Start,
    /// The answer to a request. A lost answer is [`KvError::Unknown`].
    Answer(Sent, Result<Response, KvError>),
    /// The intents in an answer were pushed.
    Pushed(Sent, Result<(), PushFailure>),
    /// After [`Action::Forward`]: the validation has succeeded, and these are the answers to all commands.
    Forwarded(Vec<Result<Response, KvError>>),
    /// After [`Action::Forward`]: there is no answer.
    ForwardLost,
    /// In place of the answer to [`Sent::Commit`]: it was not sent again, and no earlier send has or can have an effect.
    LostSendsVoid,
    /// The answer to [`Action::Fix`]: whether the promises allow its timestamp. If not, they lie below the clock.
    Fixed(bool),
}

/// A push that has failed.
#[derive(Clone, Debug, PartialEq)]
pub struct PushFailure(pub(crate) PushError);

/// An output of the machine.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Send this, after a pause that depends on the number of earlier tries (none for 0).
    Send {
        /// Names the request in its answer.
        sent: Sent,
        /// The request.
        command: Command,
        /// The number of earlier tries.
        tries: u32,
    },
    /// Have another node send the commands if the validation succeeds. If it is certain that no command was or will be
    /// sent, report the answer to [`Sent::Validate`].
    Forward {
        /// The validation.
        validate: Command,
        /// The one-range commit, or all prepares.
        commands: Vec<Command>,
    },
    /// Push these intents, then report the result. `holds`: wait for younger transactions only.
    Push {
        /// The request that has met them.
        sent: Sent,
        /// The intents.
        intents: Vec<(Key, proto::Intent)>,
        /// Whether this transaction holds intents or locks.
        holds: bool,
    },
    /// An open commit could be decided. If its promises allow this timestamp, or if `is_last`, give no more of them.
    /// Otherwise hold them back for a while. Then report [`Event::Fixed`].
    Fix {
        /// All reads are validated at this timestamp.
        commit_ts: Timestamp,
        /// Whether the commit goes before its readers from now on.
        is_last: bool,
    },
    /// Report the outcome to the client. This happens once.
    Answer(Outcome),
    /// Resolve the intents in the background. The record is durably decided (T3).
    Clean(Cleanup),
    /// The commit has finished.
    Done,
}

/// The outcome for the client.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// Committed at this timestamp.
    Committed(Timestamp),
    /// Nothing was written, and nothing will be.
    Failed(Error),
    /// Nothing was written. The commit must be planned again.
    Replan(Replan),
}

/// Why and how a commit is planned again.
#[derive(Clone, Debug, PartialEq)]
pub enum Replan {
    /// The ranges of the keys have changed.
    Ranges {
        /// Intents or a record with the old id may exist, so the commit needs a new one.
        fresh_id: bool,
    },
    /// The commit is late, or its reads take too long to validate. [`Form::Open`] has a later deadline.
    Open {
        /// As above.
        fresh_id: bool,
    },
    /// The rows with deferred updates are read so often that no exact timestamp is left. They need intents.
    Settled {
        /// As above.
        fresh_id: bool,
    },
    /// A read has changed only after the last statement. The commit may begin as if the client had sent COMMIT right
    /// after that. The ranges cannot tell this from a commit whose messages are late, so T1 to T13 hold as for any other.
    Earlier {
        /// The outcome if it may not.
        conflict: Error,
    },
}

impl Replan {
    fn needs_new_id(&self) -> bool {
        match self {
            Replan::Open { fresh_id } | Replan::Ranges { fresh_id } | Replan::Settled { fresh_id } => {
                *fresh_id
            }
            Replan::Earlier { .. } => false,
        }
    }
}
