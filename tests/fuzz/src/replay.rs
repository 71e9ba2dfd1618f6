//! Runs a target over what is kept for it: its seeds, and every input that once was wrong.

use std::path::PathBuf;

/// The test of a crate that a target is about. Returns the name and the result of each input.
pub fn replay<T>(name: &str, run: fn(&[u8]) -> T) -> Vec<(String, T)> {
    let root =
        PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default()).join("../../tests/fuzz");
    let mut files = Vec::new();
    for kept in ["seeds", "found"] {
        let Ok(dir) = std::fs::read_dir(root.join(kept).join(name)) else { continue };
        files.extend(dir.map(|entry| entry.expect("it can be listed").path()));
    }
    files.sort();
    assert!(!files.is_empty(), "nothing is kept for {name}");
    let mut results = Vec::new();
    for file in files {
        // Shown when the next line fails.
        println!("{}", file.display());
        let result = run(&std::fs::read(&file).expect("it can be read"));
        results.push((file.file_name().unwrap_or_default().to_string_lossy().into_owned(), result));
    }
    results
}
