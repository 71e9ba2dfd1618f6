//! Reads under `cut_off_max_staleness` (CO1 to CO7).
//!
//! The clients raise one number in all rows of a table with several ranges. So a snapshot has one number, which tells
//! its time. Readers with the setting stay at each node, while faults cut off nodes. `ambush` does so in turn.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use base::Timestamp;
use base::env::Rng;
use futures::future::{LocalBoxFuture, try_join_all};

use super::{Workload, ask, decimal, linger, moment_of, number};
use crate::client::{Phase, Shared};
use crate::net::Host;
use crate::session::{Failure, Rows, Session};
use crate::time;

const ROWS: u64 = 4;
const UNDEFINED_TABLE: &str = "42P01";
/// Each node is cut off for the last part of its turn.
const TURN: Duration = Duration::from_secs(16);
const CUT_OFF_FOR: Duration = Duration::from_secs(9);
/// The settings of the readers of a node. A cut outlasts the last one.
const LIMITS: [Duration; 3] = [Duration::from_secs(3_600), PATIENT, Duration::from_secs(7)];
/// The reader with this setting keeps a stale block open until the cut has ended.
const PATIENT: Duration = Duration::from_secs(1_800);
/// By then a node has noticed that a cut has begun or ended.
const NOTICED_WITHIN: Duration = Duration::from_secs(4);
/// CO7: far less than any timeout.
const ANSWERED_WITHIN: Duration = Duration::from_millis(150);

/// The workload of reads at nodes that are cut off.
pub struct CutOff {
    table: &'static str,
    /// `ambush` is the only fault, and each of three nodes has all ranges. So the readers can demand answers.
    demands_answers: bool,
    /// From this timestamp on, the table exists with all its rows.
    created_ts: Cell<Option<Timestamp>>,
    /// When the faults have begun, and the number of nodes.
    turns: Cell<Option<(Duration, usize)>>,
    writes: RefCell<Vec<Write>>,
    /// The number and the timestamp of each stale answer.
    stale: RefCell<Vec<(u64, Timestamp)>>,
}

#[derive(Clone, Copy)]
struct Write {
    n: u64,
    commit_ts: Timestamp,
    acknowledged: Duration,
}

struct Reader<'a> {
    shared: &'a Shared,
    session: &'a Session,
    limit: Duration,
}

struct Answer {
    n: u64,
    is_stale: bool,
}

impl Workload for CutOff {
    fn tables(&self) -> Vec<String> {
        let table = self.table;
        vec![
            // One transaction, so that no snapshot has an empty table.
            format!(
                "CREATE TABLE IF NOT EXISTS {table} (k int PRIMARY KEY, n int NOT NULL); \
                 INSERT INTO {table} VALUES (0, 0), (1, 0), (2, 0), (3, 0) ON CONFLICT DO NOTHING"
            ),
            format!("ALTER TABLE {table} SPLIT AT VALUES (1), (2), (3)"),
        ]
    }

    fn note_setup<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if self.created_ts.get().is_none() {
                let mut shown: String = number(&session.ask("SHOW last_commit_timestamp").await?)?;
                if shown.is_empty() {
                    // An earlier attempt has committed without an answer.
                    shown = number(&session.ask("SELECT cluster_logical_timestamp()").await?)?;
                }
                self.created_ts.set(Some(moment_of(&shown)?));
            }
            Ok(())
        })
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            linger(&session.rng, 600).await;
            let raise = format!("UPDATE {} SET n = n + 1 RETURNING n", self.table);
            let n: u64 = number(&ask(session, &raise, &[]).await?)?;
            let acknowledged = time::now();
            let shown: String = number(&session.ask("SHOW last_commit_timestamp").await?)?;
            let commit_ts = moment_of(&shown)?;
            self.writes.borrow_mut().push(Write { n, commit_ts, acknowledged });
            Ok(())
        })
    }

    fn follow<'a>(&'a self, shared: &'a Shared, rng: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            while shared.phase.get() == Phase::Setup {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            self.turns.set(Some((time::now(), shared.nodes)));
            let readers = (0..shared.nodes).flat_map(|node| LIMITS.map(|limit| (node, limit)));
            try_join_all(readers.map(|(node, limit)| self.read_at(shared, node, limit, &rng))).await.map(drop)
        })
    }

    /// The ranges exist already. A new one has no closed timestamp for a moment.
    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE {} SPLIT AT VALUES ({})", self.table, 1 + rng.below(ROWS - 1))
    }

    fn target(&self) -> Option<Host> {
        self.turn().filter(|(_, within)| *within >= TURN - CUT_OFF_FOR).map(|(node, _)| node)
    }

    fn final_statements(&self) -> Vec<String> {
        vec![format!("SELECT min(n) = max(n) FROM {}", self.table)]
    }

    /// CO1: a stale answer has exactly the commits up to its timestamp.
    fn check(&self, _: &[Rows]) -> Result<(), String> {
        let (writes, stale) = (self.writes.borrow(), self.stale.borrow());
        if self.demands_answers && stale.is_empty() {
            return Err("no answer was stale".to_owned());
        }
        for (n, read_ts) in stale.iter() {
            if let Some(write) = writes.iter().find(|write| (write.commit_ts <= *read_ts) != (write.n <= *n))
            {
                return Err(format!(
                    "{n} was read at {read_ts}, and {} written at {}",
                    write.n, write.commit_ts
                ));
            }
        }
        Ok(())
    }
}

