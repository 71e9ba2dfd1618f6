//! A statement without its constants, for pg_stat_statements: as a number, and as text.
//!
//! Both come from the tokens. So spaces, comments and the case of words do not matter, and every kind of statement
//! loses its constants, also `ALTER ROLE … PASSWORD`.

use super::keywords::K;
use super::lexer::{Tok, Token};
use super::redact::Setting;

/// A part of a statement.
enum Part {
    Kept(Token),
    /// A constant with its sign, from this byte to that one.
    Constant(u32, u32),
}

/// Calls `visit` for the parts of a statement, in order.
fn parts(source: &str, tokens: &[Token], mut visit: impl FnMut(Part)) {
    let tok = |at: usize| tokens.get(at).map_or(Tok::End, |token| token.tok);
    let kw = |at: usize| tokens.get(at).map_or(K::IDENT, |token| token.kw);
    // The depth of parentheses, and the depth at which a list of ORDER BY or GROUP BY is open.
    let (mut depth, mut by_list) = (0u32, None);
    let (mut sign, mut setting) = (None, Setting::default());
    for (at, token) in tokens.iter().enumerate() {
        let before = at.wrapping_sub(1);
        let after_symbol = matches!(tok(before), Tok::Op | Tok::Punct(b'(' | b'[' | b','));
        let is_constant = match token.tok {
            Tok::End => break,
            _ if setting.is_value(token) => true,
            Tok::String | Tok::Escape | Tok::UnicodeString | Tok::Dollar | Tok::Bits | Tok::Hex => true,
            Tok::Decimal => true,
            // `ORDER BY 1` names a column.
            Tok::Integer => {
                let begins_item = kw(before) == K::BY || tok(before) == Tok::Punct(b',');
                !(by_list == Some(depth) && begins_item && tok(at + 1) != Tok::Op)
            }
            Tok::Op if matches!(tok(at + 1), Tok::Integer | Tok::Decimal) && text(source, token) == "-" => {
                let after_word = matches!(
                    kw(before),
                    K::SELECT | K::WHERE | K::AND | K::OR | K::BETWEEN | K::WHEN | K::THEN | K::ELSE
                );
                if after_symbol || after_word {
                    sign = Some(token.pos);
                    continue;
                }
                false
            }
            Tok::Punct(b'(' | b'[') => {
                depth += 1;
                false
            }
            Tok::Punct(b')' | b']') => {
                by_list = by_list.filter(|open| *open < depth);
                depth = depth.saturating_sub(1);
                false
            }
            Tok::Word => {
                match token.kw {
                    K::BY if matches!(kw(before), K::ORDER | K::GROUP) => by_list = by_list.or(Some(depth)),
                    K::SELECT | K::RETURNING | K::SET if by_list == Some(depth) => by_list = None,
                    _ => {}
                }
                after_symbol && matches!(token.kw, K::TRUE | K::FALSE | K::NULL)
            }
            _ => false,
        };
        visit(match is_constant {
            true => Part::Constant(sign.take().unwrap_or(token.pos), token.end),
            false => Part::Kept(*token),
        });
    }
}

fn text<'a>(source: &'a str, token: &Token) -> &'a str {
    source.get(token.pos as usize..token.end as usize).unwrap_or_default()
}

/// FNV-1a of the parts. All nodes must get the same number, whatever their binary and processor.
pub(super) fn fingerprint(source: &str, tokens: &[Token]) -> u64 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    let mut add = |byte: u8| hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    // UTF-8 has neither 0xfe nor 0xff.
    parts(source, tokens, |part| match part {
        // Both look the same in the text.
        Part::Constant(..) | Part::Kept(Token { tok: Tok::Param, .. }) => add(0xfe),
        Part::Kept(token) => {
            let is_word = token.tok == Tok::Word;
            text(source, &token).bytes().for_each(|b| add(if is_word { b.to_ascii_lowercase() } else { b }));
            add(0xff);
        }
    });
    hash
}

/// The text with `$n` for each constant, numbered after its own `params`, and without comments. At most `bytes_max`
/// bytes: a longer one ends with `…`.
pub(super) fn normalize(source: &str, tokens: &[Token], params: u32, bytes_max: usize) -> String {
    let (mut out, mut last, mut number) = (String::new(), 0, u64::from(params));
    parts(source, tokens, |part| {
        if out.len() > bytes_max {
            return;
        }
        let (Part::Kept(Token { pos, end, .. }) | Part::Constant(pos, end)) = part;
        // Without a space, `LIMIT'1'` would become one word.
        let joins = matches!(part, Part::Constant(..)) && out.ends_with(char::is_alphanumeric);
        if (pos > last && !out.is_empty()) || joins {
            out.push(' ');
        }
        last = end;
        match part {
            Part::Kept(token) => out.push_str(text(source, &token)),
            Part::Constant(..) => {
                number += 1;
                out.push_str(&format!("${number}"));
            }
        }
    });
    if out.len() > bytes_max {
        out.truncate(out.floor_char_boundary(bytes_max.saturating_sub('…'.len_utf8())));
        out.push('…');
    }
    out.shrink_to_fit();
    out
}

#[cfg(test)]
mod tests {
    use crate::{Parsed, parse};

    fn last(text: &str) -> Parsed {
        parse(text).unwrap().pop().unwrap()
    }

    #[test]
    fn constants_become_parameters() {
        for (text, normal) in [
            ("SELECT 1; select  a /* s3 */ FROM t\nWHERE b = 'x' -- s3", "select a FROM t WHERE b = $1"),
            (
                "UPDATE t SET a = a + -5, b = b-1 WHERE c = $1",
                "UPDATE t SET a = a + $2, b = b-$3 WHERE c = $1",
            ),
            ("INSERT INTO t VALUES (-1.5, NULL, true)", "INSERT INTO t VALUES ($1, $2, $3)"),
            ("SELECT -1, 2 WHERE a IS NOT NULL", "SELECT $1, $2 WHERE a IS NOT NULL"),
            ("SELECT a, 7 ORDER BY 1, f(a, 3), 2 LIMIT 5", "SELECT a, $1 ORDER BY 1, f(a, $2), 2 LIMIT $3"),
            ("SELECT a GROUP BY 1 UNION SELECT a, 2", "SELECT a GROUP BY 1 UNION SELECT a, $1"),
            ("SELECT date'2020-01-01'", "SELECT date $1"),
        ] {
            assert_eq!(last(text).normalized(100), normal);
        }
        for password in ["'s3'", "E's\\063'", "$x$s3$x$", "U&'s3'", "'s'\n'3'"] {
            let parsed = last(&format!("ALTER ROLE a PASSWORD {password}"));
            assert_eq!(parsed.normalized(100), "ALTER ROLE a PASSWORD $1");
        }
        assert_eq!(last("SELECT ééééé").normalized(13), "SELECT é…");
    }

    #[test]
    fn the_fingerprint_ignores_only_constants_case_and_spaces() {
        let of = |text| last(text).fingerprint();
        assert_eq!(of("SELECT a FROM t WHERE b = 1"), of("BEGIN; select A from T /**/ where b=-2.5;"));
        assert_eq!(of("SELECT 1"), of("SELECT $1"));
        let different = [
            "SELECT ab",
            "SELECT a b",
            "SELECT \"aB\"",
            "SELECT \"ab\"",
            "SELECT a ORDER BY 1",
            "SELECT a ORDER BY 2",
        ];
        assert_eq!(std::collections::BTreeSet::from(different.map(of)).len(), different.len());
    }
}
