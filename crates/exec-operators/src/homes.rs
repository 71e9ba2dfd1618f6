//! [`HomeSearch`]: finds rows by a unique key that does not say in which region they lie (MR9).
//!
//! The key is unique in all regions together (MR10). So a hit in the nearest region ends the search, and the transaction
//! depends on no other region. A miss reads the key in all others at once.

use base::{Key, Span};
use bytes::Bytes;
use catalog::{TableDescriptor, TableLayout};
use datum::regions::{RegionSet, home_of, in_region};
use datum::{Result, RowLayout};
use exec_state::basics::bounds;
use exec_state::basics::planted::{self, Bug};
use exec_state::node::Node;
use exec_state::session::counters::ScanTarget;
use sql::plan::Scan;
use sql_eval::Expr;
use txn::{OwnWrites, Read};

use crate::Cx;

/// The regions in which a key is looked up.
pub(crate) struct HomeSearch {
    first: u16,
    others: Vec<u16>,
}

/// The keys that the first region lacks, in the other regions.
pub(crate) struct Misses {
    /// Sorted, as locks must be.
    pub keys: Vec<Key>,
    /// For each of them, the position of its key in the first region.
    pub positions: Vec<usize>,
}

impl HomeSearch {
    /// A search in these regions that begins at the gateway's, if that is among them.
    pub fn new(regions: impl Iterator<Item = u16>, cx: &Cx<'_>) -> HomeSearch {
        let mut others: Vec<u16> = regions.collect();
        let near = cx.session().home_region().filter(|near| others.contains(near));
        let first = near.or(others.first().copied()).unwrap_or(0);
        others.retain(|region| *region != first && !planted::on(Bug::MissReadsOneRegion));
        HomeSearch { first, others }
    }

    /// A search in the regions that the folded filter of a scan allows.
    pub fn with_filter(index: &RowLayout, filter: Option<&Expr>, cx: &Cx<'_>) -> HomeSearch {
        let mut spans = index.spans();
        bounds::keep_filtered_shards(&mut spans, index, filter);
        HomeSearch::new(spans.iter().filter_map(|span| home_of(span.start.as_bytes())), cx)
    }

    /// A key of any region in the one that is asked first.
    pub fn first_key(&self, key: &Key) -> Key {
        in_region(key, self.first)
    }

    /// The regions to ask after these answers of the first one, in groups that are asked at once. Those that cannot be
    /// reached come last, so that they do not keep a row in another one from being found.
    pub async fn rounds(&self, keys: &[Key], values: &[Option<Bytes>], node: &Node) -> Vec<Vec<u16>> {
        let Some(missed) = values.iter().position(Option::is_none) else { return Vec::new() };
        let mut rounds = vec![Vec::new(), Vec::new()];
        for region in &self.others {
            let is_lost = node.coordinator.sender().is_cut_off(&in_region(&keys[missed], *region)).await;
            rounds[usize::from(is_lost)].push(*region);
        }
        rounds
    }
}

impl Misses {
    /// `None` if nothing has to be read in these regions.
    pub fn new(regions: &[u16], keys: &[Key], values: &[Option<Bytes>]) -> Option<Misses> {
        let mut all: Vec<(Key, usize)> = Vec::new();
        for (at, key) in keys.iter().enumerate().filter(|(at, _)| values[*at].is_none()) {
            all.extend(regions.iter().map(|region| (in_region(key, *region), at)));
        }
        all.sort_unstable();
        let (keys, positions): (Vec<Key>, Vec<usize>) = all.into_iter().unzip();
        (!keys.is_empty()).then_some(Misses { keys, positions })
    }

    /// Adds their values to those of the first region. A value has its region, so it is decoded with any of the keys.
    pub fn fill(&self, found: Vec<Option<Bytes>>, values: &mut [Option<Bytes>]) {
        for (at, value) in self.positions.iter().zip(found).filter(|(_, value)| value.is_some()) {
            values[*at] = value;
        }
    }
}

/// The keys of the rows of a scan that [finds homes](Scan::finds_homes), in the order of its index. For the primary
/// index they are those of the first region, and come with the search that goes on from there.
pub(crate) async fn row_keys(
    plan: &Scan,
    layout: &TableLayout,
    filter: Option<&Expr>,
    cx: &mut Cx<'_>,
) -> Result<(Vec<Key>, Option<HomeSearch>)> {
    let index = layout.row_layout(plan.index)?;
    let search = HomeSearch::with_filter(index, filter, cx);
    let keys = cx.waiting(|cx| bounds::unique_keys(index, &plan.bounds, filter, &cx.eval())).await?;
    let keys: Vec<Key> = keys.iter().map(|key| search.first_key(key)).collect();
    if catalog::layout::is_primary_index(&plan.table, plan.index) {
        return Ok((keys, Some(search)));
    }
    let mut entries = read_entries(plan, &keys, cx).await?;
    let rounds = search.rounds(&keys, &entries, cx.node).await;
    for regions in rounds {
        let Some(misses) = Misses::new(&regions, &keys, &entries) else { continue };
        let found = read_entries(plan, &misses.keys, cx).await?;
        misses.fill(found, &mut entries);
    }
    let decoder = index.decoder(None);
    let mut rows = Vec::with_capacity(keys.len());
    for (key, value) in keys.iter().zip(entries) {
        let Some(value) = value else { continue };
        let mut entry = Vec::new();
        decoder.decode(key.as_bytes(), &value, &mut entry)?;
        rows.push(layout.row_key(&entry)?);
    }
    cx.counters().scanned(ScanTarget::of(plan), keys.len() as u64, rows.len() as u64);
    Ok((rows, None))
}

async fn read_entries(plan: &Scan, keys: &[Key], cx: &mut Cx<'_>) -> Result<Vec<Option<Bytes>>> {
    if keys.is_empty() {
        return Ok(Vec::new());
    }
    cx.require_home(&plan.table, keys, Access::Read)?;
    if plan.skips_locked {
        cx.tx.get(keys, Read::Untracked(OwnWrites::BeforeStatement)).await
    } else {
        cx.tx.get(keys, Read::Query).await
    }
}

/// The same key in each of the other regions.
pub(crate) fn twins(key: &Key, regions: RegionSet) -> Vec<Key> {
    regions.iter().map(|region| in_region(key, region)).filter(|twin| twin != key).collect()
}

/// What a statement does with keys.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Read,
    /// It writes or locks them.
    Write,
}

impl Access {
    pub fn of_lock<T>(lock: Option<T>) -> Access {
        if lock.is_some() { Access::Write } else { Access::Read }
    }
}

impl Cx<'_> {
    /// Under `enforce_home_region`, returns XCHR1 if one of these keys needs another region.
    #[inline]
    pub(crate) fn require_home<'k>(
        &self,
        table: &TableDescriptor,
        keys: impl IntoIterator<Item = &'k Key>,
        access: Access,
    ) -> Result<()> {
        if !self.session().shared.enforces_home_region(self.node) {
            return Ok(());
        }
        // Each region has a replica for reads of the past.
        if self.tx.is_as_of() && !self.session().catalog.snapshot.is_restricted(table) {
            return Ok(());
        }
        keys.into_iter()
            .try_for_each(|key| self.session().require_home(&table.name, key, access == Access::Write))
    }

    /// The same for spans.
    pub(crate) fn require_home_spans(
        &self,
        table: &TableDescriptor,
        spans: &[Span],
        access: Access,
    ) -> Result<()> {
        self.require_home(table, spans.iter().map(|span| &span.start), access)
    }
}
