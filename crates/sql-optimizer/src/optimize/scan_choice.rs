//! How the scan of a table finds its rows: by one path, by a search, or with a scan for each branch of an OR.

use datum::Result;

use super::access::{self, Path, ScanRequest};
use super::decisions::Topic;
use super::lower::{ColumnSet, Lowering, Subplan};
use super::lower_order::Request;
use super::{Planner, searches};
use crate::logical::Rel;
use crate::plan::{KeySearch, indexes_like, signatures_searched};

pub(super) enum ScanChoice {
    /// See [`super::alternatives`].
    Branches(Subplan),
    /// The path is read if there is no search, or if that fails.
    Path(Option<KeySearch>, Path),
}

impl Lowering<'_, '_> {
    /// The cheapest way, or that of the pin. `request` has no order.
    pub(super) fn choose_scan(
        &mut self,
        scan: &Rel,
        wanted: &ScanRequest<'_>,
        needed: &ColumnSet,
        request: Request<'_>,
    ) -> Result<ScanChoice> {
        let skips_locked = matches!(scan, Rel::Scan { skips_locked: true, .. });
        if let Some(or) = self.planner.decisions.pinned(Topic::Branches) {
            let is_chosen = |at: usize| at as u64 + 1 == or;
            if !skips_locked
                && let Some(found) = self.alternatives(scan, wanted, needed, request, &is_chosen, None)?
            {
                return Ok(ScanChoice::Branches(found));
            }
            return Ok(pinned(self.planner, wanted, skips_locked));
        }
        let path = access::choose(self.planner, wanted);
        if path.used.is_empty()
            && !skips_locked
            && let Some(found) =
                self.alternatives(scan, wanted, needed, request, &|_| true, Some(path.cost))?
        {
            return Ok(ScanChoice::Branches(found));
        }
        let found = if skips_locked { None } else { searches::choose(self.planner, wanted, &path) };
        let (search, path) = found.map_or((None, path), |(search, path)| (Some(search), path));
        let mut searched: Vec<u64> = Vec::new();
        if let Some(search) = &search {
            searched.extend([search.entries_max, u64::from(search.is_guess)]);
            searched.extend(signatures_searched(wanted.table, &search.source));
        }
        let decisions = &self.planner.decisions;
        decisions.note(Topic::Branches, 0);
        decisions.note_list(Topic::Search, &searched);
        decisions.note(Topic::Path, path.signature(wanted.table));
        Ok(ScanChoice::Path(search, path))
    }
}

/// The search and the path of the pin, as far as they are possible.
fn pinned(planner: &Planner<'_>, wanted: &ScanRequest<'_>, skips_locked: bool) -> ScanChoice {
    let searched = planner.decisions.pinned_list(Topic::Search).unwrap_or_default();
    let signature = planner.decisions.pinned(Topic::Path).unwrap_or_default();
    if let [entries_max, is_guess, signatures @ ..] = &searched[..]
        && !skips_locked
    {
        let indexes = indexes_like(wanted.table, signatures);
        let unordered = &ScanRequest { order: &[], rows: None, ..*wanted };
        let found = searches::of_all(planner, &ScanRequest { only: Some(&indexes[..]), ..*unordered });
        let fallback = access::with_signature(planner, unordered, signature);
        if let (Some((source, cost)), Some(path)) = (found, fallback) {
            let search = KeySearch { source, entries_max: *entries_max, is_guess: *is_guess != 0 };
            // The filter checks the rows of both.
            let path = Path { cost: cost.min(path.cost), enforced: Vec::new(), ..path };
            return ScanChoice::Path(Some(search), path);
        }
    }
    let path = access::with_signature(planner, wanted, signature);
    ScanChoice::Path(None, path.unwrap_or_else(|| access::choose(planner, wanted)))
}
