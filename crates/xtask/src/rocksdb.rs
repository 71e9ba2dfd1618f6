//! The RocksDB library.
//!
//! It is compiled once per machine, in one profile, outside every target directory. `.cargo/rocksdb-VERSION.toml`, which
//! git ignores, tells cargo and editors where it is; `.cargo/config.toml` includes that file if it is there. Compiled file by file, as `librocksdb-sys` does it, it takes half an hour of two cores, nearly all of
//! it for the same headers again and again. So its files are taken a few at a time.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::shell::{cache_dir, cargo, output, root, run};
use crate::tidy::ROCKS;

/// Must match `librocksdb-sys` in Cargo.lock; [`crate::tidy`] holds it against that.
pub const ROCKSDB_SYS: &str = "0.19.0+11.8.1";

/// Files that are compiled as one. More save little, and keep many cores waiting for the last.
const FILES_AT_ONCE: usize = 16;

/// Part of x86-64-v2. RocksDB decides at compile time how it computes checksums, so each feature that is named here is
/// required of the CPU. Common virtual CPUs lack `pclmulqdq`.
const X86_FEATURES: &str = "-Ctarget-feature=+sse4.2";

/// The library is linked only into programs, so its functions can be inlined and its thread-local variables have fixed
/// places. Nothing reads the counters that RocksDB keeps for each comparison and each step of an iterator.
const CXX_FLAGS: &str = "-fPIE -DNPERF_CONTEXT -DNIOSTATS_CONTEXT";

/// The files that each step of an iterator passes through. They are compiled as one, with [`INLINE_FLAGS`].
const ITERATOR_FILES: [&str; 10] = [
    "db/arena_wrapped_db_iter.cc",
    "db/db_iter.cc",
    "db/dbformat.cc",
    "db/memtable.cc",
    "db/wide/read_path_blob_resolver.cc",
    "memtable/skiplistrep.cc",
    "table/block_based/block.cc",
    "table/block_based/block_based_table_iterator.cc",
    "table/merging_iterator.cc",
    "util/comparator.cc",
];

/// GCC stops inlining when a file has grown by 40 %. A scan then calls a dozen small functions for each entry. For the
/// other files these limits would only cost compile time.
const INLINE_FLAGS: [&str; 4] = [
    "--param=inline-unit-growth=300",
    "--param=large-function-growth=400",
    "--param=large-stack-frame-growth=3000",
    "--param=max-inline-insns-auto=80",
];

/// Part of the name of the library's folder. Raise it when the flags change, so that machines compile the library again.
const BUILD: u32 = 4;

/// A command of cargo that finds the library.
pub fn cargo_with_rocksdb() -> Result<Command> {
    library()?;
    let mut command = cargo();
    // These would take precedence over the file.
    command.env_remove("ROCKSDB_LIB_DIR").env_remove("ROCKSDB_STATIC");
    Ok(command)
}

/// A command of cargo for these crates, which finds the library if one of them links it.
pub fn cargo_for(crates: &[String]) -> Result<Command> {
    if crates.iter().any(|name| ROCKS.contains(&name.as_str())) { cargo_with_rocksdb() } else { Ok(cargo()) }
}

/// Compiles `librocksdb.a` if it is not there yet, and tells cargo where it is. The folder of the library.
pub fn library() -> Result<PathBuf> {
    let (_, version) = versions();
    let dir = cache_dir()?.join(format!("rocksdb-{version}-{BUILD}"));
    let file = root().join(".cargo").join(config_file());
    if !dir.join("librocksdb.a").is_file() {
        // It would lead cargo to a library that is gone.
        let _ = std::fs::remove_file(&file);
        compile(version, &dir)?;
    }
    let text = config(&dir)?;
    if std::fs::read_to_string(&file).ok().as_ref() != Some(&text) {
        std::fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))?;
    }
    Ok(dir)
}

/// The file that `.cargo/config.toml` includes.
pub fn config_file() -> String {
    format!("rocksdb-{}.toml", versions().1)
}

/// What cargo sets for build scripts, unless the environment has these variables already.
fn config(dir: &Path) -> Result<String> {
    let dir = dir.to_str().with_context(|| format!("{} is not UTF-8", dir.display()))?;
    // A string of JSON is one of TOML.
    let dir = serde_json::to_string(dir)?;
    Ok(format!("[env]\nROCKSDB_LIB_DIR = {dir}\nROCKSDB_STATIC = \"1\"\n"))
}

fn compile(version: &str, dir: &Path) -> Result<()> {
    println!("compiling RocksDB {version} once, into {} (five to ten minutes on two cores)", dir.display());
    let work = cache_dir()?.join("rocksdb-build");
    prepare(&work)?;
    let target = work.join("target");
    let mut build = cargo_in(&work);
    build.args(["build", "--release"]).env("CARGO_TARGET_DIR", &target).env("CXXFLAGS", CXX_FLAGS);
    if cfg!(target_arch = "x86_64") {
        build.env("RUSTFLAGS", X86_FEATURES);
    }
    run(&mut build)?;
    let built =
        find(&target.join("release/build"), "librocksdb.a").context("RocksDB's build left no library")?;
    std::fs::create_dir_all(dir)?;
    // Under another name first: a copy that was cut short must not be taken for the library.
    let partial = dir.join("librocksdb.a.partial");
    std::fs::copy(built, &partial)?;
    std::fs::rename(&partial, dir.join("librocksdb.a"))?;
    std::fs::remove_dir_all(&work)?;
    Ok(())
}

