//! Names of months, as programs and people write them in English, German, French, Spanish, Italian, Dutch and Portuguese.
//!
//! No name means two months in two of these languages.

use base::unicode;

/// For each month, its names and abbreviations in lower case.
const NAMES: [&[&str]; 12] = [
    &[
        "jan", "january", "januar", "jänner", "jän", "janvier", "janv", "enero", "ene", "gennaio", "gen",
        "januari", "janeiro",
    ],
    &[
        "feb",
        "february",
        "februar",
        "feber",
        "février",
        "févr",
        "fév",
        "fevrier",
        "febrero",
        "febbraio",
        "februari",
        "fevereiro",
        "fev",
    ],
    &["mar", "march", "märz", "mär", "mrz", "maerz", "mars", "marzo", "maart", "mrt", "março", "marco"],
    &["apr", "april", "avril", "avr", "abril", "abr", "aprile"],
    &["may", "mai", "mayo", "maggio", "mag", "mei", "maio"],
    &["jun", "june", "juni", "juin", "junio", "giugno", "giu", "junho"],
    &["jul", "july", "juli", "juillet", "juil", "julio", "luglio", "lug", "julho"],
    &["aug", "august", "août", "aout", "agosto", "ago", "augustus"],
    &["sep", "september", "sept", "septembre", "septiembre", "settembre", "set", "sett", "setembro"],
    &["oct", "october", "oktober", "okt", "octobre", "octubre", "ottobre", "ott", "outubro", "out"],
    &["nov", "november", "novembre", "noviembre", "novembro"],
    &[
        "dec",
        "december",
        "dezember",
        "dez",
        "décembre",
        "déc",
        "decembre",
        "diciembre",
        "dic",
        "dicembre",
        "dezembro",
    ],
];

/// The month at the beginning of a text, from 1, and the text after it.
pub fn read(text: &str) -> Option<(u16, &str)> {
    let end = text.find(|c: char| !unicode::is_alphabetic(c)).unwrap_or(text.len());
    let (name, rest) = text.split_at(end);
    // The longest name has 10 letters.
    if !(3..=12).contains(&name.len()) {
        return None;
    }
    let is_same = |known: &&str| {
        known.eq_ignore_ascii_case(name) || !name.is_ascii() && **known == unicode::to_lowercase(name)
    };
    let at = NAMES.iter().position(|names| names.iter().any(is_same))?;
    Some((u16::try_from(at).ok()? + 1, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_name_means_two_months() {
        let mut names: Vec<&str> = NAMES.concat();
        let count = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), count);
        assert_eq!(read("MÄRZ 2026"), Some((3, " 2026")));
        assert_eq!(read("marten"), None);
    }
}
