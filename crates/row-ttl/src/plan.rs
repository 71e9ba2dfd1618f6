//! [`Plan`]: where the rows of a table with a TTL are stored, and the search for those that expire before some time.
//!
//! The search reads keys, and no SQL. Each page has its own timestamp and takes no lock, so a search may last for days
//! without holding up DDL or garbage collection. It only finds candidates: the deletion tests them again (L1).

use std::sync::Arc;

use base::{Key, Span};
use catalog::{DescriptorId, SessionCatalog, Snapshot, TTL_SELECT_BATCH_SIZE, TableDescriptor, TableLayout};
use datum::{Batch, Datum, Error, Result, RowLayout};
use proto::ScanRows;
use serde::{Deserialize, Serialize};
use sql_eval::program::Output;
use sql_eval::{EvalContext, Expr, Program};
use txn::ScanOptions;

use crate::order::ordered_index;
use crate::{Service, number};

const PAGE_ROWS: u64 = 500;
const PAGE_ROWS_MAX: u64 = 10_000;
const PAGE_PARTS_MAX: usize = 64;

/// The search in one version of the catalog.
pub struct Plan {
    pub catalog: Arc<Snapshot>,
    /// The table that has the TTL.
    pub table: Arc<TableDescriptor>,
    /// The spans to read, one after the other.
    parts: Vec<(Span, Arc<Source>)>,
}

/// A table that stores rows: the one with the TTL, or one of its partitions.
pub struct Source {
    pub table: Arc<TableDescriptor>,
    /// With its schema, for SQL.
    pub name: String,
    /// Returns the primary key, and then what `expiration` reads.
    program: Arc<Program>,
    key_width: usize,
    expiration: Expr,
    /// If the rows come in the order in which they expire: see [`crate::order`].
    slack: Option<i64>,
    is_reverse: bool,
}

/// How far a search has come. It is stored.
#[derive(Clone, Default, Serialize, Deserialize)]
pub enum Position {
    #[default]
    Start,
    /// In the part that begins at `start`. The search begins again if there is no such part any more.
    Within {
        start: Key,
        left: Span,
    },
    End,
}

/// The result of one read.
pub struct Page {
    pub source: Arc<Source>,
    /// The primary keys of the rows that were looked for.
    pub keys: Vec<Vec<Datum>>,
    /// When the first of them expires.
    pub earliest: Option<i64>,
    /// The errors of the rows for which the expression has failed.
    pub errors: Vec<Error>,
    pub rows_read: u64,
    pub next: Position,
}

impl Plan {
    /// The plan for the present catalog; `last` if that has not changed. `None` if the table has no TTL any more.
    pub async fn current(
        service: &Service,
        table: DescriptorId,
        last: Option<Plan>,
    ) -> jobs::Result<Option<Plan>> {
        let catalog = service.catalog().await?;
        match last {
            Some(plan) if plan.catalog.version == catalog.version => Ok(Some(plan)),
            _ => Ok(Plan::new(catalog, table)?),
        }
    }

    fn new(catalog: Arc<Snapshot>, id: DescriptorId) -> Result<Option<Plan>> {
        let Some(table) = catalog.table_by_id(id).filter(|table| table.ttl.is_on()).cloned() else {
            return Ok(None);
        };
        let names = SessionCatalog::new(catalog.clone(), table.database, &table.owner, "public", None);
        let members = if table.is_partitioned() { catalog.with_descendants(id) } else { vec![table.clone()] };
        let mut parts = Vec::new();
        for member in members.iter().filter(|member| !member.is_partitioned()) {
            let source = Arc::new(Source::new(member, table.ttl.expiration(), &names)?);
            parts.extend(source.spans()?.into_iter().map(|span| (span, source.clone())));
        }
        Ok(Some(Plan { catalog, table, parts }))
    }

    /// Whether statements that are made from this plan mean the same in another catalog.
    pub fn holds_in(&self, catalog: &Snapshot, source: &Source) -> bool {
        let is_same = |table: &TableDescriptor| {
            catalog.table_by_id(table.id).is_some_and(|now| now.version == table.version)
        };
        let is_root = |table: &Arc<TableDescriptor>| table.id == self.table.id;
        is_same(&self.table)
            && is_same(&source.table)
            && qualified_name(catalog, &source.table) == source.name
            && (is_root(&source.table) || catalog.partitioned_ancestors(&source.table).any(is_root))
    }

