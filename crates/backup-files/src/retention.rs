//! Deletes what is no longer needed (B8).

use std::collections::BTreeSet;

use base::Timestamp;
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};

use crate::collection::{Collection, REQUESTS_AT_ONCE};
use crate::error::Result;
use crate::manifest::Manifest;
use crate::names::{DATA, LayerName, is_owned_by};

impl Collection {
    /// Deletes the layers of an owner's chains that no moment from `horizon` on needs, and what failed jobs of that time
    /// have left. Nothing is deleted while one of those layers is a full backup in `in_use`.
    /// A full backup that ends at a timestamp in `unchecked` does not replace the layers before it.
    /// Returns the number of deleted layers.
    ///
    /// # Errors
    /// If the store fails. What is left is whole.
    pub async fn expire(
        &self,
        owner: u64,
        horizon: Timestamp,
        unchecked: &[Timestamp],
        in_use: &[LayerName],
    ) -> Result<usize> {
        let listing = self.list().await?;
        let own = || listing.layers().iter().filter(|layer| layer.is_owned_by(owner));
        let fulls =
            own().filter(|layer| layer.is_full() && layer.end <= horizon && !unchecked.contains(&layer.end));
        let Some(kept) = fulls.max_by_key(|layer| layer.end) else { return Ok(0) };
        let expired: Vec<&LayerName> = own().filter(|layer| kept.outdates(layer)).collect();
        if expired.iter().any(|layer| in_use.contains(layer)) {
            return Ok(0);
        }
        let is_done = |full: &&LayerName| *full == kept || kept.outdates(full);
        let mut marks: BTreeSet<String> =
            listing.expiring_before.iter().filter(is_done).map(LayerName::expiry_mark).collect();
        if !expired.is_empty() {
            // Without it, a deletion that is interrupted would look like lost manifests.
            self.store.put(&kept.expiry_mark(), Bytes::new()).await?;
            marks.insert(kept.expiry_mark());
        }
        // One by one and the newest first, so that each increment that is left still has its predecessor.
        for layer in expired.iter().rev() {
            self.store.delete(&layer.manifest()).await?;
        }
        self.delete(marks.into_iter().collect()).await?;
        let kept_folder = kept.folder();
        let is_expired = |name: &String| {
            LayerName::of_data(name).is_some_and(|(chain, end, folder)| {
                is_owned_by(chain, owner) && end <= kept.end && folder != kept_folder
            })
        };
        let files = self.store.list(DATA).await?.into_iter().map(|entry| entry.name);
        self.delete(files.filter(is_expired).collect()).await?;
        Ok(expired.len())
    }

    /// Deletes the files in the folder of a layer that its manifest does not name. `None`: it never gets a manifest.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn discard(&self, layer: &LayerName, manifest: Option<&Manifest>) -> Result<()> {
        let folder = layer.folder();
        let files =
            manifest.into_iter().flat_map(|manifest| manifest.catalog.iter().chain(manifest.data_files()));
        let used: BTreeSet<String> = files.map(|file| format!("{folder}/{}", file.name)).collect();
        let stored = self.store.list(&folder).await?.into_iter().map(|entry| entry.name);
        self.delete(stored.filter(|name| !used.contains(name)).collect()).await
    }

    async fn delete(&self, names: Vec<String>) -> Result<()> {
        let deleting = stream::iter(names).map(|name| async move { self.store.delete(&name).await });
        Ok(deleting.buffer_unordered(REQUESTS_AT_ONCE).try_collect().await?)
    }
}
