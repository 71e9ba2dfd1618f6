//! [`Source`]: reads a CSV file three times: for its encoding, for its types, and for its rows.

use std::io::Read;

use anyhow::{Result, bail};
use base::unicode;
use encoding_rs::Encoding;

use crate::copy_row::CopyRow;
use crate::csv::charset::Charset;
use crate::csv::column::{Choice, Column, follow_clear_columns, shown};
use crate::csv::layout::{self, Layout, LayoutOptions};
use crate::csv::notes::{self, Notes, is_caption, is_total};
use crate::csv::reading::{Conversion, Reader};
use crate::csv::records::{Record, Records};
use crate::csv::spaces::Spaces;
use crate::csv::style::{self, Style};
use crate::csv::target::{Destination, ExistingTable};
use crate::csv::{Decimal, Options, encoding, names, table_name};
use crate::dump::names::is_system_column;
use crate::input::Input;
use crate::progress::Progress;
use crate::report::Plan;
use crate::schema::{self, Name, Table, Type};
use crate::source::{self, BadRow, CopyTarget, Output, Row, Statement};

/// As much of a file is decoded to find its layout.
const HEAD_BYTES: u64 = 1 << 20;

/// As many rows show whether the line before them belongs to the header.
const CAPTION_ROWS: usize = 200;

/// A CSV file as the source of an import.
pub struct Source {
    input: Input,
    options: Options,
    skips_bad_rows: bool,
    is_dry_run: bool,
    row_bytes_max: usize,
    table: Name,
    existing: Option<ExistingTable>,
    reader: Reader,
    planned: Option<LoadPlan>,
}

/// What [`Source::plan`](source::Source::plan) finds out for loading.
struct LoadPlan {
    encoding: Charset,
    layout: Layout,
    style: Style,
    /// For each value of a row.
    columns: Vec<Loaded>,
    before: Vec<Statement>,
    after: Vec<Statement>,
    target: CopyTarget,
}

/// How a value of a row is loaded.
enum Loaded {
    /// It is not.
    No,
    /// In this way.
    Yes { choice: Choice, column: Column },
}

impl Source {
    /// Reads a file for a table.
    ///
    /// # Errors
    /// If the options do not fit.
    pub fn new(input: Input, options: &crate::Options, existing: Option<ExistingTable>) -> Result<Source> {
        let csv = options.csv.clone();
        let reader = Reader {
            booleans: csv.booleans.clone(),
            decimal: csv.decimal.map(|decimal| if decimal == Decimal::Comma { b',' } else { b'.' }),
            date_order: csv.date_order,
        };
        Ok(Source {
            table: table_name(&input, &csv)?,
            input,
            skips_bad_rows: options.skip_bad_rows.is_some(),
            is_dry_run: options.dry_run,
            row_bytes_max: options.max_row_bytes,
            options: csv,
            existing,
            reader,
            planned: None,
        })
    }

    fn encoding(&self, progress: &Progress) -> Result<Charset> {
        let head = self.input.head()?;
        match &self.options.encoding {
            None => encoding::detect(self.input.read(progress)?, &head),
            Some(name) => {
                // A byte order mark decides. The file for bad rows has one.
                let named = encoding::by_name(name)?;
                let encoding = Encoding::for_bom(&head).map_or(named, |(mark, _)| Charset::Web(mark));
                if encoding.is_utf_8() {
                    encoding::check_utf_8(self.input.read(progress)?)?;
                }
                Ok(encoding)
            }
        }
    }

    fn text(&self, progress: &Progress, encoding: Charset) -> Result<Box<dyn Read + Send>> {
        encoding::decode(self.input.read(progress)?, encoding)
    }

    fn layout(&self, progress: &Progress, encoding: Charset) -> Result<Layout> {
        let mut head = Vec::new();
        self.text(progress, encoding)?.take(HEAD_BYTES).read_to_end(&mut head)?;
        let is_whole = (head.len() as u64) < HEAD_BYTES;
        let options = &self.options;
        let given = LayoutOptions {
            delimiter: options.delimiter,
            has_backslashes: options.backslashes,
            no_header: options.no_header,
            header_line: options.header_line,
        };
        layout::find(&head, is_whole, given)
    }

