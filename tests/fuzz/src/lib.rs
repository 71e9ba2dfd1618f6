//! What is fuzzed: one function per target, which takes bytes and panics at a fault.
//!
//! ```text
//!   cargo xtask fuzz NAME ──► src/bin/NAME.rs ──► NAME::run(bytes)               new inputs, guided by coverage
//!   cargo test            ──► crates/*/tests/integration/fuzz.rs ──► the same    seeds/NAME, found/NAME
//! ```
//! `docs/contributing/fuzzing.md` has the rest.

pub mod backup;
mod check;
pub mod decode;
pub mod findings;
pub mod functions;
mod input;
pub mod kafka;
mod login;
pub mod replication;
mod runtime;
mod samples;
pub mod sequences;
pub mod sql;
pub mod wire;
mod world;
