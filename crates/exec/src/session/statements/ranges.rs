//! ALTER TABLE … SPLIT AT and UNSPLIT, SHOW RANGES, SHOW HOT RANGES and SHOW RANGE LOG.
//!
//! A split changes no data: it happens at once, outside of the transaction that asks for it, and a rollback does not
//! undo it.

use std::sync::Arc;

use base::{Key, NodeId, Span};
use catalog::{Place, ShardGroup};
use datum::error::sqlstate;
use datum::{Batch, Datum, Error, Result, Type};
use exec_state::basics::api::{Field, Severity};
use exec_state::basics::error::from_kv;
use exec_state::basics::table_key::pretty;
use exec_state::basics::time::to_postgres;
use exec_state::node::regions;
use exec_state::services::job_rows::int8;
use proto::{LeaseHolders, RangeLoad, RangeStatus};
use sql::Statement;
use sql::statement::RangesOf;
use sql_eval::{EvalContext, Expr};

use crate::session::Session;

const SPLIT_COLUMNS: [(&str, Type); 2] = [("key", Type::Bytea), ("pretty", Type::Text)];
const ZONE_COLUMNS: [(&str, Type); 2] = [("target", Type::Text), ("raw_config_sql", Type::Text)];
const RANGE_COLUMNS: [(&str, Type); 15] = [
    ("range_id", Type::Int8),
    ("start_key", Type::Text),
    ("end_key", Type::Text),
    ("replicas", Type::Text),
    ("leaseholder", Type::Int8),
    ("mode", Type::Text),
    ("bytes", Type::Int8),
    ("requests_per_second", Type::Float8),
    ("writes_per_second", Type::Float8),
    ("hot_key", Type::Text),
    ("replica_localities", Type::Text),
    ("not_split", Type::Text),
    ("non_voters", Type::Text),
    ("raft_group", Type::Int8),
    ("replica_leases", Type::Text),
];
/// How many of them are shown without WITH DETAILS. Programs rely on this number.
const PLAIN_RANGE_COLUMNS: usize = 12;
const LOG_COLUMNS: [(&str, Type); 6] = [
    ("time", Type::TimestampTz),
    ("node_id", Type::Int8),
    ("range_id", Type::Int8),
    ("change", Type::Text),
    ("reason", Type::Text),
    ("error", Type::Text),
];

/// A range with fewer requests per second is not hot.
const HOT_MIN: f64 = 0.1;

/// The columns that these statements return.
pub(in crate::session) fn fields(statement: &Statement) -> Vec<Field> {
    let columns = match statement {
        Statement::SplitAt { .. } | Statement::Unsplit { .. } => &SPLIT_COLUMNS[..],
        Statement::ShowZone(_) => &ZONE_COLUMNS,
        Statement::ShowRegions(shown) => regions::columns(shown),
        Statement::ShowRangeLog => &LOG_COLUMNS,
        Statement::ShowRanges { details: true, .. } => &RANGE_COLUMNS,
        _ => &RANGE_COLUMNS[..PLAIN_RANGE_COLUMNS],
    };
    let field = |(name, ty): &(&str, Type)| Field::computed(name, (*ty).into());
    columns.iter().map(field).collect()
}

/// In key order. The whole group stands for the parts that a table has in its shards.
fn spans_of(of: &RangesOf) -> Vec<Span> {
    let table = &of.table;
    if let Some(locality) = table.locality {
        let prefix = |place: catalog::RegionPlace| {
            place.in_database(table.database).prefix(table.storage_id, of.index)
        };
        return locality.places().into_iter().map(prefix).map(Span::prefix).collect();
    }
    let spans = of.index.map_or_else(|| table.spans(), |index| table.index_spans(index));
    let has_others = spans.group.is_none() || table.indexes.iter().any(|index| !table.is_in_group(index));
    let unsharded = (spans.unsharded && has_others).then(|| Span::prefix(spans.start()));
    unsharded.into_iter().chain(spans.group.map(ShardGroup::span)).collect()
}

