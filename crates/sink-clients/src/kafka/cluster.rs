//! [`Cluster`]: the leaders of a feed's partitions, and the connections to them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use changefeeds::Host;
use datum::Result;
use tokio::time::Instant;

use super::broker::Broker;
use super::metadata::Metadata;
use crate::dialer::{Dialer, failure};

/// Then it connects anew, and so learns of new partitions. Brokers close connections that are idle for twice as long.
const METADATA_AGE_MAX: Duration = Duration::from_secs(300);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Partition {
    pub topic: String,
    pub number: usize,
}

pub(super) struct Cluster {
    metadata: Metadata,
    fetched_at: Instant,
    /// The connections that wait for no answer, by the id of the broker.
    idle: BTreeMap<i32, Broker>,
}

impl Cluster {
    /// Connects to all leaders, so that CREATE CHANGEFEED reports one that cannot be reached.
    pub async fn connect(dialer: &Dialer) -> Result<Cluster> {
        let mut cluster = Cluster::fetch(dialer, Vec::new()).await?;
        let leaders: BTreeSet<i32> =
            cluster.metadata.leaders.values().flatten().copied().filter(|id| *id >= 0).collect();
        for id in leaders {
            let broker = cluster.take(id, dialer).await?;
            cluster.put_back(id, broker);
        }
        Ok(cluster)
    }

    pub fn is_old(&self) -> bool {
        self.fetched_at.elapsed() > METADATA_AGE_MAX
    }

    pub async fn refresh(&mut self, dialer: &Dialer) -> Result<()> {
        let known: Vec<Host> = self.metadata.hosts.values().cloned().collect();
        *self = Cluster::fetch(dialer, known).await?;
        Ok(())
    }

    /// At least 1.
    pub fn partition_count(&self, topic: &str) -> Result<usize> {
        let count = self.metadata.leaders.get(topic).map(Vec::len);
        count.ok_or_else(|| failure(format!("Kafka has not described the topic \"{topic}\"")))
    }

    /// The id of a broker, or -1 while there is no leader. `None` if there is no such partition.
    pub fn leader(&self, partition: &Partition) -> Option<i32> {
        self.metadata.leaders.get(&partition.topic)?.get(partition.number).copied()
    }

    /// A connection to a broker. The caller puts it back unless it has failed.
    pub async fn take(&mut self, id: i32, dialer: &Dialer) -> Result<Broker> {
        if let Some(broker) = self.idle.remove(&id) {
            return Ok(broker);
        }
        let host = self.metadata.hosts.get(&id).cloned();
        let host = host.ok_or_else(|| failure(format!("Kafka has not named the address of broker {id}")))?;
        Broker::connect(dialer, host).await
    }

    pub fn put_back(&mut self, id: i32, broker: Broker) {
        self.idle.insert(id, broker);
    }

    async fn fetch(dialer: &Dialer, known: Vec<Host>) -> Result<Cluster> {
        let metadata = Metadata::fetch(dialer, known).await?;
        Ok(Cluster { metadata, fetched_at: Instant::now(), idle: BTreeMap::new() })
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "partition {} of \"{}\"", self.number, self.topic)
    }
}
