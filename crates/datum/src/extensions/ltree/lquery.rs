//! lquery: a pattern for whole paths, such as `Top.*{,2}.!sport*@|news`. A value is stored as the text that it shows.

use super::scanner::Scanner;
use super::word::{self, MODIFIERS};
use super::{BINARY_VERSION, LABEL_END, LEVELS_MAX, Path, Word, check_levels, received};
use crate::builtin::{Builtin, Definition, damaged, facts, send_as_stored};
use crate::error::{Error, Result, sqlstate};
use crate::value::Datum;
use crate::{get, interrupt};

/// The most that PostgreSQL can store for the words of one level.
const LEVEL_BYTES_MAX: usize = 65_535;

const FUNCTIONS: [&str; 4] = ["lquery_in", "lquery_out", "lquery_recv", "lquery_send"];

pub(crate) static LQUERY: Definition = Definition {
    binary_text_at: Some(1),
    ..Definition::new(
        facts(Builtin::Lquery, "lquery", 15_496, 15_497, 'U', FUNCTIONS),
        |text, _| parse(text),
        |bytes, _, out| send_as_stored(bytes, out),
        |bytes| parse(received("lquery", bytes)?),
        |bytes, out| {
            out.push(BINARY_VERSION);
            send_as_stored(bytes, out)
        },
    )
};

/// A value of lquery.
#[derive(Clone, Copy, Debug)]
pub struct Pattern<'a>(&'a str);

/// A part of a pattern between dots. It matches from `low` to `high` labels.
#[derive(Clone, Copy, Debug)]
pub struct Level<'a> {
    /// The words with `|` between them. There are none for `*`.
    words: &'a str,
    /// It accepts the labels that match none of its words.
    pub is_negated: bool,
    /// The fewest labels.
    pub low: usize,
    /// The most labels.
    pub high: usize,
}

impl<'a> Pattern<'a> {
    /// The pattern in a value that is not NULL.
    pub fn of(value: &'a Datum) -> Result<Pattern<'a>> {
        std::str::from_utf8(get::packed(value)?).map(Pattern).map_err(|_| damaged())
    }

    /// Its levels, from the root on.
    pub fn levels(self) -> impl Iterator<Item = Result<Level<'a>>> {
        self.0.split('.').map(|text| Level::read(text).ok_or_else(damaged))
    }

    /// Whether it matches the whole path.
    ///
    /// Nothing is tried twice: each level turns the positions at which the levels before it can end into those at which
    /// it can. That takes one pass over the labels.
    pub fn matches(self, path: Path<'_>) -> Result<bool> {
        let labels: Vec<&str> = path.labels().collect();
        let (mut starts, mut ends) = (vec![0_usize], Vec::new());
        for level in self.levels() {
            let level = level?;
            let (Some(&first), Some(&last)) = (starts.first(), starts.last()) else { return Ok(false) };
            // The level accepts all labels from `accepted_from` to `end`. Of the starts that leave it enough labels, the
            // nearest is the best.
            let (mut accepted_from, mut nearest) = (first, None);
            let mut pending = starts.iter().copied().peekable();
            for end in first..=labels.len().min(last + level.high) {
                interrupt::check()?;
                if labels[first..end].last().is_some_and(|label| !level.accepts(label)) {
                    accepted_from = end;
                }
                nearest = pending.next_if(|start| start + level.low <= end).or(nearest);
                if nearest.is_some_and(|start| start >= accepted_from && end - start <= level.high) {
                    ends.push(end);
                }
            }
            std::mem::swap(&mut starts, &mut ends);
            ends.clear();
        }
        Ok(starts.last() == Some(&labels.len()))
    }

    /// What the [stored form](Path::stored) of each matching path begins with.
    pub fn prefix(self) -> Result<String> {
        let mut prefix = String::new();
        for level in self.levels() {
            let level = level?;
            let mut words = level.words();
            let (Some(word), None) = (words.next(), words.next()) else { break };
            if level.is_negated || level.low == 0 || word.by_parts || word.ignores_case {
                break;
            }
            prefix.push_str(word.text);
            if !word.is_prefix {
                prefix.push(LABEL_END);
            }
            if word.is_prefix || level.high > 1 {
                break;
            }
        }
        Ok(prefix)
    }
}

