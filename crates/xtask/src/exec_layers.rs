//! The layers inside of the crate `exec`, whose `lib.rs` describes them.
//!
//! 1. Each top-level module has a layer.
//! 2. No path leads to a module of a higher layer.
//! 3. A type has its `impl` blocks in its own layer, or in that of the trait that they implement. A method needs no
//!    import, so a lower layer could call one that a higher layer has added.
//!
//! The check reads tokens and resolves no names. Tests are exempt.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;

use crate::shell::root;
use crate::tidy::walk;

const SOURCES: &str = "crates/exec/src";

/// The layers, lowest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Layer {
    State,
    Operators,
    Builds,
    Ddl,
    Top,
}

type Table = [(Layer, &'static [&'static str])];

/// The top-level modules of each layer.
const MODULES: &Table = &[
    (Layer::Top, &["build_jobs", "copy", "plpgsql", "restored_keys", "routines", "session", "testing"]),
    (Layer::Ddl, &["ddl"]),
    (Layer::Builds, &["builds"]),
    (Layer::Operators, &["dml", "explain", "index_check", "large_objects", "operators", "triggers"]),
    (
        Layer::State,
        &[
            "advisory",
            "api",
            "audit",
            "auto_analyze",
            "backups",
            "blocking",
            "bounds",
            "builtins",
            "cancel",
            "changefeeds",
            "cluster_settings",
            "commit_handle",
            "conflict",
            "counters",
            "destinations",
            "domains",
            "dropped_data",
            "error",
            "expressions",
            "garbage",
            "gateways",
            "hot_rows",
            "idempotency",
            "job_rows",
            "jobs",
            "key_sums",
            "kv",
            "large_object_store",
            "layout_cache",
            "locks",
            "login",
            "node",
            "node_catalog",
            "notify",
            "observer",
            "open_writers",
            "planted",
            "publisher",
            "pushdown",
            "remedies",
            "replay_metrics",
            "restore",
            "rmw_prediction",
            "row_ttl",
            "sample",
            "sequence",
            "settings",
            "signal",
            "state",
            "statement_stats",
            "status",
            "stored_catalog",
            "subscriptions",
            "table_key",
            "table_locks",
            "table_usage",
            "telemetry",
            "temporary",
            "time",
            "view_state",
            "waits",
            "zones",
        ],
    ),
];

/// Adds what is wrong with the layers of `exec`.
pub fn check(broken: &mut Vec<String>) -> Result<()> {
    let (folder, mut paths, mut files) = (root().join(SOURCES), Vec::new(), Vec::new());
    walk(&folder, &mut paths)?;
    paths.sort();
    for path in paths {
        let name = path.strip_prefix(&folder)?.to_string_lossy().into_owned();
        files.push((name, std::fs::read_to_string(&path)?));
    }
    let sources: Vec<Source<'_>> = files.iter().map(|(name, text)| Source::new(name, text)).collect();
    broken.extend(violations(MODULES, &sources).into_iter().map(|what| format!("{SOURCES}/{what}")));
    Ok(())
}

