//! [`redact`]: the text of a statement for a log.

use super::lexer::{Tok, tokens};

/// A statement with one of these words, also as a part of a name, may contain a secret.
const SENSITIVE: [&str; 7] = ["passw", "pwd", "secret", "token", "crypt", "credential", "_key"];

/// A statement that may contain a secret loses its constants and comments. Others stay as they are.
pub fn redact(text: &str) -> String {
    let lower = text.to_lowercase();
    if !SENSITIVE.iter().any(|word| lower.contains(word)) {
        return text.to_owned();
    }
    let (mut out, mut end) = (String::new(), 0);
    for token in tokens(text).unwrap_or_default().iter().filter(|token| token.tok != Tok::End) {
        if token.pos > end && !out.is_empty() {
            out.push(' ');
        }
        end = token.end;
        out.push_str(match token.tok {
            Tok::String | Tok::Escape | Tok::UnicodeString | Tok::Dollar | Tok::Bits | Tok::Hex => {
                "'<redacted>'"
            }
            Tok::Integer | Tok::Decimal => "<redacted>",
            _ => text.get(token.pos as usize..token.end as usize).unwrap_or_default(),
        });
    }
    out
}

#[cfg(test)]
mod tests {
    use super::redact;

    #[test]
    fn no_form_of_a_constant_keeps_a_secret() {
        for constant in ["'s3'", "E's\\063'", "$x$s3$x$", "U&'s3'", "'s'\n'3'", "/* s3 */ 's3' -- s3"] {
            let text = format!("ALTER ROLE a PassWord {constant}");
            assert_eq!(redact(&text), "ALTER ROLE a PassWord '<redacted>'", "{text}");
        }
        assert_eq!(
            redact("UPDATE u SET api_key='k', pin = 1234"),
            "UPDATE u SET api_key='<redacted>', pin = <redacted>"
        );
        assert_eq!(redact("SELECT  'a' -- b"), "SELECT  'a' -- b");
    }
}
