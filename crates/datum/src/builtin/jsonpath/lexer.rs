//! Divides the text of a path into tokens.

use smol_str::SmolStr;

use crate::error::{Error, Result, sqlstate};
use crate::numeric::{Numeric, notation};

#[derive(Clone)]
pub(super) enum Token {
    Symbol(&'static str),
    /// A key word, or a key without quotes.
    Word(SmolStr),
    String(SmolStr),
    Variable(SmolStr),
    Number(Numeric),
    End,
}

/// Longer symbols come before their prefixes.
const SYMBOLS: &[&str] = &[
    "&&", "||", "**", "==", "!=", "<>", "<=", ">=", "?", "%", "$", ".", "[", "]", "{", "}", "(", ")", "|",
    "&", "!", "=", "<", ">", "@", "#", ",", "*", ":", "-", "+", "/",
];

fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\n' | '\r' | '\x0c')
}

fn is_word(c: char) -> bool {
    !is_blank(c) && !"?%$.[]{}()|&!=<>@#,*:-+/\\\"".contains(c)
}

/// 42601 at a token. An empty text is the end of the input.
pub(super) fn syntax_error(message: &str, near: &str) -> Error {
    let place = if near.is_empty() { "end".to_owned() } else { format!("or near \"{near}\"") };
    Error::new(sqlstate::SYNTAX_ERROR, format!("{message} at {place} of jsonpath input"))
}

/// Takes the next token from the front. Returns it with its text.
pub(super) fn next<'t>(rest: &mut &'t str) -> Result<(Token, &'t str)> {
    *rest = rest.trim_start_matches(is_blank);
    while let Some(comment) = rest.strip_prefix("/*") {
        let (_, after) =
            comment.split_once("*/").ok_or_else(|| syntax_error("unexpected end of comment", ""))?;
        *rest = after.trim_start_matches(is_blank);
    }
    let start = *rest;
    let token = match start.as_bytes() {
        [] => Token::End,
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => number(rest)?,
        [b'"', ..] => Token::String(quoted(rest, 1)?),
        [b'$', b'"', ..] => Token::Variable(quoted(rest, 2)?),
        [b'$', ..] if start[1..].starts_with(is_word) => {
            *rest = start[1..].trim_start_matches(is_word);
            Token::Variable(start[1..start.len() - rest.len()].into())
        }
        _ => match SYMBOLS.iter().find(|symbol| start.starts_with(**symbol)) {
            Some(symbol) => {
                *rest = &start[symbol.len()..];
                Token::Symbol(if *symbol == "<>" { "!=" } else { symbol })
            }
            None => Token::Word(characters(rest, is_word)?),
        },
    };
    Ok((token, &start[..start.len() - rest.len()]))
}

fn number(rest: &mut &str) -> Result<Token> {
    fn digits(text: &str) -> &str {
        &text[notation::digits_len(text.as_bytes(), 10)..]
    }
    let start = *rest;
    let junk = |message: &str, after: &str| syntax_error(message, &start[..start.len() - after.len()]);
    let mut after = start.strip_prefix('0').unwrap_or_else(|| digits(start));
    after = after.strip_prefix('.').map_or(after, digits);
    if let Some(radix) = notation::radix(start.as_bytes())
        && start[2..].starts_with(|c: char| c.is_digit(radix))
    {
        after = &start[2 + notation::digits_len(&start.as_bytes()[2..], radix)..];
    } else if let Some(exponent) = after.strip_prefix(['e', 'E']) {
        let unsigned = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
        if digits(unsigned).len() < unsigned.len() {
            after = digits(unsigned);
        } else if unsigned.len() < exponent.len() {
            return Err(junk("invalid numeric literal", unsigned));
        }
    }
    if let Some(after) = after.strip_prefix(is_word) {
        return Err(junk("trailing junk after numeric literal", after));
    }
    *rest = after;
    Ok(Token::Number(Numeric::parse(&start[..start.len() - after.len()])?))
}

fn quoted(rest: &mut &str, opening: usize) -> Result<SmolStr> {
    *rest = &rest[opening..];
    let text = characters(rest, |c| c != '"')?;
    *rest = rest.strip_prefix('"').ok_or_else(|| syntax_error("unexpected end of quoted string", ""))?;
    Ok(text)
}

/// Takes characters and escapes, up to the first character that does not belong to the token.
fn characters(rest: &mut &str, belongs: fn(char) -> bool) -> Result<SmolStr> {
    let mut text = String::new();
    while let Some(c) = rest.chars().next().filter(|c| *c == '\\' || belongs(*c)) {
        *rest = &rest[c.len_utf8()..];
        text.push(if c == '\\' { escape(rest)? } else { c });
    }
    Ok(text.into())
}

/// The character of an escape, after its backslash.
fn escape(rest: &mut &str) -> Result<char> {
    let start = *rest;
    let c = start.chars().next().ok_or_else(|| syntax_error("unexpected end after backslash", "\\"))?;
    *rest = &start[c.len_utf8()..];
    let mut code = match c {
        'b' => 8,
        't' => 9,
        'n' => 10,
        'v' => 11,
        'f' => 12,
        'r' => 13,
        'x' => hex(rest, 2).ok_or_else(|| syntax_error("invalid hex character sequence", "\\x"))?,
        'u' => unicode(rest)?,
        other => other.into(),
    };
    let invalid = |detail: &str| {
        Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, "invalid input syntax for type jsonpath")
            .detail(detail)
    };
    let unpaired = || invalid("Unicode low surrogate must follow a high surrogate.");
    if (0xd800..0xdc00).contains(&code) {
        *rest = rest.strip_prefix("\\u").ok_or_else(unpaired)?;
        code = match unicode(rest)? {
            low @ 0xdc00..0xe000 => 0x10000 + ((code & 0x3ff) << 10) + (low & 0x3ff),
            0xd800..0xdc00 => {
                return Err(invalid("Unicode high surrogate must not follow a high surrogate."));
            }
            _ => return Err(unpaired()),
        };
    }
    if code == 0 {
        return Err(Error::new(sqlstate::UNTRANSLATABLE_CHARACTER, "unsupported Unicode escape sequence")
            .detail("\\u0000 cannot be converted to text."));
    }
    char::from_u32(code).ok_or_else(unpaired)
}

/// `XXXX` or `{X…}`.
fn unicode(rest: &mut &str) -> Result<u32> {
    let length = rest.bytes().take(4).take_while(u8::is_ascii_hexdigit).count();
    let error = syntax_error("invalid unicode sequence", &format!("\\u{}", &rest[..length]));
    match rest.strip_prefix('{').and_then(|inside| inside.split_once('}')) {
        Some((mut digits, after)) if digits.len() <= 6 => {
            *rest = after;
            let length = digits.len();
            hex(&mut digits, length)
        }
        _ => hex(rest, 4),
    }
    .ok_or(error)
}

fn hex(rest: &mut &str, length: usize) -> Option<u32> {
    let (digits, after) = rest.split_at_checked(length)?;
    *rest = after;
    u32::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'))
}
