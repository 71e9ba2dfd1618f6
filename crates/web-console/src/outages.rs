//! [`Outage`]: the interval in which a node was down or sick, or ranges had no quorum.
//!
//! Each node records when it sees an outage begin and end. This module pairs these events, and joins the intervals of
//! all nodes. A node forgets what it saw when it stops: if it reports the same soon after its start, the outage has
//! gone on.

use std::collections::{BTreeMap, BTreeSet};

use base::NodeId;
use history::Event;
use server::peers::outage_log::LOST_AFTER;

use super::window::SECOND;

/// A node that has started notices a lasting outage within this time.
const NOTICED_WITHIN: i64 = 30 * SECOND;

/// What is wrong during an outage. The gravest comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    NoQuorum,
    Down(NodeId),
    Sick(NodeId),
}

/// The time of one fault.
#[derive(Clone, Debug, PartialEq)]
pub struct Outage {
    pub fault: Fault,
    pub from: i64,
    /// `None` while it lasts.
    pub to: Option<i64>,
    /// The nodes that have recorded it.
    pub observers: BTreeSet<NodeId>,
    /// Why a node is sick.
    pub cause: String,
}

/// An outage that its observer could not see to the end.
struct Interrupted {
    from: i64,
    /// When the observer has started again.
    restarted_at: Option<i64>,
}

/// The outages as each node saw them. The events are by time.
pub fn observed(events: &[(NodeId, Event)]) -> Vec<Outage> {
    let mut all = Vec::new();
    let mut open: BTreeMap<(NodeId, Fault), Outage> = BTreeMap::new();
    let mut interrupted: BTreeMap<(NodeId, Fault), Interrupted> = BTreeMap::new();
    for (node, event) in events {
        let node = *node;
        let is_restart = matches!(event.kind.as_str(), "node stopped" | "node started");
        for (key, outage) in open.extract_if(.., |key, _| ends(node, event, *key)) {
            if is_restart && key.1 != Fault::Down(node) {
                interrupted.insert(key, Interrupted { from: outage.from, restarted_at: None });
            }
            all.push(Outage { to: Some(event.at), ..outage });
        }
        if event.kind == "node started" {
            for (_, it) in interrupted.iter_mut().filter(|(key, _)| key.0 == node) {
                it.restarted_at.get_or_insert(event.at);
            }
        }
        let Some((fault, noticed_after)) = begins(node, event) else { continue };
        let resumed = interrupted
            .remove(&(node, fault))
            .filter(|it| it.restarted_at.is_some_and(|at| event.at <= at.saturating_add(NOTICED_WITHIN)));
        let from = resumed.map_or(event.at.saturating_sub(noticed_after), |it| it.from);
        let new = Outage { fault, from, to: None, observers: BTreeSet::from([node]), cause: String::new() };
        let cause = event.detail.split_once(": ").map_or("", |(_, cause)| cause);
        cause.clone_into(&mut open.entry((node, fault)).or_insert(new).cause);
    }
    all.extend(open.into_values());
    all
}

/// Joins the outages of one fault that overlap. The result is by fault and time.
pub fn merged(mut all: Vec<Outage>) -> Vec<Outage> {
    all.sort_by_key(|outage| (outage.fault, outage.from));
    all.dedup_by(|next, kept| {
        // A node that starts answers the others a while before it resumes its own records.
        let is_own = next.observers.iter().all(|node| next.fault == Fault::Down(*node));
        let pause = if is_own { NOTICED_WITHIN } else { 0 };
        let joins =
            next.fault == kept.fault && kept.to.is_none_or(|to| next.from <= to.saturating_add(pause));
        if joins {
            kept.to = kept.to.zip(next.to).map(|(one, other)| one.max(other));
            kept.observers.append(&mut next.observers);
        }
        joins
    });
    all
}

/// The fault that an event of a node reports, and for how long it has lasted by then.
fn begins(node: NodeId, event: &Event) -> Option<(Fault, i64)> {
    let silence = i64::try_from(LOST_AFTER.as_micros()).unwrap_or(0);
    match event.kind.as_str() {
        "quorum lost" => Some((Fault::NoQuorum, silence)),
        "node lost" => Some((Fault::Down(subject(event)?), silence)),
        "node stopped" => Some((Fault::Down(node), 0)),
        "node sick" => Some((Fault::Sick(subject(event)?), 0)),
        _ => None,
    }
}

/// Whether an event of a node ends a fault that an observer has reported.
fn ends(node: NodeId, event: &Event, (observer, fault): (NodeId, Fault)) -> bool {
    match (event.kind.as_str(), fault) {
        ("node started", _) => observer == node || fault == Fault::Down(node),
        ("node stopped", _) => observer == node && fault != Fault::Down(node),
        ("quorum back", Fault::NoQuorum) => observer == node,
        ("node back", Fault::Down(it)) | ("node healthy" | "node lost", Fault::Sick(it)) => {
            observer == node && subject(event) == Some(it)
        }
        ("node removed", Fault::Down(it) | Fault::Sick(it)) => subject(event) == Some(it),
        _ => false,
    }
}

/// The node that an event is about. Its detail begins with `node 3`.
fn subject(event: &Event) -> Option<NodeId> {
    let id = event.detail.strip_prefix("node ")?.split([' ', ':']).next()?;
    id.parse().ok().map(NodeId)
}

#[cfg(test)]
mod tests {
    use super::*;

    const THIRD: Fault = Fault::Down(NodeId(3));

    /// The outages in seconds, for events about node 3: their second, their node, and their kind.
    fn outages(events: &[(i64, u64, &str)]) -> Vec<(Fault, i64, Option<i64>)> {
        let event = |&(second, node, kind): &(i64, u64, &str)| {
            let detail = "node 3 at c:7433 cannot be reached".to_owned();
            (NodeId(node), Event { at: second * SECOND, kind: kind.to_owned(), detail, client: None })
        };
        let events: Vec<(NodeId, Event)> = events.iter().map(event).collect();
        let seconds = |it: &Outage| (it.fault, it.from / SECOND, it.to.map(|to| to / SECOND));
        merged(observed(&events)).iter().map(seconds).collect()
    }

    #[test]
    fn the_views_of_all_nodes_make_one_interval() {
        let events = [(12, 1, "node lost"), (13, 2, "node lost"), (50, 1, "node back"), (51, 2, "node back")];
        assert_eq!(outages(&events[..3]), [(THIRD, 10, None)]);
        assert_eq!(outages(&events), [(THIRD, 10, Some(51))]);
        let with_its_own = [&events[..], &[(52, 3, "node stopped"), (53, 3, "node started")][..]].concat();
        assert_eq!(outages(&with_its_own), [(THIRD, 10, Some(53))]);
    }

    #[test]
    fn an_outage_ends_with_the_removal_of_the_node() {
        let events = [(12, 1, "node lost"), (12, 2, "node lost"), (90, 2, "node removed")];
        assert_eq!(outages(&events), [(THIRD, 10, Some(90))]);
    }

    #[test]
    fn an_outage_outlasts_the_restart_of_its_observer() {
        let first = (Fault::Down(NodeId(1)), 20, Some(80));
        let events =
            [(12, 1, "node lost"), (20, 1, "node stopped"), (80, 1, "node started"), (83, 1, "node lost")];
        assert_eq!(outages(&events[..3]), [first, (THIRD, 10, Some(20))]);
        assert_eq!(outages(&events), [first, (THIRD, 10, None)]);
    }
}
