//! ts_headline: the parts of a text that match a query best, with the words of the query marked.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use datum::error::{Error, Result, invalid, sqlstate};
use datum::search::query::TsQuery;
use datum::types::{ColumnType, Type};
use datum::value_limit::{too_large, value_bytes_max};

use super::config::{AnalyzedToken, Config};
use super::matching::{Budget, Occurrence, Window};
use super::tokenizer::Kind;
use crate::functions::gather;

/// The options of ts_headline.
pub(crate) struct Options {
    start: String,
    stop: String,
    delimiter: String,
    words_max: usize,
    words_min: usize,
    /// A headline does not end with a word of at most this many bytes.
    short_word: usize,
    fragments_max: usize,
    highlights_all: bool,
}

impl Options {
    /// Reads `MaxWords=10, StartSel="<em>"`.
    pub fn parse(text: &str) -> Result<Options> {
        let (mut start, mut stop, mut delimiter) = ("<b>".to_owned(), "</b>".to_owned(), " ... ".to_owned());
        let (mut max, mut min, mut short, mut fragments, mut highlights_all) = (35, 15, 3, 0, false);
        let malformed =
            || Error::new(sqlstate::SYNTAX_ERROR, format!("invalid parameter list format: \"{text}\""));
        for (name, value) in pairs(text).ok_or_else(malformed)? {
            let number = || {
                let settings = datum::settings::default_settings();
                datum::text::from_text(&value, ColumnType::plain(Type::Int4), settings)
                    .map(|n| n.as_i64().unwrap_or(0))
            };
            match name.to_ascii_lowercase().as_str() {
                "maxwords" => max = number()?,
                "minwords" => min = number()?,
                "shortword" => short = number()?,
                "maxfragments" => fragments = number()?,
                "startsel" => start = value,
                "stopsel" => stop = value,
                "fragmentdelimiter" => delimiter = value,
                "highlightall" => {
                    highlights_all =
                        ["1", "on", "true", "t", "y", "yes"].contains(&&*value.to_ascii_lowercase());
                }
                _ => return Err(invalid(format!("unrecognized headline parameter: \"{name}\""))),
            }
        }
        let rules = [
            (min < max, "MinWords should be less than MaxWords"),
            (min > 0, "MinWords should be positive"),
            (short >= 0, "ShortWord should be >= 0"),
            (fragments >= 0, "MaxFragments should be >= 0"),
        ];
        if let Some((_, message)) = rules.into_iter().find(|(holds, _)| !holds && !highlights_all) {
            return Err(invalid(message));
        }
        let [words_max, words_min, short_word, fragments_max] =
            [max, min, short, fragments].map(|n| n.max(0) as usize);
        Ok(Options {
            start,
            stop,
            delimiter,
            words_max,
            words_min,
            short_word,
            fragments_max,
            highlights_all,
        })
    }
}

/// The names and values in a list of options. `None` if it is malformed.
fn pairs(mut text: &str) -> Option<Vec<(String, String)>> {
    let is_separator = |c: char| c == ',' || c.is_whitespace();
    let mut out = Vec::new();
    loop {
        text = text.trim_start_matches(is_separator);
        if text.is_empty() {
            return Some(out);
        }
        let (name, rest) = text.split_once('=')?;
        let rest = rest.trim_start();
        let value = match rest.chars().next()? {
            quote @ ('"' | '\'') => {
                let (mut value, mut chars) = (String::new(), rest[1..].chars());
                loop {
                    let c = chars.next()?;
                    if (c == quote || (c == '\\' && quote == '\'')) && chars.as_str().starts_with(c) {
                        chars.next();
                    } else if c == quote {
                        break;
                    }
                    value.push(c);
                }
                text = chars.as_str();
                value
            }
            first => {
                let end = rest.char_indices().skip(1).find(|(_, c)| is_separator(*c));
                let (value, after) =
                    rest.split_at(end.map_or(rest.len(), |(at, _)| at).max(first.len_utf8()));
                text = after;
                value.to_owned()
            }
        };
        out.push((name.trim_end().trim_matches('"').to_owned(), value));
    }
}

