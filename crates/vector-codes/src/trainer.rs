//! [`Trainer`]: makes a codebook from a sample of the vectors.
//!
//! For n cells it divides the sample into √n groups, and each group into cells in proportion to its size. So a point is
//! compared with about √n centres, not with n. Two passes over the whole sample then let points cross the borders of
//! the groups. Some points take no part in this, and serve as queries that measure the result.

use crate::codebook::{Codebook, difference};
use crate::kmeans::Clustering;
use crate::points::Points;
use crate::query::{Probe, nearest_first};
use crate::random::Random;
use crate::rotation::multiply;
use crate::sums::float_product;

/// A sample should have so many vectors for each cell, within so many bytes.
const SAMPLED_IN_CELL: usize = 64;
const SAMPLE_BYTES_MAX: usize = 64 << 20;
/// The origin is the mean of so many vectors.
const ORIGIN_VECTORS: usize = 64;
/// The centres of the groups come from so many points for each.
const SAMPLED_IN_GROUP: usize = 256;
const PASSES: usize = 2;
/// About the number of queries. They are at most a tenth of the sample.
const QUERIES: usize = 256;
/// The budget has this share of so many nearest neighbours. The estimates of the codes lose a few more.
const RECALL_PERCENT: usize = 97;
const NEIGHBOURS: u64 = 10;

/// Collects a sample. The same vectors in the same order give the same codebook.
pub struct Trainer {
    codebook: Codebook,
    capacity: usize,
    /// The first rotated vectors, until they have given the origin.
    first: Vec<Vec<f32>>,
    sample: Points,
    /// The sum of the squared lengths.
    squares: f64,
}

/// The result of a training.
pub struct Training {
    pub codebook: Codebook,
    /// So many cells nearest to a query had 97 % of its ten nearest neighbours.
    pub budget: usize,
}

impl Codebook {
    /// The number of vectors that a training of so many cells should get.
    pub fn sample_size(&self, cells: usize) -> usize {
        (cells * SAMPLED_IN_CELL).min(SAMPLE_BYTES_MAX / self.point_bytes())
    }
}

impl Trainer {
    /// For the metric and the dimensions of a codebook. It ignores vectors beyond the capacity.
    pub fn new(like: &Codebook, capacity: usize) -> Trainer {
        let sample = Points::with_capacity(like.point_bytes(), capacity);
        Trainer { codebook: like.without_training(), capacity, first: Vec::new(), sample, squares: 0.0 }
    }

    pub fn add(&mut self, vector: &[f32]) {
        if self.first.len() + self.sample.count() >= self.capacity {
            return;
        }
        let Some(rotated) = self.codebook.rotated(vector) else { return };
        self.squares += f64::from(float_product(&rotated, &rotated));
        if self.sample.count() > 0 {
            self.sample.push(&difference(&rotated, &self.codebook.origin));
            return;
        }
        self.first.push(rotated);
        if self.first.len() == ORIGIN_VECTORS {
            self.choose_origin();
        }
    }

    fn choose_origin(&mut self) {
        let first = std::mem::take(&mut self.first);
        let origin = &mut self.codebook.origin;
        for vector in &first {
            origin.iter_mut().zip(vector).for_each(|(sum, value)| *sum += value);
        }
        multiply(origin, 1.0 / first.len() as f32);
        for vector in &first {
            self.sample.push(&difference(vector, origin));
        }
    }

