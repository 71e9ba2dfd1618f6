//! COPY … FROM: inserts batches of rows.

use std::sync::Arc;

use bytes::Bytes;
use datum::error::sqlstate;
use datum::{Batch, ColumnType, Datum, Error, Result};
use exec_operators::dml::first_error::is_about_row;
use exec_operators::dml::insert::make_rows;
use exec_operators::dml::target::Target;
use exec_operators::dml::{RowWriter, boxed, foreign_keys};
use exec_operators::triggers::Operation;
use exec_operators::{Cx, StatementState, eval_rows};
use exec_state::basics::api::Sink as _;
use exec_state::basics::error::{client_gone, is_retryable};
use exec_state::observation::copy_progress::{CopyCounts, CopyKind, CopyProgress};
use sql::statement::{Copy, CopyFormat, CopyWhat};

use super::encoding_of;
use super::lines::{Lines, Texts};
use super::skipping::{SkippedLines, check_domains};
use crate::session::{Output, Session, cancellable};

/// The maximum number of characters of a line or value in a message.
pub(super) const SHOWN_MAX: usize = 100;

/// A COPY FROM under way.
pub(crate) struct CopyIn {
    copy: Arc<Copy>,
    lines: Box<Lines>,
    state: StatementState,
    triggers: KnownTriggers,
    pub(super) rows: u64,
    progress: CopyProgress,
    /// With `ON_ERROR ignore`.
    skipped: Option<SkippedLines>,
    /// The deadline of the statement.
    deadline: Option<tokio::time::Instant>,
    /// It was part of a simple query.
    pub simple: bool,
}

impl CopyIn {
    /// See [`Session::copy_bytes_wanted`].
    pub(crate) fn bytes_wanted(&self) -> usize {
        self.lines.bytes_wanted()
    }
}

impl Session {
    /// Starts a COPY FROM STDIN.
    pub(crate) async fn copy_from(
        &mut self,
        copy: Box<Copy>,
        simple: bool,
        output: &mut Output<'_, '_>,
    ) -> Result<()> {
        let begun = self.begin_copy(copy, CopyKind::FromClient, simple)?;
        let (binary, count) = (begun.copy.options.format == CopyFormat::Binary, begun.lines.names.len());
        self.set_copy(begun);
        output.sink.copy_in(binary, count).map_err(client_gone)?;
        output.sink.flush().await.map_err(client_gone)
    }

    /// A COPY FROM that has no data yet.
    pub(super) fn begin_copy(&mut self, copy: Box<Copy>, kind: CopyKind, simple: bool) -> Result<CopyIn> {
        let CopyWhat::From { table, columns, .. } = &copy.what else {
            return Err(Error::internal("COPY TO takes no data"));
        };
        let names: Vec<String> = columns.iter().map(|c| table.columns[*c].name.clone()).collect();
        let types: Vec<ColumnType> = columns.iter().map(|c| table.columns[*c].ty).collect();
        let deadline = self.statement_deadline();
        let state = self.statement_state(Arc::from([]))?;
        let encoding = encoding_of(&copy.options, self.shared());
        let (_, node) = self.parts()?;
        let progress = CopyProgress::begin(node, &state.session.shared, copy.table, kind);
        let skipped = copy.options.skipping.map(SkippedLines::new);
        let copy: Arc<Copy> = Arc::from(copy);
        let lines = Box::new(Lines::new(copy.clone(), names, types, encoding));
        Ok(CopyIn { copy, lines, state, triggers: None, rows: 0, progress, skipped, deadline, simple })
    }

    /// Processes data (`None`: the end). Returns the number of rows so far. At the end and after an error the copy is
    /// dropped.
    pub(crate) async fn copy_step(&mut self, copy: CopyIn, data: Option<Bytes>) -> Result<u64> {
        let is_last = data.is_none();
        let copy = self.feed_copy(copy, data).await?;
        let rows = copy.rows;
        if !is_last {
            self.set_copy(copy);
        }
        Ok(rows)
    }

