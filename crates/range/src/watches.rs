//! Watches: which keys of a long read have changed. With one, the validation of millions of rows is a small step (A1).
//!
//! ```text
//!   watch   register ──► wait for commands in flight ──► snapshot ──► walk the spans in slices, without latches
//!   write                register as in flight ──► evaluate ──► note its keys in the watches ──► proposed ──► applied
//! ```
//!
//! A write is in flight or applied when a watch is registered, and then the walk sees it. Or it notes its keys. So a
//! complete watch lists each key of its spans on which another transaction has an undecided intent, or a version above
//! `since` (A7). A validation does all that it does otherwise, and looks at these keys only.
//!
//! After each slice the walk skips the keys that the range knows to be unchanged: all, if nobody has written to it.
//!
//! A watch is in memory. Without it, the next validation walks the spans again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::{Key, Span, Timestamp, TxnId};
use parking_lot::Mutex;
use proto::{KvError, RangeDescriptor, SpanSet};
use storage::Reader;
use storage::mvcc::ValidationConflict;
use tokio::time::Instant;

use crate::changed_keys::KeyList;
use crate::in_flight::Footprint;
use crate::leaseholder::Core;
use crate::planted::{self, Bug};
use crate::read::{Extent, ReadSpec};

/// Watches that a range keeps for later requests. Each write is compared with all of them.
const KEPT_MAX: usize = 16;
/// A commit validates again within seconds, unless the walks in other ranges take longer.
const KEPT_FOR: Duration = Duration::from_secs(120);

/// Reads whose validation takes more than one step.
#[derive(Clone)]
pub(crate) struct LongRead {
    pub txn: TxnId,
    pub spans: Vec<Span>,
    /// The timestamp of the reads.
    pub since: Timestamp,
    /// A version of another transaction at or below this is a conflict.
    pub upto: Timestamp,
}

/// The result of a walk.
pub(crate) enum Watched {
    /// The watch is kept at least as long as this.
    Yes(#[expect(dead_code, reason = "it is only held")] Arc<Watch>),
    /// Too many keys have changed. This is the first of them, as an error.
    No(KvError),
}

/// The watches of an incarnation.
#[derive(Default)]
pub(crate) struct Watches {
    /// Writes look at this before they take the mutex.
    any: AtomicBool,
    /// Oldest first.
    all: Mutex<Vec<Arc<Watch>>>,
}

/// The changes in the spans that one transaction has read.
pub(crate) struct Watch {
    txn: TxnId,
    since: Timestamp,
    spans: SpanSet,
    /// After a split and a merge, another incarnation may have written some of the keys.
    descriptor: Arc<RangeDescriptor>,
    expires: Instant,
    is_complete: AtomicBool,
    changed_max: usize,
    /// The ends of spans by their starts. `None` once they were too many.
    changed: Mutex<Option<BTreeMap<Key, Key>>>,
}

impl Watch {
    /// Returns whether the watch is still of use.
    fn note(&self, span: &Span) -> bool {
        let mut changed = self.changed.lock();
        if let Some(spans) = &mut *changed {
            let end = spans.entry(span.start.clone()).or_default();
            *end = span.end.clone().max(end.clone());
        }
        changed.take_if(|spans| spans.len() > self.changed_max);
        changed.is_some()
    }
}

impl Watches {
    /// A command of `writer` is about to be proposed. Call it while the command is in flight and has its latches.
    pub(crate) fn note(&self, writer: Option<TxnId>, footprint: &Footprint) {
        if !self.any.load(Ordering::SeqCst) || planted::on(Bug::WatchMissesWrites) {
            return;
        }
        let (mut all, now) = (self.all.lock(), Instant::now());
        all.retain(|watch| {
            let keys = footprint
                .keys
                .iter()
                .filter(|key| watch.spans.contains(key.as_bytes()))
                .cloned()
                .map(Span::point);
            let spans = footprint.spans.iter().filter(|span| !watch.spans.overlapping(span).is_empty());
            let is_needed = now < watch.expires || Arc::strong_count(watch) > 1;
            is_needed
                && (Some(watch.txn) == writer || keys.chain(spans.cloned()).all(|span| watch.note(&span)))
        });
        self.any.store(!all.is_empty(), Ordering::SeqCst);
    }

