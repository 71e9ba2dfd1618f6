//! The check of progress: while one node has a fault, the other nodes serve again within a bounded time.
//!
//! ```text
//!   the victim gets leaderships ─► the fault ─► each healthy node runs all probes ─► the fault ─► the victim
//!   and takes locks                begins       and is ready, again and again        ends         serves
//! ```
//! The check begins with a whole cluster and has only one fault. Under the overlapping faults of a
//! [`crate::faults::Plan`], a range may rightly lack a quorum.

mod probes;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use futures::future::try_join_all;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, NODES};
use crate::faults::{Dice, Fate, Fault, Outage};
use crate::invariants;
use crate::journal::Journal;
use crate::net::{Host, Network};
use crate::process::Process;
use crate::session::{CLIENTS, Session};
use crate::time;
use crate::world::step;

/// The bound for one round of all probes at one node. Four times `--max-offset` is added, because new leaders, read
/// leases and restarts wait for it.
const ROUND_WITHIN: Duration = Duration::from_secs(20);
/// Between far nodes a round may take so many round trips more. The probes of all nodes queue for the same locks.
const ROUND_TRIPS: u32 = 150;
/// The last round begins no sooner after the start of the fault. By then, all broken connections have timed out.
const LAST_ROUND_AFTER: Duration = Duration::from_secs(7);
/// The pause between two rounds.
const ROUND_PAUSE: Duration = Duration::from_secs(2);
/// The pause between two attempts, and the time for a transfer of leaderships.
const PAUSE: Duration = Duration::from_millis(300);

/// Runs the check. Returns the time of the slowest round at a healthy node.
///
/// # Errors
/// If a node does not serve in time, or an invariant is violated.
pub fn check(
    cluster: &mut Cluster,
    outage: &Outage,
    dice: &Dice,
    journal: &Rc<Journal>,
) -> Result<Duration, String> {
    let mut fault = (outage.draw)(dice);
    let (victim, _) = *fault.parts().first().ok_or("the fault has no victim")?;
    let is_victim_out = outage.fate != Fate::Serves;
    let prober = |node| Prober {
        node,
        network: cluster.network.clone(),
        journal: journal.clone(),
        rng: dice.rng.child(),
        bound: ROUND_WITHIN + dice.max_offset * 4 + fault.round_trip() * ROUND_TRIPS,
    };
    let mut healthy: Vec<Prober> = (0..dice.count).map(prober).collect();
    let at_victim = if is_victim_out { healthy.remove(victim) } else { healthy[victim].clone() };
    cluster.note(victim, format_args!("is the victim of the outage {}", outage.name));

    let mut driver = Driver { cluster, clients: Process::new() };
    driver.run(None, at_victim.clone().open(probes::TABLES))?;
    driver.wait_until_whole()?;
    for node in (0..dice.count).filter(|node| *node != victim) {
        driver.cluster.transfer_leaderships(node);
        driver.wait(PAUSE)?;
    }
    let mut holders = Vec::new();
    if is_victim_out {
        for statements in [probes::ADVISORY_HOLDER, probes::HOLDER] {
            holders.push(driver.run(None, at_victim.clone().open(statements))?);
        }
    }
    driver.clients.spawn(at_victim.clone().keep_writing());
    driver.wait(PAUSE.mul_f64(dice.rng.next_f64()))?;

    fault.begin(driver.cluster);
    let last_from = time::now() + fault.takes_effect_after() + LAST_ROUND_AFTER;
    let probing = healthy.into_iter().map(move |prober| prober.keep_probing(last_from));
    let rounds = driver.run(Some(&mut fault), try_join_all(probing))?;
    if is_victim_out {
        let prober = at_victim.clone();
        driver.run(Some(&mut fault), async move { prober.await_readiness(false, time::now()).await })?;
    }
    if outage.fate != Fate::Lost {
        holders.iter().for_each(Session::hang_up);
        fault.end(driver.cluster);
        driver.run(None, async move {
            at_victim.round().await?;
            at_victim.probe(probes::ADVISORY_LOCK, time::now()).await
        })?;
    }
    Ok(rounds.into_iter().max().unwrap_or_default())
}

/// Advances simulated time for the cluster and the clients of the check.
struct Driver<'c> {
    cluster: &'c mut Cluster,
    clients: Process,
}

