//! The result of a polymorphic function whose arguments have a domain: `f(anyelement) RETURNS anyelement` returns that
//! domain, so its constraints apply to the result.

use catalog::{RoutineDescriptor, RoutineType};
use datum::{ColumnType, Type};
use sql_eval::Expr;

use super::Binder;

impl Binder<'_> {
    /// The domain or array of a domain that a call returns. `args` has each argument with its declared type.
    pub(super) fn result_domain<'e>(
        &self,
        callee: &RoutineDescriptor,
        args: impl Iterator<Item = (RoutineType, &'e Expr)>,
    ) -> Option<ColumnType> {
        let RoutineType::Polymorphic(result) = callee.returns else { return None };
        let mut elements = args.filter_map(|(declared, arg)| {
            let RoutineType::Polymorphic(which) = declared else { return None };
            let ty = self.column_type(arg);
            let decides = which.is_compatible() == result.is_compatible() && ty.ty != Type::Unknown;
            decides.then(|| if which.is_array() { ty.element() } else { (!which.is_range()).then_some(ty) })
        });
        let element = elements.next()?.filter(|ty| ty.domain().is_some())?;
        // The check of a domain is not immutable. So an index has the plain call, and a query must match it.
        if elements.any(|other| other != Some(element))
            || self.is_stored_expression()
            || self.is_indexed(callee)
        {
            return None;
        }
        if result.is_array() {
            Some(ColumnType { ty: element.ty.array_of()?, ..element })
        } else {
            Some(element)
        }
    }

    /// A result with the check of its domain, if it has one.
    pub(super) fn as_domain(&self, value: Expr, domain: Option<ColumnType>) -> Expr {
        match domain {
            Some(to) => sql_eval::domains::check_result(value, to, &self.catalog.type_name(to)),
            None => value,
        }
    }
}
