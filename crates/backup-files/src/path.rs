//! [`Listing`]: the layers of a collection by their names, and the paths from a full backup to a moment.
//!
//! An increment follows any layer of its chain that ends at its start. Two jobs may extend one layer at the same time.
//! Both increments are then right, and a path takes the one that leads to its moment.

use std::collections::BTreeMap;

use base::Timestamp;

use crate::names::{LayerName, Moment};

/// How many segments an error lists.
const SHOWN_MAX: usize = 4;

/// The layers of a collection.
#[derive(Default)]
pub struct Listing {
    /// By chain and end. Of two with one end, a full backup comes first.
    pub(crate) layers: Vec<LayerName>,
    /// The full backups before which retention has begun to delete, and has not finished.
    pub(crate) expiring_before: Vec<LayerName>,
    /// Files among the manifests that have no name of a manifest.
    pub(crate) strays: Vec<String>,
}

/// A full backup, and the increments that follow it up to the next one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    /// The full backup.
    pub full: LayerName,
    /// The number of increments.
    pub increments: u64,
    /// The layer that ends last.
    pub last: LayerName,
}

impl Listing {
    pub(crate) fn new(names: impl Iterator<Item = String>) -> Listing {
        let mut listing = Listing::default();
        for name in names {
            if let Some(layer) = LayerName::of_manifest(&name) {
                listing.layers.push(layer);
            } else if let Some(kept) = LayerName::of_expiry_mark(&name) {
                listing.expiring_before.push(kept);
            } else {
                listing.strays.push(name);
            }
        }
        listing.layers.sort();
        listing
    }

    /// All layers, by chain and end.
    pub fn layers(&self) -> &[LayerName] {
        &self.layers
    }

    /// The layer that ends last. Of two, a full backup.
    pub fn latest(&self) -> Option<&LayerName> {
        self.layers.iter().max_by_key(|layer| (layer.end, layer.is_full()))
    }

    /// The layers of a chain that end at a timestamp.
    pub(crate) fn ending_at(&self, chain: &str, end: Timestamp) -> &[LayerName] {
        let from = self.layers.partition_point(|layer| (&*layer.chain, layer.end) < (chain, end));
        let count =
            self.layers[from..].iter().take_while(|layer| layer.chain == chain && layer.end == end).count();
        &self.layers[from..from + count]
    }

    /// The layers that contain a moment, the best first: those of later chains, and then full backups.
    pub(crate) fn containing(&self, at: Timestamp) -> Vec<&LayerName> {
        let contains = |layer: &&LayerName| {
            layer.end == at || layer.start.is_some_and(|start| start < at && at < layer.end)
        };
        let mut layers: Vec<&LayerName> = self.layers.iter().filter(contains).collect();
        layers.sort_by(|a, b| b.chain.cmp(&a.chain));
        layers
    }

