//! [`ListedWrites`]: the announced writes that a holder may not have applied, in the order of their keys (FR3).

use std::collections::BTreeMap;

use base::{Key, Span};
use proto::replica_leases::AnnouncedWrite;
use smallvec::SmallVec;

use super::LeasedRead;

/// The writes that grants have listed.
#[derive(Default)]
pub(super) struct ListedWrites {
    /// By id: what each may write, and the number of the last grant that has listed it.
    writes: BTreeMap<u64, (Vec<Span>, u64)>,
    /// The ids of the writes of single keys.
    keys: BTreeMap<Key, SmallVec<u64, 1>>,
    /// All other spans, with the ids of their writes. There are few, because each stands for many keys.
    spans: Vec<(Span, u64)>,
}

impl ListedWrites {
    /// The grant with this number lists the write.
    pub fn list(&mut self, write: AnnouncedWrite, number: u64) {
        if let Some((_, last)) = self.writes.get_mut(&write.id) {
            *last = number;
            return;
        }
        for span in &write.spans {
            if span.is_point() {
                self.keys.entry(span.start.clone()).or_default().push(write.id);
            } else {
                self.spans.push((span.clone(), write.id));
            }
        }
        self.writes.insert(write.id, (write.spans, number));
    }

    /// Forgets the writes that only grants before this number have listed.
    pub fn unlist_before(&mut self, number: u64) {
        for (id, (spans, _)) in self.writes.extract_if(.., |_, (_, last)| *last < number) {
            for key in spans.iter().filter(|span| span.is_point()).map(|span| &span.start) {
                let Some(ids) = self.keys.get_mut(key) else { continue };
                ids.retain(|other| *other != id);
                if ids.is_empty() {
                    self.keys.remove(key);
                }
            }
        }
        self.spans.retain(|(_, id)| self.writes.contains_key(id));
    }

    /// The ids of the writes that overlap a read.
    pub fn overlapping<'a>(&'a self, read: &'a LeasedRead<'a>) -> impl Iterator<Item = u64> + 'a {
        let of_keys = read.keys.iter().filter_map(move |key| self.keys.get(key));
        let in_spans = read.spans().flat_map(move |span| self.keys.range::<Key, _>(&span.start..&span.end));
        let is_read = move |written: &Span| {
            read.keys.iter().any(|key| written.contains(key.as_bytes()))
                || read.spans().any(|span| span.overlaps(written))
        };
        let wide = self.spans.iter().filter(move |(span, _)| is_read(span)).map(|(_, id)| *id);
        of_keys.chain(in_spans.map(|(_, ids)| ids)).flat_map(|ids| ids.iter().copied()).chain(wide)
    }

    /// A measure of its memory.
    pub fn entries(&self) -> usize {
        self.writes.len() + self.keys.len() + self.spans.len()
    }
}
