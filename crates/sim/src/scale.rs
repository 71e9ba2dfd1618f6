//! `--scale N`: counts what transactions cost in a cluster of N nodes without faults.
//!
//! A table is split into one range for each node, and placement spreads them. Each node then runs the same number of
//! transactions for a client, on ranges that two other nodes lead. All calls of that time count, also those of background work.
//! The output has one line for each kind of transaction:
//!
//! ```text
//!   KIND: calls=FOR_ONE_TRANSACTION busiest=SHARE_OF_REQUESTS KIND_OF_CALL=FOR_ONE_TRANSACTION …
//! ```

mod fleet;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::env::Rng;

use self::fleet::Fleet;
use crate::net::Host;
use crate::time;

/// The fewest ranges.
const RANGES_MIN: usize = 9;
/// The keys of a range. Each client has its own row there.
const RANGE_KEYS: usize = 1_000;
/// The transactions of each kind that each client runs.
const ROUNDS: usize = 10;
/// The clean-up after a commit takes less time.
const CLEAN_UP: Duration = Duration::from_millis(60);
/// Placement has settled when no leadership has moved for so long, and no replaced replica has asked for votes.
const SETTLED_AFTER: Duration = Duration::from_secs(1);

/// Makes a transaction from the two rows of a client.
type Statement = fn([usize; 2]) -> String;

const TRANSACTIONS: [(&str, Statement); 3] = [
    ("read", |[id, _]| format!("SELECT balance FROM accounts WHERE id = {id}")),
    ("update", |[id, _]| format!("UPDATE accounts SET balance = balance + 1 WHERE id = {id}")),
    ("transfer", |[from, to]| {
        format!(
            "BEGIN; UPDATE accounts SET balance = balance - 1 WHERE id = {from}; \
             UPDATE accounts SET balance = balance + 1 WHERE id = {to}; COMMIT"
        )
    }),
];

/// Prints the counts, and returns a summary.
pub fn run(nodes: usize, seed: u64) -> Result<String, String> {
    let temp = tempfile::tempdir().map_err(|e| format!("cannot create a temporary directory: {e}"))?;
    let mut fleet = Fleet::start(nodes, &Rng::new(seed), temp.path())?;
    println!("{nodes} nodes serve after {} ms", time::now().as_millis());
    let leaders = spread_table(&mut fleet, nodes)?;
    let rows: Vec<[usize; 2]> = (0..nodes).map(|gateway| rows_of(gateway, nodes, &leaders)).collect();
    let scripts = |statement: Statement, rounds: usize| -> Vec<Vec<String>> {
        rows.iter().map(|ids| vec![statement(*ids); rounds]).collect()
    };
    // The routers know nothing yet.
    measure(
        &mut fleet,
        "first",
        scripts(|[a, b]| format!("INSERT INTO accounts VALUES ({a}, 0), ({b}, 0)"), 1),
    )?;
    // One client runs these, while all gateways hold read leases. They come before the load, to which placement may react:
    // the calls of its moves would look like those of DDL.
    for (name, kind) in [("temporary", "TEMP"), ("permanent", "")] {
        fleet.run(scripts(|_| "SELECT count(*) FROM accounts WHERE false".to_owned(), 1))?;
        let create = format!("CREATE {kind} TABLE scratch (id serial PRIMARY KEY)");
        let script =
            [create.as_str(), "ALTER TABLE scratch ADD n int", "ANALYZE scratch", "DROP TABLE scratch"];
        measure(&mut fleet, name, vec![script.map(str::to_owned).to_vec()])?;
    }
    for (name, statement) in TRANSACTIONS {
        fleet.run(scripts(statement, 1))?;
        fleet.wait(CLEAN_UP)?;
        measure(&mut fleet, name, scripts(statement, ROUNDS))?;
    }
    Ok(format!("{nodes} nodes and {} ranges, in {} s", leaders.len(), time::now().as_secs()))
}

