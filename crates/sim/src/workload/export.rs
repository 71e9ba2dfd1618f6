//! Clients write and delete rows, while each node follows the table by exports. The rows at the start of an export, with
//! its versions applied, must be those of a historical read (B1 to B4, NW1 to NW4).

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::env::Rng;
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use catalog::Descriptor;
use futures::future::LocalBoxFuture;
use tokio::time::sleep;
use txn::{Coordinator, Error, ExportOptions, ExportedVersion, ScanOptions, TxnOptions};

use super::Workload;
use crate::session::{Failure, Rows, Session};
use crate::time;

/// With slices of eight keys, a commit of so many rows is open.
const KEYS: u64 = 100;

/// The pause between two exports beside a large write.
const HURRIED_PAUSE: Duration = Duration::from_millis(20);

/// The longest pause of the fastest consumer, which exports only the table.
const SHORT_PAUSE_MS: u64 = 200;

thread_local! {
    /// The number of statements in progress that write all rows. Clients and nodes share one thread.
    static LARGE_WRITES: Cell<u32> = const { Cell::new(0) };
}

/// The writes of the workload. [`follow_exports`] checks them.
pub struct Export;

impl Workload for Export {
    fn tables(&self) -> Vec<String> {
        vec![
            "CREATE TABLE IF NOT EXISTS exported (k int PRIMARY KEY, v int)".to_owned(),
            "ALTER TABLE exported SPLIT AT VALUES (50)".to_owned(),
        ]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        let (key, value) = (session.rng.below(KEYS), session.rng.below(1_000_000));
        let upsert = |keys: String| {
            format!(
                "INSERT INTO exported SELECT k, {value} FROM generate_series({keys}) k \
                 ON CONFLICT (k) DO UPDATE SET v = {value}"
            )
        };
        let kind = session.rng.below(50);
        let sql = match kind {
            0 => upsert(format!("0, {KEYS}")),
            1..15 => format!("DELETE FROM exported WHERE k IN ({key}, {})", KEYS - key),
            15..30 => upsert(format!("{}, {KEYS}, 40", key % 40)),
            // Few keys get many versions.
            _ => upsert(format!("{0}, {0}", key % 3 * 30)),
        };
        Box::pin(async move {
            let large = u32::from(kind == 0);
            LARGE_WRITES.set(LARGE_WRITES.get() + large);
            let done = session.ask(&sql).await;
            LARGE_WRITES.set(LARGE_WRITES.get() - large);
            done.map(drop)
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE exported SPLIT AT VALUES ({})", rng.below(KEYS))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["DELETE FROM exported WHERE k < 0".to_owned(), "SELECT k, v FROM exported ORDER BY k".to_owned()]
    }

    fn check(&self, _answers: &[Rows]) -> Result<(), String> {
        Ok(())
    }
}

/// Runs inside of a node. Returns the first contradiction.
pub async fn follow_exports(coordinator: &Arc<Coordinator>, rng: Rng) -> String {
    let table = loop {
        if let Some(table) = find_table(coordinator).await {
            break table;
        }
        sleep(Duration::from_millis(100)).await;
    };
    let consumer = || Consumer { coordinator, table: table.clone(), rng: rng.child() };
    tokio::select! {
        biased;
        wrong = consumer().run(1_500, true) => wrong,
        // Its intervals are so short that many ranges are idle in them.
        wrong = consumer().run(SHORT_PAUSE_MS, false) => wrong,
        // Garbage collection sometimes overtakes this one.
        wrong = consumer().run(15_000, false) => wrong,
    }
}

async fn find_table(coordinator: &Arc<Coordinator>) -> Option<Span> {
    let now = coordinator.clock().now().ok()?;
    let descriptors = scan(coordinator, catalog::keys::descriptors(), now).await.ok()?;
    descriptors.values().find_map(|bytes| match catalog::encoding::decode(bytes) {
        Ok(Descriptor::Table(table)) if table.name == "exported" => {
            let spans = table.spans();
            Some(spans.group.map_or_else(|| Span::prefix(spans.start()), |group| group.span()))
        }
        _ => None,
    })
}

type Table = BTreeMap<Key, Bytes>;

pub(super) async fn scan(coordinator: &Arc<Coordinator>, span: Span, at: Timestamp) -> Result<Table, Error> {
    let mut txn = coordinator.begin(TxnOptions { read_at: Some(at), ..TxnOptions::default() })?;
    txn.begin_statement()?;
    Ok(txn.scan_all(span, ScanOptions::default()).await?.into_iter().collect())
}

/// Exports one interval after the other.
struct Consumer<'a> {
    coordinator: &'a Arc<Coordinator>,
    table: Span,
    rng: Rng,
}

impl Consumer<'_> {
    /// If it `hurries`, exports follow each other closely beside a large write. So one of them passes the intents of the
    /// open commit, and the next one meets them again when they are committed (B2).
    async fn run(self, pause_ms_max: u64, hurries: bool) -> String {
        let mut known: Option<(Timestamp, Table)> = None;
        loop {
            let pause_ms = if known.is_some() { self.rng.below(pause_ms_max) } else { 100 };
            let until = time::now() + Duration::from_millis(pause_ms);
            let mut is_hurried = false;
            while !is_hurried && time::now() < until {
                is_hurried = hurries && LARGE_WRITES.get() > 0;
                sleep(HURRIED_PAUSE).await;
            }
            let Ok(now) = self.coordinator.clock().now() else { continue };
            let lag_ms = if is_hurried { 0 } else { self.rng.below(2) * self.rng.below(500) };
            let upto = now.sub(Duration::from_millis(lag_ms));
            let Some((after, before)) = &known else {
                known = scan(self.coordinator, self.table.clone(), upto).await.ok().map(|rows| (upto, rows));
                continue;
            };
            // The keys of all workloads, so that their shortcuts are compared with scans too.
            let is_wide = !is_hurried && pause_ms_max > SHORT_PAUSE_MS && self.rng.below(2) == 0;
            let span = if is_wide { Span::all() } else { self.table.clone() };
            let (after, upto, all_versions) = (*after, upto.max(*after), self.rng.below(3) > 0);
            match self.check(ExportOptions { span, after, upto, all_versions }, before).await {
                Ok(Ok(rows)) => known = Some((upto, rows)),
                Ok(Err(wrong)) => return format!("the export of ({after}, {upto}] {wrong}"),
                Err(Error::BelowGc { .. }) => {
                    base::sometimes!("garbage collection overtook an export");
                    known = None;
                }
                Err(_) => {}
            }
        }
    }

