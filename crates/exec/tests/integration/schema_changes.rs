//! Explores the end of an online schema change (S1 to S7), with real sessions, jobs and ranges.
//!
//! ```text
//!   first node:   copy │ export · checkpoint · barrier · export · checkpoint · publication · lift · end of the job
//!   second node:       ▲ before each of these requests, the writer may take its next step, and one fault may strike
//! ```
//! Each combination is one run. After it the rows, the indexes and the schema must agree with what the clients were told.

mod cluster;
mod verdict;

use std::time::Duration;

use base::exhaustive::{Choices, Told};
use exec::cancel::Reason;
use exec::planted::{Bug, plant};
use jobs::Action;
use proto::Request;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use self::cluster::{Cluster, Reach};
use self::verdict::Observation;
use crate::support::Client;

const SUCCESS: &str = "00000";
/// Enough for a statement that does not wait for the first node.
const STEP: Duration = Duration::from_millis(20);
/// Without a request in this time, the first node waits for something. It is shorter than the drain of a pause.
const IDLE: Duration = Duration::from_millis(500);

const SETUP: &str = "CREATE TABLE p (k int PRIMARY KEY); CREATE TABLE t (k int PRIMARY KEY, u int, r int);
    CREATE TABLE migrations (n int PRIMARY KEY);
    INSERT INTO p VALUES (1), (2); INSERT INTO t VALUES (1, 1, 1), (2, 2, 2);
    SET schema_change_online_rows = 0; SET schema_change_batch_rows = 1";

#[derive(Debug)]
struct Scenario {
    /// What has happened before.
    past: Option<&'static str>,
    change: &'static str,
    write: &'static str,
    /// The rows after the write, as [`verdict`] reads them.
    rows: &'static str,
    /// The change and the write cannot both succeed.
    violates: bool,
}

const SWAP: Scenario = Scenario {
    past: None,
    change: "CREATE UNIQUE INDEX ON t (u)",
    write: "UPDATE t SET u = -u; UPDATE t SET u = 3 + u",
    rows: "1:2 2:1 / 2",
    violates: false,
};
const DUPLICATE: Scenario =
    Scenario { write: "INSERT INTO t VALUES (3, 1, 1)", rows: "1:1 2:2 3:1 / 2", violates: true, ..SWAP };
const ORPHAN: Scenario = Scenario {
    change: "ALTER TABLE t ADD FOREIGN KEY (r) REFERENCES p",
    write: "DELETE FROM p WHERE k = 1",
    rows: "1:1 2:2 / 1",
    violates: true,
    ..SWAP
};
/// The write runs at the leaseholder.
const REWRITE: Scenario = Scenario {
    change: "ALTER TABLE t ALTER COLUMN k TYPE bigint",
    write: "UPDATE t SET u = 0 WHERE k = 1",
    rows: "1:0 2:2 / 2",
    ..SWAP
};
const CHECK: Scenario = Scenario { change: "ALTER TABLE t ADD CHECK (u > 0)", violates: true, ..REWRITE };
const MIGRATION: Scenario =
    Scenario { change: "BEGIN; CREATE INDEX ON t (u); INSERT INTO migrations VALUES (1); COMMIT", ..REWRITE };
const SECOND_TRY: Scenario = Scenario { past: Some("BEGIN; CREATE INDEX ON t (r, u); ROLLBACK"), ..SWAP };
/// The second job follows the target of the first one.
const CHAIN: Scenario = Scenario {
    change: "BEGIN; ALTER TABLE t ADD COLUMN token uuid NOT NULL DEFAULT gen_random_uuid();
        CREATE UNIQUE INDEX ON t (token); INSERT INTO migrations VALUES (1); COMMIT",
    ..SWAP
};

const SCENARIOS: [&Scenario; 6] = [&SWAP, &DUPLICATE, &ORPHAN, &REWRITE, &CHECK, &MIGRATION];
const REACHES: [Reach; 3] = [Reach::Gated, Reach::MissesGates, Reach::Silent];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// The first node is gone until the second one has ended its jobs. That state is judged as after a crash. Then the
    /// node returns, and its session goes on.
    LostNode,
    /// The session's connection breaks.
    LostClient,
    /// The commit is executed, and its answer is lost.
    LostAnswer,
    /// The ranges lose their row locks. So the writer can lift a barrier while the publication is under way.
    Failover,
    /// CANCEL JOB.
    Cancel,
}

/// When the writer writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Timing {
    /// During the first round.
    Early,
    /// At any point.
    Any,
    /// It writes in a block at any point, and commits at any later one.
    AnyBlock,
}

