//! The ranges in a debug bundle: each replica as its own node sees it, without the values in its keys.

use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, Key, NodeId, Span};
use catalog::layout::TABLE_PREFIX;
use catalog::zone::Zone;
use catalog::{KeyOwner, Place};
use proto::{RangeDescriptor, RangeEvent, RangeLoad, RangeStatus};
use replica::Store;
use serde_json::{Value, json};

use super::{json_rows, unix_ms};
use crate::peers::range_status::RangeStatuses;

/// The changes whose reasons have only fixed words and numbers. The reason of a repair names keys.
const EXPLAINED_CHANGES: [&str; 4] = ["split", "merge", "move", "keep non-voters"];

/// The replicas of this node, in key order. It asks no other node, and wakes no range.
pub(super) async fn replicas(statuses: &RangeStatuses) -> Result<String, &'static str> {
    let store = &statuses.store;
    let all = statuses.local(&Span::all()).await.map_err(|_| "the replicas cannot be read")?;
    let loads: BTreeMap<GroupId, RangeLoad> = store.loads().into_iter().collect();
    let frozen: BTreeSet<GroupId> = store.frozen().into_iter().map(|merge| merge.right.id).collect();
    let mut quarantined: BTreeSet<GroupId> = store.quarantined().into_iter().collect();
    let zones = statuses.overview.zones();
    let mut rows = Vec::new();
    for status in &all {
        tokio::task::consume_budget().await;
        let range = &status.descriptor;
        let mut row = replica_row(store, status);
        row["quarantined"] = quarantined.remove(&range.id).into();
        row["frozen_for_merge"] = frozen.contains(&range.id).into();
        row["load"] = loads.get(&range.id).map(load_row).into();
        row["zone"] = zones.as_ref().map(|zones| zone_row(zones.at(&range.span))).into();
        rows.push(row.to_string());
    }
    rows.extend(quarantined.iter().map(|range| json!({ "range": range.0, "quarantined": true }).to_string()));
    Ok(json_rows(rows))
}

/// This node's part of SHOW RANGE LOG.
pub(super) fn log(statuses: &RangeStatuses) -> String {
    let row = |event: &RangeEvent| {
        let is_explained = EXPLAINED_CHANGES.iter().any(|change| event.change.starts_with(*change));
        let row = json!({
            "time_ms": unix_ms(event.at),
            "range": event.range.0,
            "change": event.change,
            "reason": is_explained.then_some(&event.reason),
            "failed": event.error.is_some(),
        });
        row.to_string()
    };
    json_rows(statuses.overview.log().events().iter().map(row).collect())
}

fn descriptor_row(range: &RangeDescriptor) -> Value {
    json!({
        "range": range.id.0,
        "generation": range.generation,
        "start": position(&range.span.start),
        "end": position(&range.span.end),
        "voters": node_ids(range.voters()),
        "non_voters": node_ids(range.non_voters()),
    })
}

fn replica_row(store: &Store, status: &RangeStatus) -> Value {
    let id = status.descriptor.id;
    let mut row = descriptor_row(&status.descriptor);
    row["leaseholder"] = status.leaseholder.map(|node| node.0).into();
    row["mode"] = status.mode.name().into();
    row["disk_bytes"] = status.bytes.into();
    row["applied_index"] = store.applied(id).into();
    row["leader_term"] = store.leader_term(id).into();
    row["voters_behind"] = node_ids(store.behind(id));
    row
}

fn load_row(load: &RangeLoad) -> Value {
    json!({
        "requests_per_second": load.requests,
        "writes_per_second": load.writes,
        "has_hot_key": load.hot_key.is_some(),
    })
}

fn zone_row(zone: &Zone) -> Value {
    json!({
        "num_replicas": zone.num_replicas,
        "num_voters": zone.voters(),
        "range_max_bytes": zone.range_max_bytes,
        "gc_ttl_seconds": zone.gc_ttl.as_secs(),
    })
}

fn node_ids(nodes: impl IntoIterator<Item = NodeId>) -> Value {
    nodes.into_iter().map(|node| node.0).collect()
}

/// Where a key lies, by the numbers of its shard, table and index. A `*` stands for the values of a row.
/// A checksum of these would tell boundaries apart, but could confirm a guessed key.
fn position(key: &Key) -> String {
    let bytes = key.as_bytes();
    let mut text = match Place::of(bytes) {
        Some((Place::Shard(group, shard), _)) => {
            format!("/database/{}/group/{}/shard/{shard}", group.database.0, group.number)
        }
        Some((Place::Unsharded, _)) => String::new(),
        None if bytes.is_empty() => "/min".to_owned(),
        None if *key == Key::MAX => "/max".to_owned(),
        // Keys of the system contain names, and the numbers of advisory locks.
        None if bytes[0] < TABLE_PREFIX => "/system".to_owned(),
        None => "/shards".to_owned(),
    };
    if let Some(owner) = KeyOwner::of(bytes) {
        let index = owner.index.map(|index| format!("/index/{index}")).unwrap_or_default();
        let values = if owner.rest.is_empty() { "" } else { "/*" };
        text = format!("{text}/table/{}{index}{values}", owner.storage);
    }
    if text.is_empty() { "/tables".to_owned() } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_has_nothing_of_a_row() {
        let cases: [(&[u8], &str); 9] = [
            (b"", "/min"),
            (b"\x02apsslot", "/system"),
            (b"\x03", "/tables"),
            (b"\x03\0\0\0\x09", "/table/9"),
            (b"\x03\0\0\0\x09\0\0\0\x02", "/table/9/index/2"),
            (b"\x03\0\0\0\x09\0\0\0\x02alice", "/table/9/index/2/*"),
            (b"\x04\0\0\0\x05", "/shards"),
            (
                b"\x04\0\0\0\x05\0\x01\0\x40\0\x07\0\0\0\x09\0\0\0\x02alice",
                "/database/5/group/1/shard/7/table/9/index/2/*",
            ),
            (b"\xff\xff", "/max"),
        ];
        for (key, expected) in cases {
            assert_eq!(position(&Key::from(key)), expected);
        }
    }
}
