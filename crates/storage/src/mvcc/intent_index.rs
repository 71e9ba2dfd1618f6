//! Finds transaction records, and intents by their marks. The cost depends on their number, and not on the amount of
//! data between them. Removed ones count too, until the engine has compacted them away.

use base::{Key, Span, Timestamp, TxnId};
use proto::wire::Durable as _;
use proto::{Intent, TxnRecord};

use super::Reader;
use crate::engine::{CursorOptions, Space};
use crate::error::{Error, Result};
use crate::keys::{Beside, decode_beside, intent_marks_span, records_span};

/// Intents or records of commits that began long ago.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftoverPage<T> {
    /// In key order.
    pub found: Vec<T>,
    /// The number of entries that were checked, recent ones included.
    pub seen: u64,
    /// Where to continue, if the requested number was found.
    pub resume: Option<Key>,
}

impl<T> Default for LeftoverPage<T> {
    fn default() -> LeftoverPage<T> {
        LeftoverPage { found: Vec::new(), seen: 0, resume: None }
    }
}

impl<T> LeftoverPage<T> {
    /// Adds one more.
    fn see(&mut self, birth: Timestamp, before: Timestamp, item: impl FnOnce() -> T) {
        self.seen += 1;
        if birth < before {
            self.found.push(item());
        }
    }
}

fn birth(record: &TxnRecord) -> Timestamp {
    match record {
        TxnRecord::Staging { birth, .. }
        | TxnRecord::Committed { birth, .. }
        | TxnRecord::Aborted { birth } => *birth,
    }
}

impl Reader {
    /// Records with an anchor in the span, in key order, at most `max`.
    pub fn records_in(&self, span: &Span, max: usize) -> Result<Vec<(Key, TxnId, TxnRecord)>> {
        let mut out = Vec::new();
        self.records(span, |anchor, txn, record| {
            out.push((anchor, txn, record));
            out.len() < max
        })?;
        Ok(out)
    }

    /// Undecided intents in the span, in key order, at most `max`, of one transaction or of all.
    pub fn intents_in(&self, span: &Span, txn: Option<TxnId>, max: usize) -> Result<Vec<(Key, Intent)>> {
        let mut out = Vec::new();
        self.marks(span, |key, owner| {
            if txn.is_none_or(|txn| owner == txn) {
                let intent = self.marked(&key)?;
                out.push((key, intent));
            }
            Ok(out.len() < max)
        })?;
        Ok(out)
    }

    /// Whether all intents in the span are known to be prepared above `ts`. It gives up at `intents_max` intents, and
    /// at `skipped_max` removed entries in a row.
    pub fn has_only_intents_above(
        &self,
        span: &Span,
        ts: Timestamp,
        intents_max: usize,
        skipped_max: u64,
    ) -> Result<bool> {
        let (lower, upper) = intent_marks_span(span);
        let options = CursorOptions { skipped_max, ..CursorOptions::within(lower, upper) };
        let (mut count, mut is_known) = (0, true);
        let walked = self.marks_within(span, options, |key, _| {
            count += 1;
            is_known = count < intents_max && self.marked(&key)?.prepare_ts > ts;
            Ok(is_known)
        });
        match walked {
            Err(Error::Io(_)) => Ok(false),
            other => other.map(|()| is_known),
        }
    }

    /// Keys in the span with intents of any transaction, in order, at most `max`.
    pub fn keys_with_intents(&self, span: &Span, max: usize) -> Result<Vec<Key>> {
        let mut out = Vec::new();
        self.marks(span, |key, _| {
            out.push(key);
            Ok(out.len() < max)
        })?;
        Ok(out)
    }

    /// Keys in the span with intents of this transaction, in order, at most `max`. Cheaper than reading the intents.
    pub fn keys_with_intents_of(&self, txn: TxnId, span: &Span, max: usize) -> Result<Vec<Key>> {
        let mut out = Vec::new();
        self.marks(span, |key, owner| {
            if owner == txn {
                out.push(key);
            }
            Ok(out.len() < max)
        })?;
        Ok(out)
    }

