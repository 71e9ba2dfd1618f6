//! Compares text, and changes its case, by the rules of a language.
//!
//! ```text
//!   Definition ── Rules::of ──► Rules ── sort_key ──► bytes whose order is that of the texts
//! ```
//! The rules come from ICU4X, and their data are part of the program. So all nodes of one release agree, on any
//! operating system. The names of the C library's locales select the same rules.

mod case;
mod locale;
mod predefined;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use icu_collator::CollatorBorrowed;

pub use case::{Case, CaseRules};
pub use locale::LocaleError;
pub use predefined::{icu_locales, libc_locales};

/// Names the sort keys of this program. Indexes store it. It must change whenever a sort key may, which is with each
/// new version of the collator, the normaliser or their data.
pub const VERSION: &str = "2.4.1";

/// LC_COLLATE of the collations of the provider `builtin`. Their LC_CTYPE is the locale.
const BUILTIN: &str = "C.builtin";

/// What CREATE COLLATION or CREATE DATABASE says about a collation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Definition {
    /// The locale, if the provider is ICU. It takes the place of the next two.
    pub icu_locale: Option<String>,
    /// LC_COLLATE
    pub collate: String,
    /// LC_CTYPE
    pub ctype: String,
    /// Only texts with the same bytes are equal.
    pub is_deterministic: bool,
}

impl Definition {
    /// A locale of the C library.
    pub fn libc(locale: &str) -> Definition {
        Definition { icu_locale: None, collate: locale.into(), ctype: locale.into(), is_deterministic: true }
    }

    /// A locale of ICU.
    pub fn icu(locale: &str) -> Definition {
        Definition { icu_locale: Some(locale.into()), ..Definition::libc("") }
    }

    /// A locale of the provider `builtin`, if it has that one. All of them sort by code point.
    pub fn builtin(locale: &str) -> Option<Definition> {
        let locale = if locale == "C.UTF8" { "C.UTF-8" } else { locale };
        matches!(locale, "C" | "C.UTF-8" | "PG_UNICODE_FAST")
            .then(|| Definition { collate: BUILTIN.into(), ..Definition::libc(locale) })
    }

    /// The inverse of [`Definition::builtin`].
    pub fn builtin_locale(&self) -> Option<&str> {
        (self.collate == BUILTIN).then_some(self.ctype.as_str())
    }

    /// LC_COLLATE and LC_CTYPE. For the provider `builtin`, the nearest locales of the C library.
    pub fn libc_locales(&self) -> (&str, &str) {
        match self.builtin_locale() {
            Some("C") => ("C", "C"),
            Some(_) => ("C", "C.UTF-8"),
            None => (self.collate.as_str(), self.ctype.as_str()),
        }
    }

    /// The locale that gives the order.
    pub fn locale(&self) -> &str {
        self.icu_locale.as_deref().unwrap_or(&self.collate)
    }

    /// Whether its order is that of the bytes.
    pub fn is_bytewise(&self) -> bool {
        self.icu_locale.is_none() && locale::is_c(&self.collate)
    }

    /// The version of its sort keys. The order of bytes has none.
    pub fn version(&self) -> Option<&'static str> {
        (!self.is_bytewise()).then_some(VERSION)
    }

    /// The definition as one text. Descriptors and messages have it: `provider · kind · | collate | ctype | locale`.
    pub fn tag(&self) -> String {
        let provider = if self.icu_locale.is_some() { 'i' } else { 'c' };
        let kind = if self.is_deterministic { 'd' } else { 'n' };
        let icu_locale = self.icu_locale.as_deref().unwrap_or_default();
        format!("{provider}{kind}|{}|{}|{icu_locale}", self.collate, self.ctype)
    }

    /// The inverse of [`Definition::tag`].
    pub fn from_tag(tag: &str) -> Option<Definition> {
        let [kind @ ("cd" | "id" | "in"), collate, ctype, locale] =
            tag.splitn(4, '|').collect::<Vec<_>>()[..]
        else {
            return None;
        };
        Some(Definition {
            icu_locale: kind.starts_with('i').then(|| locale.to_owned()),
            collate: collate.to_owned(),
            ctype: ctype.to_owned(),
            is_deterministic: kind.ends_with('d'),
        })
    }
}

/// The order and the case mapping of a [`Definition`]. Rules live as long as the process, once for each definition.
pub struct Rules {
    definition: Definition,
    tag: String,
    collator: Option<CollatorBorrowed<'static>>,
    case: CaseRules,
}

static KNOWN: Mutex<BTreeMap<String, &'static Rules>> = Mutex::new(BTreeMap::new());

