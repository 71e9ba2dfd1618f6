//! pg_trgm: the similarity of texts, by the groups of three characters that they share.
//!
//! A word is a run of letters and digits, in lower case, with two spaces before it and one after it.

use std::collections::BTreeSet;

use base::map::HashMap;
use base::unicode;
use datum::error::{Result, invalid};
use datum::regexp_engine;
use datum::text::lower;
use datum::types::Type;
use datum::value::Datum;
use unicode_normalization::char::is_combining_mark;

use crate::expr::EvalContext;
use crate::functions::{gather, scalars};
use crate::search::Terms;
use crate::search::matching::Budget;
use crate::search::tokenizer::is_alphanumeric;

const SIMILARITY: (&str, f64) = ("pg_trgm.similarity_threshold", 0.3);
const WORD: (&str, f64) = ("pg_trgm.word_similarity_threshold", 0.6);
const STRICT_WORD: (&str, f64) = ("pg_trgm.strict_word_similarity_threshold", 0.5);

scalars! {
    show_trgm(text: txt) => Datum::array(Type::Text, gather(text_terms(text).into_iter().map(Datum::text))?);
    show_limit[ctx]() => threshold(ctx, SIMILARITY).map(|limit| limit as f32);
    set_limit[ctx](limit: f4) => set_threshold(ctx, limit);
    similarity(a: txt, b: txt) => similarity_of(a, b);
    distance(a: txt, b: txt) => 1.0 - similarity_of(a, b);
    is_similar[ctx](a: txt, b: txt) => reaches(ctx, SIMILARITY, similarity_of(a, b));
    word_similarity(a: txt, b: txt) => best_extent(a, b, false);
    word_distance(a: txt, b: txt) => 1.0 - best_extent(a, b, false)?;
    word_distance_back(a: txt, b: txt) => 1.0 - best_extent(b, a, false)?;
    is_word_similar[ctx](a: txt, b: txt) => reaches(ctx, WORD, best_extent(a, b, false)?);
    is_word_similar_back[ctx](a: txt, b: txt) => reaches(ctx, WORD, best_extent(b, a, false)?);
    strict_similarity(a: txt, b: txt) => best_extent(a, b, true);
    strict_distance(a: txt, b: txt) => 1.0 - best_extent(a, b, true)?;
    strict_distance_back(a: txt, b: txt) => 1.0 - best_extent(b, a, true)?;
    is_strict_similar[ctx](a: txt, b: txt) => reaches(ctx, STRICT_WORD, best_extent(a, b, true)?);
    is_strict_similar_back[ctx](a: txt, b: txt) => reaches(ctx, STRICT_WORD, best_extent(b, a, true)?);
}

/// The distinct trigrams of a text, sorted.
pub(crate) fn text_terms(text: &str) -> Vec<String> {
    set_of(text).iter().map(String::from_iter).collect()
}

/// The trigrams of which a text needs one to have a similarity above 0 with this text.
pub(crate) fn similar_terms(text: &str) -> Terms {
    Terms::Or(text_terms(text).into_iter().map(Terms::Term).collect())
}

/// Whether each similarity operator needs a shared trigram in this session.
pub fn has_thresholds(ctx: &EvalContext<'_>) -> bool {
    [SIMILARITY, WORD, STRICT_WORD]
        .into_iter()
        .all(|setting| threshold(ctx, setting).is_ok_and(|limit| limit > 0.0))
}

/// The trigrams that each text has if it matches this pattern of LIKE or ILIKE.
pub(crate) fn like_terms(pattern: &str) -> Terms {
    // The pattern becomes padded words, in which NUL stands for an unknown character.
    let (mut padded, mut chars) = (vec![' '; 2], pattern.chars());
    while let Some(c) = chars.next() {
        match if c == '\\' { chars.next() } else { Some(c).filter(|c| !matches!(c, '%' | '_')) } {
            // ILIKE maps these to lower case by their context, or to two characters.
            Some(c) if is_combining_mark(c) || "İΣσς".contains(c) => padded.push('\0'),
            Some(c) if is_alphanumeric(c) => padded.push(unicode::first_lower_char(c)),
            Some(_) => padded.extend([' '; 2]),
            None => padded.push('\0'),
        }
    }
    padded.push(' ');
    let known = padded.windows(3).filter(|three| !three.contains(&'\0') && three[1..] != [' '; 2]);
    let terms: BTreeSet<String> = known.map(String::from_iter).collect();
    if terms.is_empty() { Terms::All } else { Terms::And(terms.into_iter().map(Terms::Term).collect()) }
}

