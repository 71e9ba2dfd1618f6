//! [`Distribution`]: the most common values of a column and a histogram of the others, from a sample of its rows.

use datum::{Datum, Type};

use super::ColumnId;

/// The most common values, and the buckets of a histogram, are at most this many.
const ENTRIES_MAX: usize = 100;

/// The most common values of a column, and a histogram of the others. All fractions are of all rows of the table.
#[derive(Clone, Debug, PartialEq)]
pub struct Distribution {
    /// The column.
    pub column: ColumnId,
    /// Its type when the sample was taken.
    pub ty: Type,
    /// The most common values with their fractions, the most common first.
    pub common: Vec<(Datum, f64)>,
    /// Ascending values that divide the other values into buckets of equal size. Empty, or at least two.
    pub bounds: Vec<Datum>,
}

impl Distribution {
    /// Whether columns of this type get one.
    pub fn exists_for(ty: Type) -> bool {
        use Type::*;
        let is_number = matches!(ty, Int2 | Int4 | Int8 | Float4 | Float8 | Numeric);
        is_number
            || matches!(ty, Bool | Text | Varchar | Date | Time | Timestamp | TimestampTz | Uuid | Enum(_))
    }

    /// From the values in a sample of `rows` rows, without the NULLs. The column has `distinct` values.
    pub fn of(
        column: ColumnId,
        ty: Type,
        mut values: Vec<&Datum>,
        rows: usize,
        distinct: f64,
    ) -> Distribution {
        values.sort();
        let mut runs: Vec<&[&Datum]> = values.chunk_by(|a, b| a == b).collect();
        // If not all values fit, a value must be clearly more frequent than chance would make it.
        let all_fit = distinct <= ENTRIES_MAX as f64 && runs.iter().all(|run| run.len() > 1);
        let average = values.len() as f64 / distinct.max(1.0);
        let least = if all_fit { 0.0 } else { average + 3.0 * average.sqrt() + 1.0 };
        runs.sort_by_key(|run| std::cmp::Reverse(run.len()));
        let frequent = runs.iter().take(ENTRIES_MAX).take_while(|run| run.len() as f64 > least).count();
        let (common, others) = runs.split_at(frequent);
        let common = common.iter().map(|run| (run[0].clone(), run.len() as f64 / rows as f64)).collect();
        let buckets = others.len().saturating_sub(1).min(ENTRIES_MAX);
        let mut others = others.concat();
        others.sort();
        let bound = |at: usize| others[at * (others.len() - 1) / buckets].clone();
        let bounds = if buckets == 0 { Vec::new() } else { (0..=buckets).map(bound).collect() };
        Distribution { column, ty, common, bounds }
    }

    /// The fraction of rows with one of the most common values.
    pub fn common_fraction(&self) -> f64 {
        self.common.iter().map(|(_, fraction)| fraction).sum()
    }

    /// The part of the histogram that is below a value, from 0 to 1. `None` without a histogram.
    pub fn part_below(&self, value: &Datum) -> Option<f64> {
        let buckets = self.bounds.len().checked_sub(1)? as f64;
        let at = self.bounds.partition_point(|bound| bound < value);
        let part = match (at.checked_sub(1).map(|before| &self.bounds[before]), self.bounds.get(at)) {
            (None, _) => 0.0,
            (_, None) => 1.0,
            (Some(low), Some(high)) => {
                let within = || Some((number(value)? - number(low)?) / (number(high)? - number(low)?));
                ((at - 1) as f64 + within().filter(|part| part.is_finite()).unwrap_or(0.5)) / buckets
            }
        };
        // Rows that were added since may lie beyond both ends.
        Some(part.clamp(0.01 / buckets, 1.0 - 0.01 / buckets))
    }
}

/// The place of a value on a scale, if its type has one.
fn number(value: &Datum) -> Option<f64> {
    match value {
        Datum::Numeric(numeric) => Some(numeric.to_f64_lossy()),
        Datum::Date(days) => Some(f64::from(*days)),
        Datum::Time(micros) | Datum::Timestamp(micros) | Datum::TimestampTz(micros) => Some(*micros as f64),
        other => other.as_f64(),
    }
}
