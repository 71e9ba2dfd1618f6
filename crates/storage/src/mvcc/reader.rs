//! [`Reader`]: point reads, validation, and reads of records and marks, in one snapshot.

use std::sync::Arc;

use base::{Key, Span, Timestamp, TxnId};
use bytes::Bytes;
use proto::wire::Durable as _;
use proto::{Intent, TxnRecord};

use super::dead_spans::{DeadSpans, SparseCursor};
use super::decided::{Decided, IntentView, view_intent};
use super::scanner::Scanner;
use super::shared_cursor::SharingSnapshot;
use super::version::{VersionMeta, decode_version};
use super::walk::{Walk, scan_cursor};
use super::{ReadAt, ReadError};
use crate::engine::{CursorOptions, Snapshot, Space};
use crate::error::{Error, Result};
use crate::keys::{Suffix, intent_key, mvcc_span, record_key};

/// Reads one snapshot. It keeps a cursor between point reads, so use one reader for all keys of a request.
pub struct Reader {
    snapshot: Arc<dyn Snapshot>,
    point: Option<Walk>,
    decided: Option<Arc<Decided>>,
    dead_spans: Option<Arc<DeadSpans>>,
    /// The value of the last decided intent that was read.
    held: Option<Bytes>,
}

/// A version with its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Version {
    /// The timestamp and the writer.
    pub meta: VersionMeta,
    /// `None` for a tombstone.
    pub value: Option<Bytes>,
}

/// The newest entries of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Head {
    /// The intent.
    pub intent: Option<Intent>,
    /// The newest version.
    pub newest: Option<VersionMeta>,
    /// Its stored size. Only [`Reader::head`] tells it.
    pub newest_bytes: Option<u64>,
}

/// The entries of a key above a timestamp.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The intent.
    pub intent: Option<Intent>,
    /// The versions, newest first.
    pub versions: Vec<VersionMeta>,
    /// The tombstones among them.
    pub deletions: Vec<VersionMeta>,
    /// The stored size of the newest version, also if that is an older one.
    pub newest_bytes: Option<u64>,
}

/// What a validation has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ValidationConflict {
    /// A version of another transaction.
    Version {
        /// The key.
        key: Key,
        /// The newest version of the key in the interval.
        meta: VersionMeta,
    },
    /// Intents of other transactions, and no version before them.
    Intents(Vec<(Key, Intent)>),
}

impl Reader {
    /// Reads this snapshot.
    pub fn new(snapshot: Arc<dyn Snapshot>) -> Reader {
        Reader { snapshot, point: None, decided: None, dead_spans: None, held: None }
    }

    /// Reads through the intents of these transactions.
    pub fn with_decided(mut self, decided: Arc<Decided>) -> Reader {
        self.decided = Some(decided);
        self
    }

    /// Scans and validations seek over these. They must be those of the incarnation that has taken the snapshot.
    pub fn with_dead_spans(mut self, dead_spans: Arc<DeadSpans>) -> Reader {
        self.dead_spans = Some(dead_spans);
        self
    }

    /// Ignores the intents of these transactions. They have promised to commit above all that this reader reads.
    pub fn passing(mut self, txns: &[TxnId]) -> Reader {
        if !txns.is_empty() {
            self.decided = Some(Arc::new(Decided::without(txns, self.decided.take())));
        }
        self
    }

    /// Another reader of the same snapshot, for another thread.
    pub fn fork(&self) -> Reader {
        let (decided, dead_spans) = (self.decided.clone(), self.dead_spans.clone());
        Reader { decided, dead_spans, ..Reader::new(self.snapshot.clone()) }
    }

    /// Another reader of the same snapshot, for many short scans within this span, best in the order of their direction.
    pub fn sharing_cursor(&self, hull: &Span) -> Reader {
        Reader { snapshot: Arc::new(SharingSnapshot::new(self.snapshot.clone(), hull)), ..self.fork() }
    }

    /// The snapshot.
    pub fn snapshot(&self) -> &Arc<dyn Snapshot> {
        &self.snapshot
    }

    pub(super) fn decided(&self) -> Option<&Decided> {
        self.decided.as_deref()
    }

    fn point(&mut self) -> Result<&mut Walk> {
        walk(&mut self.point, &self.snapshot)
    }

