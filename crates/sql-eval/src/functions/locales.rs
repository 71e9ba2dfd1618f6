//! Refuses the formats of `to_char` and `to_number` whose result depends on a locale that Holdfast does not have.

use datum::format::{DateTimeFormat, NumberFormat};
use datum::{Error, Result};

use crate::EvalContext;

/// The locales that have the names of days and months, and the marks in numbers, of Holdfast's formats.
const ENGLISH: &[&str] = &["en_US", "en_GB", "en_AU", "en_CA", "en-US", "English_United"];

/// Parses the format of a date. Returns 0A000 if it has `TM`, and `lc_time` is not English.
pub(super) fn date_format(text: &str, ctx: &EvalContext<'_>) -> Result<DateTimeFormat> {
    let format = DateTimeFormat::parse(text);
    if format.translates() {
        require("lc_time", ENGLISH, "TM", ctx)?;
    }
    Ok(format)
}

/// The same for `D` and `G` with `lc_numeric`, and for `L` with `lc_monetary`.
pub(super) fn number_format(text: &str, ctx: &EvalContext<'_>) -> Result<NumberFormat> {
    let format = NumberFormat::parse(text)?;
    if format.has_locale_marks() {
        require("lc_numeric", ENGLISH, "D or G", ctx)?;
    }
    if format.has_currency() {
        require("lc_monetary", &[], "L", ctx)?;
    }
    Ok(format)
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
