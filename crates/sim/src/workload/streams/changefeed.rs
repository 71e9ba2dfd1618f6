//! The workload `changefeed`: a feed sends to the [webhook](crate::webhook), and an operator pauses, alters and resumes it.

use std::collections::BTreeMap;
use std::time::Duration;

use base::Timestamp;
use serde_json::Value;
use tokio::time::sleep;

use super::follower::{DATABASE, Follower, IN_TIME, insist, tolerated};
use super::source::{Row, TABLES, trimmed};
use crate::session::{Failure, Rows};
use crate::time;
use crate::workload::{ask, linger, moment_of, number};

/// Requests take so long during the initial scan. So it has checkpoints, and can be paused between them.
const SCAN_DELAY: Duration = Duration::from_millis(700);

/// What has arrived.
#[derive(Default)]
struct Receiver {
    /// The versions of each table and key.
    versions: BTreeMap<(String, String), BTreeMap<Timestamp, Option<Row>>>,
    resolved: Option<Timestamp>,
}

pub async fn follow(mut follower: Follower<'_>) -> Result<(), Failure> {
    let (webhook, faults, tables) = (follower.shared.webhook.clone(), follower.rng.child(), &TABLES[..3]);
    follower.wait_for_tables().await;
    // So that the initial scan finds rows in each table.
    sleep(500 * time::TICK).await;
    linger(&follower.rng, 1_000).await;
    webhook.set_faults(Some(faults.clone()), SCAN_DELAY);
    let (job, path) = create(&follower, tables).await?;
    let (mut receiver, mut operate_at) = (Receiver::default(), time::now() + 6 * SCAN_DELAY);
    loop {
        let (has_faults, is_scanning) = (follower.has_faults(), receiver.resolved.is_none());
        let delay = if has_faults && is_scanning { SCAN_DELAY } else { Duration::ZERO };
        webhook.set_faults(has_faults.then(|| faults.clone()), delay);
        sleep(50 * time::TICK).await;
        let had_items = receiver.has("items");
        for message in webhook.take(&path) {
            let note = format!("gets {}", String::from_utf8_lossy(&message));
            follower.shared.journal.note(follower.name, &note);
            receiver.add(&message).map_err(|why| Failure::Wrong(format!("{why}: it {note}")))?;
        }
        if !had_items && receiver.has("items") {
            // After the checkpoint that follows this table, and before the next table has arrived.
            operate_at = time::now() + SCAN_DELAY / 5;
        }
        if !has_faults {
            operate_at = operate_at.min(time::now() + Duration::from_secs(1));
        }
        if operate_at <= time::now() {
            let pause_ms_max = tolerated(operate(&follower, job).await)?;
            operate_at = follower.within(pause_ms_max.unwrap_or(500));
        }
        if let Some(resolved) = receiver.resolved.filter(|_| follower.wants_comparison())
            && follower.compare(&receiver.rows_at(resolved), tables, resolved).await?
        {
            return Ok(());
        }
    }
}

/// Returns the job and its path. Each attempt has another one, because a statement without an answer may make a feed too.
async fn create(follower: &Follower<'_>, tables: &[&str]) -> Result<(u64, String), Failure> {
    let names: Vec<String> =
        tables.iter().map(|table| format!("{}.{table}", follower.source.schema)).collect();
    // If messages wait for the next checkpoint, an attempt has not yet sent those that the next one begins with.
    let (frequency, mut attempts) = (follower.rng.below(2), 0_u32);
    insist(async || {
        let session = follower.session(DATABASE).await?.patient(IN_TIME);
        attempts += 1;
        let sql = format!(
            "CREATE CHANGEFEED FOR {} INTO 'webhook-http://receiver/{attempts}' WITH updated, diff, resolved = '100ms', \
             min_checkpoint_frequency = '300ms', webhook_sink_config = '{{\"Flush\": {{\"Frequency\": \"{frequency}s\"}}}}'",
            names.join(", ")
        );
        let job: u64 = number(&ask(&session, &sql, &[]).await?)?;
        Ok((job, format!("/{attempts}")))
    })
    .await
}

