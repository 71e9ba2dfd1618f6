//! `holdfast debug check`: has a node check all ranges and tables, and prints what is not consistent.

use std::time::Duration;

use admin_api::pb::{NodeState, RangeCheck, TableCheck, Verdict};
use anyhow::{Result, bail};
use base::Key;
use base::outln;
use clap::{Args, ValueEnum};
use server::repair::{RepairAnswer, RepairQuestion};

use super::{ask_repair, unexpected};
use crate::options::NodeOptions;

/// Listing the legacy objects reads the whole catalog, which may take long.
const LIST_WITHIN: Duration = Duration::from_secs(24 * 3600);

/// A check has found a difference: exit status 3.
#[derive(Debug, thiserror::Error)]
#[error("the data are not consistent")]
pub struct Inconsistent;

/// Options of `holdfast debug check`.
#[derive(Args, Debug)]
pub struct Options {
    /// Run only one of the two checks.
    #[arg(long, value_name = "CHECK")]
    only: Option<Part>,
    /// Any node of the cluster.
    #[command(flatten)]
    through: NodeOptions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    Replicas,
    Indexes,
}

/// Runs the checks.
pub async fn run(options: &Options) -> Result<()> {
    let node = &options.through;
    // A wrong address must not wait as long as a check may take.
    let members = node.nodes().await?;
    if options.only != Some(Part::Indexes) {
        for silent in members.iter().filter(|member| member.state() == NodeState::Silent) {
            outln!("node {} does not answer, so its replicas may not be compared", silent.node_id);
        }
    }
    let (mut ranges, mut tables) = (Vec::new(), Vec::new());
    let checking = async {
        if options.only != Some(Part::Indexes) {
            check_ranges(node, &mut ranges).await?;
            summarize("ranges", &ranges);
        }
        if options.only != Some(Part::Replicas) {
            check_tables(node, &mut tables).await?;
            summarize("tables with indexes", &tables);
            list_legacy_objects(node).await?;
        }
        Ok::<(), anyhow::Error>(())
    };
    let checked = checking.await;
    let any = |verdict| ranges.contains(&verdict) || tables.contains(&verdict);
    if any(Verdict::Inconsistent) {
        return Err(checked.err().map_or_else(|| Inconsistent.into(), |error| error.context(Inconsistent)));
    }
    checked?;
    // A verdict that only a newer binary knows reads as unspecified.
    if any(Verdict::Incomplete) || any(Verdict::Unspecified) {
        bail!("not everything could be checked");
    }
    Ok(())
}

async fn check_ranges(options: &NodeOptions, verdicts: &mut Vec<Verdict>) -> Result<()> {
    let mut each = |check: RangeCheck| {
        show_range(&check);
        verdicts.push(check.verdict());
    };
    options.call(async |node| node.check_replicas(&mut each).await).await
}

fn show_range(check: &RangeCheck) {
    let RangeCheck { range_id, log_index, .. } = check;
    match (&check.error, check.verdict()) {
        (_, Verdict::Consistent) => return,
        (Some(why), _) => {
            let start = Key::from(check.start_key.as_slice());
            outln!("range {range_id} from {start} was not checked: {why}");
        }
        (None, Verdict::Incomplete | Verdict::Unspecified) => {
            outln!("range {range_id} was checked in part at log index {log_index}")
        }
        (None, Verdict::Inconsistent) => {
            outln!("range {range_id} is not consistent at log index {log_index}")
        }
    }
    check.replicas.iter().for_each(|replica| outln!("  {}", replica.description));
}

async fn check_tables(options: &NodeOptions, verdicts: &mut Vec<Verdict>) -> Result<()> {
    let mut each = |check: TableCheck| {
        show_table(&check);
        verdicts.push(check.verdict());
    };
    options.call(async |node| node.check_indexes(&mut each).await).await
}

/// Lists the objects that keep the meaning of version 0.2.0. They are consistent, so the exit status does not change.
async fn list_legacy_objects(node: &NodeOptions) -> Result<()> {
    let RepairAnswer::LegacyObjects(objects) =
        ask_repair(node, RepairQuestion::LegacyObjects, LIST_WITHIN).await?
    else {
        return Err(unexpected(&node.rpc_addr));
    };
    for (object, rebuild) in &objects {
        outln!("{object} keeps the meaning of version 0.2.0; to rebuild it:");
        outln!("  {rebuild}");
    }
    if !objects.is_empty() {
        outln!("objects with the meaning of version 0.2.0: {}", objects.len());
    }
    Ok(())
}

fn show_table(report: &TableCheck) {
    let name = &report.table;
    if let Some(why) = &report.error {
        outln!("table {name} was not checked: {why}");
    }
    if report.problem_count > 0 {
        outln!("table {name} with {} rows is not consistent", report.row_count);
    }
    for problem in &report.problems {
        outln!("  index {}: {} {}", problem.index, problem.kind, problem.values);
    }
    if let more @ 1.. = report.problem_count.saturating_sub(report.problems.len() as u64) {
        outln!("  and {more} more");
    }
}

fn summarize(what: &str, verdicts: &[Verdict]) {
    let [consistent, inconsistent, incomplete] =
        [Verdict::Consistent, Verdict::Inconsistent, Verdict::Incomplete]
            .map(|verdict| verdicts.iter().filter(|other| **other == verdict).count());
    outln!("{what}: {consistent} consistent, {inconsistent} not consistent, {incomplete} not fully checked");
}
