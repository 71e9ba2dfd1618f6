//! Clients add jobs to a queue and take them with SKIP LOCKED. Each job is handed out once, and none is lost.
//!
//! Jobs have one of a few priorities, and arrive in groups. So long runs of deleted keys appear in the table and in its
//! index, and new jobs are written into the middle of them (Q1).

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use base::env::Rng;
use futures::future::LocalBoxFuture;

use super::Workload;
use crate::session::{Failure, Outcome, Rows, Session};

const PRIORITIES: u64 = 4;
/// The most jobs that one transaction adds. It takes twice as many, so the queue is mostly almost empty.
const GROUP_MAX: u64 = 8;

/// The workload that drains a queue.
#[derive(Default)]
pub struct Queue {
    last_id: Cell<u64>,
    jobs: RefCell<BTreeMap<u64, Job>>,
}

/// What the clients know of a job.
struct Job {
    added: Outcome,
    /// How many transactions that deleted it have committed.
    taken: u32,
    /// The outcome of such a transaction is unknown.
    may_be_taken: bool,
}

impl Queue {
    async fn add(&self, session: &Session) -> Result<(), Failure> {
        let (rng, first) = (&session.rng, self.last_id.get() + 1);
        self.last_id.set(first + rng.below(GROUP_MAX));
        let ids = first..=self.last_id.get();
        let job = |id| (id, Job { added: Outcome::Unknown, taken: 0, may_be_taken: false });
        self.jobs.borrow_mut().extend(ids.clone().map(job));
        let row = |id| format!("({}, {id}, {})", rng.below(PRIORITIES), rng.below(1_000_000));
        let rows: Vec<String> = ids.clone().map(row).collect();
        let end = session.ask(&format!("INSERT INTO jobs VALUES {}", rows.join(", "))).await;
        self.jobs.borrow_mut().range_mut(ids).for_each(|(_, job)| job.added = Outcome::of(&end));
        end.map(drop)
    }

    async fn take(&self, session: &Session) -> Result<(), Failure> {
        let rng = &session.rng;
        let order = ["priority, id", "priority DESC, id DESC", "ticket"][rng.below(3) as usize];
        let limit = 1 + rng.below(2 * GROUP_MAX);
        let mut ids = Vec::new();
        let work = async || {
            let sql = format!(
                "SELECT priority, id FROM jobs ORDER BY {order} LIMIT {limit} FOR UPDATE SKIP LOCKED"
            );
            let locked = session.ask(&sql).await?;
            // Meanwhile other workers skip these jobs.
            tokio::time::sleep(Duration::from_millis(rng.below(200))).await;
            if !locked.is_empty() {
                let keys: Vec<String> = locked.iter().map(|row| format!("({})", row.join(", "))).collect();
                let sql =
                    format!("DELETE FROM jobs WHERE (priority, id) IN ({}) RETURNING id", keys.join(", "));
                ids = numbers(&session.ask(&sql).await?);
            }
            Ok(())
        };
        let (outcome, end) = session.transact(work).await;
        let mut jobs = self.jobs.borrow_mut();
        for id in ids {
            let job = jobs.get_mut(&id).ok_or_else(|| Failure::Wrong(format!("job {id} was never added")))?;
            job.taken += u32::from(outcome == Outcome::Done);
            job.may_be_taken |= outcome == Outcome::Unknown;
            if job.taken > 1 {
                return Err(Failure::Wrong(format!("job {id} was handed out twice")));
            }
        }
        end
    }

    /// Reads the queue from both ends and through the index, in one snapshot.
    async fn compare(session: &Session) -> Result<(), Failure> {
        let list = |order| format!("ARRAY(SELECT id FROM jobs ORDER BY {order} LIMIT 100000)");
        let sorted = |order| format!("ARRAY(SELECT unnest({}) ORDER BY 1)", list(order));
        let lists = ["priority, id", "priority DESC, id DESC", "ticket"].map(sorted);
        match session.ask(&format!("SELECT {}", lists.join(", "))).await?.as_slice() {
            [lists] if lists.iter().all(|list| *list == lists[0]) => Ok(()),
            lists => Err(Failure::Wrong(format!("three scans of the queue differ: {lists:?}"))),
        }
    }
}

fn numbers(rows: &Rows) -> Vec<u64> {
    rows.iter().filter_map(|row| row.first()?.parse().ok()).collect()
}

impl Workload for Queue {
    fn tables(&self) -> Vec<String> {
        let table =
            "CREATE TABLE IF NOT EXISTS jobs (priority int, id int, ticket int, PRIMARY KEY (priority, id))";
        vec![table.to_owned(), "CREATE INDEX IF NOT EXISTS jobs_by_ticket ON jobs (ticket)".to_owned()]
    }

    fn step<'a>(&'a self, session: &'a Session) -> LocalBoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            match session.rng.below(12) {
                0..4 => self.add(session).await,
                4..8 => self.take(session).await,
                8 => Queue::compare(session).await,
                // Such a scan does not wait for the writes in flight, so it looks for dead spans beside them.
                _ => session.ask("SELECT count(*) FROM jobs AS OF SYSTEM TIME '-100ms'").await.map(drop),
            }
        })
    }

    fn split(&self, rng: &Rng) -> String {
        let (priority, id) = (rng.below(PRIORITIES), rng.below(self.last_id.get() + 1));
        format!("ALTER TABLE jobs SPLIT AT VALUES ({priority}, {id})")
    }

    fn final_statements(&self) -> Vec<String> {
        vec!["UPDATE jobs SET ticket = ticket".to_owned(), "SELECT id FROM jobs ORDER BY id".to_owned()]
    }

    fn check(&self, answers: &[Rows]) -> Result<(), String> {
        let left = numbers(&answers[1]);
        for (id, job) in self.jobs.borrow().iter() {
            let seen = job.taken + u32::from(left.binary_search(id).is_ok());
            match (job.added, seen) {
                (Outcome::Refused, 1..) => return Err(format!("job {id} exists although it was refused")),
                (Outcome::Done, 0) if !job.may_be_taken => return Err(format!("job {id} is lost")),
                (_, 2..) => return Err(format!("job {id} was handed out, and is still in the queue")),
                _ => {}
            }
        }
        Ok(())
    }
}
