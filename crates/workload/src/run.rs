//! `run`: emulated users, called terminals, run transactions while the main task prints what they have done.
//!
//! A transaction that meets a conflict runs again with the same inputs. One that meets an outage may have committed, so
//! it is counted as an error and not repeated; its connection moves to the next server. Any other error ends the run.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use base::backoff::Backoff;
use base::env::Rng;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::client::{Client, Servers, is_conflict, is_outage};
use crate::options::RunOptions;
use crate::pace::Pace;
use crate::print;
use crate::statistics::Statistics;

const RETRY: Backoff = Backoff { first: Duration::from_millis(1), max: Duration::from_millis(100) };
const RECONNECT: Backoff = Backoff { first: Duration::from_millis(20), max: Duration::from_secs(1) };
/// A machine that loses power closes no connection, so an attempt that takes this long counts as an outage.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(60);

/// The transactions of a workload. A `kind` is a position in [`Workload::mix`].
pub trait Workload: Send + Sync {
    /// The name of each kind of transaction, and its share in percent.
    fn mix(&self) -> Vec<(&'static str, i32)>;

    /// Makes one attempt. It must draw all inputs from `rng`, which gives the same values to a retry.
    fn attempt<'a>(
        &'a self,
        kind: usize,
        terminal: usize,
        rng: &'a Rng,
        client: &'a mut Client,
    ) -> BoxFuture<'a, Result<Outcome>>;

    /// The number of terminals, if it is not one for each connection.
    fn terminals(&self) -> Option<usize> {
        None
    }

    /// How long a terminal waits before and after a transaction.
    fn pauses(&self, _kind: usize, _rng: &Rng) -> Option<(Duration, Duration)> {
        None
    }

    /// A last line for the summary, from the statistics of each kind.
    fn conclusion(&self, _totals: &[Statistics], _period: Duration) -> Option<String> {
        None
    }
}

/// How a workload has ended a transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Committed,
    RolledBack,
}

impl Outcome {
    /// Ends the open transaction in this way.
    pub async fn apply(self, client: &Client) -> Result<Outcome> {
        client.script(if self == Outcome::Committed { "COMMIT" } else { "ROLLBACK" }).await?;
        Ok(self)
    }
}

pub async fn run(workload: Arc<dyn Workload>, servers: Servers, options: &RunOptions) -> Result<()> {
    let mut connections = Vec::new();
    for server in 0..usize::from(options.clients) {
        let client = Some(servers.connect(server).await?);
        connections.push(tokio::sync::Mutex::new(Connection { server, client }));
    }
    let terminals = workload.terminals().unwrap_or(connections.len());
    let mix = workload.mix();
    let recent = Mutex::new(vec![Statistics::default(); mix.len()]);
    let pace = options.rate.map(|rate| Pace::new(rate, Instant::now()));
    let last_outage = Mutex::new(None);
    let run = Arc::new(Run { workload, mix, servers, connections, pace, recent, last_outage });
    let env = base::env::os::env();
    let mut tasks = JoinSet::new();
    for terminal in 0..terminals {
        tasks.spawn(run.clone().terminal(terminal, env.rng().child()));
    }

    if let Some(warm_up) = options.warm_up {
        print(&Statistics::header("warm-up"))?;
        let phase = run.watch(warm_up, options.progress, &mut tasks).await?;
        ensure!(!phase.is_interrupted, "interrupted during the warm-up");
    }
    print(&Statistics::header("elapsed"))?;
    let Phase { totals, period, .. } = run.watch(options.duration, options.progress, &mut tasks).await?;
    tasks.shutdown().await;

    print(&format!("\n{}", Statistics::header("transaction")))?;
    for ((name, _), statistics) in run.mix.iter().zip(&totals) {
        print(&statistics.line(name, period))?;
    }
    let total = Statistics::total(&totals);
    print(&total.line("total", period))?;
    ensure!(total.completed() > 0, "no transaction has completed");
    match run.workload.conclusion(&totals, period) {
        Some(line) => print(&format!("\n{line}")),
        None => Ok(()),
    }
}

