//! [`Past`]: the records of a window that the reader may see, and [`Shared`], which keeps their cost low.

use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use base::version::Version;
use futures::future::join_all;
use history::{Event, Execution, Kind, Metrics, Query, Record, SessionSample, StatementInterval};
use tokio::sync::Semaphore;

use super::html::Html;
use super::layout::{note, warning};
use super::recent::Recent;
use super::window::{SECOND, Window};
use super::{Visit, units};

/// For each kind: its name on a page, the view that shows it in SQL, and how many of its records a page reads.
const SOURCES: [(Kind, &str, &str, usize); 5] = [
    (Kind::Metrics, "metrics", "holdfast_metric_history", 30_000),
    (Kind::Statement, "statistics of statements", "holdfast_statement_history", 10_000),
    (Kind::Session, "samples of sessions", "holdfast_session_history", 5_000),
    (Kind::Execution, "slow and failed executions", "holdfast_execution_history", 1_000),
    (Kind::Event, "events", EVENT_VIEW, 1_000),
];
const EVENT_VIEW: &str = "holdfast_event_history";

/// An incident may have begun this long before a window, and so many events of nodes are read to find it.
const LOOK_BACK: i64 = 7 * 86_400 * SECOND;
const NODE_EVENTS_MAX: usize = 10_000;

/// The number of different pages that are kept.
const KEPT_PAGES_MAX: usize = 16;
/// A page is kept for at least this part of its span, which is less than a plot can show.
const KEPT_PARTS: i64 = 300;
const KEPT_MAX: Duration = Duration::from_secs(30);
/// The number of pages that are made at once for those who see the cluster, and again for all others.
const READERS_MAX: usize = 2;

/// Records of all nodes, each kind by time.
#[derive(Default)]
pub struct Past {
    pub metrics: Vec<(NodeId, Metrics)>,
    pub statements: Vec<(NodeId, StatementInterval)>,
    pub samples: Vec<(NodeId, SessionSample)>,
    pub executions: Vec<(NodeId, Execution)>,
    pub events: Vec<(NodeId, Event)>,
    /// See [`Past::read_node_events`].
    pub node_events: Vec<(NodeId, Event)>,
    /// The nodes that have not answered, or only in part.
    missing: Vec<NodeId>,
    /// Says what else is lacking, and why.
    gaps: Html,
}

impl Past {
    /// Asks all nodes for some kinds of records; with `query_id`, for those of one statement.
    pub async fn read(visit: &Visit<'_>, window: Window, kinds: &[Kind], query_id: Option<u64>) -> Past {
        let sql = &visit.parts().sql;
        let mut gaps = Vec::new();
        if !sql.keeps_history() {
            gaps.push(note("This node keeps no history: it runs with --history-bytes 0."));
        }
        let mut asked = Vec::new();
        let mut reads = Vec::new();
        for (kind, name, view, limit) in SOURCES {
            if !kinds.contains(&kind) || (kind == Kind::Metrics && !visit.observer.sees_cluster()) {
                continue;
            }
            if let Some(view) = refused_view(visit, kind, view) {
                gaps.push(warning(format!("The {name} need the privilege SELECT on {view}.")));
            } else {
                asked.push((name, limit));
                let roles = visit.observer.visible_roles();
                reads.push(sql.history(Query {
                    kind,
                    from: window.from,
                    to: window.to,
                    query_id,
                    roles,
                    limit,
                }));
            }
        }
        let answers = join_all(reads).await;
        let mut past = Past::default();
        for ((name, limit), answer) in asked.into_iter().zip(answers) {
            if let Some((_, first)) = answer.found.first().filter(|_| answer.found.len() >= limit) {
                gaps.push(warning(format!(
                    "This time has more {name} than a page reads. Those before {} UTC are left out: \
                     choose a shorter or an earlier time.",
                    units::time(first.at())
                )));
            }
            past.missing.extend(answer.missing);
            for (node, record) in answer.found {
                match visit.observer.visible(record) {
                    Some(Record::Metrics(record)) => past.metrics.push((node, record)),
                    Some(Record::Statement(record)) => past.statements.push((node, record)),
                    Some(Record::Session(record)) => past.samples.push((node, record)),
                    Some(Record::Execution(record)) => past.executions.push((node, record)),
                    Some(Record::Event(record)) => past.events.push((node, record)),
                    None => {}
                }
            }
        }
        past.missing.sort();
        past.missing.dedup();
        past.gaps = gaps.into_iter().collect();
        past
    }

