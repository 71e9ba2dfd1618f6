//! Composite types: those of CREATE TYPE … AS (…), and the row types of tables and views.
//!
//! A value is a [`Datum::Record`] that points to its type. Rows store each field with its id, which never changes and
//! is never reused. So a stored value stays readable when fields are added, dropped or renamed.
//!
//! Definitions live as long as the process, like those of [`crate::enums`]. Equal definitions are kept once.
//! Types with equal fields share them, such as the row types of a temporary table that is created again and again.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, OnceLock};

use smol_str::SmolStr;

use crate::error::{Error, Result, sqlstate};
use crate::interner::Interner;
use crate::settings::FormatSettings;
use crate::types::{ColumnType, Type, TypeFacts};
use crate::value::Record;
use crate::{Datum, cast};

/// The OID of a table's row type is this bit and the table's OID.
pub const ROW_TYPE_BIT: u32 = 0x2000_0000;
/// The OID of the array type of a table's row type is these bits and the table's OID.
pub const ROW_ARRAY_BITS: u32 = 0x3000_0000;
/// Most levels of composite types within composite types.
pub const DEPTH_MAX: usize = 32;
/// Most fields of a type, with those of all nested types.
pub const FIELDS_MAX: usize = 50_000;

/// A field of a composite type.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    /// Its number in pg_attribute. Rows store this number.
    pub id: u32,
    /// Its name.
    pub name: SmolStr,
    /// Its type.
    pub ty: ColumnType,
}

/// The definition of a composite type.
#[derive(Clone, Debug)]
pub struct CompositeDefinition {
    /// pg_type OID.
    pub oid: u32,
    /// OID of the type of its arrays.
    pub array_oid: u32,
    /// typname
    pub name: String,
    /// What SQL calls it: quoted where it must be, and with its schema unless that is `public`.
    pub shown: String,
    /// Its fields in their order.
    pub fields: Arc<[Field]>,
    /// The OIDs of the fields' types in pg_type, which are those of domains where the fields have such. If it is empty,
    /// the binary format has the OIDs of the base types.
    pub field_oids: Arc<[u32]>,
}

/// A composite type. It lives as long as the process, and equals other versions of the same type.
pub struct CompositeType {
    definition: CompositeDefinition,
    names: Arc<[SmolStr]>,
    extent: Extent,
    has_domains: bool,
    has_collations: bool,
    facts: OnceLock<TypeFacts>,
}

/// The levels and the fields of a composite type, with those of all nested types.
#[derive(Clone, Copy, Debug)]
pub struct Extent {
    depth: usize,
    all_fields: usize,
}

impl Extent {
    /// That of a type whose fields have these types.
    pub fn of_fields(types: impl Iterator<Item = Type>) -> Extent {
        let mut extent = Extent { depth: 1, all_fields: 0 };
        for ty in types {
            extent.all_fields = extent.all_fields.saturating_add(1);
            if let Some(inner) = ty.innermost().composite() {
                extent.depth = extent.depth.max(1 + inner.extent.depth);
                extent.all_fields = extent.all_fields.saturating_add(inner.extent.all_fields);
            }
        }
        extent
    }

    /// Whether it is within [`DEPTH_MAX`] and [`FIELDS_MAX`].
    pub fn is_within_limits(self) -> bool {
        self.depth <= DEPTH_MAX && self.all_fields <= FIELDS_MAX
    }
}

static KNOWN: Interner<CompositeType> = Interner::new();
static FIELDS: Interner<Arc<[Field]>> = Interner::new();
static FIELD_NAMES: Interner<Arc<[SmolStr]>> = Interner::new();
static FIELD_OIDS: Interner<Arc<[u32]>> = Interner::new();

impl Field {
    /// Versions of a field's type are equal as types, so the address of its facts is added.
    fn identity(&self) -> (u32, &str, u32, i32, Option<(u32, &str)>, usize) {
        let ColumnType { ty, typmod, collation } = self.ty;
        // The default collation has one OID in all databases.
        let collation = collation.map(|own| (own.oid(), own.rules().tag()));
        (self.id, self.name.as_str(), ty.oid(), typmod, collation, std::ptr::from_ref(ty.facts()).addr())
    }
}

fn order_of_fields(one: &[Field], other: &[Field]) -> Ordering {
    one.len()
        .cmp(&other.len())
        .then_with(|| one.iter().map(Field::identity).cmp(other.iter().map(Field::identity)))
}

impl CompositeDefinition {
    /// The type of this definition.
    pub fn intern(mut self) -> Type {
        self.fields =
            Arc::clone(FIELDS.intern(self.fields, |kept, new| order_of_fields(kept, new), Box::new));
        self.field_oids = Arc::clone(FIELD_OIDS.intern(self.field_oids, Ord::cmp, Box::new));
        Type::Composite(KNOWN.intern(
            self,
            |kept, new| kept.definition.identity().cmp(&new.identity()),
            |definition| Box::new(CompositeType::new(definition)),
        ))
    }

    /// Its lists must be interned: their addresses then tell them apart.
    fn identity(&self) -> (u32, u32, usize, usize, &str) {
        let fields = Arc::as_ptr(&self.fields).addr();
        let field_oids = Arc::as_ptr(&self.field_oids).addr();
        (self.oid, self.array_oid, fields, field_oids, &self.shown)
    }
}

