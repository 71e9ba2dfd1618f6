//! Replays the seeds and the findings of the fuzz target `backup`: see `docs/contributing/fuzzing.md`.

#[path = "../../../../tests/fuzz/src/backup.rs"]
mod backup;
#[path = "../../../../tests/fuzz/src/input.rs"]
mod input;
#[path = "../../../../tests/fuzz/src/replay.rs"]
mod replay;
#[path = "../../../../tests/fuzz/src/runtime.rs"]
mod runtime;

#[test]
fn forged_backups_are_refused_or_read_in_order() {
    for (name, result) in replay::replay("backup", backup::run) {
        assert_eq!(result.is_err(), name.starts_with("refused_"), "{name}: {result:?}");
    }
}
