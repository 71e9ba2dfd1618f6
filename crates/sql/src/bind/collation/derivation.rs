//! Which collation a value has, and why. COLLATE beats the collation of a column, and that beats the default.

use std::sync::Arc;

use catalog::DescriptorId;
use datum::collation::Collation;
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use sql_eval::collation::calls::KeyOrder;

use super::{Lowering, indeterminate};
use crate::logical::ColId;
use crate::stack::with_stack;

/// The collation of a value.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Derivation {
    /// Its type has none, or it is a column of a subquery that has a conflict.
    None,
    /// That of a column, or the default.
    Implicit(Collation),
    /// That of a COLLATE clause.
    Explicit(Collation),
    /// It is made of values with different implicit ones. That is an error only where a collation is needed.
    Conflict(Collation, Collation),
    /// A row, or an array of rows.
    Fields(Arc<[Derivation]>),
}

/// What a collation is needed for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Order,
    /// Bytes are enough for this in a deterministic collation.
    Equality,
}

impl Derivation {
    pub(super) fn collation(&self) -> Option<Collation> {
        match self {
            Derivation::Implicit(collation) | Derivation::Explicit(collation) => Some(*collation),
            _ => None,
        }
    }

    /// The same value as a column of a subquery.
    pub(super) fn as_column(&self) -> Derivation {
        match self {
            Derivation::Explicit(collation) => Derivation::Implicit(*collation),
            Derivation::Conflict(..) => Derivation::None,
            other => other.clone(),
        }
    }
}

impl Lowering<'_> {
    /// The collation of a column or a constant of this type. The texts in a row of unknown fields have the default.
    pub(super) fn of_type(&self, ty: ColumnType) -> Derivation {
        match ty.ty.innermost() {
            Type::Composite(row) => {
                Derivation::Fields(row.fields().iter().map(|field| self.of_type(field.ty)).collect())
            }
            Type::Record => self.of_type(Type::Text.into()),
            _ => ty
                .collation_in(self.default)
                .or(Collation::of_type(ty.ty))
                .map_or(Derivation::None, Derivation::Implicit),
        }
    }

    /// The collation of the expression that a column is made of.
    pub(super) fn of_column(&self, id: ColId) -> Derivation {
        match (self.computed.get(&id), self.cols.get(id as usize)) {
            (Some(known), _) => known.clone(),
            (None, column) => column.map_or(Derivation::None, |column| self.of_type(column.ty)),
        }
    }

    /// The collation of a result of this type that is computed from these inputs.
    pub(super) fn of_result(&self, ty: Type, inputs: &[Derivation]) -> Result<Derivation> {
        let merged = self.merged(ty.innermost() == Type::Record, inputs)?;
        Ok(match merged {
            Derivation::None => self.of_type(ty.into()),
            merged if ty.is_collatable() || ty.innermost() == Type::Record => merged,
            _ => self.of_type(ty.into()),
        })
    }

    /// The common collation of the rows among these inputs, or of the other ones. 42P21 for two explicit ones.
    pub(super) fn merged(&self, of_rows: bool, inputs: &[Derivation]) -> Result<Derivation> {
        let mut inputs = inputs.iter().filter(|input| matches!(input, Derivation::Fields(_)) == of_rows);
        inputs.try_fold(Derivation::None, |all, next| self.both(all, next.clone()))
    }

    fn both(&self, first: Derivation, second: Derivation) -> Result<Derivation> {
        use Derivation::{Conflict, Explicit, Fields, Implicit};
        Ok(match (first, second) {
            (Derivation::None, only) | (only, Derivation::None) => only,
            (Fields(first), Fields(second)) if first.len() == second.len() => {
                let fields =
                    first.iter().zip(&*second).map(|(a, b)| with_stack(|| self.both(a.clone(), b.clone())));
                Fields(fields.collect::<Result<_>>()?)
            }
            (row @ Fields(_), _) | (_, row @ Fields(_)) => row,
            (Explicit(first), Explicit(second)) if first != second => {
                return Err(self.mismatch("explicit", first, second));
            }
            (explicit @ Explicit(_), _) | (_, explicit @ Explicit(_)) => explicit,
            (conflict @ Conflict(..), _) | (_, conflict @ Conflict(..)) => conflict,
            (Implicit(first), Implicit(second)) if first == second || second.is_default() => Implicit(first),
            (Implicit(first), Implicit(second)) if first.is_default() => Implicit(second),
            (Implicit(first), Implicit(second)) => Conflict(first, second),
        })
    }

    /// The order of the keys that values of this type must be compared by; `None` if the values themselves will do.
    /// 42P22 if they have no collation.
    pub(super) fn order(
        &self,
        ty: Type,
        derivation: &Derivation,
        purpose: Purpose,
    ) -> Result<Option<KeyOrder>> {
        match derivation {
            Derivation::None if ty.is_collatable() => Err(no_comparison()),
            Derivation::None if ty.innermost().is_row() => order_of(&self.of_type(ty.into()), purpose),
            _ if ty.is_collatable() || ty.innermost().is_row() => order_of(derivation, purpose),
            _ => Ok(None),
        }
    }

    /// The error 42P21.
    pub(super) fn mismatch(&self, kind: &str, first: Collation, second: Collation) -> Error {
        let (first, second) = (self.name(first), self.name(second));
        let message = format!("collation mismatch between {kind} collations \"{first}\" and \"{second}\"");
        Error::new(sqlstate::COLLATION_MISMATCH, message)
    }

    pub(super) fn name(&self, collation: Collation) -> String {
        self.catalog
            .collation_by_id(DescriptorId(collation.oid()))
            .map(|own| own.name.clone())
            .unwrap_or_default()
    }
}

fn order_of(derivation: &Derivation, purpose: Purpose) -> Result<Option<KeyOrder>> {
    match derivation {
        Derivation::None => Ok(None),
        Derivation::Conflict(..) => Err(no_comparison()),
        Derivation::Fields(fields) => {
            let fields = fields.iter().map(|field| with_stack(|| order_of(field, purpose)));
            Ok(KeyOrder::of_fields(fields.collect::<Result<_>>()?))
        }
        Derivation::Implicit(collation) | Derivation::Explicit(collation) => {
            let has_bytes = if purpose == Purpose::Order {
                collation.is_bytewise()
            } else {
                collation.is_deterministic()
            };
            Ok((!has_bytes).then(|| KeyOrder::of(*collation)))
        }
    }
}

pub(super) fn no_comparison() -> Error {
    indeterminate("could not determine which collation to use for string comparison")
}
