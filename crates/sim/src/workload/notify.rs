//! At each node one session sends numbered notifications, and one listens. From the first notification of a sender on, a
//! listener must get all its numbers, once and in order (NT1). Some transactions send so much that the messages between
//! the nodes travel in fragments.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use base::env::Rng;
use futures::future::{LocalBoxFuture, join_all, try_join_all};
use tokio::time::sleep;

use super::Workload;
use crate::client::{Phase, Shared};
use crate::net::Host;
use crate::session::{Failure, Rows, Session};

const PAUSE: Duration = Duration::from_millis(100);

/// The workload of LISTEN and NOTIFY.
#[derive(Default)]
pub struct Notify {
    /// The number of sessions that have sent notifications.
    senders: Cell<u64>,
}

impl Notify {
    /// After a failure, whose outcome may be unknown, it goes on as a new sender.
    async fn send(&self, shared: &Shared, node: Host, rng: &Rng) {
        while let Some(session) = connect("notifier", shared, node, rng).await {
            let sender = self.senders.replace(self.senders.get() + 1);
            let mut first = 0;
            while shared.phase.get() != Phase::Over {
                let (count, padding) = if rng.below(30) == 0 { (20, 7000) } else { (1 + rng.below(3), 0) };
                let last = first + count - 1;
                let payload = format!("'{sender} ' || n || repeat(' ', {padding})");
                let sql =
                    format!("SELECT pg_notify('numbers', {payload}) FROM generate_series({first}, {last}) n");
                if session.ask(&sql).await.is_err() {
                    break;
                }
                first += count;
                sleep(PAUSE).await;
            }
        }
    }
}

async fn listen(shared: &Shared, node: Host, rng: &Rng) -> Result<(), Failure> {
    while let Some(session) = connect("listener", shared, node, rng).await {
        let mut last_of: BTreeMap<u64, u64> = BTreeMap::new();
        // The repeated statement changes nothing, and fails when the node is gone.
        while shared.phase.get() != Phase::Over && session.ask("LISTEN numbers").await.is_ok() {
            sleep(5 * PAUSE).await;
            for payload in session.take_notifications() {
                let numbers: Vec<u64> =
                    payload.split_whitespace().filter_map(|word| word.parse().ok()).collect();
                let [sender, number] = numbers[..] else {
                    return Err(Failure::Wrong(format!(
                        "nobody has sent the notification {}",
                        payload.trim()
                    )));
                };
                if let Some(last) = last_of.insert(sender, number).filter(|last| last + 1 != number) {
                    return Err(Failure::Wrong(format!(
                        "NT1: notification {number} of sender {sender} came after {last}"
                    )));
                }
            }
        }
    }
    Ok(())
}

/// A session at this node, as soon as it serves. `None` at the end of the run.
async fn connect(client: &'static str, shared: &Shared, node: Host, rng: &Rng) -> Option<Session> {
    while shared.phase.get() != Phase::Over {
        sleep(PAUSE).await;
        let session = Session::open(client, &shared.network, node, rng.child(), shared.journal.clone()).await;
        if session.is_some() {
            return session;
        }
    }
    None
}

impl Workload for Notify {
    fn tables(&self) -> Vec<String> {
        vec!["CREATE TABLE IF NOT EXISTS announced (k int PRIMARY KEY)".to_owned()]
    }

    /// Notifications that nobody listens to share the queues with the numbered ones.
    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let key = session.rng.below(1000);
            let sql =
                format!("INSERT INTO announced VALUES ({key}) ON CONFLICT DO NOTHING; NOTIFY announced");
            session.ask(&sql).await.map(|_| ())
        })
    }

    fn follow<'a>(&'a self, shared: &'a Shared, rng: Rng) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let sending = join_all((0..shared.nodes).map(|node| self.send(shared, node, &rng)));
            let listening = try_join_all((0..shared.nodes).map(|node| listen(shared, node, &rng)));
            tokio::select! {
                biased;
                heard = listening => heard.map(|_| ()),
                _ = sending => Ok(()),
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        format!("ALTER TABLE announced SPLIT AT VALUES ({})", rng.below(1000))
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["NOTIFY announced".to_owned(), "SELECT count(*) FROM announced".to_owned()]
    }

    /// The listeners check during the run.
    fn check(&self, _: &[Rows]) -> Result<(), String> {
        Ok(())
    }
}
