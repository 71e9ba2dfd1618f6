//! [`FullStop`]: raises a cluster version below [`Version::OLDEST`] to that one, before the node opens its replicas.
//!
//! These are the two steps of [`upgrade`](super::upgrade). But no node of this binary runs at such a version, so the
//! members have no connections. They ask each other with admin calls, which a node of an old release refuses unread.
//!
//! ```text
//!   all members wait with this binary   ─►  minimum = 8   older binaries are kept out of this node
//!   all members have the minimum 8      ─►  active = 8    the node goes on with its start
//!   one member has 8 or more active     ─►  both at once
//! ```
//!
//! The members are the nodes that this node lists, and those that any of them lists. So one stale list hides no node.
//! docs/internals/full-stop.md has the invariants FS1 to FS4.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::env::Env;
use base::version::Version;
use base::{NodeId, ProcessId};
use futures::future::join_all;
use rpc::{NodeEntry, Versions};
use storage::{Engine, Error};
use tokio::time::Instant;

use super::admin::{self, AdminError};
use super::identity::{self, Identity};
use super::join_service::{Answer, NodeStatus, Question};
use super::upgrade::VersionReport;
use crate::config::Config;
use crate::http::Health;
use crate::planted::{self, Bug};

/// Why a node that waits refuses the calls of operators and of new nodes.
pub(super) const WAITING: &str = "the node waits until all members have the new binary";

const OLD_BINARY: &str = "it runs an old binary";

/// Interval between two rounds of questions.
const ROUND: Duration = Duration::from_millis(300);
/// The log repeats this often what the node waits for. It reports each change at once.
const LOG_EVERY: Duration = Duration::from_secs(60);

/// What the disk of a node says, if its cluster version is below [`Version::OLDEST`].
#[derive(Clone)]
pub(crate) struct FullStop {
    pub identity: Identity,
    versions: Versions,
    nodes: Vec<NodeEntry>,
}

/// What another member has answered.
struct Member {
    node: NodeId,
    versions: Versions,
    nodes: Vec<NodeEntry>,
}

impl FullStop {
    /// `None` if this binary runs at the stored cluster version, or the node belongs to no cluster. `outside` is the
    /// identity of a node that has stored it only outside of its engines.
    pub fn load(log: &dyn Engine, outside: Option<Identity>) -> Result<Option<FullStop>, Error> {
        let versions = identity::load_versions(log)?;
        match identity::load(log)?.or(outside) {
            Some(identity) if versions.active < Version::OLDEST => {
                Ok(Some(FullStop { identity, versions, nodes: identity::load_nodes(log)? }))
            }
            _ => Ok(None),
        }
    }

    /// Answers another member, an operator, or a node that wants to join.
    pub fn answer(&self, question: &Question) -> Answer {
        match question {
            Question::Meet => Answer::Member(self.identity),
            Question::Versions => Answer::Versions(VersionReport { here: self.versions, nodes: Vec::new() }),
            Question::Nodes => {
                let status = |entry: NodeEntry| NodeStatus { live: entry.node == self.identity.node, entry };
                Answer::Nodes(self.nodes.iter().cloned().map(status).collect())
            }
            _ => Answer::Refused(WAITING.to_owned()),
        }
    }

    /// Waits until the node may take its next step. Returns the versions that the caller must store for that.
    pub async fn await_step(&self, env: &Env, config: &Config, health: &Health) -> Versions {
        let begun = Instant::now();
        let mut members = BTreeMap::new();
        self.add_members(&mut members, &self.nodes);
        let mut logged: Option<(String, Instant)> = None;
        loop {
            let listed = members.values().map(|entry| entry.addr.clone());
            let addrs: BTreeSet<String> = listed.chain(config.join.iter().cloned()).collect();
            let answers = join_all(addrs.iter().map(|addr| self.ask(env, addr))).await;
            let mut answered = BTreeMap::new();
            let mut failures = BTreeMap::new();
            for (addr, answer) in addrs.into_iter().zip(answers) {
                match answer {
                    Ok(member) => {
                        self.add_members(&mut members, &member.nodes);
                        answered.insert(member.node, member.versions);
                    }
                    Err(why) => {
                        failures.insert(addr, why);
                    }
                }
            }
            if answered.values().any(|there| there.active >= Version::OLDEST) {
                return Versions::at(Version::OLDEST);
            }
            let skips_founders = begun.elapsed() > config.dead_after && self.have_most_started(&members);
            let obstacle = |entry: &NodeEntry| {
                let why = failures.get(&entry.addr).map_or("it does not answer there", String::as_str);
                match answered.get(&entry.node) {
                    Some(there) => self.obstacle(*there),
                    // A founder that has never started stays listed forever, but has no data.
                    None if skips_founders && entry.process == ProcessId(0) && why != OLD_BINARY => None,
                    None if planted::on(Bug::FullStopSkipsSilentNode) => None,
                    None => Some(why),
                }
            };
            let awaited: Vec<String> = members
                .values()
                .filter_map(|entry| {
                    Some(format!("node {} at {}: {}", entry.node.0, entry.addr, obstacle(entry)?))
                })
                .collect();
            if awaited.is_empty() {
                return self.next_versions();
            }
            let awaited = awaited.join("; ");
            if logged.as_ref().is_none_or(|(last, at)| *last != awaited || at.elapsed() >= LOG_EVERY) {
                self.report(&awaited, health);
                logged = Some((awaited, Instant::now()));
            }
            tokio::time::sleep(ROUND).await;
        }
    }

