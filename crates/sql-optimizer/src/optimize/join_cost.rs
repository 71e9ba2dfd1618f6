//! The costs of the ways to join two inputs. The search for an order and the choice of an operator both use them.

use std::sync::Arc;

use catalog::{IndexId, IndexKeyKind, IndexState, TableDescriptor, layout};
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::Planner;
use super::access::{self, Path, ScanRequest};
use super::cost::{SERIAL_ROWS, THREADS, penalty};
use super::estimate::ROWS_UNKNOWN;
use super::sargs::narrow;
use super::special_indexes::SpecialIndexes;
use super::tree_scan::{identity_columns, scan_and_filter};
use crate::logical::{ColId, Rel, split_and};
use crate::plan::{ANSWER_TO_TABLES, Demand, JoinKind, LookupSizes, index_signature};

/// A row is put into a hash table.
const BUILD: f64 = 1.5;
/// A row is looked for in it: at the gateway, and in the threads of a scan.
const PROBE: f64 = 0.5;
const PROBE_IN_SCAN: f64 = 0.08;
/// A joined row is made.
const OUTPUT: f64 = 0.5;
/// Nested loops test a pair.
const PAIR: f64 = 0.3;
/// The memory of a row with a few columns in a hash table.
const BUILD_ROW_BYTES: f64 = 128.0;
/// A hash table spills, so a row of either side is written and read again.
const SPILL: f64 = 1.5;
/// A hash table with more rows is not sent to the leaseholders of a cluster, and not built by one shard.
const SENT_ROWS_MAX: f64 = 50_000.0;
/// A smaller hash table is built at the gateway, also for a join by the distribution column.
const SHARD_BUILD_ROWS_MIN: f64 = 1000.0;
/// A shard returns so many joined rows to a join at the gateway. From another node it returns more, if these are at most
/// [`ANSWER_TO_TABLES`] times those of its hash tables. The operator decides that by their sizes.
const SHARD_ANSWER_ROWS_MAX: f64 = 1500.0;
const SHARD_LARGE_ANSWER_ROWS_MAX: f64 = 30_000.0;
/// An outer, semi or anti join that builds from its left side gives up the order of that side, and returns rows late.
const TURN: f64 = 3000.0;
/// The start of a scan.
const OPEN: f64 = 4.0;
/// The first row of a lookup.
const FIRST_ROW: f64 = 5.0;
/// What a lookup by a prefix costs more than one by a primary key. It matters only beside a scan of cached columns.
const SEEK: f64 = 6.0;
/// A scan of a queue for the jobs that SKIP LOCKED has chosen conflicts with all other workers. So it counts as this
/// many scans.
const QUEUE_SCAN: f64 = 100.0;

/// An input or the output of a join.
#[derive(Clone, Copy)]
pub(super) struct Input {
    pub(super) rows: f64,
    /// The cost until the gateway has all rows.
    pub(super) cost: f64,
    /// It is a scan of a large table, or hash joins that such a scan probes. Another one can run in the scan's threads.
    pub(super) is_scan: bool,
}

/// A scan or hash joins that each shard can run by itself.
#[derive(Clone, Copy)]
pub(super) struct ShardWork {
    pub(super) shards: u16,
    pub(super) rows: f64,
    /// The cost until the leaseholders have the rows.
    cost: f64,
    /// The rows of the hash tables that they build.
    built_rows: f64,
}

impl ShardWork {
    /// The join with rows in the same shards. `None` if the hash tables are too large.
    pub(super) fn joined(self, other: ShardWork, rows: f64) -> Option<ShardWork> {
        let (built, probed) = (self.rows.min(other.rows), self.rows.max(other.rows));
        let built_rows = self.built_rows + other.built_rows + built;
        let cost = self.cost + other.cost + built * BUILD + probed * PROBE_IN_SCAN + rows * OUTPUT;
        let work = ShardWork { shards: self.shards, rows, cost, built_rows };
        (built_rows / f64::from(self.shards) <= SENT_ROWS_MAX).then_some(work)
    }

