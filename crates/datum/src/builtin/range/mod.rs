//! Range and multirange types. A value of either is a sorted list of spans that neither overlap nor touch. A range has
//! at most one span, so the same code serves both.
//!
//! ```text
//!   stored:  the spans in their order; nothing if the value is empty
//!   span     lower cut · upper cut
//!   cut      00 (no lower bound) | 01 · the value as in a key · 00 before it or 01 after it | 02 (no upper bound)
//! ```
//! These bytes sort as PostgreSQL sorts the values. Keys lose the scale of numbers. So numrange and nummultirange are
//! [`Order::Keyed`]: the rest has the values of the cuts once more, in the format of [`crate::codec`].
//!
//! The values of [`user`] types are always [`Order::Keyed`]. Their key begins with the OID of the subtype (4 bytes, big
//! endian). They have a rest only if keys lose a part of the subtype's values.
//!
//! If such a type has a collation, its cuts have [collation keys](collation::key), and the rest has the texts. Its key
//! begins with four zeros before the OID of the subtype, and the tag of the collation follows that OID.

mod text;
pub mod user;

use base::encoding::{put_bytes, take_bytes};

use super::{Builtin, Cast, Definition, Order, damaged, facts, keyed, split_keyed, take};
use crate::answer::Answer;
use crate::cast::CastContext;
use crate::collation::{self, Rules};
use crate::error::{Error, Result, out_of_range, sqlstate};
use crate::types::TypeFacts;
use crate::{Datum, Type, codec, datetime, key};

/// Begins the key of a value whose type has a collation. No type has this OID.
const COLLATED: [u8; 4] = [0; 4];

/// A range type, its multirange type, and the type of their elements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Family {
    /// The range type.
    pub range: Type,
    /// The multirange type.
    pub multirange: Type,
    /// The subtype.
    pub element: Type,
}

macro_rules! families {
    ($($element:ident, $order:ident, $align:literal:
        $range_static:ident (Builtin::$range:ident, $($range_facts:literal),*),
        $multi_static:ident (Builtin::$multi:ident, $($multi_facts:literal),*);)*) => {
        /// All built-in range types.
        pub static FAMILIES: &[Family] = &[$(Family {
            range: Type::Builtin(Builtin::$range),
            multirange: Type::Builtin(Builtin::$multi),
            element: Type::$element,
        }),*];
        /// The tags of the values of each range type and of its multirange type.
        static TAGS: &[(Builtin, Builtin)] =
            &[$((Builtin::$range, Builtin::$multi),)* (Builtin::UserRange, Builtin::UserMultirange)];
        $(
            pub(super) static $range_static: Definition = Definition {
                casts: &[to_multirange(Builtin::$range, Builtin::$multi)],
                ..families!(@one $range, $order, $align, [$($range_facts),*], "range")
            };
            pub(super) static $multi_static: Definition =
                families!(@one $multi, $order, $align, [$($multi_facts),*], "multirange");
        )*
    };
    (@one $ty:ident, $order:ident, $align:literal, [$($facts:literal),*], $io:literal) => {
        Definition {
            order: Order::$order,
            stable_text: true,
            ..Definition::new(
                TypeFacts {
                    align: $align,
                    ..facts(Builtin::$ty, $($facts),*, 'R', [
                        concat!($io, "_in"), concat!($io, "_out"), concat!($io, "_recv"), concat!($io, "_send"),
                    ])
                },
                |input, settings| text::parse(input, Shape::built_in(Builtin::$ty)?, settings)?.bytes(),
                |bytes, settings, out| text::write(&Spans::read(Builtin::$ty, bytes)?, settings, out),
                |bytes| text::receive(bytes, Shape::built_in(Builtin::$ty)?)?.bytes(),
                |bytes, out| text::send(&Spans::read(Builtin::$ty, bytes)?, out),
            )
        }
    };
}

