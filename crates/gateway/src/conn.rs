//! One connection: reads messages, calls the session, writes the answers.
//!
//! ```text
//!   reader ─► Framer ─► handle ─► Session ─► ClientSink ─► writer
//!      ▲                   │ while a statement runs, the reader is watched: if the client disconnects, it is cancelled
//!      └── read only when the buffer has no complete message left
//! ```
//!
//! As in PostgreSQL, answers are written at ReadyForQuery, Flush, an error and the start of COPY FROM, and when the buffer
//! is full. Drivers rely on this: psycopg takes a result that arrives earlier for that of the pipeline's last query.

use std::sync::Arc;
use std::time::Duration;

use base::interrupt::watch;
use bytes::{Bytes, BytesMut};
use datum::Error;
use datum::error::sqlstate;
use exec::api::{ClientGone, Completion, Format};
use exec::{CancelHandle, Session, SessionShared, Sink as _, Startup, TxnStatus};
use futures::FutureExt as _;
use pgwire::messages::extendedquery::{Bind, Describe, Parse};
use pgwire::messages::startup::{Authentication, BackendKeyData, SecretKey};
use pgwire::messages::{PgWireBackendMessage, PgWireFrontendMessage};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio_util::sync::CancellationToken;

use crate::Gateway;
use crate::error::{ErrorSeverity, with_hint};
use crate::frame::{Frame, Framer, is_extended};
use crate::function_call;
use crate::handshake::Authenticated;
use crate::registry::Entry;
use crate::replication::Replication;
use crate::sink::ClientSink;
use crate::watched::Watched;
use crate::wire::Wire;

/// While a statement runs, at most this many bytes of the next messages are read.
const READ_AHEAD_BYTES: usize = 64 << 10;

/// In a drain, an idle session gets its 57P01 as the answer to its next message, or after this time. libpq takes an error
/// that arrives together with the last result for a notice, and the application would only see a closed connection.
const DRAIN_PAUSE: Duration = Duration::from_millis(250);

/// See [`hang_up_if_sick`].
const HANG_UP_AFTER: Duration = Duration::from_secs(1);

/// Opens the session of a client that has authenticated, and serves it to its end.
pub async fn serve(gateway: &Gateway, client: Authenticated) {
    let Authenticated { stream, buf, startup } = client;
    let (reader, writer) = tokio::io::split(stream);
    let mut sink = ClientSink::new(writer);
    let entry = match enter(gateway, &startup).await {
        Ok(entry) => entry,
        Err(error) => return refuse(&mut sink, &error).await,
    };
    if gateway.draining() {
        return refuse(&mut sink, &no_new_sessions()).await;
    }
    // In this order, a session is either refused or ended.
    let terminate = gateway.terminate.lock().clone();
    if let Err(error) = gateway.accepts_logins() {
        return refuse(&mut sink, &error).await;
    }
    let replication = gateway.replication.clone().filter(|_| startup.is_replication);
    let session = Session::open(gateway.node.clone(), startup, entry.pid, entry.secret).await;
    let mut session = match session {
        Ok(session) => session,
        Err(error) => return refuse(&mut sink, &with_hint(&error)).await,
    };
    // Clients accept the notices of event triggers only after this message.
    sink.out.message(PgWireBackendMessage::Authentication(Authentication::Ok));
    if let Err(error) = session.announce_login(&mut sink).await {
        session.close().await;
        return refuse(&mut sink, &error).await;
    }
    session.serve_client();
    greet(&mut sink, &session, &entry);
    let framer = Framer::new(gateway.config.statement_bytes_max);
    let (cancel, shared, wire) = (session.cancel_handle(), session.shared().clone(), sink.wire.clone());
    let drain = Watched::new(&gateway.drain);
    let mut connection = Connection {
        gateway,
        reader,
        buf,
        framer,
        sink,
        wire,
        session,
        shared,
        cancel,
        drain,
        terminate: Watched::new(&terminate),
        replication,
        skip_to_sync: false,
    };
    let ended = connection.run(&terminate).await;
    let is_stuck = matches!(ended, Err(Closing::Stuck));
    match ended {
        Ok(()) | Err(Closing::Terminate) => {}
        Err(Closing::Quiet | Closing::Stuck) => connection.session.count_abnormal_end(None),
        Err(Closing::Fatal(error)) => {
            connection.session.count_abnormal_end(Some(&error));
            connection.session.report_end(&error);
            let error = match gateway.refusal().filter(|_| error.code() == sqlstate::ADMIN_SHUTDOWN) {
                Some(why) => {
                    Error::new(sqlstate::ADMIN_SHUTDOWN, format!("terminating connection because {why}"))
                }
                None => error,
            };
            connection.sink.out.error(ErrorSeverity::Fatal, &error);
        }
    }
    let Connection { session, mut sink, shared, .. } = connection;
    // What the session holds must not wait for a slow client.
    drop(shared);
    // Roll back before the client sees the end of the connection, so that its next connection finds no locks of this
    // one. On a sick node that may take for ever, and the other nodes free the locks.
    let hangs_up_first = gateway.refusal().is_some();
    if !is_stuck && hangs_up_first {
        sink.shutdown().await;
    }
    session.close().await;
    if !is_stuck && !hangs_up_first {
        sink.shutdown().await;
    }
    drop(entry);
}

