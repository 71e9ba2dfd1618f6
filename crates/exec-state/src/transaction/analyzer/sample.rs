//! [`Sample`]: the statistics of a table, from the number of its rows and a random sample of them.

use std::hash::BuildHasher;
use std::sync::Arc;
use std::time::Duration;

use base::map::HashMap;
use base::memory::Reservation;
use catalog::{Distribution, TableDescriptor, TableStatistics};
use datum::row::Decoder;
use datum::{Datum, Result, RowLayout};
use proto::BoxFuture;
use sql_eval::Expr;
use tokio::time::{Instant, sleep};
use txn::{OwnWrites, ScanOptions};

use crate::basics::error::out_of_memory;
use crate::transaction::analyzer::Analyzer;
use crate::transaction::analyzer::key_sample::KeySample;
use crate::transaction::analyzer::sample_source::{SampleSource, stored_rows};
use crate::transaction::kv::SpanScan;
use crate::transaction::{StatementSession, Tx};

/// In the background, a scan pauses after each page for this many times as long as the page took.
const PAUSE_FACTOR: u32 = 9;
const PAUSE_MAX: Duration = Duration::from_secs(5);
const PAGE_BYTES: u64 = 256 << 10;
/// The sample has at most this many rows, and this many values.
const ROWS_MAX: usize = 30_000;
const VALUES_MAX: usize = 300_000;
/// Larger values are not kept. They count as different from all others.
pub(crate) const VALUE_BYTES_MAX: usize = 128;

base::threshold! {
    /// ANALYZE fetches a table with fewer rows as a whole. The leaseholders of a larger one count and sample it.
    FETCHED_ROWS: u64 = 2_000, Count "sql.analyze_fetched_rows", drawn 1..=16;
}

pub(crate) struct Sample {
    /// `None` stands for a value that is too large.
    rows: Vec<Vec<Option<Datum>>>,
    /// The keys of statistics objects in the same rows.
    keys: KeySample,
    rows_max: usize,
    /// The rows that were fetched, and the NULLs of each column in them.
    seen: u64,
    nulls: Vec<u64>,
    /// The rows of the table, if not all were fetched.
    table_rows: Option<f64>,
    decoder: Decoder,
    memory: Reservation,
}

