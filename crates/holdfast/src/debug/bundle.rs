//! `holdfast debug bundle`: collects the state of all nodes into one archive, for the report of a fault.
//!
//! The command calls each node itself, so it needs no quorum, and shows where the nodes disagree.
//! [`server::debug_bundle`] has the rules for what a bundle may contain.

mod archive;
mod collect;
mod process;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use serde_json::{Value, json};
use server::debug_bundle::json_text;

use self::collect::{Gap, NodeFiles};
pub use self::process::process_facts;
use crate::options::{NodeOptions, WrongOption, duration};

const TIMEOUT_MAX: Duration = Duration::from_secs(3600);

/// Options of `holdfast debug bundle`.
#[derive(Args, Debug)]
pub struct Options {
    /// The archive to create, such as bundle.tar.gz; - is standard output.
    #[arg(value_name = "FILE")]
    output: PathBuf,
    /// How long to wait for a node.
    #[arg(long, default_value = "20s", value_name = "DURATION")]
    timeout: String,
    #[command(flatten)]
    node: NodeOptions,
}

/// Writes the archive, and says on standard error what it lacks.
pub async fn run(options: &Options) -> Result<()> {
    let timeout = duration("timeout", &options.timeout)?;
    if timeout.is_zero() || timeout > TIMEOUT_MAX {
        return Err(WrongOption("--timeout must be between 1ms and 1h".to_owned()).into());
    }
    archive::check(&options.output)?;
    // Each file of each node has a connection of its own.
    crate::start::raise_file_limit();
    let now_ms = base::env::os::env().clock().wall() / 1_000_000;
    let nodes = collect::cluster(&options.node, timeout).await?;
    let summary = json_text(&summary(&nodes, now_ms));
    let mut files = vec![("summary.json".to_owned(), summary.as_str())];
    for node in &nodes {
        let folder = node.name();
        files.extend(node.files.iter().map(|(name, text)| (format!("nodes/{folder}/{name}"), text.as_str())));
    }
    archive::write(&options.output, &files, now_ms / 1000)?;
    nodes.iter().for_each(report_gaps);
    let answered = nodes.iter().filter(|node| !node.files.is_empty()).count();
    base::errln!("wrote {} with {answered} of {} nodes", archive::name(&options.output), nodes.len());
    Ok(())
}

fn summary(nodes: &[NodeFiles], now_ms: u64) -> Value {
    let row = |node: &NodeFiles| {
        let missing: Value = node.gaps.iter().map(|(name, gap)| (*name, gap.reason.as_str())).collect();
        json!({ "node": node.id.map(|id| id.0), "address": node.addr, "missing": missing })
    };
    let nodes: Value = nodes.iter().map(row).collect();
    json!({ "collected_by": env!("HOLDFAST_VERSION_TEXT"), "time_ms": now_ms, "nodes": nodes })
}

/// Prints one line for the files that are missing for the same reason.
fn report_gaps(node: &NodeFiles) {
    let mut gaps: Vec<&(&str, Gap)> = node.gaps.iter().collect();
    gaps.sort_by_key(|(_, gap)| gap.reason.clone());
    for same in gaps.chunk_by(|one, next| one.1.reason == next.1.reason) {
        let names: Vec<&str> = same.iter().map(|(name, _)| *name).collect();
        base::errln!("node {}: missing {}: {}", node.name(), names.join(", "), same[0].1.detail);
    }
}
