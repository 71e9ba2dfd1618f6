//! The users' operators, casts and objects of text search in a stored query.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use catalog::names::name_parts;
use catalog::{AuxiliaryDescriptor, AuxiliaryKind, DescriptorId};
use datum::Result;
use sql_eval::Expr;

use super::calls::ArgumentCast;
use super::{Edit, Mentions, source};
use crate::bind::Binder;
use crate::deparse::quote_identifier;
use crate::parse::ast::Pos;
use crate::parse::keywords::K;
use crate::parse::lexer::{Tok, Token};

/// Gives each operator its schema. That changes the precedence of `+`, `=` and their like, so `a = b || c` becomes
/// `((a) OPERATOR(s.=) (b || c))`. Insertions come first, because other edits can begin at the same place.
pub(super) fn operator_edits(
    text: &str,
    tokens: &[Token],
    operators: &BTreeMap<Pos, String>,
) -> Result<Vec<Edit>> {
    let has_symbol = tokens.iter().any(|token| token.tok == Tok::Op && operators.contains_key(&token.pos));
    let spans = if has_symbol { crate::parse::operator_spans(text)? } else { Vec::new() };
    let mut edits = Vec::new();
    for (pos, qualified) in operators {
        let rest = &tokens[tokens.partition_point(|token| token.pos < *pos)..];
        let [first, next, ..] = rest else { continue };
        let start = *pos as usize;
        if first.tok != Tok::Op {
            let close = rest.iter().find(|token| token.tok == Tok::Punct(b')'));
            edits.extend(close.map(|close| (start..close.end as usize, qualified.clone())));
            continue;
        }
        let symbol = start..first.end as usize;
        let Some((_, span)) = spans.iter().find(|(at, _)| at == pos) else {
            edits.push((symbol, format!(" {qualified} ")));
            continue;
        };
        let parentheses = |is_needed: bool| if is_needed { ("(", ")") } else { ("", "") };
        let is_quantified =
            ["any", "all", "some"].iter().any(|word| source(text, next).eq_ignore_ascii_case(word));
        let (left, right) = (parentheses(span.start < start), parentheses(!is_quantified));
        edits.push((span.start..span.start, format!("({}", left.0)));
        edits.push((symbol, format!("{} {qualified} {}", left.1, right.0)));
        edits.push((span.end..span.end, format!("{})", right.1)));
    }
    edits.sort_by_key(|(range, _)| !range.is_empty());
    Ok(edits)
}

impl Mentions {
    /// [`operator_edits`] for the operators of extensions to which `name` gives a schema. The first edits must precede
    /// those of the operands, and the second ones follow them.
    pub(super) fn member_operator_edits(
        &self,
        text: &str,
        tokens: &[Token],
        name: &dyn Fn(DescriptorId) -> Option<String>,
    ) -> Result<[Vec<Edit>; 2]> {
        let qualified = |(pos, id): (&Pos, &DescriptorId)| {
            name(*id).filter(|name| name.contains('(')).map(|name| (*pos, name.trim().to_owned()))
        };
        let operators: BTreeMap<Pos, String> = self.member_operators.iter().filter_map(qualified).collect();
        let edits = operator_edits(text, tokens, &operators)?;
        let (opening, closing): (Vec<Edit>, Vec<Edit>) =
            edits.into_iter().partition(|(_, new)| new.starts_with('('));
        Ok([opening, closing])
    }

    /// The operands that need a cast, because their operator has overloads. One that lies in another comes first.
    pub(super) fn unclear_operands(
        &self,
        text: &str,
        tokens: &[Token],
    ) -> Result<Vec<(Range<usize>, &ArgumentCast)>> {
        let mut out = Vec::new();
        let spans = if self.operands.is_empty() { Vec::new() } else { crate::parse::operator_spans(text)? };
        for (pos, span) in spans {
            let Some(casts) = self.operands.get(&pos) else { continue };
            let (before, rest) = tokens.split_at(tokens.partition_point(|token| token.pos < pos));
            // The stored text has `OPERATOR(schema.symbol)`.
            let mut after = rest.iter().skip_while(|token| token.tok != Tok::Punct(b')')).skip(1);
            let right = after.next().filter(|token| !matches!(token.kw, K::ANY | K::ALL | K::SOME));
            let left = before.last().map(|token| span.start..token.end as usize);
            let operands = [right.map(|token| token.pos as usize..span.end), left];
            out.extend(
                operands.into_iter().zip(casts.iter().rev()).filter_map(|(at, cast)| at.zip(cast.as_ref())),
            );
        }
        out.sort_by_key(|(operand, _)| Reverse(operand.start));
        Ok(out)
    }

