//! ANALYZE reads each row once, and its statistics do not depend on what it has expected.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use proto::{BoxFuture, KvError, KvSender, Request, Response};
use range::LocalKv;

use crate::support::{Client, World};

/// The sample of a table with 600 columns.
const SAMPLE_ROWS: u64 = 500;
const ROWS: u64 = 3_000;

/// The rows of tables that scans have examined, and those that they have returned.
#[derive(Default)]
struct Counts {
    examined: AtomicU64,
    fetched: AtomicU64,
}

struct Counting(LocalKv, Arc<Counts>);

impl KvSender for Counting {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            let is_of_rows =
                matches!(&request, Request::Scan(scan) if scan.span.start >= exec::first_row_key());
            let response = self.0.send(request).await?;
            if is_of_rows && let Response::Scan(found) = &response {
                self.1.examined.fetch_add(found.examined, Ordering::Relaxed);
                self.1.fetched.fetch_add(found.rows.len() as u64, Ordering::Relaxed);
            }
            Ok(response)
        })
    }
}

/// What one ANALYZE has cost and found.
struct Analysis {
    examined: u64,
    fetched: u64,
    rows: u64,
    /// The share of NULLs in the column `early`.
    nulls: f64,
    statistics: Vec<Vec<Option<String>>>,
}

struct Table {
    world: World,
    client: Client,
    counts: Arc<Counts>,
}

impl Table {
    /// An empty table `t`, with these clauses after its columns.
    async fn new(clauses: &str) -> Table {
        let counts = Arc::new(Counts::default());
        let world = World::over(|kv| Arc::new(Counting(kv.clone(), counts.clone())), |_| {}).await;
        let mut client = world.client().await;
        let padding: String = (3..600).map(|n| format!(", c{n} bool")).collect();
        client
            .rows(&format!("CREATE TABLE t (id int PRIMARY KEY, early int, note text{padding}) {clauses}"))
            .await;
        Table { world, client, counts }
    }

    /// Inserts the rows from `first` to [`ROWS`]. `early` is NULL in the second half. A page has about 500 rows.
    async fn fill(&mut self, first: u64) {
        let rows = format!("SELECT i, CASE WHEN i <= {ROWS} / 2 THEN i % 7 END, repeat('x', 2000)");
        self.client.rows(&format!("INSERT INTO t {rows} FROM generate_series({first}, {ROWS}) i")).await;
    }

    async fn analyze(&mut self, name: &str) -> Analysis {
        self.world.advance(Duration::from_secs(1));
        self.counts.examined.store(0, Ordering::Relaxed);
        self.counts.fetched.store(0, Ordering::Relaxed);
        self.client.rows(&format!("ANALYZE {name}")).await;
        let examined = self.counts.examined.load(Ordering::Relaxed);
        let fetched = self.counts.fetched.load(Ordering::Relaxed);
        self.world.advance(Duration::from_secs(1));
        let rows =
            self.client.one(&format!("SELECT reltuples::int FROM pg_class WHERE relname = '{name}'")).await;
        let statistics = format!(
            "SELECT null_frac, n_distinct, most_common_freqs, histogram_bounds FROM pg_stats
             WHERE tablename = '{name}' AND attname IN ('early', 'id') ORDER BY attname"
        );
        let statistics = self.client.rows(&statistics).await;
        let nulls = statistics[0][0].as_deref().unwrap().parse().unwrap();
        Analysis { examined, fetched, rows: rows.parse().unwrap(), nulls, statistics }
    }
}

impl Analysis {
    /// All of [`ROWS`] were read once, and little more than the sample was fetched.
    fn assert_one_cheap_scan(&self) {
        assert_eq!((self.examined, self.rows), (ROWS, ROWS));
        assert!((SAMPLE_ROWS..SAMPLE_ROWS * 3 / 2).contains(&self.fetched), "{}", self.fetched);
        assert!((0.4..0.6).contains(&self.nulls), "{}", self.nulls);
        let sampled_nulls = self.nulls * SAMPLE_ROWS as f64;
        assert!((sampled_nulls - sampled_nulls.round()).abs() < 0.01, "{}", self.nulls);
    }
}

#[tokio::test]
async fn a_table_that_grows_and_shrinks_a_thousandfold_is_read_once() {
    let mut table = Table::new("").await;
    table.fill(ROWS - 2).await;
    assert_eq!(table.analyze("t").await.examined, 3);
    table.client.rows("DELETE FROM t").await;
    table.fill(1).await;
    table.analyze("t").await.assert_one_cheap_scan();

    table.client.rows("DELETE FROM t WHERE id % 1000 <> 0").await;
    let shrunk = table.analyze("t").await;
    assert_eq!((shrunk.examined, shrunk.fetched, shrunk.rows), (3, 3, 3));
    assert!((shrunk.nulls - 2.0 / 3.0).abs() < 0.001);
}

#[tokio::test]
async fn without_counters_one_scan_gives_the_same_statistics() {
    for clauses in ["", "WITH (distribution_column = 'id', shard_count = 8)"] {
        let mut table = Table::new(clauses).await;
        table.fill(1).await;
        let first = table.analyze("t").await;
        first.assert_one_cheap_scan();
        table.client.rows("SELECT pg_stat_reset()").await;
        let blind = table.analyze("t").await;
        assert_eq!((blind.examined, blind.rows), (ROWS, ROWS));
        assert!((first.fetched + 1..ROWS * 4 / 5).contains(&blind.fetched), "{}", blind.fetched);
        assert_eq!(blind.statistics, first.statistics);
    }
}

#[tokio::test]
async fn a_partition_is_read_once() {
    let mut table = Table::new("PARTITION BY RANGE (id)").await;
    table.client.rows("CREATE TABLE part PARTITION OF t DEFAULT").await;
    table.fill(1).await;
    table.analyze("part").await.assert_one_cheap_scan();
}

#[tokio::test]
async fn deletions_that_the_counters_have_missed_cost_a_second_scan_and_no_accuracy() {
    let mut table = Table::new("").await;
    table.fill(1).await;
    // This gateway is not asked for its counters, and does not save them.
    let mut other = table.world.distant_client().await;
    other.rows("DELETE FROM t WHERE id % 3 <> 0").await;
    let misled = table.analyze("t").await;
    assert_eq!((misled.examined, misled.rows), (2 * ROWS / 3, ROWS / 3));
    let next = table.analyze("t").await;
    assert_eq!((next.examined, next.rows), (ROWS / 3, ROWS / 3));
    assert_eq!(misled.statistics, next.statistics);
}
