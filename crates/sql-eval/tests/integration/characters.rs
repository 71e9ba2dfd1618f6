//! Indexes store what these functions give, so no compiler and no crate may change their result for any character.
//!
//! The digests are those of release 0.5.0. If one differs, keep the old result: pin the crate, or use `base::unicode`.
//! A new result needs a migration that rebuilds the indexes.

use std::fmt::Write as _;

use datum::collation::{Case, Definition, Rules};
use datum::semantics::Semantics;
use datum::{Datum, FormatSettings, Type, text};
use md5::{Digest as _, Md5};
use sql_eval::expr::{EvalContext, TestSession};
use sql_eval::function::{function, return_type};

/// A digest of the results for all characters but NUL. Each text has 256 of them, with this separator after each.
fn digest(separator: &str, result: impl Fn(&str) -> String) -> String {
    let all: Vec<char> = ('\u{1}'..=char::MAX).collect();
    let mut digest = Md5::new();
    for chunk in all.chunks(256) {
        let mut text = String::new();
        for c in chunk {
            text.push(*c);
            text.push_str(separator);
        }
        digest.update(result(&text));
    }
    digest.finalize()[..6].iter().fold(String::new(), |mut hex, byte| {
        let _ = write!(hex, "{byte:02x}");
        hex
    })
}

/// The result of a function as text.
fn call(name: &str, args: &[(Type, &str)]) -> String {
    let session = TestSession::default();
    let types: Vec<Type> = args.iter().map(|arg| arg.0).collect();
    let values: Vec<Datum> = args.iter().map(|(ty, text)| value(*ty, text).unwrap()).collect();
    let function = function(name, &types).unwrap();
    let result = function.call(&values, &types, &EvalContext::of(&session)).unwrap();
    text::to_string(&result, return_type(function.ret, function.args, &types).unwrap(), &session.settings)
}

fn value(ty: Type, text: &str) -> datum::Result<Datum> {
    text::from_text(text, ty.into(), &FormatSettings::default())
}

/// The digest of a function whose first argument is the text.
fn of_function(name: &str, separator: &str, others: &[&str]) -> String {
    digest(separator, |text| {
        call(name, &[text].iter().chain(others).map(|arg| (Type::Text, *arg)).collect::<Vec<_>>())
    })
}

/// The digest of the characters that match a pattern.
fn of_pattern(pattern: &str, flags: &str) -> String {
    of_function("regexp_replace", "", &[&format!("{pattern}+"), "", flags])
}

#[test]
fn letter_case_keeps_its_results() {
    let citext = digest("", |text| datum::extensions::citext::pack(text).escape_ascii().to_string());
    assert_eq!(
        [
            of_function("lower", "", &[]),
            of_function("upper", "", &[]),
            of_function("initcap", "a ", &[]),
            citext
        ],
        ["7baeb4e7c119", "e395a4df52ef", "fedb12819ce9", "b5efc4fd823d"]
    );
}

#[test]
fn collations_keep_their_results() {
    let rules = Rules::of(&Definition::icu("und")).unwrap();
    let mapped = [(Case::Lower, ""), (Case::Upper, ""), (Case::Fold, ""), (Case::Title, "a ")]
        .map(|(case, separator)| digest(separator, |text| rules.case().apply(case, text).unwrap()));
    assert_eq!(mapped, ["be8b423de8ef", "cd3fd1b85451", "51b4978a8ec4", "69f91229201b"]);
    let keys = digest("", |text| {
        let mut key = Vec::new();
        rules.sort_key(text, &mut key);
        key.escape_ascii().to_string()
    });
    assert_eq!(keys, "2a85556cb17a");
}

#[test]
fn normal_forms_keep_their_results() {
    let forms = ["NFC", "NFKD"].map(|form| of_function("normalize", "", &[form]));
    assert_eq!(forms, ["eaab7ea9b289", "278a2e9e769e"]);
    assert_eq!(of_function("unaccent", "", &[]), "c16876c2c0a5");
}

#[test]
fn words_keep_their_trigrams_and_lexemes() {
    let config = Type::from_name("regconfig").unwrap();
    let lexemes = digest(" ", |text| call("to_tsvector", &[(config, "simple"), (Type::Text, text)]));
    assert_eq!([of_function("show_trgm", " ", &[]), lexemes], ["95130419cb1d", "02b26289f3ed"]);
}

#[test]
fn labels_of_paths_keep_their_characters() {
    let is_label = |c: &char| datum::extensions::ltree::parse(c.encode_utf8(&mut [0; 4])).is_ok();
    assert_eq!(digest("", |text| text.chars().filter(is_label).collect()), "e1ac523f8a2f");
}

#[test]
fn classes_of_regular_expressions_keep_their_characters() {
    let classes = ["alpha", "alnum", "lower", "upper", "space", "punct", "print"];
    let digests = classes.map(|class| of_pattern(&format!("[^[:{class}:]]"), "g"));
    assert_eq!(
        digests,
        [
            "1b239763c44c",
            "ae8a89095fa7",
            "bb111c782d56",
            "5f177c4af8d8",
            "d1f59e430bd4",
            "392a11be704d",
            "e39c224e0a64"
        ]
    );
    assert_eq!(of_pattern("[^\u{100}-\u{2ff}]", "gi"), "b9ad1dfb14b8");
}

/// These have the tables of the crate `regex`.
#[test]
fn classes_of_legacy_expressions_keep_their_characters() {
    let patterns = [(r"\W", "g"), (r"\D", "g"), (r"\S", "g"), ("[^\u{100}-\u{2ff}]", "gi")];
    let digests = patterns.map(|(pattern, flags)| Semantics::Legacy.scope(|| of_pattern(pattern, flags)));
    assert_eq!(digests, ["c9081cbfd592", "d4be39f0ecb9", "bb7547975db3", "bd2976972533"]);
}

/// Version 1.2.0 of the stemmers panicked for these words.
#[test]
fn greek_words_with_overlapping_endings_have_a_stem() {
    let config = Type::from_name("regconfig").unwrap();
    let lexemes = call("to_tsvector", &[(config, "greek"), (Type::Text, "αντίθετε ισαισα")]);
    assert_eq!(lexemes, "'αντιθετ':1 'ισα':2");
}
