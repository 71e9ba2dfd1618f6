//! [`Prober`]: a client of one node in the check of progress. Each of its attempts begins with a login.

use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{sleep, timeout};

use super::probes;
use crate::cluster::NODES;
use crate::journal::Journal;
use crate::net::{Host, Network};
use crate::session::{CLIENTS, Failure, Rows, Session};
use crate::time;

/// The pause between two attempts, and the time for a transfer of leaderships.
pub const PAUSE: Duration = Duration::from_millis(300);
/// The pause between two rounds.
const ROUND_PAUSE: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub struct Prober {
    pub node: Host,
    pub network: Network,
    pub journal: Rc<Journal>,
    pub rng: Rng,
    /// See [`crate::faults::Outage::expires_jobs`].
    pub expires_jobs: bool,
    /// The longest time for the probes of rows, with which a round begins.
    pub rows_within: Duration,
    /// The longest time for a round, and for each other wait.
    pub bound: Duration,
}

impl Prober {
    /// Runs rounds until one has begun at `last_from`. Once the fault is noticed, it also takes the advisory lock, and waits
    /// for the job. Returns the longest time for the probes of rows.
    pub async fn keep_probing(
        &self,
        noticed: Duration,
        last_from: Duration,
        job: &str,
    ) -> Result<Duration, String> {
        let early = self.rounds_until(noticed).await?;
        // These have bounds of their own, so that their long waits do not hide slow reads and writes.
        self.probe(probes::ADVISORY_LOCK, time::now(), self.bound).await?;
        self.await_job(job).await?;
        Ok(early.max(self.rounds_until(last_from).await?))
    }

    /// On a full disk: reads and is ready until then, and refuses a write. Returns the longest time for a read.
    pub async fn keep_reading(&self, until: Duration) -> Result<Duration, String> {
        let mut slowest = Duration::ZERO;
        while time::now() < until + ROUND_PAUSE {
            let begun = time::now();
            self.probe(probes::READ, begun, self.rows_within).await?;
            slowest = slowest.max(time::now() - begun);
            self.stay_ready(time::now() + ROUND_PAUSE).await?;
        }
        match self.ask(probes::WRITE).await {
            Err(Failure::Code(code)) if code == "53100" => Ok(slowest),
            answer => Err(format!("{} answers a write with {answer:?}, not with 53100", NODES[self.node])),
        }
    }

    /// Without a quorum that can write: acknowledges no write until then.
    pub async fn never_write(&self, until: Duration) -> Result<(), String> {
        let writing = async || self.ask(probes::WRITE).await.ok();
        match self.retry(time::now(), until.saturating_sub(time::now()), "write", writing).await {
            Ok(_) => Err(format!("{} has acknowledged a write that no disk can have", NODES[self.node])),
            Err(_) => Ok(()),
        }
    }

    /// After the fault: serves again, and sees the end of the job.
    pub async fn recover(self, job: String) -> Result<(), String> {
        self.round(self.bound).await?;
        self.probe(probes::ADVISORY_LOCK, time::now(), self.bound).await?;
        self.await_job(&job).await
    }

    /// Stops being ready in time, and is not ready at `later` either.
    pub async fn become_unready(&self, later: Duration) -> Result<(), String> {
        self.await_readiness(false, time::now(), self.rows_within).await?;
        sleep(later.saturating_sub(time::now())).await;
        self.await_readiness(false, time::now(), self.rows_within).await
    }

    /// Is ready at each look until then.
    pub async fn stay_ready(&self, until: Duration) -> Result<(), String> {
        while time::now() < until {
            if !self.is_ready().await {
                return Err(format!("{} has stopped reporting that it is ready", NODES[self.node]));
            }
            sleep(PAUSE).await;
        }
        Ok(())
    }

    /// A session in which these statements have succeeded.
    pub async fn open(self, statements: &'static [&'static str]) -> Result<Session, String> {
        let opening = async || {
            let session = self.log_in().await?;
            for sql in statements {
                if session.ask(sql).await.is_err() {
                    session.hang_up();
                    return None;
                }
            }
            Some(session)
        };
        self.retry(time::now(), self.bound, "serve before the fault", opening).await
    }

    /// Returns the id of the job.
    pub async fn start_job(self) -> Result<String, String> {
        let starting = async || self.ask(probes::JOB).await.ok()?.concat().pop();
        self.retry(time::now(), self.bound, "start a job before the fault", starting).await
    }

    pub async fn keep_writing(self) {
        loop {
            drop(self.ask(probes::WRITE).await);
            sleep(PAUSE).await;
        }
    }

    /// Runs rounds until one has begun at this time. Returns the longest time for the probes of rows.
    async fn rounds_until(&self, last_from: Duration) -> Result<Duration, String> {
        let mut slowest = Duration::ZERO;
        loop {
            let begun = time::now();
            slowest = slowest.max(self.round(self.rows_within).await?);
            if begun >= last_from {
                return Ok(slowest);
            }
            sleep(ROUND_PAUSE.min(last_from.saturating_sub(time::now()))).await;
        }
    }

    /// Repeats each probe until it succeeds, and waits until the node is ready. Returns the time for the probes of rows.
    async fn round(&self, rows_within: Duration) -> Result<Duration, String> {
        let begun = time::now();
        for &sql in probes::ROWS {
            self.probe(sql, begun, rows_within).await?;
        }
        let took = time::now() - begun;
        for &sql in probes::TABLE_LOCKS {
            self.probe(sql, begun, self.bound).await?;
        }
        self.await_readiness(true, begun, self.bound).await?;
        Ok(took)
    }

    async fn probe(&self, sql: &str, begun: Duration, within: Duration) -> Result<(), String> {
        self.retry(begun, within, &format!("run `{sql}`"), async || self.ask(sql).await.ok()).await.map(drop)
    }

    /// The sole excuse for a failure is that its versions are gone: runs keep them for seconds, and full disks ignore
    /// protections (J5, J6).
    async fn await_job(&self, job: &str) -> Result<(), String> {
        let sql = format!("SHOW JOB {job}");
        let has_ended = |text: &String| text == "succeeded" || text.contains("--gc-ttl");
        let looking = async || match self.ask(&sql).await {
            // Only the record of a job that has ended is removed. It may have ended before the clocks were set forward.
            Err(Failure::Code(code)) if code == "42704" && self.expires_jobs => Some(code),
            answer => answer.ok()?.concat().into_iter().find(has_ended),
        };
        self.retry(time::now(), self.bound, "see the end of the victim's job", looking).await.map(drop)
    }

    async fn await_readiness(&self, wanted: bool, begun: Duration, within: Duration) -> Result<(), String> {
        let what = if wanted { "report that it is ready" } else { "stop reporting that it is ready" };
        self.retry(begun, within, what, async || (self.is_ready().await == wanted).then_some(())).await
    }

    /// Repeats an attempt until it succeeds, or this time has passed since `begun`.
    async fn retry<T>(
        &self,
        begun: Duration,
        within: Duration,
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
        timeout((begun + within).saturating_sub(time::now()), trying)
            .await
            .map_err(|_| format!("{} does not {what} within {within:?}", NODES[self.node]))
    }

    /// Runs a statement in a new session.
    async fn ask(&self, sql: &str) -> Result<Rows, Failure> {
        let session = self.log_in().await.ok_or(Failure::Silence)?;
        session.ask(sql).await.inspect_err(|_| session.hang_up())
    }

    async fn log_in(&self) -> Option<Session> {
        let opening =
            Session::open("probe", &self.network, self.node, self.rng.child(), self.journal.clone());
        Some(opening.await?.patient(self.bound))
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