    /// Inserts the lines that the data complete (`None`: all that are left).
    pub(super) async fn feed_copy(&mut self, mut copy: CopyIn, data: Option<Bytes>) -> Result<CopyIn> {
        let (cancel, deadline) = (self.shared().cancel.clone(), copy.deadline);
        let last = data.is_none();
        let memory = self.memory.clone();
        let work = async {
            let mut lines = copy.lines;
            if let Some(data) = &data {
                copy.progress.add(CopyCounts { bytes: data.len() as u64, ..CopyCounts::default() });
                lines.push(data)?;
            }
            let mut cx = self.cx(&mut copy.state)?;
            let session = cx.session().clone();
            if let Some(operation) = triggered(&copy.copy, &mut copy.triggers, &cx) {
                boxed(operation.before_statement(&mut cx)).await?;
            }
            while lines.advance(last)? {
                let mut converted = lines.convert(&session);
                if converted.is_ok() && copy.skipped.is_some() {
                    let Lines { row, types, reader, .. } = &mut *lines;
                    converted = boxed(check_domains(row, types, &reader.defaults, &mut cx)).await;
                }
                if let Err(error) = converted {
                    let Some(skipped) = &mut copy.skipped else { return Err(error) };
                    skipped.skip(error, lines.row.len(), &lines.names, &lines.reader, &cx)?;
                    let has_many_notices = session.shared.notices.lock().should_spill();
                    if has_many_notices {
                        Box::pin(session.shared.spill_notices(&cx.node.temp_files, &memory)).await?;
                    }
                    continue;
                }
                lines.keep()?;
                while lines.is_full() {
                    let (batch, texts) = lines.take();
                    let reading = lines.read_ahead(last, cx.node, session.clone(), deadline);
                    let (ahead, rows) = futures::future::join(
                        reading,
                        write(&copy.copy, &mut copy.triggers, batch, &texts, &mut cx),
                    )
                    .await;
                    // The errors of earlier lines come first.
                    let rows = rows?;
                    copy.progress.add(texts.counts(rows));
                    copy.rows += rows;
                    lines = ahead?;
                    cx.yield_point().await?;
                }
            }
            if last {
                let (batch, texts) = lines.take();
                let rows = write(&copy.copy, &mut copy.triggers, batch, &texts, &mut cx).await?;
                if let Some(skipped) = &copy.skipped {
                    skipped.finish(&cx);
                }
                copy.progress.add(texts.counts(rows));
                copy.rows += rows;
                if let Some(operation) = triggered(&copy.copy, &mut copy.triggers, &cx) {
                    boxed(operation.after_statement(&mut cx)).await?;
                }
                foreign_keys::finish(&mut cx).await?;
                cx.keep_notifications();
            }
            Ok(lines)
        };
        copy.lines = cancellable(&cancel, deadline, work).await?;
        if last {
            self.parts()?.0.last_copy = Some(Box::new(copy.progress.status()));
        }
        Ok(copy)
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
pub(super) fn with_context(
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

/// Whether a COPY fires triggers in this catalog. The answer costs a look at each partition.
type KnownTriggers = Option<(Arc<catalog::Snapshot>, bool)>;

/// The operation of a COPY into a table or view that has triggers for it.
fn triggered<'c>(copy: &'c Copy, known: &mut KnownTriggers, cx: &Cx<'_>) -> Option<Operation<'c>> {
    let CopyWhat::From { table, .. } = &copy.what else { return None };
    let event = catalog::TriggerEvent::Insert;
    let fires = |table: &Arc<catalog::TableDescriptor>| {
        table.triggers.list.iter().any(|trigger| trigger.events.contains(&event))
    };
    let catalog = &cx.session().catalog.snapshot;
    let has_triggers = match known.as_ref() {
        Some((seen, has_triggers)) if Arc::ptr_eq(seen, catalog) => *has_triggers,
        _ => fires(table) || (table.is_tree() && catalog.with_descendants(table.id).iter().any(fires)),
    };
    *known = Some((catalog.clone(), has_triggers));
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
async fn write(
    copy: &Copy,
    triggers: &mut KnownTriggers,
    batch: Batch,
    texts: &Texts,
    cx: &mut Cx<'_>,
) -> Result<u64> {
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
    if repeats_default || triggered(copy, triggers, cx).is_some() || exprs.any(sql_eval::Expr::may_write) {
        return boxed(write_lines(copy, &batch, texts, cx)).await;
    }
    let at_line = |error: Error, i: usize| {
        let mut error = error;
        let line = texts.numbers[i];
        error.fields_mut().context.get_or_insert(format!("COPY {}, line {line}", table.name));
        error
    };
    let writer = RowWriter::new(table, cx)?.leaving_triggers();
    let made = make_rows(&batch, row, checks, &writer, cx).await;
    let rows = match made {
        // A partition has got a trigger before the batch locked it (K16).
        Ok(_) if triggered(copy, triggers, cx).is_some() => {
            return boxed(write_lines(copy, &batch, texts, cx)).await;
        }
        Ok(rows) => rows,
        // The wait for a partition has failed.
        Err(error) if is_retryable(&error) || error.code() == sqlstate::LOCK_NOT_AVAILABLE => {
            return Err(error);
        }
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
