//! [`Session`]: runs one statement at a time, and prints its result or its error.

use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use bytes::Bytes;
use futures::{SinkExt as _, TryStreamExt as _};
use import::Statement;
use tokio::runtime::Runtime;
use tokio::time::Instant;
use tokio_postgres::error::{ErrorPosition, SqlState};
use tokio_postgres::types::Type;
use tokio_postgres::{Row, SimpleQueryMessage};

use super::SqlOptions;
use super::connect::{Connection, Interrupted, Target, connect};
use super::input::{Input, Line};
use super::interrupt::Interrupt;
use super::output::{self, Expanded, Format, Printer};

/// The data of `COPY FROM` are sent in messages of about this size.
const COPY_CHUNK_BYTES: usize = 64 << 10;
/// How long the shell waits for the end of its connection.
const CLOSE_WITHIN: Duration = Duration::from_secs(1);

/// The connection of the shell, with the state of its transaction.
pub struct Session {
    /// What `\getenv` has read.
    pub variables: BTreeMap<String, String>,
    /// Set by `\x`.
    pub expanded: Expanded,
    /// Set by `\timing`.
    pub is_timed: bool,
    /// The key of `\restrict`, until `\unrestrict` repeats it.
    pub restriction: Option<String>,
    connection: Connection,
    runtime: Runtime,
    interrupt: Interrupt,
    format: Format,
    transaction: Transaction,
    is_open: bool,
}

/// The state of the transaction block. The driver hides what the server reports, so the session follows it itself.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Transaction {
    /// Each statement commits.
    None,
    /// After `BEGIN`.
    Open,
    /// A statement has failed, so that `COMMIT` rolls back.
    Failed,
}

/// Where `COPY FROM STDIN` reads.
pub enum CopyData<'a> {
    /// All of standard input.
    Stdin,
    /// The lines after the statement, up to `\.`.
    Lines(&'a mut Input),
}

/// Why the shell cannot go on with its input.
pub enum Failure {
    /// A statement or a command has failed, and the error is printed.
    Reported,
    /// Ctrl-C.
    Interrupted,
    /// Standard output cannot be written.
    Output(io::Error),
    /// Anything else. It ends an interactive session too.
    Other(anyhow::Error),
}

impl From<anyhow::Error> for Failure {
    fn from(error: anyhow::Error) -> Failure {
        Failure::Other(error)
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure::Output(error)
    }
}

impl From<tokio_postgres::Error> for Failure {
    fn from(error: tokio_postgres::Error) -> Failure {
        Failure::Other(error.into())
    }
}