/// Takes a place among the connections. An ordinary role never has a reserved one, not even while it is being refused:
/// an application that connects again and again must not keep a superuser out.
async fn enter(gateway: &Gateway, startup: &Startup) -> Result<Entry, Error> {
    if let Some(entry) = gateway.registry.enter_leaving(gateway.config.connections_reserved) {
        return Ok(entry);
    }
    if gateway.registry.len() >= gateway.config.connections_max {
        return Err(too_many_clients());
    }
    if startup.is_replication || !gateway.node.credentials(&startup.user).await?.is_superuser {
        let message = "remaining connection slots are reserved for non-replication superuser connections";
        return Err(Error::new(sqlstate::TOO_MANY_CONNECTIONS, message));
    }
    gateway.registry.enter().ok_or_else(too_many_clients)
}

async fn refuse<W: AsyncWrite + Unpin + Send>(sink: &mut ClientSink<W>, error: &Error) {
    sink.out.error(ErrorSeverity::Fatal, error);
    sink.shutdown().await;
}

/// Sends the messages that follow a successful startup.
fn greet<W: AsyncWrite + Unpin + Send>(sink: &mut ClientSink<W>, session: &Session, entry: &Entry) {
    for (name, value) in session.parameters() {
        sink.parameter(name, &value);
    }
    sink.send_changes();
    let key = BackendKeyData::new(entry.pid, SecretKey::I32(entry.secret));
    sink.out.message(PgWireBackendMessage::BackendKeyData(key));
    sink.ready(session.status());
}

/// Closes the connection of a session that does not end, because it waits for the disk of a sick node. Its client would
/// otherwise wait for longer than at a node that has crashed.
async fn hang_up_if_sick<W: AsyncWrite + Unpin + Send>(gateway: &Gateway, wire: &Wire<W>) -> ! {
    tokio::time::sleep(HANG_UP_AFTER).await;
    if gateway.refusal().is_some() {
        wire.shutdown().await;
    }
    std::future::pending().await
}

/// Why a connection ends.
enum Closing {
    /// The client has sent Terminate.
    Terminate,
    /// The client has disconnected.
    Quiet,
    /// The client does not read, so nothing more is written.
    Stuck,
    /// The server ends it and sends this error.
    Fatal(Error),
}

impl From<ClientGone> for Closing {
    fn from(_: ClientGone) -> Closing {
        Closing::Quiet
    }
}

/// Runs a call of the session. Passes on what it tells meanwhile, and cancels it if the client disconnects.
macro_rules! watched {
    ($self:ident, $call:expr) => {{
        let (cancel, reader, buf) = (&$self.cancel, &mut $self.reader, &mut $self.buf);
        let (wire, shared, encoding) = (&$self.wire, &*$self.shared, $self.sink.out.encoding);
        let mut call = $call;
        tokio::select! {
            biased;
            done = &mut call => done,
            () = $self.terminate.cancelled() => {
                cancel.terminate(exec::cancel::Reason::Shutdown);
                // Its result still counts, because a commit in progress is not stopped. No further message is read.
                tokio::select! {
                    biased;
                    done = call => done,
                    never = Box::pin($crate::conn::hang_up_if_sick($self.gateway, wire)) => never,
                }
            }
            () = async {
                tokio::select! {
                    biased;
                    // A busy statement has used up the task's cooperative budget whenever this is polled.
                    () = tokio::task::coop::unconstrained(disconnected(reader, buf, shared)) => {}
                    () = wire.pass_notices(shared, encoding) => {}
                }
            } => {
                cancel.terminate(exec::cancel::Reason::Disconnect);
                let _ = call.await;
                return Err(Closing::Quiet);
            }
        }
    }};
}

