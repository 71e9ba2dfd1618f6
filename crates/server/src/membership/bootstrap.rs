//! [`Bootstrap`]: nodes with empty disks create a cluster together, or join an existing one.
//!
//! ```text
//!   each node asks the addresses of --join what they are
//!     one belongs to a cluster: join that cluster
//!     all are founders (nodes without a cluster), they see the same founders, and as many as expected:
//!       the founder with the smallest number asks the others for a promise, stores all node ids, and is the cluster;
//!       the others find a cluster now, ask to join it, and get the ids that were stored for them
//! ```
//!
//! A founder gives its promise to one founder at a time, for longer than that one may use it. So the same nodes cannot
//! create two clusters. A founder that restarts before it has stored its identity draws a new number.
//!
//! A new cluster has the newest version to which all founders agree.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::version::Version;
use base::{NodeId, ProcessId};
use futures::future::join_all;
use parking_lot::Mutex;
use rpc::{NodeEntry, Versions};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::admin::{self, AdminError};
use super::identity::Identity;
use super::join_service::{Answer, Question};
use super::upgrade::VersionReport;

/// Why a founder refuses the calls of operators.
pub(super) const NO_CLUSTER: &str = "the node belongs to no cluster yet";

/// Interval between two rounds of questions.
const ROUND: Duration = Duration::from_millis(100);
/// A founder that has all promises must create the cluster within this time, or not at all.
const PROMISE_USED: Duration = Duration::from_secs(3);
/// How long a promise excludes other founders.
const PROMISE_KEPT: Duration = Duration::from_secs(10);
/// Interval between two log messages that say what the node waits for.
const LOG_EVERY: Duration = Duration::from_secs(10);

/// A node that belongs to no cluster yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founder {
    /// A random number, drawn when the node started.
    pub number: u64,
    /// Its address for other nodes.
    pub addr: String,
    /// The numbers of all founders that it sees, including its own, in ascending order.
    pub sees: Vec<u64>,
}

/// The configuration of a node with an empty disk.
#[derive(Clone, Debug)]
pub struct BootstrapConfig {
    /// Create a cluster when this many nodes see each other.
    pub expect: Option<u32>,
    /// The addresses of the other nodes.
    pub join: Vec<String>,
}

/// What a node learns when it creates or joins a cluster.
pub struct JoinOutcome {
    /// The identity of this node.
    pub identity: Identity,
    /// The nodes of the cluster.
    pub nodes: Vec<NodeEntry>,
    /// The cluster version.
    pub version: Version,
}

/// This node as a founder: it creates a cluster with the other founders, or joins an existing one.
pub struct Bootstrap {
    number: u64,
    addr: String,
    /// The newest cluster version to which it agrees.
    version: Version,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    sees: Vec<u64>,
    promised: Option<(u64, Instant)>,
}

impl Bootstrap {
    /// A founder with this address for other nodes, which agrees to cluster versions up to this one. A `rank`
    /// becomes the highest bits of its number, and so decides its node id.
    pub fn new(env: &Env, addr: String, version: Version, rank: Option<u16>) -> Arc<Bootstrap> {
        let random = env.rng().next_u64();
        let number = rank.map_or(random, |rank| (u64::from(rank) << 48) | (random >> 16));
        let state = State { sees: vec![number], promised: None };
        Arc::new(Bootstrap { number, addr, version, state: Mutex::new(state) })
    }

    /// Answers another founder.
    pub fn answer(&self, question: Question) -> Answer {
        let mut state = self.state.lock();
        match question {
            Question::Meet => {
                let (number, addr) = (self.number, self.addr.clone());
                Answer::Founder(Founder { number, addr, sees: state.sees.clone() })
            }
            Question::Promise { leader, founders } => {
                let free = state.promised.is_none_or(|(to, at)| to == leader || at.elapsed() > PROMISE_KEPT);
                let promised = free && founders == state.sees && founders.first() == Some(&leader);
                if promised {
                    state.promised = Some((leader, Instant::now()));
                }
                Answer::Promised(promised)
            }
            Question::Versions => {
                let here = Versions { wanted: self.version, ..Versions::at(Version::OLDEST) };
                Answer::Versions(VersionReport { here, nodes: Vec::new() })
            }
            _ => Answer::Refused(NO_CLUSTER.to_owned()),
        }
    }

