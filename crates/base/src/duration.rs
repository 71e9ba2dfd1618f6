//! Reads durations that people write, such as `250ms`, `1m30s` and `10 seconds`.
//!
//! New code calls [`parse`]. Flags, changefeeds and schedules each document a narrower [`Syntax`].
//!
//! SQL intervals and PostgreSQL's session settings are not read here. They follow PostgreSQL's rules for signs, octal
//! numbers and rounding, and the settings share those rules with sizes and plain integers.

use std::time::Duration;

const SECOND: u128 = 1_000_000_000;

/// The names of each unit, and its length in nanoseconds.
const UNITS: [(&[&str], u128); 7] = [
    (&["ns"], 1),
    (&["us", "µs"], 1_000),
    (&["ms"], 1_000_000),
    (&["s", "sec", "second", "seconds"], SECOND),
    (&["m", "min", "minute", "minutes"], 60 * SECOND),
    (&["h", "hour", "hours"], 3_600 * SECOND),
    (&["d", "day", "days"], 86_400 * SECOND),
];

/// Reads a duration in any spelling: `0`, `250ms`, `1.5 h`, `1m30s`, `2 days`. See [`Syntax::parse`].
pub fn parse(text: &str) -> Option<Duration> {
    Syntax::ANY.parse(text)
}

/// The spellings that one place accepts.
#[derive(Clone, Copy, Debug)]
pub struct Syntax {
    accepts_unit: fn(&str) -> bool,
    /// `1.5h`
    has_fractions: bool,
    /// `1m30s`
    has_sums: bool,
    /// `10 seconds`
    has_spaces: bool,
    /// `0`
    has_bare_zero: bool,
}

impl Syntax {
    const ANY: Syntax = Syntax {
        accepts_unit: |_| true,
        has_fractions: true,
        has_sums: true,
        has_spaces: true,
        has_bare_zero: true,
    };

    /// Flags of the command line: one whole number with a unit, such as `250ms` or `7d`.
    pub const FLAG: Syntax = Syntax {
        accepts_unit: |unit| matches!(unit, "ms" | "s" | "m" | "min" | "h" | "d"),
        has_fractions: false,
        has_sums: false,
        has_spaces: false,
        has_bare_zero: false,
    };

    /// Options of changefeeds, as CockroachDB writes them: `500ms`, `1.5h`, `1m30s`.
    pub const CHANGEFEED: Syntax = Syntax {
        accepts_unit: |unit| matches!(unit, "ns" | "us" | "µs" | "ms" | "s" | "m" | "h"),
        has_spaces: false,
        ..Syntax::ANY
    };

    /// `@every` of a schedule: whole seconds, such as `1h30m` or `10 seconds`.
    pub const SCHEDULE: Syntax = Syntax {
        accepts_unit: |unit| !matches!(unit, "ns" | "us" | "µs" | "ms"),
        has_fractions: false,
        has_bare_zero: false,
        ..Syntax::ANY
    };

    /// Reads a duration, or returns `None` if the text has another syntax.
    ///
    /// A value that is too large becomes [`Duration::MAX`]. The caller must check its own upper limit before it adds
    /// the result to a time.
    pub fn parse(&self, text: &str) -> Option<Duration> {
        let mut rest = self.trim(text);
        if self.has_bare_zero && rest == "0" {
            return Some(Duration::ZERO);
        }
        let mut nanos = 0_u128;
        loop {
            let (number, after) = split_while(rest, |c| c.is_ascii_digit() || c == '.');
            let (unit, after) = split_while(self.trim(after), unicode::is_alphabetic);
            nanos = nanos.saturating_add(self.nanos_of(number, unit)?);
            rest = self.trim(after);
            if rest.is_empty() {
                let seconds = u64::try_from(nanos / SECOND);
                return Some(
                    seconds.map_or(Duration::MAX, |whole| Duration::new(whole, (nanos % SECOND) as u32)),
                );
            }
            if !self.has_sums {
                return None;
            }
        }
    }

    fn nanos_of(&self, number: &str, unit: &str) -> Option<u128> {
        let (_, length) = UNITS.into_iter().find(|(names, _)| names.contains(&unit))?;
        if !(self.accepts_unit)(unit) || (number.contains('.') && !self.has_fractions) {
            return None;
        }
        // Whole numbers are exact, also where a float would round them.
        Some(match number.parse::<u128>() {
            Ok(whole) => whole.saturating_mul(length),
            Err(_) => (number.parse::<f64>().ok()? * length as f64).round() as u128,
        })
    }

    fn trim<'a>(&self, text: &'a str) -> &'a str {
        if self.has_spaces { text.trim() } else { text }
    }
}

fn split_while(text: &str, belongs: fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c: char| !belongs(c)).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_syntax_accepts_its_own_spellings() {
        for (text, millis, accepted) in [
            ("5m", 300_000, [true, true, true]),
            ("250ms", 250, [true, true, false]),
            ("5min", 300_000, [true, false, true]),
            ("1d", 86_400_000, [true, false, true]),
            ("1m30s", 90_000, [false, true, true]),
            ("0", 0, [false, true, false]),
            (".3s", 300, [false, true, false]),
            ("2000µs", 2, [false, true, false]),
            (" 1 minute 2 sec ", 62_000, [false, false, true]),
            ("1.5 h", 5_400_000, [false, false, false]),
        ] {
            let duration = Duration::from_millis(millis);
            assert_eq!(parse(text), Some(duration), "{text}");
            let found = [Syntax::FLAG, Syntax::CHANGEFEED, Syntax::SCHEDULE].map(|syntax| syntax.parse(text));
            assert_eq!(found, accepted.map(|is_accepted| is_accepted.then_some(duration)), "{text}");
        }
    }

    #[test]
    fn other_texts_are_no_durations() {
        for text in ["", " ", "5", "s", "-1s", "+1s", "1s2", ".s", "1.2.3s", "1e3s", "1S", "1é", "1s,"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    #[test]
    fn a_huge_duration_saturates() {
        for digits in [20, 38, 400] {
            assert_eq!(parse(&format!("{}d1s", "9".repeat(digits))), Some(Duration::MAX));
        }
    }
}
