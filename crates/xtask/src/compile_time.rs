//! The rules of `tidy` that keep code from being compiled more than once.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::Result;

use crate::shell::{cargo, output, root};

/// Each test program is compiled and linked on its own, so a crate has at most these.
const TEST_PROGRAMS: [&str; 2] = ["integration", "golden"];

/// Other crates poll the futures of these types, which contain the whole path of a statement.
const ENTRY_POINTS: [(&str, &str); 3] =
    [("crates/exec/src", "Session"), ("crates/exec-state/src", "Node"), ("crates/gateway/src", "Gateway")];

/// The third-party crates that [`crate::binary::for_tests`] would compile again, with other features than the tests have.
pub fn other_features() -> Result<Vec<String>> {
    // Without macros and build scripts: `cargo tree` confuses their copies of a crate with those of the program.
    let of_tests = features(&["--workspace", "--edges", "normal,dev,no-proc-macro"])?;
    let mut broken = Vec::new();
    for program in ["holdfast", "sim"] {
        let alone = features(&[
            "--package",
            program,
            "--package",
            "workspace-hack",
            "--edges",
            "normal,no-proc-macro",
        ])?;
        let others = alone.difference(&of_tests);
        broken.extend(
            others.map(|other| format!("workspace-hack is outdated: `{program}` alone gets {other}")),
        );
    }
    Ok(broken)
}

/// Each crate of this selection, with its features.
fn features(selection: &[&str]) -> Result<BTreeSet<String>> {
    let tree = output(cargo().args(["tree", "--prefix", "none", "--format", "{p} [{f}]"]).args(selection))?;
    Ok(tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}

/// What is wrong with the test programs of a package, as `cargo metadata` describes it.
pub fn test_programs(package: &serde_json::Value) -> Vec<String> {
    let tests =
        package["targets"].as_array().into_iter().flatten().filter(|target| target["kind"][0] == "test");
    let names = tests.filter_map(|target| target["name"].as_str());
    let owner = package["name"].as_str().unwrap_or_default();
    names
        .filter(|name| !TEST_PROGRAMS.contains(name))
        .map(|name| format!("the test program `{name}` of `{owner}` belongs into tests/integration"))
        .collect()
}

/// A crate without unit tests saves their program with `test = false`. Reports a source whose tests would then not run.
pub fn disabled_tests(path: &Path, text: &str) -> Option<String> {
    let package = path.ancestors().find(|folder| folder.ends_with("src"))?.parent()?;
    let manifest = std::fs::read_to_string(root().join(package).join("Cargo.toml")).ok()?;
    let is_disabled = package.starts_with("crates") && manifest.lines().any(|line| line == "test = false");
    (is_disabled && text.contains("#[cfg(test)]"))
        .then(|| format!("{}: its tests do not run; remove `test = false` from Cargo.toml", path.display()))
}

/// The public `async fn`s of the entry points in a source. Rust would compile them again in each crate that polls them.
pub fn unboxed_futures(path: &Path, text: &str) -> Vec<String> {
    let owners = ENTRY_POINTS.iter().filter(|(folder, _)| path.starts_with(folder));
    let blocks =
        owners.flat_map(|(_, owner)| text.split(&format!("\nimpl {owner} {{\n")).skip(1).collect::<Vec<_>>());
    let lines = blocks.flat_map(|block| block.lines().take_while(|line| *line != "}"));
    lines
        .filter_map(|line| line.strip_prefix("    pub async fn ")?.split(['(', '<']).next())
        .map(|name| format!("{}: the public function `{name}` must return a `BoxFuture`", path.display()))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_third_test_program_is_found() {
        let target = |kind, name| json!({ "kind": [kind], "name": name });
        let targets = [target("lib", "txn"), target("test", "golden"), target("test", "leases")];
        assert_eq!(
            test_programs(&json!({ "name": "txn", "targets": targets })),
            ["the test program `leases` of `txn` belongs into tests/integration"]
        );
    }

    #[test]
    fn only_public_futures_of_entry_points_must_be_boxed() {
        let text = "\nimpl Session {\n    pub async fn run<T>() {\n    }\n    pub(crate) async fn step() {}\n}\n\
                    impl Scan {\n    pub async fn next() {}\n}\n";
        assert_eq!(
            unboxed_futures(Path::new("crates/exec/src/a.rs"), text),
            ["crates/exec/src/a.rs: the public function `run` must return a `BoxFuture`"]
        );
        assert_eq!(unboxed_futures(Path::new("crates/server/src/a.rs"), text), [""; 0]);
    }
}