impl CutOff {
    pub fn new(table: &'static str, demands_answers: bool) -> CutOff {
        CutOff {
            table,
            demands_answers,
            created_ts: Cell::new(None),
            turns: Cell::new(None),
            writes: RefCell::default(),
            stale: RefCell::default(),
        }
    }

    /// The node whose turn it is, and for how long it has been.
    fn turn(&self) -> Option<(Host, Duration)> {
        let (begun, nodes) = self.turns.get()?;
        let passed = time::now() - begun;
        let turn = (passed.as_millis() / TURN.as_millis()) as u32;
        Some((turn as usize % nodes, passed - TURN * turn))
    }

    /// Whether a node must answer with stale rows now, or with fresh ones. `None` if either is right.
    fn must_be_stale(&self, reader: &Reader<'_>) -> Option<bool> {
        let (target, within) = self.turn().filter(|_| self.demands_answers)?;
        let (node, cut_at) = (reader.session.node(), TURN - CUT_OFF_FOR);
        if within >= NOTICED_WITHIN && within + NOTICED_WITHIN / 2 < cut_at {
            return Some(false);
        }
        let is_noticed = within >= cut_at + NOTICED_WITHIN && within + ANSWERED_WITHIN < TURN;
        (is_noticed && node == target && reader.session.is_cut_off()).then_some(true)
    }

    /// Uses one session after the other at this node, as a pool does.
    async fn read_at(&self, shared: &Shared, node: Host, limit: Duration, rng: &Rng) -> Result<(), Failure> {
        while shared.phase.get() == Phase::Faults {
            let opened = Session::open("reader", &shared.network, node, rng.child(), shared.journal.clone());
            if let Some(session) = opened.await
                && let Err(failure @ Failure::Wrong(_)) =
                    self.use_session(&Reader { shared, session: &session, limit }).await
            {
                return Err(failure);
            }
            linger(rng, 200).await;
        }
        Ok(())
    }

    async fn use_session(&self, reader: &Reader<'_>) -> Result<(), Failure> {
        let session = reader.session;
        session.ask(&format!("SET cut_off_max_staleness = {}", reader.limit.as_millis())).await?;
        for _ in 0..20 {
            linger(&session.rng, 400).await;
            if reader.shared.phase.get() != Phase::Faults {
                break;
            }
            let done = match session.rng.below(8) {
                0 | 1 => self.read_in_block(reader).await,
                2 | 3 => self.read_after_token(reader).await,
                _ => self.read_alone(reader).await,
            };
            match done {
                Ok(()) | Err(Failure::Code(_)) => session.ask("ROLLBACK; RESET read_after").await?,
                Err(failure) => return Err(failure),
            };
        }
        Ok(())
    }

    /// CO5 and CO7: the answer is stale during a cut, without a wait, and at no other time.
    async fn read_alone(&self, reader: &Reader<'_>) -> Result<(), Failure> {
        let (asked, must_be_stale) = (time::now(), self.must_be_stale(reader));
        let answer = self.read(reader).await;
        let (took, is_stale) = (time::now() - asked, answer.as_ref().is_ok_and(|answer| answer.is_stale));
        match (answer, must_be_stale) {
            (Err(failure @ Failure::Wrong(_)), _) => Err(failure),
            (_, Some(true)) if reader.limit > TURN && !is_stale => {
                wrong("a node that is cut off gives no stale answer")
            }
            (_, Some(true)) if is_stale && took > ANSWERED_WITHIN => {
                wrong(format!("a node that is cut off needs {took:?}"))
            }
            (_, Some(false)) if is_stale => wrong("a node with a quorum gives a stale answer"),
            (answer, _) => answer.map(drop),
        }
    }

