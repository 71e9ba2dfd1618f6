//! [`Collection`]: the backups at one URL.

use std::path::PathBuf;
use std::sync::Arc;

use base::encoding::Hex;
use base::env::Env;
use base::{Span, Timestamp};
use external_storage::Store;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use security::sealing::sha256;

use crate::Limits;
use crate::block::Entry;
use crate::encryption::{ChainKey, Keyring};
use crate::error::{Error, Result, damaged};
use crate::manifest::Manifest;
use crate::merge::Contents;
use crate::names::{LATEST, LayerName, MANIFESTS, Moment, PROBE};
use crate::path::Listing;
use crate::reader::{Run, RunReader};
use crate::writer::RunWriter;

/// Small requests that are sent to a store at once.
pub(crate) const REQUESTS_AT_ONCE: usize = 16;
/// No manifest is larger. It would describe a backup of some terabytes.
const MANIFEST_BYTES_MAX: u64 = 256 << 20;
const CATALOG_READ_BYTES: u64 = 1 << 20;

/// The backups at one URL.
pub struct Collection {
    /// For blocking work, and names of temporary files.
    pub env: Env,
    /// Has the files.
    pub store: Arc<dyn Store>,
    /// Opens its manifests.
    pub keys: Keyring,
    /// Sizes.
    pub limits: Limits,
    /// A directory of this machine for the passes of merges.
    pub scratch_dir: PathBuf,
}

/// A manifest that was read and checked.
#[derive(Clone, Debug)]
pub struct Layer {
    /// The manifest.
    pub manifest: Manifest,
    /// The key of its chain.
    pub key: Option<ChainKey>,
}

