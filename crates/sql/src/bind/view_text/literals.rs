//! The quoted literals in a stored query: the values of dates and times, and names of objects.

use std::collections::{BTreeMap, BTreeSet};

use catalog::names::name_parts;
use catalog::{DescriptorId, Doubt, Relation};
use datum::datetime::TimeZone;
use datum::{Datum, Type};
use smol_str::SmolStr;

use super::{Edit, Mentions, source};
use crate::bind::Binder;
use crate::bind::definition_literals::fixed_text;
use crate::deparse::{qualified, quote_string};
use crate::logical::ColId;
use crate::parse::ast::{NO_POS, Pos};
use crate::parse::lexer::{self, Tok, Token};

/// A literal that was read as a value of some type.
#[derive(Debug)]
pub(crate) struct Reading {
    pub pos: Pos,
    pub written: SmolStr,
    /// If its type has dates, times or intervals: the value, and the zone in which it was read.
    pub value: Option<(Datum, Type, TimeZone)>,
    /// Empty unless an older definition has it.
    pub doubts: BTreeSet<Doubt>,
}

/// The value of a token, if it is a string.
pub(super) fn string(text: &str, token: &Token) -> Option<String> {
    matches!(token.tok, Tok::String | Tok::Escape | Tok::UnicodeString | Tok::Dollar)
        .then(|| lexer::string_value(token.tok, source(text, token), token.pos as usize).ok())?
}

/// `[]` of `shop.size[]`, and `(int)` of `total(int)`.
pub(crate) fn after_name(literal: &str) -> &str {
    let parts = lexer::tokens(literal).unwrap_or_default();
    let rest = parts.iter().find(|part| matches!(part.tok, Tok::Punct(b'(' | b'[')));
    rest.and_then(|rest| literal.get(rest.pos as usize..)).unwrap_or_default()
}

impl Mentions {
    /// Writes dates, times and intervals so that no setting changes them. `zone` replaces that of the author.
    pub(super) fn value_edits(&self, text: &str, tokens: &[Token], zone: Option<&TimeZone>) -> Vec<Edit> {
        if self.readings.iter().all(|reading| reading.value.is_none()) {
            return Vec::new();
        }
        let strings: BTreeMap<Pos, (Pos, String)> =
            tokens.iter().filter_map(|token| Some((token.pos, (token.end, string(text, token)?)))).collect();
        let is_placed = |it: &&Reading| strings.get(&it.pos).is_some_and(|(_, value)| *value == it.written);
        let (placed, others): (Vec<_>, Vec<_>) = self.readings.iter().partition(is_placed);
        let mut by_pos: BTreeMap<Pos, Vec<&Reading>> = BTreeMap::new();
        placed.into_iter().for_each(|reading| by_pos.entry(reading.pos).or_default().push(reading));
        // A literal in a row or an array may be read with the position of that.
        let mut by_text: BTreeMap<&str, Vec<&Reading>> = BTreeMap::new();
        for reading in others.into_iter().filter(|reading| reading.value.is_some()) {
            by_text.entry(&reading.written).or_default().push(reading);
        }
        let edit = |(pos, (end, written)): (&Pos, &(Pos, String))| {
            let readings = by_pos.get(pos).or_else(|| by_text.get(written.as_str()))?;
            if readings.iter().any(|reading| reading.doubts.contains(&Doubt::Clock)) {
                return None;
            }
            let values: Vec<_> = readings.iter().filter_map(|reading| reading.value.as_ref()).collect();
            // `'…' BETWEEN a AND b` may be read as two types. In the author's zone, the longer form serves both.
            let zone = zone.filter(|_| values.windows(2).all(|pair| pair[0].1 == pair[1].1));
            let forms = values.iter().map(|(value, ty, own)| fixed_text(value, *ty, zone.unwrap_or(own)));
            Some((*pos as usize..*end as usize, quote_string(&forms.max_by_key(String::len)?)))
        };
        strings.iter().filter_map(edit).collect()
    }