    /// The records after the header.
    fn rows(
        &self,
        progress: &Progress,
        encoding: Charset,
        layout: &Layout,
    ) -> Result<Records<Box<dyn Read + Send>>> {
        // The loader checks the size of each row. This limit is for quotes that are not closed.
        let bytes_max = self.row_bytes_max.saturating_mul(2);
        let text = self.text(progress, encoding)?;
        let text: Box<dyn Read + Send> = match layout.gap {
            Some(gap) => Box::new(Spaces::new(text, gap)),
            None => text,
        };
        let mut records = Records::new(text, layout.format, bytes_max);
        for _ in 0..layout.skipped {
            records.next()?;
        }
        Ok(records)
    }

    /// Removes the names of the columns of `--skip-column`. Returns the places of the columns.
    fn remove_skipped(&self, layout: &mut Layout) -> Result<Vec<usize>> {
        let mut skipped = Vec::new();
        for name in &self.options.skip_column {
            let folded = names::folded(name);
            let found = layout.names.iter().position(|other| other == name);
            let Some(at) =
                found.or_else(|| layout.names.iter().position(|other| names::folded(other) == folded))
            else {
                bail!("--skip-column {name}: the file has no such column")
            };
            layout.names[at].clear();
            skipped.push(at);
        }
        Ok(skipped)
    }

    /// What each column of the file is loaded into, if the table exists.
    fn destinations(&self, layout: &Layout) -> Result<Option<Vec<Destination>>> {
        let Some(existing) = &self.existing else { return Ok(None) };
        let destinations = if layout.names.is_empty() {
            existing.match_positions(&self.table, layout.width)?
        } else {
            existing.match_names(&self.table, &layout.names)?
        };
        Ok(Some(destinations))
    }

    /// Why a record cannot be a row.
    fn fault(&self, record: &Record<'_>, layout: &Layout, encoding: Charset) -> Option<String> {
        if let Some(fault) = record.fault {
            return Some(fault.to_owned());
        }
        if record.raw.len() > self.row_bytes_max {
            let (bytes, max) = (record.raw.len(), self.row_bytes_max);
            return Some(format!("the row has {bytes} bytes, more than --max-row-bytes ({max})"));
        }
        let (count, width) = (record.len(), layout.width);
        let named = layout.names.iter().rposition(|name| !name.is_empty()).map_or(width, |last| last + 1);
        let has_more = count > width && (width..count).any(|at| !record.get(at).text.trim().is_empty());
        if has_more || count < named && !self.options.short_rows {
            let (few, hint) = if has_more {
                (
                    "many",
                    "Put values with separators in quotes. If the first column has no name, begin the header with a separator",
                )
            } else if count == 1 {
                ("few", "If it is a note, delete the line. If the missing values are empty, add --short-rows")
            } else {
                ("few", "If the missing values are empty, add --short-rows")
            };
            return Some(format!("too {few} values: {count} for {named} columns. {hint}"));
        }
        if memchr::memchr(0, record.raw.as_bytes()).is_some() {
            return Some("the row has a NUL character, which a database cannot store".to_owned());
        }
        if !encoding.is_utf_8() && record.raw.contains('\u{fffd}') {
            return Some(format!(
                "the text is not valid {}. Name its encoding by --encoding",
                encoding.name()
            ));
        }
        None
    }
}

/// What is wrong with a value: its place in the row, and why.
type Refusal = (usize, String);

