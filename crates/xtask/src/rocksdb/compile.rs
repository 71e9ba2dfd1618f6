//! Compiles `librocksdb.a` from the sources in the crate `librocksdb-sys`.
//!
//! That crate compiles each file on its own, and spends most of its time on the same headers again and again. Here
//! many files form one unit. A build that was interrupted keeps its finished units.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result};

use super::{LIBRARY, Variant};
use crate::shell::{cargo, output};

/// What the build script of `librocksdb-sys` sets on Linux, with the features `lz4` and `zstd`. Compare them when
/// [`super::ROCKSDB_SYS`] changes.
const CRATE_FLAGS: &str = "-std=c++20 -w -ffunction-sections -fdata-sections -include cstdint \
    -Irocksdb/include -Irocksdb -Irocksdb/third-party/gtest-1.8.1/fused-src -I. \
    -DLZ4=1 -DZSTD=1 -DNDEBUG=1 -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION -DOS_LINUX \
    -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX -DROCKSDB_SCHED_GETCPU_PRESENT \
    -DROCKSDB_AUXV_GETAUXVAL_PRESENT -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT";

/// The library is linked only into programs, so its functions can be inlined and its thread-local variables have fixed
/// places. Nothing reads the counters that RocksDB keeps for each comparison and each step of an iterator.
const OWN_FLAGS: [&str; 3] = ["-fPIE", "-DNPERF_CONTEXT", "-DNIOSTATS_CONTEXT"];

/// Part of x86-64-v2. RocksDB decides at compile time how it computes checksums, so each feature that is named here is
/// required of the CPU. Common virtual CPUs lack `pclmulqdq`.
const X86_FLAG: &str = "-msse4.2";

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

/// Compiles the library into `dir`, unless another process has done so meanwhile.
pub(super) fn run(variant: Variant, dir: &Path) -> Result<()> {
    fs::create_dir_all(dir)?;
    let lock = fs::File::create(dir.join("lock"))?;
    lock.lock()?;
    if dir.join(LIBRARY).is_file() {
        return Ok(());
    }
    let sources = Sources::download()?;
    let list = sources.rocksdb.join("rocksdb_lib_sources.txt");
    let list = fs::read_to_string(&list).with_context(|| format!("cannot read {}", list.display()))?;
    let units = units(variant, &list);
    let work = std::path::absolute(dir.join("units"))?;
    fs::create_dir_all(&work)?;
    in_parallel(&units, &|unit| sources.compile(unit, &work))?;
    // Under another name first: an archive that was cut short must not be taken for the library.
    let partial = work.join(format!("{}.a", std::process::id()));
    output(Command::new("ar").arg("crs").arg(&partial).args(units.iter().map(|unit| unit.object(&work))))?;
    fs::rename(partial, dir.join(LIBRARY))?;
    Ok(fs::remove_dir_all(work)?)
}

/// Files that are compiled as one.
struct Unit {
    name: String,
    /// An `#include` for each file.
    text: String,
    flags: Vec<&'static str>,
}

impl Unit {
    fn object(&self, work: &Path) -> PathBuf {
        work.join(format!("{}.o", self.name))
    }
}

/// Divides the files of this list into units.
fn units(variant: Variant, list: &str) -> Vec<Unit> {
    // Larger units take less time in all, but need more memory and leave cores idle. -Og compiles as fast as -O0.
    let (flags, files_per_unit) = match variant {
        // At this level GCC cannot inline what xxHash demands, and would fail.
        Variant::Development => (vec!["-Og", "-DXXH_NO_INLINE_HINTS=1"], 44),
        Variant::Optimised => (vec!["-O3"], 16),
    };
    let unit = |name: &str, files: &[&str]| Unit {
        name: name.to_owned(),
        text: files.iter().map(|file| format!("#include \"{file}\"\n")).collect(),
        flags: flags.clone(),
    };
    // The crate has its own `build_version.cc`.
    let mut files: Vec<&str> =
        list.split_whitespace().filter(|file| *file != "util/build_version.cc").collect();
    if variant == Variant::Optimised {
        files.retain(|file| !ITERATOR_FILES.contains(file));
    }
    let chunks = files.chunks(files_per_unit).enumerate();
    let mut units: Vec<Unit> = chunks.map(|(n, files)| unit(&format!("unity_{n}"), files)).collect();
    units.push(unit("version", &["build_version.cc"]));
    if variant == Variant::Optimised {
        let mut iterators = unit("iterators", &ITERATOR_FILES);
        iterators.flags.extend(INLINE_FLAGS);
        units.push(iterators);
    }
    units
}

