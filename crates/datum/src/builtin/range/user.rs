//! The range types of CREATE TYPE … AS RANGE, and their multirange types.
//!
//! The subtype is a built-in type. A value names it, so only the input functions need the [`RangeType`].
//! Definitions live as long as the process, like those of [`crate::enums`]. Equal definitions are kept once.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::OnceLock;

use super::{Shape, text};
use crate::answer::Answer;
use crate::builtin::Builtin;
use crate::collation::Collation;
use crate::error::Result;
use crate::interner::Interner;
use crate::settings::FormatSettings;
use crate::types::TypeFacts;
use crate::{Datum, Type, extensions, key};

/// The OIDs and the names of a type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TypeIdentity {
    /// pg_type OID.
    pub oid: u32,
    /// OID of the type of its arrays.
    pub array_oid: u32,
    /// typname
    pub name: String,
    /// What SQL calls it: quoted where it must be, and with its schema unless that is `public`.
    pub shown: String,
}

/// The definition of a range or multirange type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RangeDefinition {
    /// The type of the bounds. [`can_be_subtype`] is true for it.
    pub subtype: Type,
    /// The order of the bounds, if they are texts and do not have the order of their bytes.
    pub collation: Option<Collation>,
    /// Which of the two it is.
    pub is_multirange: bool,
    /// This type.
    pub own: TypeIdentity,
    /// The multirange type of a range type, or the range type of a multirange type.
    pub partner: TypeIdentity,
}

/// A user's range or multirange type. It lives as long as the process, and equals other versions of the same type.
pub struct RangeType {
    pub definition: RangeDefinition,
    partner: OnceLock<Type>,
    facts: OnceLock<TypeFacts>,
}

static KNOWN: Interner<RangeType> = Interner::new();

/// Whether a range type can have this subtype: a built-in type with an order, whose text needs no catalog.
/// Bounds are compared without their type, so the padding of `character` would count.
pub fn can_be_subtype(ty: Type) -> bool {
    let is_built_in = Type::from_oid(ty.oid()) == Some(ty) && extensions::of_member(ty.oid()).is_none();
    is_built_in && key::is_indexable(ty) && !ty.innermost().is_object() && ty.innermost() != Type::Bpchar
}

impl RangeDefinition {
    /// The type of this definition.
    pub fn intern(self) -> Type {
        Type::Range(KNOWN.intern(
            self,
            // The OIDs come first, as they ascend.
            |kept, new| kept.definition.own.oid.cmp(&new.own.oid).then_with(|| kept.definition.cmp(new)),
            |definition| Box::new(RangeType { definition, partner: OnceLock::new(), facts: OnceLock::new() }),
        ))
    }
}

impl RangeType {
    /// Its definition.
    pub fn definition(&self) -> &RangeDefinition {
        &self.definition
    }

    /// The type of [`RangeDefinition::partner`].
    pub fn partner(&self) -> Type {
        *self.partner.get_or_init(|| {
            let RangeDefinition { subtype, collation, is_multirange, own, partner } = self.definition.clone();
            RangeDefinition { subtype, collation, is_multirange: !is_multirange, own: partner, partner: own }
                .intern()
        })
    }

    /// The tag of its values.
    pub(crate) fn tag(&self) -> Builtin {
        if self.definition.is_multirange { Builtin::UserMultirange } else { Builtin::UserRange }
    }

    pub fn shape(&self) -> Shape {
        let rules = self.definition.collation.map(Collation::rules);
        Shape { tag: self.tag(), element: self.definition.subtype, rules }
    }

    /// Reads the text format.
    pub(crate) fn parse(&self, input: &str, settings: &FormatSettings) -> Result<Datum> {
        text::parse(input, self.shape(), settings)?.answer()
    }

    /// Reads the binary format.
    pub(crate) fn receive(&self, bytes: &[u8]) -> Result<Datum> {
        text::receive(bytes, self.shape())?.answer()
    }

    pub(crate) fn facts(&'static self) -> &'static TypeFacts {
        let own = &self.definition.own;
        self.facts.get_or_init(|| TypeFacts {
            ty: Type::Range(self),
            name: &own.name,
            oid: own.oid,
            array_oid: own.array_oid,
            category: 'R',
            align: if self.definition.subtype.facts().align == 'd' { 'd' } else { 'i' },
            sql_name: &own.shown,
            ..self.tag().definition().facts
        })
    }
}

impl fmt::Debug for RangeType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.definition.own.name, self.definition.own.oid)
    }
}

impl PartialEq for RangeType {
    fn eq(&self, other: &RangeType) -> bool {
        self.definition.own.oid == other.definition.own.oid
    }
}

impl Eq for RangeType {}

impl Hash for RangeType {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.definition.own.oid.hash(state);
    }
}

impl PartialOrd for RangeType {
    fn partial_cmp(&self, other: &RangeType) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for RangeType {
    fn cmp(&self, other: &RangeType) -> Ordering {
        self.definition.own.oid.cmp(&other.definition.own.oid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text;
    use crate::wire::Wire;

    fn range_of(subtype: Type) -> (Type, Type) {
        let identity =
            |oid, name: &str| TypeIdentity { oid, array_oid: oid + 1, name: name.into(), shown: name.into() };
        let (own, partner) = (identity(71_000, "r"), identity(71_002, "m"));
        let ty = RangeDefinition { subtype, collation: None, is_multirange: false, own, partner }.intern();
        (ty, super::super::family(ty).expect("is a range").multirange)
    }

    #[test]
    fn values_go_through_every_format() {
        let (range, multirange) = range_of(Type::Text);
        let cases = [(range, "empty"), (range, r#"["","a,""b\\"]"#), (multirange, r#"{(,a),["b c",)}"#)];
        for (ty, written) in cases {
            let value = crate::testing::through_every_format(ty, written);
            assert_eq!(Datum::from_bytes(&value.to_bytes()).ok(), Some(value));
            assert_eq!(Type::from_bytes(&ty.to_bytes()).map(|ty| ty.to_string()).ok(), Some(ty.to_string()));
        }
    }

    #[test]
    fn stored_bytes_do_not_change() {
        let (range, _) = range_of(Type::Int2);
        let value = text::from_text("(1,2]", range.into(), &FormatSettings::default()).expect("reads");
        let Datum::Packed(_, bytes) = value else { panic!("{value:?}") };
        assert_eq!(**bytes, [0, 0, 0, 14, 0, 0, 0, 21, 1, 0x10, 0x80, 1, 1, 1, 0x10, 0x80, 2, 1]);
    }
}