/// The headline of a text.
pub(crate) fn headline(config: &Config, text: &str, query: &TsQuery, options: &Options) -> Result<String> {
    let tokens = gather(config.analyze(text))?;
    let mut budget = Budget::new();
    budget.spend(tokens.len().saturating_mul(query.nodes.len()))?;
    let is_hit = |token: &AnalyzedToken<'_>| {
        datum::interrupt::checkpoint();
        token.lexeme.as_ref().is_some_and(|l| query.words().any(|w| w.matches(l)))
    };
    let page = Page { is_hit: tokens.iter().map(is_hit).collect(), tokens: &tokens, options };
    let mut shown = vec![options.highlights_all && options.fragments_max == 0; tokens.len()];
    if !options.highlights_all || options.fragments_max > 0 {
        let covers = page.covers(query, &mut budget)?;
        if options.fragments_max > 0 {
            page.choose_fragments(&covers, &mut shown, &mut budget)?;
        } else if let Some(best) = page.best_excerpt(&covers, &mut budget)? {
            shown[best].fill(true);
        }
        if covers.is_empty() {
            let mut words = 0;
            for (i, shown) in shown.iter_mut().enumerate() {
                *shown = words < options.words_min;
                words += page.words(i);
            }
        }
    }
    page.write(&shown)
}

/// Tokens, by their indexes.
type Span = RangeInclusive<usize>;

/// The tokens of a text.
struct Page<'a> {
    tokens: &'a [AnalyzedToken<'a>],
    /// Whether the query has the token's lexeme.
    is_hit: Vec<bool>,
    options: &'a Options,
}

/// Whether the parts of such a token follow it.
fn is_compound(kind: Kind) -> bool {
    matches!(kind, Kind::Url | Kind::AsciiHyphenated | Kind::Hyphenated | Kind::NumHyphenated)
}

