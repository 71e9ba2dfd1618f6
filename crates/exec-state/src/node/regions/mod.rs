//! What a node knows about the regions of databases (docs/internals/regional-rows.md).

mod fresh_values;
mod show;
mod survey;

pub use self::fresh_values::FreshValues;
pub use self::show::columns;
