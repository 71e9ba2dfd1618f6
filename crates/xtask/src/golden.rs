//! `cargo xtask golden [CRATE] [FILE]`: runs golden files and rewrites what they expect.
//!
//! A crate has one runner, `tests/golden.rs`. [`stray`] finds those that stand elsewhere and would be forgotten here.

use std::path::Path;

use anyhow::{Context, Result, bail};

use crate::shell::{root, run as run_command};
use crate::test::nextest_of;

/// Runs all golden files, those of one crate, or one of them.
pub fn run(args: &[String]) -> Result<()> {
    let all = runners()?;
    let (crates, file) = match args {
        [] => (all, None),
        [name] => (vec![name.clone()], None),
        [name, file] => (vec![name.clone()], Some(test_name(file)?)),
        _ => bail!("usage: cargo xtask golden [CRATE] [FILE]"),
    };
    for name in &crates {
        if !runner(name).is_file() {
            bail!("crate `{name}` has no golden files; these have: {}", runners()?.join(", "));
        }
    }
    let mut command = nextest_of(&crates)?;
    command.env("UPDATE_GOLDENFILES", "1").args(["--test", "golden"]).args(file);
    run_command(&mut command)?;
    println!("golden files are up to date; `git diff` shows what has changed");
    Ok(())
}

/// The crates that have golden files.
fn runners() -> Result<Vec<String>> {
    let crates = std::fs::read_dir(root().join("crates")).context("cannot read crates")?;
    let names = crates.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned());
    let mut names: Vec<String> = names.filter(|name| runner(name).is_file()).collect();
    names.sort();
    Ok(names)
}

fn runner(name: &str) -> std::path::PathBuf {
    root().join("crates").join(name).join("tests/golden.rs")
}

/// The test of a golden file, which may be given by its name or path.
fn test_name(file: &str) -> Result<&str> {
    let stem = Path::new(file).file_stem().and_then(|stem| stem.to_str());
    stem.with_context(|| format!("`{file}` is no name of a file"))
}

/// Whether this source runs golden files, and is no part of the runner that `cargo xtask golden` finds.
pub fn stray(path: &Path, text: &str) -> bool {
    const SIGNS: [&str; 3] = ["goldenscript::run(", "golden::run(", "UPDATE_GOLDENFILES"];
    let parts: Vec<_> = path.iter().filter_map(|part| part.to_str()).collect();
    let known = matches!(
        parts.as_slice(),
        ["crates", _, "tests", "golden.rs"]
            | ["crates", _, "tests", "golden", ..]
            | ["crates", "golden" | "xtask", ..]
    );
    !known && SIGNS.iter().any(|sign| text.contains(sign))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_files_are_named_by_path_or_name() {
        for file in ["views", "views.sql", "crates/exec/testdata/views.out"] {
            assert_eq!(test_name(file).unwrap(), "views");
        }
        assert!(test_name("..").is_err());
    }

    #[test]
    fn runners_elsewhere_are_found() {
        let runs = "goldenscript::run(&mut runner, path)";
        assert!(stray(Path::new("crates/gateway/tests/stories.rs"), runs));
        assert!(stray(Path::new("crates/gateway/src/tests.rs"), "var_os(\"UPDATE_GOLDENFILES\")"));
        assert!(!stray(Path::new("crates/gateway/tests/golden.rs"), runs));
        assert!(!stray(Path::new("crates/storage/tests/golden/runner.rs"), runs));
        assert!(!stray(Path::new("crates/gateway/tests/stories.rs"), "fn main() {}"));
    }
}
