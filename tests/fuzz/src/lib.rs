//! What is fuzzed: one function per target, from bytes to nothing or a panic.
//!
//! ```text
//!   cargo xtask fuzz NAME ──► src/bin/NAME.rs ──► NAME::run(bytes)      new inputs, guided by coverage
//!   cargo test            ──► crates/*/tests/fuzz.rs ──► the same       seeds/NAME, found/NAME
//! ```
//! `docs/contributing/tests.md` has the rest.

mod check;
pub mod decode;
pub mod functions;
mod login;
pub mod sql;
pub mod wire;
mod world;