impl Driver<'_> {
    /// Runs until a task of the clients has ended.
    fn run<T: 'static>(
        &mut self,
        mut fault: Option<&mut Box<dyn Fault>>,
        task: impl Future<Output = Result<T, String>> + 'static,
    ) -> Result<T, String> {
        let result: Rc<RefCell<Option<Result<T, String>>>> = Rc::default();
        let slot = result.clone();
        self.clients.spawn(async move {
            let ended = task.await;
            *slot.borrow_mut() = Some(ended);
        });
        loop {
            if let Some(fault) = &mut fault {
                fault.tick(self.cluster);
            }
            step(self.cluster, &mut self.clients)?;
            if let Some(ended) = result.take() {
                return ended;
            }
        }
    }

    /// Waits for the repairs after earlier faults. Until then, the victim could take the quorum of a range with it.
    fn wait_until_whole(&mut self) -> Result<(), String> {
        let until = time::now() + invariants::WHOLE_WITHIN;
        while let Err(why) = invariants::stored_thrice(&self.cluster.disks()) {
            if time::now() > until {
                return Err(why);
            }
            self.wait(PAUSE)?;
        }
        Ok(())
    }

    fn wait(&mut self, length: Duration) -> Result<(), String> {
        let until = time::now() + length;
        while time::now() < until {
            step(self.cluster, &mut self.clients)?;
        }
        Ok(())
    }
}

/// A client of one node.
#[derive(Clone)]
struct Prober {
    node: Host,
    network: Network,
    journal: Rc<Journal>,
    rng: Rng,
    /// The longest time for a round.
    bound: Duration,
}

impl Prober {
    /// Runs rounds from the start of the fault on. Returns the time of the slowest one.
    async fn keep_probing(self, last_from: Duration) -> Result<Duration, String> {
        let mut slowest = Duration::ZERO;
        loop {
            let begun = time::now();
            self.round().await?;
            slowest = slowest.max(time::now() - begun);
            if begun >= last_from {
                // It has a bound of its own, so that its long wait does not hide slow reads and writes.
                self.probe(probes::ADVISORY_LOCK, time::now()).await?;
                return Ok(slowest);
            }
            sleep(ROUND_PAUSE.min(last_from.saturating_sub(time::now()))).await;
        }
    }

    /// Repeats each probe until it succeeds, and waits until the node is ready.
    async fn round(&self) -> Result<(), String> {
        let begun = time::now();
        for &sql in probes::PROBES {
            self.probe(sql, begun).await?;
        }
        self.await_readiness(true, begun).await
    }

    async fn probe(&self, sql: &str, begun: Duration) -> Result<(), String> {
        self.retry(begun, &format!("run `{sql}`"), async || self.attempt(&[sql]).await).await.map(drop)
    }

    /// A session in which these statements have succeeded.
    async fn open(self, statements: &'static [&'static str]) -> Result<Session, String> {
        self.retry(time::now(), "serve before the fault", async || self.attempt(statements).await).await
    }

    async fn keep_writing(self) {
        loop {
            self.attempt(&[probes::WRITE]).await;
            sleep(PAUSE).await;
        }
    }

    async fn await_readiness(&self, wanted: bool, begun: Duration) -> Result<(), String> {
        let what = if wanted { "report that it is ready" } else { "stop reporting that it is ready" };
        self.retry(begun, what, async || (self.is_ready().await == wanted).then_some(())).await
    }

    /// Repeats an attempt until it succeeds, or the bound has passed since `begun`.
    async fn retry<T>(
        &self,
        begun: Duration,
        what: &str,
        attempt: impl AsyncFn() -> Option<T>,
    ) -> Result<T, String> {
        let trying = async {
            loop {
                match attempt().await {
                    Some(done) => return done,
                    None => sleep(PAUSE).await,
                }
            }
        };
        timeout((begun + self.bound).saturating_sub(time::now()), trying)
            .await
            .map_err(|_| format!("{} does not {what} within {:?}", NODES[self.node], self.bound))
    }

    /// Runs statements in a new session, and returns it if all succeed.
    async fn attempt(&self, statements: &[&str]) -> Option<Session> {
        let opening =
            Session::open("probe", &self.network, self.node, self.rng.child(), self.journal.clone());
        let session = opening.await?.patient(self.bound);
        for sql in statements {
            if session.ask(sql).await.is_err() {
                session.hang_up();
                return None;
            }
        }
        Some(session)
    }

    /// Whether `/readyz` answers 200 within a second.
    async fn is_ready(&self) -> bool {
        let asking = async {
            let mut socket =
                self.network.connect(CLIENTS, &format!("{}:8433", NODES[self.node])).await.ok()?;
            socket.write_all(b"GET /readyz HTTP/1.1\r\nHost: node\r\n\r\n").await.ok()?;
            let mut status = [0_u8; 12];
            socket.read_exact(&mut status).await.ok()?;
            Some(status == *b"HTTP/1.1 200")
        };
        timeout(Duration::from_secs(1), asking).await == Ok(Some(true))
    }
}
