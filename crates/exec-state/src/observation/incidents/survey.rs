//! Finds what the sessions of this node wait for and who is in their way, and puts both into words.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::map::{HashMap, HashSet};
use base::{Timestamp, TxnId, unicode};
use catalog::{DescriptorId, Snapshot};
use history::{Blocker, Client};
use lock_waits::{Blocked, Graph, Lock, Mode, Object};
use proto::SessionStatus;

use crate::basics::table_key::storage_of;
use crate::node::Node;
use crate::node::status::QUERY_BYTES_MAX;
use crate::node::telemetry::{doubtful_text, shorten, statement_text};
use crate::session::SessionShared;

/// A session whose statement may be waiting for a lock.
pub(crate) struct Suspect {
    pub session: Arc<SessionShared>,
    /// Its number in [`crate::session::watched::Watched`].
    pub statement: u64,
    /// It waits at this node. Otherwise it waits for the answer of another one, for whatever reason.
    pub waits_here: bool,
}

/// What a statement waits for.
pub(crate) struct FoundWait {
    pub suspect: Suspect,
    pub lock: Lock,
    /// A process id. Work of the system has none.
    pub blocker: Option<i32>,
}

impl Node {
    /// Those of these sessions, which run statements, that may be waiting for a lock.
    pub(crate) fn suspects<'a>(&self, running: impl Iterator<Item = &'a Arc<SessionShared>>) -> Vec<Suspect> {
        let at_intents: HashSet<TxnId> =
            self.coordinator.intent_waits().iter().map(|wait| wait.waiter).collect();
        let suspect = |session: &Arc<SessionShared>| {
            let (statement, txn) = (session.watched.statement(), session.txn());
            let waits_here = self.waits.wait_event(session.pid, txn).is_some()
                || txn.is_some_and(|txn| at_intents.contains(&txn));
            let may_wait = waits_here
                || session.round_trips.is_waiting()
                || session.watched.is_copying.load(Ordering::Relaxed);
            may_wait.then(|| Suspect { session: session.clone(), statement, waits_here })
        };
        running.filter_map(suspect).collect()
    }

    /// The waits of these statements. Unless it asks the other nodes, it misses the waits and the blockers there.
    pub(crate) async fn find_waits(&self, suspects: Vec<Suspect>, asks_others: bool) -> Vec<FoundWait> {
        if !suspects.iter().any(|suspect| asks_others || suspect.waits_here) {
            return Vec::new();
        }
        let reports = self.waits.glance(asks_others).await;
        let owners = || reports.iter().flat_map(|(_, report)| &report.owners);
        let mut blocked = Graph::new(&reports).blocked();
        let pids: HashMap<TxnId, i32> = owners().filter_map(|owner| Some((owner.txn?, owner.pid))).collect();
        for wait in self.coordinator.intent_waits() {
            let Some(pid) = pids.get(&wait.waiter) else { continue };
            let by = pids.get(&wait.owner).copied().into_iter().collect();
            let lock = Lock { object: Object::Row(wait.key), mode: Mode::Share };
            blocked.entry(*pid).or_insert(Blocked { lock, by });
        }
        let ages = owners().map(|owner| (owner.pid, owner.age)).collect();
        let mut queues = Queues { blocked: &blocked, ages, heads: HashMap::default() };
        let mut found = Vec::new();
        for suspect in suspects {
            let pid = suspect.session.pid;
            // If its next statement has begun meanwhile, the wait may belong to either.
            if let Some(Blocked { lock, .. }) = blocked.get(&pid)
                && suspect.session.watched.statement() == suspect.statement
            {
                if !suspect.waits_here {
                    self.incidents.has_remote_wait.store(true, Ordering::Relaxed);
                }
                found.push(FoundWait { suspect, lock: lock.clone(), blocker: queues.holder_before(pid) });
            }
        }
        found
    }

    /// These sessions of any nodes, by process id. One whose node does not answer has only that id.
    pub(crate) async fn describe_blockers(&self, pids: HashSet<i32>) -> HashMap<i32, Blocker> {
        let mut statuses = self.statuses_of(pids.iter().filter_map(|pid| self.session(*pid)).collect());
        if statuses.len() < pids.len()
            && let Some(gateways) = self.gateways.get()
        {
            statuses.extend(gateways.sessions().await);
        }
        let unknown =
            |pid: i32| Blocker { client: Client { pid, ..Client::default() }, ..Blocker::default() };
        let mut blockers: HashMap<i32, Blocker> = pids.iter().map(|pid| (*pid, unknown(*pid))).collect();
        let catalog = self.catalog.latest();
        for status in statuses {
            let Some(blocker) = blockers.get_mut(&status.pid) else { continue };
            (blocker.statement, blocker.xact_start) =
                (shown_query(&status.query, &status.state), xact_start(&status));
            blocker.client.role = catalog.role(&status.user).map_or(0, |role| role.id.0);
            blocker.client.application = shorten(status.application_name.unwrap_or_default());
            (blocker.client.user, blocker.client.database) = (status.user, status.database_name);
            blocker.state = status.state;
        }
        blockers
    }
}

/// The waits of a cluster, and the start of each session's transaction.
struct Queues<'a> {
    blocked: &'a HashMap<i32, Blocked>,
    ages: HashMap<i32, Timestamp>,
    /// The results so far, so that a long queue is walked once.
    heads: HashMap<i32, Option<i32>>,
}

