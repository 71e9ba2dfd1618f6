//! [`Datum`]: one SQL value, and how values compare, hash and weigh.
//!
//! A datum does not carry its type in full: text, varchar, "char" and name share [`Datum::Text`], the oid-like types
//! share [`Datum::Oid`]. The column or expression gives the full type.
//!
//! Comparison ([`Datum::compare`], `Ord`, `Eq`, `Hash`) is PostgreSQL's default B-tree order of the type, with NULL
//! equal to itself and above everything (what sorting and grouping want); operators handle NULL before they come
//! here. `1.0 = 1.00`, `-0 = 0`, `NaN = NaN > everything`, `'1 day' = '24 hours'`. Text compares by bytes
//! (collation C). character(n) is kept blank-padded to n, so that equal lengths compare alike; operators of bpchar
//! strip the blanks first.

use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use smol_str::SmolStr;

pub use crate::datetime::Interval;
use crate::error::{Error, Result, sqlstate};
use crate::hash::{hash_bytes, hash_text};
pub use crate::json::Jsonb;
pub use crate::numeric::Numeric;

/// Most levels of nested rows.
const ROW_DEPTH_MAX: usize = 100;

/// One SQL value, 24 bytes. The type is known from context (a column's or an expression's).
#[derive(Clone, Debug, Default)]
pub enum Datum {
    /// NULL of any type.
    #[default]
    Null,
    /// boolean
    Bool(bool),
    /// smallint
    Int2(i16),
    /// integer
    Int4(i32),
    /// bigint
    Int8(i64),
    /// real
    Float4(f32),
    /// double precision
    Float8(f64),
    /// numeric
    Numeric(Numeric),
    /// text, varchar, bpchar, name, "char", unknown literals, node trees
    Text(SmolStr),
    /// bytea
    Bytea(Arc<[u8]>),
    /// Days since 2000-01-01; `i32::MIN` and `i32::MAX` are -infinity and infinity.
    Date(i32),
    /// Microseconds since midnight.
    Time(i64),
    /// Microseconds since midnight, and seconds west of UTC.
    TimeTz(i64, i32),
    /// Microseconds since 2000-01-01 00:00; `i64::MIN`/`MAX` are the infinities.
    Timestamp(i64),
    /// Microseconds since 2000-01-01 00:00 UTC; `i64::MIN`/`MAX` are the infinities.
    TimestampTz(i64),
    /// interval
    Interval(Interval),
    /// uuid
    Uuid([u8; 16]),
    /// json: the text as given
    Json(Arc<str>),
    /// jsonb
    Jsonb(Arc<Jsonb>),
    /// oid, regclass, regtype, regproc, regnamespace, xid
    Oid(u32),
    /// A value of a type in [`crate::builtin`]. The pointer is a thin one, to leave room for the type.
    Packed(crate::builtin::Builtin, Arc<Vec<u8>>),
    /// An array, int2vector or oidvector.
    Array(Arc<Array>),
    /// A row value.
    Record(Arc<Record>),
    /// A large value that was not fetched. It only passes from the scan of an UPDATE or DELETE to the writer of its
    /// row, and no expression sees it.
    Apart(crate::apart::Reference),
}

const _: () = assert!(std::mem::size_of::<Datum>() == 24);

/// A row value: its fields with their types, which text and binary formats need.
#[derive(Clone, Debug)]
pub struct Record {
    /// The fields.
    pub fields: Vec<Datum>,
    /// Their types, as many.
    pub types: Vec<crate::Type>,
    /// Their names, which JSON shows; without them they are `f1`, `f2` …
    pub names: FieldNames,
    /// Its type, unless that is `record`.
    pub composite: Option<&'static crate::composite::CompositeType>,
    /// The number of nested levels, this row included.
    depth: usize,
    /// See [`Datum::memory_size`]; kept, because rows share their fields: one that holds another twice, which holds
    /// a third twice, and so on, is small, and walking it is endless.
    bytes: usize,
}

/// Names of a row's fields, where they have some.
pub type FieldNames = Option<Arc<[SmolStr]>>;

impl Record {
    pub(crate) fn new(fields: Vec<Datum>, types: Vec<crate::Type>, names: FieldNames) -> Record {
        let depth = 1 + fields.iter().map(Datum::row_depth).max().unwrap_or(0);
        let bytes = fields.iter().fold(64usize, |sum, field| sum.saturating_add(field.memory_size() + 16));
        Record { fields, types, names, composite: None, depth, bytes }
    }