impl CompositeType {
    fn new(definition: CompositeDefinition) -> CompositeType {
        let fields = &definition.fields;
        let names: Arc<[SmolStr]> = fields.iter().map(|field| field.name.clone()).collect();
        CompositeType {
            names: Arc::clone(FIELD_NAMES.intern(names, Ord::cmp, Box::new)),
            extent: Extent::of_fields(fields.iter().map(|field| field.ty.ty)),
            has_domains: fields.iter().any(|field| field.ty.has_domains()),
            has_collations: fields.iter().any(|field| field.ty.has_collations()),
            facts: OnceLock::new(),
            definition,
        }
    }

    /// Its definition.
    pub fn definition(&self) -> &CompositeDefinition {
        &self.definition
    }

    /// Its fields in their order.
    pub fn fields(&self) -> &[Field] {
        &self.definition.fields
    }

    /// The position of a field by its name.
    pub fn position(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|known| known == name)
    }

    /// Whether it is the row type of a table or view.
    pub fn is_row_type(&self) -> bool {
        self.definition.oid & ROW_TYPE_BIT != 0
    }

    /// Whether it is within [`DEPTH_MAX`] and [`FIELDS_MAX`].
    pub fn is_within_limits(&self) -> bool {
        self.extent.is_within_limits()
    }

    pub(crate) fn has_domains(&self) -> bool {
        self.has_domains
    }

    pub(crate) fn has_collations(&self) -> bool {
        self.has_collations
    }

    /// The value with these fields, which have the types of the type's fields. Missing ones are NULL.
    pub fn value(&'static self, mut fields: Vec<Datum>) -> Datum {
        fields.resize(self.fields().len(), Datum::Null);
        let types = self.fields().iter().map(|field| field.ty.ty).collect();
        let mut record = Record::new(fields, types, Some(self.names.clone()));
        record.composite = Some(self);
        Datum::Record(Arc::new(record))
    }

    /// Casts any row to this type, field by field. 42846 if the fields do not match.
    pub(crate) fn cast(&'static self, row: &Record, explicit: bool, s: &FormatSettings) -> Result<Datum> {
        self.check_width(row.fields.len())?;
        let mut fields = Vec::with_capacity(row.fields.len());
        for (at, ((value, from), field)) in row.fields.iter().zip(&row.types).zip(self.fields()).enumerate() {
            if *from != field.ty.ty && !value.is_null() && cast::find(*from, field.ty.ty).is_none() {
                return Err(self.wrong_field(at, *from, field.ty.ty));
            }
            fields.push(cast::cast(value.clone(), *from, field.ty, explicit, s)?);
        }
        Ok(self.value(fields))
    }

    /// Returns 42846 unless a row with so many fields can be cast to this type.
    pub fn check_width(&self, width: usize) -> Result<()> {
        match width.cmp(&self.fields().len()) {
            Ordering::Equal => Ok(()),
            Ordering::Less => Err(self.cannot_cast().detail("Input has too few columns.")),
            Ordering::Greater => Err(self.cannot_cast().detail("Input has too many columns.")),
        }
    }

    /// The error for a field of a row that cannot be cast to the field at this position.
    pub fn wrong_field(&self, at: usize, from: Type, to: Type) -> Error {
        self.cannot_cast().detail(format!("Cannot cast type {from} to {to} in column {}.", at + 1))
    }

    fn cannot_cast(&self) -> Error {
        Error::new(sqlstate::CANNOT_COERCE, format!("cannot cast type record to {}", self.definition.shown))
    }

    pub(crate) fn facts(&'static self) -> &'static TypeFacts {
        self.facts.get_or_init(|| TypeFacts {
            ty: Type::Composite(self),
            name: &self.definition.name,
            oid: self.definition.oid,
            array_oid: self.definition.array_oid,
            category: 'C',
            sql_name: &self.definition.shown,
            ..*Type::Record.facts()
        })
    }
}

impl Type {
    /// The composite type that it is.
    pub fn composite(self) -> Option<&'static CompositeType> {
        if let Type::Composite(found) = self { Some(found) } else { None }
    }

    /// Whether its values are rows: it is `record` or a composite type.
    pub fn is_row(self) -> bool {
        matches!(self, Type::Record | Type::Composite(_))
    }

    /// The element type of an array type. Any other type is its own.
    pub fn innermost(self) -> Type {
        if let Type::Array(element) = self { *element } else { self }
    }
}

impl fmt::Debug for CompositeType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.definition.name, self.definition.oid)
    }
}

impl PartialEq for CompositeType {
    fn eq(&self, other: &CompositeType) -> bool {
        self.definition.oid == other.definition.oid
    }
}

impl Eq for CompositeType {}

impl Hash for CompositeType {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.definition.oid.hash(state);
    }
}

impl PartialOrd for CompositeType {
    fn partial_cmp(&self, other: &CompositeType) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for CompositeType {
    fn cmp(&self, other: &CompositeType) -> Ordering {
        self.definition.oid.cmp(&other.definition.oid)
    }
}
