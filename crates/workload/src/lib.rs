//! `holdfast workload`: generates load on any server that speaks PostgreSQL's protocol, and checks the data afterwards.
//!
//! A workload (`tpcc`, `kv`, `bank`) describes its tables, its transactions and its consistency conditions. The three
//! commands (`init`, `run`, `check`) are the same for all workloads. docs/operate/workloads.md is the manual.
//!
//! Each workload has a schema of its own, and each statement names that schema, so no other table is ever touched.
#![deny(clippy::print_stdout, clippy::print_stderr)] // They panic on a closed pipe: see `base::output`.

mod bank;
mod check;
mod client;
mod init;
mod kv;
mod options;
mod pace;
mod random;
mod run;
mod statistics;
mod tpcc;

use std::io::Write as _;
use std::sync::Arc;

use anyhow::{Context as _, Result};

use crate::bank::Bank;
pub use crate::check::Inconsistent;
use crate::client::Servers;
use crate::kv::Kv;
pub use crate::options::Command;
use crate::options::{Init, Name, Run};
use crate::tpcc::{Scale, Tpcc};

/// Runs a command.
///
/// # Errors
/// [`Inconsistent`] if `check` finds a violated condition.
pub fn run(command: Command) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    match command {
        Command::Init(command) => runtime.block_on(init_workload(command)),
        Command::Run(command) => runtime.block_on(run_workload(command)),
        Command::Check { workload, target } => {
            runtime.block_on(check_workload(workload, Servers::new(&target)?))
        }
    }
}

async fn init_workload(command: Init) -> Result<()> {
    match command {
        Init::Tpcc { warehouses, scale_down, colocate, options } => {
            let distribution = if colocate { tpcc::WAREHOUSE_COLUMNS } else { &[] };
            init::init(Arc::new(Scale { warehouses, scale_down }), distribution, &options).await
        }
        Init::Kv { rows, value_bytes, options } => {
            init::init(Arc::new(kv::Size { rows, value_bytes }), &[], &options).await
        }
        Init::Bank { accounts, options } => init::init(Arc::new(Bank { accounts }), &[], &options).await,
    }
}

async fn run_workload(command: Run) -> Result<()> {
    match command {
        Run::Tpcc { wait, options } => {
            let servers = Servers::new(&options.target)?;
            let scale = Scale::read(&servers).await?;
            run::run(Arc::new(Tpcc { scale, wait }), servers, &options).await
        }
        Run::Kv { read_percent, options } => {
            let servers = Servers::new(&options.target)?;
            let size = kv::Size::read(&servers).await?;
            run::run(Arc::new(Kv { size, read_percent }), servers, &options).await
        }
        Run::Bank { options } => {
            let servers = Servers::new(&options.target)?;
            let bank = Bank::read(&servers).await?;
            run::run(Arc::new(bank), servers, &options).await
        }
    }
}

async fn check_workload(workload: Name, servers: Servers) -> Result<()> {
    let conditions = match workload {
        Name::Tpcc => Scale::read(&servers).await?.conditions(),
        Name::Kv => kv::Size::read(&servers).await?.conditions(),
        Name::Bank => Bank::read(&servers).await?.conditions(),
    };
    check::check(&conditions, &servers).await
}

/// Prints a line. Unlike `println!`, it does not panic if the reader of a pipe has gone.
fn print(line: &str) -> Result<()> {
    writeln!(std::io::stdout(), "{line}").context("cannot write to standard output")
}
