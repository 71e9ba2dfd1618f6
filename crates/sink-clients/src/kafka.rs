//! [`Producer`]: the part of Kafka's protocol that a changefeed needs.
//!
//! A call sends one request to each leader that has one of its partitions, and returns when all have answered. So each
//! partition has at most one batch in flight, and its records stay in order without an idempotent producer.

mod broker;
mod metadata;
mod records;
mod sasl;
mod wire;

use std::collections::BTreeMap;
use std::time::Duration;

use base::Timestamp;
use bytes::BufMut as _;
use changefeeds::{Batch, Sink};
use datum::Result;
use futures::future::BoxFuture;
use tokio::time::Instant;

use self::broker::{Api, Broker, REQUEST_MAX};
use self::metadata::Metadata;
use self::records::{Record, partition_of};
use self::wire::{Fields, error_name, put_bytes, put_string};
use crate::dialer::{Dialer, failure};

/// Then it connects anew, and so learns of new partitions. Brokers close connections that are idle for twice as long.
const METADATA_AGE_MAX: Duration = Duration::from_secs(300);

/// The records for one broker, by topic and partition.
type Load<'a> = BTreeMap<&'a str, BTreeMap<usize, Vec<Record<'a>>>>;

/// The sink of `kafka://`.
pub(crate) struct Producer {
    dialer: Dialer,
    cluster: Cluster,
}

/// Where the partitions of a feed are.
struct Cluster {
    /// For each topic: the id of the leader of each partition. No list is empty.
    leaders: BTreeMap<String, Vec<i32>>,
    brokers: BTreeMap<i32, Broker>,
    since: Instant,
}

impl Cluster {
    async fn connect(dialer: &Dialer) -> Result<Cluster> {
        let Metadata { hosts, leaders } = Metadata::fetch(dialer).await?;
        let mut brokers = BTreeMap::new();
        for (id, host) in hosts {
            if leaders.values().any(|of_topic| of_topic.contains(&id)) {
                brokers.insert(id, Broker::connect(dialer, host).await?);
            }
        }
        Ok(Cluster { leaders, brokers, since: Instant::now() })
    }
}

impl Producer {
    pub async fn open(dialer: Dialer) -> Result<Producer> {
        let cluster = Cluster::connect(&dialer).await?;
        Ok(Producer { dialer, cluster })
    }

    /// A record without a key goes to all partitions of its topic.
    async fn produce(&mut self, records: Vec<(&str, Record<'_>)>) -> Result<()> {
        if self.cluster.since.elapsed() > METADATA_AGE_MAX {
            self.cluster = Cluster::connect(&self.dialer).await?;
        }
        let mut loads: BTreeMap<i32, Load<'_>> = BTreeMap::new();
        for (topic, record) in records {
            let unknown = || failure(format!("Kafka has not described the topic \"{topic}\""));
            let leaders = self.cluster.leaders.get(topic).ok_or_else(unknown)?;
            let partitions = match record.key.map(|key| partition_of(key, leaders.len())) {
                Some(partition) => partition..partition + 1,
                None => 0..leaders.len(),
            };
            for partition in partitions {
                let of_topic = loads.entry(leaders[partition]).or_default().entry(topic).or_default();
                of_topic.entry(partition).or_default().push(record);
            }
        }
        for (id, load) in &loads {
            let request = produce_request(&self.dialer, load)?;
            broker(&mut self.cluster.brokers, *id)?.send(Api::Produce, &request).await?;
        }
        for (id, load) in &loads {
            let answer = broker(&mut self.cluster.brokers, *id)?.receive().await?;
            check_acknowledged(&answer, load)?;
        }
        Ok(())
    }
}

fn broker(brokers: &mut BTreeMap<i32, Broker>, id: i32) -> Result<&mut Broker> {
    brokers.get_mut(&id).ok_or_else(|| failure(format!("Kafka has not named the address of broker {id}")))
}

fn produce_request(dialer: &Dialer, load: &Load<'_>) -> Result<Vec<u8>> {
    let (options, now_ms) = (&dialer.remote.options, (dialer.env.clock().wall() / 1_000_000) as i64);
    let mut out: Vec<u8> = Vec::new();
    // No id of a transaction.
    out.put_i16(-1);
    out.put_i16(if options.waits_for_replicas { -1 } else { 1 });
    // So that the broker's reason arrives before this side gives up.
    out.put_i32(REQUEST_MAX.as_millis() as i32 / 2);
    out.put_i32(load.len() as i32);
    for (topic, partitions) in load {
        put_string(&mut out, topic);
        out.put_i32(partitions.len() as i32);
        for (partition, of_partition) in partitions {
            out.put_i32(*partition as i32);
            put_bytes(&mut out, &records::batch(of_partition, now_ms, options.compresses)?);
        }
    }
    Ok(out)
}

fn check_acknowledged(answer: &[u8], load: &Load<'_>) -> Result<()> {
    let (mut fields, mut acknowledged) = (Fields(answer), 0);
    for _ in 0..fields.i32()? {
        let topic = fields.string()?;
        for _ in 0..fields.i32()? {
            let (partition, code) = (fields.i32()?, fields.i16()?);
            if code != 0 {
                let why = error_name(code);
                return Err(failure(format!(
                    "Kafka has refused the records for partition {partition} of \"{topic}\": {why}"
                )));
            }
            // The offset and the time of the batch.
            fields.take(16)?;
            acknowledged += 1;
        }
    }
    if acknowledged != load.values().map(BTreeMap::len).sum::<usize>() {
        return Err(failure("Kafka has not answered for each partition".to_owned()));
    }
    Ok(())
}

impl Sink for Producer {
    fn send<'a>(&'a mut self, batch: Batch<'a>) -> BoxFuture<'a, Result<()>> {
        let records: Vec<(&str, Record<'_>)> = batch
            .messages
            .iter()
            .map(|message| {
                (
                    &*message.topic,
                    Record { key: Some(message.key.as_slice()), value: message.value.as_deref() },
                )
            })
            .collect();
        Box::pin(async move { self.produce(records).await })
    }

    fn resolve<'a>(&'a mut self, _: Timestamp, value: &'a [u8]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let (topics, record) =
                (self.dialer.remote.topics.clone(), Record { key: None, value: Some(value) });
            let records: Vec<(&str, Record<'_>)> =
                topics.iter().map(|topic| (topic.as_str(), record)).collect();
            self.produce(records).await
        })
    }
}