/// Of the crate, and of the RocksDB in it.
fn versions() -> (&'static str, &'static str) {
    ROCKSDB_SYS.split_once('+').unwrap_or((ROCKSDB_SYS, ROCKSDB_SYS))
}

fn cargo_in(work: &Path) -> Command {
    let mut command = cargo();
    command.current_dir(work).env_remove("ROCKSDB_LIB_DIR").env_remove("ROCKSDB_STATIC");
    command
}

/// Writes a package that depends on a copy of `librocksdb-sys` with fewer files to compile.
fn prepare(work: &Path) -> Result<()> {
    let (version, _) = versions();
    let manifest = format!(
        "[package]\nname = \"rocksdb-build\"\nversion = \"0.0.0\"\nedition = \"2021\"\n[workspace]\n\
         [dependencies]\nlibrocksdb-sys = {{ version = \"={version}\", default-features = false, \
         features = [\"lz4\", \"zstd\", \"static\"] }}\n[profile.release]\ndebug = false\n"
    );
    if work.exists() {
        std::fs::remove_dir_all(work)?;
    }
    std::fs::create_dir_all(work.join("src"))?;
    std::fs::write(work.join("src/lib.rs"), "")?;
    std::fs::write(work.join("Cargo.toml"), &manifest)?;

    let metadata = output(cargo_in(work).args(["metadata", "--format-version", "1"]))?;
    let metadata: serde_json::Value = serde_json::from_str(&metadata)?;
    let mut packages = metadata["packages"].as_array().into_iter().flatten();
    let package = packages.find(|package| package["name"] == "librocksdb-sys");
    let package = package.and_then(|package| package["manifest_path"].as_str());
    let source = Path::new(package.context("cargo does not say where librocksdb-sys is")?);
    let copy = work.join("librocksdb-sys");
    run(Command::new("cp").arg("-R").arg(source.parent().unwrap_or(source)).arg(&copy))?;
    let patch = "[patch.crates-io]\nlibrocksdb-sys = { path = \"librocksdb-sys\" }\n";
    std::fs::write(work.join("Cargo.toml"), manifest + patch)?;

    let list = copy.join("rocksdb_lib_sources.txt");
    let sources =
        std::fs::read_to_string(&list).with_context(|| format!("cannot read {}", list.display()))?;
    let mut names = String::new();
    for (name, text) in together(&sources) {
        std::fs::write(copy.join("rocksdb").join(&name), text)?;
        writeln!(names, "{name}")?;
    }
    std::fs::write(&list, names)?;

    std::fs::write(copy.join("rocksdb/iterators.cc"), ITERATOR_FILES.map(include).concat())?;
    let script = copy.join("build.rs");
    std::fs::write(&script, with_iterators(&std::fs::read_to_string(&script)?)?)?;
    Ok(())
}

/// The build script of the crate, with a step that compiles `iterators.cc` with its own flags.
fn with_iterators(script: &str) -> Result<String> {
    let at =
        script.find("for file in lib_sources {").context("the build script of librocksdb-sys has changed")?;
    let step = format!(
        r#"let mut iterators = config.clone();
        iterators.cpp(true).flag("-include").flag("cstdint").file("rocksdb/iterators.cc");
        for flag in {INLINE_FLAGS:?} {{ iterators.flag_if_supported(flag); }}
        config.objects(iterators.compile_intermediates());
        "#
    );
    Ok([&script[..at], &step, &script[at..]].concat())
}

fn include(source: &str) -> String {
    format!("#include \"{source}\"\n")
}

/// Few files that include the many of this list, each with its name. [`ITERATOR_FILES`] are left out.
fn together(sources: &str) -> Vec<(String, String)> {
    // The crate has its own of this one.
    let sources = sources.split_whitespace().filter(|source| *source != "util/build_version.cc");
    let includes: Vec<String> =
        sources.filter(|source| !ITERATOR_FILES.contains(source)).map(include).collect();
    includes
        .chunks(FILES_AT_ONCE)
        .enumerate()
        .map(|(n, chunk)| (format!("unity_{n}.cc"), chunk.concat()))
        .collect()
}

fn find(dir: &Path, name: &str) -> Option<PathBuf> {
    std::fs::read_dir(dir)
        .ok()?
        .flatten()
        .map(|entry| entry.path().join("out").join(name))
        .find(|path| path.is_file())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_is_told_where_the_library_is() {
        let text = config(Path::new("/home/a \"b\"/.cache")).unwrap();
        assert_eq!(text, "[env]\nROCKSDB_LIB_DIR = \"/home/a \\\"b\\\"/.cache\"\nROCKSDB_STATIC = \"1\"\n");
    }

    #[test]
    fn each_file_is_compiled_once() {
        let sources: Vec<String> = (0..FILES_AT_ONCE + 1).map(|n| format!("db/{n}.cc")).collect();
        let files = together(&format!("{}\nutil/build_version.cc\ndb/db_iter.cc\n", sources.join("\r\n")));
        let names: Vec<&str> = files.iter().map(|(name, _)| &**name).collect();
        assert_eq!(names, ["unity_0.cc", "unity_1.cc"]);
        let text: String = files.iter().map(|(_, text)| &**text).collect();
        let expected: String = sources.iter().map(|source| format!("#include \"{source}\"\n")).collect();
        assert_eq!(text, expected);
    }
}
