//! The check of long work and of garbage collection, on nodes that keep versions and records for 4.5 s.
//!
//! A statement and its commit each take longer than that, beside a writer (GC3, T5a). Then a single deleted row stays in
//! its range, until the operator asks for its removal after a change of the leaseholder (GC2).

use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use storage::{CursorOptions, Space};

use crate::cluster::{Cluster, Settings};
use crate::journal::Journal;
use crate::process::Process;
use crate::session::Session;
use crate::world::step;
use crate::{invariants, time};

/// Longer than the retention, with a few passes.
const LONG: Duration = Duration::from_secs(8);
/// The time of a packet between two nodes during the long commit.
const DISTANCE: Duration = Duration::from_millis(100);
/// With slices of eight keys, these take 40 windows of prepares.
const ROWS: usize = 5_120;
const SECRET: &str = "a row to be erased";

struct Check<'a> {
    cluster: &'a mut Cluster,
    clients: Process,
    journal: &'a Rc<Journal>,
    rng: &'a Rng,
}

/// The settings of a seed, with those that the check needs.
pub fn settings(drawn: Settings) -> Settings {
    Settings {
        collects: true,
        upgrades: false,
        slice_keys: 8,
        cores: 1.0,
        max_offset: Duration::from_millis(250),
        range_limits: server::placement::Limits::default(),
        ..drawn
    }
}

/// Runs the check on nodes that have just been started. Returns a summary.
///
/// # Errors
/// If a statement fails, or garbage is removed too early or too late.
pub fn check(cluster: &mut Cluster, journal: &Rc<Journal>, rng: &Rng) -> Result<String, String> {
    let nodes = cluster.disks().len();
    let mut clients = Process::new();
    while !(0..nodes).all(|node| cluster.has_served(node))
        || invariants::replicated(&cluster.disks()).is_err()
    {
        step(cluster, &mut clients)?;
    }
    let mut check = Check { cluster, clients, journal, rng };
    check.long_statement()?;
    check.erasure(nodes)?;
    let took = check.long_commit(nodes)?;
    Ok(format!("a commit has taken {} ms, and a deleted row was removed on request", took.as_millis()))
}

impl Check<'_> {
    fn long_statement(&mut self) -> Result<(), String> {
        self.run(&[
            "CREATE TABLE busy (k int PRIMARY KEY, v int)",
            "ALTER TABLE busy SPLIT AT VALUES (0)",
            "INSERT INTO busy VALUES (1, 0), (2, 0)",
        ])?;
        let mut writer = self.start(1, &["SELECT pg_sleep(1)", "UPDATE busy SET v = v + 1"]);
        self.run(&[
            "BEGIN",
            "SELECT v FROM busy WHERE k = 1",
            "SELECT pg_sleep(9)",
            "SELECT 1 / (1 - v) FROM busy WHERE k = 2",
            "COMMIT",
        ])?;
        writer.try_recv().map_err(|_| "the writer has not ended")?
    }

    fn erasure(&mut self, nodes: usize) -> Result<(), String> {
        self.run(&[
            "SET CLUSTER SETTING sql.stats.automatic_collection.enabled = false",
            "CREATE TABLE people (k int PRIMARY KEY, note text)",
            "ALTER TABLE people SPLIT AT VALUES (0)",
            "INSERT INTO people SELECT k, repeat('x', 100) FROM generate_series(1, 50) k",
            &format!("INSERT INTO people VALUES (99, '{SECRET}')"),
            "DELETE FROM people WHERE k = 99",
        ])?;
        self.wait(LONG)?;
        if !self.has_secret().map_err(|error| error.to_string())? {
            return Err("a range was read for a single deleted row".to_owned());
        }
        for node in 0..nodes {
            self.cluster.transfer_leaderships(node);
            self.wait(Duration::from_secs(1))?;
        }
        self.run(&["SET CLUSTER SETTING kv.gc.max_delay = '1s'"])?;
        self.wait(LONG)?;
        if self.has_secret().map_err(|error| error.to_string())? {
            return Err("a deleted row has outlasted kv.gc.max_delay (GC2)".to_owned());
        }
        self.run(&["RESET CLUSTER SETTING kv.gc.max_delay"])
    }

    fn long_commit(&mut self, nodes: usize) -> Result<Duration, String> {
        for from in 0..nodes {
            for to in (0..nodes).filter(|to| *to != from) {
                self.cluster.network.change(from, to, |path| path.distance = DISTANCE);
            }
        }
        let begun = time::now();
        self.run(&[&format!("INSERT INTO busy SELECT k, 0 FROM generate_series(3, {ROWS}) k")])?;
        let took = time::now() - begun;
        self.run(&[&format!("SELECT 1 / (count(*) = {ROWS})::int FROM busy")])?;
        if took < LONG { Err(format!("a commit of {took:?} is too short to tell")) } else { Ok(took) }
    }

    fn has_secret(&self) -> storage::Result<bool> {
        for (_, disk) in self.cluster.disks() {
            let mut cursor =
                crate::disk::snapshot_with_blocks(disk)?.cursor(Space::Mvcc, CursorOptions::default())?;
            let mut more = cursor.seek_to_first()?;
            while more {
                if cursor.value().windows(SECRET.len()).any(|bytes| bytes == SECRET.as_bytes()) {
                    return Ok(true);
                }
                more = cursor.next()?;
            }
        }
        Ok(false)
    }

    /// Starts a session that runs these statements.
    fn start(&self, node: usize, script: &[&str]) -> tokio::sync::oneshot::Receiver<Result<(), String>> {
        let script: Vec<String> = script.iter().map(|sql| (*sql).to_owned()).collect();
        let (network, rng, journal) = (self.cluster.network.clone(), self.rng.child(), self.journal.clone());
        let running = async move {
            let session = Session::open("client", &network, node, rng, journal).await;
            let session = session.ok_or("a node accepts no session")?.patient(15 * LONG);
            for sql in script {
                session.ask(&sql).await.map_err(|failure| format!("`{sql}` has failed: {failure:?}"))?;
            }
            Ok::<(), String>(())
        };
        let (done, result) = tokio::sync::oneshot::channel();
        self.clients.spawn(async move { drop(done.send(running.await)) });
        result
    }

    fn run(&mut self, script: &[&str]) -> Result<(), String> {
        let mut result = self.start(0, script);
        loop {
            step(self.cluster, &mut self.clients)?;
            if let Ok(result) = result.try_recv() {
                return result;
            }
        }
    }

    fn wait(&mut self, length: Duration) -> Result<(), String> {
        let end = time::now() + length;
        while time::now() < end {
            step(self.cluster, &mut self.clients)?;
        }
        Ok(())
    }
}
