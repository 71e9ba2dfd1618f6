//! Runs golden files. Each file is a test of its own, which has the file's name, so a new file needs no code.
//!
//! A crate has one runner, `tests/golden.rs`, with `harness = false` in its Cargo.toml:
//!
//! ```no_run
//! fn main() -> std::process::ExitCode {
//!     golden::run([golden::files("testdata", "", |file| assert!(file.is_file()))])
//! }
//! ```
//! `cargo test -p CRATE --test golden [FILE]` compares, `cargo xtask golden [CRATE] [FILE]` rewrites.

pub mod messages;

use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use libtest_mimic::{Arguments, Trial};

/// Whether files are to be rewritten instead of compared. `goldenscript` reads the same variable.
pub fn update() -> bool {
    std::env::var_os("UPDATE_GOLDENFILES").is_some()
}

/// A test for each file in `folder` that has this extension. `test` panics if a file does not hold.
pub fn files(folder: &str, extension: &str, test: impl Fn(&Path) + Send + Sync + 'static) -> Vec<Trial> {
    let entries = std::fs::read_dir(folder).unwrap_or_else(|e| panic!("cannot read {folder}: {e}"));
    let mut paths: Vec<_> = entries
        .map(|entry| entry.unwrap_or_else(|e| panic!("cannot read {folder}: {e}")).path())
        .filter(|path| path.is_file() && path.extension().unwrap_or_default() == extension)
        .collect();
    paths.sort();
    assert!(!paths.is_empty(), "{folder} has no golden files");
    let test = Arc::new(test);
    let trial = |path: std::path::PathBuf| {
        let test = test.clone();
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        Trial::test(name, move || {
            test(&path);
            Ok(())
        })
    };
    paths.into_iter().map(trial).collect()
}

/// Runs these tests as the arguments ask for.
pub fn run(tests: impl IntoIterator<Item = Vec<Trial>>) -> ExitCode {
    let arguments = Arguments::from_args();
    let done = libtest_mimic::run(&arguments, tests.into_iter().flatten().collect());
    if let Some(name) = &arguments.filter
        && update()
        && !arguments.list
        && done.num_passed + done.num_failed == 0
    {
        eprintln!("no golden file of this crate has `{name}` in its name");
        return ExitCode::FAILURE;
    }
    done.exit_code()
}
