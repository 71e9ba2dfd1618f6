//! `cargo xtask test`: the check before a commit lands, and with `--long` all tests.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use anyhow::{Result, bail};

use crate::binary::{self, Binary};
use crate::shell::{cache_dir, cargo, output, root, run};
use crate::stages::{Stages, Stop};
use crate::{lint, rocksdb, setup, sim, tidy};

/// The parts of `tests/` that run without `--long`. `.config/nextest.toml` says the same for the tests in Rust.
const QUICK_FOLDERS: &[&str] = &[
    "docs",
    "cookbook/test_recipes.py",
    "drivers",
    "features/test_catalog_keys.py::test_more_tables_do_not_make_a_question_compute_more_rows",
    "locks",
    "psql/test_psql.py",
    "features/test_consistency.py",
    "features/test_exactly_once.py",
    "features/test_scan_joins.py::test_a_star_runs_in_the_scan_and_shows_true_rows",
    "features/test_round_trips.py",
    "features/test_write_round_trips.py",
    "backup/test_restore.py",
    "backup/test_released.py",
    "streams/test_changefeeds.py::test_envelopes",
    "streams/test_postgres_subscribes.py::test_copy_changes_and_refresh",
    "streams/test_slots.py::test_get_peek_and_their_limits",
    "streams/test_subscriptions.py::test_the_tables_may_differ",
    "schema/test_transactions.py",
    "schema/test_kinds.py::test_common",
    "chaos/test_clocks.py::test_a_single_node_keeps_its_time_across_a_step_and_restarts",
    "features/test_notifications.py",
    "features/test_wide_rows.py::test_a_row_above_the_limit_is_refused_by_its_statement",
    "features/test_wide_rows.py::test_wide_rows_are_read_by_key",
    "operations/test_connections.py::test_keepalives_follow_the_settings",
    "operations/test_connections.py::test_the_last_connections_are_for_superusers",
    "operations/test_memory_bytes.py::test_what_needs_more_is_refused",
    "operations/test_released_records.py",
    "schema/test_light_ddl.py",
    "schema/test_order.py::test_a_build_keeps_the_locks_that_writers_must_not_overtake",
    "schema/test_order.py::test_a_lock_is_suspended_only_while_a_build_runs",
    "schema/test_order.py::test_a_migration_backs_off_from_a_writer_with_the_opposite_order",
    "schema/test_order.py::test_no_conversion_commits_between_a_read_and_its_write",
    "security/test_owners_code.py",
    "streams/test_backdating.py",
    "streams/test_subscription_tls.py::test_kinds_of_certificates[version-1]",
];

/// These run again where each connection leads to another of three nodes.
const CLIENT_FOLDERS: &[&str] = &["drivers", "programs", "suites", "psql/test_psql.py"];

/// `test`, `test --long`, or `test CRATE [ARGS]`.
pub fn run_tests(args: &[String]) -> Result<()> {
    match args {
        [] => Stages::run(quick),
        [flag] if flag == "--long" => Stages::run(long),
        [flag, ..] if flag.starts_with('-') => bail!("usage: cargo xtask test [--long | CRATE [FILTER]]"),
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
    let holdfast = with_rust_tests(stages, "quick")?;
    stages.check("ten seeds of the simulator", || sim::run_seeds(0..10));
    stages.check("clients on one node", || run(parallel(&holdfast, 1)?.args(QUICK_FOLDERS)));
    Ok(())
}

fn long(stages: &mut Stages) -> Result<(), Stop> {
    let holdfast = with_rust_tests(stages, "default")?;
    stages.check("all tests of the binary", || run(&mut parallel(&holdfast, 1)?));
    stages.check("clients on three nodes", || run(parallel(&holdfast, 3)?.args(CLIENT_FOLDERS)));

    let release = stages.require("release build", || Binary::Release.build())?;
    stages.check("clients on the release", || run(parallel(&release, 3)?.args(CLIENT_FOLDERS).arg("crash")));
    stages.check("packages", || {
        setup::emulator()?;
        let paths = output(cargo().args(["xtask", "package"]))?;
        run(pytest_with(&release)?.arg("package").env("HOLDFAST_PACKAGES", paths.trim_end()))
    });
    Ok(())
}

/// The stages of both commands, with this profile of nextest. Returns the binary that the tests have built.
fn with_rust_tests(stages: &mut Stages, profile: &str) -> Result<PathBuf, Stop> {
    stages.require("tools", || setup::build_tools().and_then(|()| setup::test_tools()))?;
    stages.require("RocksDB", rocksdb::library)?;
    lints(stages);
    let workspace = |command: &[&str]| run(rocksdb::cargo_with_rocksdb()?.args(command).arg("--workspace"));
    let holdfast = stages.require("build", || {
        workspace(&["nextest", "run", "--no-run"])?;
        Ok(binary::target_dir()?.join("debug/holdfast"))
    })?;
    stages.check("tests in Rust", || workspace(&["nextest", "run", "--profile", profile]));
    stages.check("examples in comments", || {
        run(cargo().args(["test", "--doc", "--package", "base", "--package", "golden"]))
    });
    Ok(holdfast)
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

/// pytest with two workers, each with a cluster of this many nodes.
fn parallel(holdfast: &Path, nodes: u32) -> Result<Command> {
    let mut command = pytest_with(holdfast)?;
    command.args(["-n", "2", "--durations", "10"]).env("HOLDFAST_NODES", nodes.to_string());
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
