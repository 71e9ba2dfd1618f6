//! Replays the seeds and the findings of the fuzz target `kafka`: see `docs/contributing/fuzzing.md`.

#[allow(dead_code)] // Other targets use the rest.
#[path = "../../../../tests/fuzz/src/check.rs"]
mod check;
#[path = "../../../../tests/fuzz/src/input.rs"]
mod input;
#[path = "../../../../tests/fuzz/src/kafka.rs"]
mod kafka;
#[path = "../../../../tests/fuzz/src/replay.rs"]
mod replay;
#[path = "../../../../tests/fuzz/src/runtime.rs"]
mod runtime;

#[test]
fn the_producer_fails_or_delivers_whatever_brokers_answer() {
    for (name, result) in replay::replay("kafka", kafka::run) {
        assert_eq!(result.is_err(), name.starts_with("refused_"), "{name}: {result:?}");
    }
}
