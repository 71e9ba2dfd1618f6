//! The simulator: runs a whole cluster and its clients in one thread, with faults, all determined by one seed.
//!
//! ```text
//!   seed ─► world     nodes on in-memory engines, each with a clock of its own, and a network between them
//!        ├─► faults    processes, machines, clocks, disks and connections fail, for 25 simulated seconds
//!        └─► clients   run one or two workloads over SQL and record the results; then they read everything once more
//!                        └─► are all results consistent with each other and with the final data?
//! ```
//! The same seed gives exactly the same events. Each run needs a process of its own, because some libraries draw random
//! numbers once per process. A failure prints the events and the command that repeats the run.
//!
//! The exit code is 1 if a check has failed, 2 if the run could not begin, and 3 if it has taken too much real time.

mod bucket;
mod client;
mod clock;
mod cluster;
mod disk;
mod entropy;
mod faults;
mod full_stop;
mod garbage;
mod invariants;
mod journal;
mod net;
mod panics;
mod planted;
mod process;
mod progress;
mod record_collection;
mod regions;
mod scale;
mod session;
mod standby;
mod sweeps;
mod thresholds;
mod time;
mod webhook;
mod workload;
mod world;

use std::process::ExitCode;
use std::rc::Rc;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::Duration;

use clap::Parser;

/// The system's allocator takes a tenth of a run.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Simulates a cluster with faults and checks the results that its clients get.
#[derive(Parser)]
struct Options {
    /// Determines the whole run.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Run only the check that transaction records are collected as fast as they are written.
    #[arg(long, conflicts_with_all = ["faults", "workloads", "outage"])]
    record_collection: bool,
    /// Run only the check of long statements, long commits and the removal of deleted rows.
    #[arg(long, conflicts_with_all = ["faults", "workloads", "outage"], requires = "default_thresholds")]
    garbage: bool,
    /// Run only the check of an upgrade by a full stop.
    #[arg(long, conflicts_with_all = ["faults", "workloads", "outage", "garbage", "record_collection", "regions"])]
    full_stop: bool,
    /// Activate this planted bug, which the simulator should find.
    #[arg(long, value_name = "NAME")]
    plant: Option<String>,
    /// List the planted bugs, each with options that make the simulator find it soon.
    #[arg(long)]
    list_planted: bool,
    /// Use only these kinds of faults, such as `kill,pause`. By default, the seed chooses some.
    #[arg(long, value_delimiter = ',')]
    faults: Vec<String>,
    /// Choose as if these kinds of faults did not exist. So a seed gives the same run as before they were added.
    #[arg(long, value_delimiter = ',', value_name = "FAULTS")]
    without: Vec<String>,
    /// Use only these workloads, such as `bank,ddl`. By default, the seed chooses one or two.
    #[arg(long, value_delimiter = ',')]
    workloads: Vec<String>,
    /// What the operator of the workload `standby` does, such as `switchover,failover`. By default, the seed chooses.
    #[arg(long, value_delimiter = ',', requires = "workloads")]
    changes: Vec<standby::Change>,
    /// Run only the check of progress, under this fault, such as `closed-port`.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["faults", "workloads"])]
    outage: Option<String>,
    /// List the outages, each with its fate and the seconds within which the healthy nodes must serve.
    #[arg(long)]
    list_outages: bool,
    /// Let the seed choose only among the first fourteen outages, so that an older seed keeps its meaning.
    #[arg(long)]
    outages_in_turn: bool,
    /// Run no faults, but count the calls of transactions in a cluster of this many nodes.
    #[arg(long, value_name = "NODES", value_parser = clap::value_parser!(u64).range(3..=200), requires = "default_thresholds")]
    scale: Option<u64>,
    /// The nodes' `--max-offset`, in milliseconds. Clocks differ by up to two fifths of it. By default, the seed chooses.
    #[arg(long, value_name = "MS")]
    max_offset: Option<u64>,
    /// The number of nodes. By default, the seed chooses.
    #[arg(long, value_parser = clap::value_parser!(u64).range(3..=4))]
    nodes: Option<u64>,
    /// Three distant regions with so many nodes each, unless `--nodes` gives the total. A workload or fault whose name
    /// begins with `region` implies regions.
    #[arg(long, value_name = "NODES", value_parser = clap::value_parser!(u64).range(1..=3), conflicts_with_all = ["outage", "garbage", "record_collection", "scale"])]
    regions: Option<u64>,
    /// The greatest latency of a packet without faults, in milliseconds. By default, the seed chooses.
    #[arg(long, value_name = "MS")]
    latency: Option<u64>,
    /// About the greatest time between the starts of two faults, in milliseconds. By default, the seed chooses.
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..))]
    fault_gap: Option<u64>,
    /// Let faults happen one after the other, each for this many milliseconds. `--fault-gap` then counts from their end.
    #[arg(long, value_name = "MS")]
    fault_length: Option<u64>,
    /// Truncate Raft logs above this size. The default is enough for a few hundred commits.
    #[arg(long, value_name = "BYTES", default_value_t = 100 << 10)]
    raft_log_bytes: u64,
    /// Let the clients split ranges all the time, as they do for one seed in eight.
    #[arg(long)]
    many_splits: bool,
    /// When Raft groups join, and ranges leave them. By default `forced`, but `by-load` in the runs with one check.
    #[arg(long, value_name = "WHEN", overrides_with = "raft_groups")]
    raft_groups: Option<thresholds::Changes>,
    /// When near followers get and lose replica leases. The default is as for `--raft-groups`.
    #[arg(long, value_name = "WHEN", overrides_with = "replica_leases")]
    replica_leases: Option<thresholds::Changes>,
    /// Give all thresholds their defaults, as `--original` does. Otherwise runs with a fast network draw them.
    #[arg(long)]
    default_thresholds: bool,
    /// Fix some thresholds, such as `sql.batch_rows=3,txn.*=default`. By default, those of HOLDFAST_TEST_THRESHOLDS.
    #[arg(long, value_name = "PINS")]
    pin: Option<String>,
    /// Choose workloads, faults and settings as release 0.2.0 did, so that an older seed keeps its meaning.
    #[arg(long)]
    original: bool,
    /// End the run after this many simulated milliseconds, without the checks that would follow.
    #[arg(long, value_name = "MS")]
    until: Option<u64>,
    /// Print all events, even if the run succeeds.
    #[arg(long)]
    events: bool,
    /// Print the nodes' logs, such as `info` or `replica=debug`, with simulated time.
    #[arg(long, value_name = "FILTER")]
    log: Option<String>,
}

