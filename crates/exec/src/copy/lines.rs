//! [`Lines`]: turns the data of a COPY FROM into batches of values.
//!
//! ```text
//!   the session's task   read 1 │ write 1 │ write 2 │ write 3 │
//!   another thread              │ read 2  │ read 3  │ the rest of the data
//! ```
//!
//! It reads ahead only within the data that it has. So no line and no error waits for the client's next message.

use std::borrow::Cow;
use std::sync::Arc;

use datum::charset::Encoding;
use datum::error::sqlstate;
use datum::{Batch, ColumnType, Datum, Error, Result, Type};
use exec_state::node::Node;
use exec_state::observation::copy_progress::CopyCounts;
use exec_state::transaction::StatementSession;
use sql::statement::{Copy, CopyFormat, CopyWhat};
use tokio::time::Instant;

use super::from::{SHOWN_MAX, with_context};
use super::reader::Reader;
use crate::session::utf8;

base::threshold! {
    /// The rows that COPY FROM inserts at once.
    ROWS: usize = 1024, Count "sql.copy_batch_rows", drawn 1..=16;
    /// COPY FROM inserts fewer rows at once if their lines have this size.
    BYTES: usize = 1 << 20, Bytes "sql.copy_batch_bytes", drawn 64..=(4 << 10);
    /// If so much data of a COPY FROM is unread, another thread reads the next batch while one is inserted.
    AHEAD_BYTES: usize = 16 << 10, Bytes "sql.copy_ahead_bytes", drawn 1..=256;
    /// After its first batch, COPY FROM joins the messages that have arrived, up to this size.
    JOINED_BYTES: usize = 1 << 20, Bytes "sql.copy_joined_bytes", drawn 64..=(64 << 10);
}

/// The lines of a COPY FROM that are not written yet.
pub(super) struct Lines {
    copy: Arc<Copy>,
    pub reader: Reader,
    pub names: Vec<String>,
    pub types: Vec<ColumnType>,
    /// The values of the reader's line.
    pub row: Vec<Datum>,
    /// The values of the lines that were kept.
    batch: Batch,
    /// The beginnings of these lines, for error messages.
    texts: Texts,
    /// The encoding of the data, unless it is UTF8.
    encoding: Option<&'static Encoding>,
    /// Reading a line has no effect, and its result does not depend on the rows before it.
    is_pure: bool,
}

impl Lines {
    pub fn new(
        copy: Arc<Copy>,
        names: Vec<String>,
        types: Vec<ColumnType>,
        encoding: Option<&'static Encoding>,
    ) -> Lines {
        let count = names.len();
        Lines {
            reader: Reader::new(copy.options.clone(), count),
            row: Vec::with_capacity(count),
            batch: Batch::new(if copy.options.default.is_some() { 2 * count } else { count }),
            texts: Texts::default(),
            is_pure: copy.options.skipping.is_none() && types.iter().all(|ty| has_pure_input(ty.ty)),
            copy,
            names,
            types,
            encoding,
        }
    }

    /// The size up to which joined messages help it to read ahead.
    pub fn bytes_wanted(&self) -> usize {
        // A message is decoded as a whole, so the error of a later one would come before those of earlier lines.
        let is_useful = self.is_pure && self.encoding.is_none() && self.reader.line >= ROWS.get() as u64;
        if is_useful { JOINED_BYTES.get() } else { 0 }
    }

    /// Adds data.
    pub fn push(&mut self, data: &[u8]) -> Result<()> {
        match self.encoding.filter(|_| self.copy.options.format != CopyFormat::Binary) {
            None => self.reader.push(data),
            Some(encoding) => self.reader.push(encoding.decode(data)?.as_bytes()),
        }
    }

    /// Moves to the next line, if it is complete. `last`: there is no more data.
    pub fn advance(&mut self, last: bool) -> Result<bool> {
        let found = self.reader.next(last, &self.names);
        found.map_err(|error| with_context(error, &self.copy, self.reader.line, None, &self.reader.text()))
    }

    /// Fills `row`. After an error it has the values before the invalid one.
    pub fn convert(&mut self, session: &StatementSession) -> Result<()> {
        self.row.clear();
        let columns = (&self.names[..], &self.types[..]);
        values(columns, self.encoding, &self.copy, &self.reader, session, &mut self.row)
    }

    /// Moves `row` into the batch.
    pub fn keep(&mut self) -> Result<()> {
        if self.copy.options.default.is_some() {
            mark_defaults(&self.copy, &self.reader, &mut self.row)?;
        }
        self.texts.numbers.push(self.reader.line);
        self.batch.push(self.row.drain(..));
        self.texts.push(self.reader.line_bytes());
        self.texts.whole_bytes += self.reader.fields().flatten().map(<[u8]>::len).sum::<usize>();
        Ok(())
    }

    /// Whether the batch must be written before the next line is read.
    pub fn is_full(&self) -> bool {
        self.batch.len() >= ROWS.get() || self.texts.whole_bytes >= BYTES.get()
    }

    /// Returns the batch, and begins the next one.
    pub fn take(&mut self) -> (Batch, Texts) {
        let rows = if self.is_full() { self.batch.len() } else { 0 };
        let empty = Batch::with_capacity(self.batch.width(), rows);
        (std::mem::replace(&mut self.batch, empty), std::mem::take(&mut self.texts))
    }

