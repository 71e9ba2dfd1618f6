//! CREATE TYPE … AS RANGE.

use catalog::SESSION_SCHEMA;
use catalog::access::Privileges;
use datum::builtin::range::user::can_be_subtype;
use datum::error::sqlstate;
use datum::{Error, Result};
use sql_eval::function::{self, ArgType, Comparison};

use super::names::full;
use crate::bind::Binder;
use crate::bind::call::signature;
use crate::parse::ast::RangeOptions;
use crate::statement::{NewName, Statement};

/// The maximum length of a name in bytes.
const NAME_MAX: usize = 63;

impl Binder<'_> {
    pub(super) fn define_range(&mut self, name: NewName, options: &RangeOptions) -> Result<Statement> {
        let Some(written) = &options.subtype else {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "type attribute \"subtype\" is required"));
        };
        let declared = self.type_of(written)?;
        let subtype = declared.ty;
        if function::comparison(Comparison::Lt, subtype).is_none() {
            let message =
                format!("data type {subtype} has no default operator class for access method \"btree\"");
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message));
        }
        if declared.has_domains() || !can_be_subtype(subtype) {
            let shown = self.catalog.type_name(declared);
            return Err(Error::unsupported(format!("a range of type {shown}"))
                .hint("Use a built-in type as the subtype."));
        }
        let collated = match &options.collation {
            Some(collation) => self.with_collation(declared, collation)?,
            None => declared,
        };
        let collation =
            collated.collation_in(self.catalog.default_collation()).filter(|own| !own.is_bytewise());
        // The function only helps to build GiST indexes. So it must exist, but it is not stored.
        if let Some(diff) = &options.subtype_diff
            && self.routines_named(diff)?.is_empty()
            && diff.last().is_none_or(|last| function::functions(&last.text).is_empty())
        {
            let message = format!("function {} does not exist", signature(&full(diff), &[subtype, subtype]));
            return Err(Error::new(sqlstate::UNDEFINED_FUNCTION, message));
        }
        if let Some(diff) = &options.subtype_diff
            && let Some(rights) = self.catalog.rights()
        {
            let routines = self.routines_named(diff)?;
            let own =
                routines.iter().find(|it| it.inputs().map(|input| input.ty.exact()).eq([Some(subtype); 2]));
            let built_in = diff.last().and_then(|last| {
                function::functions(&last.text).iter().find(|it| it.args == [ArgType::Exact(subtype); 2])
            });
            if let Some(routine) = own {
                rights.require(routine.id, Privileges::EXECUTE)?;
            } else if let Some(found) = built_in {
                rights.require_built_in(found.oid, found.name)?;
            }
        }
        let multirange = match &options.multirange {
            Some(given) => self.new_name(given, false)?,
            None => NewName { name: multirange_name(&name.name), ..name.clone() },
        };
        if (name.schema == SESSION_SCHEMA) != (multirange.schema == SESSION_SCHEMA) {
            return Err(Error::unsupported(
                "a range type and a multirange type of which only one is temporary",
            ));
        }
        Ok(Statement::CreateRange { name, multirange, subtype, collation })
    }
}

/// The default name of the multirange type of a range type.
fn multirange_name(range: &str) -> String {
    const SUFFIX: &str = "_multirange";
    if range.contains("range") {
        return datum::text::truncate_name(&range.replacen("range", "multirange", 1)).to_owned();
    }
    format!("{}{SUFFIX}", &range[..range.floor_char_boundary(NAME_MAX - SUFFIX.len())])
}
