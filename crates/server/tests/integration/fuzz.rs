//! Replays the seeds and the findings of the fuzz target `replication`: see `docs/contributing/fuzzing.md`.

#[allow(dead_code)] // Other targets use the rest.
#[path = "../../../../tests/fuzz/src/check.rs"]
mod check;
#[path = "../../../../tests/fuzz/src/input.rs"]
mod input;
#[path = "../../../../tests/fuzz/src/replay.rs"]
mod replay;
#[path = "../../../../tests/fuzz/src/replication.rs"]
mod replication;
#[path = "../../../../tests/fuzz/src/runtime.rs"]
mod runtime;

#[test]
fn messages_of_replication_are_refused_or_read_exactly() {
    for (name, result) in replay::replay("replication", replication::run) {
        assert_eq!(result.is_err(), name.starts_with("refused_"), "{name}: {result:?}");
    }
}