impl Session {
    /// Connects.
    pub fn open(options: &SqlOptions) -> Result<Session> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let connection = runtime.block_on(connect(Target::of(options)))?;
        let listening = async { Interrupt::listen(connection.client.cancel_token(), connection.tls.clone()) };
        let interrupt = runtime.block_on(listening)?;
        let (format, transaction) = (options.format, Transaction::None);
        Ok(Session {
            variables: BTreeMap::new(),
            expanded: Expanded::Off,
            is_timed: false,
            restriction: None,
            connection,
            runtime,
            interrupt,
            format,
            transaction,
            is_open: true,
        })
    }

    /// Replaces the connection. After a failure, the old one is as it was.
    pub fn reconnect(&mut self, target: Target) -> Result<(), Failure> {
        let new = match self.runtime.block_on(self.interrupt.connecting(connect(target))) {
            None => return Err(Failure::Interrupted),
            Some(Err(error)) if error.is::<Interrupted>() => return Err(Failure::Interrupted),
            Some(connected) => connected?,
        };
        self.interrupt.follow(new.client.cancel_token(), new.tls.clone());
        close(&self.runtime, std::mem::replace(&mut self.connection, new));
        if std::mem::replace(&mut self.transaction, Transaction::None) != Transaction::None {
            output::complain("WARNING: the open transaction was rolled back");
        }
        Ok(())
    }

    /// Runs a statement. `script` names its file.
    pub fn run(
        &mut self,
        statement: &Statement,
        script: Option<&str>,
        data: CopyData,
    ) -> Result<(), Failure> {
        let (sql, words) = (statement.text.as_str(), statement.words());
        if statement.may_write && statement.copy_direction() == Some("TO") {
            // The driver stops reading after the data, so it would hide a commit that fails.
            output::complain(
                "ERROR: this shell cannot COPY the result of a statement that changes rows\n\
                 HINT: Run the statement without COPY, and use --format csv.",
            );
            return Err(Failure::Reported);
        }
        let mut printer = Printer::new(self.format, self.expanded);
        let begun = Instant::now();
        self.interrupt.begin();
        let done = self.runtime.block_on(async {
            match statement.copy_direction() {
                Some("FROM") => self.copy_from(sql, data).await.map(Some),
                Some(_) => self.copy_to(sql, &mut printer).await.map(|()| None),
                None => self.query(sql, &mut printer).await,
            }
        });
        let (is_cancelled, took) = (self.interrupt.end(), begun.elapsed());
        let done = done.and_then(|count| {
            let tag = count.map(|count| tag(&words, count, self.transaction));
            self.transaction = transaction_after(&words, self.transaction);
            Ok(printer.finish(tag.as_deref())?)
        });
        // The rows before an error come first.
        drop(printer);
        let done = done.map_err(|failure| self.fail(failure, statement, script));
        if self.is_timed && matches!(done, Ok(()) | Err(Failure::Reported)) {
            self.say(&format!("Time: {:.3} ms", took.as_secs_f64() * 1000.0))?;
        }
        unless_cancelled(done, is_cancelled)
    }

    /// Prints the result of a query of the shell's own. Its parameters and columns are text.
    pub fn show(&mut self, sql: &str, parameters: &[Option<&str>]) -> Result<(), Failure> {
        let (names, rows) = self.fetch(sql, parameters)?;
        let mut printer = Printer::new(self.format, self.expanded);
        printer.begin(names.iter().map(String::as_str))?;
        for row in rows {
            printer.row(&(0..row.len()).map(|at| row.try_get(at)).collect::<Result<Vec<_>, _>>()?)?;
        }
        Ok(printer.finish(None)?)
    }

    /// Runs such a query, and returns its first column.
    pub fn first_column(&mut self, sql: &str, parameters: &[Option<&str>]) -> Result<Vec<String>, Failure> {
        let (_, rows) = self.fetch(sql, parameters)?;
        Ok(rows.iter().map(|row| row.try_get(0)).collect::<Result<Vec<String>, _>>()?)
    }

    /// Prints a message of the shell. Beside CSV, it goes to standard error.
    pub fn say(&self, message: &str) -> Result<(), Failure> {
        let message = output::printable(message);
        match self.format {
            Format::Table => writeln!(io::stdout(), "{message}")?,
            Format::Csv => output::complain(&message),
        }
        Ok(())
    }

    /// What the connection was opened with.
    pub fn target(&self) -> &Target {
        &self.connection.target
    }

    /// The database, the role and the server, for people.
    pub fn place(&self) -> &str {
        &self.connection.place
    }

    /// The prompt: `*` in a transaction, `!` in a failed one.
    pub fn prompt(&self, continues: bool) -> String {
        let mark = match self.transaction {
            Transaction::None => "",
            Transaction::Open => "*",
            Transaction::Failed => "!",
        };
        format!(
            "{}{}{mark}> ",
            output::printable(&self.connection.database),
            if continues { '-' } else { '=' }
        )
    }

    /// The state of the transaction block.
    pub fn transaction(&self) -> Transaction {
        self.transaction
    }

    /// False when the connection is lost.
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// Says goodbye to the server.
    pub fn close(self) {
        if self.is_open {
            close(&self.runtime, self.connection);
        }
    }

    /// The names of the columns, and the rows.
    fn fetch(&mut self, sql: &str, parameters: &[Option<&str>]) -> Result<(Vec<String>, Vec<Row>), Failure> {
        let client = &self.connection.client;
        self.interrupt.begin();
        let done = self.runtime.block_on(async {
            let prepared = client.prepare_typed(sql, &vec![Type::TEXT; parameters.len()]).await?;
            let names: Vec<String> =
                prepared.columns().iter().map(|column| column.name().to_owned()).collect();
            let rows: Vec<Row> =
                client.query_raw(&prepared, parameters.iter().copied()).await?.try_collect().await?;
            Ok::<_, Failure>((names, rows))
        });
        let is_cancelled = self.interrupt.end();
        unless_cancelled(
            done.map_err(|failure| self.fail(failure, &Statement::default(), None)),
            is_cancelled,
        )
    }

    /// Prints the rows. Without a result set, returns the number of rows that the statement has changed.
    async fn query(&self, sql: &str, printer: &mut Printer) -> Result<Option<u64>, Failure> {
        let mut messages = pin!(self.connection.client.simple_query_raw(sql).await?);
        let (mut has_rows, mut count) = (false, 0);
        while let Some(message) = messages.try_next().await? {
            match message {
                SimpleQueryMessage::RowDescription(columns) => {
                    has_rows = true;
                    printer.begin(columns.iter().map(|column| column.name()))?;
                }
                // Megabytes of rows may be on their way after Ctrl-C.
                SimpleQueryMessage::Row(_) if self.interrupt.is_cancelled() => printer.skip_row(),
                SimpleQueryMessage::Row(row) => {
                    printer.row(&(0..row.len()).map(|at| row.try_get(at)).collect::<Result<Vec<_>, _>>()?)?;
                }
                SimpleQueryMessage::CommandComplete(rows) => count = rows,
                _ => {}
            }
        }
        Ok((!has_rows).then_some(count))
    }

    async fn copy_to(&self, sql: &str, printer: &mut Printer) -> Result<(), Failure> {
        let mut chunks = pin!(self.connection.client.copy_out(sql).await?);
        while let Some(chunk) = chunks.try_next().await? {
            printer.copy_data(&chunk)?;
        }
        Ok(())
    }

    /// If this returns early, the driver tells the server that the copy has failed.
    async fn copy_from(&self, sql: &str, mut data: CopyData<'_>) -> Result<u64, Failure> {
        let mut sink = pin!(self.connection.client.copy_in::<_, Bytes>(sql).await?);
        if matches!(&data, CopyData::Lines(input) if input.is_interactive()) {
            output::complain(r"Enter the rows. End with \. on a line of its own.");
        }
        loop {
            // A request to cancel cannot end a wait for input, so Ctrl-C must end the process.
            if self.interrupt.end() {
                return Err(Failure::Interrupted);
            }
            let (chunk, is_last) = data.chunk()?;
            self.interrupt.begin();
            sink.send(chunk.into()).await?;
            if is_last {
                return Ok(sink.finish().await?);
            }
        }
    }

    /// Prints an error of the server, and finds out what has become of the transaction and the connection.
    fn fail(&mut self, failure: Failure, statement: &Statement, script: Option<&str>) -> Failure {
        let error = match failure {
            Failure::Other(error) => match error.downcast::<tokio_postgres::Error>() {
                Ok(error) => error,
                Err(other) => return Failure::Other(other),
            },
            Failure::Interrupted => {
                self.probe();
                return failure;
            }
            Failure::Reported | Failure::Output(_) => return failure,
        };
        let Some(refusal) = error.as_db_error() else { return self.lost(error) };
        let before = match refusal.position() {
            Some(ErrorPosition::Original(position)) => position.saturating_sub(1) as usize,
            _ => 0,
        };
        let line = statement.line + statement.text.chars().take(before).filter(|c| *c == '\n').count();
        output::report(script.map(|name| format!("{name}:{line}")).as_deref(), refusal);
        self.probe();
        Failure::Reported
    }

    fn probe(&mut self) {
        match self.runtime.block_on(self.connection.client.batch_execute("SELECT 1")) {
            Ok(()) => self.transaction = Transaction::None,
            Err(error) if error.code() == Some(&SqlState::IN_FAILED_SQL_TRANSACTION) => {
                self.transaction = Transaction::Failed;
            }
            Err(_) => self.is_open = !self.connection.client.is_closed(),
        }
    }

    /// The driver has failed. The server may have given a reason when it closed the connection.
    fn lost(&mut self, error: tokio_postgres::Error) -> Failure {
        if !error.is_closed() {
            return anyhow!(error).context("cannot read the result").into();
        }
        self.is_open = false;
        let ended = async { tokio::time::timeout(CLOSE_WITHIN, &mut self.connection.driver).await };
        if let Ok(Ok(Some(reason))) = self.runtime.block_on(ended)
            && let Some(reason) = reason.as_db_error()
        {
            output::report(None, reason);
            return Failure::Reported;
        }
        anyhow!("the connection was lost; the outcome of the last statement is unknown").into()
    }
}

