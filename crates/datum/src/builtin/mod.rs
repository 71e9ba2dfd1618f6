//! Built-in types whose values are held as bytes: inet, bit, ranges and others. Each has one file with a
//! [`Definition`].
//!
//! ```text
//!   Type::Builtin(Builtin::Inet)  ──►  Definition: row of pg_type, order, text and binary formats, casts
//!   Datum::Packed(Builtin::Inet, bytes)
//! ```
//! Rows, keys, messages and temporary files store the bytes as they store bytea. So the bytes of each type are a
//! durable format, which its file documents. Code that reads them must not trust them: damaged bytes are XX001.
//!
//! The functions and operators of these types are in `sql_eval::builtin`.

pub mod aclitem;
pub mod bit;
pub mod cstring;
pub mod geometry;
pub mod inet;
pub mod jsonpath;
pub mod lsn;
pub mod macaddr;
pub mod money;
pub mod range;
pub mod snapshot;
pub mod tid;
pub mod xid8;
pub mod xml;

use std::cmp::Ordering;
use std::sync::Arc;

use crate::cast::CastContext;
use crate::error::{Error, Result, sqlstate};
use crate::settings::FormatSettings;
use crate::types::TypeFacts;
use crate::{ColumnType, Datum, Type};

macro_rules! builtins {
    ($($name:ident => $definition:path,)*) => {
        /// A built-in type whose values are [`Datum::Packed`]. Stored data names it by its OID.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum Builtin {
            $(#[doc = stringify!($name)] $name,)*
        }

        impl Builtin {
            /// All of them.
            pub const ALL: &[Builtin] = &[$(Builtin::$name,)*];

            /// Its definition.
            pub fn definition(self) -> &'static Definition {
                match self {
                    $(Builtin::$name => &$definition,)*
                }
            }
        }
    };
}

builtins! {
    JsonPath => jsonpath::JSONPATH,
    Xml => xml::XML,
    Point => geometry::POINT,
    Lseg => geometry::LSEG,
    Path => geometry::PATH,
    Box => geometry::BOX,
    Polygon => geometry::POLYGON,
    Line => geometry::LINE,
    Circle => geometry::CIRCLE,
    Bit => bit::BIT,
    Varbit => bit::VARBIT,
    Macaddr => macaddr::MACADDR,
    Macaddr8 => macaddr::MACADDR8,
    Money => money::MONEY,
    Lsn => lsn::LSN,
    Tid => tid::TID,
    Int4Range => range::INT4,
    Int4Multirange => range::INT4_MULTI,
    Int8Range => range::INT8,
    Int8Multirange => range::INT8_MULTI,
    NumRange => range::NUM,
    NumMultirange => range::NUM_MULTI,
    DateRange => range::DATE,
    DateMultirange => range::DATE_MULTI,
    TsRange => range::TS,
    TsMultirange => range::TS_MULTI,
    TstzRange => range::TSTZ,
    TstzMultirange => range::TSTZ_MULTI,
    UserRange => range::USER,
    UserMultirange => range::USER_MULTI,
    Inet => inet::INET,
    Cidr => inet::CIDR,
    TsVector => crate::search::types::TSVECTOR,
    TsQuery => crate::search::types::TSQUERY,
    Citext => crate::extensions::citext::CITEXT,
    Hstore => crate::extensions::hstore::HSTORE,
    Xid8 => xid8::XID8,
    Vector => crate::extensions::vector::VECTOR,
    Halfvec => crate::extensions::vector::HALFVEC,
    Sparsevec => crate::extensions::vector::SPARSEVEC,
    PgSnapshot => snapshot::PG_SNAPSHOT,
    TxidSnapshot => snapshot::TXID_SNAPSHOT,
    CString => cstring::CSTRING,
    Ltree => crate::extensions::ltree::LTREE,
    Lquery => crate::extensions::ltree::lquery::LQUERY,
    Ltxtquery => crate::extensions::ltree::ltxtquery::LTXTQUERY,
    Cube => crate::extensions::cube::CUBE,
    Earth => crate::extensions::cube::earth::EARTH,
    QueryInt => crate::extensions::query_int::QUERY_INT,
    AclItem => aclitem::ACLITEM,
}