families! {
    Int4, Bytes, 'i': INT4 (Builtin::Int4Range, "int4range", 3904, 3905),
        INT4_MULTI (Builtin::Int4Multirange, "int4multirange", 4451, 6150);
    Int8, Bytes, 'd': INT8 (Builtin::Int8Range, "int8range", 3926, 3927),
        INT8_MULTI (Builtin::Int8Multirange, "int8multirange", 4536, 6157);
    Numeric, Keyed, 'i': NUM (Builtin::NumRange, "numrange", 3906, 3907),
        NUM_MULTI (Builtin::NumMultirange, "nummultirange", 4532, 6151);
    Date, Bytes, 'i': DATE (Builtin::DateRange, "daterange", 3912, 3913),
        DATE_MULTI (Builtin::DateMultirange, "datemultirange", 4535, 6155);
    Timestamp, Bytes, 'd': TS (Builtin::TsRange, "tsrange", 3908, 3909),
        TS_MULTI (Builtin::TsMultirange, "tsmultirange", 4533, 6152);
    TimestampTz, Bytes, 'd': TSTZ (Builtin::TstzRange, "tstzrange", 3910, 3911),
        TSTZ_MULTI (Builtin::TstzMultirange, "tstzmultirange", 4534, 6153);
}

/// The values of all users' range types. They have the OID of anyrange, but no row in pg_type.
pub(super) static USER: Definition = Definition {
    casts: &[to_multirange(Builtin::UserRange, Builtin::UserMultirange)],
    ..families!(@one UserRange, Keyed, 'd', ["anyrange", 3831, 0], "range")
};
pub(super) static USER_MULTI: Definition =
    families!(@one UserMultirange, Keyed, 'd', ["anymultirange", 4537, 0], "multirange");

const fn to_multirange(range: Builtin, multirange: Builtin) -> Cast {
    Cast {
        from: Type::Builtin(range),
        to: Type::Builtin(multirange),
        context: CastContext::Explicit,
        convert: |value, _, _| spans(value)?.as_multirange().answer(),
    }
}

/// The family of a range or multirange type.
pub fn family(ty: Type) -> Option<Family> {
    match ty {
        Type::Builtin(_) => {
            FAMILIES.iter().find(|family| family.range == ty || family.multirange == ty).copied()
        }
        Type::Range(found) => {
            let (definition, partner) = (found.definition(), found.partner());
            let (range, multirange) = if definition.is_multirange { (partner, ty) } else { (ty, partner) };
            Some(Family { range, multirange, element: definition.subtype })
        }
        _ => None,
    }
}

/// Whether it is a range type, and not a multirange type.
pub fn is_range(ty: Type) -> bool {
    family(ty).is_some_and(|family| family.range == ty)
}

/// Whether it is a multirange type.
pub fn is_multirange(ty: Type) -> bool {
    family(ty).is_some_and(|family| family.multirange == ty)
}

/// What a value knows of its type.
#[derive(Clone, Copy)]
pub struct Shape {
    tag: Builtin,
    element: Type,
    /// The order of its texts, unless that is the one of the bytes.
    rules: Option<&'static Rules>,
}

impl Shape {
    pub fn built_in(tag: Builtin) -> Result<Shape> {
        let family = family(Type::Builtin(tag)).ok_or_else(|| Error::internal("a value is no range"))?;
        Ok(Shape { tag, element: family.element, rules: None })
    }

    /// Reads the start of the key of a value of a [`user`] type.
    fn take(tag: Builtin, input: &mut &[u8]) -> Option<Shape> {
        let is_collated = input.starts_with(&COLLATED);
        if is_collated {
            *input = &input[COLLATED.len()..];
        }
        let element = Type::from_oid(u32::from_be_bytes(take(input).ok()?))?;
        let rules = match is_collated {
            true => Some(Rules::from_tag(std::str::from_utf8(&take_bytes(input).ok()?).ok()?)?),
            false => None,
        };
        Some(Shape { tag, element, rules })
    }

    /// An element as the cuts have it.
    pub fn compared(self, element: Datum) -> Result<Datum> {
        match self.rules {
            Some(rules) => collation::key::of(&element, self.element, rules),
            None => Ok(element),
        }
    }

    /// The element at a cut, if it is at one.
    pub fn bound(self, cut: &Cut) -> Option<Datum> {
        let value = cut.value()?;
        Some(if self.rules.is_some() { collation::key::value(value, self.element) } else { value.clone() })
    }

    pub fn is_range(self) -> bool {
        TAGS.iter().any(|(range, _)| *range == self.tag)
    }

