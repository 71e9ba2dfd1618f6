//! The choice among operators and routines of which some take domains.
//!
//! As in PostgreSQL, an overload with exactly the types of the arguments wins, and there a domain counts as a type of
//! its own. In all later steps an argument has its base type, and a parameter that is a domain needs a conversion.
//! So with `f(text)` and `f(email)`, only an `email` calls the second one.

use catalog::RoutineType;
use datum::{ColumnType, Type};
use sql_eval::Expr;

use super::Binder;
use super::coerce::{Candidate, Choice};

impl Binder<'_> {
    /// `declared` gives the parameters of the candidate with an index, if a user has created it.
    pub(super) fn choose_declared<'d>(
        &self,
        candidates: &[Candidate<'_>],
        declared: &dyn Fn(usize) -> Option<&'d [RoutineType]>,
        args: &[&Expr],
        operator: bool,
    ) -> Choice {
        let types: Vec<Type> = args.iter().map(|arg| arg.ty()).collect();
        let domain = |index: usize, at: usize| {
            declared(index)?.get(at)?.declared().filter(|ty| ty.named_domain().is_some())
        };
        let is_domain = |index: usize, at: usize| domain(index, at).is_some();
        let takes_domain = |it: &&Candidate<'_>| (0..args.len()).any(|at| is_domain(it.index, at));
        if !candidates.iter().any(|it| takes_domain(&it)) {
            return self.choose(candidates, &types, operator);
        }
        // A literal beside an operand has that operand's type.
        let known = args.iter().find(|arg| operator && arg.ty() != Type::Unknown);
        let is_exact = |it: &&Candidate<'_>| {
            args.iter().enumerate().all(|(at, arg)| {
                let arg = known.filter(|_| arg.ty() == Type::Unknown).unwrap_or(arg);
                let own = domain(it.index, at).and_then(|ty| self.oid_of_domain(ty));
                own == self.domain_oid(arg)
                    && it.args.get(at) == Some(&sql_eval::function::ArgType::Exact(arg.ty()))
            })
        };
        if let Some(exact) = candidates.iter().filter(takes_domain).find(is_exact) {
            return Choice::One(exact.index);
        }
        match self.choose_with_casts(candidates, &types, operator, &is_domain) {
            // Earlier releases saw only base types, so what they have stored may be ambiguous.
            Choice::Several if self.stored_text || self.path.is_some() => {
                self.choose(candidates, &types, operator)
            }
            found => found,
        }
    }
}

/// Whether one of these parameters is a domain. Then an overload is not the same as a built-in one for the base types.
pub(super) fn has_domain(declared: &[RoutineType]) -> bool {
    declared.iter().any(|ty| ty.declared().is_some_and(|ty| ty.named_domain().is_some()))
}

/// What stands for a value of this type in the choice of an overload. It shows the domain, if the type is one.
pub(super) fn with_domain(stand_in: Expr, ty: Option<ColumnType>) -> Expr {
    match ty.filter(|ty| ty.named_domain().is_some()) {
        Some(to) => Expr::Cast { expr: Box::new(stand_in), to, explicit: false },
        None => stand_in,
    }
}
