//! [`FileSink`]: files in a folder or a bucket, with CockroachDB's names.
//!
//! ```text
//!   2026-12-30/<since>-<attempt>-<node>-<job>-<offset>-<topic>-<schema version>.ndjson
//!   2026-12-30/<resolved>.RESOLVED
//! ```
//! The order of the names is the order of the feed (F2, F3). No row has a lower timestamp than its file, and `-` sorts
//! before `.`, so all rows up to a marker lie before it. Only a saved checkpoint raises `since`, so an attempt that was
//! replaced writes nothing behind the files of its successor.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::{NodeId, Timestamp};
use datum::datetime::{Civil, civil_from_timestamp};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::time::to_postgres;
use external_storage::Store;
use jobs::JobId;
use proto::BoxFuture;

use crate::sink::{Batch, Refusal, Sink};

/// `partition_format`: the folders of the files.
#[derive(Clone, Copy)]
pub(crate) enum Partitioning {
    Daily,
    Hourly,
    Flat,
}

/// Writes one file for each topic of a batch, and for each version of its columns.
pub(crate) struct FileSink {
    pub store: Arc<dyn Store>,
    pub partitioning: Partitioning,
    pub node: NodeId,
    pub job: JobId,
    pub is_bucket: bool,
}

impl FileSink {
    async fn put(&self, name: &str, content: Vec<u8>) -> Result<()> {
        use external_storage::Error::{Denied, Invalid};
        self.store.put(name, content.into()).await.map_err(|error| match error {
            // A folder may only be waiting for its volume.
            Denied(why) | Invalid(why) if self.is_bucket => Refusal::Access.error(why),
            error => from_store(error),
        })
    }
}

impl Sink for FileSink {
    fn send<'a>(&'a mut self, batch: Batch<'a>) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let mut files: BTreeMap<(&str, u64), (u64, Vec<u8>)> = BTreeMap::new();
            for (offset, message) in (batch.offset..).zip(batch.messages) {
                let (_, content) = files
                    .entry((&*message.topic, message.schema_version))
                    .or_insert_with(|| (offset, Vec::new()));
                content.extend_from_slice(message.value.as_deref().unwrap_or_default());
                content.push(b'\n');
            }
            let start = self.partitioning.start_of_name(batch.since);
            let (attempt, node, job) = (batch.attempt, self.node.0, self.job.0);
            for ((topic, version), (offset, content)) in files {
                let name =
                    format!("{start}-{attempt:016x}-{node}-{job}-{offset:08x}-{topic}-{version:x}.ndjson");
                self.put(&name, content).await?;
            }
            Ok(())
        })
    }

    fn resolve<'a>(&'a mut self, resolved: Timestamp, value: &'a [u8]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let name = format!("{}.RESOLVED", self.partitioning.start_of_name(resolved));
            self.put(&name, value.to_vec()).await
        })
    }
}

impl Partitioning {
    /// The folders, and the timestamp in 33 digits.
    fn start_of_name(self, at: Timestamp) -> String {
        let Civil { year, month, day, hour, minute, second, .. } = civil_from_timestamp(to_postgres(at.wall));
        let folder = match self {
            Partitioning::Daily => format!("{year:04}-{month:02}-{day:02}/"),
            Partitioning::Hourly => format!("{year:04}-{month:02}-{day:02}/{hour:02}/"),
            Partitioning::Flat => String::new(),
        };
        let (nanos, logical) = (at.wall % 1_000_000_000, at.logical);
        format!("{folder}{year:04}{month:02}{day:02}{hour:02}{minute:02}{second:02}{nanos:09}{logical:010}")
    }
}

pub(crate) fn from_store(error: external_storage::Error) -> Error {
    let is_invalid = matches!(error, external_storage::Error::Invalid(_));
    Error::new(
        if is_invalid { sqlstate::INVALID_PARAMETER_VALUE } else { sqlstate::IO_ERROR },
        error.to_string(),
    )
}
