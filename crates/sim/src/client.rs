//! The clients of a run: they create the tables, run the workloads, and check the final data.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, NODES};
use crate::journal::Journal;
use crate::net::{Host, Network};
use crate::session::{ANSWER_TIMEOUT, Failure, Rows, Session};
use crate::time;
use crate::webhook::Webhook;
use crate::workload::Workload;

/// When all faults have ended, each node must serve within this time.
const SERVES_WITHIN: Duration = Duration::from_secs(30);

/// The time for [`Workload::finish`].
const FINISHES_WITHIN: Duration = Duration::from_secs(90);

/// The number of times that the final data are read until all nodes must return the same.
const ROUNDS_MAX: usize = 10;

/// How often clients split ranges.
pub struct Splits {
    /// One of this many steps is a split.
    pub one_of: u64,
    /// The greatest number of splits, because ranges need memory and time.
    pub max: u32,
}

/// The phases of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The tables are created.
    Setup,
    /// Transactions run, and faults happen.
    Faults,
    /// All faults have ended, and the cluster must recover.
    Recovery,
    /// All checks of the clients are done.
    Over,
}

/// State that all clients share.
pub struct Shared {
    pub workloads: Vec<(&'static str, Box<dyn Workload>)>,
    /// The number of nodes.
    pub nodes: usize,
    pub phase: Cell<Phase>,
    /// The first wrong result that a client got.
    pub wrong: RefCell<Option<String>>,
    /// The number of steps that succeeded, and of those that failed.
    pub steps: Cell<(u32, u32)>,
    pub network: Network,
    pub journal: Rc<Journal>,
    pub webhook: Webhook,
    /// See [`Cluster::had_full_disk`].
    pub had_full_disk: Rc<Cell<bool>>,
    /// See [`Cluster::clocks_right_since`].
    pub clocks_right_since: Rc<Cell<Duration>>,
    /// The `--max-offset` of the nodes.
    pub max_offset: Duration,
    /// Whether the nodes are in regions.
    pub has_regions: bool,
    /// The number of clients whose last transaction has not ended.
    working: Cell<usize>,
    splits: Splits,
    splits_done: Cell<u32>,
}

impl Shared {
    pub fn new(
        workloads: Vec<(&'static str, Box<dyn Workload>)>,
        nodes: usize,
        splits: Splits,
        cluster: &Cluster,
        journal: Rc<Journal>,
    ) -> Shared {
        Shared {
            workloads,
            nodes,
            phase: Cell::new(Phase::Setup),
            wrong: RefCell::default(),
            steps: Cell::default(),
            network: cluster.network.clone(),
            journal,
            webhook: cluster.webhook.clone(),
            had_full_disk: cluster.had_full_disk.clone(),
            clocks_right_since: cluster.clocks_right_since.clone(),
            max_offset: cluster.settings.max_offset,
            has_regions: cluster.settings.has_regions,
            working: Cell::new(0),
            splits,
            splits_done: Cell::new(0),
        }
    }

    async fn session(&self, client: &'static str, node: Host, rng: &Rng) -> Option<Session> {
        Session::open(client, &self.network, node, rng.child(), self.journal.clone()).await
    }

    fn report(&self, what: String) {
        self.wrong.borrow_mut().get_or_insert(what);
    }
}

/// Creates the tables as soon as the first node serves.
pub async fn create_tables(shared: Rc<Shared>, rng: Rng) {
    // A statement about regions waits until ranges have moved.
    let patience = if shared.has_regions { FINISHES_WITHIN } else { ANSWER_TIMEOUT };
    for (_, workload) in &shared.workloads {
        for sql in workload.tables() {
            loop {
                if let Some(session) = shared.session("begin", 0, &rng).await.map(|it| it.patient(patience))
                    && session.ask(&sql).await.is_ok()
                    && workload.note_setup(&session).await.is_ok()
                {
                    break;
                }
                sleep(Duration::from_millis(100)).await;
            }
        }
    }
    shared.phase.set(Phase::Faults);
}

/// Runs steps of the workloads while faults happen.
pub async fn work(client: &'static str, shared: Rc<Shared>, rng: Rng) {
    shared.working.set(shared.working.get() + 1);
    while shared.phase.get() == Phase::Setup {
        sleep(Duration::from_millis(5)).await;
    }
    let mut session = None;
    while shared.phase.get() == Phase::Faults {
        let Some(open) = &session else {
            session = shared.session(client, rng.below(shared.nodes as u64) as usize, &rng).await;
            sleep(Duration::from_millis(10)).await;
            continue;
        };
        let (_, workload) = &shared.workloads[rng.below(shared.workloads.len() as u64) as usize];
        let splits = &shared.splits;
        let done = if rng.below(splits.one_of) == 0 && shared.splits_done.get() < splits.max {
            shared.splits_done.set(shared.splits_done.get() + 1);
            split(open, &workload.split(&rng), &rng).await
        } else {
            workload.step(open).await
        };
        let (succeeded, failed) = shared.steps.get();
        shared.steps.set(if done.is_ok() { (succeeded + 1, failed) } else { (succeeded, failed + 1) });
        match done {
            Ok(()) => {}
            Err(Failure::Wrong(what)) => {
                return shared.report(format!("{client} got a wrong result: {what}"));
            }
            // Outside of a transaction block, ROLLBACK only gives a warning.
            Err(Failure::Code(_)) if open.ask("ROLLBACK").await.is_ok() => {}
            Err(_) => session = None,
        }
        if rng.below(20) == 0 {
            session = None;
        }
        sleep(Duration::from_millis(rng.below(60))).await;
    }
    shared.working.set(shared.working.get() - 1);
}

/// Runs [`Workload::follow`] of the workload at this position.
pub async fn follow(shared: Rc<Shared>, position: usize, rng: Rng) {
    let (name, workload) = &shared.workloads[position];
    match workload.follow(&shared, rng).await {
        Ok(()) => {}
        Err(Failure::Wrong(what)) => shared.report(format!("{name}: {what}")),
        Err(failure) => shared.report(format!("{name} has given up after {failure:?}")),
    }
}

/// Splits a range. Mostly its parts may be merged again.
async fn split(session: &Session, statement: &str, rng: &Rng) -> Result<(), Failure> {
    session.ask(statement).await?;
    if rng.below(4) > 0 {
        session.ask(&statement.replace(" SPLIT AT ", " UNSPLIT AT ")).await?;
    }
    Ok(())
}

/// After all faults: checks that every node accepts writes again, and that all nodes return the same data.
pub async fn check_end(shared: Rc<Shared>, rng: Rng) {
    while shared.phase.get() != Phase::Recovery || shared.working.get() > 0 {
        sleep(Duration::from_millis(50)).await;
    }
    let mut found = Vec::new();
    for _ in 0..ROUNDS_MAX {
        found.clear();
        for (node, name) in NODES.iter().enumerate().take(shared.nodes) {
            let begun = time::now();
            let Ok(answers) = timeout(SERVES_WITHIN, final_answers(&shared, node, &rng)).await else {
                return shared.report(format!("{name} does not serve although all faults have ended"));
            };
            let ms = (time::now() - begun).as_millis();
            shared.journal.note("end", format_args!("{name} serves after {ms} ms"));
            found.push(answers);
        }
        if found.iter().all(|answers| *answers == found[0]) {
            break;
        }
        // A commit may still be in flight although its client has stopped waiting.
        sleep(Duration::from_secs(1)).await;
    }
    if let Some(node) = found.iter().position(|answers| *answers != found[0]) {
        return shared.report(format!("{} returns other data than {}", NODES[node], NODES[0]));
    }
    let found = found.swap_remove(0);
    for ((name, workload), answers) in shared.workloads.iter().zip(&found) {
        if let Err(why) = workload.check(answers) {
            return shared.report(format!("{name}: {why}"));
        }
    }
    for (name, workload) in &shared.workloads {
        if let Err(why) = finish(&shared, &**workload, &rng).await {
            return shared.report(format!("{name}: {why}"));
        }
    }
    shared.phase.set(Phase::Over);
}

/// Calls [`Workload::finish`] at random nodes until it is done.
async fn finish(shared: &Shared, workload: &dyn Workload, rng: &Rng) -> Result<(), String> {
    let (until, mut awaited) = (time::now() + FINISHES_WITHIN, "an answer".to_owned());
    while time::now() < until {
        if let Some(session) = shared.session("end", rng.below(shared.nodes as u64) as usize, rng).await {
            match workload.finish(&session).await {
                Ok(None) => return Ok(()),
                Ok(Some(what)) => awaited = what,
                Err(Failure::Wrong(what)) => return Err(what),
                Err(failure) => awaited = format!("an answer other than {failure:?}"),
            }
        }
        sleep(Duration::from_millis(300)).await;
    }
    Err(format!("all faults have ended, and it still waits for {awaited}"))
}

/// The answers of this node to the final statements of each workload. Retries until all statements succeed.
async fn final_answers(shared: &Shared, node: Host, rng: &Rng) -> Vec<Vec<Rows>> {
    'again: loop {
        // A node that was isolated needs some time to notice that its connections are broken.
        sleep(Duration::from_millis(100)).await;
        let Some(session) = shared.session("end", node, rng).await else { continue };
        let mut found = Vec::new();
        for (_, workload) in &shared.workloads {
            let mut answers = Vec::new();
            for sql in workload.final_statements() {
                let Ok(answer) = session.ask(&sql).await else { continue 'again };
                answers.push(answer);
            }
            found.push(answers);
        }
        return found;
    }
}
