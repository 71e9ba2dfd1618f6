//! [`run`]: imports the files of a command, one after the other.

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use base::outln;

use crate::input::Input;
use crate::journal::Journal;
use crate::load::{self, Settings};
use crate::options::{Format, Options};
use crate::progress::Progress;
use crate::rejected::{self, Rejected};
use crate::report::Plan;
use crate::source::Source;
use crate::start::Start;
use crate::{csv, detect, existing, losses, mssql, mysql, postgres, sqlite, unwritable};

const IMPORTED: &str = "this file has already been imported. To import it once more, add --again";

/// The stack of the thread that reads a dump. The parser's trees are cloned and dropped recursively, and the deepest
/// one that is accepted overflows the default of 2 MiB in an unoptimised build.
pub(crate) const STACK_BYTES: usize = 32 << 20;

/// How the import of a file has ended.
#[derive(PartialEq, Eq)]
enum Outcome {
    Imported,
    /// With the message for one of the [`losses`].
    Incomplete(String),
    AlreadyImported,
}

/// Imports the files.
///
/// # Errors
/// If a file cannot be read, or the database does not take it. The message names the file and the line. Also after all
/// files are loaded, if one of them lacks rows, a routine or the expression of a column, or has given nothing.
pub fn run(options: &Options) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .thread_stack_size(STACK_BYTES)
        .enable_all()
        .build()?;
    let done = runtime.block_on(async {
        let mut has_imported = false;
        let mut incomplete = Vec::new();
        for (at, path) in options.files.iter().enumerate() {
            let context = || format!("cannot import {}", path.display());
            let skipped = options.skip_bad_rows.as_ref().map(|file| rejected::numbered(file, at));
            let outcome = import(path, skipped.as_deref(), options).await.with_context(context)?;
            if let Outcome::Incomplete(loss) = &outcome {
                incomplete.push(format!("{}: {loss}", path.display()));
            }
            if outcome != Outcome::AlreadyImported {
                has_imported = true;
            } else if has_imported || at + 1 < options.files.len() {
                // The command may have been interrupted in a later file.
                outln!("{}: {IMPORTED}", path.display());
            } else {
                bail!("{}: {IMPORTED}", context());
            }
        }
        if !incomplete.is_empty() {
            bail!("{}", incomplete.join("\n"));
        }
        Ok(())
    });
    // Does not wait for a source that still reads after an error.
    runtime.shutdown_background();
    done
}

/// Imports a file. `skipped` is the file for its bad rows.
async fn import(path: &Path, skipped: Option<&Path>, options: &Options) -> Result<Outcome> {
    // Before a large file is read.
    let client = if options.dry_run { None } else { Some(load::connect(&options.url).await?) };
    let path = path.to_owned();
    let input = tokio::task::spawn_blocking(move || Input::open(&path)).await??;
    let format = match options.format {
        Some(format) => format,
        None => detect::format(&input.head()?, input.name())?,
    };
    if format != Format::Csv && options.files.len() == 1 && options.csv != csv::Options::default() {
        bail!(
            "this is a dump, but --table, --encoding and similar options are for CSV files only. Remove them"
        );
    }
    // Two CSV files with the same content can be meant for two tables.
    let table = if format == Format::Csv { Some(csv::table_name(&input, &options.csv)?) } else { None };
    let (name, id) =
        (input.name().to_owned(), input.digest(&format!("{format:?} {table:?} {:?}", options.csv))?);
    let existing = match (&client, format) {
        (Some(client), Format::Csv) => csv::existing_table(client, &input, &id, options).await?,
        _ => None,
    };
    let source: Box<dyn Source> = match format {
        Format::Csv => Box::new(csv::Source::new(input, options, existing)?),
        _ => open_dump(input, format, Start::now())?,
    };
    let progress = Progress::new(&format!("reading {name}"));
    let planning = progress.clone();
    let (mut source, plan) = tokio::task::spawn_blocking(move || {
        let mut source = source;
        let plan = source.plan(&planning)?;
        anyhow::Ok((source, plan))
    })
    .await??;
    progress.finish();
    let Some(client) = client else {
        print_plan(&name, &plan);
        return Ok(Outcome::Imported);
    };

    let mut journal = Journal::open(&client, &id, &name, options.again).await?;
    if journal.finished {
        return Ok(Outcome::AlreadyImported);
    }
    if journal.position.items > 0 {
        base::errln!("{name}: continuing after {}", count(journal.position.rows, "row"));
    }
    for table in &plan.existing {
        source.set_existing(table, existing::columns(&client, table).await?);
    }
    let rejected = match skipped {
        Some(file) => Some(Rejected::open(file, &mut journal, &client).await?),
        None => None,
    };
    let settings = Settings {
        url: options.url.clone(),
        file: name.clone(),
        first_table: plan.tables.first().map(|(table, _)| table.clone()),
        rejected,
        row_bytes_max: options.max_row_bytes,
    };
    let progress = Progress::new(&format!("loading {name}"));
    let loaded = load::load(source, &progress, client, &mut journal, settings).await;
    progress.finish();
    if loaded.is_ok() {
        print_result(&name, &plan, &journal, skipped);
    }
    // The tables stay after an error, so what they lack matters then too.
    if loaded.is_ok() || journal.position.items > 0 {
        print_notes(&plan, &journal);
    }
    if loaded.is_ok() && format != Format::Csv {
        print_unwritable(&options.url, &plan, &journal).await;
    }
    loaded?;
    Ok(losses::find(&plan, &journal).map_or(Outcome::Imported, Outcome::Incomplete))
}

