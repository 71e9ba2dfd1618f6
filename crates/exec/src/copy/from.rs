//! COPY … FROM STDIN: inserts batches of rows.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use datum::charset::Encoding;
use datum::error::sqlstate;
use datum::{Batch, ColumnType, Datum, Error, Result};
use exec_operators::dml::first_error::is_about_row;
use exec_operators::dml::insert::make_rows;
use exec_operators::dml::target::Target;
use exec_operators::dml::{RowWriter, boxed, foreign_keys};
use exec_operators::triggers::Operation;
use exec_operators::{Cx, StatementState, eval_rows};
use exec_state::api::Sink as _;
use exec_state::copy_progress::{CopyCounts, CopyKind, CopyProgress};
use exec_state::error::client_gone;
use sql::statement::{Copy, CopyFormat, CopyWhat};

use super::encoding_of;
use super::reader::Reader;
use super::skipping::{SkippedLines, check_domains};
use crate::session::{Output, Session, cancellable, utf8};

/// The maximum number of characters of a line or value in a message.
const SHOWN_MAX: usize = 100;

base::threshold! {
    /// The rows that COPY FROM inserts at once.
    ROWS: usize = 1024, Count "sql.copy_batch_rows", drawn 1..=16;
    /// COPY FROM inserts fewer rows at once if their lines have this size.
    BYTES: usize = 1 << 20, Bytes "sql.copy_batch_bytes", drawn 64..=(4 << 10);
}

/// A COPY FROM STDIN under way.
pub(crate) struct CopyIn {
    copy: Box<Copy>,
    reader: Reader,
    /// The values of lines that are not written yet.
    batch: Batch,
    /// The beginnings of these lines, for error messages.
    texts: Texts,
    /// The values of one line.
    row: Vec<Datum>,
    state: StatementState,
    rows: u64,
    progress: CopyProgress,
    /// With `ON_ERROR ignore`.
    skipped: Option<SkippedLines>,
    names: Vec<String>,
    types: Vec<ColumnType>,
    /// The encoding of the data, unless it is UTF8.
    encoding: Option<&'static Encoding>,
    /// The deadline of the statement.
    deadline: Option<tokio::time::Instant>,
    /// It was part of a simple query.
    pub simple: bool,
}

impl Session {
    /// Starts a COPY FROM STDIN.
    pub(crate) async fn copy_from(
        &mut self,
        copy: Box<Copy>,
        simple: bool,
        output: &mut Output<'_, '_>,
    ) -> Result<()> {
        let CopyWhat::From { table, columns, .. } = &copy.what else { return Ok(()) };
        let names: Vec<String> = columns.iter().map(|c| table.columns[*c].name.clone()).collect();
        let types: Vec<ColumnType> = columns.iter().map(|c| table.columns[*c].ty).collect();
        let deadline = self.statement_deadline();
        let state = self.statement_state(Arc::from([]))?;
        let encoding = encoding_of(&copy.options, self.shared());
        let (_, node) = self.parts()?;
        let progress = CopyProgress::begin(node, &state.session.shared, copy.table, CopyKind::FromClient);
        let binary = copy.options.format == CopyFormat::Binary;
        let count = columns.len();
        let reader = Reader::new(copy.options.clone(), count);
        let width = if copy.options.default.is_some() { 2 * count } else { count };
        let skipped = copy.options.skipping.map(SkippedLines::new);
        self.set_copy(CopyIn {
            copy,
            reader,
            batch: Batch::new(width),
            texts: Texts::default(),
            row: Vec::with_capacity(count),
            state,
            rows: 0,
            progress,
            skipped,
            names,
            types,
            encoding,
            deadline,
            simple,
        });
        output.sink.copy_in(binary, count).map_err(client_gone)?;
        output.sink.flush().await.map_err(client_gone)
    }

