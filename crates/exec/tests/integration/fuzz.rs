//! Inputs that fuzzing has found for this crate and lower ones: see `docs/contributing/tests.md`.

#[path = "../../../../tests/fuzz/src/check.rs"]
mod check;
#[path = "../../../../tests/fuzz/src/decode.rs"]
mod decode;
#[path = "../../../../tests/fuzz/src/input.rs"]
mod input;
#[path = "../../../../tests/fuzz/src/replay.rs"]
mod replay;
#[path = "../../../../tests/fuzz/src/runtime.rs"]
mod runtime;
#[path = "../../../../tests/fuzz/src/samples.rs"]
mod samples;
#[path = "../../../../tests/fuzz/src/sql.rs"]
mod sql;
#[path = "../../../../tests/fuzz/src/world.rs"]
mod world;

#[test]
fn decoders_handle_any_bytes() {
    replay::replay("decode", decode::run);
}

#[test]
fn statements_with_any_text_are_handled() {
    replay::replay("sql", sql::run);
}
