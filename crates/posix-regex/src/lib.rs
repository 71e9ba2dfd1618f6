//! PostgreSQL's regular expressions: advanced, extended and basic ones, with its choice of the match and of the groups.
//!
//! ```text
//!   pattern ── parse ──► syntax::Node ── plan ──► nfa::Nfa, and a tree of its parts that contain groups
//!   text ── scan, with a lazy DFA ──► where matches begin and end ── dissect ──► groups, back references
//! ```
//! The match that begins first wins. Of those that begin there, the longest wins, or the shortest if the first
//! quantifier of the pattern is not greedy. Then the match is divided among the parts of the pattern from left to
//! right, by the same rule.
//!
//! Patterns have a limit of size and depth, and a search has a limit of steps. Beyond them the result is
//! [`Error::TooComplex`]. The crate needs only the standard library.

mod bracket;
mod char_set;
mod dissect;
mod error;
mod escape;
mod linear;
mod nfa;
mod options;
mod outline;
mod parse;
mod plan;
mod positions;
mod scan;
mod syntax;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::ops::Range;

pub use error::Error;
pub use linear::LinearPattern;
pub use options::Options;

use dissect::{Dissection, Ends};
use nfa::{Direction, Nfa};
use plan::Part;
use positions::Positions;
use scan::{Dfa, Scanner};

type Result<T> = std::result::Result<T, Error>;

/// The bytes of the whole match, and of each group that took part in it.
pub type Groups = Vec<Option<Range<usize>>>;

/// The stack that each level of parentheses may need, in a build without optimisation.
const LEVEL_STACK_BYTES: usize = 24 << 10;

/// The stack that [`Regex::new`] and a search may need for a pattern.
pub fn stack_bytes(pattern: &str) -> usize {
    (pattern.matches('(').count().min(parse::DEPTH_MAX) + 8) * LEVEL_STACK_BYTES
}

/// Patterns of LIKE. If a text matches `pattern`, its lower case matches one of them. A space in them may also stand
/// for the start or the end of a line.
///
/// # Errors
/// If the pattern is malformed or too complex.
pub fn outlines(pattern: &str, options: Options) -> Result<Vec<String>> {
    Ok(outline::outlines(&parse::parse(pattern, options)?))
}

/// A compiled pattern.
pub struct Regex {
    nfa: Nfa,
    root: Part,
    groups: usize,
    stack_bytes: usize,
    linear: Option<LinearPattern>,
    dfa: RefCell<Dfa>,
}

impl Regex {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// If it is malformed or too complex.
    pub fn new(pattern: &str, options: Options) -> Result<Regex> {
        let tree = parse::parse(pattern, options)?;
        let (nfa, root) = plan::plan(&tree)?;
        let linear = linear::pattern(&tree);
        Ok(Regex {
            nfa,
            root,
            groups: tree.groups,
            stack_bytes: stack_bytes(pattern),
            linear,
            dfa: RefCell::default(),
        })
    }

    /// The number of its capturing groups.
    pub fn groups(&self) -> usize {
        self.groups
    }

    /// The number of transitions of its automaton, as a measure of its memory.
    pub fn size(&self) -> usize {
        self.nfa.size()
    }

    /// [`stack_bytes`] of its pattern.
    pub fn stack_bytes(&self) -> usize {
        self.stack_bytes
    }

    /// A pattern for the crate `regex` that matches the same texts, though not the same parts of them.
    pub fn linear_pattern(&self) -> Option<&LinearPattern> {
        self.linear.as_ref()
    }

    /// Begins to search a text. All matches of one search share its limit of steps.
    pub fn search<'a>(&'a self, text: &'a str) -> Search<'a> {
        Search { regex: self, scanner: Scanner::new(&self.nfa, &self.dfa, text), starts: None }
    }
}

/// The search of one pattern in one text.
pub struct Search<'a> {
    regex: &'a Regex,
    scanner: Scanner<'a>,
    /// Where matches can begin, from this offset on.
    starts: Option<(usize, Positions)>,
}

impl Search<'_> {
    /// The same search, which calls `pause` from time to time. That may unwind: the [`Regex`] stays usable.
    pub fn with_pauses(mut self, pause: fn()) -> Self {
        self.scanner.pause = pause;
        self
    }

    /// Whether the text has a match.
    ///
    /// # Errors
    /// [`Error::TooComplex`].
    pub fn is_match(&mut self) -> Result<bool> {
        let root = &self.regex.root;
        if root.has_back_reference {
            return Ok(self.find(0)?.is_some());
        }
        self.scanner.look_around()?;
        let (mut found, whole) = (false, 0..self.scanner.text.len());
        self.scanner.scan(root.fragment, Direction::Forward, whole, false, &mut |_| {
            found = true;
            false
        })?;
        Ok(found)
    }

    /// The first match that begins at or after a byte offset. Constraints see the text before it too.
    ///
    /// # Errors
    /// [`Error::TooComplex`].
    pub fn find(&mut self, from: usize) -> Result<Option<Groups>> {
        let (root, len) = (&self.regex.root, self.scanner.text.len());
        if !self.scanner.text.is_char_boundary(from) {
            return Ok(None);
        }
        self.scanner.look_around()?;
        let starts = match &mut self.starts {
            Some((known_from, starts)) if *known_from <= from => starts,
            slot => {
                let starts = self.scanner.positions(root.fragment, Direction::Backward, from..len, false)?;
                &mut slot.insert((from, starts)).1
            }
        };
        for start in (from..=len).filter(|at| starts.contains(*at)) {
            if start == len && root.has_back_reference && !tries_end(&mut self.scanner, root, from)? {
                break;
            }
            let groups = vec![None; self.regex.groups + 1];
            self.scanner.spend(groups.len())?;
            let mut dissection = Dissection { scanner: &mut self.scanner, groups };
            let mut ends = Ends::new(root, start..len);
            while let Some(end) = ends.next(dissection.scanner, &|_| true)? {
                if dissection.part(root, start..end)? {
                    dissection.groups[0] = Some(start..end);
                    return Ok(Some(dissection.groups));
                }
            }
        }
        Ok(None)
    }
}

/// Whether PostgreSQL tries a pattern with a back reference at the very end of the text. It tries all starts up to the
/// first place where a match can end, goes on after the next character, and stops if nothing is left of the text.
fn tries_end(scanner: &mut Scanner<'_>, root: &Part, mut from: usize) -> Result<bool> {
    let text = scanner.text;
    loop {
        let mut first_end = text.len();
        scanner.scan(root.fragment, Direction::Forward, from..text.len(), false, &mut |at| {
            first_end = at;
            false
        })?;
        let Some(next) = text[first_end..].chars().next() else { return Ok(true) };
        from = first_end + next.len_utf8();
        if from == text.len() {
            return Ok(false);
        }
    }
}
