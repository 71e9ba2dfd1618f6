//! The sinks of changefeeds that are servers: webhooks and Kafka.
//!
//! ```text
//!   SinkClients ─┬─► Webhook: HTTP/1.1 ───────────────────┬─► outbound: allowed destinations, proxy, TLS
//!                └─► Producer: metadata, batches, SASL ───┘
//! ```
//! A client divides a batch that its server refuses. After any other error it returns, and goes on where it was when the
//! job repeats the call. The clients open real sockets, so only the binary links this crate.

mod batch_limit;
mod dialer;
mod kafka;
mod webhook;

use base::env::Env;
use changefeeds::{Protocol, Remote, Sink, Sinks};
use datum::Result;
use futures::future::BoxFuture;

use crate::dialer::Dialer;
use crate::kafka::Producer;
use crate::webhook::Webhook;

/// Opens webhooks and Kafka.
pub struct SinkClients {
    env: Env,
}

impl SinkClients {
    /// It has no state: each sink has its own connections.
    pub fn new(env: Env) -> SinkClients {
        SinkClients { env }
    }
}

impl Sinks for SinkClients {
    fn open(&self, remote: Remote) -> BoxFuture<'_, Result<Box<dyn Sink>>> {
        Box::pin(async move {
            let target = match &remote.endpoint.protocol {
                Protocol::Webhook { target } => Some(target.clone()),
                Protocol::Kafka { .. } => None,
            };
            let dialer = Dialer::new(self.env.clone(), remote).await?;
            let sink: Box<dyn Sink> = match target {
                Some(target) => Box::new(Webhook::new(&dialer, &target)?),
                None => Box::new(Producer::open(dialer).await?),
            };
            Ok(sink)
        })
    }
}
