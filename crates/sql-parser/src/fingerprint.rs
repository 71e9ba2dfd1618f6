//! A statement without its constants, for pg_stat_statements: as a number, and as text.
//!
//! Both come from the tokens. So spaces, comments and the case of words do not matter, and every kind of statement
//! loses its constants, also `ALTER ROLE … PASSWORD`.
//!
//! As in PostgreSQL 18, what drivers vary does not count either: the names of savepoints and of deallocated statements,
//! the values of SET, and the length of a list of constants.

use super::keywords::K;
use super::lexer::{Tok, Token};
use super::redact::Setting;

/// A part of a statement.
enum Part {
    Kept(Token),
    /// A constant with its sign, from this byte to that one.
    Constant(u32, u32),
    /// The items of `IN (…)` or `ARRAY[…]`, if they are two or more constants or parameters.
    List(u32, u32),
    /// A word that can be left out or replaced without changing the meaning. Only the text has it.
    Optional(Token),
}

/// Calls `visit` for the parts of a statement, in order.
fn parts(source: &str, tokens: &[Token], mut visit: impl FnMut(Part)) {
    let tokens = match tokens {
        [tokens @ .., Token { tok: Tok::End, .. }] => tokens,
        tokens => tokens,
    };
    let value_at = final_value(source, tokens);
    let tok = |at: usize| tokens.get(at).map_or(Tok::End, |token| token.tok);
    let kw = |at: usize| tokens.get(at).map_or(K::IDENT, |token| token.kw);
    // The depth of parentheses, and the depth at which a list of ORDER BY or GROUP BY is open.
    let (mut depth, mut by_list) = (0u32, None);
    let (mut sign, mut setting) = (None, Setting::default());
    let mut list_end = 0;
    for (at, token) in tokens.iter().enumerate() {
        if at < list_end {
            continue;
        }
        let before = at.wrapping_sub(1);
        if let Some(value_at) = value_at {
            if at == value_at {
                return visit(Part::Constant(token.pos, tokens.last().map_or(token.end, |last| last.end)));
            }
            let is_assignment = at + 1 == value_at && assigns(source, token);
            if at > 0 && (kw(0) != K::SET || is_assignment || (at == 1 && token.kw == K::SESSION)) {
                visit(Part::Optional(*token));
                continue;
            }
        }
        let after_symbol = matches!(tok(before), Tok::Op | Tok::Punct(b'(' | b'[' | b','));
        let is_constant = match token.tok {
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
                let may_be_list = matches!(
                    (kw(before), token.tok),
                    (K::IN, Tok::Punct(b'(')) | (K::ARRAY, Tok::Punct(b'['))
                );
                if may_be_list
                    && let Some(items @ [first, .., last]) = constant_list(source, &tokens[at + 1..])
                {
                    visit(Part::Kept(*token));
                    visit(Part::List(first.pos, last.end));
                    list_end = at + 1 + items.len();
                    continue;
                }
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

/// Where the name or value begins with which a statement about a savepoint, DEALLOCATE or SET ends.
fn final_value(source: &str, tokens: &[Token]) -> Option<usize> {
    let [first, .., last] = tokens else { return None };
    let last_at = tokens.len() - 1;
    let at = match first.kw {
        K::SAVEPOINT | K::RELEASE => last_at,
        K::DEALLOCATE if last.kw != K::ALL => last_at,
        K::ROLLBACK if tokens.iter().any(|token| token.kw == K::TO) => last_at,
        K::SET => match tokens.iter().position(|token| assigns(source, token)) {
            Some(at) => at + 1,
            None if matches!(tokens[last_at - 1].kw, K::ROLE | K::AUTHORIZATION) => last_at,
            None => return None,
        },
        _ => return None,
    };
    (tokens.get(at)?.kw != K::DEFAULT).then_some(at)
}

fn assigns(source: &str, token: &Token) -> bool {
    token.kw == K::TO || (token.tok == Tok::Op && text(source, token) == "=")
}

/// The tokens before the next closing bracket, if they are a [`Part::List`].
fn constant_list<'t>(source: &str, tokens: &'t [Token]) -> Option<&'t [Token]> {
    let (mut rest, mut count) = (tokens, 0_usize);
    loop {
        count += 1;
        match after_constant(source, rest)? {
            [Token { tok: Tok::Punct(b','), .. }, more @ ..] => rest = more,
            after @ [Token { tok: Tok::Punct(b')' | b']'), .. }, ..] if count > 1 => {
                return tokens.get(..tokens.len() - after.len());
            }
            _ => return None,
        }
    }
}

/// Skips a parameter or a constant with its sign and its type: `-1`, `$1::bigint`, `date '2020-01-01'`.
fn after_constant<'t>(source: &str, tokens: &'t [Token]) -> Option<&'t [Token]> {
    let mut rest = match tokens {
        [sign, Token { tok: Tok::Integer | Tok::Decimal, .. }, rest @ ..] if text(source, sign) == "-" => {
            rest
        }
        [
            Token { tok: Tok::Word, kw: K::IDENT | K::TIME | K::TIMESTAMP | K::INTERVAL, .. },
            Token { tok: Tok::String, .. },
            rest @ ..,
        ] => rest,
        [first, rest @ ..] => match first.tok {
            Tok::String | Tok::Escape | Tok::UnicodeString | Tok::Dollar | Tok::Bits | Tok::Hex => rest,
            Tok::Integer | Tok::Decimal | Tok::Param => rest,
            Tok::Word if matches!(first.kw, K::TRUE | K::FALSE | K::NULL) => rest,
            _ => return None,
        },
        [] => return None,
    };
    while let [Token { tok: Tok::Cast, .. }, Token { tok: Tok::Word | Tok::Quoted, .. }, more @ ..] = rest {
        rest = more;
    }
    Some(rest)
}

