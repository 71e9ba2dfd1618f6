//! The project's chores, one command per wish: `cargo xtask demo`, `cargo xtask test`, and their parts.
//!
//! Everything that a command needs and the machine lacks is installed first (by apt where this is root or has sudo;
//! otherwise the command says what to install and stops).

mod bench;
mod binary;
mod chaos;
mod compile_time;
mod demo;
mod fuzz;
mod golden;
mod lint;
mod long_functions;
mod package;
mod profile;
mod rocksdb;
mod setup;
mod shell;
mod sim;
mod stages;
mod test;
mod thresholds;
mod tidy;
mod upgrade;

use std::process::ExitCode;

const HELP: &str = "\
cargo xtask COMMAND

  demo [--release] [ARGS]
                run `holdfast demo ARGS`, a cluster to play with; it is fully optimised only with --release
  test          the first level of tests: those in Rust, eight seeds, a failover, drivers, and each feature
  test --full   the middle level: also lints, all seeds that have failed once, more tests of real nodes,
                and the golden sessions on an optimised binary; --resume leaves out what has passed in the last run
  test --long   all tests, also of clusters, applications, a release binary and its packages; takes --resume too
  test --golden [--release | --binary PATH]
                the golden sessions on three real nodes of an optimised binary
  test CRATE [FILTER]
                the unit and integration tests of one crate; takes what `cargo nextest run` takes
  pytest [ARGS] the tests with psql and drivers in tests/; takes what pytest takes
  check         format, lints, types of Python and JavaScript, structure (no test is run)
  lint          Python and JavaScript only
  tidy          structure only: layers between crates, homes of third-party crates, forbidden words
  golden [CRATE] [FILE]
                run golden files and rewrite what they expect; review the difference
  fuzz [all | TARGET,… [--seconds N]]
                look for inputs that break TARGET, guided by coverage; without TARGET: which there are
  sim --seeds N [--from M] [--jobs N]
                simulate clusters under faults, one for each seed, and check what their clients saw
  sim --planted [--only A,B] [--resume FILE] [--seeds N] [--jobs N]
                see how many seeds it takes to find each known mistake
  sim --seed N [--events] [--log FILTER] [--faults A,B] [--workloads A,B] [--plant NAME]
                one of them in detail
  sim --optimised …
                any of these with a simulator that takes longer to build, and runs faster
  thresholds [--release | --binary PATH] [--seeds N] [--from M] [--blame]
                run tests on three nodes with tiny thresholds, once for each seed; --help lists the suites
  thresholds --list
                print each threshold with its default, the values that tests draw, and its meaning
  chaos [--release | --binary PATH] [--minutes N] [--faults kill,pause,…] [--seed N]
                three real nodes under load, and a fault every ten seconds; --help lists them
  soak [--release | --binary PATH] [--minutes N] [--rate N] [--seed N]
                a long run with backups, streams, migrations and a fault each minute; fails if anything leaks
  bench [--release | --binary PATH] [--workloads A,B] [--clients N,M] [--nodes 3] [--tls]
                throughput and CPU time beside PostgreSQL; --help lists the workloads and options
  budgets [--release | --binary PATH] [--workloads A,B] [--top instructions,atomics] [--keep DIR]
                count the instructions, allocations, log entries and calls of one small transaction
  capacity [--release | --binary PATH] [--workloads A,B] [--nodes 3,6,9] [--plot FILE]
                throughput of a cluster that grows under load; needs root, to limit the CPU time of each node
  upgrade-test OLD [--release | --binary PATH]
                upgrade three real nodes under load from the binary OLD to this version
  build [--measure]
                build the release binary, or the build for measuring, and print its path
  train [--binary PATH] [--seconds N]
                record where the binary spends its time, as the profile that guides `build`
  package [--symbols] [--binary PATH]
                pack the release binary as a .tar.gz and a .deb, and print their paths; --symbols packs those too
  setup         install what the other commands need, and compile RocksDB for plain cargo and editors;
                without it their first build takes half an hour
";

fn main() -> ExitCode {
    let mut args = std::env::args().skip(1);
    let command = args.next().unwrap_or_default();
    let rest: Vec<String> = args.collect();
    let done = match command.as_str() {
        "demo" => demo::run(&rest),
        "test" => test::run_tests(&rest),
        "pytest" => test::pytest(&rest),
        "check" => test::check(),
        "tidy" => tidy::run(),
        "lint" => lint::run(),
        "golden" => golden::run(&rest),
        "fuzz" => fuzz::run(&rest),
        "sim" => sim::run(&rest),
        "bench" => bench::run(&rest),
        "budgets" => bench::budgets(&rest),
        "capacity" => bench::capacity(&rest),
        "thresholds" => thresholds::run(&rest),
        "chaos" => chaos::run(&rest),
        "soak" => chaos::soak(&rest),
        "upgrade-test" => upgrade::run(&rest),
        "package" => package::run(&rest),
        "build" => binary::build(&rest),
        "train" => profile::train(&rest),
        "setup" => setup::all(),
        "" | "help" | "--help" | "-h" => {
            print!("{HELP}");
            Ok(())
        }
        other => {
            eprint!("unknown command `{other}`\n\n{HELP}");
            return ExitCode::from(2);
        }
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(e) => {
            eprintln!("xtask: {e:#}");
            ExitCode::FAILURE
        }
    }
}
