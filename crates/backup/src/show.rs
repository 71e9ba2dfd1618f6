//! SHOW BACKUPS, SHOW BACKUP and SHOW BACKUP HISTORY.

use std::collections::BTreeMap;

use backup_files::{Collection, LayerName, Manifest, Segment};
use base::Timestamp;
use catalog::backup::PartKind;
use datum::error::sqlstate;
use exec::backups::{self, BackedUpObject, FullBackup, HistoryEvent, Secret};
use futures::{StreamExt as _, stream};
use jobs::Result;
use sql_eval::deparse::quote_name;

use crate::backing_up::name_of;
use crate::error::{OrJobError as _, failed};
use crate::lineage::{Lineage, MANIFESTS_AT_ONCE};
use crate::schedule::State;
use crate::{BACKUP, Service};

/// SHOW BACKUP HISTORY reads back until it has about so many events.
const EVENTS_MAX: usize = 10_000;

impl Service {
    pub(crate) async fn list_full_backups(&self, url: Secret) -> Result<Vec<FullBackup>> {
        let (_, collection) =
            self.open(&backups::Collection { url, passphrase: None, passphrase_secret: None }).await?;
        let row = |Segment { full, increments, last }| FullBackup {
            path: full.path(),
            at: full.end,
            restorable_until: last.end,
            increments,
        };
        Ok(collection.list().await.or_job_error()?.segments().into_iter().map(row).collect())
    }

    pub(crate) async fn list_objects(
        &self,
        from: backups::Collection,
        backup: Option<String>,
        as_of: Option<Timestamp>,
    ) -> Result<Vec<BackedUpObject>> {
        let (_, collection) = self.open(&from).await?;
        let (path, moment) = collection.path(backup.as_deref(), as_of).await.or_job_error()?;
        let path = collection.layers(path).await.or_job_error()?;
        let source = self.source(&collection, &path, moment).await?;
        let contents = source.scope.contents(&source.catalog);
        let mut counts: BTreeMap<catalog::DescriptorId, Option<u64>> = BTreeMap::new();
        for part in &contents.parts {
            if let PartKind::Rows(table) = part.kind {
                let count = counts.entry(table).or_insert(Some(0));
                *count = count
                    .zip(path[0].manifest.sums.get(&part.span))
                    .map(|(count, sum)| count.saturating_add(sum.count));
            }
        }
        let object = |id: &catalog::DescriptorId| {
            let (kind, mut parts) = name_of(*id, &source.catalog)?;
            // The backup has only the definition of a table that another one refers to.
            let rows = if kind == "table" { *counts.get(id)? } else { counts.get(id).copied().flatten() };
            let (name, mut parents) = (parts.pop()?, parts.into_iter());
            Some(BackedUpObject {
                database: parents.next(),
                schema: parents.next(),
                name,
                kind,
                rows,
                moment,
            })
        };
        let mut objects: Vec<BackedUpObject> = contents.descriptors.iter().filter_map(object).collect();
        objects.sort_by(|a, b| (&a.database, &a.schema, &a.name).cmp(&(&b.database, &b.schema, &b.name)));
        Ok(objects)
    }

    pub(crate) async fn list_history(
        &self,
        from: Option<backups::Collection>,
        table: Option<Vec<String>>,
    ) -> Result<(Vec<HistoryEvent>, Vec<datum::Error>)> {
        let wanted = table.as_deref().unwrap_or_default();
        let mut events = Vec::new();
        let warnings = match &from {
            Some(from) => {
                let (_, collection) = self.open(from).await?;
                add_events(&collection, None, wanted, &mut events).await?;
                Vec::new()
            }
            None => self.add_events_of_schedules(wanted, &mut events).await?,
        };
        // Of several backups of one event, the one that comes nearest to it counts.
        events.sort_by(|a, b| {
            (a.at, &a.object, &a.event, b.moment_before).cmp(&(b.at, &b.object, &b.event, a.moment_before))
        });
        events.dedup_by(|a, b| (a.at, &a.object, &a.event) == (b.at, &b.object, &b.event));
        Ok((events, warnings))
    }

