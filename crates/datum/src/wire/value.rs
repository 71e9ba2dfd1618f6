//! Types, values, batches and errors.

use std::sync::Arc;

use base::encoding::{DecodeError, take_u8};

use super::{Decoded, Wire, put_list, room, take_str};
use crate::builtin::Builtin;
use crate::builtin::range::user::{RangeDefinition, TypeIdentity};
use crate::codec::{put_entry, take_body, take_varint};
use crate::collation::{Collation, Rules};
use crate::enums::{EnumDefinition, EnumLabel};
use crate::error::sqlstate;
use crate::value::Array;
use crate::{Batch, ColumnType, Datum, Error, Type};

/// Most levels of nested arrays and rows: as many as a row on disk can have.
const DEPTH_MAX: usize = 400;

const SCALAR: u8 = 0;
const ENUM: u8 = 1;
const ARRAY: u8 = 2;
const COMPOSITE: u8 = 3;
const RANGE: u8 = 4;
/// A range type with a collation, which precedes its definition. There is none below cluster version 9.
const COLLATED_RANGE: u8 = 5;

impl Wire for Type {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Type::Array(element) => {
                out.push(ARRAY);
                element.put(out);
            }
            Type::Enum(found) => {
                out.push(ENUM);
                found.definition().put(out);
            }
            Type::Composite(found) => {
                out.push(COMPOSITE);
                super::composite::put(found.definition(), out);
            }
            Type::Range(found) => {
                match found.definition().collation {
                    Some(collation) => {
                        out.push(COLLATED_RANGE);
                        (collation.oid(), collation.rules().tag().to_owned()).put(out);
                    }
                    None => out.push(RANGE),
                }
                found.definition().put(out);
            }
            scalar => {
                out.push(SCALAR);
                scalar.oid().put(out);
            }
        }
    }

    fn take(input: &mut &[u8]) -> Decoded<Type> {
        take_type(input, 0)
    }
}

pub(super) fn take_type(input: &mut &[u8], depth: usize) -> Decoded<Type> {
    match take_u8(input)? {
        SCALAR => Type::from_oid(u32::take(input)?).ok_or(DecodeError("unknown type")),
        ENUM => Ok(EnumDefinition::take(input)?.intern()),
        COMPOSITE => Ok(super::composite::take(input, depth)?.intern()),
        RANGE => Ok(RangeDefinition::take(input)?.intern()),
        COLLATED_RANGE => {
            let oid = u32::take(input)?;
            let rules = Rules::from_tag(take_str(input)?).ok_or(DecodeError("unknown collation"))?;
            let collation = Some(Collation::with_rules(oid, rules));
            Ok(RangeDefinition { collation, ..RangeDefinition::take(input)? }.intern())
        }
        ARRAY if input.first() == Some(&ARRAY) => Err(DecodeError("array of arrays")),
        ARRAY => match take_type(input, depth + 1)? {
            Type::Array(_) => Err(DecodeError("array of arrays")),
            element => Ok(Type::Array(&element.facts().ty)),
        },
        _ => Err(DecodeError("unknown kind of type")),
    }
}

impl Wire for EnumDefinition {
    fn put(&self, out: &mut Vec<u8>) {
        (self.oid, self.array_oid, self.name.clone()).put(out);
        self.shown.put(out);
        put_list(&self.labels.iter().cloned().collect::<Vec<EnumLabel>>(), out);
    }

    fn take(input: &mut &[u8]) -> Decoded<EnumDefinition> {
        let (oid, array_oid, name) = Wire::take(input)?;
        let shown = Wire::take(input)?;
        let labels: Vec<EnumLabel> = Wire::take(input)?;
        Ok(EnumDefinition { oid, array_oid, name, shown, labels: labels.into_iter().collect() })
    }
}

impl Wire for EnumLabel {
    fn put(&self, out: &mut Vec<u8>) {
        self.rank.put(out);
        self.name.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<EnumLabel> {
        Ok(EnumLabel { rank: Wire::take(input)?, name: Wire::take(input)? })
    }
}

impl Wire for RangeDefinition {
    fn put(&self, out: &mut Vec<u8>) {
        (self.subtype.oid(), self.is_multirange).put(out);
        for identity in [&self.own, &self.partner] {
            (identity.oid, identity.array_oid, identity.name.clone()).put(out);
            identity.shown.put(out);
        }
    }

