//! ltxtquery: a [`Condition`] on the labels of a path, wherever they are.

use super::scanner::{Scanner, is_label_char};
use super::word::{self, MODIFIERS};
use super::{BINARY_VERSION, Path, Word, received};
use crate::builtin::{Builtin, Definition, facts, is_space};
use crate::error::{Error, Result, invalid, sqlstate};
use crate::extensions::condition::{self, Condition, write};

/// PostgreSQL's limits for one word, and for all words before the last.
const WORD_BYTES_MAX: usize = 255;
const WORDS_BYTES_MAX: usize = 65_535;

const FUNCTIONS: [&str; 4] = ["ltxtq_in", "ltxtq_out", "ltxtq_recv", "ltxtq_send"];

pub(crate) static LTXTQUERY: Definition = Definition {
    binary_text_at: Some(1),
    ..Definition::new(
        facts(Builtin::Ltxtquery, "ltxtquery", 15_498, 15_499, 'U', FUNCTIONS),
        |text, _| parse(text),
        |bytes, _, out| write(bytes, out),
        |bytes| parse(received("ltxtquery", bytes)?),
        |bytes, out| {
            out.push(BINARY_VERSION);
            write(bytes, out)
        },
    )
};

/// Whether a value of ltxtquery holds for a path.
pub fn matches(search: Condition<'_>, path: Path<'_>) -> Result<bool> {
    search.holds(|shown| {
        let word = Word::read(shown);
        Ok(path.labels().any(|label| word.matches(label)))
    })
}

fn parse(text: &str) -> Result<Vec<u8>> {
    let mut words_bytes = 0;
    condition::parse("ltxtquery", text, is_space, |rest, out| {
        if words_bytes > WORDS_BYTES_MAX {
            return Err(invalid("value is too big"));
        }
        let (length, modifiers) = parse_word(&mut Scanner::new("ltxtquery", rest), out)?;
        words_bytes += length + 1;
        Ok(length + modifiers)
    })
}

/// Returns the lengths of the word and of its modifiers.
fn parse_word(scanner: &mut Scanner<'_>, out: &mut String) -> Result<(usize, usize)> {
    let text = scanner.run(is_label_char);
    if text.is_empty() {
        return Err(syntax_error("operand syntax error"));
    }
    let modifiers = scanner.run(|c| MODIFIERS.contains(&c));
    word::write(text, modifiers, out);
    match text.len() {
        _ if scanner.peek().is_some_and(is_label_char) => Err(syntax_error("modifiers syntax error")),
        length if length > WORDS_BYTES_MAX => Err(invalid("word is too long")),
        length if length > WORD_BYTES_MAX => Err(invalid("operand is too long")),
        length => Ok((length, modifiers.len())),
    }
}

fn syntax_error(message: &str) -> Error {
    Error::new(sqlstate::SYNTAX_ERROR, message)
}
