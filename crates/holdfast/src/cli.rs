//! The commands of the binary. The flags that several modules read are in [`crate::options`].

use clap::{Parser, Subcommand};

use crate::options::{DemoOptions, NodeCommand, StartOptions};

/// A distributed SQL database for PostgreSQL clients.
#[derive(Parser, Debug)]
#[command(name = "holdfast", version = env!("HOLDFAST_VERSION_TEXT"), about, max_term_width = 110)]
pub struct Cli {
    /// The command.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Start a node.
    ///
    /// When the node serves SQL, it prints sql_addr=, rpc_addr=, http_addr=, node_id= and `ready`, one per line. Logs
    /// go to standard error. SIGTERM drains and stops the node.
    Start(Box<StartOptions>),
    /// Start a test cluster on this machine. Ctrl-C stops it.
    Demo(DemoOptions),
    /// Run SQL statements: interactively, or from -e, -f or standard input.
    Sql(Box<crate::sql::SqlOptions>),
    /// Load a dump of MySQL, SQLite, SQL Server or PostgreSQL, a SQLite database file, or a CSV file.
    Import(Box<import::Options>),
    /// Move a database from PostgreSQL to Holdfast while its application runs.
    #[command(subcommand)]
    Move(database_move::Command),
    /// Measure a cluster or a PostgreSQL server with TPC-C or a simpler workload.
    #[command(subcommand)]
    Workload(workload::Command),
    /// List the nodes of a cluster, stop a node, or remove nodes from the cluster.
    #[command(subcommand)]
    Node(NodeCommand),
    /// Make the certificates of a secure cluster: first the authority, then those of nodes and clients.
    #[command(subcommand)]
    Cert(crate::cert::CertCommand),
    /// Check backups, without a cluster.
    #[command(subcommand)]
    Backup(crate::backup::BackupCommand),
    /// Check the audit log, without a cluster.
    #[command(subcommand)]
    Audit(crate::audit::AuditCommand),
    /// Change the roles of a primary cluster and its standby.
    #[command(subcommand)]
    Standby(crate::standby::StandbyCommand),
    /// Collect the state of a cluster, check its data, or recover ranges that have lost their quorum.
    #[command(subcommand)]
    Debug(crate::debug::DebugCommand),
    /// Print a script with which a shell completes the commands and flags of holdfast.
    Completions(crate::completions::CompletionOptions),
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }
}