    /// The new schema of an operator, or of the members of an extension.
    pub(super) fn home_edits(
        &self,
        text: &str,
        tokens: &[Token],
        id: DescriptorId,
        schema: &str,
    ) -> Vec<Edit> {
        let edit = |(_, pos): &(DescriptorId, Pos)| {
            let token = match &tokens[tokens.partition_point(|token| token.pos < *pos)..] {
                [_, open, schema, ..] if open.tok == Tok::Punct(b'(') => schema,
                rest => rest.first()?,
            };
            // The stored name of an extension does not change with its schema.
            let is_stored =
                datum::extensions::with_qualifier(source(text, token).trim_matches('"')).is_some();
            (!is_stored).then(|| (token.pos as usize..token.end as usize, quote_identifier(schema)))
        };
        self.homes.iter().filter(|(own, _)| *own == id).filter_map(edit).collect()
    }

    /// The new name of a schema in `OPERATOR(schema.symbol)` and in `'schema.object'`.
    pub(super) fn schema_edits(&self, text: &str, tokens: &[Token], old: &str, new: &str) -> Vec<Edit> {
        let (old, new) = (quote_identifier(old), quote_identifier(new));
        let mut edits = Vec::new();
        for (_, pos) in &self.homes {
            if let [word, open, schema, ..] = &tokens[tokens.partition_point(|token| token.pos < *pos)..]
                && word.kw == K::OPERATOR
                && open.tok == Tok::Punct(b'(')
                && name_parts(source(text, schema)) == name_parts(&old)
            {
                edits.push((schema.pos as usize..schema.end as usize, new.clone()));
            }
        }
        let [old, new] = [old, new].map(|name| format!("'{}.", name.replace('\'', "''")));
        for start in self
            .naming_literals()
            .map(|(_, pos)| pos)
            .chain(self.literal_indexes.keys())
            .map(|pos| *pos as usize)
        {
            if text.get(start..).is_some_and(|rest| rest.starts_with(&old)) {
                edits.push((start..start + old.len(), new.clone()));
            }
        }
        edits
    }
}

impl Binder<'_> {
    /// An object that the text uses without naming it.
    pub(crate) fn note_unnamed(&mut self, id: DescriptorId) {
        if let Some(mentions) = self.noted() {
            mentions.unnamed.push(id);
        }
    }

    pub(crate) fn note_operator(&mut self, id: DescriptorId, pos: Pos, qualified: String) {
        if let Some(mentions) = self.noted() {
            mentions.unnamed.push(id);
            mentions.operators.insert(pos, qualified);
            mentions.homes.push((id, pos));
        }
    }

    /// The operands of a user's operator.
    pub(crate) fn note_operands(&mut self, operator: &AuxiliaryDescriptor, pos: Pos, args: &[(Expr, Pos)]) {
        let has_overloads = || {
            let named = self.catalog.auxiliaries(AuxiliaryKind::Operator, Some(&operator.name));
            named.iter().any(|other| other.id != operator.id && other.schema == operator.schema)
        };
        if self.is_noting() && has_overloads() {
            let operands = args.iter().zip(operator.types());
            let casts = operands.map(|((arg, at), to)| self.argument_cast(*at, arg.ty(), *to)).collect();
            if let Some(mentions) = self.noted() {
                mentions.operands.insert(pos, casts);
            }
        }
    }

    /// `OPERATOR(schema.symbol)` for a member of this extension.
    pub(crate) fn note_home(&mut self, extension: DescriptorId, pos: Pos) {
        if let Some(mentions) = self.noted() {
            mentions.homes.push((extension, pos));
        }
    }

    /// The symbol of an extension's operator that has another precedence than `OPERATOR(…)`.
    pub(crate) fn note_member_operator(&mut self, oid: u32, pos: Pos) {
        if let Some(mentions) = self.noted() {
            mentions.member_operators.insert(pos, DescriptorId(oid));
        }
    }

    pub(crate) fn note_search_object(&mut self, id: DescriptorId, pos: Pos) {
        if let Some(mentions) = self.noted() {
            mentions.search_objects.push((id, pos));
        }
    }
}
