//! ltree: a path of labels in a tree, and the two types of patterns for such paths.
//!
//! ```text
//!   Top.Science   is stored as   T o p 01 S c i e n c e 01
//! ```
//! The byte that ends a label sorts before all characters of labels. So the bytes sort as the paths do, and the bytes of
//! a path are a prefix of those of its descendants. [`lquery`] and [`super::condition`] describe their own bytes.

pub mod lquery;
pub mod ltxtquery;
mod scanner;
mod word;

use std::str::SplitTerminator;

use scanner::Scanner;
pub use word::Word;

use crate::binary::check_text;
use crate::builtin::{Builtin, Definition, Order, damaged, facts, take};
use crate::error::{Error, Result, sqlstate};
use crate::types::Type;
use crate::value::Datum;
use crate::{get, partition_hash};

/// The type ltree.
pub const TYPE: Type = Type::Builtin(Builtin::Ltree);
/// What follows each label in a stored path.
pub const LABEL_END: char = '\u{1}';
/// The most labels of a path, and the most levels of an lquery.
const LEVELS_MAX: usize = 65_535;
/// The binary format of all three types is this byte and the text.
const BINARY_VERSION: u8 = 1;

const FUNCTIONS: [&str; 4] = ["ltree_in", "ltree_out", "ltree_recv", "ltree_send"];

pub(crate) static LTREE: Definition = Definition {
    order: Order::Bytes,
    binary_text_at: Some(1),
    operator_class: Some((15_493, 15_492, "ltree_ops", "ltree_ops")),
    ..Definition::new(
        facts(Builtin::Ltree, "ltree", 15_494, 15_495, 'U', FUNCTIONS),
        |text, _| parse(text),
        |bytes, _, out| write(bytes, out),
        |bytes| parse(received("ltree", bytes)?),
        |bytes, out| {
            out.push(BINARY_VERSION);
            write(bytes, out)
        },
    )
};

/// A value of ltree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Path<'a>(&'a str);

impl<'a> Path<'a> {
    /// The path in a value that is not NULL.
    pub fn of(value: &'a Datum) -> Result<Path<'a>> {
        Path::read(get::packed(value)?)
    }

    fn read(bytes: &'a [u8]) -> Result<Path<'a>> {
        let stored = std::str::from_utf8(bytes).ok();
        stored.filter(|text| text.is_empty() || text.ends_with(LABEL_END)).map(Path).ok_or_else(damaged)
    }

    /// Its labels, each with [`LABEL_END`].
    pub fn stored(self) -> &'a str {
        self.0
    }

    /// Its labels, from the root on.
    pub fn labels(self) -> SplitTerminator<'a, char> {
        self.0.split_terminator(LABEL_END)
    }

    /// The number of its labels.
    pub fn levels(self) -> usize {
        self.0.bytes().filter(|byte| char::from(*byte) == LABEL_END).count()
    }

    /// Whether it is an ancestor of the other path, or the same.
    pub fn contains(self, other: Path<'_>) -> bool {
        other.0.starts_with(self.0)
    }

    /// The empty path, its other ancestors from the root on, and itself.
    pub fn ancestors(self) -> impl Iterator<Item = Path<'a>> {
        let stored = self.0;
        let ends = stored.match_indices(LABEL_END).map(|(at, _)| at + 1);
        std::iter::once(0).chain(ends).map(move |end| Path(&stored[..end]))
    }

    /// The labels from position `start` up to, but without, position `end`, as far as it has them.
    pub fn slice(self, start: usize, end: usize) -> Path<'a> {
        let offset = |levels: usize| self.ancestors().nth(levels).map_or(self.0.len(), |path| path.0.len());
        Path(&self.0[offset(start.min(end))..offset(end)])
    }

    /// This path, and then the other one.
    pub fn concat(self, other: Path<'_>) -> Result<Datum> {
        check_levels("ltree levels", self.levels() + other.levels())?;
        Ok(Builtin::Ltree.value([self.0, other.0].concat()))
    }

    /// As a value.
    pub fn value(self) -> Datum {
        Builtin::Ltree.value(self.0)
    }

    /// Its text format.
    pub fn text(self) -> String {
        self.0.strip_suffix(LABEL_END).unwrap_or_default().replace(LABEL_END, ".")
    }

    /// The hash that PostgreSQL computes, as those of [`partition_hash`] are.
    pub(crate) fn partition_hash(self, seed: u64) -> u64 {
        if self.0.is_empty() {
            return seed.wrapping_add(1);
        }
        let hashes = self.labels().map(|label| partition_hash::lookup3(label.as_bytes(), seed));
        hashes.fold(1, |all: u64, hash| all.wrapping_mul(31).wrapping_add(hash))
    }
}

/// Reads `Top.Science`, and returns the bytes of the value.
pub fn parse(text: &str) -> Result<Vec<u8>> {
    if text.is_empty() {
        return Ok(Vec::new());
    }
    check_levels("ltree labels", text.split('.').count())?;
    let (mut scanner, mut stored) = (Scanner::new("ltree", text), String::with_capacity(text.len() + 1));
    loop {
        stored.push_str(scanner.label()?);
        stored.push(LABEL_END);
        if !scanner.next_level()? {
            return Ok(stored.into_bytes());
        }
    }
}

fn write(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    out.extend_from_slice(Path::read(bytes)?.text().as_bytes());
    Ok(())
}

/// The text in a binary format.
fn received<'a>(ty: &str, mut bytes: &'a [u8]) -> Result<&'a str> {
    match take::<1>(&mut bytes)? {
        [BINARY_VERSION] => check_text(bytes),
        [version] => Err(Error::internal(format!("unsupported {ty} version number {version}"))),
    }
}

fn check_levels(what: &str, count: usize) -> Result<()> {
    if count > LEVELS_MAX {
        let message = format!("number of {what} ({count}) exceeds the maximum allowed ({LEVELS_MAX})");
        return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
    }
    Ok(())
}