fn violations(table: &Table, sources: &[Source<'_>]) -> BTreeSet<String> {
    let layers: BTreeMap<&str, Layer> =
        table.iter().flat_map(|(layer, names)| names.iter().map(|name| (*name, *layer))).collect();
    let sources: Vec<&Source<'_>> = sources.iter().filter(|source| !source.is_test()).collect();
    let modules: BTreeSet<&str> =
        sources.iter().filter_map(|source| source.module.first().copied()).collect();
    let mut broken = BTreeSet::new();
    for name in modules.iter().filter(|name| !layers.contains_key(*name)) {
        broken.insert(format!("lib.rs: module `{name}` has no layer in xtask::exec_layers"));
    }
    for name in layers.keys().filter(|name| !modules.contains(*name)) {
        broken.insert(format!("lib.rs: there is no module `{name}`, but xtask::exec_layers lists it"));
    }

    let lib = sources.iter().find(|source| source.module.is_empty());
    let exports = lib.map(|lib| lib.exports()).unwrap_or_default();
    let placed = || sources.iter().filter_map(|source| Some((source, *layers.get(source.module.first()?)?)));
    let mut homes: BTreeMap<&str, BTreeSet<Layer>> = BTreeMap::new();
    for (source, layer) in placed() {
        for name in source.definitions() {
            homes.entry(name).or_default().insert(layer);
        }
    }

    for (source, layer) in placed() {
        let file = source.name;
        for name in source.root_names() {
            let module = exports.get(name).copied().unwrap_or(name);
            if name == "*" {
                broken.insert(format!("{file}: imports all of the crate's root, and so all layers"));
            } else if let Some(other) = layers.get(module).filter(|other| **other > layer) {
                broken.insert(format!("{file}: layer {layer:?} uses `crate::{name}` of layer {other:?}"));
            }
        }
        for (of_trait, name) in source.impls() {
            let is_here = |name: &str| homes.get(name).is_some_and(|home| home.contains(&layer));
            if homes.contains_key(name) && !is_here(name) && !of_trait.is_some_and(is_here) {
                broken.insert(format!("{file}: layer {layer:?} has an `impl` for `{name}` of another layer"));
            }
        }
    }
    broken
}

/// A source file without its comments, literals and tests.
struct Source<'a> {
    /// Its path below `src`.
    name: &'a str,
    /// The path of its module. Empty for `lib.rs`.
    module: Vec<&'a str>,
    tokens: Vec<&'a str>,
}

impl<'a> Source<'a> {
    fn new(name: &'a str, text: &'a str) -> Source<'a> {
        let parts = name.trim_end_matches(".rs").split('/');
        let module = parts.filter(|part| *part != "mod" && name != "lib.rs").collect();
        Source { name, module, tokens: without_tests(&tokens(text)) }
    }

    fn is_test(&self) -> bool {
        self.module.contains(&"tests")
    }

    /// The names that its `use` declarations introduce, each with the first segment of its path.
    fn exports(&self) -> BTreeMap<&'a str, &'a str> {
        let mut paths = Vec::new();
        for at in (0..self.tokens.len()).filter(|at| self.tokens[*at] == "use") {
            expand(&mut &self.tokens[at + 1..], Vec::new(), &mut paths);
        }
        let first = |path: &[&'a str]| path.iter().copied().find(|part| !matches!(*part, "crate" | "self"));
        paths.iter().filter_map(|path| Some((*path.last()?, first(path)?))).collect()
    }

    /// The names in the crate's root that its `crate::` and `super::` paths lead through.
    fn root_names(&self) -> Vec<&'a str> {
        let mut names = Vec::new();
        // For each open brace, whether it is that of an inline module.
        let mut braces: Vec<bool> = Vec::new();
        let mut rest = &self.tokens[..];
        loop {
            rest = match rest {
                [] => return names,
                ["mod", _, "{", tail @ ..] | ["{", tail @ ..] => {
                    braces.push(rest[0] == "mod");
                    tail
                }
                ["}", tail @ ..] => {
                    braces.pop();
                    tail
                }
                ["crate" | "super", "::", ..] => {
                    let depth = self.module.len() + braces.iter().filter(|inline| **inline).count();
                    let mut paths = Vec::new();
                    expand(&mut rest, Vec::new(), &mut paths);
                    for path in paths {
                        let ups = path.iter().take_while(|part| **part == "super").count();
                        if ups == 0 || ups == depth {
                            names.extend(path.get(ups.max(1)));
                        }
                    }
                    rest
                }
                [_, tail @ ..] => tail,
            };
        }
    }

    /// The types and traits that it defines.
    fn definitions(&self) -> impl Iterator<Item = &'a str> {
        let pairs = self.tokens.windows(2);
        pairs.filter(|pair| matches!(pair[0], "struct" | "enum" | "trait")).map(|pair| pair[1])
    }

    /// The trait, if any, and the type of each `impl` block.
    fn impls(&self) -> Vec<(Option<&'a str>, &'a str)> {
        // In other places, `impl` is part of a type.
        let begins_item =
            |at: usize| at == 0 || matches!(self.tokens[at - 1], "}" | ";" | "]" | "{" | "unsafe");
        let mut blocks = Vec::new();
        for at in (0..self.tokens.len()).filter(|at| self.tokens[*at] == "impl" && begins_item(*at)) {
            let (mut of_trait, mut name, mut angles) = (None, None, 0);
            for token in self.tokens[at + 1..].iter().take_while(|token| !matches!(**token, "{" | "where")) {
                match *token {
                    "<" => angles += 1,
                    ">" => angles -= 1,
                    "for" if angles == 0 => of_trait = name.take(),
                    word if angles == 0 && word.starts_with(char::is_uppercase) => name = Some(word),
                    _ => {}
                }
            }
            blocks.extend(name.map(|name| (of_trait, name)));
        }
        blocks
    }
}