    fn register(&self, watch: Arc<Watch>) {
        let mut all = self.all.lock();
        let mut surplus = (all.len() + 1).saturating_sub(KEPT_MAX);
        all.retain(|old| {
            let goes = surplus > 0 && Arc::strong_count(old) == 1;
            surplus -= usize::from(goes);
            !goes
        });
        all.push(watch);
        self.any.store(true, Ordering::SeqCst);
    }
}

impl Core {
    /// The parts of these spans that other transactions may have written after `since`; `None` if there is no watch.
    /// Call it after the wait for commands in flight, or with latches on the spans.
    pub(crate) fn changed_parts(&self, txn: TxnId, since: Timestamp, spans: &[Span]) -> Option<Vec<Span>> {
        if !self.watches.any.load(Ordering::SeqCst) {
            return None;
        }
        let descriptor = self.served_span.read().descriptor.clone();
        let fits = |watch: &&Arc<Watch>| {
            watch.txn == txn
                && watch.since <= since
                && watch.is_complete.load(Ordering::SeqCst)
                && Arc::ptr_eq(&watch.descriptor, &descriptor)
        };
        let (mut left, mut parts, mut is_watched) = (spans.to_vec(), Vec::new(), false);
        for watch in self.watches.all.lock().iter().rev().filter(fits) {
            let Some(changed) = &*watch.changed.lock() else { continue };
            let covered = SpanSet::new(left.extract_if(.., |span| watch.spans.covers(span)).collect());
            for (start, end) in changed {
                let span = Span::new(start.clone(), end.clone());
                parts.extend(covered.overlapping(&span).iter().filter_map(|read| read.intersect(&span)));
            }
            is_watched = true;
        }
        left.append(&mut parts);
        is_watched.then_some(left)
    }

    /// Begins a watch. It yields between its slices.
    ///
    /// # Errors
    /// `Conflict`, if it finds one on the way.
    pub(crate) async fn watch(&self, read: LongRead) -> Result<Watched, KvError> {
        let LongRead { txn, spans, since, upto } = read;
        let keys_max = self.settings.admission.slice_keys();
        let watch = Arc::new(Watch {
            txn,
            since,
            spans: SpanSet::new(spans),
            descriptor: self.served_span.read().descriptor.clone(),
            expires: Instant::now() + KEPT_FOR,
            is_complete: AtomicBool::new(false),
            changed_max: keys_max,
            changed: Mutex::new(Some(BTreeMap::new())),
        });
        self.watches.register(watch.clone());
        let extent = Extent::Spans(watch.spans.spans());
        let spec =
            ReadSpec { extent, read_ts: since, limit: Timestamp::MAX, owner: Some(txn), oldest_ts: since };
        let mut reader = self.reader(self.read_view(&spec).await?);
        let mut first = None;
        for span in watch.spans.spans() {
            let mut left = Some(span.clone());
            while let Some(part) = left.take().filter(|part| !part.is_empty()) {
                let (met, rest) = reader
                    .conflict_in_part(&part, since, Timestamp::MAX, Some(txn), 1, keys_max)
                    .map_err(|e| e.into_kv(self.id))?;
                let (key, error) = match met {
                    Some(ValidationConflict::Version { key, meta }) => {
                        let conflict = KvError::Conflict { key: key.clone(), at: meta.ts };
                        if meta.ts <= upto {
                            return Err(conflict);
                        }
                        (key, conflict)
                    }
                    Some(ValidationConflict::Intents(intents)) => {
                        (intents[0].0.clone(), KvError::Intents(intents))
                    }
                    None => {
                        left = rest.map(|rest| self.without_unchanged(&reader, rest, since)).transpose()?;
                        admission::yield_point().await;
                        continue;
                    }
                };
                left = Some(Span::new(key.next(), part.end));
                let error = first.take().unwrap_or(error);
                if !watch.note(&Span::point(key)) {
                    return Ok(Watched::No(error));
                }
                first = Some(error);
                admission::yield_point().await;
            }
        }
        base::sometimes!("a long read was watched");
        watch.is_complete.store(true, Ordering::SeqCst);
        Ok(Watched::Yes(watch))
    }

    /// The span from its first key on that may have an intent, or a version above `since` (B4).
    fn without_unchanged(&self, reader: &Reader, span: Span, since: Timestamp) -> Result<Span, KvError> {
        if span.is_empty() {
            return Ok(span);
        }
        let listed = self.changed_keys.candidates(reader, span.clone(), since, 1);
        Ok(match listed.map_err(|e| e.into_kv(self.id))? {
            Some(KeyList { keys, end }) => Span::new(keys.into_iter().next().unwrap_or(end), span.end),
            None => span,
        })
    }
}
