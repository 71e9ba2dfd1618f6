//! The term of a range, or of the smallest range around a multirange: its class of length, and where it begins.
//!
//! ```text
//!   'r' · class · position (8 bytes)
//!   class 0 to 16   the length has at most so many hexadecimal digits; the position of the lower bound
//!   class 17        no upper bound; the position of the lower bound, or 0
//!   class 18        no lower bound; the position of the upper bound
//! ```
//! The position of a value is the first 8 bytes of its key. A range that reaches a position begins at most the length
//! of its class before it. So a search reads one span of each class.

use datum::builtin::range;
use datum::{Datum, Result, key};

use super::{NO_ELEMENTS, RANGE, TermOperator, TermQuery};

const LONGEST: u8 = 16;
const NO_UPPER: u8 = 17;
const NO_LOWER: u8 = 18;

/// The positions of the bounds of a range that is not empty.
struct Extent {
    lower: Option<u64>,
    upper: Option<u64>,
    /// The first class that its type uses.
    shortest: u8,
}

impl Extent {
    fn between(lower: Option<&Datum>, upper: Option<&Datum>) -> Result<Extent> {
        let shortest = match lower.or(upper) {
            // Their keys have 4 bytes.
            Some(Datum::Int4(_) | Datum::Date(_)) => 8,
            // About a second.
            Some(Datum::Timestamp(_) | Datum::TimestampTz(_)) => 5,
            _ => 0,
        };
        Ok(Extent {
            lower: lower.map(position).transpose()?,
            upper: upper.map(position).transpose()?,
            shortest,
        })
    }

    fn of(value: &Datum) -> Result<Option<Extent>> {
        let bounds = range::bounds(value)?;
        bounds.map(|(lower, upper)| Extent::between(lower.as_ref(), upper.as_ref())).transpose()
    }

    /// The ranges that overlap or touch it.
    fn overlapping(&self) -> Vec<TermQuery> {
        self.search(self.upper.unwrap_or(u64::MAX), self.lower.unwrap_or(0))
    }

    fn containing(&self) -> Vec<TermQuery> {
        self.search(self.lower.unwrap_or(0), self.upper.unwrap_or(u64::MAX))
    }

    /// The ranges that begin at `lower_max` or before, and end at `upper_min` or after.
    fn search(&self, lower_max: u64, upper_min: u64) -> Vec<TermQuery> {
        let bounded = (self.shortest..=LONGEST).map(|class| {
            let length_max = u64::MAX.checked_shr(4 * u32::from(LONGEST - class)).unwrap_or(0);
            (class, upper_min.saturating_sub(length_max), lower_max)
        });
        let all = bounded.chain([(NO_UPPER, 0, lower_max), (NO_LOWER, upper_min, u64::MAX)]);
        all.filter(|(_, first, last)| first <= last)
            .map(|(class, first, last)| TermQuery::Between(term_at(class, first), term_at(class, last)))
            .collect()
    }
}

/// A greater value has no smaller position.
fn position(value: &Datum) -> Result<u64> {
    let mut bytes = Vec::new();
    key::encode(value, false, false, &mut bytes)?;
    // The first byte only says that the value is not NULL.
    let padded = bytes.into_iter().skip(1).chain(std::iter::repeat(0));
    Ok(padded.take(8).fold(0, |sum, byte| (sum << 8) | u64::from(byte)))
}

fn term_at(class: u8, position: u64) -> Vec<u8> {
    [RANGE, class].into_iter().chain(position.to_be_bytes()).collect()
}

pub(super) fn term(value: &Datum) -> Result<Vec<u8>> {
    let Some(Extent { lower, upper, shortest }) = Extent::of(value)? else { return Ok(vec![NO_ELEMENTS]) };
    Ok(match (lower, upper) {
        (lower, None) => term_at(NO_UPPER, lower.unwrap_or(0)),
        (None, Some(upper)) => term_at(NO_LOWER, upper),
        (Some(lower), Some(upper)) => {
            let digits = (u64::BITS - upper.saturating_sub(lower).leading_zeros()).div_ceil(4);
            term_at(shortest.max(digits as u8), lower)
        }
    })
}

pub(super) fn query(operator: TermOperator, operand: &Datum) -> Result<TermQuery> {
    if operator == TermOperator::HasElement {
        return Ok(TermQuery::Or(Extent::between(Some(operand), Some(operand))?.containing()));
    }
    let extent = Extent::of(operand)?;
    let overlapping = || extent.iter().flat_map(Extent::overlapping);
    Ok(match (operator, &extent) {
        (TermOperator::Compare(_), _) => TermQuery::term(term(operand)?),
        (TermOperator::Overlaps, _) => TermQuery::Or(overlapping().collect()),
        (TermOperator::ContainedIn, _) => {
            TermQuery::Or(overlapping().chain([TermQuery::term(vec![NO_ELEMENTS])]).collect())
        }
        (TermOperator::Contains, Some(extent)) => TermQuery::Or(extent.containing()),
        _ => TermQuery::All,
    })
}
