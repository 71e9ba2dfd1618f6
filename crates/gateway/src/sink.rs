//! [`ClientSink`]: sends the results of a session to its client.

use bytes::BytesMut;
use datum::Error;
use datum::charset::Encoding;
use exec::api::{ClientGone, Completion, Field, Format, Rows, Severity, Sink, TxnStatus};
use futures::future::BoxFuture;
use pgwire::messages::PgWireBackendMessage;
use pgwire::messages::copy::CopyDone;
use pgwire::messages::response::NotificationResponse;
use pgwire::messages::startup::ParameterStatus;
use tokio::io::AsyncWrite;

use crate::error::notice_response;
use crate::out::Out;
use crate::wire::Wire;

base::threshold! {
    /// A connection writes its buffer at this size, so that a large result is never in memory as a whole.
    WRITE_BYTES: usize = 64 << 10, Bytes "gateway.write_bytes", drawn 32..=(4 << 10);
    /// A connection frees a buffer that a large row has made longer than this.
    KEEP_BYTES: usize = 256 << 10, Bytes "gateway.kept_buffer_bytes", drawn 64..=(4 << 10);
}

/// Buffers messages and writes them to the client.
#[derive(Debug)]
pub struct ClientSink<W> {
    /// Messages that have not been written yet.
    pub out: Out,
    /// Where they go.
    pub wire: Wire<W>,
    /// Whether to send RowDescription before rows, as the simple protocol does.
    pub describe_rows: bool,
    /// The next row is the result of a FunctionCall.
    pub is_function_call: bool,
    /// Set if a row could not be encoded. The statement then stops with `ClientGone`, and this is the error to report.
    pub failed: Option<Error>,
    /// Changed settings, to be sent before the next ReadyForQuery.
    changed: Vec<(String, String)>,
}

impl<W: AsyncWrite + Unpin + Send> ClientSink<W> {
    /// A sink that writes to this writer.
    pub fn new(writer: W) -> ClientSink<W> {
        ClientSink {
            out: Out::default(),
            wire: Wire::new(writer),
            describe_rows: false,
            is_function_call: false,
            failed: None,
            changed: Vec::new(),
        }
    }

    /// Writes all messages to the client.
    ///
    /// # Errors
    /// If the client has disconnected.
    pub async fn flush(&mut self) -> Result<(), ClientGone> {
        if !self.out.buf.is_empty() {
            self.wire.write(&self.out.buf).await?;
            if self.out.buf.capacity() > KEEP_BYTES.get() {
                self.out.buf = BytesMut::new();
            } else {
                self.out.buf.clear();
            }
        }
        Ok(())
    }

    /// ReadyForQuery, after the settings that have changed.
    pub fn ready(&mut self, status: TxnStatus) {
        self.send_changes();
        self.out.ready(status);
    }

    /// ParameterStatus of each setting that has changed.
    pub fn send_changes(&mut self) {
        for (name, value) in std::mem::take(&mut self.changed) {
            self.out.message(PgWireBackendMessage::ParameterStatus(ParameterStatus::new(name, value)));
        }
    }

    /// After an error, returns `ClientGone`, which makes the statement stop, and keeps the error in `failed`.
    fn stop_unless(&mut self, done: Result<(), Error>) -> Result<(), ClientGone> {
        done.map_err(|error| {
            self.failed = Some(error);
            ClientGone
        })
    }

    /// Closes the connection.
    pub async fn shutdown(&mut self) {
        let _ = self.flush().await;
        self.wire.shutdown().await;
    }
}

impl<W: AsyncWrite + Unpin + Send> Sink for ClientSink<W> {
    fn fields(&mut self, fields: &[Field], formats: &[Format]) -> Result<(), ClientGone> {
        if !self.describe_rows {
            return Ok(());
        }
        let described = self.out.fields(Some(fields), formats);
        self.stop_unless(described)
    }

    fn rows(&mut self, rows: &mut Rows<'_>) -> Result<(), ClientGone> {
        let Rows { types, formats, settings, .. } = *rows;
        let start = self.out.buf.len();
        let written = self.out.rows(rows, WRITE_BYTES.get(), types, formats, settings);
        if self.is_function_call {
            crate::function_call::row_to_response(&mut self.out.buf, start);
        }
        self.stop_unless(written)
    }

    fn complete(&mut self, completion: &Completion) {
        self.out.complete(completion);
    }

    fn notice(&mut self, severity: Severity, notice: &Error) {
        self.out.message(PgWireBackendMessage::NoticeResponse(notice_response(severity, notice)));
    }

    fn parameter(&mut self, name: &str, value: &str) {
        if name == "client_encoding" {
            self.out.encoding = Encoding::named(value).and_then(Encoding::converting);
        }
        self.changed.retain(|(changed, _)| changed != name);
        self.changed.push((name.to_owned(), value.to_owned()));
    }

    fn notification(&mut self, pid: i32, channel: &str, payload: &str) {
        let message = NotificationResponse::new(pid, channel.to_owned(), payload.to_owned());
        self.out.message(PgWireBackendMessage::NotificationResponse(message));
    }

    fn copy_in(&mut self, binary: bool, columns: usize) -> Result<(), ClientGone> {
        self.out.copy_response(true, binary, columns);
        Ok(())
    }

    fn copy_out(&mut self, binary: bool, columns: usize) -> Result<(), ClientGone> {
        self.out.copy_response(false, binary, columns);
        Ok(())
    }

    fn copy_rows(&mut self, data: &[u8], ends: &[usize]) -> Result<(), ClientGone> {
        let mut start = 0;
        for end in ends {
            self.out.copy_data(&data[start..*end]);
            start = *end;
        }
        Ok(())
    }

    fn copy_done(&mut self) -> Result<(), ClientGone> {
        self.out.message(PgWireBackendMessage::CopyDone(CopyDone::new()));
        Ok(())
    }

    fn is_full(&self) -> bool {
        self.out.buf.len() >= WRITE_BYTES.get()
    }

    fn flush(&mut self) -> BoxFuture<'_, Result<(), ClientGone>> {
        Box::pin(ClientSink::flush(self))
    }
}
