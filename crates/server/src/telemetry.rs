//! [`Telemetry`]: the logs and traces of a node. The binary owns the log's subscriber and the exporter.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

pub use exec::telemetry::{Report, SpanIds, StatementTrace, TraceExport};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The settings of a node's logs and traces. By default everything is off.
#[derive(Clone, Debug, Default)]
pub struct Telemetry {
    /// The default of `log_min_duration_statement`.
    pub slow_after: Option<Duration>,
    /// A task follows the waits of sessions, to log them and to name their blockers.
    pub watches_waits: bool,
    /// Where traces go.
    pub traces: Option<TraceExport>,
    /// The filter of the log, if it can be changed.
    pub log_filter: Option<Arc<dyn LogFilter>>,
    /// What a debug bundle says about the process.
    pub process: ProcessFacts,
}

/// What only the binary knows. It has removed the secrets.
#[derive(Clone, Debug, Default)]
pub struct ProcessFacts {
    /// The text of `--version`.
    pub version: &'static str,
    /// The cores and the memory.
    pub machine: Value,
    /// The options that were given.
    pub flags: Value,
}

/// Says what the process logs.
pub trait LogFilter: Debug + Send + Sync {
    /// Makes a change. Returns the filter that applies then.
    ///
    /// # Errors
    /// Why a filter is invalid. The old one stays.
    fn change(&self, change: LogChange) -> Result<String, String>;
}

/// A change of the [`LogFilter`]. It is part of an admin call.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum LogChange {
    /// None.
    Keep,
    /// To this filter.
    Set(String),
    /// To the filter that the node has started with.
    Reset,
}
