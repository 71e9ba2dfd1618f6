//! [`load`]: sends the statements and rows of a source to the database.
//!
//! ```text
//!   thread of the source ── Collector: batches of 4 MB ──► channel ──► Loader: BEGIN; COPY; journal; COMMIT
//! ```
//!
//! If the server refuses a row, the rows before it are loaded first, and then the row is skipped or the import stops.
//! After a lost connection, the journal says whether the last batch was committed.
//! The batches of a large, empty table share one transaction ([`whole_table`]).

mod whole_table;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use base::backoff::Backoff;
use bytes::Bytes;
use futures::SinkExt as _;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, SimpleQueryMessage};

use crate::journal::{self, Journal, Position};
use crate::parts::Parts;
use crate::postgres::reduction::Reduction;
use crate::progress::Progress;
use crate::rejected::Rejected;
use crate::report::{Note, beginning};
use crate::source::{BadRow, CopyTarget, Kind, Output, Row, Source, Statement};

/// Rows are sent in transactions of about this size.
const BATCH_BYTES: usize = 4 << 20;
const BATCH_ROWS: usize = 50_000;
/// As many statements are run in one transaction.
const BATCH_STATEMENTS: usize = 1000;
/// How long to wait for a server that has stopped.
const RECONNECT_MAX: Duration = Duration::from_secs(120);
/// How often one transaction is tried. A statement can lose its connection or conflict each time.
const ATTEMPTS_MAX: u32 = 30;
/// Messages about skipped rows that are printed.
const BAD_ROWS_PRINTED: u64 = 20;

/// What the source's thread sends.
enum Item {
    Statements(Vec<NumberedStatement>),
    Batch(Batch),
}

struct NumberedStatement {
    statement: Statement,
    /// An earlier run has done it. Only the session needs it.
    is_done: bool,
    /// The hash of all items up to this statement.
    hash: u64,
}

/// Rows for one table.
struct Batch {
    target: Arc<CopyTarget>,
    /// The rows in the text format of COPY, each with its line break.
    data: Bytes,
    rows: Vec<BatchRow>,
    /// The rows as they are in the file, if bad rows are skipped.
    raw: Bytes,
    /// It has ended because of its size, so more rows of the table may follow.
    is_full: bool,
}

struct BatchRow {
    line: u64,
    /// The end of the row in [`Batch::data`] and [`Batch::raw`].
    end: usize,
    raw_end: usize,
    /// The hash of all items up to this row.
    hash: u64,
    /// Why it is not loaded.
    bad: Option<String>,
}

/// Collects the rows of a source in batches.
struct Collector {
    items: mpsc::Sender<Item>,
    /// Where the journal was when the import began.
    done: Position,
    position: u64,
    hash: u64,
    target: Option<Arc<CopyTarget>>,
    data: Vec<u8>,
    raw: Vec<u8>,
    rows: Vec<BatchRow>,
    /// Needed statements that follow each other, such as INSERT.
    statements: Vec<NumberedStatement>,
    data_of_statements: usize,
    keeps_raw: bool,
    row_bytes_max: usize,
}

/// The source stops because the loader has failed. The loader's error is the one to show.
#[derive(Debug, thiserror::Error)]
#[error("the import has stopped")]
struct Stopped;

impl Collector {
    fn send(&mut self, item: Item) -> Result<()> {
        self.items.blocking_send(item).map_err(|_| Stopped.into())
    }

    /// Counts an item. Returns whether it was done by an earlier run.
    fn count(&mut self, item: &[u8]) -> Result<bool> {
        self.position += 1;
        self.hash = journal::after(self.hash, item);
        if self.position == self.done.items {
            ensure!(
                self.hash == self.done.hash,
                "the file has changed before the place where its import was interrupted. Drop the tables that were \
                 imported, and start with --again"
            );
        }
        Ok(self.position <= self.done.items)
    }

    fn finish(&mut self) -> Result<()> {
        self.flush()?;
        ensure!(
            self.position >= self.done.items,
            "the file is shorter than when its import was interrupted. Drop the tables that were imported, and start \
             with --again"
        );
        Ok(())
    }