/// A source for any format but CSV, which has options.
///
/// # Errors
/// If the file does not have this format.
pub fn open_dump(input: Input, format: Format, start: Start) -> Result<Box<dyn Source>> {
    Ok(match format {
        Format::Csv => bail!("{} is a CSV file", input.name()),
        Format::Mysql => Box::new(mysql::Source::new(input, start)?),
        Format::Mssql => Box::new(mssql::Source::new(input, start)?),
        Format::Sqlite => Box::new(sqlite::Source::new(input)?),
        Format::Postgres => Box::new(postgres::Source::new(input)),
    })
}

fn print_plan(name: &str, plan: &Plan) {
    outln!("-- {name}");
    for statement in plan.schema.before().iter().chain(&plan.schema.after()) {
        outln!("{};", statement.sql);
    }
    for (table, rows) in &plan.tables {
        outln!("-- {table}: {rows} rows");
    }
    for remark in &plan.remarks {
        outln!("-- {remark}");
    }
    for note in &plan.notes {
        outln!("-- not imported, or changed: {note}");
    }
}

fn print_result(name: &str, plan: &Plan, journal: &Journal, skipped: Option<&Path>) {
    let (tables, rows) = (plan.tables.len(), journal.position.rows);
    let into = if tables == 0 { String::new() } else { format!(" into {}", count(tables as u64, "table")) };
    outln!("{name}: imported {}{into}", count(rows, "row"));
    if let (bad @ 1.., Some(file)) = (journal.position.bad_rows, skipped) {
        outln!("skipped {}, now in {}", count(bad, "row"), file.display());
    }
}

fn print_notes(plan: &Plan, journal: &Journal) {
    let notes = plan.notes.iter().map(ToString::to_string).chain(journal.notes.iter().cloned());
    let notes: Vec<String> = notes.collect();
    if !notes.is_empty() {
        outln!("not imported, or changed:");
        notes.iter().for_each(|note| outln!("  {note}"));
    }
}

/// The rows are loaded, so an error here does not fail the import.
async fn print_unwritable(url: &str, plan: &Plan, journal: &Journal) {
    match unwritable::find(url, plan, &journal.notes).await {
        Ok(lines) if lines.is_empty() => {}
        Ok(lines) => {
            outln!("tables that cannot take rows as before:");
            lines.iter().for_each(|line| outln!("  {line}"));
        }
        Err(error) => base::errln!("cannot check whether the tables take new rows: {error:#}"),
    }
}

/// `1 row`, `2 rows`
fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
