//! `cargo xtask tidy`: the rules for the structure, checked with `cargo metadata` and the sources.
//!
//! 1. Dependencies point to lower layers only, and paths within `exec-state` to lower parts.
//! 2. No crate of the SQL layer depends on a crate of the KV layer, except `range` in tests.
//! 3. Each third-party crate that matters has one home.
//! 4. No `common`, `util`, `core`, `testutil` crates.
//! 5. Fuzz targets link no RocksDB: they are compiled with other flags, and it takes half an hour.
//! 6. The top folder contains only the files of a list.
//! 7. No `todo!`, no ignored test, no sleeping test, no unwrap in what ships beyond the lints.
//! 8. Each crate has `workspace-hack` as a dev-dependency; its Cargo.toml says why. Its list is up to date.
//! 9. Golden files run in `tests/golden.rs` of a crate, where `cargo xtask golden` finds them.
//! 10. A function has fewer than 300 lines.
//! 11. A crate has one program of integration tests, and the path of a statement is compiled only once.
//! 12. No code takes one span for all keys of a table, which may lie in shards.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::rocksdb::{ROCKSDB_SYS, config_file};
use crate::shell::{cargo, has, output, root};
use crate::{compile_time, golden};

/// The layer of each crate; docs/internals/architecture.md says what each is for.
const LAYERS: &[(&str, u32)] = &[
    ("hybrid-clock", 0),
    ("byte-size", 0),
    ("unicode", 0),
    ("golden", 0),
    ("workspace-hack", 0),
    ("base", 1),
    ("collation", 1),
    ("posix-regex", 1),
    ("vector-codes", 2),
    ("lock-waits", 2),
    ("admission", 2),
    ("security", 2),
    ("datum", 2),
    ("external-storage", 2),
    ("history", 3),
    ("sql-eval", 3),
    ("outbound", 4),
    ("access-tokens", 5),
    ("bucket-client", 5),
    ("import", 4),
    ("catalog", 4),
    ("proto", 4),
    ("table-locks", 4),
    ("workload", 5),
    ("database-move", 5),
    ("storage", 5),
    ("rpc", 5),
    ("sql-parser", 5),
    ("backup-files", 5),
    ("audit-chain", 5),
    ("sql-deparse", 6),
    ("sql-optimizer", 6),
    ("storage-rocks", 6),
    ("range", 6),
    ("router", 6),
    ("replica", 7),
    ("txn", 7),
    ("sql", 7),
    ("sql-plpgsql", 8),
    ("system-views", 8),
    ("jobs", 8),
    ("advisory-locks", 8),
    ("placement-planner", 8),
    ("exec-state", 9),
    ("exec-operators", 10),
    ("external-connections", 10),
    ("restore", 10),
    ("exec-builds", 11),
    ("exec-ddl", 12),
    ("exec", 13),
    ("gateway", 14),
    ("backup", 14),
    ("row-ttl", 14),
    ("index-training", 14),
    ("subscriber", 14),
    ("change-streams", 14),
    ("publisher", 15),
    ("changefeeds", 15),
    ("scheduled-sql", 15),
    ("server", 16),
    ("sink-clients", 16),
    ("admin-api", 17),
    ("web-console", 17),
    ("holdfast", 18),
    ("sim", 17),
    ("xtask", 99),
    ("fuzz", 99),
];

/// The parts of `exec-state`, the lowest first. Each is a folder.
const STATE_PARTS: [&str; 6] = ["basics", "session", "services", "node", "observation", "transaction"];

/// Crates that link RocksDB.
pub const ROCKS: &[&str] = &["storage-rocks", "holdfast"];

/// What the top folder may hold besides hidden files.
const TOP: &[&str] = &[
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "README.md",
    "clippy.toml",
    "crates",
    "deploy",
    "docs",
    "proto",
    "rust-toolchain.toml",
    "rustfmt.toml",
    "tests",
];

/// Crates that are compiled alone.
const WITHOUT_HACK: &[&str] = &["workspace-hack", "xtask", "fuzz"];

const SQL_LAYER: &[&str] = &[
    "gateway",
    "exec",
    "advisory-locks",
    "exec-state",
    "exec-operators",
    "external-connections",
    "restore",
    "exec-builds",
    "exec-ddl",
    "system-views",
    "sql",
    "sql-deparse",
    "sql-optimizer",
    "sql-parser",
    "sql-plpgsql",
    "catalog",
    "txn",
    "router",
    "jobs",
    "backup",
    "publisher",
    "changefeeds",
    "row-ttl",
    "scheduled-sql",
    "index-training",
    "subscriber",
    "change-streams",
];
const KV_LAYER: &[&str] = &["replica", "range", "storage", "storage-rocks"];

