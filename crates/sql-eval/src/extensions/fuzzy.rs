//! fuzzystrmatch: edit distances, and codes for the sound of names.

use std::sync::LazyLock;

use datum::error::{Error, Result, invalid, sqlstate};
use datum::volatility::Volatility::Immutable;
use datum::{Datum, Type};
use rphonetic::{DaitchMokotoffSoundex, DoubleMetaphone, DoubleMetaphoneResult};

use crate::builtin::Part;
use crate::function::Function;
use crate::functions::declare::*;
use crate::functions::scalars;

/// What the extension adds to the registry.
pub(crate) static PART: Part = Part { functions: FUNCTIONS, operators: &[], sets: &[], aggregates: &[] };

#[rustfmt::skip]
static FUNCTIONS: &[Function] = &[
    f("levenshtein", 15200, &[TEXT, TEXT], INT, Immutable, levenshtein),
    f("levenshtein", 15201, &[TEXT, TEXT, INT, INT, INT], INT, Immutable, levenshtein_with_costs),
    f("levenshtein_less_equal", 15202, &[TEXT, TEXT, INT], INT, Immutable, less_equal),
    f("levenshtein_less_equal", 15203, &[TEXT, TEXT, INT, INT, INT, INT], INT, Immutable, less_equal_with_costs),
    f("metaphone", 15204, &[TEXT, INT], TEXT, Immutable, metaphone),
    f("soundex", 15205, &[TEXT], TEXT, Immutable, soundex),
    f("text_soundex", 15206, &[TEXT], TEXT, Immutable, soundex),
    f("difference", 15207, &[TEXT, TEXT], INT, Immutable, difference),
    f("dmetaphone", 15208, &[TEXT], TEXT, Immutable, dmetaphone),
    f("dmetaphone_alt", 15209, &[TEXT], TEXT, Immutable, dmetaphone_alt),
    f("daitch_mokotoff", 15210, &[TEXT], TEXTS, Immutable, daitch_mokotoff),
];

/// The longest argument of `levenshtein` and `metaphone`. The other codes read only so much of theirs.
const LENGTH_MAX: usize = 255;

scalars! {
    levenshtein(a: txt, b: txt) => distance(a, b, [1; 3], -1);
    levenshtein_with_costs(a: txt, b: txt, add: i4, cut: i4, swap: i4) => distance(a, b, [add, cut, swap], -1);
    less_equal(a: txt, b: txt, max: i4) => distance(a, b, [1; 3], max);
    less_equal_with_costs(a: txt, b: txt, add: i4, cut: i4, swap: i4, max: i4) => distance(a, b, [add, cut, swap], max);
    metaphone(word: txt, length: i4) => checked_metaphone(word, length);
    soundex(word: txt) => soundex_of(word).map(char::from).iter().filter(|c| **c != '\0').collect::<String>();
    difference(a: txt, b: txt) => soundex_of(a).into_iter().zip(soundex_of(b)).filter(|(a, b)| a == b).count() as i32;
    dmetaphone(word: txt) => double_metaphone(word).primary();
    dmetaphone_alt(word: txt) => double_metaphone(word).alternate().replace(' ', "");
    daitch_mokotoff(word: txt) => daitch_mokotoff_codes(word);
}