    /// A full backup and its increments up to `last`. It begins at `from`, or at the nearest full backup.
    /// The error is the layer before which there is a gap.
    pub(crate) fn path_to<'a>(
        &'a self,
        last: &'a LayerName,
        from: Option<&'a LayerName>,
    ) -> Result<Vec<LayerName>, &'a LayerName> {
        let path = self.walk_back(last, from);
        match path.last() {
            Some(&first) if !first.is_full() => Err(first),
            _ => Ok(path.into_iter().rev().cloned().collect()),
        }
    }

    /// `last` and the layers before it, as far as a full backup or a gap. Of two increments it takes the longer one.
    pub(crate) fn walk_back<'a>(
        &'a self,
        last: &'a LayerName,
        from: Option<&'a LayerName>,
    ) -> Vec<&'a LayerName> {
        let (mut path, mut layer) = (vec![last], last);
        while let Some(start) = layer.start {
            let mut before = self.ending_at(&layer.chain, start).iter();
            let next = match from {
                Some(from) if from.end == start => Some(from),
                Some(_) => before.find(|layer| !layer.is_full()),
                None => before.next(),
            };
            let Some(next) = next else { break };
            layer = next;
            path.push(layer);
        }
        path
    }

    /// The fewest increments that lead to the end of `last`, of which the first starts at or before `position`.
    /// `None` if there is a gap.
    pub fn increments_after(&self, last: &LayerName, position: Timestamp) -> Option<Vec<LayerName>> {
        let (mut path, mut end) = (Vec::new(), last.end);
        while end > position {
            let mut increments = self.ending_at(&last.chain, end).iter().filter(|layer| !layer.is_full());
            let shortest = increments.clone().rfind(|layer| layer.start <= Some(position));
            let layer = shortest.or_else(|| increments.next())?;
            end = layer.start?;
            path.push(layer.clone());
        }
        path.reverse();
        Some(path)
    }

    /// The last moment on the path to `last` that can still be restored when its small increments have been deleted: the
    /// end of a coarse increment, or of the full backup. `None` if no path leads to `last`.
    pub fn lasting_end(&self, last: &LayerName) -> Option<Timestamp> {
        let last = self.ending_at(&last.chain, last.end).first()?;
        let path = self.path_to(last, None).ok()?;
        path.iter().rfind(|layer| layer.is_full() || self.has_shorter(layer)).map(|layer| layer.end)
    }

    fn has_shorter(&self, layer: &LayerName) -> bool {
        self.ending_at(&layer.chain, layer.end).iter().any(|other| other.start > layer.start)
    }

    /// Whether a longer increment has taken the place of this one.
    pub(crate) fn has_longer(&self, layer: &LayerName) -> bool {
        let mut others = self.ending_at(&layer.chain, layer.end).iter();
        others.any(|other| !other.is_full() && other.start < layer.start)
    }

    /// Each full backup with its increments, the oldest first.
    pub fn segments(&self) -> Vec<Segment> {
        let mut segments: Vec<Segment> = Vec::new();
        // For each end: the segment that goes on there, and its increments so far.
        let mut ends: BTreeMap<(&str, Timestamp), (usize, u64)> = BTreeMap::new();
        for layer in &self.layers {
            let (index, increments) = match layer.start {
                None => {
                    segments.push(Segment { full: layer.clone(), increments: 0, last: layer.clone() });
                    (segments.len() - 1, 0)
                }
                Some(start) => match ends.get(&(&*layer.chain, start)) {
                    Some((index, increments)) => (*index, increments + 1),
                    None => continue,
                },
            };
            (segments[index].increments, segments[index].last) = (increments, layer.clone());
            ends.entry((&layer.chain, layer.end)).or_insert((index, increments));
        }
        segments.sort_by_key(|segment| segment.full.end);
        segments
    }

    /// The stretches of time that chains cover without a gap, the oldest first.
    pub fn windows(&self) -> Vec<(Timestamp, Timestamp)> {
        let mut windows: Vec<(Timestamp, Timestamp)> = Vec::new();
        for Segment { full, last, .. } in self.segments() {
            match windows.last_mut() {
                Some((_, end)) if full.end <= *end => *end = last.end.max(*end),
                _ => windows.push((full.end, last.end)),
            }
        }
        windows
    }

    /// The last of them, for people.
    pub(crate) fn covered(&self) -> String {
        let windows = self.windows();
        let show = |(from, to): &(Timestamp, Timestamp)| match from == to {
            true => Moment(*from).to_string(),
            false => format!("{} to {}", Moment(*from), Moment(*to)),
        };
        let skipped = windows.len().saturating_sub(SHOWN_MAX);
        let shown: Vec<String> = windows[skipped..].iter().map(show).collect();
        match (shown.is_empty(), skipped) {
            (true, _) => "The collection has no full backup.".to_owned(),
            (_, 0) => format!("The backups cover {}.", shown.join(", and ")),
            _ => format!("The last backups cover {}.", shown.join(", and ")),
        }
    }
}