    /// Processes data (`None`: the end). Returns the number of rows so far. At the end and after an error the copy is
    /// dropped.
    pub(crate) async fn copy_step(&mut self, mut copy: CopyIn, data: Option<Bytes>) -> Result<u64> {
        let (cancel, deadline) = (self.shared().cancel.clone(), copy.deadline);
        let last = data.is_none();
        let memory = self.memory.clone();
        let work = async {
            if let Some(data) = &data {
                copy.progress.add(CopyCounts { bytes: data.len() as u64, ..CopyCounts::default() });
                match copy.encoding.filter(|_| copy.copy.options.format != CopyFormat::Binary) {
                    None => copy.reader.push(data)?,
                    Some(encoding) => copy.reader.push(encoding.decode(data)?.as_bytes())?,
                }
            }
            let mut cx = self.cx(&mut copy.state)?;
            let session = cx.session().clone();
            if let Some(operation) = triggered(&copy.copy, &cx) {
                boxed(operation.before_statement(&mut cx)).await?;
            }
            loop {
                let found = copy.reader.next(last, &copy.names).map_err(|error| {
                    with_context(error, &copy.copy, copy.reader.line, None, &copy.reader.text())
                })?;
                if !found {
                    break;
                }
                copy.row.clear();
                let types = (&copy.names[..], &copy.types[..]);
                let mut converted =
                    values(types, copy.encoding, &copy.copy, &copy.reader, &*session, &mut copy.row);
                if converted.is_ok() && copy.skipped.is_some() {
                    converted =
                        boxed(check_domains(&mut copy.row, &copy.types, &copy.reader.defaults, &mut cx))
                            .await;
                }
                if let Err(error) = converted {
                    let Some(skipped) = &mut copy.skipped else { return Err(error) };
                    skipped.skip(error, copy.row.len(), &copy.names, &copy.reader, &cx)?;
                    let has_many_notices = session.shared.notices.lock().should_spill();
                    if has_many_notices {
                        Box::pin(session.shared.spill_notices(cx.node, &memory)).await?;
                    }
                    continue;
                }
                if copy.copy.options.default.is_some() {
                    mark_defaults(&copy.copy, &copy.reader, &mut copy.row)?;
                }
                copy.texts.numbers.push(copy.reader.line);
                copy.batch.push(copy.row.drain(..));
                copy.texts.push(copy.reader.line_bytes());
                copy.texts.whole_bytes += copy.reader.fields().flatten().map(<[u8]>::len).sum::<usize>();
                if copy.batch.len() >= ROWS.get() || copy.texts.whole_bytes >= BYTES.get() {
                    let empty = Batch::with_capacity(copy.batch.width(), ROWS.get());
                    let batch = std::mem::replace(&mut copy.batch, empty);
                    let texts = std::mem::take(&mut copy.texts);
                    let rows = write(&copy.copy, batch, &texts, &mut cx).await?;
                    copy.progress.add(texts.counts(rows));
                    copy.rows += rows;
                }
            }
            if last {
                let batch = std::mem::replace(&mut copy.batch, Batch::new(copy.names.len()));
                let texts = std::mem::take(&mut copy.texts);
                let rows = write(&copy.copy, batch, &texts, &mut cx).await?;
                if let Some(skipped) = &copy.skipped {
                    skipped.finish(&cx);
                }
                copy.progress.add(texts.counts(rows));
                copy.rows += rows;
                if let Some(operation) = triggered(&copy.copy, &cx) {
                    boxed(operation.after_statement(&mut cx)).await?;
                }
                foreign_keys::finish(&mut cx).await?;
                cx.keep_notifications();
            }
            Ok(())
        };
        cancellable(&cancel, deadline, work).await?;
        let rows = copy.rows;
        if last {
            self.parts()?.0.last_copy = Some(Box::new(copy.progress.status()));
        } else {
            self.set_copy(copy);
        }
        Ok(rows)
    }
}

/// The beginnings of several lines, in one buffer.
#[derive(Default)]
struct Texts {
    bytes: Vec<u8>,
    ends: Vec<usize>,
    /// The numbers of the lines.
    numbers: Vec<u64>,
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
    fn counts(&self, rows: u64) -> CopyCounts {
        CopyCounts { bytes: 0, rows, excluded_rows: (self.ends.len() as u64).saturating_sub(rows) }
    }

    fn get(&self, i: usize) -> String {
        let start = i.checked_sub(1).and_then(|before| self.ends.get(before)).copied().unwrap_or(0);
        let end = self.ends.get(i).copied().unwrap_or(start);
        String::from_utf8_lossy(&self.bytes[start..end]).into_owned()
    }
}

/// Cuts a text to the length that messages show.
pub(super) fn cut(text: &str) -> String {
    match text.char_indices().nth(SHOWN_MAX) {
        Some((at, _)) => format!("{}...", &text[..at]),
        None => text.to_owned(),
    }
}

