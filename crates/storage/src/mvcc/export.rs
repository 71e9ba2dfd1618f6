//! One step of an export: the versions in `(after, upto]` of all keys in a span, or of listed keys.
//!
//! ```text
//!                     upto 8          after 3
//!                        │               │
//!   key a    @9 "x"      │ @7 ✕   @5 "y" │ @2 "w"      a@7, a@5
//!   key b    [intent @1] │               │             blocks: it may have committed at 4 (B2)
//! ```
//!
//! Both ways treat a key with the same code. So they agree if the list has each key with a version above `after` or
//! with an intent (B4).

use base::{Key, Timestamp, TxnId};
use bytes::Bytes;
use proto::{ExportPosition, ExportRequest, ExportResponse, ExportedVersion, Intent};

use super::decided::{Decided, IntentView, view_intent};
use super::version::decode_version;
use super::walk::Walk;
use super::{ReadAt, ReadError, Reader};
use crate::engine::{CursorOptions, Space};
use crate::error::{Error, Result};
use crate::keys::{Suffix, mvcc_span};

/// What one step of an export has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportStep {
    /// The versions, and where the next step begins.
    pub page: ExportResponse,
    /// The size of the versions.
    pub bytes: u64,
    /// The number of keys that it has looked at.
    pub examined: u64,
}

impl Reader {
    /// Looks at each key of the request, until it has passed `keys_max` keys and versions. A large value counts as
    /// several.
    ///
    /// # Errors
    /// `Intents`, without their values, if some of these keys have undecided intents at or below `upto`.
    pub fn export_span(&self, request: &ExportRequest, keys_max: usize) -> Result<ExportStep, ReadError> {
        let mut exporter = Exporter::new(request, self.decided(), keys_max);
        if request.is_done() {
            return exporter.finish(None);
        }
        let (lower, upper) = mvcc_span(&request.span());
        let options = CursorOptions { bypass_cache: true, ..CursorOptions::within(lower, upper) };
        let mut walk = Walk::new(self.snapshot().cursor(Space::Mvcc, options)?);
        let mut more = walk.cursor().seek_to_first()?;
        while more {
            walk.enter()?;
            if let Some(next) = exporter.visit(&mut walk)? {
                return exporter.finish(Some(next));
            }
            more = walk.skip_key()?;
        }
        exporter.finish(None)
    }

    /// [`Reader::export_span`] that looks only at these ascending keys of the request.
    ///
    /// # Errors
    /// As [`Reader::export_span`].
    pub fn export_keys(
        &self,
        request: &ExportRequest,
        keys: &[Key],
        keys_max: usize,
    ) -> Result<ExportStep, ReadError> {
        let mut exporter = Exporter::new(request, self.decided(), keys_max);
        let mut walk = Walk::new(self.snapshot().cursor(Space::Mvcc, CursorOptions::point())?);
        for key in keys {
            if walk.seek_key(key.as_bytes())?
                && let Some(next) = exporter.visit(&mut walk)?
            {
                return exporter.finish(Some(next));
            }
        }
        exporter.finish(None)
    }
}

/// A step in progress.
struct Exporter<'a> {
    request: &'a ExportRequest,
    decided: Option<&'a Decided>,
    /// How many more keys and versions it may pass.
    budget: usize,
    versions: Vec<ExportedVersion>,
    bytes: u64,
    examined: u64,
    intents: Vec<(Key, Intent)>,
}

impl<'a> Exporter<'a> {
    fn new(request: &'a ExportRequest, decided: Option<&'a Decided>, budget: usize) -> Exporter<'a> {
        Exporter {
            request,
            decided,
            budget,
            versions: Vec::new(),
            bytes: 0,
            examined: 0,
            intents: Vec::new(),
        }
    }

    /// Handles the key at whose first entry the cursor is. If the step is over, returns where the next one begins.
    fn visit(&mut self, walk: &mut Walk) -> Result<Option<ExportPosition>> {
        let from = &self.request.from;
        let is_continued = self.examined == 0 && walk.key()? == from.key;
        let upto = if is_continued { self.request.upto.min(from.below.prev()) } else { self.request.upto };
        self.examined += 1;
        self.budget = self.budget.saturating_sub(walk.weight());
        Ok(match self.take_versions(walk, upto)? {
            Some(below) => Some(ExportPosition { key: walk.key()?, below }),
            None if self.is_full() => Some(ExportPosition::start_of(walk.key()?.next())),
            None => None,
        })
    }

    /// Takes the wanted versions of the current key, at least one. If some are left, returns the timestamp of the last one
    /// that was taken.
    fn take_versions(&mut self, walk: &mut Walk, upto: Timestamp) -> Result<Option<Timestamp>> {
        let &ExportRequest { after, all_versions, .. } = self.request;
        let mut taken = None;
        if walk.suffix()? == Suffix::Intent {
            let key = walk.key()?;
            let (intent, value) = walk.intent_ref()?;
            match view_intent(self.decided, intent, &ReadAt::exactly(upto)) {
                IntentView::Blocks => {
                    self.intents.push((key, intent.clone()));
                    return Ok(None);
                }
                IntentView::Version(commit_ts) if commit_ts > after => {
                    self.push(key, commit_ts, intent.txn.id, value);
                    taken = Some(commit_ts);
                }
                IntentView::Version(_) | IntentView::Uncertain(_) | IntentView::Nothing => {}
            }
            if !walk.next_in_key()? {
                return Ok(None);
            }
        }
        let mut more = walk.skip_to(upto)?;
        while more && (all_versions || taken.is_none()) {
            let Suffix::Version(commit_ts) = walk.suffix()? else {
                return Err(Error::Corrupt("a key has two intents".into()));
            };
            if commit_ts <= after {
                break;
            }
            if taken.is_some() {
                if self.is_full() {
                    return Ok(taken);
                }
                self.budget = self.budget.saturating_sub(walk.weight());
            }
            let (txn, value) = decode_version(walk.value())?;
            self.push(walk.key()?, commit_ts, txn, value);
            taken = Some(commit_ts);
            more = all_versions && walk.next_in_key()?;
        }
        Ok(None)
    }

    fn push(&mut self, key: Key, commit_ts: Timestamp, txn: TxnId, value: Option<&[u8]>) {
        let version = ExportedVersion { key, commit_ts, txn, value: value.map(Bytes::copy_from_slice) };
        self.bytes += version.bytes();
        self.versions.push(version);
    }

    fn is_full(&self) -> bool {
        self.budget == 0 || self.bytes >= self.request.bytes_max
    }

    /// `next` is `None` at the end of the request.
    fn finish(self, next: Option<ExportPosition>) -> Result<ExportStep, ReadError> {
        let Exporter { request, versions, bytes, examined, intents, .. } = self;
        if !intents.is_empty() {
            return Err(ReadError::Intents(intents));
        }
        let next = next.unwrap_or_else(|| ExportPosition::start_of(request.end.clone()));
        Ok(ExportStep { page: ExportResponse { versions, next }, bytes, examined })
    }
}
