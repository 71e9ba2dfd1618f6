//! [`ServedSpan`]: the keys that an incarnation serves, and those that are being split off or frozen.

use std::sync::Arc;

use base::{Key, Span};
use proto::{KvError, Merge, RangeDescriptor, SpanSet};

use crate::in_flight::Command;
use crate::planted::{self, Bug};
use crate::read::Extent;

/// The error for keys outside the range names at most this many ranges that were split off.
const NEIGHBOURS_MAX: usize = 64;

/// The keys that an incarnation serves.
pub(crate) struct ServedSpan {
    /// As applied.
    pub descriptor: Arc<RangeDescriptor>,
    /// M1: while the range is frozen for a merge, it serves no key.
    pub frozen: Option<Box<Merge>>,
    /// The last evaluated split or freeze: the keys that it takes away, and the command. It has no meaning once the fate
    /// of the command is known.
    splitting: Option<(SpanSet, Arc<Command>)>,
    /// Ranges that were split off in this incarnation, the newest last.
    neighbours: Vec<RangeDescriptor>,
}

impl ServedSpan {
    pub(crate) fn new(descriptor: RangeDescriptor) -> ServedSpan {
        ServedSpan { descriptor: Arc::new(descriptor), frozen: None, splitting: None, neighbours: Vec::new() }
    }

    pub(crate) fn covers<'a>(
        &self,
        keys: impl IntoIterator<Item = &'a Key>,
        spans: impl IntoIterator<Item = &'a Span>,
    ) -> bool {
        let group = &self.descriptor;
        let serves = self.frozen.is_none() || planted::on(Bug::ServeWhileFrozen);
        let is_between =
            |key: &Key| planted::on(Bug::GroupServesItsHull) && group.hull().contains(key.as_bytes());
        keys.into_iter().all(|key| serves && (group.has_key(key) || is_between(key)))
            && spans.into_iter().all(|part| part.is_empty() || (serves && group.has_span(part)))
    }

    /// The range with this key, if that is served.
    pub(crate) fn range_at(&self, key: &Key) -> Result<RangeDescriptor, KvError> {
        self.descriptor.range_at(key).filter(|_| self.covers([key], [])).ok_or_else(|| self.changed())
    }

    /// The error for requests with keys that are not served.
    pub(crate) fn changed(&self) -> KvError {
        if self.frozen.is_some() {
            let why = "it is being merged with its neighbour".to_owned();
            return KvError::Unavailable { range: self.descriptor.id, why };
        }
        let mut newer = vec![RangeDescriptor::clone(&self.descriptor)];
        newer.extend(self.neighbours.iter().cloned());
        KvError::RangeChanged { newer }
    }

    /// The split in progress that moves some of these keys.
    pub(crate) fn being_split_off(&self, extent: Extent<'_>) -> Option<Arc<Command>> {
        let (going, command) = self.splitting.as_ref()?;
        let moves = match extent {
            Extent::Keys(keys) => keys.iter().any(|key| going.contains(key.as_bytes())),
            Extent::Spans(spans) => {
                spans.iter().any(|span| !span.is_empty() && !going.overlapping(span).is_empty())
            }
        };
        (moves && !command.is_settled()).then(|| command.clone())
    }

    /// A split or a freeze is evaluated: these keys are not read until its fate is known.
    pub(crate) fn begin_split(&mut self, going: SpanSet, command: &Arc<Command>) {
        self.splitting = Some((going, command.clone()));
    }

    /// A split was applied.
    pub(crate) fn cut(&mut self, left: RangeDescriptor, right: RangeDescriptor) {
        self.descriptor = Arc::new(left);
        if self.neighbours.len() >= NEIGHBOURS_MAX {
            self.neighbours.remove(0);
        }
        self.neighbours.push(right);
    }

    /// A merge was applied.
    pub(crate) fn extend(&mut self, merged: RangeDescriptor) {
        self.neighbours.retain(|neighbour| !merged.supersedes(neighbour));
        self.descriptor = Arc::new(merged);
    }
}
