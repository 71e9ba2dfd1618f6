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
#[path = "../../../../tests/fuzz/src/sequences.rs"]
mod sequences;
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

#[test]
fn sequences_of_statements_are_handled() {
    // Operators recurse for each level of a plan, and the thread of a test has only 2 MiB.
    let results = stacker::grow(8 << 20, || replay::replay("sequences", sequences::run));
    let codes: Vec<&str> = results.into_iter().flat_map(|(_, codes)| codes).collect();
    let succeeded = codes.iter().filter(|code| **code == sequences::SUCCESS).count();
    assert!(3 * succeeded > codes.len(), "the rules no longer fit their schema: {codes:?}");
}

#[test]
fn sequences_have_only_well_formed_statements() {
    let rng = base::env::Rng::new(1);
    let mut bytes = [0; 768];
    for _ in 0..30 {
        rng.fill(&mut bytes);
        for statement in sequences::statements(&bytes) {
            assert_eq!(::sql::parse(&statement).err(), None, "{statement}");
        }
    }
}
