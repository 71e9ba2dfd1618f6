//! ALTER FUNCTION for a function of an extension.
//!
//! Applications set the `search_path` of such functions, because some versions of earthdistance find their own type
//! only through it. A built-in function that is immutable looks up no name, so the setting has nothing to change.

use datum::volatility::Volatility;
use datum::{Error, Result, extensions};
use sql_eval::function::{self, Function};

use crate::bind::Binder;
use crate::bind::duplicates::takes;
use crate::parse::ast::{Pos, RoutineName, RoutineOption};
use crate::statement::Statement;

impl Binder<'_> {
    /// `None` if the name is not that of one function of an extension.
    pub(super) fn alter_member(
        &mut self,
        name: &RoutineName,
        options: &[(RoutineOption, Pos)],
    ) -> Result<Option<Statement>> {
        let Some(member) = self.member_function(name)? else { return Ok(None) };
        let found = extensions::of_member(member.oid).and_then(|it| self.catalog.extension(it.name));
        if let Some((rights, extension)) = self.catalog.rights().zip(found) {
            rights.require_owner(extension.id)?;
        }
        let has_no_effect = |(option, _): &(RoutineOption, Pos)| match option {
            RoutineOption::Set(setting, _) | RoutineOption::SetFromCurrent(setting) => {
                setting == "search_path" && member.volatility == Volatility::Immutable
            }
            other => matches!(other, RoutineOption::ResetAll),
        };
        if !options.iter().all(has_no_effect) {
            return Err(Error::unsupported(format!("changing the built-in function {}", member.name)));
        }
        Ok(Some(Statement::Nothing(if name.kind.is_some() { "ALTER FUNCTION" } else { "ALTER ROUTINE" })))
    }

    fn member_function(&mut self, name: &RoutineName) -> Result<Option<&'static Function>> {
        let is_function = name.kind.is_none_or(|kind| kind == catalog::RoutineKind::Function);
        let Some(last) = name.name.last().filter(|_| is_function) else { return Ok(None) };
        let types = name.params.as_ref().map(|params| self.input_types(params)).transpose()?;
        let mut found = Vec::new();
        for member in function::functions(&last.text) {
            if types.as_ref().is_none_or(|types| takes(member.args, types))
                && self.use_named_member(member.oid, &name.name)?
            {
                found.push(member);
            }
        }
        Ok(found.pop().filter(|_| found.is_empty()))
    }
}
