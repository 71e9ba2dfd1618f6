//! [`Reachability`]: two nodes work together only while each of them can call the other.
//!
//! Each direction has its own connection, so a firewall can break one and leave the other. A leader behind a closed
//! port would then renew its leases for ever, and no other node could send it a request. The rules below turn that
//! failure into a complete cut between the two nodes, which the layers above already handle.
//!
//! - **RE1** A node refuses the calls of a peer that it cannot call. A refused call has no effect.
//! - **RE2** A node does not call a peer, nor count it as live, if that peer cannot call it or refuses its calls.
//! - **RE3** A node that works with no peer in both directions does not cut the connections that it has left.
//! - **RE4** A cut stops only calls. Greetings and pings go on, so both nodes notice when the network is repaired.
//!
//! Only progress depends on these rules: to the other protocols, a refused call is a lost message. This is a state
//! machine without I/O. docs/internals/reachability.md has examples.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{NodeId, ProcessId};
use tokio::time::Instant;

use crate::planted::{self, Bug};

/// How long one direction may be missing. A connection that was only reset is back sooner, and costs no election.
const GRACE: Duration = Duration::from_secs(1);
/// When a one-way connection is logged. The connection from a machine that has lost power times out sooner.
const LOG_AFTER: Duration = Duration::from_secs(6);

/// The state of the connections with one peer at one moment.
#[derive(Clone, Copy)]
pub(crate) struct Contact {
    pub node: NodeId,
    /// The last known run of the peer's process.
    pub process: ProcessId,
    /// This node has a connection to the peer.
    pub outgoing: bool,
    /// The peer has a connection to this node.
    pub incoming: bool,
    /// The peer has reported that it refuses the calls of this node.
    pub is_refusing: bool,
}

/// The peers with which this node does not work.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cuts {
    /// RE1: the peers whose calls are refused.
    pub refused: BTreeSet<NodeId>,
    /// RE2: the peers that are not called, each with the time since which a direction is missing.
    pub avoided: BTreeMap<NodeId, Instant>,
}

/// Derives the [`Cuts`] from the connections and their history.
#[derive(Default)]
pub(crate) struct Reachability {
    outages: BTreeMap<NodeId, Outage>,
    cuts: Cuts,
}

/// A period in which calls with a peer have never worked in both directions at once.
struct Outage {
    process: ProcessId,
    since: Instant,
    /// Since when exactly one of the two connections is open.
    one_way_since: Option<Instant>,
    is_logged: bool,
}

impl Reachability {
    /// Takes the contacts with all listed peers. A peer that is not listed any more keeps its state, so that it gets no
    /// new grace period by connecting again.
    pub fn update(&mut self, contacts: &[Contact], now: Instant) -> &Cuts {
        contacts.iter().for_each(|contact| self.observe(contact, now));
        let since = |contact: &Contact| self.outages.get(&contact.node).map(|outage| outage.since);
        let is_overdue = |contact: &Contact| since(contact).is_some_and(|since| now - since >= GRACE);
        // RE3: a one-way connection may be all that still gives some node a quorum.
        let is_alone = contacts.iter().all(is_overdue);
        for contact in contacts {
            let is_cut = is_overdue(contact) && !is_alone;
            if is_cut && !contact.outgoing && !planted::on(Bug::ServeUnreachableCaller) {
                self.cuts.refused.insert(contact.node);
            } else {
                self.cuts.refused.remove(&contact.node);
            }
            let is_avoided = (is_cut || contact.is_refusing) && !planted::on(Bug::TrustMuteNode);
            match since(contact).filter(|_| is_avoided) {
                Some(since) => self.cuts.avoided.insert(contact.node, since),
                None => self.cuts.avoided.remove(&contact.node),
            };
        }
        &self.cuts
    }

    fn observe(&mut self, contact: &Contact, now: Instant) {
        if contact.outgoing && contact.incoming && !contact.is_refusing {
            self.outages.remove(&contact.node);
            return;
        }
        let new = || Outage { process: contact.process, since: now, one_way_since: None, is_logged: false };
        let outage = self.outages.entry(contact.node).or_insert_with(new);
        // The two connections with a restarted node do not open at the same moment.
        if outage.process != contact.process {
            *outage = new();
        }
        if contact.outgoing == contact.incoming {
            outage.one_way_since = None;
        } else if now - *outage.one_way_since.get_or_insert(now) >= LOG_AFTER && !outage.is_logged {
            outage.is_logged = true;
            let what = match contact.incoming {
                true => "the peer can connect to this node, but this node cannot connect to the peer",
                false => "this node can connect to the peer, but the peer cannot connect to this node",
            };
            tracing::warn!(node = %contact.node, "{what}. Check the firewalls and --advertise-addr");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);
    const WHOLE: Contact =
        Contact { node: PEER, process: ProcessId(1), outgoing: true, incoming: true, is_refusing: false };
    const CLOSED: Contact = Contact { outgoing: false, ..WHOLE };
    const MUTE: Contact = Contact { incoming: false, ..WHOLE };
    const DOWN: Contact = Contact { outgoing: false, ..MUTE };

    /// Whether the peer is refused, and whether it is avoided, after these contacts with it. They are one grace period
    /// apart. The contact with a third node does not change.
    fn after(contacts: &[Contact], third: Contact) -> (bool, bool) {
        let mut reachability = Reachability::default();
        let mut now = Instant::now();
        for contact in contacts {
            reachability.update(&[*contact, Contact { node: NodeId(3), ..third }], now);
            now += GRACE;
        }
        (reachability.cuts.refused.contains(&PEER), reachability.cuts.avoided.contains_key(&PEER))
    }

    #[test]
    fn re1_a_peer_that_cannot_be_called_is_refused_after_the_grace_period() {
        assert_eq!(after(&[WHOLE, CLOSED], WHOLE), (false, false));
        assert_eq!(after(&[CLOSED, CLOSED], WHOLE), (true, true));
        assert_eq!(after(&[CLOSED, DOWN, CLOSED], WHOLE), (true, true));
        assert_eq!(after(&[DOWN, DOWN, Contact { process: ProcessId(2), ..CLOSED }], WHOLE), (false, false));
    }

    #[test]
    fn re2_a_peer_that_cannot_call_or_that_refuses_is_avoided() {
        assert_eq!(after(&[MUTE, MUTE], WHOLE), (false, true));
        assert_eq!(after(&[Contact { is_refusing: true, ..WHOLE }], DOWN), (false, true));
    }

    #[test]
    fn re3_the_last_connection_is_not_cut() {
        assert_eq!(after(&[CLOSED, CLOSED], DOWN), (false, false));
        assert_eq!(after(&[MUTE, MUTE], DOWN), (false, false));
    }

    #[test]
    fn re4_two_nodes_that_refuse_each_other_find_together_again() {
        let refusing = Contact { is_refusing: true, ..WHOLE };
        assert_eq!(after(&[DOWN, DOWN, refusing], WHOLE), (false, true));
        assert_eq!(after(&[DOWN, DOWN, refusing, WHOLE], WHOLE), (false, false));
    }
}