    fn is_full(&self) -> bool {
        self.data.len() + self.raw.len() >= BATCH_BYTES || self.rows.len() >= BATCH_ROWS
    }

    fn flush(&mut self) -> Result<()> {
        if !self.statements.is_empty() {
            let statements = std::mem::take(&mut self.statements);
            self.data_of_statements = 0;
            self.send(Item::Statements(statements))?;
        }
        let Some(target) = self.target.clone().filter(|_| !self.rows.is_empty()) else { return Ok(()) };
        let is_full = self.is_full();
        let capacity = self.data.capacity();
        let data = std::mem::replace(&mut self.data, Vec::with_capacity(capacity)).into();
        let (raw, rows) = (std::mem::take(&mut self.raw).into(), std::mem::take(&mut self.rows));
        self.send(Item::Batch(Batch { target, data, rows, raw, is_full }))
    }

    fn push(&mut self, line: u64, raw: &[u8], bad: Option<String>) -> Result<()> {
        if self.keeps_raw {
            self.raw.extend_from_slice(raw);
        }
        let (end, raw_end) = (self.data.len(), self.raw.len());
        self.rows.push(BatchRow { line, end, raw_end, hash: self.hash, bad });
        if self.is_full() {
            self.flush()?;
        }
        Ok(())
    }
}

impl Output for Collector {
    fn statement(&mut self, statement: Statement) -> Result<()> {
        if !self.rows.is_empty() {
            self.flush()?;
        }
        let is_done = self.count(statement.sql.as_bytes())?;
        if is_done && !statement.kind.is_session() {
            return Ok(());
        }
        let is_alone = statement.kind != Kind::Needed;
        if is_alone {
            self.flush()?;
        }
        self.data_of_statements += statement.sql.len();
        self.statements.push(NumberedStatement { statement, is_done, hash: self.hash });
        if is_alone || self.statements.len() >= BATCH_STATEMENTS || self.data_of_statements >= BATCH_BYTES {
            self.flush()?;
        }
        Ok(())
    }

    fn copy(&mut self, target: &CopyTarget) -> Result<()> {
        self.flush()?;
        self.target = Some(Arc::new(target.clone()));
        Ok(())
    }

    fn row(&mut self, row: &Row<'_>) -> Result<()> {
        let values = row.values.as_bytes();
        if self.count(if row.values.is_computed { row.raw } else { values })? {
            return Ok(());
        }
        if values.len() > self.row_bytes_max {
            let why = format!(
                "the row has {} bytes, more than --max-row-bytes ({})",
                values.len(),
                self.row_bytes_max
            );
            return self.push(row.line, row.raw, Some(why));
        }
        self.data.extend_from_slice(values);
        self.data.push(b'\n');
        self.push(row.line, row.raw, None)
    }

    fn bad_row(&mut self, bad: BadRow<'_>) -> Result<()> {
        if self.count(bad.raw)? {
            return Ok(());
        }
        let column = bad.column.map(|column| format!("column {column}: ")).unwrap_or_default();
        self.push(bad.line, bad.raw, Some(format!("{column}{}", bad.why)))
    }
}

/// How the rows of a file are loaded.
pub struct Settings {
    /// The database.
    pub url: String,
    /// The name of the file, for messages.
    pub file: String,
    /// The first table of the file.
    pub first_table: Option<String>,
    /// The file for rows that cannot be loaded.
    pub rejected: Option<Rejected>,
    /// Greatest size of a row.
    pub row_bytes_max: usize,
}

/// Loads everything that the source gives after the position of the journal.
///
/// # Errors
/// If a row or a needed statement fails, or the server is away for too long.
pub async fn load(
    mut source: Box<dyn Source>,
    progress: &Progress,
    client: Client,
    journal: &mut Journal,
    settings: Settings,
) -> Result<()> {
    let mut loader = Loader { client, journal, settings, progress: progress.clone(), session: Vec::new() };
    for joins_batches in [true, false] {
        let (received, emitting) = emit(source, &loader);
        let is_complete = loader.items(received, joins_batches).await?;
        let (returned, emitted) = emitting.await?;
        if is_complete {
            emitted?;
            break;
        }
        source = returned;
        // The next pass runs the statements for the session again, as a new run would.
        loader.session.clear();
        loader.client = connect(&loader.settings.url).await?;
    }
    loader.journal.finish(&loader.client).await
}

