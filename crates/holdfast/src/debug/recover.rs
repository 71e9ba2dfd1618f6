//! `holdfast debug recover`: asks all survivors for their replicas, shows the plan, and has it carried out
//! ([`server::repair::lost_quorum`]).

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use base::NodeId;
use base::outln;
use clap::Args;
use replica::lost_quorum::Survivor;
use rpc::NodeEntry;
use server::membership::join_service::{Answer, Question};
use server::repair::lost_quorum::{KeptRange, Plan, Survey, plan};
use server::repair::{RepairAnswer, RepairQuestion};
use tokio::time::Instant;

use super::{ask_repair, unexpected};
use crate::options::NodeOptions;

const MEET_WITHIN: Duration = Duration::from_secs(5);
/// A node reads the logs of all its replicas, or flushes its data.
const ANSWER_WITHIN: Duration = Duration::from_secs(120);
/// How long the survivors may take to serve again.
const BACK_WITHIN: Duration = Duration::from_secs(600);
/// The least time between the two surveys. A range that is being split or moved looks different in them.
const SURVEY_PAUSE: Duration = Duration::from_secs(1);

/// Options of `holdfast debug recover`.
#[derive(Args, Debug)]
pub struct Options {
    /// The ids of all nodes that are lost for good, as `holdfast node ls` shows them. All other nodes must run.
    #[arg(value_name = "ID")]
    lost: Vec<u64>,
    /// Only show the plan.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    /// Any surviving node.
    #[command(flatten)]
    through: NodeOptions,
}

/// Runs the command.
pub async fn run(options: &Options) -> Result<()> {
    let lost: Vec<NodeId> = options.lost.iter().copied().map(NodeId).collect();
    let through = &options.through;
    let survivors = survivors(through, &lost).await?;
    let surveys = survey(through, &survivors).await?;
    if let Some(cluster) = interrupted(&surveys)? {
        if options.dry_run {
            bail!("an earlier recovery was interrupted: run this command without --dry-run to finish it");
        }
        outln!("finishing an earlier recovery that was interrupted");
        let rest = survivors.iter().zip(&surveys).filter(|(_, survey)| survey.cluster != cluster);
        commit(through, rest.map(|(entry, _)| entry), cluster).await?;
        return wait_until_back(through, &survivors, cluster).await;
    }
    let shown = make_plan(surveys)?;
    if shown.is_empty() {
        outln!(
            "all ranges have a quorum, so there is nothing to recover. `holdfast node decommission` removes lost nodes"
        );
        return Ok(());
    }
    show(&shown, &lost);
    if options.dry_run {
        return Ok(());
    }
    if !options.yes {
        confirm()?;
    }
    tokio::time::sleep(SURVEY_PAUSE).await;
    let plan = make_plan(survey(through, &survivors).await?)?;
    if !plan.is_like(&shown) {
        bail!("the ranges have changed since the plan was made, and nothing was done: run the command again");
    }
    let cluster = base::env::os::env().secret_rng().next_u128();
    let last_node =
        survivors.iter().map(|entry| entry.node).chain(lost.iter().copied()).max().unwrap_or(NodeId(0));
    for entry in &survivors {
        let stage = RepairQuestion::Stage(plan.assignment(entry.node, cluster, &lost, last_node));
        ask_repair(&through.at(&entry.addr), stage, ANSWER_WITHIN).await.context("nothing was done")?;
    }
    commit(through, survivors.iter(), cluster).await?;
    wait_until_back(through, &survivors, cluster).await
}

/// All nodes that are not lost.
async fn survivors(through: &NodeOptions, lost: &[NodeId]) -> Result<Vec<NodeEntry>> {
    let Answer::Nodes(nodes) = through.ask(Question::Nodes, MEET_WITHIN).await? else {
        return Err(unexpected(&through.rpc_addr));
    };
    for id in lost {
        match nodes.iter().find(|node| node.entry.node == *id) {
            None => bail!("the cluster has no node {}", id.0),
            Some(node) if node.live => bail!("node {} is not lost: it answers", id.0),
            Some(_) => {}
        }
    }
    Ok(nodes.into_iter().map(|node| node.entry).filter(|entry| !lost.contains(&entry.node)).collect())
}

async fn survey(through: &NodeOptions, survivors: &[NodeEntry]) -> Result<Vec<Survey>> {
    let mut all = Vec::new();
    for NodeEntry { node, addr, .. } in survivors {
        let advice = || format!("node {} must run, or be named as lost", node.0);
        through.at(addr).ask(Question::Meet, MEET_WITHIN).await.with_context(advice)?;
        match ask_repair(&through.at(addr), RepairQuestion::Survey, ANSWER_WITHIN)
            .await
            .with_context(advice)?
        {
            RepairAnswer::Survey(survey) if survey.node == *node => all.push(survey),
            _ => return Err(anyhow!("another node answers at {addr}").context(advice())),
        }
    }
    Ok(all)
}

