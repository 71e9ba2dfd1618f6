//! Samples of the sessions of this node for its history, and their counts for its metrics.

use std::sync::Arc;
use std::time::Duration;

use base::map::{HashMap, HashSet};
use history::{Record, SessionSample};
use proto::BoxFuture;

use crate::node::Node;
use crate::observation::incidents::survey::{FoundWait, LockNames, shown_query, xact_start};
use crate::session::SessionShared;

/// At most so many sessions are recorded at once.
const SAMPLES_MAX: usize = 32;
/// So many of them are those with the oldest transactions. Then come those that wait for a lock.
const OLDEST: usize = 8;

/// The sessions of a node at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub struct SessionCounts {
    /// All that are open.
    pub sessions: u32,
    /// Those that run a statement.
    pub active: u32,
    /// Those that wait for a lock.
    pub waiting: u32,
    /// The age of the oldest open transaction.
    pub oldest_transaction: Duration,
    /// The longest of the waits for locks that go on.
    pub longest_lock_wait: Duration,
}

/// A session that is not idle.
struct Busy {
    session: Arc<SessionShared>,
    is_active: bool,
    /// The start of its transaction.
    began: i64,
}

/// Those that are not idle. A stream of replication is always active, and does not count.
fn busy(sessions: Vec<Arc<SessionShared>>) -> Vec<Busy> {
    let busy = |session: Arc<SessionShared>| {
        let (is_active, began) = session.busy_since().filter(|_| !session.connection.is_replication)?;
        Some(Busy { session, is_active, began })
    };
    sessions.into_iter().filter_map(busy).collect()
}

fn running(busy: &[Busy]) -> impl Iterator<Item = &Arc<SessionShared>> {
    busy.iter().filter(|it| it.is_active).map(|it| &it.session)
}

impl Node {
    /// Counts the sessions of this node. It asks no other node.
    pub fn session_counts(&self) -> SessionCounts {
        let all = self.sessions();
        let (sessions, busy) = (all.len() as u32, busy(all));
        let suspects = self.suspects(running(&busy));
        // A failed block that holds nothing has no start.
        let began = busy.iter().filter_map(|it| it.session.read_activity(|activity| activity.xact_start));
        let oldest_transaction = began.min().map_or(Duration::ZERO, |began| self.time_since(began));
        let since = self.incidents.waits_since.lock();
        SessionCounts {
            sessions,
            active: running(&busy).count() as u32,
            waiting: suspects.iter().filter(|it| it.waits_here || since.contains_key(&it.session.pid)).count()
                as u32,
            oldest_transaction,
            longest_lock_wait: since.values().map(|since| since.elapsed()).max().unwrap_or_default(),
        }
    }

    /// Records the sessions that run a statement or are idle in a transaction. It asks other nodes only if one of them
    /// waits, for a lock or for another node.
    pub fn sample_sessions(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut busy = busy(self.sessions());
            if busy.is_empty() {
                return;
            }
            let suspects = self.suspects(running(&busy));
            let found = self.find_waits(suspects, true).await;
            let waits: HashMap<i32, FoundWait> =
                found.into_iter().map(|wait| (wait.suspect.session.pid, wait)).collect();
            busy.sort_by_key(|it| it.began);
            if let Some(younger) = busy.get_mut(OLDEST..) {
                younger.sort_by_key(|it| !waits.contains_key(&it.session.pid));
            }
            busy.truncate(SAMPLES_MAX);
            let mut samples = self.samples_of(busy, &waits);
            let blocker_of = |sample: &SessionSample| waits.get(&sample.client.pid)?.blocker;
            let pids: HashSet<i32> = samples.iter().filter_map(blocker_of).collect();
            let blockers = self.describe_blockers(pids).await;
            for sample in &mut samples {
                sample.blocker = blocker_of(sample).and_then(|pid| blockers.get(&pid).cloned());
            }
            samples.into_iter().for_each(|sample| self.record(Record::Session(sample)));
        })
    }

    /// The samples, without blockers, of those sessions that are still busy.
    fn samples_of(&self, busy: Vec<Busy>, waits: &HashMap<i32, FoundWait>) -> Vec<SessionSample> {
        let (at, mut names, mut samples) = (self.now(), LockNames::new(self), Vec::new());
        let statuses = self.statuses_of(busy.iter().map(|it| it.session.clone()).collect());
        for (Busy { session, .. }, status) in busy.into_iter().zip(statuses) {
            let lock = waits.get(&session.pid).map(|wait| &wait.lock);
            // Its statement may have ended a moment ago.
            if status.state == "idle" || (lock.is_some() && status.state != "active") {
                continue;
            }
            samples.push(SessionSample {
                at,
                client: session.client(),
                xact_start: xact_start(&status),
                query_start: status.query_start,
                query_id: session.watched.query_id(),
                statement: shown_query(&status.query, &status.state),
                wait: lock
                    .map(|lock| ("Lock".to_owned(), lock.object.wait_event().to_owned()))
                    .or(status.wait),
                lock: lock.map(|lock| names.describe(lock, session.database)),
                blocker: None,
                state: status.state,
            });
        }
        samples
    }
}