/// Creates the table, and waits until placement has settled. Returns the leader of each range.
fn spread_table(fleet: &mut Fleet, nodes: usize) -> Result<Vec<Host>, String> {
    let ranges = nodes.max(RANGES_MIN);
    let starts: Vec<String> = (0..ranges).rev().map(|range| format!("({})", range * RANGE_KEYS)).collect();
    fleet.run(vec![vec![
        "CREATE TABLE accounts (id int PRIMARY KEY, balance int)".to_owned(),
        format!("ALTER TABLE accounts SPLIT AT VALUES {}", starts.join(", ")),
    ]])?;
    loop {
        let leaders = fleet.leaders();
        let before = fleet.metrics();
        fleet.wait(SETTLED_AFTER)?;
        let is_moving = before.iter().zip(&fleet.metrics()).any(|(before, after)| {
            let calls = growth("holdfast_rpc_calls_total", before, after);
            calls.contains_key("raft_election") || calls.contains_key("raft_snapshot")
        });
        let leading = leaders.iter().collect::<BTreeSet<_>>().len();
        println!("{leading} nodes lead {} ranges after {} ms", leaders.len(), time::now().as_millis());
        if !is_moving
            && leaders.len() == ranges
            && leading >= (nodes / 3).max(3)
            && leaders == fleet.leaders()
        {
            return Ok(leaders);
        }
    }
}

/// Two rows for the client of a gateway, whose ranges two other nodes lead. With random rows, a third of the requests of
/// three nodes would need no call.
fn rows_of(gateway: Host, nodes: usize, leaders: &[Host]) -> [usize; 2] {
    let mut taken = BTreeSet::from([gateway]);
    let mut by_leader: Vec<usize> = (0..leaders.len()).collect();
    by_leader.sort_by_key(|range| leaders[*range]);
    let first = (gateway + 1) * leaders.len() / nodes;
    let mut ranges = by_leader.into_iter().cycle().skip(first).filter(|range| taken.insert(leaders[*range]));
    [(); 2].map(|()| ranges.next().expect("a cycle has no end") * RANGE_KEYS + gateway)
}

fn measure(fleet: &mut Fleet, name: &str, scripts: Vec<Vec<String>>) -> Result<(), String> {
    let transactions = scripts.iter().map(Vec::len).sum::<usize>() as f64;
    let before = fleet.metrics();
    fleet.run(scripts)?;
    fleet.wait(CLEAN_UP)?;
    let after = fleet.metrics();
    let mut calls: BTreeMap<&str, f64> = BTreeMap::new();
    let mut requests: Vec<f64> = Vec::new();
    for (before, after) in before.iter().zip(&after) {
        for (kind, count) in growth("holdfast_rpc_calls_total", before, after) {
            *calls.entry(kind).or_default() += count / transactions;
        }
        requests.push(growth("holdfast_range_requests_total", before, after).values().sum());
    }
    let busiest = requests.iter().copied().fold(0.0, f64::max) / requests.iter().sum::<f64>();
    let kinds: Vec<String> = calls.iter().map(|(kind, count)| format!("{kind}={count:.3}")).collect();
    println!("{name}: calls={:.3} busiest={busiest:.3} {}", calls.values().sum::<f64>(), kinds.join(" "));
    Ok(())
}

/// By how much a counter has grown, for each value of its label `kind`.
fn growth<'a>(counter: &str, before: &'a str, after: &'a str) -> BTreeMap<&'a str, f64> {
    let mut grown: BTreeMap<&str, f64> = BTreeMap::new();
    for (metrics, sign) in [(before, -1.0), (after, 1.0)] {
        for line in metrics.lines() {
            let series = line.strip_prefix(counter).and_then(|rest| rest.strip_prefix("{kind=\""));
            if let Some((kind, value)) = series.and_then(|series| series.split_once("\"} ")) {
                *grown.entry(kind).or_default() += sign * value.parse::<f64>().unwrap_or(f64::NAN);
            }
        }
    }
    grown.retain(|_, count| *count != 0.0);
    grown
}