    /// CO1, CO3 and CO4: a stale block keeps its snapshot and its warnings, and neither writes nor locks after the cut.
    async fn read_in_block(&self, reader: &Reader<'_>) -> Result<(), Failure> {
        let session = reader.session;
        session.ask("BEGIN").await?;
        let first = self.read(reader).await?;
        if !first.is_stale {
            return Ok(());
        }
        let second = self.read(reader).await?;
        if !second.is_stale || second.n != first.n {
            return wrong(format!(
                "a stale block reads {} and then {}, or has no warning",
                first.n, second.n
            ));
        }
        if reader.limit != PATIENT {
            return Ok(());
        }
        while session.is_cut_off() && reader.shared.phase.get() == Phase::Faults {
            linger(&session.rng, 400).await;
        }
        tokio::time::sleep(NOTICED_WITHIN / 2).await;
        let refused = [
            "SELECT pg_try_advisory_xact_lock_shared(7301)".to_owned(),
            format!("UPDATE {} SET n = n WHERE k = 0", self.table),
            format!("SELECT n FROM {} FOR SHARE", self.table),
        ];
        session.ask("SAVEPOINT attempt").await?;
        for sql in refused {
            match session.ask(&sql).await {
                Ok(_) => return wrong(format!("a stale block runs `{sql}`")),
                Err(Failure::Code(_)) => session.ask("ROLLBACK TO attempt").await?,
                Err(failure) => return Err(failure),
            };
        }
        Ok(())
    }

    /// CO2: no answer lacks the commit of its token.
    async fn read_after_token(&self, reader: &Reader<'_>) -> Result<(), Failure> {
        let Some(write) = self.writes.borrow().last().copied() else { return Ok(()) };
        reader.session.ask(&format!("SET read_after = '{}'", decimal(write.commit_ts))).await?;
        match self.read(reader).await?.n {
            n if n < write.n => wrong(format!("{n} was read with the token of {}", write.n)),
            _ => Ok(()),
        }
    }

    /// CO1 to CO3: all rows are equal. They lack a commit only with a warning, and none that is older than the limit.
    async fn read(&self, reader: &Reader<'_>) -> Result<Answer, Failure> {
        let (session, asked) = (reader.session, time::now());
        session.take_notices();
        let read =
            format!("SELECT min(n), max(n), count(*), cluster_logical_timestamp() FROM {}", self.table);
        // A clock that is or was out of bounds can make a token seem to come from the future.
        let answer = ask(session, &read, &["22023", UNDEFINED_TABLE]).await;
        let warning = session.take_notices().into_iter().find(|notice| notice.contains("cut off"));
        let is_stale = warning.is_some();
        let (n, read_ts) = match answer {
            // Such a snapshot lacks all writes.
            Err(Failure::Code(code)) if code == UNDEFINED_TABLE => {
                (0, self.before_table(warning.as_deref())?)
            }
            answer => snapshot_of(&answer?)?,
        };
        if is_stale {
            self.stale.borrow_mut().push((n, read_ts));
        }
        let allowed = if is_stale { reader.limit + reader.shared.max_offset } else { Duration::ZERO };
        let is_missed = |write: &Write| {
            write.n > n
                && write.acknowledged + allowed < asked
                && write.acknowledged >= reader.shared.clocks_right_since.get()
        };
        let missed = self.writes.borrow().iter().copied().find(is_missed);
        match missed {
            Some(write) => {
                wrong(format!("{n} was read {:?} after {} was written", asked - write.acknowledged, write.n))
            }
            None => Ok(Answer { n, is_stale }),
        }
    }

    /// CO1 and CO3: the timestamp of a snapshot that lacks the table. Its warning must show that it is older than the table.
    fn before_table(&self, warning: Option<&str>) -> Result<Timestamp, Failure> {
        let shown = warning.and_then(|text| text.split_once("It is as of ")?.1.split(' ').next());
        let Some(shown) = shown else { return wrong("the table is missing, without a warning") };
        let read_ts = moment_of(shown.trim_end_matches('.'))?;
        match self.created_ts.get() {
            Some(created_ts) if read_ts < created_ts => Ok(read_ts),
            created_ts => wrong(format!("the table of {created_ts:?} is missing at {read_ts}")),
        }
    }
}

/// The number that all rows have, and the timestamp of the query.
fn snapshot_of(rows: &Rows) -> Result<(u64, Timestamp), Failure> {
    match rows.first().map(Vec::as_slice) {
        Some([least, most, count, read_ts]) if least == most && *count == ROWS.to_string() => {
            Ok((number(rows)?, moment_of(read_ts)?))
        }
        _ => wrong(format!("no snapshot has {rows:?}")),
    }
}

fn wrong<T>(why: impl Into<String>) -> Result<T, Failure> {
    Err(Failure::Wrong(why.into()))
}