    /// Intents in the span whose commits began before `before`, at most `max`, without their values. Intents of
    /// transactions for which `skip` returns true are left out.
    pub fn old_intents(
        &self,
        span: &Span,
        before: Timestamp,
        max: usize,
        skip: &dyn Fn(TxnId) -> bool,
    ) -> Result<LeftoverPage<(Key, Intent)>> {
        let mut old = LeftoverPage::default();
        self.marks(span, |key, owner| {
            if old.found.len() >= max {
                old.resume = Some(key);
                return Ok(false);
            }
            if skip(owner) {
                old.seen += 1;
                return Ok(true);
            }
            let intent = Intent { value: None, ..self.marked(&key)? };
            old.see(intent.birth, before, || (key, intent));
            Ok(true)
        })?;
        Ok(old)
    }

    /// Records with an anchor in the span whose commits began before `before`. At most `max`, and some more if
    /// several have the same anchor.
    pub fn old_records(
        &self,
        span: &Span,
        before: Timestamp,
        max: usize,
    ) -> Result<LeftoverPage<(Key, TxnId, TxnRecord)>> {
        let mut old: LeftoverPage<(Key, TxnId, TxnRecord)> = LeftoverPage::default();
        self.records(span, |anchor, txn, record| {
            if old.found.len() >= max && old.found.last().is_some_and(|(last, _, _)| *last != anchor) {
                old.resume = Some(anchor);
                return false;
            }
            old.see(birth(&record), before, || (anchor, txn, record));
            true
        })?;
        Ok(old)
    }

    fn marked(&self, key: &Key) -> Result<Intent> {
        self.intent(key.as_bytes())?
            .ok_or_else(|| Error::Corrupt("a key is marked as having an intent, and has none".into()))
    }

    /// Calls `each` with the marked keys of the span and the owners of their intents, until it returns false.
    fn marks(&self, span: &Span, each: impl FnMut(Key, TxnId) -> Result<bool>) -> Result<()> {
        let (lower, upper) = intent_marks_span(span);
        self.marks_within(span, CursorOptions::within(lower, upper), each)
    }

    fn marks_within(
        &self,
        span: &Span,
        options: CursorOptions,
        mut each: impl FnMut(Key, TxnId) -> Result<bool>,
    ) -> Result<()> {
        self.walk(span, options, |beside, value| match beside {
            Beside::IntentMark(key) => match value.try_into() {
                Ok(owner) => each(key, TxnId::from_bytes(owner)),
                Err(_) => Err(Error::Corrupt("the mark of an intent has no valid transaction id".into())),
            },
            Beside::Record(..) => Err(Error::Corrupt("there is a record among the marks of intents".into())),
        })
    }

    /// Calls `each` with the records of the span, until it returns false.
    fn records(&self, span: &Span, mut each: impl FnMut(Key, TxnId, TxnRecord) -> bool) -> Result<()> {
        let (lower, upper) = records_span(span);
        self.walk(span, CursorOptions::within(lower, upper), |beside, value| match beside {
            Beside::Record(anchor, txn) => Ok(each(anchor, txn, TxnRecord::decode(value)?)),
            Beside::IntentMark(_) => {
                Err(Error::Corrupt("there is a mark of an intent among the records".into()))
            }
        })
    }

    fn walk(
        &self,
        span: &Span,
        options: CursorOptions,
        mut each: impl FnMut(Beside, &[u8]) -> Result<bool>,
    ) -> Result<()> {
        if span.is_empty() {
            return Ok(());
        }
        let mut cursor = self.snapshot().cursor(Space::Local, options)?;
        let mut more = cursor.seek_to_first()?;
        while more && each(decode_beside(cursor.key())?, cursor.value())? {
            more = cursor.next()?;
        }
        Ok(())
    }
}
