//! A command of the replication protocol, and the copy in both directions that START_REPLICATION begins.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use datum::{ColumnType, Datum, Error, Type};
use exec::Sink as _;
use exec::api::{Completion, Field};
use pgwire::messages::PgWireFrontendMessage;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::sync::mpsc;

use super::{Closing, Connection, disconnected, shutting_down};
use crate::frame::Frame;
use crate::out::Out;
use crate::replication::{Answer, CopyBoth, Replication};
use crate::startup::violation;

/// After the end of a stream, the client has so long to read what is under way.
const LINGER: Duration = Duration::from_secs(10);

impl<R, W> Connection<'_, R, W>
where
    R: AsyncRead + Unpin + Send,
    W: AsyncWrite + Unpin + Send,
{
    pub(super) async fn command(
        &mut self,
        replication: Arc<dyn Replication>,
        text: &str,
    ) -> Result<(), Closing> {
        let answer = match self.session.begin_command(text) {
            Ok(caller) => watched!(self, replication.run(&mut self.session, caller, text)),
            Err(error) => Err(error),
        };
        self.session.audit_command(text, answer.as_ref().err());
        let done = match answer {
            Ok(Answer::Done { tag, row }) => self.row(row).map(|()| tag),
            Ok(Answer::Stream(stream)) => self.copy_both(stream).await?.map(|()| "START_REPLICATION"),
            Err(error) => Err(error),
        };
        self.session.end_command(done.is_err());
        match done {
            Ok(tag) => self.sink.out.complete(&Completion::Done(tag.to_owned())),
            Err(error) if error.code().starts_with("08") => return Err(Closing::Fatal(error)),
            Err(error) => self.error(&error)?,
        }
        self.ready().await?;
        Ok(self.sink.flush().await?)
    }

    fn row(&mut self, row: Vec<(&'static str, Type, Datum)>) -> Result<(), Error> {
        if row.is_empty() {
            return Ok(());
        }
        let field = |(name, ty, _): &(&str, Type, Datum)| Field {
            name: (*name).to_owned(),
            table_oid: 0,
            column_id: 0,
            ty: ColumnType::plain(*ty),
            shown_typmod: -1,
        };
        let fields: Vec<Field> = row.iter().map(field).collect();
        let types: Vec<ColumnType> = fields.iter().map(|field| field.ty).collect();
        let values: Vec<Datum> = row.into_iter().map(|(_, _, value)| value).collect();
        self.sink.out.fields(Some(&fields), &[])?;
        let mut rows = std::iter::once(values.as_slice());
        self.sink.out.rows(&mut rows, usize::MAX, &types, &[], datum::settings::default_settings())
    }

    /// Reads and writes at the same time: a client that does not read may still send its status. The inner result is
    /// that of the command.
    async fn copy_both(&mut self, stream: CopyBoth) -> Result<Result<(), Error>, Closing> {
        let CopyBoth { input, mut output, work } = stream;
        self.sink.out.copy_both_response();
        let (wire, mut out) = (self.wire.clone(), Out { buf: self.sink.out.buf.split(), encoding: None });
        let mut writing = pin!(futures::future::maybe_done(async move {
            while wire.write(&out.buf).await.is_ok() {
                out.buf = BytesMut::new();
                let Some(messages) = output.recv().await else { break };
                messages.iter().for_each(|message| out.copy_data(message));
            }
        }));
        let (read, worked) = {
            let mut running = pin!(futures::future::join(self.pass_input(input), work));
            tokio::select! {
                biased;
                ended = &mut running => ended,
                () = &mut writing => running.await,
            }
        };
        if tokio::time::timeout(LINGER, writing).await.is_err() {
            return Err(Closing::Stuck);
        }
        let done = read?.and(worked);
        if done.is_ok() && self.sink.copy_done().is_ok() {
            // PostgreSQL completes the copy and then the command, and its subscribers expect both.
            self.sink.out.complete(&Completion::Done("COPY 0".to_owned()));
        }
        Ok(done)
    }

    /// Passes on the client's data until one of the two sides ends the stream.
    async fn pass_input(&mut self, input: mpsc::Sender<Bytes>) -> Result<Result<(), Error>, Closing> {
        let unexpected = || Closing::Fatal(violation("unexpected message type during replication"));
        loop {
            match self.framer.next(&mut self.buf).map_err(Closing::Fatal)? {
                Some(Frame::CopyData(data)) => drop(input.send(data).await),
                Some(Frame::Message(message)) => match *message {
                    PgWireFrontendMessage::CopyDone(_) => return Ok(Ok(())),
                    PgWireFrontendMessage::Terminate(_) => return Err(Closing::Terminate),
                    PgWireFrontendMessage::Flush(_) | PgWireFrontendMessage::Sync(_) => {}
                    _ => return Err(unexpected()),
                },
                Some(_) => return Err(unexpected()),
                None => tokio::select! {
                    biased;
                    () = input.closed() => return Ok(Ok(())),
                    error = self.cancel.stopped() => return Ok(Err(error)),
                    // A stream never ends by itself, and can go on at any other node.
                    () = self.drain.cancelled() => return Err(Closing::Fatal(shutting_down())),
                    read = self.reader.read_buf(&mut self.buf) => {
                        if !matches!(read, Ok(n) if n > 0) {
                            return Err(Closing::Quiet);
                        }
                    }
                },
            }
        }
    }
}
