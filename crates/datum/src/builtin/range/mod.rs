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

pub mod functions;
mod text;

use super::{Builtin, Cast, Definition, Order, damaged, facts, keyed, split_keyed};
use crate::cast::CastContext;
use crate::error::{Error, Result, sqlstate};
use crate::functions::{Answer, out_of_range};
use crate::types::TypeFacts;
use crate::{Datum, Type, codec, datetime, key};

/// A range type, its multirange type, and the type of their elements.
#[derive(Clone, Copy)]
pub struct Family {
    /// The range type.
    pub range: Builtin,
    /// The multirange type.
    pub multirange: Builtin,
    /// The subtype.
    pub element: Type,
}

macro_rules! families {
    ($($element:ident, $order:ident, $align:literal:
        $range_static:ident (Builtin::$range:ident, $($range_facts:literal),*),
        $multi_static:ident (Builtin::$multi:ident, $($multi_facts:literal),*);)*) => {
        /// All range types.
        pub static FAMILIES: &[Family] =
            &[$(Family { range: Builtin::$range, multirange: Builtin::$multi, element: Type::$element }),*];
        $(
            pub(super) static $range_static: Definition = Definition {
                casts: &[Cast {
                    from: Type::Builtin(Builtin::$range),
                    to: Type::Builtin(Builtin::$multi),
                    context: CastContext::Explicit,
                    convert: |value, _, _| spans(value)?.as_multirange().answer(),
                }],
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
                |input, settings| text::parse(input, Builtin::$ty, settings)?.bytes(),
                |bytes, settings, out| text::write(&Spans::read(Builtin::$ty, bytes)?, settings, out),
                |bytes| text::receive(bytes, Builtin::$ty)?.bytes(),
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

/// The family of a range or multirange type.
pub fn family(ty: Type) -> Option<&'static Family> {
    let Type::Builtin(ty) = ty else { return None };
    FAMILIES.iter().find(|family| family.range == ty || family.multirange == ty)
}

fn family_of(ty: Builtin) -> Result<&'static Family> {
    family(Type::Builtin(ty)).ok_or_else(|| Error::internal("a value is no range"))
}

/// A position between values. `[1` and `1)` are the cut before 1; `(1` and `1]` are the cut after it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Cut {
    First,
    /// A value, and whether the cut is after it.
    At(Datum, bool),
    Last,
}

/// The values between two cuts. It is not empty.
#[derive(Clone)]
struct Span {
    lower: Cut,
    upper: Cut,
}

/// A range or a multirange.
pub(crate) struct Spans {
    ty: Builtin,
    family: &'static Family,
    list: Vec<Span>,
}

impl Answer for Spans {
    fn answer(self) -> Result<Datum> {
        Ok(self.ty.value(self.bytes()?))
    }
}

/// The value of an argument.
pub(crate) fn spans(value: &Datum) -> Result<Spans> {
    match value {
        Datum::Packed(ty, bytes) => Spans::read(*ty, bytes),
        _ => Err(Error::internal("an argument is no range")),
    }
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
    fn new(lower: (Datum, bool), upper: (Datum, bool)) -> Result<Option<Span>> {
        if !lower.0.is_null() && !upper.0.is_null() && lower.0 > upper.0 {
            return Err(data_exception("range lower bound must be less than or equal to range upper bound"));
        }
        let lower = if lower.0.is_null() { Cut::First } else { Cut::At(lower.0, !lower.1) };
        let upper = if upper.0.is_null() { Cut::Last } else { Cut::At(upper.0, upper.1) };
        if lower >= upper {
            return Ok(None);
        }
        Ok(Span::between(&lower.canonical()?, &upper.canonical()?))
    }

    fn between(lower: &Cut, upper: &Cut) -> Option<Span> {
        (lower < upper).then(|| Span { lower: lower.clone(), upper: upper.clone() })
    }
}

impl Spans {
    /// The union of spans in any order.
    fn new(ty: Builtin, mut spans: Vec<Span>) -> Result<Spans> {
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
        Ok(Spans { ty, family: family_of(ty)?, list })
    }

    fn is_range(&self) -> bool {
        self.ty == self.family.range
    }

    fn as_multirange(self) -> Spans {
        Spans { ty: self.family.multirange, ..self }
    }

    fn lower(&self) -> Option<&Cut> {
        self.list.first().map(|span| &span.lower)
    }

    fn upper(&self) -> Option<&Cut> {
        self.list.last().map(|span| &span.upper)
    }

    fn bytes(&self) -> Result<Vec<u8>> {
        let has_rest = self.ty.definition().order == Order::Keyed;
        let (mut out, mut rest) = (Vec::new(), Vec::new());
        for cut in self.list.iter().flat_map(|span| [&span.lower, &span.upper]) {
            match cut {
                Cut::First => out.push(0),
                Cut::At(value, after) => {
                    out.push(1);
                    key::encode(value, false, false, &mut out)?;
                    out.push((*after).into());
                    if has_rest {
                        codec::put_datum(&mut rest, value);
                    }
                }
                Cut::Last => out.push(2),
            }
        }
        Ok(if has_rest { keyed(&out, &rest) } else { out })
    }

    fn read(ty: Builtin, bytes: &[u8]) -> Result<Spans> {
        let family = family_of(ty)?;
        let (mut input, mut rest) =
            if ty.definition().order == Order::Keyed { split_keyed(bytes)? } else { (bytes, &[][..]) };
        let mut cut = |input: &mut &[u8]| match input.split_off_first() {
            Some(0) => Ok(Cut::First),
            Some(1) => {
                let mut value = key::decode(input, family.element, false, false)?;
                if !rest.is_empty() {
                    value = codec::take_datum(&mut rest, family.element)?;
                }
                Ok(Cut::At(value, *input.split_off_first().ok_or_else(damaged)? != 0))
            }
            Some(2) => Ok(Cut::Last),
            _ => Err(damaged()),
        };
        let mut list = Vec::new();
        while !input.is_empty() {
            list.push(Span { lower: cut(&mut input)?, upper: cut(&mut input)? });
        }
        Ok(Spans { ty, family, list })
    }
}

fn data_exception(message: &str) -> Error {
    Error::new(sqlstate::DATA_EXCEPTION, message)
}
