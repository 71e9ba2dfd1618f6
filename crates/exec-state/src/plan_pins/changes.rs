//! holdfast_pin_plan and holdfast_unpin_plan. Each is a transaction of its own, as SET CLUSTER SETTING is.

use std::sync::atomic::Ordering;

use base::NodeId;
use catalog::{DescriptorId, keys};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use history::Kind;
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use txn::TxnOptions;

use super::missing;
use super::record::{Record, StoredPin, pin_of};
use crate::builtins::void;
use crate::cluster_settings::next_pins_generation;
use crate::error::from_txn;
use crate::gateways::Gathered;
use crate::node::Node;
use crate::state::{AsyncOperation, StatementSession, read_only};

const DATABASE_PINS_MAX: usize = 256;
/// The outlines of all databases.
const BYTES_MAX: usize = 2 << 20;

/// A call of one of the two functions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PinChange {
    query_id: u64,
    /// `None` removes the pin.
    plan_id: Option<u64>,
}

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

impl StatementSession {
    /// Evaluates a call. The row is evaluated again when the change is stored.
    pub(crate) fn change_pin(&self, name: &str, args: &[Datum]) -> Result<Datum> {
        let id = |arg: &Datum| {
            let is_null =
                || Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, format!("{name}() takes no null id"));
            arg.as_i64().map(i64::cast_unsigned).ok_or_else(is_null)
        };
        let query_id = id(args.first().unwrap_or(&Datum::Null))?;
        let change = PinChange { query_id, plan_id: args.get(1).map(id).transpose()? };
        self.rights.require_owner(self.shared.database)?;
        if self.shared.is_read_only() {
            return Err(read_only::refused(&format!("{name}()")));
        }
        match self.recorded.has_changed_pin(change) {
            true => Ok(void()),
            false => Err(self.wait_for(AsyncOperation::ChangePin(change))),
        }
    }

    pub(crate) async fn do_change_pin(&self, change: PinChange) -> Result<()> {
        let (database, query_id) = (self.shared.database.0, change.query_id);
        let new = match change.plan_id {
            Some(plan_id) => Some(StoredPin {
                database,
                query_id,
                plan_id,
                outline: self.find_outline(query_id, plan_id).await?,
                pinned_at: self.node.now(),
                pinned_by: self.user.clone(),
            }),
            None => None,
        };
        self.node.store_pin((database, query_id), new).await?;
        let (queryid, planid) = (query_id.cast_signed(), change.plan_id.map(u64::cast_signed));
        let (kind, detail) = match planid {
            Some(planid) => ("plan pinned", format!("plan {planid} of statement {queryid}")),
            None => ("plan unpinned", format!("statement {queryid}")),
        };
        let (database, user) = (self.shared.database_name.as_str(), self.user.as_str());
        tracing::info!(database, queryid, planid, user, "changed a pinned plan");
        self.node.record_event(kind, detail, Some(self.shared.client()));
        self.recorded.note_changed_pin(change);
        Ok(())
    }

    /// The outline of a plan that a node knows, and that can still fit.
    async fn find_outline(&self, query_id: u64, plan_id: u64) -> Result<Vec<u8>> {
        let (node, database) = (&self.node, self.shared.database.0);
        let own = node.outline_here(database, query_id, plan_id).await;
        let is_found = matches!(own, OutlineAnswer::Found(_));
        let mut answers = match node.gateways.get() {
            Some(gateways) if !is_found => gateways.outlines(database, query_id, plan_id).await,
            _ => Gathered { found: Vec::new(), missing: Vec::new() },
        };
        answers.found.push((node.coordinator.node(), own));
        let Gathered { found, missing: unsearched } = first_outline(answers);
        self.warn_of(&unsearched, "it may know the plan");
        let what = format!("plan {} of statement {}", plan_id.cast_signed(), query_id.cast_signed());
        let Some(outline) = found else {
            let message = format!("{what} is not known in database \"{}\"", self.shared.database_name);
            let hint = "holdfast_statement_history has the ids of statements and plans.";
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message).hint(hint));
        };
        let refused = |code, why: String| Error::new(code, format!("{what} cannot be pinned")).detail(why);
        let Some(pin) = pin_of(&outline) else {
            let why = "It is too large, or belongs to a cursor: pin it for the DECLARE.";
            return Err(refused(sqlstate::FEATURE_NOT_SUPPORTED, why.to_owned()));
        };
        match missing(&pin, &self.catalog.snapshot) {
            Some(why) => {
                Err(refused(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, format!("It does not fit: {why}.")))
            }
            None => Ok(outline),
        }
    }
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
    async fn store_pin(&self, key: (u32, u64), new: Option<StoredPin>) -> Result<()> {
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
fn first_outline(answers: Gathered<Vec<(NodeId, OutlineAnswer)>>) -> Gathered<Option<Vec<u8>>> {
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
