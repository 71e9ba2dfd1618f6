//! [`Regex`]: a compiled regular expression, in one of two engines.
//!
//! The crate `regex` takes linear time. The crate `fancy-regex` also has back references and look-around. It
//! backtracks, which can take exponential time, so the steps of one search are limited.

use super::regexp::bad;
use crate::error::{Error, Result};

/// The size of a compiled pattern.
const SIZE_MAX: usize = 16 << 20;
/// How often one search may go back. Trying the next start position counts too.
const BACKTRACKS_MAX: usize = 10_000_000;

/// A compiled regular expression, in the linear or the backtracking engine.
pub(crate) enum Regex {
    Linear(regex::Regex),
    Backtracking(fancy_regex::Regex),
}

/// How a pattern is compiled.
#[derive(Clone, Copy)]
pub(crate) struct Flags {
    pub insensitive: bool,
    pub dot_matches_newline: bool,
    /// `^` and `$` match at lines.
    pub lines: bool,
    /// The pattern has a back reference or a look-around.
    pub backtracks: bool,
}

fn too_complex() -> Error {
    bad("regular expression is too complex")
}

impl Regex {
    /// Compiles a pattern in the syntax of the crates. `None` if it is malformed.
    pub fn new(pattern: &str, flags: Flags) -> Result<Option<Regex>> {
        if flags.backtracks {
            let built = fancy_regex::RegexBuilder::new(pattern)
                .case_insensitive(flags.insensitive)
                .dot_matches_new_line(flags.dot_matches_newline)
                .multi_line(flags.lines)
                .delegate_size_limit(SIZE_MAX)
                .backtrack_limit(BACKTRACKS_MAX)
                .build();
            return match built {
                Err(fancy_regex::Error::CompileError(error)) => {
                    Err(Error::unsupported("this regular expression").detail(error.to_string()))
                }
                built => Ok(built.ok().map(Regex::Backtracking)),
            };
        }
        let built = regex::RegexBuilder::new(pattern)
            .case_insensitive(flags.insensitive)
            .dot_matches_new_line(flags.dot_matches_newline)
            .multi_line(flags.lines)
            .size_limit(SIZE_MAX)
            .build();
        match built {
            Err(regex::Error::CompiledTooBig(_)) => Err(too_complex()),
            built => Ok(built.ok().map(Regex::Linear)),
        }
    }

    pub fn is_match(&self, text: &str) -> Result<bool> {
        match self {
            Regex::Linear(regex) => Ok(regex.is_match(text)),
            Regex::Backtracking(regex) => regex.is_match(text).map_err(|_| too_complex()),
        }
    }

    /// The first match that begins at or after an offset.
    pub fn captures_at<'t>(&self, text: &'t str, at: usize) -> Result<Option<Captures<'t>>> {
        Ok(match self {
            Regex::Linear(regex) => regex.captures_at(text, at).map(Captures::Linear),
            Regex::Backtracking(regex) => {
                regex.captures_from_pos(text, at).map_err(|_| too_complex())?.map(Captures::Backtracking)
            }
        })
    }

    /// The number of groups, the whole match included.
    pub fn captures_len(&self) -> usize {
        match self {
            Regex::Linear(regex) => regex.captures_len(),
            Regex::Backtracking(regex) => regex.captures_len(),
        }
    }
}

/// The groups of a match. Group 0 is the whole match.
pub(crate) enum Captures<'t> {
    Linear(regex::Captures<'t>),
    Backtracking(fancy_regex::Captures<'t, str>),
}

impl<'t> Captures<'t> {
    pub fn get(&self, group: usize) -> Option<Match<'t>> {
        match self {
            Captures::Linear(all) => all.get(group).map(|m| Match { start: m.start(), text: m.as_str() }),
            Captures::Backtracking(all) => {
                all.get(group).map(|m| Match { start: m.start(), text: m.as_str() })
            }
        }
    }

    pub fn len(&self) -> usize {
        match self {
            Captures::Linear(all) => all.len(),
            Captures::Backtracking(all) => all.len(),
        }
    }
}

/// What one group matched.
#[derive(Clone, Copy)]
pub(crate) struct Match<'t> {
    start: usize,
    text: &'t str,
}

impl<'t> Match<'t> {
    pub fn start(self) -> usize {
        self.start
    }

    pub fn end(self) -> usize {
        self.start + self.text.len()
    }

    pub fn as_str(self) -> &'t str {
        self.text
    }
}