    fn take(input: &mut &[u8]) -> Decoded<RangeDefinition> {
        let (subtype, is_multirange) = Wire::take(input)?;
        let subtype = Type::from_oid(subtype).ok_or(DecodeError("unknown type"))?;
        let mut identity = || -> Decoded<TypeIdentity> {
            let (oid, array_oid, name) = Wire::take(input)?;
            Ok(TypeIdentity { oid, array_oid, name, shown: Wire::take(input)? })
        };
        Ok(RangeDefinition {
            subtype,
            collation: None,
            is_multirange,
            own: identity()?,
            partner: identity()?,
        })
    }
}

impl Wire for ColumnType {
    fn put(&self, out: &mut Vec<u8>) {
        self.ty.put(out);
        self.typmod.put(out);
    }

    fn take(input: &mut &[u8]) -> Decoded<ColumnType> {
        Ok(ColumnType::with_typmod(Wire::take(input)?, Wire::take(input)?))
    }
}

const NULL: u8 = 0;
const PACKED: u8 = 20;
/// No node reads this kind.
const REFUSED: u8 = 199;
const ITEMS: u8 = 200;
const RECORD: u8 = 201;
const COMPOSITE_VALUE: u8 = 202;
/// An array of several dimensions: those after the first one follow its elements.
const SHAPED: u8 = 203;

/// The kind of a value that is neither an array nor a row, and a type that reads it back.
fn kind(datum: &Datum) -> Option<u8> {
    Some(match datum {
        Datum::Null => NULL,
        Datum::Bool(_) => 1,
        Datum::Int2(_) => 2,
        Datum::Int4(_) => 3,
        Datum::Int8(_) => 4,
        Datum::Float4(_) => 5,
        Datum::Float8(_) => 6,
        Datum::Numeric(_) => 7,
        Datum::Text(_) => 8,
        Datum::Bytea(_) => 9,
        Datum::Date(_) => 10,
        Datum::Time(_) => 11,
        Datum::TimeTz(..) => 12,
        Datum::Timestamp(_) => 13,
        Datum::TimestampTz(_) => 14,
        Datum::Interval(_) => 15,
        Datum::Uuid(_) => 16,
        Datum::Json(_) => 17,
        Datum::Jsonb(_) => 18,
        Datum::Oid(_) => 19,
        Datum::Packed(..) => PACKED,
        Datum::Apart(_) => REFUSED,
        Datum::Array(_) | Datum::Record(_) => return None,
    })
}

const KINDS: [Type; 19] = [
    Type::Bool,
    Type::Int2,
    Type::Int4,
    Type::Int8,
    Type::Float4,
    Type::Float8,
    Type::Numeric,
    Type::Text,
    Type::Bytea,
    Type::Date,
    Type::Time,
    Type::TimeTz,
    Type::Timestamp,
    Type::TimestampTz,
    Type::Interval,
    Type::Uuid,
    Type::Json,
    Type::Jsonb,
    Type::Oid,
];

impl Wire for Datum {
    fn put(&self, out: &mut Vec<u8>) {
        match (kind(self), self) {
            (Some(NULL), _) => out.push(NULL),
            (_, Datum::Packed(ty, _)) => {
                out.push(PACKED);
                ty.definition().facts.oid.put(out);
                put_entry(out, 0, self);
            }
            (Some(kind), value) => {
                out.push(kind);
                put_entry(out, 0, value);
            }
            (None, Datum::Array(array)) => {
                out.push(if array.inner.is_empty() { ITEMS } else { SHAPED });
                array.element.put(out);
                array.lower.put(out);
                put_list(&array.items, out);
                if !array.inner.is_empty() {
                    array.inner.iter().map(|d| (d.lower, d.len)).collect::<Vec<_>>().put(out);
                }
            }
            (None, Datum::Record(record)) => {
                if let Some(composite) = record.composite {
                    out.push(COMPOSITE_VALUE);
                    Type::Composite(composite).put(out);
                    return put_list(&record.fields, out);
                }
                out.push(RECORD);
                put_list(&record.fields, out);
                record.types.iter().for_each(|ty| ty.put(out));
                record.names.as_ref().map(|names| names.to_vec()).put(out);
            }
            // Everything else has a kind.
            (None, _) => out.push(NULL),
        }
    }

