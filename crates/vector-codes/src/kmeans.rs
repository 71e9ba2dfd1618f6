//! [`Clustering`]: k-means on some of the points of a sample.

use crate::points::{Point, Points};
use crate::random::Random;
use crate::rotation::multiply;

const ITERATIONS: usize = 8;

/// Its methods return `None` once they are stopped.
pub(crate) struct Clustering<'a> {
    pub sample: &'a Points,
    pub random: Random,
    pub is_stopped: &'a dyn Fn() -> bool,
}

impl Clustering<'_> {
    /// Centres for the points at these positions, of which there is at least one. If many points are equal, there may be
    /// fewer than `count`.
    pub fn centres(&mut self, members: &[usize], count: usize) -> Option<Points> {
        let mut centres = self.first_centres(members, count)?;
        for _ in 0..ITERATIONS {
            let clusters =
                self.divide(members, &centres, |point| centres.nearest(point, 0..centres.count()))?;
            centres = self.means(&clusters, &centres);
        }
        Some(centres)
    }

    /// The members of each centre.
    pub fn divide(
        &self,
        members: &[usize],
        centres: &Points,
        centre_of: impl Fn(Point<'_>) -> usize,
    ) -> Option<Vec<Vec<usize>>> {
        let mut clusters = vec![Vec::new(); centres.count()];
        for part in members.chunks(1024) {
            if (self.is_stopped)() {
                return None;
            }
            for at in part {
                clusters[centre_of(self.sample.get(*at))].push(*at);
            }
        }
        Some(clusters)
    }

    /// The mean of each cluster. An empty one keeps its centre.
    pub fn means(&self, clusters: &[Vec<usize>], centres: &Points) -> Points {
        let mut means = Points::with_capacity(centres.width(), centres.count());
        for (members, centre) in clusters.iter().zip(centres.all()) {
            if members.is_empty() {
                means.push_point(centre);
                continue;
            }
            let mut sums = vec![0f32; centres.width()];
            for point in members.iter().map(|at| self.sample.get(*at)) {
                for (sum, value) in sums.iter_mut().zip(point.values) {
                    *sum += f32::from(*value) * point.scale;
                }
            }
            multiply(&mut sums, 1.0 / members.len() as f32);
            means.push(&sums);
        }
        means
    }

    /// k-means++: the chance of a point to be the next centre is its squared distance from the earlier ones.
    fn first_centres(&mut self, members: &[usize], count: usize) -> Option<Points> {
        let sample = self.sample;
        let mut centres = Points::with_capacity(sample.width(), count);
        let mut distances = vec![f32::MAX; members.len()];
        while centres.count() < count {
            if (self.is_stopped)() {
                return None;
            }
            let total: f64 = distances.iter().map(|distance| f64::from(*distance)).sum();
            let mut left = total * self.random.fraction();
            let drawn = distances.iter().position(|distance| {
                left -= f64::from(*distance);
                left < 0.0
            });
            if drawn.is_none() && centres.count() > 0 {
                break;
            }
            let centre = sample.get(members[drawn.unwrap_or(0)]);
            centres.push_point(centre);
            for (distance, at) in distances.iter_mut().zip(members) {
                *distance = distance.min(sample.get(*at).distance(centre).max(0.0));
            }
        }
        Some(centres)
    }
}