    /// Reads the next page, and finds the rows in it that expire at `until` or before. `None` at the end.
    pub async fn read(
        &self,
        service: &Service,
        position: &Position,
        until: i64,
    ) -> jobs::Result<Option<Page>> {
        let resumed = match position {
            Position::Start => None,
            Position::Within { start, left } => {
                let at =
                    self.parts.iter().position(|(span, _)| span.start == *start && span.contains_span(left));
                at.map(|at| (at, left.clone()))
            }
            Position::End => return Ok(None),
        };
        let Some((first, mut left)) =
            resumed.or_else(|| self.parts.first().map(|(span, _)| (0, span.clone())))
        else {
            return Ok(None);
        };
        let source = &self.parts[first].1;
        // Most shards have few expired rows, so a page goes on with the next ones until it is full.
        let parts_max = if source.program.layout.shards.is_some() { PAGE_PARTS_MAX } else { 1 };
        let own = self.parts[first..].iter().take_while(|(_, of)| Arc::ptr_eq(of, source));
        let spans: Vec<Span> = own.take(parts_max).map(|(span, _)| span.clone()).collect();

        let now = service.now().await?;
        let mut txn = service.node.coordinator.read_at(now).await?;
        let options = ScanOptions {
            reverse: source.is_reverse,
            first_rows: number(&self.table.ttl, TTL_SELECT_BATCH_SIZE)
                .unwrap_or(PAGE_ROWS)
                .clamp(1, PAGE_ROWS_MAX),
            program: Some(source.program.clone()),
            untracked: true,
            ..ScanOptions::default()
        };
        let mut page = Page {
            source: source.clone(),
            keys: Vec::new(),
            earliest: None,
            errors: Vec::new(),
            rows_read: 0,
            next: Position::End,
        };
        for (finished, span) in spans.iter().enumerate() {
            txn.read_spans_ahead(&spans[finished..], finished, &options).await;
            let mut scan = txn.scan(left.clone(), options.clone());
            let Some(ScanRows::Program(rows)) = scan.next_page(&mut txn).await? else {
                return Err(Error::internal("a scan with a program has returned no rows of it").into());
            };
            let is_past = page.add(&rows, until);
            if let Some(left) = scan.remaining().filter(|_| !is_past) {
                page.next = Position::Within { start: span.start.clone(), left: left.clone() };
                break;
            }
            let Some((next, _)) = self.parts.get(first + finished + 1) else {
                page.next = Position::End;
                break;
            };
            left = next.clone();
            page.next = Position::Within { start: next.start.clone(), left: next.clone() };
            if (page.keys.len() + page.errors.len()) as u64 >= options.first_rows {
                break;
            }
        }
        Ok(Some(page))
    }
}

impl Page {
    /// Takes the rows that expire at `until` or before. Returns whether no later row of their part does.
    fn add(&mut self, rows: &Batch, until: i64) -> bool {
        let mut is_past = false;
        self.rows_read += rows.len() as u64;
        for row in rows.rows() {
            match self.source.expiration.eval(row, &EvalContext::none()) {
                Ok(Datum::TimestampTz(expires)) if expires <= until => {
                    self.keys.push(row[..self.source.key_width].to_vec());
                    self.earliest = Some(self.earliest.map_or(expires, |earlier| earlier.min(expires)));
                }
                Ok(Datum::TimestampTz(expires)) => {
                    is_past |= self.source.slack.is_some_and(|slack| expires > until.saturating_add(slack));
                }
                Ok(_) => {}
                Err(error) => self.errors.push(error),
            }
        }
        is_past
    }
}

impl Source {
    /// The columns of a partition have the names of its parent's, so `text` binds in each.
    fn new(table: &Arc<TableDescriptor>, text: &str, names: &SessionCatalog) -> Result<Source> {
        let over_row = sql::bind_table_expr(text, table, names)?;
        let layout = TableLayout::new(table, |index| sql::bind_index(table, index, names))?;
        let (entries, expiration, slack) = match ordered_index(&layout, &over_row) {
            Some(index) => (index.layout, index.expiration, Some(index.slack)),
            None => (layout.primary.clone(), over_row, None),
        };
        let first = entries.key.first().ok_or_else(|| catalog::corrupt("an index has no key"))?.clone();
        // The leaseholder does not evaluate the expression: its error for one row would fail the whole page.
        let (key_width, read) = (layout.key_ordinals.len(), expiration.columns());
        let ordinals = layout.key_ordinals.iter().map(|at| *at as u32).chain(read.iter().copied());
        let column =
            |at: u32| Expr::Column(at, table.columns.get(at as usize).map_or(first.ty, |it| it.ty.ty));
        let output = Output::Rows(ordinals.map(column).collect());
        Ok(Source {
            table: table.clone(),
            name: qualified_name(&names.snapshot, table),
            program: Arc::new(Program { layout: entries, filter: None, output }),
            key_width,
            expiration: expiration.remap_columns(&|at| (key_width + read.range(..at).count()) as u32),
            slack,
            is_reverse: slack.is_some() && first.desc,
        })
    }

    /// An ordered search reads each shard and bucket of its index, without the NULLs.
    fn spans(&self) -> Result<Vec<Span>> {
        let layout: &RowLayout = &self.program.layout;
        let Some(first) = layout.key.first().filter(|_| self.slack.is_some()) else {
            return Ok(layout.spans());
        };
        let mut spans = Vec::new();
        for prefix in layout.key_prefixes(&[])? {
            let mut nulls = prefix.clone();
            first.encode(&Datum::Null, &mut nulls)?;
            let (all, nulls) = (Span::prefix(Key::from(prefix)), Span::prefix(Key::from(nulls)));
            spans.push(match first.nulls_first {
                true => Span::new(nulls.end, all.end),
                false => Span::new(all.start, nulls.start),
            });
        }
        Ok(spans)
    }
}

fn qualified_name(catalog: &Snapshot, table: &TableDescriptor) -> String {
    let schema = catalog.schema_by_id(table.schema).map_or("", |schema| schema.name.as_str());
    sql::deparse::qualified(schema, &table.name)
}