    fn take(input: &mut &[u8]) -> Decoded<Datum> {
        take_datum(input, 0)
    }
}

fn take_datum(input: &mut &[u8], depth: usize) -> Decoded<Datum> {
    if depth > DEPTH_MAX {
        return Err(DecodeError("a value is nested too deep"));
    }
    match take_u8(input)? {
        NULL => Ok(Datum::Null),
        tag @ (ITEMS | SHAPED) => {
            let (element, lower) = (Type::take(input)?, i32::take(input)?);
            let items = take_data(input, depth + 1)?;
            let inner: Vec<(i32, usize)> = if tag == SHAPED { Wire::take(input)? } else { Vec::new() };
            let inner =
                inner.into_iter().map(|(lower, len)| crate::arrays::Dimension { lower, len }).collect();
            Array::checked(element, lower, inner, items)
                .map(Datum::from)
                .ok_or(DecodeError("invalid array dimensions"))
        }
        COMPOSITE_VALUE => {
            let composite = Type::take(input)?.composite().ok_or(DecodeError("not a composite type"))?;
            Ok(composite.value(take_data(input, depth + 1)?))
        }
        RECORD => {
            let fields = take_data(input, depth + 1)?;
            let types = fields.iter().map(|_| Type::take(input)).collect::<Decoded<Vec<Type>>>()?;
            let names: Option<Vec<smol_str::SmolStr>> = Wire::take(input)?;
            Ok(Datum::named_record(fields, types, names.map(Arc::from)))
        }
        PACKED => {
            let ty = Builtin::from_oid(u32::take(input)?).ok_or(DecodeError("unknown type"))?;
            let header = take_varint(input)?;
            take_body(input, header & 7, Type::Builtin(ty), depth)
        }
        kind => {
            let ty = KINDS.get(usize::from(kind) - 1).ok_or(DecodeError("unknown kind of value"))?;
            let header = take_varint(input)?;
            take_body(input, header & 7, *ty, depth)
        }
    }
}

fn take_data(input: &mut &[u8], depth: usize) -> Decoded<Vec<Datum>> {
    let count = take_varint(input)?;
    let mut items = Vec::with_capacity(room(count, input));
    for _ in 0..count {
        items.push(take_datum(input, depth)?);
    }
    Ok(items)
}

impl Wire for Batch {
    fn put(&self, out: &mut Vec<u8>) {
        self.width().put(out);
        self.len().put(out);
        put_list(self.values(), out);
    }

    fn take(input: &mut &[u8]) -> Decoded<Batch> {
        let (width, len) = (usize::take(input)?, usize::take(input)?);
        Batch::from_values(width, len, take_data(input, 0)?).ok_or(DecodeError("batch with missing values"))
    }
}

impl Wire for Error {
    fn put(&self, out: &mut Vec<u8>) {
        let fields = self.fields();
        fields.code.to_owned().put(out);
        fields.message.put(out);
        fields.position.put(out);
        for text in [
            &fields.detail,
            &fields.hint,
            &fields.schema,
            &fields.table,
            &fields.column,
            &fields.data_type,
            &fields.constraint,
            &fields.context,
        ] {
            text.put(out);
        }
    }