/// The first keys of the shards inside of which one of these ranges begins.
fn cut_shards(ranges: &[RangeStatus]) -> Vec<Key> {
    let cut =
        |start: &Key| Place::shard_around(start).map(|shard| shard.start).filter(|first| first != start);
    let mut shards: Vec<Key> = ranges.iter().filter_map(|range| cut(&range.descriptor.span.start)).collect();
    shards.dedup();
    shards
}

/// Such as `{1,2,3}`.
fn node_list(nodes: impl Iterator<Item = NodeId>) -> Datum {
    let ids: Vec<String> = nodes.map(|node| node.0.to_string()).collect();
    Datum::text(format!("{{{}}}", ids.join(",")))
}

/// The splits that one statement runs at once.
const SPLIT_LANES: usize = 16;
/// Up to this many keys, the new ranges get their ids in the order of the statement.
const LANE_KEYS_MIN: usize = 64;

impl Session {
    pub(in crate::session) async fn split_at(
        &mut self,
        of: &RangesOf,
        values: &[Vec<Expr>],
    ) -> Result<Batch> {
        let splits = self.split_keys(of, values)?;
        // Not for UNSPLIT: earlier releases have accepted longer keys.
        splits.iter().try_for_each(|key| datum::row::check_key_size(key.as_bytes()))?;
        // Each split waits for the election in the range that the last one has made. So many keys are taken in lanes: the
        // first step makes a range for each lane, and each further one splits all of these at once.
        let lane_keys = splits.len().div_ceil(SPLIT_LANES).max(LANE_KEYS_MIN);
        for step in 0..lane_keys.min(splits.len()) {
            let keys: Vec<Key> = splits.iter().skip(step).step_by(lane_keys).cloned().collect();
            for together in keys.chunks(if step == 0 { 1 } else { SPLIT_LANES }) {
                let splitting: Vec<_> =
                    together.iter().map(|at| self.node.ranges.split_at(at.clone())).collect();
                futures::future::try_join_all(splitting).await.map_err(|error| from_kv(&error))?;
            }
        }
        self.key_rows(&splits)
    }

    /// Returns the keys at which ranges begin that may now be merged.
    pub(in crate::session) async fn unsplit(
        &mut self,
        of: &RangesOf,
        values: Option<&[Vec<Expr>]>,
    ) -> Result<Batch> {
        let spans = match values {
            Some(values) => self.split_keys(of, values)?.into_iter().map(Span::point).collect(),
            None => spans_of(of),
        };
        let mut starts = Vec::new();
        for span in &spans {
            starts.extend(self.node.ranges.unsplit(span).await.map_err(|error| from_kv(&error))?);
        }
        self.key_rows(&starts)
    }

    fn split_keys(&mut self, of: &RangesOf, values: &[Vec<Expr>]) -> Result<Vec<Key>> {
        let state = self.statement_state(Arc::default())?;
        let catalog = self.session_catalog();
        let layout = self.node.layouts.get(&of.table, &catalog)?;
        let layout = match of.index {
            Some(index) => layout.row_layout(index)?.clone(),
            None => layout.primary.clone(),
        };
        let context = EvalContext { params: &[], registers: &[], session: &*state.session };
        let mut splits = Vec::with_capacity(values.len());
        for row in values {
            let row = row.iter().map(|value| value.eval(&[], &context)).collect::<Result<Vec<Datum>>>()?;
            let mut keys: Vec<Key> = layout.key_prefixes(&row)?.into_iter().map(Key::from).collect();
            // Only values behind the distribution column ask for a split inside of a shard.
            if layout
                .shards
                .is_some_and(|shards| shards.regions.is_none() && row.len() <= shards.column as usize + 1)
            {
                keys = keys.iter().filter_map(Place::shard_around).map(|shard| shard.start).collect();
                keys.dedup();
            }
            splits.extend(keys);
        }
        Ok(splits)
    }

    fn key_rows(&mut self, keys: &[Key]) -> Result<Batch> {
        let state = self.statement_state(Arc::default())?;
        let catalog = self.session_catalog();
        let mut rows = Batch::new(SPLIT_COLUMNS.len());
        for at in keys {
            let pretty = pretty(at, &catalog, &state.session.format);
            rows.push([Datum::Bytea(at.as_bytes().into()), Datum::text(pretty)]);
        }
        Ok(rows)
    }

