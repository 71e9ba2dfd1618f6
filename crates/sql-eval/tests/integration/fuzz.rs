//! Inputs that fuzzing has found for this crate: see `docs/contributing/tests.md`.

#[path = "../../../../tests/fuzz/src/check.rs"]
mod check;
#[path = "../../../../tests/fuzz/src/functions.rs"]
mod functions;
#[path = "../../../../tests/fuzz/src/replay.rs"]
mod replay;

#[test]
fn functions_with_odd_arguments() {
    replay::replay("functions", functions::run);
}
