//! `holdfast node …`: commands for running nodes.

use std::sync::Arc;
use std::time::Duration;

use admin_api::pb::{GetStatusResponse, Node, NodeState};
use admin_api::{Client, Error};
use anyhow::{Result, anyhow};
use base::env::Env;
use security::net::Mutual;
use server::membership::admin;
use server::membership::join_service::{Answer, Question};

use crate::cluster_version;
use crate::diagnosis::{Flag, diagnose};
use crate::options::{DepartureOptions, NodeCommand, NodeOptions};

/// Interval between two looks at the progress of a removal.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Sends the command to a node and prints the answer.
pub fn run(command: NodeCommand) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        match command {
            NodeCommand::Ls(options) => {
                let nodes = options.nodes().await?;
                base::outln!("{:>4}  {:<6}  address", "node", "state");
                for node in nodes {
                    base::outln!("{:>4}  {:<6}  {}", node.node_id, state(&node), node.address);
                }
                Ok(())
            }
            NodeCommand::Status(options) => status(&options).await,
            NodeCommand::Drain(options) => {
                options.call(async |node| node.drain().await).await?;
                base::outln!("{} is draining", options.rpc_addr);
                Ok(())
            }
            NodeCommand::LogLevel(options) => crate::logging::log_level(&options).await,
            NodeCommand::Decommission(options) => decommission(&options).await,
            NodeCommand::Recommission(options) => {
                options.through.call(async |node| node.recommission(&options.nodes).await).await?;
                base::outln!("the nodes stay in the cluster");
                Ok(())
            }
        }
    })
}

fn state(node: &Node) -> &'static str {
    match node.state() {
        NodeState::Live => "live",
        NodeState::New => "new",
        NodeState::Silent if !node.sickness.is_empty() => "sick",
        NodeState::Silent => "silent",
        NodeState::Unspecified => "?",
    }
}

async fn status(options: &NodeOptions) -> Result<()> {
    let status = options.status().await?;
    show_placement(&status);
    base::outln!("\n{}", cluster_version::describe(&status.version_report()).join("\n"));
    Ok(())
}

fn show_placement(status: &GetStatusResponse) {
    base::outln!("node  state    replicas  leaders       size  locality");
    for node in &status.nodes {
        let id = node.node_id;
        let Some(known) = status.placements.get(&id) else {
            base::outln!("{id:>4}  {}", state(node));
            continue;
        };
        let state = if known.leaving { "leaving" } else { state(node) };
        let size = known.size_bytes as f64 / 1e6;
        let line = format!(
            "{id:>4}  {state:<7}  {:>8}  {:>7}  {size:>6.0} MB  {}",
            known.replica_count, known.leader_count, known.locality
        );
        base::outln!("{}", line.trim_end());
    }
    for node in status.nodes.iter().filter(|node| !node.sickness.is_empty()) {
        base::outln!("\nnode {} is sick: {}", node.node_id, node.sickness);
    }
}

/// Starts to remove nodes, and shows how many replicas they still have until they have left.
async fn decommission(options: &DepartureOptions) -> Result<()> {
    let nodes = options.through.nodes().await?;
    options.through.call(async |node| node.decommission(&options.nodes).await).await?;
    let mut shown = None;
    loop {
        let mut asked = options.through.status().await;
        // That node may be one of those that leave, and have stopped.
        for node in nodes.iter().filter(|node| !options.nodes.contains(&node.node_id)) {
            if asked.is_err() {
                asked = options.through.at(&node.address).status().await;
            }
        }
        let status = asked?;
        let replicas = |id: &u64| {
            status.placements.get(id).map_or_else(|| "?".to_owned(), |known| known.replica_count.to_string())
        };
        let remaining = options.nodes.iter().filter(|id| !status.decommissioned_node_ids.contains(id));
        let now: Vec<String> =
            remaining.map(|id| format!("node {id}: {} replicas left", replicas(id))).collect();
        if now.is_empty() {
            base::outln!("done: the nodes have left the cluster. Their data directories can be deleted");
            return Ok(());
        }
        if shown.as_ref() != Some(&now) {
            base::outln!("{}", now.join(", "));
            shown = Some(now);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

impl NodeOptions {
    /// The same options for another node.
    pub fn at(&self, addr: &str) -> NodeOptions {
        NodeOptions { rpc_addr: addr.to_owned(), certs_dir: self.certs_dir.clone(), is_listed: true }
    }

    /// Calls the API of the node.
    pub async fn call<T>(&self, call: impl AsyncFnOnce(Client) -> Result<T, Error>) -> Result<T> {
        let client = Client::new(self.env()?, self.rpc_addr.clone());
        match call(client).await {
            Ok(answer) => Ok(answer),
            Err(error) => Err(self.explain(error).await),
        }
    }

    /// The nodes of the cluster.
    pub async fn nodes(&self) -> Result<Vec<Node>> {
        self.call(async |node| node.nodes().await).await
    }

    /// Sends a question for which the API has no call.
    pub async fn ask(&self, question: Question, within: Duration) -> Result<Answer> {
        match admin::ask(&self.env()?, &self.rpc_addr, question, within).await {
            Ok(Answer::Refused(why)) => Err(self.explain(Error::Refused(why)).await),
            Ok(answer) => Ok(answer),
            Err(error) => Err(self.explain(error.into()).await),
        }
    }

    async fn status(&self) -> Result<GetStatusResponse> {
        self.call(async |node| node.status().await).await
    }

    /// An environment whose connections present the operator's certificate, if there is one.
    pub fn env(&self) -> Result<Env> {
        let env = base::env::os::env();
        let Some(dir) = &self.certs_dir else { return Ok(env) };
        let net = Mutual::of_operator(env.net().clone(), &security::files::read_operator(dir)?)?;
        Ok(env.with_net(Arc::new(net)))
    }

    /// The error of a call, for the operator. If the address that the user gave has failed, it names the cause.
    pub async fn explain(&self, error: Error) -> anyhow::Error {
        let Error::Unanswered(error) = error else { return anyhow!("{}: {error}", self.rpc_addr) };
        if !self.is_listed
            && let Ok(own) = self.env()
        {
            let (plain, secure) = (base::env::os::env(), self.certs_dir.as_ref().map(|_| &**own.net()));
            if let Some(cause) = diagnose(&error, &**plain.net(), secure).await {
                return anyhow!(cause.message(&self.rpc_addr, Flag::RpcAddr));
            }
        }
        error.into()
    }
}
