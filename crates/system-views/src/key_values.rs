//! [`KeyValues`]: the values that a query allows in one column of a system table.

use std::collections::BTreeSet;

use datum::Datum;

/// The characters with a meaning in a regular expression.
const SPECIAL: &str = "\\^$.[]()*+?{}|";
/// A pattern is expected to match so many names.
const NAMES_PER_PATTERN: usize = 3;

/// OIDs, or names and patterns of names. It may allow more than the query, and never less.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct KeyValues {
    pub(crate) oids: BTreeSet<u32>,
    pub(crate) names: BTreeSet<String>,
    pub(crate) patterns: Vec<Pattern>,
}

/// The beginning of a name.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Pattern {
    /// `None` stands for any character.
    head: Vec<Option<char>>,
    /// More characters may follow.
    is_open: bool,
}

impl KeyValues {
    /// Allows a value. This and the next methods return `false` if they cannot: then the set must not be used.
    pub fn add(&mut self, value: &Datum) -> bool {
        if let Some(name) = value.as_str() {
            self.names.insert(name.to_owned());
        } else if let Some(number) = value.as_i64() {
            // The casts between OIDs and integers keep the low bits.
            self.oids.insert(number as u32);
        } else {
            return value.is_null();
        }
        true
    }

    /// Allows the matches of a pattern of LIKE.
    pub fn add_like(&mut self, like: &str) -> bool {
        let (mut head, mut chars) = (Vec::new(), like.chars());
        while let Some(c) = chars.next() {
            let wanted = match c {
                '%' => return self.add_pattern(Pattern { head, is_open: true }),
                '_' => None,
                '\\' if chars.as_str().is_empty() => return false,
                '\\' => chars.next(),
                c => Some(c),
            };
            head.push(wanted);
        }
        self.add_pattern(Pattern { head, is_open: false })
    }

    /// Allows the matches of a regular expression that begins with `^`. psql sends `^(name)$` and `^(one|other.*)$`.
    pub fn add_regex(&mut self, regex: &str) -> bool {
        let Some(rest) = regex.strip_prefix('^') else { return false };
        let is_plain = |inner: &&str| {
            !(inner.contains(['(', ')', '['])
                || inner.contains("\\|")
                || inner.ends_with('\\')
                || inner.starts_with('?'))
        };
        match rest.strip_prefix('(').and_then(|rest| rest.strip_suffix(")$")).filter(is_plain) {
            Some(inner) => inner.split('|').all(|branch| self.add_pattern(Pattern::of_branch(branch, false))),
            None => !rest.contains('|') && self.add_pattern(Pattern::of_branch(rest, true)),
        }
    }

    /// Allows the names that begin with a text.
    pub fn add_prefix(&mut self, prefix: &str) -> bool {
        self.add_pattern(Pattern { head: prefix.chars().map(Some).collect(), is_open: true })
    }

    fn add_pattern(&mut self, pattern: Pattern) -> bool {
        let prefix = pattern.prefix();
        if !pattern.is_open && pattern.head.iter().all(Option::is_some) {
            self.names.insert(prefix);
        } else if prefix.is_empty() {
            return false;
        } else {
            self.patterns.push(pattern);
        }
        true
    }

    /// About how many values it allows.
    pub fn count(&self) -> usize {
        self.oids.len() + self.names.len() + NAMES_PER_PATTERN * self.patterns.len()
    }

    /// Whether an object with this name may be wanted.
    pub fn has_name(&self, name: &str) -> bool {
        self.names.contains(name) || self.patterns.iter().any(|pattern| pattern.matches(name))
    }
}

impl Pattern {
    /// What the matches of a regular expression without alternatives begin with. `is_open`: no `$` follows it.
    fn of_branch(branch: &str, is_open: bool) -> Pattern {
        let (mut head, mut chars) = (Vec::new(), branch.chars());
        while let Some(c) = chars.next() {
            match c {
                '.' => head.push(None),
                '\\' if chars.as_str().starts_with(|next: char| SPECIAL.contains(next)) => {
                    head.push(chars.next())
                }
                '$' if chars.as_str().is_empty() => return Pattern { head, is_open: false },
                c if SPECIAL.contains(c) => {
                    // The last character may be optional. A comment can stand before its quantifier.
                    if matches!(c, '*' | '?' | '{' | '(') {
                        head.pop();
                    }
                    return Pattern { head, is_open: true };
                }
                c => head.push(Some(c)),
            }
        }
        Pattern { head, is_open }
    }

    /// The text with which all matches begin.
    pub fn prefix(&self) -> String {
        self.head.iter().map_while(|c| *c).collect()
    }

    pub fn matches(&self, name: &str) -> bool {
        let mut chars = name.chars();
        self.head.iter().all(|wanted| chars.next().is_some_and(|c| wanted.is_none_or(|wanted| wanted == c)))
            && (self.is_open || chars.next().is_none())
    }
}