impl CopyData<'_> {
    /// The next data, and whether they are the last.
    fn chunk(&mut self) -> Result<(Vec<u8>, bool), Failure> {
        let mut chunk = Vec::new();
        let CopyData::Lines(input) = self else {
            let read = io::stdin().take(COPY_CHUNK_BYTES as u64).read_to_end(&mut chunk);
            let is_last = read.context("cannot read standard input")? < COPY_CHUNK_BYTES;
            return Ok((chunk, is_last));
        };
        while chunk.len() < COPY_CHUNK_BYTES {
            match input.bytes(">> ")? {
                Line::Text(line) if !matches!(&line[..], b"\\." | b"\\.\n" | b"\\.\r\n") => {
                    chunk.extend(line)
                }
                Line::Text(_) | Line::End => return Ok((chunk, true)),
                Line::Interrupted => return Err(Failure::Interrupted),
            }
        }
        Ok((chunk, false))
    }
}

fn close(runtime: &Runtime, connection: Connection) {
    let Connection { client, driver, .. } = connection;
    drop(client);
    drop(runtime.block_on(async { tokio::time::timeout(CLOSE_WITHIN, driver).await }));
}

fn unless_cancelled<T>(done: Result<T, Failure>, is_cancelled: bool) -> Result<T, Failure> {
    match done {
        Ok(_) | Err(Failure::Reported) if is_cancelled => Err(Failure::Interrupted),
        other => other,
    }
}

