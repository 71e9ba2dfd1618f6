//! The `holdfast` binary: command line, configuration file, data directory, RocksDB.
#![deny(clippy::print_stdout, clippy::print_stderr)] // They panic on a closed pipe: see `base::output`.

mod allocator;
mod audit;
mod backup;
mod cert;
mod cgroup;
mod cli;
mod cluster_version;
mod completions;
#[cfg(all(target_arch = "x86_64", target_os = "linux"))]
mod cpu;
mod data_dir;
mod debug;
mod demo;
mod diagnosis;
mod encryption;
mod engine_sizes;
mod external_io;
mod heap;
mod kubernetes;
mod logging;
mod machine;
mod memory;
mod node;
mod options;
mod otlp;
mod processors;
mod repair;
mod runtime;
mod secrets;
mod spare_threads;
mod sql;
mod standby;
mod start;
mod systemd;
mod telemetry;
mod thresholds;

use std::io::Write;
use std::process::ExitCode;

use clap::Parser;

use crate::cli::{Cli, Command};

/// A statement makes dozens of small allocations on several threads. With the system's allocator, they took a quarter
/// of the CPU time of a point read.
#[global_allocator]
static ALLOCATOR: allocator::Allocator = allocator::Allocator;

/// The allocator requests huge pages. Each range has large buffers that are mostly unused: it needs 0.2 MB of memory,
/// but 2.7 MB with huge pages.
fn refuse_huge_pages() {
    // SAFETY: a plain system call that only changes how this process gets memory. If it fails, the process uses more
    // memory.
    unsafe { libc::prctl(libc::PR_SET_THP_DISABLE, 1, 0, 0, 0) };
    // With its default of 2, mimalloc would return only free blocks of 2 MiB, so as not to split huge pages.
    mimalloc::option_set(mimalloc::sys::mi_option_allow_thp, 1);
}

fn main() -> ExitCode {
    refuse_huge_pages();
    let cli = Cli::parse();
    let done = match cli.command {
        Command::Start(options) => start::run(*options),
        Command::Demo(options) => demo::run(&options),
        Command::Sql(options) => match sql::run(&options) {
            Ok(status) => return status,
            Err(error) => Err(error),
        },
        Command::Import(options) => import::run(&options),
        Command::Move(command) => database_move::run(&command),
        Command::Workload(command) => workload::run(command),
        Command::Node(command) => node::run(command),
        Command::Cert(command) => cert::run(&command),
        Command::Backup(command) => backup::run(command),
        Command::Audit(command) => audit::run(command),
        Command::Standby(command) => standby::run(command),
        Command::Debug(command) => debug::run(command),
        Command::Completions(options) => completions::run(&options),
    };
    let done = done.and_then(|()| match base::output::failure() {
        Some(error) => Err(anyhow::anyhow!("cannot write to standard output: {error}")),
        None => Ok(()),
    });
    let status = match done {
        Ok(()) => 0,
        Err(e) => {
            // Always one line, for scripts and logs.
            let line = format!("{e:#}").replace('\n', " ");
            logging::write_last(&format!("holdfast: {line}"));
            exit_status(&e)
        }
    };
    logging::flush();
    exit_without_destructors(status)
}

/// An ordinary exit destroys the static objects of RocksDB. A thread that still uses them would then abort the process.
fn exit_without_destructors(status: u8) -> ! {
    // Whole lines are written already, and a failure of those was reported.
    let _ = std::io::stdout().flush();
    #[cfg(instrumented)]
    {
        unsafe extern "C" {
            safe fn __llvm_profile_write_file() -> std::ffi::c_int;
        }
        __llvm_profile_write_file();
    }
    // SAFETY: it only ends the process.
    unsafe { libc::_exit(status.into()) }
}

/// 2 for wrong options, 3 if a check has found a difference, 1 for all other errors.
fn exit_status(error: &anyhow::Error) -> u8 {
    if error.downcast_ref::<options::WrongOption>().is_some() {
        2
    } else if error.is::<debug::Inconsistent>()
        || error.is::<backup::Damage>()
        || error.is::<database_move::Unfit>()
        || error.is::<workload::Inconsistent>()
    {
        3
    } else {
        1
    }
}