/// The trigrams that each text has if it matches this regular expression, with or without regard to case.
pub(crate) fn regex_terms(pattern: &str) -> Terms {
    let Some(outlines) = regexp_engine::outlines(pattern) else { return Terms::All };
    let each: Vec<Terms> = outlines.iter().map(|outline| like_terms(outline)).collect();
    if each.contains(&Terms::All) { Terms::All } else { Terms::Or(each) }
}

type Trigram = [char; 3];

/// The trigrams of a text in lower case, in their order.
fn trigrams(text: &str) -> impl Iterator<Item = Trigram> {
    text.split(|c| !is_alphanumeric(c)).filter(|word| !word.is_empty()).flat_map(|word| {
        word.chars().chain([' ']).scan([' '; 3], |three, c| {
            *three = [three[1], three[2], c];
            Some(*three)
        })
    })
}

fn set_of(text: &str) -> BTreeSet<Trigram> {
    let mut set = BTreeSet::new();
    set.extend(trigrams(&lower(text)));
    set
}

fn ratio(shared: usize, a: usize, b: usize) -> f32 {
    if shared == 0 { 0.0 } else { shared as f32 / (a + b - shared) as f32 }
}

fn similarity_of(a: &str, b: &str) -> f32 {
    let (a, b) = (set_of(a), set_of(b));
    ratio(a.intersection(&b).count(), a.len(), b.len())
}

/// The greatest similarity of the needle with consecutive trigrams of the text; with `whole_words`, of whole words.
///
/// As in PostgreSQL, the start of the extent only moves forward, to where the similarity is greatest for the present end.
fn best_extent(needle: &str, text: &str, whole_words: bool) -> Result<f32> {
    let (wanted, all) = (set_of(needle), gather(trigrams(&lower(text)))?);
    let first = if whole_words { Some(0) } else { all.iter().position(|three| wanted.contains(three)) };
    let Some(first) = first else { return Ok(0.0) };
    let mut last_at: HashMap<Trigram, usize> = HashMap::default();
    let (mut best, mut start, mut budget) = (0.0_f32, first, Budget::new());
    for end in first..all.len() {
        last_at.insert(all[end], end);
        if !(if whole_words { all[end][2] == ' ' } else { wanted.contains(&all[end]) }) {
            continue;
        }
        budget.spend((end - start) * 4)?;
        let (mut distinct, mut shared, mut here) = (0, 0, (0.0, start));
        for from in (start..=end).rev() {
            if last_at.get(&all[from]) == Some(&from) {
                distinct += 1;
                shared += usize::from(wanted.contains(&all[from]));
            }
            let similarity = ratio(shared, wanted.len(), distinct);
            if (!whole_words || all[from][1] == ' ') && similarity >= here.0 {
                here = (similarity, from);
            }
        }
        (best, start) = (best.max(here.0), here.1);
    }
    Ok(best)
}

fn threshold(ctx: &EvalContext<'_>, (name, default): (&str, f64)) -> Result<f64> {
    checked(name, ctx.session.setting(name).and_then(|value| value.parse().ok()).unwrap_or(default))
}

fn checked(name: &str, limit: f64) -> Result<f64> {
    match (0.0..=1.0).contains(&limit) {
        true => Ok(limit),
        false => {
            Err(invalid(format!("{limit} is outside the valid range for parameter \"{name}\" (0 .. 1)")))
        }
    }
}

fn reaches(ctx: &EvalContext<'_>, setting: (&str, f64), similarity: f32) -> Result<bool> {
    Ok(f64::from(similarity) >= threshold(ctx, setting)?)
}

fn set_threshold(ctx: &EvalContext<'_>, limit: f32) -> Result<f32> {
    checked(SIMILARITY.0, limit.into())?;
    ctx.session.set_setting(SIMILARITY.0, Some(&limit.to_string()), false).map(|_| limit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_has_the_trigrams_of_the_patterns_that_it_matches() {
        let has = text_terms("The quick-brown fox_1");
        for pattern in ["the %", "%QUICK-b%", "%ui_k-brown f%", "%fox\\_1", "T%e quick%"] {
            let Terms::And(terms) = like_terms(pattern) else { panic!("{pattern} has no trigrams") };
            assert!(
                terms.iter().all(|term| matches!(term, Terms::Term(term) if has.contains(term))),
                "{terms:?}"
            );
        }
        assert_eq!(like_terms("%ab%"), Terms::All);
    }
}
