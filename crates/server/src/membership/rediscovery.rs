//! What a member of a cluster does with the addresses of `--join`.
//!
//! It warns of those that belong to another cluster. And it asks them while it can reach no other node, because all
//! addresses may have changed, for example after a restart of all pods.

use std::time::Duration;

use base::backoff::Backoff;
use base::env::Env;
use futures::future::join_all;
use rpc::{Network, NodeEntry};
use tokio_util::sync::CancellationToken;

use super::admin;
use super::join_service::{Answer, Question};

/// Interval between two rounds. While another node can be reached, no questions are sent.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The pauses between the questions to an address at which no member of a cluster has answered yet.
const ASK_AGAIN: Backoff = Backoff { first: LOOK_EVERY, max: Duration::from_secs(30) };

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
    let checking = join_all(join.iter().map(|addr| warn_of_other_cluster(&env, cluster, addr)));
    stop.run_until_cancelled(futures::future::join(looking, checking)).await;
}

/// Ends when a member of any cluster has answered. The node goes on serving: an address may have got a new owner, and
/// that must not stop a cluster that is intact.
async fn warn_of_other_cluster(env: &Env, cluster: u128, addr: &str) {
    let mut pause = ASK_AGAIN.first;
    let other = loop {
        tokio::time::sleep(pause).await;
        match ask(env, addr, Question::Meet).await {
            Some(Answer::Member(identity)) => break identity.cluster,
            _ => pause = ASK_AGAIN.after(pause),
        }
    };
    if other != cluster {
        tracing::warn!(
            "{addr} in --join belongs to cluster {other:032x}, but the data directory of this node belongs to cluster \
             {cluster:032x}. These are two databases: do not send clients to both. Correct --join, or start the node \
             that is in the wrong cluster with an empty data directory"
        );
    }
}

async fn ask(env: &Env, addr: &str, question: Question) -> Option<Answer> {
    admin::ask(env, addr, question, admin::within_round_trips(3)).await.ok()
}

/// The nodes that the node at this address knows; none if it does not answer or belongs to another cluster.
async fn known_nodes(env: &Env, cluster: u128, addr: &str) -> Vec<NodeEntry> {
    match ask(env, addr, Question::Meet).await {
        Some(Answer::Member(identity)) if identity.cluster == cluster => {}
        _ => return Vec::new(),
    }
    match ask(env, addr, Question::Nodes).await {
        Some(Answer::Nodes(nodes)) => nodes.into_iter().map(|status| status.entry).collect(),
        _ => Vec::new(),
    }
}