/// What is printed for a statement without a result set. The driver keeps only the number of the server's tag.
fn tag(words: &[&str], count: u64, before: Transaction) -> String {
    let changes_rows = |word: &str| matches!(word, "INSERT" | "UPDATE" | "DELETE" | "MERGE" | "COPY");
    let verb = match words {
        ["COMMIT" | "END", ..] if before == Transaction::Failed => return "ROLLBACK".to_owned(),
        ["WITH", rest @ ..] => rest.iter().find(|word| changes_rows(word)),
        _ => words.first(),
    };
    match verb.copied().unwrap_or("OK") {
        verb if count > 0 || changes_rows(verb) => format!("{verb} {count}"),
        verb => verb.to_owned(),
    }
}

/// The state after a statement that has succeeded.
fn transaction_after(words: &[&str], before: Transaction) -> Transaction {
    match words {
        ["BEGIN" | "START", ..]
        | ["ROLLBACK", "TO", ..]
        | ["ROLLBACK", "WORK" | "TRANSACTION", "TO", ..]
        | ["COMMIT" | "END" | "ROLLBACK" | "ABORT", .., "AND", "CHAIN"] => Transaction::Open,
        ["COMMIT" | "END" | "ROLLBACK" | "ABORT", ..] => Transaction::None,
        _ => before,
    }
}
