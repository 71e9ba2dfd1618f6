//! Gives the binary the text of `--version`: the version, and the commit if it is known.
//!
//! The commit is `HEAD` of the checkout. Without git or without `.git`, it is the variable `HOLDFAST_COMMIT`.

#[path = "../storage-rocks/run_path.rs"]
mod run_path;

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A fixed length, because git's abbreviation depends on the size of the clone.
const COMMIT_DIGITS: usize = 7;

fn main() {
    run_path::add_for_shared_rocksdb();
    // `tests/training/instrument.sh` sets it.
    println!("cargo::rustc-check-cfg=cfg(instrumented)");
    // Read at run time: checkouts that share a target directory share this program.
    let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    // Cargo shortens an absolute path only if it is inside of the package. So in another checkout it finds another list of
    // paths, and runs this script again, whatever the times of the files are.
    watch(&package.join("build.rs"));

    let version = env::var("CARGO_PKG_VERSION").expect("cargo sets it");
    let commit = package.ancestors().nth(2).and_then(commit_of_checkout).or_else(commit_of_variable);
    let text = match commit {
        Some(commit) => format!("{version} ({})", commit.chars().take(COMMIT_DIGITS).collect::<String>()),
        None => version,
    };
    println!("cargo::rustc-env=HOLDFAST_VERSION_TEXT={text}");
}

fn commit_of_checkout(root: &Path) -> Option<String> {
    // Otherwise git would answer for a repository that merely has these sources in a folder.
    let dot_git = root.join(".git");
    if !dot_git.exists() {
        return None;
    }
    // As a file it names the repository, and may name another one later.
    if dot_git.is_file() {
        watch(&dot_git);
    }
    let commit = git(root, &["rev-parse", "--verify", "HEAD"])?;
    if root.join(".git").is_file() {
        // It names the repository.
        watch(&root.join(".git"));
    }
    // These two differ in a worktree.
    let own = root.join(git(root, &["rev-parse", "--git-dir"])?);
    let common = root.join(git(root, &["rev-parse", "--git-common-dir"])?);
    watch(&own.join("HEAD"));
    watch(&own.join("reftable"));
    if let Some(branch) = git(root, &["symbolic-ref", "--quiet", "HEAD"]) {
        let file = common.join(branch);
        if !file.exists() {
            watch(&common.join("packed-refs"));
            watch(&common.join("reftable"));
        }
        // A packed branch gets its file with its next commit, which changes the folder.
        watch(file.ancestors().find(|path| path.exists())?);
    }
    Some(commit)
}

fn commit_of_variable() -> Option<String> {
    println!("cargo::rerun-if-env-changed=HOLDFAST_COMMIT");
    let commit = env::var("HOLDFAST_COMMIT").ok()?.trim().to_owned();
    (!commit.is_empty()).then_some(commit)
}

/// The output of git, if it is installed and succeeds.
fn git(root: &Path, args: &[&str]) -> Option<String> {
    // A git hook has `GIT_DIR` set, perhaps to another repository.
    let output = Command::new("git").current_dir(root).env_remove("GIT_DIR").args(args).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// Makes cargo run this script again when the path changes. A missing path is left out: it would count as changed in
/// each build.
fn watch(path: &Path) {
    if path.exists() {
        println!("cargo::rerun-if-changed={}", path.display());
    }
}
