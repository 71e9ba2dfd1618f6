//! Installing what is missing.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::rocksdb;
use crate::shell::{cache_dir, cargo, has, output, root, run};

const NEXTEST: &str = "cargo-nextest@0.9.143";

/// Everything that any command needs.
pub fn all() -> Result<()> {
    build_tools()?;
    let library = rocksdb::library()?;
    println!("cargo and rust-analyzer use the RocksDB library in {} from now on", library.display());
    test_tools()
}

/// Debian packages for building.
pub fn build_tools() -> Result<()> {
    let mut packages = Vec::new();
    if !has("g++") {
        packages.push("g++");
    }
    if !has_libclang() {
        packages.push("libclang-dev");
    }
    apt(&packages)
}

/// What starts nodes and talks to them: Python and psql.
pub fn client_tools() -> Result<()> {
    let mut packages = python_packages();
    if !has("psql") {
        packages.push("postgresql-client");
    }
    apt(&packages)
}

/// What the first level of tests needs: Python, PostgreSQL with its clients, OpenSSL and nextest.
pub fn quick_test_tools() -> Result<()> {
    let mut packages = [python_packages(), postgres_packages()].concat();
    if !has("openssl") {
        packages.push("openssl");
    }
    apt(&packages)?;
    nextest()
}

/// What all levels need: also the sources of imports, a browser, and what the other drivers run on.
pub fn test_tools() -> Result<()> {
    script_tools()?;
    quick_test_tools()?;
    let mut packages = Vec::new();
    // The core of the server has no service that would start.
    if !has("mariadbd") && !Path::new("/usr/sbin/mariadbd").exists() || !has("mariadb-dump") {
        packages.extend(["mariadb-server-core", "mariadb-client"]);
    }
    if !has("sqlite3") {
        packages.push("sqlite3");
    }
    if !has("chromium") {
        packages.extend(["chromium", "fonts-dejavu-core"]);
    }
    if !has("javac") {
        packages.push("default-jdk-headless");
    }
    if !Path::new("/usr/share/java/postgresql.jar").exists() {
        packages.push("libpostgresql-jdbc-java");
    }
    apt(&packages)?;
    xz()?;
    postgres_module("wal2json", "postgresql-15-wal2json")?;
    postgres_module("pg_cron", "postgresql-15-cron")?;
    // Since Debian 13 it has a package of its own.
    unpack("promtool", &["promtool", "prometheus"])?;
    unpack("prometheus-postgres-exporter", &["prometheus-postgres-exporter"])
}

/// The runner of the tests in Rust. `cargo test` runs one program at a time, and has no time limit for a test.
pub fn nextest() -> Result<()> {
    if output(cargo().args(["nextest", "--version"])).is_ok() {
        return Ok(());
    }
    // It only starts other programs, so optimising it would cost more time than it saves.
    let install = ["install", "--locked", "--debug", NEXTEST];
    run(cargo().args(install).env_remove("CARGO_TARGET_DIR"))
}

/// The program that packs and unpacks the profile of the release build.
pub fn xz() -> Result<()> {
    if has("xz") { Ok(()) } else { apt(&["xz-utils"]) }
}

/// QEMU, to run the binary on older CPUs.
pub fn emulator() -> Result<()> {
    if has("qemu-x86_64") { Ok(()) } else { apt(&["qemu-user"]) }
}

/// Debian packages for benchmarks: Python, and PostgreSQL with its clients.
pub fn bench_tools() -> Result<()> {
    apt(&[python_packages(), postgres_packages()].concat())
}

/// Debian packages for budgets: Python, callgrind, and a reader of line tables.
pub fn budget_tools() -> Result<()> {
    let mut packages = python_packages();
    if !has("valgrind") {
        packages.push("valgrind");
    }
    if !has("llvm-symbolizer") {
        packages.push("llvm");
    }
    apt(&packages)
}

/// Node.js, and Python with the packages of all tests and lints.
pub fn script_tools() -> Result<()> {
    node_js()?;
    apt(&python_packages())?;
    python_with("requirements-full.txt").map(drop)
}

/// Installs what this file of `tests` asks for into the virtual environment of the tests. Returns its Python.
pub fn python_with(requirements: &str) -> Result<PathBuf> {
    let venv = cache_dir()?.join("venv");
    let python = venv.join("bin/python");
    if !python.is_file() {
        run(Command::new("python3").args(["-m", "venv"]).arg(&venv))?;
    }
    let requirements = root().join("tests").join(requirements);
    run(Command::new(&python).args(["-m", "pip", "install", "-q", "-r"]).arg(requirements))?;
    Ok(python)
}

/// Checks that the PATH has the Node.js that `tests/drivers/package.json` asks for. Debian's is too old to install it.
fn node_js() -> Result<()> {
    let manifest = std::fs::read(root().join("tests/drivers/package.json"))?;
    let manifest: serde_json::Value = serde_json::from_slice(&manifest)?;
    let oldest = manifest["engines"]["node"].as_str().and_then(major_version);
    let oldest = oldest.context("tests/drivers/package.json names no version of Node.js")?;
    let found = output(Command::new("node").arg("--version")).unwrap_or_else(|_| "none".to_owned());
    ensure!(
        major_version(&found) >= Some(oldest),
        "please put Node.js {oldest} or later on the PATH, which has {}: see https://nodejs.org/en/download",
        found.trim()
    );
    ensure!(has("npm"), "please put the npm of Node.js {oldest} on the PATH, then try again");
    Ok(())
}