    pub fn range(self) -> Shape {
        TAGS.iter().find(|tags| tags.1 == self.tag).map_or(self, |tags| Shape { tag: tags.0, ..self })
    }

    pub fn multirange(self) -> Shape {
        TAGS.iter().find(|tags| tags.0 == self.tag).map_or(self, |tags| Shape { tag: tags.1, ..self })
    }
}

/// A position between values. `[1` and `1)` are the cut before 1; `(1` and `1]` are the cut after it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cut {
    First,
    /// A value, and whether the cut is after it.
    At(Datum, bool),
    Last,
}

/// The values between two cuts. It is not empty.
#[derive(Clone)]
pub struct Span {
    pub lower: Cut,
    pub upper: Cut,
}

/// A range or a multirange.
pub struct Spans {
    pub shape: Shape,
    pub list: Vec<Span>,
}

impl Answer for Spans {
    fn answer(self) -> Result<Datum> {
        Ok(self.shape.tag.value(self.bytes()?))
    }
}

/// The value of an argument.
pub fn spans(value: &Datum) -> Result<Spans> {
    match value {
        Datum::Packed(ty, bytes) => Spans::read(*ty, bytes),
        _ => Err(Error::internal("an argument is no range")),
    }
}

/// The values of the lowest and the highest bound of a range or multirange, where it has them. `None` if it is empty.
/// With a collation it counts as unbounded, because the bytes of an element do not tell on which side of a bound it is.
pub fn bounds(value: &Datum) -> Result<Option<(Option<Datum>, Option<Datum>)>> {
    let all = spans(value)?;
    let bound = |cut: &Cut| cut.value().filter(|_| all.shape.rules.is_none()).cloned();
    Ok(all.lower().zip(all.upper()).map(|(lower, upper)| (bound(lower), bound(upper))))
}

/// Two keys of the built-in range type `tag`. Between them lie the ranges that begin within `operand`: a range, a
/// multirange, or an element. `None` if it is empty. The keys are no valid values.
///
/// # Errors
/// XX000 if the type or the operand is no range.
pub fn keys_within(tag: Builtin, operand: &Datum, is_element: bool) -> Result<Option<(Datum, Datum)>> {
    let shape = Shape::built_in(tag)?;
    let cuts = match is_element {
        true => Some((Cut::At(operand.clone(), false), Cut::At(operand.clone(), true))),
        false => {
            let all = spans(operand)?;
            all.lower().cloned().zip(all.upper().cloned())
        }
    };
    let Some((first, end)) = cuts else { return Ok(None) };
    let before_all_from =
        |lower: Cut| Spans { shape, list: vec![Span { lower, upper: Cut::First }] }.answer();
    Ok(Some((before_all_from(first)?, before_all_from(end)?)))
}

impl Cut {
    fn value(&self) -> Option<&Datum> {
        if let Cut::At(value, _) = self { Some(value) } else { None }
    }

    /// In a discrete type, the cut after a value is the cut before the next one.
    fn canonical(self) -> Result<Cut> {
        let next = match self {
            Cut::At(Datum::Int4(i), true) => {
                Datum::Int4(i.checked_add(1).ok_or_else(|| out_of_range("integer"))?)
            }
            Cut::At(Datum::Int8(i), true) => {
                Datum::Int8(i.checked_add(1).ok_or_else(|| out_of_range("bigint"))?)
            }
            Cut::At(Datum::Date(day), true) if day != i32::MIN && day != i32::MAX => {
                Datum::Date(datetime::date_plus_days(day, 1)?)
            }
            other => return Ok(other),
        };
        Ok(Cut::At(next, false))
    }
}

