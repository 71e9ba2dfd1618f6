//! Refuses the formats of `to_char` and `to_number` whose result depends on a locale that Holdfast does not have.

use datum::{Error, Result};

use crate::EvalContext;

/// The locales that have the names of days and months, and the marks in numbers, of Holdfast's formats.
const ENGLISH: &[&str] = &["en_US", "en_GB", "en_AU", "en_CA", "en-US", "English_United"];

/// Returns 0A000 if the format of a date has `TM`, and `lc_time` is not English.
pub(super) fn check_dates(format: &str, ctx: &EvalContext<'_>) -> Result<()> {
    let translates = unquoted(format).any(|part| part.contains("TM") || part.contains("tm"));
    if translates { require("lc_time", ENGLISH, "TM", ctx) } else { Ok(()) }
}

/// The same for `D` and `G` with `lc_numeric`, and for `L` with `lc_monetary`.
pub(super) fn check_numbers(format: &str, ctx: &EvalContext<'_>) -> Result<()> {
    for part in unquoted(format) {
        let mut before = b' ';
        for letter in part.bytes().map(|letter| letter.to_ascii_uppercase()) {
            match (before, letter) {
                (b'S', b'G') | (b'P', b'L') => {}
                (_, b'D' | b'G') => require("lc_numeric", ENGLISH, "D or G", ctx)?,
                (_, b'L') => require("lc_monetary", &[], "L", ctx)?,
                _ => {}
            }
            before = letter;
        }
    }
    Ok(())
}

fn unquoted(format: &str) -> impl Iterator<Item = &str> {
    format.split('"').step_by(2)
}

/// Returns 0A000 unless the setting names the locale `C`, or one that begins as one of the `others`.
fn require(setting: &str, others: &[&str], pattern: &str, ctx: &EvalContext<'_>) -> Result<()> {
    let locale = ctx.session.setting(setting).unwrap_or_default();
    let is_c = matches!(locale.split('.').next(), Some("" | "C" | "POSIX"));
    if is_c || others.iter().any(|other| locale.starts_with(other)) {
        return Ok(());
    }
    let error = Error::unsupported(format!("a format with {pattern} in the locale \"{locale}\""));
    Err(error.hint(format!("Set {setting} to 'C', or use a format that needs no locale.")))
}
