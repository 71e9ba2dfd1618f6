//! The lines of the banner for [outages](super::outages): which node, since when, and what one more failure would do.

use std::collections::{BTreeMap, BTreeSet};

use base::NodeId;
use proto::{RangeMode, RangeStatus};
use rpc::{Condition, Network};

use super::html::{Html, Tone};
use super::layout::Page;
use super::outages::{self, Fault, Outage};
use super::problems::{Problem, State, earlier, nodes_named};
use super::window::{SECOND, Window};
use super::{Visit, units};

/// The evidence of an outage has this much time on each side of it.
const MARGIN: i64 = 10 * SECOND;

/// The cluster as this node sees it now. It is newer than the history, and needs none.
pub struct Present<'a> {
    pub visit: &'a Visit<'a>,
    /// The nodes that do not answer.
    pub down: &'a [NodeId],
    pub ranges: &'a [RangeStatus],
}

impl Present<'_> {
    /// The outages that last, and the last one of each fault in the window.
    pub fn problems(&self, observed: &[Outage]) -> Vec<Problem> {
        let window = self.visit.window();
        let all = outages::merged(self.updated(observed));
        let mut problems = Vec::new();
        for of_fault in all.chunk_by(|one, other| one.fault == other.fault) {
            let is_shown = |it: &&Outage| it.from <= window.to && it.to.is_none_or(|to| to >= window.from);
            let shown: Vec<&Outage> = of_fault.iter().filter(is_shown).collect();
            let later = of_fault.last().filter(|it| it.to.is_none() && it.from > window.to);
            problems.extend(later.map(|outage| self.problem(outage, &[])));
            problems.extend(shown.split_last().map(|(last, before)| self.problem(last, before)));
        }
        problems
    }

    /// Ends the outages whose end this node has seen since the history was read, and adds those that have begun.
    fn updated(&self, observed: &[Outage]) -> Vec<Outage> {
        let (network, now) = (self.network(), self.visit.now);
        let me = network.me().node;
        let listed: Vec<NodeId> = network.nodes().into_iter().map(|entry| entry.node).collect();
        let lasting = observed.iter().filter(|it| it.to.is_none() && it.observers.contains(&me));
        let ended: Vec<Fault> = lasting.map(|it| it.fault).filter(|fault| self.has_ended(*fault)).collect();
        let mut all = observed.to_vec();
        // Nodes of 0.5.0 do not record that a node was removed.
        all.retain(|it| match it.fault {
            Fault::Down(node) | Fault::Sick(node) => it.to.is_some() || listed.contains(&node),
            Fault::NoQuorum => true,
        });
        for outage in all.iter_mut().filter(|it| ended.contains(&it.fault)) {
            outage.to.get_or_insert(now);
        }
        let of_node = |node: &NodeId| match self.sickness(*node) {
            Some(_) => Some(Fault::Sick(*node)),
            None => self.down.contains(node).then_some(Fault::Down(*node)),
        };
        let quorum = (self.stopped_ranges() > 0).then_some(Fault::NoQuorum);
        for fault in listed.iter().filter_map(of_node).chain(quorum) {
            if all.iter().any(|it| it.fault == fault && it.to.is_none()) {
                continue;
            }
            let silence = match fault {
                Fault::Down(node) => {
                    network.silent_for(node).and_then(|it| i64::try_from(it.as_micros()).ok())
                }
                Fault::NoQuorum | Fault::Sick(_) => None,
            };
            let from = now.saturating_sub(silence.unwrap_or(0));
            all.push(Outage { fault, from, to: None, observers: BTreeSet::from([me]), cause: String::new() });
        }
        all
    }

    fn has_ended(&self, fault: Fault) -> bool {
        match fault {
            Fault::NoQuorum => self.down.is_empty() && self.stopped_ranges() == 0,
            Fault::Down(node) => self.network().is_live(node),
            Fault::Sick(node) => self.network().condition_of(node).is_some_and(|it| it.sickness().is_none()),
        }
    }

    fn problem(&self, outage: &Outage, before: &[&Outage]) -> Problem {
        let (window, now) = (self.visit.window(), self.visit.now);
        let state = match outage.to {
            None => State::Now,
            Some(to) if !window.is_live && to >= window.to => State::Then,
            Some(_) => State::Over,
        };
        let (from, length) =
            (window.label(outage.from), units::between(outage.from, outage.to.unwrap_or(now)));
        let when = match outage.to {
            Some(to) if to - outage.from < SECOND => format!(" at {from}"),
            Some(to) => format!(" from {from} to {} ({length})", window.label(to)),
            // Its start is not known.
            None if outage.from >= now => String::new(),
            None => format!(", since {from} ({length})"),
        };
        let mut observers = outage.observers.clone();
        if let Fault::Down(node) | Fault::Sick(node) = outage.fault {
            observers.remove(&node);
        }
        let seen = match observers.is_empty() {
            true => String::new(),
            false => format!(", as seen by {}", nodes_named(&observers)),
        };
        let risk = match state == State::Now && outage.fault != Fault::NoQuorum {
            true => html!(" <strong>{}</strong>", self.risk()),
            false => Html::default(),
        };
        let evidence = |it: &Outage| {
            format!(
                "{}#events",
                Window::around(it.from, it.to.unwrap_or(now), MARGIN).link(Page::History.path())
            )
        };
        let links = before.iter().map(|it| (evidence(it), window.label(it.from))).collect();
        let (title, runbook, what) = self.description(outage);
        Problem {
            tone: Tone::Bad,
            state,
            title,
            detail: html!("{}{}{}.{}{}", what, when, seen, risk, earlier(links)),
            evidence: match state == State::Now && outage.fault == Fault::NoQuorum {
                true => Page::Ranges.link(&self.visit.query.time().with("mode", "floor")),
                false => evidence(outage),
            },
            runbook,
        }
    }

    /// The title, the runbook, and the start of a sentence.
    fn description(&self, outage: &Outage) -> (&'static str, &'static str, String) {
        let lasts = outage.to.is_none();
        match outage.fault {
            Fault::NoQuorum => {
                let what = match self.stopped_ranges() {
                    _ if !lasts => "Some ranges could not serve".to_owned(),
                    0 => "Some ranges cannot serve now".to_owned(),
                    count => format!("{} cannot serve now", self.share(count)),
                };
                ("No quorum", "lost-quorum", what)
            }
            Fault::Down(node) => {
                let what = if lasts { "is silent now" } else { "was silent" };
                ("Node down", "node-down", format!("Node {} {what}", node.0))
            }
            Fault::Sick(node) => {
                let cause = self.sickness(node).filter(|_| lasts).unwrap_or_else(|| outage.cause.clone());
                let runbook = if cause.contains("is full") { "full-disk" } else { "sick-node" };
                let what = if lasts { "is sick now" } else { "was sick" };
                ("Sick node", runbook, format!("Node {} {what} ({cause})", node.0))
            }
        }
    }

    /// What the failure of one more node would do.
    fn risk(&self) -> String {
        if self.ranges.is_empty() {
            return "What one more failure would do is not known.".to_owned();
        }
        let voting: BTreeSet<NodeId> =
            self.ranges.iter().flat_map(|range| range.descriptor.voters()).collect();
        let serves = |node: &NodeId| !self.down.contains(node) && !self.network().is_sick(*node);
        let serving: BTreeSet<NodeId> = voting.into_iter().filter(serves).collect();
        let mut depending: BTreeMap<NodeId, usize> = BTreeMap::new();
        let mut has_lost_quorum = false;
        for range in self.ranges {
            let quorum = range.descriptor.voters().count() / 2 + 1;
            let left: Vec<NodeId> = range.descriptor.voters().filter(|node| serving.contains(node)).collect();
            has_lost_quorum |= left.len() < quorum;
            if left.len() == quorum {
                left.into_iter().for_each(|node| *depending.entry(node).or_default() += 1);
            }
        }
        let Some(most) = depending.values().copied().max() else {
            let said = if has_lost_quorum {
                "Some ranges have no quorum already."
            } else {
                "All ranges survive one more failure."
            };
            return said.to_owned();
        };
        let nodes: Vec<String> = depending.keys().map(|node| node.0.to_string()).collect();
        let bound = if depending.values().all(|count| *count == most) { "" } else { "up to " };
        format!("One more failure, of node {}, would stop {bound}{}.", nodes.join(" or "), self.share(most))
    }

    /// `3 of 12 ranges`
    fn share(&self, count: usize) -> String {
        let plural = if self.ranges.len() == 1 { "" } else { "s" };
        format!("{} of {} range{plural}", units::count(count as u64), units::count(self.ranges.len() as u64))
    }

    fn stopped_ranges(&self) -> usize {
        self.ranges.iter().filter(|range| range.mode == RangeMode::Floor).count()
    }

    fn sickness(&self, node: NodeId) -> Option<String> {
        self.network().condition_of(node).and_then(Condition::description)
    }

    fn network(&self) -> &Network {
        self.visit.parts().ranges.peers.network()
    }
}
