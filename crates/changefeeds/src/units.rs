//! Durations and sizes as CockroachDB's options write them.

use std::time::Duration;

/// Longer durations are taken as this, so that they can be added to any instant.
const SECONDS_MAX: f64 = 1e9;

/// Such as `500ms`, `1.5h` and `1m30s`.
pub(crate) fn duration(text: &str) -> Option<Duration> {
    if text == "0" {
        return Some(Duration::ZERO);
    }
    let (mut rest, mut seconds) = (text, 0.0);
    loop {
        let (number, tail) = leading_number(rest)?;
        let (unit, tail) = tail.split_at(tail.find(is_of_number).unwrap_or(tail.len()));
        seconds += match unit {
            "ns" => number / 1e9,
            "us" | "µs" => number / 1e6,
            "ms" => number / 1e3,
            "s" => number,
            "m" => number * 60.0,
            "h" => number * 3600.0,
            _ => return None,
        };
        rest = tail;
        if rest.is_empty() {
            return Duration::try_from_secs_f64(f64::min(seconds, SECONDS_MAX)).ok();
        }
    }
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