/// Reads the source in a thread, which sends the items after the journal's position, and then gives the source back.
fn emit(
    mut source: Box<dyn Source>,
    loader: &Loader<'_>,
) -> (mpsc::Receiver<Item>, JoinHandle<(Box<dyn Source>, Result<()>)>) {
    let Loader { journal, settings, progress, .. } = loader;
    let (items, received) = mpsc::channel(2);
    let mut collector = Collector {
        items,
        done: journal.position.clone(),
        position: 0,
        hash: 0,
        target: None,
        data: Vec::new(),
        raw: Vec::new(),
        rows: Vec::new(),
        statements: Vec::new(),
        data_of_statements: 0,
        keeps_raw: settings.rejected.is_some(),
        row_bytes_max: settings.row_bytes_max,
    };
    let reading = progress.clone();
    let emitting = tokio::task::spawn_blocking(move || {
        let emitted = source.emit(&reading, &mut collector).and_then(|()| collector.finish());
        (source, emitted)
    });
    (received, emitting)
}

struct Loader<'a> {
    client: Client,
    journal: &'a mut Journal,
    settings: Settings,
    progress: Progress,
    /// The statements that a new connection has to run again.
    session: Vec<String>,
}

impl Loader<'_> {
    /// Loads all items. Returns `false` if joined batches have failed, so that the source must be read again.
    async fn items(&mut self, mut received: mpsc::Receiver<Item>, joins_batches: bool) -> Result<bool> {
        let mut next = received.recv().await;
        while let Some(item) = next.take() {
            let is_large = match &item {
                Item::Batch(batch) => joins_batches && self.begins_large_table(batch).await,
                Item::Statements(_) => false,
            };
            match item {
                Item::Statements(statements) => self.statements(&statements).await?,
                Item::Batch(batch) if is_large => {
                    if !self.whole_table(batch, &mut received, &mut next).await? {
                        return Ok(false);
                    }
                    continue;
                }
                Item::Batch(batch) => self.rows(&batch).await?,
            }
            next = received.recv().await;
        }
        Ok(true)
    }

    /// Runs statements in one transaction. If one of them fails, runs them one by one.
    async fn statements(&mut self, statements: &[NumberedStatement]) -> Result<()> {
        let mut parts = vec![statements];
        while let Some(part) = parts.pop() {
            let [first, ..] = part else { continue };
            let done = match first.is_done {
                true => self.client.batch_execute(&first.statement.sql).await.map_err(anyhow::Error::from),
                false => self.try_statements(part).await?,
            };
            match done {
                Ok(()) if first.statement.kind.is_session() => self.session.push(first.statement.sql.clone()),
                Ok(()) => {}
                Err(error) if first.is_done && first.statement.kind == Kind::Session => return Err(error),
                // The earlier run has listed it.
                Err(_) if first.is_done => {}
                Err(_) if part.len() > 1 => parts.extend(part.chunks(1).rev()),
                Err(error) => self.replace(first, &error).await?,
            }
        }
        Ok(())
    }

    /// Runs what is left of a statement that the server has refused, and lists the rest.
    async fn replace(&mut self, refused: &NumberedStatement, error: &anyhow::Error) -> Result<()> {
        let Statement { sql, line, kind } = &refused.statement;
        let (what, why) = (beginning(sql), describe(error));
        let replacement = match kind {
            Kind::Optional | Kind::OptionalSession => {
                Some(("SELECT 1".to_owned(), vec![format!("{what}: {why}")]))
            }
            Kind::Needed if is_unknown_clause(error) => self.reduce(sql).await?,
            Kind::Needed | Kind::Session => None,
        };
        let Some((sql, notes)) = replacement else { bail!("{}, in: {what}", self.at(*line, &why)) };
        for what in notes {
            self.journal.note(&self.client, Note { line: *line, what }.to_string()).await?;
        }
        let statement = Statement { sql, line: *line, kind: *kind };
        self.try_statements(&[NumberedStatement { statement, is_done: false, hash: refused.hash }]).await?
    }

    /// A definition with all clauses that the server accepts, and notes on the others. `None` if it accepts no part.
    async fn reduce(&mut self, sql: &str) -> Result<Option<(String, Vec<String>)>> {
        let Some(mut reduction) = Reduction::new(sql) else { return Ok(None) };
        if self.rehearse(&reduction.sql()).await?.is_err() {
            return Ok(None);
        }
        let clauses = reduction.clauses();
        let mut groups = vec![&clauses[..]];
        while let Some(group) = groups.pop() {
            reduction.keep(group, true);
            let Err(error) = self.rehearse(&reduction.sql()).await? else { continue };
            reduction.keep(group, false);
            match group {
                _ if !is_unknown_clause(&error) => return Ok(None),
                [] => {}
                [clause] => reduction.refuse(*clause, &describe(&error)),
                _ => groups.extend(group.chunks(group.len().div_ceil(2)).rev()),
            }
        }
        Ok(Some((reduction.sql(), reduction.notes)))
    }

    /// Runs a statement and rolls it back. Returns the error if the server refuses it.
    async fn rehearse(&mut self, sql: &str) -> Result<Result<()>> {
        let mut attempts = 0;
        loop {
            let done = self.client.batch_execute(&format!("BEGIN; {sql}")).await.map_err(anyhow::Error::from);
            match &done {
                Err(error) if is_transient(error) => _ = self.reconnect(error, &mut attempts).await?,
                _ => {
                    self.client.batch_execute("ROLLBACK").await?;
                    return Ok(done);
                }
            }
        }
    }

    /// Runs statements in one transaction. Returns the error if the server refuses one.
    async fn try_statements(&mut self, statements: &[NumberedStatement]) -> Result<Result<()>> {
        let mut next = self.journal.position.clone();
        next.items += statements.len() as u64;
        next.hash = statements.last().map_or(next.hash, |last| last.hash);
        let mut attempts = 0;
        loop {
            let mut rows = 0;
            let done = async {
                self.client.batch_execute("BEGIN").await?;
                for NumberedStatement { statement, .. } in statements {
                    for message in self.client.simple_query(&statement.sql).await? {
                        if let SimpleQueryMessage::CommandComplete(count) = message
                            && is_insert(&statement.sql)
                        {
                            rows += count;
                        }
                    }
                }
                next.rows = self.journal.position.rows + rows;
                self.commit(&next).await
            };
            let Err(error) = done.await else { break };
            if !is_transient(&error) {
                self.client.batch_execute("ROLLBACK").await?;
                return Ok(Err(error));
            }
            if self.reconnect(&error, &mut attempts).await? == next.items {
                break;
            }
        }
        self.journal.position = next;
        Ok(Ok(()))
    }

    /// Loads a batch. If the server refuses it, loads it in smaller parts.
    async fn rows(&mut self, batch: &Batch) -> Result<()> {
        let mut parts = Parts::new(batch.rows.len());
        while let Some(part) = parts.current() {
            match self.part(batch, part.start, part.end, None).await? {
                Ok(()) => parts.loaded(part),
                Err(refusal) if part.len() > 1 => parts.refused(part, refusal.row),
                Err(refusal) => {
                    let why = describe(&refusal.error);
                    self.part(batch, part.start, part.end, Some(&why))
                        .await?
                        .map_err(|refusal| refusal.error)?;
                    parts.skipped();
                }
            }
        }
        Ok(())
    }

    /// Loads a part of a batch in one transaction. Returns the error if the server refuses one of the rows. With
    /// `refused`, this is the reason why the only row is not loaded.
    async fn part(
        &mut self,
        batch: &Batch,
        from: usize,
        to: usize,
        refused: Option<&str>,
    ) -> Result<Result<(), Refusal>> {
        let rows = &batch.rows[from..to];
        let mut next = self.journal.position.clone();
        next.items += rows.len() as u64;
        next.hash = rows.last().map_or(next.hash, |row| row.hash);
        let mut skipped = Vec::new();
        for (at, row) in rows.iter().enumerate() {
            let Some(why) = refused.or(row.bad.as_deref()) else {
                next.rows += 1;
                continue;
            };
            next.bad_rows += 1;
            let message = self.at(row.line, why);
            let Some(rejected) = &mut self.settings.rejected else {
                if at > 0 {
                    // The rows before it are loaded first.
                    return Ok(Err(Refusal { error: anyhow!("{why}"), row: Some(at) }));
                }
                bail!(
                    "{message}. Correct the file and start again, or add --skip-bad-rows FILE; the import continues \
                     after the rows that are loaded"
                );
            };
            let begin = (from + at).checked_sub(1).map_or(0, |before| batch.raw_end(before));
            next.rejected_bytes = rejected
                .add(next.rejected_bytes, &batch.target.header, &batch.raw[begin..row.raw_end])
                .context("cannot write the file for bad rows")?;
            if next.bad_rows <= BAD_ROWS_PRINTED {
                skipped.push(message);
            }
        }
        let begin = from.checked_sub(1).map_or(0, |before| batch.rows[before].end);
        let end = rows.last().map_or(begin, |row| row.end);
        let data = if refused.is_some() { Bytes::new() } else { batch.data.slice(begin..end) };
        let mut attempts = 0;
        loop {
            let Err(error) = self.transaction(&batch.target, data.clone(), &next).await else { break };
            if is_transient(&error) {
                if self.reconnect(&error, &mut attempts).await? == next.items {
                    break;
                }
                continue;
            }
            self.client.batch_execute("ROLLBACK").await?;
            if !is_refusal(&error) {
                let line = rows.first().map_or(0, |row| row.line);
                bail!("{}", self.at(line, &describe(&error)));
            }
            let row = copy_line(&error).and_then(|line| {
                // Only rows without a fault are in the data.
                rows.iter()
                    .enumerate()
                    .filter(|(_, row)| row.bad.is_none())
                    .nth(line.checked_sub(1)?)
                    .map(|(at, _)| at)
            });
            return Ok(Err(Refusal { error, row }));
        }
        self.journal.position = next;
        skipped.iter().for_each(|message| self.progress.println(&format!("skipped {message}")));
        Ok(Ok(()))
    }

    async fn transaction(&mut self, target: &CopyTarget, data: Bytes, next: &Position) -> Result<()> {
        self.client.batch_execute("BEGIN").await?;
        self.copy(target, data).await?;
        self.commit(next).await
    }

    async fn copy(&mut self, target: &CopyTarget, data: Bytes) -> Result<()> {
        if !data.is_empty() {
            let columns: Vec<String> =
                target.columns.iter().map(|column| crate::schema::quote(column)).collect();
            let columns =
                if columns.is_empty() { String::new() } else { format!(" ({})", columns.join(", ")) };
            let sink = self.client.copy_in(&format!("COPY {}{columns} FROM STDIN", target.table)).await?;
            let mut sink = std::pin::pin!(sink);
            sink.send(data).await?;
            sink.finish().await?;
        }
        Ok(())
    }

    /// Stores the position, and ends the transaction.
    async fn commit(&mut self, next: &Position) -> Result<()> {
        if let (false, Some(table)) = (self.journal.has_table, &self.settings.first_table) {
            self.journal.set_first_table(&self.client, table).await?;
        }
        self.journal.advance(&self.client, next).await?;
        Ok(self.client.batch_execute("COMMIT").await?)
    }

    /// Connects again, and counts an attempt of the present transaction. Returns the number of items that are done.
    async fn reconnect(&mut self, why: &anyhow::Error, attempts: &mut u32) -> Result<u64> {
        *attempts += 1;
        ensure!(
            *attempts < ATTEMPTS_MAX,
            "{}, in each of {ATTEMPTS_MAX} attempts; start the import again to continue it",
            describe(why)
        );
        tokio::time::sleep(Duration::from_millis(20) * (*attempts - 1)).await;
        let begin = tokio::time::Instant::now();
        let backoff = Backoff { first: Duration::from_millis(50), max: Duration::from_secs(2) };
        let mut pause = backoff.first;
        self.progress.println(&format!("{}; trying again", describe(why)));
        loop {
            let again = async {
                let client = connect(&self.settings.url).await?;
                for statement in &self.session {
                    client.batch_execute(statement).await?;
                }
                let journal = Journal::read(&client, self.journal.id()).await?;
                anyhow::Ok((client, journal))
            };
            match again.await {
                Ok((client, journal)) => {
                    self.client = client;
                    return Ok(journal.position.items);
                }
                Err(error) if begin.elapsed() > RECONNECT_MAX => {
                    return Err(
                        error.context("the server has stopped; start the import again to continue it")
                    );
                }
                Err(_) => tokio::time::sleep(pause).await,
            }
            pause = backoff.after(pause);
        }
    }

    fn at(&self, line: u64, what: &str) -> String {
        match line {
            0 => format!("{}: {what}", self.settings.file),
            line => format!("{}, line {line}: {what}", self.settings.file),
        }
    }
}