    /// A walk over the span in one direction. It may leave out the entries that no read at or above `read_ts` sees.
    pub(super) fn walk_span(&self, span: &Span, read_ts: Timestamp, reverse: bool) -> Result<Walk> {
        let cursor = match self.dead_spans.as_ref().filter(|dead_spans| dead_spans.is_used()) {
            Some(dead_spans) => SparseCursor::open(&self.snapshot, dead_spans, span, read_ts, reverse)?,
            None => scan_cursor(&*self.snapshot, span, read_ts)?,
        };
        Ok(match &self.dead_spans {
            Some(dead_spans) => Walk::new(cursor).counted(dead_spans.stepped()),
            None => Walk::new(cursor),
        })
    }

    /// The value of a key at `at.read_ts`.
    pub fn get(&mut self, key: &[u8], at: &ReadAt) -> Result<Option<Bytes>, ReadError> {
        Ok(self.get_ref(key, at)?.map(Bytes::copy_from_slice))
    }

    /// [`Reader::get`] without a copy.
    pub fn get_ref(&mut self, key: &[u8], at: &ReadAt) -> Result<Option<&[u8]>, ReadError> {
        let walk = walk(&mut self.point, &self.snapshot)?;
        let mut in_key = walk.seek_key(key)?;
        if in_key && walk.suffix()? == Suffix::Intent {
            let intent = walk.intent()?;
            match view_intent(self.decided.as_deref(), &intent, at) {
                IntentView::Nothing => {}
                IntentView::Version(_) => {
                    self.held = intent.value;
                    return Ok(self.held.as_deref());
                }
                IntentView::Uncertain(ts) => {
                    return Err(ReadError::Uncertain { key: Key::from(key), at: ts });
                }
                IntentView::Blocks => return Err(ReadError::Intents(vec![(Key::from(key), intent)])),
            }
            in_key = walk.next_in_key()?;
        }
        if !in_key || !walk.skip_to(at.uncertainty_limit)? {
            return Ok(None);
        }
        match walk.suffix()? {
            Suffix::Version(ts) if ts > at.read_ts => {
                Err(ReadError::Uncertain { key: Key::from(key), at: ts })
            }
            Suffix::Version(_) => Ok(decode_version(walk.value())?.1),
            Suffix::Intent => Err(Error::Corrupt("a key has two intents".into()).into()),
        }
    }

    /// The newest entries of a key, which a write must check (T1).
    pub fn head(&mut self, key: &[u8]) -> Result<Head> {
        let walk = self.point()?;
        let in_key = walk.seek_key(key)?;
        head_at(walk, in_key)
    }

    /// An undecided intent of another transaction than `own`, or else the newest version. A decided intent is
    /// read as the version that it becomes.
    pub fn settled_head(&mut self, key: &[u8], own: TxnId) -> Result<Head> {
        let walk = walk(&mut self.point, &self.snapshot)?;
        let mut in_key = walk.seek_key(key)?;
        if in_key && walk.suffix()? == Suffix::Intent {
            let intent = walk.intent()?;
            match self.decided.as_ref().and_then(|decided| decided.version_of(&intent)) {
                Some(Some(ts)) => {
                    return Ok(Head {
                        newest: Some(VersionMeta { ts, txn: intent.txn.id }),
                        ..Head::default()
                    });
                }
                None if intent.txn.id != own => return Ok(Head { intent: Some(intent), ..Head::default() }),
                _ => in_key = walk.next_in_key()?,
            }
        }
        Ok(Head { newest: in_key.then(|| version_meta(walk)).transpose()?, ..Head::default() })
    }

    /// The newest version of a key, at any timestamp, with its value.
    ///
    /// # Errors
    /// `Intents`, if the key has an intent without a known decision. (A reader without [`Decided`] ignores intents,
    /// and the caller must check them.)
    pub fn newest(&mut self, key: &[u8]) -> Result<Option<Version>, ReadError> {
        let walk = walk(&mut self.point, &self.snapshot)?;
        let mut in_key = walk.seek_key(key)?;
        if in_key && walk.suffix()? == Suffix::Intent {
            if let Some(decided) = &self.decided {
                let intent = walk.intent()?;
                match decided.version_of(&intent) {
                    Some(Some(ts)) => {
                        let meta = VersionMeta { ts, txn: intent.txn.id };
                        return Ok(Some(Version { meta, value: intent.value }));
                    }
                    Some(None) => {}
                    None => return Err(ReadError::Intents(vec![(Key::from(key), intent)])),
                }
            }
            in_key = walk.next_in_key()?;
        }
        if !in_key {
            return Ok(None);
        }
        let meta = version_meta(walk)?;
        let value = decode_version(walk.value())?.1.map(Bytes::copy_from_slice);
        Ok(Some(Version { meta, value }))
    }

