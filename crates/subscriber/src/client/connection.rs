//! [`Connection`]: messages and simple queries.

use std::io;
use std::time::Duration;

use base::env::Stream;
use base::memory::{Account, Reservation};
use bytes::{Buf as _, Bytes, BytesMut};
use datum::error::sqlstate;
use datum::{Error, Result};
use postgres_protocol::message::frontend;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use super::reader::{Reader, violation};

/// How long a server that should answer at once may be silent.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(60);
/// What is read at once. Longer messages count as memory of the node.
const READ_BYTES: usize = 64 << 10;
/// As in PostgreSQL. An update can have the old and the new row, each in hexadecimal form.
const MESSAGE_BYTES_MAX: usize = 1 << 30;
const RESULT_BYTES_MAX: usize = 32 << 20;

/// The values of a row as texts.
pub(crate) type Row = Vec<Option<String>>;

pub(crate) struct Message {
    pub tag: u8,
    pub body: Bytes,
}

/// A connection to a server. It is of no use after an error.
pub(crate) struct Connection {
    stream: Stream,
    input: BytesMut,
    output: BytesMut,
    memory: Reservation,
    /// The major version of the server.
    pub version: u32,
    /// The server has refused the role or its password, with an error of class 28.
    pub(super) is_login_refused: bool,
}

/// 08006.
pub(super) fn failure(why: impl std::fmt::Display) -> Error {
    Error::new(sqlstate::CONNECTION_FAILURE, why.to_string())
}

fn silence(limit: Duration) -> Error {
    failure(format!("the publisher has been silent for {} s", limit.as_secs()))
}

impl Connection {
    pub fn new(stream: Stream, memory: &Account) -> Connection {
        let (input, output) = (BytesMut::new(), BytesMut::new());
        Connection {
            stream,
            input,
            output,
            memory: memory.reservation(),
            version: 0,
            is_login_refused: false,
        }
    }

    /// Sends the message that `write` makes. If the future is dropped, the next call sends the rest.
    pub async fn send(&mut self, write: impl FnOnce(&mut BytesMut) -> io::Result<()>) -> Result<()> {
        write(&mut self.output).map_err(failure)?;
        let sending = async {
            self.stream.write_all_buf(&mut self.output).await?;
            self.stream.flush().await
        };
        timeout(SILENCE_MAX, sending).await.map_err(|_| silence(SILENCE_MAX))?.map_err(failure)
    }

    /// The next message that is neither a notice nor a setting. An ErrorResponse is an error. If the future is dropped,
    /// no message is lost.
    pub async fn receive(&mut self) -> Result<Message> {
        loop {
            let Some(message) = self.take_message()? else {
                if self.stream.read_buf(&mut self.input).await.map_err(failure)? == 0 {
                    return Err(failure("server closed the connection unexpectedly"));
                }
                continue;
            };
            match message.tag {
                b'E' => {
                    self.is_login_refused =
                        message.body.split(|byte| *byte == 0).any(|field| field.starts_with(b"C28"));
                    return Err(remote_error(Reader(message.body))?);
                }
                b'S' => self.note_setting(Reader(message.body))?,
                b'N' | b'A' => {}
                _ => return Ok(message),
            }
        }
    }

    pub async fn receive_within(&mut self, limit: Duration) -> Result<Message> {
        timeout(limit, self.receive()).await.map_err(|_| silence(limit))?
    }

    /// Sends a query. The caller receives the answer.
    pub async fn begin_query(&mut self, text: &str) -> Result<()> {
        self.send(|out| frontend::query(text, out)).await
    }

    /// The rows of a query, each with at least `width` values.
    pub async fn query(&mut self, text: &str, width: usize, patience: Duration) -> Result<Vec<Row>> {
        self.begin_query(text).await?;
        let (mut rows, mut bytes) = (Vec::new(), 0);
        loop {
            let Message { tag, body } = self.receive_within(patience).await?;
            bytes += body.len() + size_of::<Row>();
            match tag {
                b'Z' => return Ok(rows),
                b'T' | b'C' | b'I' if bytes <= RESULT_BYTES_MAX => {}
                b'D' if bytes <= RESULT_BYTES_MAX => {
                    let row = data_row(Reader(body), width)?;
                    bytes += row.len() * size_of::<Option<String>>();
                    rows.push(row);
                }
                _ => return Err(violation("an unexpected answer to a query")),
            }
        }
    }

    /// Says goodbye, so that the server logs no lost connection.
    pub async fn close(mut self) {
        let terminate = |out: &mut BytesMut| {
            frontend::terminate(out);
            Ok(())
        };
        drop(self.send(terminate).await);
    }

