//! [`Sample`]: the statistics of a table, from the number of its rows and a random sample of them.
//!
//! One scan gives both. The sample is the rows whose keys have the lowest hashes (bottom-k sampling), and leaseholders
//! count all rows but return only those below a limit. That limit begins where the expected number of rows suggests, and
//! falls when the sample is full of lower hashes. So the expectation changes only the cost: equal tables get equal
//! statistics, and so equal plans.

use std::collections::BinaryHeap;
use std::sync::Arc;
use std::time::Duration;

use base::Key;
use base::map::HashMap;
use base::memory::Reservation;
use bytes::Bytes;
use catalog::{Distribution, TableDescriptor, TableStatistics};
use datum::row::Decoder;
use datum::{Datum, Result, RowLayout};
use proto::BoxFuture;
use sql_eval::Expr;
use tokio::time::{Instant, sleep};
use txn::{OwnWrites, Read, WantedValues};

use crate::basics::error::out_of_memory;
use crate::transaction::analyzer::Analyzer;
use crate::transaction::analyzer::key_sample::KeySample;
use crate::transaction::analyzer::sample_source::{
    SampleSource, rank, sample_program, scan_sample, share_with, stored_rows,
};
use crate::transaction::kv::SpanScan;
use crate::transaction::{StatementSession, Tx};

/// In the background, a scan pauses after each page for this many times as long as the page took.
const PAUSE_FACTOR: u32 = 9;
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The sample has at most this many rows, and this many values.
const ROWS_MAX: usize = 30_000;
const VALUES_MAX: usize = 300_000;
/// Larger values are not kept. They count as different from all others.
pub(crate) const VALUE_BYTES_MAX: usize = 128;
/// A [large value](datum::apart) of this size takes more than that in memory too, so it need not be fetched.
const FETCHED_BYTES_MAX: u64 = 8 * VALUE_BYTES_MAX as u64;
/// A scan asks for so many times the rows that it needs. That covers chance, and a table that is smaller than expected.
const MARGIN: f64 = 1.25;

base::threshold! {
    /// If it expects or has read so many rows, ANALYZE asks whether the table is so large that it should skip ranges.
    SMALL_ROWS: u64 = 2_000, Count "sql.analyze_small_rows", drawn 1..=16;
}

pub(crate) struct Sample {
    layout: Arc<RowLayout>,
    /// `None` stands for a value that is too large.
    rows: Vec<Vec<Option<Datum>>>,
    /// The keys of statistics objects in the same rows.
    keys: KeySample,
    /// One for each row. The first is the next to be replaced.
    entries: BinaryHeap<Entry>,
    rows_max: usize,
    /// The share of their rows that leaseholders return.
    share: f64,
    /// The rows that they have counted, and those that were candidates for the sample.
    examined: u64,
    fetched: u64,
    /// See [`SampleSource::scale`].
    scale: f64,
    decoder: Decoder,
    /// The large values that the keys use. The others stay references.
    wanted: WantedValues,
    memory: Reservation,
}

/// A row of the sample.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    rank: u64,
    /// Its number among the fetched rows.
    arrival: u64,
    /// Its position in [`Sample::rows`].
    place: usize,
}