/// Adds the CONTEXT of an error: `COPY t, line 3, column b: "x"`.
fn with_context(
    mut error: Error,
    copy: &Copy,
    line: u64,
    column: Option<(&str, Option<&[u8]>)>,
    text: &str,
) -> Error {
    let table = match &copy.what {
        CopyWhat::From { table, .. } => table.name.as_str(),
        CopyWhat::To(_) => "",
    };
    let binary = copy.options.format == CopyFormat::Binary;
    let context = match column {
        Some((name, _)) if binary => format!("COPY {table}, line {line}, column {name}"),
        Some((name, Some(value))) => {
            format!("COPY {table}, line {line}, column {name}: \"{}\"", cut(&String::from_utf8_lossy(value)))
        }
        Some((name, None)) => format!("COPY {table}, line {line}, column {name}: null input"),
        None if binary => format!("COPY {table}, line {line}"),
        None => format!("COPY {table}, line {line}: \"{}\"", cut(text)),
    };
    error.fields_mut().context.get_or_insert(context);
    error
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

/// The operation of a COPY into a table or view that has triggers for it.
fn triggered<'c>(copy: &'c Copy, cx: &Cx<'_>) -> Option<Operation<'c>> {
    let CopyWhat::From { table, .. } = &copy.what else { return None };
    let event = catalog::TriggerEvent::Insert;
    let fires = |table: &Arc<catalog::TableDescriptor>| {
        table.triggers.list.iter().any(|trigger| trigger.events.contains(&event))
    };
    let has_triggers = fires(table)
        || (table.is_tree() && cx.session().catalog.snapshot.with_descendants(table.id).iter().any(fires));
    has_triggers.then_some(Operation { table, event, assigned: &[] })
}

/// Writes one line with triggers. Returns whether it gave a row.
async fn write_line(target: &Target<'_>, copy: &Copy, line: &[Datum], cx: &mut Cx<'_>) -> Result<bool> {
    let CopyWhat::From { row, filter, .. } = &copy.what else { return Ok(false) };
    let row = eval_rows(cx, |eval| target.inserted_row(row, line, eval)).await?;
    if let Some(filter) = filter
        && !eval_rows(cx, |eval| filter.eval_bool(&row, eval)).await?
    {
        return Ok(false);
    }
    Ok(target.insert(row, cx).await?.is_some())
}

/// Writes lines one by one. Returns the number of rows.
async fn write_lines(copy: &Copy, batch: &Batch, texts: &Texts, cx: &mut Cx<'_>) -> Result<u64> {
    let CopyWhat::From { table, checks, .. } = &copy.what else { return Ok(0) };
    let (target, mut count) = (Target::new(table, checks, &[], cx)?, 0);
    for (i, line) in batch.rows().enumerate() {
        let written = boxed(write_line(&target, copy, line, cx)).await.map_err(|mut error| {
            // The context of a trigger function comes first.
            let inner = error.fields_mut().context.take();
            let mut error = with_context(error, copy, texts.numbers[i], None, &texts.get(i));
            if let (Some(inner), Some(context)) = (inner, &mut error.fields_mut().context) {
                *context = format!("{inner}\n{context}");
            }
            error
        });
        count += u64::from(written?);
    }
    Ok(count)
}

/// Writes a batch of lines. Returns the number of rows.
async fn write(copy: &Copy, batch: Batch, texts: &Texts, cx: &mut Cx<'_>) -> Result<u64> {
    let CopyWhat::From { table, row, checks, filter, .. } = &copy.what else { return Ok(0) };
    if batch.is_empty() {
        return Ok(0);
    }

    // A volatile function sees the rows before its own.
    let mut exprs = row.iter().chain(checks.iter().map(|(_, check)| check)).chain(filter);
    // The expression of a generated column contains the defaults that it reads, and must not draw other values.
    let repeats_default = table.columns.iter().zip(row).any(|(column, value)| {
        matches!(column.generated, catalog::Generated::Stored { .. })
            && value.volatility() == datum::volatility::Volatility::Volatile
    });
    if repeats_default || triggered(copy, cx).is_some() || exprs.any(sql_eval::Expr::may_write) {
        return boxed(write_lines(copy, &batch, texts, cx)).await;
    }
    let at_line = |error: Error, i: usize| {
        let mut error = error;
        let line = texts.numbers[i];
        error.fields_mut().context.get_or_insert(format!("COPY {}, line {line}", table.name));
        error
    };
    let writer = RowWriter::new(table, cx)?;
    let made = make_rows(&batch, row, checks, &writer, cx).await;
    let rows = match made {
        Ok(rows) => rows,
        // An earlier line may have a duplicate key, or WHERE may exclude the bad line.
        Err(error) if is_about_row(&error) => {
            return boxed(write_lines(copy, &batch, texts, cx)).await;
        }
        // Converts the lines one by one to find the wrong one.
        Err(error) => {
            for (i, line) in batch.rows().enumerate() {
                let mut one = Batch::new(line.len());
                one.push_row(line);
                if let Err(error) = make_rows(&one, row, checks, &writer, cx).await {
                    return Err(with_context(error, copy, texts.numbers[i], None, &texts.get(i)));
                }
            }
            return Err(error);
        }
    };
    let mut kept: Vec<&[Datum]> = Vec::with_capacity(rows.len());
    {
        for row in rows.rows() {
            let keep = match filter {
                Some(filter) => cx.waiting(|cx| filter.eval_bool(row, &cx.eval())).await?,
                None => true,
            };
            if keep {
                kept.push(row);
            }
        }
    }
    if let Err(error) = writer.insert(&kept, cx).await {
        return Err(at_line(error, kept.len().saturating_sub(1)));
    }
    foreign_keys::inserted(table, &kept, cx).await?;
    Ok(kept.len() as u64)
}