fn text<'a>(source: &'a str, token: &Token) -> &'a str {
    source.get(token.pos as usize..token.end as usize).unwrap_or_default()
}

/// FNV-1a of the parts. All nodes must get the same number, whatever their binary and processor.
pub(super) fn fingerprint(source: &str, tokens: &[Token]) -> u64 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    let mut add = |byte: u8| hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    // UTF-8 has no byte from 0xfd on.
    parts(source, tokens, |part| match part {
        // Both look the same in the text.
        Part::Constant(..) | Part::Kept(Token { tok: Tok::Param, .. }) => add(0xfe),
        Part::List(..) => add(0xfd),
        Part::Optional(_) => {}
        Part::Kept(token) => {
            let is_word = token.tok == Tok::Word;
            text(source, &token).bytes().for_each(|b| add(if is_word { b.to_ascii_lowercase() } else { b }));
            add(0xff);
        }
    });
    hash
}

/// The text with `$n` for each constant, numbered after its own `params`, and without comments. At most `bytes_max`
/// bytes: a longer one ends with `…`. A list is `$n /*, ... */`; then the parameters are numbered anew.
pub(super) fn normalize(source: &str, tokens: &[Token], params: u32, bytes_max: usize) -> String {
    let mut has_list = false;
    parts(source, tokens, |part| has_list |= matches!(part, Part::List(..)));
    let (mut out, mut last, mut number) = (String::new(), 0, if has_list { 0 } else { u64::from(params) });
    parts(source, tokens, |part| {
        if out.len() > bytes_max {
            return;
        }
        let (pos, end) = match part {
            Part::Kept(token) | Part::Optional(token) => (token.pos, token.end),
            Part::Constant(pos, end) | Part::List(pos, end) => (pos, end),
        };
        // Without a space, `LIMIT'1'` would become one word.
        let joins = matches!(part, Part::Constant(..)) && out.ends_with(unicode::is_alphanumeric);
        if (pos > last && !out.is_empty()) || joins {
            out.push(' ');
        }
        last = end;
        match part {
            Part::Kept(token) | Part::Optional(token) if !has_list || token.tok != Tok::Param => {
                out.push_str(text(source, &token));
            }
            _ => {
                number += 1;
                let more = if matches!(part, Part::List(..)) { " /*, ... */" } else { "" };
                out.push_str(&format!("${number}{more}"));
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
