//! [`Selection`]: which keys a layer has, according to the catalog (B5).

use std::collections::{BTreeMap, BTreeSet};

use backup_files::{Collection, Entry, Event, Manifest, Sum};
use base::{Span, Timestamp};
use bytes::Bytes;
use catalog::backup::{Contents, Part, PartKind, Scope, snapshot_of, unpublished_parts};
use catalog::{Descriptor, DescriptorId, Place, Snapshot, corrupt, encoding, keys};
use datum::error::sqlstate;
use jobs::{Error, Result};
use txn::{ExportOptions, ScanOptions};

use super::{Details, events};
use crate::Service;
use crate::error::OrJobError as _;
use crate::planted::{self, Bug};

/// Which keys a layer has. Each node computes the same from the versions of the catalog.
#[derive(Default)]
pub struct Selection {
    /// Sorted: those of each catalog that can be restored from the layer, and the indexes that are being filled at its end.
    pub parts: Vec<Part>,
    /// The spans of those whose whole state the layer needs: all for a full backup, else those that have entered.
    pub fresh: Vec<Span>,
    /// The full names of the tables.
    pub names: BTreeMap<DescriptorId, Vec<String>>,
    /// Changes of objects.
    pub events: Vec<Event>,
    pub warnings: Vec<datum::Error>,
    /// When each descriptor has changed in the backup, and whether it is in the backup after that.
    descriptors: BTreeMap<Timestamp, Vec<(DescriptorId, bool)>>,
}

/// For each commit of DDL: its descriptors. `None` for one that it has removed.
type Commits = BTreeMap<Timestamp, Vec<(DescriptorId, Option<Bytes>)>>;

impl Selection {
    pub async fn read(service: &Service, details: &Details) -> Result<Selection> {
        let (scope, layer) = (&details.target.scope, &details.layer);
        let mut catalog = (*service.node().catalog_at(details.oldest()).await?).clone();
        let mut contents = scope.contents(&catalog);
        let mut selection = Selection::default();
        let mut parts = BTreeMap::new();
        let mut has_target = contents.missing.len() < scope.target_count();
        let Some(start) = layer.start else {
            selection.add_parts(&contents, &catalog, &mut parts);
            if !planted::on(Bug::FullSkipsUnpublished) {
                add_unpublished(unpublished(service, scope, &contents, layer.end).await?, &mut parts);
            }
            selection
                .descriptors
                .insert(layer.end, contents.descriptors.iter().map(|id| (*id, true)).collect());
            return selection.finish(parts, &BTreeSet::new(), contents, has_target);
        };
        let first_contents = contents.clone();
        let (mut seen, mut events, mut changed) = (contents.descriptors.clone(), Vec::new(), BTreeSet::new());
        let mut commits = commits(service, start, layer.end).await?.into_iter().peekable();
        if details.target.has_history {
            selection.add_parts(&contents, &catalog, &mut parts);
        }
        while let Some((at, written)) = commits.next() {
            let decode = |(id, bytes): &(_, Option<Bytes>)| {
                Ok((*id, bytes.as_deref().map(encoding::decode).transpose()?))
            };
            let written: Vec<(DescriptorId, Option<Descriptor>)> =
                written.iter().map(decode).collect::<Result<_>>()?;
            let next = catalog
                .with_descriptors(&written.iter().map(|(id, new)| (*id, new.as_ref())).collect::<Vec<_>>());
            // A demotion writes descriptors again with the bytes that they have.
            let is_demotion = next.is_standby() && !catalog.is_standby();
            for (id, _) in written.iter().filter(|_| !is_demotion) {
                if [&catalog, &next].iter().any(|it| it.get(*id).is_some_and(|form| !it.is_temporary(form))) {
                    events.extend(events::of_change(at, *id, &catalog, &next).map(|event| (*id, event)));
                    changed.insert(*id);
                }
            }
            catalog = next;
            if !changed.is_empty() && (details.target.has_history || commits.peek().is_none()) {
                let before = std::mem::replace(&mut contents, scope.contents(&catalog)).descriptors;
                let (now, changed) = (&contents.descriptors, std::mem::take(&mut changed));
                let differing =
                    before.symmetric_difference(now).chain(changed.iter().filter(|id| now.contains(id)));
                let mut differing: BTreeSet<DescriptorId> = differing.copied().collect();
                seen.extend(&differing);
                if *scope == Scope::Cluster {
                    // SB2: a standby may be at a moment inside of this layer, and have what was created and dropped in it.
                    differing.extend(&changed);
                }
                selection
                    .descriptors
                    .insert(at, differing.iter().map(|id| (*id, now.contains(id))).collect());
                has_target |= contents.missing.len() < scope.target_count();
                selection.add_parts(&contents, &catalog, &mut parts);
            }
            admission::yield_point().await;
        }
        selection.add_parts(&contents, &catalog, &mut parts);
        add_unpublished(unpublished(service, scope, &contents, layer.end).await?, &mut parts);
        let mut at_start: BTreeSet<Span> =
            first_contents.parts.iter().map(|part| part.span.clone()).collect();
        if parts.keys().any(|span| !at_start.contains(span)) {
            // B11: each layer that ends at the start has these.
            let filling = unpublished(service, scope, &first_contents, start).await?;
            at_start.extend(filling.into_iter().map(|part| part.span));
        }
        selection.events = events::within_limit(
            events.into_iter().filter(|(id, _)| seen.contains(id)).map(|(_, event)| event),
        );
        let mut selection = selection.finish(parts, &at_start, contents, has_target)?;
        if planted::on(Bug::NewSpanFromAfter) {
            selection.fresh.clear();
        }
        Ok(selection)
    }

