//! [`Recorder`]: the task that samples a node for its history, and writes that to the disk.

mod incidents;
mod intervals;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use history::{Event, History, Kind, LastStop, Query, Record};
use rpc::Network;
use storage::{Engines, Health};
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use self::incidents::Incidents;
use self::intervals::Intervals;

/// Interval between two samples of the sessions.
const TICK: Duration = Duration::from_secs(1);
/// The records of statements that a start reads, because a restart or an upgrade may change plans.
const RECALLED_MAX: usize = 2000;

base::threshold! {
    /// How often each node adds its metrics and the statistics of its statements to its history.
    INTERVAL: Duration = Duration::from_secs(10), Time "history.interval",
        settable Duration::from_secs(1)..=Duration::from_secs(600);
}

/// Fills the history of one node.
pub struct Recorder {
    history: Arc<History>,
    sql: Arc<exec::Node>,
    engines: Engines,
    is_full: Arc<AtomicBool>,
    incidents: Incidents,
    intervals: Intervals,
}

impl Recorder {
    /// Gives the node its history. `is_full` says whether it refuses writes for lack of space.
    pub fn new(
        config: history::Config,
        sql: Arc<exec::Node>,
        engines: Engines,
        network: Network,
        is_full: Arc<AtomicBool>,
    ) -> Recorder {
        let log = engines.log.clone();
        let has_room = move || log.health() == Health::Ok;
        let history = Arc::new(History::new(sql.env.clone(), &sql.metrics, config, has_room));
        sql.set_history(history.clone());
        let (incidents, intervals) = (Incidents::new(network), Intervals::new(&sql));
        Recorder { history, sql, engines, is_full, incidents, intervals }
    }

    /// Runs until `stop`, and then ends the last interval. The drain of the node writes that one.
    pub async fn run(mut self, stop: CancellationToken) {
        self.record_start().await;
        stop.run_until_cancelled(self.sample()).await;
        self.intervals.close(&self.sql);
    }

    async fn record_start(&self) {
        let last_stop = self.history.last_stop().await;
        let before = match last_stop {
            LastStop::Clean => "; the last stop was clean",
            LastStop::Unclean => "; the last stop was not clean",
            LastStop::Unknown => "",
        };
        self.history.record(Record::Event(Event {
            at: self.sql.started,
            kind: "node started".to_owned(),
            detail: format!("version {}{before}", env!("CARGO_PKG_VERSION")),
            client: None,
        }));
        // No other node may have seen the stop: there was none, or all have stopped together.
        if let Some(Record::Metrics(last)) = self.before_start(Kind::Metrics, 1).await.pop() {
            let unrecorded_us = if matches!(last_stop, LastStop::Clean) { 0 } else { last.interval_us };
            self.history.record(Record::Event(Event {
                at: last.at.saturating_add_unsigned(unrecorded_us).min(self.sql.started - 1),
                kind: "node stopped".to_owned(),
                detail: "the records of the node end here, until its next start".to_owned(),
                client: None,
            }));
        }
    }

    /// The last records of earlier runs.
    async fn before_start(&self, kind: Kind, limit: usize) -> Vec<Record> {
        let query = Query { kind, from: 0, to: self.sql.started - 1, query_id: None, roles: None, limit };
        self.history.read(query).await.records
    }

    async fn sample(&mut self) {
        self.measure_disk().await;
        for record in self.before_start(Kind::Statement, RECALLED_MAX).await {
            if let Record::Statement(interval) = record {
                self.intervals.plans.add(&interval);
            }
        }
        let mut ticks = tokio::time::interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let is_full = self.is_full.load(Ordering::Relaxed);
            self.incidents.look(&self.sql, is_full);
            self.intervals.was_full |= is_full;
            self.sql.sample_sessions().await;
            // An interval ends at the nearest tick.
            let is_due = Instant::now() + TICK / 2 >= self.intervals.begun() + INTERVAL.get();
            if is_due {
                self.measure_disk().await;
                self.intervals.close(&self.sql);
            }
            if is_due || self.history.needs_flush() {
                self.history.flush().await;
            }
        }
    }

    /// While the disk does not answer, the last values stay.
    async fn measure_disk(&mut self) {
        let log = self.engines.log.clone();
        if let Some(stats) = self.history.ask_disk(move || log.stats()).await {
            self.intervals.disk = stats;
        }
    }
}
