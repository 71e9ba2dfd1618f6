//! The check that old transaction records are removed as fast as new ones are written, between far nodes (T5a).
//!
//! Each commit over several ranges leaves a record. If the collection keeps up, a node never stores more records than the
//! commits of the last few seconds have written.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use base::{Span, Timestamp};
use futures::future::try_join_all;
use storage::{Engine as _, Reader};

use crate::cluster::Cluster;
use crate::journal::Journal;
use crate::net::Network;
use crate::process::Process;
use crate::session::Session;
use crate::world::step;
use crate::{invariants, time};

/// The time of a packet from one node to another.
const DISTANCE: Duration = Duration::from_millis(60);
const CLIENTS: usize = 40;
/// Each client begins a commit this often.
const COMMIT_EVERY: Duration = Duration::from_secs(1);
const COMMITS_PER_SECOND_MIN: usize = 25;
const LOAD_SECONDS: usize = 20;
/// Simulated nodes keep a record for 4.5 s. The rest is for a pause and two passes.
const RECORD_AGE_MAX: Duration = Duration::from_secs(7);
const TABLES: [&str; 2] = [
    "CREATE TABLE pairs (side int, client int, n int, PRIMARY KEY (side, client, n))",
    "ALTER TABLE pairs SPLIT AT VALUES (1)",
];

/// The clients, and what they have seen.
struct Load {
    network: Network,
    journal: Rc<Journal>,
    rng: Rng,
    /// When each commit was acknowledged.
    commits: RefCell<Vec<Duration>>,
    failure: RefCell<Option<String>>,
}

/// Runs the check on nodes that have just been started. Returns a summary.
///
/// # Errors
/// If records pile up, the load is too low to tell, or an invariant is violated.
pub fn check(cluster: &mut Cluster, journal: &Rc<Journal>, rng: &Rng) -> Result<String, String> {
    if !cluster.settings.collects || cluster.settings.max_offset > Duration::from_millis(250) {
        return Err("the nodes of this seed keep records for too long; seed 1 is suitable".to_owned());
    }
    let nodes = cluster.disks().len();
    let mut clients = Process::new();
    while !(0..nodes).all(|node| cluster.has_served(node))
        || invariants::replicated(&cluster.disks()).is_err()
    {
        step(cluster, &mut clients)?;
    }
    let load = Rc::new(Load {
        network: cluster.network.clone(),
        journal: journal.clone(),
        rng: rng.child(),
        commits: RefCell::default(),
        failure: RefCell::default(),
    });
    let running = load.clone();
    clients.spawn(async move {
        let ended = running.run(nodes).await;
        running.failure.replace(ended.err());
    });
    let mut advance = |cluster: &mut Cluster| -> Result<(), String> {
        step(cluster, &mut clients)?;
        load.failure.take().map_or(Ok(()), Err)
    };
    while load.commits.borrow().is_empty() {
        advance(cluster)?;
    }
    let mut stored_max = 0;
    for _ in 0..LOAD_SECONDS {
        let until = time::now() + Duration::from_secs(1);
        while time::now() < until {
            advance(cluster)?;
        }
        let stored = stored_records(cluster).map_err(|error| error.to_string())?;
        let recent = load.commits.borrow().iter().filter(|at| **at + RECORD_AGE_MAX > until).count();
        // Each client may have a record whose commit is not acknowledged yet.
        if stored > recent + CLIENTS {
            return Err(format!("the collection falls behind: {stored} records for {recent} recent commits"));
        }
        stored_max = stored.max(stored_max);
    }
    let rate = load.commits.borrow().len() / LOAD_SECONDS;
    let summary = format!("{rate} commits a second have left at most {stored_max} records");
    if rate < COMMITS_PER_SECOND_MIN || stored_max < 4 * COMMITS_PER_SECOND_MIN {
        return Err(format!("the load is too low: {summary}"));
    }
    Ok(summary)
}

/// The most records on one disk. All have their anchor in one range.
fn stored_records(cluster: &Cluster) -> storage::Result<usize> {
    let mut most = 0;
    for (_, disk) in cluster.disks() {
        let page = Reader::new(disk.snapshot()?).old_records(&Span::all(), Timestamp::ZERO, 1)?;
        most = page.seen.max(most);
    }
    Ok(most as usize)
}

impl Load {
    /// Ends only with an error.
    async fn run(&self, nodes: usize) -> Result<(), String> {
        let mut sessions = Vec::new();
        for client in 0..CLIENTS {
            let opening = Session::open(
                "writer",
                &self.network,
                client % nodes,
                self.rng.child(),
                self.journal.clone(),
            );
            sessions.push(opening.await.ok_or("a node accepts no session")?);
        }
        for sql in TABLES {
            ask(&sessions[0], sql).await?;
        }
        for from in 0..nodes {
            for to in (0..nodes).filter(|to| *to != from) {
                self.network.change(from, to, |path| path.distance = DISTANCE);
            }
        }
        let writing = sessions.iter().enumerate().map(|(client, session)| self.write(client, session));
        try_join_all(writing).await.map(drop)
    }

    async fn write(&self, client: usize, session: &Session) -> Result<(), String> {
        tokio::time::sleep(COMMIT_EVERY.mul_f64(session.rng.next_f64())).await;
        let mut turns = tokio::time::interval(COMMIT_EVERY);
        let mut row = 0;
        loop {
            turns.tick().await;
            row += 1;
            ask(session, &format!("INSERT INTO pairs VALUES (0, {client}, {row}), (1, {client}, {row})"))
                .await?;
            self.commits.borrow_mut().push(time::now());
        }
    }
}

async fn ask(session: &Session, sql: &str) -> Result<(), String> {
    session.ask(sql).await.map(drop).map_err(|failure| format!("`{sql}` has failed: {failure:?}"))
}
