//! Dumps that would take too much of the stack. The golden files in `testdata/mysql` have the others.

use super::Source;
use crate::input::Input;
use crate::run::STACK_BYTES;
use crate::start::Start;
use crate::testing::load;

/// Loads a dump from a temporary file, with as much stack as `holdfast import` has.
fn load_text(dump: &str) -> String {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), dump).unwrap();
    let loading = || load(&mut Source::new(Input::open(file.path()).unwrap(), Start::fixed()).unwrap());
    stacker::grow(STACK_BYTES, loading).unwrap_or_else(|error| format!("error: {error:#}"))
}

#[test]
fn deep_expressions_do_not_overflow_the_stack() {
    let chain = |count| vec!["a = 1"; count].join(" OR ");
    let loaded = load_text(&format!("CREATE TABLE t (a int, CHECK ({}));", chain(900)));
    assert!(loaded.contains("ADD CHECK"), "{}", &loaded[..500.min(loaded.len())]);
    let loaded = load_text(&format!("CREATE TABLE t (a int, CHECK ({}));", chain(50_000)));
    assert!(loaded.contains("more than 2000 operators"), "{}", &loaded[..500.min(loaded.len())]);
    let nested = format!("{}a{}", "(".repeat(5000), ")".repeat(5000));
    let loaded = load_text(&format!("CREATE TABLE t (a int); CREATE VIEW v AS SELECT {nested} AS b FROM t;"));
    assert!(loaded.contains("note: line 1: CREATE VIEW v"), "{}", &loaded[..500.min(loaded.len())]);
}
