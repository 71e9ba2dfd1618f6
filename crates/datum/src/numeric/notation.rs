//! Numbers with underscores, and integers in other bases: `1_000`, `0xff`, `0o17`, `0b101`.

use num_bigint::BigUint;

/// More digits than this fit no type, in any base.
const DIGITS_MAX: usize = 1 << 19;

/// The base that the first two bytes announce.
pub fn radix(text: &[u8]) -> Option<u32> {
    match text {
        [b'0', b'x' | b'X', ..] => Some(16),
        [b'0', b'o' | b'O', ..] => Some(8),
        [b'0', b'b' | b'B', ..] => Some(2),
        _ => None,
    }
}

/// The length of the digits at the start. An underscore may stand between two digits, and after the prefix of a base.
pub fn digits_len(text: &[u8], radix: u32) -> usize {
    let is_digit = |at: usize| text.get(at).is_some_and(|byte| char::from(*byte).is_digit(radix));
    let mut len = 0;
    while is_digit(len) || (text.get(len) == Some(&b'_') && is_digit(len + 1) && (len > 0 || radix != 10)) {
        len += 1;
    }
    len
}

/// The same number in decimal digits without underscores. `None` if the text uses neither notation, or uses it wrongly.
pub fn plain(text: &str) -> Option<String> {
    let (sign, number) = text.split_at(usize::from(text.starts_with(['+', '-'])));
    let bytes = number.as_bytes();
    if let Some(radix) = radix(bytes) {
        let digits = &number[2..];
        if digits.len() > DIGITS_MAX || digits_len(digits.as_bytes(), radix) < digits.len() {
            return None;
        }
        let value = BigUint::parse_bytes(digits.replace('_', "").as_bytes(), radix)?;
        return Some(format!("{sign}{value}"));
    }
    let is_digit = |at: usize| bytes.get(at).is_some_and(u8::is_ascii_digit);
    let is_between_digits = |at: usize| at > 0 && is_digit(at - 1) && is_digit(at + 1);
    let is_valid = number.contains('_') && number.match_indices('_').all(|(at, _)| is_between_digits(at));
    is_valid.then(|| text.replace('_', ""))
}