    /// The join with a table of which each shard gets a copy.
    pub(super) fn with_sent(self, sent: Input, rows: f64) -> ShardWork {
        let copies = sent.cost + sent.rows * BUILD * f64::from(self.shards);
        ShardWork { rows, cost: self.cost + copies + self.rows * PROBE_IN_SCAN + rows * OUTPUT, ..self }
    }
}

/// The cheapest join that reads both of its inputs once.
pub(super) struct Pairing {
    pub(super) output: Input,
    /// A hash join, not nested loops.
    pub(super) is_hashed: bool,
    /// The left input is the one that is kept in memory.
    pub(super) is_turned: bool,
}

/// What a statement reads of a table. It is empty for other inputs.
#[derive(Default)]
pub(super) struct TableUse {
    /// Positions of columns.
    pub(super) needed: Vec<usize>,
    pub(super) special: Arc<SpecialIndexes>,
    /// See [`ScanRequest::only`].
    pub(super) only: Option<Vec<IndexId>>,
}

impl TableUse {
    fn request<'r>(
        &'r self,
        table: &'r TableDescriptor,
        cols: &'r [ColId],
        conds: &'r [Expr],
    ) -> ScanRequest<'r> {
        ScanRequest {
            table,
            cols,
            conds,
            special: &self.special,
            needed: &self.needed,
            order: &[],
            rows: None,
            only: self.only.as_deref(),
        }
    }
}

/// How a join can find the rows of a table for one row of its other input.
pub(super) struct Lookup<'r> {
    /// The [`Rel::Scan`].
    pub(super) scan: &'r Rel,
    /// The conditions of the join, then those of the table.
    pub(super) conds: Vec<Expr>,
    /// How many are those of the join.
    pub(super) joining: usize,
    pub(super) path: Path,
    pub(super) cost: LookupCost,
}

impl Lookup<'_> {
    /// The signature of its index.
    pub(super) fn signature(&self) -> u64 {
        match self.scan {
            Rel::Scan { table, .. } => index_signature(table, self.path.index),
            _ => 0,
        }
    }

    /// Whether it reads rows that do not match.
    pub(super) fn has_filter(&self) -> bool {
        !(0..self.conds.len()).all(|at| self.path.enforced.contains(&at))
    }
}

#[derive(Clone, Copy)]
pub(super) struct LookupCost {
    /// For one outer row.
    pub(super) each: f64,
    /// For one row of the result, at least. The estimate of the join knows of keys with several columns, which that of
    /// the index takes for independent.
    pub(super) row: f64,
}