impl Collection {
    /// The names of all layers.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn list(&self) -> Result<Listing> {
        Ok(Listing::new(self.store.list(MANIFESTS).await?.into_iter().map(|entry| entry.name)))
    }

    /// Reads a manifest.
    ///
    /// # Errors
    /// If it is missing or damaged, or the key does not fit.
    pub async fn layer(&self, name: &LayerName) -> Result<Layer> {
        let stored = self.store.get(&name.manifest(), Some(0..MANIFEST_BYTES_MAX)).await?;
        let (manifest, key) = Manifest::decode(&self.env, name, &stored, &self.keys).await?;
        Ok(Layer { manifest, key })
    }

    /// All versions of descriptors that a layer has: by key, and the newest of each key first.
    ///
    /// # Errors
    /// If a file is missing or damaged, or the store fails.
    pub async fn catalog_versions(&self, layer: &Layer) -> Result<Vec<Entry>> {
        let mut reader =
            RunReader::new(self.run_of(layer, Contents::Catalog), Span::all(), CATALOG_READ_BYTES);
        let mut entries = Vec::new();
        while let Some(block) = reader.next_block().await? {
            entries.extend(block);
        }
        Ok(entries)
    }

    /// Checks that a manifest is there, without reading it.
    ///
    /// # Errors
    /// If it is missing, or the store fails.
    pub async fn find(&self, name: &LayerName) -> Result<()> {
        Ok(self.store.get(&name.manifest(), Some(0..1)).await.map(drop)?)
    }

    /// Reads the manifests of a path.
    ///
    /// # Errors
    /// As [`Collection::layer`], and if they do not belong together.
    pub async fn layers(&self, path: Vec<LayerName>) -> Result<Vec<Layer>> {
        let reading = stream::iter(path).map(|name| async move { self.layer(&name).await });
        let layers: Vec<Layer> = reading.buffered(REQUESTS_AT_ONCE).try_collect().await?;
        layers.iter().try_for_each(|layer| belongs_to(&layer.manifest, &layers[0].manifest))?;
        Ok(layers)
    }

    /// With the layer that ends last. That is an error if a later one is known to have existed, or there is none.
    async fn list_with_latest(&self) -> Result<(Listing, Result<LayerName>)> {
        // Before the listing, so that it names nothing that the listing lacks.
        let named = match self.read_pointer().await {
            Err(Error::Store(error)) => return Err(Error::Store(error)),
            // A restore can do without it. `verify` reports it.
            named => named.ok(),
        };
        let listing = self.list().await?;
        let latest = match (listing.latest(), named) {
            (latest, Some(named)) if latest.is_none_or(|it| it.end < named.end) => {
                Err(Error::Missing(named.manifest()))
            }
            (Some(_), _) => self.latest_with_full(&listing, |_| true).await?.cloned().ok_or_else(no_full_yet),
            (None, _) => Err(Error::NoBackup("there is no backup at this location".to_owned())),
        };
        Ok((listing, latest))
    }

    /// Of the chosen layers the one that ends last, without the chains that still wait for their first full backup.
    async fn latest_with_full<'a>(
        &self,
        listing: &'a Listing,
        is_chosen: impl Fn(&LayerName) -> bool,
    ) -> Result<Option<&'a LayerName>> {
        let mut waiting: Vec<&str> = Vec::new();
        loop {
            let layers = listing.layers().iter().filter(|it| is_chosen(it) && !waiting.contains(&&*it.chain));
            let latest = layers.max_by_key(|layer| (layer.end, layer.is_full()));
            match latest {
                Some(layer) if self.precedes_full(listing, layer).await? => waiting.push(&layer.chain),
                _ => return Ok(latest),
            }
        }
    }

    /// Whether an increment was written before the first full backup of its chain. Not if that one is lost.
    async fn precedes_full(&self, listing: &Listing, layer: &LayerName) -> Result<bool> {
        let Err(first) = listing.path_to(layer, None) else { return Ok(false) };
        match (self.layer(first).await, self.layer(layer).await) {
            (Ok(first), Ok(own)) => {
                Ok(first.manifest.follows.is_empty() && !own.manifest.follows.iter().any(LayerName::is_full))
            }
            (Err(error @ Error::Store(_)), _) | (_, Err(error @ Error::Store(_))) => Err(error),
            // Whoever needs these manifests reports them.
            _ => Ok(false),
        }
    }

    /// The names of the layers that give the state at a moment, and that moment. `from` is the path of a full backup.
    /// Without a moment it is the last one of the collection, or of the increments of `from`.
    ///
    /// # Errors
    /// If the moment is not covered, or a manifest on the way is missing.
    pub async fn path(
        &self,
        from: Option<&str>,
        at: Option<Timestamp>,
    ) -> Result<(Vec<LayerName>, Timestamp)> {
        let (listing, latest) = self.list_with_latest().await?;
        let segment = match from.map(|path| path.trim_matches('/')) {
            Some(path) => {
                let found = listing.segments().into_iter().find(|segment| segment.full.path() == path);
                Some(found.ok_or_else(|| {
                    Error::NoBackup(format!("there is no full backup \"{path}\" at this location"))
                })?)
            }
            None => None,
        };
        let at = match (at, &segment) {
            (Some(at), _) if listing.latest().is_some_and(|latest| at <= latest.end) => at,
            (None, Some(segment)) => segment.last.end,
            // Also for a later moment, to tell a lost manifest from one that was never written.
            (at, _) => at.unwrap_or(latest?.end),
        };
        let from = segment.as_ref().map(|segment| &segment.full);
        let may_follow = |layer: &&LayerName| {
            from.is_none_or(|from| {
                *layer == from || layer.chain == from.chain && layer.start >= Some(from.end)
            })
        };
        let mut error = None;
        for last in listing.containing(at).into_iter().filter(may_follow) {
            let problem = match listing.path_to(last, from) {
                Ok(path) if last.end == at || self.layer(last).await?.manifest.has_history => {
                    return Ok((path, at));
                }
                Ok(_) => {
                    let (start, end) = (Moment(last.start.unwrap_or(last.end)), Moment(last.end));
                    let covered = format!(
                        "The backup has no revision_history. The nearest moments are {start} and {end}."
                    );
                    Error::NotCovered { moment: Moment(at), covered }
                }
                Err(after_gap) => gap_before(&self.layer(after_gap).await?.manifest),
            };
            error.get_or_insert(problem);
        }
        Err(error.unwrap_or_else(|| Error::NotCovered { moment: Moment(at), covered: listing.covered() }))
    }

    /// The layers before a full backup, up to its end: those that it must agree with, if they are of its chain.
    /// Otherwise those of the backup that was the latest before it. Empty if there are none.
    ///
    /// # Errors
    /// If a manifest on the way is missing.
    pub async fn path_before(&self, full: &LayerName) -> Result<Vec<LayerName>> {
        let listing = self.list().await?;
        let own = listing.ending_at(&full.chain, full.end).iter().find(|layer| !layer.is_full());
        let last = match own {
            Some(own) if !self.precedes_full(&listing, own).await? => Some(own),
            _ => self.latest_with_full(&listing, |it| it.chain != full.chain && it.end <= full.end).await?,
        };
        let Some(last) = last else { return Ok(Vec::new()) };
        match listing.path_to(last, None) {
            Ok(path) => Ok(path),
            Err(after_gap) => Err(gap_before(&self.layer(after_gap).await?.manifest)),
        }
    }

    /// A writer of files for a layer. No other may have this prefix.
    pub fn writer(&self, layer: &LayerName, prefix: String, key: Option<ChainKey>) -> RunWriter {
        RunWriter::new(self.store.clone(), layer.folder(), prefix, key, self.limits)
    }

    /// Stores a manifest, whose files must be durable (B7). Repeating this is harmless.
    ///
    /// # Errors
    /// If the store fails. The manifest may then exist or not.
    pub async fn publish(&self, manifest: &Manifest, key: Option<&ChainKey>) -> Result<()> {
        let name = manifest.name.manifest();
        self.store.put(&name, manifest.encode(key)).await.map_err(Error::Store)?;
        self.store.put(LATEST, pointer(&name).into()).await.map_err(Error::Store)
    }

    /// Whether the store really refuses to create a file that exists. Some servers ignore that condition.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn can_create(&self) -> Result<bool> {
        let first = self.store.create(PROBE, "first".into()).await.map_err(Error::Store)?;
        Ok(first != self.store.create(PROBE, "second".into()).await.map_err(Error::Store)?)
    }

    /// The layer that the file `LATEST` names. It has existed; later ones may exist.
    ///
    /// # Errors
    /// If it is missing or damaged, or the store fails.
    pub async fn read_pointer(&self) -> Result<LayerName> {
        let stored = self.store.get(LATEST, Some(0..1024)).await?;
        let name = std::str::from_utf8(&stored)
            .ok()
            .and_then(|text| text.lines().next().filter(|name| pointer(name) == text));
        name.and_then(LayerName::of_manifest).ok_or_else(|| damaged(LATEST, "it does not name a manifest"))
    }

    pub(crate) fn run_of(&self, layer: &Layer, contents: Contents) -> Run {
        let files = match contents {
            Contents::Catalog => layer.manifest.catalog.clone(),
            Contents::Data => layer.manifest.data_files().cloned().collect(),
        };
        Run { store: self.store.clone(), folder: layer.manifest.name.folder(), key: layer.key.clone(), files }
    }
}

fn pointer(manifest: &str) -> String {
    format!("{manifest}\n{}\n", Hex(&sha256(manifest.as_bytes())))
}

fn no_full_yet() -> Error {
    Error::NoBackup("there are only increments from before the first full backup".to_owned())
}

/// The error for an increment whose predecessor is not there.
pub(crate) fn gap_before(increment: &Manifest) -> Error {
    match increment.follows.iter().find(|layer| Some(layer.end) == increment.name.start) {
        Some(lost) => Error::Missing(lost.manifest()),
        None if increment.follows.is_empty() => no_full_yet(),
        None => damaged(&increment.name.manifest(), "no backup ends where it begins"),
    }
}

pub(crate) fn belongs_to(layer: &Manifest, first: &Manifest) -> Result<()> {
    match (layer.cluster, &layer.scope) == (first.cluster, &first.scope) {
        true => Ok(()),
        false => {
            Err(damaged(&layer.name.manifest(), "it is of another cluster or other objects than its chain"))
        }
    }
}
