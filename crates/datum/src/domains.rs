//! Domains: a base type with constraints.
//!
//! A domain is not a [`Type`]. It is a [`ColumnType`] whose type is the base type and whose modifier names the domain.
//! So operators, keys and formats see only the base type. The constraints are checked where a value is converted to
//! the domain: the binder adds a call there (`sql_eval::domains`).
//!
//! ```text
//!   modifier = -(OID of the domain * 2 + 1 if its base type is an array)
//! ```
//! An array of a domain has the modifier of its elements, like an array of `varchar(n)`.

use crate::{ColumnType, Type};

impl ColumnType {
    /// The domain with this OID over a base type.
    pub fn of_domain(oid: u32, base: Type) -> ColumnType {
        let code = (oid << 1 | u32::from(matches!(base, Type::Array(_)))) & i32::MAX as u32;
        ColumnType::with_typmod(base, -(code as i32))
    }

    /// The OID of the domain that it is.
    pub fn domain(self) -> Option<u32> {
        self.named_domain().filter(|_| self.is_domain_over_array() || !matches!(self.ty, Type::Array(_)))
    }

    /// The OID of the domain that it is, or that its elements are.
    pub fn named_domain(self) -> Option<u32> {
        (self.typmod < -1).then(|| self.typmod.unsigned_abs() >> 1)
    }

    pub(crate) fn is_domain_over_array(self) -> bool {
        self.typmod < -1 && self.typmod.unsigned_abs() & 1 == 1
    }

    /// Whether it is a domain, or has one as the type of an element or a field.
    #[inline]
    pub fn has_domains(self) -> bool {
        self.typmod < -1 || self.ty.innermost().composite().is_some_and(|found| found.has_domains())
    }

    /// The type without a length or a precision. A domain stays a domain.
    pub fn without_modifier(self) -> ColumnType {
        ColumnType { typmod: self.typmod.min(-1), ..self }
    }

    /// The modifier that clients see: a domain has none.
    pub fn shown_typmod(self) -> i32 {
        self.typmod.max(-1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_array_of_a_domain_differs_from_a_domain_over_an_array() {
        let integers = Type::Array(&Type::Int4);
        let domain = ColumnType::of_domain(20_000, Type::Int4);
        let array = ColumnType { ty: integers, ..domain };
        assert_eq!((domain.domain(), array.domain(), array.element()), (Some(20_000), None, Some(domain)));
        let over_array = ColumnType::of_domain(20_000, integers);
        assert_eq!((over_array.domain(), over_array.element()), (Some(20_000), Some(Type::Int4.into())));
    }
}
