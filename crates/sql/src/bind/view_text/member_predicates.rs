//! `IN`, `BETWEEN` and `LIKE` over the type of an extension, for a reader whose search path lacks that extension.
//!
//! They have no place for a schema, and PostgreSQL would compare a citext as text. So they are shown as operators:
//!
//! ```text
//!   a IN (b, c)          a OPERATOR(s.=) ANY (ARRAY[b, c]::s.citext[])
//!   a BETWEEN b AND c    a OPERATOR(s.>=) b AND a OPERATOR(s.<=) c
//!   a LIKE b             a OPERATOR(s.~~) b
//! ```
//! This repeats operands, so it is done after all other edits. Those keep the order of the predicates.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use catalog::DescriptorId;
use datum::{Error, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{self, ArgType};

use super::Mentions;
use super::extents::index_at;
use crate::bind::Binder;
use crate::parse::ast::Pos;
use crate::parse::keywords::K;
use crate::parse::lexer::{Token, tokens};
use crate::stack::with_stack;

/// What a predicate compares.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Compared {
    ty: Type,
    /// It is `IN` with a list of values.
    is_list: bool,
}

/// Where the parts of a predicate are.
struct Predicate {
    /// The bytes that it covers with its operands.
    span: Range<usize>,
    /// Its first keyword.
    pos: Pos,
    /// The AND of BETWEEN, or ESCAPE.
    separator: Option<Pos>,
}

/// The predicates of a text, in the order of their keywords.
fn predicates(text: &str, tokens: &[Token]) -> Result<Vec<Predicate>> {
    let spans: BTreeMap<Pos, Range<usize>> = crate::parse::operator_spans(text)?.into_iter().collect();
    let word = |pos: Pos| tokens.get(index_at(tokens, pos)).map(|token| token.kw);
    let separators = spans.iter().filter(|(pos, _)| matches!(word(**pos), Some(K::AND | K::ESCAPE)));
    let separators: BTreeMap<usize, Pos> = separators.map(|(pos, span)| (span.start, *pos)).collect();
    let is_predicate =
        |pos: Pos| matches!(word(pos), Some(K::NOT | K::IN | K::BETWEEN | K::LIKE | K::ILIKE | K::SIMILAR));
    let predicate = |(pos, span): (Pos, Range<usize>)| Predicate {
        span,
        pos,
        separator: separators.get(&(pos as usize)).copied(),
    };
    Ok(spans.into_iter().filter(|(pos, _)| is_predicate(*pos)).map(predicate).collect())
}

/// The operator for two values of a type, if `name` gives it a schema.
fn qualified(symbol: &str, ty: Type, name: &dyn Fn(DescriptorId) -> Option<String>) -> Option<String> {
    let operand = ArgType::Exact(ty);
    let operator = function::operators(symbol).iter().find(|it| it.function.args == [operand, operand])?;
    name(DescriptorId(operator.oid)).filter(|name| name.contains('(')).map(|name| name.trim().to_owned())
}

struct Rewriter<'a> {
    text: &'a str,
    tokens: &'a [Token],
    /// From left to right, and each one before those within it.
    predicates: &'a [(Predicate, Compared)],
    name: &'a dyn Fn(DescriptorId) -> Option<String>,
}