    /// Whether a majority of the founders is known to have started. If not, the others may have served without this node.
    fn have_most_started(&self, members: &BTreeMap<NodeId, NodeEntry>) -> bool {
        let unseen = members.values().filter(|entry| entry.process == ProcessId(0)).count();
        2 * unseen < self.identity.founders as usize
    }

    fn has_minimum(&self) -> bool {
        self.versions.minimum >= Version::OLDEST
    }

    fn next_versions(&self) -> Versions {
        let is_last = self.has_minimum() || planted::on(Bug::FullStopInOneStep);
        let active = if is_last { Version::OLDEST } else { self.versions.active };
        Versions { active, ..Versions::at(Version::OLDEST) }
    }

    /// Why a member with these versions holds up the next step of this node.
    fn obstacle(&self, there: Versions) -> Option<&'static str> {
        if there.minimum >= Version::OLDEST {
            None
        } else if there.newest <= Version::OLDEST {
            // That binary runs at the old cluster version, so it may be serving.
            Some(OLD_BINARY)
        } else {
            self.has_minimum().then_some("it has the new binary, and still waits itself")
        }
    }

    /// Adds the other nodes of a list. Of two entries for one node, that of its later run counts.
    fn add_members(&self, members: &mut BTreeMap<NodeId, NodeEntry>, nodes: &[NodeEntry]) {
        for entry in nodes.iter().filter(|entry| entry.node != self.identity.node) {
            if members.get(&entry.node).is_none_or(|known| known.process < entry.process) {
                members.insert(entry.node, entry.clone());
            }
        }
    }

    /// The member at this address, or why there is none.
    async fn ask(&self, env: &Env, addr: &str) -> Result<Member, String> {
        let mut answers = Vec::new();
        // The last question shows that the address has not passed to another node meanwhile.
        for question in [Question::Meet, Question::Versions, Question::Nodes, Question::Meet] {
            match admin::ask(env, addr, question, admin::within_round_trips(3)).await {
                Ok(Answer::Refused(why)) => return Err(why),
                Ok(answer) => answers.push(answer),
                Err(AdminError::TooOld { .. }) => return Err(OLD_BINARY.to_owned()),
                Err(AdminError::Silent(error)) => return Err(format!("it does not answer ({})", error.why)),
                Err(error @ AdminError::Malformed { .. }) => return Err(error.to_string()),
            }
        }
        match &answers[..] {
            [Answer::Member(first), Answer::Versions(report), Answer::Nodes(nodes), Answer::Member(last)]
                if first == last && first.cluster == self.identity.cluster =>
            {
                let nodes = nodes.iter().map(|status| status.entry.clone()).collect();
                Ok(Member { node: first.node, versions: report.here, nodes })
            }
            _ => Err("a node of another cluster answers there".to_owned()),
        }
    }

    fn report(&self, awaited: &str, health: &Health) {
        let stage = format!("the upgrade from cluster version {} waits for {awaited}", self.versions.active);
        let way_back = match self.has_minimum() {
            true => "This data directory now needs release 0.5.0 or later",
            false => "This data directory is unchanged, so the old binary still starts on it",
        };
        tracing::warn!(
            "{stage}. Stop all nodes, and start them with this binary. If addresses have changed, list all of them in \
             --join. If a node is gone for good, upgrade through release 0.5.0, which replaces it. {way_back}"
        );
        health.set_stage(stage);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: Version = Version(7);

    fn node(versions: Versions) -> FullStop {
        FullStop {
            identity: Identity { cluster: 1, node: NodeId(1), founders: 3 },
            versions,
            nodes: Vec::new(),
        }
    }

    #[test]
    fn fs1_a_founder_that_has_seen_no_quorum_skips_nobody() {
        let skips = |runs: [u64; 2]| {
            let entry = |(node, run)| {
                (NodeId(node), NodeEntry { node: NodeId(node), addr: String::new(), process: ProcessId(run) })
            };
            node(Versions::at(OLD)).have_most_started(&(2..).zip(runs).map(entry).collect())
        };
        assert_eq!([[0, 0], [5, 0], [5, 5]].map(skips), [false, true, true]);
    }

    #[test]
    fn fs2_the_version_is_active_only_when_all_members_have_the_minimum() {
        let waiting = Versions::at(OLD);
        let fenced = node(waiting).next_versions();
        assert_eq!((fenced.active, fenced.minimum), (OLD, Version::OLDEST));
        assert_eq!(node(fenced).next_versions(), Versions::at(Version::OLDEST));
        let last_release = Versions { newest: Version::OLDEST, ..waiting };
        let may_step =
            |here| [last_release, waiting, fenced].map(|there| node(here).obstacle(there).is_none());
        assert_eq!(may_step(waiting), [false, true, true]);
        assert_eq!(may_step(fenced), [false, false, true]);
    }
}
