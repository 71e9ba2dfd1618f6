//! The simulator finds some of the planted bugs. `cargo xtask sim --planted` tests all of them.

use std::process::Command;

/// Asserts that one of the first `seeds` seeds fails.
fn is_found(bug: &str, seeds: u64, rest: &[&str]) {
    let succeeds = |seed: u64| {
        let seed = seed.to_string();
        let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
        // New workloads must not change what these few seeds do.
        command.args(["--original", "--seed", &seed, "--plant", bug]).args(rest);
        let done = command.output().expect("the simulator");
        assert_ne!(done.status.code(), Some(2), "{}", String::from_utf8_lossy(&done.stderr));
        done.status.success()
    };
    assert!(!(0..seeds).all(succeeds), "{seeds} seeds do not find {bug}");
}

/// T2.
#[test]
fn skipped_validation_is_found() {
    is_found("skip-validation", 5, &[]);
}

/// T1.
#[test]
fn writes_below_reads_are_found() {
    is_found("ignore-ts-cache", 10, &[]);
}

/// T9.
#[test]
fn an_unknown_outcome_treated_as_failure_is_found() {
    is_found("unknown-is-failed", 20, &["--faults", "isolation", "--workloads", "append"]);
}

/// T7.
#[test]
fn a_split_that_forgets_reads_is_found() {
    is_found(
        "split-forgets-reads",
        5,
        &["--faults", "clock-jump", "--workloads", "set,register", "--many-splits"],
    );
}

/// T7a.
#[test]
fn a_vote_within_the_lease_is_found() {
    let options = "--faults turncoat --workloads register --nodes 3 --latency 2 --max-offset 100";
    is_found("vote-within-lease", 5, &options.split(' ').collect::<Vec<_>>());
}

/// T7a.
#[test]
fn a_lease_that_a_learner_renews_is_found() {
    is_found(
        "learners-renew-lease",
        5,
        &["--faults", "lone-learner", "--workloads", "register", "--nodes", "4"],
    );
}

/// RE1.
#[test]
fn a_leader_that_stays_behind_a_closed_port_is_found() {
    is_found("serve-unreachable-caller", 3, &["--outage", "closed-port"]);
}

/// RE2.
#[test]
fn locks_that_stay_with_a_node_that_cannot_call_out_are_found() {
    is_found("trust-mute-node", 3, &["--outage", "no-egress"]);
}

/// SN1, SN5 and SN6.
#[test]
fn wrong_reactions_to_a_hung_disk_are_found() {
    for bug in ["hung-node-stays", "sick-node-stays-out", "withdrawn-node-is-live"] {
        is_found(bug, 3, &["--outage", "hung-disk"]);
    }
}

/// SN2 and SN3.
#[test]
fn wrong_reactions_to_a_full_disk_are_found() {
    is_found("full-node-keeps-ranges", 3, &["--outage", "full-disk"]);
    is_found("sick-node-ignores-quorum", 3, &["--outage", "all-disks-full"]);
}

/// FS1 and FS2.
#[test]
fn a_full_stop_that_does_not_wait_is_found() {
    for bug in ["full-stop-skips-silent-node", "full-stop-in-one-step"] {
        is_found(bug, 3, &["--full-stop"]);
    }
}

/// SN4.
#[test]
fn a_slow_disk_that_counts_as_hung_is_found() {
    is_found("slow-disk-is-sick", 3, &["--outage", "slow-disk"]);
}

/// CL1.
#[test]
fn a_clock_guard_that_ignores_far_nodes_is_found() {
    is_found("slow-clock-sample-dropped", 3, &["--outage", "far-bad-clock"]);
}

/// CL3.
#[test]
fn a_wrong_clock_step_that_is_followed_is_found() {
    is_found("follow-clock-step", 3, &["--outage", "clock-step"]);
}

/// CL5.
#[test]
fn a_start_with_an_unchecked_clock_is_found() {
    is_found("start-without-comparing-clocks", 3, &["--outage", "wrong-clock-at-boot"]);
}

/// T6.
#[test]
fn a_command_applied_after_a_gap_is_found() {
    is_found("apply-in-spite-of-gap", 10, &["--faults", "unruly", "--workloads", "bank,counter"]);
}

#[test]
fn an_acknowledgement_before_the_sync_is_found() {
    is_found("acknowledge-before-sync", 10, &["--faults", "power", "--workloads", "counter"]);
}

#[test]
fn a_split_that_empties_the_log_of_its_child_is_found() {
    is_found("split-resets-log", 5, &["--faults", "power"]);
}

#[test]
fn a_catalog_that_changes_under_a_read_lease_is_found() {
    is_found("write-under-read-lease", 5, &["--workloads", "ddl"]);
}

/// SQ1, SQ2, SQ4 and SQ5.
#[test]
fn wrong_values_of_ordered_sequences_are_found() {
    let options = "--faults ambush --workloads sequence-order --nodes 3 --latency 2 --max-offset 250";
    let options: Vec<&str> = options.split(' ').collect();
    let seeds = 3;
    let without_bug = [&options[..], &["--original"][..]].concat();
    crate::seeds::all_succeed((0..seeds).map(|seed: u64| (seed.to_string(), without_bug.clone())));
    for bug in ["serve-beyond-bound", "serve-without-lease", "setval-passes-server", "gateway-keeps-spare"] {
        is_found(bug, seeds, &options);
    }
}
