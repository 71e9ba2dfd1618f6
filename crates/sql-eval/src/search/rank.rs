//! ts_rank and ts_rank_cd. The formulas and the precision of each step give the same results as PostgreSQL.

use datum::error::Result;
use datum::search::query::{Operator, Tree, TsQuery, Word, tree};
use datum::search::vector::{Lexeme, POSITION_MAX, Position, TsVector};

use super::matching::{Budget, Occurrence, Window};

/// The factors for the weights D, C, B and A.
pub(crate) type Weights = [f32; 4];

/// The factors if the caller gives none.
pub(crate) const DEFAULT_WEIGHTS: Weights = [0.1, 0.2, 0.4, 1.0];

// The bits of the argument `normalization`: what the rank is divided by.
const BY_LOG_LENGTH: i32 = 1;
const BY_LENGTH: i32 = 2;
const BY_COVER_DISTANCE: i32 = 4;
const BY_LEXEMES: i32 = 8;
const BY_LOG_LEXEMES: i32 = 16;
const BY_ITSELF: i32 = 32;

/// The sum of 1 / n² over all n.
const SUM_OF_INVERSE_SQUARES: f64 = 1.644_934_066_85;

fn factor(weights: &Weights, weight: u8) -> f32 {
    weights[usize::from(weight & 3)]
}

/// A lexeme without positions counts as one at the end.
fn positions(lexeme: &Lexeme) -> &[Position] {
    if lexeme.positions.is_empty() { &[Position { at: POSITION_MAX, weight: 0 }] } else { &lexeme.positions }
}

fn length(vector: &TsVector) -> f64 {
    vector.lexemes.iter().map(|lexeme| positions(lexeme).len()).sum::<usize>() as f64
}

/// ts_rank: by the frequency of the words, or by their distances if the query needs all of them.
pub(crate) fn rank(weights: &Weights, vector: &TsVector, query: &TsQuery, normalization: i32) -> Result<f32> {
    if vector.lexemes.is_empty() || query.nodes.is_empty() {
        return Ok(0.0);
    }
    let mut words: Vec<&Word> = query.words().collect();
    words.reverse();
    words.sort_by_key(|word| &word.text);
    words.dedup_by(|a, b| a.text == b.text);
    let mut rank = match tree(&query.nodes) {
        Tree::Binary(_, Operator::And | Operator::Phrase(_), _) if words.len() > 1 => {
            by_distance(weights, vector, &words)?.unwrap_or(1e-20)
        }
        _ => by_frequency(weights, vector, &words),
    };
    let lexemes = vector.lexemes.len() as f64;
    let log2 = |x: f64| (x + 1.0).ln() / std::f64::consts::LN_2;
    for (bit, divisor) in [
        (BY_LOG_LENGTH, log2(length(vector))),
        (BY_LENGTH, length(vector)),
        (BY_LEXEMES, lexemes),
        (BY_LOG_LEXEMES, log2(lexemes)),
    ] {
        if normalization & bit != 0 {
            rank = (f64::from(rank) / divisor) as f32;
        }
    }
    Ok(if normalization & BY_ITSELF != 0 { rank / (rank + 1.0) } else { rank })
}

/// The n-th occurrence of a word counts 1 / n², and the one with the greatest weight counts fully.
fn by_frequency(weights: &Weights, vector: &TsVector, words: &[&Word]) -> f32 {
    let mut rank = 0.0_f32;
    for lexeme in words.iter().flat_map(|word| vector.find(&word.text, word.is_prefix)) {
        datum::interrupt::checkpoint();
        let (mut sum, mut greatest, mut its_share) = (0.0_f32, -1.0_f32, 0.0_f32);
        for (position, n) in positions(lexeme).iter().zip(1_u32..) {
            let factor = factor(weights, position.weight);
            let share = factor / (n * n) as f32;
            sum += share;
            if factor > greatest {
                (greatest, its_share) = (factor, share);
            }
        }
        rank = (f64::from(rank) + f64::from(greatest + sum - its_share) / SUM_OF_INVERSE_SQUARES) as f32;
    }
    rank / words.len() as f32
}