// It uses the macro.
mod command;

struct Connection<'a, R, W> {
    gateway: &'a Gateway,
    reader: R,
    buf: BytesMut,
    framer: Framer,
    sink: ClientSink<W>,
    /// The sink's, for the time when a call of the session has borrowed the sink.
    wire: Wire<W>,
    session: Session,
    shared: Arc<SessionShared>,
    cancel: CancelHandle,
    drain: Watched<'a>,
    terminate: Watched<'a>,
    /// Only a replication connection has it.
    replication: Option<Arc<dyn Replication>>,
    /// After an error in the extended protocol, all messages up to Sync are ignored.
    skip_to_sync: bool,
}

impl<R, W> Connection<'_, R, W>
where
    R: AsyncRead + Unpin + Send,
    W: AsyncWrite + Unpin + Send,
{
    async fn run(&mut self, terminate: &CancellationToken) -> Result<(), Closing> {
        self.sink.flush().await?;
        let admission = self.gateway.node.coordinator.settings().admission.clone();
        let shared = self.shared.clone();
        // A long computation keeps this task from noticing these events by itself. Its statement sees the handle.
        let is_abandoned = || {
            admission::charge_so_far();
            if base::long_polls::is_long() {
                if terminate.is_cancelled() {
                    shared.cancel.terminate(exec::cancel::Reason::Shutdown);
                } else if shared.connection.socket.is_peer_gone() {
                    shared.cancel.terminate(exec::cancel::Reason::Disconnect);
                }
            }
            None
        };
        loop {
            let frame = self.next_frame().await?;
            {
                let handling = std::pin::pin!(self.handle(frame));
                let mut paced = std::pin::pin!(admission.paced_message(handling));
                let metered = std::future::poll_fn(|cx| shared.metered(|| paced.as_mut().poll(cx)));
                watch(&is_abandoned, std::pin::pin!(metered)).await?;
            }
            if self.sink.is_full() {
                self.sink.flush().await?;
            }
        }
    }

    async fn next_frame(&mut self) -> Result<Frame, Closing> {
        // The last statement may have changed the encoding.
        self.framer.encoding = self.sink.out.encoding;
        loop {
            if let Some(frame) = self.framer.next(&mut self.buf).map_err(Closing::Fatal)? {
                return Ok(frame);
            }
            let may_notify = self.session.is_outside_transaction() && self.sink.out.buf.is_empty();
            tokio::select! {
                biased;
                error = self.cancel.ended() => return Err(Closing::Fatal(error)),
                () = self.drain.cancelled(), if self.session.status() == TxnStatus::Idle => {
                    // Whatever the client sends meanwhile is not run.
                    let _ = tokio::time::timeout(DRAIN_PAUSE, self.reader.read_buf(&mut self.buf)).await;
                    return Err(Closing::Fatal(shutting_down()));
                }
                () = self.terminate.cancelled() => return Err(Closing::Fatal(shutting_down())),
                read = self.reader.read_buf(&mut self.buf) => {
                    if !matches!(read, Ok(n) if n > 0) {
                        return Err(Closing::Quiet);
                    }
                }
                () = self.session.notified(), if may_notify => {
                    self.session.deliver_notifications(&mut self.sink);
                    self.sink.flush().await?;
                }
                error = idle_too_long(self.session.idle_limit()) => return Err(Closing::Fatal(error)),
            }
        }
    }

    async fn handle(&mut self, frame: Frame) -> Result<(), Closing> {
        let message = match frame {
            Frame::Message(message) => message,
            // After a failed COPY the client may still send data. It is ignored.
            Frame::CopyData(_) => return Ok(()),
            Frame::FunctionCall(_) if self.skip_to_sync => return Ok(()),
            Frame::FunctionCall(body) => return Box::pin(self.function_call(body)).await,
            Frame::Invalid { kind, .. } | Frame::TooLong { kind, .. }
                if self.skip_to_sync && kind != b'S' =>
            {
                return Ok(());
            }
            Frame::Invalid { kind, error } => {
                self.skip_to_sync = false;
                return self.fail(is_extended(kind), &error).await;
            }
            Frame::TooLong { kind, bytes } => {
                let max = self.gateway.config.statement_bytes_max;
                let error = Error::new(
                    sqlstate::PROGRAM_LIMIT_EXCEEDED,
                    format!("message of {bytes} bytes is longer than max_statement_bytes ({max})"),
                );
                return self.fail(is_extended(kind), &error).await;
            }
        };
        if self.skip_to_sync
            && !matches!(*message, PgWireFrontendMessage::Sync(_) | PgWireFrontendMessage::Terminate(_))
        {
            return Ok(());
        }
        match *message {
            PgWireFrontendMessage::Query(query) => self.simple(&query.query).await,
            PgWireFrontendMessage::Parse(parse) => self.parse(parse).await,
            PgWireFrontendMessage::Bind(bind) => self.bind(bind).await,
            PgWireFrontendMessage::Describe(describe) => self.describe(&describe).await,
            PgWireFrontendMessage::Execute(execute) => {
                let portal = execute.name.unwrap_or_default();
                self.execute(&portal, usize::try_from(execute.max_rows).unwrap_or(0)).await
            }
            PgWireFrontendMessage::Close(close) => {
                let name = close.name.unwrap_or_default();
                match close.target_type {
                    b'S' => self.session.close_statement(&name),
                    b'P' => self.session.close_portal(&name),
                    other => return self.fail(true, &bad_target("CLOSE", other)).await,
                }
                self.sink.out.close_complete();
                Ok(())
            }
            PgWireFrontendMessage::Flush(_) => Ok(self.sink.flush().await?),
            PgWireFrontendMessage::Sync(_) => self.sync().await,
            PgWireFrontendMessage::Terminate(_) => Err(Closing::Terminate),
            // The end of a COPY that has failed.
            PgWireFrontendMessage::CopyDone(_) | PgWireFrontendMessage::CopyFail(_) => Ok(()),
            _ => Err(Closing::Fatal(Error::new(sqlstate::PROTOCOL_VIOLATION, "unexpected message"))),
        }
    }

    async fn simple(&mut self, sql: &str) -> Result<(), Closing> {
        if let Some(replication) = self.replication.clone().filter(|it| it.is_command(sql)) {
            return Box::pin(self.command(replication, sql)).await;
        }
        self.sink.describe_rows = true;
        let mut done = watched!(self, self.session.simple(sql, &mut self.sink));
        while let Ok(Completion::CopyIn) = done {
            done = Box::pin(self.copy_in()).await?;
        }
        self.sink.describe_rows = false;
        if let Err(error) = done {
            let error = self.sink.failed.take().unwrap_or(error);
            self.error(&error)?;
        }
        self.ready().await?;
        Ok(self.sink.flush().await?)
    }

    async fn parse(&mut self, parse: Parse) -> Result<(), Closing> {
        let name = parse.name.unwrap_or_default();
        match watched!(self, self.session.parse(&name, &parse.query, &parse.type_oids)) {
            Ok(()) => {
                self.sink.out.parse_complete();
                Ok(())
            }
            Err(error) => self.fail(true, &error).await,
        }
    }

    async fn bind(&mut self, bind: Bind) -> Result<(), Closing> {
        let portal = bind.portal_name.unwrap_or_default();
        let statement = bind.statement_name.unwrap_or_default();
        let formats = formats(&bind.parameter_format_codes)
            .and_then(|params| Ok((params, formats(&bind.result_column_format_codes)?)));
        let bound = match formats {
            Ok((params, results)) => {
                watched!(self, self.session.bind(&portal, &statement, &bind.parameters, &params, &results))
            }
            Err(error) => Err(error),
        };
        match bound {
            Ok(()) => {
                self.sink.out.bind_complete();
                Ok(())
            }
            Err(error) => self.fail(true, &error).await,
        }
    }

    async fn describe(&mut self, describe: &Describe) -> Result<(), Closing> {
        let name = describe.name.as_deref().unwrap_or_default();
        let described = match describe.target_type {
            b'S' => match watched!(self, self.session.describe_statement(name)) {
                Ok((params, fields)) => {
                    self.sink.out.parameters(params.iter().map(|ty| ty.oid()).collect());
                    self.sink.out.fields(fields.as_deref(), &[])
                }
                Err(error) => Err(error),
            },
            b'P' => match watched!(self, self.session.describe_portal(name)) {
                Ok(described) => {
                    let (fields, formats) = described.unzip();
                    self.sink.out.fields(fields.as_deref().map(Vec::as_slice), &formats.unwrap_or_default())
                }
                Err(error) => Err(error),
            },
            other => Err(bad_target("DESCRIBE", other)),
        };
        match described {
            Ok(()) => Ok(()),
            Err(error) => self.fail(true, &error).await,
        }
    }

    async fn execute(&mut self, portal: &str, rows_max: usize) -> Result<(), Closing> {
        let sync_follows = self.framer.next_is_sync(&self.buf);
        let mut done = watched!(self, self.session.execute(portal, rows_max, sync_follows, &mut self.sink));
        while let Ok(Completion::CopyIn) = done {
            done = Box::pin(self.copy_in()).await?;
        }
        match done {
            Ok(completion) => {
                self.sink.out.complete(&completion);
                Ok(())
            }
            Err(error) => {
                let error = self.sink.failed.take().unwrap_or(error);
                self.fail(true, &error).await
            }
        }
    }

    async fn function_call(&mut self, body: Bytes) -> Result<(), Closing> {
        if let Err(error) =
            watched!(self, Box::pin(function_call::run(&mut self.session, body, &mut self.sink)))
        {
            let error = self.sink.failed.take().unwrap_or(error);
            self.session.fail();
            self.error(&error)?;
        }
        self.sync().await
    }

    async fn sync(&mut self) -> Result<(), Closing> {
        self.skip_to_sync = false;
        if let Err(error) = watched!(self, self.session.sync(&mut self.sink)) {
            self.error(&error)?;
        }
        self.ready().await?;
        Ok(self.sink.flush().await?)
    }

    /// COPY FROM STDIN: receives data until the client sends CopyDone. The inner result is that of the statement.
    async fn copy_in(&mut self) -> Result<Result<Completion, Error>, Closing> {
        self.sink.flush().await?;
        loop {
            admission::yield_point().await;
            let failed = match self.next_frame().await? {
                Frame::CopyData(data) => {
                    let data = self.with_arrived_data(data);
                    match watched!(self, self.session.copy_data(data)) {
                        Ok(()) => continue,
                        Err(error) => error,
                    }
                }
                Frame::Message(message) => match *message {
                    PgWireFrontendMessage::CopyDone(_) => {
                        return Ok(watched!(self, self.session.copy_done(&mut self.sink)));
                    }
                    PgWireFrontendMessage::CopyFail(fail) => {
                        return Ok(Err(self.session.copy_fail(&fail.message).await));
                    }
                    // Clients may send these directly after Execute.
                    PgWireFrontendMessage::Flush(_) | PgWireFrontendMessage::Sync(_) => continue,
                    PgWireFrontendMessage::Terminate(_) => return Err(Closing::Terminate),
                    _ => Error::new(
                        sqlstate::PROTOCOL_VIOLATION,
                        "unexpected message type during COPY from stdin",
                    ),
                },
                Frame::FunctionCall(_) => Error::new(
                    sqlstate::PROTOCOL_VIOLATION,
                    "unexpected function call during COPY from stdin",
                ),
                Frame::Invalid { error, .. } => error,
                Frame::TooLong { bytes, .. } => Error::new(
                    sqlstate::PROGRAM_LIMIT_EXCEEDED,
                    format!("COPY message of {bytes} bytes is too long"),
                ),
            };
            self.session.copy_fail(&failed.fields().message).await;
            // The client may still send data of this COPY. `handle` ignores it.
            return Ok(Err(failed));
        }
    }

    /// Appends the data of the next messages of a COPY, as far as they have arrived and the session wants them.
    fn with_arrived_data(&mut self, first: Bytes) -> Bytes {
        let mut room = self.session.copy_bytes_wanted().saturating_sub(first.len());
        let mut joined = Vec::new();
        while room > 0 && self.framer.next_may_be_copy_data(&self.buf, room) {
            if let Ok(Some(Frame::CopyData(data))) = self.framer.next(&mut self.buf) {
                if joined.is_empty() {
                    joined.extend_from_slice(&first);
                }
                joined.extend_from_slice(&data);
                // Empty messages must end the loop too.
                room -= data.len().max(1);
                continue;
            }
            self.buf.reserve(READ_AHEAD_BYTES / 2);
            // The next read finds the end of the connection again.
            if !matches!(self.reader.read_buf(&mut self.buf).now_or_never(), Some(Ok(1..))) {
                break;
            }
        }
        if joined.is_empty() { first } else { joined.into() }
    }

    /// ReadyForQuery, after pending notifications.
    async fn ready(&mut self) -> Result<(), Closing> {
        // Only those that wait now: new ones may arrive faster than the client reads.
        let mut left = self.session.unread_notifications();
        while left > 0 {
            let delivered = self.session.deliver_notifications(&mut self.sink);
            if delivered == 0 || delivered >= left {
                break;
            }
            left -= delivered;
            self.sink.flush().await?;
        }
        self.sink.ready(self.session.status());
        Ok(())
    }

    /// An error outside a running statement.
    async fn fail(&mut self, extended: bool, error: &Error) -> Result<(), Closing> {
        self.session.fail();
        self.error(error)?;
        if extended {
            self.skip_to_sync = true;
        } else {
            self.ready().await?;
        }
        Ok(self.sink.flush().await?)
    }

    /// Sends an error. Some errors end the session, and so the connection.
    fn error(&mut self, error: &Error) -> Result<(), Closing> {
        self.gateway.node.count_shown_error(error);
        if matches!(error.code(), sqlstate::ADMIN_SHUTDOWN | sqlstate::TRANSACTION_TIMEOUT)
            && !error.fields().is_raised
        {
            return Err(Closing::Fatal(error.clone()));
        }
        self.sink.out.error(ErrorSeverity::Error, &with_hint(error));
        Ok(())
    }
}

