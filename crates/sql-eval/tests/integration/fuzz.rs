//! Inputs that fuzzing has found for this crate: see `docs/contributing/tests.md`.

#[path = "../../../../tests/fuzz/src/check.rs"]
mod check;
#[path = "../../../../tests/fuzz/src/functions.rs"]
mod functions;
#[path = "../../../../tests/fuzz/src/replay.rs"]
mod replay;
#[path = "../../../../tests/fuzz/src/samples.rs"]
mod samples;

#[test]
fn functions_with_odd_arguments() {
    replay::replay("functions", functions::run);
}

/// Without one, the fuzzers hardly reach the functions and the formats of a type.
#[test]
fn each_builtin_type_has_a_sample() {
    for facts in datum::types::all_types().filter(|facts| matches!(facts.ty, datum::Type::Builtin(_))) {
        assert!(samples::sample(facts.ty, 0).is_some(), "samples.txt has no line for {}", facts.name);
    }
}
