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

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use base::env::Env;
use base::{NodeId, ProcessId};
use futures::future::join_all;
use parking_lot::Mutex;
use rpc::NodeEntry;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::identity::Identity;
use super::join_service::{Answer, Question, decode_answer, encode_question};

/// Interval between two rounds of questions.
const ROUND: Duration = Duration::from_millis(100);
/// Timeout of a question.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);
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
pub struct Wanted {
    /// Create a cluster when this many nodes see each other.
    pub expect: Option<u32>,
    /// The addresses of the other nodes.
    pub join: Vec<String>,
}

/// This node as a founder. See the module.
pub struct Bootstrap {
    number: u64,
    addr: String,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    sees: Vec<u64>,
    promised: Option<(u64, Instant)>,
}

impl Bootstrap {
    /// A founder with this address for other nodes.
    pub fn new(env: &Env, addr: String) -> Arc<Bootstrap> {
        let number = env.rng().next_u64();
        let state = State { sees: vec![number], promised: None };
        Arc::new(Bootstrap { number, addr, state: Mutex::new(state) })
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
            _ => Answer::Refused("the node belongs to no cluster yet".to_owned()),
        }
    }

    /// Creates a cluster or joins one. Returns the identity of this node and the nodes of the cluster; the caller must
    /// store them.
    pub async fn run(&self, env: &Env, wanted: &Wanted) -> (Identity, Vec<NodeEntry>) {
        let mut logged = Instant::now();
        loop {
            let asked = wanted.join.iter().map(|addr| async move {
                let answer = self.ask(env, addr, Question::Meet).await;
                (addr, answer)
            });
            let mut founders = vec![];
            for (addr, answer) in join_all(asked).await {
                match answer {
                    Ok(Answer::Member(_)) => {
                        let join = Question::Join { addr: self.addr.clone() };
                        match self.ask(env, addr, join).await {
                            Ok(Answer::Joined(identity, nodes)) => return (identity, nodes),
                            Ok(Answer::Refused(why)) => {
                                tracing::info!(%addr, %why, "cannot join the cluster yet")
                            }
                            _ => {}
                        }
                    }
                    Ok(Answer::Founder(founder)) if founder.number != self.number => founders.push(founder),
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

    async fn ask(&self, env: &Env, addr: &str, question: Question) -> Result<Answer, String> {
        let question = encode_question(question);
        let answer = rpc::ask(env, addr, question, ANSWER_WITHIN).await.map_err(|e| e.to_string())?;
        decode_answer(&answer)
    }

    /// Creates a cluster, if all founders agree and this one has the smallest number.
    async fn create_cluster(
        &self,
        env: &Env,
        wanted: &Wanted,
        mut others: Vec<Founder>,
    ) -> Option<(Identity, Vec<NodeEntry>)> {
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
        let promised =
            join_all(asked).await.iter().all(|answer| matches!(answer, Ok(Answer::Promised(true))));
        if !promised || begun.elapsed() > PROMISE_USED {
            return None;
        }
        // Further nodes get their replicas like nodes that join later.
        let founders = founders.min(catalog::zone::Zone::default().num_replicas as u32);
        let identity = Identity { cluster: env.rng().next_u128(), node: NodeId(1), founders };
        // Process 0 means that the node has not run yet.
        let entry = |(node, founder): (u64, Founder)| NodeEntry {
            node: NodeId(node),
            addr: founder.addr,
            process: ProcessId(0),
        };
        Some((identity, (2..).zip(others).map(entry).collect()))
    }
}
