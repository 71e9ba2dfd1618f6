//! `cargo xtask test`: the check before a commit lands, and with `--long` all tests.

mod background;
mod progress;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use anyhow::{Result, bail};

use self::background::Background;
use self::progress::Progress;
use crate::binary::{self, Binary};
use crate::shell::{cache_dir, cargo, output, root, run};
use crate::stages::{Stages, Stop};
use crate::{lint, rocksdb, setup, tidy};

/// These run again where each connection leads to another of three nodes.
const CLIENT_FOLDERS: &[&str] = &["drivers", "programs", "suites", "psql/test_psql.py"];

/// Together these filters of nextest match all tests. A failure costs only the time of its own stage again.
const LONG_RUST_STAGES: [(&str, &str); 4] = [
    ("tests in Rust", "not (package(=sim) | package(=holdfast) | test(every_order_))"),
    ("real nodes in Rust", "package(=holdfast)"),
    ("exhaustive searches", "test(every_order_)"),
    ("tests of the simulator", "package(=sim)"),
];

/// `test`, `test --long [--resume]`, or `test CRATE [ARGS]`.
pub fn run_tests(args: &[String]) -> Result<()> {
    match args {
        [] => Stages::run(quick),
        [flag, rest @ ..] if flag == "--long" && (rest.is_empty() || rest == ["--resume"]) => {
            let progress = Progress::open(binary::target_dir()?.join("long"), !rest.is_empty())?;
            Stages::run(|stages| long(stages, &progress))
        }
        [flag, ..] if flag.starts_with('-') => {
            bail!("usage: cargo xtask test [--long [--resume] | CRATE [FILTER]]")
        }
        [name, rest @ ..] => run(nextest_of(std::slice::from_ref(name))?.args(rest)),
    }
}

/// `cargo xtask check`: format, lints and structure.
pub fn check() -> Result<()> {
    Stages::run(|stages| {
        stages.require("tools", setup::build_tools)?;
        lints(stages);
        Ok(())
    })
}

/// `cargo xtask pytest`: some of the tests in `tests/`, chosen by pytest's arguments.
pub fn pytest(args: &[String]) -> Result<()> {
    setup::build_tools()?;
    setup::test_tools()?;
    run(pytest_with(&binary::for_tests("holdfast")?)?.args(args))
}

fn quick(stages: &mut Stages) -> Result<(), Stop> {
    let holdfast = lint_and_build(stages)?;
    // Tests of real nodes often wait, and the simulator uses that time. Its clock is simulated, so a delay changes nothing.
    let log = |name: &str| holdfast.with_file_name(name);
    let regressions =
        rust_tests("regressions").and_then(|tests| Background::start(&tests, log("regressions.log")));
    let seeds = Background::start(cargo().args(["xtask", "sim", "--seeds", "10"]), log("seeds.log"));
    stages.check("tests in Rust", || run(&mut rust_tests("quick")?));
    stages.check("tests of the binary", || run(parallel(&holdfast, 1)?.args(["-m", "not long"])));
    stages.check("the rest of the seeds that have failed once", || regressions?.finish());
    stages.check("the rest of ten seeds of the simulator", || seeds?.finish());
    Ok(())
}

/// Lints and builds also run when a run is resumed, because a fix has changed the sources.
fn long(stages: &mut Stages, progress: &Progress) -> Result<(), Stop> {
    let built = lint_and_build(stages)?;
    let holdfast = stages.require("copy of the binary", || progress.keep(&built))?;
    for (name, filter) in LONG_RUST_STAGES {
        progress.check(stages, name, |_| run(rust_tests("default")?.args(["--filterset", filter])));
    }
    let pytest = |holdfast: &Path, nodes: u32, tests: &[&str], folder: &Path| {
        run(parallel(holdfast, nodes)?.arg(format!("--progress={}", folder.display())).args(tests))
    };
    progress.check(stages, "all tests of the binary", |folder| pytest(&holdfast, 1, &[], folder));
    progress.check(stages, "clients on three nodes", |folder| pytest(&holdfast, 3, CLIENT_FOLDERS, folder));

    let release = stages.require("release build", || Binary::Release.build())?;
    progress.check(stages, "clients on the release", |folder| {
        pytest(&release, 3, &[CLIENT_FOLDERS, &["crash"]].concat(), folder)
    });
    progress.check(stages, "packages", |_| {
        setup::emulator()?;
        let paths = output(cargo().args(["xtask", "package"]))?;
        run(pytest_with(&release)?
            .args(["package", "--require-programs"])
            .env("HOLDFAST_PACKAGES", paths.trim_end()))
    });
    Ok(())
}