impl Queues<'_> {
    /// The session that keeps this one from its lock: the oldest that does not wait for the same object itself. So the
    /// queries behind a migration name the forgotten transaction before that.
    fn holder_before(&mut self, pid: i32) -> Option<i32> {
        let blocked = self.blocked;
        let object = &blocked.get(&pid)?.lock.object;
        let is_queued = |pid: &i32| blocked.get(pid).is_some_and(|other| other.lock.object == *object);
        let (mut at, mut passed) = (pid, Vec::new());
        let head = loop {
            if let Some(known) = self.heads.get(&at) {
                break *known;
            }
            // In a cycle the walk ends at this entry.
            self.heads.insert(at, None);
            passed.push(at);
            match blocked
                .get(&at)?
                .by
                .iter()
                .min_by_key(|other| (is_queued(other), self.ages.get(*other).copied()))
            {
                Some(next) if is_queued(next) => at = *next,
                holder => break holder.copied(),
            }
        };
        self.heads.extend(passed.into_iter().map(|pid| (pid, head)));
        head.or_else(|| blocked.get(&pid)?.by.first().copied())
    }
}

/// Puts locks into words, without the values of keys.
pub(crate) struct LockNames {
    catalog: Arc<Snapshot>,
    /// The table of each storage. To find one can take a pass over the catalog.
    tables: HashMap<u32, Option<DescriptorId>>,
}

impl LockNames {
    pub(crate) fn new(node: &Node) -> LockNames {
        LockNames { catalog: node.catalog.latest(), tables: HashMap::default() }
    }

    /// A lock that a session of this database waits for.
    pub(crate) fn describe(&mut self, lock: &Lock, database: DescriptorId) -> String {
        let catalog = &self.catalog;
        let table = match &lock.object {
            Object::Advisory { .. } => None,
            Object::Relation { relation, .. } => Some(DescriptorId(*relation)),
            Object::Row(key) => {
                let Some(storage) = storage_of(key) else { return "a key of the catalog".to_owned() };
                let find = || catalog.table_of_storage(database, storage).map(|table| table.id);
                *self.tables.entry(storage).or_insert_with(find)
            }
        };
        let name = table.and_then(|id| catalog.table_by_id(id)).map(|table| {
            match catalog.schema_by_id(table.schema).filter(|schema| schema.name != "public") {
                Some(schema) => format!("{}.{}", schema.name, table.name),
                None => table.name.clone(),
            }
        });
        match (&lock.object, name) {
            (Object::Row(_), Some(name)) => format!("a row of table {name}"),
            (Object::Row(_), None) => "a row".to_owned(),
            (_, Some(name)) => format!("{} on table {name}", lock.mode.name()),
            (_, None) => lock.to_string(),
        }
    }
}

/// A statement outside of a block is a transaction too.
pub(crate) fn xact_start(status: &SessionStatus) -> Option<i64> {
    status.xact_start.or((status.state == "active").then_some(status.query_start))
}

/// The current or last statement of a session, without secrets.
pub(super) fn last_statement(session: &SessionShared) -> String {
    let activity = session.activity();
    shown_query(&activity.query, activity.state)
}

/// The text that pg_stat_activity has for a session in this state, without secrets.
pub(crate) fn shown_query(query: &str, state: &str) -> String {
    // The word that marks a secret may have been cut off, or misspelt in a statement that has failed.
    let is_doubtful = query.len() + 4 > QUERY_BYTES_MAX
        || state.ends_with("(aborted)")
        || (state == "idle" && (may_have_body(query) || sql::parse(query).is_err()));
    if is_doubtful { doubtful_text(query) } else { statement_text(query, None) }
}

/// The parser takes the body of a routine as a string, and so misses its syntax errors.
fn may_have_body(query: &str) -> bool {
    let mut words = query.split(|c: char| !unicode::is_alphanumeric(c) && c != '_');
    words.any(|word| ["do", "function", "procedure"].iter().any(|it| word.eq_ignore_ascii_case(it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_session_shows_no_body_that_may_have_failed() {
        let shown = shown_query("DO $$BEGIN ALTER ROLE a PASWORD 's3'; END$$", "idle");
        assert_eq!(shown, "DO '<redacted>'");
        assert_eq!(shown_query("SELECT pg_advisory_lock(7)", "idle"), "SELECT pg_advisory_lock(7)");
    }

    #[test]
    fn a_queue_leads_to_the_oldest_holder_and_a_cycle_ends() {
        let wait = |relation, by: &[i32]| Blocked {
            lock: Lock { object: Object::Relation { database: 1, relation }, mode: Mode::Share },
            by: by.to_vec(),
        };
        let waits = [
            (3, wait(7, &[1, 2])),
            (4, wait(7, &[3])),
            (5, wait(8, &[4])),
            (6, wait(9, &[7])),
            (7, wait(9, &[6])),
        ];
        let blocked: HashMap<i32, Blocked> = waits.into_iter().collect();
        let ages = [(1, Timestamp::new(20, 0)), (2, Timestamp::new(10, 0))].into_iter().collect();
        let mut queues = Queues { blocked: &blocked, ages, heads: HashMap::default() };
        let found = [4, 3, 5, 6, 7, 1].map(|pid| queues.holder_before(pid));
        assert_eq!(found, [Some(2), Some(2), Some(4), Some(7), Some(6), None]);
    }
}