/// The new cluster id of a plan that only some survivors have carried out.
fn interrupted(surveys: &[Survey]) -> Result<Option<u128>> {
    if surveys.windows(2).all(|pair| pair[0].cluster == pair[1].cluster) {
        return Ok(None);
    }
    let all_follow =
        |new: &u128| surveys.iter().all(|other| other.cluster == *new || other.staged == Some(*new));
    let new = surveys.iter().map(|survey| survey.cluster).find(all_follow);
    new.map(Some).context("the nodes belong to different clusters")
}

fn make_plan(surveys: Vec<Survey>) -> Result<Plan> {
    let replicas: BTreeMap<_, _> = surveys.into_iter().map(|survey| (survey.node, survey.replicas)).collect();
    plan(&replicas).map_err(|why| anyhow!(why))
}

fn show(plan: &Plan, lost: &[NodeId]) {
    let (kept, empty) = (plan.kept.len(), plan.empty.len());
    outln!(
        "ranges with a quorum: {}; without: {kept}; key spans without a survivor: {empty}",
        plan.untouched
    );
    plan.kept.iter().for_each(show_kept);
    for empty in &plan.empty {
        outln!("keys from {} to {} have no surviving replica", empty.span.start, empty.span.end);
        outln!(
            "  ALL THEIR DATA ARE LOST. They become the empty range {} on node {}",
            empty.range.0,
            empty.node.0
        );
    }
    outln!(
        "\nThe last committed writes of these ranges may be lost. A transaction over several ranges may survive in part,"
    );
    outln!("so indexes and constraints may be broken, and sequences may repeat values.");
    if !lost.is_empty() {
        let ids: Vec<String> = lost.iter().map(|node| node.0.to_string()).collect();
        outln!("These nodes can never return with their data: {}.", ids.join(", "));
    }
    outln!("All surviving nodes restart, and their sessions end.");
}

fn show_kept(KeptRange { node, replica, range, others }: &KeptRange) {
    let log = |replica: &Survivor| {
        let state = if replica.quarantined { ", in quarantine: it may be damaged" } else { "" };
        format!("log up to entry {} of term {}{state}", replica.last.index, replica.last.term)
    };
    for range in range.each_range() {
        outln!("range {} from {} to {}", range.range_id().0, range.span.start, range.span.end);
    }
    let why = match others.iter().any(|(_, other)| other.last > replica.last) {
        _ if others.is_empty() => "the only survivor",
        true => "the newest survivor that is not in quarantine",
        false => "the newest survivor",
    };
    outln!("  continues on node {}, {why} ({})", node.0, log(replica));
    for (other, replica) in others {
        outln!("  the replica on node {} is discarded ({})", other.0, log(replica));
    }
    match replica.lag_max {
        Some(lag) => outln!("  writes of the last {} s may be lost, older ones are there", lag.as_secs() + 1),
        None => outln!("  writes after that entry are lost, if there were any"),
    }
}

fn confirm() -> Result<()> {
    outln!("Type `yes` to continue:");
    let mut line = String::new();
    std::io::stdin().read_line(&mut line).context("cannot read the confirmation")?;
    if line.trim() != "yes" {
        bail!("not confirmed, and nothing was done. Scripts confirm with --yes");
    }
    Ok(())
}

async fn commit(through: &NodeOptions, nodes: impl Iterator<Item = &NodeEntry>, cluster: u128) -> Result<()> {
    for entry in nodes {
        let committed =
            ask_repair(&through.at(&entry.addr), RepairQuestion::Commit(cluster), ANSWER_WITHIN).await;
        committed.context("the recovery is incomplete: run the command again when all survivors answer")?;
    }
    Ok(())
}

/// Waits until all survivors serve with the new cluster id.
async fn wait_until_back(through: &NodeOptions, survivors: &[NodeEntry], cluster: u128) -> Result<()> {
    outln!("waiting for the survivors to restart");
    let begun = Instant::now();
    for NodeEntry { node, addr, .. } in survivors {
        let is_back = async || {
            let identity = through.at(addr).ask(Question::Meet, MEET_WITHIN).await;
            matches!(identity, Ok(Answer::Member(identity)) if identity.cluster == cluster)
                && through.at(addr).ask(Question::Placement, MEET_WITHIN).await.is_ok()
        };
        while !is_back().await {
            if begun.elapsed() > BACK_WITHIN {
                bail!("node {} does not serve at {addr} yet: look at its log", node.0);
            }
            tokio::time::sleep(SURVEY_PAUSE / 4).await;
        }
    }
    outln!(
        "done: the ranges are served again. Add nodes with empty data directories, and run `holdfast debug check`"
    );
    Ok(())
}
