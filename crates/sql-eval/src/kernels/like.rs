//! [`Pattern`]: a constant pattern of LIKE, prepared for many values.

use memchr::memmem::Finder;

use crate::functions::pattern::like;

/// A pattern with more parts is not worth a searcher for each.
const PARTS_MAX: usize = 16;

#[derive(Debug)]
pub(super) enum Pattern {
    /// `first%middle%…%last`, without `_` and escapes. In UTF-8, equal bytes are equal characters.
    Parts {
        first: Vec<u8>,
        middle: Vec<Finder<'static>>,
        last: Vec<u8>,
    },
    Other(Vec<u8>),
}

impl Pattern {
    pub fn new(pattern: &str) -> Pattern {
        match pattern.split('%').take(PARTS_MAX + 1).collect::<Vec<&str>>().as_slice() {
            [first, middle @ .., last] if middle.len() + 2 <= PARTS_MAX && !pattern.contains(['_', '\\']) => {
                Pattern::Parts {
                    first: first.as_bytes().to_vec(),
                    middle: middle.iter().map(|part| Finder::new(part).into_owned()).collect(),
                    last: last.as_bytes().to_vec(),
                }
            }
            _ => Pattern::Other(pattern.into()),
        }
    }

    /// `None` if the pattern is invalid.
    #[inline]
    pub fn matches(&self, text: &[u8]) -> Option<bool> {
        match self {
            Pattern::Parts { first, middle, last } => Some(find_parts(text, first, middle, last).is_some()),
            Pattern::Other(pattern) => like(text, pattern, true).ok(),
        }
    }
}

/// The first occurrence of a part leaves the most room for the others, so there is no need to go back.
#[inline]
fn find_parts(mut text: &[u8], first: &[u8], middle: &[Finder<'_>], last: &[u8]) -> Option<()> {
    if !first.is_empty() {
        text = text.strip_prefix(first)?;
    }
    if !last.is_empty() {
        text = text.strip_suffix(last)?;
    }
    for part in middle {
        text = &text[part.find(text)? + part.needle().len()..];
    }
    Some(())
}