/// So many rules are found without the lock of [`KNOWN`]. A query looks them up for each row.
const RECENT_MAX: usize = 8;

thread_local! {
    static RECENT: RefCell<Vec<&'static Rules>> = const { RefCell::new(Vec::new()) };
}

impl Rules {
    /// The rules of a definition.
    pub fn of(definition: &Definition) -> Result<&'static Rules, LocaleError> {
        let tag = definition.tag();
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(found) = known.get(&tag) {
            return Ok(found);
        }
        let (collator, case) = locale::load(definition)?;
        let made =
            Box::leak(Box::new(Rules { definition: definition.clone(), tag: tag.clone(), collator, case }));
        Ok(known.entry(tag).or_insert(made))
    }

    /// The rules with this [`Rules::tag`].
    pub fn from_tag(tag: &str) -> Option<&'static Rules> {
        RECENT.with_borrow_mut(|recent| {
            if let Some(found) = recent.iter().find(|rules| rules.tag == tag) {
                return Some(*found);
            }
            let found = Rules::of(&Definition::from_tag(tag)?).ok()?;
            recent.truncate(RECENT_MAX - 1);
            recent.insert(0, found);
            Some(found)
        })
    }

    /// What they were made from.
    pub fn definition(&self) -> &Definition {
        &self.definition
    }

    /// See [`Definition::tag`].
    pub fn tag(&self) -> &str {
        &self.tag
    }

    /// Whether their order is that of the bytes.
    pub fn is_bytewise(&self) -> bool {
        self.collator.is_none()
    }

    /// How they change the case of letters.
    pub fn case(&self) -> &CaseRules {
        &self.case
    }

    /// Appends bytes that compare as the text does. If the collation is deterministic, the first zero among them is
    /// followed by the text itself, which breaks ties.
    pub fn sort_key(&self, text: &str, out: &mut Vec<u8>) {
        if let Some(collator) = &self.collator {
            let Ok(()) = collator.write_sort_key_to(text, out);
        }
        if self.definition.is_deterministic {
            out.push(0);
            out.extend_from_slice(text.as_bytes());
        }
    }
}

impl std::fmt::Debug for Rules {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.tag)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn key(rules: &Rules, text: &str) -> Vec<u8> {
        let mut key = Vec::new();
        rules.sort_key(text, &mut key);
        key
    }

    #[test]
    fn the_version_names_the_libraries_that_make_the_sort_keys() {
        let lock = include_str!("../../../Cargo.lock");
        let libraries = [
            ("icu_collator", VERSION),
            ("icu_collator_data", "2.4.0"),
            ("icu_normalizer", "2.4.0"),
            ("icu_normalizer_data", "2.4.0"),
        ];
        for (name, version) in libraries {
            let entry = format!("name = \"{name}\"\nversion = \"{version}\"");
            assert!(lock.contains(&entry), "{name} has changed: see the decision on collations");
        }
    }

    #[test]
    fn each_predefined_locale_has_rules() {
        let icu = icu_locales().map(Definition::icu);
        for definition in icu.chain(libc_locales().map(Definition::libc)) {
            let rules = Rules::of(&definition).unwrap();
            assert_eq!(Rules::from_tag(rules.tag()).unwrap().definition(), &definition);
        }
    }

    #[test]
    fn locales_of_the_c_library_have_the_order_of_their_language() {
        for (locale, is_last) in
            [("en_US", false), ("de_DE.UTF-8", false), ("sv_SE.utf8", true), ("C.utf8", true)]
        {
            let rules = Rules::of(&Definition::libc(locale)).unwrap();
            assert_eq!(key(rules, "öl") > key(rules, "zon"), is_last, "{locale}");
        }
        assert!(Rules::of(&Definition::libc("xx_YY")).is_err());
    }

    proptest! {
        #[test]
        fn sort_keys_agree_with_the_collator(
            a in "[aAäÄåoößsS019 _\\-\u{301}\u{1}中😀]{0,6}",
            b in "[aAäÄåoößsS019 _\\-\u{301}\u{1}中😀]{0,6}",
            locale in "und|sv|fr-CA|zh|und-u-ks-level[12]|und-u-ka-shifted-ks-level4|en-u-kn|und-u-ks-identic",
        ) {
            let rules = Rules::of(&Definition::icu(&locale)).unwrap();
            let order = rules.collator.as_ref().unwrap().compare(&a, &b).then(a.cmp(&b));
            prop_assert_eq!(key(rules, &a).cmp(&key(rules, &b)), order);
            prop_assert_eq!(key(rules, &a).iter().filter(|byte| **byte == 0).count(), 1);
        }
    }
}