/// Compiles the units on all cores, and prints a line for each.
fn in_parallel(units: &[Unit], compile: &(dyn Fn(&Unit) -> Result<()> + Sync)) -> Result<()> {
    let next = AtomicUsize::new(0);
    let worker = || -> Result<()> {
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            let Some(unit) = units.get(at) else { return Ok(()) };
            eprintln!("   Compiling RocksDB, part {} of {}", at + 1, units.len());
            // After a failure the other workers begin nothing more.
            compile(unit).inspect_err(|_| next.store(units.len(), Ordering::Relaxed))?;
        }
    };
    let jobs = std::env::var("CARGO_BUILD_JOBS").ok().and_then(|jobs| jobs.parse().ok());
    let jobs = jobs.or(std::thread::available_parallelism().ok()).map_or(1, std::num::NonZeroUsize::get);
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..jobs).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().try_for_each(|worker| worker.join().expect("a worker returns its errors"))
    })
}

/// The folders of the crates that have the sources, at the versions of Cargo.lock.
struct Sources {
    rocksdb: PathBuf,
    lz4: PathBuf,
    zstd: PathBuf,
}

impl Sources {
    fn download() -> Result<Sources> {
        let arguments = ["metadata", "--format-version", "1", "--filter-platform", "host-tuple"];
        let metadata = output(cargo().args(arguments).stderr(Stdio::inherit()))?;
        let metadata: serde_json::Value = serde_json::from_str(&metadata)?;
        let folder = |name: &str| {
            let mut packages = metadata["packages"].as_array().into_iter().flatten();
            let package = packages.find(|package| package["name"] == name);
            let folder = package.and_then(|package| Path::new(package["manifest_path"].as_str()?).parent());
            folder.map(Path::to_path_buf).with_context(|| format!("cargo does not say where {name} is"))
        };
        Ok(Sources { rocksdb: folder("librocksdb-sys")?, lz4: folder("lz4-sys")?, zstd: folder("zstd-sys")? })
    }

    fn compile(&self, unit: &Unit, work: &Path) -> Result<()> {
        let object = unit.object(work);
        if object.is_file() {
            return Ok(());
        }
        let source = object.with_extension("cc");
        let partial = object.with_extension("partial");
        fs::write(&source, &unit.text)?;
        // The variable may name a wrapper too, as in `ccache g++`.
        let compiler = std::env::var("CXX").unwrap_or_default();
        let mut words = compiler.split_whitespace();
        let mut command = Command::new(words.next().unwrap_or("c++"));
        command.args(words).current_dir(&self.rocksdb);
        command.args(CRATE_FLAGS.split_whitespace()).args(OWN_FLAGS).args(&unit.flags);
        command.args(cfg!(target_arch = "x86_64").then_some(X86_FLAG));
        command.arg("-I").arg(self.lz4.join("liblz4/lib")).arg("-I").arg(self.zstd.join("zstd/lib"));
        output(command.arg("-c").arg(source).arg("-o").arg(&partial))?;
        Ok(fs::rename(partial, object)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_file_is_compiled_once() {
        let files: Vec<String> = (0..17).map(|n| format!("db/{n}.cc")).collect();
        let list = format!("{}\nutil/build_version.cc\n{}\n", files.join("\r\n"), ITERATOR_FILES.join("\n"));
        let expected = files.iter().map(String::as_str).chain(ITERATOR_FILES).chain(["build_version.cc"]);
        let mut expected: Vec<String> = expected.map(|file| format!("#include \"{file}\"")).collect();
        expected.sort();
        for (variant, names) in [
            (Variant::Optimised, "unity_0 unity_1 version iterators"),
            (Variant::Development, "unity_0 version"),
        ] {
            let units = units(variant, &list);
            assert_eq!(units.iter().map(|unit| unit.name.as_str()).collect::<Vec<_>>().join(" "), names);
            let mut included: Vec<&str> = units.iter().flat_map(|unit| unit.text.lines()).collect();
            included.sort_unstable();
            assert_eq!(included, expected);
        }
    }
}
