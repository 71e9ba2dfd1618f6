//! The functions, operators and aggregates of pgvector. [`datum::extensions::vector`] defines its types.

pub(crate) mod arithmetic;
pub(crate) mod average;
mod bits;
mod distance;
pub(crate) mod registry;
