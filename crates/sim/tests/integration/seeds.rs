//! Seeds that must succeed, and a test that a seed always gives the same run.

use std::process::{Command, Output};

const NEAR_READ: &str = "a near follower served a read of the present";

pub(crate) fn simulate(seed: &str, rest: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_sim")).args(["--seed", seed]).args(rest).output().expect("the simulator")
}

/// Runs these seeds, each with further options.
pub(crate) fn all_succeed<'a>(runs: impl Iterator<Item = (String, Vec<&'a str>)>) {
    let mut failed = Vec::new();
    for (seed, rest) in runs {
        let done = simulate(&seed, &rest);
        if !done.status.success() {
            eprint!("{}{}", String::from_utf8_lossy(&done.stdout), String::from_utf8_lossy(&done.stderr));
            failed.push(seed);
        }
    }
    assert!(failed.is_empty(), "seeds {failed:?} have failed");
}

/// Two tests, so that they run in parallel.
#[test]
fn even_seeds() {
    all_succeed((0..50).step_by(2).map(|seed| (seed.to_string(), Vec::new())));
}

#[test]
fn odd_seeds() {
    all_succeed((1..50).step_by(2).map(|seed| (seed.to_string(), Vec::new())));
}

#[test]
fn t5a_the_collection_of_records_keeps_up_between_far_nodes() {
    let options = vec!["--record-collection", "--default-thresholds", "--latency", "2", "--nodes", "3"];
    all_succeed(std::iter::once(("1".to_owned(), options.clone())));
    let one_by_one = simulate("1", &[options, vec!["--pin", "commit.collected_records=1"]].concat());
    assert!(String::from_utf8_lossy(&one_by_one.stdout).contains("the collection falls behind"));
}

#[test]
fn gc2_gc3_long_work_outlasts_the_retention_and_deleted_rows_go_on_request() {
    let options = vec!["--garbage", "--default-thresholds", "--latency", "2", "--nodes", "3"];
    all_succeed(std::iter::once(("1".to_owned(), options)));
}

#[test]
fn sw1_old_versions_are_swept_beside_the_clients() {
    let done = simulate("1", &["--faults", "hand-over", "--workloads", "bank", "--until", "15000"]);
    let output = String::from_utf8_lossy(&done.stdout);
    assert!(done.status.success(), "{output}");
    assert!(output.contains("a random sweep has moved old versions"), "{output}");
}

/// Seed 12 begins at the version of the last release.
#[test]
fn lv1_to_lv6_rows_keep_their_large_values_under_faults() {
    let options = ["--workloads", "documents,backup", "--pin", "sql.large_value_bytes=64"];
    all_succeed(["1", "12"].into_iter().map(|seed| (seed.to_owned(), options.to_vec())));
}

#[test]
fn fs4_an_upgrade_by_a_full_stop_ends_in_spite_of_power_cuts() {
    all_succeed((0..3).map(|seed| (seed.to_string(), vec!["--full-stop"])));
}

#[test]
fn ra6_reads_across_shards_succeed() {
    let options = vec!["--workloads", "shard-reads,bank", "--pin", "test.forced_shard_count=3"];
    all_succeed(std::iter::once(("2".to_owned(), options)));
}

#[test]
fn ranges_join_and_leave_raft_groups_under_faults() {
    let options = vec!["--workloads", "bank,append,export", "--faults", "hand-over,power"];
    all_succeed(std::iter::once(("1".to_owned(), options)));
}

/// A run in which no follower serves a read would succeed too.
#[test]
fn followers_serve_reads_while_their_leases_come_and_go() {
    let reached = |options: &str| {
        let options: Vec<&str> = options.split(' ').collect();
        let done = simulate("1", &[&["--workloads", "pages", "--until", "20000"], &options[..]].concat());
        let output = String::from_utf8_lossy(&done.stdout).into_owned();
        assert!(done.status.success(), "{output}");
        output
    };
    let forced = reached("--faults hand-over,isolation");
    for state in [
        NEAR_READ,
        "an index stopped being leased",
        "a holder returned its lease",
        "a follower served a read under a mark",
    ] {
        assert!(forced.contains(state), "never reached: {state}\n{forced}");
    }
    assert!(
        reached("--faults clock-jump --replica-leases by-load --default-thresholds --latency 2")
            .contains(NEAR_READ)
    );
}

/// Seed 2 has clocks that differ by up to a second, and seed 12 begins at the version of the last release.
#[test]
fn sequences_keep_their_order_under_faults() {
    let options =
        ["--workloads", "sequence-order", "--faults", "power,restart,pause,isolation,held,lost-answers"];
    all_succeed(["1", "2", "12"].into_iter().map(|seed| (seed.to_owned(), options.to_vec())));
}

/// Seed 12 begins at the version of the last release.
#[test]
fn vx1_to_vx8_vector_searches_agree_with_exact_ones_under_faults() {
    let options = ["--workloads", "vectors", "--many-splits"];
    all_succeed(["1", "12"].into_iter().map(|seed| (seed.to_owned(), options.to_vec())));
}

#[test]
fn co1_to_co7_a_node_that_is_cut_off_serves_a_snapshot() {
    let options = "--faults ambush --workloads cut-off-served --nodes 3 --latency 2 --max-offset 250";
    let done = simulate("1", &options.split(' ').collect::<Vec<_>>());
    let output = String::from_utf8_lossy(&done.stdout);
    assert!(done.status.success(), "{output}");
    assert!(output.contains("a stale snapshot lay before a token"), "{output}");
    // Its first cut comes so early that a snapshot may be older than the table.
    all_succeed(std::iter::once(("1".to_owned(), vec!["--workloads", "cut-off"])));
}

/// Seeds 1 and 4 have a site with three nodes.
#[test]
fn sb1_to_sb9_two_clusters_change_their_roles_under_faults() {
    let mut output = String::new();
    for (seed, changes) in
        [("0", "gap,undo,takeover"), ("1", "switchover,switchover"), ("4", "race,failover")]
    {
        let done = simulate(seed, &["--workloads", "standby", "--changes", changes]);
        output += &String::from_utf8_lossy(&done.stdout);
        assert!(done.status.success(), "{output}");
    }
    for state in [
        "a standby has compared its rows with the backups",
        "an old primary follows after a switchover",
        "an old primary has shown lost commits",
    ] {
        assert!(output.contains(state), "never reached: {state}\n{output}");
    }
}

/// Otherwise a failure could not be repeated.
#[test]
fn a_seed_always_gives_the_same_run() {
    for seed in ["3", "4"] {
        let [first, second] = [(); 2].map(|()| simulate(seed, &[]));
        assert!(!first.stdout.is_empty());
        assert_eq!(String::from_utf8_lossy(&first.stdout), String::from_utf8_lossy(&second.stdout));
    }
}

#[test]
fn fixed_seeds_succeed_on_even_lines() {
    all_succeed(fixed_seeds().step_by(2));
}

#[test]
fn fixed_seeds_succeed_on_odd_lines() {
    all_succeed(fixed_seeds().skip(1).step_by(2));
}

/// Seeds that have failed once, from `regressions.txt`.
fn fixed_seeds() -> impl Iterator<Item = (String, Vec<&'static str>)> {
    include_str!("../regressions.txt").lines().filter_map(|line| {
        let mut words = line.split('#').next().unwrap_or_default().split_whitespace();
        Some((words.next()?.to_owned(), words.collect()))
    })
}
