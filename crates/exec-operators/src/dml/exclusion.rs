//! Exclusion constraints: no two rows may satisfy all operators of the constraint.
//!
//! ```text
//!   EXCLUDE (during WITH &&, room WITH =)        entry:  room · during · primary key
//! ```
//! The keys that are compared with `=` come first in an entry. So rows that can conflict share a prefix, which the
//! check scans after the row is written. If the only other key is a range with `&&`, it reads only the two neighbours:
//! ranges are sorted by their start, so if any two overlap, two neighbours do.
//!
//! The scans are in the read set. So of two transactions whose rows conflict, only one can commit without seeing the
//! other's entry. [`super::unique`] decides when the checks run.

use std::sync::Arc;

use base::{Key, Span};
use catalog::{IndexLayout, TableDescriptor};
use datum::builtin::range;
use datum::error::sqlstate;
use datum::regions::{home_of, in_region};
use datum::{Datum, Error, Result, Type};
use exec_state::basics::error::corrupt;
use exec_state::basics::table_key;
use exec_state::session::counters::ScanTarget;
use sql_eval::function::Function;
use sql_eval::program::Output;
use sql_eval::{Expr, Program};
use txn::{OwnWrites, Read, ScanOptions};

use super::{RowWriter, violation};
use crate::{Cx, eval_rows};

/// Under READ COMMITTED, the entries before a range that are read. A change of the farthest one fails the commit.
const PREDECESSORS: u64 = 64;

base::threshold! {
    /// The index entries that the check of an exclusion constraint reads with one request.
    PAGE_ROWS: u64 = 1000, Count "sql.exclusion_page_rows", drawn 1..=8;
}

/// The key of a row's entry; `None` if the predicate excludes the row.
pub(crate) async fn entry_key(index: &IndexLayout, row: &[Datum], cx: &mut Cx<'_>) -> Result<Option<Key>> {
    Ok(eval_rows(cx, |eval| RowWriter::entry(index, row, eval)).await?.map(|entry| entry.key))
}

/// Returns 23P01 if an entry that was written still exists, and conflicts with another one.
pub async fn check(table: &TableDescriptor, index: &IndexLayout, entry: &Key, cx: &mut Cx<'_>) -> Result<()> {
    let Some(other) = conflict(table, index, entry, false, cx).await? else { return Ok(()) };
    if cx.tx.get(std::slice::from_ref(entry), Read::ConstraintCheck).await?.iter().all(Option::is_none) {
        return Ok(());
    }
    let descriptor = &table.indexes[index.position];
    let shown = |key: &Key| -> Result<String> {
        let row = decode(table, index, key)?;
        let (columns, exprs) = row.split_at(table.columns.len());
        Ok(violation::index_key(table, descriptor, columns, exprs, cx.eval().settings()))
    };
    let detail = match table_key::may_see_index(table, descriptor, &cx.session().rights) {
        true => format!("Key {} conflicts with existing key {}.", shown(entry)?, shown(&other)?),
        false => "Key conflicts with existing key.".to_owned(),
    };
    let message = format!("conflicting key value violates exclusion constraint \"{}\"", descriptor.name);
    Err(Error::new(sqlstate::EXCLUSION_VIOLATION, message)
        .detail(detail)
        .table(violation::schema_name(table, cx.session()), &table.name)
        .constraint(&descriptor.name))
}

/// Rewrites the error of [`check`] for a constraint that is added to rows that exist.
pub fn in_existing_rows(mut error: Error) -> Error {
    if error.code() == sqlstate::EXCLUSION_VIOLATION {
        let fields = error.fields_mut();
        let name = fields.constraint.clone().unwrap_or_default();
        fields.message = format!("could not create exclusion constraint \"{name}\"");
        fields.detail = fields.detail.take().map(|detail| detail.replace(" with existing key", " with key"));
    }
    error
}

