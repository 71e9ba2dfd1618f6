//! Compares what the clients of a run were told with the database.

use std::sync::Arc;
use std::time::Duration;

use base::Span;
use catalog::{TableDescriptor, keys};
use exec::index_check::check_indexes;
use exec::{Node, testing};
use txn::{ScanOptions, TxnOptions};

use super::cluster::Cluster;
use super::{Fault, SUCCESS, Scenario};

/// The rows of `t`, and the number of its parents.
const ROWS: &str =
    "SELECT string_agg(k || ':' || u, ' ' ORDER BY k) || ' / ' || (SELECT count(*) FROM p) FROM t";
const FIRST_ROWS: &str = "1:1 2:2 / 2";

/// What the clients know.
#[derive(Debug)]
pub(super) struct Observation {
    /// The version of the table before the change.
    pub version: u64,
    pub fault: Option<Fault>,
    /// CANCEL JOB was acknowledged.
    pub is_canceled: bool,
    /// The SQLSTATE of the write.
    pub write: &'static str,
    /// That of the change. `None` while its node is cut off.
    pub change: Option<&'static str>,
}

/// The table `t`, as a node has last seen it.
pub(super) fn table(node: &Node) -> Arc<TableDescriptor> {
    let snapshot = testing::catalog(node, "root").snapshot.clone();
    snapshot
        .tables(catalog::system::HOLDFAST)
        .find(|table| table.name == "t")
        .expect("it was created")
        .clone()
}

/// Whether a client may rely on it that nothing has changed.
fn is_refusal(code: &str) -> bool {
    !matches!(code, SUCCESS | "40003" | "57P01")
}

/// Checks the state in which no job runs.
pub(super) async fn judge(cluster: &Cluster, scenario: &Scenario, seen: &Observation) -> Result<(), String> {
    let mut client = cluster.world.client_of(&cluster.second).await;
    let migrations = client.one("SELECT count(*) FROM migrations").await;
    let table = table(&cluster.second);
    let indexes = check_indexes(&cluster.second, table.id.0, 0).await.map_err(|error| error.to_string())?;
    if let Some(problem) = indexes.problems.first() {
        return Err(format!("an index differs from its table: {} {}", problem.kind.name(), problem.values));
    }
    let rows = client.one(ROWS).await;
    let (is_published, is_written) = (table.version != seen.version, rows == scenario.rows);
    let (is_alone, is_violated) = (!scenario.change.starts_with("BEGIN"), scenario.violates && is_written);
    let is_write_explained = match seen.write {
        SUCCESS => true,
        "40001" | "40003" if seen.fault.is_some() => true,
        // A block whose write fails in its replay gets 40001.
        code => scenario.violates && is_published && (code.starts_with("23") || code == "40001"),
    };
    let is_change_explained = match seen.change {
        None | Some(SUCCESS) => true,
        Some(code) if code.starts_with("23") => is_violated,
        Some(code) => seen.fault.is_some() && !code.starts_with("XX"),
    };
    let is_inherited = is_alone && matches!(seen.fault, Some(Fault::LostNode | Fault::LostClient));
    let findings = [
        (!is_written && rows != FIRST_ROWS, "a part of the write is lost"),
        (!is_written && seen.write == SUCCESS, "an acknowledged write is lost"),
        (is_written && is_refusal(seen.write), "a refused write has taken effect"),
        (is_published && is_violated, "a constraint does not hold"),
        ((migrations == "1") != (is_published && !is_alone), "a part of the migration has taken effect"),
        (!is_published && seen.change == Some(SUCCESS), "an acknowledged change is lost"),
        (is_published && seen.change.is_some_and(is_refusal), "a refused change has taken effect"),
        (is_published && seen.is_canceled, "a job was published after CANCEL JOB"),
        (is_inherited && !is_published && !is_violated, "the job has not finished the statement"),
        (!is_write_explained, "nothing explains the error of the write"),
        (!is_change_explained, "nothing explains the error of the change"),
    ];
    match findings.iter().find(|(is_found, _)| *is_found) {
        Some((_, what)) => Err(format!("{what}: {seen:?}; rows {rows}, published: {is_published}")),
        None => Ok(()),
    }
}

/// The same when all sessions have ended, and dropped data are cleared. Nothing else may be left then.
pub(super) async fn judge_end(
    cluster: &Cluster,
    scenario: &Scenario,
    seen: &Observation,
) -> Result<(), String> {
    let node = &cluster.second;
    if seen.fault.is_some() {
        // After a fault, the first writer lifts a barrier.
        let mut client = cluster.world.client_of(node).await;
        client.rows("DELETE FROM t WHERE k < 0; DELETE FROM p WHERE k < 0").await;
    }
    cluster.world.advance(node.config.garbage_ttl + Duration::from_secs(1));
    testing::collect_garbage(node).await.map_err(|error| error.to_string())?;
    judge(cluster, scenario, seen).await?;
    let mut left = testing::leftovers(node).await.map_err(|error| error.to_string())?;
    let mut txn = node.coordinator.begin(TxnOptions::default()).expect("a transaction");
    for (what, span) in [("a barrier", Span::prefix(keys::barriers())), ("dropped data", keys::all_garbage())]
    {
        if !txn.scan_all(span, ScanOptions::default()).await.expect("a scan").is_empty() {
            left.push(what.to_owned());
        }
    }
    if left.is_empty() { Ok(()) } else { Err(format!("left behind: {}; {seen:?}", left.join(", "))) }
}