    /// Returns a warning for each schedule whose backups cannot be read. It fails only if that is so for all of them.
    async fn add_events_of_schedules(
        &self,
        wanted: &[String],
        events: &mut Vec<HistoryEvent>,
    ) -> Result<Vec<datum::Error>> {
        let mut schedules = self.node().durable_jobs.read_schedules().await?;
        schedules.retain(|it| it.kind() == BACKUP);
        if schedules.is_empty() {
            let (message, hint) =
                ("there is no schedule of backups", "Name the backups: SHOW BACKUP HISTORY IN 'URL'.");
            return Err(failed(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, message, hint));
        }
        let mut warnings = Vec::new();
        for schedule in &schedules {
            let count_before = events.len();
            let Err(error) = self.add_events_of_schedule(&schedule.state, wanted, events).await else {
                continue;
            };
            if warnings.len() + 1 == schedules.len() {
                return Err(error);
            }
            events.truncate(count_before);
            let mut warning = error.into_sql();
            let fields = warning.fields_mut();
            fields.code = sqlstate::WARNING;
            fields.message =
                format!("the backups of schedule \"{}\" are not listed: {}", schedule.name(), fields.message);
            warnings.push(warning);
        }
        Ok(warnings)
    }

    async fn add_events_of_schedule(
        &self,
        state: &[u8],
        wanted: &[String],
        events: &mut Vec<HistoryEvent>,
    ) -> Result<()> {
        let State { target, owner, .. } = State::decode(state)?;
        let location = self.locate(&target.destination).await?;
        let collection = self.unlock(&location, &target.key).await?;
        add_events(&collection, Some(owner), wanted, events).await
    }
}

/// Adds the events of the objects whose names end like `wanted`, and of their [`Lineage`].
async fn add_events(
    collection: &Collection,
    owner: Option<u64>,
    wanted: &[String],
    events: &mut Vec<HistoryEvent>,
) -> Result<()> {
    let listing = collection.list().await.or_job_error()?;
    let mut names: Vec<LayerName> = listing.layers().to_vec();
    names.retain(|layer| owner.is_none_or(|owner| layer.is_owned_by(owner)));
    let lineage = Lineage::read(collection, names.clone(), wanted).await.or_job_error()?;
    names.retain(|layer| !layer.is_full());
    names.reverse();
    let mut layers = stream::iter(names)
        .map(|name| async move { collection.layer(&name).await })
        .buffered(MANIFESTS_AT_ONCE);
    let (mut has_opened, mut locked) = (false, None);
    while let Some(layer) = layers.next().await.filter(|_| events.len() < EVENTS_MAX) {
        use backup_files::Error::{Missing, NotEncrypted, PassphraseNeeded, WrongPassphrase};
        let Manifest { name, has_history, events: found, .. } = match layer {
            // It has expired since the listing.
            Err(Missing(_)) => continue,
            // A chain from before a change of the passphrase.
            Err(error @ (NotEncrypted(_) | PassphraseNeeded | WrongPassphrase)) => {
                locked = Some(error);
                continue;
            }
            layer => layer.or_job_error()?.manifest,
        };
        has_opened = true;
        events.extend(
            found.into_iter().filter(|event| lineage.includes(&event.object, &name)).map(|event| {
                HistoryEvent {
                    at: event.at,
                    event: event.what,
                    object: event
                        .object
                        .iter()
                        .map(|part| quote_name(part).to_string())
                        .collect::<Vec<_>>()
                        .join("."),
                    rows_written: event.rows.map(|(written, _)| written),
                    rows_deleted: event.rows.map(|(_, deleted)| deleted),
                    moment_before: name.start.filter(|_| !has_history).unwrap_or(event.at.prev()),
                }
            }),
        );
    }
    locked.filter(|_| !has_opened).map_or(Ok(()), Err).or_job_error()
}