const HOMES: &[(&str, &[&str])] = &[
    ("pgwire", &["gateway"]),
    ("openraft", &["replica"]),
    ("tonic", &["rpc", "admin-api"]),
    ("rocksdb", &["storage-rocks"]),
    ("librocksdb-sys", &["storage-rocks"]),
    ("sqlparser", &["import"]),
    ("rustls", &["security"]),
    ("hyper", &["outbound"]),
    ("jsonwebtoken", &["access-tokens"]),
    ("object_store", &["bucket-client"]),
    ("quick-xml", &["bucket-client"]),
    ("icu_collator", &["collation"]),
];

/// Checks all laws.
pub fn run() -> Result<()> {
    let mut broken = Vec::new();
    crates(&mut broken)?;
    broken.extend(compile_time::other_features()?);
    sources(&mut broken)?;
    lock_file(&mut broken)?;
    strays(&mut broken)?;
    if !broken.is_empty() {
        bail!("{} law(s) broken:\n  {}", broken.len(), broken.join("\n  "));
    }
    println!("tidy: {} crates in order", LAYERS.len());
    Ok(())
}

fn crates(broken: &mut Vec<String>) -> Result<()> {
    for workspace in ["Cargo.toml", "tests/fuzz/Cargo.toml"] {
        let arguments = ["metadata", "--no-deps", "--format-version", "1", "--manifest-path", workspace];
        judge_all(&serde_json::from_str(&output(cargo().args(arguments))?)?, broken)?;
    }
    Ok(())
}

fn judge_all(metadata: &serde_json::Value, broken: &mut Vec<String>) -> Result<()> {
    let layers: BTreeMap<&str, u32> = LAYERS.iter().copied().collect();
    for package in metadata["packages"].as_array().context("cargo metadata without packages")? {
        let name = package["name"].as_str().unwrap_or_default();
        let Some(layer) = layers.get(name) else {
            broken.push(format!("crate `{name}` has no layer in xtask::tidy"));
            continue;
        };
        broken.extend(compile_time::test_programs(package));
        let dependencies = package["dependencies"].as_array().into_iter().flatten();
        if !WITHOUT_HACK.contains(&name)
            && !dependencies.clone().any(|other| other["name"] == "workspace-hack")
        {
            broken.push(format!("`{name}` lacks the dev-dependency `workspace-hack`"));
        }
        for dependency in dependencies {
            let other = dependency["name"].as_str().unwrap_or_default();
            let dev = dependency["kind"].as_str() == Some("dev");
            broken.extend(judge(name, *layer, other, layers.get(other).copied(), dev));
        }
    }
    Ok(())
}

/// What is wrong with one dependency, if anything.
fn judge(name: &str, layer: u32, other: &str, other_layer: Option<u32>, dev: bool) -> Vec<String> {
    let mut broken = Vec::new();
    if let Some(other_layer) = other_layer {
        // A crate may turn on a feature of its own for its tests.
        if !dev && other_layer >= layer {
            broken.push(format!("`{name}` (layer {layer}) depends on `{other}` (layer {other_layer})"));
        }
        let for_tests = dev && matches!(other, "range" | "storage");
        if SQL_LAYER.contains(&name) && KV_LAYER.contains(&other) && !for_tests {
            broken.push(format!("`{name}` of the SQL layer depends on `{other}` of the KV layer"));
        }
    }
    if name == "fuzz" && ROCKS.contains(&other) {
        broken.push(format!("`{name}` depends on `{other}`, which links RocksDB"));
    }
    for (third_party, homes) in HOMES {
        // `workspace-hack` has no code. It only chooses features.
        if other == *third_party && !homes.contains(&name) && !dev && name != "workspace-hack" {
            broken.push(format!("`{other}` is at home in {homes:?}, not in `{name}`"));
        }
    }
    broken
}

/// The paths in a source of `exec-state` that leave its part upwards. Comments may link to any part.
fn upward_paths(path: &Path, text: &str) -> Vec<String> {
    let Ok(inner) = path.strip_prefix("crates/exec-state/src") else { return Vec::new() };
    let shown = path.display();
    let Some(level) = STATE_PARTS.iter().position(|part| inner.starts_with(part)) else {
        // A path through an import of the root would hide its part.
        let is_root = inner == Path::new("lib.rs") && !text.lines().any(|line| line.starts_with("pub use "));
        return if is_root { Vec::new() } else { vec![format!("{shown}: each item belongs to a part")] };
    };
    let code: String = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let paths = ["crate::", "super::"].into_iter().flat_map(|root| code.split(root).skip(1));
    let named: Vec<&str> = paths.flat_map(first_segments).collect();
    let higher = STATE_PARTS[level + 1..].iter().filter(|part| named.contains(part));
    higher
        .map(|part| format!("{shown}: the part `{}` names the higher part `{part}`", STATE_PARTS[level]))
        .collect()
}

