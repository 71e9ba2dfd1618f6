//! The row types of system tables, as in `RETURNS SETOF pg_stat_activity`.
//!
//! Routines and their variables have the fields of the session's version of PostgreSQL. Stored values always have those
//! of version 15. Both types have one OID, so the binder and DDL must keep them apart.

use std::sync::Arc;

use datum::Type;

use crate::{FIRST_USER_ID, RoutineDescriptor, RoutineType, SessionCatalog, system, user_type_id};

impl SessionCatalog {
    /// [`crate::Snapshot::present_type`] for the values of routines.
    pub fn present_type(&self, ty: Type) -> Type {
        self.row_type_of_18(ty).unwrap_or_else(|| self.snapshot.present_type(ty))
    }

    pub(crate) fn routine_in_version(&self, mut routine: Arc<RoutineDescriptor>) -> Arc<RoutineDescriptor> {
        let differs = |ty: RoutineType| ty.exact().is_some_and(|ty| self.row_type_of_18(ty).is_some());
        if differs(routine.returns) || routine.params.iter().any(|param| differs(param.ty)) {
            let own = Arc::make_mut(&mut routine);
            for ty in own.params.iter_mut().map(|param| &mut param.ty).chain([&mut own.returns]) {
                if let RoutineType::Exact(ty) = ty {
                    ty.ty = self.present_type(ty.ty);
                }
            }
        }
        routine
    }

    fn row_type_of_18(&self, ty: Type) -> Option<Type> {
        let id = user_type_id(ty.into()).filter(|id| id.0 < FIRST_USER_ID && self.compatibility.is_18())?;
        let row = self.snapshot.row_type(system::in_version(system::table_by_id(id)?, self.compatibility)?);
        if matches!(ty, Type::Array(_)) { row.array_of() } else { Some(row) }
    }
}

/// Returns 0A000 if two equal types are the rows of a system table in different versions.
pub fn require_same_version(one: Type, other: Type) -> datum::Result<()> {
    let (Type::Composite(a), Type::Composite(b)) = (one.innermost(), other.innermost()) else {
        return Ok(());
    };
    let is_system = user_type_id(one.into()).is_some_and(|id| id.0 < FIRST_USER_ID);
    let is_resolved = !a.fields().is_empty() && !b.fields().is_empty();
    if is_system
        && is_resolved
        && !a.fields().iter().map(|field| field.ty.ty).eq(b.fields().iter().map(|field| field.ty.ty))
    {
        let what = format!("storing a value of type {one} with the fields of PostgreSQL 18");
        return Err(datum::Error::unsupported(what).hint("Store its columns, or the result of to_jsonb."));
    }
    Ok(())
}
