//! Reads SQLite database files.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, ErrorCode, OpenFlags, ffi};

use super::catalog::{Catalog, Table, quote};
use super::convert;
use super::target::{Target, Values};
use crate::copy_row::CopyRow;
use crate::progress::Progress;
use crate::source::{BadRow, Output, Row};

/// How long to wait for a program that writes to the database.
const LOCK_WAIT: Duration = Duration::from_secs(10);

/// Opens a database for reading. All reads see the same state, also if another program writes.
///
/// # Errors
/// If it is damaged, encrypted or locked.
pub fn open(path: &Path, name: &str) -> Result<Connection> {
    let beside = |ending: &str| {
        let mut path = path.as_os_str().to_owned();
        path.push(ending);
        Path::new(&path).metadata().is_ok_and(|metadata| metadata.len() > 0)
    };
    let mut header = [0; 20];
    std::io::Read::read_exact(&mut std::fs::File::open(path)?, &mut header)
        .with_context(|| format!("{name} is not a complete SQLite database"))?;
    // In WAL mode, SQLite would create files beside the database. Without a `-wal` file no program has it open.
    let is_immutable = header[18..] == [2, 2] && !beside("-wal");
    let mut flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let opened = if is_immutable {
        flags |= OpenFlags::SQLITE_OPEN_URI;
        Connection::open_with_flags(uri(path)?, flags)
    } else {
        Connection::open_with_flags(path, flags)
    };
    let connection = opened.with_context(|| format!("cannot open {name}"))?;
    connection.busy_timeout(LOCK_WAIT)?;
    let begun = connection
        .execute_batch("BEGIN")
        .and_then(|()| connection.query_row("SELECT count(*) FROM sqlite_schema", [], |_| Ok(())));
    match begun {
        Ok(()) => Ok(connection),
        Err(error) if error.sqlite_error_code() == Some(ErrorCode::CannotOpen) && beside("-journal") => {
            bail!("{name} was not closed properly: open it once with sqlite3, and start again")
        }
        Err(error) => Err(explain(error, name)),
    }
}

/// Opens a database from its bytes.
///
/// # Errors
/// If there is no memory for SQLite's copy.
pub fn open_bytes(bytes: &[u8]) -> Result<Connection> {
    let connection = Connection::open_in_memory()?;
    let size = i64::try_from(bytes.len())?;
    // SAFETY: it only allocates.
    let copy = unsafe { ffi::sqlite3_malloc64(size.cast_unsigned()) }.cast::<u8>();
    ensure!(!copy.is_null(), "there is no memory for the database");
    // SAFETY: the new allocation has this size. SQLite owns it after the call, also if that fails.
    let code = unsafe {
        copy.copy_from_nonoverlapping(bytes.as_ptr(), bytes.len());
        // A database in memory cannot be in WAL mode.
        if let Some(versions) = std::slice::from_raw_parts_mut(copy, bytes.len()).get_mut(18..20) {
            versions.fill(1);
        }
        let flags = ffi::SQLITE_DESERIALIZE_FREEONCLOSE | ffi::SQLITE_DESERIALIZE_READONLY;
        ffi::sqlite3_deserialize(connection.handle(), c"main".as_ptr(), copy, size, size, flags)
    };
    ensure!(code == ffi::SQLITE_OK, ffi::Error::new(code));
    Ok(connection)
}

/// The URI of a file that no program changes.
fn uri(path: &Path) -> Result<String> {
    let path = std::path::absolute(path)?;
    let path = path.to_str().context("the path of the file is not valid UTF-8")?;
    let path = path.replace('%', "%25").replace('?', "%3f").replace('#', "%23");
    Ok(format!("file:{path}?immutable=1"))
}

/// Says what an error of SQLite means for the user.
fn explain(error: rusqlite::Error, name: &str) -> anyhow::Error {
    match error.sqlite_error_code() {
        Some(ErrorCode::NotADatabase) => anyhow!(
            "{name} is damaged or encrypted. Decrypt it first, or repair it with `sqlite3 FILE .recover > dump.sql` \
             and import dump.sql with --format sqlite"
        ),
        Some(ErrorCode::DatabaseCorrupt) => anyhow!(
            "{name} is damaged ({error}). Repair it with `sqlite3 FILE .recover > dump.sql`, and import dump.sql with \
             --format sqlite"
        ),
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            anyhow!("{name} is locked by a program that writes to it. Close that program, and start again")
        }
        _ => anyhow!("cannot read {name}: {error}"),
    }
}

