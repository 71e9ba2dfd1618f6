//! This node as a member of its cluster.
//!
//! - Its identity, from its disk or by bootstrapping or joining a cluster: [`identity`], [`bootstrap`], [`first_use`].
//! - Calls of operators, and of nodes that are not members yet: [`join_service`], [`admin`], [`admin_calls`].
//! - The cluster version: [`upgrade`], and `full_stop` for one at which this binary does not run.
//! - A data directory that is an older copy: [`old_copy`], [`disk_history`].
//! - The addresses of the other nodes after a restart: [`rediscovery`].

pub mod admin;
pub mod admin_calls;
pub mod bootstrap;
pub mod disk_history;
pub mod first_use;
pub(crate) mod full_stop;
pub mod identity;
pub mod join_service;
pub mod old_copy;
pub mod rediscovery;
pub mod upgrade;

use base::env::Env;
use base::{NodeId, Span};
use proto::{RangeDescriptor, ReplicaDescriptor};
use rpc::{NodeEntry, Versions};
use storage::{Engines, WriteBatch};

use self::bootstrap::{Bootstrap, BootstrapConfig, JoinOutcome};
pub use self::identity::Identity;
use self::join_service::JoinService;
use crate::config::Config;
use crate::ranges::FIRST_RANGE;
use crate::start_error::StartError;

/// Stores the identity of a new node outside of its engines. Called before the node tells it to any other node, so that
/// an identity that others know is never lost.
pub type Identify = Box<dyn FnOnce(Identity) -> Result<(), String> + Send>;

/// The identity of this node and the other nodes that it knows: from its disk, or by creating or joining a cluster. A
/// new identity is stored before any other node learns it.
pub(crate) async fn load_or_join(
    env: &Env,
    config: &Config,
    engines: &Engines,
    join_service: &JoinService,
    advertised: String,
    identify: Identify,
) -> Result<(Identity, Vec<NodeEntry>), StartError> {
    if let Some(found) = identity::load(&*engines.log)? {
        return Ok((found, identity::load_nodes(&*engines.log)?));
    }
    if let Some(found) = config.identity {
        // Older versions stored the identity outside of the engines only, but counted the starts in the log engine.
        if !first_use::has_started(&*engines.log)? {
            let why = "a node has used this data directory, but its engine/log is empty: restore engine/log from a backup";
            return Err(StartError::Identity(why.to_owned()));
        }
        return Ok((found, identity::load_nodes(&*engines.log)?));
    }
    first_use::begin(env, engines).await?;
    let bootstrap =
        Bootstrap::new(env, advertised, upgrade::wanted(config.hold_version), config.founder_rank);
    join_service.set_bootstrap(bootstrap.clone());
    let wanted = BootstrapConfig { expect: config.bootstrap_expect, join: config.join.clone() };
    let JoinOutcome { identity: found, nodes, version } = bootstrap.run(env, &wanted).await;
    let founders = 1..=u64::from(found.founders);
    if founders.contains(&found.node.0) {
        let voter = |node| ReplicaDescriptor { node: NodeId(node), voter: true };
        let replicas = founders.map(voter).collect();
        let first =
            RangeDescriptor { id: FIRST_RANGE, span: Span::all(), replicas, generation: 1, raft_group: None };
        replica::bootstrap(env, engines, vec![first], WriteBatch::new()).await?;
    } else {
        replica::join(env, engines).await?;
    }
    identity::store_nodes(env, &engines.log, &nodes, &rpc::EarlierRuns::new()).await?;
    identity::store(env, &engines.log, &found, Versions::at(version)).await?;
    env.run_blocking(move || identify(found)).await.map_err(StartError::Identity)?;
    tracing::info!(cluster = format!("{:032x}", found.cluster), node = %found.node, "joined a cluster");
    Ok((found, nodes))
}
