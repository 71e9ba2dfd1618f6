//! Applies the paths of [`datum::builtin::jsonpath`] to jsonb values.

mod compare;
mod eval;
pub mod functions;
pub(crate) mod terms;