    /// Gives the indexes in literals their schemas.
    pub(super) fn index_edits(&self, text: &str, tokens: &[Token]) -> Vec<Edit> {
        let edit = |token: &Token| {
            let (_, name) = self.literal_indexes.get(&token.pos).filter(|_| string(text, token).is_some())?;
            Some((token.pos as usize..token.end as usize, quote_string(name)))
        };
        tokens.iter().filter_map(edit).collect()
    }

    /// The literals with the new name of an index.
    pub(super) fn renamed_index_edits(
        &self,
        text: &str,
        tokens: &[Token],
        oid: DescriptorId,
        new_schema: Option<&str>,
        new: &str,
    ) -> Vec<Edit> {
        let edit = |token: &Token| {
            let (_, name) = self.literal_indexes.get(&token.pos).filter(|(own, _)| *own == oid)?;
            let schema = name_parts(name).into_iter().next().filter(|_| string(text, token).is_some())?;
            Some((
                token.pos as usize..token.end as usize,
                quote_string(&qualified(new_schema.unwrap_or(&schema), new)),
            ))
        };
        tokens.iter().filter_map(edit).collect()
    }

    /// The literals that name objects.
    pub(super) fn naming_literals(&self) -> impl Iterator<Item = &(DescriptorId, Pos)> {
        let relations = self.sequences.iter().chain(&self.literal_tables);
        relations.chain(&self.search_objects).chain(&self.literal_objects)
    }

    /// `'shop.orders'` for the literal `'orders'`, and `'shop.total(int)'` for `'total(int)'`.
    pub(super) fn name_edits(
        &self,
        text: &str,
        tokens: &[Token],
        name: &dyn Fn(DescriptorId) -> Option<String>,
    ) -> Vec<Edit> {
        let edit = |literal: &(DescriptorId, Pos)| {
            let token = &tokens[tokens.binary_search_by_key(&literal.1, |token| token.pos).ok()?];
            let written = string(text, token)?;
            let rest = if self.literal_objects.contains(literal) { after_name(&written) } else { "" };
            Some((token.pos as usize..token.end as usize, quote_string(&(name(literal.0)? + rest))))
        };
        self.naming_literals().filter_map(edit).collect()
    }
}

impl Binder<'_> {
    pub(crate) fn note_reading(&mut self, reading: Reading) {
        if let Some(mentions) = self.noted() {
            mentions.readings.push(reading);
        }
    }

    pub(crate) fn note_national_string(&mut self, pos: Pos) {
        if let Some(mentions) = self.noted() {
            mentions.national_strings.insert(pos);
        }
    }

    /// A literal of regclass. `name` has the schema, unless that is temporary.
    pub(crate) fn note_literal_relation(
        &mut self,
        relation: Relation,
        oid: DescriptorId,
        name: Option<&str>,
        pos: Pos,
    ) {
        let Some(mentions) = self.noted().filter(|_| pos != NO_POS) else { return };
        match relation {
            Relation::Table(id) => mentions.literal_tables.push((id, pos)),
            Relation::Sequence(id) => mentions.sequences.push((id, pos)),
            Relation::Index(..) => {
                mentions.literal_indexes.extend(name.map(|name| (pos, (oid, name.to_owned()))))
            }
        }
    }

    /// A literal of regtype, regproc or regprocedure that names a user's object.
    pub(crate) fn note_literal_object(&mut self, id: DescriptorId, pos: Pos) {
        if let Some(mentions) = self.noted() {
            mentions.literal_objects.push((id, pos));
        }
    }

    /// An item of a select list. If it is a literal, UNION or INSERT may give it its type later.
    pub(crate) fn note_item(&mut self, id: ColId, pos: Pos) {
        if self.cols[id as usize].ty.ty == Type::Unknown
            && pos != NO_POS
            && let Some(mentions) = self.noted()
        {
            mentions.untyped_items.insert(id, pos);
        }
    }

    /// The position of such an item.
    pub(crate) fn item_position(&self, id: ColId) -> Option<Pos> {
        self.mentions.as_ref().filter(|_| self.is_noting())?.untyped_items.get(&id).copied()
    }
}
