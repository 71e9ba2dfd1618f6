//! Sequences give their values in the order of the calls, on all nodes, and `setval` and RESTART act at once (SQ1 to SQ9).
//!
//! Each node has callers of its own, whose sessions outlast the faults. They switch `compatibility` on and off. One of
//! the sequences also changes its CACHE and ORDER. No call may repeat a value; the order is checked for those calls
//! that are sure to have it.

mod ledger;

use std::cell::{Cell, RefCell};
use std::time::Duration;

use base::env::Rng;
use futures::future::{LocalBoxFuture, try_join_all};

use self::ledger::Ledger;
use super::{Workload, ask, linger};
use crate::client::{Phase, Shared};
use crate::net::Host;
use crate::session::{Failure, Outcome, Rows, Session};
use crate::time;

/// Several, so that their calls share requests.
const CALLERS_OF_NODE: usize = 2;
/// The fault `ambush` cuts off the nodes in turn, so it is sure to hit the one that serves the sequences.
const TURN: Duration = Duration::from_secs(8);
/// The last part of a turn: long enough for a takeover. Then the node returns with its outdated memory.
const CUT_OFF_FOR: Duration = Duration::from_secs(6);

/// The workload of ordered sequences.
pub struct SequenceOrder {
    steady: Sequence,
    /// Its options change.
    shifting: Sequence,
    /// Nothing sets or restarts it, so a server that was replaced still holds values of it.
    quiet: Sequence,
    /// When the faults have begun, and the number of nodes.
    turns: Cell<Option<(Duration, usize)>>,
}

struct Sequence {
    name: &'static str,
    ledger: RefCell<Ledger>,
    /// The number of changes of its options that have begun, and what is certain after the last one.
    definition: Cell<(u32, Order)>,
    /// The changes of its options that may still commit.
    open_changes: Cell<u32>,
}

/// Which calls of a sequence are ordered.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    Never,
    WithoutRegions,
    Always,
}

/// A session, and what is known of it.
struct Caller<'a> {
    session: &'a Session,
    shared: &'a Shared,
}

impl Default for SequenceOrder {
    fn default() -> SequenceOrder {
        let [steady, shifting, quiet] = ["steady", "shifting", "quiet"].map(Sequence::new);
        SequenceOrder { steady, shifting, quiet, turns: Cell::new(None) }
    }
}

impl Workload for SequenceOrder {
    fn tables(&self) -> Vec<String> {
        let own = [
            "CREATE TABLE IF NOT EXISTS call_count (k int PRIMARY KEY, n int NOT NULL)",
            "INSERT INTO call_count VALUES (0, 0) ON CONFLICT DO NOTHING",
        ];
        let mut statements = Vec::from(own.map(str::to_owned));
        for name in [self.steady.name, self.shifting.name, self.quiet.name] {
            statements.push(format!("CREATE SEQUENCE IF NOT EXISTS {name}"));
            statements.push(format!(
                "CREATE TABLE IF NOT EXISTS {name}_rows (id bigint PRIMARY KEY DEFAULT nextval('{name}'), n int)"
            ));
        }
        statements
    }

    /// The common clients call beside the callers, and make older transactions of the callers conflict.
    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            linger(&session.rng, 400).await;
            if session.rng.below(2) == 0 {
                return ask(session, "UPDATE call_count SET n = n + 1 WHERE k = 0", &[]).await.map(drop);
            }
            self.steady.draw(session, || false).await
        })
    }

    fn follow<'a>(&'a self, shared: &'a Shared, rng: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            while shared.phase.get() == Phase::Setup {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            self.turns.set(Some((time::now(), shared.nodes)));
            let nodes = (0..CALLERS_OF_NODE).flat_map(|_| 0..shared.nodes);
            try_join_all(nodes.map(|node| self.call_at(shared, node, &rng))).await.map(drop)
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE steady_rows SPLIT AT VALUES ({})", rng.below(1 << 50))
    }

    fn target(&self) -> Option<Host> {
        let (begun, nodes) = self.turns.get()?;
        let passed = (time::now() - begun).as_millis();
        let (turn, within) = (passed / TURN.as_millis(), passed % TURN.as_millis());
        (within >= (TURN - CUT_OFF_FOR).as_millis()).then_some((turn as usize) % nodes)
    }

    fn final_statements(&self) -> Vec<String> {
        let draw = "SELECT nextval('steady') > 0, nextval('shifting') > 0";
        vec![format!("BEGIN; SET LOCAL compatibility = 'postgresql-18'; {draw}; COMMIT")]
    }

    /// The callers check during the run.
    fn check(&self, _: &[Rows]) -> Result<(), String> {
        Ok(())
    }
}

