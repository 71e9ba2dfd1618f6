//! `holdfast move`: moves a database from PostgreSQL to Holdfast while its application runs.
//!
//! ```text
//!   check     `source_checks`, `role_merges`, and a trial of the `dump` that is rolled back;
//!             in the trial, a `probe` of `routines` and `statements`
//!   start     `dump` ──► `schema` ──► a `stream` copies the rows and follows
//!   verify    checksums of `tables`
//!   finish    `switch`: the last change, the `remainder` and `large_objects`, and a `stream` back
//! ```
//! The command is only a client of both servers, and keeps its `state` in the target. So it can be killed at any time,
//! and run again from any machine. docs/internals/moves.md has the invariants MV1 to MV8.
#![deny(clippy::print_stdout, clippy::print_stderr)] // They panic on a closed pipe: see `base::output`.

mod address;
mod dump;
mod large_objects;
mod options;
mod probe;
mod remainder;
mod report;
mod role_merges;
mod routines;
mod schema;
mod server;
mod source_checks;
mod stand_ins;
mod start;
mod state;
mod statements;
mod stream;
mod switch;
mod tables;
mod triggers;
mod verify;

pub use options::Command;
pub use report::Unfit;

/// Runs one step of a move.
///
/// # Errors
/// [`Unfit`] if the step has found a problem or a difference. Other errors come from the servers or from `pg_dump`.
pub fn run(command: &Command) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    match command {
        Command::Check(options) => runtime.block_on(start::check(options)),
        Command::Start(options) => runtime.block_on(start::start(options)),
        Command::Verify(databases) => runtime.block_on(verify::verify(databases)),
        Command::Finish(options) => runtime.block_on(switch::finish(options)),
        Command::Back(databases) => runtime.block_on(switch::back(databases)),
        Command::Stop(databases) => runtime.block_on(switch::stop(databases)),
    }
}