/// Pauses or resumes the job. Returns the longest time until the next call, in milliseconds.
async fn operate(follower: &Follower<'_>, job: u64) -> Result<u64, Failure> {
    let session = follower.session(DATABASE).await?;
    let row = ask(&session, &format!("SHOW JOB {job}"), &[]).await?.concat();
    let (verb, pause_ms_max) = match row[4].as_str() {
        "paused" if follower.has_faults() && follower.rng.below(3) == 0 => {
            // This changes the order of the tables, and sends one of them again.
            let table = format!("{}.{}", follower.source.schema, TABLES[follower.rng.below(3) as usize]);
            let sql = format!("ALTER CHANGEFEED {job} DROP {table} ADD {table} WITH initial_scan");
            // An earlier statement may take effect late.
            return ask(&session, &sql, &["55000", "72000"]).await.map(|_| 300);
        }
        "paused" => ("RESUME", 4_000),
        // Sometimes for so long that garbage collection would overtake the feed (F5).
        "running" if follower.has_faults() => {
            ("PAUSE", if follower.rng.below(20) == 0 { 30_000 } else { 300 })
        }
        "running" | "reverting" => return Ok(2_000),
        _ => return Err(Failure::Wrong(format!("the changefeed has ended: {row:?}"))),
    };
    ask(&session, &format!("{verb} JOB {job}"), &[]).await.map(|_| pause_ms_max)
}

impl Receiver {
    fn add(&mut self, message: &[u8]) -> Result<(), String> {
        let value: Value = serde_json::from_slice(message).map_err(|error| error.to_string())?;
        let moment = |name: &str| value[name].as_str().and_then(|text| moment_of(text).ok());
        if let Some(resolved) = moment("resolved") {
            self.resolved = self.resolved.max(Some(resolved));
            return Ok(());
        }
        let (Some(table), Some(updated)) = (value["topic"].as_str(), moment("updated")) else {
            return Err("a message lacks a field".to_owned());
        };
        let (before, after) = (row_of(table, &value["before"]), row_of(table, &value["after"]));
        let versions = self.versions.entry((table.to_owned(), value["key"].to_string())).or_default();
        if let Some(first) = versions.get(&updated) {
            base::sometimes!("a changefeed sent a message again");
            return if *first == after { Ok(()) } else { Err(format!("this version was {first:?}")) };
        }
        let last = versions.last_key_value();
        if self.resolved >= Some(updated) {
            return Err("a new version comes below a resolved timestamp".to_owned());
        }
        if last.is_some_and(|(at, _)| *at > updated) {
            // A table that is added again is scanned at the checkpoint, which an earlier attempt may have passed.
            let known = versions.range(..updated).next_back().map(|(_, row)| row);
            let is_repeat = before.is_none() && known == Some(&after);
            return if is_repeat { Ok(()) } else { Err("a new version comes after a later one".to_owned()) };
        }
        // A row of a scan has none.
        if before.is_some() && last.map(|(_, row)| row) != Some(&before) {
            return Err(format!("a change is missing after {last:?}"));
        }
        versions.insert(updated, after);
        Ok(())
    }

    fn has(&self, table: &str) -> bool {
        let first = self.versions.range((table.to_owned(), String::new())..).next();
        first.is_some_and(|((name, _), _)| name == table)
    }

    /// They are sorted.
    fn rows_at(&self, at: Timestamp) -> Rows {
        let mut rows: Rows = self
            .versions
            .values()
            .filter_map(|versions| versions.range(..=at).next_back()?.1.clone())
            .collect();
        rows.sort();
        rows
    }
}

/// The names of the columns are sorted in the table too.
fn row_of(table: &str, value: &Value) -> Option<Row> {
    let columns = value.as_object()?.iter().filter(|(name, _)| *name != "rowid");
    let values = columns.map(|(_, value)| if value.is_null() { String::new() } else { value.to_string() });
    Some(trimmed(std::iter::once(table.to_owned()).chain(values).collect()))
}