    /// A message from the input. If none is complete, it makes room for more input.
    fn take_message(&mut self) -> Result<Option<Message>> {
        let Some(&[tag, a, b, c, d]) = self.input.first_chunk::<5>() else {
            self.input.reserve(READ_BYTES);
            return Ok(None);
        };
        let total = (u32::from_be_bytes([a, b, c, d]) as usize).saturating_add(1);
        if total < 5 {
            return Err(violation("a message with an invalid length"));
        }
        if total > MESSAGE_BYTES_MAX {
            let message = format!("the publisher has sent a message of more than {MESSAGE_BYTES_MAX} bytes");
            return Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let is_long = total > READ_BYTES;
        if self.memory.bytes() != total as u64 {
            self.memory.clear();
            if is_long {
                let grown = self.memory.grow(total as u64);
                grown.map_err(|error| Error::new(sqlstate::OUT_OF_MEMORY, error.to_string()))?;
            }
        }
        if self.input.len() < total {
            self.input.reserve(total.max(READ_BYTES) - self.input.len());
            return Ok(None);
        }
        // Neither a short message nor the input may keep a large buffer alive.
        let body = if is_long {
            let rest = BytesMut::from(&self.input[total..]);
            std::mem::replace(&mut self.input, rest).freeze().slice(5..total)
        } else {
            let body = Bytes::copy_from_slice(&self.input[5..total]);
            self.input.advance(total);
            body
        };
        Ok(Some(Message { tag, body }))
    }

    fn note_setting(&mut self, mut fields: Reader) -> Result<()> {
        if fields.text()? == "server_version" {
            let major: String = fields.text()?.chars().take_while(char::is_ascii_digit).collect();
            self.version = major.parse().unwrap_or_default();
        }
        Ok(())
    }
}

fn data_row(mut fields: Reader, width: usize) -> Result<Row> {
    let mut row = Row::new();
    for _ in 0..fields.u16()? {
        row.push(match fields.u32()? {
            u32::MAX => None,
            length => Some(datum::binary::check_text(&fields.bytes(length as usize)?)?.to_owned()),
        });
    }
    if row.len() < width { Err(violation("a row with too few columns")) } else { Ok(row) }
}

/// The error of an ErrorResponse. One that ends the connection has the code 08006.
fn remote_error(mut fields: Reader) -> Result<Error> {
    let (mut error, mut is_fatal) = (failure("an error without a message"), false);
    loop {
        let kind = fields.u8()?;
        if kind == 0 {
            break;
        }
        let (text, own) = (fields.text()?, error.fields_mut());
        match kind {
            b'V' => is_fatal = text != "ERROR",
            b'C' => {
                own.code = sqlstate::ALL
                    .iter()
                    .copied()
                    .find(|code| *code == text)
                    .unwrap_or(sqlstate::SYSTEM_ERROR);
            }
            b'M' => own.message = text,
            b'D' => own.detail = Some(text),
            b'H' => own.hint = Some(text),
            _ => {}
        }
    }
    // These pass. And a session must not take a conflict of the publisher for its own.
    if is_fatal || ["40", "57P"].iter().any(|class| error.code().starts_with(*class)) {
        error.fields_mut().code = sqlstate::CONNECTION_FAILURE;
    }
    Ok(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The result of a query, if the server sends these bytes and then nothing.
    async fn answered(bytes: &[u8]) -> Result<Vec<Row>> {
        let (ours, mut theirs) = tokio::io::duplex(1 << 10);
        theirs.write_all(bytes).await.unwrap();
        theirs.shutdown().await.unwrap();
        Connection::new(Box::new(ours), &Account::root("test", 1 << 20)).query("", 1, SILENCE_MAX).await
    }

    #[tokio::test]
    async fn a_wrong_answer_is_an_error() {
        let good = b"N\0\0\0\x05\0D\0\0\0\x0b\0\x01\0\0\0\x01aZ\0\0\0\x05I";
        assert_eq!(answered(good).await.unwrap(), [[Some("a".to_owned())]]);
        for end in 0..good.len() {
            assert_eq!(answered(&good[..end]).await.unwrap_err().code(), "08006");
        }
        for (bytes, code) in [
            (&b"D\0\0\0\x03"[..], "08P01"),
            (&b"D\xff\xff\xff\xff"[..], "54000"),
            (&b"D\x01\0\0\0"[..], "53200"),
            (&b"D\0\0\0\x06\0\0"[..], "08P01"),
            (&b"D\0\0\0\x0a\0\x01\x7f\0\0\0"[..], "08P01"),
            (&b"E\0\0\0\x0cC42704\0\0"[..], "42704"),
            (&b"E\0\0\0\x06Ma"[..], "08P01"),
        ] {
            assert_eq!(answered(bytes).await.unwrap_err().code(), code, "{bytes:?}");
        }
    }
}
