//! [`verify`]: reads a whole collection, and says what is wrong with it.

use std::collections::{BTreeMap, BTreeSet};

use base::{Span, Timestamp};
use futures::{StreamExt as _, stream};

use crate::collection::{Collection, Layer, REQUESTS_AT_ONCE, belongs_to, gap_before};
use crate::error::{Error, Result, damaged};
use crate::merge::Contents;
use crate::names::{DATA, LayerName};
use crate::path::Listing;
use crate::reader::{Run, RunReader};

/// Files that are read at once, and the size of one read.
const READS: (usize, u64) = (4, 4 << 20);

/// What [`verify`] has found.
#[derive(Debug, Default)]
pub struct Report {
    /// Each names a file. The collection is good if there are none.
    pub problems: Vec<Error>,
    /// Files that belong to no backup, such as those of a job that is running or has failed.
    pub unused: Vec<String>,
    /// The number of full backups.
    pub full_backups: u64,
    /// The number of increments.
    pub increments: u64,
    /// The number of data files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// The number of full backups that were compared with the backups before them.
    pub compared: u64,
    /// The stretches of time that it covers.
    pub windows: Vec<(Timestamp, Timestamp)>,
}

/// Reads each file, and compares each full backup with the chain before it. With `only`, the path of a full backup, it
/// reads only the chain of that one.
///
/// # Errors
/// If the store fails, there is no backup, or the passphrase fits none. Damage is in the report.
pub async fn verify(collection: &Collection, only: Option<&str>) -> Result<Report> {
    // Before the listing, so that it names nothing that the listing lacks.
    let pointer = collection.read_pointer().await;
    let mut listing = collection.list().await?;
    let mut check =
        Check { collection, report: Report::default(), used: BTreeSet::new(), unread: BTreeSet::new() };
    let chain = only.map(|path| path.trim_matches('/').split('/').next().unwrap_or_default());
    match (chain, pointer) {
        (Some(chain), _) => listing.layers.retain(|layer| layer.chain == chain),
        (None, Ok(named)) if listing.latest().is_none_or(|latest| latest.end <= named.end) => {
            if listing.layers.binary_search(&named).is_err() {
                check.note::<()>(Err(Error::Missing(named.manifest())))?;
            }
        }
        (None, Err(Error::Missing(_))) if listing.layers.is_empty() => {}
        (None, pointer) => drop(check.note(pointer)?),
    }
    if listing.layers.is_empty() && check.report.problems.is_empty() {
        return Err(Error::NoBackup("there is no such backup at this location".to_owned()));
    }
    let mut locked = Vec::new();
    let chains: Vec<&[LayerName]> = listing.layers.chunk_by(|a, b| a.chain == b.chain).collect();
    for names in &chains {
        locked.extend(check.chain(&listing, names).await?);
    }
    if let Some(error) = locked.into_iter().nth(chains.len().saturating_sub(1)) {
        return Err(error);
    }
    let Check { mut report, used, unread, .. } = check;
    let folder = chain.map_or(DATA.to_owned(), |chain| format!("{DATA}/{chain}"));
    let is_unused = |name: &String| {
        !used.contains(name) && !LayerName::of_data(name).is_some_and(|(.., folder)| unread.contains(folder))
    };
    let data = collection.store.list(&folder).await?.into_iter().map(|entry| entry.name);
    report.windows = listing.windows();
    report.unused = data.filter(is_unused).chain(listing.strays).collect();
    Ok(report)
}

struct Check<'a> {
    collection: &'a Collection,
    report: Report,
    /// The files that manifests name.
    used: BTreeSet<String>,
    /// The folders of layers whose manifests could not be read.
    unread: BTreeSet<String>,
}