    /// Adds the events of nodes from before the window until now: an incident may begin and end outside of it.
    pub async fn read_node_events(&mut self, visit: &Visit<'_>, window: Window) {
        if !visit.observer.sees_cluster() || refused_view(visit, Kind::Event, EVENT_VIEW).is_some() {
            return;
        }
        let can_filter = visit.parts().ranges.peers.network().version().is_active(Version::RELEASE_0_6);
        let query = Query {
            kind: Kind::Event,
            from: window.from.min(visit.now) - LOOK_BACK,
            to: i64::MAX,
            query_id: None,
            roles: can_filter.then(|| vec![Query::NO_ROLE]),
            limit: NODE_EVENTS_MAX,
        };
        let answer = visit.parts().sql.history(query).await;
        if let Some((_, first)) = answer.found.first().filter(|_| answer.found.len() >= NODE_EVENTS_MAX) {
            let time = units::time(first.at());
            let gap = note(format!(
                "Incidents that began before {time} UTC may be missing: there are too many events."
            ));
            self.gaps = html!("{}{}", self.gaps, gap);
        }
        self.missing.extend(answer.missing);
        self.missing.sort();
        self.missing.dedup();
        self.node_events.extend(answer.found.into_iter().filter_map(|(node, record)| match record {
            Record::Event(event) if event.client.is_none() => Some((node, event)),
            _ => None,
        }));
    }

    /// Says all that is lacking.
    pub fn warnings(&self) -> Html {
        let lacking = |node: &NodeId| {
            warning(format!(
                "Node {} has not answered in full. Its history is missing or incomplete.",
                node.0
            ))
        };
        html!("{}{}", self.missing.iter().map(lacking).collect::<Html>(), self.gaps)
    }

    /// How much later than a statement its record may be taken: the longest interval.
    pub fn interval(&self) -> i64 {
        let metrics = self.metrics.iter().map(|(_, record)| record.interval_us);
        let statements = self.statements.iter().map(|(_, record)| record.interval_us);
        metrics.chain(statements).max().map_or(10 * SECOND, micros).max(SECOND)
    }
}

/// A view that the reader lacks for a kind of record. As in SQL, it needs the kind's own and that of the present.
fn refused_view(visit: &Visit<'_>, kind: Kind, own: &'static str) -> Option<&'static str> {
    let present = exec::past_visibility::view_of_present(kind).map_or(own, |view| view.name);
    [own, present].into_iter().find(|view| !visit.observer.may_read(view))
}

/// A duration of a record, to compute with moments.
pub fn micros(duration_us: u64) -> i64 {
    duration_us.min(1 << 52).cast_signed()
}

/// Shares what is made of the history between the browsers that show the same page.
///
/// Only roles that see the whole cluster share, and only if they see the same. No record is kept, only the result.
pub struct Shared<T> {
    /// By URL and privileges. The last one was asked for last.
    kept: parking_lot::Mutex<Vec<(String, Arc<Recent<T>>)>>,
    /// Other roles have their own turns, so that they cannot keep an operator waiting.
    turns: [Semaphore; 2],
}

impl<T> Default for Shared<T> {
    fn default() -> Shared<T> {
        let turns = [Semaphore::new(READERS_MAX), Semaphore::new(READERS_MAX)];
        Shared { kept: parking_lot::Mutex::new(Vec::new()), turns }
    }
}

impl<T> Shared<T> {
    /// A recent result for the same `name` and query, or else a new one.
    pub async fn get(&self, visit: &Visit<'_>, name: &str, new: impl Future<Output = T>) -> Arc<T> {
        let sees_cluster = visit.observer.sees_cluster();
        let new = async move {
            let _turn = self.turns[usize::from(sees_cluster)].acquire().await;
            new.await
        };
        if !sees_cluster {
            return Arc::new(new.await);
        }
        let refused = SOURCES.map(|(kind, _, view, _)| refused_view(visit, kind, view));
        let roles = visit.observer.roles_with_constants();
        let recent = self.entry(format!("{name} {refused:?} {roles:?} {}", visit.query));
        let kept_min = Duration::from_micros((visit.window().span() / KEPT_PARTS).unsigned_abs());
        recent.get_kept(kept_min, KEPT_MAX, new).await
    }

    fn entry(&self, key: String) -> Arc<Recent<T>> {
        let mut kept = self.kept.lock();
        let recent = match kept.iter().position(|(known, _)| *known == key) {
            Some(at) => kept.remove(at).1,
            None => Arc::new(Recent::default()),
        };
        if kept.len() == KEPT_PAGES_MAX {
            kept.remove(0);
        }
        kept.push((key, recent.clone()));
        recent
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pages_that_were_asked_for_last_are_kept() {
        let shared = Shared::<u8>::default();
        let busy = shared.entry("busy".to_owned());
        let rare = shared.entry("rare".to_owned());
        for other in 0..KEPT_PAGES_MAX {
            shared.entry(other.to_string());
            assert!(Arc::ptr_eq(&busy, &shared.entry("busy".to_owned())));
        }
        assert!(!Arc::ptr_eq(&rare, &shared.entry("rare".to_owned())));
    }
}
