//! [`Regex`]: a compiled regular expression, and the cache of them.
//!
//! The crate `posix-regex` reads patterns and chooses matches. Where it only matters whether a text matches, the crate
//! `regex` answers if it can: it skips over a text faster.

mod legacy;

use std::cell::{OnceCell, RefCell};
use std::rc::Rc;

use base::map::HashMap;
use posix_regex::{Groups, Options};

use crate::error::{Error, Result, invalid, sqlstate};
use crate::interrupt::{checkpoint, leave_worker, stoppable};
use crate::regexp_engine::legacy::LegacyRegex;
use crate::semantics;

/// The compiled patterns that a thread keeps, and the transitions of their automata.
const CACHED_MAX: usize = 128;
const CACHED_SIZE_MAX: usize = 1 << 20;
/// The memory of a pattern in the crate `regex`. Its search time grows with it, and has no limit.
const LINEAR_BYTES_MAX: usize = 256 << 10;
/// That crate cannot be interrupted. It may take long if the sizes of text and automaton have a larger product.
const QUICK_WORK_MAX: usize = 1 << 24;
/// A new stack, which has room for the deepest pattern.
const STACK_BYTES: usize = 8 << 20;

thread_local! {
    /// By pattern, flags, and whether the meaning is the legacy one.
    static CACHE: RefCell<HashMap<(String, String, bool), Rc<Regex>>> = RefCell::default();
}

/// A compiled regular expression.
pub struct Regex(Engine);

enum Engine {
    Current { posix: posix_regex::Regex, linear: OnceCell<Option<regex::Regex>> },
    Legacy(LegacyRegex),
}

/// The compiled form of a pattern under PostgreSQL's flag letters (without `g`).
pub fn compile(pattern: &str, flags: &str) -> Result<Rc<Regex>> {
    CACHE.with_borrow_mut(|cache| {
        // The probe allocates two strings; next to a match that is little.
        let key = (pattern.to_string(), flags.to_string(), semantics::is_legacy());
        if let Some(found) = cache.get(&key) {
            return Ok(found.clone());
        }
        let compiled = Rc::new(Regex::new(pattern, flags)?);
        if cache.len() >= CACHED_MAX
            || cache.values().map(|regex| regex.size()).sum::<usize>() > CACHED_SIZE_MAX
        {
            cache.clear();
        }
        cache.insert(key, compiled.clone());
        Ok(compiled)
    })
}

/// [`posix_regex::outlines`] of a pattern for `~` or `~*`. `None` if it is malformed or long.
pub fn outlines(pattern: &str) -> Option<Vec<String>> {
    const PATTERN_BYTES_MAX: usize = 1000;
    let options = Options::of_flags("i").ok().filter(|_| pattern.len() <= PATTERN_BYTES_MAX)?;
    with_stack(posix_regex::stack_bytes(pattern), || posix_regex::outlines(pattern, options)).ok()
}

pub(super) fn bad(what: impl std::fmt::Display) -> Error {
    Error::new(sqlstate::INVALID_REGULAR_EXPRESSION, format!("invalid regular expression: {what}"))
}

pub(super) fn unknown_flag(flag: char) -> Error {
    invalid(format!("invalid regular expression option: \"{flag}\""))
}

fn with_stack<T>(
    bytes: usize,
    run: impl FnOnce() -> std::result::Result<T, posix_regex::Error>,
) -> Result<T> {
    stoppable(|| stacker::maybe_grow(bytes, STACK_BYTES, run))?.map_err(bad)
}

impl Regex {
    fn new(pattern: &str, flags: &str) -> Result<Regex> {
        if semantics::is_legacy() {
            return LegacyRegex::new(pattern, flags).map(|legacy| Regex(Engine::Legacy(legacy)));
        }
        let options = Options::of_flags(flags).map_err(unknown_flag)?;
        let posix =
            with_stack(posix_regex::stack_bytes(pattern), || posix_regex::Regex::new(pattern, options))?;
        Ok(Regex(Engine::Current { posix, linear: OnceCell::new() }))
    }

    pub fn is_match(&self, text: &str) -> Result<bool> {
        let (posix, linear) = match &self.0 {
            Engine::Current { posix, linear } => (posix, linear),
            Engine::Legacy(legacy) => return legacy.is_match(text),
        };
        let pattern = posix.linear_pattern().filter(|pattern| !pattern.needs_ascii || text.is_ascii());
        let build = |text: &str| {
            let mut builder = regex::RegexBuilder::new(text);
            stacker::maybe_grow(posix.stack_bytes(), STACK_BYTES, || {
                builder.size_limit(LINEAR_BYTES_MAX).build().ok()
            })
        };
        match pattern.and_then(|pattern| linear.get_or_init(|| build(&pattern.text)).as_ref()) {
            Some(linear) => {
                if text.len().saturating_mul(posix.size()) > QUICK_WORK_MAX {
                    leave_worker();
                }
                Ok(linear.is_match(text))
            }
            None => with_stack(posix.stack_bytes(), || posix.search(text).with_pauses(checkpoint).is_match()),
        }
    }

    /// The first match.
    pub fn first<'t>(&self, text: &'t str) -> Result<Option<Captures<'t>>> {
        self.matches(text, 0).next().transpose()
    }

    /// The matches from a byte offset on, one after the other, empty ones included.
    pub fn matches<'r, 't: 'r>(
        &'r self,
        text: &'t str,
        from: usize,
    ) -> impl Iterator<Item = Result<Captures<'t>>> {
        let (mut next, mut search) = (Some(from), None);
        std::iter::from_fn(move || {
            let at = next.take()?;
            let found = match &self.0 {
                Engine::Current { posix, .. } => with_stack(posix.stack_bytes(), || {
                    search.get_or_insert_with(|| posix.search(text).with_pauses(checkpoint)).find(at)
                }),
                Engine::Legacy(legacy) => legacy.find(text, at),
            };
            if let Ok(Some(groups)) = &found
                && let Some(Some(whole)) = groups.first()
            {
                let after_next = || text[whole.end..].chars().next().map(|c| whole.end + c.len_utf8());
                next = if whole.is_empty() { after_next() } else { Some(whole.end) };
            }
            found.map(|found| found.map(|groups| Captures { text, groups })).transpose()
        })
    }

    /// The number of its capturing groups.
    pub fn groups(&self) -> usize {
        match &self.0 {
            Engine::Current { posix, .. } => posix.groups(),
            Engine::Legacy(legacy) => legacy.groups(),
        }
    }

    fn size(&self) -> usize {
        if let Engine::Current { posix, .. } = &self.0 { posix.size() } else { 0 }
    }
}

/// The groups of a match. Group 0 is the whole match.
#[derive(Debug, PartialEq)]
pub struct Captures<'t> {
    text: &'t str,
    groups: Groups,
}

impl<'t> Captures<'t> {
    pub fn get(&self, group: usize) -> Option<Match<'t>> {
        let span = self.groups.get(group)?.clone()?;
        Some(Match { start: span.start, text: &self.text[span] })
    }

    /// The number of groups, including group 0.
    pub fn group_count(&self) -> usize {
        self.groups.len()
    }
}

/// What one group matched.
#[derive(Clone, Copy)]
pub struct Match<'t> {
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
