//! The options of COPY FROM for missing and invalid values: DEFAULT, ON_ERROR, REJECT_LIMIT and LOG_VERBOSITY.

use datum::error::{invalid, sqlstate};
use datum::{Error, Result};

use crate::parse::ast::{self, CopyValue};
use crate::statement::{CopyFormat, CopyOptions, CopySkipping};

/// The names of these options.
pub(super) const NAMES: [&str; 4] = ["default", "on_error", "reject_limit", "log_verbosity"];

/// Adds them to the other options.
pub(super) fn add(copy: &ast::Copy, options: CopyOptions) -> Result<CopyOptions> {
    Ok(CopyOptions {
        default: default(copy, &options)?,
        skipping: skipping(copy, options.format)?,
        ..options
    })
}

/// The value of an option, and its position.
fn value<'c>(copy: &'c ast::Copy, name: &str) -> Result<Option<(&'c str, usize)>> {
    match copy.options.iter().find(|option| option.0 == name) {
        None => Ok(None),
        Some((_, CopyValue::Text(text), pos)) => Ok(Some((text.as_str(), *pos as usize))),
        Some(_) => Err(Error::new(sqlstate::SYNTAX_ERROR, format!("{name} requires a parameter"))),
    }
}

/// One of these words. The first is the default.
fn choice(copy: &ast::Copy, name: &str, words: &[&'static str]) -> Result<&'static str> {
    let Some((text, pos)) = value(copy, name)? else { return Ok(words[0]) };
    let word = words.iter().copied().find(|word| word.eq_ignore_ascii_case(text));
    word.ok_or_else(|| {
        invalid(format!("COPY {} \"{text}\" not recognized", name.to_ascii_uppercase())).at(pos)
    })
}

fn default(copy: &ast::Copy, options: &CopyOptions) -> Result<Option<String>> {
    let Some((text, _)) = value(copy, "default")? else { return Ok(None) };
    if options.format == CopyFormat::Binary {
        return Err(Error::new(sqlstate::SYNTAX_ERROR, "cannot specify DEFAULT in BINARY mode"));
    }
    if text.contains(['\n', '\r']) {
        return Err(invalid("COPY default representation cannot use newline or carriage return"));
    }
    let problem = if !copy.from {
        "COPY DEFAULT cannot be used with COPY TO"
    } else if text.as_bytes().contains(&options.delimiter) {
        "COPY delimiter character must not appear in the DEFAULT specification"
    } else if options.format == CopyFormat::Csv && text.as_bytes().contains(&options.quote) {
        "CSV quote character must not appear in the DEFAULT specification"
    } else if text == options.null {
        "NULL specification and DEFAULT specification cannot be the same"
    } else {
        return Ok(Some(text.to_owned()));
    };
    Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, problem))
}

fn skipping(copy: &ast::Copy, format: CopyFormat) -> Result<Option<CopySkipping>> {
    if let Some((_, pos)) = value(copy, "on_error")?.filter(|_| !copy.from) {
        return Err(invalid("COPY ON_ERROR cannot be used with COPY TO").at(pos));
    }
    let skips = choice(copy, "on_error", &["stop", "ignore"])? == "ignore";
    let verbosity = choice(copy, "log_verbosity", &["default", "verbose", "silent"])?;
    if skips && format == CopyFormat::Binary {
        return Err(Error::new(sqlstate::SYNTAX_ERROR, "only ON_ERROR STOP is allowed in BINARY mode"));
    }
    let lines_max = match value(copy, "reject_limit")?
        .map(|(text, _)| datum::text::parse_i64(text))
        .transpose()?
    {
        None => u64::MAX,
        Some(limit @ ..=0) => {
            return Err(invalid(format!("REJECT_LIMIT ({limit}) must be greater than zero")));
        }
        Some(_) if !skips => return Err(invalid("COPY REJECT_LIMIT requires ON_ERROR to be set to IGNORE")),
        Some(limit) => limit.unsigned_abs(),
    };
    Ok(skips.then_some(CopySkipping {
        lines_max,
        reports_lines: verbosity == "verbose",
        reports_count: verbosity != "silent",
    }))
}