/// What an entry must be compared with.
pub(super) struct Probe<'t> {
    table: &'t TableDescriptor,
    index: &'t IndexLayout,
    own: Vec<Datum>,
    /// The entries that are equal in the keys that are compared with `=`: in the first region, if these leave it open.
    pub span: Span,
    /// The other keys: position, type and operator.
    tests: Vec<(usize, Type, &'static Function)>,
}

impl<'t> Probe<'t> {
    /// `None` if the entry has a NULL, and so conflicts with nothing.
    pub fn new(table: &'t TableDescriptor, index: &'t IndexLayout, entry: &Key) -> Result<Option<Probe<'t>>> {
        let mut operators: Vec<&str> =
            table.indexes[index.position].method.exclusion.iter().map(String::as_str).collect();
        operators.sort_by_key(|symbol| *symbol != "=");
        let own = decode(table, index, entry)?;
        refuse_empty_period(table, index, &own)?;
        let (mut equal, mut tests) = (Vec::new(), Vec::new());
        for (symbol, key) in operators.into_iter().zip(&index.layout.key) {
            let (at, ty) = (key.ordinal as usize, key.ty);
            match symbol {
                _ if own[at].is_null() => return Ok(None),
                "=" => equal.push(own[at].clone()),
                _ => {
                    let function = sql::exclusion_operator(symbol, ty);
                    tests.push((
                        at,
                        ty,
                        function.ok_or_else(|| corrupt("an exclusion operator does not exist"))?,
                    ));
                }
            }
        }
        let span = Span::prefix(Key::from(index.layout.first_key_prefix(&equal)?));
        Ok(Some(Probe { table, index, own, span, tests }))
    }

    /// [`Probe::conflicts_with`] for a leaseholder, if it can evaluate that.
    fn program(&self) -> Option<Arc<Program>> {
        let test = |&(at, ty, function): &(usize, Type, &'static Function)| {
            Expr::call(function, vec![Expr::Const(self.own[at].clone(), ty), Expr::Column(at as u32, ty)])
        };
        let filter = Expr::And(self.tests.iter().map(test).collect());
        let is_sent = !self.tests.is_empty() && filter.is_immutable();
        let (layout, output) = (self.index.layout.clone(), Output::Rows(Vec::new()));
        is_sent.then(|| Arc::new(Program { layout, filter: Some(filter), output }))
    }

    /// The first scans of the check, each with its direction and its limit.
    fn scans(&self, entry: &Key, cx: &Cx<'_>) -> Result<Vec<(Span, bool, u64)>> {
        let equal = self.table.indexes[self.index.position].keys.len() - self.tests.len();
        let spans = self.index.layout.in_each_region(self.span.clone(), equal);
        cx.require_home_spans(self.table, &spans, crate::homes::Access::Read)?;
        // The entry itself is the first one at or after its key.
        let predecessors = if cx.tx.txn().rules().checks_latest { PREDECESSORS } else { 1 };
        let mut scans = Vec::new();
        for all in spans {
            if self.is_by_neighbours() {
                let entry = in_region_of(entry, &all);
                scans.push((Span::new(entry.clone(), all.end), false, 2));
                scans.push((Span::new(all.start, entry), true, predecessors));
            } else {
                scans.push((all, false, if self.tests.is_empty() { 2 } else { PAGE_ROWS.get() }));
            }
        }
        Ok(scans)
    }

    /// Adds them to the next read ahead.
    pub fn want_scans(&self, entry: &Key, cx: &mut Cx<'_>) -> Result<()> {
        for (span, reverse, row_limit) in self.scans(entry, cx)? {
            cx.tx.want_scan(&span, &scan_options(reverse, row_limit));
        }
        Ok(())
    }

    /// Whether the entries that conflict with this one lie directly around it.
    pub fn is_by_neighbours(&self) -> bool {
        matches!(self.tests[..], [(_, ty, function)] if range::is_range(ty) && function.operator == Some("&&"))
    }

    /// Whether another entry of the span conflicts with this one.
    pub fn conflicts_with(&self, key: &Key, cx: &Cx<'_>) -> Result<bool> {
        let (other, eval) = (decode(self.table, self.index, key)?, cx.eval());
        for (at, ty, function) in &self.tests {
            let args = [self.own[*at].clone(), other[*at].clone()];
            if function.call(&args, &[*ty, *ty], &eval)?.as_bool() != Some(true) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// An entry that conflicts with this one. If the entry `is_new`, a stored one with the same key counts too.
pub(crate) async fn conflict(
    table: &TableDescriptor,
    index: &IndexLayout,
    entry: &Key,
    is_new: bool,
    cx: &mut Cx<'_>,
) -> Result<Option<Key>> {
    let Some(probe) = Probe::new(table, index, entry)? else { return Ok(None) };
    let (by_neighbours, mut scans) = (probe.is_by_neighbours(), probe.scans(entry, cx)?);
    while let Some((span, reverse, row_limit)) = scans.pop() {
        cx.yield_point().await?;
        // Under READ COMMITTED, new entries that do not conflict must not fail the commit.
        let unmatched = cx.tx.txn().rules().checks_latest.then(|| probe.program()).flatten();
        let options = ScanOptions { unmatched, ..scan_options(reverse, row_limit) };
        cx.tx.begin_check()?;
        let keys = cx.tx.scan_keys(span.clone(), options).await;
        if let (true, Ok(found @ [.., before])) = (reverse, keys.as_deref())
            && found.len() as u64 == row_limit
        {
            // While it stays, no range that begins before it can reach this one.
            cx.tx.add_read(Span::point(before.clone()));
        }
        cx.tx.end_check();
        let keys = keys?;
        let counted = ScanTarget::Index(table.indexes[index.position].oid);
        cx.counters().scanned(counted, 1, keys.len() as u64);
        for key in keys.iter().filter(|key| is_new || *key != entry) {
            if probe.conflicts_with(key, cx)? {
                return Ok(Some(key.clone()));
            }
        }
        let is_paged = !by_neighbours && !probe.tests.is_empty();
        if let Some(last) = keys.last().filter(|_| is_paged && keys.len() as u64 == PAGE_ROWS.get()) {
            scans.push((Span::new(last.next(), span.end), false, PAGE_ROWS.get()));
        }
    }
    Ok(None)
}

/// A span with own writes ignores the row limit, so its first page needs one.
fn scan_options(reverse: bool, row_limit: u64) -> ScanOptions {
    ScanOptions {
        reverse,
        row_limit,
        first_rows: row_limit,
        own_writes: OwnWrites::All,
        ..ScanOptions::default()
    }
}

/// An empty period overlaps nothing, so a key WITHOUT OVERLAPS would not be unique with it.
fn refuse_empty_period(table: &TableDescriptor, index: &IndexLayout, row: &[Datum]) -> Result<()> {
    let descriptor = &table.indexes[index.position];
    if !descriptor.rules.without_overlaps {
        return Ok(());
    }
    let at = index.layout.key[descriptor.keys.len() - 1].ordinal as usize;
    if row[at].is_null() || !range::spans(&row[at])?.list.is_empty() {
        return Ok(());
    }
    let message = format!(
        "empty WITHOUT OVERLAPS value found in column \"{}\" in relation \"{}\"",
        table.columns[at].name, table.name
    );
    Err(Error::new(sqlstate::CHECK_VIOLATION, message))
}

/// An entry as it would be in the region of a span.
pub(super) fn in_region_of(entry: &Key, span: &Span) -> Key {
    in_region(entry, home_of(span.start.as_bytes()).unwrap_or(0))
}

/// The table's columns and the index's expressions. Those that are no key of the constraint are NULL.
fn decode(table: &TableDescriptor, index: &IndexLayout, key: &Key) -> Result<Vec<Datum>> {
    let mut row = vec![Datum::Null; index.layout.width as usize];
    let mut input = key.as_bytes().get(index.layout.prefix.len()..).unwrap_or_default();
    for column in index.layout.key.iter().take(table.indexes[index.position].keys.len()) {
        row[column.ordinal as usize] = column.decode(&mut input)?;
    }
    Ok(row)
}
