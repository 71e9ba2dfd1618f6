//! Messages that a release has encoded. Nodes of that release send and expect these bytes, so they never change.
//!
//! Each line of a file is `KIND HEX MEANING`. The meaning names the fields, so that a test also notices two fields of one
//! type that have changed places. After a rename, edit the meaning. No command rewrites these files.

use std::fmt::{Debug, Write as _};

use serde::Serialize;
use serde::de::DeserializeOwned;

const ADVICE: &str = "see \"Change a message or a format\" in docs/contributing/build.md";

/// The lines of a file. Dropping it panics if a test has left some unchecked.
pub struct Recorded {
    text: &'static str,
    unchecked: Vec<Line>,
}

/// One message.
pub struct Line {
    kind: &'static str,
    /// Empty for `-`: the message is still to be recorded.
    pub bytes: Vec<u8>,
    meaning: &'static str,
}

impl Line {
    /// Compares what this version has made of the bytes, and its encoding of that.
    pub fn expect(&self, meaning: &str, encoded: &[u8]) {
        let Line { kind, bytes, .. } = self;
        assert_eq!(meaning, self.meaning, "a released {kind} has another meaning now: {ADVICE}");
        assert_eq!(hex(encoded), hex(bytes), "{kind} {meaning} has other bytes now: {ADVICE}");
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut out, byte| {
        let _ = write!(out, "{byte:02x}");
        out
    })
}

impl Recorded {
    /// Reads a file of the crate under test. Lines that begin with `#` are comments.
    pub fn read(path: &str) -> Recorded {
        let text = std::fs::read_to_string(path).unwrap_or_else(|e| panic!("cannot read {path}: {e}"));
        let text: &'static str = text.leak();
        let parse = |line: &'static str| {
            let mut words = line.splitn(3, ' ');
            let (kind, hex, meaning) = (words.next()?, words.next()?.trim_matches('-'), words.next()?);
            let byte = |at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
            Some(Line { kind, bytes: (0..hex.len()).step_by(2).map(byte).collect::<Option<_>>()?, meaning })
        };
        let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let unchecked = lines.map(|line| parse(line).unwrap_or_else(|| panic!("malformed: {line}")));
        Recorded { text, unchecked: unchecked.collect() }
    }

    /// The lines of one kind, of which there must be some.
    pub fn take(&mut self, kind: &str) -> Vec<Line> {
        let lines: Vec<Line> = self.unchecked.extract_if(.., |line| line.kind == kind).collect();
        assert!(!lines.is_empty(), "no {kind} is recorded");
        lines
    }

    /// Checks the lines of one kind, whose meaning is JSON. For a line without bytes, the failure shows them.
    pub fn check<T: Serialize + DeserializeOwned, E: Debug>(
        &mut self,
        kind: &str,
        decode: impl Fn(&[u8]) -> Result<T, E>,
        encode: impl Fn(&T) -> Vec<u8>,
    ) -> Vec<T> {
        let check = |line: Line| {
            let meaning = line.meaning;
            let value = match line.bytes.is_empty() {
                true => serde_json::from_str(meaning).unwrap_or_else(|error| panic!("{meaning}: {error}")),
                false => decode(&line.bytes)
                    .unwrap_or_else(|error| panic!("cannot decode {kind} {meaning}: {error:?}: {ADVICE}")),
            };
            line.expect(&serde_json::to_string(&value).expect("JSON can be written"), &encode(&value));
            value
        };
        self.take(kind).into_iter().map(check).collect()
    }

    /// Checks that the file has each variant of an enum, except the `later` ones, which the release does not know.
    pub fn has_variants<T: DeserializeOwned>(&self, later: &[&str]) {
        has_variants::<T>(self.text, later);
    }
}

/// [`Recorded::has_variants`] for the text of several files.
pub fn has_variants<T: DeserializeOwned>(text: &str, later: &[&str]) {
    // The error lists them: "unknown variant `?`, expected one of `A`, `B`".
    let error = serde_json::from_str::<T>("\"?\"").err().expect("no variant has this name").to_string();
    let variants: Vec<&str> = error.split('`').skip(3).step_by(2).collect();
    let name = std::any::type_name::<T>();
    assert!(!variants.is_empty(), "{name} is not an enum: {error}");
    for variant in variants.into_iter().filter(|variant| !later.contains(variant)) {
        let is_recorded = text.contains(&format!("\"{variant}\""));
        assert!(is_recorded, "released nodes cannot read {name}::{variant}: {ADVICE}");
    }
}

impl Drop for Recorded {
    fn drop(&mut self) {
        if let Some(line) = self.unchecked.first().filter(|_| !std::thread::panicking()) {
            panic!("no test checks {} {}", line.kind, line.meaning);
        }
    }
}