/// The first segment of the path with which a text begins, or that of each path in a group such as `{a::{b, c}, d}`.
fn first_segments(text: &str) -> Vec<&str> {
    let mut starts = vec![0];
    let mut depth = 0;
    for (at, letter) in text.char_indices() {
        depth += i32::from(letter == '{') - i32::from(letter == '}');
        if depth <= 0 {
            break;
        }
        if depth == 1 && matches!(letter, '{' | ',') {
            starts.push(at + 1);
        }
    }
    let ends_name = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
    starts.into_iter().filter_map(|at| text[at..].trim_start().split(ends_name).next()).collect()
}

/// Words that may not stand in sources, each split so that this file does not contain it.
const FORBIDDEN: &[(&str, &str, &str)] = &[
    ("todo", "!(", "unfinished work does not land"),
    ("#[ign", "ore", "no test is skipped"),
    ("thread::sl", "eep", "wait for an event, not for time"),
];

fn sources(broken: &mut Vec<String>) -> Result<()> {
    let mut files = Vec::new();
    for dir in ["crates", "tests"] {
        walk(&root().join(dir), &mut files)?;
    }
    for path in files {
        let text = std::fs::read_to_string(&path)?;
        let shown = path.strip_prefix(root()).unwrap_or(&path).display();
        for (head, tail, why) in FORBIDDEN {
            if text.contains(&format!("{head}{tail}")) {
                broken.push(format!("{shown}: `{head}{tail}`: {why}"));
            }
        }
        broken.extend(crate::long_functions::check(&shown.to_string(), &text));
        if golden::stray(path.strip_prefix(root()).unwrap_or(&path), &text) {
            broken.push(format!("{shown}: golden files run in the crate's `tests/golden.rs`"));
        }
        broken.extend(upward_paths(path.strip_prefix(root()).unwrap_or(&path), &text));
        broken.extend(compile_time::unboxed_futures(path.strip_prefix(root()).unwrap_or(&path), &text));
        broken.extend(compile_time::disabled_tests(path.strip_prefix(root()).unwrap_or(&path), &text));
        if text.lines().any(ignores_shards) {
            broken.push(format!("{shown}: a table may have many spans: use `TableDescriptor::spans`"));
        }
        if is_test(&path) && sleeps_in_real_time(&text) {
            broken.push(format!(
                "{shown}: a test sleeps in real time: wait for an event, or pause tokio's clock"
            ));
        }
        let is_lib = path.ends_with("src/lib.rs") || path.ends_with("src/main.rs");
        if is_lib && !text.trim_start().starts_with("//!") {
            broken.push(format!("{shown}: a crate opens with `//!`"));
        }
    }
    Ok(())
}

/// Whether a source holds tests and nothing else. (Tests inside of other sources are short, and seldom wait.)
fn is_test(path: &Path) -> bool {
    path.ends_with("tests.rs") || path.components().any(|part| part.as_os_str() == "tests")
}

/// Whether a test sleeps whose runtime does not skip idle time. What stands between two tests counts to the first.
fn sleeps_in_real_time(text: &str) -> bool {
    let (test, sleep, paused) = ("#[tokio::test", concat!("time::sl", "eep"), "start_paused");
    let (helpers, tests) =
        text.split_once(test).map_or((text, None), |(helpers, tests)| (helpers, Some(tests)));
    let awake = |test: &str| {
        test.contains(sleep) && !test.lines().next().is_some_and(|attribute| attribute.contains(paused))
    };
    helpers.contains(sleep) && !text.contains(paused) || tests.is_some_and(|all| all.split(test).any(awake))
}

/// All Rust sources below this folder.
pub fn walk(dir: &Path, out: &mut Vec<std::path::PathBuf>) -> Result<()> {
    for entry in std::fs::read_dir(dir).with_context(|| format!("cannot read {}", dir.display()))? {
        let path = entry?.path();
        let hidden = path.file_name().is_some_and(|n| n.to_string_lossy().starts_with('.'));
        if path.is_dir() && !hidden && !path.ends_with("node_modules") && !path.ends_with("target") {
            walk(&path, out)?;
        } else if path.extension().is_some_and(|e| e == "rs") {
            out.push(path);
        }
    }
    Ok(())
}

/// Whether a line passes the storage of a table to a function for storages without shards.
fn ignores_shards(line: &str) -> bool {
    let calls = ["index_span(", "storage_span(", "index_prefix(", "table_prefix("];
    let mut first_arguments =
        calls.iter().filter_map(|call| line.split_once(*call)?.1.split([',', ')']).next());
    first_arguments.any(|argument| argument.ends_with(".storage_id"))
}