/// The runs of one exploration.
#[derive(Clone, Copy, Debug)]
struct Scope {
    scenario: &'static Scenario,
    reach: Reach,
    timing: Timing,
    /// A run has at most one of them.
    faults: &'static [Fault],
}

const PLAIN: Scope = Scope { scenario: &SWAP, reach: Reach::Silent, timing: Timing::Any, faults: &[] };

/// What happens next while a request is held.
#[derive(Clone, Copy, Debug)]
enum Step {
    Release,
    Write,
    Strike(Fault),
}

/// A client of the second node, which sends each of its messages when the test says so.
struct Writer {
    permits: mpsc::UnboundedSender<()>,
    sent: usize,
    messages: usize,
    /// Gives the first error.
    task: JoinHandle<&'static str>,
}

impl Writer {
    fn start(mut client: Client, scope: Scope) -> Writer {
        let all = match scope.timing {
            Timing::AnyBlock => vec![format!("BEGIN; {}", scope.scenario.write), "COMMIT".to_owned()],
            Timing::Early | Timing::Any => vec![scope.scenario.write.to_owned()],
        };
        let ((permits, mut permitted), messages) = (mpsc::unbounded_channel::<()>(), all.len());
        let task = tokio::spawn(async move {
            for sql in all {
                permitted.recv().await;
                let code = client.code(&sql).await;
                if code != SUCCESS {
                    return code;
                }
            }
            SUCCESS
        });
        Writer { permits, sent: 0, messages, task }
    }

    fn has_more(&self) -> bool {
        self.sent < self.messages
    }

    async fn step(&mut self) {
        self.sent += 1;
        // It may have failed already.
        let _gone = self.permits.send(());
        sleep(STEP).await;
    }

    /// Sends the rest.
    async fn finish(self) -> &'static str {
        drop(self.permits);
        self.task.await.expect("the writer")
    }
}

fn describe(request: &Request) -> String {
    match request {
        Request::Commit(commit) => {
            format!("the commit of {:?}", commit.writes.iter().map(|write| &write.key).collect::<Vec<_>>())
        }
        other => format!("{other:?}"),
    }
}

async fn play(
    cluster: &Cluster,
    scope: Scope,
    choices: &mut Choices,
    trace: &mut Vec<String>,
) -> Result<(), String> {
    let scenario = scope.scenario;
    let mut client = cluster.world.client().await;
    for sql in std::iter::once(SETUP).chain(scenario.past) {
        client.rows(sql).await;
    }
    let version = verdict::table(&cluster.world.node).version;
    let mut writer = Writer::start(cluster.world.client_of(&cluster.second).await, scope);
    let (mut points, connection) = (cluster.points(), client.session.cancel_handle());
    let change = tokio::spawn(async move { client.code(scenario.change).await });
    let (mut fault, mut is_canceled) = (None, false);
    loop {
        let Ok(Some(point)) = timeout(IDLE, points.recv()).await else {
            if writer.sent > 0 && writer.has_more() {
                trace.push("the writer commits, because the first node waits".to_owned());
                writer.step().await;
            } else if (change.is_finished() || cluster.is_cut_off()) && cluster.live_job().await.is_none() {
                break;
            }
            continue;
        };
        let mut loses_answer = false;
        loop {
            let is_commit = matches!(point.request, Request::Commit(_));
            let mut steps = vec![Step::Release];
            steps.extend(writer.has_more().then_some(Step::Write));
            if fault.is_none() {
                let possible = scope.faults.iter().filter(|it| is_commit || **it != Fault::LostAnswer);
                steps.extend(possible.copied().map(Step::Strike));
            }
            let is_forced = scope.timing == Timing::Early && writer.has_more();
            let step = if is_forced { Step::Write } else { steps[choices.choose(steps.len())] };
            trace.push(format!("{step:?} at {}", describe(&point.request)));
            let struck = match step {
                Step::Release => break,
                Step::Write => {
                    writer.step().await;
                    continue;
                }
                Step::Strike(struck) => struck,
            };
            fault = Some(struck);
            match struck {
                Fault::LostNode => cluster.cut_off(),
                Fault::LostClient => connection.terminate(Reason::Disconnect),
                Fault::LostAnswer => loses_answer = true,
                Fault::Failover => cluster.fail_over(),
                Fault::Cancel => {
                    if let Some(job) = cluster.live_job().await {
                        is_canceled = cluster.second.durable_jobs.control(job, Action::Cancel).await.is_ok();
                    }
                }
            }
            sleep(STEP).await;
        }
        // Its sender may have given up.
        let _gone = point.release.send(loses_answer);
    }
    drop(points);
    let mut seen = Observation { version, fault, is_canceled, write: writer.finish().await, change: None };
    if cluster.is_cut_off() {
        verdict::judge(cluster, scenario, &seen).await?;
        trace.push("the first node returns".to_owned());
        cluster.reconnect();
    }
    seen.change = Some(change.await.map_err(|error| error.to_string())?);
    while cluster.live_job().await.is_some() {
        sleep(IDLE).await;
    }
    verdict::judge_end(cluster, scenario, &seen).await
}

