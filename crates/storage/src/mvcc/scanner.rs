//! [`Scanner`]: the rows of a span at one timestamp, forward or in reverse order.
//!
//! There is no allocation for each row. A forward scan returns references to the engine's bytes. A reverse scan meets
//! the oldest version of a key first, so it copies the visible value into a buffer that it reuses.

use std::sync::Arc;

use base::{Key, Span, Timestamp, TxnId};
use proto::Intent;

use super::decided::{Decided, IntentView, view_intent};
use super::version::{VersionMeta, decode_version};
use super::walk::Walk;
use super::{ReadAt, ReadError};
use crate::error::Result;
use crate::keys::{INTENT_SUFFIX, Suffix, decode_mvcc_prefix};
use crate::planted::{self, Bug};

const INTENTS_MAX: usize = 128;

base::threshold! {
    /// A scan that an intent blocks looks at this many further keys, only to collect more intents.
    KEYS_AFTER_INTENT: usize = 256, Count "storage.keys_after_intent", drawn 4..=32;
    /// A reverse scan steps over at most this many versions of a key before it seeks.
    STEPS_BEFORE_SEEK: usize = 6, Count "storage.reverse_steps", drawn 1..=3;
}

/// A row, valid until the scan continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row<'a> {
    /// The user key.
    pub key: &'a [u8],
    /// The value.
    pub value: &'a [u8],
    /// The timestamp and the writer.
    pub meta: VersionMeta,
}

/// A scan of one span of one snapshot.
pub struct Scanner {
    walk: Walk,
    at: ReadAt,
    reverse: bool,
    place: Place,
    key: Vec<u8>,
    /// The visible value, in a reverse scan or from a decided intent.
    held: Vec<u8>,
    /// The value of the last returned row is in `held`.
    is_held: bool,
    decided: Option<Arc<Decided>>,
    meta: VersionMeta,
    intents: Vec<(Key, Intent)>,
    intents_max: usize,
    keys_after_intent: usize,
    is_settled: bool,
}

/// The position of the cursor.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    /// Before the first seek.
    Start,
    /// On an entry of the last returned row.
    InKey,
    /// On the first entry of a key, in the direction of the scan, or at the end.
    NextKey,
    /// The scan is over.
    End,
}

/// What a read sees of a key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Visibility {
    Nothing,
    Value,
}

/// Where a move of the scan has ended.
enum ScanStop {
    Row,
    /// After a key without a visible row, because the budget is used up.
    Pause,
    End,
}

impl Scanner {
    pub(super) fn new(
        walk: Walk,
        span: &Span,
        reverse: bool,
        at: ReadAt,
        decided: Option<Arc<Decided>>,
    ) -> Scanner {
        Scanner {
            walk,
            at,
            reverse,
            place: if span.is_empty() { Place::End } else { Place::Start },
            key: Vec::with_capacity(64),
            held: Vec::new(),
            is_held: false,
            decided,
            meta: VersionMeta { ts: Timestamp::ZERO, txn: TxnId(0) },
            intents: Vec::new(),
            intents_max: INTENTS_MAX,
            keys_after_intent: 0,
            is_settled: !reverse,
        }
    }

    /// Collects at most this many intents before it stops (at least one).
    pub fn with_intents_max(mut self, intents_max: usize) -> Scanner {
        self.intents_max = intents_max.max(1);
        self
    }