impl Batch {
    fn raw_end(&self, row: usize) -> usize {
        self.rows[row].raw_end
    }
}

/// The server has refused a row.
struct Refusal {
    error: anyhow::Error,
    /// Which one, if it is known.
    row: Option<usize>,
}

/// Connects to the database.
///
/// # Errors
/// If no server answers there, or it refuses the connection.
pub async fn connect(url: &str) -> Result<Client> {
    let (config, tls) = crate::Url::parse(url)?.finish()?;
    let connecting = config.connect(tls);
    let (client, connection) = connecting.await.map_err(|error| {
        anyhow!("cannot connect to {}: {}", crate::place(&config), describe(&error.into()))
    })?;
    tokio::spawn(async move {
        if let Err(error) = connection.await {
            // The next statement fails and reports it.
            drop(error);
        }
    });
    client.batch_execute("SET application_name = 'holdfast import'").await?;
    Ok(client)
}

fn sql_error(error: &anyhow::Error) -> Option<&tokio_postgres::Error> {
    error.downcast_ref()
}

/// Whether the same statement may succeed later.
fn is_transient(error: &anyhow::Error) -> bool {
    let Some(error) = sql_error(error) else { return false };
    match error.code() {
        Some(state) => matches!(state.code().get(..2), Some("08" | "40")) || state.code().starts_with("57P0"),
        None => {
            error.is_closed() || std::error::Error::source(error).is_some_and(|e| e.is::<std::io::Error>())
        }
    }
}