impl Planner<'_> {
    /// An input with so many rows. Only the cost of a table is complete: other inputs cost the same in any join.
    pub(super) fn input(&self, rel: &Rel, rows: f64, used: &TableUse) -> Input {
        let (Rel::Scan { table, cols, .. }, conds) = scan_and_filter(rel) else {
            let is_scan = !self.writes && rows >= SERIAL_ROWS && is_chain_over_table(rel);
            return Input { rows, cost: rows * self.costs.ship, is_scan };
        };
        let stored = self.table_rows(table);
        // A statement that writes conflicts over all rows that it reads, however quickly it reads them.
        let whole = OPEN + self.costs.scan(stored, rows).max(if self.writes { stored } else { 0.0 });
        let whole = whole + penalty(self.settings.seqscan);
        let mut input = Input { rows, cost: whole, is_scan: stored >= SERIAL_ROWS && !self.writes };
        if !table.is_tree() {
            if !conds.is_empty() {
                let path = access::choose(self, &used.request(table, cols, conds));
                if path.is_one_row {
                    return Input { rows, cost: path.cost, is_scan: false };
                }
                if path.cost < whole {
                    input = Input { rows, cost: path.cost, is_scan: false };
                }
            }
            // The table may be far larger than assumed, which a lookup would not feel.
            if self.catalog.statistics(table.id).is_none() {
                input.cost += ROWS_UNKNOWN;
            }
        }
        input.cost += self.scanned_rows(rel) - stored;
        input
    }

    /// The rows that a scan of a whole table counts as; 0 for other inputs.
    pub(super) fn scanned_rows(&self, rel: &Rel) -> f64 {
        match scan_and_filter(rel).0 {
            Rel::Scan { table, skips_locked: false, .. } if self.queues.contains(&table.id) => {
                self.table_rows(table).max(ROWS_UNKNOWN) * QUEUE_SCAN
            }
            Rel::Scan { table, .. } => self.table_rows(table),
            _ => 0.0,
        }
    }

    /// The cheapest hash join or nested loops that give so many rows.
    pub(super) fn pairing(
        &self,
        kind: JoinKind,
        sides: [Input; 2],
        rows: f64,
        has_equality: bool,
    ) -> Pairing {
        let [left, right] = sides;
        let is_hashed = has_equality && (self.settings.hashjoin || !self.settings.nestloop);
        let join = |probe: Input, build: Input, keeps_build: bool| match is_hashed {
            true => self.hash_join(Input { is_scan: probe.is_scan && !keeps_build, ..probe }, build, rows),
            false => self.nested_loops(probe, build, rows),
        };
        let straight = join(left, right, kind == JoinKind::Full);
        let turned = self.may_turn(kind, is_hashed).then(|| match kind {
            JoinKind::Inner => join(right, left, false),
            _ => {
                // It may probe in a scan, but no further join can follow there.
                let turned = join(right, left, false);
                Input { cost: turned.cost + TURN, is_scan: false, ..turned }
            }
        });
        // Rounding must not decide between equal inputs.
        match turned.filter(|turned| turned.cost + 0.01 < straight.cost) {
            Some(output) => Pairing { output, is_hashed, is_turned: true },
            None => Pairing { output: straight, is_hashed, is_turned: false },
        }
    }

    /// Whether the left input may be the one that is kept in memory.
    pub(super) fn may_turn(&self, kind: JoinKind, is_hashed: bool) -> bool {
        match kind {
            JoinKind::Inner => true,
            // Under READ COMMITTED, a changed row of the left side can only be checked again if it probes.
            JoinKind::Left | JoinKind::Semi | JoinKind::Anti => is_hashed && !self.writes,
            _ => false,
        }
    }

    pub(super) fn hash_join(&self, probe: Input, build: Input, rows: f64) -> Input {
        let ship = self.costs.ship;
        let spills = build.rows * BUILD_ROW_BYTES > self.settings.hash_mem() as f64;
        let is_sent = !self.settings.is_distributed || build.rows <= SENT_ROWS_MAX;
        let is_scan = probe.is_scan && is_sent && !spills;
        let probing = if is_scan {
            // The hash table goes to the leaseholders, and only the joined rows leave them.
            let scanning = (probe.cost - probe.rows * ship).max(0.0);
            scanning + probe.rows * PROBE_IN_SCAN + (build.rows + rows) * ship + rows * OUTPUT / THREADS
        } else {
            probe.cost + probe.rows * PROBE + rows * OUTPUT
        };
        let spilling = if spills { (probe.rows + build.rows) * SPILL } else { 0.0 };
        let cost = build.cost + build.rows * BUILD + probing + spilling + penalty(self.settings.hashjoin);
        Input { rows, cost, is_scan }
    }

    /// The cost of a hash join that each of so many shards runs by itself. `None` if the gateway would run it.
    pub(super) fn join_in_shards(&self, sides: [Input; 2], shards: u16, rows: f64) -> Option<f64> {
        let [left, right] = sides.map(|side| self.shard_work(side, shards));
        self.cost_from_shards(left.joined(right, rows)?)
    }

    /// An input whose rows stay in so many shards.
    pub(super) fn shard_work(&self, input: Input, shards: u16) -> ShardWork {
        let cost = (input.cost - input.rows * self.costs.ship).max(0.0);
        ShardWork { shards, rows: input.rows, cost, built_rows: 0.0 }
    }

    /// The cost until the gateway has the rows of joins in shards. `None` if it would run the joins itself.
    pub(super) fn cost_from_shards(&self, work: ShardWork) -> Option<f64> {
        let runs = work.built_rows >= SHARD_BUILD_ROWS_MIN && !self.writes && self.settings.hashjoin;
        runs.then_some(work.cost + work.rows * self.costs.ship)
    }

    /// Whether these rows are few enough for the answers of shards.
    pub(super) fn fits_answers(&self, work: ShardWork) -> bool {
        let saves_rows = self.settings.is_distributed && work.rows <= work.built_rows * ANSWER_TO_TABLES;
        let rows_max = if saves_rows { SHARD_LARGE_ANSWER_ROWS_MAX } else { SHARD_ANSWER_ROWS_MAX };
        work.rows <= rows_max * f64::from(work.shards)
    }

    pub(super) fn nested_loops(&self, outer: Input, inner: Input, rows: f64) -> Input {
        let loops = inner.rows * BUILD + outer.rows * inner.rows.max(1.0) * PAIR + rows * OUTPUT;
        Input {
            rows,
            cost: outer.cost + inner.cost + loops + penalty(self.settings.nestloop),
            is_scan: false,
        }
    }

    /// A join that finds the matches of each outer row, and gives so many rows.
    pub(super) fn by_lookups(&self, outer: Input, cost: LookupCost, rows: f64) -> Input {
        let lookups = (outer.rows * cost.each).max(outer.rows * self.costs.lookup + rows * cost.row);
        let cost = outer.cost + lookups + rows * OUTPUT + penalty(self.settings.nestloop);
        Input { rows, cost, is_scan: false }
    }

    /// The best index by which a join on these conditions can look up the rows of `inner`.
    pub(super) fn lookup<'r>(
        &self,
        inner: &'r Rel,
        kind: JoinKind,
        on: &[Expr],
        used: &TableUse,
    ) -> Option<Lookup<'r>> {
        let (scan @ Rel::Scan { table, cols, .. }, own) = scan_and_filter(inner) else { return None };
        let is_semi = matches!(kind, JoinKind::Semi | JoinKind::Anti);
        if table.is_tree()
            || table.is_unpopulated()
            || !(is_semi || matches!(kind, JoinKind::Inner | JoinKind::Left))
        {
            return None;
        }
        let mut conds = Vec::new();
        on.iter().for_each(|c| split_and(c, &mut conds));
        let joining = conds.len();
        own.iter().for_each(|c| split_and(c, &mut conds));
        let path = access::choose_lookup(self, &used.request(table, cols, &conds), joining)?;
        let is_covering = layout::is_primary_index(table, path.index) || {
            let covered = layout::covered_columns(table, table.index(path.index)?);
            used.needed.iter().all(|at| covered.contains(at))
        };
        let row = if is_covering { 1.0 } else { 1.0 + self.costs.fetch };
        let each = path.cost.max(self.costs.lookup + 1.0);
        let cost = LookupCost { each, row: if kind == JoinKind::Inner { row } else { 0.0 } };
        let mut lookup = Lookup { scan, conds, joining, cost, path };
        if is_semi && !lookup.has_filter() && self.settings.indexscan {
            lookup.cost.each = each.min(self.costs.lookup + FIRST_ROW);
        }
        Some(lookup)
    }

    /// The estimates that go into the plan of a join with this lookup in `table`.
    pub(super) fn lookup_sizes(
        &self,
        table: &TableDescriptor,
        lookup: &Lookup<'_>,
        kind: JoinKind,
    ) -> LookupSizes {
        let is_point = lookup.path.is_one_row && layout::is_primary_index(table, lookup.path.index);
        let each = match kind {
            // The first row may decide.
            JoinKind::Semi | JoinKind::Anti => lookup.cost.each.min(self.costs.lookup + FIRST_ROW),
            _ => lookup.cost.each,
        };
        let statistics = self.catalog.statistics(table.id);
        LookupSizes {
            table_rows: statistics.map_or(LookupSizes::UNKNOWN, |known| known.rows.max(1.0) as f32),
            key_rows: lookup.path.matched.max(1.0) as f32,
            lookup_cost: (if is_point { each } else { each + SEEK }) as f32,
            demand: Demand::Unknown,
        }
    }

    /// About what the rows of a tree cost in which these columns have given values. `None` if no index finds them.
    pub(super) fn keyed_cost(&self, rel: &Rel, keys: &[ColId]) -> Option<f64> {
        with_stack(|| match rel {
            Rel::Scan { table, cols, .. } => self.keyed_scan_cost(table, cols, keys),
            Rel::Filter { input, .. } | Rel::Sort { input, .. } | Rel::Distinct { input } => {
                self.keyed_cost(input, keys)
            }
            Rel::Barrier { input } | Rel::Apply { input, .. } => self.keyed_cost(input, keys),
            Rel::Project { input, exprs } | Rel::Aggregate { input, group: exprs, .. } => {
                let column = |(id, expr): &(ColId, Expr)| match narrow(expr) {
                    Expr::Column(below, _) if keys.contains(id) => Some(*below),
                    _ => None,
                };
                self.keyed_cost(input, &exprs.iter().filter_map(column).collect::<Vec<_>>())
            }
            Rel::Append { inputs, cols } => {
                let member = |input: &Rel| {
                    let own = input.cols().into_iter().zip(cols).filter(|(_, id)| keys.contains(id));
                    self.keyed_cost(input, &own.map(|(own, _)| own).collect::<Vec<_>>())
                };
                inputs.iter().map(member).sum()
            }
            // The rows of one side are found, and each looks up its match.
            Rel::Join { left, right, kind, .. } => {
                let by_right = || self.keyed_cost(right, keys).filter(|_| *kind == JoinKind::Inner);
                Some(self.keyed_cost(left, keys).or_else(by_right)? * 2.0)
            }
            _ => None,
        })
    }

    fn keyed_scan_cost(&self, table: &TableDescriptor, cols: &[ColId], keys: &[ColId]) -> Option<f64> {
        // A ctid names one row in each table of a tree.
        if identity_columns(table, cols).is_some_and(|[_, key]| keys.contains(&key)) {
            return Some(self.costs.lookup + 1.0);
        }
        let given = |key: &catalog::IndexKey| match key.what {
            IndexKeyKind::Column(id) => cols.get(table.column_ordinal(id)?).filter(|id| keys.contains(id)),
            IndexKeyKind::Expression(..) => None,
        };
        let by_index = |index: &catalog::IndexDescriptor| {
            let prefix: Vec<&ColId> = index.keys.iter().map_while(given).collect();
            let is_usable = index.state == IndexState::Public
                && (index.is_ordered() || super::inverted::stores_hashes(index))
                && index.predicate.is_none();
            if prefix.is_empty() || !is_usable {
                return None;
            }
            let rows = prefix.iter().fold(self.table_rows(table), |rows, id| rows * self.equal_part(**id));
            let row = if index.primary { 1.0 } else { 1.0 + self.costs.fetch };
            let shards = f64::from(crate::plan::shards_searched(table, index, prefix.len()));
            Some(self.costs.lookup * shards + rows.max(1.0) * row)
        };
        table.indexes.iter().filter_map(by_index).reduce(f64::min)
    }
}

/// Whether a tree is joins whose first input is a table.
fn is_chain_over_table(mut rel: &Rel) -> bool {
    while let Rel::Join { left, .. } = scan_and_filter(rel).0 {
        rel = &**left;
    }
    matches!(scan_and_filter(rel).0, Rel::Scan { .. })
}
