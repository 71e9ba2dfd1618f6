//! Reads the names of locales: `de-u-co-phonebk`, ICU's older `de@collation=phonebook`, and `de_DE.UTF-8`.

use icu_collator::options::{AlternateHandling, CaseLevel, CollatorOptions, MaxVariable, Strength};
use icu_collator::{CollatorBorrowed, CollatorPreferences};
use icu_locale_core::{LanguageIdentifier, Locale};

use crate::case::{CaseRules, Mapping, has_own_letters};
use crate::{Definition, libc_locales};

/// Longer names are refused, because rules are never freed.
const NAME_BYTES_MAX: usize = 160;

/// Why a locale has no rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LocaleError {
    /// No locale of the C library has this name.
    Unknown(String),
    /// This locale of ICU has a setting with a wrong value.
    Invalid(String),
    /// ICU4X lacks this setting.
    Unsupported(&'static str),
}

/// Whether a locale of the C library sorts by bytes.
pub(crate) fn is_c(name: &str) -> bool {
    matches!(name.split('.').next(), Some("C" | "POSIX" | ""))
}

/// The collator of a definition, unless it sorts by bytes, and its case mapping.
pub(crate) fn load(
    definition: &Definition,
) -> Result<(Option<CollatorBorrowed<'static>>, CaseRules), LocaleError> {
    if let Some(locale) = definition.builtin_locale() {
        let mapping = match locale {
            "C" => Mapping::Ascii,
            "PG_UNICODE_FAST" => Mapping::Full(parse("und").0),
            _ => Mapping::Simple,
        };
        return Ok((None, CaseRules(mapping)));
    }
    let (collate, ctype) = (libc_language(&definition.collate)?, libc_language(&definition.ctype)?);
    if let Some(name) = &definition.icu_locale {
        let (language, settings) = parse(name);
        return Ok((Some(collator(name, &language, &settings)?), CaseRules(Mapping::Full(language))));
    }
    let mapping = match ctype {
        Some(language) if has_own_letters(&language) => Mapping::Full(language),
        None if !definition.ctype.contains('.') => Mapping::Ascii,
        _ => Mapping::Simple,
    };
    let collator = collate.map(|language| collator(&definition.collate, &language, &[])).transpose()?;
    Ok((collator, CaseRules(mapping)))
}

/// The language of a locale of the C library; `None` for C.
fn libc_language(name: &str) -> Result<Option<LanguageIdentifier>, LocaleError> {
    let unknown = || LocaleError::Unknown(name.to_owned());
    if name.len() > NAME_BYTES_MAX || name.contains('|') {
        return Err(unknown());
    }
    if is_c(name) {
        return Ok(None);
    }
    let stem = name.split(['.', '@']).next().unwrap_or_default().replace('-', "_");
    let known = libc_locales().find(|known| known.eq_ignore_ascii_case(&stem)).ok_or_else(unknown)?;
    Ok(Some(parse(known).0))
}

/// The language of a locale, and its settings with the keys of BCP 47. As in ICU, an unknown language has the rules
/// that all languages share.
fn parse(name: &str) -> (LanguageIdentifier, Vec<(String, String)>) {
    let name = name.to_ascii_lowercase().replace('_', "-");
    let (tag, keywords) = name.split_once('@').unwrap_or((&name, ""));
    let tag = tag.split('.').next().unwrap_or_default();
    let tag = tag.split("-x-").next().unwrap_or_default();
    let (language, extension) = tag.split_once("-u-").unwrap_or((tag, ""));
    let mut settings: Vec<(String, String)> = Vec::new();
    for part in extension.split('-') {
        match settings.last_mut() {
            _ if part.len() == 2 => settings.push((part.to_owned(), String::new())),
            Some((_, value)) if value.is_empty() => part.clone_into(value),
            _ => {}
        }
    }
    for (key, value) in keywords.split(';').filter_map(|pair| pair.split_once('=')) {
        let key = match key.trim() {
            "collation" => "co",
            "colalternate" => "ka",
            "colbackwards" => "kb",
            "colcaselevel" => "kc",
            "colcasefirst" => "kf",
            "colnumeric" => "kn",
            "colreorder" => "kr",
            "colstrength" => "ks",
            other => other,
        };
        settings.push((key.to_owned(), value.trim().to_owned()));
    }
    let is_posix = matches!(language, "c" | "posix")
        || settings.iter().any(|(key, value)| key == "va" && value == "posix");
    let language = if is_posix { "en-US-posix" } else { language };
    (language.parse().unwrap_or(LanguageIdentifier::UNKNOWN), settings)
}

fn collator(
    name: &str,
    language: &LanguageIdentifier,
    settings: &[(String, String)],
) -> Result<CollatorBorrowed<'static>, LocaleError> {
    let invalid = || LocaleError::Invalid(name.to_owned());
    if name.len() > NAME_BYTES_MAX {
        return Err(invalid());
    }
    let mut options = CollatorOptions::default();
    let (mut tag, mut preferences) = (language.to_string(), String::new());
    for (key, value) in settings {
        let value = match value.as_str() {
            "" | "yes" => "true",
            "no" => "false",
            "phonebook" => "phonebk",
            "traditional" => "trad",
            "dictionary" => "dict",
            other => other,
        };
        match (key.as_str(), value) {
            ("ks", "level1" | "primary") => options.strength = Some(Strength::Primary),
            ("ks", "level2" | "secondary") => options.strength = Some(Strength::Secondary),
            ("ks", "level3" | "tertiary") => options.strength = Some(Strength::Tertiary),
            ("ks", "level4" | "quaternary") => options.strength = Some(Strength::Quaternary),
            ("ks", "identic" | "identical") => options.strength = Some(Strength::Identical),
            ("ka", "shifted") => options.alternate_handling = Some(AlternateHandling::Shifted),
            ("ka", "noignore" | "non-ignorable") => {
                options.alternate_handling = Some(AlternateHandling::NonIgnorable)
            }
            ("kv", "space") => options.max_variable = Some(MaxVariable::Space),
            ("kv", "punct") => options.max_variable = Some(MaxVariable::Punctuation),
            ("kv", "symbol") => options.max_variable = Some(MaxVariable::Symbol),
            ("kv", "currency") => options.max_variable = Some(MaxVariable::Currency),
            ("kc", "true") => options.case_level = Some(CaseLevel::On),
            ("kc", "false") => options.case_level = Some(CaseLevel::Off),
            // Canadian French has the common rules, with accents compared from the end of the word.
            ("kb", "true" | "false") if matches!(language.language.as_str(), "und" | "en" | "fr") => {
                tag = if value == "true" { "fr-CA" } else { "und" }.to_owned();
            }
            ("kb", "true") => return Err(LocaleError::Unsupported("kb")),
            ("kb", "false") => {}
            ("kr", _) => return Err(LocaleError::Unsupported("kr")),
            ("kn", "true" | "false") | ("kf", "upper" | "lower" | "false") | ("co", _) => {
                preferences.push_str(&format!("-{key}-{value}"));
            }
            ("ks" | "ka" | "kv" | "kc" | "kb" | "kn" | "kf", _) => return Err(invalid()),
            // Text is always normalised (kk), and other keys are not about its order.
            _ => {}
        }
    }
    let tag = if preferences.is_empty() { tag } else { format!("{tag}-u{preferences}") };
    let locale: Locale = tag.parse().map_err(|_| invalid())?;
    CollatorBorrowed::try_new(CollatorPreferences::from(&locale), options).map_err(|_| invalid())
}
