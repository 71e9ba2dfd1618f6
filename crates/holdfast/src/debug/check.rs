//! `holdfast debug check`: has a node check all ranges and tables, and prints what is not consistent.

use std::time::Duration;

use anyhow::{Result, bail};
use base::Key;
use clap::{Args, ValueEnum};
use server::cluster::admin::AdminError;
use server::cluster::join_service::Question;
use server::repair::{RangeReport, RepairAnswer, RepairQuestion, TableReport, Verdict};

use super::{ask_repair, say, unexpected};
use crate::options::NodeOptions;

const MEET_WITHIN: Duration = Duration::from_secs(5);
/// A table is checked by one question. Its snapshot is gone after `--gc-ttl` anyway.
const CHECK_WITHIN: Duration = Duration::from_secs(24 * 3600);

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
    node.ask(Question::Nodes, MEET_WITHIN).await?;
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
    if any(Verdict::Incomplete) {
        bail!("not everything could be checked");
    }
    Ok(())
}

async fn check_ranges(node: &NodeOptions, verdicts: &mut Vec<Verdict>) -> Result<()> {
    let mut from = Key::MIN;
    while from < Key::MAX {
        let answer = ask_repair(node, RepairQuestion::CheckRanges(from), CHECK_WITHIN).await?;
        let RepairAnswer::Ranges(reports) = answer else { return Err(unexpected(&node.rpc_addr)) };
        from = reports.last().ok_or_else(|| unexpected(&node.rpc_addr))?.span.end.clone();
        reports.iter().for_each(show_range);
        verdicts.extend(reports.iter().map(RangeReport::verdict));
    }
    Ok(())
}

fn show_range(report: &RangeReport) {
    let range = report.range.0;
    match (&report.index, report.verdict()) {
        (_, Verdict::Consistent) => return,
        (Err(why), _) => say(format_args!("range {range} from {} was not checked: {why}", report.span.start)),
        (Ok(index), Verdict::Incomplete) => {
            say(format_args!("range {range} was checked in part at log index {index}"))
        }
        (Ok(index), Verdict::Inconsistent) => {
            say(format_args!("range {range} is not consistent at log index {index}"))
        }
    }
    report.lines(true).iter().for_each(|line| say(format_args!("  {line}")));
}

async fn check_tables(node: &NodeOptions, verdicts: &mut Vec<Verdict>) -> Result<()> {
    let answer = ask_repair(node, RepairQuestion::Tables, CHECK_WITHIN).await?;
    let RepairAnswer::Tables(tables) = answer else { return Err(unexpected(&node.rpc_addr)) };
    for (id, name) in tables {
        let answer = ask_repair(node, RepairQuestion::CheckTable(id, name.clone()), CHECK_WITHIN).await?;
        let RepairAnswer::Table(report) = answer else { return Err(unexpected(&node.rpc_addr)) };
        show_table(&name, &report);
        verdicts.push(report.verdict());
    }
    Ok(())
}

/// Lists the objects that keep the meaning of version 0.2.0. They are consistent, so the exit status does not change.
async fn list_legacy_objects(node: &NodeOptions) -> Result<()> {
    let objects = match ask_repair(node, RepairQuestion::LegacyObjects, CHECK_WITHIN).await {
        Ok(RepairAnswer::LegacyObjects(objects)) => objects,
        Ok(_) => return Err(unexpected(&node.rpc_addr)),
        // That node knows only one meaning.
        Err(error) if matches!(error.downcast_ref(), Some(AdminError::TooOld { .. })) => return Ok(()),
        Err(error) => return Err(error),
    };
    for (object, rebuild) in &objects {
        say(format_args!("{object} keeps the meaning of version 0.2.0; to rebuild it:"));
        say(format_args!("  {rebuild}"));
    }
    if !objects.is_empty() {
        say(format_args!(
            "objects with the meaning of version 0.2.0: {}; rebuild them at cluster version 6",
            objects.len()
        ));
    }
    Ok(())
}

fn show_table(name: &str, report: &TableReport) {
    if let Some(why) = &report.error {
        say(format_args!("table {name} was not checked: {why}"));
    }
    if report.count > 0 {
        say(format_args!("table {name} with {} rows is not consistent", report.rows));
    }
    for problem in &report.problems {
        say(format_args!("  index {}: {} {}", problem.index, problem.kind, problem.values));
    }
    if let more @ 1.. = report.count.saturating_sub(report.problems.len() as u64) {
        say(format_args!("  and {more} more"));
    }
}

fn summarize(what: &str, verdicts: &[Verdict]) {
    let [consistent, inconsistent, incomplete] =
        [Verdict::Consistent, Verdict::Inconsistent, Verdict::Incomplete]
            .map(|verdict| verdicts.iter().filter(|other| **other == verdict).count());
    say(format_args!(
        "{what}: {consistent} consistent, {inconsistent} not consistent, {incomplete} not fully checked"
    ));
}
