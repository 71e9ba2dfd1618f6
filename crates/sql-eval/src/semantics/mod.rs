//! The corrected functions, and the twins that give stored expressions their old results.
//!
//! [`datum::semantics`] explains which meaning an expression has.

pub mod corrections;
pub mod legacy;