impl<'a> Level<'a> {
    fn read(text: &'a str) -> Option<Level<'a>> {
        let count = |digits: &str, default: usize| match digits {
            "" => Some(default),
            _ => digits.parse::<u16>().ok().map(usize::from),
        };
        let (words, low, high) = match text.split_once('{') {
            Some((words, counts)) => {
                let counts = counts.strip_suffix('}')?;
                let (low, high) = counts.split_once(',').unwrap_or((counts, counts));
                (words, count(low, 0)?, count(high, LEVELS_MAX)?)
            }
            None if text == "*" => (text, 0, LEVELS_MAX),
            None => (text, 1, 1),
        };
        let is_negated = words.starts_with('!');
        Some(Level { words: words.trim_start_matches(['!', '*']), is_negated, low, high })
    }

    /// Its alternatives. `*` has none.
    pub fn words(self) -> impl Iterator<Item = Word<'a>> {
        self.words.split_terminator('|').map(Word::read)
    }

    fn accepts(self, label: &str) -> bool {
        self.words.is_empty() || self.words().any(|word| word.matches(label)) != self.is_negated
    }
}

fn parse(text: &str) -> Result<Vec<u8>> {
    check_levels("lquery items", text.split('.').count())?;
    let (mut scanner, mut out) = (Scanner::new("lquery", text), String::with_capacity(text.len()));
    loop {
        let is_star = scanner.eat('*');
        if is_star {
            out.push('*');
        } else {
            parse_words(&mut scanner, &mut out)?;
        }
        if scanner.eat('{') {
            out.push_str(&match parse_counts(&mut scanner)? {
                (low, high) if low == high => format!("{{{low}}}"),
                (0, LEVELS_MAX) if is_star => String::new(),
                (0, LEVELS_MAX) => "{,}".to_owned(),
                (0, high) => format!("{{,{high}}}"),
                (low, LEVELS_MAX) => format!("{{{low},}}"),
                (low, high) => format!("{{{low},{high}}}"),
            });
        }
        if !scanner.next_level()? {
            return Ok(out.into_bytes());
        }
        out.push('.');
    }
}

/// Reads `!a|b*`.
fn parse_words(scanner: &mut Scanner<'_>, out: &mut String) -> Result<()> {
    if scanner.eat('!') {
        out.push('!');
        if scanner.peek().is_none_or(|next| ".|{%@*".contains(next)) {
            return Err(scanner.error_here().detail("Empty labels are not allowed."));
        }
    }
    // PostgreSQL has a header for the level and one for each word.
    let mut bytes = 16;
    loop {
        let label = scanner.label()?;
        word::write(label, scanner.run(|c| MODIFIERS.contains(&c)), out);
        bytes += 8 + label.len().next_multiple_of(8);
        if bytes > LEVEL_BYTES_MAX {
            let detail =
                format!("Total size of level exceeds the maximum allowed ({LEVEL_BYTES_MAX} bytes).");
            return Err(
                Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "lquery level is too large").detail(detail)
            );
        }
        if !scanner.eat('|') {
            return Ok(());
        }
        out.push('|');
    }
}

/// Reads what follows the brace of `{1}`, `{1,2}`, `{1,}`, `{,2}` or `{,}`.
fn parse_counts(scanner: &mut Scanner<'_>) -> Result<(usize, usize)> {
    let low = parse_count(scanner, "Low")?;
    let counts = if scanner.eat(',') {
        let before = *scanner;
        let (low, high) = (low.unwrap_or(0), parse_count(scanner, "High")?.unwrap_or(LEVELS_MAX));
        if low > high {
            let at = before.position();
            let detail = format!("Low limit ({low}) is greater than high limit ({high}), at character {at}.");
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "lquery syntax error").detail(detail));
        }
        Some((low, high))
    } else {
        low.map(|count| (count, count))
    };
    match counts {
        Some(counts) if scanner.eat('}') => Ok(counts),
        _ => Err(scanner.unexpected()),
    }
}

fn parse_count(scanner: &mut Scanner<'_>, which: &str) -> Result<Option<usize>> {
    let before = *scanner;
    let digits = scanner.run(|c| c.is_ascii_digit());
    match digits.parse::<u16>() {
        Ok(count) => Ok(Some(usize::from(count))),
        Err(_) if digits.is_empty() => Ok(None),
        Err(_) => Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "lquery syntax error").detail(format!(
            "{which} limit ({digits}) exceeds the maximum allowed ({LEVELS_MAX}), at character {}.",
            before.position()
        ))),
    }
}
