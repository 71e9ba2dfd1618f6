//! Finds the rows that may satisfy a filter in an inverted index.
//!
//! The entries of a frequent term cost more than they help. So a search reads a few entries of each term first, and
//! ignores the terms that have more. It allows more entries only if no term was left. If even the last limit is too
//! small, the scan reads the table.
//!
//! The search is serializable: a new row that satisfies the filter has a term whose entries were all read.

use std::collections::BTreeSet;

use base::Key;
use catalog::{InvertedLayout, TableLayout};
use datum::inverted::TermQuery;
use datum::{Expr, Result};
use proto::{BoxFuture, ScanRows};
use sql::TermSearch;
use txn::ScanOptions;

use super::Cx;
use crate::error::{corrupt, out_of_memory};

/// The most rows that a term may find, in each round.
const LIMITS: [usize; 3] = [256, 8192, 131_072];
/// An AND stops when so few rows are left: to check them is cheaper than to read another term.
const FEW_ROWS: usize = 8;
/// An AND reads at most so many of its parts.
const PARTS_MAX: usize = 32;
/// Deeper parts of a query are not searched for.
const DEPTH_MAX: usize = 32;

/// The primary keys of the rows that may satisfy a filter, in order; `None` if the index does not limit them. The
/// filter has constants for its parameters.
pub(super) async fn candidates(
    table: &TableLayout,
    index: &InvertedLayout,
    filter: &Expr,
    untracked: bool,
    cx: &mut Cx<'_>,
) -> Result<Option<Vec<Key>>> {
    let none = datum::EvalContext::none();
    let keys: Vec<_> = index.keys.iter().map(|(key, class)| (key.fold(&none), *class)).collect();
    let Some(wanted) = TermSearch::of(filter, &keys, &|_| true) else { return Ok(None) };
    let query = Query::of(&wanted, index, 0, cx)?;
    for limit in LIMITS {
        let mut search = Search { table, index, untracked, limit, memory: cx.state.memory.reservation() };
        if let Some(found) = search.rows(&query, cx).await? {
            return Ok(Some(found.into_iter().collect()));
        }
    }
    Ok(None)
}

/// A condition on the entries of a row.
enum Query {
    Span(base::Span),
    /// Without parts, it holds for all rows.
    And(Vec<Query>),
    Or(Vec<Query>),
}

impl Query {
    fn of(search: &TermSearch, index: &InvertedLayout, depth: usize, cx: &Cx<'_>) -> Result<Query> {
        let each = |parts: &[TermSearch]| {
            parts.iter().map(|part| Query::of(part, index, depth + 1, cx)).collect::<Result<Vec<Query>>>()
        };
        Ok(match search {
            _ if depth > DEPTH_MAX => Query::And(Vec::new()),
            TermSearch::And(parts) => Query::And(each(parts)?),
            TermSearch::Or(parts) => Query::Or(each(parts)?),
            TermSearch::Test { operator: datum::inverted::TermOperator::Similar, .. }
                if !datum::extensions::trigram::has_thresholds(&cx.eval()) =>
            {
                Query::And(Vec::new())
            }
            TermSearch::Test { key, operator, operand: Expr::Const(operand, _), any } => {
                Query::of_test(index, *key, *operator, operand, *any)?
            }
            // An operand that fails is left to the filter, which may never evaluate it.
            TermSearch::Test { key, operator, operand, any } => {
                // It may depend on settings, as to_tsquery does. A call of a routine would have to wait.
                let is_ready = !operand.any(&|part| datum::routine::called(part).is_some());
                match is_ready.then(|| operand.eval(&[], &cx.eval())) {
                    Some(Ok(operand)) => Query::of_test(index, *key, *operator, &operand, *any)?,
                    _ => Query::And(Vec::new()),
                }
            }
        })
    }

    fn of_test(
        index: &InvertedLayout,
        key: usize,
        operator: datum::inverted::TermOperator,
        operand: &datum::Datum,
        any: bool,
    ) -> Result<Query> {
        let (_, class) = index.keys.get(key).ok_or_else(|| corrupt("an inverted index lacks a key"))?;
        let operands = match any {
            true => operand.as_array().map_or(&[][..], |array| &array.items),
            false => std::slice::from_ref(operand),
        };
        let each =
            operands.iter().map(|operand| Query::of_terms(&class.query(operator, operand)?, index, key, 0));
        each.collect::<Result<_>>().map(Query::Or)
    }

    fn of_terms(terms: &TermQuery, index: &InvertedLayout, key: usize, depth: usize) -> Result<Query> {
        let each = |parts: &[TermQuery]| {
            parts
                .iter()
                .map(|part| Query::of_terms(part, index, key, depth + 1))
                .collect::<Result<Vec<Query>>>()
        };
        Ok(match terms {
            _ if depth > DEPTH_MAX => Query::And(Vec::new()),
            TermQuery::All => Query::And(Vec::new()),
            TermQuery::Between(first, last) => Query::Span(index.span(key, first, last)?),
            TermQuery::And(parts) => Query::And(each(parts)?),
            TermQuery::Or(parts) => Query::Or(each(parts)?),
        })
    }
}

/// One round of a search.
struct Search<'a> {
    table: &'a TableLayout,
    index: &'a InvertedLayout,
    untracked: bool,
    limit: usize,
    /// For all keys that the round has read.
    memory: base::memory::Reservation,
}

/// `None` stands for all rows.
type RowKeys = Option<BTreeSet<Key>>;

impl Search<'_> {
    fn rows<'a>(&'a mut self, query: &'a Query, cx: &'a mut Cx<'_>) -> BoxFuture<'a, Result<RowKeys>> {
        Box::pin(async move {
            cx.yield_point().await?;
            match query {
                Query::Span(span) => self.read(span, cx).await,
                Query::And(parts) => {
                    let mut all: RowKeys = None;
                    for part in parts.iter().take(PARTS_MAX) {
                        let Some(mut found) = self.rows(part, cx).await? else { continue };
                        if let Some(all) = &all {
                            found.retain(|key| all.contains(key));
                        }
                        if all.insert(found).len() <= FEW_ROWS {
                            break;
                        }
                    }
                    Ok(all)
                }
                Query::Or(parts) => {
                    let mut all = BTreeSet::new();
                    for part in parts {
                        match self.rows(part, cx).await? {
                            Some(found) if all.len() <= self.limit => all.extend(found),
                            _ => return Ok(None),
                        }
                    }
                    Ok(Some(all))
                }
            }
        })
    }

    async fn read(&mut self, span: &base::Span, cx: &mut Cx<'_>) -> Result<RowKeys> {
        let row_limit = self.limit as u64 + 1;
        let options =
            ScanOptions { row_limit, untracked: self.untracked, plain: true, ..ScanOptions::default() };
        let mut stream = cx.txn.scan(span.clone(), options);
        let decoder = self.index.layout.decoder(None);
        let (mut found, mut entry, mut count) = (BTreeSet::new(), Vec::new(), 0);
        while let Some(page) = cx.txn.next_page(&mut stream).await? {
            let ScanRows::Raw(page) = page else {
                return Err(corrupt("a scan without a program returned rows of a program"));
            };
            count += page.len();
            if count > self.limit {
                return Ok(None);
            }
            for (key, value) in page {
                entry.clear();
                decoder.decode(key.as_bytes(), &value, &mut entry)?;
                let key = self.table.row_key(&entry)?;
                self.memory.grow(key.as_bytes().len() as u64 + 48).map_err(out_of_memory)?;
                found.insert(key);
            }
            cx.yield_point().await?;
        }
        Ok(Some(found))
    }
}