/// The first stages of both commands. Returns the binary that the tests have built.
fn lint_and_build(stages: &mut Stages) -> Result<PathBuf, Stop> {
    stages.require("tools", || setup::build_tools().and_then(|()| setup::test_tools()))?;
    stages.require("RocksDB", rocksdb::library)?;
    lints(stages);
    let holdfast = stages.require("build", || {
        run(rust_tests("default")?.arg("--no-run"))?;
        Ok(binary::target_dir()?.join("debug/holdfast"))
    })?;
    stages.check("examples in comments", || {
        run(cargo().args(["test", "--doc", "--package", "base", "--package", "golden"]))
    });
    Ok(holdfast)
}

/// The command that runs the tests of a profile of `.config/nextest.toml`.
fn rust_tests(profile: &str) -> Result<Command> {
    let mut command = rocksdb::cargo_with_rocksdb()?;
    command.args(["nextest", "run", "--workspace", "--profile", profile]);
    Ok(command)
}

fn lints(stages: &mut Stages) {
    stages.check("format and structure", || {
        run(cargo().args(["fmt", "--all", "--check"]))?;
        run(cargo().args(["fmt", "--manifest-path", "tests/fuzz/Cargo.toml", "--check"]))?;
        tidy::run()
    });
    stages.check("lints of Python and JavaScript", lint::run);
    stages.check("clippy", || {
        let clippy = ["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"];
        run(rocksdb::cargo_with_rocksdb()?.args(clippy))
    });
}

/// The command that runs the tests of these crates. A filter that matches no test fails.
pub fn nextest_of(crates: &[String]) -> Result<Command> {
    setup::build_tools()?;
    setup::nextest()?;
    let mut command = rocksdb::cargo_for(crates)?;
    command.args(["nextest", "run", "--no-tests", "fail"]);
    for name in crates {
        command.args(["--package", name]);
    }
    Ok(command)
}

/// pytest with two workers, each with a cluster of this many nodes. A test fails if it lacks a program.
fn parallel(holdfast: &Path, nodes: u32) -> Result<Command> {
    let mut command = pytest_with(holdfast)?;
    command
        .args(["-n", "2", "--durations", "10", "--require-programs"])
        .env("HOLDFAST_NODES", nodes.to_string());
    Ok(command)
}

/// pytest with the environment that the tests need.
fn pytest_with(holdfast: &Path) -> Result<Command> {
    let mut command = Command::new(python()?);
    command.current_dir(root().join("tests")).args(["-m", "pytest", "-q"]);
    command.env("HOLDFAST_BIN", holdfast).env("HOLDFAST_CACHE", cache_dir()?);
    Ok(command)
}

/// A Python that has what `tests/requirements.txt` asks for.
pub fn python() -> Result<PathBuf> {
    static READY: OnceLock<PathBuf> = OnceLock::new();
    if let Some(python) = READY.get() {
        return Ok(python.clone());
    }
    let venv = cache_dir()?.join("venv");
    let python = venv.join("bin/python");
    if !python.is_file() {
        run(Command::new("python3").args(["-m", "venv"]).arg(&venv))?;
    }
    let requirements = root().join("tests/requirements.txt");
    run(Command::new(&python).args(["-m", "pip", "install", "-q", "-r"]).arg(requirements))?;
    Ok(READY.get_or_init(|| python).clone())
}
