//! Text search configurations and dictionaries: from tokens to lexemes.
//!
//! The stemmers are Snowball's, from the crate `rust-stemmers`. The stop words are NLTK's lists, from the crate
//! `stop-words`, with the changes that make them equal to PostgreSQL's. Indexes store lexemes, so both crates are
//! pinned: another version could give another lexeme for a stored row.

use std::sync::OnceLock;

use base::map::HashSet;
use datum::error::{Error, Result, sqlstate};
use datum::search::names::{CONFIG_OIDS, SIMPLE_OID, config_oid, dictionary_name, dictionary_oid};
use datum::search::vector::{Builder, LEXEME_BYTES_MAX, POSITION_MAX, TsVector};
use datum::text::lower;
use rust_stemmers::{Algorithm, Stemmer};

use super::tokenizer::{Kind, tokens};

/// A configuration, and the dictionary of its language.
pub struct Config {
    /// The name of the configuration.
    pub name: &'static str,
    /// Its OID. Stored values of the type regconfig contain it.
    pub oid: u32,
    /// The OID of its dictionary.
    pub dictionary_oid: u32,
    algorithm: Option<Algorithm>,
    /// The language code of its list of stop words, words to add to the list, and words to remove from it.
    list: [&'static str; 3],
    stop_words: OnceLock<HashSet<&'static str>>,
}

/// A configuration with a stemmer. A name that [`CONFIG_OIDS`] lacks is an error at compile time.
const fn snowball(name: &'static str, algorithm: Algorithm, list: [&'static str; 3]) -> Config {
    let mut at = 0;
    while !CONFIG_OIDS[at].0.eq_ignore_ascii_case(name) {
        at += 1;
    }
    let oid = CONFIG_OIDS[at].1;
    Config {
        name,
        oid,
        dictionary_oid: dictionary_oid(oid),
        algorithm: Some(algorithm),
        list,
        stop_words: OnceLock::new(),
    }
}

const NOT_ENGLISH: &str = "ain aren couldn d didn doesn hadn hasn haven isn ll m ma mightn mustn needn o re shan \
                           shouldn ve wasn weren won wouldn y";

/// All configurations.
#[rustfmt::skip]
pub static CONFIGS: [Config; CONFIG_OIDS.len()] = [
    Config { name: "simple", oid: SIMPLE_OID, dictionary_oid: dictionary_oid(SIMPLE_OID), algorithm: None, list: [""; 3], stop_words: OnceLock::new() },
    snowball("arabic", Algorithm::Arabic, [""; 3]),
    snowball("danish", Algorithm::Danish, ["da", "", ""]),
    snowball("dutch", Algorithm::Dutch, ["nl", "", ""]),
    snowball("english", Algorithm::English, ["en", "", NOT_ENGLISH]),
    snowball("finnish", Algorithm::Finnish, ["fi", "", ""]),
    snowball("french", Algorithm::French, ["fr", "", "ils les"]),
    snowball("german", Algorithm::German, ["de", "unse unsem unsen unses", "dass unsere unserem unseren unseres"]),
    snowball("greek", Algorithm::Greek, [""; 3]),
    snowball("hungarian", Algorithm::Hungarian, ["hu", "első elő először előtt ő ők őket", "elsõ elõ elõször elõtt õ õk õket"]),
    snowball("italian", Algorithm::Italian, ["it", "", ""]),
    snowball("norwegian", Algorithm::Norwegian, ["no", "", ""]),
    snowball("portuguese", Algorithm::Portuguese, ["pt", "", "estar haver ser é"]),
    snowball("romanian", Algorithm::Romanian, [""; 3]),
    snowball("russian", Algorithm::Russian, ["ru", "", ""]),
    snowball("spanish", Algorithm::Spanish, ["es", "vosostras vosostros", "vosotras vosotros"]),
    snowball("swedish", Algorithm::Swedish, ["sv", "", ""]),
    snowball("tamil", Algorithm::Tamil, [""; 3]),
    snowball("turkish", Algorithm::Turkish, ["tr", "", ""]),
];

/// Longer words are not stemmed, as in PostgreSQL.
const STEMMED_BYTES_MAX: usize = 1000;

impl Config {
    /// The configuration with this name.
    ///
    /// # Errors
    /// 42704; 0A000 if only PostgreSQL has it.
    pub fn named(name: &str) -> Result<&'static Config> {
        Config::with_oid(config_oid(name)?)
    }

    /// The configuration with this OID.
    ///
    /// # Errors
    /// 42704.
    pub fn with_oid(oid: u32) -> Result<&'static Config> {
        CONFIGS.iter().find(|config| config.oid == oid).ok_or_else(|| {
            let message = format!("text search configuration with OID {oid} does not exist");
            Error::new(sqlstate::UNDEFINED_OBJECT, message)
        })
    }

    /// The name of its dictionary.
    pub fn dictionary_name(&self) -> String {
        dictionary_name(self.name)
    }

    /// Whether its dictionary has stop words.
    pub fn has_stop_words(&self) -> bool {
        !self.list[0].is_empty()
    }

    /// For each kind of token that is indexed: its number, and the OID of its dictionary.
    pub fn mapping(&self) -> impl Iterator<Item = (i32, u32)> {
        let kinds = super::tokenizer::KINDS.into_iter();
        kinds.filter_map(|(kind, ..)| Some((kind as i32, self.dictionary(kind)?.dictionary_oid)))
    }

    /// The dictionary for a kind of token; `None` if such tokens are not indexed.
    pub(crate) fn dictionary(&self, kind: Kind) -> Option<&Config> {
        match kind {
            Kind::Blank | Kind::Tag | Kind::Protocol | Kind::Entity => None,
            Kind::AsciiWord | Kind::AsciiHyphenated | Kind::AsciiPart if self.name == "russian" => {
                CONFIGS.iter().find(|config| config.name == "english")
            }
            Kind::AsciiWord | Kind::AsciiHyphenated | Kind::AsciiPart => Some(self),
            Kind::Word | Kind::Hyphenated | Kind::Part => Some(self),
            _ => CONFIGS.first(),
        }
    }

    /// The lexeme that its dictionary gives for a word; `None` for a stop word.
    pub(crate) fn lexeme(&self, word: &str) -> Option<String> {
        let word = lower(word);
        if word.is_empty() || self.stop_words().contains(word.as_str()) {
            return None;
        }
        let Some(algorithm) = self.algorithm.filter(|_| word.len() <= STEMMED_BYTES_MAX) else {
            return Some(word);
        };
        // PostgreSQL has a later version of the Russian stemmer, which begins with this step.
        let word = if algorithm == Algorithm::Russian { word.replace('ё', "е") } else { word };
        let stem = Stemmer::create(algorithm).stem(&word).into_owned();
        Some(if stem.is_empty() { word } else { stem })
    }

    fn stop_words(&self) -> &HashSet<&'static str> {
        self.stop_words.get_or_init(|| {
            let [language, added, removed] = self.list;
            let listed = stop_words::lookup(language).unwrap_or_default().iter().map(|word| word.trim());
            let kept =
                listed.filter(|word| !word.contains('\'') && !removed.split(' ').any(|other| other == *word));
            kept.chain(added.split_whitespace()).collect()
        })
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
            let dictionary = self.dictionary(kind);
            position = (position + u16::from(dictionary.is_some())).min(POSITION_MAX);
            let lexeme = dictionary.and_then(|dictionary| dictionary.lexeme(token));
            let lexeme = lexeme.filter(|lexeme| (1..=LEXEME_BYTES_MAX).contains(&lexeme.len()));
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