/// An input function: from text to the bytes of a value.
pub type InputFn = fn(&str, &FormatSettings) -> Result<Vec<u8>>;
/// An output function: appends the text of a value.
pub type OutputFn = fn(&[u8], &FormatSettings, &mut Vec<u8>) -> Result<()>;
/// A receive function: from the whole binary format to the bytes of a value.
pub type ReceiveFn = fn(&[u8]) -> Result<Vec<u8>>;
/// A send function: appends the binary format of a value.
pub type SendFn = fn(&[u8], &mut Vec<u8>) -> Result<()>;

/// All that the rest of the code needs to know about a type.
pub struct Definition {
    /// Its row of pg_type.
    pub facts: TypeFacts,
    /// How its values compare.
    pub order: Order,
    /// Reads the text format.
    pub input: InputFn,
    /// Writes the text format.
    pub output: OutputFn,
    /// Reads the binary format.
    pub receive: ReceiveFn,
    /// Writes the binary format.
    pub send: SendFn,
    /// If the binary format is text in the client's encoding, the number of bytes before the text.
    pub binary_text_at: Option<usize>,
    /// Whether the text format depends on the settings of the session.
    pub stable_text: bool,
    /// Its modifier, if it has one.
    pub modifier: Option<Modifier>,
    /// Its rows of pg_cast, in both directions.
    pub casts: &'static [Cast],
    /// Its default B-tree operator class: OID, OID of the family, name, name of the family.
    pub operator_class: Option<(u32, u32, &'static str, &'static str)>,
}

/// How the values of a type compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// The type has no B-tree order, and cannot be in a key.
    None,
    /// The bytes sort as the values do. Equal values have the same bytes.
    Bytes,
    /// Equal values can differ, as `1.0` and `1.00` do. The bytes are those of [`keyed`], and the key decides.
    Keyed,
}

/// The modifier of a type, such as the 8 of `bit(8)`. It is shown as the number in parentheses.
#[derive(Clone, Copy)]
pub struct Modifier {
    /// Checks the numbers that were written, and returns the modifier.
    pub parse: fn(&[i32]) -> Result<i32>,
    /// Applies a modifier to a value. The flag is true in an explicit cast.
    pub apply: fn(&[u8], i32, bool) -> Result<Vec<u8>>,
}

/// A cast from or to a built-in type.
pub struct Cast {
    /// The source.
    pub from: Type,
    /// The target.
    pub to: Type,
    /// Where it is applied.
    pub context: CastContext,
    /// Converts a value that is not NULL. The caller applies the modifier afterwards.
    pub convert: fn(&Datum, ColumnType, &FormatSettings) -> Result<Datum>,
}

impl Definition {
    /// A type without order, modifier and casts.
    pub const fn new(
        facts: TypeFacts,
        input: InputFn,
        output: OutputFn,
        receive: ReceiveFn,
        send: SendFn,
    ) -> Definition {
        Definition {
            facts,
            order: Order::None,
            input,
            output,
            receive,
            send,
            binary_text_at: None,
            stable_text: false,
            modifier: None,
            casts: &[],
            operator_class: None,
        }
    }
}

