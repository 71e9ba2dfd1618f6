//! [`Config`]: a text search configuration. It says which dictionaries see each kind of token.

use std::borrow::Cow;
use std::sync::LazyLock;

use datum::error::Result;
use datum::search::vector::{Builder, LEXEME_BYTES_MAX, POSITION_MAX, TsVector};

use super::dictionary::{Dictionary, Verdict};
use super::language::{LANGUAGES, Language};
use super::tokenizer::{KINDS, Kind, tokens};

/// A configuration that is built in, or that a user has created.
#[derive(Clone)]
pub struct Config {
    /// The number of a kind of token, and a dictionary. Those of one kind are asked in this order.
    pub mapping: Vec<(u8, Dictionary)>,
}

/// The number of the kind of token with this name, such as `asciiword`.
pub fn token_kind(alias: &str) -> Option<u8> {
    KINDS.iter().find(|(_, own, _)| *own == alias).map(|(kind, ..)| *kind as u8)
}

impl Config {
    /// The built-in configuration with this OID.
    pub fn built_in(oid: u32) -> Option<&'static Config> {
        static ALL: LazyLock<Vec<Config>> = LazyLock::new(|| LANGUAGES.iter().map(Config::of).collect());
        ALL.get(LANGUAGES.iter().position(|language| language.oid == oid)?)
    }

    fn of(language: &'static Language) -> Config {
        let language_of = |kind: Kind| match kind {
            Kind::Blank | Kind::Tag | Kind::Protocol | Kind::Entity => None,
            Kind::AsciiWord | Kind::AsciiHyphenated | Kind::AsciiPart if language.name == "russian" => {
                Language::named("english")
            }
            Kind::AsciiWord | Kind::AsciiHyphenated | Kind::AsciiPart => Some(language),
            Kind::Word | Kind::Hyphenated | Kind::Part => Some(language),
            _ => LANGUAGES.first(),
        };
        let mapping =
            KINDS.into_iter().filter_map(|(kind, ..)| Some((kind as u8, Dictionary::of(language_of(kind)?))));
        Config { mapping: mapping.collect() }
    }

    /// Its mapping with the OIDs of the dictionaries, as descriptors have it.
    pub fn mapped_oids(&self) -> Vec<(u8, u32)> {
        self.mapping.iter().map(|(kind, dictionary)| (*kind, dictionary.oid)).collect()
    }

    /// The dictionaries for a kind of token.
    pub(super) fn dictionaries(&self, kind: Kind) -> impl Iterator<Item = &Dictionary> {
        self.mapping.iter().filter(move |(own, _)| *own == kind as u8).map(|(_, dictionary)| dictionary)
    }

    /// The verdict of the first dictionary that knows a token.
    fn judge(&self, kind: Kind, token: &str) -> Verdict {
        let mut word = Cow::Borrowed(token);
        for dictionary in self.dictionaries(kind) {
            match dictionary.judge(&word) {
                Verdict::Unknown => {}
                Verdict::Replaced(other) => word = Cow::Owned(other),
                verdict => return verdict,
            }
        }
        Verdict::Unknown
    }

    /// The tsvector of a text: to_tsvector.
    pub(crate) fn vector_of(&self, text: &str) -> Result<TsVector> {
        let mut builder = Builder::default();
        self.add_text(&mut builder, text)?;
        Ok(builder.done())
    }

    /// Adds the words of a text to a tsvector.
    pub(crate) fn add_text(&self, builder: &mut Builder, text: &str) -> Result<()> {
        builder.add_words(self.analyze(text).map(|word| (word.position, word.lexeme)))
    }

    /// All tokens of a text, with their positions and lexemes.
    pub(crate) fn analyze<'t>(&self, text: &'t str) -> impl Iterator<Item = AnalyzedToken<'t>> {
        let mut position = 0;
        tokens(text).filter(|(_, token)| token.len() <= LEXEME_BYTES_MAX).map(move |(kind, token)| {
            datum::interrupt::checkpoint();
            let verdict = self.judge(kind, token);
            position = (position + u16::from(!matches!(verdict, Verdict::Unknown))).min(POSITION_MAX);
            let lexeme = match verdict {
                Verdict::Lexeme(lexeme) if (1..=LEXEME_BYTES_MAX).contains(&lexeme.len()) => Some(lexeme),
                _ => None,
            };
            AnalyzedToken { kind, token, position, lexeme }
        })
    }
}

/// A token of a text.
pub(crate) struct AnalyzedToken<'t> {
    pub kind: Kind,
    pub token: &'t str,
    /// The number of words up to here, stop words included.
    pub position: u16,
    pub lexeme: Option<String>,
}