    /// The next row. If an intent of another transaction blocks the scan, there are no more rows, and the error
    /// contains that intent and some that follow it. After an error or the end, there are no more results.
    #[allow(clippy::should_implement_trait)] // Rows are references, so this cannot be an Iterator.
    pub fn next(&mut self) -> Result<Option<Row<'_>>, ReadError> {
        loop {
            match self.step(&mut { usize::MAX })? {
                ScanStop::Row => return self.row().map(Some),
                ScanStop::Pause => {}
                ScanStop::End => return Ok(None),
            }
        }
    }

    /// Calls `each` with the key and the value of the next rows, as long as it returns true. The rows and errors are
    /// those of [`Scanner::next`], at a lower cost. Without `with_keys`, the keys stay encoded:
    /// [`decode_mvcc_prefix`] decodes those that the caller needs.
    ///
    /// It stops after about `budget` keys. Keys without a visible row count too, and a large value counts as several.
    ///
    /// Returns false at the end of the scan, and true if `each` or the budget has stopped it.
    #[inline]
    pub fn visit(
        &mut self,
        with_keys: bool,
        mut budget: usize,
        mut each: impl FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<bool, ReadError> {
        loop {
            if self.place == Place::InKey && self.walk.in_key() {
                let key = &mut self.key;
                let visited = self.walk.visit_newest(self.at.read_ts, &mut budget, |prefix, value| {
                    if with_keys {
                        key.clear();
                        decode_mvcc_prefix(prefix, key)?;
                    }
                    Ok(each(if with_keys { &key[..] } else { prefix }, value))
                });
                if !visited.inspect_err(|_| self.place = Place::End)? {
                    return Ok(true);
                }
            }
            let row = match self.step(&mut budget)? {
                ScanStop::Row => self.row()?,
                ScanStop::Pause => return Ok(true),
                ScanStop::End => return Ok(false),
            };
            if !each(if with_keys { row.key } else { self.walk.prefix() }, row.value) || budget == 0 {
                return Ok(true);
            }
        }
    }

    /// The row that the scan has reached.
    fn row(&self) -> Result<Row<'_>, ReadError> {
        let value = if self.is_held {
            &self.held[..]
        } else {
            decode_version(self.walk.value())?.1.unwrap_or_default()
        };
        Ok(Row { key: &self.key, value, meta: self.meta })
    }

    /// Like [`Scanner::advance`]. An error or the end is final, and the collected intents are the error at the end.
    fn step(&mut self, budget: &mut usize) -> Result<ScanStop, ReadError> {
        let reached = self.advance(budget).inspect_err(|_| self.place = Place::End)?;
        if let ScanStop::End = reached {
            self.place = Place::End;
            if !self.intents.is_empty() {
                return Err(ReadError::Intents(std::mem::take(&mut self.intents)));
            }
        }
        Ok(reached)
    }

    /// The last key that the scan has handled: that of the last row, unless the budget has stopped a visit.
    pub fn last_key(&self) -> Result<Key> {
        self.walk.key()
    }

    /// Whether a forward scan has met no intent, and no version above its timestamp. Then each later timestamp has the
    /// same rows so far (CC1).
    pub fn is_settled(&self) -> bool {
        self.is_settled || planted::on(Bug::StripeIsNotSettled)
    }

    /// The most deleted keys that it has met in a row, since the last call.
    pub fn take_dead_run(&mut self) -> u64 {
        std::mem::take(&mut self.walk.dead_run.longest)
    }

    /// The hidden versions and the tombstones that it has stepped on since the last call. Of a key with many versions
    /// only about a dozen count: the scan seeks over the others.
    pub fn take_dead_entries(&mut self) -> u64 {
        std::mem::take(&mut self.walk.dead_entries)
    }

    /// Moves to the next row. The keys on the way use up `budget`.
    fn advance(&mut self, budget: &mut usize) -> Result<ScanStop, ReadError> {
        loop {
            let more = match self.place {
                Place::End => return Ok(ScanStop::End),
                Place::Start if self.reverse => self.walk.cursor().seek_to_last()?,
                Place::Start => self.walk.cursor().seek_to_first()?,
                Place::NextKey => self.walk.cursor().valid(),
                Place::InKey => self.walk.skip_key()?,
            };
            if !more {
                return Ok(ScanStop::End);
            }
            self.walk.enter()?;
            *budget = budget.saturating_sub(self.walk.weight());
            self.is_held = self.reverse;
            self.meta.ts = Timestamp::ZERO;
            let seen = if self.reverse { self.see_backward()? } else { self.see_forward()? };
            // A key that is only too young for the reader has set no timestamp.
            let is_deleted = seen == Visibility::Nothing && self.meta.ts != Timestamp::ZERO;
            self.walk.dead_run.note(is_deleted);
            self.walk.dead_entries += u64::from(is_deleted);
            self.place = if self.reverse { Place::NextKey } else { Place::InKey };
            if !self.intents.is_empty() {
                self.keys_after_intent += 1;
                if self.intents.len() >= self.intents_max || self.keys_after_intent > KEYS_AFTER_INTENT.get()
                {
                    return Ok(ScanStop::End);
                }
            } else if seen == Visibility::Value {
                self.key.clear();
                self.walk.decode_key(&mut self.key)?;
                return Ok(ScanStop::Row);
            } else if *budget == 0 {
                return Ok(ScanStop::Pause);
            }
        }
    }

    /// Handles the intent at the cursor. `None`: the versions below it count.
    fn meet_intent(&mut self) -> Result<Option<Visibility>, ReadError> {
        let (intent, value) = self.walk.intent_ref()?;
        match view_intent(self.decided.as_deref(), intent, &self.at) {
            IntentView::Nothing => Ok(None),
            IntentView::Version(ts) => {
                self.meta = VersionMeta { ts, txn: intent.txn.id };
                self.is_held = true;
                self.held.clear();
                self.held.extend_from_slice(value.unwrap_or_default());
                Ok(Some(if value.is_some() { Visibility::Value } else { Visibility::Nothing }))
            }
            IntentView::Uncertain(ts) => self.uncertain(ts).map(Some),
            IntentView::Blocks => {
                self.intents.push((self.walk.key()?, super::blocker(self.walk.intent()?)));
                Ok(None)
            }
        }
    }

    fn uncertain(&mut self, at: Timestamp) -> Result<Visibility, ReadError> {
        if self.intents.is_empty() {
            return Err(ReadError::Uncertain { key: self.walk.key()?, at });
        }
        // The scan has failed already, and continues only to collect intents.
        Ok(Visibility::Nothing)
    }

    /// Moves from the first entry of a key to its visible version.
    fn see_forward(&mut self) -> Result<Visibility, ReadError> {
        let first = self.walk.suffix()?;
        self.is_settled &= matches!(first, Suffix::Version(ts) if ts <= self.at.read_ts);
        if first == Suffix::Intent {
            if let Some(seen) = self.meet_intent()? {
                return Ok(seen);
            }
            if !self.walk.next_in_key()? {
                return Ok(Visibility::Nothing);
            }
        }
        if !self.walk.skip_to(self.at.uncertainty_limit)? {
            return Ok(Visibility::Nothing);
        }
        let Suffix::Version(ts) = self.walk.suffix()? else { return Ok(Visibility::Nothing) };
        if ts > self.at.read_ts {
            return self.uncertain(ts);
        }
        let (txn, value) = decode_version(self.walk.value())?;
        self.meta = VersionMeta { ts, txn };
        Ok(if value.is_some() { Visibility::Value } else { Visibility::Nothing })
    }

    /// Moves from the last entry of a key to before its first one, and copies the visible version on the way.
    fn see_backward(&mut self) -> Result<Visibility, ReadError> {
        let mut seen = Visibility::Nothing;
        let mut uncertain = None;
        let mut steps = 0;
        while self.walk.in_key() {
            steps += 1;
            if steps > STEPS_BEFORE_SEEK.get() {
                return self.see_backward_by_seek();
            }
            match self.walk.suffix()? {
                // The last entry in this direction is the newest one. It hides the versions before it.
                Suffix::Intent => seen = self.meet_intent()?.unwrap_or(seen),
                Suffix::Version(ts) if ts <= self.at.read_ts => {
                    self.walk.dead_entries += u64::from(steps > 1);
                    seen = self.hold(ts)?;
                }
                Suffix::Version(ts) if ts <= self.at.uncertainty_limit => uncertain = Some(ts),
                Suffix::Version(_) => {}
            }
            self.walk.cursor().prev()?;
        }
        match uncertain {
            Some(ts) => self.uncertain(ts),
            None => Ok(seen),
        }
    }

    fn see_backward_by_seek(&mut self) -> Result<Visibility, ReadError> {
        let mut seen = Visibility::Nothing;
        self.is_held = false;
        if self.walk.seek_in_key(INTENT_SUFFIX)? {
            seen = self.see_forward()?;
            if seen == Visibility::Value && !self.is_held {
                let ts = self.meta.ts;
                seen = self.hold(ts)?;
            }
        }
        self.is_held = true;
        self.walk.seek_before_key()?;
        Ok(seen)
    }

    /// Copies the version at the cursor.
    fn hold(&mut self, ts: Timestamp) -> Result<Visibility> {
        let (txn, value) = decode_version(self.walk.value())?;
        self.meta = VersionMeta { ts, txn };
        self.held.clear();
        Ok(match value {
            Some(value) => {
                self.held.extend_from_slice(value);
                Visibility::Value
            }
            None => Visibility::Nothing,
        })
    }
}
