//! The profile that guides the release build, and `cargo xtask train`, which records it.
//!
//! The profile is in the repository, so that a release needs one build. It names functions by their symbols, which depend
//! on the compiler and on the versions of the crates. LLVM ignores the counts of a function whose symbol or branches have
//! changed, so an outdated profile costs speed and nothing else.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::binary::{Binary, optimised_build, target_dir};
use crate::shell::{output, root, run};
use crate::{bench, setup};

const STORED: &str = "deploy/profile/holdfast.profdata.xz";
/// Has the [`inputs`] of the last training.
const TRAINED_WITH: &str = "deploy/profile/trained-with.txt";
const PROFDATA: &str = "llvm-profdata";
/// For a program of this size, LLVM's default optimises all but the hot code for size: also what the training has not run.
const ONLY_COLD_CODE_FOR_SIZE: &str = "-Cllvm-args=-pgso-cold-code-only";

/// Makes this command of cargo compile by the stored profile, and with `more` flags of rustc.
pub fn guide(cargo: &mut Command, more: &[&str]) -> Result<()> {
    if read(&root().join(TRAINED_WITH))? != inputs()?.as_bytes() {
        eprintln!(
            "note: {TRAINED_WITH} names another compiler or other crates, so the binary may be slower; \
             `cargo xtask train` renews the profile"
        );
    }
    setup::xz()?;
    let unpacked = target_dir()?.join("profile/holdfast.profdata");
    unpack(&root().join(STORED), &unpacked)?;
    let own = (std::env::var("CARGO_ENCODED_RUSTFLAGS").ok(), std::env::var("RUSTFLAGS").ok());
    cargo.env("CARGO_ENCODED_RUSTFLAGS", flags(own.0.as_deref(), own.1.as_deref(), more, &unpacked));
    Ok(())
}

/// `train [--binary PATH]`, and whatever else `tests/training` takes. The binary must be an instrumented one.
pub fn train(args: &[String]) -> Result<()> {
    let (binary, rest) = Binary::parse(args)?;
    ensure!(binary != Binary::Release, "train takes no --release: it builds an instrumented binary");
    let work = target_dir()?.join("profile");
    let (counts, merged) = (work.join("counts"), work.join("merged.profdata"));
    let prepare = || {
        // Now, so that a missing tool does not show after the long build.
        profdata()?;
        setup::xz()?;
        if counts.exists() {
            fs::remove_dir_all(&counts)?;
        }
        match binary {
            Binary::Measure => instrumented(&work.join("instrumented")),
            given => given.build(),
        }
    };
    // The last `--profiles` counts.
    let profiles = format!("--profiles={}", counts.display());
    setup::bench_tools()?;
    if !bench::run_on("training", prepare, &[&rest[..], &[&profiles]].concat())? {
        return Ok(());
    }

    // Without `--sparse`, a function that the training has not run would count as cold, and be optimised for size.
    run(Command::new(profdata()?).args(["merge", "--sparse", "--output"]).arg(&merged).arg(&counts))?;
    run(Command::new("xz").args(["--force", "-9"]).arg(&merged))?;
    fs::copy(merged.with_extension("profdata.xz"), root().join(STORED))?;
    fs::write(root().join(TRAINED_WITH), inputs()?)?;
    println!("wrote {STORED} and {TRAINED_WITH}");
    Ok(())
}

/// Builds a binary that counts its branches. Cargo does not know that it differs from a release, hence its own directory.
fn instrumented(target: &Path) -> Result<PathBuf> {
    let wrapper = root().join("tests/training/instrument.sh");
    run(optimised_build("release")?.env("RUSTC_WRAPPER", wrapper).env("CARGO_TARGET_DIR", target))?;
    Ok(target.join("release/holdfast"))
}

/// What the symbols depend on besides the sources.
fn inputs() -> Result<String> {
    let compiler = output(Command::new("rustc").current_dir(root()).arg("-vV"))?;
    let files = output(Command::new("cksum").current_dir(root()).args(["Cargo.toml", "Cargo.lock"]))?;
    Ok(compiler + &files)
}

/// The flags of the user, from the variable that cargo would prefer, `more`, and those for the profile.
fn flags(encoded: Option<&str>, plain: Option<&str>, more: &[&str], profile: &Path) -> String {
    let mut flags: Vec<&str> = match encoded {
        Some(encoded) => encoded.split_terminator('\x1f').collect(),
        None => plain.unwrap_or_default().split_whitespace().collect(),
    };
    let guided = format!("-Cprofile-use={}", profile.display());
    flags.extend(more);
    flags.extend([&guided, ONLY_COLD_CODE_FOR_SIZE]);
    flags.join("\x1f")
}

/// Leaves a file alone that has this content already: with a new time, cargo would compile everything again.
fn unpack(packed: &Path, to: &Path) -> Result<()> {
    let xz = Command::new("xz").args(["--decompress", "--stdout"]).arg(packed).output()?;
    ensure!(xz.status.success(), "{}", String::from_utf8_lossy(&xz.stderr).trim());
    if fs::read(to).ok().as_ref() != Some(&xz.stdout) {
        fs::create_dir_all(to.parent().context("the profile has no folder")?)?;
        fs::write(to, xz.stdout).with_context(|| format!("cannot write {}", to.display()))?;
    }
    Ok(())
}

/// The program that merges counts. It must be of the compiler's version of LLVM.
fn profdata() -> Result<PathBuf> {
    if let Some(path) = std::env::var_os("LLVM_PROFDATA") {
        ensure!(Path::new(&path).is_file(), "LLVM_PROFDATA names no file");
        return Ok(path.into());
    }
    let libraries = output(Command::new("rustc").current_dir(root()).args(["--print", "target-libdir"]))?;
    let path = Path::new(libraries.trim()).with_file_name("bin").join(PROFDATA);
    ensure!(
        path.is_file(),
        "please run `rustup component add llvm-tools`, or set LLVM_PROFDATA to the {PROFDATA} of the LLVM in `rustc -vV`"
    );
    Ok(path)
}

fn read(path: &Path) -> Result<Vec<u8>> {
    fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn the_flags_of_the_user_stay() {
        let profile = Path::new("/a b/p");
        let ours = "-Cprofile-use=/a b/p\x1f-Cllvm-args=-pgso-cold-code-only";
        assert_eq!(flags(None, None, &[], profile), ours);
        assert_eq!(flags(None, Some("-Cx"), &["-g"], profile), format!("-Cx\x1f-g\x1f{ours}"));
        assert_eq!(flags(None, Some(" -C  x"), &[], profile), format!("-C\x1fx\x1f{ours}"));
        assert_eq!(flags(Some("-L/c d"), Some("-Cx"), &[], profile), format!("-L/c d\x1f{ours}"));
        assert_eq!(flags(Some(""), Some("-Cx"), &[], profile), ours);
    }

    #[test]
    fn the_stored_profile_is_unpacked_only_if_the_file_differs() {
        let dir = tempfile::tempdir().unwrap();
        let (stored, file) = (root().join(STORED), dir.path().join("profile"));
        fs::write(&file, "an older one").unwrap();
        unpack(&stored, &file).unwrap();
        assert!(read(&file).unwrap().starts_with(b"\xfflprofi"), "an indexed profile of LLVM");

        fs::File::open(&file).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        unpack(&stored, &file).unwrap();
        assert_eq!(fs::metadata(&file).unwrap().modified().unwrap(), SystemTime::UNIX_EPOCH);

        let error = unpack(&dir.path().join("missing.xz"), &file).unwrap_err();
        assert!(error.to_string().contains("missing.xz"), "{error}");
    }
}