    /// The name of a field.
    pub fn name(&self, i: usize) -> SmolStr {
        match self.names.as_ref().and_then(|names| names.get(i)) {
            Some(name) => name.clone(),
            None => SmolStr::from(format!("f{}", i + 1)),
        }
    }
}

/// An array (PostgreSQL's lower bound may be other than 1). An empty one has no bounds. See [`crate::arrays`].
#[derive(Clone)]
pub struct Array {
    /// Element type.
    pub element: crate::Type,
    /// Subscript of the first element, usually 1.
    pub lower: i32,
    /// The dimensions after the first one.
    pub inner: Vec<crate::arrays::Dimension>,
    /// The elements.
    pub items: Vec<Datum>,
}

/// Shows further dimensions only if there are some.
impl std::fmt::Debug for Array {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut shown = f.debug_struct("Array");
        shown.field("element", &self.element).field("lower", &self.lower);
        if !self.inner.is_empty() {
            shown.field("inner", &self.inner);
        }
        shown.field("items", &self.items).finish()
    }
}

impl Array {
    /// An array with the usual lower bound.
    pub fn new(element: crate::Type, items: Vec<Datum>) -> Array {
        Array { element, lower: 1, inner: Vec::new(), items }
    }

    /// An array with the same bounds and other elements, as many.
    pub fn with_items(&self, element: crate::Type, items: Vec<Datum>) -> Array {
        Array { element, lower: self.lower, inner: self.inner.clone(), items }
    }

    /// The element of this subscript, if there is one and the array has one dimension.
    pub fn get(&self, subscript: i64) -> Option<&Datum> {
        let at = usize::try_from(subscript.checked_sub(self.lower.into())?).ok()?;
        self.items.get(at).filter(|_| self.inner.is_empty())
    }
}

impl Datum {
    /// Text.
    pub fn text(s: impl AsRef<str>) -> Datum {
        Datum::Text(SmolStr::new(s))
    }

    /// bytea
    pub fn bytea(bytes: impl Into<Arc<[u8]>>) -> Datum {
        Datum::Bytea(bytes.into())
    }

    /// An array with the usual lower bound.
    pub fn array(element: crate::Type, items: Vec<Datum>) -> Datum {
        Datum::Array(Arc::new(Array::new(element, items)))
    }

    /// A row value.
    pub fn record(fields: Vec<Datum>, types: Vec<crate::Type>) -> Datum {
        Datum::named_record(fields, types, None)
    }

    /// A row value whose fields have names, which JSON shows.
    pub fn named_record(fields: Vec<Datum>, types: Vec<crate::Type>, names: FieldNames) -> Datum {
        Datum::Record(Arc::new(Record::new(fields, types, names)))
    }

    /// jsonb
    pub fn jsonb(value: Jsonb) -> Datum {
        Datum::Jsonb(Arc::new(value))
    }

    /// Whether this value has the representation of the type's values. NULL belongs to every type.
    pub fn is_of(&self, ty: crate::Type) -> bool {
        use crate::Type;
        match self {
            Datum::Null => true,
            Datum::Bool(_) => ty == Type::Bool,
            Datum::Int2(_) => ty == Type::Int2,
            Datum::Int4(_) => ty == Type::Int4,
            Datum::Int8(_) => matches!(ty, Type::Int8 | Type::Enum(_)),
            Datum::Float4(_) => ty == Type::Float4,
            Datum::Float8(_) => ty == Type::Float8,
            Datum::Numeric(_) => ty == Type::Numeric,
            Datum::Text(_) => ty.is_textual() || ty == Type::Void,
            Datum::Bytea(_) => ty == Type::Bytea,
            Datum::Packed(own, _) => {
                ty == Type::Builtin(*own) || matches!(ty, Type::Range(found) if found.tag() == *own)
            }
            Datum::Date(_) => ty == Type::Date,
            Datum::Time(_) => ty == Type::Time,
            Datum::TimeTz(..) => ty == Type::TimeTz,
            Datum::Timestamp(_) => ty == Type::Timestamp,
            Datum::TimestampTz(_) => ty == Type::TimestampTz,
            Datum::Interval(_) => ty == Type::Interval,
            Datum::Uuid(_) => ty == Type::Uuid,
            Datum::Json(_) => ty == Type::Json,
            Datum::Jsonb(_) => ty == Type::Jsonb,
            Datum::Oid(_) => ty.is_oid(),
            Datum::Array(array) => {
                ty.element().is_some_and(|element| array.items.iter().all(|item| item.is_of(element)))
            }
            Datum::Record(record) => {
                ty == Type::Record || record.composite.is_some_and(|of| ty == Type::Composite(of))
            }
            Datum::Apart(_) => false,
        }
    }