/// What the terminals share.
struct Run {
    workload: Arc<dyn Workload>,
    mix: Vec<(&'static str, i32)>,
    servers: Servers,
    connections: Vec<tokio::sync::Mutex<Connection>>,
    pace: Option<Pace>,
    /// For each kind, what has happened since the last line of progress.
    recent: Mutex<Vec<Statistics>>,
    last_outage: Mutex<Option<String>>,
}

struct Connection {
    server: usize,
    /// `None` after an outage.
    client: Option<Client>,
}

/// The result of the warm-up or of the measurement.
struct Phase {
    totals: Vec<Statistics>,
    period: Duration,
    is_interrupted: bool,
}

impl Run {
    /// Prints progress until `length` has passed, the user interrupts, or a terminal fails.
    async fn watch(
        &self,
        length: Duration,
        every: Duration,
        tasks: &mut JoinSet<Result<()>>,
    ) -> Result<Phase> {
        let began = Instant::now();
        let empty = vec![Statistics::default(); self.mix.len()];
        let mut phase = Phase { totals: empty.clone(), period: Duration::ZERO, is_interrupted: false };
        let mut interrupt = pin!(tokio::signal::ctrl_c());
        let mut due = Duration::ZERO;
        while phase.period < length && !phase.is_interrupted {
            while due <= phase.period {
                due += every;
            }
            tokio::select! {
                () = sleep_until(began + due.min(length)) => {}
                _ = &mut interrupt => phase.is_interrupted = true,
                Some(ended) = tasks.join_next() => ended??,
            }
            let recent = std::mem::replace(&mut *self.recent.lock(), empty.clone());
            let elapsed = began.elapsed();
            let label = format!("{:.1}s", elapsed.as_secs_f64());
            print(&Statistics::total(&recent).line(&label, elapsed - phase.period))?;
            let outage = self.last_outage.lock().take();
            if let Some(outage) = outage {
                print(&format!("  last error: {outage}"))?;
            }
            for (total, part) in phase.totals.iter_mut().zip(&recent) {
                total.merge(part);
            }
            phase.period = elapsed;
        }
        Ok(phase)
    }

    /// Runs transactions until its task is stopped.
    async fn terminal(self: Arc<Self>, terminal: usize, rng: Rng) -> Result<()> {
        // Otherwise the terminals would all send their first transaction at the same moment.
        if let Some((before, after)) = self.workload.pauses(choose(&self.mix, &rng), &rng) {
            sleep((before + after).mul_f64(rng.next_f64())).await;
        }
        loop {
            let kind = choose(&self.mix, &rng);
            let pauses = self.workload.pauses(kind, &rng);
            if let Some((before, _)) = pauses {
                sleep(before).await;
            }
            if let Some(pace) = &self.pace {
                sleep_until(pace.take_turn(Instant::now())).await;
            }
            let done = self.transaction(kind, terminal, &rng).await;
            done.with_context(|| format!("the transaction {} has failed", self.mix[kind].0))?;
            if let Some((_, after)) = pauses {
                sleep(after).await;
            }
        }
    }

    /// The latency includes the wait for a connection, and all retries.
    async fn transaction(&self, kind: usize, terminal: usize, rng: &Rng) -> Result<()> {
        let began = Instant::now();
        let mut connection = self.connections[terminal % self.connections.len()].lock().await;
        let mut client = match connection.client.take() {
            Some(client) => client,
            None => self.reconnect(&mut connection.server, rng).await,
        };
        match self.with_retries(kind, terminal, rng, &mut client).await {
            Ok(outcome) => {
                connection.client = Some(client);
                let mut recent = self.recent.lock();
                recent[kind].record(began.elapsed());
                recent[kind].rollbacks += u64::from(outcome == Outcome::RolledBack);
            }
            Err(error) if is_outage(&error) => {
                self.recent.lock()[kind].errors += 1;
                self.note_outage(&error);
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    async fn with_retries(
        &self,
        kind: usize,
        terminal: usize,
        rng: &Rng,
        client: &mut Client,
    ) -> Result<Outcome> {
        let seed = rng.next_u64();
        let mut retries = 0;
        loop {
            let inputs = Rng::new(seed);
            let ended =
                timeout(ATTEMPT_TIMEOUT, self.workload.attempt(kind, terminal, &inputs, client)).await?;
            if !ended.as_ref().is_err_and(is_conflict) {
                return ended;
            }
            self.recent.lock()[kind].retries += 1;
            timeout(ATTEMPT_TIMEOUT, client.script("ROLLBACK")).await??;
            sleep(RETRY.jittered(retries, rng)).await;
            retries += 1;
        }
    }

    /// Tries the servers in turn until one accepts.
    async fn reconnect(&self, server: &mut usize, rng: &Rng) -> Client {
        let mut failures = 0;
        loop {
            sleep(RECONNECT.jittered(failures, rng)).await;
            *server += 1;
            match self.servers.connect(*server).await {
                Ok(client) => return client,
                Err(error) => self.note_outage(&error),
            }
            failures += 1;
        }
    }

    fn note_outage(&self, error: &anyhow::Error) {
        *self.last_outage.lock() = Some(format!("{error:#}").replace('\n', " "));
    }
}

/// Draws a kind of transaction by the shares of the mix.
fn choose(mix: &[(&str, i32)], rng: &Rng) -> usize {
    let mut left = rng.below(100) as i32;
    let found = mix.iter().position(|(_, percent)| {
        left -= *percent;
        left < 0
    });
    found.expect("the shares of a mix add up to 100")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_are_drawn_by_their_shares() {
        let rng = Rng::new(1);
        let mut counts = [0; 3];
        for _ in 0..20_000 {
            counts[choose(&[("never", 0), ("often", 96), ("seldom", 4)], &rng)] += 1;
        }
        assert_eq!(counts[0], 0);
        assert!((700..900).contains(&counts[2]), "{counts:?}");
    }
}
