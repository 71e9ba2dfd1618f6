//! Computes the [`ExtendedStatistics`] of one object from a sample.
//!
//! All three kinds follow from the groups of rows that have the same values of a set of keys. The groups of a set come
//! from those of the set without its last key, in one pass over the sample. So the sets are visited depth first:
//! `a`, `ab`, `abc`, `ac`, `b`, `bc`, `c`.

use std::cmp::Reverse;
use std::hash::Hash;
use std::sync::Arc;

use base::map::HashMap;
use catalog::{
    CommonValues, DescriptorId, Distribution, ExtendedStatistics, KeyDependency, StatisticsDefinition,
    StatisticsKeys, StatisticsKind, TableStatistics, kept_type,
};
use datum::{Datum, Result};

use crate::basics::error::out_of_memory;
use crate::transaction::analyzer::Analyzer;
use crate::transaction::analyzer::key_sample::KeySample;
use crate::transaction::analyzer::sample::distinct_among;

/// The length of a list of common values, unless SET STATISTICS gives another one.
const TARGET: u32 = 100;
/// For each row of the sample: two groupings for each key, and one hash table.
const BYTES_PER_KEY: usize = 24;
const BYTES_PER_ROW: usize = 64;

/// One object.
pub(crate) struct Request<'a> {
    pub object: DescriptorId,
    pub definition: &'a StatisticsDefinition,
    /// Where the sample has its keys.
    pub positions: &'a [usize],
    pub is_inherited: bool,
    pub common_bytes_max: usize,
}

/// The rows of the sample, divided by their values.
#[derive(Default)]
struct Groups {
    /// The number of each row's group.
    of_row: Vec<u32>,
    /// For each group: its first row, and how many it has.
    first: Vec<u32>,
    sizes: Vec<u32>,
}

/// `None` if the sample is empty.
pub(crate) async fn collect(
    analyzer: &Analyzer<'_>,
    sample: &KeySample,
    request: &Request<'_>,
) -> Result<Option<ExtendedStatistics>> {
    let (positions, rows) = (request.positions, &sample.rows);
    if rows.is_empty() {
        return Ok(None);
    }
    let bytes = rows.len() * (BYTES_PER_ROW + BYTES_PER_KEY * positions.len());
    let _memory = analyzer.memory.reserve(bytes as u64).map_err(out_of_memory)?;
    let single: Vec<Groups> =
        positions.iter().map(|at| Groups::by(rows.iter().map(|row| &row[*at]))).collect();
    let mut found = ExtendedStatistics {
        object: request.object,
        is_inherited: request.is_inherited,
        types: positions.iter().map(|at| kept_type(sample.keys[*at].ty())).collect(),
        keys: Arc::new(of_single_keys(sample, request, &single)),
        combinations: Vec::new(),
        dependencies: Vec::new(),
        common: Vec::new(),
    };
    let wants = |kind: StatisticsKind| request.definition.kinds.contains(&kind);
    let has_list = wants(StatisticsKind::CommonValues) && found.types.iter().all(Option::is_some);
    let mut path: Vec<(usize, Groups)> = Vec::new();
    let mut next: usize = 0;
    loop {
        let Some(own) = single.get(next) else {
            let goes_on = wants(StatisticsKind::Combinations) || wants(StatisticsKind::Dependencies);
            let Some((last, _)) = path.pop().filter(|_| goes_on) else { break };
            next = last + 1;
            continue;
        };
        let groups = match path.last() {
            Some((_, before)) => Groups::by(before.of_row.iter().zip(&own.of_row)),
            None => Groups::by(own.of_row.iter()),
        };
        let set: StatisticsKeys = path.iter().fold(1_u8 << next, |set, (at, _)| set | (1_u8 << *at));
        if wants(StatisticsKind::Combinations) && !path.is_empty() {
            found.combinations.push((set, groups.distinct(sample.table_rows)));
        }
        if wants(StatisticsKind::Dependencies) {
            let others = single.iter().enumerate().filter(|(at, _)| (set >> *at) & 1 == 0);
            let all =
                others.map(|(at, to)| KeyDependency { from: set, to: at as u8, degree: groups.degree(to) });
            found.dependencies.extend(all.filter(|it| it.degree > 0.0));
        }
        if has_list && path.len() + 1 == single.len() {
            found.common = common_values(sample, request, &groups, &single);
        }
        path.push((next, groups));
        next += 1;
        if let Some(session) = analyzer.session {
            session.cancel.check()?;
        }
        tokio::task::yield_now().await;
    }
    found.combinations.sort_by_key(|(set, _)| set.count_ones());
    found.dependencies.sort_by_key(|it| it.from.count_ones());
    Ok(Some(found))
}

