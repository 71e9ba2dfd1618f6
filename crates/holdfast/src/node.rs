//! `holdfast node …`: commands for running nodes.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use base::NodeId;
use base::version::Version;
use security::net::Mutual;
use server::cluster::admin::{self, AdminError};
use server::cluster::join_service::{Answer, NodeStatus, Question};
use server::placement::overview::Summary;

use crate::cluster_version;
use crate::options::{DepartureOptions, NodeCommand, NodeOptions};

const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// Interval between two looks at the progress of a removal.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Sends the command to a node and prints the answer.
pub fn run(command: NodeCommand) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        match command {
            NodeCommand::Ls(options) => match answer(&options, Question::Nodes).await? {
                Answer::Nodes(nodes) => {
                    println!("{:>4}  {:<6}  address", "node", "state");
                    for node in nodes {
                        println!("{:>4}  {:<6}  {}", node.entry.node.0, state(&node), node.entry.addr);
                    }
                    Ok(())
                }
                other => Err(unexpected(&other)),
            },
            NodeCommand::Status(options) => match answer(&options, Question::Nodes).await? {
                Answer::Nodes(nodes) => status(&options, &nodes).await,
                other => Err(unexpected(&other)),
            },
            NodeCommand::Drain(options) => match answer(&options, Question::Drain).await? {
                Answer::Draining => {
                    println!("{} is draining", options.rpc_addr);
                    Ok(())
                }
                other => Err(unexpected(&other)),
            },
            NodeCommand::LogLevel(options) => crate::logging::log_level(&options).await,
            NodeCommand::Decommission(options) => decommission(&options).await,
            NodeCommand::Recommission(options) => {
                match answer(&options.through, Question::SetLeaving(ids(&options), false)).await? {
                    Answer::Changed => {
                        println!("the nodes stay in the cluster");
                        Ok(())
                    }
                    other => Err(unexpected(&other)),
                }
            }
        }
    })
}

fn state(node: &NodeStatus) -> &'static str {
    match (node.live, node.entry.process.0) {
        (true, _) => "live",
        (false, 0) => "new",
        (false, _) => "silent",
    }
}

async fn status(options: &NodeOptions, nodes: &[NodeStatus]) -> Result<()> {
    let (placement, lines) = match answer(options, Question::Versions).await {
        Ok(Answer::Versions(report)) => (placement(options).await?, cluster_version::describe(&report)),
        Ok(other) => return Err(unexpected(&other)),
        Err(error) if matches!(error.downcast_ref(), Some(AdminError::TooOld { .. })) => {
            let line = format!(
                "{} has a binary of version {}, which reports no more",
                options.rpc_addr,
                Version::INITIAL
            );
            (Summary::default(), vec![line])
        }
        Err(error) => return Err(error),
    };
    show_placement(nodes, &placement);
    println!("\n{}", lines.join("\n"));
    Ok(())
}

fn show_placement(nodes: &[NodeStatus], placement: &Summary) {
    println!("node  state    replicas  leaders       size  locality");
    for node in nodes {
        let Some(known) = placement.node(node.entry.node) else {
            println!("{:>4}  {}", node.entry.node.0, state(node));
            continue;
        };
        let state = if known.leaving { "leaving" } else { state(node) };
        let (size, locality) = (known.bytes as f64 / 1e6, known.locality.to_string());
        let (id, replicas, leaders) = (known.node.0, known.replicas, known.leaders);
        let line = format!("{id:>4}  {state:<7}  {replicas:>8}  {leaders:>7}  {size:>6.0} MB  {locality}");
        println!("{}", line.trim_end());
    }
}

fn ids(options: &DepartureOptions) -> Vec<NodeId> {
    options.nodes.iter().copied().map(NodeId).collect()
}

/// Starts to remove nodes, and shows how many replicas they still have until they have left.
async fn decommission(options: &DepartureOptions) -> Result<()> {
    let Answer::Nodes(nodes) = answer(&options.through, Question::Nodes).await? else {
        bail!("{} does not belong to a cluster yet", options.through.rpc_addr);
    };
    match answer(&options.through, Question::SetLeaving(ids(options), true)).await? {
        Answer::Changed => {}
        other => return Err(unexpected(&other)),
    }
    let mut shown = None;
    loop {
        let mut asked = placement(&options.through).await;
        // That node may be one of those that leave, and have stopped.
        for node in nodes.iter().filter(|node| !ids(options).contains(&node.entry.node)) {
            if asked.is_err() {
                asked = placement(&options.through.at(&node.entry.addr)).await;
            }
        }
        let placement = asked?;
        let is_gone = |node: &NodeId| placement.left.contains(node) && placement.node(*node).is_none();
        let left: Vec<NodeId> = ids(options).into_iter().filter(|node| !is_gone(node)).collect();
        if left.is_empty() {
            println!("done: the nodes have left the cluster. Their data directories can be deleted");
            return Ok(());
        }
        let replicas = |node: &NodeId| {
            placement.node(*node).map_or_else(|| "?".to_owned(), |known| known.replicas.to_string())
        };
        let now: Vec<String> =
            left.iter().map(|node| format!("node {}: {} replicas left", node.0, replicas(node))).collect();
        if shown.as_ref() != Some(&now) {
            println!("{}", now.join(", "));
            shown = Some(now);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

async fn placement(options: &NodeOptions) -> Result<Summary> {
    match answer(options, Question::Placement).await? {
        Answer::Placement(summary) => Ok(summary),
        other => Err(unexpected(&other)),
    }
}

async fn answer(options: &NodeOptions, question: Question) -> Result<Answer> {
    options.ask(question, ANSWER_WITHIN).await
}

impl NodeOptions {
    /// The same options for another node.
    pub fn at(&self, addr: &str) -> NodeOptions {
        NodeOptions { rpc_addr: addr.to_owned(), certs_dir: self.certs_dir.clone() }
    }

    /// Sends an admin call to the node.
    pub async fn ask(&self, question: Question, within: Duration) -> Result<Answer> {
        let mut env = base::env::os::env();
        if let Some(dir) = &self.certs_dir {
            let net = Mutual::of_operator(env.net().clone(), &security::files::read_operator(dir)?)?;
            env = env.with_net(Arc::new(net));
        }
        match admin::ask(&env, &self.rpc_addr, question, within).await {
            Ok(Answer::Refused(why)) => bail!("{}: {why}", self.rpc_addr),
            Err(error @ AdminError::Silent(_)) if self.certs_dir.is_none() => {
                bail!("{error} (a secure cluster needs --certs-dir)")
            }
            answer => Ok(answer?),
        }
    }
}

fn unexpected(answer: &Answer) -> anyhow::Error {
    anyhow!("the node gave an unexpected answer: {answer:?}")
}
