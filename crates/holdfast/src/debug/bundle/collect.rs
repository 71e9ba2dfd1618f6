//! Asks all nodes for their files at the same time. What a node does not deliver in time becomes a [`Gap`].

use std::time::Duration;

use anyhow::{Context as _, Result};
use base::NodeId;
use base::env::Env;
use futures::future::{join, join_all, join3};
use serde_json::{Value, json};
use server::debug_bundle::{BundleFile, json_text};
use server::membership::admin::{self, AdminError};
use server::membership::join_service::{Answer, NodeStatus, Question};
use tokio::time::Instant;

use crate::options::NodeOptions;

/// What one node has contributed.
pub struct NodeFiles {
    /// `None` for a node that has not joined its cluster yet.
    pub id: Option<NodeId>,
    /// Where it was asked.
    pub addr: String,
    /// Names and contents.
    pub files: Vec<(&'static str, String)>,
    /// The names of the other files.
    pub gaps: Vec<(&'static str, Gap)>,
}

/// Why a file is missing.
pub struct Gap {
    /// A fixed text, for the bundle.
    pub reason: String,
    /// The error, only for the operator. It can quote a key.
    pub detail: String,
}

/// A node, and the time that it has for all its answers.
struct Source<'a> {
    env: &'a Env,
    addr: &'a str,
    begun: Instant,
    timeout: Duration,
}

/// Collects the files of the given node, and of all nodes that it lists. It takes at most twice the timeout.
///
/// # Errors
/// If the given node does not answer.
pub async fn cluster(first: &NodeOptions, timeout: Duration) -> Result<Vec<NodeFiles>> {
    let env = &first.env()?;
    let source = Source { env, addr: &first.rpc_addr, begun: Instant::now(), timeout };
    let (met, listed) = join(source.ask(Question::Meet), source.ask(Question::Nodes)).await;
    let answers = match (met, listed) {
        (Ok(met), Ok(listed)) => Ok((met, listed)),
        (Err(error), _) | (_, Err(error)) => Err(first.explain(error.into()).await),
    };
    let begun = Instant::now();
    let (Answer::Member(identity), Answer::Nodes(nodes)) = answers.context("cannot list the nodes")? else {
        return Ok(vec![Source { begun, ..source }.files(None).await]);
    };
    let collecting = nodes.iter().map(|NodeStatus { entry, .. }| {
        // The given address may be the only one that works from here, as with a forwarded port.
        let addr = if entry.node == identity.node { &first.rpc_addr } else { &entry.addr };
        Source { env, addr, begun, timeout }.files_of_member(identity.cluster, entry.node)
    });
    Ok(join_all(collecting).await)
}

impl NodeFiles {
    /// The name of its folder.
    pub fn name(&self) -> String {
        self.id.map_or_else(|| "unknown".to_owned(), |id| id.0.to_string())
    }
}

impl Source<'_> {
    async fn files_of_member(self, cluster: u128, id: NodeId) -> NodeFiles {
        let gap = match self.ask(Question::Meet).await {
            Ok(Answer::Member(found)) if (found.cluster, found.node) == (cluster, id) => None,
            // The node is starting, and its status says what it waits for.
            Ok(Answer::Refused(_)) => None,
            Ok(_) => Some(Gap::fixed("another node has its address now".to_owned())),
            failed => Some(Gap::of(failed)),
        };
        let Some(gap) = gap else { return self.files(Some(id)).await };
        NodeFiles {
            id: Some(id),
            addr: self.addr.to_owned(),
            files: Vec::new(),
            gaps: vec![("all files", gap)],
        }
    }

    async fn files(&self, id: Option<NodeId>) -> NodeFiles {
        let asking = BundleFile::ALL.map(|(file, name)| async move { (name, self.file(file).await) });
        let (mut results, peers) = join(join_all(asking), self.peers()).await;
        results.push(("peers.json", peers));
        let mut node = NodeFiles { id, addr: self.addr.to_owned(), files: Vec::new(), gaps: Vec::new() };
        for (name, result) in results {
            match result {
                Ok(text) => node.files.push((name, text)),
                Err(gap) => node.gaps.push((name, gap)),
            }
        }
        node
    }

    async fn file(&self, file: BundleFile) -> Result<String, Gap> {
        match self.ask(Question::BundleFile(file)).await {
            Ok(Answer::BundleFile(content)) => content.map_err(Gap::fixed),
            other => Err(Gap::of(other)),
        }
    }

    /// All nodes as this one sees them.
    async fn peers(&self) -> Result<String, Gap> {
        let (nodes, versions, placement) =
            join3(self.ask(Question::Nodes), self.ask(Question::Versions), self.ask(Question::Placement))
                .await;
        let nodes = match nodes {
            Ok(Answer::Nodes(nodes)) => nodes,
            other => return Err(Gap::of(other)),
        };
        let row = |NodeStatus { entry, live }: &NodeStatus| {
            let mut row = json!({ "node": entry.node.0, "address": entry.addr, "live": live });
            if let Ok(Answer::Versions(report)) = &versions
                && let Some((_, Some(known))) = report.nodes.iter().find(|(node, _)| *node == entry.node)
            {
                row["cluster_version"] = known.active.0.into();
                row["wanted_version"] = known.wanted.0.into();
                row["binary_version"] = known.newest.0.into();
            }
            if let Ok(Answer::Placement(summary)) = &placement
                && let Some(known) = summary.node(entry.node)
            {
                row["locality"] = known.locality.to_string().into();
                row["replicas"] = known.replicas.into();
                row["leaders"] = known.leaders.into();
                row["bytes"] = known.bytes.into();
                row["leaving"] = known.leaving.into();
            }
            row
        };
        Ok(json_text(&nodes.iter().map(row).collect::<Value>()))
    }

    async fn ask(&self, question: Question) -> Result<Answer, AdminError> {
        let asking = Box::pin(admin::ask(self.env, self.addr, question, self.timeout));
        tokio::time::timeout_at(self.begun + self.timeout, asking).await.unwrap_or_else(|_| {
            let why = format!("no answer within {:?}", self.timeout);
            Err(AdminError::Silent(rpc::AskError { addr: self.addr.to_owned(), why }))
        })
    }
}

impl Gap {
    fn fixed(reason: String) -> Gap {
        Gap { detail: reason.clone(), reason }
    }

    fn of(answer: Result<Answer, AdminError>) -> Gap {
        match answer {
            Ok(Answer::Refused(detail)) => Gap { reason: "the node cannot tell it now".to_owned(), detail },
            Err(AdminError::Silent(error)) => {
                Gap { reason: "the node does not answer".to_owned(), detail: error.to_string() }
            }
            Err(AdminError::TooOld { .. }) => Gap::fixed("the node runs an older release".to_owned()),
            Ok(_) | Err(AdminError::Malformed { .. }) => {
                Gap::fixed("the node gave an unexpected answer".to_owned())
            }
        }
    }
}