/// What a column has, for each key.
fn of_single_keys(sample: &KeySample, request: &Request<'_>, single: &[Groups]) -> TableStatistics {
    let mut statistics = TableStatistics { rows: sample.table_rows, ..TableStatistics::default() };
    let sampled = sample.rows.len();
    for (at, (position, groups)) in request.positions.iter().zip(single).enumerate() {
        let (id, ty) = (at as u32 + 1, sample.keys[*position].ty());
        let is_null = |row: u32| sample.rows[row as usize][*position].datum().is_some_and(Datum::is_null);
        let with_sizes = groups.first.iter().zip(&groups.sizes);
        let sizes: Vec<u32> = with_sizes.filter(|(row, _)| !is_null(**row)).map(|(_, size)| *size).collect();
        let not_null = f64::from(sizes.iter().sum::<u32>()) / sampled as f64;
        let distinct = distinct_among(sizes.into_iter(), sample.table_rows * not_null);
        statistics.columns.push((id, distinct, 1.0 - not_null));
        if at >= request.definition.columns.len() && Distribution::exists_for(ty) {
            let kept = sample.rows.iter().filter_map(|row| row[*position].datum());
            let values: Vec<&Datum> = kept.filter(|value| !value.is_null()).collect();
            if !values.is_empty() {
                statistics.distributions.push(Distribution::of(id, ty, values, sampled, distinct));
            }
        }
    }
    statistics
}

/// `groups` are those of all keys.
fn common_values(
    sample: &KeySample,
    request: &Request<'_>,
    groups: &Groups,
    single: &[Groups],
) -> Vec<CommonValues> {
    let (target, sampled) = (request.definition.target.unwrap_or(TARGET) as usize, sample.rows.len() as f64);
    // If not all combinations fit, one must be clearly more frequent than chance would make it.
    let distinct = groups.distinct(sample.table_rows).max(1.0);
    let average = sampled / distinct;
    let least = if distinct <= target as f64 { 0.0 } else { average + 3.0 * average.sqrt() + 1.0 };
    let mut chosen: Vec<(u32, Vec<&Datum>, usize)> = Vec::new();
    for (row, size) in groups.first.iter().zip(&groups.sizes).filter(|(_, size)| f64::from(**size) > least) {
        let row = *row as usize;
        let values: Option<Vec<&Datum>> =
            request.positions.iter().map(|at| sample.rows[row][*at].datum()).collect();
        chosen.extend(values.map(|values| (*size, values, row)));
    }
    chosen.sort_by(|a, b| (Reverse(a.0), &a.1).cmp(&(Reverse(b.0), &b.1)));
    let (mut common, mut bytes) = (Vec::new(), 0);
    for (size, values, row) in chosen.into_iter().take(target) {
        bytes += size_of::<CommonValues>() + values.iter().map(|value| value.memory_size()).sum::<usize>();
        if bytes > request.common_bytes_max {
            break;
        }
        let share = |key: &Groups| f64::from(key.sizes[key.of_row[row] as usize]) / sampled;
        common.push(CommonValues {
            values: values.into_iter().cloned().collect(),
            fraction: f64::from(size) / sampled,
            base_fraction: single.iter().map(share).product(),
        });
    }
    common
}

impl Groups {
    fn by<T: Eq + Hash>(values: impl Iterator<Item = T>) -> Groups {
        let mut numbers: HashMap<T, u32> = HashMap::default();
        let mut groups = Groups::default();
        for (row, value) in values.enumerate() {
            let unused = groups.sizes.len() as u32;
            let number = *numbers.entry(value).or_insert(unused);
            if number == unused {
                groups.first.push(row as u32);
                groups.sizes.push(0);
            }
            groups.sizes[number as usize] += 1;
            groups.of_row.push(number);
        }
        groups
    }

    /// How many there are in the whole table.
    fn distinct(&self, table_rows: f64) -> f64 {
        distinct_among(self.sizes.iter().copied(), table_rows)
    }

    /// The fraction of rows in those of its groups that lie within one group of another key.
    fn degree(&self, key: &Groups) -> f64 {
        let mut supporting = self.sizes.clone();
        for (group, value) in self.of_row.iter().zip(&key.of_row) {
            if *value != key.of_row[self.first[*group as usize] as usize] {
                supporting[*group as usize] = 0;
            }
        }
        f64::from(supporting.iter().sum::<u32>()) / self.of_row.len() as f64
    }
}
