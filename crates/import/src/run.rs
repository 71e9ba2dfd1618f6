//! [`run`]: imports the files of a command, one after the other.

use std::path::Path;

use anyhow::{Context as _, Result, bail};

use crate::input::Input;
use crate::journal::Journal;
use crate::load::{self, Settings};
use crate::options::{Format, Options};
use crate::progress::Progress;
use crate::rejected::Rejected;
use crate::report::Plan;
use crate::source::Source;
use crate::start::Start;
use crate::{csv, detect, mssql, mysql, postgres, sqlite};

/// Imports the files.
///
/// # Errors
/// If a file cannot be read, or the database does not take it. The message names the file and the line.
pub fn run(options: &Options) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let done = runtime.block_on(async {
        for path in &options.files {
            import(path, options).await.with_context(|| format!("cannot import {}", path.display()))?;
        }
        Ok(())
    });
    // Does not wait for a source that still reads after an error.
    runtime.shutdown_background();
    done
}

async fn import(path: &Path, options: &Options) -> Result<()> {
    // Before a large file is read.
    let client = if options.dry_run { None } else { Some(load::connect(&options.url).await?) };
    let path = path.to_owned();
    let input = tokio::task::spawn_blocking(move || Input::open(&path)).await??;
    let format = match options.format {
        Some(format) => format,
        None => detect::format(&input.head()?, input.name())?,
    };
    let (name, id) = (input.name().to_owned(), input.digest(&format!("{format:?} {:?}", options.csv))?);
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
    let (source, plan) = tokio::task::spawn_blocking(move || {
        let mut source = source;
        let plan = source.plan(&planning)?;
        anyhow::Ok((source, plan))
    })
    .await??;
    progress.finish();
    let Some(client) = client else {
        print_plan(&name, &plan);
        return Ok(());
    };

    let journal = Journal::open(&client, &id, &name, options.again).await?;
    if journal.finished {
        bail!("this file has already been imported. To import it once more, add --again");
    }
    if journal.position.items > 0 {
        eprintln!("{name}: continuing after {}", count(journal.position.rows, "row"));
    }
    let length = journal.position.rejected_bytes;
    let rejected = options.skip_bad_rows.as_ref().map(|file| Rejected::open(file, length)).transpose()?;
    let settings = Settings {
        url: options.url.clone(),
        file: name.clone(),
        first_table: plan.tables.first().map(|(table, _)| table.clone()),
        rejected,
        row_bytes_max: options.max_row_bytes,
    };
    let progress = Progress::new(&format!("loading {name}"));
    let loaded = load::load(source, &progress, client, journal, settings).await;
    progress.finish();
    print_result(&name, &plan, &loaded?, options);
    Ok(())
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
    println!("-- {name}");
    for statement in plan.schema.before().iter().chain(&plan.schema.after()) {
        println!("{};", statement.sql);
    }
    for (table, rows) in &plan.tables {
        println!("-- {table}: {rows} rows");
    }
    for remark in &plan.remarks {
        println!("-- {remark}");
    }
    for note in &plan.notes {
        println!("-- not imported, or changed: {note}");
    }
}

fn print_result(name: &str, plan: &Plan, journal: &Journal, options: &Options) {
    let (tables, rows) = (plan.tables.len(), journal.position.rows);
    let into = if tables == 0 { String::new() } else { format!(" into {}", count(tables as u64, "table")) };
    println!("{name}: imported {}{into}", count(rows, "row"));
    if let (bad @ 1.., Some(file)) = (journal.position.bad_rows, &options.skip_bad_rows) {
        println!("skipped {}, now in {}", count(bad, "row"), file.display());
    }
    let notes = plan.notes.iter().map(ToString::to_string).chain(journal.notes.iter().cloned());
    let notes: Vec<String> = notes.collect();
    if !notes.is_empty() {
        println!("not imported, or changed:");
        notes.iter().for_each(|note| println!("  {note}"));
    }
}

/// `1 row`, `2 rows`
fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