    /// Fills the batch in another thread, if that is possible and pays.
    pub async fn read_ahead(
        mut self: Box<Self>,
        last: bool,
        node: &Node,
        session: Arc<StatementSession>,
        deadline: Option<Instant>,
    ) -> Result<Box<Lines>> {
        if !self.is_pure || self.reader.unread_bytes() < AHEAD_BYTES.get() {
            return Ok(self);
        }
        let reading = node.env.run_blocking(move || {
            let cancel = &session.cancel;
            let outcome =
                base::interrupt::watching(&|| cancel.interrupt(deadline), || self.fill(last, &session));
            match outcome {
                (filled, None) => filled.map(|()| self),
                (_, Some(interrupt)) => Err(cancel.error_for(interrupt)),
            }
        });
        let lines = reading.await?;
        node.counters.copy_lines_ahead.add(lines.batch.len() as u64);
        Ok(lines)
    }

    fn fill(&mut self, last: bool, session: &StatementSession) -> Result<()> {
        while !self.is_full() && self.advance(last)? {
            self.convert(session)?;
            self.keep()?;
        }
        Ok(())
    }
}

/// Whether the input of a type is known to need only the settings for formats.
fn has_pure_input(ty: Type) -> bool {
    use Type as T;
    let ty = ty.innermost();
    matches!(ty, T::Bool | T::Int2 | T::Int4 | T::Int8 | T::Float4 | T::Float8 | T::Numeric)
        || matches!(
            ty,
            T::Text | T::Varchar | T::Bpchar | T::Bytea | T::Json | T::Jsonb | T::Enum(_) | T::Uuid
        )
        || matches!(ty, T::Date | T::Time | T::TimeTz | T::Timestamp | T::TimestampTz | T::Interval)
}

/// The beginnings of several lines, in one buffer.
#[derive(Default)]
pub(super) struct Texts {
    bytes: Vec<u8>,
    ends: Vec<usize>,
    /// The numbers of the lines.
    pub numbers: Vec<u64>,
    /// The size of all values in these lines.
    whole_bytes: usize,
}

impl Texts {
    fn push(&mut self, line: &[u8]) {
        // A character has at most four bytes. One more character shows that the line continues.
        self.bytes.extend_from_slice(&line[..line.len().min(4 * (SHOWN_MAX + 1))]);
        self.ends.push(self.bytes.len());
    }

    /// The progress if these lines have given so many rows.
    pub fn counts(&self, rows: u64) -> CopyCounts {
        CopyCounts { bytes: 0, rows, excluded_rows: (self.ends.len() as u64).saturating_sub(rows) }
    }

    pub fn get(&self, i: usize) -> String {
        let start = i.checked_sub(1).and_then(|before| self.ends.get(before)).copied().unwrap_or(0);
        let end = self.ends.get(i).copied().unwrap_or(start);
        String::from_utf8_lossy(&self.bytes[start..end]).into_owned()
    }
}

/// Converts the fields of a line to values.
fn values(
    (names, types): (&[String], &[ColumnType]),
    encoding: Option<&'static Encoding>,
    copy: &Copy,
    reader: &Reader,
    session: &dyn sql_eval::expr::Session,
    row: &mut Vec<Datum>,
) -> Result<()> {
    // An empty line has one empty field, except in a table without columns.
    if names.is_empty() && copy.options.format != CopyFormat::Binary && reader.line_bytes().is_empty() {
        return Ok(());
    }
    let fields = reader.fields();
    let line = |error: Error| with_context(error, copy, reader.line, None, &reader.text());
    let bad = |message: String| line(Error::new(sqlstate::BAD_COPY_FILE_FORMAT, message));
    if fields.len() > names.len() {
        return Err(bad("extra data after last expected column".to_owned()));
    }
    if let Some(missing) = names.get(fields.len()) {
        return Err(bad(format!("missing data for column \"{missing}\"")));
    }
    for ((field, name), ty) in fields.zip(names).zip(types) {
        let Some(bytes) = field else {
            row.push(Datum::Null);
            continue;
        };
        let value = if copy.options.format == CopyFormat::Binary {
            let ours = match encoding {
                None => Ok(Cow::Borrowed(bytes)),
                Some(encoding) => encoding.decode_binary(ty.ty, bytes),
            };
            ours.and_then(|bytes| datum::binary::from_binary(&bytes, ty.ty))
                .and_then(|value| datum::builtin::tid::after_binary(value, session.format_settings()))
                .and_then(|value| datum::cast::apply_typmod(value, *ty, false))
        } else {
            match utf8(bytes) {
                Ok(text) => sql_eval::functions::read_value(text, *ty, session.format_settings(), session),
                Err(error) => return Err(line(error)),
            }
        };
        row.push(value.map_err(|error| {
            with_context(error, copy, reader.line, Some((name, Some(bytes))), &reader.text())
        })?);
    }
    Ok(())
}

/// Appends to the values of a line whether each of them stands for the default of its column.
fn mark_defaults(copy: &Copy, reader: &Reader, row: &mut Vec<Datum>) -> Result<()> {
    let CopyWhat::From { table, columns, .. } = &copy.what else { return Ok(()) };
    for (at, column) in columns.iter().map(|ordinal| &table.columns[*ordinal]).enumerate() {
        let is_marked = reader.defaults.contains(&at);
        if is_marked
            && column.default.is_none()
            && column.generated == catalog::Generated::No
            && column.ty.domain().is_none()
        {
            let error = Error::new(sqlstate::BAD_COPY_FILE_FORMAT, "unexpected default marker in COPY data")
                .detail(format!("Column \"{}\" has no default value.", column.name));
            return Err(with_context(error, copy, reader.line, None, &reader.text()));
        }
        row.push(Datum::Bool(is_marked));
    }
    Ok(())
}