impl SequenceOrder {
    /// Uses one session after the other at this node, while faults happen.
    async fn call_at(&self, shared: &Shared, node: Host, rng: &Rng) -> Result<(), Failure> {
        while shared.phase.get() == Phase::Faults {
            let opened = Session::open("caller", &shared.network, node, rng.child(), shared.journal.clone());
            if let Some(session) = opened.await
                && let Err(wrong @ Failure::Wrong(_)) = self.use_session(shared, &session).await
            {
                return Err(wrong);
            }
            linger(rng, 200).await;
        }
        Ok(())
    }

    async fn use_session(&self, shared: &Shared, session: &Session) -> Result<(), Failure> {
        let caller = Caller { session, shared };
        while shared.phase.get() == Phase::Faults {
            let value = if session.rng.below(8) > 0 { "postgresql-18" } else { "holdfast" };
            ask(session, &format!("SET compatibility = '{value}'"), &[]).await?;
            for _ in 0..10 {
                linger(&session.rng, 150).await;
                match self.act(&caller).await {
                    Err(Failure::Code(_)) => session.ask("ROLLBACK").await.map(drop)?,
                    done => done?,
                }
            }
        }
        Ok(())
    }

    async fn act(&self, caller: &Caller<'_>) -> Result<(), Failure> {
        let session = caller.session;
        let sequence = if session.rng.below(3) == 0 { &self.shifting } else { &self.steady };
        let is_ordered = caller.watch(sequence);
        match session.rng.below(100) {
            0 => sequence.restart(session).await,
            1 | 2 => sequence.set(session).await,
            3 | 4 => self.shifting.redefine(session).await,
            5..10 => sequence.look(session, is_ordered).await,
            10..16 => in_older_transaction(session, sequence.draw(session, is_ordered)).await,
            // Without order, such a transaction would set the counter that a RESTART has replaced.
            16 if caller.watch(&self.steady)() => {
                in_older_transaction(session, self.steady.set(session)).await
            }
            17..35 => self.quiet.draw(session, caller.watch(&self.quiet)).await,
            _ => sequence.draw(session, is_ordered).await,
        }
    }
}

impl Caller<'_> {
    /// The result tells whether all its calls of the sequence since now were ordered.
    fn watch(&self, sequence: &Sequence) -> impl Fn() -> bool {
        let before = sequence.definition.get();
        let is_asked = match before.1 {
            Order::Never => false,
            Order::WithoutRegions => !self.shared.has_regions,
            Order::Always => true,
        };
        move || {
            // The lease of the serving node relies on the clocks.
            let are_clocks_right = self.shared.clocks_right_since.get().is_zero();
            is_asked && are_clocks_right && sequence.definition.get() == before
        }
    }
}

impl Sequence {
    fn new(name: &'static str) -> Sequence {
        let definition = Cell::new((0, Order::WithoutRegions));
        Sequence { name, ledger: RefCell::default(), definition, open_changes: Cell::new(0) }
    }

