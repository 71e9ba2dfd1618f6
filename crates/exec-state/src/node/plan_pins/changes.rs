//! Finds the outline of a plan, and stores or removes its pin. Each change is a transaction of its own, as SET CLUSTER SETTING is.

use std::sync::atomic::Ordering;

use base::NodeId;
use catalog::{DescriptorId, keys};
use datum::error::sqlstate;
use datum::{Error, Result};
use history::Kind;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use txn::TxnOptions;

use super::record::{Record, StoredPin};
use crate::basics::error::from_txn;
use crate::node::Node;
use crate::node::cluster_settings::next_pins_generation;
use crate::node::gateways::Gathered;

const DATABASE_PINS_MAX: usize = 256;
/// The outlines of all databases.
const BYTES_MAX: usize = 2 << 20;

/// What a node has found of a plan.
#[derive(Debug, Serialize, Deserialize)]
pub enum OutlineAnswer {
    /// The outline. It is empty if the plan cannot be pinned.
    Found(Vec<u8>),
    /// Neither its memory nor its history has the plan.
    Unknown,
    /// It could search only a part of its history, and that lacks the plan.
    Unfinished,
}

impl Node {
    /// The outline of a plan, from the memory or the history of this node.
    pub fn outline_here(&self, database: u32, query_id: u64, plan_id: u64) -> BoxFuture<'_, OutlineAnswer> {
        Box::pin(async move {
            if let Some(outline) = self.statement_stats.outline(database, query_id, plan_id) {
                return OutlineAnswer::Found(outline);
            }
            let query = history::Query {
                kind: Kind::Statement,
                from: 0,
                to: i64::MAX,
                query_id: Some(query_id),
                roles: None,
                limit: usize::MAX,
            };
            outline_in(self.history_here(query).await, database, plan_id)
        })
    }

    /// Replaces or removes the pin of a statement, and removes those of dropped databases. This node uses the result
    /// when the call returns.
    pub(crate) async fn store_pin(&self, key: (u32, u64), new: Option<StoredPin>) -> Result<()> {
        // They are listed before the catalog is read. So one that it lacks is not a new one.
        let mut dropped: Vec<u32> = self.plan_pins.known.read().keys().map(|key| key.0).collect();
        let catalog = self.newest_catalog().await?;
        dropped.retain(|id| catalog.database_by_id(DescriptorId(*id)).is_none());
        self.cluster_settings.unconfirmed.fetch_add(1, Ordering::SeqCst);
        let writing = self.coordinator.run(TxnOptions::default(), move |txn| {
            let (new, dropped) = (new.clone(), dropped.clone());
            Box::pin(async move {
                let stored = txn.get(&[keys::plan_pins()], None).await?.pop().flatten();
                let mut record = Record::decode(stored).map_err(txn::Error::User)?;
                record.pins.retain(|pin| !dropped.contains(&pin.database));
                if let Err(refused) = replace(&mut record.pins, key, new) {
                    return Ok(Err(refused));
                }
                record.generation = next_pins_generation(txn).await?;
                txn.put(keys::plan_pins(), record.encode())?;
                Ok(Ok(record))
            })
        });
        let changed: Result<Record> = writing.await.map_err(|error| from_txn(&error))?;
        let applied = changed.map(|record| self.plan_pins.apply(record));
        self.cluster_settings.unconfirmed.fetch_sub(1, Ordering::SeqCst);
        applied
    }
}

/// Searches the records of one statement.
fn outline_in(excerpt: history::Excerpt, database: u32, plan_id: u64) -> OutlineAnswer {
    let otherwise = if excerpt.is_partial { OutlineAnswer::Unfinished } else { OutlineAnswer::Unknown };
    let found = excerpt.records.into_iter().find_map(|record| match record {
        history::Record::Statement(it) if (it.database, it.plan_id) == (database, plan_id) => {
            Some(it.outline)
        }
        _ => None,
    });
    found.map_or(otherwise, OutlineAnswer::Found)
}

/// Without an outline, the nodes that have not searched all of their history count as missing too.
pub(crate) fn first_outline(answers: Gathered<Vec<(NodeId, OutlineAnswer)>>) -> Gathered<Option<Vec<u8>>> {
    let mut silent = answers.missing;
    for (node, answer) in answers.found {
        match answer {
            OutlineAnswer::Found(outline) => return Gathered { found: Some(outline), missing: Vec::new() },
            OutlineAnswer::Unknown => {}
            OutlineAnswer::Unfinished => silent.push(node),
        }
    }
    silent.sort();
    Gathered { found: None, missing: silent }
}

fn replace(pins: &mut Vec<StoredPin>, key: (u32, u64), new: Option<StoredPin>) -> Result<()> {
    let count = pins.len();
    pins.retain(|pin| (pin.database, pin.query_id) != key);
    let Some(new) = new else {
        let message = format!("statement {} has no pinned plan in this database", key.1.cast_signed());
        return if pins.len() < count {
            Ok(())
        } else {
            Err(Error::new(sqlstate::UNDEFINED_OBJECT, message))
        };
    };
    pins.push(new);
    if pins.iter().filter(|pin| pin.database == key.0).count() > DATABASE_PINS_MAX
        || pins.iter().map(|pin| pin.outline.len()).sum::<usize>() > BYTES_MAX
    {
        let limits = format!(
            "A database can have {DATABASE_PINS_MAX} pins, and those of a cluster can take {} MB.",
            BYTES_MAX >> 20
        );
        return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "too many pinned plans").detail(limits));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_has_256_pins_and_a_cluster_2_mb_of_them() {
        let store = |pins: &mut Vec<StoredPin>, database: u32, query_id: u64, bytes: usize| {
            let (outline, pinned_by) = (vec![0; bytes], String::new());
            let new = StoredPin { database, query_id, plan_id: 1, outline, pinned_at: 0, pinned_by };
            replace(pins, (database, query_id), Some(new)).map_err(|error| error.code())
        };
        let mut pins = Vec::new();
        for query_id in 0..256 {
            assert_eq!(store(&mut pins, 1, query_id, 0), Ok(()));
        }
        assert_eq!(store(&mut pins.clone(), 1, 256, 0), Err("54000"));
        assert_eq!(store(&mut pins, 1, 7, 0), Ok(()), "it replaces a pin");
        assert_eq!(store(&mut pins, 2, 1, 2 << 20), Ok(()), "it is in another database");
        assert_eq!(store(&mut pins, 3, 1, 1), Err("54000"));
    }

    #[test]
    fn a_node_that_has_searched_a_part_of_its_history_may_know_the_plan() {
        let without =
            |is_partial: bool| outline_in(history::Excerpt { records: Vec::new(), is_partial }, 1, 1);
        let found = vec![(NodeId(1), without(true)), (NodeId(2), without(false))];
        let none = first_outline(Gathered { found, missing: vec![NodeId(3)] });
        assert!(none.found.is_none());
        assert_eq!(none.missing, [NodeId(1), NodeId(3)]);

        let found = vec![(NodeId(1), without(true)), (NodeId(2), OutlineAnswer::Found(vec![7]))];
        let some = first_outline(Gathered { found, missing: vec![NodeId(3)] });
        assert_eq!(some.found, Some(vec![7_u8]));
        assert!(some.missing.is_empty());
    }
}
