//! [`LayerFinder`]: which layers a standby applies next (SB2).
//!
//! `LATEST` usually names the next one. But it is written after the manifest, and an older value can arrive late. So the
//! manifests are listed if it leads nowhere, and before a failover.

use std::collections::BTreeMap;
use std::time::Duration;

use backup_files::{Collection, Error as FileError, LayerName, Moment};
use base::Timestamp;
use jobs::Result;
use tokio::time::Instant;

use super::notes::{Primary, is_replaced};
use super::record::Following;
use super::refused;
use crate::error::{OrJobError as _, UNDEFINED_FILE, failed};
use crate::planted::{self, Bug};

/// The manifests are listed when `LATEST` has brought nothing for this long.
const LIST_AFTER: Duration = Duration::from_secs(5);
/// So many manifests are read to get from `LATEST` back to the position. Beyond that, a listing is quicker.
const STEPS_BACK_MAX: usize = 16;

const FULL_COPY: &str = "This standby needs a full copy: follow with a new cluster. \
     ALTER CLUSTER PROMOTE WITH force promotes it as it is.";

/// What one attempt of the job knows of the chain.
pub struct LayerFinder {
    /// Increments that end after the position, by their ends.
    known: Vec<LayerName>,
    /// When the store was last listed, or had something new.
    found_at: Instant,
    has_looked: bool,
    /// A failover applies what one listing has. Otherwise it might never catch up with a primary that still writes.
    lists_once: bool,
}

impl LayerFinder {
    pub fn new(lists_once: bool) -> LayerFinder {
        LayerFinder { known: Vec::new(), found_at: Instant::now(), has_looked: false, lists_once }
    }

    /// The next layers that end by `limit`. Empty if there are none yet.
    pub async fn next(
        &mut self,
        collection: &Collection,
        following: &Following,
        limit: Timestamp,
    ) -> Result<Vec<LayerName>> {
        let Some(position) = following.position else {
            let layers = self.list(collection, following, limit).await?;
            return Ok(layers.into_iter().rfind(LayerName::is_full).into_iter().collect());
        };
        self.known.retain(|layer| layer.end > position);
        if self.known.is_empty() && !(self.lists_once && self.has_looked) {
            self.look(collection, following, position, limit).await?;
        }
        let has_gap = !self.known.is_empty() && self.known.iter().all(|layer| layer.start > Some(position));
        if has_gap && planted::on(Bug::LayerAfterGap) {
            return Ok(self.known.last().cloned().into_iter().collect());
        }
        if has_gap {
            let message = format!("the increment after {} is missing", Moment(position));
            return Err(failed(UNDEFINED_FILE, message, FULL_COPY));
        }
        Ok(path(&self.known, position, limit, collection.limits.merge_runs))
    }

    async fn look(
        &mut self,
        collection: &Collection,
        following: &Following,
        position: Timestamp,
        limit: Timestamp,
    ) -> Result<()> {
        let walked = if self.lists_once { None } else { walk_back(collection, following, position).await? };
        self.known = match walked {
            Some(layers) if !layers.is_empty() => layers,
            Some(_) if self.found_at.elapsed() < LIST_AFTER => return Ok(()),
            _ => self.list(collection, following, limit).await?,
        };
        self.known.retain(|layer| !layer.is_full() && layer.end > position);
        if self.known.is_empty() && is_replaced(collection, following.owner).await? {
            return Err(refused("another standby has been promoted", "Follow that one with a new cluster."));
        }
        self.found_at = Instant::now();
        self.has_looked = true;
        Ok(())
    }

