//! `cargo xtask fuzz`: libFuzzer over the targets of `tests/fuzz`, with the ordinary toolchain.
//!
//! ```text
//!   tests/fuzz/seeds/NAME          committed, read only    ┐
//!   <target dir>/fuzz/corpus/NAME  grows from run to run   ┴─► NAME ──► tests/fuzz/found/NAME/panic-…
//! ```
//! What is found lies where `cargo test` replays it from then on: with the fix, it is committed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Instant, SystemTime};

use anyhow::{Context, Result, bail, ensure};

use crate::binary::target_dir;
use crate::shell::{cargo, root, run as run_command};

/// Name, the crate whose tests replay what is found, and what gets the bytes.
const TARGETS: &[(&str, &str, &str)] = &[
    ("wire", "gateway", "a client's bytes: TLS, login, both protocols, COPY, cancel requests"),
    ("sql", "exec", "text: parser, printer, binder, planner, execution"),
    ("sequences", "exec", "DDL, DML and catalog queries, one after the other on one database"),
    ("functions", "sql-eval", "built-in functions and operators with odd arguments"),
    ("decode", "exec", "what lies on disk, comes from another node or stands for a value"),
    ("backup", "backup-files", "forged files of a backup, with right checksums; URLs of stores"),
    ("replication", "server", "commands and feedback of a subscriber; messages of a publisher"),
    ("kafka", "sink-clients", "the answers of brokers to a changefeed"),
];

/// A seed that ends the process would do so at each start.
const STARTS_MAX: usize = 10;

/// `fuzz [all | TARGET,… [--seconds N]]`.
pub fn run(args: &[String]) -> Result<()> {
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let (names, seconds) = match args.as_slice() {
        [] => {
            for (name, _, what) in TARGETS {
                println!("{name:<14}{what}");
            }
            return Ok(());
        }
        [names] => (*names, 60),
        [names, "--seconds", seconds] => (*names, seconds.parse().context("--seconds takes a number")?),
        _ => bail!("usage: cargo xtask fuzz [all | TARGET,… [--seconds N]]"),
    };
    let mut chosen = Vec::new();
    for name in names.split(',') {
        let before = chosen.len();
        chosen.extend(TARGETS.iter().copied().filter(|target| name == "all" || name == target.0));
        ensure!(chosen.len() > before, "there is no target `{name}`; `cargo xtask fuzz` lists them");
    }
    let target_dir = target_dir()?;
    build(&target_dir)?;
    let mut report = Vec::new();
    for (name, tests, _) in chosen {
        let findings = fuzz(name, &target_dir, seconds)?;
        if !findings.is_empty() {
            report
                .push(format!("`cargo test -p {tests} --test integration fuzz::` replays those of {name}:"));
            report.extend(findings.iter().map(|finding| format!("  {finding}")));
        }
    }
    ensure!(report.is_empty(), "faults were found; their messages are above\n{}", report.join("\n"));
    Ok(())
}

/// Compiles all targets. They share the third-party crates with the tests. Cargo keeps the instrumented copies of the
/// project's crates apart, because they belong to another workspace.
fn build(target_dir: &Path) -> Result<()> {
    let home = root().join("tests/fuzz");
    // The same versions as everywhere; cargo adds what only fuzzing needs.
    std::fs::copy(root().join("Cargo.lock"), home.join("Cargo.lock")).context("cannot copy Cargo.lock")?;
    run_command(
        cargo()
            .current_dir(&home)
            .args(["build", "--bins", "--target-dir"])
            .arg(target_dir)
            .env("RUSTC_WRAPPER", home.join("instrument.sh")),
    )
}

/// Runs a target for the whole time, and returns a line for each finding. The process survives a panic. After a
/// timeout, a stack overflow or too much memory it is started again.
#[expect(clippy::disallowed_methods, reason = "a person waits in real time")]
fn fuzz(name: &str, target_dir: &Path, seconds: u64) -> Result<Vec<String>> {
    let home = root().join("tests/fuzz");
    let corpus = target_dir.join("fuzz/corpus").join(name);
    let found = home.join("found").join(name);
    for dir in [&corpus, &found] {
        std::fs::create_dir_all(dir).with_context(|| format!("cannot make {}", dir.display()))?;
    }
    let known = files_with_times(&found)?;
    let began = Instant::now();
    let mut findings = Vec::new();
    for _ in 0..STARTS_MAX {
        let left = seconds.saturating_sub(began.elapsed().as_secs());
        if left == 0 {
            break;
        }
        let mut command = Command::new("sh");
        // An eighth of the stack of a server thread. Inputs are short, and unoptimised code has large frames.
        command.args(["-c", "ulimit -s 8192; exec \"$0\" \"$@\""]).arg(target_dir.join("debug").join(name));
        command.arg(&corpus).arg(home.join("seeds").join(name));
        command.env("HOLDFAST_FUZZ_FOUND", &found).arg(format!("-artifact_prefix={}/", found.display()));
        command.arg(format!("-max_total_time={left}"));
        command.args(["-timeout=15", "-report_slow_units=60", "-rss_limit_mb=4000", "-max_len=4096"]);
        command.args(["-print_funcs=0", "-print_final_stats=1"]);
        let dictionary = home.join("dictionaries").join(name);
        if dictionary.is_file() {
            command.arg(format!("-dict={}", dictionary.display()));
        }
        eprintln!("fuzzing {name} for {left} s");
        let status = command.status().context("cannot run sh")?;
        if status.success() {
            break;
        }
        findings.push(format!("the process ended with {status}"));
    }
    findings.extend(files_with_times(&found)?.difference(&known).map(|(file, _)| file.display().to_string()));
    Ok(findings)
}

/// A fault that is found again has the same file, with a later time.
fn files_with_times(dir: &Path) -> Result<BTreeSet<(PathBuf, SystemTime)>> {
    let mut files = BTreeSet::new();
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        files.insert((entry.path(), entry.metadata()?.modified()?));
    }
    Ok(files)
}