    fn add_parts(&mut self, contents: &Contents, catalog: &Snapshot, parts: &mut BTreeMap<Span, PartKind>) {
        for Part { span, kind } in &contents.parts {
            let is_later_shard = matches!(Place::of(span.start.as_bytes()), Some((Place::Shard(_, 1..), _)));
            if parts.contains_key(span) || (is_later_shard && planted::on(Bug::FirstSpanOnly)) {
                continue;
            }
            parts.insert(span.clone(), *kind);
            if let PartKind::Rows(table) = kind
                && !is_later_shard
            {
                self.names.extend(events::name_of(*table, catalog).map(|(_, name)| (*table, name)));
            }
        }
    }

    fn finish(
        mut self,
        parts: BTreeMap<Span, PartKind>,
        at_start: &BTreeSet<Span>,
        at_end: Contents,
        has_target: bool,
    ) -> Result<Selection> {
        // The increment in which a table is dropped must succeed: it has the moments before that.
        if let Some(error) = at_end.missing.first().filter(|_| !has_target) {
            return Err(Error::Failed(error.clone()));
        }
        let warning = |error: &datum::Error| {
            datum::Error::new(
                sqlstate::WARNING,
                format!("{}, and is not backed up any more", error.fields().message),
            )
        };
        self.warnings = at_end.missing.iter().map(warning).collect();
        self.fresh = parts.keys().filter(|span| !at_start.contains(span)).cloned().collect();
        self.parts = parts.into_iter().map(|(span, kind)| Part { span, kind }).collect();
        Ok(self)
    }

    /// The spans that bulk work writes to.
    pub fn unpublished_spans(&self) -> Vec<Span> {
        let unpublished = self.parts.iter().filter(|part| part.kind == PartKind::Unpublished);
        unpublished.map(|part| part.span.clone()).collect()
    }

    pub fn spans(&self) -> Vec<Span> {
        self.parts.iter().map(|part| part.span.clone()).collect()
    }
}

/// The indexes that are being filled at a moment, for a backup that has these contents then.
async fn unpublished(
    service: &Service,
    scope: &Scope,
    contents: &Contents,
    at: Timestamp,
) -> Result<Vec<Part>> {
    let mut txn = service.node().coordinator.read_at(at).await?;
    let records = txn.scan_all(keys::all_unpublished(), ScanOptions::default()).await?;
    let records = records.into_iter().map(|(_, record)| record);
    Ok(unpublished_parts(records, |record| record.belongs_to(scope, contents))?)
}

