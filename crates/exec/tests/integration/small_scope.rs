//! Explores every order in which the requests of two or three short sessions reach their ranges, with at most one
//! injected conflict or lost answer (rung 3). `crates/txn/tests/integration/small_scope.rs` does the same below SQL, with more
//! faults. Here sessions and ranges are the real ones, so conflicts lead to retries.
//!
//! After each run, the committed transactions and the results that their clients have seen must match a serial order
//! that is consistent with real time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::Key;
use base::exhaustive::{Choices, Told};
use exec::planted::{Bug, plant};
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response};
use range::LocalKv;
use tokio::sync::oneshot;

/// An operation of a program in a transaction. The program remembers the last number that it has read.
#[derive(Clone, Copy, Debug)]
enum Op {
    /// Reads the number of this row.
    Read(i32),
    /// Reads the sum of all rows.
    Sum,
    /// Writes the last number that was read, plus the program's amount, to this row.
    Put(i32),
    /// Adds the program's amount to this row in one statement, without reading it first.
    Add(i32),
    /// The same statement, without a transaction block.
    Bump(i32),
}
use Op::*;

use crate::support::{Client, World};

struct Scenario {
    name: &'static str,
    programs: &'static [&'static [Op]],
    /// Each row has a range of its own.
    split: bool,
    /// Effects wait in the logs of their ranges until they are applied or refused.
    logs: bool,
}

const PLAIN: Scenario = Scenario { name: "", programs: &[], split: false, logs: false };

const SCENARIOS: &[Scenario] = &[
    Scenario { name: "read and write back", programs: &[&[Read(1), Put(1)], &[Read(1), Put(1)]], ..PLAIN },
    Scenario { name: "write skew", programs: &[&[Read(1), Put(2)], &[Read(2), Put(1)]], ..PLAIN },
    Scenario {
        name: "write skew over ranges",
        programs: &[&[Read(1), Put(2)], &[Read(2), Put(1)]],
        split: true,
        ..PLAIN
    },
    Scenario { name: "phantom", programs: &[&[Sum, Put(1)], &[Sum, Put(2)]], split: true, ..PLAIN },
    Scenario {
        name: "transfers",
        programs: &[&[Add(1), Add(2)], &[Add(2), Add(1)], &[Sum]],
        split: true,
        ..PLAIN
    },
    Scenario { name: "increments", programs: &[&[Bump(1)], &[Bump(1)], &[Bump(1)]], logs: true, ..PLAIN },
    Scenario {
        name: "a circle of three",
        programs: &[&[Read(1), Put(2)], &[Read(2), Put(3)], &[Read(3), Put(1)]],
        split: true,
        ..PLAIN
    },
];

// -- between sessions and ranges ---------------------------------------------------------------------------

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Serve,
    /// It returns a conflict.
    Conflict,
    /// It is executed, and its answer is lost.
    Lost,
}

/// A possible next step.
#[derive(Clone, Debug)]
enum Step {
    /// Decides the request at this position.
    Tell(usize, Fate),
    /// Applies or refuses the first effect in the log of the range that begins at this key.
    Apply(Key),
    Refuse(Key),
}

impl Step {
    fn is_fault(&self) -> bool {
        !matches!(self, Step::Tell(_, Fate::Serve) | Step::Apply(_))
    }
}

/// A request that waits for its decision.
struct Waiting {
    request: String,
    fates: &'static [Fate],
    tell: oneshot::Sender<Fate>,
}

struct Gate {
    kv: LocalKv,
    /// `None`: requests are not held.
    waiting: Mutex<Option<Vec<Waiting>>>,
}

impl Gate {
    /// Holds requests that clients wait for. Others, such as releases of locks, pass at once.
    fn hold(&self, request: &Request) -> Option<oneshot::Receiver<Fate>> {
        let fates: &[Fate] = match request {
            Request::Get(_) | Request::Scan(_) | Request::Lock(_) | Request::Validate(_) => {
                &[Fate::Serve, Fate::Conflict]
            }
            Request::Commit(_) | Request::Update(_) => &[Fate::Serve, Fate::Conflict, Fate::Lost],
            Request::Prepare(_) => &[Fate::Serve, Fate::Lost],
            _ => return None,
        };
        let (tell, told) = oneshot::channel();
        self.waiting.lock().as_mut()?.push(Waiting { request: format!("{request:?}"), fates, tell });
        Some(told)
    }
}

impl KvSender for Gate {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        if let Request::ReadLease(_) = request {
            // Read leases depend on time.
            return Box::pin(async { Ok(Response::ReadLease(None)) });
        }
        let Some(fate) = self.hold(&request) else { return self.kv.send(request) };
        Box::pin(async move {
            match fate.await.unwrap_or(Fate::Serve) {
                Fate::Serve => self.kv.send(request).await,
                Fate::Conflict => Err(KvError::Deadlock { key: Key::MIN }),
                Fate::Lost => {
                    self.kv.send(request).await?;
                    Err(KvError::Unknown("the answer is lost".into()))
                }
            }
        })
    }
}