    pub(in crate::session) async fn show_range_log(&mut self) -> Result<Batch> {
        let state = self.statement_state(Arc::default())?;
        let catalog = self.session_catalog();
        let mut rows = Batch::new(LOG_COLUMNS.len());
        for event in self.node.ranges.events().await {
            let change = match &event.key {
                Some(key) => format!("{} at {}", event.change, pretty(key, &catalog, &state.session.format)),
                None => event.change,
            };
            rows.push([
                Datum::TimestampTz(to_postgres(event.at)),
                int8(event.node.0),
                int8(event.range.0),
                Datum::text(change),
                Datum::text(event.reason),
                event.error.map_or(Datum::Null, Datum::text),
            ]);
        }
        Ok(rows)
    }

    /// `hot`: only ranges with requests, the busiest first.
    pub(in crate::session) async fn show_ranges(
        &mut self,
        of: Option<&RangesOf>,
        hot: bool,
        details: bool,
    ) -> Result<Batch> {
        let state = self.statement_state(Arc::default())?;
        let catalog = self.session_catalog();
        let mut ranges: Vec<RangeStatus> = Vec::new();
        let spans = of.map_or_else(|| vec![Span::all()], spans_of);
        for span in &spans {
            ranges.extend(self.node.ranges.statuses(span).await.map_err(|error| from_kv(&error))?);
        }
        ranges.dedup_by_key(|range| range.descriptor.range_id());
        if let Some((first, others)) = cut_shards(&ranges).split_first() {
            let first = pretty(first, &catalog, &state.session.format);
            let message = match others.len() {
                0 => format!("{first} lies in several ranges"),
                more => format!("{first} and {more} more lie in several ranges"),
            };
            let notice = Error::new(sqlstate::SUCCESSFUL_COMPLETION, message)
                .detail("Transactions in such a shard may have to commit in several ranges.")
                .hint("Raise the shard_count of its tables, unless one value of the distribution column fills it.");
            self.shared.notice(Severity::Notice, notice);
        }
        if hot {
            let requests = |range: &RangeStatus| range.load.as_ref().map_or(0.0, |load| load.requests);
            ranges.retain(|range| requests(range) >= HOT_MIN);
            ranges.sort_by(|a, b| requests(b).total_cmp(&requests(a)));
        }
        let width = if details { RANGE_COLUMNS.len() } else { PLAIN_RANGE_COLUMNS };
        let holders =
            if details { self.node.ranges.lease_holders(&ranges, &spans).await } else { LeaseHolders::new() };
        let mut rows = Batch::new(width);
        for range in ranges {
            let show = |key: &Key| Datum::text(pretty(key, &catalog, &state.session.format));
            let rate = |of: fn(&RangeLoad) -> f64| {
                let rounded = |load: &RangeLoad| Datum::Float8((of(load) * 10.0).round() / 10.0);
                range.load.as_ref().map_or(Datum::Null, rounded)
            };
            let hot_key = range.load.as_ref().and_then(|load| load.hot_key.as_ref());
            let is_known = range.localities.iter().any(|locality| !locality.is_empty());
            let localities = is_known.then(|| Datum::text(format!("{{{}}}", range.localities.join(";"))));
            let row = [
                int8(range.descriptor.range_id().0),
                show(&range.descriptor.span.start),
                show(&range.descriptor.span.end),
                // Only voters count here: a learner that is still catching up does not protect the data yet.
                node_list(range.descriptor.voters()),
                range.leaseholder.map_or(Datum::Null, |node| int8(node.0)),
                Datum::text(range.mode.name()),
                int8(range.bytes),
                rate(|load| load.requests),
                rate(|load| load.writes),
                hot_key.map_or(Datum::Null, show),
                localities.unwrap_or(Datum::Null),
                range
                    .load
                    .as_ref()
                    .and_then(|load| load.not_split.as_deref())
                    .map_or(Datum::Null, Datum::text),
                node_list(range.descriptor.non_voters()),
                int8(range.descriptor.id.0),
                holders
                    .get(&range.descriptor.range_id())
                    .map_or(Datum::Null, |nodes| node_list(nodes.iter().copied())),
            ];
            rows.push(row.into_iter().take(width));
        }
        Ok(rows)
    }
}