    /// Takes one or several values with one statement.
    async fn draw(&self, session: &Session, is_ordered: impl Fn() -> bool) -> Result<(), Failure> {
        let (name, count) = (self.name, 2 + session.rng.below(30));
        let sql = match session.rng.below(10) {
            0 => format!("INSERT INTO {name}_rows (n) SELECT generate_series(1, {count}) RETURNING id"),
            1 => format!("INSERT INTO {name}_rows (n) VALUES (0) RETURNING id"),
            2 | 3 => format!("SELECT nextval('{name}') FROM generate_series(1, {count})"),
            _ => format!("SELECT nextval('{name}')"),
        };
        let start = self.ledger.borrow_mut().begin_call();
        let values = numbers(&ask(session, &sql, &[]).await?)?;
        let mut ledger = self.ledger.borrow_mut();
        values.iter().try_for_each(|value| ledger.give(*value)).map_err(|why| self.wrong(&why))?;
        if is_ordered() {
            base::sometimes!("the order of a sequence's values was checked");
            ledger.check_order(start, &values).map_err(|why| self.wrong(&why))?;
        }
        Ok(())
    }

    /// `last_value` is behind no value that was returned.
    async fn look(&self, session: &Session, is_ordered: impl Fn() -> bool) -> Result<(), Failure> {
        let start = self.ledger.borrow_mut().begin_call();
        let last = numbers(&ask(session, &format!("SELECT last_value FROM {}", self.name), &[]).await?)?;
        if !is_ordered() {
            return Ok(());
        }
        self.ledger.borrow().check_order(start, &last).map_err(|why| self.wrong(&format!("last_value {why}")))
    }

    async fn set(&self, session: &Session) -> Result<(), Failure> {
        let value = self.begin_change(session);
        ask(session, &format!("SELECT setval('{}', {value})", self.name), &[]).await?;
        self.ledger.borrow_mut().note_effect(value).map_err(|why| self.wrong(&why))
    }

    async fn restart(&self, session: &Session) -> Result<(), Failure> {
        let value = self.begin_change(session);
        ask(session, &format!("ALTER SEQUENCE {} RESTART WITH {value}", self.name), &[]).await?;
        self.ledger.borrow_mut().note_effect(value).map_err(|why| self.wrong(&why))
    }

    /// Changes CACHE and ORDER.
    async fn redefine(&self, session: &Session) -> Result<(), Failure> {
        let (options, order) = match session.rng.below(3) {
            0 => ("CACHE 20 NO ORDER", Order::Never),
            1 => ("CACHE 1 NO ORDER", Order::WithoutRegions),
            _ => ("CACHE 1 ORDER", Order::Always),
        };
        let number = self.definition.get().0 + 1;
        self.definition.set((number, Order::Never));
        let is_alone = self.open_changes.replace(self.open_changes.get() + 1) == 0;
        let sql = format!("ALTER SEQUENCE {} {options}", self.name);
        // In a block, only a lost COMMIT leaves the outcome unknown.
        let (outcome, done) = session.transact(async || ask(session, &sql, &[]).await).await;
        if outcome != Outcome::Unknown {
            self.open_changes.set(self.open_changes.get() - 1);
        }
        if outcome == Outcome::Done && is_alone && self.definition.get().0 == number {
            self.definition.set((number, order));
        }
        done.map(drop)
    }

    fn begin_change(&self, session: &Session) -> i64 {
        self.ledger.borrow_mut().begin_change(session.rng.below(1_000_000) as i64)
    }

    fn wrong(&self, why: &str) -> Failure {
        Failure::Wrong(format!("sequence {}: {why}", self.name))
    }
}

/// Does the work in a transaction whose snapshot may be older than a RESTART, and which is often replayed.
async fn in_older_transaction(
    session: &Session,
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    let level = if session.rng.below(2) == 0 { "SERIALIZABLE" } else { "REPEATABLE READ" };
    ask(session, &format!("BEGIN ISOLATION LEVEL {level}; SELECT n >= 0 FROM call_count"), &[]).await?;
    linger(&session.rng, 600).await;
    work.await?;
    linger(&session.rng, 200).await;
    ask(session, "UPDATE call_count SET n = n + 1 WHERE k = 0; COMMIT", &[]).await.map(drop)
}

/// The first column of all rows.
fn numbers(rows: &Rows) -> Result<Vec<i64>, Failure> {
    let values: Option<Vec<i64>> = rows.iter().map(|row| row.first()?.parse().ok()).collect();
    values
        .filter(|all| !all.is_empty())
        .ok_or_else(|| Failure::Wrong(format!("expected numbers, not {rows:?}")))
}