/// The row of pg_type for a type of variable length.
pub const fn facts(
    ty: Builtin,
    name: &'static str,
    oid: u32,
    array_oid: u32,
    category: char,
    functions: [&'static str; 4],
) -> TypeFacts {
    TypeFacts {
        ty: Type::Builtin(ty),
        name,
        oid,
        array_oid,
        len: -1,
        by_value: false,
        category,
        preferred: false,
        functions,
        align: 'i',
        storage: 'x',
        collation: 0,
        sql_name: name,
    }
}

impl Builtin {
    /// A value of this type.
    pub fn value(self, bytes: impl Into<Vec<u8>>) -> Datum {
        Datum::Packed(self, Arc::new(bytes.into()))
    }

    /// Whether it is no type, but the tag of the values of many types: those of [`range::user`].
    pub(crate) fn is_shared(self) -> bool {
        matches!(self, Builtin::UserRange | Builtin::UserMultirange)
    }

    /// The type with this OID.
    pub fn from_oid(oid: u32) -> Option<Builtin> {
        Builtin::ALL.iter().copied().find(|ty| ty.definition().facts.oid == oid)
    }

    /// The part of a value that is compared, hashed and written to keys.
    pub fn key(self, bytes: &[u8]) -> &[u8] {
        match self.definition().order {
            Order::Keyed => split_keyed(bytes).map_or(bytes, |(key, _)| key),
            Order::None | Order::Bytes => bytes,
        }
    }

    /// A value that has this key.
    pub(crate) fn with_key(self, key: Vec<u8>) -> Datum {
        match self.definition().order {
            Order::Keyed => self.value(keyed(&key, &[])),
            Order::None | Order::Bytes => self.value(key),
        }
    }

    /// The order of two values.
    pub(crate) fn compare(self, a: &[u8], other: Builtin, b: &[u8]) -> Ordering {
        self.key(a).cmp(other.key(b))
    }

    /// Appends the text of a value. Output cannot fail, so damaged bytes are shown as such.
    pub(crate) fn write(self, bytes: &[u8], settings: &FormatSettings, out: &mut Vec<u8>) {
        let start = out.len();
        if (self.definition().output)(bytes, settings, out).is_err() {
            out.truncate(start);
            out.extend_from_slice(b"(damaged value)");
        }
    }
}

/// The rows of pg_type for all these types.
pub(crate) fn all_facts() -> impl Iterator<Item = &'static TypeFacts> {
    Builtin::ALL.iter().filter(|ty| !ty.is_shared()).map(|ty| &ty.definition().facts)
}

/// The casts of all these types.
pub fn all_casts() -> impl Iterator<Item = &'static Cast> {
    Builtin::ALL.iter().filter(|ty| !ty.is_shared()).flat_map(|ty| ty.definition().casts)
}

/// The cast between two types, if the definition of one of them has it.
pub(crate) fn find_cast(from: Type, to: Type) -> Option<&'static Cast> {
    let of = |ty: Type| match ty {
        Type::Builtin(ty) => ty.definition().casts.iter().find(|cast| cast.from == from && cast.to == to),
        Type::Range(found) if ty == from && found.partner() == to => found.tag().definition().casts.first(),
        _ => None,
    };
    of(from).or_else(|| of(to))
}

/// The bytes of a value of [`Order::Keyed`]: the length of the key (4 bytes, big endian), the key, the rest.
pub fn keyed(key: &[u8], rest: &[u8]) -> Vec<u8> {
    // Values are smaller than 4 GiB.
    [&(key.len() as u32).to_be_bytes(), key, rest].concat()
}

/// The inverse of [`keyed`]. The rest is empty in a value that was read from a key.
pub(crate) fn split_keyed(bytes: &[u8]) -> Result<(&[u8], &[u8])> {
    let (length, both) = bytes.split_first_chunk::<4>().ok_or_else(damaged)?;
    both.split_at_checked(u32::from_be_bytes(*length) as usize).ok_or_else(damaged)
}

/// XX001: the bytes are no value of their type.
#[cold]
pub(crate) fn damaged() -> Error {
    Error::new(sqlstate::DATA_CORRUPTED, "a stored value is not valid for its type")
}

/// 22P03: a binary format is not valid.
#[cold]
pub(crate) fn bad_binary(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_BINARY_REPRESENTATION, message)
}

/// Takes N bytes from the front of a binary format. 08P01 if it is too short.
pub(crate) fn take<const N: usize>(input: &mut &[u8]) -> Result<[u8; N]> {
    let (head, rest) = input.split_first_chunk::<N>().ok_or_else(too_short)?;
    *input = rest;
    Ok(*head)
}

/// 08P01: a binary format ends too early.
#[cold]
pub(crate) fn too_short() -> Error {
    Error::new(sqlstate::PROTOCOL_VIOLATION, "insufficient data left in message")
}

/// The send function of a type whose binary format is the stored one.
pub(crate) fn send_as_stored(bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    out.extend_from_slice(bytes);
    Ok(())
}

/// White space in text formats: that of ASCII.
pub(crate) fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t'..='\r')
}

/// Checks that nothing follows a binary format.
pub(crate) fn at_end(rest: &[u8]) -> Result<()> {
    if rest.is_empty() { Ok(()) } else { Err(bad_binary("incorrect binary data format")) }
}
