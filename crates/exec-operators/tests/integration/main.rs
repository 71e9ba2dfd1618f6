//! Tests of parts of operators that need no session. Statements are tested in the crate `exec`.

mod ahead;
mod regional_keys;
mod spill;