    /// The layers of the followed chain, by their ends. Fails if another chain has taken its place, so that a failover
    /// does not pass over that one's commits. A standby that only follows first applies what is left.
    async fn list(
        &self,
        collection: &Collection,
        following: &Following,
        limit: Timestamp,
    ) -> Result<Vec<LayerName>> {
        let listing = collection.list().await.or_job_error()?;
        let own: Vec<LayerName> =
            listing.layers().iter().filter(|layer| layer.chain == following.chain).cloned().collect();
        let end = own.last().map(|last| last.end);
        let passes_end = self.lists_once && Some(limit) > end;
        if !passes_end && following.position.is_some_and(|position| Some(position) < end) {
            return Ok(own);
        }
        let later: Vec<&LayerName> = first_layers(listing.layers())
            .filter(|first| first.chain > following.chain && Some(first.end) > end)
            .collect();
        for first in later {
            // A schedule that was dropped and created again has another owner.
            if let Some(owner) = first.owner()
                && (owner == following.owner || Primary::exists(collection, owner).await?)
            {
                return Err(refused("the primary has begun another chain of backups", FULL_COPY));
            }
        }
        Ok(own)
    }
}

/// The first layer of each chain in a listing.
pub fn first_layers(layers: &[LayerName]) -> impl Iterator<Item = &LayerName> {
    layers.chunk_by(|a, b| a.chain == b.chain).filter_map(<[LayerName]>::first)
}

/// The increments from the position to the one that `LATEST` names. `None` if they must be listed.
async fn walk_back(
    collection: &Collection,
    following: &Following,
    position: Timestamp,
) -> Result<Option<Vec<LayerName>>> {
    let mut layer = match collection.read_pointer().await {
        Ok(latest) if latest.chain == following.chain && latest.end > position && !latest.is_full() => latest,
        Ok(_) | Err(FileError::Missing(_) | FileError::Damaged { .. }) => return Ok(Some(Vec::new())),
        Err(error) => return Err(error).or_job_error(),
    };
    let mut later = Vec::new();
    while layer.start > Some(position) && !planted::on(Bug::LayerAfterGap) {
        let before = match collection.layer(&layer).await {
            Err(FileError::Missing(_)) => None,
            found => found.or_job_error()?.manifest.follows.into_iter().next(),
        };
        let Some(before) = before.filter(|it| !it.is_full() && later.len() < STEPS_BACK_MAX) else {
            return Ok(None);
        };
        later.push(std::mem::replace(&mut layer, before));
    }
    later.push(layer);
    later.reverse();
    Ok(Some(later))
}

/// The longest steps from the position on. The first one starts before the position if no layer starts there: the
/// primary has then taken the upload of the last applied layer for failed, or that layer was merged with others.
fn path(known: &[LayerName], position: Timestamp, limit: Timestamp, count_max: usize) -> Vec<LayerName> {
    let due = &known[..known.partition_point(|layer| layer.end <= limit)];
    let longest: BTreeMap<Option<Timestamp>, &LayerName> =
        due.iter().map(|layer| (layer.start, layer)).collect();
    let after = |end: Timestamp| longest.get(&Some(end)).copied();
    let first = after(position).or_else(|| due.iter().find(|layer| layer.start < Some(position)));
    std::iter::successors(first, |layer| after(layer.end)).take(count_max).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(known: &[(u64, u64)], position: u64, limit: u64) -> Vec<(u64, u64)> {
        let at = |wall: u64| Timestamp::new(wall, 0);
        let layer = |&(start, end): &(u64, u64)| LayerName::first(at(start), 1, 0).increment(at(end), 0);
        let known: Vec<LayerName> = known.iter().map(layer).collect();
        let found = path(&known, at(position), at(limit), 3);
        found.iter().map(|layer| (layer.start.unwrap().wall, layer.end.wall)).collect()
    }

    #[test]
    fn sb2_a_path_has_no_gap() {
        let known = [(1, 2), (2, 3), (3, 4), (1, 4), (4, 5), (6, 7)];
        assert_eq!(steps(&known, 1, 9), [(1, 4), (4, 5)]);
        assert_eq!(steps(&known, 1, 3), [(1, 2), (2, 3)]);
        assert_eq!(steps(&known[1..], 2, 9), [(2, 3), (3, 4), (4, 5)]);
        assert_eq!(steps(&known[3..], 2, 9), [(1, 4), (4, 5)]);
        assert_eq!(steps(&known[5..], 5, 9), []);
    }
}