    /// Whether it is NULL.
    #[inline]
    pub fn is_null(&self) -> bool {
        matches!(self, Datum::Null)
    }

    /// An assignment for loops over rows. It saves the call of the destructor where the old value owns nothing.
    #[inline(always)]
    pub fn set(&mut self, value: Datum) {
        match self {
            Datum::Null
            | Datum::Int4(_)
            | Datum::Int8(_)
            | Datum::Date(_)
            | Datum::Numeric(Numeric::Small { .. }) => std::mem::forget(std::mem::replace(self, value)),
            _ => *self = value,
        }
    }

    /// The boolean; `None` of NULL and everything else.
    pub fn as_bool(&self) -> Option<bool> {
        if let Datum::Bool(b) = self { Some(*b) } else { None }
    }

    /// Any integer or oid as i64.
    pub fn as_i64(&self) -> Option<i64> {
        match self {
            Datum::Int2(i) => Some(i64::from(*i)),
            Datum::Int4(i) => Some(i64::from(*i)),
            Datum::Int8(i) => Some(*i),
            Datum::Oid(i) => Some(i64::from(*i)),
            _ => None,
        }
    }

    /// A float or an integer as f64.
    pub fn as_f64(&self) -> Option<f64> {
        match self {
            Datum::Float4(f) => Some(f64::from(*f)),
            Datum::Float8(f) => Some(*f),
            other => other.as_i64().map(|i| i as f64),
        }
    }