impl Sample {
    /// Samples the table whose primary index has this layout, and the values of some keys over its row.
    ///
    /// Statistics are estimates, so a commit does not validate these reads.
    pub fn draw<'a>(
        analyzer: &'a Analyzer<'a>,
        tx: &'a mut Tx,
        table: &'a TableDescriptor,
        layout: &'a Arc<RowLayout>,
        keys: &'a [Expr],
    ) -> BoxFuture<'a, Result<Sample>> {
        Box::pin(async move {
            let mut expected_rows = analyzer.expected_rows(table);
            loop {
                let mut sample = Sample::scan(analyzer, tx, layout, keys, expected_rows).await?;
                if sample.rows.len() == sample.rows_max || sample.share >= 1.0 {
                    sample.restore_order();
                    return Ok(sample);
                }
                // The counters have missed deletions, as after a crash. A scan that expects nothing misses no row.
                expected_rows = 0.0;
            }
        })
    }

    async fn scan(
        analyzer: &Analyzer<'_>,
        tx: &mut Tx,
        layout: &Arc<RowLayout>,
        keys: &[Expr],
        expected_rows: f64,
    ) -> Result<Sample> {
        let mut sample = Sample::new(analyzer, layout, keys, expected_rows);
        let mut scan = scan_sample(tx, layout, layout.spans(), sample.share);
        let small_rows = SMALL_ROWS.get();
        // With a low share, the first page alone would cover a large part of a table whose ranges should be skipped.
        if expected_rows < small_rows as f64 {
            sample.read(&mut scan, small_rows, tx, analyzer.session).await?;
            if sample.examined < small_rows {
                return Ok(sample);
            }
        }
        let source = SampleSource::choose(analyzer.node, layout.clone()).await?;
        if source.scale > 1.0 {
            sample = Sample::new(analyzer, layout, keys, expected_rows / source.scale);
            sample.scale = source.scale;
            scan = source.scan(tx, sample.share);
        }
        sample.read(&mut scan, u64::MAX, tx, analyzer.session).await?;
        Ok(sample)
    }

    fn new(analyzer: &Analyzer<'_>, layout: &Arc<RowLayout>, keys: &[Expr], expected_rows: f64) -> Sample {
        let rows_max = ROWS_MAX.min(VALUES_MAX / (layout.width as usize + keys.len()).max(1));
        let used: Vec<u32> = keys.iter().flat_map(Expr::columns).collect();
        let unused: Vec<usize> =
            (0..layout.width).filter(|column| !used.contains(column)).map(|column| column as usize).collect();
        Sample {
            layout: layout.clone(),
            rows: Vec::new(),
            keys: KeySample::new(keys.to_vec(), rows_max, analyzer.memory.reservation()),
            entries: BinaryHeap::new(),
            rows_max,
            share: (MARGIN * rows_max as f64 / expected_rows.max(1.0)).min(1.0),
            examined: 0,
            fetched: 0,
            scale: 1.0,
            decoder: layout.decoder(None),
            wanted: WantedValues::new(layout, |_| true, &unused).fetching_below(FETCHED_BYTES_MAX),
            memory: analyzer.memory.reservation(),
        }
    }

    /// Adds the pages of a scan, until it ends or has examined `row_limit` rows.
    async fn read(
        &mut self,
        scan: &mut SpanScan,
        row_limit: u64,
        tx: &mut Tx,
        session: Option<&StatementSession>,
    ) -> Result<()> {
        while self.examined < row_limit {
            let begun = Instant::now();
            let before = tx.txn().rows_read();
            let Some(page) = scan.next_page(tx).await? else { break };
            self.examined += tx.txn().rows_read() - before;
            self.add_page(stored_rows(page)?, tx, session).await?;
            // A new share makes the pages useless that were read ahead, so it must save much.
            let needed = self.next_to_go().map(|entry| share_with(entry.rank));
            if let Some(share) = needed.filter(|share| *share < self.share / 2.0) {
                self.share = share;
                scan.set_program(sample_program(&self.layout, share));
            }
            match session {
                Some(session) => {
                    session.cancel.check()?;
                    tokio::task::yield_now().await;
                }
                None => sleep((begun.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await,
            }
        }
        Ok(())
    }

    /// Adds those rows of a page whose ranks are low enough.
    async fn add_page(
        &mut self,
        mut rows: Vec<(Key, Bytes)>,
        tx: &mut Tx,
        session: Option<&StatementSession>,
    ) -> Result<()> {
        rows.retain(|(key, _)| self.has_room_for(rank(&self.layout, key)));
        let mut row = vec![Datum::Null; self.decoder.width()];
        while !rows.is_empty() {
            let mut part = self.wanted.take_part(&mut rows);
            tx.fetch_values(&mut part, &self.wanted, Read::Untracked(OwnWrites::All)).await?;
            for (key, value) in part {
                self.fetched += 1;
                let rank = rank(&self.layout, &key);
                if !self.has_room_for(rank) {
                    continue;
                }
                match self.decoder.decode_over(key.as_bytes(), &value, &mut row) {
                    Ok(()) => self.add(rank, &row)?,
                    Err(error) if session.is_some() => return Err(error),
                    Err(_) => {}
                }
            }
            if let Some(session) = session {
                session.cancel.check()?;
            }
        }
        Ok(())
    }

    fn has_room_for(&self, rank: u64) -> bool {
        self.next_to_go().is_none_or(|entry| rank < entry.rank)
    }

    /// The row with the highest rank, if the sample is full.
    fn next_to_go(&self) -> Option<Entry> {
        self.entries.peek().copied().filter(|_| self.rows.len() == self.rows_max)
    }

    /// The size of a row in the sample, in bytes.
    fn bytes_of(row: &[Option<Datum>]) -> u64 {
        row.iter().map(|value| value.as_ref().map_or(VALUE_BYTES_MAX, Datum::memory_size) as u64).sum()
    }

    fn add(&mut self, rank: u64, row: &[Datum]) -> Result<()> {
        let small = |value: &Datum| {
            let is_small = !matches!(value, Datum::Apart(_)) && value.memory_size() <= VALUE_BYTES_MAX;
            is_small.then(|| value.clone())
        };
        let kept: Vec<Option<Datum>> = row.iter().map(small).collect();
        self.memory.grow(Sample::bytes_of(&kept)).map_err(out_of_memory)?;
        let place = match self.next_to_go() {
            Some(Entry { place, .. }) => {
                self.entries.pop();
                self.memory.shrink(Sample::bytes_of(&std::mem::replace(&mut self.rows[place], kept)));
                place
            }
            None => {
                self.rows.push(kept);
                self.rows.len() - 1
            }
        };
        self.entries.push(Entry { rank, arrival: self.fetched, place });
        self.keys.put(place, row)
    }

    /// Puts the rows into the order of the table. Their places depend on the rows that they have replaced.
    fn restore_order(&mut self) {
        let mut entries = std::mem::take(&mut self.entries).into_vec();
        entries.sort_unstable_by_key(|entry| entry.arrival);
        self.rows = take_in_order(&mut self.rows, &entries);
        self.keys.rows = take_in_order(&mut self.keys.rows, &entries);
    }

    fn table_rows(&self) -> f64 {
        (self.examined as f64 * self.scale).round()
    }

    /// Frees all but the keys.
    pub fn into_keys(self) -> KeySample {
        let table_rows = self.table_rows();
        self.keys.of_rows(table_rows)
    }

    /// The statistics of the table and its columns, without their time.
    pub fn statistics(&self, table: &TableDescriptor) -> TableStatistics {
        let rows = self.table_rows();
        let sampled = self.rows.len().max(1) as f64;
        let mut statistics = TableStatistics { rows, ..TableStatistics::default() };
        for (at, column) in table.columns.iter().enumerate().take(self.layout.width as usize) {
            let all = self.rows.iter().filter_map(|row| row.get(at));
            let large = all.clone().filter(|value| value.is_none()).count();
            let values: Vec<&Datum> = all.flatten().filter(|value| !value.is_null()).collect();
            let present = values.len() + large;
            let distinct = distinct(&values, large, present as f64 * (rows / sampled));
            statistics.columns.push((column.id, distinct, (self.rows.len() - present) as f64 / sampled));
            if Distribution::exists_for(column.ty.ty) && !values.is_empty() {
                let distribution =
                    Distribution::of(column.id, column.ty.ty, values, self.rows.len(), distinct);
                statistics.distributions.push(distribution);
            }
        }
        statistics
    }
}

/// The rows at the places of these entries.
fn take_in_order<T>(rows: &mut [Vec<T>], entries: &[Entry]) -> Vec<Vec<T>> {
    entries.iter().filter_map(|entry| rows.get_mut(entry.place).map(std::mem::take)).collect()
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