fn add_unpublished(filling: Vec<Part>, parts: &mut BTreeMap<Span, PartKind>) {
    for Part { span, kind } in filling {
        parts.entry(span).or_insert(kind);
    }
}

async fn commits(service: &Service, after: Timestamp, upto: Timestamp) -> Result<Commits> {
    let options = ExportOptions { span: keys::descriptors(), after, upto, all_versions: true };
    let (mut export, mut commits) = (service.node().coordinator.export(options), Commits::new());
    while let Some(page) = export.next_page().await? {
        for version in page {
            let id = keys::descriptor_id(&version.key)
                .ok_or_else(|| corrupt("a descriptor has an invalid key"))?;
            commits.entry(version.commit_ts).or_default().push((id, version.value));
        }
    }
    Ok(commits)
}

impl Service {
    /// Writes the run of descriptors. They keep their stored bytes, so that all versions of Holdfast get the same sums.
    pub(super) async fn write_catalog(
        &self,
        collection: &Collection,
        details: &Details,
        selection: &Selection,
        manifest: &mut Manifest,
    ) -> Result<()> {
        let mut entries = Vec::new();
        for (at, descriptors) in selection.descriptors.iter().rev() {
            let wanted: Vec<_> = descriptors.iter().map(|(id, _)| keys::descriptor(*id)).collect();
            let mut txn = self.node().coordinator.read_at(*at).await?;
            let mut stored: BTreeMap<_, _> = match details.layer.is_full() {
                true => {
                    txn.scan_all(keys::descriptors(), ScanOptions::default()).await?.into_iter().collect()
                }
                false => {
                    let values = txn.get(&wanted, None).await?;
                    wanted
                        .iter()
                        .cloned()
                        .zip(values)
                        .filter_map(|(key, value)| Some((key, value?)))
                        .collect()
                }
            };
            for ((id, is_in_backup), key) in descriptors.iter().zip(wanted) {
                let value = match (stored.remove(&key), is_in_backup) {
                    (_, false) => None,
                    (Some(bytes), true) => Some(without_password(&details.target.scope, *id, bytes)?),
                    (None, true) => return Err(corrupt(format!("descriptor {} is not stored", id.0)).into()),
                };
                entries.push(Entry { key, commit_ts: *at, value });
            }
        }
        // The sort is stable, so the newest version of a key stays its first.
        entries.sort_by(|a, b| a.key.cmp(&b.key));
        if details.layer.is_full() {
            let mut sum = Sum::default();
            entries.iter().for_each(|entry| sum.add(&entry.key, entry.value.as_deref().unwrap_or_default()));
            manifest.sums.add(&keys::descriptors(), sum);
            // Most columns have no large values, and the job's checkpoint has this list. The pieces add those that do.
            let has_sum = |part: &&Part| !matches!(part.kind, PartKind::LargeValues | PartKind::Unpublished);
            for part in selection.parts.iter().filter(has_sum) {
                manifest.sums.add(&part.span, Sum::default());
            }
        }
        let prefix = format!("catalog-{:016x}", self.env.rng().next_u64());
        let mut writer = collection.writer(&details.layer, prefix, collection.keys.given().cloned());
        for entry in entries {
            writer.push(entry);
            if writer.is_full() {
                manifest.catalog.extend(writer.flush().await.or_job_error()?);
            }
            admission::yield_point().await;
        }
        manifest.catalog.extend(writer.flush().await.or_job_error()?);
        Ok(())
    }
}

fn without_password(scope: &Scope, id: DescriptorId, stored: Bytes) -> datum::Result<Bytes> {
    if *scope == Scope::Cluster || !matches!(encoding::decode(&stored)?, Descriptor::Role(_)) {
        return Ok(stored);
    }
    Ok(scope.stored_descriptor(&snapshot_of([(keys::descriptor(id), stored)])?, id)?.into())
}