impl Sample {
    /// Samples the table whose primary index has this layout, and the values of some keys over its row.
    ///
    /// Statistics are estimates, so a commit does not validate these reads.
    pub fn draw<'a>(
        analyzer: &'a Analyzer<'a>,
        tx: &'a mut Tx,
        layout: &'a Arc<RowLayout>,
        keys: &'a [Expr],
    ) -> BoxFuture<'a, Result<Sample>> {
        Box::pin(async move {
            let (node, session) = (analyzer.node, analyzer.session);
            let row_limit = FETCHED_ROWS.get();
            let options = ScanOptions {
                row_limit,
                byte_limit: PAGE_BYTES,
                own_writes: OwnWrites::All,
                untracked: true,
                ..ScanOptions::default()
            };
            let mut sample = Sample::new(analyzer, layout, keys);
            let fetched = sample.read(tx.scan_spans(layout.spans(), options), row_limit, tx, session).await?;
            if fetched < row_limit {
                return Ok(sample);
            }
            sample = Sample::new(analyzer, layout, keys);
            let source = SampleSource::choose(node, layout.clone()).await?;
            let rows = sample.read(source.scan(tx, 0.0), 0, tx, session).await?;
            let share = sample.rows_max as f64 / rows.max(1) as f64;
            sample.read(source.scan(tx, share), 0, tx, session).await?;
            sample.table_rows = Some((rows as f64 * source.scale).round());
            Ok(sample)
        })
    }

    fn new(analyzer: &Analyzer<'_>, layout: &RowLayout, keys: &[Expr]) -> Sample {
        let width = layout.width as usize;
        let rows_max = ROWS_MAX.min(VALUES_MAX / (width + keys.len()).max(1));
        Sample {
            rows: Vec::new(),
            keys: KeySample::new(keys.to_vec(), rows_max, analyzer.memory.reservation()),
            rows_max,
            seen: 0,
            nulls: vec![0; width],
            table_rows: None,
            decoder: layout.decoder(None),
            memory: analyzer.memory.reservation(),
        }
    }

    /// Adds the rows that a scan returns, until it has examined `row_limit` rows (0: all). Returns how many it has examined.
    async fn read(
        &mut self,
        mut scan: SpanScan,
        row_limit: u64,
        tx: &mut Tx,
        session: Option<&StatementSession>,
    ) -> Result<u64> {
        let before = tx.txn().rows_read();
        let mut row = vec![Datum::Null; self.decoder.width()];
        while row_limit == 0 || tx.txn().rows_read() - before < row_limit {
            let begun = Instant::now();
            let Some(page) = scan.next_page(tx).await? else { break };
            for (key, value) in stored_rows(page)? {
                match self.decoder.decode_over(key.as_bytes(), &value, &mut row) {
                    Ok(()) => self.add(&row)?,
                    Err(error) if session.is_some() => return Err(error),
                    Err(_) => {}
                }
            }
            match session {
                Some(session) => {
                    session.cancel.check()?;
                    tokio::task::yield_now().await;
                }
                None => sleep((begun.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await,
            }
        }
        Ok(tx.txn().rows_read() - before)
    }

    /// The size of a row in the sample, in bytes.
    fn bytes_of(row: &[Datum]) -> u64 {
        row.iter().map(|value| value.memory_size().min(VALUE_BYTES_MAX) as u64).sum()
    }

    /// Reservoir sampling (Vitter, 1985).
    fn add(&mut self, row: &[Datum]) -> Result<()> {
        self.nulls.iter_mut().zip(row).for_each(|(nulls, value)| *nulls += u64::from(value.is_null()));
        self.seen += 1;
        let kept = |value: &Datum| (value.memory_size() <= VALUE_BYTES_MAX).then(|| value.clone());
        if self.rows.len() < self.rows_max {
            self.memory.grow(Sample::bytes_of(row)).map_err(out_of_memory)?;
            self.rows.push(row.iter().map(kept).collect());
            return self.keys.put(self.rows.len() - 1, row);
        }
        // A hash instead of a random number: equal tables get equal statistics, and so equal plans.
        let place = foldhash::quality::FixedState::with_seed(0).hash_one(self.seen) % self.seen;
        if let Some(replaced) = self.rows.get_mut(place as usize) {
            *replaced = row.iter().map(kept).collect();
            self.keys.put(place as usize, row)?;
        }
        Ok(())
    }

    /// Frees all but the keys.
    pub fn into_keys(self) -> KeySample {
        self.keys.of_rows(self.table_rows.unwrap_or(self.seen as f64))
    }

    /// The statistics of the table and its columns, without their time.
    pub fn statistics(&self, table: &TableDescriptor) -> TableStatistics {
        let rows = self.table_rows.unwrap_or(self.seen as f64);
        let scale = rows / self.seen.max(1) as f64;
        let mut statistics = TableStatistics { rows, ..TableStatistics::default() };
        for (at, (column, nulls)) in table.columns.iter().zip(&self.nulls).enumerate() {
            let all = self.rows.iter().filter_map(|row| row.get(at));
            let large = all.clone().filter(|value| value.is_none()).count();
            let values: Vec<&Datum> = all.flatten().filter(|value| !value.is_null()).collect();
            let distinct = distinct(&values, large, (self.seen - nulls) as f64 * scale);
            statistics.columns.push((column.id, distinct, *nulls as f64 / self.seen.max(1) as f64));
            if Distribution::exists_for(column.ty.ty) && !values.is_empty() {
                let distribution =
                    Distribution::of(column.id, column.ty.ty, values, self.rows.len(), distinct);
                statistics.distributions.push(distribution);
            }
        }
        statistics
    }
}

/// Estimates the distinct values among `total`, from a sample of them.
fn distinct(values: &[&Datum], large: usize, total: f64) -> f64 {
    let mut counts: HashMap<&Datum, u32> = HashMap::default();
    values.iter().for_each(|value| *counts.entry(value).or_default() += 1);
    distinct_among(counts.into_values().chain(std::iter::repeat_n(1, large)), total)
}

/// The same from how often the sample has each value (Haas and Stokes, 1998).
pub(crate) fn distinct_among(counts: impl Iterator<Item = u32>, total: f64) -> f64 {
    let (mut sampled, mut found, mut once) = (0.0_f64, 0.0_f64, 0.0_f64);
    for count in counts {
        sampled += f64::from(count);
        found += 1.0;
        once += if count == 1 { 1.0 } else { 0.0 };
    }
    if sampled == 0.0 {
        return total;
    }
    (sampled * found / (sampled - once + once * sampled / total)).min(total).round()
}