impl Rewriter<'_> {
    /// A part of the text, with its predicates rewritten.
    fn part(&self, part: Range<usize>) -> String {
        let (mut out, mut at) = (String::new(), part.start);
        let first = self.predicates.partition_point(|(own, _)| own.span.start < part.start);
        for (own, compared) in
            self.predicates[first..].iter().take_while(|(own, _)| own.span.start < part.end)
        {
            if own.span.start >= at
                && own.span.end <= part.end
                && let Some(new) = with_stack(|| self.predicate(own, *compared))
            {
                out.push_str(self.text.get(at..own.span.start).unwrap_or_default());
                out.push_str(&new);
                at = own.span.end;
            }
        }
        out + self.text.get(at..part.end).unwrap_or_default()
    }

    /// `None` if the predicate stays as it is.
    fn predicate(&self, predicate: &Predicate, compared: Compared) -> Option<String> {
        let operator = |symbol: &str| qualified(symbol, compared.ty, self.name);
        let (is_negated, word, rest) = match self.tokens.get(index_at(self.tokens, predicate.pos)..)? {
            [not, word, rest @ ..] if not.kw == K::NOT => (true, word.kw, rest),
            [word, rest @ ..] => (false, word.kw, rest),
            [] => return None,
        };
        let (next, end) = (rest.first()?, predicate.span.end);
        let has_second_word =
            word == K::SIMILAR || (word == K::BETWEEN && matches!(next.kw, K::SYMMETRIC | K::ASYMMETRIC));
        let start = (if has_second_word { next.end } else { next.pos }) as usize;
        let separator = predicate.separator.and_then(|pos| self.tokens.get(index_at(self.tokens, pos)));
        let left = || self.part(predicate.span.start..predicate.pos as usize);
        let right = || self.part(start..separator.map_or(end, |token| token.pos as usize));
        let third = || separator.map(|token| self.part(token.end as usize..end));
        let not = if is_negated { "!" } else { "" };
        let test = match word {
            K::IN if compared.is_list => {
                let (symbol, quantifier) = if is_negated { ("<>", "ALL") } else { ("=", "ANY") };
                let (symbol, ty) = (operator(symbol)?, (self.name)(DescriptorId(compared.ty.oid()))?);
                let items = self.part(next.end as usize..end - 1);
                format!("({}) {symbol} {quantifier} (ARRAY[{items}]::{ty}[])", left())
            }
            K::IN => {
                // `<> ALL (query)` would not be planned as an anti join.
                let (equals, not) = (operator("=")?, if is_negated { "NOT " } else { "" });
                format!("{not}({}) {equals} ANY {}", left(), right())
            }
            K::BETWEEN => {
                let (lower, upper, inner, outer) = match is_negated {
                    true => (operator("<")?, operator(">")?, "OR", "AND"),
                    false => (operator(">=")?, operator("<=")?, "AND", "OR"),
                };
                let (value, low, high) = (left(), right(), third()?);
                let test = |low: &str, high: &str| {
                    format!("({value}) {lower} ({low}) {inner} ({value}) {upper} ({high})")
                };
                match next.kw == K::SYMMETRIC {
                    true => format!("({}) {outer} ({})", test(&low, &high), test(&high, &low)),
                    false => test(&low, &high),
                }
            }
            K::LIKE => {
                let like = operator(&format!("{not}~~"))?;
                let pattern = match third() {
                    Some(escape) => format!("pg_catalog.like_escape({}, {escape})", right()),
                    None if matches!(next.kw, K::ANY | K::SOME | K::ALL) => right(),
                    None => format!("({})", right()),
                };
                format!("({}) {like} {pattern}", left())
            }
            K::SIMILAR => {
                let matches = operator(&format!("{not}~"))?;
                let escape = third().map(|escape| format!(", {escape}")).unwrap_or_default();
                format!("({}) {matches} pg_catalog.similar_to_escape({}{escape})", left(), right())
            }
            _ => return None,
        };
        Some(format!("({test})"))
    }
}

impl Mentions {
    /// Rewrites each predicate to whose operators `name` gives a schema. `edited` is `text` after the other edits.
    pub(super) fn with_member_predicates(
        &self,
        text: &str,
        edited: String,
        name: &dyn Fn(DescriptorId) -> Option<String>,
    ) -> Result<String> {
        if self.member_predicates.values().all(|compared| qualified("=", compared.ty, name).is_none()) {
            return Ok(edited);
        }
        let edited_tokens = tokens(&edited)?;
        let (before, after) = (predicates(text, &tokens(text)?)?, predicates(&edited, &edited_tokens)?);
        if before.len() != after.len() {
            return Err(Error::internal("an edit of a definition has changed its predicates"));
        }
        let pairs = before.iter().zip(after);
        let mut noted: Vec<(Predicate, Compared)> =
            pairs.filter_map(|(old, new)| Some((new, *self.member_predicates.get(&old.pos)?))).collect();
        noted.sort_by_key(|(own, _)| (own.span.start, Reverse(own.span.end)));
        Ok(Rewriter { text: &edited, tokens: &edited_tokens, predicates: &noted, name }.part(0..edited.len()))
    }
}

/// The type of an extension whose operators make all the comparisons of a test.
fn member_type(test: &Expr) -> Option<Type> {
    match test {
        Expr::And(parts) | Expr::Or(parts) => {
            let mut types = parts.iter().map(|part| with_stack(|| member_type(part)));
            let first = types.next()??;
            types.all(|ty| ty == Some(first)).then_some(first)
        }
        Expr::Call { function, .. } | Expr::AnyAll { function, .. } => match function.args.first() {
            Some(ArgType::Exact(ty)) if datum::extensions::of_member(ty.oid()).is_some() => Some(*ty),
            _ => None,
        },
        _ => None,
    }
}

impl Binder<'_> {
    /// The `IN` at `pos` has a list of values of this type.
    pub(crate) fn note_in_list(&mut self, pos: Pos, ty: Type) {
        if let Some(mentions) = self.noted()
            && datum::extensions::of_member(ty.oid()).is_some()
        {
            mentions.member_predicates.insert(pos, Compared { ty, is_list: true });
        }
    }

    /// Any other predicate at `pos` is bound as this test.
    pub(crate) fn note_predicate(&mut self, pos: Pos, test: &Expr) {
        if let Some(mentions) = self.noted()
            && let Some(ty) = member_type(test)
        {
            mentions.member_predicates.insert(pos, Compared { ty, is_list: false });
        }
    }
}
