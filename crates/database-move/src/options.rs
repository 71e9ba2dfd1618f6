//! The steps of `holdfast move`, and their options.

use std::convert::Infallible;
use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use clap::{Args, Subcommand};

/// The steps of a move. Each can be repeated.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// List what in the source will not work, and copy nothing. The exit status is 3 if there is a problem.
    Check(StartOptions),
    /// Copy roles, schema, settings and rows. Afterwards the target follows the source by itself.
    Start(StartOptions),
    /// Compare each table with its source by checksums. The exit status is 3 if one differs.
    Verify(Databases),
    /// After the writers have stopped: wait for the last change, and copy what the stream does not carry.
    Finish(FinishOptions),
    /// After finish --way-back, and after the writers have stopped again: return to the source.
    Back(Databases),
    /// Give up an unfinished move, or close the way back. Both databases keep their data.
    Stop(Databases),
}

/// The options of all steps.
#[derive(Args, Debug)]
pub struct Databases {
    /// The database in PostgreSQL, as a superuser.
    #[arg(long, env = "HOLDFAST_MOVE_SOURCE", hide_env_values = true, value_name = "URL")]
    pub source: SecretUrl,
    /// The database in Holdfast, as a superuser. Before the move it must be empty or missing.
    #[arg(long, env = "HOLDFAST_MOVE_TARGET", hide_env_values = true, value_name = "URL")]
    pub target: SecretUrl,
    /// The directory of pg_dump and pg_dumpall. Without it, those of the source's version are used if a package has
    /// installed them, and else those on the PATH.
    #[arg(long, env = "HOLDFAST_MOVE_PG_BIN", value_name = "DIR")]
    pub pg_bin: Option<PathBuf>,
}

/// The options of `check` and `start`.
#[derive(Args, Debug)]
pub struct StartOptions {
    #[command(flatten)]
    pub databases: Databases,
    /// How the nodes of Holdfast reach the source, if that differs from --source.
    #[arg(long, env = "HOLDFAST_MOVE_STREAM_URL", hide_env_values = true, value_name = "URL")]
    pub stream_url: Option<SecretUrl>,
    /// Leave out the statements of the schema that Holdfast refuses, with a warning for each.
    #[arg(long)]
    pub skip_refused: bool,
    /// Accept that this role has more rights in the target than in the source, and that its members and its code get
    /// them. It can be given several times.
    #[arg(long, value_name = "ROLE")]
    pub merge_role: Vec<String>,
}

/// The options of `finish`.
#[derive(Args, Debug)]
pub struct FinishOptions {
    #[command(flatten)]
    pub databases: Databases,
    /// Send all later changes of the target to the source, so that you can return.
    #[arg(long)]
    pub way_back: bool,
    /// How PostgreSQL reaches the target, if that differs from --target. Files in it are on PostgreSQL's machine.
    #[arg(long, env = "HOLDFAST_MOVE_WAY_BACK_URL", hide_env_values = true, value_name = "URL")]
    pub way_back_url: Option<SecretUrl>,
    /// Finish although the schema of the source has changed since the start. Make the same change in the target first.
    #[arg(long)]
    pub allow_schema_change: bool,
}

/// A connection string. It may have a password, so it is never shown.
#[derive(Clone)]
pub struct SecretUrl(pub String);

impl FromStr for SecretUrl {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<SecretUrl, Infallible> {
        Ok(SecretUrl(text.to_owned()))
    }
}

impl fmt::Debug for SecretUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretUrl")
    }
}
