//! The files that a node contributes to `holdfast debug bundle` (docs/operate/reporting-faults.md).
//!
//! A bundle goes to people who may not see the cluster's data. So this code names each field that it copies, and never
//! serialises a whole record. It copies numbers, times, addresses and localities of nodes, and texts that Holdfast has
//! composed from these. It copies no key, no name from SQL, no statement, no URL and no text of an error. The id of the
//! cluster stays out too, because the gateway uses it as a secret.
//!
//! Each file is a call of its own, so that one which hangs does not cost the others.

mod metrics;
mod ranges;
mod work;

use std::sync::{Arc, Weak};

use base::thresholds::{self, Entry};
use proto::BoxFuture;
use range::WaitGraph;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::config::Config;
use crate::http::Health;
use crate::membership::join_service::NOT_RUNNING;
use crate::peers::range_status::RangeStatuses;
use crate::peers::txn_status::LocalSql;
use crate::telemetry::ProcessFacts;

/// One file of a node. It is part of an admin call, so new variants go to the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BundleFile {
    /// The binary, the machine, and whether the node is ready.
    Status,
    /// Flags and cluster settings.
    Settings,
    /// The page `/metrics`.
    Metrics,
    /// The replicas on the node.
    Ranges,
    /// The changes of ranges that the node decided on.
    RangeLog,
    /// Jobs and schedules, as the node has last seen them.
    Jobs,
    /// All stored jobs. Only this file needs a quorum.
    JobHistory,
    /// Sessions, and waits for row locks.
    Sessions,
}

impl BundleFile {
    /// All files, with their names in the archive.
    pub const ALL: [(BundleFile, &str); 8] = [
        (BundleFile::Status, "status.json"),
        (BundleFile::Settings, "settings.json"),
        (BundleFile::Metrics, "metrics.txt"),
        (BundleFile::Ranges, "ranges.json"),
        (BundleFile::RangeLog, "range-log.json"),
        (BundleFile::Jobs, "jobs.json"),
        (BundleFile::JobHistory, "job-history.json"),
        (BundleFile::Sessions, "sessions.json"),
    ];
}

/// Renders the files of this node, from those of its parts that have started.
#[derive(Clone, Default)]
pub(crate) struct BundleSource {
    health: Weak<Health>,
    process: ProcessFacts,
    replicas: Option<(RangeStatuses, Arc<WaitGraph>)>,
    sql: LocalSql,
}

impl BundleSource {
    /// The source of a node that has not opened its replicas yet.
    pub(crate) fn new(config: &Config, health: &Arc<Health>) -> BundleSource {
        BundleSource {
            health: Arc::downgrade(health),
            process: config.telemetry.process.clone(),
            ..BundleSource::default()
        }
    }

    /// The replicas are open, perhaps without a quorum.
    pub(crate) fn set_open(&mut self, ranges: &RangeStatuses, waits: &Arc<WaitGraph>, sql: &LocalSql) {
        self.replicas = Some((ranges.clone(), waits.clone()));
        self.sql = sql.clone();
    }

    /// The content of a file, or why there is none. The reason goes into the bundle, so it is a fixed text.
    pub(crate) fn render(self, file: BundleFile) -> BoxFuture<'static, Result<String, &'static str>> {
        Box::pin(async move {
            let health = self.health.upgrade().ok_or(NOT_RUNNING)?;
            let statuses = self.replicas.as_ref().map(|(statuses, _)| statuses).ok_or(NOT_RUNNING);
            let waits = self.replicas.as_ref().map(|(_, waits)| waits.as_ref()).ok_or(NOT_RUNNING);
            let sql = self.sql.get();
            // Until a node has started, it would report no jobs and the defaults of all settings.
            let sql = sql.as_deref().filter(|_| health.has_started()).ok_or(NOT_RUNNING);
            Ok(match file {
                BundleFile::Status => json_text(&self.status(&health)),
                BundleFile::Settings => json_text(&self.settings(sql.ok())),
                BundleFile::Metrics => metrics::without_names(&health.metrics_page()),
                BundleFile::Ranges => ranges::replicas(statuses?).await?,
                BundleFile::RangeLog => ranges::log(statuses?),
                BundleFile::Jobs => json_text(&work::jobs(sql?, statuses?)),
                BundleFile::JobHistory => work::job_history(sql?).await?,
                BundleFile::Sessions => json_text(&work::sessions(sql?, waits?)),
            })
        })
    }

    fn status(&self, health: &Health) -> Value {
        let statuses = self.replicas.as_ref().map(|(statuses, _)| statuses);
        let ready = health.ready();
        json!({
            "version": self.process.version,
            "machine": self.process.machine,
            "locality": statuses.map(|statuses| statuses.overview.locality().to_string()),
            "time_ms": statuses.map(|statuses| unix_ms(statuses.store.wall_time())),
            "ready": ready.is_ok(),
            "not_ready_because": ready.err(),
        })
    }

    fn settings(&self, sql: Option<&exec::Node>) -> Value {
        let cluster = sql.map(|sql| {
            let setting = |entry: &'static Entry| {
                let (value, origin) = sql.value_and_origin(entry);
                (entry.name, json!({ "value": entry.unit.show(value), "origin": origin }))
            };
            thresholds::settable().into_iter().map(setting).collect::<Value>()
        });
        json!({ "flags": self.process.flags, "cluster_settings": cluster })
    }
}

/// A value as the content of a file.
pub fn json_text(value: &Value) -> String {
    format!("{value:#}\n")
}

/// An array with each element on one line, for grep. The elements are texts, which take less memory than values.
fn json_rows(rows: Vec<String>) -> String {
    format!("[\n{}\n]\n", rows.join(",\n"))
}

fn unix_ms(wall_nanos: u64) -> u64 {
    wall_nanos / 1_000_000
}
