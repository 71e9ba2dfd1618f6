//! Cluster settings: the [thresholds](base::thresholds) that an operator sets for all nodes.
//!
//! One key holds all values, with a generation that each change raises. A node reads the key when it starts, and then
//! in the request with which it follows the zone configurations. So the settings cost an idle cluster no message.
//!
//! Nodes can have different values for a few seconds, and for longer without a quorum. Therefore no invariant may rest
//! on a cluster setting.

mod values;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use base::thresholds::{self, Entry, Unit};
use bytes::Bytes;
use catalog::{Snapshot, keys};
use datum::{Datum, Error, Result};
use parking_lot::Mutex;
use proto::BoxFuture;
use proto::wire::message;
use serde::{Deserialize, Serialize};
use txn::TxnOptions;

use crate::basics::error::{corrupt, from_repeatable, from_txn};
use crate::node::{Node, stored_catalog};

const FORMAT: u8 = 1;
/// The value under this name is no setting. It is the generation at which the [pins](crate::node::plan_pins) changed last.
const PINS_GENERATION: &str = "plan pins";

/// What a node knows about the stored settings.
#[derive(Default)]
pub(crate) struct ClusterSettings {
    /// The generation of the values in use.
    generation: Mutex<u64>,
    /// The changes through this node that have begun and are not known to have committed. Each may still commit.
    pub(crate) unconfirmed: AtomicUsize,
}

/// The stored settings. A node keeps and ignores the values that only a newer release understands.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Record {
    generation: u64,
    values: BTreeMap<String, u64>,
}

impl Record {
    fn encode(&self) -> Bytes {
        message::encode(&(FORMAT, self)).into()
    }

    fn decode(stored: Option<Bytes>) -> Result<Record> {
        let Some(bytes) = stored else { return Ok(Record::default()) };
        let record = bytes.strip_prefix(&[FORMAT]).and_then(|rest| message::decode(rest).ok());
        record.ok_or_else(|| corrupt("the cluster settings have an unknown format"))
    }
}

impl ClusterSettings {
    /// Makes the process use these values, unless a concurrent read has brought newer ones.
    fn apply(&self, record: &Record) {
        let mut generation = self.generation.lock();
        if record.generation <= *generation {
            return;
        }
        *generation = record.generation;
        for entry in thresholds::settable() {
            let before = entry.setting();
            if !record.values.get(entry.name).is_some_and(|value| entry.set(*value)) {
                entry.reset();
            }
            if entry.setting() != before {
                let value = values::show_change(entry, entry.setting());
                tracing::info!(setting = entry.name, value, "applied a cluster setting");
            }
        }
    }
}

/// Makes all nodes read the pins again once this transaction has committed. Returns their new generation.
pub(crate) async fn next_pins_generation(txn: &mut txn::Transaction) -> std::result::Result<u64, txn::Error> {
    let stored = txn.get(&[keys::cluster_settings()], None).await?.pop().flatten();
    let mut record = Record::decode(stored).map_err(txn::Error::User)?;
    record.generation += 1;
    record.values.insert(PINS_GENERATION.to_owned(), record.generation);
    txn.put(keys::cluster_settings(), record.encode())?;
    Ok(record.generation)
}

/// The binder has checked the name.
fn find_setting(name: &str) -> Result<&'static Entry> {
    thresholds::find(name).ok_or_else(|| Error::internal("a cluster setting is not registered"))
}