    fn take(input: &mut &[u8]) -> Decoded<Error> {
        let code = take_str(input)?;
        // A code that only a newer version knows is still decoded as an error.
        let code = sqlstate::ALL.iter().find(|known| **known == code).unwrap_or(&sqlstate::INTERNAL_ERROR);
        let mut error = Error::new(code, String::take(input)?);
        let fields = error.fields_mut();
        fields.position = Wire::take(input)?;
        for text in [
            &mut fields.detail,
            &mut fields.hint,
            &mut fields.schema,
            &mut fields.table,
            &mut fields.column,
            &mut fields.data_type,
            &mut fields.constraint,
            &mut fields.context,
        ] {
            *text = Wire::take(input)?;
        }
        Ok(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::enums::first_ranks;
    use crate::{FormatSettings, text};

    fn back(value: &Datum) -> Datum {
        Datum::from_bytes(&value.to_bytes()).expect("reads what it wrote")
    }

    #[test]
    fn values_of_every_type_round_trip() {
        let settings = FormatSettings::default();
        let written = [
            (Type::Bool, "t"),
            (Type::Int2, "-3"),
            (Type::Int4, "2147483647"),
            (Type::Int8, "-9223372036854775808"),
            (Type::Float4, "-1.5"),
            (Type::Float8, "Infinity"),
            (Type::Numeric, "123456789012345678901234567890.120"),
            (Type::Text, "ä"),
            (Type::Char, "x"),
            (Type::Bytea, "\\x00ff"),
            (Type::Date, "2024-02-29"),
            (Type::Time, "12:30:00.5"),
            (Type::TimeTz, "12:30:00+02"),
            (Type::Timestamp, "infinity"),
            (Type::TimestampTz, "2024-02-29 12:00:00+00"),
            (Type::Interval, "1 mon -2 days 00:00:01"),
            (Type::Uuid, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"),
            (Type::Json, "{\"a\": 1}"),
            (Type::Jsonb, "{\"a\": [1, null]}"),
            (Type::Oid, "4294967295"),
            (Type::Array(&Type::Numeric), "[2:3]={1.50,NULL}"),
            (Type::Int2Vector, "1 2"),
        ];
        let mut fields = vec![Datum::Null];
        let mut types = vec![Type::Text];
        for (ty, written) in written {
            let value = text::from_text(written, ColumnType::plain(ty), &settings).expect("reads");
            let again = back(&value);
            assert_eq!(text::to_string(&again, ty, &settings), text::to_string(&value, ty, &settings));
            assert_eq!(again, value, "{ty}");
            fields.push(value);
            types.push(ty);
        }
        let row = Datum::record(fields, types);
        assert_eq!(back(&row), row);
    }

    #[test]
    fn enum_types_are_sent_with_their_definition() {
        let labels =
            first_ranks().zip(["sad", "ok"]).map(|(rank, name)| EnumLabel { rank, name: name.into() });
        let (name, shown, labels) = ("far".to_owned(), "far".to_owned(), labels.collect());
        let definition = EnumDefinition { oid: 70_100, array_oid: 70_101, name, shown, labels };
        // A type that this process has not seen yet, as if another node had sent it.
        let mut bytes = vec![ARRAY, ENUM];
        definition.put(&mut bytes);
        let ty = Type::from_bytes(&bytes).expect("reads");
        assert_eq!((ty.oid(), ty.enum_type().map(|e| e.labels().len())), (70_101, Some(2)));
        assert_eq!(ty.to_bytes(), bytes);
    }

    #[test]
    fn errors_keep_their_fields() {
        let error = Error::new(sqlstate::UNIQUE_VIOLATION, "duplicate key")
            .detail("Key (a)=(1) already exists.")
            .table("public", "t")
            .constraint("t_pkey")
            .at(7);
        assert_eq!(Error::from_bytes(&error.to_bytes()).as_ref(), Ok(&error));
        let mut newer = error.to_bytes();
        newer[1..6].copy_from_slice(b"99ZZZ");
        assert_eq!(Error::from_bytes(&newer).map(|e| e.code()), Ok("XX000"));
    }

    #[test]
    fn broken_bytes_are_errors() {
        let value = Datum::array(Type::Text, vec![Datum::text("abc"), Datum::Null]);
        let bytes = value.to_bytes();
        for end in 0..bytes.len() {
            assert!(Datum::from_bytes(&bytes[..end]).is_err());
        }
        assert!(Datum::from_bytes(&[&bytes[..], &[0]].concat()).is_err());
        assert!(Datum::from_bytes(&[ITEMS, SCALAR, 25, 0, 1].repeat(1000)).is_err(), "it never ends");
        assert!(Datum::from_bytes(&[100]).is_err());
    }
}