/// The cheapest way from one text to another. A distance above `max` counts as `max + 1`, unless `max` is negative.
fn distance(source: &str, target: &str, costs: [i32; 3], max: i32) -> Result<i32> {
    let [insertion, deletion, substitution] = costs.map(i64::from);
    let [source_length, target_length] = [source, target].map(|text| text.chars().count());
    let cost = if source_length == 0 || target_length == 0 {
        source_length as i64 * deletion + target_length as i64 * insertion
    } else if source_length.max(target_length) > LENGTH_MAX {
        return Err(invalid(format!(
            "levenshtein argument exceeds maximum length of {LENGTH_MAX} characters"
        )));
    } else {
        // The costs from each prefix of the source to the part of the target that has been read.
        let mut row: Vec<i64> = (0..=source_length as i64).map(|count| count * deletion).collect();
        for wanted in target.chars() {
            let mut diagonal = row[0];
            row[0] += insertion;
            for (at, given) in source.chars().enumerate() {
                let replaced = diagonal + if given == wanted { 0 } else { substitution };
                diagonal = row[at + 1];
                row[at + 1] = replaced.min(diagonal + insertion).min(row[at] + deletion);
            }
        }
        if max < 0 { row[source_length] } else { row[source_length].min(i64::from(max) + 1) }
    };
    i32::try_from(cost).map_err(|_| Error::new(sqlstate::NUMERIC_VALUE_OUT_OF_RANGE, "integer out of range"))
}

/// A letter and three digits, or zero bytes if the word has no letter. As in PostgreSQL, H and W separate consonants.
fn soundex_of(word: &str) -> [u8; 4] {
    let digit = |c: u8| match c.to_ascii_uppercase() {
        b'B' | b'F' | b'P' | b'V' => b'1',
        b'C' | b'G' | b'J' | b'K' | b'Q' | b'S' | b'X' | b'Z' => b'2',
        b'D' | b'T' => b'3',
        b'L' => b'4',
        b'M' | b'N' => b'5',
        b'R' => b'6',
        letter if letter.is_ascii_alphabetic() => b'0',
        other => other,
    };
    let word = word.trim_start_matches(|c: char| !c.is_ascii_alphabetic()).as_bytes();
    let Some(first) = word.first() else { return [0; 4] };
    let changes =
        word.windows(2).filter(|pair| pair[1].is_ascii_alphabetic() && digit(pair[0]) != digit(pair[1]));
    let mut digits = changes.map(|pair| digit(pair[1])).filter(|own| *own != b'0');
    let mut next = || digits.next().unwrap_or(b'0');
    [first.to_ascii_uppercase(), next(), next(), next()]
}

fn checked_metaphone(word: &str, length: i32) -> Result<String> {
    let too_long =
        |what: &str| Err(invalid(format!("{what} exceeds the maximum length of {LENGTH_MAX} bytes")));
    match usize::try_from(length).unwrap_or(0) {
        _ if word.is_empty() => Ok(String::new()),
        _ if word.len() > LENGTH_MAX => too_long("argument"),
        0 => Err(Error::new(sqlstate::ZERO_LENGTH_CHARACTER_STRING, "output cannot be empty string")),
        length @ 1..=LENGTH_MAX => Ok(super::metaphone::code(word, length)),
        _ => too_long("output"),
    }
}

/// The library cuts its input at any byte and trims it, so it gets only ASCII without leading spaces.
fn double_metaphone(word: &str) -> DoubleMetaphoneResult {
    let plain = |(at, byte): (usize, u8)| {
        if byte.is_ascii_graphic() || (byte == b' ' && at > 0) { char::from(byte) } else { '?' }
    };
    let ascii: String = word.bytes().take(LENGTH_MAX).enumerate().map(plain).collect();
    DoubleMetaphone::default().double_metaphone(&ascii)
}

fn daitch_mokotoff_codes(word: &str) -> Option<Datum> {
    static ENCODER: LazyLock<DaitchMokotoffSoundex> = LazyLock::new(DaitchMokotoffSoundex::default);
    let letters: String = super::unaccent::without_accents(word)
        .chars()
        .filter(char::is_ascii_alphabetic)
        .take(LENGTH_MAX)
        .collect();
    if letters.is_empty() {
        return None;
    }
    // The library does not take Y for a vowel.
    let letters = format!("{}{}", &letters[..1], letters[1..].replace(['y', 'Y'], "i"));

    let mut seen = std::collections::BTreeSet::new();
    let codes = ENCODER.inner_soundex(&letters, true).into_iter().filter(|code| seen.insert(code.clone()));
    Some(Datum::array(Type::Text, codes.map(Datum::text).collect()))
}
