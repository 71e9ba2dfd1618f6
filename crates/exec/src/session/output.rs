//! [`Output`]: results that are held back from the client while the statement may still be retried.

use std::sync::Arc;

use base::memory::Account;
use catalog::SessionCatalog;
use datum::{Batch, ColumnType, FormatSettings, Result};
use exec_operators::batch_bytes;
use exec_state::basics::api::{Field, Format, Rows, Sink as _, flush_if_full};
use exec_state::basics::error::{client_gone, out_of_memory};

use super::replay::Recorder;

base::threshold! {
    /// Results up to this size are held back until their transaction has ended, so that it can be retried.
    HELD_BYTES_MAX: u64 = 64 << 10, Bytes "contention.held_result_bytes", drawn 64..=(4 << 10);
    /// Results above this size count as the session's memory while they are sent.
    LARGE_BYTES: u64 = 1 << 20, Bytes "sql.reserved_result_bytes", drawn 64..=(4 << 10);
}

/// Results for the client.
pub(crate) struct Output<'r, 's> {
    pub sink: &'r mut Recorder<'s>,
    /// Whether to send a description of the columns.
    describe: bool,
    described: bool,
    /// The columns and the settings for their text, once they are known.
    columns: Option<(Arc<Vec<Field>>, Arc<FormatSettings>)>,
    types: Vec<ColumnType>,
    formats: Vec<Format>,
    /// The catalog for the names of objects (regclass …), if there are such columns.
    objects: Option<SessionCatalog>,
    held: Vec<Batch>,
    held_bytes: u64,
    /// For large results while they are sent. Only in a process with little memory.
    memory: Option<Account>,
}

impl<'r, 's> Output<'r, 's> {
    pub fn new(sink: &'r mut Recorder<'s>, describe: bool, memory: &Account) -> Output<'r, 's> {
        Output {
            sink,
            describe,
            described: false,
            columns: None,
            types: Vec::new(),
            formats: Vec::new(),
            objects: None,
            held: Vec::new(),
            held_bytes: 0,
            memory: datum::value_limit::lowered().map(|_| memory.clone()),
        }
    }

    /// The statement returns rows with these columns.
    pub fn columns(
        &mut self,
        fields: &Arc<Vec<Field>>,
        formats: Vec<Format>,
        settings: &Arc<FormatSettings>,
    ) {
        self.columns = Some((fields.clone(), settings.clone()));
        self.types = fields.iter().map(|field| field.ty).collect();
        self.formats = formats;
        self.described = !self.describe;
    }

    /// Whether there are text columns of regclass or similar types, which show names.
    pub fn has_objects(&self) -> bool {
        (0..self.types.len()).any(|column| self.is_object(column))
    }

    fn is_object(&self, column: usize) -> bool {
        datum::text::objects::may_have_names(self.types[column].ty)
            && self.formats.get(column) != Some(&Format::Binary)
    }

    /// Sets the catalog for the names of objects.
    pub fn name_objects(&mut self, catalog: SessionCatalog) {
        self.objects = Some(catalog);
    }

    /// Replaces OIDs by names.
    fn named(&self, catalog: &SessionCatalog, batch: &Batch) -> Batch {
        let mut out = Batch::with_capacity(batch.width(), batch.len());
        for row in batch.rows() {
            out.push(row.iter().enumerate().map(|(column, value)| {
                if self.is_object(column) {
                    system_views::named_object(catalog, self.types[column].ty, value)
                } else {
                    value.clone()
                }
            }));
        }
        out
    }

    /// The statement returns no rows.
    pub fn no_columns(&mut self) {
        self.described = true;
    }

    /// Adds rows. If `may_send`, sends them once much has been collected.
    pub async fn push(&mut self, batch: Batch, may_send: bool) -> Result<()> {
        self.hold(batch);
        if may_send && self.held_bytes > HELD_BYTES_MAX.get() {
            self.flush().await?;
        }
        Ok(())
    }

    /// Whether no rows wait here.
    pub fn has_sent_all(&self) -> bool {
        self.held.is_empty()
    }

    /// Adds rows, and sends nothing.
    pub fn hold(&mut self, batch: Batch) {
        let batch = match &self.objects {
            Some(catalog) => self.named(catalog, &batch),
            None => batch,
        };
        self.held_bytes += batch_bytes(&batch);
        self.held.push(batch);
    }

    /// Sends the collected results, and does not leave them in the buffer of the connection.
    pub async fn send_now(&mut self) -> Result<()> {
        self.flush().await?;
        self.sink.flush().await.map_err(client_gone)
    }

    /// Sends the collected results.
    pub async fn flush(&mut self) -> Result<()> {
        if !self.described {
            self.described = true;
            let fields = self.columns.as_ref().map_or(&[][..], |(fields, _)| fields);
            self.sink.fields(fields, &self.formats).map_err(client_gone)?;
        }
        if self.held.is_empty() {
            return Ok(());
        }
        let settings = self.columns.as_ref().map_or_else(Arc::default, |(_, settings)| settings.clone());
        // A slow client keeps the values, their text, and the buffer of its connection.
        let bytes = std::mem::take(&mut self.held_bytes);
        // After the commit, an error would tell the client that its statement had no effect.
        let memory = self.memory.as_ref().filter(|_| bytes > LARGE_BYTES.get() && !self.sink.is_stopped());
        let _sending = memory.map(|memory| memory.reserve(bytes * 3)).transpose().map_err(out_of_memory)?;
        for batch in std::mem::take(&mut self.held) {
            let mut rows = Rows::new(&batch, &self.types, &self.formats, &settings);
            while rows.len() > 0 {
                self.sink.rows(&mut rows).map_err(client_gone)?;
                flush_if_full(self.sink).await?;
            }
        }
        Ok(())
    }
}
