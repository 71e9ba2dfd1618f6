//! [`Sink`]: where the messages of a job go. [`Sinks`]: opens those that need the network.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base::Timestamp;
use datum::error::sqlstate;
use datum::{Error, Result};
pub use outbound::{Host, Tls};
use proto::BoxFuture;

/// Takes the messages of one job, one call at a time.
///
/// `Ok` is an acknowledgement: the receiver has everything of the call, for each key in order, and does not lose it.
/// After an error any part may have arrived, or may still arrive. Then the job repeats the call, or stops if the error is
/// a [`Refusal`] that lasts. No error may have a secret.
pub trait Sink: Send {
    /// Sends at least one message.
    fn send<'a>(&'a mut self, batch: Batch<'a>) -> BoxFuture<'a, Result<()>>;

    /// Tells all consumers that they have all changes up to `resolved`. `value` is the JSON that says so.
    fn resolve<'a>(&'a mut self, resolved: Timestamp, value: &'a [u8]) -> BoxFuture<'a, Result<()>>;

    /// Whether the sink remembers how far its failed call has come. If so, its next call must be the same one. If not,
    /// the job drops it and opens another.
    fn can_resume(&self) -> bool {
        false
    }
}

/// An answer of a server that only a person can change. Any other error of a sink may pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The request is too large.
    TooLarge,
    /// The server does not accept what the request contains.
    Content,
    /// The credentials are wrong, or the destination does not take this feed.
    Access,
}

impl Refusal {
    /// The error that reports this refusal.
    #[track_caller]
    pub fn error(self, message: String) -> Error {
        Error::new(self.code(), message)
    }

    /// The refusal that an error of a sink reports.
    pub fn of(error: &Error) -> Option<Refusal> {
        [Refusal::TooLarge, Refusal::Content, Refusal::Access]
            .into_iter()
            .find(|it| it.code() == error.code())
    }

    fn code(self) -> &'static str {
        match self {
            Refusal::TooLarge => sqlstate::PROGRAM_LIMIT_EXCEEDED,
            Refusal::Content => sqlstate::DATA_EXCEPTION,
            Refusal::Access => sqlstate::INVALID_AUTHORIZATION,
        }
    }
}

/// Opens webhooks and Kafka. The binary brings real clients, and the simulator its own.
pub trait Sinks: Send + Sync + 'static {
    /// CREATE CHANGEFEED calls it too, so that a mistake shows at once. It sends no message.
    fn open(&self, remote: Remote) -> BoxFuture<'_, Result<Box<dyn Sink>>>;
}

impl fmt::Debug for dyn Sinks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sinks")
    }
}

/// The change of a row, or the marker of a transaction.
pub struct Message {
    /// Its topic.
    pub topic: Arc<str>,
    /// Messages of a topic with the same number have the same columns.
    pub schema_version: u64,
    /// A JSON array.
    pub key: Vec<u8>,
    /// A JSON object on one line. Only messages to Kafka and to the client may have none.
    pub value: Option<Vec<u8>>,
}

/// The messages of one call.
#[derive(Clone, Copy)]
pub struct Batch<'a> {
    /// In the order of their commits.
    pub messages: &'a [Message],
    /// The timestamp just above the job's checkpoint. No message has a lower one.
    pub since: Timestamp,
    /// Higher for each later attempt to run the job.
    pub attempt: u64,
    /// The messages that this attempt has sent before with the same `since`.
    pub offset: u64,
}

/// A webhook or a cluster of Kafka, as one job uses it.
pub struct Remote {
    /// What its URL says.
    pub endpoint: Endpoint,
    /// What the options say.
    pub options: ClientOptions,
    /// All topics of the feed.
    pub topics: Vec<String>,
    /// The dialer for all connections of the sink, also to a host that a server has named (F6).
    pub dialer: outbound::Dialer,
}

/// The parts of a URL.
pub struct Endpoint {
    /// What is spoken there.
    pub protocol: Protocol,
    /// One for a webhook, and at least one for Kafka.
    pub hosts: Vec<Host>,
    /// `None` if the connections are not encrypted.
    pub tls: Option<Tls>,
}

/// What an [`Endpoint`] speaks.
pub enum Protocol {
    /// HTTP.
    Webhook {
        /// The path and the query of the requests. It may have a secret.
        target: String,
    },
    /// Kafka's.
    Kafka {
        /// The login.
        sasl: Option<Sasl>,
    },
}

/// A login at Kafka.
pub struct Sasl {
    /// Its mechanism.
    pub mechanism: Mechanism,
    /// The user.
    pub user: String,
    /// The password.
    pub password: String,
}

/// A mechanism of SASL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mechanism {
    /// PLAIN
    Plain,
    /// SCRAM-SHA-256
    ScramSha256,
    /// SCRAM-SHA-512
    ScramSha512,
}

/// The options of a feed that concern its client.
#[derive(Clone)]
pub struct ClientOptions {
    /// The header Authorization of a webhook.
    pub authorization: Option<String>,
    /// How long a webhook may take for a request.
    pub timeout: Duration,
    /// The name by which Kafka knows the client.
    pub client_id: String,
    /// Whether Kafka acknowledges only what all replicas have that are in sync.
    pub waits_for_replicas: bool,
    /// Whether batches for Kafka are compressed with gzip.
    pub compresses: bool,
}

impl Message {
    /// Names the message in an error. It leaves the key out, because more roles see the errors of jobs than the rows.
    pub fn describe(&self) -> String {
        format!("a message of \"{}\" with {} bytes", self.topic, self.bytes() - size_of::<Message>())
    }

    /// About what it takes in memory, and at least what it takes in a sink.
    pub(crate) fn bytes(&self) -> usize {
        size_of::<Message>() + self.key.len() + self.value.as_ref().map_or(0, Vec::len)
    }
}

impl Remote {
    /// Checks a host as the dialer does, and gives the error for SQL.
    ///
    /// # Errors
    /// 42501 if the operator does not allow it.
    pub fn check_destination(&self, host: &Host) -> Result<()> {
        exec_state::node::check_destination(&self.dialer, host)
    }
}

impl Mechanism {
    /// Its name in URLs and in the protocol.
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::ScramSha256 => "SCRAM-SHA-256",
            Mechanism::ScramSha512 => "SCRAM-SHA-512",
        }
    }
}

impl Default for ClientOptions {
    fn default() -> ClientOptions {
        ClientOptions {
            authorization: None,
            timeout: Duration::from_secs(10),
            client_id: "holdfast".to_owned(),
            waits_for_replicas: true,
            compresses: false,
        }
    }
}
