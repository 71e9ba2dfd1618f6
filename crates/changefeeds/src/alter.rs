//! ALTER CHANGEFEED: gives a paused feed other tables, options or another sink. Its high water stays (F8).
//!
//! A checkpoint names a place in the scans of all tables, in their order. So the tables that still need a scan go to
//! the end of the list, and the new checkpoint names the first of them.

use std::collections::BTreeSet;

use base::Key;
use catalog::{DescriptorId, Snapshot};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::services::changefeeds::FeedAlteration;
use jobs::{Definition, JobId, decode, encode};

use crate::address::Address;
use crate::options::Options;
use crate::planted::{self, Bug};
use crate::progress::{ADDED_SCANS, Position, decimal};
use crate::spec::{Details, Spec, Target};
use crate::statements::{MARKERS, names};
use crate::tables::{check_keys, leaves};
use crate::{KIND, Service, invalid, now, to_sql};

/// The options that only CREATE CHANGEFEED takes.
const FIXED_OPTIONS: [&str; 6] =
    ["cursor", "end_time", "full_table_name", "initial_scan", "initial_scan_only", "no_initial_scan"];

impl Service {
    pub(crate) async fn alter_feed(&self, id: JobId, alteration: FeedAlteration) -> Result<String> {
        let node = self.node();
        if node.durable_jobs.status(id).await.map_err(to_sql)?.kind != KIND {
            return Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("job {} is not a changefeed", id.0)));
        }
        let old = node.durable_jobs.definition(id).await.map_err(to_sql)?;
        let mut details: Details = decode(&old.details)?;
        let position: Position = match &old.checkpoint {
            Some(checkpoint) => decode(checkpoint)?,
            None => Position::first(&details.spec),
        };
        let options = change_options(&mut details.spec, &alteration)?;
        // A new sink may replace a URL that is no longer valid.
        let old_address = self.address(&details.url, details.created_at).await.ok();
        if let Some(sink) = &alteration.sink {
            details.url = sink.0.clone();
            details.created_at = node.coordinator.node();
        }
        let address = self.address(&details.url, details.created_at).await?;
        if address.kind() != details.spec.kind {
            return Err(invalid(format!(
                "the sink of this changefeed must remain {}",
                details.spec.kind.name()
            )));
        }
        let read_ts = position.high_water.next().max(details.spec.start);
        node.coordinator.wait_until(read_ts).await.map_err(to_sql)?;
        let reached = node.catalog_at(read_ts).await?;
        let present = node.catalog_at(now(node).await?).await?;
        let editor = Editor { reached: &reached, present: &present, address: &address, options: &options };
        let mut position = editor.change_tables(&mut details.spec, position, &alteration)?;
        if planted::on(Bug::AlterMovesHighWater) {
            position.high_water = now(node).await?;
        }
        editor.name_topics(&mut details.spec, old_address.as_ref())?;
        self.open_sink(&details, &options, id).await?;
        let description = describe(&details);
        let new = Definition {
            description: description.clone(),
            details: encode(&details),
            checkpoint: Some(encode(&position)),
        };
        node.durable_jobs.redefine(id, old, new).await.map_err(to_sql)?;
        Ok(description)
    }
}

fn change_options(spec: &mut Spec, alteration: &FeedAlteration) -> Result<Options> {
    for name in alteration.set.iter().map(|(name, _)| name).chain(&alteration.unset) {
        if FIXED_OPTIONS.contains(&name.as_str()) {
            return Err(invalid(format!("cannot alter option \"{name}\"")));
        }
        spec.options.retain(|(known, _)| known != name);
    }
    for name in &alteration.unset {
        Options::check_name(name)?;
        if alteration.set.iter().any(|(set, _)| set == name) {
            return Err(invalid(format!("option \"{name}\" cannot be both set and unset")));
        }
    }
    spec.options.extend(alteration.set.iter().cloned());
    Options::parse(&spec.options, spec.kind)
}

/// Changes the tables and topics of a feed.
struct Editor<'a> {
    /// The catalog just above the high water, where the scans read.
    reached: &'a Snapshot,
    present: &'a Snapshot,
    address: &'a Address,
    options: &'a Options,
}

