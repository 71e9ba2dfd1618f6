//! Coarse increments. Each replaces the many small ones of some minutes, so that paths stay short.
//!
//! ```text
//!   full ─ i ─ i ─ i ─┬─ i ─ i ─ i ─┬─ i ─ i ─ …
//!      └──── coarse ──┴─── coarse ──┘
//! ```
//! A coarse increment is an ordinary one, without history. It never passes over the end of a full backup.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::Excluded;
use std::time::Duration;

use base::{Span, Timestamp};

use crate::collection::Collection;
use crate::error::{Error, Result};
use crate::manifest::{Manifest, Piece, Totals};
use crate::merge::Contents;
use crate::names::LayerName;
use crate::path::Listing;

/// A coarse increment lists so many events.
const EVENTS_MAX: usize = 10_000;

impl LayerName {
    /// Whether it is the last increment that starts in its period. Periods begin at the multiples of their length.
    pub fn ends_period(&self, period: Duration) -> bool {
        let number = |at: Timestamp| u128::from(at.wall) / period.as_nanos().max(1);
        self.start.is_some_and(|start| number(start) != number(self.end))
    }
}

impl Listing {
    /// The increments up to `last` that should become coarse ones: those of each period that has ended, since the
    /// nearest full backup. `running` has the ends of the full backups that are still being written.
    pub fn groups_to_merge(
        &self,
        last: &LayerName,
        period: Duration,
        running: &[Timestamp],
    ) -> Vec<Vec<LayerName>> {
        let mut path = self.walk_back(last, None);
        path.retain(|layer| !layer.is_full());
        path.reverse();
        let ends_group = |layer: &&LayerName| layer.ends_period(period) || running.contains(&layer.end);
        let groups = path.split_inclusive(ends_group);
        let groups = groups.filter(|group| group.len() > 1 && group.last().is_some_and(ends_group));
        groups.map(|group| group.iter().copied().cloned().collect()).collect()
    }

    /// The increments of a chain that lie within a longer one which ends by `horizon`, the oldest first. No other layer
    /// needs them.
    fn replaced(&self, chain: &str, horizon: Timestamp) -> BTreeSet<&LayerName> {
        let layers: Vec<&LayerName> = self.layers.iter().filter(|layer| layer.chain == chain).collect();
        // For each start: the last end. The increments after a full backup must always stay.
        let mut reaches: BTreeMap<Timestamp, Timestamp> = BTreeMap::new();
        for layer in &layers {
            let (start, end) = layer.start.map_or((layer.end, Timestamp::MAX), |start| (start, layer.end));
            reaches.entry(start).and_modify(|last| *last = end.max(*last)).or_insert(end);
        }
        let mut replaced = BTreeSet::new();
        for outer in layers.iter().filter(|layer| layer.end <= horizon) {
            let Some(start) = outer.start else { continue };
            if reaches.range((Excluded(start), Excluded(outer.end))).any(|(_, end)| *end > outer.end) {
                continue;
            }
            let from = layers.partition_point(|layer| layer.end <= start);
            let ending_within = layers[from..].iter().copied().take_while(|layer| layer.end <= outer.end);
            let is_shorter = |layer: &LayerName| (layer.start, layer.end) != (outer.start, outer.end);
            replaced.extend(ending_within.filter(|layer| layer.start >= outer.start && is_shorter(layer)));
        }
        replaced
    }
}

impl Collection {
    /// Writes one increment with the changes of several, of which each starts at the end of the one before it.
    /// Each attempt names its own files.
    ///
    /// # Errors
    /// If a file is missing or damaged, or the store fails.
    pub async fn merge_increments(&self, names: Vec<LayerName>) -> Result<()> {
        let path = self.layers(names).await?;
        let (Some(first), Some(last)) = (path.first(), path.last()) else { return Ok(()) };
        let name = LayerName {
            start: first.manifest.name.start,
            tag: self.env.rng().next_u64(),
            ..last.manifest.name.clone()
        };
        let all = Span::all();
        let writer = |prefix: &str| self.writer(&name, prefix.to_owned(), first.key.clone());
        let descriptors = self.merge(&path, Contents::Catalog, &all, name.end).await?;
        let catalog = descriptors.write(writer("catalog")).await?;
        let files = self.merge(&path, Contents::Data, &all, name.end).await?.write(writer("data")).await?;
        let mut manifest = Manifest {
            name,
            has_history: false,
            catalog,
            pieces: vec![Piece { span: all, files }],
            fresh: Vec::new(),
            totals: Totals::default(),
            events: Vec::new(),
            ..first.manifest.clone()
        };
        for small in path.iter().map(|layer| &layer.manifest) {
            manifest.cluster_version = manifest.cluster_version.max(small.cluster_version);
            manifest.fresh.extend_from_slice(&small.fresh);
            manifest.totals += small.totals;
            manifest.events.extend_from_slice(&small.events);
        }
        manifest.fresh.sort();
        manifest.fresh.dedup();
        // Changes of objects stay, and then the largest transactions.
        manifest.events.sort_by_key(|event| {
            event.rows.map(|(written, deleted)| std::cmp::Reverse(written.saturating_add(deleted)))
        });
        manifest.events.truncate(EVENTS_MAX);
        // `LATEST` stays: it names a later layer.
        let stored = manifest.encode(first.key.as_ref());
        self.store.put(&manifest.name.manifest(), stored).await.map_err(Error::Store)
    }

    /// Deletes the increments of a chain that a coarse one which ends by `horizon` has replaced. Returns their number.
    ///
    /// # Errors
    /// If the store fails. What is left is whole.
    pub async fn delete_replaced(&self, listing: &Listing, chain: &str, horizon: Timestamp) -> Result<usize> {
        let mut replaced: Vec<&LayerName> = listing.replaced(chain, horizon).into_iter().collect();
        // The latest start first, so that each increment that is left still has its predecessor.
        replaced.sort_by_key(|layer| std::cmp::Reverse(layer.start));
        for layer in &replaced {
            self.store.delete(&layer.manifest()).await?;
            self.discard(layer, None).await?;
        }
        Ok(replaced.len())
    }
}
