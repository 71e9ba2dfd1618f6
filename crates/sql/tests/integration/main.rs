//! Tests of statements from their text.

#[path = "../support/mod.rs"]
mod support;

mod deparse;
mod syntax;
