//! Upper and lower case by locale.

use icu_casemap::CaseMapper;
use icu_locale_core::LanguageIdentifier;

/// A way to write letters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    /// `lower`
    Lower,
    /// `upper`
    Upper,
    /// `initcap`
    Title,
    /// `casefold`
    Fold,
}

/// Which letters have another case, and what it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CaseRules(pub(crate) Mapping);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Mapping {
    /// Only A to Z.
    Ascii,
    /// Each character of Unicode by itself.
    Simple,
    /// With regard to the language and to the neighbours. The length may change: `ß` becomes `SS`.
    Full(LanguageIdentifier),
}

impl CaseRules {
    /// Whether only A to Z have another case.
    pub fn is_ascii(&self) -> bool {
        self.0 == Mapping::Ascii
    }

    /// Whether each character of Unicode is mapped by itself.
    pub fn is_simple(&self) -> bool {
        self.0 == Mapping::Simple
    }

    /// Whether the language has its own lower case of some letters, such as `ı` for `I`.
    pub fn has_own_lower_case(&self) -> bool {
        matches!(&self.0, Mapping::Full(id) if has_own_letters(id) || id.language.as_str() == "lt")
    }

    /// The text in a case. `None` if the mapping [is simple](CaseRules::is_simple), which the caller has itself.
    pub fn apply(&self, case: Case, text: &str) -> Option<String> {
        let mapper = CaseMapper::new();
        Some(match (&self.0, case) {
            (Mapping::Simple, _) => return None,
            (Mapping::Ascii, Case::Lower | Case::Fold) => text.to_ascii_lowercase(),
            (Mapping::Ascii, Case::Upper) => text.to_ascii_uppercase(),
            (Mapping::Ascii, Case::Title) => {
                let capitalized = |word: &str| {
                    let mut word = word.to_ascii_lowercase();
                    word.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
                    word
                };
                text.split_inclusive(|c: char| !c.is_ascii_alphanumeric()).map(capitalized).collect()
            }
            (Mapping::Full(id), Case::Fold) if has_own_letters(id) => {
                mapper.fold_turkic_string(text).into_owned()
            }
            (Mapping::Full(_), Case::Fold) => mapper.fold_string(text).into_owned(),
            (Mapping::Full(id), Case::Lower) => mapper.lowercase_to_string(text, id).into_owned(),
            (Mapping::Full(id), Case::Upper) => mapper.uppercase_to_string(text, id).into_owned(),
            (Mapping::Full(id), Case::Title) => text
                .split_inclusive(|c: char| {
                    !unicode::is_alphanumeric(c) && !matches!(c, '\'' | '’' | '_' | '\u{300}'..='\u{36f}')
                })
                .map(|word| {
                    mapper.titlecase_segment_with_only_case_data_to_string(word, id, Default::default())
                })
                .collect(),
        })
    }
}

/// Turkish and Azerbaijani pair `i` with `İ`, and `ı` with `I`.
pub(crate) fn has_own_letters(id: &LanguageIdentifier) -> bool {
    matches!(id.language.as_str(), "tr" | "az")
}
