//! The values of enums in the literals of a stored query, also inside of arrays and rows.

use std::collections::BTreeSet;

use catalog::DescriptorId;
use datum::datetime::TimeZone;
use datum::{Datum, Type};
use smol_str::SmolStr;
use sql_eval::Expr;

use super::extents::index_at;
use super::literals::string;
use super::{Edit, Mentions};
use crate::bind::Binder;
use crate::bind::definition_literals::fixed_text;
use crate::deparse::quote_string;
use crate::parse::ast::{self, ExprKind, NO_POS, Pos};
use crate::parse::lexer::Token;

/// A literal whose type is or contains an enum.
#[derive(Debug)]
pub(super) struct EnumLiteral {
    pos: Pos,
    written: SmolStr,
    value: Datum,
    ty: Type,
    pub enums: BTreeSet<DescriptorId>,
}

impl Mentions {
    /// The literals with the new name of a value of an enum.
    pub(super) fn label_edits(
        &self,
        text: &str,
        tokens: &[Token],
        ty: DescriptorId,
        (old, new): (&str, &str),
    ) -> Vec<Edit> {
        let edit = |literal: &EnumLiteral| -> Option<Edit> {
            let token = tokens.get(index_at(tokens, literal.pos))?;
            // A literal may be read with the position of an expression around it.
            string(text, token).filter(|value| *value == literal.written)?;
            let written = |value: &Datum| fixed_text(value, literal.ty, &TimeZone::utc());
            let renamed = written(&with_label(&literal.value, literal.ty, ty, (old, new)));
            let range = token.pos as usize..token.end as usize;
            (renamed != written(&literal.value)).then(|| (range, quote_string(&renamed)))
        };
        self.labels.iter().filter(|literal| literal.enums.contains(&ty)).filter_map(edit).collect()
    }
}

/// The value with the new name in place of a label of the enum `of`. It serves only to be written as text.
fn with_label(value: &Datum, ty: Type, of: DescriptorId, (old, new): (&str, &str)) -> Datum {
    match (value, ty) {
        (Datum::Int8(rank), Type::Enum(found))
            if found.definition().oid == of.0 && found.name_of(*rank) == Some(old) =>
        {
            Datum::text(new)
        }
        (Datum::Array(array), _) => {
            let items = array.items.iter().map(|item| with_label(item, array.element, of, (old, new)));
            array.with_items(array.element, items.collect()).into()
        }
        (Datum::Record(record), _) => {
            let fields = record.fields.iter().zip(&record.types);
            let fields = fields.map(|(field, ty)| with_label(field, *ty, of, (old, new)));
            Datum::record(fields.collect(), record.types.clone())
        }
        _ => value.clone(),
    }
}

fn add_enums(ty: Type, enums: &mut BTreeSet<DescriptorId>) {
    match ty.innermost() {
        Type::Enum(found) => enums.extend([DescriptorId(found.definition().oid)]),
        Type::Composite(row) => row.fields().iter().for_each(|field| add_enums(field.ty.ty, enums)),
        _ => {}
    }
}

impl Binder<'_> {
    /// If the expression is ROW(…): it may be converted to a composite type at this position.
    pub(crate) fn note_row_fields(&mut self, row: &ast::Expr, pos: Pos) {
        if let ExprKind::Row(fields) = &row.kind
            && let Some(mentions) = self.noted().filter(|_| pos != NO_POS)
        {
            mentions.row_fields.insert(pos, fields.iter().map(|field| field.pos).collect());
        }
    }

    /// The positions of the fields of such a row, unless a `*` has changed their number.
    pub(crate) fn field_positions(&mut self, row: Pos, width: usize) -> Option<Vec<Pos>> {
        self.noted()?.row_fields.get(&row).filter(|fields| fields.len() == width).cloned()
    }

    /// A quoted literal that has been read.
    pub(crate) fn note_labels(&mut self, literal: &Expr, written: &SmolStr, pos: Pos) {
        let (Some(mentions), Expr::Const(value, ty)) = (self.noted().filter(|_| pos != NO_POS), literal)
        else {
            return;
        };
        let mut enums = BTreeSet::new();
        add_enums(*ty, &mut enums);
        if !enums.is_empty() {
            mentions.labels.push(EnumLiteral {
                pos,
                written: written.clone(),
                value: value.clone(),
                ty: *ty,
                enums,
            });
        }
    }
}
