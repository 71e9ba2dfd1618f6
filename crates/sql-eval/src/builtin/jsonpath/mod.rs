//! Applies the paths of [`datum::builtin::jsonpath`] to jsonb values.

mod compare;
mod convert;
mod eval;
pub mod functions;
pub(crate) mod passing;
pub(crate) mod terms;