    /// Whether the newest version of a key has a value, and no intent would delete it.
    pub fn keeps_value(&mut self, key: &[u8]) -> Result<bool> {
        let walk = self.point()?;
        let mut in_key = walk.seek_key(key)?;
        if in_key && walk.suffix()? == Suffix::Intent {
            if walk.intent()?.value.is_none() {
                return Ok(false);
            }
            in_key = walk.next_in_key()?;
        }
        Ok(in_key && decode_version(walk.value())?.1.is_some())
    }

    /// The intent on a key.
    pub fn intent(&self, key: &[u8]) -> Result<Option<Intent>> {
        let stored = self.snapshot.get(Space::Mvcc, &intent_key(key))?;
        stored.map(|bytes| Ok(Intent::decode(&bytes)?)).transpose()
    }

    /// The intent on a key, and all versions above `after`. A commit looks here for earlier sends of itself (T9).
    pub fn history(&mut self, key: &[u8], after: Timestamp) -> Result<History> {
        let walk = self.point()?;
        let mut history = History::default();
        let mut in_key = walk.seek_key(key)?;
        if in_key && walk.suffix()? == Suffix::Intent {
            history.intent = Some(walk.intent()?);
            in_key = walk.next_in_key()?;
        }
        history.newest_bytes = in_key.then(|| walk.entry_bytes());
        while in_key {
            let meta = version_meta(walk)?;
            if meta.ts <= after {
                break;
            }
            history.versions.push(meta);
            if decode_version(walk.value())?.1.is_none() {
                history.deletions.push(meta);
            }
            in_key = walk.next_in_key()?;
        }
        Ok(history)
    }

    /// Whether a transaction other than `own` has a version in `(after, upto]`, or an intent prepared at or below
    /// `upto`, anywhere in the span (T2). Collects at most `intents_max` intents.
    pub fn conflict_in(
        &mut self,
        span: &Span,
        after: Timestamp,
        upto: Timestamp,
        own: Option<TxnId>,
        intents_max: usize,
    ) -> Result<Option<ValidationConflict>> {
        Ok(self.conflict_in_part(span, after, upto, own, intents_max, usize::MAX)?.0)
    }

    /// The same for at most `keys_max` keys; a large value counts as several. Also returns the rest of the span, so
    /// that the caller can let other tasks run in between.
    pub fn conflict_in_part(
        &mut self,
        span: &Span,
        after: Timestamp,
        upto: Timestamp,
        own: Option<TxnId>,
        intents_max: usize,
        keys_max: usize,
    ) -> Result<(Option<ValidationConflict>, Option<Span>)> {
        let mut intents = Vec::new();
        let (mut keys, mut rest) = (0, None);
        let decided = self.decided.clone();
        let look = Look { after, upto, own, decided: decided.as_deref() };
        if span.is_point() {
            let walk = self.point()?;
            if walk.seek_key(span.start.as_bytes())?
                && let Some(met) = look.at_key(walk, &mut intents)?
            {
                return Ok((Some(met), None));
            }
        } else if !span.is_empty() {
            let mut walk = self.walk_span(span, after, false)?;
            let mut more = walk.cursor().seek_to_first()?;
            while more {
                walk.enter()?;
                keys += walk.weight();
                if let Some(met) = look.at_key(&mut walk, &mut intents)? {
                    return Ok((Some(met), None));
                }
                if intents.len() >= intents_max.max(1) {
                    break;
                }
                if keys >= keys_max {
                    rest = Some(Span::new(walk.key()?.next(), span.end.clone()));
                    break;
                }
                more = walk.skip_key()?;
            }
        }
        Ok(((!intents.is_empty()).then_some(ValidationConflict::Intents(intents)), rest))
    }

    /// A scan of the span, in reverse order if `reverse`.
    pub fn scan(&self, span: &Span, reverse: bool, at: ReadAt) -> Result<Scanner> {
        Ok(Scanner::new(self.walk_span(span, at.read_ts, reverse)?, span, reverse, at, self.decided.clone()))
    }

