//! [`Dictionary`]: turns a word into its lexeme.

use datum::error::{Error, Result, invalid, sqlstate};
use datum::search::names::DICTIONARY_OID;
use datum::text::lower;

use super::language::{LANGUAGES, Language};
use crate::extensions::unaccent::without_accents;

/// The OID of the template `simple`.
pub const SIMPLE_TEMPLATE: u32 = 3727;
/// The OID of the template `snowball`.
pub const SNOWBALL_TEMPLATE: u32 = 13_150;
/// The OID of the template `unaccent`, in the block of its extension.
pub const UNACCENT_TEMPLATE: u32 = 14_398;
/// All templates, with their names. Descriptors store the OIDs.
pub const TEMPLATES: [(u32, &str); 3] =
    [(SIMPLE_TEMPLATE, "simple"), (SNOWBALL_TEMPLATE, "snowball"), (UNACCENT_TEMPLATE, "unaccent")];

/// A dictionary that is built in, or that a user has created.
#[derive(Clone, Copy)]
pub struct Dictionary {
    /// Its OID.
    pub oid: u32,
    pub(super) method: Method,
    pub(super) stemmer: &'static Language,
    pub(super) stop_words: &'static Language,
}

/// What a dictionary does with a word that is no stop word.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Method {
    Stem = 0,
    PassOn = 1,
    Unaccent = 2,
}

/// What a dictionary says of a word.
pub(super) enum Verdict {
    Lexeme(String),
    StopWord,
    /// The next dictionary gets the word.
    Unknown,
    /// The next dictionary gets this word instead.
    Replaced(String),
}

impl Dictionary {
    /// The dictionary of CREATE TEXT SEARCH DICTIONARY.
    ///
    /// # Errors
    /// 22023 for an unknown or missing option; 0A000 for one that names a file which is not built in.
    pub fn new(oid: u32, template: u32, options: &[(String, String)]) -> Result<Dictionary> {
        let mut new = Dictionary { oid, ..Dictionary::of(&LANGUAGES[0]) };
        for (name, value) in options {
            let file = |what: &str| {
                Error::unsupported(format!("the {what} file \"{value}\""))
                    .hint("Holdfast reads no files for text search.")
            };
            match (template, name.as_str()) {
                (SIMPLE_TEMPLATE | SNOWBALL_TEMPLATE, "stopwords") => {
                    let found = Language::named(value).filter(|language| language.has_stop_words());
                    new.stop_words = found.ok_or_else(|| file("stop-word"))?;
                }
                (SNOWBALL_TEMPLATE, "language") => {
                    new.stemmer = Language::named(value).ok_or_else(|| {
                        let message = format!(
                            "no Snowball stemmer available for language \"{value}\" and encoding \"UTF8\""
                        );
                        Error::new(sqlstate::UNDEFINED_OBJECT, message)
                    })?;
                }
                (SIMPLE_TEMPLATE, "accept") => {
                    new.method = match value.to_ascii_lowercase().as_str() {
                        "true" | "on" | "1" => Method::Stem,
                        "false" | "off" | "0" => Method::PassOn,
                        _ => {
                            let message = "accept requires a Boolean value";
                            return Err(Error::new(sqlstate::SYNTAX_ERROR, message));
                        }
                    };
                }
                (UNACCENT_TEMPLATE, "rules") if value == "unaccent" => new.method = Method::Unaccent,
                (UNACCENT_TEMPLATE, "rules") => return Err(file("rules")),
                _ => return Err(invalid(format!("unrecognized dictionary parameter: \"{name}\""))),
            }
        }
        match template {
            SNOWBALL_TEMPLATE if new.stemmer.name == "simple" => Err(invalid("missing Language parameter")),
            UNACCENT_TEMPLATE if new.method != Method::Unaccent => Err(invalid("missing Rules parameter")),
            _ => Ok(new),
        }
    }

    /// The built-in dictionary with this OID.
    pub fn built_in(oid: u32) -> Option<Dictionary> {
        if oid == DICTIONARY_OID {
            return Some(Dictionary { oid, method: Method::Unaccent, ..Dictionary::of(&LANGUAGES[0]) });
        }
        LANGUAGES.iter().find(|language| language.dictionary_oid == oid).map(Dictionary::of)
    }

    pub(super) fn of(language: &'static Language) -> Dictionary {
        Dictionary {
            oid: language.dictionary_oid,
            method: Method::Stem,
            stemmer: language,
            stop_words: language,
        }
    }

    pub(super) fn judge(&self, word: &str) -> Verdict {
        if self.method == Method::Unaccent {
            let plain = without_accents(word);
            return if plain == word { Verdict::Unknown } else { Verdict::Replaced(plain) };
        }
        let word = lower(word);
        if word.is_empty() || self.stop_words.stop_words().contains(word.as_str()) {
            Verdict::StopWord
        } else if self.method == Method::PassOn {
            Verdict::Unknown
        } else {
            Verdict::Lexeme(self.stemmer.stem(word))
        }
    }
}
