//! SQL values: types, comparison, text and binary formats, order-preserving keys, row layouts, and the compiled
//! expressions and partial aggregates that a leaseholder can evaluate. Knows no catalog, no names, no I/O.

pub mod aggregate;
pub mod arrays;
pub mod batch;
pub mod binary;
pub mod builtin;
pub mod cast;
pub mod charset;
pub mod codec;
pub mod composite;
pub mod datetime;
pub mod deparse;
pub mod domains;
pub mod enums;
pub mod error;
pub mod eval;
pub mod expr;
pub mod extensions;
pub mod fold;
pub mod format;
pub mod function;
pub mod functions;
pub mod grouping;
pub mod inverted;
pub mod json;
pub mod key;
pub mod key_bound;
pub mod numeric;
pub mod operand;
pub mod partition_hash;
pub mod program;
pub mod routine;
pub mod row;
pub mod search;
pub mod settings;
#[cfg(test)]
mod testing;
pub mod text;
pub mod types;
pub mod value;
pub mod value_limit;
pub mod variadic;
pub mod window;
pub mod wire;

pub use batch::Batch;
pub use datetime::{Interval, TimeZone};
pub use error::{Error, Result};
pub use expr::{EvalContext, Expr};
pub use json::Jsonb;
pub use numeric::Numeric;
pub use program::{Program, RowUpdate};
pub use row::{Buckets, RowLayout};
pub use settings::FormatSettings;
pub use types::{ColumnType, Type};
pub use value::Datum;
