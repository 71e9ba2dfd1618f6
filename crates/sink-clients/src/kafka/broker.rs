//! [`Broker`]: a connection to one server of Kafka, with at most one request that waits for its answer.

use std::io;
use std::time::Duration;

use base::env::Stream;
use bytes::BufMut as _;
use changefeeds::{Host, Protocol};
use datum::{Error, Result};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::sasl;
use super::wire::{Fields, put_string};
use crate::dialer::{Dialer, failure, within};

/// How long a request may take to be sent, and its answer to arrive.
pub(super) const REQUEST_MAX: Duration = Duration::from_secs(30);
/// Far more than the metadata of a feed's topics have.
const ANSWER_BYTES_MAX: usize = 16 << 20;

/// The requests of a producer.
#[derive(Clone, Copy)]
pub(super) enum Api {
    Produce,
    Metadata,
    SaslHandshake,
    SaslAuthenticate,
    Versions,
    InitProducerId,
}

impl Api {
    /// Kafka 1.0 has all of these, and Kafka 4.0 has dropped none.
    fn key_and_version(self) -> (i16, i16) {
        match self {
            Api::Produce => (0, 3),
            Api::Metadata => (3, 4),
            Api::SaslHandshake => (17, 1),
            Api::SaslAuthenticate => (36, 0),
            Api::Versions => (18, 0),
            Api::InitProducerId => (22, 0),
        }
    }
}

/// After an error it cannot be used again.
pub(super) struct Broker {
    pub host: Host,
    stream: Stream,
    client_id: String,
    /// The number of the last request.
    correlation: i32,
}

impl Broker {
    /// Also logs in.
    pub async fn connect(dialer: &Dialer, host: Host) -> Result<Broker> {
        let stream = dialer.connect(&host).await?;
        let mut broker =
            Broker { host, stream, client_id: dialer.remote.options.client_id.clone(), correlation: 0 };
        if let Protocol::Kafka { sasl: Some(login) } = &dialer.remote.endpoint.protocol {
            sasl::log_in(&mut broker, login).await?;
        }
        Ok(broker)
    }

    /// Whether the broker knows a request. Other servers with Kafka's protocol lack some.
    pub async fn supports(&mut self, api: Api) -> Result<bool> {
        let (key, version) = api.key_and_version();
        let answer = self.call(Api::Versions, &[]).await?;
        let mut fields = Fields(&answer);
        // After an error the list is empty.
        fields.i16()?;
        for _ in 0..fields.i32()? {
            let (known, oldest, newest) = (fields.i16()?, fields.i16()?, fields.i16()?);
            if known == key {
                return Ok((oldest..=newest).contains(&version));
            }
        }
        Ok(false)
    }

    pub async fn call(&mut self, api: Api, request: &[u8]) -> Result<Vec<u8>> {
        self.send(api, request).await?;
        self.receive().await
    }

    pub async fn send(&mut self, api: Api, request: &[u8]) -> Result<()> {
        self.correlation = self.correlation.wrapping_add(1);
        let (key, version) = api.key_and_version();
        let length = 10 + self.client_id.len() + request.len();
        let mut frame: Vec<u8> = Vec::with_capacity(4 + length);
        frame.put_i32(length as i32);
        frame.put_i16(key);
        frame.put_i16(version);
        frame.put_i32(self.correlation);
        put_string(&mut frame, &self.client_id);
        frame.put_slice(request);
        let (host, stream) = (&self.host, &mut self.stream);
        within(REQUEST_MAX, host, async { write(stream, &frame).await.map_err(|error| broken(host, &error)) })
            .await
    }

    /// The answer to the last request, without its header.
    pub async fn receive(&mut self) -> Result<Vec<u8>> {
        let (host, stream, correlation) = (&self.host, &mut self.stream, self.correlation);
        within(REQUEST_MAX, host, async {
            read(stream, correlation).await.map_err(|error| broken(host, &error))
        })
        .await
    }
}

async fn write(stream: &mut Stream, frame: &[u8]) -> io::Result<()> {
    stream.write_all(frame).await?;
    stream.flush().await
}

async fn read(stream: &mut Stream, correlation: i32) -> io::Result<Vec<u8>> {
    let (length, answered) = (stream.read_u32().await? as usize, stream.read_i32().await?);
    if !(4..=ANSWER_BYTES_MAX).contains(&length) || answered != correlation {
        return Err(io::Error::other("the server does not speak Kafka's protocol"));
    }
    let mut answer = vec![0; length - 4];
    stream.read_exact(&mut answer).await?;
    Ok(answer)
}

fn broken(host: &Host, error: &io::Error) -> Error {
    failure(format!("the connection to {host} broke: {error}"))
        .hint("A broker also closes it if it wants TLS or SASL, or is older than Kafka 1.0.")
}
