//! Each kind of fault has a form that never ends, and the cluster meets its fate.

use crate::seeds::{all_succeed, simulate};

/// The names of the outages. The simulator refuses to list them if a kind of fault has none.
fn outages() -> Vec<String> {
    let done = simulate("0", &["--list-outages"]);
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let list = String::from_utf8_lossy(&done.stdout);
    list.lines().filter_map(|line| Some(line.split_once(' ')?.0.to_owned())).collect()
}

#[test]
fn each_kind_of_fault_has_a_form_that_never_ends_and_the_docs_state_its_fate() {
    let page = include_str!("../../../../docs/contributing/simulation.md");
    let (_, section) = page.split_once("## Progress").expect("a section on outages");
    let outages = outages();
    assert!(outages.iter().any(|name| name == "hung-disk"), "{outages:?}");
    for name in outages {
        assert!(section.contains(&format!("`{name}`")), "simulation.md lacks the outage {name}");
    }
}

/// Two tests, so that they run in parallel.
#[test]
fn even_outages_meet_their_fate() {
    meet_their_fate(0);
}

#[test]
fn odd_outages_meet_their_fate() {
    meet_their_fate(1);
}

/// With this seed, replicas hibernate after 5 ms, and clocks differ little, so the bounds are tight.
fn meet_their_fate(first: usize) {
    let outages = outages();
    all_succeed(outages.iter().skip(first).step_by(2).map(|name| {
        let nodes =
            if ["departure", "understudy", "lone-learner"].contains(&name.as_str()) { "4" } else { "3" };
        ("1".to_owned(), vec!["--outage", name, "--nodes", nodes, "--latency", "2", "--default-thresholds"])
    }));
}