/// Whether a row is at fault: its values, or a constraint.
fn is_refusal(error: &anyhow::Error) -> bool {
    let state = sql_error(error).and_then(tokio_postgres::Error::code).map(SqlState::code);
    state.is_some_and(|code| matches!(code.get(..2), Some("22" | "23" | "54")) || code == "42804")
}

/// Whether the server does not know or accept a part of a statement, as opposed to an object that exists, a missing
/// privilege, or a fault of the server.
fn is_unknown_clause(error: &anyhow::Error) -> bool {
    let state = sql_error(error).and_then(tokio_postgres::Error::code).map(SqlState::code);
    state.is_some_and(|code| match code {
        "42501" | "42710" | "42P07" => false,
        _ => matches!(code.get(..2), Some("0A" | "22" | "3F" | "42" | "54")) || code == "55000",
    })
}

/// The line of the COPY data that the server has refused, from 1.
fn copy_line(error: &anyhow::Error) -> Option<usize> {
    let context = sql_error(error)?.as_db_error()?.where_()?;
    let (_, rest) = context.split_once(", line ")?;
    rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

/// The message of the server, with its details, in one line.
pub fn describe(error: &anyhow::Error) -> String {
    let Some(db) = sql_error(error).and_then(tokio_postgres::Error::as_db_error) else {
        return format!("{error:#}");
    };
    let mut text = db.message().to_owned();
    if let Some(column) = db.where_().and_then(|context| context.split_once(", column ")) {
        text = format!("column {}: {text}", column.1);
    }
    if let Some(detail) = db.detail() {
        text = format!("{text} ({})", detail.trim_end_matches('.'));
    }
    text.replace('\n', " ")
}

/// Whether the statement adds rows, which are counted.
fn is_insert(sql: &str) -> bool {
    sql.get(..6).is_some_and(|word| word.eq_ignore_ascii_case("INSERT"))
}