// -- what clients do and see -------------------------------------------------------------------------------

#[derive(Clone, Debug, PartialEq, Eq)]
enum Outcome {
    Committed,
    /// 40001
    Refused,
    /// 40003
    Unknown,
}

#[derive(Clone, Debug, Default)]
struct Observation {
    reads: Vec<i64>,
    began: usize,
    ended: usize,
    outcome: Option<Outcome>,
}

/// Each program adds another power of ten, so that a sum shows which programs have written.
fn amount(number: usize) -> i64 {
    [1, 10, 100][number]
}

async fn follow(client: &mut Client, number: usize, program: &[Op], reads: &mut Vec<i64>) -> Outcome {
    let alone = matches!(program, [Bump(_)]);
    let mut statements = if alone { Vec::new() } else { vec!["BEGIN".to_owned()] };
    let mut last = 0;
    let mut at = 0;
    loop {
        for sql in statements.drain(..) {
            client.sink.kept.clear();
            if let Err(error) = client.session.simple(&sql, &mut client.sink).await {
                return match error.code() {
                    "40001" => Outcome::Refused,
                    "40003" => Outcome::Unknown,
                    _ => panic!("{sql}: {error:?}"),
                };
            }
            if let Some(Some(read)) = client.sink.kept.first().and_then(|row| row.first()) {
                last = read.parse().expect("a number");
                reads.push(last);
            }
        }
        match program.get(at) {
            Some(Read(id)) => statements.push(format!("SELECT n FROM a WHERE id = {id}")),
            Some(Sum) => statements.push("SELECT sum(n) FROM a".to_owned()),
            Some(Put(id)) => {
                statements.push(format!("UPDATE a SET n = {} WHERE id = {id}", last + amount(number)));
            }
            Some(Add(id) | Bump(id)) => {
                statements.push(format!("UPDATE a SET n = n + {} WHERE id = {id}", amount(number)))
            }
            None if at == program.len() && !alone => statements.push("COMMIT".to_owned()),
            None => return Outcome::Committed,
        }
        at += 1;
    }
}

/// Whether some order of the committed transactions explains their reads and the final rows. Transactions with an
/// unknown outcome may or may not be part of it.
fn is_serial(programs: &[&[Op]], seen: &[Observation], last: &BTreeMap<i32, i64>) -> bool {
    fn goes_on(
        programs: &[&[Op]],
        seen: &[Observation],
        done: &[usize],
        rows: &BTreeMap<i32, i64>,
        last: &BTreeMap<i32, i64>,
    ) -> bool {
        let left: Vec<usize> = (0..seen.len()).filter(|txn| !done.contains(txn)).collect();
        if left.iter().all(|txn| seen[*txn].outcome != Some(Outcome::Committed)) && rows == last {
            return true;
        }
        left.iter().any(|next| {
            let next = *next;
            // A transaction that had ended before this one began must come first.
            let too_early = left.iter().any(|other| {
                seen[*other].outcome == Some(Outcome::Committed) && seen[*other].ended < seen[next].began
            });
            let mut rows = rows.clone();
            let allowed = seen[next].outcome != Some(Outcome::Refused) && !too_early;
            allowed
                && runs_alike(programs[next], next, &seen[next].reads, &mut rows)
                && goes_on(programs, seen, &[done, &[next]].concat(), &rows, last)
        })
    }
    goes_on(programs, seen, &[], &first_rows(), last)
}

fn first_rows() -> BTreeMap<i32, i64> {
    (1..=3).map(|id| (id, 0)).collect()
}

/// Whether a program, running alone on these rows, reads the same numbers. Applies its writes to the rows.
fn runs_alike(program: &[Op], number: usize, reads: &[i64], rows: &mut BTreeMap<i32, i64>) -> bool {
    let mut found = Vec::new();
    for op in program {
        match op {
            Read(id) => found.push(rows[id]),
            Sum => found.push(rows.values().sum()),
            Put(id) => drop(rows.insert(*id, found.last().copied().unwrap_or(0) + amount(number))),
            Add(id) | Bump(id) => *rows.get_mut(id).expect("a row") += amount(number),
        }
    }
    found == reads
}

// -- one run -----------------------------------------------------------------------------------------------

/// Lets all tasks run until they wait for requests: paused time advances only then.
async fn quiet() {
    tokio::time::sleep(Duration::from_nanos(1)).await;
}

