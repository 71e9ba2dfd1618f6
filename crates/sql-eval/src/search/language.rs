//! [`Language`]: a stemmer and a list of stop words. Each has a built-in configuration and dictionary.
//!
//! The stemmers are Snowball's, from the crate `rust-stemmers`. The stop words are NLTK's lists, from the crate
//! `stop-words`, with the changes that make them equal to PostgreSQL's. Indexes store lexemes, so both crates are
//! pinned: another version could give another lexeme for a stored row.

use std::sync::OnceLock;

use base::map::HashSet;
use datum::search::names::{CONFIG_OIDS, SIMPLE_OID, dictionary_name, dictionary_oid};
use rust_stemmers::{Algorithm, Stemmer};

/// A language, or `simple`, which has neither a stemmer nor stop words.
pub struct Language {
    /// The name of the configuration.
    pub name: &'static str,
    /// The OID of the configuration. Stored values of the type regconfig contain it.
    pub oid: u32,
    /// The OID of its dictionary.
    pub dictionary_oid: u32,
    algorithm: Option<Algorithm>,
    /// The language code of its list of stop words, words to add to the list, and words to remove from it.
    list: [&'static str; 3],
    stop_words: OnceLock<HashSet<&'static str>>,
}

/// A language with a stemmer. A name that [`CONFIG_OIDS`] lacks is an error at compile time.
const fn snowball(name: &'static str, algorithm: Algorithm, list: [&'static str; 3]) -> Language {
    let mut at = 0;
    while !CONFIG_OIDS[at].0.eq_ignore_ascii_case(name) {
        at += 1;
    }
    let oid = CONFIG_OIDS[at].1;
    Language {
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

/// All languages. `simple` is the first.
#[rustfmt::skip]
pub static LANGUAGES: [Language; CONFIG_OIDS.len()] = [
    Language { name: "simple", oid: SIMPLE_OID, dictionary_oid: dictionary_oid(SIMPLE_OID), algorithm: None, list: [""; 3], stop_words: OnceLock::new() },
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

impl Language {
    /// The language with this name.
    pub fn named(name: &str) -> Option<&'static Language> {
        LANGUAGES.iter().find(|language| language.name.eq_ignore_ascii_case(name))
    }

    /// The language whose configuration has this OID.
    pub fn with_oid(oid: u32) -> Option<&'static Language> {
        LANGUAGES.iter().find(|language| language.oid == oid)
    }

    /// The name of its dictionary.
    pub fn dictionary_name(&self) -> String {
        dictionary_name(self.name)
    }

    /// Whether its dictionary has stop words.
    pub fn has_stop_words(&self) -> bool {
        !self.list[0].is_empty()
    }

    /// The stem of a word in lower case.
    pub(super) fn stem(&self, word: String) -> String {
        let Some(algorithm) = self.algorithm.filter(|_| word.len() <= STEMMED_BYTES_MAX) else {
            return word;
        };
        // PostgreSQL has a later version of the Russian stemmer, which begins with this step.
        let word = if algorithm == Algorithm::Russian { word.replace('ё', "е") } else { word };
        let stem = Stemmer::create(algorithm).stem(&word).into_owned();
        if stem.is_empty() { word } else { stem }
    }

    pub(super) fn stop_words(&self) -> &HashSet<&'static str> {
        self.stop_words.get_or_init(|| {
            let [language, added, removed] = self.list;
            let listed = stop_words::lookup(language).unwrap_or_default().iter().map(|word| word.trim());
            let kept =
                listed.filter(|word| !word.contains('\'') && !removed.split(' ').any(|other| other == *word));
            kept.chain(added.split_whitespace()).collect()
        })
    }
}
