//! Numbers with units, as in settings: `5s`, `1.5min`, `0x10`, `64MB`.
//!
//! A value without a unit is in the base unit: milliseconds, kilobytes. Fractions are rounded, and halves to the
//! nearest even number.

/// The units of one kind, from the largest to the smallest, each with its size in base units.
#[derive(Debug)]
pub(crate) struct Units {
    /// The name of the base unit in messages.
    pub base: &'static str,
    sizes: &'static [(&'static str, f64)],
    hint: &'static str,
}

/// Time in milliseconds.
pub(crate) static TIME: Units = Units {
    base: "ms",
    sizes: &[
        ("d", 86_400_000.0),
        ("h", 3_600_000.0),
        ("min", 60_000.0),
        ("s", 1000.0),
        ("ms", 1.0),
        ("us", 0.001),
    ],
    hint: "Valid units for this parameter are \"us\", \"ms\", \"s\", \"min\", \"h\", and \"d\".",
};

/// Time in seconds.
pub(crate) static SECONDS: Units = Units {
    base: "s",
    sizes: &[("d", 86_400.0), ("h", 3600.0), ("min", 60.0), ("s", 1.0), ("ms", 0.001), ("us", 0.000_001)],
    hint: TIME.hint,
};

/// Memory in kilobytes.
pub(crate) static MEMORY: Units = Units {
    base: "kB",
    sizes: &[("TB", 1_073_741_824.0), ("GB", 1_048_576.0), ("MB", 1024.0), ("kB", 1.0), ("B", 1.0 / 1024.0)],
    hint: "Valid units for this parameter are \"B\", \"kB\", \"MB\", \"GB\", and \"TB\".",
};

/// Memory in bytes.
pub(crate) static BYTES: Units = Units {
    base: "B",
    sizes: &[("GB", 1_073_741_824.0), ("MB", 1_048_576.0), ("kB", 1024.0), ("B", 1.0)],
    hint: MEMORY.hint,
};

/// Memory in PostgreSQL's blocks.
pub(crate) static BLOCKS: Units = Units {
    base: "8kB",
    sizes: &[("TB", 134_217_728.0), ("GB", 131_072.0), ("MB", 128.0), ("kB", 0.125)],
    hint: MEMORY.hint,
};

/// Memory in megabytes.
pub(crate) static MEGABYTES: Units =
    Units { base: "MB", sizes: &[("GB", 1024.0), ("MB", 1.0)], hint: MEMORY.hint };

/// The error for an invalid number, with a hint for the user if there is one.
pub(crate) type InvalidNumber = Option<&'static str>;

/// Parses an integer without a unit.
pub(crate) fn whole(text: &str) -> Result<i64, InvalidNumber> {
    let (number, rest) = number(text).ok_or(None)?;
    if rest.trim_start().is_empty() { fits(number) } else { Err(None) }
}

impl Units {
    /// Parses a number with an optional unit, as an integer number of base units.
    pub fn parse(&self, text: &str) -> Result<i64, InvalidNumber> {
        let (number, rest) = number(text).ok_or(None)?;
        let unit = rest.trim();
        if unit.is_empty() {
            return fits(number);
        }
        let at = self.sizes.iter().position(|(name, _)| *name == unit).ok_or(Some(self.hint))?;
        let mut value = number * self.sizes[at].1;
        // A fraction is rounded to whole units of the next smaller unit.
        if let Some((_, smaller)) = self.sizes.get(at + 1) {
            value = (value / smaller).round_ties_even() * smaller;
        }
        fits(value)
    }

    /// Formats a number in the largest unit that divides it.
    pub fn show(&self, value: i64) -> String {
        if value <= 0 {
            return value.to_string();
        }
        let whole =
            self.sizes.iter().filter(|(_, size)| *size >= 1.0).map(|(unit, size)| (unit, *size as i64));
        for (unit, size) in whole {
            if value % size == 0 {
                return format!("{}{unit}", value / size);
            }
        }
        format!("{value}{}", self.base)
    }
}

fn fits(value: f64) -> Result<i64, InvalidNumber> {
    let value = value.round_ties_even();
    if !(f64::from(i32::MIN)..=f64::from(i32::MAX)).contains(&value) {
        return Err(Some("Value exceeds integer range."));
    }
    Ok(value as i64)
}

/// Parses the number at the start of a text as C does (also octal and hexadecimal). Returns the rest of the text.
fn number(text: &str) -> Option<(f64, &str)> {
    let text = text.trim_start();
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let sign = if text.starts_with('-') { -1.0 } else { 1.0 };
    let lower = digits.get(..2).unwrap_or_default().to_ascii_lowercase();
    if lower == "0x" {
        let hex = &digits[2..];
        let end = hex.find(|c: char| !c.is_ascii_hexdigit()).unwrap_or(hex.len());
        let value = u64::from_str_radix(&hex[..end], 16).ok()?;
        return Some((sign * value as f64, &hex[end..]));
    }
    let end = digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len());
    let fraction = digits[end..].starts_with(['.', 'e', 'E']);
    if !fraction && end > 1 && digits.starts_with('0') {
        let end = digits.find(|c: char| !('0'..='7').contains(&c)).unwrap_or(digits.len());
        let value = u64::from_str_radix(&digits[..end], 8).ok()?;
        return Some((sign * value as f64, &digits[end..]));
    }
    let mut end = end;
    if digits[end..].starts_with('.') {
        let after = &digits[end + 1..];
        end += 1 + after.find(|c: char| !c.is_ascii_digit()).unwrap_or(after.len());
    }
    if let Some(power) = digits[end..].strip_prefix(['e', 'E']) {
        let unsigned = power.strip_prefix(['+', '-']).unwrap_or(power);
        let count = unsigned.find(|c: char| !c.is_ascii_digit()).unwrap_or(unsigned.len());
        if count > 0 {
            end += 1 + (power.len() - unsigned.len()) + count;
        }
    }
    let value: f64 = digits[..end].parse().ok()?;
    Some((sign * value, &digits[end..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_parsed_as_in_c() {
        for (text, value) in [
            ("12", 12),
            (" -7 ", -7),
            ("+3", 3),
            ("0x1F", 31),
            ("010", 8),
            ("0.5", 0),
            ("1.5", 2),
            ("2.5", 2),
            ("1e3", 1000),
            (".6", 1),
        ] {
            assert_eq!(whole(text), Ok(value), "{text}");
        }
        for text in ["", "x", "-", "1x", "1 s", "0x", ".", "é"] {
            assert_eq!(whole(text), Err(None), "{text}");
        }
        assert!(whole("3000000000").is_err_and(|hint| hint.is_some()));
    }

    #[test]
    fn values_with_units_are_parsed_and_formatted() {
        assert_eq!(TIME.parse("1.5s"), Ok(1500));
        assert_eq!(TIME.parse("0.1s"), Ok(100));
        assert_eq!(TIME.parse("1us"), Ok(0));
        assert_eq!(TIME.parse("2 min"), Ok(120_000));
        assert_eq!(MEMORY.parse("1.5GB"), Ok(1_572_864));
        assert_eq!(MEMORY.parse("2048B"), Ok(2));
        assert!(TIME.parse("5S").is_err_and(|hint| hint.is_some()));
        for (value, shown) in [(0, "0"), (90_000, "90s"), (7_200_000, "2h"), (1500, "1500ms")] {
            assert_eq!(TIME.show(value), shown);
        }
        assert_eq!(MEMORY.show(8192), "8MB");
        assert_eq!(MEMORY.show(100), "100kB");
    }
}