async fn run_once(scenario: &Scenario, choices: &mut Choices, told: Told) -> Result<(), String> {
    let mut between = None;
    let world = World::over(
        |kv| {
            let gate = Arc::new(Gate { kv: kv.clone(), waiting: Mutex::new(None) });
            between = Some(gate.clone());
            gate
        },
        |_| {},
    )
    .await;
    let gate = between.expect("made");
    let mut client = world.client().await;
    client.rows("CREATE TABLE a (id int PRIMARY KEY, n int NOT NULL); INSERT INTO a VALUES (1, 0), (2, 0), (3, 0)").await;
    if scenario.split {
        client.rows("ALTER TABLE a SPLIT AT VALUES (2), (3)").await;
    }
    let time = Arc::new(Mutex::new(0));
    let seen = Arc::new(Mutex::new(vec![Observation::default(); scenario.programs.len()]));
    let mut clients = Vec::new();
    for program in scenario.programs {
        clients.push((world.client().await, program));
    }
    let ranges: Vec<Key> = gate.kv.descriptors().into_iter().map(|range| range.span.start).collect();
    if scenario.logs {
        ranges.iter().for_each(|range| gate.kv.hold(range));
    }
    *gate.waiting.lock() = Some(Vec::new());
    let mut tasks = Vec::new();
    for (number, (mut client, program)) in clients.into_iter().enumerate() {
        let (seen, time) = (seen.clone(), time.clone());
        tasks.push(tokio::spawn(async move {
            let tick = || {
                *time.lock() += 1;
                *time.lock()
            };
            let began = tick();
            let mut reads = Vec::new();
            let outcome = follow(&mut client, number, program, &mut reads).await;
            let ended = tick();
            seen.lock()[number] = Observation { reads, began, ended, outcome: Some(outcome) };
        }));
    }
    let (mut faults, mut trace, mut idle) = (1, Vec::new(), 0);
    while !tasks.iter().all(|task| task.is_finished()) {
        quiet().await;
        let options: Vec<Step> = {
            let waiting = gate.waiting.lock();
            let each = waiting.iter().flatten().enumerate();
            let all =
                each.flat_map(|(at, waiting)| waiting.fates.iter().map(move |fate| Step::Tell(at, *fate)));
            let queued = ranges.iter().filter(|range| gate.kv.queued(range) > 0);
            let all =
                all.chain(queued.flat_map(|range| [Step::Apply(range.clone()), Step::Refuse(range.clone())]));
            let (struck, served): (Vec<_>, Vec<_>) = all.partition(Step::is_fault);
            served.into_iter().chain(struck.into_iter().filter(|_| faults > 0)).collect()
        };
        if options.is_empty() {
            // A task waits for a lock, or pauses between two attempts.
            idle += 1;
            if idle > 1000 {
                return Err(format!("no session makes progress\n{}", trace.join("\n")));
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
            continue;
        }
        idle = 0;
        let step = options[choices.choose(options.len())].clone();
        faults -= usize::from(step.is_fault());
        if told == Told::InWords {
            trace.push(format!("{step:?}"));
        }
        match step {
            Step::Apply(range) => drop(gate.kv.apply_next(&range)),
            Step::Refuse(range) => drop(gate.kv.refuse_next(&range)),
            Step::Tell(at, fate) => {
                let next = gate.waiting.lock().as_mut().expect("requests are held").remove(at);
                trace.extend((told == Told::InWords).then_some(next.request));
                // The sender may have given up.
                let _gone = next.tell.send(fate);
            }
        }
    }
    *gate.waiting.lock() = None;
    ranges.iter().for_each(|range| gate.kv.release(range));
    for task in tasks {
        task.await.map_err(|error| format!("{error}\n{}", trace.join("\n")))?;
    }
    let rows = client.rows("SELECT id, n FROM a").await;
    let number = |value: &Option<String>| value.as_ref().expect("not null").parse().expect("a number");
    let last = rows.iter().map(|row| (number(&row[0]) as i32, number(&row[1]))).collect();
    let seen = seen.lock().clone();
    if is_serial(scenario.programs, &seen, &last) {
        return Ok(());
    }
    Err(format!("no serial order explains {seen:#?}\nand {last:?}\n{}", trace.join("\n")))
}

/// Explores the runs of a scenario, at most `runs_max`.
fn explore(scenario: &Scenario, runs_max: usize) -> (usize, Option<String>) {
    let (runs, failure) = Choices::explore(runs_max, |choices, told| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.expect("a runtime").block_on(run_once(scenario, choices, told))
    });
    (runs, failure.map(|what| format!("{}: {what}", scenario.name)))
}

#[test]
fn every_order_with_one_fault_is_serial() {
    let mut total = 0;
    for scenario in SCENARIOS {
        let start = tokio::time::Instant::now();
        let (runs, failure) = explore(scenario, 2000);
        println!("{}: {runs} runs {:?}", scenario.name, start.elapsed());
        assert!(failure.is_none(), "{}", failure.unwrap_or_default());
        total += runs;
    }
    assert!(total > 1000, "only {total} runs were explored");
}

#[test]
fn detects_effects_of_refused_commands() {
    for bug in [range::planted::Bug::ApplyOverGap, range::planted::Bug::IgnoreOverlay] {
        let planted = range::planted::plant(bug);
        let found = SCENARIOS.iter().any(|scenario| scenario.logs && explore(scenario, 2000).1.is_some());
        assert!(found, "{bug:?} was not detected");
        drop(planted);
    }
}

#[test]
fn sees_a_replay_that_does_not_compare() {
    let planted = plant(Bug::ReplayWithoutComparing);
    let found = SCENARIOS.iter().any(|scenario| explore(scenario, 500).1.is_some());
    drop(planted);
    assert!(found, "the planted bug was not detected");
}
