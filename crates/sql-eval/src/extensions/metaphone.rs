//! Lawrence Philips's Metaphone, with the results of PostgreSQL. Libraries differ from them for CH, GH, SCH and MB.

const VOWELS: &str = "AEIOU";
/// These make a C or G before them soft.
const SOFTENERS: &str = "EIY";

/// The code of a word, with `length` letters at most. `X` stands for the sound of "sh", and `0` for "th".
pub(super) fn code(word: &str, length: usize) -> String {
    let word = word.to_ascii_uppercase().into_bytes();
    let Some(mut at) = word.iter().position(u8::is_ascii_alphabetic) else { return String::new() };
    let mut code = String::new();
    if let Some((sound, letters)) = first_sound(&word[at..]) {
        code.push(char::from(sound));
        at += letters;
    }
    while at < word.len() && code.len() < length {
        let (sound, letters) = next_sound(&word, at);
        code.push_str(sound);
        at += letters;
    }
    code.truncate(length);
    code
}

/// The sound of a beginning that has rules of its own, and its number of letters.
fn first_sound(word: &[u8]) -> Option<(u8, usize)> {
    Some(match word {
        [b'A', second @ b'E', ..]
        | [b'G' | b'K' | b'P', second @ b'N', ..]
        | [b'W', second @ (b'H' | b'R'), ..] => (*second, 2),
        [b'W', b'A' | b'E' | b'I' | b'O' | b'U', ..] => (b'W', 2),
        [b'X', ..] => (b'S', 1),
        [vowel @ (b'A' | b'E' | b'I' | b'O' | b'U'), ..] => (*vowel, 1),
        _ => return None,
    })
}

/// The sound at a position, and its number of letters.
fn next_sound(word: &[u8], at: usize) -> (&'static str, usize) {
    let letter = |offset: isize| {
        at.checked_add_signed(offset).and_then(|at| word.get(at)).map_or('\0', |c| char::from(*c))
    };
    let is = |offset: isize, any: &str| any.contains(letter(offset));
    let follows = |rest: &str| word[at + 1..].starts_with(rest.as_bytes());
    let silent = ("", 1);
    match letter(0) {
        own if own == letter(-1) && own != 'C' => silent,
        'B' if !is(-1, "M") => ("B", 1),
        'C' if follows("IA") => ("X", 2),
        'C' if is(1, SOFTENERS) => (if is(-1, "S") { "" } else { "S" }, 1),
        'C' if follows("H") => (if is(2, "R") || is(-1, "S") { "K" } else { "X" }, 2),
        'D' if follows("G") && is(2, SOFTENERS) => ("J", 2),
        'G' if follows("H") && (is(-3, "BDH") || is(-4, "H")) => silent,
        'G' if follows("H") => ("F", 2),
        'G' if follows("NED") || (follows("N") && !letter(2).is_ascii_alphabetic()) => silent,
        'G' if is(1, SOFTENERS) => ("J", 1),
        'H' if is(1, VOWELS) && !is(-1, "CGPST") => ("H", 1),
        'K' if is(-1, "C") => silent,
        'P' if follows("H") => ("F", 1),
        'S' | 'T' if follows("IO") || follows("IA") => ("X", 1),
        'S' if follows("H") => ("X", 2),
        'S' if follows("CHW") => ("X", 3),
        'T' if follows("H") => ("0", 2),

        'W' if is(1, VOWELS) => ("W", 1),
        'Y' if is(1, VOWELS) => ("Y", 1),
        'C' | 'G' | 'K' | 'Q' => ("K", 1),
        'D' | 'T' => ("T", 1),
        'F' | 'V' => ("F", 1),
        'S' | 'Z' => ("S", 1),
        'X' => ("KS", 1),
        'J' => ("J", 1),
        'L' => ("L", 1),
        'M' => ("M", 1),
        'N' => ("N", 1),
        'P' => ("P", 1),
        'R' => ("R", 1),
        _ => silent,
    }
}
