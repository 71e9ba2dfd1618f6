//! The log of a node, its filter, and `holdfast node log-level`, which changes the filter of a running node.

mod one_line;
mod queue;
mod raft_errors;

use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use server::telemetry::{LogChange, LogFilter};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Registry, fmt, reload};

use self::one_line::OneLine;
use self::queue::Class;
pub use self::queue::{count_in, flush, write_last};
use self::raft_errors::RaftErrors;
use crate::options::{NodeOptions, WrongOption};

/// openraft logs every step of its core at INFO.
const DEFAULT_FILTER: &str = "info,openraft=error";
const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];

/// Options of `holdfast node log-level`.
#[derive(Args, Debug)]
pub struct LogLevelOptions {
    /// The new filter, such as info,openraft=error,txn=debug. Without it, the command shows the filter.
    #[arg(value_name = "FILTER")]
    filter: Option<String>,
    /// Go back to the filter that the node has started with.
    #[arg(long, conflicts_with = "filter")]
    reset: bool,
    /// For all nodes of the cluster.
    #[arg(long)]
    all: bool,
    /// The node.
    #[command(flatten)]
    node: NodeOptions,
}

/// Sends the log to standard error. Returns its filter.
pub fn to_stderr(json: bool) -> Result<Arc<dyn LogFilter>> {
    let given = std::env::var("HOLDFAST_LOG").ok().and_then(|text| match EnvFilter::try_new(&text) {
        Ok(_) => Some(text),
        Err(error) => {
            base::errln!("HOLDFAST_LOG is ignored: {error}");
            None
        }
    });
    let at_start = given.unwrap_or_else(|| DEFAULT_FILTER.to_owned());
    queue::start().context("cannot start the thread of the log")?;
    let (filter, handle) = reload::Layer::new(EnvFilter::new(&at_start));
    let (registry, output) =
        (tracing_subscriber::registry().with(filter).with(RaftErrors), fmt::layer().with_writer(Output));
    if json {
        registry.with(output.json()).init()
    } else {
        registry.with(output.with_ansi(false)).init()
    }
    Ok(Arc::new(Filter { handle, current: Mutex::new(at_start.clone()), at_start }))
}

/// Puts each record into the queue, as one line.
struct Output;

impl<'a> fmt::MakeWriter<'a> for Output {
    type Writer = OneLine<queue::Writer>;

    fn make_writer(&'a self) -> Self::Writer {
        OneLine(queue::Writer(Class::Other))
    }

    fn make_writer_for(&'a self, event: &tracing::Metadata<'_>) -> Self::Writer {
        OneLine(queue::Writer(Class::of(event)))
    }
}

#[derive(Debug)]
struct Filter {
    handle: reload::Handle<EnvFilter, Registry>,
    at_start: String,
    current: Mutex<String>,
}

impl LogFilter for Filter {
    fn change(&self, change: LogChange) -> Result<String, String> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        let (filter, text) = match change {
            LogChange::Keep => return Ok(current.clone()),
            LogChange::Set(text) => (parse(&text)?, text),
            LogChange::Reset => (EnvFilter::new(&self.at_start), self.at_start.clone()),
        };
        // Once, under whichever of the two filters shows it.
        let log = || tracing::info!(from = current.as_str(), to = text.as_str(), "the log filter changes");
        let is_shown = tracing::enabled!(tracing::Level::INFO);
        if is_shown {
            log();
        }
        self.handle.reload(filter).map_err(|error| error.to_string())?;
        if !is_shown {
            log();
        }
        current.clone_from(&text);
        Ok(text)
    }
}

/// Accepts `LEVEL` and `TARGET=LEVEL` only. [`EnvFilter`] takes any other word for a target, so a mistyped level would
/// turn the whole log off.
fn parse(text: &str) -> Result<EnvFilter, String> {
    let is_name = |target: &str| {
        !target.is_empty() && target.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | ':'))
    };
    for directive in text.split(',') {
        let (target, level) = directive.split_once('=').unwrap_or(("all", directive));
        if !is_name(target) || !LEVELS.iter().any(|known| known.eq_ignore_ascii_case(level)) {
            let levels = LEVELS.join(", ");
            return Err(format!(
                "invalid log filter: `{directive}` is not LEVEL or TARGET=LEVEL; the levels are {levels}"
            ));
        }
    }
    EnvFilter::try_new(text).map_err(|error| format!("invalid log filter: {error}"))
}

/// Shows or changes the filter of one node or of all. A node that does not answer does not stop the others.
pub async fn log_level(options: &LogLevelOptions) -> Result<()> {
    let change = match &options.filter {
        Some(text) => parse(text).map(|_| LogChange::Set(text.clone())).map_err(WrongOption)?,
        None if options.reset => LogChange::Reset,
        None => LogChange::Keep,
    };
    if !options.all {
        base::outln!("{}", change_filter(&options.node, &change).await?);
        return Ok(());
    }
    let mut failures = Vec::new();
    for node in options.node.nodes().await? {
        match change_filter(&options.node.at(&node.address), &change).await {
            Ok(filter) => base::outln!("node {}: {filter}", node.node_id),
            Err(error) => failures.push(format!("node {}: {error:#}", node.node_id)),
        }
    }
    if !failures.is_empty() {
        bail!("{}", failures.join("; "));
    }
    Ok(())
}

async fn change_filter(options: &NodeOptions, change: &LogChange) -> Result<String> {
    options.call(async |node| node.log_filter(change).await).await
}
