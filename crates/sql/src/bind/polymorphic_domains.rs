//! The domain of a function's result. A polymorphic function gets it from its arguments: `f(anyelement) RETURNS
//! anyelement` returns their domain, so its constraints apply to the result.

use catalog::{DescriptorId, RoutineDescriptor, RoutineType};
use datum::{ColumnType, Type};
use sql_eval::function::{ArgType, ReturnType};
use sql_eval::{Expr, routine};

use super::Binder;
use crate::stack::with_stack;

impl Binder<'_> {
    /// `ty` with the domain that a user's routine is declared to return. `args` begin with the header of a call.
    pub(super) fn routine_result(&self, args: &[Expr], ty: Type) -> ColumnType {
        let callee = routine::parts(args).and_then(|(id, ..)| self.catalog.routine_by_id(DescriptorId(id)));
        let declared = callee.and_then(|callee| callee.returns.declared());
        let declared = declared.filter(|own| own.ty == ty && self.keeps_domains());
        ColumnType::with_typmod(ty, declared.map_or(-1, |own| own.without_modifier().typmod))
    }

    /// `ty` with the domain that all polymorphic arguments of a built-in function have. Such a function only passes
    /// their values on, so the result needs no check.
    pub(super) fn polymorphic_result(
        &self,
        params: &[ArgType],
        result: ReturnType,
        args: &[Expr],
        ty: Type,
    ) -> ColumnType {
        if !matches!(result, ReturnType::AnyElement | ReturnType::AnyArray) || !self.keeps_domains() {
            return ty.into();
        }
        let mut elements = params.iter().zip(args).filter_map(|(param, arg)| match param {
            ArgType::AnyElement | ArgType::AnyNonArray => Some(with_stack(|| self.column_type(arg))),
            ArgType::AnyArray => with_stack(|| self.column_type(arg)).element(),
            _ => None,
        });
        // There are no arrays of a domain over an array.
        let fits = |own: &ColumnType| matches!(result, ReturnType::AnyElement) || own.element().is_none();
        match elements.next().filter(|first| first.domain().is_some()).filter(fits) {
            Some(first) if elements.all(|other| other == first) => ColumnType::with_typmod(ty, first.typmod),
            _ => ty.into(),
        }
    }

    /// The same for the only column of a set-returning function, or of a function in FROM.
    pub(super) fn set_result(&self, name: &str, args: &[Expr], ty: ColumnType) -> ColumnType {
        let found = match (name, args) {
            (routine::NAME, _) => Some(self.routine_result(args, ty.ty)),
            ("unnest", [array]) => self.column_type(array).element(),
            ("", [value]) => Some(self.column_type(value)),
            _ => None,
        };
        let domain =
            found.filter(|own| own.ty == ty.ty && own.named_domain().is_some() && self.keeps_domains());
        domain.map_or(ty, |own| ColumnType { typmod: own.typmod, ..ty })
    }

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