/// Files that were committed by mistake. Untracked files are ignored.
fn strays(broken: &mut Vec<String>) -> Result<()> {
    if !root().join(".git").exists() || !has("git") {
        return Ok(());
    }
    let known = output(Command::new("git").current_dir(root()).args(["ls-tree", "--name-only", "HEAD"]))?;
    let belongs = |name: &str| name.starts_with('.') || TOP.contains(&name);
    broken
        .extend(known.lines().filter(|name| !belongs(name)).map(|name| format!("`{name}` is a stray file")));
    Ok(())
}

fn lock_file(broken: &mut Vec<String>) -> Result<()> {
    let lock =
        std::fs::read_to_string(root().join("Cargo.lock")).context("Cargo.lock is part of the project")?;
    if !lock.contains(&format!("name = \"librocksdb-sys\"\nversion = \"{ROCKSDB_SYS}\"")) {
        broken.push(format!(
            "rocksdb.rs builds RocksDB for librocksdb-sys {ROCKSDB_SYS}, Cargo.lock wants another"
        ));
    }
    let config = root().join(".cargo/config.toml");
    let config = std::fs::read_to_string(config).context("cannot read .cargo/config.toml")?;
    if !config.contains(&format!("\"{}\"", config_file())) {
        broken.push(format!(".cargo/config.toml does not include {}", config_file()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::{judge, sleeps_in_real_time, upward_paths};

    #[test]
    fn a_path_to_a_higher_part_is_found() {
        let check =
            |file: &str, text: &str| upward_paths(&Path::new("crates/exec-state/src").join(file), text);
        assert_eq!(
            check("session/a.rs", "use crate::node::Node;"),
            ["crates/exec-state/src/session/a.rs: the part `session` names the higher part `node`"]
        );
        assert_eq!(check("node/a/b.rs", "fn f(tx: &crate::transaction::Tx) {}").len(), 1, "in a signature");
        assert_eq!(check("node/mod.rs", "use super::observation::locks;").len(), 1, "through the root");
        assert_eq!(
            check("session/a.rs", "use crate::{\n    basics::{a, b},\n    node,\n};").len(),
            1,
            "in a group"
        );
        assert_eq!(
            check("session/a.rs", "use crate::{basics::{a, node}, session};").len(),
            0,
            "deeper in one"
        );
        assert_eq!(check("node/a.rs", "use crate::session::A;\nuse crate::node::B;").len(), 0, "downwards");
        assert_eq!(check("node/a.rs", "/// See [`crate::transaction`].").len(), 0, "in a comment");
        assert_eq!(check("a.rs", "").len(), 1, "outside of the parts");
        assert_eq!(check("lib.rs", "pub mod node;").len(), 0, "the root lists the parts");
        assert_eq!(check("lib.rs", "pub use node::Node;").len(), 1, "and nothing else");
    }

    #[test]
    fn sleeping_tests_are_found() {
        let sleep = concat!("tokio::time::sl", "eep(a).await;\n");
        let test =
            |attribute: &str, body: &str| format!("#[tokio::test{attribute}]\nasync fn t() {{ {body} }}\n");
        let paused = test("(start_paused = true)", sleep);
        assert!(!sleeps_in_real_time(&paused));
        assert!(!sleeps_in_real_time(&format!("fn helper() {{ {sleep} }}\n{paused}{}", test("", "work()"))));
        assert!(sleeps_in_real_time(&test("", sleep)));
        assert!(sleeps_in_real_time(&format!("{paused}{}", test("(flavor = \"multi_thread\")", sleep))));
        assert!(sleeps_in_real_time(&format!("fn helper() {{ {sleep} }}\n{}", test("", "helper()"))));
    }

    #[test]
    fn the_laws_bite() {
        assert_eq!(judge("base", 1, "sql", Some(6), false).len(), 1, "upwards");
        assert_eq!(judge("router", 5, "range", Some(5), false).len(), 2, "sideways, and across the halves");
        assert_eq!(judge("exec", 7, "range", Some(5), false).len(), 1, "across the halves");
        assert_eq!(judge("exec", 7, "range", Some(5), true).len(), 0, "tests may use LocalKv");
        assert_eq!(judge("exec", 7, "replica", Some(6), true).len(), 1, "but not replicas");
        assert_eq!(judge("txn", 6, "openraft", None, false).len(), 1, "away from home");
        assert_eq!(judge("replica", 6, "openraft", None, false).len(), 0, "at home");
        assert_eq!(judge("fuzz", 99, "holdfast", Some(10), false).len(), 1, "RocksDB");
    }
}