impl Page<'_> {
    /// 1 if a token counts as a word, else 0.
    fn words(&self, i: usize) -> usize {
        let kind = self.tokens[i].kind;
        usize::from(!matches!(kind, Kind::Blank | Kind::Tag) && !is_compound(kind))
    }

    fn hits(&self, span: Span) -> usize {
        span.filter(|i| self.is_hit[*i]).count()
    }

    /// Whether a headline should not begin or end with a token.
    fn is_bad_end(&self, i: usize) -> bool {
        use Kind::*;
        let AnalyzedToken { kind, token, .. } = self.tokens[i];
        let is_no_word = matches!(kind, Scientific | Version | Float | Int | Uint | Protocol | Entity);
        !self.is_hit[i] && (is_no_word || self.words(i) == 0 || token.len() <= self.options.short_word)
    }

    /// For each hit, the shortest span from there that matches the query, if it is not too long.
    fn covers(&self, query: &TsQuery, budget: &mut Budget) -> Result<Vec<Span>> {
        let length_max = self.options.words_max.saturating_mul(10).max(100);
        let length_max = length_max.saturating_mul(self.options.fragments_max.max(1));
        let hits: Vec<usize> = (0..self.tokens.len()).filter(|i| self.is_hit[*i]).collect();
        let occurrence = |i: &usize| {
            let token = &self.tokens[*i];
            Occurrence {
                lexeme: token.lexeme.as_deref().unwrap_or_default(),
                at: token.position,
                weight: None,
            }
        };
        let found: Vec<Occurrence<'_>> = hits.iter().map(occurrence).collect();
        let mut covers = Vec::new();
        for first in 0..hits.len() {
            for last in (first..hits.len()).take_while(|last| hits[*last] - hits[first] < length_max) {
                if Window(&found[first..=last]).covers(query, budget)? {
                    covers.push(hits[first]..=hits[last]);
                    break;
                }
            }
        }
        Ok(covers)
    }

    /// The last token of a span if it is cut after the greatest number of words, and the number of its words.
    fn cut(&self, span: Span) -> (usize, usize) {
        let (mut last, mut words) = (*span.start(), 0);
        for i in span {
            if words >= self.options.words_max {
                break;
            }
            (last, words) = (i, words + self.words(i));
        }
        (last, words)
    }

    /// The first excerpt that has a whole cover, the most hits, and a good end, in this order of importance.
    fn best_excerpt(&self, covers: &[Span], budget: &mut Budget) -> Result<Option<Span>> {
        let mut best: Option<(_, Span)> = None;
        for cover in covers {
            let excerpt = self.excerpt(cover.clone());
            budget.spend(excerpt.size_hint().0)?;
            let score =
                (excerpt.end() >= cover.end(), self.hits(excerpt.clone()), !self.is_bad_end(*excerpt.end()));
            if best.as_ref().is_none_or(|(best, _)| score > *best) {
                best = Some((score, excerpt));
            }
        }
        Ok(best.map(|(_, excerpt)| excerpt))
    }

    /// Makes a cover longer or shorter, so that it has an allowed number of words and good ends.
    fn excerpt(&self, cover: Span) -> Span {
        let Options { words_min, words_max, .. } = *self.options;
        let (mut first, (mut last, mut words)) = (*cover.start(), self.cut(cover.clone()));
        if words >= words_max {
            let mut i = (last + 1).min(*cover.end());
            while words > words_min && i > first && self.is_bad_end(i) {
                words -= self.words(i);
                i -= 1;
                last = i;
            }
            return first..=last;
        }
        let is_done =
            |i: usize, words: usize| words >= words_max || (words >= words_min && !self.is_bad_end(i));
        while !is_done(last, words) && last + 1 < self.tokens.len() {
            last += 1;
            words += self.words(last);
        }
        if words < words_min {
            while !is_done(first, words) && first > 0 {
                first -= 1;
                words += self.words(first);
            }
        }
        first..=last
    }

    /// Splits covers into pieces that are short enough, and that begin and end with a hit. Returns each with its number
    /// of hits and of words.
    fn pieces(&self, covers: &[Span], budget: &mut Budget) -> Result<Vec<(Span, usize, usize)>> {
        let mut pieces = Vec::new();
        for cover in covers {
            let (mut from, end) = (*cover.start(), *cover.end());
            budget.spend(end - from)?;
            while let Some(first) = (from..=end).find(|i| self.is_hit[*i]) {
                let (cut, mut words) = self.cut(first..=end);
                let (hits, mut last) = (self.hits(first..=cut), end);
                if cut + 1 < end {
                    last = cut + 1;
                    while !self.is_hit[last] {
                        words = words.saturating_sub(self.words(last));
                        last -= 1;
                    }
                }
                pieces.push((first..=last, hits, words));
                from = last + 1;
            }
        }
        Ok(pieces)
    }

    /// Shows the pieces with the most hits and the fewest words, and some words around each.
    fn choose_fragments(&self, covers: &[Span], shown: &mut [bool], budget: &mut Budget) -> Result<()> {
        let mut pieces = self.pieces(covers, budget)?;
        pieces.sort_by_key(|(_, hits, words)| (Reverse(*hits), *words));
        let mut chosen = 0;
        for (piece, _, words) in pieces {
            if chosen < self.options.fragments_max && !shown[piece.clone()].contains(&true) {
                let fragment = self.stretch(piece, words, shown);
                budget.spend(fragment.size_hint().0)?;
                shown[fragment].fill(true);
                chosen += 1;
            }
        }
        Ok(())
    }

    /// Adds words at both ends of a piece, up to the tokens that are already shown.
    fn stretch(&self, piece: Span, mut words: usize, shown: &[bool]) -> Span {
        let words_max = self.options.words_max;
        let (mut first, mut last) = (*piece.start(), *piece.end());
        let half = words + words_max.saturating_sub(words) / 2;
        while first > 0 && words < half && !shown[first - 1] {
            first -= 1;
            words += self.words(first);
        }
        while first < *piece.start() && self.is_bad_end(first) {
            words -= self.words(first);
            first += 1;
        }
        while words < words_max && shown.get(last + 1) == Some(&false) {
            last += 1;
            words += self.words(last);
        }
        while last > *piece.end() && self.is_bad_end(last) {
            last -= 1;
        }
        first..=last
    }

    fn write(&self, shown: &[bool]) -> Result<String> {
        let (options, mut out, mut last) = (self.options, String::new(), None);
        for (i, token) in self.tokens.iter().enumerate().filter(|(i, _)| shown[*i]) {
            if last.replace(i).is_some_and(|last| last + 1 < i) {
                out.push_str(&options.delimiter);
            }
            match token.kind {
                Kind::Tag if !options.highlights_all => out.push(' '),
                kind if is_compound(kind) => {}
                _ if self.is_hit[i] => {
                    out.extend([options.start.as_str(), token.token, options.stop.as_str()])
                }
                _ => out.push_str(token.token),
            }
            if out.len() > value_bytes_max() {
                return Err(too_large());
            }
        }
        Ok(out)
    }
}