impl Node {
    /// Stores a value for all nodes, or removes it. This node uses the result when the call returns.
    pub fn set_cluster_setting<'a>(
        &'a self,
        name: &'a str,
        text: Option<&'a str>,
        client: history::Client,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let entry = find_setting(name)?;
            let value = text.map(|text| values::parse(entry, text)).transpose()?;
            self.cluster_settings.unconfirmed.fetch_add(1, Ordering::SeqCst);
            let writing = self.coordinator.run(TxnOptions::default(), move |txn| {
                Box::pin(async move {
                    let stored = txn.get(&[keys::cluster_settings()], None).await?.pop().flatten();
                    let mut record = Record::decode(stored).map_err(txn::Error::User)?;
                    record.generation += 1;
                    match value {
                        Some(value) => record.values.insert(entry.name.to_owned(), value),
                        None => record.values.remove(entry.name),
                    };
                    txn.put(keys::cluster_settings(), record.encode())?;
                    Ok(record)
                })
            });
            let record = writing.await.map_err(|error| from_txn(&error))?;
            let value = values::show_change(entry, value);
            let (value, user) = (&*value, client.user.as_str());
            tracing::info!(setting = name, value, user, "changed a cluster setting");
            self.record_event("setting changed", format!("cluster setting {name} = {value}"), Some(client));
            self.cluster_settings.apply(&record);
            self.cluster_settings.unconfirmed.fetch_sub(1, Ordering::SeqCst);
            Ok(())
        })
    }

    /// The result of SHOW CLUSTER SETTING. [`crate::services::job_rows`] has the type of its column.
    pub fn show_cluster_setting<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<Datum>> {
        Box::pin(async move {
            let entry = find_setting(name)?;
            self.load_cluster_settings().await?;
            let (value, _) = self.value_and_origin(entry);
            Ok(match entry.unit {
                Unit::Switch => Datum::Bool(value != 0),
                Unit::Count => Datum::Int8(i64::try_from(value).unwrap_or(i64::MAX)),
                Unit::Bytes | Unit::Time => Datum::text(entry.unit.show(value)),
            })
        })
    }

    /// The rows of SHOW CLUSTER SETTINGS.
    pub fn show_cluster_settings(&self) -> BoxFuture<'_, Result<Vec<Vec<Datum>>>> {
        Box::pin(async move {
            self.load_cluster_settings().await?;
            let row = |entry: &'static Entry| {
                let (value, origin) = self.value_and_origin(entry);
                vec![
                    Datum::text(entry.name),
                    Datum::text(entry.unit.show(value)),
                    Datum::text(values::type_letter(entry.unit)),
                    Datum::text(entry.description()),
                    Datum::text(entry.unit.show(entry.default)),
                    Datum::text(origin),
                    Datum::text(values::allowed(entry)),
                ]
            };
            Ok(thresholds::settable().into_iter().map(row).collect())
        })
    }

    /// The value of a cluster setting that this node uses now, and where it comes from. It needs no quorum.
    pub fn value_and_origin(&self, entry: &Entry) -> (u64, &'static str) {
        let flag = self.config.flag_values.iter().find(|(name, _)| *name == entry.name);
        match (entry.setting(), flag) {
            (Some(value), _) => (value, "override"),
            (None, Some((_, value))) if *value != entry.default => (*value, "flag"),
            (None, _) => (entry.initial(), "default"),
        }
    }

    /// Reads and applies the settings. Returns the version of the catalog, which the same request reads.
    pub(crate) fn load_cluster_settings(&self) -> BoxFuture<'_, Result<u64>> {
        Box::pin(async move {
            let options = TxnOptions { read_only: true, ..TxnOptions::default() };
            let reading = self.coordinator.run(options, |txn| {
                let [temporary, shared] = stored_catalog::version_keys();
                Box::pin(async move { txn.get(&[keys::cluster_settings(), temporary, shared], None).await })
            });
            let mut found = reading.await.map_err(|error| from_repeatable(&error))?;
            let counters = found.split_off(1);
            match Record::decode(found.pop().flatten()) {
                Ok(record) => {
                    self.cluster_settings.apply(&record);
                    self.follow_plan_pins(record.values.get(PINS_GENERATION).copied().unwrap_or(0)).await?;
                }
                // The node must still start and follow its zones.
                Err(error) => tracing::warn!(%error, "this node keeps its present settings"),
            }
            stored_catalog::newest_version(&counters)
        })
    }

    /// Returns the catalog as it is now, and brings the settings up to date.
    pub(crate) async fn follow_settings_and_catalog(&self) -> Result<Arc<Snapshot>> {
        // The only node of a cluster has made all changes itself, and so reads nothing.
        if !self.is_sole_gateway() || self.cluster_settings.unconfirmed.load(Ordering::SeqCst) > 0 {
            let known = self.catalog.latest();
            if self.load_cluster_settings().await? == known.version {
                return Ok(known);
            }
        }
        self.newest_catalog().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_keeps_its_bytes() {
        assert_eq!(keys::cluster_settings().as_bytes(), b"\x02ag");
        let record = Record { generation: 2, values: [("a.b".to_owned(), 300)].into() };
        assert_eq!(&record.encode()[..], b"\x01\x02\x01\x03a.b\xac\x02");
        assert_eq!(Record::decode(Some(record.encode())).unwrap(), record);
        assert!(Record::decode(Some(Bytes::from_static(b"\x02\x02\x00"))).is_err());
    }
}
