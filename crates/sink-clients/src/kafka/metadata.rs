//! [`Metadata`]: the brokers of a cluster, and the leaders of a feed's partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::BufMut as _;
use changefeeds::Host;
use datum::Result;

use super::broker::{Api, Broker};
use super::codes::{self, LEADER_NOT_AVAILABLE, UNKNOWN_TOPIC_OR_PARTITION};
use super::wire::{Fields, malformed, put_string};
use crate::dialer::{Dialer, failure};

/// A topic that the request has made needs a moment to get leaders. The question is repeated so often, after such a pause.
const ATTEMPTS: u32 = 20;
const PAUSE: Duration = Duration::from_millis(250);

/// The answer of a broker.
pub(super) struct Metadata {
    /// By the id of the broker.
    pub hosts: BTreeMap<i32, Host>,
    /// For each topic: the id of the leader of each partition, or -1. No list is empty.
    pub leaders: BTreeMap<String, Vec<i32>>,
}

impl Metadata {
    /// Asks the hosts of the URL, and then the brokers that are known, until one answers.
    pub async fn fetch(dialer: &Dialer, known: Vec<Host>) -> Result<Metadata> {
        let mut hosts = dialer.remote.endpoint.hosts.clone();
        hosts.extend(known.into_iter().filter(|host| !dialer.remote.endpoint.hosts.contains(host)));
        let mut first_error = None;
        for host in &hosts {
            match Metadata::fetch_from(dialer, host).await {
                Ok(metadata) => return Ok(metadata),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(first_error.unwrap_or_else(|| failure("the URL names no broker".to_owned())))
    }

    async fn fetch_from(dialer: &Dialer, host: &Host) -> Result<Metadata> {
        let mut broker = Broker::connect(dialer, host.clone()).await?;
        let mut request: Vec<u8> = Vec::new();
        request.put_i32(dialer.remote.topics.len() as i32);
        for topic in &dialer.remote.topics {
            put_string(&mut request, topic);
        }
        // Topics are created, if the broker allows that.
        request.put_u8(1);
        let mut attempt = 1;
        loop {
            let answer = broker.call(Api::Metadata, &request).await?;
            match Metadata::read(&answer)? {
                (metadata, None) => return Ok(metadata),
                (_, Some((_, UNKNOWN_TOPIC_OR_PARTITION | LEADER_NOT_AVAILABLE))) if attempt < ATTEMPTS => {
                    attempt += 1
                }
                (_, Some((topic, code))) => {
                    return Err(codes::error(
                        code,
                        &format!("the topic \"{topic}\" of Kafka cannot be used"),
                    ));
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Also returns a topic that cannot take records, and the code of the reason.
    fn read(answer: &[u8]) -> Result<(Metadata, Option<(String, i16)>)> {
        let (mut fields, mut hosts, mut leaders, mut flaw) =
            (Fields(answer), BTreeMap::new(), BTreeMap::new(), None);
        // The time for which it was throttled.
        fields.i32()?;
        for _ in 0..fields.i32()? {
            let (id, name, port, _rack) = (fields.i32()?, fields.string()?, fields.i32()?, fields.string()?);
            hosts.insert(
                id,
                Host { name: name.to_owned(), port: u16::try_from(port).map_err(|_| malformed())? },
            );
        }
        let (_cluster, _controller) = (fields.string()?, fields.i32()?);
        for _ in 0..fields.i32()? {
            let (code, topic, _is_internal) = (fields.i16()?, fields.string()?, fields.take(1)?);
            let mut partitions: BTreeMap<i32, i32> = BTreeMap::new();
            for _ in 0..fields.i32()? {
                // The error of a partition that has a leader concerns its other replicas.
                let (_code, partition, leader) = (fields.i16()?, fields.i32()?, fields.i32()?);
                fields.skip_ids()?;
                fields.skip_ids()?;
                partitions.insert(partition, leader);
            }
            let is_complete = partitions.keys().zip(0i32..).all(|(partition, at)| *partition == at);
            if code != 0 || partitions.is_empty() || !is_complete {
                flaw = Some((topic.to_owned(), if code == 0 { LEADER_NOT_AVAILABLE } else { code }));
            } else {
                leaders.insert(topic.to_owned(), partitions.into_values().collect::<Vec<i32>>());
            }
        }
        Ok((Metadata { hosts, leaders }, flaw))
    }
}