impl Source {
    /// Adds the values of a row to the columns.
    fn collect(&self, columns: &mut [Column], record: &Record<'_>, out: &mut String) -> Result<(), Refusal> {
        for (at, column) in columns.iter_mut().enumerate() {
            if column.is_decided() {
                continue;
            }
            let value = record.get(at);
            let text = if column.is_known_text() {
                Some(value.text)
            } else {
                style::trimmed(value, &self.options.null)
            };
            if let Some(text) = text {
                if column.has_missing() && style::is_missing(text) {
                    column.add_missing();
                    continue;
                }
                column.add(&self.reader, text, || record.line_of(at), out).map_err(|why| (at, why))?;
            }
        }
        Ok(())
    }

    /// Converts the values of a row.
    fn convert(
        &self,
        planned: &LoadPlan,
        record: &Record<'_>,
        row: &mut CopyRow,
        out: &mut String,
    ) -> Result<(), Refusal> {
        row.clear();
        for (at, loaded) in planned.columns.iter().enumerate() {
            let Loaded::Yes { choice, column } = loaded else { continue };
            let (value, nulls) = (record.get(at), &self.options.null);
            let text = match choice.conversion {
                Conversion::Text(_) => {
                    let text = planned.style.text(value, at, nulls);
                    // A column that refuses NULL can only mean the empty text.
                    text.or_else(|| (value.is_quoted && column.is_not_null()).then_some(value.text))
                }
                conversion => style::trimmed(value, nulls)
                    .filter(|text| !conversion.has_missing() || !style::is_missing(text)),
            };
            let Some(text) = text else {
                row.null();
                continue;
            };
            match self.reader.convert(text, choice.conversion, choice.strictness, out) {
                Some(text) => row.text(text),
                None => return Err((at, column.refusal(&self.reader, text, out))),
            }
        }
        Ok(())
    }

    /// Decides how each column is loaded.
    fn choose(
        &self,
        columns: Vec<Column>,
        layout: &Layout,
        destinations: Option<&[Destination]>,
    ) -> Result<Vec<Loaded>> {
        let (mut chosen, mut unclear) = (Vec::new(), Vec::new());
        let used = columns.iter().rposition(|column| column.first.is_some()).map_or(0, |last| last + 1);
        for (at, column) in columns.into_iter().enumerate() {
            // Without names, separators at the end of all rows make no column.
            let is_named = layout.names.get(at).map_or(at < used, |name| !name.is_empty());
            let is_loaded = match destinations.map(|destinations| &destinations[at]) {
                None => is_named || column.first.is_some(),
                Some(Destination::Column(_)) => true,
                Some(Destination::Generated(_)) => false,
                Some(Destination::Unnamed) => {
                    if let Some(place) = column.first.as_ref().filter(|_| layout.names.is_empty()) {
                        bail!("line {}: the row has more values than the table has columns", place.line);
                    }
                    if let Some(place) = &column.first {
                        let (number, line, value) = (at + 1, place.line, &place.value);
                        bail!(
                            "line {line}: column {number} has the value \"{value}\", but no name in the header. Add its name"
                        );
                    }
                    false
                }
            };
            if !is_loaded {
                chosen.push(Loaded::No);
                continue;
            }
            match column.choose() {
                Ok(choice) => chosen.push(Loaded::Yes { choice, column }),
                Err(ambiguity) => {
                    unclear.push(format!("column {}: {}", column_label(layout, at), ambiguity.0))
                }
            }
        }
        if !unclear.is_empty() {
            bail!("{}", unclear.join("\n"));
        }
        Ok(chosen)
    }

    /// A first row of numbers is rather a row than a header. Years are a header too: `region,2024,2025`.
    fn check_header(&self, layout: &Layout, columns: &[Loaded]) -> Result<()> {
        let (mut values, mut out) = (Vec::new(), String::new());
        for (name, loaded) in layout.names.iter().zip(columns) {
            let Loaded::Yes { choice, .. } = loaded else { continue };
            let is_text = matches!(choice.conversion, Conversion::Text(_));
            let converted = self.reader.convert(name, choice.conversion, choice.strictness, &mut out);
            if !is_text && converted.is_some() {
                values.push(&name[..]);
            }
        }
        let year = |name: &str| name.parse().ok().filter(|year: &u16| (1900..2100).contains(year));
        // Columns of other years can be text.
        let years: Vec<u16> = layout.names.iter().filter_map(|name| year(name)).collect();
        let are_years = values.iter().all(|value| year(value).is_some())
            && years.len() > 1
            && years.windows(2).all(|pair| pair[0].abs_diff(pair[1]) == 1);
        if let Some(value) = values.first().filter(|_| !are_years) {
            let line = layout.header_line;
            bail!(
                "line {line} looks like a row, not like names of columns: \"{}\". Add --no-header if the file has no \
                 header, or --header-line {line} if this is it",
                shown(value)
            );
        }
        Ok(())
    }
}

