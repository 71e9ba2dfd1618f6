//! The command line.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum, value_parser};

/// The commands of `holdfast workload`.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Create the tables of a workload, and load their rows.
    #[command(subcommand)]
    Init(Init),
    /// Run the transactions of a workload, and print their rates and latencies.
    #[command(subcommand)]
    Run(Run),
    /// Check the consistency conditions of a workload at one snapshot. The exit status is 3 if one is violated.
    Check {
        /// The workload whose tables are checked.
        #[arg(value_enum)]
        workload: Name,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Name {
    Tpcc,
    Kv,
    Bank,
}

#[derive(Subcommand, Debug)]
pub enum Init {
    /// Load the nine tables of TPC-C into the schema tpcc.
    Tpcc {
        /// Number of warehouses. Each has about 500,000 rows.
        #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(i32).range(1..=100_000))]
        warehouses: i32,
        /// Divide the numbers of items, customers and orders by this, for a quick trial. At most 100.
        #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(i32).range(1..=100))]
        scale_down: i32,
        /// Make the warehouse the distribution column of all tables but item. PostgreSQL refuses this.
        #[arg(long)]
        colocate: bool,
        #[command(flatten)]
        options: InitOptions,
    },
    /// Load a table of keys and values into the schema kv.
    Kv {
        /// Number of rows.
        #[arg(long, value_name = "N", default_value_t = 100_000, value_parser = value_parser!(i32).range(1..))]
        rows: i32,
        /// Size of each value, from 16 to 10000.
        #[arg(long, value_name = "BYTES", default_value_t = 100, value_parser = value_bytes)]
        value_bytes: i32,
        #[command(flatten)]
        options: InitOptions,
    },
    /// Load a table of accounts into the schema bank.
    Bank {
        /// Number of accounts. Fewer accounts cause more conflicts.
        #[arg(long, value_name = "N", default_value_t = 10_000, value_parser = value_parser!(i32).range(2..))]
        accounts: i32,
        #[command(flatten)]
        options: InitOptions,
    },
}

#[derive(Subcommand, Debug)]
pub enum Run {
    /// Run the five transactions of TPC-C. The result is not an audited TPC-C result.
    Tpcc {
        /// Emulate ten terminals for each warehouse, with the specification's keying and think times.
        #[arg(long)]
        wait: bool,
        #[command(flatten)]
        options: RunOptions,
    },
    /// Read and update single rows by their keys.
    Kv {
        /// Share of the statements that read.
        #[arg(long, value_name = "N", default_value_t = 50, value_parser = value_parser!(i32).range(0..=100))]
        read_percent: i32,
        #[command(flatten)]
        options: RunOptions,
    },
    /// Transfer money between random accounts.
    Bank {
        #[command(flatten)]
        options: RunOptions,
    },
}

#[derive(Args, Debug)]
pub struct Target {
    /// The database, at Holdfast or PostgreSQL. Repeat the flag to spread the connections over several nodes.
    #[arg(
        long,
        env = "HOLDFAST_URL",
        hide_env_values = true,
        value_name = "URL",
        default_value = "postgres://root@127.0.0.1:5433/holdfast"
    )]
    pub url: Vec<String>,
}

#[derive(Args, Debug)]
pub struct InitOptions {
    #[command(flatten)]
    pub target: Target,
    /// Replace the tables that an earlier init has created.
    #[arg(long)]
    pub drop: bool,
    /// Number of connections that load rows.
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = value_parser!(u16).range(1..))]
    pub clients: u16,
}

#[derive(Args, Debug)]
pub struct RunOptions {
    #[command(flatten)]
    pub target: Target,
    /// Number of connections.
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = value_parser!(u16).range(1..))]
    pub clients: u16,
    /// Begin at most this many transactions a second on average, over all connections.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1_000_000))]
    pub rate: Option<u32>,
    /// How long to measure. Ctrl-C ends the run early, and prints its summary.
    #[arg(long, value_name = "DURATION", default_value = "1min", value_parser = duration)]
    pub duration: Duration,
    /// Run for this long before the measurement begins.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub warm_up: Option<Duration>,
    /// Time between two lines of progress.
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = duration)]
    pub progress: Duration,
}

fn value_bytes(text: &str) -> Result<i32, &'static str> {
    let bytes: i32 = byte_size::flag(text)?;
    if (16..=10_000).contains(&bytes) { Ok(bytes) } else { Err("expected a size from 16 to 10000 bytes") }
}

fn duration(text: &str) -> Result<Duration, String> {
    let allowed = Duration::from_millis(100)..=Duration::from_secs(365 * 86_400);
    base::duration::parse(text)
        .filter(|duration| allowed.contains(duration))
        .ok_or_else(|| "expected a duration between 100ms and 365d, such as 30s or 10min".to_owned())
}
