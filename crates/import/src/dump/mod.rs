//! What all SQL dumps share: [`ddl`] collects the schema, [`expr`] translates expressions, [`insert`] reads rows.
//!
//! The sources differ in a [`Dialect`]. In [`Source::plan`](crate::source::Source::plan), a source gives each statement
//! that changes the schema to [`ddl::Catalog::apply`], and looks at the values of the rows. Then
//! [`ddl::Catalog::finish`] translates the schema, because keys and defaults may follow the rows.

mod clauses;
pub mod ddl;
pub mod expr;
pub mod insert;
pub mod names;
mod parse;
mod query;
mod sql;
mod target;

use sqlparser::ast::{DataType, Expr};

use self::expr::{Call, Sql, Translator};
use crate::schema::Type;

/// How a kind of dump differs from the others.
///
/// The errors say what has no equivalent, to be put before a verb: `the function "x"`.
pub trait Dialect: Send + Sync {
    /// The dialect for the parser.
    fn parser(&self) -> &dyn sqlparser::dialect::Dialect;

    /// The type of a column, and what has to be noted about it. A source may change the type until
    /// [`ddl::Catalog::finish`]. An enum is `Type::Enum` with any name.
    fn column_type(&self, ty: &DataType) -> (Type, Option<String>);

    /// Translates an expression that means something else in PostgreSQL, or does not exist there. `None` leaves it to
    /// the rules that all dialects share. `translator` translates its parts. After that the answer must not be `None`:
    /// the parts would be translated twice on each level of a tree, which takes exponential time.
    ///
    /// # Errors
    /// If there is no equivalent.
    fn expression(&self, _expression: &Expr, _translator: &Translator<'_>) -> Result<Option<Sql>, String> {
        Ok(None)
    }

    /// Translates a function. `None` leaves it to the list of functions that all dialects share.
    ///
    /// # Errors
    /// If there is no equivalent.
    fn function(&self, _call: &Call) -> Result<Option<Sql>, String> {
        Ok(None)
    }
}
