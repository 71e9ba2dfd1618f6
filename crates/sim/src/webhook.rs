//! [`Webhook`]: the receiver behind all URLs of webhooks. It takes a part of a request, loses answers, and gets requests
//! after their failure.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use base::env::Rng;
use changefeeds::{Batch, Protocol, Remote, Sink, Sinks};
use datum::error::sqlstate;
use datum::{Error, Result};
use futures::future::BoxFuture;
use parking_lot::Mutex;

use crate::time;

/// The receiver. Clones share it.
#[derive(Clone, Default)]
pub struct Webhook(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// Draws its faults, while it has any.
    faults: Option<Rng>,
    delay: Duration,
    /// The path and the values of each request, by its time of arrival and its number.
    arrivals: BTreeMap<(Duration, u64), (String, Vec<Vec<u8>>)>,
    requests: u64,
}

impl Webhook {
    /// Starts or ends its faults, and makes each request take so much longer.
    pub fn set_faults(&self, faults: Option<Rng>, delay: Duration) {
        let state = &mut *self.0.lock();
        (state.faults, state.delay) = (faults, delay);
    }

    /// The values that have arrived at a path since the last call, in their order. Those at other paths are dropped.
    pub fn take(&self, path: &str) -> Vec<Vec<u8>> {
        let arrivals = &mut self.0.lock().arrivals;
        let later = arrivals.split_off(&(time::now(), u64::MAX));
        let arrived = std::mem::replace(arrivals, later).into_values();
        arrived.filter(|(at, _)| at == path).flat_map(|(_, values)| values).collect()
    }
}

impl Sinks for Webhook {
    fn open(&self, remote: Remote) -> BoxFuture<'_, Result<Box<dyn Sink>>> {
        let opened: Result<Box<dyn Sink>> = match &remote.endpoint.protocol {
            Protocol::Webhook { target } => {
                Ok(Box::new(Client { webhook: self.clone(), path: target.clone(), acknowledged: 0 }))
            }
            Protocol::Kafka { .. } => Err(Error::unsupported("Kafka in the simulator")),
        };
        Box::pin(std::future::ready(opened))
    }
}

/// A path as a node reaches it.
struct Client {
    webhook: Webhook,
    path: String,
    /// How many values of the current call the receiver has acknowledged, as for a batch that was divided (F7).
    acknowledged: usize,
}

impl Client {
    async fn post(&mut self, mut values: Vec<Vec<u8>>) -> Result<()> {
        values.drain(..self.acknowledged.min(values.len()));
        let (faults, delay) = {
            let state = self.webhook.0.lock();
            (state.faults.clone(), state.delay)
        };
        let draw = |bound: u64| faults.as_ref().map_or(0, |rng| rng.below(bound));
        tokio::time::sleep(delay + Duration::from_millis(1 + draw(8))).await;
        let (fate, mut arrives_at) = (draw(32), time::now());
        match fate {
            1 | 2 => values.truncate(draw(values.len() as u64) as usize),
            3 => arrives_at += Duration::from_millis(draw(3_000)),
            _ => {}
        }
        match fate {
            1 => self.acknowledged += values.len(),
            2..=4 => {}
            _ => self.acknowledged = 0,
        }
        let state = &mut *self.webhook.0.lock();
        state.requests += 1;
        state.arrivals.insert((arrives_at, state.requests), (self.path.clone(), values));
        match fate {
            // With the last of them only the answer is lost.
            1..=4 => Err(Error::new(sqlstate::CONNECTION_FAILURE, "the simulated webhook has failed")),
            _ => Ok(()),
        }
    }
}

impl Sink for Client {
    fn send<'a>(&'a mut self, batch: Batch<'a>) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.post(batch.messages.iter().filter_map(|message| message.value.clone()).collect()))
    }

    fn resolve<'a>(&'a mut self, _: Timestamp, value: &'a [u8]) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.post(vec![value.to_vec()]))
    }

    fn can_resume(&self) -> bool {
        self.acknowledged > 0
    }
}
