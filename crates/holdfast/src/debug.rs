//! `holdfast debug …`: reports, checks and repairs of a running cluster.

mod bundle;
mod check;
mod recover;

use std::time::Duration;

use anyhow::{Result, anyhow};
use clap::Subcommand;
use server::membership::join_service::{Answer, Question};
use server::repair::{RepairAnswer, RepairQuestion};

pub use self::bundle::process_facts;
pub use self::check::Inconsistent;
use crate::options::NodeOptions;

/// Commands that report, check and repair.
#[derive(Subcommand, Debug)]
pub enum DebugCommand {
    /// Collect the status, settings, ranges, jobs and metrics of all nodes, for the report of a fault.
    ///
    /// The archive has no rows, keys of rows, statements or secrets. The command needs no quorum: it names what is
    /// missing, and the exit status is 0 if it has written an archive.
    Bundle(bundle::Options),
    /// Compare the replicas of each range, and each table with its indexes.
    ///
    /// A replica that differs from the majority is rebuilt. Exit status: 0 if everything is consistent, 3 if something
    /// differs, 1 if something could not be checked.
    Check(check::Options),
    /// Bring back ranges that have lost their quorum for good. This can lose committed writes.
    ///
    /// Shows a plan and asks for confirmation. Then all surviving nodes restart themselves. The lost nodes can never
    /// return with their data.
    Recover(recover::Options),
    /// List the thresholds of this binary as JSON, with the values that a test would draw.
    #[command(hide = true)]
    Thresholds,
}

/// Runs the command.
pub fn run(command: DebugCommand) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        match command {
            DebugCommand::Bundle(options) => bundle::run(&options).await,
            DebugCommand::Check(options) => check::run(&options).await,
            DebugCommand::Recover(options) => recover::run(&options).await,
            DebugCommand::Thresholds => crate::thresholds::list().map(|list| base::outln!("{list}")),
        }
    })
}

async fn ask_repair(node: &NodeOptions, question: RepairQuestion, within: Duration) -> Result<RepairAnswer> {
    match node.ask(Question::Repair(question), within).await? {
        Answer::Repair(answer) => Ok(answer),
        _ => Err(unexpected(&node.rpc_addr)),
    }
}

fn unexpected(addr: &str) -> anyhow::Error {
    anyhow!("{addr} gave an unexpected answer")
}
