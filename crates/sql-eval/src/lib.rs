//! SQL expressions and their evaluation: the built-in functions, operators and aggregates, text search, the code of
//! extensions, and the programs that a leaseholder runs on the rows of a scan.
//!
//! The binder looks a function up in [`function`], and builds an [`Expr`]. The gateway evaluates the expression, or
//! sends it to a leaseholder as a part of a [`Program`]. So both the SQL layer and the KV layer use this crate.
//!
//! The values are those of [`datum`]. This crate has no catalog and does no I/O: a function that needs either asks the
//! [`expr::Session`] of its [`EvalContext`].

pub mod aggregate;
pub mod builtin;
pub mod collation;
pub mod deparse;
pub mod domains;
mod eval;
pub mod expr;
pub mod extensions;
mod fold;
pub mod function;
pub mod functions;
pub mod grouping;
pub mod inverted;
pub mod join;
mod kernels;
pub mod key_bound;
pub mod keywords;
pub mod operand;
pub mod program;
pub mod recent;
pub mod released;
pub mod routine;
pub mod search;
pub mod semantics;
pub mod sql_json;
pub mod variadic;
pub mod window;
pub mod wire;

pub use expr::{EvalContext, Expr};
pub use program::{Program, RowUpdate};
