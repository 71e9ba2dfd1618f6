//! [`redact`]: the text of a statement for a log.

use std::borrow::Cow;

use super::keywords::K;
use super::lexer::{Tok, Token, tokens};
use super::secrets::without_secrets;

/// A statement with one of these words, also as a part of a name, may contain a secret.
const SENSITIVE: [&str; 7] = ["passw", "pwd", "secret", "token", "crypt", "credential", "_key"];

/// A statement that may contain a secret loses its constants and comments; one about backups loses only its secrets.
/// Others stay as they are.
pub fn redact(text: &str) -> String {
    match without_secrets(text) {
        Cow::Owned(hidden) => hidden,
        Cow::Borrowed(_) => by_words(text),
    }
}

/// Whether a text may contain a secret.
pub fn is_sensitive(text: &str) -> bool {
    has_sensitive_word(text) || matches!(without_secrets(text), Cow::Owned(_))
}

/// [`redact`] by the words of a text alone.
pub(super) fn by_words(text: &str) -> String {
    if has_sensitive_word(text) { without_constants(text) } else { text.to_owned() }
}

fn has_sensitive_word(text: &str) -> bool {
    let lower = unicode::to_lowercase(text);
    SENSITIVE.iter().any(|word| lower.contains(word))
}

/// The comments of a text, with the white space around them. Adjacent ones are returned as one.
pub fn comments(text: &str) -> Vec<&str> {
    let (mut found, mut end) = (Vec::new(), 0);
    for token in tokens(text).unwrap_or_default() {
        let start = if token.tok == Tok::End { text.len() } else { token.pos as usize };
        found.extend(text.get(end..start).filter(|between| !between.trim().is_empty()));
        end = token.end as usize;
    }
    found
}

/// A text without its constants and comments.
pub fn without_constants(text: &str) -> String {
    let (mut out, mut end, mut setting) = (String::new(), 0, Setting::default());
    for token in tokens(text).unwrap_or_default().iter().filter(|token| token.tok != Tok::End) {
        if token.pos > end && !out.is_empty() {
            out.push(' ');
        }
        end = token.end;
        let is_value = setting.is_value(token);
        out.push_str(match token.tok {
            Tok::String | Tok::Escape | Tok::UnicodeString | Tok::Dollar | Tok::Bits | Tok::Hex => {
                "'<redacted>'"
            }
            Tok::Integer | Tok::Decimal => "<redacted>",
            _ if is_value => "<redacted>",
            _ => text.get(token.pos as usize..token.end as usize).unwrap_or_default(),
        });
    }
    out
}

/// Follows the tokens of SET and of `ALTER ROLE … SET` and the like, whose values may be written as names.
#[derive(Clone, Copy, Default)]
pub(super) enum Setting {
    #[default]
    Start,
    Alter,
    BeforeSet,
    Name,
    Values,
    Other,
}

impl Setting {
    /// Takes the next token. Returns whether it is a name that stands for the value of a setting.
    pub(super) fn is_value(&mut self, token: &Token) -> bool {
        use Setting::{Alter, BeforeSet, Name, Other, Start, Values};
        *self = match (*self, token.tok, token.kw) {
            (_, Tok::Punct(b';'), _) => Start,
            (Start | BeforeSet, Tok::Word, K::SET) => Name,
            (Start, Tok::Word, K::ALTER) => Alter,
            (Alter, Tok::Word, K::ROLE | K::USER | K::DATABASE | K::SYSTEM) => BeforeSet,
            (Start | Alter, ..) => Other,
            (Name, Tok::Op, _) | (Name, Tok::Word, K::TO) => Values,
            (Values, Tok::Word | Tok::Quoted | Tok::UnicodeQuoted, _) => return token.kw != K::DEFAULT,
            (same, ..) => same,
        };
        false
    }
}
