//! Reads sizes that people write in flags and cluster settings, such as `4096`, `1GB` and `1.5 GiB`.
//!
//! As in PostgreSQL, each unit is 1,024 times the one before, so `MB` and `MiB` are the same.

/// Reads a number of bytes, or returns `None` if the text is no size.
///
/// Fractions are rounded up, because 0 can mean "no limit". A value that is too large becomes [`u64::MAX`].
pub fn parse(text: &str) -> Option<u64> {
    let digits = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let power = match unit.trim().to_ascii_lowercase().as_str() {
        "" | "b" => 0,
        "kb" | "kib" => 1,
        "mb" | "mib" => 2,
        "gb" | "gib" => 3,
        "tb" | "tib" => 4,
        _ => return None,
    };
    Some((number.parse::<f64>().ok()? * 1024_f64.powi(power)).ceil() as u64)
}

/// Reads the value of a flag: a whole number of bytes, or a number with a unit.
///
/// # Errors
/// What is wrong with the text, for the user.
pub fn flag<T: TryFrom<u64>>(text: &str) -> Result<T, &'static str> {
    // A plain number is exact, also where a float would round it.
    let bytes = match (text.parse::<u64>(), parse(text)) {
        (Ok(bytes), _) => Some(bytes),
        (_, Some(u64::MAX)) => None,
        // In `1.5`, the unit was forgotten.
        (_, Some(bytes)) if text.ends_with(['b', 'B']) => Some(bytes),
        _ => return Err("expected a size such as 4096, 512MB or 1GiB; the units are B, kB, MB, GB and TB"),
    };
    bytes.and_then(|bytes| T::try_from(bytes).ok()).ok_or("the size is too large")
}

#[cfg(test)]
mod tests {
    use super::flag;

    #[test]
    fn a_flag_is_a_whole_number_or_has_a_unit() {
        for (text, bytes) in
            [("0", 0), ("9007199254740993", (1 << 53) + 1), ("1GB", 1 << 30), ("1.5 kib", 1536), ("0.1B", 1)]
        {
            assert_eq!(flag::<u64>(text), Ok(bytes), "{text}");
        }
        for text in ["", "GB", "1.5", "1G", "-1", "-1kB", "1e3", "1GB2", "1é"] {
            assert!(flag::<u64>(text).is_err_and(|why| why.starts_with("expected")), "{text}");
        }
        assert_eq!(flag::<u64>("99999999999TB"), Err("the size is too large"));
        assert_eq!(flag::<u32>("4GB"), Err("the size is too large"));
    }
}