    /// The text of text or json.
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Datum::Text(s) => Some(s),
            Datum::Json(s) => Some(s),
            _ => None,
        }
    }

    /// A value of character(n), or an array of such, as it compares: without its padding.
    pub fn unpadded(&self) -> Datum {
        match self {
            Datum::Text(s) if s.ends_with(' ') => Datum::text(s.trim_end_matches(' ')),
            Datum::Array(array) => {
                array.with_items(array.element, array.items.iter().map(Datum::unpadded).collect()).into()
            }
            other => other.clone(),
        }
    }

    /// The bytes of bytea.
    pub fn as_bytes(&self) -> Option<&[u8]> {
        if let Datum::Bytea(b) = self { Some(b) } else { None }
    }

    /// numeric
    pub fn as_numeric(&self) -> Option<&Numeric> {
        if let Datum::Numeric(n) = self { Some(n) } else { None }
    }

    /// An array.
    pub fn as_array(&self) -> Option<&Array> {
        if let Datum::Array(a) = self { Some(a) } else { None }
    }

    /// jsonb
    pub fn as_jsonb(&self) -> Option<&Jsonb> {
        if let Datum::Jsonb(j) = self { Some(j) } else { None }
    }

    /// PostgreSQL's order of two values of one type; NULL is equal to NULL and above everything else. Integers of
    /// different widths and floats of different widths compare by value. Values of types that are never compared are
    /// ordered by type, so that the order is total.
    pub fn compare(&self, other: &Datum) -> Ordering {
        use Datum::*;
        match (self, other) {
            (Int4(a), Int4(b)) => a.cmp(b),
            (Int8(a), Int8(b)) => a.cmp(b),
            (Text(a), Text(b)) => a.as_bytes().cmp(b.as_bytes()),
            (Null, Null) => Ordering::Equal,
            (Null, _) => Ordering::Greater,
            (_, Null) => Ordering::Less,
            (Bool(a), Bool(b)) => a.cmp(b),
            (Int2(a), Int2(b)) => a.cmp(b),
            (Oid(a), Oid(b)) => a.cmp(b),
            (Float8(a), Float8(b)) => compare_f64(*a, *b),
            (Float4(a), Float4(b)) => compare_f64(f64::from(*a), f64::from(*b)),
            (Numeric(a), Numeric(b)) => a.cmp(b),
            (Bytea(a), Bytea(b)) => a.cmp(b),
            (Packed(ty, a), Packed(other, b)) => ty.compare(a, *other, b),
            (Date(a), Date(b)) => a.cmp(b),
            (Time(a), Time(b)) => a.cmp(b),
            (TimeTz(a, za), TimeTz(b, zb)) => compare_timetz(*a, *za, *b, *zb),
            (Timestamp(a), Timestamp(b)) | (TimestampTz(a), TimestampTz(b)) => a.cmp(b),
            (Interval(a), Interval(b)) => a.cmp(b),
            (Uuid(a), Uuid(b)) => a.cmp(b),
            (Json(a), Json(b)) => a.as_bytes().cmp(b.as_bytes()),
            (Jsonb(a), Jsonb(b)) => a.cmp(b),
            (Array(a), Array(b)) => compare_arrays(a, b),
            (Record(a), Record(b)) => compare_slices(&a.fields, &b.fields),
            (Apart(a), Apart(b)) => a.cmp(b),
            (Float4(_) | Float8(_), Float4(_) | Float8(_)) => {
                compare_f64(self.as_f64().unwrap_or_default(), other.as_f64().unwrap_or_default())
            }
            _ => match (self.as_i64(), other.as_i64()) {
                (Some(a), Some(b)) => a.cmp(&b),
                _ => self.kind().cmp(&other.kind()),
            },
        }
    }

    /// Feeds a hash: equal values (in the sense of [`Datum::compare`]) hash alike.
    pub fn hash_into<H: Hasher>(&self, state: &mut H) {
        use Datum::*;
        match self {
            Null => state.write_u8(0xff),
            Bool(b) => state.write_u8(u8::from(*b)),
            Int2(i) => state.write_i64(i64::from(*i)),
            Int4(i) => state.write_i64(i64::from(*i)),
            Int8(i) => state.write_i64(*i),
            Oid(i) => state.write_i64(i64::from(*i)),
            Float4(f) => hash_f64(f64::from(*f), state),
            Float8(f) => hash_f64(*f, state),
            Numeric(n) => n.hash(state),
            Text(s) => hash_text(s.as_bytes(), state),
            Json(s) => hash_text(s.as_bytes(), state),
            Bytea(b) => hash_bytes(b, state),
            Packed(ty, bytes) => hash_bytes(ty.key(bytes), state),
            Date(d) => state.write_i32(*d),
            Time(t) | Timestamp(t) | TimestampTz(t) => state.write_i64(*t),
            TimeTz(t, zone) => {
                state.write_i64(*t);
                state.write_i32(*zone);
            }
            Interval(i) => i.hash(state),
            Uuid(u) => state.write(u),
            Jsonb(j) => j.hash(state),
            Apart(reference) => state.write_u64(reference.hash),
            Array(a) => {
                state.write_usize(a.items.len());
                a.items.iter().for_each(|item| item.hash_into(state));
            }
            Record(r) => {
                state.write_usize(r.fields.len());
                r.fields.iter().for_each(|field| field.hash_into(state));
            }
        }
    }

    /// Approximate size in memory: the datum and everything it points to. Shared parts are counted in full.
    #[inline]
    pub fn memory_size(&self) -> usize {
        use Datum::*;
        match self {
            Null | Int4(_) | Int8(_) | Date(_) | Numeric(crate::Numeric::Small { .. }) => size_of::<Datum>(),
            other => other.memory_size_with_parts(),
        }
    }

    fn memory_size_with_parts(&self) -> usize {
        use Datum::*;
        const ARC: usize = 16;
        std::mem::size_of::<Datum>()
            + match self {
                Numeric(n) => n.heap_size(),
                Json(s) => ARC + s.len(),
                Text(s) if s.is_heap_allocated() => ARC + s.len(),
                Bytea(b) => ARC + b.len(),
                Packed(_, b) => ARC + 24 + b.len(),
                Jsonb(j) => ARC + j.memory_size(),
                Array(a) => a.items.iter().fold(ARC + 40, |sum, item| sum.saturating_add(item.memory_size())),
                // Above the limit for values, the result need not be exact.
                Record(r) => r.bytes.min(isize::MAX as usize),
                _ => 0,
            }
    }

    /// The number of nested rows in this value.
    pub(crate) fn row_depth(&self) -> usize {
        match self {
            Datum::Record(record) => record.depth,
            Datum::Array(array) if array.element.is_row() => {
                array.items.iter().map(Datum::row_depth).max().unwrap_or(0)
            }
            _ => 0,
        }
    }

    /// Checks the limits for the size and depth of a value. Parts can be shared, so a value that is small in memory
    /// can be extremely long as text. The depth is limited because all code that walks a value recurses, `drop`
    /// included.
    ///
    /// # Errors
    /// 54000 for its size, 54001 for its depth.
    #[inline]
    pub fn bounded(self) -> Result<Datum> {
        match self {
            Datum::Jsonb(_) | Datum::Packed(..) | Datum::Array(_) | Datum::Record(_) => self.check_bounds(),
            plain => Ok(plain),
        }
    }

    fn check_bounds(self) -> Result<Datum> {
        let deep = match &self {
            Datum::Jsonb(document) => !document.is_within(crate::json::DEPTH_MAX),
            other => other.row_depth() > ROW_DEPTH_MAX,
        };
        if deep {
            return Err(Error::new(sqlstate::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded"));
        }
        if self.memory_size() > crate::value_limit::value_bytes_max() {
            return Err(crate::value_limit::too_large());
        }
        Ok(self)
    }

    fn kind(&self) -> u8 {
        use Datum::*;
        match self {
            Bool(_) => 1,
            Int2(_) | Int4(_) | Int8(_) | Oid(_) => 2,
            Float4(_) | Float8(_) => 3,
            Numeric(_) => 4,
            Text(_) => 5,
            Bytea(_) => 6,
            Packed(..) => 0,
            Date(_) => 7,
            Time(_) => 8,
            TimeTz(..) => 9,
            Timestamp(_) => 10,
            TimestampTz(_) => 11,
            Interval(_) => 12,
            Uuid(_) => 13,
            Json(_) => 14,
            Jsonb(_) => 15,
            Array(_) => 16,
            Record(_) => 17,
            Null => 18,
            Apart(_) => 19,
        }
    }
}

/// PostgreSQL's order of floats: -0 equals 0, NaN equals NaN and is greater than all other values.
#[inline]
pub fn compare_f64(a: f64, b: f64) -> Ordering {
    match a.partial_cmp(&b) {
        Some(order) => order,
        None => a.is_nan().cmp(&b.is_nan()),
    }
}

fn hash_f64<H: Hasher>(f: f64, state: &mut H) {
    let f = if f == 0.0 {
        0.0
    } else if f.is_nan() {
        f64::NAN
    } else {
        f
    };
    state.write_u64(f.to_bits());
}

/// timetz: by the moment in UTC, then by zone.
fn compare_timetz(a: i64, za: i32, b: i64, zb: i32) -> Ordering {
    // The bound of a window's frame can have any time.
    let moment = |t: i64, zone: i32| i128::from(t) + i128::from(zone) * 1_000_000;
    moment(a, za).cmp(&moment(b, zb)).then(za.cmp(&zb))
}

/// Element by element, then the shorter first, then by the number, lengths and lower bounds of the dimensions.
fn compare_arrays(a: &Array, b: &Array) -> Ordering {
    compare_slices(&a.items, &b.items).then_with(|| {
        if a.inner.is_empty() && b.inner.is_empty() {
            return if a.items.is_empty() { Ordering::Equal } else { a.lower.cmp(&b.lower) };
        }
        let (a, b) = (a.dimensions(), b.dimensions());
        let lengths = a.iter().map(|d| d.len).cmp(b.iter().map(|d| d.len));
        let bounds = a.iter().map(|d| d.lower).cmp(b.iter().map(|d| d.lower));
        a.len().cmp(&b.len()).then(lengths).then(bounds)
    })
}

/// Element by element, then the shorter first: how arrays, records and keys of several columns compare.
pub(crate) fn compare_slices(a: &[Datum], b: &[Datum]) -> Ordering {
    for (x, y) in a.iter().zip(b) {
        match x.compare(y) {
            Ordering::Equal => {}
            order => return order,
        }
    }
    a.len().cmp(&b.len())
}

impl PartialEq for Datum {
    #[inline]
    fn eq(&self, other: &Datum) -> bool {
        match (self, other) {
            (Datum::Int8(a), Datum::Int8(b)) => a == b,
            (Datum::Int4(a), Datum::Int4(b)) => a == b,
            (Datum::Text(a), Datum::Text(b)) => a.as_bytes() == b.as_bytes(),
            _ => self.compare(other) == Ordering::Equal,
        }
    }
}

impl Eq for Datum {}

impl PartialOrd for Datum {
    fn partial_cmp(&self, other: &Datum) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Datum {
    fn cmp(&self, other: &Datum) -> Ordering {
        self.compare(other)
    }
}

impl Hash for Datum {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.hash_into(state);
    }
}