    /// The record of a transaction.
    pub fn record(&self, anchor: &[u8], txn: TxnId) -> Result<Option<TxnRecord>> {
        let stored = self.snapshot.get(Space::Local, &record_key(anchor, txn))?;
        stored.map(|bytes| Ok(TxnRecord::decode(&bytes)?)).transpose()
    }

    /// How many of these ascending keys lie before the first version or intent at or above the first key. They have
    /// no value at any timestamp.
    pub fn count_vacant(&self, keys: &[Key]) -> Result<usize> {
        let (Some(first), Some(last)) = (keys.first(), keys.last()) else { return Ok(0) };
        let (lower, upper) = mvcc_span(&Span::new(first.clone(), last.next()));
        let mut walk = Walk::new(self.snapshot.cursor(Space::Mvcc, CursorOptions::within(lower, upper))?);
        if !walk.cursor().seek_to_first()? {
            return Ok(keys.len());
        }
        walk.enter()?;
        let found = walk.key()?;
        Ok(keys.partition_point(|key| *key < found))
    }

    /// Whether the span has no versions and no intents.
    pub fn is_vacant(&self, span: &Span) -> Result<bool> {
        let (lower, upper) = mvcc_span(span);
        let mut cursor = self.snapshot.cursor(Space::Mvcc, CursorOptions::within(lower, upper))?;
        Ok(!cursor.seek_to_first()?)
    }
}

/// The head of the key at whose first entry the walk is, unless that key has none.
pub(super) fn head_at(walk: &mut Walk, mut in_key: bool) -> Result<Head> {
    let mut head = Head::default();
    if in_key && walk.suffix()? == Suffix::Intent {
        head.intent = Some(walk.intent()?);
        in_key = walk.next_in_key()?;
    }
    if in_key {
        head.newest = Some(version_meta(walk)?);
        head.newest_bytes = Some(walk.entry_bytes());
    }
    Ok(head)
}

/// The version at the cursor.
fn version_meta(walk: &Walk) -> Result<VersionMeta> {
    match walk.suffix()? {
        Suffix::Version(ts) => Ok(VersionMeta { ts, txn: decode_version(walk.value())?.0 }),
        Suffix::Intent => Err(Error::Corrupt("a key has two intents".into())),
    }
}

/// The parameters of a validation.
struct Look<'a> {
    after: Timestamp,
    upto: Timestamp,
    own: Option<TxnId>,
    decided: Option<&'a Decided>,
}

impl Look<'_> {
    /// Checks the key at whose first entry the cursor is.
    fn at_key(
        &self,
        walk: &mut Walk,
        intents: &mut Vec<(Key, Intent)>,
    ) -> Result<Option<ValidationConflict>> {
        if walk.suffix()? == Suffix::Intent {
            let (intent, _) = walk.intent_ref()?;
            if self.own != Some(intent.txn.id) && intent.prepare_ts <= self.upto {
                match self.decided.and_then(|decided| decided.version_of(intent)) {
                    None => intents.push((walk.key()?, super::blocker(walk.intent()?))),
                    Some(Some(ts)) if self.after < ts && ts <= self.upto => {
                        let meta = VersionMeta { ts, txn: intent.txn.id };
                        return Ok(Some(ValidationConflict::Version { key: walk.key()?, meta }));
                    }
                    Some(_) => {}
                }
            }
            if !walk.next_in_key()? {
                return Ok(None);
            }
        }
        let mut found = walk.skip_to(self.upto)?;
        while found {
            let meta = version_meta(walk)?;
            if meta.ts <= self.after {
                break;
            }
            if self.own != Some(meta.txn) {
                return Ok(Some(ValidationConflict::Version { key: walk.key()?, meta }));
            }
            found = walk.next_in_key()?;
        }
        Ok(None)
    }
}

/// The cursor for point reads, created when it is first needed.
fn walk<'a>(point: &'a mut Option<Walk>, snapshot: &Arc<dyn Snapshot>) -> Result<&'a mut Walk> {
    Ok(match point {
        Some(walk) => walk,
        None => point.insert(Walk::new(snapshot.cursor(Space::Mvcc, CursorOptions::point())?)),
    })
}