    /// A codebook with about so many cells, for a table with so many vectors. `None` once `is_stopped` says so.
    pub fn train(mut self, cells: usize, rows: u64, is_stopped: &dyn Fn() -> bool) -> Option<Training> {
        if !self.first.is_empty() {
            self.choose_origin();
        }
        let Trainer { mut codebook, sample, squares, .. } = self;
        if sample.count() == 0 {
            return Some(Training { codebook, budget: 1 });
        }
        codebook.length = ((squares / sample.count() as f64).sqrt() as f32).max(f32::MIN_POSITIVE);
        let stride = (sample.count() / QUERIES).max(10);
        let (queries, members): (Vec<usize>, Vec<usize>) =
            (0..sample.count()).partition(|at| (*at + 1).is_multiple_of(stride));
        let mut clustering = Clustering { sample: &sample, random: Random(0), is_stopped };
        let cells = cells.clamp(1, codebook.cells_max());
        set_centres(&mut codebook, &members, cells, &mut clustering)?;
        for _ in 0..PASSES {
            let clusters = clustering.divide(&members, &codebook.centres, |point| codebook.cell_of(point))?;
            codebook.centres = clustering.means(&clusters, &codebook.centres);
        }
        // The ten nearest of all rows lie about as far away as the nearest one of a tenth.
        let neighbours = (NEIGHBOURS * sample.count() as u64).div_ceil(rows.max(1)).min(NEIGHBOURS);
        let budget = budget(&codebook, (&queries, &members), neighbours as usize, &clustering)?;
        Some(Training { codebook, budget })
    }
}

/// Gives a codebook its groups, and each group its cells.
fn set_centres(
    codebook: &mut Codebook,
    members: &[usize],
    cells: usize,
    clustering: &mut Clustering<'_>,
) -> Option<()> {
    let count = cells.isqrt();
    let stride = (members.len() / (count * SAMPLED_IN_GROUP)).max(1);
    let few: Vec<usize> = members.iter().copied().step_by(stride).collect();
    let groups = clustering.centres(&few, count)?;
    let clusters = clustering.divide(members, &groups, |point| groups.nearest(point, 0..groups.count()))?;
    codebook.groups = Points::with_capacity(groups.width(), count);
    codebook.centres = Points::with_capacity(groups.width(), cells + count);
    codebook.group_starts = vec![0];
    for (group, own) in groups.all().zip(&clusters).filter(|(_, own)| !own.is_empty()) {
        let share = ((cells * own.len() + members.len() / 2) / members.len()).max(1);
        for centre in clustering.centres(own, share)?.all() {
            codebook.centres.push_point(centre);
        }
        codebook.groups.push_point(group);
        codebook.group_starts.push(codebook.centres.count());
    }
    Some(())
}

/// See [`Training::budget`]. It searches the members for so many neighbours of each query.
fn budget(
    codebook: &Codebook,
    (queries, members): (&[usize], &[usize]),
    neighbours: usize,
    clustering: &Clustering<'_>,
) -> Option<usize> {
    let sample = clustering.sample;
    let probe_of = |at: &usize| {
        let mut rotated = sample.get(*at).floats();
        rotated.iter_mut().zip(&codebook.origin).for_each(|(value, origin)| *value += origin);
        (Probe::new(codebook, &rotated), Vec::new())
    };
    let mut searches: Vec<(Probe, Vec<(f32, usize)>)> = queries.iter().map(probe_of).collect();
    // The queries fit the processor's cache, so the sample is read only once.
    for part in members.chunks(1024) {
        if (clustering.is_stopped)() {
            return None;
        }
        for at in part {
            for (probe, nearest) in &mut searches {
                let distance = probe.distance(sample.get(*at));
                if nearest.get(neighbours - 1).is_none_or(|(last, _)| distance < *last) {
                    let place = nearest.partition_point(|(other, _)| *other <= distance);
                    nearest.insert(place, (distance, *at));
                    nearest.truncate(neighbours);
                }
            }
        }
    }
    let mut ranks: Vec<usize> = Vec::new();
    for (probe, nearest) in &searches {
        let order = nearest_first(&probe.distances(&codebook.centres));
        for (_, at) in nearest {
            let own = codebook.cell_of(sample.get(*at));
            ranks.extend(order.iter().position(|cell| usize::from(*cell) == own));
        }
    }
    ranks.sort_unstable();
    Some(ranks.get(ranks.len() * RECALL_PERCENT / 100).map_or(codebook.cells(), |rank| rank + 1))
}
