//! `commit_wait` and causality tokens (G1 to G2a).
//!
//! The clients run [`Append`] with `commit_wait`, so its history must be strictly serializable. But a history seldom
//! shows a wrong timestamp: each packet between two nodes moves the slower clock, and each write is replicated.
//! So a prober compares timestamps. It asks one node, and at once another, mostly with statements that send no packet.

use std::time::Duration;

use base::Timestamp;
use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::append::Append;
use super::{Workload, ask, decimal, linger, moment_of, number};
use crate::client::{Phase, Shared};
use crate::session::{Failure, Rows, Session};
use crate::time;

const SNAPSHOT: &str = "SELECT cluster_logical_timestamp()";
const INCREMENT: &str = "UPDATE marks SET n = n + 1 WHERE k = 0 RETURNING n";
/// A clock that is or was out of bounds can make a token seem to come from the future.
const FROM_FUTURE: &[&str] = &["22023"];

/// The workload of `commit_wait` and tokens.
pub struct Causality(Append);

impl Default for Causality {
    fn default() -> Causality {
        Causality(Append::new("strict_lists", true))
    }
}

impl Workload for Causality {
    fn tables(&self) -> Vec<String> {
        let own = [
            "CREATE TABLE IF NOT EXISTS marks (k int PRIMARY KEY, n int NOT NULL)",
            "INSERT INTO marks VALUES (0, 0), (1, 0) ON CONFLICT DO NOTHING",
            "ALTER TABLE marks SPLIT AT VALUES (1)",
        ];
        self.0.tables().into_iter().chain(own.map(str::to_owned)).collect()
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            session.ask("SET commit_wait = on").await?;
            let done = self.0.step(session).await;
            // Other workloads use the session too.
            if done != Err(Failure::Silence) {
                session.ask("ROLLBACK; RESET commit_wait").await?;
            }
            done
        })
    }

    fn follow<'a>(&'a self, shared: &'a Shared, rng: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            while matches!(shared.phase.get(), Phase::Setup | Phase::Faults) {
                linger(&rng, 100).await;
                if shared.phase.get() == Phase::Faults
                    && let Err(wrong @ Failure::Wrong(_)) = probe_two_nodes(shared, &rng).await
                {
                    return Err(wrong);
                }
            }
            Ok(())
        })
    }

    fn split(&self, rng: &Rng) -> String {
        self.0.split(rng)
    }

    fn final_statements(&self) -> Vec<String> {
        self.0.final_statements()
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        self.0.check(answers)
    }
}

/// A few probes from one random node to another, until one of them fails.
async fn probe_two_nodes(shared: &Shared, rng: &Rng) -> Result<(), Failure> {
    let from = rng.below(shared.nodes as u64) as usize;
    let to = (from + 1 + rng.below(shared.nodes as u64 - 1) as usize) % shared.nodes;
    let open = |node| Session::open("probe", &shared.network, node, rng.child(), shared.journal.clone());
    let first = open(from).await.ok_or(Failure::Silence)?;
    let second = open(to).await.ok_or(Failure::Silence)?;
    for _ in 0..4 {
        match rng.below(8) {
            0..3 => commit_wait(shared, &first, &second).await?,
            3..5 => token_of_a_snapshot(&first, &second).await?,
            5..7 => own_write(&first, &second).await?,
            _ => invented_token(&second, shared.max_offset).await?,
        }
        first.ask("RESET ALL").await?;
        second.ask("RESET ALL").await?;
        linger(rng, 40).await;
    }
    Ok(())
}

/// G1: after a transaction with `commit_wait`, the other node gives out a later timestamp.
async fn commit_wait(shared: &Shared, first: &Session, second: &Session) -> Result<(), Failure> {
    let begun = time::now();
    first.ask("SET commit_wait = on").await?;
    let (earlier, later) = if first.rng.below(4) == 0 {
        increment(first).await?;
        let later = moment(second, SNAPSHOT).await?;
        (moment(first, "SHOW last_commit_timestamp").await?, later)
    } else {
        (moment(first, SNAPSHOT).await?, moment(second, SNAPSHOT).await?)
    };
    // The timer of a commit wait relies on the clocks.
    if later <= earlier && shared.clocks_right_since.get() <= begun {
        return Err(Failure::Wrong(format!("a snapshot at {later} follows a commit wait for {earlier}")));
    }
    Ok(())
}

/// G2: a transaction with a token reads after it, also if it sets the token after it has begun.
async fn token_of_a_snapshot(first: &Session, second: &Session) -> Result<(), Failure> {
    let token = moment(first, SNAPSHOT).await?;
    let (set, least) = match second.rng.below(3) {
        0 => (format!("SELECT WHERE set_config('read_after', '{}', true) = ''", decimal(token)), token),
        _ => (format!("SET read_after = '{}'", decimal(token)), token.next()),
    };
    let read_ts = moment(second, &format!("{set}; {SNAPSHOT}")).await?;
    if read_ts < least {
        return Err(Failure::Wrong(format!("a snapshot at {read_ts} has the token {token}")));
    }
    Ok(())
}

/// G2: with the token of a write, each kind of stale read sees it.
async fn own_write(writer: &Session, reader: &Session) -> Result<(), Failure> {
    let written = increment(writer).await?;
    let token = decimal(moment(writer, "SHOW last_commit_timestamp").await?);
    let set = format!("SET read_after = '{token}'");
    let select = |time: &str| format!("SELECT n FROM marks {time} WHERE k = 0");
    let kind = reader.rng.below(5);
    if kind < 2 {
        reader.ask("SET default_transaction_use_follower_reads = on").await?;
    }
    let read = match kind {
        0 => format!("{set}; {}", select("")),
        1 => format!(
            "BEGIN; SELECT WHERE set_config('read_after', '{token}', true) = ''; {}; COMMIT",
            select("")
        ),
        2 => format!("{set}; {}", select("AS OF SYSTEM TIME follower_read_timestamp()")),
        3 => format!("{set}; {}", select("AS OF SYSTEM TIME with_max_staleness('5s')")),
        _ => select(&format!("AS OF SYSTEM TIME {token}")),
    };
    let seen: u64 = number(&ask(reader, &read, FROM_FUTURE).await?)?;
    // The token is exactly the timestamp of the commit.
    if seen < written || kind == 4 && seen != written {
        return Err(Failure::Wrong(format!("`{read}` sees {seen} after {written} was written")));
    }
    Ok(())
}

/// G2a: a timestamp that no clock has shown does not get into one.
async fn invented_token(session: &Session, max_offset: Duration) -> Result<(), Failure> {
    // Simulated clocks advance by whole milliseconds, so none shows this nanosecond by itself.
    let token = moment(session, SNAPSHOT).await?.add(max_offset / 2 + Duration::from_nanos(1));
    let read_ts = moment(session, &format!("SET read_after = '{}'; {SNAPSHOT}", decimal(token))).await?;
    if read_ts.wall <= token.wall {
        return Err(Failure::Wrong(format!("a snapshot at {read_ts} has the invented token {token}")));
    }
    Ok(())
}

/// Writes at the leaseholder, or in two ranges. Returns the new number.
async fn increment(session: &Session) -> Result<u64, Failure> {
    let others = if session.rng.below(2) == 0 { "" } else { "UPDATE marks SET n = n + 1 WHERE k = 1; " };
    number(&ask(session, &format!("{others}{INCREMENT}"), &[]).await?)
}

async fn moment(session: &Session, sql: &str) -> Result<Timestamp, Failure> {
    moment_of(&number::<String>(&ask(session, sql, FROM_FUTURE).await?)?)
}
