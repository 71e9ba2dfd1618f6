//! Finds the other nodes again if all of their addresses have changed, for example after a restart of all pods. A node
//! that can reach no other node asks the addresses of `--join`.

use std::time::Duration;

use base::env::Env;
use futures::future::join_all;
use rpc::{Network, NodeEntry};
use tokio_util::sync::CancellationToken;

use super::admin;
use super::join_service::{Answer, Question};

/// Interval between two rounds. While another node can be reached, no questions are sent.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Timeout of a question.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

/// Runs until `stop`. `cluster` is the node's own cluster: at an old address there may be a node of another one.
pub async fn run(env: Env, cluster: u128, network: Network, join: Vec<String>, stop: CancellationToken) {
    let here = network.me().node;
    let looking = async {
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let others: Vec<_> = network.nodes().into_iter().filter(|entry| entry.node != here).collect();
            if others.is_empty() || others.iter().any(|entry| network.is_live(entry.node)) {
                continue;
            }
            for entries in join_all(join.iter().map(|addr| known_nodes(&env, cluster, addr))).await {
                // For each node the entry of its latest run counts, and each node knows its own latest run.
                network.learn(entries);
            }
        }
    };
    stop.run_until_cancelled(looking).await;
}

/// The nodes that the node at this address knows; none if it does not answer or belongs to another cluster.
async fn known_nodes(env: &Env, cluster: u128, addr: &str) -> Vec<NodeEntry> {
    let within = ANSWER_WITHIN + env.topology().unmeasured() * 3;
    let ask = async |question| admin::ask(env, addr, question, within).await.ok();
    match ask(Question::Meet).await {
        Some(Answer::Member(identity)) if identity.cluster == cluster => {}
        _ => return Vec::new(),
    }
    match ask(Question::Nodes).await {
        Some(Answer::Nodes(nodes)) => nodes.into_iter().map(|status| status.entry).collect(),
        _ => Vec::new(),
    }
}
