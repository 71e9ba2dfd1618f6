//! The functions and operators of the range and multirange types in [`datum::builtin::range`].

pub mod functions;
pub mod user;