impl Options {
    /// Whether the run has only one check, instead of workloads under faults.
    fn has_one_check(&self) -> bool {
        self.garbage
            || self.full_stop
            || self.record_collection
            || self.outage.is_some()
            || self.scale.is_some()
            || self.has_two_clusters()
    }

    fn has_two_clusters(&self) -> bool {
        self.workloads.iter().any(|name| name == standby::NAME)
    }
}

/// A run takes seconds of processor time. If it takes this much, tasks wake each other without end and simulated time
/// has stopped.
const LENGTH_MAX: Duration = Duration::from_secs(300);

/// Ends the program when it has used this much processor time, or has used none for a minute, unless the returned value
/// is dropped before. Elapsed time would not do: `cargo xtask test` runs the simulator at the lowest priority.
#[expect(clippy::disallowed_methods, reason = "this limit is in real time, not in simulated time")]
fn exit_after(length: Duration, seed: u64) -> Sender<()> {
    let (running, ended) = mpsc::channel();
    std::thread::spawn(move || {
        let mut before = Duration::ZERO;
        while ended.recv_timeout(Duration::from_secs(60)) == Err(RecvTimeoutError::Timeout) {
            let used = processor_time();
            let is_blocked = used < before + Duration::from_millis(5);
            if used >= length || is_blocked {
                println!(
                    "seed {seed}: still running after {used:?} of work; simulated time may have stopped"
                );
                std::process::exit(3);
            }
            before = used;
        }
    });
    running
}

/// The processor time that all threads of this process have used.
fn processor_time() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `time` is writable.
    unsafe { libc::clock_gettime(libc::CLOCK_PROCESS_CPUTIME_ID, &raw mut time) };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

fn main() -> ExitCode {
    let options = regions::for_some_seeds(Options::parse());
    if !cfg!(debug_assertions) {
        eprintln!(
            "the simulator needs a build with debug assertions: some faults and checks exist only there"
        );
        return ExitCode::from(2);
    }
    if options.list_planted {
        // A drawn threshold can turn off the path that has the bug, and so can a commit in one Raft group, or a read at a
        // follower.
        let plain = "--default-thresholds --raft-groups off --replica-leases off";
        planted::all().for_each(|(name, options)| println!("{name} {plain} {options}"));
        return ExitCode::SUCCESS;
    }
    if options.list_outages {
        return match faults::Outage::list() {
            Ok(lines) => {
                println!("{}", lines.join("\n"));
                ExitCode::SUCCESS
            }
            Err(why) => {
                eprintln!("{why}");
                ExitCode::FAILURE
            }
        };
    }
    if let Some(Err(why)) = options.plant.as_deref().map(planted::plant) {
        eprintln!("{why}");
        return ExitCode::from(2);
    }
    if let Err(why) = thresholds::draw(&options) {
        eprintln!("{why}");
        return ExitCode::from(2);
    }
    // Always, and before the seed is set: random numbers that logging draws must not depend on whether logs are
    // printed.
    journal::print_logs(options.log.as_deref().unwrap_or("off"));
    entropy::seed(options.seed);
    panics::remember();
    let _running =
        exit_after(if options.scale.is_some() { 5 * LENGTH_MAX } else { LENGTH_MAX }, options.seed);
    let journal = Rc::new(journal::Journal::default());
    if let Some(until) = options.until {
        time::end_at(Duration::from_millis(until));
    }
    let outcome = match options.scale {
        Some(nodes) => scale::run(nodes as usize, options.seed),
        None if options.has_two_clusters() => standby::run(&options, &journal),
        None => world::run(&options, &journal),
    };
    let outcome = match outcome {
        Err(_) if time::is_up() => Ok("cut short by --until, without a failure".to_owned()),
        outcome => outcome,
    };
    if options.events || outcome.is_err() {
        journal.print();
    }
    for (state, count) in base::coverage::reached() {
        println!("reached {count:>4} times: {state}");
    }
    match outcome {
        Ok(summary) => {
            println!("seed {}: {summary}; events {:016x}", options.seed, journal.digest());
            ExitCode::SUCCESS
        }
        Err(why) => {
            println!("failed at millisecond {}", time::now().as_millis());
            let arguments: Vec<String> = std::env::args().skip(1).collect();
            println!("seed {}: {why}\nto repeat: cargo xtask sim {}", options.seed, arguments.join(" "));
            ExitCode::FAILURE
        }
    }
}