    /// Returns the rows at the end of the export, or what is wrong with it.
    async fn check(&self, options: ExportOptions, before: &Table) -> Result<Result<Table, String>, Error> {
        let (mut stream, mut versions) = (self.coordinator.export(options.clone()), Vec::new());
        loop {
            match stream.next_page().await {
                Ok(Some(page)) => versions.extend(page),
                Ok(None) => break,
                Err(Error::Unavailable { .. }) => sleep(Duration::from_millis(100)).await,
                Err(error) => return Err(error),
            }
        }
        let ExportOptions { after, upto, all_versions, .. } = options;
        let is_ordered = |a: &ExportedVersion, b: &ExportedVersion| {
            a.key < b.key || (all_versions && a.key == b.key && a.commit_ts > b.commit_ts)
        };
        if !versions.is_sorted_by(is_ordered)
            || versions.iter().any(|v| v.commit_ts <= after || v.commit_ts > upto)
        {
            return Ok(Err(format!("has versions out of order, or outside of it: {versions:?}")));
        }
        versions.retain(|version| self.table.contains(version.key.as_bytes()));
        let inside = versions.get(self.rng.below(versions.len() as u64) as usize).filter(|_| all_versions);
        let mut rows = Table::new();
        for at in inside.map(|version| version.commit_ts.prev()).into_iter().chain([upto]) {
            rows = scan(self.coordinator, self.table.clone(), at).await?;
            let replayed = replay(before.clone(), &versions, at);
            if let Some(key) =
                rows.keys().chain(replayed.keys()).find(|key| rows.get(*key) != replayed.get(*key))
            {
                let (read, replayed) = (rows.get(key), replayed.get(key));
                return Ok(Err(format!(
                    "gives {key} the value {replayed:?} at {at}, and a read finds {read:?}"
                )));
            }
        }
        base::sometimes!("an export was compared with a historical read");
        Ok(Ok(rows))
    }
}

/// Applies the versions up to this timestamp.
fn replay(mut rows: Table, versions: &[ExportedVersion], at: Timestamp) -> Table {
    for version in versions.iter().rev().filter(|version| version.commit_ts <= at) {
        match &version.value {
            Some(value) => rows.insert(version.key.clone(), value.clone()),
            None => rows.remove(&version.key),
        };
    }
    rows
}
