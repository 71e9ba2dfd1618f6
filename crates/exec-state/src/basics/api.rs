//! The interface between a front end (the wire protocol) and a session.
//!
//! A `exec::Session` is one client connection's state apart from bytes: settings, transaction, prepared
//! statements, portals. The gateway turns messages into these calls and [`Sink`] calls into messages.
//!
//! Rust compiles the body of an `async fn` in the crate that polls it. So the public methods of the session and the node
//! return boxed futures and are not generic, and the path of a statement is compiled here only.

use std::ops::Range;
use std::sync::Arc;

use catalog::Snapshot;
use datum::{Batch, ColumnType, Datum, Error, FormatSettings};
use proto::BoxFuture;

use crate::basics::error::client_gone;

/// What a client sends to open a session.
#[derive(Clone, Debug, Default)]
pub struct Startup {
    /// Role name.
    pub user: String,
    /// Database name; the user's name if empty.
    pub database: String,
    /// Settings given at start-up (`application_name`, `client_encoding`, and those of `options=-c …`).
    pub settings: Vec<(String, String)>,
    /// `replication=database`: the client may send the commands of logical replication.
    pub is_replication: bool,
    /// Peer address, for pg_stat_activity.
    pub peer: String,
    /// The connection, which gets the keepalives of the session.
    pub socket: base::env::Socket,
    /// The result of the TLS handshake, if there was one.
    pub tls: Option<security::Encrypted>,
    /// The catalog of the client's credentials, if it was authenticated.
    pub catalog: Option<LoginCatalog>,
    /// The method and the identity of the authentication, if the client has proved one.
    pub system_user: Option<String>,
}

/// Transaction status as ReadyForQuery shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnStatus {
    /// `I`
    Idle,
    /// `T`
    InTransaction,
    /// `E`
    Failed,
}

/// A column of a result.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    /// Name.
    pub name: String,
    /// Base table OID or 0.
    pub table_oid: u32,
    /// Attnum or 0.
    pub column_id: u16,
    /// Type and modifier.
    pub ty: ColumnType,
    /// The modifier that clients see. For a domain it is that of the base type.
    pub shown_typmod: i32,
}

impl Field {
    /// A column that comes from no table.
    pub fn computed(name: &str, ty: ColumnType) -> Field {
        Field { name: name.to_owned(), table_oid: 0, column_id: 0, ty, shown_typmod: ty.shown_typmod() }
    }
}

/// Text or binary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// 0
    Text,
    /// 1
    Binary,
}

/// Severity of a notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// NOTICE
    Notice,
    /// WARNING
    Warning,
    /// INFO
    Info,
    /// LOG
    Log,
    /// DEBUG
    Debug,
}

/// How the execution of a statement or portal ended.
#[derive(Clone, Debug, PartialEq)]
pub enum Completion {
    /// CommandComplete with this tag, e.g. `SELECT 3`.
    Done(String),
    /// PortalSuspended: the row limit was reached.
    Suspended,
    /// EmptyQueryResponse.
    Empty,
    /// The statement is COPY … FROM STDIN: [`Sink::copy_in`] has been called; the caller now feeds
    /// `Session::copy_data`, then `copy_done` (whose completion is the statement's) or `copy_fail`.
    CopyIn,
}

/// Receives a session's results. Its methods write into a buffer, and only [`Sink::flush`] waits. An `Err` stops the
/// statement.
pub trait Sink: Send {
    /// RowDescription (simple protocol; in the extended protocol only Describe gives it). `formats` has the format of
    /// each column, or is empty for text: a binary cursor returns binary columns.
    fn fields(&mut self, fields: &[Field], formats: &[Format]) -> Result<(), ClientGone>;
    /// DataRows. Takes rows until none is left or the sink is full.
    fn rows(&mut self, rows: &mut Rows<'_>) -> Result<(), ClientGone>;
    /// CommandComplete, EmptyQueryResponse (simple protocol only, between statements of one string).
    fn complete(&mut self, completion: &Completion);
    /// NoticeResponse.
    fn notice(&mut self, severity: Severity, notice: &Error);
    /// NoticeResponse for a notice of [`SessionShared::tell`](crate::session::SessionShared::tell), which is no result.
    fn tell(&mut self, notice: &Error) {
        self.notice(Severity::Notice, notice);
    }
    /// ParameterStatus: a reported setting changed.
    fn parameter(&mut self, name: &str, value: &str);
    /// NotificationResponse.
    fn notification(&mut self, pid: i32, channel: &str, payload: &str);
    /// CopyInResponse.
    fn copy_in(&mut self, binary: bool, columns: usize) -> Result<(), ClientGone>;
    /// CopyOutResponse.
    fn copy_out(&mut self, binary: bool, columns: usize) -> Result<(), ClientGone>;
    /// CopyData of several rows, one message per row, because drivers expect that. `ends` holds the end offset of each
    /// row.
    fn copy_rows(&mut self, data: &[u8], ends: &[usize]) -> Result<(), ClientGone>;
    /// CopyDone.
    fn copy_done(&mut self) -> Result<(), ClientGone>;
    /// Whether the buffer must be flushed before it gets more. A sink without a client never is.
    fn is_full(&self) -> bool {
        false
    }
    /// Sends the buffer. A slow client makes the statement wait here.
    fn flush(&mut self) -> BoxFuture<'_, Result<(), ClientGone>> {
        Box::pin(async { Ok(()) })
    }
}

/// Gives back-pressure: flushes a sink that is full.
pub async fn flush_if_full(sink: &mut dyn Sink) -> datum::Result<()> {
    if sink.is_full() { sink.flush().await.map_err(client_gone) } else { Ok(()) }
}

/// The rows of a batch that a [`Sink`] has not taken yet. Rows may share a large value, so even a small batch can be
/// too long a text for one buffer.
#[derive(Clone)]
pub struct Rows<'a> {
    /// The type of each column.
    pub types: &'a [ColumnType],
    /// The format of each column.
    pub formats: &'a [Format],
    /// How values are written as text.
    pub settings: &'a FormatSettings,
    batch: &'a Batch,
    left: Range<usize>,
}

impl<'a> Rows<'a> {
    pub fn new(
        batch: &'a Batch,
        types: &'a [ColumnType],
        formats: &'a [Format],
        settings: &'a FormatSettings,
    ) -> Rows<'a> {
        Rows { types, formats, settings, batch, left: 0..batch.len() }
    }
}

impl<'a> Iterator for Rows<'a> {
    type Item = &'a [Datum];

    #[inline]
    fn next(&mut self) -> Option<&'a [Datum]> {
        self.left.next().map(|at| self.batch.row(at))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.left.size_hint()
    }
}

impl ExactSizeIterator for Rows<'_> {}

/// The client's connection broke.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientGone;

// The gateway also calls `Session::fail(&mut self)` (async) when it finds an error itself (a message that is too long
// or not UTF-8, a wrong Describe target). It fails an open transaction as a statement's error would.

/// The catalog that a client was authenticated with. The password and the session must belong to one role, even if
/// the name passes to another role meanwhile.
#[derive(Clone)]
pub struct LoginCatalog(pub(crate) Arc<Snapshot>);

impl std::fmt::Debug for LoginCatalog {
    /// A catalog contains verifiers, which must not get into a log.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "catalog {}", self.0.version)
    }
}

/// The result of a function that returns `void`. It is not NULL.
pub fn void() -> Datum {
    Datum::text("")
}
