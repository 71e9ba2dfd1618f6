//! `cargo xtask test`: the three levels of tests, which `docs/contributing/tests.md` describes.

mod background;
mod progress;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use anyhow::{Result, bail, ensure};

use self::background::Background;
use self::progress::Progress;
use crate::binary::{self, Binary};
use crate::shell::{cache_dir, cargo, output, root, run};
use crate::stages::{Stages, Stop};
use crate::{lint, rocksdb, setup, tidy};

/// These run again where each connection leads to another of three nodes.
const CLIENT_FOLDERS: &[&str] = &["drivers", "programs", "suites", "psql/test_psql.py"];

/// The golden sessions of `exec` on three real nodes with the default thresholds.
const GOLDEN_SESSIONS: &str = "features/test_golden_sessions.py";

/// The tests that import Playwright. pytest must import a file to see its markers, and the first level lacks that package.
const WITHOUT_BROWSER: [&str; 2] = ["--ignore=console", "--ignore=on_call/test_incidents.py"];

/// Long tests start large clusters and measure rates, so more cores do not get more of them at a time.
const LONG_WORKERS: usize = 2;

/// Together these filters of nextest match all tests. A failure costs only the time of its own stage again.
const LONG_RUST_STAGES: [(&str, &str); 4] = [
    ("tests in Rust", "not (package(=sim) | package(=holdfast) | test(every_order_))"),
    ("real nodes in Rust", "package(=holdfast)"),
    ("exhaustive searches", "test(every_order_)"),
    ("tests of the simulator", "package(=sim)"),
];

const USAGE: &str = "usage: cargo xtask test \
    [--full [--resume] | --long [--resume] | --golden [--release | --binary PATH] [ARGS] | CRATE [FILTER]]";

