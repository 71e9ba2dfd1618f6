//! Composite types, domains and range types.

use super::{AlterAction, ColumnDef, Expr, Name, Pos, QName, TypeName};

/// The definition in CREATE TYPE … AS (…), CREATE TYPE … AS RANGE or CREATE DOMAIN.
#[derive(Clone, Debug)]
pub enum TypeDefinition {
    /// The attributes of a composite type. They have no constraints.
    Composite(Vec<ColumnDef>),
    /// The base type and the constraints of a domain, written like those of a column.
    Domain(ColumnDef),
    /// The options of a range type.
    Range(RangeOptions),
}

/// The options of CREATE TYPE … AS RANGE.
#[derive(Clone, Debug, Default)]
pub struct RangeOptions {
    /// SUBTYPE
    pub subtype: Option<TypeName>,
    /// COLLATION
    pub collation: Option<QName>,
    /// SUBTYPE_DIFF
    pub subtype_diff: Option<QName>,
    /// MULTIRANGE_TYPE_NAME
    pub multirange: Option<QName>,
}

/// An action of ALTER TYPE on a composite type.
#[derive(Clone, Debug)]
pub enum AlterAttribute {
    /// ADD ATTRIBUTE
    Add(ColumnDef),
    /// DROP ATTRIBUTE
    Drop {
        /// The attribute.
        name: Name,
        /// IF EXISTS.
        if_exists: bool,
        /// CASCADE.
        cascade: bool,
    },
    /// ALTER ATTRIBUTE … TYPE
    SetType(Name, TypeName),
    /// RENAME ATTRIBUTE … TO …
    Rename(Name, Name),
}

/// ALTER DOMAIN.
#[derive(Clone, Debug)]
pub enum AlterDomain {
    /// SET DEFAULT, DROP DEFAULT
    SetDefault(Option<Expr>),
    /// SET NOT NULL, DROP NOT NULL
    SetNotNull(bool),
    /// ADD [CONSTRAINT name] CHECK, and whether it is NOT VALID.
    AddCheck(Option<Name>, Expr, bool),
    /// DROP CONSTRAINT, and whether it has IF EXISTS.
    DropConstraint(Name, bool),
    /// RENAME CONSTRAINT … TO …
    RenameConstraint(Name, Name),
    /// VALIDATE CONSTRAINT
    Validate(Name),
    /// RENAME TO, SET SCHEMA, OWNER TO
    Name(AlterAction),
}

/// An option of CREATE COLLATION.
#[derive(Clone, Debug)]
pub enum CollationOption {
    /// FROM, and its position.
    From(QName, Pos),
    /// Any other, with its value.
    Value(Name, String),
}