impl Editor<'_> {
    /// Returns the position that fits the new list.
    fn change_tables(
        &self,
        spec: &mut Spec,
        position: Position,
        alteration: &FeedAlteration,
    ) -> Result<Position> {
        let is_initial = position.high_water < spec.start;
        let base = if is_initial { 0 } else { ADDED_SCANS };
        // A backfill begins again, because its scans depend on the tables and the options.
        let (done, key) = match position.scan {
            Some((number, key)) if number >= base => ((number - base) as usize, key),
            _ => (if is_initial { 0 } else { usize::MAX }, Key::default()),
        };
        let scans = self.scans(spec);
        let mut current = scans.get(done).copied();
        let mut unscanned: BTreeSet<u32> = scans.iter().skip(done).map(|(target, _)| *target).collect();
        for name in &alteration.dropped {
            let id = self.find(spec, name)?;
            spec.targets.retain(|target| target.id != id);
            unscanned.remove(&id);
            current = current.filter(|(target, _)| *target != id);
        }
        for (id, is_scanned) in &alteration.added {
            let target = self.target(self.present, *id)?;
            self.check_addition(spec, &target, position.high_water)?;
            spec.targets.push(target);
            unscanned.extend(is_scanned.then_some(id.0));
        }
        if spec.targets.is_empty() {
            return Err(invalid("cannot drop all tables of a changefeed").hint("CANCEL JOB ends the feed."));
        }
        check_keys(spec, self.reached)?;
        // The sort is stable, so a table whose scan has begun stays the first of those that need one.
        spec.targets.sort_by_key(|target| unscanned.contains(&target.id));
        let scans = self.scans(spec);
        let next = match scans.iter().position(|scan| Some(*scan) == current) {
            Some(number) => (number, key),
            None => (scans.partition_point(|(target, _)| !unscanned.contains(target)), Key::default()),
        };
        let scan = (is_initial || next.0 < scans.len()).then_some((base + next.0 as u32, next.1));
        Ok(Position { high_water: position.high_water, scan })
    }

    /// For each scan of [`crate::scan::Scan::initial`]: the id of its target, and of the table that it reads.
    fn scans(&self, spec: &Spec) -> Vec<(u32, DescriptorId)> {
        spec.tables()
            .flat_map(|id| leaves(self.reached, id).into_iter().map(move |leaf| (id.0, leaf.id)))
            .collect()
    }

    /// The table of the feed that has this name, or else had it when it joined the feed.
    fn find(&self, spec: &Spec, parts: &[String]) -> Result<u32> {
        let name = parts.join(".");
        let is_meant = |full_name: &str| full_name == name || full_name.ends_with(&format!(".{name}"));
        let has_name = |id: &DescriptorId| names(self.present, *id).is_ok_and(|(_, full)| is_meant(&full));
        let mut found: Vec<u32> = spec.tables().filter(has_name).map(|id| id.0).collect();
        if found.is_empty() {
            found.extend(spec.targets.iter().filter(|it| is_meant(&it.full_name)).map(|it| it.id));
        }
        match found[..] {
            [id] => Ok(id),
            [] => Err(Error::new(
                sqlstate::UNDEFINED_TABLE,
                format!("table \"{name}\" is not in the changefeed"),
            )),
            _ => {
                Err(invalid(format!("the changefeed has several tables \"{name}\""))
                    .hint("Name the schema too."))
            }
        }
    }

    fn check_addition(&self, spec: &Spec, target: &Target, high_water: base::Timestamp) -> Result<()> {
        let name = &target.full_name;
        if spec.targets.iter().any(|known| known.id == target.id) {
            return Err(Error::new(
                sqlstate::DUPLICATE_OBJECT,
                format!("table \"{name}\" is already in the changefeed"),
            ));
        }
        let Some(table) = self.reached.table_by_id(DescriptorId(target.id)) else {
            let message =
                format!("relation \"{name}\" did not exist at the checkpoint {}", decimal(high_water));
            return Err(Error::new(sqlstate::UNDEFINED_TABLE, message)
                .hint("Resume the feed until it has passed the creation of the table."));
        };
        if table.database.0 != spec.database {
            return Err(Error::unsupported("a changefeed of tables in several databases"));
        }
        Ok(())
    }

    fn target(&self, catalog: &Snapshot, id: DescriptorId) -> Result<Target> {
        let (name, full_name) = names(catalog, id)?;
        let topic = self.address.topic(if self.options.full_table_name { &full_name } else { &name });
        Ok(Target { id: id.0, full_name, topic })
    }

    /// Topics keep their names, unless the new URL has another `topic_prefix` or `topic_name`.
    fn name_topics(&self, spec: &mut Spec, old_address: Option<&Address>) -> Result<()> {
        let marker_topic = self.address.topic(MARKERS);
        if old_address.is_none_or(|old| old.topic(MARKERS) != marker_topic) {
            spec.marker_topic = None;
            for target in &mut spec.targets {
                target.topic = self.target(self.reached, DescriptorId(target.id))?.topic;
            }
        }
        let marker_topic = spec.marker_topic.take().unwrap_or(marker_topic);
        spec.marker_topic = self.options.transaction_markers.then_some(marker_topic);
        Ok(())
    }
}

/// The feed as a statement, without its secrets.
fn describe(details: &Details) -> String {
    let quoted = |text: &str| format!("'{}'", text.replace('\'', "''"));
    let option = |(name, value): &(String, Option<String>)| match value {
        None => name.clone(),
        Some(_) if name == "webhook_auth_header" => format!("{name} = 'redacted'"),
        Some(value) => format!("{name} = {}", quoted(value)),
    };
    let spec = &details.spec;
    let tables: Vec<&str> = spec.targets.iter().map(|target| target.full_name.as_str()).collect();
    let mut options: Vec<String> = spec.options.iter().map(option).collect();
    options
        .extend(spec.end.filter(|end| *end > spec.start).map(|end| format!("end_time = '{}'", decimal(end))));
    let sink = quoted(&external_storage::redact(&details.url));
    let with = if options.is_empty() { "" } else { " WITH " };
    format!("CREATE CHANGEFEED FOR TABLE {} INTO {sink}{with}{}", tables.join(", "), options.join(", "))
}
