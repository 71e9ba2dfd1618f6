//! query_int of intarray: a [`Condition`](super::condition::Condition) on the elements of an array. Its words are
//! decimal numbers.

use super::condition::{self, syntax_error, write};
use crate::binary::check_text;
use crate::builtin::{Builtin, Definition, damaged, facts};
use crate::error::Result;

/// PostgreSQL's limit for one number as it is written.
const NUMBER_BYTES_MAX: usize = 15;

/// PostgreSQL has no binary format for it. A client that asks for one gets the text.
pub(crate) static QUERY_INT: Definition = Definition {
    binary_text_at: Some(0),
    ..Definition::new(
        facts(Builtin::QueryInt, "query_int", 16_098, 16_099, 'U', ["bqarr_in", "bqarr_out", "-", "-"]),
        |text, _| parse(text),
        |bytes, _, out| write(bytes, out),
        |bytes| parse(check_text(bytes)?),
        write,
    )
};

/// The number that a stored word stands for.
pub fn number(word: &str) -> Result<i32> {
    word.parse().map_err(|_| damaged())
}

fn parse(text: &str) -> Result<Vec<u8>> {
    condition::parse("query_int", text, |c| c == ' ', parse_number)
}

/// As in PostgreSQL, a number with a leading zero is octal and ends before an 8 or a 9, and a sign alone is 0.
fn parse_number(text: &str, out: &mut String) -> Result<usize> {
    let sign = usize::from(text.starts_with('-'));
    let length = sign + text.bytes().skip(sign).take_while(u8::is_ascii_digit).count();
    if !(1..=NUMBER_BYTES_MAX).contains(&length) {
        return Err(syntax_error());
    }
    let digits = &text[sign..length];
    let radix: u32 = if digits.starts_with('0') { 8 } else { 10 };
    let values = digits.chars().map_while(|digit| digit.to_digit(radix));
    let size = values.fold(0_i64, |size, digit| size * i64::from(radix) + i64::from(digit));
    let number = i32::try_from(if sign == 1 { -size } else { size }).map_err(|_| syntax_error())?;
    out.push_str(&number.to_string());
    Ok(length)
}
