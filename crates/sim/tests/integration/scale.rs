//! With more nodes, a transaction needs no more calls, and the busiest node has a smaller share of the requests.

use std::process::Command;

/// The output of `--scale`.
struct Counts(String);

impl Counts {
    fn of(nodes: u32) -> Counts {
        let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
        command.args(["--default-thresholds", "--scale"]).arg(nodes.to_string());
        let done = command.output().expect("the simulator");
        let output = String::from_utf8_lossy(&done.stdout).into_owned();
        println!("{output}{}", String::from_utf8_lossy(&done.stderr));
        assert!(done.status.success());
        Counts(output)
    }

    /// One number in the line of a transaction. A kind of call that was not made is not listed.
    fn get(&self, transaction: &str, name: &str) -> f64 {
        let line = self.0.lines().find_map(|line| line.strip_prefix(transaction)?.strip_prefix(": "));
        let value =
            line.expect(transaction).split(' ').find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
        value.map_or(0.0, |value| value.parse().expect("a number"))
    }
}

fn compare_with_three(nodes: u32) {
    let (three, many) = (Counts::of(3), Counts::of(nodes));
    for transaction in ["read", "update", "transfer"] {
        for name in ["calls", "range"] {
            let (before, now) = (three.get(transaction, name), many.get(transaction, name));
            assert!(now >= 1.0 && now <= before * 1.25 + 0.5, "{transaction}: {name} from {before} to {now}");
        }
        let busiest = many.get(transaction, "busiest");
        assert!(busiest < three.get(transaction, "busiest"), "{transaction}: {busiest}");
        assert!(busiest <= 5.0 / f64::from(nodes), "{transaction}: {busiest}");
    }
    for kind in ["read_lease", "table_lock", "status"] {
        assert!(many.get("permanent", kind) > 0.0, "{kind}");
        assert_eq!(many.get("temporary", kind), 0.0, "{kind}");
    }
}

#[test]
fn nine_nodes() {
    compare_with_three(9);
}

#[test]
fn thirty_nodes() {
    compare_with_three(30);
}

#[test]
fn a_hundred_nodes() {
    compare_with_three(100);
}
