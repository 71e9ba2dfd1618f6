//! The clients. Like a driver with both sites in its URL, they are not told which one is the primary.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use base::env::Rng;
use tokio::time::sleep;

use super::ledger::Ledger;
use super::status::{State, Status};
use crate::journal::Journal;
use crate::net::{Host, Network};
use crate::session::{Failure, Outcome, Session};
use crate::workload::{ask, judged, linger};

/// The pause after an error.
pub const RETRY_AFTER: Duration = Duration::from_millis(200);

/// Each can run in any state, and builds are online.
const MIGRATIONS: [&str; 13] = [
    "CREATE INDEX IF NOT EXISTS items_n ON items (n)",
    "DROP INDEX IF EXISTS items_n",
    "ALTER TABLE items ADD COLUMN IF NOT EXISTS extra int DEFAULT 7",
    "ALTER TABLE items DROP COLUMN IF EXISTS extra",
    "ALTER TABLE items ADD COLUMN IF NOT EXISTS body text; UPDATE items SET body = repeat(n::text, 4100) WHERE id < 3",
    "ALTER TABLE items DROP COLUMN IF EXISTS body",
    "ALTER TABLE items ALTER n TYPE bigint USING n + 1",
    "CREATE TABLE IF NOT EXISTS copies AS TABLE items",
    "DROP TABLE IF EXISTS copies",
    "TRUNCATE items; INSERT INTO items (id, n) SELECT i, i % 13 FROM generate_series(1, 30) i",
    "UPDATE items SET n = (n + 5) % 31 WHERE id % 3 = 0",
    "DELETE FROM items WHERE n % 7 = 0",
    "ALTER TABLE accounts SPLIT AT VALUES (4)",
];
pub const BUILD_ONLINE: &str = "SET schema_change_online_rows = 1";

/// How clients reach a site.
#[derive(Clone)]
pub struct Endpoint {
    pub network: Network,
    pub nodes: usize,
    pub journal: Rc<Journal>,
}

impl Endpoint {
    /// Connects to this node, or to a random one.
    pub async fn open(
        &self,
        client: &'static str,
        node: Option<Host>,
        rng: &Rng,
    ) -> Result<Session, Failure> {
        let node = node.unwrap_or_else(|| rng.below(self.nodes as u64) as usize);
        let session = Session::open(client, &self.network, node, rng.child(), self.journal.clone()).await;
        session.ok_or(Failure::Silence)
    }
}

/// State that all clients share.
#[derive(Default)]
pub struct Shared {
    /// By site.
    pub endpoints: RefCell<Vec<Endpoint>>,
    pub ledger: RefCell<Ledger>,
    /// The first wrong result that a client got.
    pub wrong: RefCell<Option<String>>,
    /// The number of reads of the standby that were compared with the primary.
    pub compared: Cell<u32>,
    pub is_stopping: Cell<bool>,
    /// The number of clients that have not stopped.
    pub working: Cell<usize>,
    /// The last position that was compared, with what the primary had then.
    expected: RefCell<Option<(Status, State)>>,
}

/// What a client does.
#[derive(Clone, Copy)]
pub enum Work {
    Transfer,
    Migrate,
    Compare,
}

impl Shared {
    pub fn endpoint(&self, site: usize) -> Endpoint {
        self.endpoints.borrow()[site].clone()
    }

    /// Works at one site until it gets an error, and then at either.
    pub async fn work(self: Rc<Self>, client: &'static str, work: Work, rng: Rng) {
        while !self.is_stopping.get() {
            match self.visit(client, work, rng.below(2) as usize, &rng).await {
                Err(Failure::Wrong(what)) => {
                    self.wrong.borrow_mut().get_or_insert(format!("{client} got a wrong result: {what}"));
                }
                Ok(()) | Err(_) => sleep(RETRY_AFTER).await,
            }
        }
        self.working.set(self.working.get() - 1);
    }

    async fn visit(&self, client: &'static str, work: Work, site: usize, rng: &Rng) -> Result<(), Failure> {
        let session = self.endpoint(site).open(client, None, rng).await?;
        if matches!(work, Work::Migrate) {
            ask(&session, BUILD_ONLINE, &[]).await?;
        }
        while !self.is_stopping.get() {
            let pause_max = match work {
                Work::Transfer => self.transfer(&session).await.map(|()| 300),
                Work::Migrate => migrate(&session).await.map(|()| 1_500),
                Work::Compare => self.compare(&session, site).await.map(|()| 700),
            };
            linger(rng, pause_max?).await;
        }
        Ok(())
    }

    async fn transfer(&self, session: &Session) -> Result<(), Failure> {
        let (id, rng) = (self.ledger.borrow_mut().begin(), &session.rng);
        let (from, to) = (rng.below(4), 4 + rng.below(4));
        let (outcome, end) = session
            .transact(async || {
                let sql = format!(
                    "UPDATE accounts SET balance = balance + CASE id WHEN {from} THEN -1 ELSE 1 END \
                     WHERE id IN ({from}, {to}); INSERT INTO transfers (id) VALUES ({id})"
                );
                session.ask(&sql).await?;
                // So that a demotion meets open transactions.
                linger(rng, 150).await;
                Ok(())
            })
            .await;
        // A session may be ended during its COMMIT.
        let is_ended = matches!(&end, Err(Failure::Code(code)) if code == "57P01");
        self.ledger.borrow_mut().end(id, if is_ended { Outcome::Unknown } else { outcome });
        // A standby that is loading has no tables.
        judged(end, "a transfer", &["42P01"])
    }

    /// SB1, SB2 and SB4. Fails at a site that is no standby, so that the client looks for the other.
    async fn compare(&self, session: &Session, site: usize) -> Result<(), Failure> {
        let status = Status::read(session).await?;
        if status.state != "following" {
            return Err(Failure::Silence);
        }
        let found = State::read(session, None).await?;
        if Status::read(session).await? != status {
            return Ok(());
        }
        let known = self.expected.borrow().clone().filter(|(known, _)| *known == status);
        let expected = match known {
            Some((_, state)) => state,
            None => {
                let source = self.endpoint(1 - site).open(session.client, None, &session.rng).await?;
                // A new cluster may have taken the place of the source.
                if Status::read(&source).await?.cluster != status.source {
                    return Err(Failure::Silence);
                }
                State::read(&source, Some(&status.position)).await?
            }
        };
        if found != expected {
            let position = &status.position;
            return Err(Failure::Wrong(format!(
                "at {position} the primary had {expected:?}, and the standby shows {found:?}"
            )));
        }
        self.expected.replace(Some((status, expected)));
        self.compared.set(self.compared.get() + 1);
        Ok(())
    }
}

async fn migrate(session: &Session) -> Result<(), Failure> {
    let sql = MIGRATIONS[session.rng.below(MIGRATIONS.len() as u64) as usize];
    // A standby that is loading has no tables, and a statement that got no answer may still run.
    ask(session, sql, &["42P01", "42P07", "42701", "42703", "42704", "23505"]).await.map(drop)
}