/// See [`USAGE`].
pub fn run_tests(args: &[String]) -> Result<()> {
    let level = |name: &str, all: fn(&mut Stages, &Progress) -> Result<(), Stop>, rest: &[String]| {
        ensure!(rest.is_empty() || rest == ["--resume"], USAGE);
        let progress = Progress::open(binary::target_dir()?.join(name), !rest.is_empty())?;
        Stages::run(|stages| all(stages, &progress))
    };
    let Some((first, rest)) = args.split_first() else {
        return level("quick", quick, &[]);
    };
    match first.as_str() {
        "--full" => level("full", full, rest),
        "--long" => level("long", long, rest),
        "--golden" => golden_sessions(rest),
        flag if flag.starts_with('-') => bail!(USAGE),
        _ => run(nextest_of(std::slice::from_ref(first))?.args(rest)),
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

/// `test --golden`: the golden sessions on an optimised binary. The other arguments go to pytest.
fn golden_sessions(args: &[String]) -> Result<()> {
    let (binary, rest) = Binary::parse(args)?;
    setup::client_tools()?;
    let holdfast = binary.build()?;
    ensure!(holdfast.is_file(), "there is no binary {}", holdfast.display());
    run(parallel(&holdfast, cores())?.arg(GOLDEN_SESSIONS).args(rest))
}

/// The first level. The budgets of all levels are for two cores.
fn quick(stages: &mut Stages, progress: &Progress) -> Result<(), Stop> {
    prepare(stages, setup::quick_test_tools)?;
    let holdfast = build(stages, progress)?;
    let seeds = seeds(8, &holdfast);
    progress.check(stages.within_minutes(5), "tests in Rust", |_| run(&mut rust_tests("quick")?));
    progress.check(stages.within_minutes(5), "tests of the binary", |folder| {
        run(recorded(&holdfast, cores(), folder)?.args(["-m", "not long and not full"]).args(WITHOUT_BROWSER))
    });
    stages.within_minutes(1).check("the rest of eight seeds of the simulator", || seeds?.finish());
    Ok(())
}

/// The middle level. Lints and builds also run when a run is resumed, because a fix has changed the sources.
fn full(stages: &mut Stages, progress: &Progress) -> Result<(), Stop> {
    const REGRESSIONS: &str = "the rest of the seeds that have failed once";
    const SEEDS: &str = "the rest of ten seeds of the simulator";

    prepare(stages, setup::test_tools)?;
    lints(stages);
    let holdfast = build(stages, progress)?;
    let regressions = (!progress.has_passed(REGRESSIONS))
        .then(|| Background::start(&rust_tests("regressions")?, holdfast.with_file_name("regressions.log")));
    let seeds = (!progress.has_passed(SEEDS)).then(|| seeds(10, &holdfast));
    progress.check(stages.within_minutes(6), "tests in Rust", |_| run(&mut rust_tests("quick")?));
    progress.check(stages.within_minutes(15), "tests of the binary", |folder| {
        run(recorded(&holdfast, cores(), folder)?.args(["-m", "not long"]))
    });
    for (name, minutes, started) in [(REGRESSIONS, 8, regressions), (SEEDS, 1, seeds)] {
        match started {
            Some(started) => progress.check(stages.within_minutes(minutes), name, |_| started?.finish()),
            None => stages.passed_earlier(name),
        }
    }

    let optimised = stages.require("build for measuring", || Binary::Measure.build())?;
    progress.check(stages.within_minutes(3), "golden sessions on the build for measuring", |folder| {
        run(recorded(&optimised, cores(), folder)?.arg(GOLDEN_SESSIONS))
    });
    Ok(())
}

/// The last level. It resumes as [`full`] does.
fn long(stages: &mut Stages, progress: &Progress) -> Result<(), Stop> {
    prepare(stages, setup::test_tools)?;
    lints(stages);
    let holdfast = build(stages, progress)?;
    for (name, filter) in LONG_RUST_STAGES {
        progress.check(stages, name, |_| run(rust_tests("default")?.args(["--filterset", filter])));
    }
    let pytest = |holdfast: &Path, nodes: &str, args: &[&str], folder: &Path| {
        run(recorded(holdfast, LONG_WORKERS, folder)?.env("HOLDFAST_NODES", nodes).args(args))
    };
    progress.check(stages, "tests with debug assertions", |folder| {
        pytest(&holdfast, "1", &["-m", "not long or debug_build"], folder)
    });
    progress.check(stages, "clients on three nodes", |folder| pytest(&holdfast, "3", CLIENT_FOLDERS, folder));

    let release = stages.require("release build", || Binary::Release.build())?;
    progress.check(stages, "all tests of the release", |folder| {
        pytest(&release, "1", &["-m", "not debug_build"], folder)
    });
    progress.check(stages, "clients on three nodes of the release", |folder| {
        pytest(&release, "3", &[CLIENT_FOLDERS, &["crash", "-m", "not debug_build"]].concat(), folder)
    });
    progress.check(stages, "packages", |_| {
        setup::emulator()?;
        let paths = output(cargo().args(["xtask", "package", "--symbols", "--binary"]).arg(&release))?;
        run(pytest_with(&release)?
            .args(["package", "--require-programs"])
            .env("HOLDFAST_PACKAGES", paths.trim_end()))
    });
    Ok(())
}

/// Installs what the build needs, and these tools of the tests.
fn prepare(stages: &mut Stages, test_tools: fn() -> Result<()>) -> Result<(), Stop> {
    stages.require("tools", || setup::build_tools().and_then(|()| test_tools()))?;
    stages.require("RocksDB", rocksdb::library).map(drop)
}

/// Builds the tests, and runs the examples in comments. Returns a copy of the binary with debug assertions.
fn build(stages: &mut Stages, progress: &Progress) -> Result<PathBuf, Stop> {
    let holdfast = stages.within_minutes(8).require("build", || {
        run(rust_tests("default")?.arg("--no-run"))?;
        progress.keep(&binary::target_dir()?.join("debug/holdfast"))
    })?;
    stages.check("examples in comments", || {
        run(cargo().args(["test", "--doc", "--package", "base", "--package", "golden"]))
    });
    Ok(holdfast)
}

/// Starts the first seeds of the simulator, with their log beside the binary.
///
/// Tests of real nodes often wait, and the simulator uses that time. Its clock is simulated, so a delay changes nothing.
fn seeds(count: u32, holdfast: &Path) -> Result<Background> {
    let log = holdfast.with_file_name("seeds.log");
    Background::start(cargo().args(["xtask", "sim", "--seeds", &count.to_string()]), log)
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
    stages.within_minutes(5).check("clippy", || {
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

/// [`parallel`], which records in this folder what has passed, and how long each test took.
fn recorded(holdfast: &Path, workers: usize, folder: &Path) -> Result<Command> {
    let mut command = parallel(holdfast, workers)?;
    command.arg(format!("--progress={}", folder.display()));
    Ok(command)
}

/// pytest with several workers. It names the slowest tests, and a test fails if it lacks a program.
fn parallel(holdfast: &Path, workers: usize) -> Result<Command> {
    let mut command = pytest_with(holdfast)?;
    command
        .args(["-n", &workers.to_string(), "--durations", "10", "--require-programs"])
        .env("HOLDFAST_NODES", "1");
    Ok(command)
}

fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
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
    let python = setup::python_with("requirements.txt")?;
    Ok(READY.get_or_init(|| python).clone())
}