    /// Creates a cluster or joins one. The caller must store the result.
    pub async fn run(&self, env: &Env, wanted: &BootstrapConfig) -> JoinOutcome {
        let mut logged = Instant::now();
        let (mut refusals, mut failures) = (BTreeMap::new(), BTreeSet::new());
        loop {
            let asked = wanted.join.iter().map(|addr| async move {
                let answer = self.ask(env, addr, Question::Meet).await;
                (addr, answer)
            });
            let mut founders = vec![];
            for (addr, answer) in join_all(asked).await {
                match answer {
                    Ok(Answer::Member(_)) => match self.join(env, addr).await {
                        Ok(Answer::JoinedAt(identity, nodes, version)) => {
                            // Release 0.5.0 reads its version before it checks that it is high enough for this binary.
                            return JoinOutcome { identity, nodes, version: version.max(Version::OLDEST) };
                        }
                        Ok(Answer::Refused(why)) if refusals.get(addr) != Some(&why) => {
                            tracing::info!(%addr, %why, "cannot join the cluster yet");
                            refusals.insert(addr, why);
                        }
                        Err(error) if failures.insert(error.to_string()) => {
                            tracing::info!(%addr, why = %error, "cannot join the cluster yet");
                        }
                        _ => {}
                    },
                    Ok(Answer::Founder(founder)) if founder.number != self.number => founders.push(founder),
                    // A wrong certificate must not look like a node that has not started yet.
                    Err(error) if failures.insert(error.to_string()) => {
                        tracing::info!(%error, "cannot reach a node of --join yet");
                    }
                    _ => {}
                }
            }
            if let Some(cluster) = self.create_cluster(env, wanted, founders).await {
                return cluster;
            }
            if logged.elapsed() > LOG_EVERY {
                logged = Instant::now();
                let expected =
                    wanted.expect.map(|n| format!(", or for {n} new nodes that can reach each other"));
                tracing::warn!(
                    "waiting for a cluster to join at {}{}",
                    wanted.join.join(", "),
                    expected.unwrap_or_default()
                );
            }
            tokio::time::sleep(ROUND).await;
        }
    }

    async fn ask(&self, env: &Env, addr: &str, question: Question) -> Result<Answer, AdminError> {
        // A new id is a transaction, which may queue behind those of other new nodes.
        let round_trips = if matches!(question, Question::JoinWith { .. }) { 30 } else { 3 };
        admin::ask(env, addr, question, admin::within_round_trips(round_trips)).await
    }

    /// Asks a member of a cluster for a node id.
    async fn join(&self, env: &Env, addr: &str) -> Result<Answer, AdminError> {
        let (oldest, newest) = (Version::OLDEST, Version::NEWEST);
        self.ask(env, addr, Question::JoinWith { addr: self.addr.clone(), oldest, newest }).await
    }

    /// The newest cluster version to which all founders agree; `None` if one does not say, or holds a version at which
    /// this binary does not run.
    async fn common_version(&self, env: &Env, others: &[Founder]) -> Option<Version> {
        let asked = others.iter().map(|founder| self.ask(env, &founder.addr, Question::Versions));
        join_all(asked).await.into_iter().try_fold(self.version, |common, answer| match answer {
            Ok(Answer::Versions(VersionReport { here, .. })) if here.wanted >= Version::OLDEST => {
                Some(common.min(here.wanted))
            }
            _ => None,
        })
    }

    /// Creates a cluster, if all founders agree and this one has the smallest number.
    async fn create_cluster(
        &self,
        env: &Env,
        wanted: &BootstrapConfig,
        mut others: Vec<Founder>,
    ) -> Option<JoinOutcome> {
        others.sort_by_key(|founder| founder.number);
        others.dedup_by_key(|founder| founder.number);
        let all: BTreeSet<u64> = others.iter().map(|founder| founder.number).chain([self.number]).collect();
        let all: Vec<u64> = all.into_iter().collect();
        self.state.lock().sees.clone_from(&all);
        let agreed = others.iter().all(|founder| founder.sees == all);
        let founders = wanted.expect.filter(|expect| *expect as usize == all.len() && agreed)?;
        let begun = Instant::now();
        let promise = || Question::Promise { leader: self.number, founders: all.clone() };
        // Its own promise is needed too: another founder may have it.
        if !matches!(self.answer(promise()), Answer::Promised(true)) {
            return None;
        }
        let asked = others.iter().map(|founder| self.ask(env, &founder.addr, promise()));
        let (answers, version) = tokio::join!(join_all(asked), self.common_version(env, &others));
        let version = version?;
        let promised = answers.iter().all(|answer| matches!(answer, Ok(Answer::Promised(true))));
        if !promised || begun.elapsed() > PROMISE_USED {
            return None;
        }
        // Further nodes get their replicas like nodes that join later.
        let founders = founders.min(catalog::zone::Zone::default().num_replicas as u32);
        let identity = Identity { cluster: env.secret_rng().next_u128(), node: NodeId(1), founders };
        // Process 0 means that the node has not run yet.
        let entry = |(node, founder): (u64, Founder)| NodeEntry {
            node: NodeId(node),
            addr: founder.addr,
            process: ProcessId(0),
        };
        Some(JoinOutcome { identity, nodes: (2..).zip(others).map(entry).collect(), version })
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use base::env::{Listener, Net, Stream};
    use proto::BoxFuture;

    use super::*;

    /// A network in which each connection is refused after this time.
    struct Far(Duration);

    impl Net for Far {
        fn listen<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
            Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
        }

        fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
            Box::pin(async {
                tokio::time::sleep(self.0).await;
                Err(io::Error::other("the far node has answered"))
            })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_without_a_region_waits_for_the_answers_of_a_far_cluster() {
        let join =
            Question::JoinWith { addr: "new:1".into(), oldest: Version::OLDEST, newest: Version::NEWEST };
        // A connection with TLS, and then also a transaction, at 300 ms for each round trip.
        for (question, millis) in [(Question::Meet, 1200), (join, 5000)] {
            let env = base::env::os::env().with_net(Arc::new(Far(Duration::from_millis(millis))));
            let founder = Bootstrap::new(&env, "new:1".into(), Version::NEWEST, None);
            let Err(error) = founder.ask(&env, "far:1", question).await else { panic!("it has connected") };
            assert!(error.to_string().contains("the far node has answered"), "{error}");
        }
    }
}
