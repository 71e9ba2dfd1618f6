//! What the options for row TTL, sharding and locality have in common.

use catalog::TableDescriptor;
use datum::error::sqlstate;
use datum::{Error, Result};

use super::Ddl;

/// The name of an option, and its new value. `None` is RESET.
pub(super) type OptionChange = (String, Option<String>);

impl Ddl<'_> {
    /// Refuses a feature, such as "row TTL", for a view, a materialized view and a temporary table.
    pub(super) fn require_permanent_table(&self, table: &TableDescriptor, feature: &str) -> Result<()> {
        if table.query().is_some() {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a table", table.name),
            )
            .detail(format!("Only tables can have {feature}.")));
        }
        if self.is_temporary(table.schema) {
            return Err(Error::unsupported(format!("{feature} for a temporary table")));
        }
        Ok(())
    }
}

/// The error for a wrong value, or a wrong combination of options.
pub(super) fn invalid(message: String) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}
