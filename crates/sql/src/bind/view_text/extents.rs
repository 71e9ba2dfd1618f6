//! Where expressions begin and end among the tokens of a stored text. The syntax tree has only one position for each.

use crate::parse::ast::Pos;
use crate::parse::keywords::K;
use crate::parse::lexer::{Tok, Token};

/// The words that can follow a select list.
const AFTER_ITEMS: [K; 16] = [
    K::FROM,
    K::INTO,
    K::WHERE,
    K::GROUP,
    K::HAVING,
    K::WINDOW,
    K::UNION,
    K::INTERSECT,
    K::EXCEPT,
    K::ORDER,
    K::LIMIT,
    K::OFFSET,
    K::FETCH,
    K::FOR,
    K::ON,
    K::RETURNING,
];

/// The index of the first token at or after a position.
pub(super) fn index_at(tokens: &[Token], pos: Pos) -> usize {
    tokens.partition_point(|token| token.pos < pos)
}

/// The end of the item of a select list that takes its name from the token at `pos`. `None` for the expression of
/// RETURN, which cannot have an alias.
pub(super) fn item_end(tokens: &[Token], pos: Pos) -> Option<Pos> {
    let at = index_at(tokens, pos);
    // The parentheses of the item that are open at the name, as in `CAST((a) AS text)`.
    let (mut depth, mut closed) = (0_usize, 0_usize);
    for (index, before) in tokens[..at].iter().enumerate().rev() {
        let is_field = index > 0 && tokens[index - 1].tok == Tok::Punct(b'.');
        match (before.tok, before.kw) {
            (Tok::Punct(b')'), _) => closed += 1,
            (Tok::Punct(b'('), _) if closed > 0 => closed -= 1,
            (Tok::Punct(b'('), _) => depth += 1,
            _ if closed > 0 || is_field => {}
            (_, K::RETURN) => return None,
            (_, K::SELECT | K::RETURNING) => break,
            _ => {}
        }
    }
    for (last, next) in tokens[at..].iter().zip(tokens.iter().skip(at + 1)) {
        match next.tok {
            Tok::Punct(b'(' | b'[') => depth += 1,
            Tok::Punct(b')' | b']') if depth > 0 => depth -= 1,
            _ if depth > 0 => {}
            Tok::Punct(b')' | b',' | b';') | Tok::End => return Some(last.end),
            _ if last.tok == Tok::Punct(b'.') || last.kw == K::WITHIN => {}
            _ if AFTER_ITEMS.contains(&next.kw) => return Some(last.end),
            _ => {}
        }
    }
    tokens.last().map(|token| token.end)
}

/// The index of the first token of the row before the dot at this index: `s.t`, `$1`, or `(a).b[1]`.
pub(super) fn row_start(tokens: &[Token], dot: usize) -> Option<usize> {
    let mut at = dot;
    loop {
        at = at.checked_sub(1)?;
        let before = |index: usize| index.checked_sub(1).map(|index| &tokens[index]);
        match tokens[at].tok {
            Tok::Punct(b']') => at = opening(tokens, at)?,
            Tok::Punct(b')') => {
                let open = opening(tokens, at)?;
                // The parser also takes `f(x).a`, whose name may have any form.
                let is_call = before(open).is_some_and(|name| match name.tok {
                    Tok::Word => name.kw == K::IDENT || name.end == tokens[open].pos,
                    other => other == Tok::Quoted,
                });
                return (!is_call).then_some(open);
            }
            _ if before(at).is_some_and(|token| token.tok == Tok::Punct(b'.')) => at -= 1,
            _ => return Some(at),
        }
    }
}

/// The index of the parenthesis or bracket that the token at this index closes, or that encloses it.
pub(super) fn opening(tokens: &[Token], inside: usize) -> Option<usize> {
    let mut depth = 0_usize;
    for (at, token) in tokens[..inside].iter().enumerate().rev() {
        match token.tok {
            Tok::Punct(b')' | b']') => depth += 1,
            Tok::Punct(b'(' | b'[') if depth == 0 => return Some(at),
            Tok::Punct(b'(' | b'[') => depth -= 1,
            _ => {}
        }
    }
    None
}