/// Resolves when the client has disconnected. Keeps what it sends until then in `buf`, up to a limit.
async fn disconnected<R: AsyncRead + Unpin>(reader: &mut R, buf: &mut BytesMut, session: &SessionShared) {
    while buf.len() < READ_AHEAD_BYTES {
        match reader.read_buf(buf).await {
            Ok(n) if n > 0 => {}
            _ => return,
        }
    }
    // The end of the stream is behind input that is not read now.
    let interval = session.settings().connection_check_interval();
    let Some(interval) = interval else { return std::future::pending().await };
    loop {
        tokio::time::sleep(interval).await;
        if session.connection.socket.is_peer_gone() {
            return;
        }
    }
}

/// Resolves with the error that ends the session when the client has been idle for longer than the limit.
async fn idle_too_long(limit: Option<(Duration, Error)>) -> Error {
    match limit {
        Some((limit, error)) => {
            tokio::time::sleep(limit).await;
            error
        }
        None => std::future::pending().await,
    }
}

/// The formats that the codes of a message name.
pub fn formats(codes: &[i16]) -> Result<Vec<Format>, Error> {
    let format = |code: &i16| match code {
        0 => Ok(Format::Text),
        1 => Ok(Format::Binary),
        other => {
            Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, format!("unsupported format code: {other}")))
        }
    };
    codes.iter().map(format).collect()
}

fn bad_target(message: &str, kind: u8) -> Error {
    Error::new(sqlstate::PROTOCOL_VIOLATION, format!("invalid {message} message subtype {kind}"))
}

/// The error for a client for which the node has no room.
pub fn too_many_clients() -> Error {
    Error::new(sqlstate::TOO_MANY_CONNECTIONS, "sorry, too many clients already")
}

/// The error for a client that arrives during a drain.
pub fn no_new_sessions() -> Error {
    Error::new(sqlstate::CANNOT_CONNECT_NOW, "the database system is shutting down")
}

fn shutting_down() -> Error {
    Error::new(sqlstate::ADMIN_SHUTDOWN, "terminating connection due to administrator command")
}
