//! Collations in expressions. [`datum::collation`] defines the collations and their keys.

pub mod calls;
