//! [`Word`]: what lquery and ltxtquery compare a label with.

use crate::text::lower;

/// The modifiers that can follow a word, in the order in which they are shown.
pub(super) const MODIFIERS: [char; 3] = ['%', '@', '*'];

/// A word with its modifiers.
#[derive(Clone, Copy, Debug)]
pub struct Word<'a> {
    /// Without the modifiers.
    pub text: &'a str,
    /// `%`: each part between underscores matches some part of the label.
    pub by_parts: bool,
    /// `@`
    pub ignores_case: bool,
    /// `*`
    pub is_prefix: bool,
}

impl<'a> Word<'a> {
    /// Reads a word such as `astro@*`.
    pub fn read(written: &'a str) -> Word<'a> {
        let text = written.trim_end_matches(MODIFIERS);
        let [by_parts, ignores_case, is_prefix] = MODIFIERS.map(|it| written[text.len()..].contains(it));
        Word { text, by_parts, ignores_case, is_prefix }
    }

    /// Whether it matches a label.
    pub fn matches(self, label: &str) -> bool {
        let fits =
            |word: &str, label: &str| if self.is_prefix { label.starts_with(word) } else { label == word };
        let compare = |word: &str, label: &str| {
            if !self.by_parts {
                return fits(word, label);
            }
            word.split('_').all(|part| part.is_empty() || label.split('_').any(|own| fits(part, own)))
        };
        if self.ignores_case { compare(&lower(self.text), &lower(label)) } else { compare(self.text, label) }
    }
}

/// Appends a word, and each of the written modifiers once.
pub(super) fn write(text: &str, modifiers: &str, out: &mut String) {
    out.push_str(text);
    out.extend(MODIFIERS.into_iter().filter(|it| modifiers.contains(*it)));
}
