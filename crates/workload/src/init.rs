//! `init`: creates the tables of a workload, and loads them over several connections.
//!
//! The table `holdfast_workload` marks a schema as ours: `--drop` drops nothing without it. It gets its rows, the sizes
//! of the data set, after all others. So `run` and `check` need no flags for sizes, and notice an unfinished load.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use base::env::Rng;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::client::{Client, Servers, is_conflict, sqlstate};
use crate::options::InitOptions;
use crate::print;

const MARKER: &str = "holdfast_workload";
const PROGRESS_EVERY: Duration = Duration::from_secs(5);
const ATTEMPTS_MAX: u32 = 10;
const PART_ROWS: i32 = 5_000;

/// The tables of a workload, and their first rows.
pub trait DataSet: Send + Sync {
    /// The name of the workload and of its schema.
    fn schema(&self) -> &'static str;

    /// The name and the column list of each table.
    fn tables(&self) -> &'static [(&'static str, &'static str)];

    /// The statements that create secondary indexes.
    fn indexes(&self) -> &'static [&'static str] {
        &[]
    }

    /// The values for [`stored_size`], by name.
    fn sizes(&self) -> Vec<(&'static str, i32)>;

    /// The number of parts that can be loaded independently.
    fn parts(&self) -> i32;

    /// The rows of one part, by table, in the text format of COPY. `now` is the server's time.
    fn rows(&self, part: i32, rng: &Rng, now: &str) -> Vec<(&'static str, String)>;
}

/// The number of parts of a table with the keys from 1 to `rows`.
pub fn part_count(rows: i32) -> i32 {
    (rows - 1) / PART_ROWS + 1
}

/// The keys of one of these parts.
pub fn part_keys(part: i32, rows: i32) -> RangeInclusive<i32> {
    let before = part * PART_ROWS;
    (before + 1)..=before.saturating_add(PART_ROWS).min(rows)
}

/// `distribution` has pairs of a table and its distribution column.
pub async fn init(
    data: Arc<dyn DataSet>,
    distribution: &[(&str, &str)],
    options: &InitOptions,
) -> Result<()> {
    let began = Instant::now();
    let schema = data.schema();
    let servers = Servers::new(&options.target)?;
    let mut client = servers.connect(0).await?;
    // A wrong URL must show before anything is dropped.
    let mut loaders = Vec::new();
    for number in 0..usize::from(options.clients) {
        loaders.push(servers.connect(number).await?);
    }
    create_tables(data.as_ref(), distribution, options.drop, &mut client).await?;

    let now: String = client.row("SELECT localtimestamp::text", &[]).await?.try_get(0)?;
    let load = Arc::new(Load { data: data.clone(), now, next: AtomicI32::new(0), done: AtomicI32::new(0) });
    let mut tasks = JoinSet::new();
    for loader in loaders {
        tasks.spawn(load.clone().work(loader));
    }
    loop {
        match tokio::time::timeout(PROGRESS_EVERY, tasks.join_next()).await {
            Ok(Some(ended)) => ended?.context("the load has failed; repeat it with --drop")?,
            Ok(None) => break,
            Err(_) => {
                print(&format!("loaded {} of {} parts", load.done.load(Ordering::Relaxed), data.parts()))?
            }
        }
    }
    for (table, _) in data.tables() {
        client.script(&format!("ANALYZE {schema}.{table}")).await?;
    }
    let sizes: Vec<String> =
        data.sizes().iter().map(|(name, value)| format!("('{name}', {value})")).collect();
    client.script(&format!("INSERT INTO {schema}.{MARKER} VALUES {}", sizes.join(", "))).await?;
    print(&format!("loaded the schema {schema} in {:.1} s", began.elapsed().as_secs_f64()))
}

/// Reads one of [`DataSet::sizes`] from the database.
pub async fn stored_size(
    client: &mut Client,
    schema: &str,
    name: &str,
    allowed: RangeInclusive<i32>,
) -> Result<i32> {
    let sql = format!("SELECT value FROM {schema}.{MARKER} WHERE name = $1");
    let rows = match client.query(&sql, &[&name]).await {
        Err(error) if matches!(sqlstate(&error), Some("42P01" | "3F000")) => {
            bail!("this database has no workload {schema}; run `holdfast workload init {schema}` first")
        }
        answer => answer?,
    };
    let Some(row) = rows.first() else {
        bail!("the load has not finished; if it was stopped, run `holdfast workload init {schema} --drop`");
    };
    let value: i32 = row.try_get(0)?;
    ensure!(allowed.contains(&value), "{schema}.{MARKER} has the invalid value {value} for {name}");
    Ok(value)
}

async fn create_tables(
    data: &dyn DataSet,
    distribution: &[(&str, &str)],
    may_drop: bool,
    client: &mut Client,
) -> Result<()> {
    let schema = data.schema();
    let sql = "SELECT c.relname::text FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace \
               WHERE n.nspname::text = $1";
    let mut existing: Vec<String> = Vec::new();
    for row in client.query(sql, &[&schema]).await? {
        existing.push(row.try_get(0)?);
    }
    let mut tables = data.tables().to_vec();
    tables.push((MARKER, "name text PRIMARY KEY, value int NOT NULL"));

    // The statements of one query string are one transaction.
    let mut script = Vec::new();
    if existing.is_empty() {
        script.push(format!("CREATE SCHEMA IF NOT EXISTS {schema}"));
    } else {
        ensure!(
            existing.iter().any(|name| name == MARKER),
            "the schema {schema} has tables that this command has not created; use another database"
        );
        ensure!(may_drop, "the workload {schema} exists already; add --drop to replace its tables");
        script.extend(tables.iter().map(|(table, _)| format!("DROP TABLE IF EXISTS {schema}.{table}")));
    }
    for (table, columns) in &tables {
        let found = distribution.iter().find(|(name, _)| name == table);
        let options =
            found.map(|(_, column)| format!(" WITH (distribution_column = '{column}')")).unwrap_or_default();
        script.push(format!("CREATE TABLE {schema}.{table} ({columns}){options}"));
    }
    script.extend(data.indexes().iter().copied().map(str::to_owned));
    client.script(&script.join("; ")).await.context("cannot create the tables")
}

/// What the connections of a load share.
struct Load {
    data: Arc<dyn DataSet>,
    now: String,
    next: AtomicI32,
    done: AtomicI32,
}

impl Load {
    async fn work(self: Arc<Self>, client: Client) -> Result<()> {
        loop {
            let part = self.next.fetch_add(1, Ordering::Relaxed);
            if part >= self.data.parts() {
                return Ok(());
            }
            // The seed is fixed, so that two servers get the same rows.
            let batches = self.data.rows(part, &Rng::new(part as u64), &self.now);
            for (table, rows) in batches {
                let table = format!("{}.{table}", self.data.schema());
                let mut attempts = 1;
                while let Err(error) = client.copy(&table, &rows).await {
                    if !is_conflict(&error) || attempts == ATTEMPTS_MAX {
                        return Err(error.context(table.clone()));
                    }
                    attempts += 1;
                }
            }
            self.done.fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_have_each_key_once() {
        for rows in [1, PART_ROWS, PART_ROWS + 1] {
            assert!((0..part_count(rows)).flat_map(|part| part_keys(part, rows)).eq(1..=rows));
        }
        assert_eq!(*part_keys(part_count(i32::MAX) - 1, i32::MAX).end(), i32::MAX);
    }
}