impl Check<'_> {
    /// Puts damage into the report. A store that fails ends the check, because it says nothing about the files.
    fn note<T>(&mut self, result: Result<T>) -> Result<Option<T>> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(Error::Store(error)) => Err(Error::Store(error)),
            Err(problem) => {
                if !self.report.problems.contains(&problem) {
                    self.report.problems.push(problem);
                }
                Ok(None)
            }
        }
    }

    /// Checks one chain. Returns the error if the passphrase opens none of its manifests.
    async fn chain(&mut self, listing: &Listing, names: &[LayerName]) -> Result<Option<Error>> {
        let collection = self.collection;
        let reading = stream::iter(names.to_vec()).map(|name| async move { collection.layer(&name).await });
        let read: Vec<Result<Layer>> = reading.buffered(REQUESTS_AT_ONCE).collect().await;
        let is_locked = |layer: &Result<Layer>| {
            matches!(layer, Err(Error::PassphraseNeeded | Error::WrongPassphrase | Error::NotEncrypted(_)))
        };
        let locked = read.iter().all(is_locked).then(|| read[0].as_ref().err().cloned()).flatten();
        let oldest_full = names.iter().find(|name| name.is_full()).map_or(Timestamp::ZERO, |name| name.end);
        // The layers whose files are all good.
        let mut good: BTreeMap<&LayerName, Layer> = BTreeMap::new();
        for (name, layer) in names.iter().zip(read) {
            *(if name.is_full() { &mut self.report.full_backups } else { &mut self.report.increments }) += 1;
            // One line is enough for a whole chain.
            let shown = if locked.is_some() { &names[0] } else { name };
            let layer = layer.map_err(|error| match error {
                Error::NotEncrypted(_) => Error::NotEncrypted(shown.manifest()),
                Error::PassphraseNeeded | Error::WrongPassphrase => Error::OtherPassphrase(shown.manifest()),
                error => error,
            });
            let Some(layer) = self.note(layer)? else {
                self.unread.insert(name.folder());
                continue;
            };
            self.links(listing, &layer, oldest_full)?;
            let first = good.values().next().unwrap_or(&layer);
            let belongs = self.note(belongs_to(&layer.manifest, &first.manifest))?.is_some();
            if self.files(&layer).await? && belongs {
                good.insert(name, layer);
            }
        }
        for full in good.values().filter(|layer| layer.manifest.name.is_full()) {
            let name = &full.manifest.name;
            self.compare(full, std::slice::from_ref(full), "its files have").await?;
            let last = listing.ending_at(&name.chain, name.end).iter().find(|layer| !layer.is_full());
            let path = last.and_then(|last| listing.path_to(last, None).ok());
            let path = path
                .and_then(|path| path.iter().map(|name| good.get(name).cloned()).collect::<Option<Vec<_>>>());
            if let Some(path) = path {
                self.compare(full, &path, "the backups before it have").await?;
                self.report.compared += 1;
            }
        }
        Ok(locked)
    }

    /// Checks that the layers that it knows of are still there. Retention deletes all before the oldest full backup.
    fn links(&mut self, listing: &Listing, layer: &Layer, oldest_full: Timestamp) -> Result<()> {
        let name = &layer.manifest.name;
        let begins_chain = layer.manifest.follows.is_empty();
        if !begins_chain && name.start.is_some_and(|start| listing.ending_at(&name.chain, start).is_empty()) {
            self.note::<()>(Err(gap_before(&layer.manifest)))?;
        }
        for other in layer.manifest.follows.iter().filter(|other| other.end > oldest_full) {
            let is_expired = listing.expiring_before.iter().any(|kept| kept.outdates(other));
            if listing.layers.binary_search(other).is_err() && !listing.has_longer(other) && !is_expired {
                self.note::<()>(Err(Error::Missing(other.manifest())))?;
            }
        }
        Ok(())
    }

    /// Reads all files of a layer. Returns whether they are good.
    async fn files(&mut self, layer: &Layer) -> Result<bool> {
        let mut runs = Vec::new();
        for contents in [Contents::Catalog, Contents::Data] {
            let mut run = self.collection.run_of(layer, contents);
            for file in std::mem::take(&mut run.files) {
                self.used.insert(format!("{}/{}", run.folder, file.name));
                self.report.files += 1;
                self.report.bytes = self.report.bytes.saturating_add(file.bytes);
                runs.push(Run { files: vec![file], ..run.clone() });
            }
        }
        let read = |run| async move {
            let mut reader = RunReader::new(run, Span::all(), READS.1);
            while reader.next_block().await?.is_some() {}
            Ok(())
        };
        let mut is_good = true;
        for result in stream::iter(runs).map(read).buffered(READS.0).collect::<Vec<Result<()>>>().await {
            is_good &= self.note(result)?.is_some();
        }
        Ok(is_good)
    }

    async fn compare(&mut self, full: &Layer, path: &[Layer], subject: &str) -> Result<()> {
        let expected = &full.manifest.sums;
        let found = self.collection.sums(path, &expected.spans(), &Span::all()).await;
        if let Some(difference) = self.note(found)?.and_then(|found| expected.difference(&found)) {
            self.note::<()>(Err(damaged(&full.manifest.name.manifest(), format!("{subject} {difference}"))))?;
        }
        Ok(())
    }
}
