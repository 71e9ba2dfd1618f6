//! `IN` over the type of an extension, for a reader whose search path lacks that extension.
//!
//! `IN` has no place for a schema, and PostgreSQL would compare a citext as text. So `a IN (b, c)` is shown as
//! `a OPERATOR(s.=) ANY (ARRAY[b, c]::s.citext[])`.

use catalog::DescriptorId;
use datum::Type;
use sql_eval::function::{self, ArgType};

use super::extents::{index_at, opening};
use super::{Edit, Mentions};
use crate::bind::Binder;
use crate::parse::ast::Pos;
use crate::parse::keywords::K;
use crate::parse::lexer::{Tok, Token};

/// What follows `IN`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum InSource {
    List,
    Query,
}

impl Mentions {
    /// Rewrites each `IN` to whose operator `name` gives a schema.
    pub(super) fn member_list_edits(
        &self,
        tokens: &[Token],
        name: &dyn Fn(DescriptorId) -> Option<String>,
    ) -> Vec<Edit> {
        let edits = |(pos, (ty, source)): (&Pos, &(Type, InSource))| {
            list_edits(&tokens[index_at(tokens, *pos)..], *ty, *source, name)
        };
        self.member_lists.iter().filter_map(edits).flatten().collect()
    }
}

/// The edits for the `IN` or `NOT IN` with which the tokens begin.
fn list_edits(
    tokens: &[Token],
    ty: Type,
    source: InSource,
    name: &dyn Fn(DescriptorId) -> Option<String>,
) -> Option<Vec<Edit>> {
    let (symbol, quantifier, open) = match tokens {
        [word, ..] if word.kw == K::IN => ("=", "ANY", 1),
        // `<> ALL (query)` would not be planned as an anti join.
        [not, word, ..] if not.kw == K::NOT && word.kw == K::IN && matches!(source, InSource::List) => {
            ("<>", "ALL", 2)
        }
        _ => return None,
    };
    let operand = ArgType::Exact(ty);
    let operator = function::operators(symbol).iter().find(|it| it.function.args == [operand, operand])?;
    let qualified = name(DescriptorId(operator.oid)).filter(|name| name.contains('('))?;
    let start = tokens.first()?.pos as usize..tokens.get(open)?.end as usize;
    let head = format!(" {} {quantifier} (", qualified.trim());
    if matches!(source, InSource::Query) {
        return Some(vec![(start, head)]);
    }
    let closes = |at: &usize| tokens[*at].tok == Tok::Punct(b')') && opening(tokens, *at) == Some(open);
    let close = &tokens[(open..tokens.len()).find(closes)?];
    let tail = format!("]::{}[])", name(DescriptorId(ty.oid()))?);
    Some(vec![(start, format!("{head}ARRAY[")), (close.pos as usize..close.end as usize, tail)])
}

impl Binder<'_> {
    /// The `IN` at `pos` compares values of this type.
    pub(crate) fn note_in(&mut self, pos: Pos, ty: Type, source: InSource) {
        if let Some(mentions) = self.noted()
            && datum::extensions::of_member(ty.oid()).is_some()
        {
            mentions.member_lists.insert(pos, (ty, source));
        }
    }
}
