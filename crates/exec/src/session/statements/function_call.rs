//! The statement that stands for a FunctionCall message, which names a function by its OID.

use catalog::DescriptorId;
use catalog::names::quote;
use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::function::{ArgType, function_by_oid};

use crate::session::Session;

impl Session {
    /// A SELECT that calls the function with its parameters as arguments, and the OIDs of their types.
    ///
    /// # Errors
    /// 42883 if there is no such function, and 0A000 if it returns a set or the types of its arguments are not fixed.
    pub fn statement_that_calls(&mut self, oid: u32) -> Result<(String, Vec<u32>)> {
        let catalog = self.session_catalog().snapshot;
        let (name, types): (String, Option<Vec<u32>>) = if let Some(function) = function_by_oid(oid) {
            let exact = |arg: &ArgType| if let ArgType::Exact(ty) = arg { Some(ty.oid()) } else { None };
            (format!("pg_catalog.{}", quote(function.name)), function.args.iter().map(exact).collect())
        } else {
            let routine =
                catalog.routine_by_id(DescriptorId(oid)).filter(|r| r.database == self.shared.database);
            let (routine, schema) = routine
                .and_then(|routine| Some((routine, catalog.schema_by_id(routine.schema)?)))
                .ok_or_else(|| {
                    Error::new(
                        sqlstate::UNDEFINED_FUNCTION,
                        format!("function with OID {oid} does not exist"),
                    )
                })?;
            let types: Option<_> =
                routine.inputs().map(|param| Some(param.ty.declared()?.ty.oid())).collect();
            let name = format!("{}.{}", quote(&schema.name), quote(&routine.name));
            (name, types.filter(|_| !routine.set))
        };
        let types = types.ok_or_else(|| {
            let message = format!("cannot call function {name} via fastpath interface");
            Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
        })?;
        let params: Vec<String> = (1..=types.len()).map(|number| format!("${number}")).collect();
        Ok((format!("SELECT {name}({})", params.join(", ")), types))
    }
}