impl Source {
    /// Puts together what is created, and where the rows go.
    fn finish(
        &mut self,
        progress: &Progress,
        planned: LoadPlan,
        destinations: Option<&[Destination]>,
        rows: u64,
    ) -> Plan {
        let mut plan = Plan::default();
        let LoadPlan { layout, columns, .. } = &planned;
        for (line, title) in &layout.titles {
            plan.note(*line, format!("the text above the header: {}", shown(title)));
        }
        let file_names: Vec<String> =
            (0..layout.width).map(|at| layout.names.get(at).cloned().unwrap_or_default()).collect();
        let names = names::unique(&file_names);
        let remark = |plan: &mut Plan, text: String| {
            if !self.is_dry_run {
                progress.println(&format!("{}: {text}", self.input.name()));
            }
            plan.remark(text);
        };
        if self.options.encoding.is_none() && planned.encoding.name() == "windows-1252" {
            remark(
                &mut plan,
                "it is not UTF-8, and is read as windows-1252. If that is wrong, set --encoding".to_owned(),
            );
        }
        let (mut created, mut loaded) = (Vec::new(), Vec::new());
        for (at, way) in columns.iter().enumerate() {
            let destination = destinations.map(|destinations| &destinations[at]);
            if let Some(Destination::Generated(name)) = destination {
                plan.note(
                    layout.header_line,
                    format!("the values of column {name}, which the server computes"),
                );
            }
            let Loaded::Yes { choice, column } = way else { continue };
            if let Some(place) = column.followed() {
                remark(
                    &mut plan,
                    format!(
                        "column {}: \"{}\" (line {}) is read in the format of the other columns. If that is wrong, set \
                         --decimal or --date-order",
                        column_label(layout, at),
                        place.value,
                        place.line
                    ),
                );
            }
            if let Some(Destination::Column(existing)) = destination {
                let is_continued = self.existing.as_ref().is_some_and(|table| table.is_continued);
                if let Some(unit) = column.unit.filter(|_| !is_continued) {
                    plan.note(0, format!("the unit {unit} of the values in column {}", existing.name));
                }
                loaded.push(existing.name.clone());
                continue;
            }
            let name = &names[at];
            if is_system_column(&names::identifier(&file_names[at])) {
                let what = format!("column {}: renamed to {name}, because its name is taken", file_names[at]);
                plan.note(layout.header_line, what);
            } else if !layout.names.is_empty() && *name != unicode::to_lowercase(&file_names[at]) {
                plan.remark(format!("column {} is named {name}", column_label(layout, at)));
            }
            if let Some(place) = column.outlier() {
                let (line, value) = (place.line, &place.value);
                remark(&mut plan, format!("column {name} is text because of line {line}: \"{value}\""));
            }
            created.push(schema::Column::new(name, choice.ty.clone()));
            loaded.push(name.clone());
        }
        let mut table = match &self.existing {
            None => Some(Table::new(self.table.clone(), layout.header_line, created)),
            Some(table) if table.is_continued => Some(table.definition(&self.table)),
            Some(_) => None,
        };
        // A unit is not a part of a number, so it becomes the comment.
        let units = columns.iter().filter_map(|way| match way {
            Loaded::Yes { column, .. } => Some(column.unit),
            Loaded::No => None,
        });
        for (name, unit) in loaded.iter().zip(units) {
            let columns = table.iter_mut().flat_map(|table| &mut table.columns);
            for column in columns.filter(|column| column.name == *name && column.ty != Type::Text) {
                column.comment = unit.map(str::to_owned);
            }
        }
        plan.schema.tables.extend(table);
        // The file for bad rows is UTF-8. A byte order mark says so to an import with the same --encoding.
        let mark = if self.options.encoding.is_some() { "\u{feff}" } else { "" };
        let header = format!("{mark}{}", layout.header).into_bytes();
        let target = CopyTarget { table: self.table.to_string(), columns: loaded, header };
        plan.tables.push((target.table.clone(), rows));
        let (before, after) = (plan.schema.before(), plan.schema.after());
        self.planned = Some(LoadPlan { target, before, after, ..planned });
        plan
    }
}

