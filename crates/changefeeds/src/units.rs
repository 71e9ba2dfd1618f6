//! Durations and sizes as CockroachDB's options write them.

use std::time::Duration;

use base::duration::Syntax;

/// Longer durations are taken as this, so that they can be added to any instant.
const DURATION_MAX: Duration = Duration::from_secs(1_000_000_000);

/// Such as `500ms`, `1.5h` and `1m30s`.
pub(crate) fn duration(text: &str) -> Option<Duration> {
    Syntax::CHANGEFEED.parse(text).map(|duration| duration.min(DURATION_MAX))
}

/// Such as `100`, `16MB` and `1.5 KiB`.
pub(crate) fn bytes(text: &str) -> Option<usize> {
    let (number, unit) = leading_number(text)?;
    let factor: u32 = match unit.trim().to_ascii_lowercase().as_str() {
        "" | "b" => 1,
        "kb" => 1_000,
        "mb" => 1_000_000,
        "gb" => 1_000_000_000,
        "kib" => 1 << 10,
        "mib" => 1 << 20,
        "gib" => 1 << 30,
        _ => return None,
    };
    Some((number * f64::from(factor)) as usize)
}

fn is_of_number(c: char) -> bool {
    c.is_ascii_digit() || c == '.'
}

fn leading_number(text: &str) -> Option<(f64, &str)> {
    let (number, rest) = text.split_at(text.find(|c| !is_of_number(c)).unwrap_or(text.len()));
    Some((number.parse().ok()?, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_a_sum_of_numbers_with_units() {
        for (text, millis) in [("0", 0), ("500ms", 500), ("1m30s", 90_000), ("1.5h", 5_400_000)] {
            assert_eq!(duration(text), Some(Duration::from_millis(millis)), "{text}");
        }
        for text in ["", "1", "s", "-1s", "1 s", "1d", "1s2", "..s"] {
            assert_eq!(duration(text), None, "{text}");
        }
    }

    #[test]
    fn a_size_has_a_decimal_or_a_binary_unit() {
        assert_eq!(
            ["7", "16MB", "1.5 KiB", "1x", ""].map(bytes),
            [Some(7), Some(16_000_000), Some(1536), None, None]
        );
    }
}