/// The first number of `v26.1.0` or `>=26`.
fn major_version(text: &str) -> Option<u32> {
    text.split(|c: char| !c.is_ascii_digit()).find(|digits| !digits.is_empty())?.parse().ok()
}

/// Unpacks a program into the cache, from the first of these packages that Debian has. To install the package would also
/// start a service.
fn unpack(program: &str, packages: &[&str]) -> Result<()> {
    let target = cache_dir()?.join(program);
    if has(program) || target.is_file() {
        return Ok(());
    }
    if !has("apt-get") {
        bail!("please put {program} on the PATH, then try again");
    }
    let work = cache_dir()?.join(format!("{program}-{}", std::process::id()));
    std::fs::create_dir_all(&work)?;
    let script = "for name; do apt-get download -qq $name && break; done && dpkg-deb -x ./*.deb .";
    let download = || run(Command::new("sh").current_dir(&work).args(["-c", script, "sh"]).args(packages));
    // The lists of packages may be missing or old. Any installation updates them.
    download().or_else(|_| apt(&["dpkg"]).and_then(|()| download()))?;
    std::fs::rename(work.join("usr/bin").join(program), target)?;
    Ok(std::fs::remove_dir_all(work)?)
}

/// A module for Debian's PostgreSQL 15, with which Holdfast is compared, or from which it moves a database.
fn postgres_module(library: &str, package: &str) -> Result<()> {
    let server = Path::new("/usr/lib/postgresql/15");
    if !server.join("bin/initdb").is_file() || server.join(format!("lib/{library}.so")).is_file() {
        return Ok(());
    }
    apt(&[package])
}

fn postgres_packages() -> Vec<&'static str> {
    let mut packages = Vec::new();
    if !has("psql") {
        packages.push("postgresql-client");
    }
    // Debian does not put the server's programs on the PATH. Its package of the server has pgbench.
    let mut versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let server = has("initdb") || versions.any(|version| version.path().join("bin/initdb").is_file());
    if !server || !has("pgbench") {
        packages.push("postgresql");
    }
    packages
}

fn python_packages() -> Vec<&'static str> {
    let mut packages = Vec::new();
    // Debian has parts of what makes virtual environments in a package of its own.
    let venv = output(Command::new("python3").args(["-c", "import ensurepip, venv"]));
    if venv.is_err() {
        packages.extend(["python3", "python3-venv"]);
    }
    packages
}

fn has_libclang() -> bool {
    if std::env::var_os("LIBCLANG_PATH").is_some() {
        return true;
    }
    let in_dir = |dir: &Path| {
        std::fs::read_dir(dir).is_ok_and(|mut entries| {
            entries.any(|e| e.is_ok_and(|e| is_libclang(&e.file_name().to_string_lossy())))
        })
    };
    let llvm = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
    llvm.map(|e| e.path())
        .filter(|path| path.file_name().is_some_and(|n| n.to_string_lossy().starts_with("llvm-")))
        .any(|path| in_dir(&path.join("lib")))
}

/// The names under which bindgen looks for the library: `libclang.so`, `libclang-14.so`. Its neighbours
/// `libclang-cpp.so.14` (which comes with LLVM alone) and `libclang.so.1` (without headers) do not serve.
fn is_libclang(file: &str) -> bool {
    let Some(middle) = file.strip_prefix("libclang").and_then(|rest| rest.strip_suffix(".so")) else {
        return false;
    };
    middle.is_empty() || middle.strip_prefix('-').is_some_and(|n| n.starts_with(|c: char| c.is_ascii_digit()))
}

/// Installs these Debian packages.
pub fn apt(packages: &[&str]) -> Result<()> {
    if packages.is_empty() {
        return Ok(());
    }
    let wanted = packages.join(" ");
    let root = output(Command::new("id").arg("-u")).is_ok_and(|id| id.trim() == "0");
    let sudo = has("sudo") && Command::new("sudo").args(["-n", "true"]).status().is_ok_and(|s| s.success());
    if !has("apt-get") || !(root || sudo) {
        bail!("please install {wanted} (on Debian: sudo apt-get install {wanted}), then try again");
    }
    let apt_get = || {
        // Through `env`, because sudo drops the variables of its caller.
        let mut command = Command::new(if root { "env" } else { "sudo" });
        if !root {
            command.args(["-n", "env"]);
        }
        command.args(["DEBIAN_FRONTEND=noninteractive", "apt-get"]);
        command
    };
    run(apt_get().args(["update", "-qq"]))?;
    run(apt_get().args(["install", "-y", "-qq", "--no-install-recommends"]).args(packages))
}

#[cfg(test)]
mod tests {
    use super::{is_libclang, major_version};

    #[test]
    fn versions_of_node_js_compare_by_their_first_number() {
        for (found, is_enough) in
            [("v26.0.0\n", true), ("v100.1.0", true), ("v8.30.0", false), ("none", false)]
        {
            assert_eq!(major_version(found) >= major_version(">=26"), is_enough, "{found}");
        }
    }

    #[test]
    fn only_what_bindgen_can_load_counts_as_libclang() {
        for found in ["libclang.so", "libclang-14.so"] {
            assert!(is_libclang(found), "{found}");
        }
        for other in ["libclang-cpp.so.14", "libclang-cpp.so", "libclang.so.1", "libclang.a", "libLLVM.so"] {
            assert!(!is_libclang(other), "{other}");
        }
    }
}
