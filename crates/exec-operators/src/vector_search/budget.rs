//! [`Budget`]: how many cells and candidates the rounds of a search take.
//!
//! These numbers choose the rows of a result. So they are no thresholds, and depend only on the plan, the settings and
//! the rows that the rounds have found (VX6).

use catalog::IndexDescriptor;
use sql::plan::VectorSearch;

use crate::Cx;

/// With these values of `hnsw.ef_search` and `ivfflat.probes`, a search reads the budget that the build has stored.
const USUAL_EF_SEARCH: f64 = 40.0;
const USUAL_PROBES: f64 = 10.0;
/// The `lists` of an `ivfflat` index that does not name them.
const DEFAULT_LISTS: f64 = 100.0;
/// A round aims at this many times the candidates that would just be enough, so that it is mostly the last one.
const MARGIN: f64 = 1.25;

pub(super) struct Budget {
    /// How many of the first rows are read.
    pub wanted: usize,
    /// With more candidates, the search is exact instead.
    pub candidates_max: usize,
    /// The cells that the build has found to be enough for ten rows.
    stored_cells: f64,
    /// What the settings multiply cells and candidates with. `None` if the first round takes all.
    scale: Option<f64>,
}

impl Budget {
    /// `None` if the settings ask for an exact search.
    pub fn of(plan: &VectorSearch, index: &IndexDescriptor, wanted: usize, cx: &Cx<'_>) -> Option<Budget> {
        let setting = |name: &str| cx.session().shared.change_settings(|settings| settings.get(name));
        let number = |name: &str| setting(name)?.parse::<f64>().ok();
        let scale = match setting("vector_search")?.as_str() {
            "exact" => return None,
            "exhaustive" => None,
            _ if index.method.name == "ivfflat" => {
                let lists = index.method.parameters.iter().find(|(name, _)| name == "lists");
                let lists = lists.and_then(|(_, lists)| lists.parse().ok()).unwrap_or(DEFAULT_LISTS);
                // pgvector is exact if it probes all lists.
                let probes = number("ivfflat.probes").filter(|probes| *probes < lists)?;
                Some((probes / USUAL_PROBES).max(1.0))
            }
            _ => Some(number("hnsw.ef_search")? / USUAL_EF_SEARCH),
        };
        let candidates_max = if scale.is_some() { plan.candidates_max } else { usize::MAX };
        Some(Budget { wanted, candidates_max, stored_cells: f64::from(index.cells()?.budget), scale })
    }

    /// The rows that the rounds must give.
    pub fn enough_rows(&self) -> usize {
        let scale = self.scale.unwrap_or(1.0).max(1.0);
        (VectorSearch::enough_rows(self.wanted as f64) * scale) as usize
    }

    /// The candidates of the first round.
    pub fn first_candidates(&self) -> usize {
        let usual = VectorSearch::first_candidates(self.wanted as f64);
        self.scale.map_or(usize::MAX, |scale| ((usual * scale) as usize).max(self.enough_rows()))
    }

    /// The candidates up to the end of the next round, after so many have given `passed` rows.
    pub fn next_candidates(&self, candidates: usize, passed: usize) -> usize {
        let lacking = self.enough_rows() as f64 / passed.max(1) as f64;
        let growth = if lacking > 1.0 { lacking * MARGIN } else { 2.0 };
        ((candidates as f64 * growth) as usize).max(candidates + 1)
    }

    /// The cells from which so many candidates are taken.
    pub fn cells_for(&self, candidates: usize) -> usize {
        self.scale.map_or(usize::MAX, |scale| {
            (self.stored_cells * scale * VectorSearch::budget_factor(candidates as f64 / scale)).ceil()
                as usize
        })
    }
}
