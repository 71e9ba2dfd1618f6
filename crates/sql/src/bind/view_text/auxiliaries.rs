//! The users' operators, casts and objects of text search in a stored query.

use catalog::DescriptorId;
use datum::Result;

use super::{Edit, Mentions, source};
use crate::bind::Binder;
use crate::deparse::quote_identifier;
use crate::parse::ast::Pos;
use crate::parse::lexer::{Tok, Token};

impl Mentions {
    /// Gives each operator its schema. That changes the precedence of `+`, `=` and their like, so `a = b || c` becomes
    /// `((a) OPERATOR(s.=) (b || c))`. Insertions come first, because other edits can begin at the same place.
    pub(super) fn operator_edits(&self, text: &str, tokens: &[Token]) -> Result<Vec<Edit>> {
        if self.operators.is_empty() {
            return Ok(Vec::new());
        }
        let spans = crate::parse::operator_spans(text)?;
        let mut edits = Vec::new();
        for (pos, qualified) in &self.operators {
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

    /// The new name of a schema in `OPERATOR(schema.symbol)` and in `'schema.configuration'`.
    pub(super) fn schema_edits(&self, text: &str, tokens: &[Token], old: &str, new: &str) -> Vec<Edit> {
        let (old, new) = (quote_identifier(old), quote_identifier(new));
        let mut edits = Vec::new();
        for pos in self.operators.keys() {
            let schema = tokens.get(tokens.partition_point(|token| token.pos < *pos) + 2);
            let schema = schema.filter(|token| source(text, token) == old);
            edits.extend(schema.map(|token| (token.pos as usize..token.end as usize, new.clone())));
        }
        let [old, new] = [old, new].map(|name| format!("'{}.", name.replace('\'', "''")));
        for start in self.search_objects.iter().map(|(_, pos)| *pos as usize) {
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
        }
    }

    pub(crate) fn note_search_object(&mut self, id: DescriptorId, pos: Pos) {
        if let Some(mentions) = self.noted() {
            mentions.search_objects.push((id, pos));
        }
    }
}