/// The name of a column in messages.
fn column_label(layout: &Layout, at: usize) -> String {
    layout.names.get(at).filter(|name| !name.is_empty()).cloned().unwrap_or_else(|| (at + 1).to_string())
}

impl Source {
    /// Skips a second line of the header, such as the units of the columns. Returns it.
    fn skip_caption(
        &self,
        progress: &Progress,
        encoding: Charset,
        layout: &mut Layout,
    ) -> Result<Option<(u64, String)>> {
        if self.options.no_header || self.options.header_line.is_some() {
            return Ok(None);
        }
        let mut columns: Vec<Column> = (0..layout.width).map(|_| Column::new(&self.reader, None)).collect();
        let mut records = self.rows(progress, encoding, layout)?;
        records.next()?;
        let mut count = 0;
        while count < CAPTION_ROWS
            && let Some(record) = records.next()?.filter(|record| !record.is_empty())
            && self.collect(&mut columns, &record, &mut String::new()).is_ok()
        {
            count += 1;
        }
        let mut records = self.rows(progress, encoding, layout)?;
        let caption =
            records.next()?.filter(|record| count > 1 && is_caption(record, &columns, &self.reader));
        layout.skipped += usize::from(caption.is_some());
        Ok(caption.map(|record| (record.line, notes::text(&record))))
    }

