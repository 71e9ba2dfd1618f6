//! For fuzzing: the parsers of what a publisher sends. Each function fails as a subscription would.

use base::env::Stream;
use base::memory::Account;
use bytes::Bytes;
use datum::Result;

use crate::client::{Connection, ConnectionString, SILENCE_MAX};
pub use crate::pgoutput::Value;
use crate::pgoutput::{Change, Decoder, Event, RowChange};
use crate::rows::copy_text;

/// Decodes the messages of pgoutput on one connection.
#[derive(Default)]
pub struct RowDecoder(Decoder);

impl RowDecoder {
    /// The rows in the next message. An old row comes before the new one.
    pub fn rows(&mut self, message: &[u8]) -> Result<Vec<Vec<Value>>> {
        let event = self.0.decode(Bytes::copy_from_slice(message))?;
        let Some(Event::Change(Change::Row(_, change))) = event else { return Ok(Vec::new()) };
        Ok(match change {
            RowChange::Insert(row) | RowChange::Delete(row) => vec![row],
            RowChange::Update { old, new } => old.into_iter().chain([new]).collect(),
        })
    }
}

/// The values in a line of a table's first copy.
pub fn copied_row(line: &[u8], width: usize) -> Result<Vec<Value>> {
    copy_text::tuple(&Bytes::copy_from_slice(line), width)
}

/// Sends an empty query, and reads the answer.
pub async fn query(stream: Stream) -> Result<Vec<Vec<Option<String>>>> {
    let memory = Account::root("test", 1 << 20);
    Connection::new(stream, &memory).query("", 1, SILENCE_MAX).await
}

/// The password and the servers that a connection string names.
pub fn password_and_servers(text: &str) -> Result<(Option<String>, Vec<(String, u16)>)> {
    let parsed = ConnectionString::parse(text)?;
    let servers = parsed.endpoints()?.into_iter().map(|server| (server.address, server.port)).collect();
    Ok((parsed.get("password").map(str::to_owned), servers))
}

/// A connection string as views show it.
pub fn without_secrets(text: &str) -> String {
    ConnectionString::without_secrets(text)
}
