//! The rows in a stored query: results of functions in FROM, `(row).*`, `row.function`, and lists of aliases.
//!
//! A text depends on the fields that it names, wherever the row comes from. It depends on no field of a row that it only
//! passes on, as in `to_jsonb(t)`.

use std::collections::{BTreeMap, BTreeSet};

use catalog::{ColumnId, DescriptorId, user_type_id};
use datum::composite::CompositeType;
use datum::{Result, Type};
use smol_str::SmolStr;

use super::extents::{index_at, opening, row_start};
use super::{Edit, Mentions, ViewText, source, splice};
use crate::bind::Binder;
use crate::bind::scope::{ScopeCol, WholeRow};
use crate::deparse::quote_identifier;
use crate::logical::ColId;
use crate::parse::ast::{NO_POS, Name, Pos};
use crate::parse::lexer::{Tok, Token, tokens};

/// Whether a list of these names can stand for `*`.
pub(crate) fn can_be_listed<'n>(mut names: impl Iterator<Item = &'n SmolStr>) -> bool {
    let mut seen = BTreeSet::new();
    names.all(|name| seen.insert(name)) && !seen.is_empty()
}

impl Mentions {
    /// Whether an alias has given the column another name.
    pub(super) fn has_alias(&self, id: ColId) -> bool {
        self.aliases.iter().any(|(own, _)| *own == id)
    }

    /// Whether the text uses a whole row as a value.
    pub(crate) fn has_whole_rows(&self) -> bool {
        !self.rows.is_empty()
    }
}

/// `name(t.*)` for `t.f`, and `name((a))` for `(a).f`. Only a call can have a schema.
pub(super) fn field_call_edits(
    text: &str,
    tokens: &[Token],
    pos: Pos,
    name: Option<String>,
) -> Option<[Edit; 2]> {
    let at = index_at(tokens, pos);
    let dot = at.checked_sub(1)?;
    let (row, field) = (&tokens[row_start(tokens, dot)?..dot], tokens.get(at)?);
    let is_table = row.iter().all(|it| matches!(it.tok, Tok::Word | Tok::Quoted | Tok::Punct(b'.')));
    let goes_on = tokens.get(at + 1).is_some_and(|next| matches!(next.tok, Tok::Punct(b'.' | b'[')));
    let (open, close) = if goes_on { ("(", ")") } else { ("", "") };
    let name = name.unwrap_or_else(|| source(text, field).to_owned());
    let start = row.first()?.pos as usize;
    let star = if is_table { ".*" } else { "" };
    Some([
        (start..start, format!("{open}{name}(")),
        (tokens[dot].pos as usize..field.end as usize, format!("{star}){close}")),
    ])
}

impl ViewText<'_> {
    /// The text with `(row).a, (row).b` for `(row).*`, which then stays the same when the row gets other fields.
    ///
    /// # Errors
    /// Those of reading the text, which has been read before.
    pub fn with_listed_fields(&self) -> Result<String> {
        let tokens = tokens(self.text)?;
        let edit = |(pos, names): (&Pos, &Vec<SmolStr>)| -> Option<Edit> {
            let is_dot = |at: &usize| {
                tokens[*at].tok == Tok::Punct(b'.')
                    && tokens.get(at + 1).is_some_and(|next| source(self.text, next) == "*")
            };
            let dot = (index_at(&tokens, *pos)..tokens.len()).find(is_dot)?;
            let start = tokens[row_start(&tokens, dot)?].pos as usize;
            let row = self.text.get(start..tokens[dot].end as usize)?;
            let fields: Vec<String> =
                names.iter().map(|name| format!("{row}{}", quote_identifier(name))).collect();
            Some((start..tokens[dot + 1].end as usize, fields.join(", ")))
        };
        let mut edits: Vec<Edit> = self.mentions.field_stars.iter().filter_map(edit).collect();
        // Of two that begin at one place, the outer one counts.
        edits.reverse();
        Ok(splice(self.text, 0..self.text.len(), edits))
    }

    /// The text for the time after these columns are dropped. A list of aliases names columns by their positions, so
    /// theirs must go with them.
    ///
    /// # Errors
    /// Those of reading the text, which has been read before.
    pub fn without_aliases(&self, table: DescriptorId, columns: &[ColumnId]) -> Result<String> {
        let tokens = tokens(self.text)?;
        let is_dropped = |id: &ColId| {
            self.mentions.known.get(id).is_some_and(|it| it.0 == table && columns.contains(&it.1))
        };
        let mut lists: BTreeMap<usize, BTreeSet<Pos>> = BTreeMap::new();
        for (_, alias) in self.mentions.aliases.iter().filter(|(id, _)| is_dropped(id)) {
            if let Some(open) = opening(&tokens, index_at(&tokens, alias.pos)) {
                lists.entry(open).or_default().insert(alias.pos);
            }
        }
        let edit = |(open, dropped): (usize, BTreeSet<Pos>)| -> Option<Edit> {
            let close = (open..tokens.len()).find(|at| tokens[*at].tok == Tok::Punct(b')'))?;
            let names = tokens[open + 1..close].iter().step_by(2);
            let kept: Vec<&str> = names
                .filter(|name| !dropped.contains(&name.pos))
                .map(|name| source(self.text, name))
                .collect();
            let list = if kept.is_empty() { " ".to_owned() } else { format!("({})", kept.join(", ")) };
            Some((tokens[open].pos as usize..tokens[close].end as usize, list))
        };
        Ok(splice(self.text, 0..self.text.len(), lists.into_iter().filter_map(edit).collect()))
    }
}

impl Binder<'_> {
    /// The field of a row at this index.
    pub(crate) fn note_field(&mut self, row: Type, at: usize, pos: Pos) {
        if let Some(mentions) = self.noted()
            && let Some(field) = row.composite().and_then(|row| row.fields().get(at))
        {
            mentions.fields.extend(user_type_id(row.into()).map(|ty| (ty, field.id, pos)));
        }
    }

    /// `(row).*` with these fields.
    pub(crate) fn note_field_star<'n>(&mut self, pos: Pos, names: impl Iterator<Item = &'n SmolStr>) {
        if let Some(mentions) = self.noted() {
            let names: Vec<SmolStr> = names.cloned().collect();
            if can_be_listed(names.iter()) {
                mentions.field_stars.insert(pos, names);
            }
        }
    }

    /// The columns that a `*` stands for.
    pub(crate) fn note_listed(&mut self, cols: &[ScopeCol]) {
        if let Some(mentions) = self.noted() {
            mentions.columns.extend(cols.iter().map(|col| (col.id, NO_POS)));
        }
    }

    /// A whole row as a value, and the name of its table.
    pub(crate) fn note_whole_row(&mut self, row: &WholeRow, name: &[Name]) {
        if let (Some(mentions), Some(first), Some(last)) = (self.noted(), row.cols.first(), name.last()) {
            mentions.rows.push((first.id, last.pos));
        }
    }

    /// The columns of a function in FROM that returns rows of this type.
    pub(crate) fn note_result_columns(&mut self, row: &'static CompositeType, cols: &[ColId]) {
        if let Some(mentions) = self.noted().filter(|_| cols.len() == row.fields().len())
            && let Some(ty) = user_type_id(Type::Composite(row).into())
        {
            mentions.known.extend(cols.iter().zip(row.fields()).map(|(id, field)| (*id, (ty, field.id))));
        }
    }

    /// The new name of a column in `t (a, b)`.
    pub(crate) fn note_alias(&mut self, id: ColId, alias: &Name) {
        if let Some(mentions) = self.noted() {
            mentions.aliases.push((id, alias.clone()));
        }
    }
}