/// Looks at all values.
///
/// # Errors
/// If the file is damaged.
pub fn observe(
    connection: &Connection,
    name: &str,
    catalog: &Catalog,
    progress: &Progress,
) -> Result<Vec<Values>> {
    let mut all = Vec::new();
    for table in &catalog.tables {
        let mut values = Values::new(&table.columns);
        each_row(connection, table, progress, |id, row| {
            values.rows += 1;
            let mut size = 0;
            for (at, column) in values.columns.iter_mut().enumerate() {
                let value = row.get_ref(at + 1)?;
                size += match value {
                    ValueRef::Text(bytes) | ValueRef::Blob(bytes) => bytes.len() as u64,
                    _ => 4,
                };
                column.add(id, value);
            }
            Ok(size)
        })
        .map_err(|error| explain_row(error, name, &table.name))?;
        all.push(values);
    }
    Ok(all)
}

/// Gives the rows of a table.
///
/// # Errors
/// Those of `out`, and if the file is damaged.
pub fn emit(
    connection: &Connection,
    name: &str,
    table: &Table,
    target: &Target,
    progress: &Progress,
    out: &mut dyn Output,
) -> Result<()> {
    let (mut values, mut scratch) = (CopyRow::default(), String::new());
    let given: Vec<usize> = target.columns.iter().map(|(at, _)| *at).collect();
    let (mut raw, begin) = (Vec::new(), target.insert(&given) + "(");
    out.copy(&target.copy)?;
    each_row(connection, table, progress, |id, row| {
        values.clear();
        raw.clear();
        raw.extend_from_slice(begin.as_bytes());
        let mut bad = None;
        for (column, (at, ty)) in target.copy.columns.iter().zip(&target.columns) {
            let value = row.get_ref(at + 1)?;
            if raw.len() > begin.len() {
                raw.push(b',');
            }
            convert::literal(&mut raw, value, &mut scratch);
            if let Err(why) = convert::write(&mut values, ty, value, &mut scratch) {
                bad.get_or_insert((column, why));
            }
        }
        raw.extend_from_slice(b");");
        match bad {
            Some((column, why)) => {
                out.bad_row(BadRow { line: id, column: Some(column), why, raw: &raw })?;
            }
            None => out.row(&Row { line: id, values: &values, raw: &raw })?,
        }
        Ok(raw.len() as u64)
    })
    .map_err(|error| explain_row(error, name, &table.name))
}

/// Calls `f` with each row and its rowid; without a rowid, with its number. The first value of the row is not a column.
/// `f` returns the size of the row.
fn each_row(
    connection: &Connection,
    table: &Table,
    progress: &Progress,
    mut f: impl FnMut(u64, &rusqlite::Row<'_>) -> Result<u64>,
) -> Result<()> {
    let columns: Vec<String> = table.columns.iter().map(|column| quote(&column.stored_as)).collect();
    // Otherwise SQLite may read an index, in the order of the index.
    let order = if table.is_virtual { "ORDER BY rowid" } else { "NOT INDEXED" };
    let id = table.rowid().unwrap_or("0");
    let sql = format!("SELECT {id}, {} FROM main.{} {order}", columns.join(", "), quote(&table.stored_in));
    let mut statement = connection.prepare(&sql)?;
    let mut rows = statement.query([])?;
    let mut number = 0;
    while let Some(row) = rows.next()? {
        number += 1;
        let id = match row.get_ref(0)? {
            ValueRef::Integer(id @ 1..) => id.cast_unsigned(),
            _ => number,
        };
        progress.advance(f(id, row)?);
    }
    Ok(())
}

fn explain_row(error: anyhow::Error, name: &str, table: &str) -> anyhow::Error {
    match error.downcast::<rusqlite::Error>() {
        Ok(error) => explain(error, name).context(format!("table {table}")),
        Err(error) => error,
    }
}

/// Reads the catalog.
///
/// # Errors
/// If the file is damaged.
pub fn catalog(connection: &Connection, name: &str) -> Result<Catalog> {
    Catalog::read(connection, None).map_err(|error| match error.downcast::<rusqlite::Error>() {
        Ok(error) => explain(error, name),
        Err(error) => error,
    })
}
