//! `cargo xtask fuzz`: libFuzzer over the targets of `tests/fuzz`, with the ordinary toolchain.
//!
//! ```text
//!   tests/fuzz/seeds/NAME          committed, read only    ┐
//!   <target dir>/fuzz/corpus/NAME  grows from run to run   ┴─► NAME ──► tests/fuzz/found/NAME/crash-…
//! ```
//! What is found lies where `cargo test` replays it from then on: with the fix, it is committed.

use std::path::PathBuf;

use anyhow::{Context, Result, bail};

use crate::binary::target_dir;
use crate::shell::{cargo, output, root, run as run_command};

/// Name, the crate whose tests replay what is found, and what gets the bytes.
const TARGETS: &[(&str, &str, &str)] = &[
    ("wire", "gateway", "a client's bytes: TLS, login, both protocols, COPY, cancel requests"),
    ("sql", "exec", "text: parser, printer, binder, planner, execution"),
    ("functions", "sql-eval", "built-in functions and operators with odd arguments"),
    ("decode", "exec", "what lies on disk, comes from another node or stands for a value"),
];

/// What cargo-fuzz passes, without a sanitizer: those need a nightly compiler, and there is next to no unsafe code.
const FLAGS: &[&str] = &[
    "-Cpasses=sancov-module",
    "-Cllvm-args=-sanitizer-coverage-level=4",
    "-Cllvm-args=-sanitizer-coverage-inline-8bit-counters",
    "-Cllvm-args=-sanitizer-coverage-pc-table",
    "-Cllvm-args=-sanitizer-coverage-trace-compares",
    "-Ccodegen-units=1",
];

/// `fuzz [TARGET [--seconds N]]`.
pub fn run(args: &[String]) -> Result<()> {
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let (name, seconds) = match args.as_slice() {
        [] => {
            for (name, _, what) in TARGETS {
                println!("{name:<12}{what}");
            }
            return Ok(());
        }
        [name] => (*name, 60),
        [name, "--seconds", seconds] => (*name, seconds.parse().context("--seconds takes a number")?),
        _ => bail!("usage: cargo xtask fuzz [TARGET [--seconds N]]"),
    };
    let Some((_, tests, _)) = TARGETS.iter().find(|(known, ..)| *known == name) else {
        bail!("there is no target `{name}`; `cargo xtask fuzz` lists them");
    };
    let binary = build(name)?;
    fuzz(name, &binary, seconds).with_context(|| {
        format!(
            "what is printed above was found; the input lies in tests/fuzz/found/{name}, and \
             `cargo test -p {tests} --test integration fuzz::` replays it"
        )
    })
}

/// Compiles a target, apart from everything else that is compiled.
fn build(name: &str) -> Result<PathBuf> {
    let home = root().join("tests/fuzz");
    // The same versions as everywhere; cargo adds what only fuzzing needs.
    std::fs::copy(root().join("Cargo.lock"), home.join("Cargo.lock")).context("cannot copy Cargo.lock")?;
    let version = output(std::process::Command::new("rustc").arg("-vV"))?;
    let host = version.lines().find_map(|line| line.strip_prefix("host: ")).context("rustc names no host")?;
    let target = target_dir()?.join("fuzz");
    // With a --target the flags are not for build scripts and macros, which could not be linked with them.
    run_command(
        cargo()
            .current_dir(&home)
            .args(["build", "--release", "--bin", name, "--target", host, "--target-dir"])
            .arg(&target)
            .env("RUSTFLAGS", FLAGS.join(" ")),
    )?;
    Ok(target.join(host).join("release").join(name))
}

fn fuzz(name: &str, binary: &PathBuf, seconds: u64) -> Result<()> {
    let home = root().join("tests/fuzz");
    let corpus = target_dir()?.join("fuzz/corpus").join(name);
    let found = home.join("found").join(name);
    for dir in [&corpus, &found] {
        std::fs::create_dir_all(dir).with_context(|| format!("cannot make {}", dir.display()))?;
    }
    let mut command = std::process::Command::new("sh");
    // The main thread gets the stack of a thread of the server.
    command.args(["-c", "ulimit -s 2048; exec \"$0\" \"$@\""]).arg(binary);
    command.arg(&corpus).arg(home.join("seeds").join(name));
    command.arg(format!("-artifact_prefix={}/", found.display()));
    command.arg(format!("-max_total_time={seconds}"));
    command.args(["-timeout=5", "-rss_limit_mb=4000", "-max_len=4096", "-print_final_stats=1"]);
    let dictionary = home.join("dictionaries").join(name);
    if dictionary.is_file() {
        command.arg(format!("-dict={}", dictionary.display()));
    }
    run_command(&mut command)
}
