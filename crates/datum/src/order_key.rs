//! Keys that sort as PostgreSQL sorts their values, where the stored order of a type is another one.
//!
//! Indexes keep the stored order, so queries sort and compare by these keys instead. Nothing stores them.
//!
//! | value | its key |
//! |---|---|
//! | hstore, tsvector, tsquery | `bytea` |
//! | jsonb | `bytea`, with the strings in the database's collation |
//! | `character(n)` | the text without its padding |
//! | an array or a row | one of keys |

use std::sync::Arc;

use base::encoding::{put_bytes, put_u32};

use crate::builtin::Builtin;
use crate::collation::Rules;
use crate::error::Result;
use crate::extensions::hstore;
use crate::search::query::{Node, Operator, Tree, tree};
use crate::search::types::{query, vector};
use crate::search::vector::TsVector;
use crate::stack::with_stack;
use crate::{Datum, Type, get};

/// Whether the values of a type need keys. `is_collated` says that the database does not sort text by its bytes.
pub fn is_needed(ty: Type, is_collated: bool) -> bool {
    match ty.innermost() {
        Type::Builtin(Builtin::Hstore | Builtin::TsVector | Builtin::TsQuery) => true,
        Type::Jsonb => is_collated,
        Type::Composite(row) => row.fields().iter().any(|field| is_needed_in_row(field.ty.ty, is_collated)),
        _ => false,
    }
}

/// The same for a field. Outside of a row, a cast removes the padding of `character(n)`.
pub fn is_needed_in_row(ty: Type, is_collated: bool) -> bool {
    ty.innermost() == Type::Bpchar || is_needed(ty, is_collated)
}

/// The type of the keys of a type's values.
pub fn type_for(ty: Type) -> Type {
    match ty {
        Type::Builtin(Builtin::Hstore | Builtin::TsVector | Builtin::TsQuery) | Type::Jsonb => Type::Bytea,
        Type::Array(element) => match type_for(*element) {
            Type::Bytea => Type::Array(&Type::Bytea),
            Type::Record => Type::Array(&Type::Record),
            _ => ty,
        },
        _ if ty.is_row() => Type::Record,
        _ => ty,
    }
}

/// The key of a value of this type, in a database with this collation.
pub fn of(value: &Datum, ty: Type, rules: Option<&Rules>) -> Result<Datum> {
    let mut out = Vec::new();
    match value {
        Datum::Packed(Builtin::Hstore, _) => put_hstore(&hstore::pairs(value)?, &mut out),
        Datum::Packed(Builtin::TsVector, _) => put_vector(&vector(value)?, &mut out),
        Datum::Packed(Builtin::TsQuery, _) => {
            put_query(&query(value)?.nodes, &mut out);
            // Queries with other weights or prefixes are not equal.
            out.extend_from_slice(get::packed(value)?);
        }
        Datum::Jsonb(document) => {
            let put_text = |text: &str, out: &mut Vec<u8>| match rules {
                Some(rules) => {
                    let mut key = Vec::new();
                    rules.sort_key(text, &mut key);
                    put_bytes(out, &key);
                }
                None => put_bytes(out, text.as_bytes()),
            };
            crate::key::encode_jsonb(document, true, &put_text, &mut out);
        }
        Datum::Text(_) if ty == Type::Bpchar => return Ok(value.unpadded()),
        Datum::Array(array) => {
            let element = ty.element().unwrap_or(array.element);
            let items = array.items.iter().map(|item| of(item, element, rules)).collect::<Result<_>>()?;
            return Ok(Datum::Array(Arc::new(array.with_items(type_for(element), items))));
        }
        Datum::Record(row) => {
            let fields = row.fields.iter().zip(&row.types);
            let fields = fields.map(|(field, ty)| with_stack(|| of(field, *ty, rules)));
            let types = row.types.iter().map(|ty| type_for(*ty)).collect();
            return Ok(Datum::record(fields.collect::<Result<_>>()?, types));
        }
        other => return Ok(other.clone()),
    }
    Ok(Datum::bytea(out))
}

/// All texts as one, then the number of pairs, then the length of each text. NULL follows the empty text.
fn put_hstore(pairs: &[hstore::Pair<'_>], out: &mut Vec<u8>) {
    let texts = || pairs.iter().flat_map(|(key, value)| [Some(*key), *value]);
    put_bytes(out, texts().flatten().collect::<String>().as_bytes());
    put_u32(out, pairs.len() as u32);
    for text in texts() {
        put_u32(out, text.map_or(0, str::len) as u32);
        out.push(u8::from(text.is_none()));
    }
}

/// The size that the vector has in PostgreSQL, then the number of lexemes, then each of them. Positions descend.
fn put_vector(vector: &TsVector, out: &mut Vec<u8>) {
    let size = vector.lexemes.iter().fold(0_usize, |size, lexeme| match lexeme.positions.len() {
        0 => size + lexeme.text.len(),
        positions => (size + lexeme.text.len()).next_multiple_of(2) + 2 + 2 * positions,
    });
    put_u32(out, (size + 4 * vector.lexemes.len()) as u32);
    put_u32(out, vector.lexemes.len() as u32);
    for lexeme in &vector.lexemes {
        out.push(u8::from(lexeme.positions.is_empty()));
        put_bytes(out, lexeme.text.as_bytes());
        put_u32(out, !(lexeme.positions.len() as u32));
        for position in &lexeme.positions {
            out.extend((!position.at).to_be_bytes());
            out.push(!position.weight);
        }
    }
}

/// The number of nodes, then the size of the words, then the tree.
fn put_query(nodes: &[Node], out: &mut Vec<u8>) {
    let mut shape = Vec::new();
    let size = put_tree(nodes, &mut shape);
    put_u32(out, nodes.len() as u32);
    put_u32(out, size as u32);
    out.extend(shape);
}

/// The kind of the root, then its operands from right to left. Returns the size of the words, each with an end mark.
fn put_tree(nodes: &[Node], out: &mut Vec<u8>) -> usize {
    with_stack(|| match tree(nodes) {
        Tree::Empty => 0,
        Tree::Binary(left, operator, right) => {
            let (kind, distance): (u8, u16) = match operator {
                Operator::Phrase(distance) => (0, distance),
                Operator::Or => (1, 0),
                Operator::And => (2, 0),
            };
            out.push(kind);
            let size = put_tree(right, out) + put_tree(left, out);
            out.extend((!distance).to_be_bytes());
            size
        }
        Tree::Not(operand) => {
            out.push(3);
            put_tree(operand, out)
        }
        Tree::Word(word) => {
            out.push(4);
            // Checksums descend, as signed numbers.
            put_u32(out, checksum(word.text.as_bytes()) ^ 0x7fff_ffff);
            put_bytes(out, word.text.as_bytes());
            word.text.len() + 1
        }
    })
}

/// PostgreSQL's checksum of a word. It is no standard CRC-32: it has the reflected table, but shifts to the left.
fn checksum(bytes: &[u8]) -> u32 {
    let entry = |index: u32| (0..8).fold(index, |bits, _| (bits >> 1) ^ ((bits & 1) * 0xedb8_8320));
    !bytes.iter().fold(u32::MAX, |sum, byte| entry((sum >> 24) ^ u32::from(*byte)) ^ (sum << 8))
}
