//! Letters, numbers and letter case as in Unicode 17, whichever compiler builds Holdfast.
//!
//! Indexes store the results of `lower`, `upper`, `citext`, trigrams, regular expressions and text search. The tables of
//! the standard library change with Rust: in Unicode 18, `ɷ` has a capital. A node with those tables would look for
//! another key than the one that is stored, miss the row, and accept its duplicate. So `clippy.toml` forbids the methods
//! of `char` and `str` that use them. The functions here give what those methods give in Rust 1.95.

mod tables;

/// The first and the last character of a run, the step between its characters, and what is added to map each of them.
type Run = (u32, u32, u32, i32);

/// Whether the character has the property `Alphabetic`.
#[inline]
pub fn is_alphabetic(c: char) -> bool {
    if c.is_ascii() { c.is_ascii_alphabetic() } else { contains(tables::ALPHABETIC, c) }
}

/// Whether the character is a digit or another number, such as `½`.
#[inline]
pub fn is_numeric(c: char) -> bool {
    if c.is_ascii() { c.is_ascii_digit() } else { contains(tables::NUMERIC, c) }
}

/// Whether the character [is alphabetic](is_alphabetic) or [numeric](is_numeric).
#[inline]
pub fn is_alphanumeric(c: char) -> bool {
    is_alphabetic(c) || is_numeric(c)
}

/// Whether the character has the property `Lowercase`.
#[inline]
pub fn is_lowercase(c: char) -> bool {
    if c.is_ascii() { c.is_ascii_lowercase() } else { contains(tables::LOWERCASE, c) }
}

/// Whether the character has the property `Uppercase`.
#[inline]
pub fn is_uppercase(c: char) -> bool {
    if c.is_ascii() { c.is_ascii_uppercase() } else { contains(tables::UPPERCASE, c) }
}

/// The lower case of a character. That of `İ` has two characters.
#[inline]
pub fn lowercase_chars(c: char) -> impl Iterator<Item = char> {
    let (first, rest) = match c.is_ascii() {
        true => (c.to_ascii_lowercase(), ""),
        false => map(tables::LOWER_RUNS, tables::LOWER_EXPANSIONS, c),
    };
    std::iter::once(first).chain(rest.chars())
}

/// The upper case of a character, which has up to three characters: that of `ß` is `SS`.
#[inline]
pub fn uppercase_chars(c: char) -> impl Iterator<Item = char> {
    let (first, rest) = match c.is_ascii() {
        true => (c.to_ascii_uppercase(), ""),
        false => map(tables::UPPER_RUNS, tables::UPPER_EXPANSIONS, c),
    };
    std::iter::once(first).chain(rest.chars())
}

/// The lower case of a character if that is one character, as in the C library. Otherwise the character itself.
#[inline]
pub fn lower_char(c: char) -> char {
    only(lowercase_chars(c)).unwrap_or(c)
}

/// The upper case of a character if that is one character, as in the C library. So `ß` stays.
#[inline]
pub fn upper_char(c: char) -> char {
    only(uppercase_chars(c)).unwrap_or(c)
}

/// The first character of a character's lower case. That of `İ` is `i`, where [`lower_char`] keeps `İ`.
#[inline]
pub fn first_lower_char(c: char) -> char {
    lowercase_chars(c).next().unwrap_or(c)
}

/// The first character of a character's upper case. That of `ß` is `S`, where [`upper_char`] keeps `ß`.
#[inline]
pub fn first_upper_char(c: char) -> char {
    uppercase_chars(c).next().unwrap_or(c)
}

/// The text in lower case. A `Σ` at the end of a word becomes `ς`.
pub fn to_lowercase(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut lower = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        let is_final_sigma = c == 'Σ'
            && begins_cased(text[..at].chars().rev())
            && !begins_cased(text[at + c.len_utf8()..].chars());
        if is_final_sigma {
            lower.push('ς');
        } else {
            lower.extend(lowercase_chars(c));
        }
    }
    lower
}

/// The text in upper case.
pub fn to_uppercase(text: &str) -> String {
    if text.is_ascii() { text.to_ascii_uppercase() } else { text.chars().flat_map(uppercase_chars).collect() }
}

#[inline]
fn only(mut chars: impl Iterator<Item = char>) -> Option<char> {
    chars.next().filter(|_| chars.next().is_none())
}

/// Whether the first of these characters has a case, apart from those that do not end a word, such as accents.
fn begins_cased(mut chars: impl Iterator<Item = char>) -> bool {
    chars.find(|c| !contains(tables::CASE_IGNORABLE, *c)).is_some_and(|c| contains(tables::CASED, c))
}

/// A set is the list of the characters at which membership changes: `[0x41, 0x5b]` has `A` to `Z`.
fn contains(edges: &[u32], c: char) -> bool {
    edges.partition_point(|edge| *edge <= c.into()) % 2 == 1
}

/// The first character of the other case, and those that follow it.
fn map(runs: &[Run], expansions: &[(u32, &'static str)], c: char) -> (char, &'static str) {
    let code = u32::from(c);
    if let Some(&(first, last, step, offset)) = runs[..runs.partition_point(|run| run.0 <= code)].last()
        && code <= last
        && (code - first).is_multiple_of(step)
    {
        return (char::from_u32(code.wrapping_add_signed(offset)).unwrap_or(c), "");
    }
    let found = expansions.binary_search_by_key(&code, |expansion| expansion.0);
    let mut chars = found.map_or("", |at| expansions[at].1).chars();
    (chars.next().unwrap_or(c), chars.as_str())
}
