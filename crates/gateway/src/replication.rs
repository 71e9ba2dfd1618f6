//! [`Replication`]: who runs the commands of a replication connection. The gateway only passes their bytes.

use std::sync::Arc;

use bytes::Bytes;
use datum::{Datum, Result, Type};
use exec::Session;
use exec::publisher::Caller;
use futures::future::BoxFuture;
use tokio::sync::mpsc;

/// The commands of the replication protocol.
pub trait Replication: Send + Sync {
    /// Whether the text of a simple query is such a command, and no SQL.
    fn is_command(&self, text: &str) -> bool;

    /// Runs a command. The future may be dropped at any time.
    fn run<'a>(
        self: Arc<Self>,
        session: &'a mut Session,
        caller: Caller,
        text: &'a str,
    ) -> BoxFuture<'a, Result<Answer>>;
}

/// The answer to a command.
pub enum Answer {
    /// It is done.
    Done {
        /// For CommandComplete.
        tag: &'static str,
        /// The names, types and values of its only row. Empty if it has no result.
        row: Vec<(&'static str, Type, Datum)>,
    },
    /// START_REPLICATION goes on in both directions.
    Stream(CopyBoth),
}

/// A stream, as the bodies of CopyData messages.
pub struct CopyBoth {
    /// From the client. It is closed to end the stream.
    pub input: mpsc::Sender<Bytes>,
    /// To the client.
    pub output: mpsc::Receiver<Vec<Vec<u8>>>,
    /// Has the other ends of both, and is run to its end. An error of class 08 ends the connection.
    pub work: BoxFuture<'static, Result<()>>,
}