/// Each pair of occurrences of two words adds to the rank, the more the nearer they are. `None` without a pair.
fn by_distance(weights: &Weights, vector: &TsVector, words: &[&Word]) -> Result<Option<f32>> {
    let (mut rank, mut earlier, mut budget) = (None::<f32>, Vec::<&Lexeme>::new(), Budget::new());
    for word in words {
        let found = vector.find(&word.text, word.is_prefix);
        for (one, other) in found.iter().flat_map(|one| earlier.iter().map(move |other| (one, *other))) {
            let is_stripped = one.positions.is_empty() || other.positions.is_empty();
            budget.spend(positions(one).len() * positions(other).len())?;
            for (a, b) in positions(one).iter().flat_map(|a| positions(other).iter().map(move |b| (a, b))) {
                let nearness = match a.at.abs_diff(b.at) {
                    0 if !is_stripped => continue,
                    distance @ 1..=100 => {
                        (1.0 / (1.005 + 0.05 * (f64::from(distance) / 1.5 - 2.0).exp())) as f32
                    }
                    _ => 1e-30,
                };
                let pair = (factor(weights, a.weight) * factor(weights, b.weight) * nearness).sqrt();
                let both = |rank: f32| (1.0 - (1.0 - f64::from(rank)) * (1.0 - f64::from(pair))) as f32;
                rank = Some(rank.map_or(pair, both));
            }
        }
        earlier.extend(found.last());
    }
    Ok(rank)
}

/// ts_rank_cd: the cover density of Clarke, Cormack and Tudhope. A cover is a shortest part that matches the query.
pub(crate) fn cover_density(
    weights: &Weights,
    vector: &TsVector,
    query: &TsQuery,
    normalization: i32,
) -> Result<f32> {
    let mut budget = Budget::new();
    let found = occurrences(vector, query, &mut budget)?;
    if found.is_empty() {
        return Ok(0.0);
    }
    let (mut rank, mut covers, mut nearness, mut last_middle) = (0.0, 0.0, 0.0, None::<f64>);
    let mut rest = found.as_slice();
    while let Some((start, end)) = next_cover(rest, query, &mut budget)? {
        let cover = &rest[start..=end];
        let (first, last) = (rest[start].at, rest[end].at);
        let inverse: f64 =
            cover.iter().map(|o| 1.0 / f64::from(factor(weights, o.weight.unwrap_or(0)))).sum();
        let other_words = usize::from(last - first).checked_sub(end - start).unwrap_or((end - start) / 2);
        rank += cover.len() as f64 / inverse / (1 + other_words) as f64;
        let middle = f64::from(first + last) / 2.0;
        nearness +=
            last_middle.replace(middle).filter(|before| middle > *before).map_or(0.0, |b| 1.0 / (middle - b));
        covers += 1.0;
        rest = &rest[start + 1..];
    }
    let lexemes = vector.lexemes.len() as f64;
    for (bit, divisor) in [
        (BY_LOG_LENGTH, (length(vector) + 1.0).ln()),
        (BY_LENGTH, length(vector)),
        (BY_COVER_DISTANCE, if nearness > 0.0 { covers / nearness } else { 1.0 }),
        (BY_LEXEMES, lexemes),
        (BY_LOG_LEXEMES, (lexemes + 1.0).ln() / std::f64::consts::LN_2),
    ] {
        if normalization & bit != 0 {
            rank /= divisor;
        }
    }
    Ok((if normalization & BY_ITSELF != 0 { rank / (rank + 1.0) } else { rank }) as f32)
}

/// The occurrences of the words of a query, by position.
fn occurrences<'v>(
    vector: &'v TsVector,
    query: &TsQuery,
    budget: &mut Budget,
) -> Result<Vec<Occurrence<'v>>> {
    let mut found = std::collections::BTreeSet::new();
    for word in query.words() {
        for lexeme in vector.find(&word.text, word.is_prefix) {
            budget.spend(lexeme.positions.len() * 16)?;
            let positions = lexeme.positions.iter().filter(|position| word.accepts(position.weight));
            found.extend(positions.map(|position| (*position, lexeme.text.as_str())));
        }
    }
    Ok(found.into_iter().map(|(p, lexeme)| Occurrence { lexeme, at: p.at, weight: Some(p.weight) }).collect())
}

/// The indexes of the first and the last occurrence in the cover that ends first.
fn next_cover(
    found: &[Occurrence<'_>],
    query: &TsQuery,
    budget: &mut Budget,
) -> Result<Option<(usize, usize)>> {
    for end in 0..found.len() {
        if Window(&found[..=end]).covers(query, budget)? {
            for start in (0..=end).rev() {
                if Window(&found[start..=end]).covers(query, budget)? {
                    return Ok(Some((start, end)));
                }
            }
        }
    }
    Ok(None)
}