async fn run_once(scope: Scope, choices: &mut Choices, told: Told) -> Result<(), String> {
    let (cluster, mut trace) = (Cluster::start(scope.reach).await, Vec::new());
    let ended = tokio::select! {
        biased;
        ended = Box::pin(play(&cluster, scope, choices, &mut trace)) => ended,
        () = cluster.pass_time() => Err("the run does not end".to_owned()),
    };
    ended.map_err(|what| if told == Told::InWords { format!("{what}\n{}", trace.join("\n")) } else { what })
}

/// Makes all runs of a scope. Returns their number, and the first failure.
fn explore(scope: Scope) -> (usize, Option<String>) {
    Choices::explore(usize::MAX, |choices, told| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.expect("a runtime").block_on(run_once(scope, choices, told))
    })
}

fn assert_safe(scope: Scope) {
    let (runs, failure) = explore(scope);
    println!("{runs} runs of {scope:?}");
    assert!(failure.is_none(), "{scope:?}: {}", failure.unwrap_or_default());
    // Two rounds, the barrier and the publication are six points.
    assert!(runs > 6, "{scope:?} has only {runs} runs, so the change was not online");
}

#[test]
fn a_write_at_any_point_is_published_or_refused() {
    for scenario in SCENARIOS {
        assert_safe(Scope { scenario, ..PLAIN });
    }
    for reach in [Reach::Gated, Reach::MissesGates] {
        assert_safe(Scope { reach, ..PLAIN });
    }
}

#[test]
fn a_crash_at_any_point_leaves_all_of_a_change_or_nothing() {
    let faults = &[Fault::LostNode, Fault::LostClient];
    for scenario in [&REWRITE, &MIGRATION] {
        assert_safe(Scope { scenario, reach: Reach::Gated, timing: Timing::Early, faults });
    }
}

#[test]
fn the_exploration_finds_the_planted_bugs() {
    let differs = "an index differs from its table";
    let second_try = Scope { scenario: &SECOND_TRY, timing: Timing::Early, ..PLAIN };
    assert_eq!(explore(second_try).1, None);
    for (bug, scope, finding) in [
        (Bug::MissRemovedKey, Scope { scenario: &ORPHAN, ..PLAIN }, "a constraint does not hold"),
        (Bug::InsertBeforeDelete, Scope { timing: Timing::Early, ..PLAIN }, "23505"),
        (Bug::PublishWithoutBarrier, Scope { reach: Reach::MissesGates, ..PLAIN }, differs),
        (Bug::WriterIgnoresBarrier, Scope { reach: Reach::MissesGates, ..PLAIN }, differs),
        (Bug::CommitAfterLift, PLAIN, differs),
        (Bug::SkipLastRound, Scope { scenario: &REWRITE, reach: Reach::Gated, ..PLAIN }, "write is lost"),
        (Bug::ReuseIndexId, second_try, "XX001"),
        (Bug::SaveBeforeFlush, Scope { timing: Timing::Early, ..PLAIN }, "XX001"),
    ] {
        let _planted = plant(bug);
        let (_, failure) = explore(scope);
        assert!(failure.as_ref().is_some_and(|what| what.contains(finding)), "{bug:?}: {failure:?}");
    }
}

#[test]
fn every_order_with_an_open_writer_is_safe() {
    for reach in REACHES {
        for scenario in SCENARIOS {
            assert_safe(Scope { scenario, reach, timing: Timing::AnyBlock, ..PLAIN });
        }
        assert_safe(Scope { scenario: &CHAIN, reach, ..PLAIN });
    }
}

#[test]
fn every_order_of_a_write_and_a_fault_is_safe() {
    let faults = &[Fault::LostNode, Fault::LostClient, Fault::LostAnswer, Fault::Failover, Fault::Cancel];
    for (scenario, reach) in
        [(&SWAP, Reach::Silent), (&ORPHAN, Reach::Gated), (&MIGRATION, Reach::MissesGates)]
    {
        assert_safe(Scope { scenario, reach, timing: Timing::Any, faults });
    }
}