/// Takes a path or a tree such as `a::{b, c::{d, e}}` from the tokens, and adds each of its paths. The new name of
/// `as` becomes the last segment.
fn expand<'a>(rest: &mut &[&'a str], mut path: Vec<&'a str>, paths: &mut Vec<Vec<&'a str>>) {
    while let Some(token) = rest.split_off_first() {
        if *token == "{" {
            while let Some(next) = rest.first() {
                match *next {
                    "}" => break,
                    "," => *rest = &rest[1..],
                    _ => expand(rest, path.clone(), paths),
                }
            }
            rest.split_off_first();
            return;
        }
        path.push(token);
        if !matches!(rest.first(), Some(&("::" | "as"))) {
            break;
        }
        *rest = &rest[1..];
    }
    paths.push(path);
}

/// Leaves out the items that have `#[cfg(test)]`.
fn without_tests<'a>(mut rest: &[&'a str]) -> Vec<&'a str> {
    let mut tokens = Vec::new();
    while let Some(token) = rest.first() {
        let Some(item) = rest.strip_prefix(&["#", "[", "cfg", "(", "test", ")", "]"]) else {
            tokens.push(*token);
            rest = &rest[1..];
            continue;
        };
        let mut depth = 0;
        let end = item.iter().position(|token| {
            depth +=
                i32::from(matches!(*token, "{" | "(" | "[")) - i32::from(matches!(*token, "}" | ")" | "]"));
            depth < 0 || depth == 0 && matches!(*token, "}" | ";")
        });
        // A field or an arm ends with the brace of what contains it, and that brace stays.
        rest = &item[end.map_or(item.len(), |end| end + usize::from(depth == 0))..];
    }
    tokens
}

/// The words and the punctuation of a source.
fn tokens(mut text: &str) -> Vec<&str> {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut tokens = Vec::new();
    while let Some(first) = text.chars().next() {
        if let Some(length) = comment_or_literal(text) {
            text = &text[length..];
            continue;
        }
        let length = match first {
            _ if is_word(first) => text.find(|c| !is_word(c)).unwrap_or(text.len()),
            _ if text.starts_with("::") || text.starts_with("->") => 2,
            _ => first.len_utf8(),
        };
        if !first.is_whitespace() {
            tokens.push(&text[..length]);
        }
        text = &text[length..];
    }
    tokens
}