    /// Reads all rows, for the existing table or for a new one.
    fn read(&mut self, progress: &Progress) -> Result<Plan> {
        let encoding = self.encoding(progress)?;
        let mut layout = self.layout(progress, encoding)?;
        let caption = self.skip_caption(progress, encoding, &mut layout)?;
        let skipped = self.remove_skipped(&mut layout)?;
        let destinations = self.destinations(&layout)?;
        let known = |at: usize| match destinations.as_ref()?.get(at)? {
            Destination::Column(column) => Some(column.known()),
            _ => None,
        };
        let column = |at: usize| {
            if skipped.contains(&at) { Column::skipped() } else { Column::new(&self.reader, known(at)) }
        };
        let mut columns: Vec<Column> = (0..layout.width).map(column).collect();
        let (mut style, mut rows, mut out) = (Style::default(), 0, String::new());
        let (mut notes, mut is_after_gap) = (None::<Notes>, false);
        let mut total = None;
        let mut records = self.rows(progress, encoding, &layout)?;
        while let Some(record) = records.next()? {
            if record.is_empty() {
                is_after_gap = true;
                style.is_drawn |= record.is_rule();
                continue;
            }
            match notes.take() {
                Some(before) => notes = before.continued(&record, &self.reader)?,
                None if Notes::begin(&record, &columns, &self.reader, is_after_gap) => {
                    notes = Some(Notes::new(&record, &columns, style, rows));
                }
                None => {}
            }
            if notes.is_none() {
                total = is_total(&record).then_some(record.line);
            }
            is_after_gap = false;
            rows += 1;
            let refusal = match self.fault(&record, &layout, encoding) {
                Some(why) => Some((format!("line {}", record.line), why)),
                None => {
                    style.add(&record);
                    let collected = self.collect(&mut columns, &record, &mut out);
                    collected.err().map(|(at, why)| {
                        (format!("line {}, column {}", record.line_of(at), column_label(&layout, at)), why)
                    })
                }
            };
            if let Some((place, why)) = refusal.filter(|_| !self.skips_bad_rows) {
                let message = format!(
                    "{place}: {why}. Correct the file, or add --skip-bad-rows FILE. Nothing has been loaded by this run"
                );
                match &mut notes {
                    Some(notes) => notes.refuse(message),
                    None => bail!("{message}"),
                }
            }
        }
        drop(records);
        let mut below = Vec::new();
        if let Some(notes) = notes {
            layout.end = notes.texts.first().map(|(line, _)| *line);
            Notes { columns, style, rows, texts: below, .. } = notes;
        }
        if rows == 0 && self.existing.is_none() {
            bail!(
                "the file has a header, but no rows. They are needed to find the types of the columns. If the first row \
                 is no header, add --no-header"
            );
        }
        follow_clear_columns(&mut columns, layout.format.delimiter);
        let columns = self.choose(columns, &layout, destinations.as_deref())?;
        if self.existing.is_none() && self.options.header_line.is_none() {
            self.check_header(&layout, &columns)?;
        }
        let target = CopyTarget { table: String::new(), columns: Vec::new(), header: Vec::new() };
        let planned =
            LoadPlan { encoding, layout, style, columns, before: Vec::new(), after: Vec::new(), target };
        let mut plan = self.finish(progress, planned, destinations.as_deref(), rows);
        // It stays a row, because `Total` can also be a name.
        if let Some(line) = total {
            plan.note(
                line,
                "the last row seems to have the sums of the others, but is read like them. If so, delete it",
            );
        }
        if let Some((line, text)) = caption {
            let text = shown(&text);
            plan.note(line, format!("the text below the header: {text}. If it is a row, set --header-line"));
        }
        for (line, text) in below {
            plan.note(line, format!("the text below the rows: {}", shown(&text)));
        }
        Ok(plan)
    }
}

impl source::Source for Source {
    fn plan(&mut self, progress: &Progress) -> Result<Plan> {
        // Values for an existing table are read by other rules. A continued import must get the same rows as before, so it
        // proposes the table again. Only a corrected file can give another one.
        if let Some(table) = self.existing.take_if(|table| table.is_continued) {
            let created = |table: &Table| -> Vec<(String, Type)> {
                table.columns.iter().map(|column| (column.name.clone(), column.ty.clone())).collect()
            };
            if let Ok(plan) = self.read(progress)
                && plan.schema.tables.first().map(created) == Some(created(&table.definition(&self.table)))
            {
                return Ok(plan);
            }
            self.existing = Some(table);
        }
        self.read(progress)
    }

    fn emit(&mut self, progress: &Progress, out: &mut dyn Output) -> Result<()> {
        if self.planned.is_none() {
            self.plan(progress)?;
        }
        let Some(planned) = &self.planned else { return Ok(()) };
        for statement in &planned.before {
            out.statement(statement.clone())?;
        }
        out.copy(&planned.target)?;
        let (mut values, mut text) = (CopyRow::default(), String::new());
        let mut records = self.rows(progress, planned.encoding, &planned.layout)?;
        while let Some(record) = records.next()? {
            if planned.layout.end.is_some_and(|end| record.line >= end) {
                break;
            }
            if record.is_empty() {
                continue;
            }
            let raw = record.raw.as_bytes();
            if let Some(why) = self.fault(&record, &planned.layout, planned.encoding) {
                out.bad_row(BadRow { line: record.line, column: None, why, raw })?;
                continue;
            }
            match self.convert(planned, &record, &mut values, &mut text) {
                Ok(()) => out.row(&Row { line: record.line, values: &values, raw })?,
                Err((at, why)) => {
                    let column = column_label(&planned.layout, at);
                    out.bad_row(BadRow { line: record.line_of(at), column: Some(&column), why, raw })?;
                }
            }
        }
        planned.after.iter().try_for_each(|statement| out.statement(statement.clone()))
    }
}
