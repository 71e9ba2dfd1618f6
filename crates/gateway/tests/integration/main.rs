//! Tests of the wire protocol.

#[allow(dead_code)] // Other targets use the rest.
#[path = "../../../../tests/fuzz/src/check.rs"]
mod check;
#[path = "../../../../tests/fuzz/src/login.rs"]
mod login;
#[path = "../../../../tests/fuzz/src/runtime.rs"]
mod runtime;
#[path = "../../../../tests/fuzz/src/wire.rs"]
mod wire;
#[path = "../../../../tests/fuzz/src/world.rs"]
mod world;

mod fuzz;
mod protocol;