/// The length of the comment, string or character that the text begins with.
fn comment_or_literal(text: &str) -> Option<usize> {
    let until =
        |from: usize, end: &str| text[from..].find(end).map_or(text.len(), |at| from + at + end.len());
    if let Some(raw) = text.strip_prefix("br").or_else(|| text.strip_prefix('r')) {
        let body = raw.trim_start_matches('#');
        let end = || format!("\"{}", &raw[..raw.len() - body.len()]);
        return body.strip_prefix('"').map(|body| until(text.len() - body.len(), &end()));
    }
    let mut chars = text.chars();
    match (chars.next()?, chars.next()?, chars.next()) {
        ('/', '/', _) => Some(until(2, "\n")),
        ('/', '*', _) => Some(until(2, "*/")),
        ('\'', '\\', _) => Some(until(3, "'")),
        ('\'', c, Some('\'')) => Some(c.len_utf8() + 2),
        ('"', ..) => {
            let mut is_escaped = false;
            let end = text.bytes().skip(1).position(|byte| {
                let ends = byte == b'"' && !is_escaped;
                is_escaped = byte == b'\\' && !is_escaped;
                ends
            });
            Some(end.map_or(text.len(), |end| end + 2))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{Layer, Source, Table, check, violations};

    const TABLE: &Table = &[(Layer::Top, &["high"]), (Layer::State, &["low", "peer"])];

    /// The violations of a small crate with one more file.
    fn with(name: &str, text: &str) -> Vec<String> {
        let sources = [
            Source::new("lib.rs", "pub use high::{Session, open as connect}; pub use low::Node;"),
            Source::new("high/mod.rs", "use crate::low::Node; pub struct Session; trait Run {}"),
            Source::new("low/mod.rs", "pub struct Node;"),
            Source::new("peer.rs", ""),
            Source::new(name, text),
        ];
        violations(TABLE, &sources).into_iter().collect()
    }

    #[test]
    fn exec_keeps_its_layers() {
        let mut broken = Vec::new();
        check(&mut broken).unwrap();
        assert!(broken.is_empty(), "{broken:#?}");
    }

    #[test]
    fn paths_to_a_higher_layer_are_found() {
        assert_eq!(
            with("low/a.rs", "use crate::high::b;"),
            ["low/a.rs: layer State uses `crate::high` of layer Top"]
        );
        for text in [
            "fn f() { crate::high::open::<u8>() }",
            "use crate::{peer::{a, b as c}, high::{d::{e}}};",
            "use super::super::high;",
            "use super::{b, super::high};",
            "mod inner { fn f() {} use super::super::super::high; }",
            "mod inner {} use super::super::high;",
            "use crate::Session;",
            "use crate::connect;",
            "use crate::*;",
            "#[cfg(test)] mod tests { fn f() {} } use crate::high;",
            "struct S { #[cfg(test)] a: u8 } use crate::high;",
            r#"fn f<'a>(_: &'a str) { ('"', '\'', "\\", r"\", crate::high::A) }"#,
        ] {
            assert_eq!(with("low/a.rs", text).len(), 1, "{text}");
        }
        assert_eq!(with("peer.rs", "use super::high;").len(), 1);
    }

    #[test]
    fn other_paths_are_allowed() {
        for text in [
            "use crate::{Node, peer::high};",
            "use super::high;",
            "mod inner { use super::super::high; }",
            "// crate::high\n/* crate::high */",
            r##"const A: [&str; 2] = ["\" crate::high", r#"" crate::high"#];"##,
            "#[cfg(test)] mod tests { fn f() {} use crate::high; }",
        ] {
            assert!(with("low/a.rs", text).is_empty(), "{text}");
        }
        assert!(with("low/tests.rs", "use crate::high;").is_empty());
    }

    #[test]
    fn methods_stay_in_the_layer_of_their_type() {
        assert_eq!(with("low/a.rs", "impl Session {}").len(), 1);
        assert_eq!(with("high/a.rs", "impl<F: Fn() -> u8> crate::low::Node<F> {}").len(), 1);
        assert_eq!(with("high/a.rs", "fn f() {} impl Drop for Node {}").len(), 1);
        assert!(with("high/a.rs", "impl Run for Node {} impl From<Node> for Session {}").is_empty());
        assert!(with("high/a.rs", "fn f(a: impl Into<Node>) -> impl Fn(Node) {}").is_empty());
        assert!(with("peer.rs", "impl Node {}").is_empty());
    }

    #[test]
    fn the_table_lists_exactly_the_modules() {
        assert_eq!(with("new.rs", ""), ["lib.rs: module `new` has no layer in xtask::exec_layers"]);
        assert_eq!(violations(TABLE, &[Source::new("high.rs", ""), Source::new("low.rs", "")]).len(), 1);
    }
}