impl Span {
    /// The span between two bounds, each with whether it is inclusive. NULL is no bound. `None` if it is empty.
    pub fn new(shape: Shape, lower: (Datum, bool), upper: (Datum, bool)) -> Result<Option<Span>> {
        let lower = (shape.compared(lower.0)?, lower.1);
        let upper = (shape.compared(upper.0)?, upper.1);
        if !lower.0.is_null() && !upper.0.is_null() && lower.0 > upper.0 {
            return Err(data_exception("range lower bound must be less than or equal to range upper bound"));
        }
        let lower = if lower.0.is_null() { Cut::First } else { Cut::At(lower.0, !lower.1) };
        let upper = if upper.0.is_null() { Cut::Last } else { Cut::At(upper.0, upper.1) };
        // A user's type has no canonical function, so it is continuous.
        if lower >= upper || shape.tag.is_shared() {
            return Ok(Span::between(&lower, &upper));
        }
        Ok(Span::between(&lower.canonical()?, &upper.canonical()?))
    }

    pub fn between(lower: &Cut, upper: &Cut) -> Option<Span> {
        (lower < upper).then(|| Span { lower: lower.clone(), upper: upper.clone() })
    }
}

impl Spans {
    /// The union of spans in any order.
    pub fn new(shape: Shape, mut spans: Vec<Span>) -> Spans {
        spans.sort_by(|a, b| a.lower.cmp(&b.lower));
        let mut list: Vec<Span> = Vec::with_capacity(spans.len());
        for span in spans {
            match list.last_mut() {
                Some(last) if span.lower <= last.upper => {
                    if span.upper >= last.upper {
                        last.upper = span.upper;
                    }
                }
                _ => list.push(span),
            }
        }
        Spans { shape, list }
    }

    pub fn as_multirange(self) -> Spans {
        Spans { shape: self.shape.multirange(), ..self }
    }

    pub fn lower(&self) -> Option<&Cut> {
        self.list.first().map(|span| &span.lower)
    }

    pub fn upper(&self) -> Option<&Cut> {
        self.list.last().map(|span| &span.upper)
    }

    fn bytes(&self) -> Result<Vec<u8>> {
        let Shape { tag, element, rules } = self.shape;
        let has_rest = rules.is_some() || !key::is_lossless(element);
        let (mut out, mut rest) = (Vec::new(), Vec::new());
        if let Some(rules) = rules {
            out.extend(COLLATED);
            out.extend(element.oid().to_be_bytes());
            put_bytes(&mut out, rules.tag().as_bytes());
        } else if tag.is_shared() {
            out.extend(element.oid().to_be_bytes());
        }
        for cut in self.list.iter().flat_map(|span| [&span.lower, &span.upper]) {
            match cut {
                Cut::First => out.push(0),
                Cut::At(value, after) => {
                    out.push(1);
                    key::encode(value, false, false, &mut out)?;
                    out.push((*after).into());
                    if has_rest && let Some(bound) = self.shape.bound(cut) {
                        codec::put_datum(&mut rest, &bound);
                    }
                }
                Cut::Last => out.push(2),
            }
        }
        Ok(if tag.definition().order == Order::Keyed { keyed(&out, &rest) } else { out })
    }

    fn read(tag: Builtin, bytes: &[u8]) -> Result<Spans> {
        let (mut input, mut rest) =
            if tag.definition().order == Order::Keyed { split_keyed(bytes)? } else { (bytes, &[][..]) };
        let shape = if tag.is_shared() {
            Shape::take(tag, &mut input).ok_or_else(damaged)?
        } else {
            Shape::built_in(tag)?
        };
        let in_key =
            if shape.rules.is_some() { collation::key::type_for(shape.element) } else { shape.element };
        let mut cut = |input: &mut &[u8]| match input.split_off_first() {
            Some(0) => Ok(Cut::First),
            Some(1) => {
                let mut value = key::decode(input, in_key, false, false)?;
                if !rest.is_empty() {
                    value = codec::take_datum(&mut rest, shape.element)?;
                } else if let Some(rules) = shape.rules {
                    value = collation::key::from_index(value, shape.element, rules);
                }
                Ok(Cut::At(shape.compared(value)?, *input.split_off_first().ok_or_else(damaged)? != 0))
            }
            Some(2) => Ok(Cut::Last),
            _ => Err(damaged()),
        };
        let mut list = Vec::new();
        while !input.is_empty() {
            list.push(Span { lower: cut(&mut input)?, upper: cut(&mut input)? });
        }
        Ok(Spans { shape, list })
    }
}

pub fn data_exception(message: &str) -> Error {
    Error::new(sqlstate::DATA_EXCEPTION, message)
}
